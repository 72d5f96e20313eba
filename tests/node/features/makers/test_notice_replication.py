"""Eviction of notices at the limits, and their persistence across restarts."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import pytest

from passby.node.features.items.persistent_maps import PersistentMaps
from passby.node.features.makers import notice_replication
from passby.node.features.makers.notice_replication import NoticeSet
from passby.node.home.corrupt_files import runs_on
from passby.protocol.entry import Body, Record, payload_hash, sign
from passby.protocol.entry_types import EntryType
from passby.protocol.keys import SigningKey
from passby.protocol.maker_notice import (
    MakerNotice,
    NoticeKind,
    SignedNotice,
    encode_maker_notice,
    signed_notice,
)

NOW_MS = 1_800_000_000_000
HOUR_MS = 3_600_000
VOLT, POTTER, STRANGER = (SigningKey(bytes([number]) * 32) for number in (1, 2, 3))


def notice(maker: SigningKey, age_h: int, replaces: Sequence[SignedNotice] = ()) -> SignedNotice:
    said = MakerNotice(kind=NoticeKind.MANUAL, maker="Maker", text=f"{age_h} hours ago")
    payload, salt = encode_maker_notice(said), bytes(16)
    body = Body(
        author=maker.public,
        seq=100 - age_h,
        prev=bytes(32),
        at_ms=NOW_MS - age_h * HOUR_MS,
        type=EntryType.MAKER_NOTICE,
        refs=tuple(one.id for one in replaces),
        facts=(NOW_MS + HOUR_MS,),
        payload_len=len(payload),
        payload_hash=payload_hash(salt, payload),
    )
    return signed_notice(Record(sign(maker, body), salt, payload))


def open_notices(
    path: Path | None = None, now_ms: int = NOW_MS
) -> tuple[NoticeSet, PersistentMaps]:
    kept = PersistentMaps(path)
    return NoticeSet(kept, lambda: now_ms, lambda one: one.author == VOLT.public), kept


def texts(notices: NoticeSet) -> list[str]:
    return [one.said.text for one in notices]


async def test_notices_survive_a_restart_until_they_expire(tmp_path: Path) -> None:
    notices, kept = open_notices(tmp_path / "makers.db")
    assert notices.add([notice(VOLT, 2)], "ann") == [notice(VOLT, 2)]
    assert notices.add([notice(VOLT, 2)], "ben") == []
    await kept.save()
    kept.close()
    again, kept = open_notices(tmp_path / "makers.db")
    assert texts(again) == ["2 hours ago"]
    assert again.brought_by(notice(VOLT, 2).id) == "ann"
    kept.close()
    later, kept = open_notices(tmp_path / "makers.db", NOW_MS + 2 * HOUR_MS)
    assert texts(later) == []
    kept.close()


def test_a_maker_can_replace_only_its_own_notices() -> None:
    notices, _ = open_notices()
    first, other = notice(VOLT, 9), notice(POTTER, 8)
    notices.add([first, other], "ann")
    notices.add([notice(VOLT, 1, [first, other])], "ann")
    assert texts(notices) == ["8 hours ago", "1 hours ago"]
    assert notices.add([first], "ben") == []


def test_only_a_makers_newest_notices_are_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(notice_replication, "NOTICES_OF_MAKER_MAX", 2)
    notices, _ = open_notices()
    notices.add([notice(VOLT, age) for age in (5, 1, 3)], "ann")
    assert sorted(texts(notices)) == ["1 hours ago", "3 hours ago"]
    # An evicted notice is not accepted again.
    assert notices.add([notice(VOLT, 5)], "ben") == []


def test_notices_of_unknown_makers_are_evicted_first_from_the_peer_that_sent_the_most(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(notice_replication, "NOTICES_OF_UNKNOWN_MAX", 3)
    notices, _ = open_notices()
    notices.add([notice(VOLT, 30)], "ann")
    notices.add([notice(POTTER, 20)], "ben")
    notices.add([notice(STRANGER, age) for age in (4, 3, 2, 1)], "loud")
    assert texts(notices) == ["30 hours ago", "20 hours ago", "2 hours ago", "1 hours ago"]


def test_a_notice_dated_in_the_future_is_ignored() -> None:
    notices, _ = open_notices(now_ms=NOW_MS - HOUR_MS)
    assert notices.add([notice(VOLT, 0)], "ann") == []


async def test_a_damaged_file_is_set_aside_and_notices_are_accepted_again(tmp_path: Path) -> None:
    path = tmp_path / "makers.db"
    notices, kept = open_notices(path)
    notices.add([notice(VOLT, 2)], "ann")
    await kept.save()
    kept.close()
    path.write_bytes(b"no database" * 999)
    with runs_on(tmp_path):
        again, kept = open_notices(path)
    assert texts(again) == []
    assert again.add([notice(VOLT, 2)], "ben")
    await kept.save()
    kept.close()
    assert (tmp_path / "makers.db.damaged-1").exists()

"""The public offer board stores each seller's latest consent, within time and size limits."""

from __future__ import annotations

from pathlib import Path

import pytest

from passby.node.features.public_offers import board_store
from passby.node.features.public_offers.board_protocol import parse_consent
from passby.node.features.public_offers.board_store import CONSENT_TTL_MS, BoardStore
from passby.protocol.errors import RemoteError

ANNA, BO, CEM, LADDER, DRILL = (f"{number:064x}" for number in range(1, 6))


def _store(folder: Path) -> BoardStore:
    return BoardStore(folder / "board.json", lambda author: author.hex() == ANNA)


def test_a_board_file_in_the_stored_format_can_still_be_loaded(tmp_path: Path) -> None:
    (tmp_path / "board.json").write_text(f'[{{"author":"{ANNA}","offers":["{DRILL}"],"at_ms":5}}]')
    assert _store(tmp_path).offers_of(ANNA, 6) == (DRILL,)


def test_changed_or_withdrawn_consent_to_the_public_board_survives_a_restart(
    tmp_path: Path,
) -> None:
    for offers in ((LADDER, DRILL), (DRILL,), ()):
        _store(tmp_path).record(ANNA, offers, 0)
        assert _store(tmp_path).offers_of(ANNA, 1) == offers


def test_consent_expires_unless_it_is_renewed(tmp_path: Path) -> None:
    store = _store(tmp_path)
    for author, at_ms in ((ANNA, 0), (BO, 0), (BO, CONSENT_TTL_MS - 1)):
        store.record(author, (LADDER,), at_ms)
    assert [item.author for item in store.current(CONSENT_TTL_MS)] == [BO]


def test_a_full_board_evicts_a_strangers_offers_instead_of_a_trusted_users(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(board_store, "OWNERS_MAX", 2)
    store = _store(tmp_path)
    for at_ms, author in enumerate((ANNA, BO, CEM)):
        store.record(author, (LADDER,), at_ms)
    assert {item.author for item in store.current(3)} == {ANNA, CEM}


def test_parsing_a_consent_message_removes_duplicate_offer_ids_and_rejects_a_partial_id() -> None:
    assert parse_consent(bytes.fromhex(LADDER + DRILL + LADDER)) == (LADDER, DRILL)
    with pytest.raises(RemoteError):
        parse_consent(bytes(33))

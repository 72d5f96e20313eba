"""Maker notices: validation, and which items each one applies to."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from passby.protocol.entry import (
    PREFIX,
    Body,
    Record,
    encode_record,
    payload_hash,
    read_record,
    sign,
)
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RemoteError
from passby.protocol.item_event_payloads import Product
from passby.protocol.keys import SigningKey
from passby.protocol.limits import MAKER_NOTICE_LASTS_MAX_S
from passby.protocol.maker_notice import (
    MakerNotice,
    NoticeFit,
    NoticeKind,
    SerialRange,
    SignedNotice,
    encode_maker_notice,
    fits,
    is_current,
    read_notice,
)

MAKER = SigningKey(bytes(32))
AT_MS = 1_800_000_000_000
DAY_MS = 86_400_000
GTIN = "4012345678901"
RECALL = MakerNotice(kind=NoticeKind.RECALL, maker="Volt", text="It boils.", gtin=GTIN)


def record(said: MakerNotice, until_ms: int = AT_MS + DAY_MS, kind: int = 66) -> Record:
    payload, salt = encode_maker_notice(said), bytes(16)
    body = Body(
        author=MAKER.public,
        seq=2,
        prev=bytes(32),
        at_ms=AT_MS,
        type=kind,
        facts=(until_ms,),
        payload_len=len(payload),
        payload_hash=payload_hash(salt, payload),
    )
    return Record(sign(MAKER, body), salt, payload)


def notice(**changes: Any) -> SignedNotice:
    return read_notice(encode_record(record(msgspec.structs.replace(RECALL, **changes))))[0]


def test_a_signed_notice_round_trips() -> None:
    found = notice(batch="L7", serials=("A1", "A9"))
    assert (found.author, found.said.text, found.said.serials) == (
        MAKER.public,
        "It boils.",
        ("A1", "A9"),
    )
    assert is_current(found, AT_MS)
    assert not is_current(found, found.until_ms)
    assert not is_current(found, AT_MS - 3 * 60_000)


@pytest.mark.parametrize(
    "bad",
    [
        record(RECALL, until_ms=AT_MS),
        record(RECALL, until_ms=AT_MS + MAKER_NOTICE_LASTS_MAX_S * 1000 + 1),
        record(RECALL, kind=EntryType.GENESIS),
        record(msgspec.structs.replace(RECALL, text="ä" * 1000)),
        Record(record(RECALL).entry),
    ],
    ids=["over at once", "for ever", "something else", "too long", "without its words"],
)
def test_a_malformed_notice_is_refused(bad: Record) -> None:
    with pytest.raises(RemoteError):
        read_notice(encode_record(bad))


def test_a_notice_that_its_maker_has_not_signed_is_refused() -> None:
    raw = bytearray(encode_record(record(RECALL)))
    raw[10] ^= 1
    assert read_record(bytes(raw), 0)[0].entry.raw[64 : 64 + len(PREFIX)] == PREFIX
    with pytest.raises(RemoteError, match="not signed"):
        read_notice(bytes(raw))


YES, NO, MAYBE = NoticeFit.SURE, NoticeFit.NO, NoticeFit.MAYBE


@pytest.mark.parametrize(
    ("asked", "thing", "fit"),
    [
        ({}, {}, YES),
        ({}, {"gtin": "0" + GTIN}, YES),
        ({}, {"gtin": "4012345678918"}, NO),
        ({}, {"maker": MAKER.public}, YES),
        ({}, {"maker": bytes(32)}, NO),
        ({"gtin": None}, {}, NO),
        ({"gtin": None}, {"maker": MAKER.public, "gtin": None}, YES),
        ({"batch": "L7"}, {"batch": "L7"}, YES),
        ({"batch": "L7"}, {"batch": "L8"}, NO),
        ({"batch": "L7"}, {}, MAYBE),
        ({"serials": ("A01", "A20")}, {"serial": "A20"}, YES),
        ({"serials": ("A01", "A20")}, {"serial": "A21"}, NO),
        ({"serials": ("A01", "A20"), "batch": "L7"}, {"serial": "B3"}, NO),
        ({"made_ms": (5, 9)}, {"made_ms": 9}, YES),
        ({"made_ms": (5, 9)}, {"made_ms": 4}, NO),
        ({"older_than_s": 60}, {"made_ms": AT_MS - 61_000}, YES),
        ({"older_than_s": 60}, {"made_ms": AT_MS - 59_000}, NO),
        ({"opened": True}, {}, NO),
    ],
)
def test_a_maker_notice_applies_to_an_item_unless_one_of_the_items_details_rules_it_out(
    asked: dict[str, Any], thing: dict[str, Any], fit: NoticeFit
) -> None:
    product = Product(**{"name": "Brake fluid", "gtin": GTIN, **thing})
    assert fits(notice(**asked), product, None, AT_MS) is fit


def test_a_maker_notice_for_opened_items_applies_only_to_an_opened_item() -> None:
    product = Product(name="Brake fluid", gtin=GTIN)
    assert fits(notice(opened=True), product, opened_ms=AT_MS, now_ms=AT_MS) is YES
    assert fits(notice(opened=True), product, opened_ms=None, now_ms=AT_MS) is NO
    assert fits(notice(), product, opened_ms=None, now_ms=AT_MS) is YES


def test_a_serial_number_range_keeps_leading_zeros() -> None:
    between = SerialRange("A098", "A101")
    assert list(between) == ["A098", "A099", "A100", "A101"]
    assert "A99" not in between
    assert "B099" not in between
    assert list(SerialRange("9", "11")) == ["9", "10", "11"]
    for first, last in (("A2", "A1"), ("A1", "B2"), ("A", "B")):
        with pytest.raises(ValueError, match="not a range"):
            SerialRange(first, last)

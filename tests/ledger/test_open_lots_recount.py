"""Recounting a listing's stock from its signed entries, including in a tampered store."""

from __future__ import annotations

import pytest
from tests.ledger.authors import Author, replace_stock

from passby.ledger.open_lots import CountFault, CountKind, LotCount, LotCounted
from passby.ledger.store_types import Stored, id8
from passby.protocol.entry import Record


def _stored(records: list[Record]) -> list[Stored]:
    return [(one.entry.seq, one.entry.raw, None, id8(one.entry.id), 1) for one in records]


def _counted(author: Author, found: list[Stored]) -> LotCounted:
    """Recount the author's first listing from the given stored rows."""
    offer = author.records[1].entry
    count = LotCount(offer, author.records[-1].entry.seq)
    count.take([one for one in found if one[0] >= offer.seq])
    return count.end()


@pytest.fixture
def seller() -> Author:
    """Return a seller who lists 946 units, then reserves, releases and hands over parts of them."""
    one = Author("seller")
    one.genesis()
    lot = one.offer(946)
    given = one.reserve(lot, 273)
    one.offer(5)
    one.reserve(lot, 200)
    one.release(lot, one.reserve(lot, 100))
    one.handover(lot, given, 273, one.commit(given))
    return one


def test_a_recount_reports_the_listed_reserved_handed_over_and_remaining_stock(
    seller: Author,
) -> None:
    counted = _counted(seller, _stored(seller.records))
    assert [(line.kind, line.amount) for line in counted.lines] == [
        (CountKind.LISTED, 946),
        (CountKind.SET_ASIDE, 200),
        (CountKind.HANDED_OVER, 273),
    ]
    assert (counted.left, counted.signatures, counted.fault) == (473, 6, None)


def test_a_recount_detects_an_altered_or_removed_entry_and_invalid_signatures(
    seller: Author,
) -> None:
    stored = _stored(seller.records)
    for at in range(1, len(stored)):
        seq, raw, *rest = stored[at]
        for place in (70, len(raw) - 1):
            changed = raw[:place] + bytes([raw[place] ^ 1]) + raw[place + 1 :]
            doctored = [*stored[:at], (seq, changed, *rest), *stored[at + 1 :]]
            assert _counted(seller, doctored).fault is CountFault.DAMAGED, at
        assert _counted(seller, stored[:at] + stored[at + 1 :]).fault, at
    forged = [(seq, bytes(64) + raw[64:], *rest) for seq, raw, *rest in stored]
    assert _counted(seller, forged).fault is CountFault.DAMAGED


def test_a_recount_reports_wrong_stock_totals_signed_by_the_author_as_a_false_statement(
    seller: Author,
) -> None:
    replace_stock(seller, -1, remaining=700)
    assert _counted(seller, _stored(seller.records)).fault is CountFault.FALSE

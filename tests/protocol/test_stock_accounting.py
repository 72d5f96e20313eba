"""Stock accounting: the effect of each entry type, and the evidence for each violation."""

from __future__ import annotations

import hashlib

import pytest

from passby.protocol.entry import Body, Entry
from passby.protocol.entry_types import EntryType
from passby.protocol.stock_accounting import (
    LotStock,
    Reserve,
    StockBreach,
    StockRule,
    StockStep,
    apply,
    carries_stock,
)

AUTHOR = b"a" * 32
LOT = b"L" * 32
RESERVED = b"R" * 32
PROPOSE = b"P" * 32


def entry(
    type_: EntryType, seq: int, stock: tuple[int, ...], refs: tuple[bytes, ...] = ()
) -> Entry:
    body = Body(AUTHOR, seq, b"p" * 32, 0, type_, refs, stock)
    return Entry(b"", hashlib.sha256(repr(body).encode()).digest(), body)


lot = LotStock(LOT, 2, 7, 60, 40)
"""A listing of 100 units, offered at seq 2 and last changed at seq 7, with 40 reserved."""
reserve = Reserve(RESERVED, PROPOSE, 5, 2, 40)


def test_an_offer_entry_sets_the_initial_stock_of_a_listing() -> None:
    offer = entry(EntryType.OFFER, 2, (2, 0, 0, 100, 100, 0))
    assert apply(None, None, offer) == StockStep(LotStock(offer.id, 2, 2, 100, 0))


def test_a_reserve_entry_moves_stock_from_remaining_to_reserved() -> None:
    taken = entry(EntryType.RESERVE, 9, (2, 7, 0, 10, 50, 50), (PROPOSE, LOT))
    assert apply(lot, None, taken) == StockStep(
        LotStock(LOT, 2, 9, 50, 50), Reserve(taken.id, PROPOSE, 9, 2, 10)
    )


def test_a_release_entry_returns_the_whole_reservation_to_the_remaining_stock() -> None:
    released = entry(EntryType.RELEASE, 9, (2, 7, 5, 40, 100, 0), (PROPOSE, RESERVED))
    assert apply(lot, reserve, released) == StockStep(
        LotStock(LOT, 2, 9, 100, 0), Reserve(RESERVED, PROPOSE, 5, 2, 40, 9)
    )


@pytest.mark.parametrize(("handed", "remaining"), [(40, 60), (25, 75), (1, 99)])
def test_a_handover_ends_the_reservation_and_returns_any_undelivered_part_to_stock(
    handed: int, remaining: int
) -> None:
    given = entry(
        EntryType.HANDOVER, 9, (2, 7, 5, handed, remaining, 0), (PROPOSE, b"c" * 32, b"r" * 32)
    )
    step = apply(lot, reserve, given)
    assert isinstance(step, StockStep)
    assert (step.lot.remaining, step.lot.reserved) == (remaining, 0)
    assert step.reserve is not None
    assert step.reserve.resolved_seq == 9


@pytest.mark.parametrize(("remaining", "change"), [(70, 10), (0, 60)])
def test_an_adjust_entry_can_raise_or_lower_the_remaining_stock(
    remaining: int, change: int
) -> None:
    changed = entry(EntryType.ADJUST, 9, (2, 7, 0, change, remaining, 40), (LOT,))
    assert apply(lot, None, changed) == StockStep(LotStock(LOT, 2, 9, remaining, 40))


def test_a_close_entry_ends_a_listing_that_has_no_reservations() -> None:
    idle = LotStock(LOT, 2, 7, 60, 0)
    closed = entry(EntryType.CLOSE, 9, (2, 7, 0, 60, 0, 0), (LOT,))
    assert apply(idle, None, closed) == StockStep(LotStock(LOT, 2, 9, 0, 0, closed=True))


def test_a_listing_with_no_remaining_stock_can_be_closed() -> None:
    closed = entry(EntryType.CLOSE, 9, (2, 7, 0, 0, 0, 0), (LOT,))
    assert isinstance(apply(LotStock(LOT, 2, 7, 0, 0), None, closed), StockStep)


def test_a_handover_entry_that_returns_goods_does_not_affect_stock() -> None:
    assert not carries_stock(entry(EntryType.HANDOVER, 9, (), (PROPOSE,)))


R = EntryType.RESERVE
REFS = (PROPOSE, LOT)
RELEASING = (PROPOSE, RESERVED)
HANDING = (PROPOSE, b"c" * 32, b"r" * 32)
resolved = Reserve(RESERVED, PROPOSE, 5, 2, 40, 6)
elsewhere = Reserve(RESERVED, PROPOSE, 5, 3, 40)
ended = LotStock(LOT, 2, 7, 0, 0, closed=True)
idle = LotStock(LOT, 2, 7, 60, 0)


@pytest.mark.parametrize(
    ("sentence", "held", "named", "cheat", "breach"),
    [
        ("an offer of another seq", None, None, entry(EntryType.OFFER, 2, (3, 0, 0, 1, 1, 0)),
         StockBreach(StockRule.RANGE, (2,))),
        ("an offer of nothing", None, None, entry(EntryType.OFFER, 2, (2, 0, 0, 0, 0, 0)),
         StockBreach(StockRule.RANGE, (2,))),
        ("an offer of less than remains", None, None,
         entry(EntryType.OFFER, 2, (2, 0, 0, 1, 2, 0)), StockBreach(StockRule.RANGE, (2,))),
        ("an offer with something reserved", None, None,
         entry(EntryType.OFFER, 2, (2, 0, 0, 1, 1, 1)), StockBreach(StockRule.RANGE, (2,))),
        ("a previous before the lot", lot, None, entry(R, 9, (2, 1, 0, 10, 50, 50), REFS),
         StockBreach(StockRule.RANGE, (9,))),
        ("a previous that is itself", lot, None, entry(R, 9, (2, 9, 0, 10, 50, 50), REFS),
         StockBreach(StockRule.RANGE, (9,))),
        ("a lot number of nought", None, None, entry(R, 9, (0, 0, 0, 10, 50, 50), REFS),
         StockBreach(StockRule.RANGE, (9,))),
        ("a reserve that names a reserve", lot, None, entry(R, 9, (2, 7, 5, 10, 50, 50), REFS),
         StockBreach(StockRule.RANGE, (9,))),
        ("a reserve of nothing", lot, None, entry(R, 9, (2, 7, 0, 0, 60, 40), REFS),
         StockBreach(StockRule.RANGE, (9,))),
        ("a release that names no reserve", lot, None,
         entry(EntryType.RELEASE, 9, (2, 7, 0, 40, 100, 0), RELEASING),
         StockBreach(StockRule.RANGE, (9,))),
        ("a release of the offer", lot, None,
         entry(EntryType.RELEASE, 9, (2, 7, 2, 40, 100, 0), RELEASING),
         StockBreach(StockRule.RANGE, (9,))),
        ("a release of what comes later", lot, None,
         entry(EntryType.RELEASE, 9, (2, 7, 8, 40, 100, 0), RELEASING),
         StockBreach(StockRule.RANGE, (9,))),
        ("an adjust by nothing", lot, None,
         entry(EntryType.ADJUST, 9, (2, 7, 0, 0, 60, 40), (LOT,)),
         StockBreach(StockRule.RANGE, (9,))),
        ("a close that leaves something", idle, None,
         entry(EntryType.CLOSE, 9, (2, 7, 0, 60, 1, 0), (LOT,)),
         StockBreach(StockRule.RANGE, (9,))),
        ("a lot that is none", None, None, entry(R, 9, (2, 7, 0, 10, 50, 50), REFS),
         StockBreach(StockRule.NO_LOT, (2, 9))),
        ("a previous used twice", lot, None, entry(R, 9, (2, 5, 0, 10, 50, 50), REFS),
         StockBreach(StockRule.PREVIOUS, (7, 9))),
        ("a previous of no lot", lot, None, entry(R, 9, (2, 8, 0, 10, 50, 50), REFS),
         StockBreach(StockRule.PREVIOUS, (8, 9))),
        ("more sold than there is", lot, None, entry(R, 9, (2, 7, 0, 61, 0, 101), REFS),
         StockBreach(StockRule.ARITHMETIC, (7, 9))),
        ("less taken away than sold", lot, None, entry(R, 9, (2, 7, 0, 10, 60, 50), REFS),
         StockBreach(StockRule.ARITHMETIC, (7, 9))),
        ("less reserved than sold", lot, None, entry(R, 9, (2, 7, 0, 10, 50, 40), REFS),
         StockBreach(StockRule.ARITHMETIC, (7, 9))),
        ("an adjust that touches reserves", lot, None,
         entry(EntryType.ADJUST, 9, (2, 7, 0, 10, 70, 30), (LOT,)),
         StockBreach(StockRule.ARITHMETIC, (7, 9))),
        ("a close over reserves", lot, None,
         entry(EntryType.CLOSE, 9, (2, 7, 0, 60, 0, 0), (LOT,)),
         StockBreach(StockRule.ARITHMETIC, (7, 9))),
        ("a release that gives back more", lot, reserve,
         entry(EntryType.RELEASE, 9, (2, 7, 5, 40, 101, 0), RELEASING),
         StockBreach(StockRule.ARITHMETIC, (5, 7, 9))),
        ("a handover that gives back more", lot, reserve,
         entry(EntryType.HANDOVER, 9, (2, 7, 5, 40, 100, 0), HANDING),
         StockBreach(StockRule.ARITHMETIC, (5, 7, 9))),
        ("a release of what is no reserve", lot, None,
         entry(EntryType.RELEASE, 9, (2, 7, 6, 40, 100, 0), RELEASING),
         StockBreach(StockRule.NO_RESERVE, (6, 9))),
        ("a release of another lot's reserve", lot, elsewhere,
         entry(EntryType.RELEASE, 9, (2, 7, 5, 40, 100, 0), RELEASING),
         StockBreach(StockRule.NO_RESERVE, (5, 9))),
        ("a reserve released twice", lot, resolved,
         entry(EntryType.RELEASE, 9, (2, 7, 5, 40, 100, 0), RELEASING),
         StockBreach(StockRule.RESOLVED, (6, 9))),
        ("a release of a part", lot, reserve,
         entry(EntryType.RELEASE, 9, (2, 7, 5, 39, 99, 1), RELEASING),
         StockBreach(StockRule.AMOUNT, (5, 9))),
        ("a handover of more than reserved", lot, reserve,
         entry(EntryType.HANDOVER, 9, (2, 7, 5, 41, 59, 0), HANDING),
         StockBreach(StockRule.AMOUNT, (5, 9))),
        ("a handover of nothing", lot, reserve,
         entry(EntryType.HANDOVER, 9, (2, 7, 5, 0, 100, 0), HANDING),
         StockBreach(StockRule.AMOUNT, (5, 9))),
        ("an entry after the close", ended, None, entry(R, 9, (2, 7, 0, 1, 0, 1), REFS),
         StockBreach(StockRule.CLOSED, (7, 9))),
        ("a reserve whose refs name another lot", lot, None,
         entry(R, 9, (2, 7, 0, 10, 50, 50), (PROPOSE, b"x" * 32)),
         StockBreach(StockRule.REFS, (2, 9))),
        ("an adjust whose refs name another lot", lot, None,
         entry(EntryType.ADJUST, 9, (2, 7, 0, 10, 70, 40), (b"x" * 32,)),
         StockBreach(StockRule.REFS, (2, 9))),
        ("a close whose refs name another lot", idle, None,
         entry(EntryType.CLOSE, 9, (2, 7, 0, 60, 0, 0), (b"x" * 32,)),
         StockBreach(StockRule.REFS, (2, 9))),
        ("a release whose refs name another reserve", lot, reserve,
         entry(EntryType.RELEASE, 9, (2, 7, 5, 40, 100, 0), (PROPOSE, b"x" * 32)),
         StockBreach(StockRule.REFS, (5, 9))),
        ("a handover in another trade", lot, reserve,
         entry(EntryType.HANDOVER, 9, (2, 7, 5, 40, 60, 0), (b"x" * 32, b"c" * 32, b"r" * 32)),
         StockBreach(StockRule.REFS, (5, 9))),
    ],
)  # fmt: skip
def test_each_stock_violation_is_detected_and_cites_at_most_three_entries(
    sentence: str, held: LotStock | None, named: Reserve | None, cheat: Entry, breach: StockBreach
) -> None:
    assert apply(held, named, cheat) == breach, sentence
    assert len(breach.accused) <= 3
    assert breach.accused[-1] == cheat.seq

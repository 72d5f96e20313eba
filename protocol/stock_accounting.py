"""Stock accounting: tracks the quantities of an offer and detects an author's violations.

    stock = [lot_seq, previous_seq, reserve_seq, amount q, remaining_after R, reserved_after H]

Only the author of an offer (a "lot") changes its stock, and each change refers to the previous one.
The changes therefore form a chain within the author's chain. An author who breaks the rules has
signed the evidence: the at most three entries that a `StockBreach` lists.

    entry      previous       reserve_seq   amount q     R after       H after
    offer      0              0             R            q >= 1        0
    reserve    last of lot    0             >= 1         R - q         H + q
    release    last of lot    the reserve   as reserved  R + q         H - q
    handover   last of lot    the reserve   1 .. q_r     R + q_r - q   H - q_r
    adjust     last of lot    0             >= 1         R +- q        H
    close      last of lot    0             R            0             0, also before

q_r is the amount of the reserve. A return is a handover without stock, and changes no offer. Checks
that need the other party's entries, such as whether a reserve matches the proposed amount and which
commit a handover references, are in `protocol.trade`.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Final

import msgspec

from passby.protocol.entry import Entry
from passby.protocol.entry_types import EntryType

STOCK_TYPES: Final = frozenset(
    {
        EntryType.OFFER,
        EntryType.ADJUST,
        EntryType.CLOSE,
        EntryType.RESERVE,
        EntryType.HANDOVER,
        EntryType.RELEASE,
    }
)
"""Entry types that change an offer's quantities if their `stock` field is not empty."""
_RESOLVING: Final = frozenset({EntryType.RELEASE, EntryType.HANDOVER})
# Module-level aliases, because looking up an enum member takes as long as an entry's arithmetic.
_OFFER: Final = EntryType.OFFER
_ADJUST: Final = EntryType.ADJUST
_CLOSE: Final = EntryType.CLOSE
_RESERVE: Final = EntryType.RESERVE
_RELEASE: Final = EntryType.RELEASE


class LotStock(msgspec.Struct, frozen=True, gc=False):
    """The quantities of an offer after its latest stock change, in the offer's unit.

    `lot_id` is the offer's id, and `closed` is whether the latest change was a close. `reserved` is
    the sum of the open reservations, each of which is tracked as a `Reserve`.
    """

    lot_id: bytes
    lot_seq: int
    last_seq: int
    remaining: int
    reserved: int
    closed: bool = False


class Reserve(msgspec.Struct, frozen=True, gc=False):
    """A reservation of part of an offer's stock for one trade.

    `id` is the id of the reserve entry and `propose_id` that of the proposal. `resolved_seq` is the
    seq of the release or handover that ended the reservation, or 0 while it is open.
    """

    id: bytes
    propose_id: bytes
    seq: int
    lot_seq: int
    amount: int
    resolved_seq: int = 0


class StockStep(msgspec.Struct, frozen=True, gc=False):
    """Result of a valid stock change: the new quantities, and any reservation opened or ended."""

    lot: LotStock
    reserve: Reserve | None = None


class StockRule(StrEnum):
    """The stock rules that an entry can violate. Each value describes the violation in a proof."""

    RANGE = "a stock field out of its range"
    NO_LOT = "stock of a lot that the named entry does not open"
    PREVIOUS = "a previous entry that is not the last one of the lot"
    ARITHMETIC = "remaining or reserved that do not follow from the entry before"
    NO_RESERVE = "a reserve number that is no reserve of the lot"
    RESOLVED = "a reserve resolved twice"
    AMOUNT = "an amount that does not fit the reserve"
    CLOSED = "an entry after the lot's close"
    REFS = "stock that disagrees with the entry's refs"


class StockBreach(msgspec.Struct, frozen=True, gc=False):
    """A violation of a stock rule. `accused` has the sorted seqs of the entries proving it."""

    rule: StockRule
    accused: tuple[int, ...]


def carries_stock(entry: Entry) -> bool:
    """Return whether `entry` changes the stock of one of its author's offers."""
    return bool(entry.body.stock) and entry.body.type in STOCK_TYPES


def names_reserve(entry: Entry) -> bool:
    """Return whether `entry` ends a reservation, which the caller must look up for `apply`."""
    return bool(entry.body.stock) and entry.body.type in _RESOLVING


def apply(  # noqa: PLR0912 - one branch per row of the table
    lot: LotStock | None, reserve: Reserve | None, entry: Entry
) -> StockStep | StockBreach:
    """Apply an entry's stock change, and return the new state or the rule that it violates.

    Args:
        lot: the state before this entry of the author's offer at the entry's lot_seq, or None if
            there is no offer at that seq.
        reserve: the author's reservation at the entry's reserve_seq, or None if there is none.
        entry: an entry for which `carries_stock` is true and which has passed `check_shape`.
    """
    body = entry.body
    seq, kind = body.seq, body.type
    lot_seq, previous, reserve_seq, amount, remaining, reserved = body.stock
    if kind == _OFFER:
        if lot_seq != seq or previous or reserve_seq or reserved or not 1 <= amount == remaining:
            return StockBreach(StockRule.RANGE, (seq,))
        return StockStep(LotStock(entry.id, seq, seq, remaining, 0))
    if not 1 <= lot_seq <= previous < seq:
        return StockBreach(StockRule.RANGE, (seq,))
    resolving = kind in _RESOLVING
    if not (lot_seq < reserve_seq <= previous if resolving else reserve_seq == 0):
        return StockBreach(StockRule.RANGE, (seq,))
    if lot is None:
        return StockBreach(StockRule.NO_LOT, (lot_seq, seq))
    if lot.closed:
        return StockBreach(StockRule.CLOSED, (lot.last_seq, seq))
    if previous != lot.last_seq:
        # If `previous` is too low, the offer's latest change proves that one was skipped. If it is
        # too high, the entry at `previous` proves that it is not a change of this offer.
        return StockBreach(StockRule.PREVIOUS, (max(previous, lot.last_seq), seq))
    old_remaining, old_reserved = lot.remaining, lot.reserved
    if kind == _RESERVE:
        if amount < 1:
            return StockBreach(StockRule.RANGE, (seq,))
        if body.refs[1] != lot.lot_id:
            return StockBreach(StockRule.REFS, (lot_seq, seq))
        if remaining != old_remaining - amount or reserved != old_reserved + amount:
            return StockBreach(StockRule.ARITHMETIC, (previous, seq))
        new_reserve = Reserve(entry.id, body.refs[0], seq, lot_seq, amount)
        return StockStep(LotStock(lot.lot_id, lot_seq, seq, remaining, reserved), new_reserve)
    if resolving:
        if reserve is None or reserve.lot_seq != lot_seq:
            return StockBreach(StockRule.NO_RESERVE, (reserve_seq, seq))
        if reserve.resolved_seq:
            return StockBreach(StockRule.RESOLVED, (reserve.resolved_seq, seq))
        is_release = kind == _RELEASE
        if body.refs[0] != reserve.propose_id or (is_release and body.refs[1] != reserve.id):
            return StockBreach(StockRule.REFS, (reserve_seq, seq))
        if (amount != reserve.amount) if is_release else not 1 <= amount <= reserve.amount:
            return StockBreach(StockRule.AMOUNT, (reserve_seq, seq))
        freed = amount if is_release else reserve.amount - amount
        if remaining != old_remaining + freed or reserved != old_reserved - reserve.amount:
            # The reserve may also be the previous entry.
            accused = tuple(sorted({reserve_seq, previous, seq}))
            return StockBreach(StockRule.ARITHMETIC, accused)
        new_reserve = Reserve(
            reserve.id, reserve.propose_id, reserve.seq, lot_seq, reserve.amount, seq
        )
        return StockStep(LotStock(lot.lot_id, lot_seq, seq, remaining, reserved), new_reserve)
    if kind == _ADJUST:
        if amount < 1:
            return StockBreach(StockRule.RANGE, (seq,))
        if body.refs[0] != lot.lot_id:
            return StockBreach(StockRule.REFS, (lot_seq, seq))
        if abs(remaining - old_remaining) != amount or reserved != old_reserved:
            return StockBreach(StockRule.ARITHMETIC, (previous, seq))
        return StockStep(LotStock(lot.lot_id, lot_seq, seq, remaining, reserved))
    if kind == _CLOSE:
        if remaining or reserved:
            return StockBreach(StockRule.RANGE, (seq,))
        if body.refs[0] != lot.lot_id:
            return StockBreach(StockRule.REFS, (lot_seq, seq))
        if old_reserved or amount != old_remaining:
            return StockBreach(StockRule.ARITHMETIC, (previous, seq))
        return StockStep(LotStock(lot.lot_id, lot_seq, seq, 0, 0, closed=True))
    raise AssertionError("apply() is for entries that carry stock")

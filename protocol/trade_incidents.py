"""Marks: deviations from the agreed trade that are not breaches, and whether they were resolved.

    LATE          a lent item was not returned on time
    NOBODY_CAME   the handover deadline passed without a handover
    LESS_CAME     the receiver reports less than the giver claims to have handed over

Entries cannot prove who is to blame, such as who turned up or what was in the bag. A mark
therefore names both parties if either could be responsible, and never changes the trade's state.
Marks are computed from the trade and are not written to the ledger.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from enum import StrEnum
from typing import NamedTuple

from passby.protocol.trade_model import TAKER, Leg, Trade, TradeState, is_closed_by_giver, uint_fact


class MarkKind(StrEnum):
    """Kind of deviation from an agreed trade: a late return, a no-show or a short delivery."""

    LATE = "late"
    NOBODY_CAME = "nobody_came"
    LESS_CAME = "less_came"


class Mark(NamedTuple):
    """A deviation from an agreed trade that is not a breach, such as a late return.

    Attributes:
        kind: the kind of deviation.
        number: the affected leg, or 0 for the whole trade.
        parties: the parties that the mark is shown for: the borrower, or else both sides.
        since_ms: when the mark takes effect, in Unix milliseconds. May be in the future.
        entry: the id of the most relevant entry.
        back_ms: when a late item was returned. None while it is still out, and for other kinds.
        is_put_right: whether the matter is resolved: the item is back, the giver accepted the
            smaller amount, or the parties met after all.
        said: for a short delivery, the amount in the handover, in the goods' unit. Otherwise 0.
        came: for a short delivery, the amount in the receipt. Otherwise 0.
    """

    kind: MarkKind
    number: int
    parties: tuple[bytes, ...]
    since_ms: int
    entry: bytes
    back_ms: int | None = None
    is_put_right: bool = False
    said: int = 0
    came: int = 0

    def is_so(self, now_ms: int) -> bool:
        """Return whether this late return, no-show or short delivery has begun by `now_ms`."""
        return self.since_ms < now_ms


def marks(trade: Trade, lent_s: Mapping[int, int], later_ms: int | None = None) -> tuple[Mark, ...]:
    """Return a trade's late returns, no-shows and short deliveries.

    Includes those that will only take effect if a future deadline is missed.

    Args:
        trade: the trade, computed for any time.
        lent_s: the loan duration in seconds for each leg that is a loan, by leg number.
        later_ms: a postponed deadline that all parties agreed on by message, if any.
    """
    return (
        *_late_return_marks(trade, lent_s, later_ms),
        *_no_show_marks(trade, later_ms),
        *_short_delivery_marks(trade),
    )


def _late_return_marks(
    trade: Trade, lent_s: Mapping[int, int], later_ms: int | None
) -> Iterator[Mark]:
    for leg in trade.legs:
        if leg.handover is None or leg.number not in lent_s:
            continue
        due_ms = max(leg.handover.at_ms + lent_s[leg.number] * 1000, later_ms or 0)
        borrower = _borrower(trade, leg)
        back_ms = leg.returned.at_ms if leg.returned else None
        if borrower is not None and (back_ms is None or back_ms > due_ms):
            entry = (leg.returned or leg.handover).id
            is_back = back_ms is not None
            yield Mark(MarkKind.LATE, leg.number, (borrower,), due_ms, entry, back_ms, is_back)


def _borrower(trade: Trade, leg: Leg) -> bytes | None:
    """Return the key of the final receiver of one offer's goods (`leg`), after any carriers."""
    for __ in trade.legs:
        if leg.to == TAKER or leg.lister == trade.taker:
            break
        leg = trade.legs[leg.to - 1]
    return trade.party(leg.to)


def _no_show_marks(trade: Trade, later_ms: int | None) -> Iterator[Mark]:
    is_collected = all(map(is_closed_by_giver, trade.legs))
    if trade.state in (TradeState.CONFIRMED, TradeState.NO_SHOW) and not is_collected:
        until_ms = max(leg.handover_until_ms for leg in trade.legs)
        parties = tuple(sorted(trade.parties()))
        since_ms = max(until_ms, later_ms or 0)
        yield Mark(MarkKind.NOBODY_CAME, 0, parties, since_ms, trade.id)


def _short_delivery_marks(trade: Trade) -> Iterator[Mark]:
    for leg in trade.legs:
        giver, receiver, receipt = leg.lister, trade.party(leg.to), leg.goods_receipt
        if leg.handover is None or receipt is None or giver is None or receiver is None:
            continue
        handed_over, received = uint_fact(leg.handover, 1), uint_fact(receipt, 1)
        # A first complaint after the receipt deadline is too late to count.
        is_timely = leg.disputed or receipt.at_ms <= leg.delivered_after_ms
        if received < handed_over and is_timely:
            yield Mark(
                MarkKind.LESS_CAME,
                leg.number,
                (giver, receiver),
                receipt.at_ms,
                receipt.id,
                is_put_right=not leg.disputed,
                said=handed_over,
                came=received,
            )

"""Sums up a trade in one status, which is the same for all parties."""

from __future__ import annotations

from typing import Final

from passby.node._trade_status import STATUS_OF_STATE, TradeStatus
from passby.node.trade._model.agreement import Agreement
from passby.node.trade._model.facts import Availability
from passby.protocol import _single_seller
from passby.protocol.trade import Trade, TradeState
from passby.protocol.trade_model import brought_to

_OVERDUE_FOR_MS: Final = 3 * 24 * 3_600_000
"""How long a missed pickup counts as overdue if the seller's node does not release the goods."""


def status_of(agreement: Agreement, availability: Availability) -> TradeStatus:
    trade = agreement.trade
    if agreement.collection is not None:
        return "collected"
    if agreement.ledger.is_stranded:
        return "withdrawn" if trade.state is TradeState.PROPOSED else "cancelled"
    match status := STATUS_OF_STATE[trade.state]:
        case "requested" if availability != "available":
            return "unavailable"
        case "accepted" if _single_seller.awaits_only_commit(trade):
            return "ready"
        case "missed":
            return _after_deadline(agreement)
        case "cancelled" if not any(leg.reserve for leg in trade.legs):
            return "withdrawn"
        case "cancelled" if is_cleanup_cancel(trade):
            return "expired"
        case "picked_up" | "awaiting_payment" | "completed":
            return _after_handover(agreement, status)
        case _:
            return status


def awaits_goods_receipt(trade: Trade) -> bool:
    return trade.state is TradeState.IN_CUSTODY


def is_cleanup_cancel(trade: Trade) -> bool:
    """Return whether the buyer's cancel only cleaned up after a missed commit deadline."""
    if trade.cancel is None or trade.commit_by_ms is None:
        return False
    return trade.cancel.at_ms > trade.commit_by_ms and not all(leg.commit for leg in trade.legs)


def _after_deadline(agreement: Agreement) -> TradeStatus:
    legs, dates = agreement.trade.legs, agreement.dates
    if dates.is_postponed:
        return "rescheduled"
    times = [leg.handover_until_ms for leg in legs] + [
        leg.commit.at_ms for leg in legs if leg.commit
    ]
    last_ms = max(dates.agreed_ms or 0, *times, *dates.asked.values())
    is_held = dates.can_change and agreement.now_ms <= last_ms + _OVERDUE_FOR_MS
    return "pickup_overdue" if is_held else "missed"


def _after_handover(agreement: Agreement, status: TradeStatus) -> TradeStatus:
    trade = agreement.trade
    if status == "picked_up" and not all(
        leg.handover or leg.goods_receipt or leg.release for leg in trade.legs
    ):
        return "in_transit" if any(brought_to(trade, leg) for leg in trade.legs) else "ready"
    if back_by_ms := agreement.dates.back_by_ms:
        return "overdue" if min(back_by_ms.values()) < agreement.now_ms else "on_loan"
    is_free = not any(map(agreement.total_minor, trade.legs))
    return "picked_up" if status == "awaiting_payment" and is_free else status

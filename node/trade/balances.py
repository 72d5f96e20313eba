"""The money of a trade: what is owed, kept and given back. Each currency stays apart."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from types import MappingProxyType
from typing import Final, NamedTuple

from passby.ledger.lot_views import said_in
from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import priced_in, speaks_for
from passby.protocol.direct_messages import MessageText
from passby.protocol.entry import Record
from passby.protocol.payloads import Offer, Terms
from passby.protocol.trade import Leg, Trade, TradeState
from passby.protocol.trade_parties import uint_fact

GetRecord = Callable[[bytes], Record | None]
COUNTED: Final = frozenset(
    {TradeState.IN_CUSTODY, TradeState.DELIVERED, TradeState.SETTLED, TradeState.RETURNED}
)
"""States in which something may have been brought to an end."""
_AGREED: Final = frozenset({TradeState.CONFIRMED, TradeState.IN_CUSTODY})
"""States in which goods may still come, to be paid then."""


class Debt(NamedTuple):
    """Money that is agreed on and not confirmed yet.

    Attributes:
        trade: its id.
        lot: what it is for.
        debtor: the device that pays.
        creditor: the device that says that it came.
        minor: how much, in minor units of `currency`.
        is_due: whether the goods have come; else it is paid when they do.
        is_refund: whether it was paid once, and is to be given back as the goods were.
    """

    trade: bytes
    lot: bytes
    debtor: bytes
    creditor: bytes
    minor: int
    currency: str
    is_due: bool
    is_refund: bool = False


def kept_money(trade: Trade, refunds: Mapping[bytes, int]) -> dict[int, int]:
    """Return how much of the money for each leg its lister has, and has not given back."""
    left, found = dict(refunds), {}
    for leg in trade.legs:
        paid = uint_fact(leg.money_receipt, 1) if leg.money_receipt else 0
        back = min(paid, left.get(leg.lister, 0)) if leg.lister else 0
        if leg.lister and back:
            left[leg.lister] -= back
        found[leg.number] = paid - back
    return found


def debts_in(
    trade: Trade,
    terms: Terms | None,
    record: GetRecord,
    *,
    is_put_off: bool = False,
    refunds: Mapping[bytes, int] = MappingProxyType({}),
) -> Iterator[Debt]:
    """Yield what is agreed to be paid in a trade and is not confirmed; nothing of a dispute.

    Args:
        trade: as it stands.
        terms: what was agreed.
        record: returns what is held under an id.
        is_put_off: whether its hand-over waits for a later day than was agreed first.
        refunds: how much each lister has given back.
    """
    kept = kept_money(trade, refunds)
    is_open = trade.state in _AGREED or is_put_off
    if terms is None or not (is_open or trade.state in COUNTED):
        return
    for leg in trade.legs:
        priced, payer = priced_in(terms, leg), payer_of(trade, leg)
        if priced is None or not priced.total_minor or leg.lister is None or payer is None:
            continue
        moved = leg.handover is not None or leg.received
        is_to_come = is_open and leg.commit is not None and leg.release is None
        is_undone = leg.returned is not None and not is_lent(leg, record)
        if is_undone and kept[leg.number]:
            money = (kept[leg.number], priced.currency)
            yield Debt(trade.id, leg.lot, leg.lister, payer, *money, is_due=True, is_refund=True)
        if leg.money_receipt is None and (moved or is_to_come) and not is_undone:
            yield Debt(
                trade.id, leg.lot, payer, leg.lister, priced.total_minor, priced.currency, moved
            )


def payer_of(trade: Trade, leg: Leg) -> bytes | None:
    """Return who pays for a leg, and ends up with its goods: the taker, but for its own things."""
    return trade.party(leg.to) if leg.lister == trade.taker else trade.taker


def is_lent(leg: Leg, record: GetRecord) -> bool:
    """Tell whether the offer of a leg is a loan."""
    said = said_in(record(leg.lot))
    return isinstance(said, Offer) and said.lent_s is not None


def said_paid_ms(talk: Messenger, chains: Chains, debt: Debt) -> int | None:
    """Return when whoever owes this has last said that all of it is paid; else None."""
    said = [
        message.at_ms
        for message in (held.message for held in talk.about(debt.trade))
        if isinstance(message.body, MessageText)
        and (message.body.paid_minor or 0) >= debt.minor
        and speaks_for(chains, message.author, {debt.debtor})
    ]
    return None if debt.is_refund else max(said, default=None)


def refunds_of(talk: Messenger, trade: Trade) -> dict[bytes, int]:
    """Return how much each party of a trade has given back in all, in minor units."""
    found = dict.fromkeys(trade.parties(), 0)
    for held in talk.about(trade.id):
        author, body = held.message.author, held.message.body
        if author in found and isinstance(body, MessageText) and body.refunded_minor is not None:
            found[author] = max(found[author], body.refunded_minor)
    return found

"""What a trade has brought a person: money once its receipt says so, and things that changed hands.

A trade that was called off, has lapsed or is disputed brings nothing, and neither does what came
back without having been lent. Each currency stays apart.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Mapping
from enum import StrEnum
from types import MappingProxyType
from typing import Final, NamedTuple

from passby.ledger.views import said_in
from passby.node.messages.messenger import Messenger
from passby.node.storage.chains import Chains
from passby.node.storage.held_trades import priced_in, speaks_for
from passby.node.trade.swaps import exchanged
from passby.protocol.entry import Record
from passby.protocol.payloads import LotTerms, Offer, Terms
from passby.protocol.price import Price
from passby.protocol.talk import MessageText
from passby.protocol.trade import Leg, Trade, TradeState
from passby.protocol.trade_legs import brought_to, uint_fact

GetRecord = Callable[[bytes], Record | None]
_COUNTED: Final = frozenset(
    {TradeState.IN_CUSTODY, TradeState.DELIVERED, TradeState.SETTLED, TradeState.RETURNED}
)
"""States in which something may have been brought to an end."""
_AGREED: Final = frozenset({TradeState.CONFIRMED, TradeState.IN_CUSTODY})
"""States in which goods may still come, to be paid then."""


class DealKind(StrEnum):
    """What somebody did in a deal."""

    EARNED = "earned"
    SPENT = "spent"
    GAVE = "gave"
    GOT = "got"
    LENT = "lent"
    BORROWED = "borrowed"
    SWAPPED = "swapped"


class TradeDeal(NamedTuple):
    """One thing that a trade has brought a person.

    Attributes:
        trade: its id.
        kind: what the person did.
        at_ms: when it counts: the date of the receipt, or else of the hand-over.
        other: the device on the other side.
        lot: what it was about; in a swap, what the person gave.
        amount: how much of it came, in its unit.
        minor: the money, in minor units; 0 where none was paid.
        currency: of `minor` and `saved_minor`.
        saved_minor: how much less was paid than first asked for as much; None where nothing was
            ever asked, or nothing is known of it.
    """

    trade: bytes
    kind: DealKind
    at_ms: int
    other: bytes
    lot: bytes
    amount: int
    minor: int = 0
    currency: str = ""
    saved_minor: int | None = None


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


def deals_in(
    trade: Trade,
    terms: Terms | None,
    own: Container[bytes],
    record: GetRecord,
    refunds: Mapping[bytes, int] = MappingProxyType({}),
) -> Iterator[TradeDeal]:
    """Yield what a trade has brought the person with the devices `own`.

    Args:
        trade: as it stands.
        terms: what was agreed; without them nothing can be told.
        own: the person's devices; what they give each other counts nothing.
        record: returns what is held under an id.
        refunds: how much each lister has given back.
    """
    if trade.state not in _COUNTED or terms is None:
        return
    kept = kept_money(trade, refunds)
    pairs = list(exchanged(trade))
    for given, taken in pairs:
        yield from _swapped(trade, given, taken, own)
    swapped = {leg.number for pair in pairs for leg in pair}
    for leg in trade.legs:
        priced, payer = priced_in(terms, leg), payer_of(trade, leg)
        if priced is None or leg.lister is None or payer is None:
            continue
        if (leg.lister in own) == (payer in own):
            continue
        lent = _lent(leg, record)
        is_undone = leg.returned is not None and not lent
        gives = leg.lister in own
        other = payer if gives else leg.lister
        saved = None if gives or is_undone else _saved(leg, priced, record)
        deal = TradeDeal(trade.id, DealKind.GAVE, 0, other, leg.lot, _came(leg), 0, priced.currency)
        paid = kept[leg.number]
        if leg.money_receipt is not None and paid:
            kind = DealKind.EARNED if gives else DealKind.SPENT
            yield deal._replace(
                kind=kind, at_ms=leg.money_receipt.at_ms, minor=paid, saved_minor=saved
            )
        at_ms = _came_at_ms(trade, leg)
        if at_ms is None or is_undone or leg.number in swapped or brought_to(trade, leg):
            continue
        if lent:
            kind = DealKind.LENT if gives else DealKind.BORROWED
        elif not priced.total_minor:
            kind = DealKind.GAVE if gives else DealKind.GOT
        else:
            continue
        yield deal._replace(
            kind=kind, at_ms=at_ms, saved_minor=None if priced.total_minor else saved
        )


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
    if terms is None or not (is_open or trade.state in _COUNTED):
        return
    for leg in trade.legs:
        priced, payer = priced_in(terms, leg), payer_of(trade, leg)
        if priced is None or not priced.total_minor or leg.lister is None or payer is None:
            continue
        moved = leg.handover is not None or leg.received
        is_to_come = is_open and leg.commit is not None and leg.release is None
        is_undone = leg.returned is not None and not _lent(leg, record)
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


def _swapped(trade: Trade, given: Leg, taken: Leg, own: Container[bytes]) -> Iterator[TradeDeal]:
    """Yield the swap of two things that have both come, once for each side of it."""
    times = [_came_at_ms(trade, leg) for leg in (given, taken)]
    came_ms = [at_ms for at_ms in times if at_ms is not None]
    if len(came_ms) < 2 or given.returned or taken.returned:
        return
    for mine, theirs in ((given, taken), (taken, given)):
        if mine.lister in own and theirs.lister is not None and theirs.lister not in own:
            kind = DealKind.SWAPPED
            yield TradeDeal(trade.id, kind, max(came_ms), theirs.lister, mine.lot, _came(mine))


def _came(leg: Leg) -> int:
    """Return how much came: by the receipt, else by the hand-over."""
    said = leg.goods_receipt or leg.handover
    return uint_fact(said, 1) if said is not None else 0


def _came_at_ms(trade: Trade, leg: Leg) -> int | None:
    """Return when a leg's goods came; None while the receiver may still say that they did not."""
    if leg.goods_receipt is not None:
        return leg.goods_receipt.at_ms if _came(leg) else None
    is_over = trade.state is not TradeState.IN_CUSTODY
    return leg.handover.at_ms if leg.handover is not None and is_over else None


def _lent(leg: Leg, record: GetRecord) -> bool:
    said = said_in(record(leg.lot))
    return isinstance(said, Offer) and said.lent_s is not None


def _saved(leg: Leg, priced: LotTerms, record: GetRecord) -> int | None:
    """Return how much less a leg cost than its lister first asked for as much.

    Who got all and paid less than agreed has not saved that.
    """
    listed = _first_listed(leg, record)
    if listed is None:
        return None
    price, at_ms = listed
    came = _came(leg) if leg.goods_receipt or leg.handover else leg.amount
    asked = price.total_minor(min(came, leg.amount), at_ms)
    paid = uint_fact(leg.money_receipt, 1) if leg.money_receipt else 0
    cost = paid if came < leg.amount else max(paid, priced.total_minor)
    return max(asked - cost, 0) if asked and price.currency == priced.currency else None


def _first_listed(leg: Leg, record: GetRecord) -> tuple[Price, int] | None:
    """Return the price at which a leg's lot was first offered, and when, in the same unit."""
    held = record(leg.lot)
    offer = said_in(held)
    if held is None or not isinstance(offer, Offer):
        return None
    before = record(offer.first) if offer.first else None
    first = said_in(before)
    if (
        before is not None
        and isinstance(first, Offer)
        and before.entry.author == leg.lister
        and (first.unit, first.price.currency) == (offer.unit, offer.price.currency)
    ):
        return first.price, before.entry.at_ms
    return offer.price, held.entry.at_ms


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

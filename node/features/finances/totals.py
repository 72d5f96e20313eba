"""Computes the user's earnings, spending, savings and debts from their trades, for the API."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import (
    AsyncIterator,
    Callable,
    Container,
    Hashable,
    Iterable,
    Iterator,
    Mapping,
)
from dataclasses import dataclass, field
from datetime import tzinfo
from enum import StrEnum
from types import MappingProxyType
from typing import NamedTuple, TypeVar

from passby.ledger.lot_views import said_in
from passby.node.api.limits import API_LIST_MAX
from passby.node.api.routing import ApiComponent
from passby.node.api.trade_json import own_debts, own_trades, shown_debt
from passby.node.parsing.json_value import Json
from passby.node.parsing.prices import show_money
from passby.node.parsing.times import from_ms as moment_at
from passby.node.parsing.times import local_zone
from passby.node.storage.trade_queries import priced_in, terms_in
from passby.node.trade.balances import (
    COUNTED,
    Debt,
    GetRecord,
    is_lent,
    kept_money,
    payer_of,
    refunds_of,
)
from passby.node.trade.swaps import exchanged
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import LotTerms, Offer, Terms
from passby.protocol.price import Price
from passby.protocol.trade import Leg, Trade, TradeState
from passby.protocol.trade_parties import brought_to, uint_fact


class TotalsApi(ApiComponent):
    """Builds the responses of `FinancesFeature` from the trades of all the user's devices."""

    async def totals(self, from_ms: int = 0, until_ms: int | None = None) -> Json:
        node = self._node
        deals: list[TradeDeal] = []
        unread = 0
        async for trade in self.own_trades():
            unread += trade.state is TradeState.SETTLED and terms_in(node.chains, trade) is None
            deals += (
                deal
                for deal in self.deals_in(trade)
                if from_ms <= deal.at_ms and (until_ms is None or deal.at_ms < until_ms)
            )
        deals.sort(key=lambda deal: (-deal.at_ms, deal.trade, deal.lot))
        by_person = totals_by(deals, lambda deal: node.chains.reader.person_of(deal.other))
        devices = {node.chains.reader.person_of(deal.other): deal.other for deal in deals}
        by_kind = totals_by(deals, self._kind_of)
        zone = local_zone()
        by_month = totals_by(deals, lambda deal: month_of(deal.at_ms, zone))
        return {
            "from_ms": from_ms,
            "until_ms": until_ms,
            "sums": _shown(totals(deals)),
            "saved_means": _(
                "Saved is how much less you paid than was first asked for as much of the same "
                "thing."
            ),
            "unread": unread,
            "people": [
                {**self._named(devices[person]), "sums": _shown(found)}
                for person, found in list(by_person.items())[:API_LIST_MAX]
            ],
            "kinds": [
                {"category": category, "sums": _shown(found)}
                for category, found in list(by_kind.items())[:API_LIST_MAX]
            ],
            "months": [
                {"month": month, "sums": _shown(by_month[month])}
                for month in sorted(by_month, reverse=True)[:API_LIST_MAX]
            ],
            "deals": [self.shown_deal(deal) for deal in deals[:API_LIST_MAX]],
        }

    async def owed(self) -> Json:
        node = self._node
        debts = [(one, debt) async for one in self.own_trades() for debt in own_debts(node, one)]
        own = node.circle.own
        sums: dict[str, Counter[str]] = {"to_you": Counter(), "by_you": Counter()}
        for __, debt in debts:
            if debt.is_due:
                sums["to_you" if debt.creditor in own else "by_you"][debt.currency] += debt.minor
        debts.sort(key=lambda each: (not each[1].is_due, each[0].propose.at_ms, each[0].id))
        return {
            **{side: _money(found) for side, found in sums.items()},
            "debts": [self._debt(trade, debt) for trade, debt in debts[:API_LIST_MAX]],
        }

    def own_trades(self) -> AsyncIterator[Trade]:
        return own_trades(self._node)

    def _debt(self, trade: Trade, debt: Debt) -> Json:
        is_mine = debt.creditor in self._node.circle.own
        short = trade.id.hex()[:8]
        if debt.is_refund and not is_mine:
            money = show_money(debt.minor, debt.currency)
            command = f"passby refund {short} {money}"
        elif not is_mine or debt.is_refund:
            command = f"passby trade show {short}"
        elif debt.is_due:
            command = f"passby receive {short} --money"
        else:
            command = f"passby handover {short} --code WORDS"
        return {
            "trade": trade.id.hex(),
            "at_ms": trade.propose.at_ms,
            "name": self._name_of(debt.lot),
            **shown_debt(self._node, debt),
            "command": command,
        }

    def deals_in(self, trade: Trade) -> Iterator[TradeDeal]:
        node = self._node
        terms = terms_in(node.chains, trade)
        refunds = refunds_of(node.messenger, trade)
        return deals_in(trade, terms, node.circle.own, node.chains.reader.record, refunds)

    def deals_of(self, trade: str) -> list[Json]:
        """Return the user's payments, gifts, loans and swaps in the trade with this full hex id."""
        found = self.deals_in(self._node.desk.trade(bytes.fromhex(trade)))
        return [self.shown_deal(deal) for deal in found]

    def shown_deal(self, deal: TradeDeal) -> Json:
        """Return a deal as JSON, adding the names of the listing and of the other party."""
        said = said_in(self._node.chains.reader.record(deal.lot))
        return {
            "trade": deal.trade.hex(),
            "kind": str(deal.kind),
            "at_ms": deal.at_ms,
            **self._named(deal.other),
            "name": said.name if said else None,
            "category": said.category if said else None,
            "amount": deal.amount,
            "unit": str(said.unit) if said else None,
            "minor": deal.minor,
            "currency": deal.currency or None,
            "saved_minor": deal.saved_minor,
        }

    def _kind_of(self, deal: TradeDeal) -> str | None:
        said = said_in(self._node.chains.reader.record(deal.lot))
        return said.category if said else None

    def _name_of(self, lot: bytes) -> str | None:
        said = said_in(self._node.chains.reader.record(lot))
        return said.name if said else None

    def _named(self, author: bytes) -> Json:
        return {"author": author.hex(), "author_name": self._node.names.of(author)}


def month_of(at_ms: int, zone: tzinfo) -> str:
    """Return the month of a timestamp, such as "2026-12", or "9999-12" if it is out of range."""
    try:
        return f"{moment_at(at_ms, zone):%Y-%m}"
    except UsageError:
        return "9999-12"


def _shown(found: Totals) -> Json:
    return {
        "earned": _money(found.earned),
        "spent": _money(found.spent),
        "saved": _money(found.saved),
        "counts": {str(kind): found.counts[kind] for kind in DealKind},
        "uncompared": found.uncompared,
    }


def _money(sums: Counter[str]) -> list[Json]:
    return [{"minor": minor, "currency": currency} for currency, minor in sorted(sums.items())]


# Totals over deals, kept separately for each currency.

K = TypeVar("K", bound=Hashable)


@dataclass(slots=True)
class Totals:
    """Running totals over a set of the user's deals.

    Attributes:
        earned: money received, in minor units by currency.
        spent: money paid, in minor units by currency.
        saved: savings against the original asking price of goods that were bought, borrowed or
            received as gifts, in minor units by currency.
        counts: the number of deals of each kind.
        uncompared: the number of gifts and loans received that have no price to compare with.
    """

    earned: Counter[str] = field(default_factory=Counter)
    spent: Counter[str] = field(default_factory=Counter)
    saved: Counter[str] = field(default_factory=Counter)
    counts: Counter[DealKind] = field(default_factory=Counter)
    uncompared: int = 0

    def add(self, deal: TradeDeal) -> None:
        self.counts[deal.kind] += 1
        if deal.kind is DealKind.EARNED:
            self.earned[deal.currency] += deal.minor
        elif deal.kind is DealKind.SPENT:
            self.spent[deal.currency] += deal.minor
        if deal.saved_minor is not None:
            self.saved[deal.currency] += deal.saved_minor
        elif deal.kind in (DealKind.GOT, DealKind.BORROWED):
            self.uncompared += 1


def totals(deals: Iterable[TradeDeal]) -> Totals:
    """Add up `deals` into money totals per currency and counts per kind of deal."""
    found = Totals()
    for deal in deals:
        found.add(deal)
    return found


def totals_by(deals: Iterable[TradeDeal], key: Callable[[TradeDeal], K]) -> dict[K, Totals]:
    """Group `deals` by `key` and return each group's totals, largest group first."""
    found: defaultdict[K, Totals] = defaultdict(Totals)
    for deal in deals:
        found[key(deal)].add(deal)
    return dict(sorted(found.items(), key=lambda item: -item[1].counts.total()))


# Deals: the outcomes of one trade. Money counts once its receipt is signed, and goods count once
# they have changed hands. A trade that was cancelled, has lapsed or is disputed has no outcome, and
# neither do returned goods, unless they were a loan.


class DealKind(StrEnum):
    """The user's side of a trade's outcome, such as earning money or receiving a gift."""

    EARNED = "earned"
    SPENT = "spent"
    GAVE = "gave"
    GOT = "got"
    LENT = "lent"
    BORROWED = "borrowed"
    SWAPPED = "swapped"


class TradeDeal(NamedTuple):
    """One outcome of a trade for the user: a payment, gift, loan or swap.

    Attributes:
        trade: the trade's id.
        kind: the user's side of the outcome.
        at_ms: the time of the receipt or, without one, of the handover.
        other: the other party's device key.
        lot: the offer's id. In a swap, that of the offer that the user gave.
        amount: the quantity delivered, in the offer's unit.
        minor: the money paid, in minor units, or 0.
        currency: the currency of `minor` and `saved_minor`.
        saved_minor: how much less the user paid than the original asking price for that quantity,
            or None if there is no known price to compare with.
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


def deals_in(
    trade: Trade,
    terms: Terms | None,
    own: Container[bytes],
    record: GetRecord,
    refunds: Mapping[bytes, int] = MappingProxyType({}),
) -> Iterator[TradeDeal]:
    """Yield the payments, gifts, loans and swaps in a trade for the owner of the devices `own`.

    Args:
        trade: the trade in its current state.
        terms: the agreed terms. If they are None, nothing is yielded.
        own: the user's device keys. Transfers between them are ignored.
        record: looks up a stored record by entry id.
        refunds: the total that each seller has refunded, in minor units.
    """
    if trade.state not in COUNTED or terms is None:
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
        lent = is_lent(leg, record)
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


def _swapped(trade: Trade, given: Leg, taken: Leg, own: Container[bytes]) -> Iterator[TradeDeal]:
    """Yield the user's side of a swap, if both goods were delivered and neither was returned."""
    times = [_came_at_ms(trade, leg) for leg in (given, taken)]
    came_ms = [at_ms for at_ms in times if at_ms is not None]
    if len(came_ms) < 2 or given.returned or taken.returned:
        return
    for mine, theirs in ((given, taken), (taken, given)):
        if mine.lister in own and theirs.lister is not None and theirs.lister not in own:
            kind = DealKind.SWAPPED
            yield TradeDeal(trade.id, kind, max(came_ms), theirs.lister, mine.lot, _came(mine))


def _came(leg: Leg) -> int:
    """Return the quantity delivered according to the receipt, or else to the handover, or 0."""
    said = leg.goods_receipt or leg.handover
    return uint_fact(said, 1) if said is not None else 0


def _came_at_ms(trade: Trade, leg: Leg) -> int | None:
    """Return when a leg's goods were delivered, or None if they were not or it is still open."""
    if leg.goods_receipt is not None:
        return leg.goods_receipt.at_ms if _came(leg) else None
    is_over = trade.state is not TradeState.IN_CUSTODY
    return leg.handover.at_ms if leg.handover is not None and is_over else None


def _saved(leg: Leg, priced: LotTerms, record: GetRecord) -> int | None:
    """Return how much less a leg cost than the original asking price, or None if unknown.

    Underpaying for a complete delivery does not count as a saving.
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
    """Return the original price of a leg's offer and the time at which it was listed.

    Uses the traded version if the original is unknown or has another unit or currency.
    """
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

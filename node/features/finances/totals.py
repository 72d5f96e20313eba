"""What the person's trades have brought them, and what is still owed, as the local API says it."""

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
    """Sums over the trades of all of the person's devices; `FinancesFeature` answers with them."""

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
        """Return what one trade has brought the person, by its whole id in hex."""
        found = self.deals_in(self._node.desk.trade(bytes.fromhex(trade)))
        return [self.shown_deal(deal) for deal in found]

    def shown_deal(self, deal: TradeDeal) -> Json:
        """Return one thing that a trade has brought, with the names in it."""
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
    """Return "2026-12"; a neighbour's date beyond all calendars counts to the last month."""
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


# Sums of what trades have brought a person, in each currency apart.

K = TypeVar("K", bound=Hashable)


@dataclass(slots=True)
class Totals:
    """Sums of deals.

    Attributes:
        earned: minor units by currency.
        spent: the same.
        saved: the same; of what was bought, got or borrowed and has a price to compare with.
        counts: how many deals there are of each kind.
        uncompared: things that came to the person, and for which no price was ever asked.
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
    """Return the sums of `deals`."""
    found = Totals()
    for deal in deals:
        found.add(deal)
    return found


def totals_by(deals: Iterable[TradeDeal], key: Callable[[TradeDeal], K]) -> dict[K, Totals]:
    """Return the sums of `deals` for each value of `key`, those with the most deals first."""
    found: defaultdict[K, Totals] = defaultdict(Totals)
    for deal in deals:
        found[key(deal)].add(deal)
    return dict(sorted(found.items(), key=lambda item: -item[1].counts.total()))


# What one trade has brought: money once its receipt says so, and things that changed hands. One
# that was called off, has lapsed or is disputed brings nothing, and neither does what came back
# without having been lent.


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

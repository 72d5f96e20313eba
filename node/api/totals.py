"""What the person's trades have brought them, and what is still owed, as the local API says it."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Callable, Hashable, Iterable, Iterator
from dataclasses import dataclass, field
from datetime import tzinfo
from typing import Final, TypeVar

import trio

from passby.ledger.views import said_in
from passby.node.api.asked import NodePart
from passby.node.api.limits import API_LIST_MAX
from passby.node.api.trade_json import own_debts, shown_debt
from passby.node.feature import route
from passby.node.formats.json_value import Json
from passby.node.formats.prices import show_money
from passby.node.formats.times import from_ms as moment_at
from passby.node.formats.times import local_zone
from passby.node.storage.held_trades import parties_of, terms_in
from passby.node.trade.deals import DealKind, Debt, TradeDeal, deals_in, refunds_of
from passby.protocol.errors import UsageError
from passby.protocol.language import say
from passby.protocol.trade import Trade, TradeState

TRADES_AT_ONCE: Final = 64
"""Trades that are looked at before others get their turn: each takes a tenth of a millisecond."""

SAVED_MEANS: Final = (
    "Saved is how much less you paid than was first asked for as much of the same thing."
)


class TotalsApi(NodePart):
    """Sums over the trades of all of the person's devices."""

    @route("GET /v1/totals")
    async def totals(self, from_ms: int = 0, until_ms: int | None = None) -> Json:
        """Return what was earned, spent, given, got, lent, borrowed, swapped and saved.

        Args:
            from_ms: what counts from then on.
            until_ms: and before then; None: up to now.
        """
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
            "saved_means": say(SAVED_MEANS),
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

    @route("GET /v1/owed")
    async def owed(self) -> Json:
        """Return what is agreed to be paid and not confirmed, by whom, and what settles it."""
        node = self._node
        debts = [(one, debt) async for one in self.own_trades() for debt in own_debts(node, one)]
        own = node.circle.own
        sums: dict[str, Counter[str]] = {"to_you": Counter(), "by_you": Counter()}
        for _, debt in debts:
            if debt.is_due:
                sums["to_you" if debt.creditor in own else "by_you"][debt.currency] += debt.minor
        debts.sort(key=lambda each: (not each[1].is_due, each[0].propose.at_ms, each[0].id))
        return {
            **{side: _money(found) for side, found in sums.items()},
            "debts": [self._debt(trade, debt) for trade, debt in debts[:API_LIST_MAX]],
        }

    async def own_trades(self) -> AsyncIterator[Trade]:
        """Yield every trade in which a device of the person takes part, the newest first."""
        node = self._node
        for at, trade_id in enumerate(node.chains.reader.trades(0)):
            if at % TRADES_AT_ONCE == 0:
                await trio.lowlevel.checkpoint()
            if parties_of(node.chains, trade_id) & node.circle.own:
                yield node.desk.trade(trade_id)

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
        """Yield what one trade has brought the person."""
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
        """Count one more deal."""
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

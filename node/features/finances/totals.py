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

from passby.ledger.open_lots import said_in
from passby.node.api.limits import API_LIST_MAX
from passby.node.api.payment_types import MoneySumJson, OwedJson, OwedPaymentJson
from passby.node.api.route_registration import ApiComponent
from passby.node.api.trade_json import own_debts, own_trades, shown_debt
from passby.node.features.finances.responses import (
    DealJson,
    DealSumsJson,
    TradingPartnerJson,
    TradingTotalsJson,
)
from passby.node.home.shell_quoting import shell_text
from passby.node.parsing.prices import show_money
from passby.node.parsing.times import from_ms as moment_at
from passby.node.parsing.times import local_zone
from passby.node.storage.trade_queries import priced_in, terms_in
from passby.node.trade.outstanding_payments import (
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
from passby.protocol.trade_model import brought_to, uint_fact


class TotalsApi(ApiComponent):
    """Builds the responses of `FinancesFeature` from the trades of all the user's devices."""

    async def totals(self, from_ms: int = 0, until_ms: int | None = None) -> TradingTotalsJson:
        node = self._node
        deals: list[TradeDeal] = []
        missing_terms = 0
        async for trade in self.own_trades():
            missing_terms += (
                trade.state is TradeState.SETTLED and terms_in(node.chains, trade) is None
            )
            deals += (
                deal
                for deal in self.deals_in(trade)
                if from_ms <= deal.at_ms and (until_ms is None or deal.at_ms < until_ms)
            )
        deals.sort(key=lambda deal: (-deal.at_ms, deal.trade, deal.lot))
        by_person = totals_by(deals, lambda deal: node.chains.reader.person_of(deal.other))
        devices = {node.chains.reader.person_of(deal.other): deal.other for deal in deals}
        by_kind = totals_by(deals, self._category_of)
        zone = local_zone()
        by_month = totals_by(deals, lambda deal: month_of(deal.at_ms, zone))
        return {
            "from_ms": from_ms,
            "until_ms": until_ms,
            "sums": _totals_json(totals(deals)),
            "saved_means": _(
                "“Saved” is the original asking price for the same quantity, minus what you paid."
            ),
            "unread": missing_terms,
            "people": [
                {**self._author_json(devices[person]), "sums": _totals_json(person_totals)}
                for person, person_totals in list(by_person.items())[:API_LIST_MAX]
            ],
            "kinds": [
                {"category": category, "sums": _totals_json(kind_totals)}
                for category, kind_totals in list(by_kind.items())[:API_LIST_MAX]
            ],
            "months": [
                {"month": month, "sums": _totals_json(by_month[month])}
                for month in sorted(by_month, reverse=True)[:API_LIST_MAX]
            ],
            "deals": [self.shown_deal(deal) for deal in deals[:API_LIST_MAX]],
        }

    async def owed(self) -> OwedJson:
        node = self._node
        debts = [
            (own_trade, debt)
            async for own_trade in self.own_trades()
            for debt in (*own_debts(node, own_trade), *self._deposits_due_back(own_trade))
        ]
        own_devices = node.circle.own
        sums: dict[str, Counter[str]] = {"to_you": Counter(), "by_you": Counter()}
        for __, debt in debts:
            if debt.is_due:
                sums["to_you" if debt.creditor in own_devices else "by_you"][debt.currency] += (
                    debt.minor
                )
        debts.sort(key=lambda pair: (not pair[1].is_due, pair[0].propose.at_ms, pair[0].id))
        return {
            "to_you": _money_json(sums["to_you"]),
            "by_you": _money_json(sums["by_you"]),
            "debts": [self._debt_json(trade, debt) for trade, debt in debts[:API_LIST_MAX]],
        }

    def own_trades(self) -> AsyncIterator[Trade]:
        return own_trades(self._node)

    def _deposits_due_back(self, trade: Trade) -> Iterator[Debt]:
        own = self._node.circle.own
        for deposit in self._node.follow_ups.deposits(trade):
            lender = deposit.leg.lister
            if deposit.state == "to_return" and lender and (lender in own) != (trade.taker in own):
                yield Debt(
                    trade.id,
                    deposit.leg.lot,
                    lender,
                    trade.taker,
                    deposit.minor,
                    deposit.currency,
                    is_due=True,
                    is_refund=True,
                    is_deposit=True,
                )

    def _debt_json(self, trade: Trade, debt: Debt) -> OwedPaymentJson:
        is_creditor = debt.creditor in self._node.circle.own
        short_id = trade.id.hex()[:8]
        if debt.is_deposit:
            command = f"passby trade deposit {short_id} --returned"
        elif debt.is_refund and not is_creditor:
            money = show_money(debt.minor, debt.currency)
            command = f"passby trade refund {short_id} {shell_text(money)}"
        elif not is_creditor or debt.is_refund:
            command = f"passby trade show {short_id}"
        elif debt.is_due:
            command = f"passby receive {short_id} --money"
        else:
            command = f"passby handover {short_id} --code WORDS"
        return {
            "trade": trade.id.hex(),
            "at_ms": trade.propose.at_ms,
            "name": self._name_of(debt.lot),
            **shown_debt(self._node, debt),
            "command": command,
            "deposit": debt.is_deposit,
        }

    def deals_in(self, trade: Trade) -> Iterator[TradeDeal]:
        node = self._node
        terms = terms_in(node.chains, trade)
        refunds = refunds_of(node.messenger, trade)
        return deals_in(trade, terms, node.circle.own, node.chains.reader.record, refunds)

    def deals_of(self, trade: str) -> list[DealJson]:
        """Return the user's payments, gifts, loans and swaps in the trade with this full hex id."""
        deals = self.deals_in(self._node.desk.trade(bytes.fromhex(trade)))
        return [self.shown_deal(deal) for deal in deals]

    def shown_deal(self, deal: TradeDeal) -> DealJson:
        """Return a trade outcome as JSON, with the names of the listing and the other party."""
        listing = said_in(self._node.chains.reader.record(deal.lot))
        return {
            "trade": deal.trade.hex(),
            "kind": deal.kind.value,
            "at_ms": deal.at_ms,
            **self._author_json(deal.other),
            "name": listing.name if listing else None,
            "category": listing.category if listing else None,
            "amount": deal.amount,
            "unit": str(listing.unit) if listing else None,
            "minor": deal.minor,
            "currency": deal.currency or None,
            "saved_minor": deal.saved_minor,
        }

    def _category_of(self, deal: TradeDeal) -> str | None:
        listing = said_in(self._node.chains.reader.record(deal.lot))
        return listing.category if listing else None

    def _name_of(self, lot: bytes) -> str | None:
        listing = said_in(self._node.chains.reader.record(lot))
        return listing.name if listing else None

    def _author_json(self, author: bytes) -> TradingPartnerJson:
        return {"author": author.hex(), "author_name": self._node.names.of(author)}


def month_of(at_ms: int, zone: tzinfo) -> str:
    """Return the month of a timestamp, such as "2026-12", or "9999-12" if it is out of range."""
    try:
        return f"{moment_at(at_ms, zone):%Y-%m}"
    except UsageError:
        return "9999-12"


def _totals_json(sums: Totals) -> DealSumsJson:
    return {
        "earned": _money_json(sums.earned),
        "spent": _money_json(sums.spent),
        "saved": _money_json(sums.saved),
        "counts": {
            "earned": sums.counts[DealKind.EARNED],
            "spent": sums.counts[DealKind.SPENT],
            "gave": sums.counts[DealKind.GAVE],
            "got": sums.counts[DealKind.GOT],
            "lent": sums.counts[DealKind.LENT],
            "borrowed": sums.counts[DealKind.BORROWED],
            "swapped": sums.counts[DealKind.SWAPPED],
        },
        "uncompared": sums.uncompared,
    }


def _money_json(sums: Counter[str]) -> list[MoneySumJson]:
    return [{"minor": minor, "currency": currency} for currency, minor in sorted(sums.items())]


# Totals over deals, kept separately for each currency.

K = TypeVar("K", bound=Hashable)


@dataclass(slots=True)
class Totals:
    """Running totals over the user's deals (payments, gifts, loans and swaps).

    Attributes:
        earned: money received, in minor units by currency.
        spent: money paid, in minor units by currency.
        saved: savings against the original asking price of goods that were bought, borrowed or
            received as gifts, in minor units by currency.
        counts: the number of deals of each kind.
        uncompared: the number of gifts and loans received that have no saving of their own: there
            is no price to compare with, or the loan was not free.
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
    """Add up payments, gifts, loans and swaps into totals per currency and a count of each."""
    sums = Totals()
    for deal in deals:
        sums.add(deal)
    return sums


def totals_by(deals: Iterable[TradeDeal], key: Callable[[TradeDeal], K]) -> dict[K, Totals]:
    """Group payments, gifts, loans and swaps by `key` and return each group's totals.

    The group with the most members comes first.
    """
    groups: defaultdict[K, Totals] = defaultdict(Totals)
    for deal in deals:
        groups[key(deal)].add(deal)
    return dict(sorted(groups.items(), key=lambda item: -item[1].counts.total()))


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
    net_paid = kept_money(trade, refunds)
    pairs = list(exchanged(trade))
    for given_leg, taken_leg in pairs:
        yield from _swap_deals(trade, given_leg, taken_leg, own)
    swapped = {leg.number for pair in pairs for leg in pair}
    for leg in trade.legs:
        priced, payer = priced_in(terms, leg), payer_of(trade, leg)
        if priced is None or leg.lister is None or payer is None:
            continue
        if (leg.lister in own) == (payer in own):
            continue
        is_loan = is_lent(leg, record)
        is_undone = leg.returned is not None and not is_loan
        is_seller = leg.lister in own
        other = payer if is_seller else leg.lister
        saved = None if is_seller or is_undone else _savings(leg, priced, record)
        deal = TradeDeal(
            trade.id, DealKind.GAVE, 0, other, leg.lot, _delivered_amount(leg), 0, priced.currency
        )
        paid = net_paid[leg.number]
        if leg.money_receipt is not None and paid:
            kind = DealKind.EARNED if is_seller else DealKind.SPENT
            yield deal._replace(
                kind=kind, at_ms=leg.money_receipt.at_ms, minor=paid, saved_minor=saved
            )
        at_ms = _delivered_at_ms(trade, leg)
        if at_ms is None or is_undone or leg.number in swapped or brought_to(trade, leg):
            continue
        if is_loan:
            kind = DealKind.LENT if is_seller else DealKind.BORROWED
        elif not priced.total_minor:
            kind = DealKind.GAVE if is_seller else DealKind.GOT
        else:
            continue
        yield deal._replace(
            kind=kind, at_ms=at_ms, saved_minor=None if priced.total_minor else saved
        )


def _swap_deals(trade: Trade, given: Leg, taken: Leg, own: Container[bytes]) -> Iterator[TradeDeal]:
    """Yield the user's side of a swap, if both goods were delivered and neither was returned."""
    times = [_delivered_at_ms(trade, leg) for leg in (given, taken)]
    delivered_ms = [at_ms for at_ms in times if at_ms is not None]
    if len(delivered_ms) < 2 or given.returned or taken.returned:
        return
    for own_leg, other_leg in ((given, taken), (taken, given)):
        if own_leg.lister in own and other_leg.lister is not None and other_leg.lister not in own:
            kind = DealKind.SWAPPED
            yield TradeDeal(
                trade.id,
                kind,
                max(delivered_ms),
                other_leg.lister,
                own_leg.lot,
                _delivered_amount(own_leg),
            )


def _delivered_amount(leg: Leg) -> int:
    """Return the quantity delivered in one transfer (leg) of a trade.

    The quantity comes from the receipt, or else from the handover. It is 0 if there is neither.
    """
    entry = leg.goods_receipt or leg.handover
    return uint_fact(entry, 1) if entry is not None else 0


def _delivered_at_ms(trade: Trade, leg: Leg) -> int | None:
    """Return when the goods of one transfer (leg) in a trade were delivered, or None if never.

    The time is in Unix milliseconds. Without a receipt, the handover counts as the delivery unless
    the trade is still IN_CUSTODY.
    """
    if leg.goods_receipt is not None:
        return leg.goods_receipt.at_ms if _delivered_amount(leg) else None
    is_over = trade.state is not TradeState.IN_CUSTODY
    return leg.handover.at_ms if leg.handover is not None and is_over else None


def _savings(leg: Leg, priced: LotTerms, record: GetRecord) -> int | None:
    """Return how much less the goods of one trade leg cost than their original asking price.

    A leg is one transfer of goods within a trade. Returns None if the saving is unknown.
    Underpaying for a complete delivery does not count as a saving.
    """
    listed = _original_price(leg, record)
    if listed is None:
        return None
    price, at_ms = listed
    delivered = _delivered_amount(leg) if leg.goods_receipt or leg.handover else leg.amount
    asking_total = price.total_minor(min(delivered, leg.amount), at_ms)
    paid = uint_fact(leg.money_receipt, 1) if leg.money_receipt else 0
    cost = paid if delivered < leg.amount else max(paid, priced.total_minor)
    return (
        max(asking_total - cost, 0) if asking_total and price.currency == priced.currency else None
    )


def _original_price(leg: Leg, record: GetRecord) -> tuple[Price, int] | None:
    """Return the first asking price of the offer traded in `leg`, and when it was listed.

    Uses the traded version of the offer if the first version is unknown or has another unit or
    currency.
    """
    offer_record = record(leg.lot)
    offer = said_in(offer_record)
    if offer_record is None or not isinstance(offer, Offer):
        return None
    original_record = record(offer.first) if offer.first else None
    original = said_in(original_record)
    if (
        original_record is not None
        and isinstance(original, Offer)
        and original_record.entry.author == leg.lister
        and (original.unit, original.price.currency) == (offer.unit, offer.price.currency)
    ):
        return original.price, original_record.entry.at_ms
    return offer.price, offer_record.entry.at_ms

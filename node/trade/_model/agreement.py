"""What the parties to a trade have agreed: its ledger entries combined with its events.

The result depends only on the set of events, so all devices that have the same ones agree.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from functools import cached_property
from operator import attrgetter
from typing import Literal, NamedTuple

from msgspec.structs import replace

from passby.node.market.find_lots import is_swapped_only
from passby.node.storage.trade_queries import priced_in
from passby.node.trade._model.dates import Dates, dates_of
from passby.node.trade._model.facts import LedgerFacts, LegFacts
from passby.node.trade._model.issue import issue_of
from passby.node.trade._model.price import CurrentPrice, current_price
from passby.node.trade.deposits import Deposit, DepositState
from passby.node.trade.issues import ISSUE_WITHIN_S, REPORTS_MAX, Issue, IssueRemedy, may_have_issue
from passby.node.trade.outstanding_payments import Debt, debts_in, kept_money
from passby.protocol import _single_seller
from passby.protocol._trade_events import Collected, PaymentClaim, Refund, TradeEvent
from passby.protocol.direct_messages import DepositUpdate
from passby.protocol.payloads import Terms
from passby.protocol.trade import OPEN_STATES, Leg, Trade, TradeState
from passby.protocol.trade_model import is_closed_by_giver


class BookedRefund(NamedTuple):
    at_ms: int
    party: bytes
    minor: int


def refunds_in(events: Sequence[TradeEvent]) -> list[BookedRefund]:
    """Return the refunds in the sorted `events`.

    Equal events are the same refund, sent to several devices or recorded on two that were out of
    touch. The running total makes up for an earlier refund that has not arrived.
    """
    first_ms: dict[tuple[bytes, Refund], int] = {}
    for event in events:
        if isinstance(event.body, Refund):
            first_ms.setdefault((event.party, event.body), event.at_ms)
    totals, refunds = Counter[bytes](), []
    for party, refund in sorted(first_ms, key=lambda key: key[1].total_minor):
        if (minor := max(refund.minor, refund.total_minor - totals[party])) > 0:
            totals[party] += minor
            refunds.append(BookedRefund(first_ms[party, refund], party, minor))
    return sorted(refunds)


def refund_totals(refunds: Iterable[BookedRefund]) -> Counter[bytes]:
    totals = Counter[bytes]()
    for refund in refunds:
        totals[refund.party] += refund.minor
    return totals


def claimed_ms(events: Sequence[TradeEvent], debt: Debt) -> int | None:
    """Return when the debtor last claimed to have paid a debt in full. Never for a refund."""
    times = (
        event.at_ms
        for event in events
        if isinstance(event.body, PaymentClaim)
        and event.party == debt.debtor
        and event.body.minor >= debt.minor
    )
    return None if debt.is_refund else max(times, default=None)


def deposit_in(
    trade: Trade, leg: Leg, facts: LegFacts, events: Sequence[TradeEvent], *, is_postponed: bool
) -> Deposit | None:
    """Return the deposit of a leg, or None unless it is a loan whose listing asks for one."""
    offer = facts.offer
    if offer is None or not (offer.lent_s and offer.deposit_minor) or leg.lister == trade.taker:
        return None
    is_called_off = leg.handover is None and not (is_postponed or trade.state in OPEN_STATES)
    is_over = leg.returned is not None or (is_called_off and not leg.received)
    agreed = (leg.number, offer.deposit_minor, offer.price.currency)
    reports = frozenset(
        (update.event, event.party)
        for event in events
        if isinstance(update := event.body, DepositUpdate)
        and (update.number, update.minor, update.currency) == agreed
        and (is_over or update.event == "paid")
        and event.party in (trade.taker, leg.lister)
    )
    reported = {what for what, _party in reports}
    state: DepositState
    if not facts.has_signed_deposit:
        state = "not_agreed"
    elif "returned" in reported:
        state = "returned"
    elif "paid" in reported:
        state = "to_return" if is_over else "paid"
    else:
        state = "void" if is_over else "due"
    return Deposit(leg, offer.deposit_minor, offer.price.currency, state, reports)


class Agreement:
    """The sums and dates of a trade. Each is computed when it is first needed.

    Issues and collection apply only to trades with one leg, which is `leg`.
    """

    def __init__(self, ledger: LedgerFacts, events: Iterable[TradeEvent]) -> None:
        self.ledger, self.trade, self.now_ms = ledger, ledger.trade, ledger.now_ms
        self.leg, self.is_loan = self.trade.legs[0], ledger.legs[1].is_loan
        parties = self.trade.parties()
        self.events = sorted(
            (event for event in events if event.party in parties), key=attrgetter("at_ms", "id")
        )

    @cached_property
    def dates(self) -> Dates:
        due_ms = {number: leg.due_ms for number, leg in self.ledger.legs.items()}
        return dates_of(self.trade, due_ms, self.events, self.now_ms)

    # --- price -----------------------------------------------------------------------

    @cached_property
    def door_price(self) -> CurrentPrice | None:
        """The price after changes at the door, or None unless one priced item was accepted."""
        signed = priced_in(self.ledger.terms, self.leg)
        if signed is None or not signed.total_minor or len(self.trade.legs) != 1:
            return None
        return current_price(self.trade, signed, self.events) if self.leg.reserve else None

    @cached_property
    def terms(self) -> Terms | None:
        """The signed terms, with the price that is now in force."""
        terms, price = self.ledger.terms, self.door_price
        if terms is None or price is None or price.minor == terms.lots[0].total_minor:
            return terms
        return replace(terms, lots=(replace(terms.lots[0], total_minor=price.minor),))

    @property
    def is_repriced(self) -> bool:
        return self.terms is not self.ledger.terms

    @property
    def currency(self) -> str:
        return terms.currency if (terms := priced_in(self.terms, self.leg)) else ""

    def total_minor(self, leg: Leg) -> int:
        """Return a leg's price before any discount for an issue, or 0 if that is unknown."""
        return terms.total_minor if (terms := priced_in(self.terms, leg)) else 0

    def price_minor(self, leg: Leg) -> int:
        return max(0, self.total_minor(leg) - (self.issue.discount_minor if self.issue else 0))

    @property
    def cost_minor(self) -> int:
        """What the buyer has to pay in the end, which is nothing for a returned purchase."""
        return 0 if self.leg.returned and not self.is_loan else self.price_minor(self.leg)

    @cached_property
    def issue(self) -> Issue | None:
        if not self.events or (terms := priced_in(self.terms, self.leg)) is None:
            return None
        if self.door_price:  # a later reduction must not invalidate a discount
            terms = replace(terms, total_minor=self.door_price.highest_minor)
        return issue_of(self.trade, terms, self.events, self.now_ms, is_loan=self.is_loan)

    @property
    def remedies(self) -> list[IssueRemedy]:
        """What the buyer can ask for in a new report. Empty if they cannot report now."""
        leg, issue = self.leg, self.issue
        if not may_have_issue(self.trade) or leg.handover is None or leg.returned is not None:
            return []
        if issue is not None and (issue.state == "agreed" or issue.report.number >= REPORTS_MAX):
            return []
        is_late = self.now_ms > leg.handover.at_ms + ISSUE_WITHIN_S * 1000
        if is_late and not self.is_loan and (issue is None or issue.state == "closed"):
            return []
        if not self.total_minor(leg):
            return ["return"]
        return ["discount"] if self.is_loan else ["discount", "return"]

    # --- money -----------------------------------------------------------------------

    @cached_property
    def refunds(self) -> list[BookedRefund]:
        return refunds_in(self.events)

    @cached_property
    def refunded(self) -> Counter[bytes]:
        """The total that each party has refunded."""
        return refund_totals(self.refunds)

    @cached_property
    def retained(self) -> dict[int, int]:
        """The money that each leg's seller has confirmed and not refunded, by leg number."""
        return kept_money(self.trade, self.refunded)

    def refundable_minor(self, party: bytes) -> int:
        """Return the most that a seller can still refund. A payment may lack its receipt."""
        received = (
            leg.paid_minor if leg.money_receipt else max(self.total_minor(leg), self.overpaid_minor)
            for leg in self.trade.legs
            if leg.lister == party and leg.reserve
        )
        return max(0, sum(received) - self.refunded[party])

    @cached_property
    def debts(self) -> list[Debt]:
        """The unconfirmed payments and the refunds that are owed, apart from deposits."""
        records = {leg.lot: self.ledger.legs[leg.number].record for leg in self.trade.legs}
        return list(
            debts_in(
                self.trade,
                self.terms,
                records.get,
                is_put_off=self.dates.is_postponed,
                refunds=self.refunded,
                issue=self.issue,
                _is_repriced=self.is_repriced,
            )
        )

    def payments_by(self, party: bytes) -> list[Debt]:
        return [
            debt
            for debt in self.debts
            if debt.debtor == party != debt.creditor and not debt.is_refund
        ]

    @property
    def refund_due_minor(self) -> int:
        """How much more the seller has kept than the buyer has to pay after an agreed issue."""
        is_agreed = self.issue is not None and self.issue.state == "agreed"
        return max(0, self.retained[1] - self.cost_minor) if is_agreed else 0

    @property
    def unconfirmed_minor(self) -> int:
        """The payment that the buyer has claimed, if an agreed issue makes it refundable.

        It is 0 once the seller has signed a receipt, from which `refund_due_minor` follows. No
        receipt is possible after a return, so the sum then stands until the seller has refunded it.
        """
        leg, issue = self.leg, self.issue
        if issue is None or issue.state != "agreed" or leg.money_receipt is not None:
            return 0
        paid_minor = self._claimed_minor
        if leg.returned is not None:
            return max(0, paid_minor - self.cost_minor - self.refunded[leg.lister or b""])
        return paid_minor if issue.is_return_agreed or paid_minor > self.cost_minor else 0

    @property
    def has_payment(self) -> bool:
        """Whether the buyer has claimed, or the seller has confirmed, more than was refunded."""
        return bool(self.retained[1]) or self._claimed_minor > self.refunded[self.leg.lister or b""]

    @property
    def _claimed_minor(self) -> int:
        claims = (
            event.body.minor
            for event in self.events
            if isinstance(event.body, PaymentClaim) and event.party == self.trade.taker
        )
        limit = self.door_price.highest_minor if self.door_price else self.total_minor(self.leg)
        return min(max(claims, default=0), limit)

    @property
    def overpaid_minor(self) -> int:
        """The buyer's unconfirmed payment, if it has crossed a reduction of the price."""
        if not self.is_repriced or self.leg.money_receipt or self.unconfirmed_minor:
            return 0
        return self._claimed_minor if self._claimed_minor > self.cost_minor else 0

    @property
    def repricing_refund_minor(self) -> int:
        """The refund that is due because of a reduction at the door, without an issue."""
        if not self.is_repriced or self.refund_due_minor:
            return 0
        return sum(debt.minor for debt in self.debts if debt.is_refund)

    @cached_property
    def deposits(self) -> list[Deposit]:
        deposits = (
            deposit_in(
                self.trade,
                leg,
                self.ledger.legs[leg.number],
                self.events,
                is_postponed=self.dates.is_postponed,
            )
            for leg in self.trade.legs
        )
        return list(filter(None, deposits))

    @property
    def deposit_debts(self) -> list[Debt]:
        """The deposits that are due back."""
        return [
            Debt(
                self.trade.id,
                deposit.leg.lot,
                deposit.leg.lister,
                self.trade.taker,
                deposit.minor,
                deposit.currency,
                is_due=True,
                is_refund=True,
                is_deposit=True,
            )
            for deposit in self.deposits
            if deposit.state == "to_return" and deposit.leg.lister
        ]

    def is_unfinished(self, party: bytes) -> bool:
        """Return whether an issue or a deposit keeps the trade open for a party."""
        is_borrower, issue = party == self.trade.taker, self.issue
        if any(
            deposit.state == "to_return" or (is_borrower and deposit.awaits_borrower(self.trade))
            for deposit in self.deposits
        ):
            return True
        if issue is None or issue.state == "closed":
            return self.repricing_refund_minor > 0
        is_returning = issue.is_return_agreed and self.leg.returned is None
        return (
            issue.state != "agreed"
            or is_returning
            or bool(self.refund_due_minor or self.unconfirmed_minor)
        )

    # --- gifts -----------------------------------------------------------------------

    @cached_property
    def is_gift(self) -> bool:
        """Whether this is an agreed trade for one free item, which needs no meeting."""
        offer, terms = self.ledger.legs[1].offer, priced_in(self.ledger.terms, self.leg)
        if len(self.trade.legs) != 1 or offer is None or terms is None or terms.total_minor:
            return False
        is_agreed = bool(self.leg.commit) or _single_seller.awaits_only_commit(self.trade)
        return is_agreed and not (
            offer.lent_s or offer.carriage or is_swapped_only(offer.price, offer.swap)
        )

    def collected_marks(self, party: bytes | None) -> list[TradeEvent]:
        return [
            event
            for event in self.events
            if isinstance(event.body, Collected) and event.party == party and self.is_gift
        ]

    @cached_property
    def collection(self) -> tuple[Literal["giver", "recipient"], int] | None:
        """Who has marked a gift as collected and when, while it has no handover entry."""
        leg = self.leg
        is_cancelled = self.trade.state in (TradeState.CANCELLED, TradeState.WITHDRAWN)
        if leg.handover or leg.received or is_cancelled or not self.is_gift:
            return None
        if marks := self.collected_marks(self.trade.taker):
            return "recipient", marks[0].at_ms
        if leg.money_receipt is not None and is_closed_by_giver(leg):
            return "giver", leg.money_receipt.at_ms
        return ("giver", marks[0].at_ms) if (marks := self.collected_marks(leg.lister)) else None

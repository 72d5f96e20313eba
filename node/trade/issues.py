"""Issues that a buyer reports after the handover, and the remedies that the parties agree on.

An issue is not in the ledger. It is computed from the private messages about a trade:

    report (buyer) -> accept (seller)                      agreed
                   -> decline (seller)                     declined
                                       -> dispute (buyer)  disputed
                                       -> another report   open

The buyer can withdraw an issue unless a discount is agreed, and the seller can still accept after
declining. Reports are numbered, and every answer repeats the report that it answers. The result
therefore does not depend on the parties' clocks, and nobody accepts terms that they did not see.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, Literal, NamedTuple, get_args

from passby.protocol.direct_messages import IssueReport, Message, MessageText
from passby.protocol.payloads import LotTerms
from passby.protocol.trade import Trade

ISSUE_WITHIN_S: Final = 14 * 24 * 3600
"""Seconds after the handover in which a buyer can report an issue. A loan has no such deadline."""
_SENDING_S: Final = 60
"""Seconds allowed between the buyer's check of that deadline and the signing of their report."""
ISSUE_OPEN_FOR_S: Final = 30 * 24 * 3600
"""Seconds without a message after which an issue that is not agreed closes.

This ends the hold on the payment, and covers sellers whose older node cannot answer.
"""
REPORTS_MAX: Final = 8
"""Maximum number of reports per trade, well below the limit on messages about one trade."""

IssueProblem = Literal["damaged", "less", "not_as_described"]
IssueRemedy = Literal["discount", "return"]
IssueState = Literal["open", "agreed", "declined", "disputed", "closed"]
IssueAction = Literal["accept", "decline", "dispute", "withdraw"]

_PROBLEMS: Final = frozenset(get_args(IssueProblem))
_REMEDIES: Final = frozenset(get_args(IssueRemedy))


class Issue(NamedTuple):
    """The issue of a trade: the report that applies, its state, and when it was reported."""

    report: IssueReport
    state: IssueState
    at_ms: int

    @property
    def discount_minor(self) -> int:
        """The agreed discount in minor currency units, or 0."""
        is_agreed = self.state == "agreed" and self.report.remedy == "discount"
        return self.report.discount_minor if is_agreed else 0

    @property
    def is_return_agreed(self) -> bool:
        """Whether the seller has agreed to take the goods back."""
        return self.state == "agreed" and self.report.remedy == "return"

    @property
    def holds_payment(self) -> bool:
        """Whether the price is not due, because it is in question or the goods are going back."""
        return self.state in ("open", "disputed") or self.is_return_agreed

    def actions(self, trade: Trade, party: bytes) -> list[IssueAction]:
        """Return the actions on this issue that are open to `party`."""
        if self.state == "closed" or (trade.legs[0].returned and self.report.remedy == "return"):
            return []
        if party == trade.taker:
            if self.state == "declined":
                return ["dispute", "withdraw"]
            return [] if self.discount_minor else ["withdraw"]
        if party != trade.legs[0].lister or self.state == "agreed":
            return []
        return ["accept", "decline"] if self.state == "open" else ["accept"]


def may_have_issue(trade: Trade) -> bool:
    """Return whether a trade is for a single offer whose goods have been handed over."""
    return len(trade.legs) == 1 and trade.legs[0].handover is not None


def issue_of(
    trade: Trade, terms: LotTerms, messages: Iterable[Message], now_ms: int, *, is_loan: bool
) -> Issue | None:
    """Return a trade's issue, or None if the buyer has reported none.

    Reports that do not fit the agreed `terms`, or that use a problem or remedy which this version
    does not know, are ignored. So is an issue that began after the deadline.
    """
    if not may_have_issue(trade):
        return None
    leg = trade.legs[0]
    assert leg.handover is not None
    authors = dict.fromkeys(("accept", "decline"), leg.lister)
    authors |= dict.fromkeys(("report", "dispute", "withdraw"), trade.taker)
    step_ms: dict[tuple[str, IssueReport], int] = {}
    for message in messages:
        update = message.body.issue if isinstance(message.body, MessageText) else None
        if update is None or message.author != authors.get(update.action):
            continue
        if _is_valid(update.report, terms, is_loan=is_loan):
            # Repeating a step does not extend the hold on the payment.
            step_ms.setdefault((update.action, update.report), message.at_ms)
    reported_ms = {
        report: at_ms for (action, report), at_ms in step_ms.items() if action == "report"
    }
    deadline_ms = leg.handover.at_ms + (ISSUE_WITHIN_S + _SENDING_S) * 1000
    if not reported_ms or (min(reported_ms.values()) > deadline_ms and not is_loan):
        return None
    answers, latest_ms = step_ms.keys(), max(step_ms.values())
    reports = sorted(reported_ms, key=lambda report: (report.number, reported_ms[report]))
    for report in reports:
        # An acceptance stands even if it crossed a newer report.
        if ("accept", report) in answers and ("withdraw", report) not in answers:
            return Issue(report, "agreed", reported_ms[report])
    report = reports[-1]
    state: IssueState = "open"
    if leg.returned is not None and report.remedy == "return":
        state = "agreed"  # the seller gave their return code
    elif ("withdraw", report) in answers or now_ms > latest_ms + ISSUE_OPEN_FOR_S * 1000:
        state = "closed"
    elif ("decline", report) in answers:
        state = "disputed" if ("dispute", report) in answers else "declined"
    return Issue(report, state, reported_ms[report])


def _is_valid(report: IssueReport, terms: LotTerms, *, is_loan: bool) -> bool:
    if report.problem not in _PROBLEMS or report.remedy not in _REMEDIES:
        return False
    if report.remedy == "discount" and not 0 < report.discount_minor <= terms.total_minor:
        return False
    if report.remedy == "return" and is_loan and terms.total_minor:
        return False  # a loan comes back anyway, which must not waive its fee
    if report.received is not None and report.received >= terms.amount:
        return False
    return report.currency == terms.currency and report.number <= REPORTS_MAX

"""Sentences about deposits, issues and collected gifts, in the current language.

The sender's node uses them as the text of a message, for older nodes to display. A newer recipient
builds them again from the message's fields, in its own language.
"""

from __future__ import annotations

from passby.node.parsing.display_formatting import money_with_sign
from passby.protocol.direct_messages import DepositUpdate, IssueReport, IssueUpdate, MessageText
from passby.protocol.i18n import gettext as _


def problem_text(problem: str) -> str:
    """Return the label of an `IssueProblem`."""
    if problem == "less":
        return _("Less than agreed")
    return _("Damaged") if problem == "damaged" else _("Not as described")


def _report_text(report: IssueReport) -> str:
    problem = problem_text(report.problem)
    if report.remedy == "return":
        return _("Issue reported: {problem}. Return requested.", problem=problem)
    return _(
        "Issue reported: {problem}. Discount of {money} requested.",
        problem=problem,
        money=money_with_sign(report.discount_minor, report.currency),
    )


def issue_event(update: IssueUpdate) -> str:
    """Describe a message about an issue. Returns "" for an action that this version lacks."""
    report = update.report
    match update.action:
        case "report":
            return _report_text(report)
        case "accept" if report.remedy == "return":
            return _("Return accepted.")
        case "accept":
            money = money_with_sign(report.discount_minor, report.currency)
            return _("Discount of {money} accepted.", money=money)
        case "decline" if report.remedy == "return":
            return _("Return declined.")
        case "decline":
            return _("Discount declined.")
        case "dispute":
            return _("Dispute opened.")
        case "withdraw":
            return _("Issue closed.")
        case _:
            return ""


def deposit_event(update: DepositUpdate) -> str:
    """Describe a message about a deposit. Returns "" for an event that this version lacks."""
    money = money_with_sign(update.minor, update.currency)
    if update.event == "paid":
        return _("Deposit of {money} marked as paid.", money=money)
    if update.event == "returned":
        return _("Deposit of {money} marked as paid back.", money=money)
    return ""


def event_text(body: MessageText) -> str:
    """Describe a generated chat message, or return "" for a message that a person wrote."""
    if body.issue is not None:
        update = body.issue
        note = update.report.note if update.action == "report" else update.note
        event = issue_event(update)
        return f"{event} {note}" if event and note else event
    if body.deposit is not None:
        return deposit_event(body.deposit)
    return _("Marked as collected.") if body.collected else ""

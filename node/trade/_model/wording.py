"""Sentences about a trade's view and events, in the current language."""

from __future__ import annotations

from collections.abc import Callable
from datetime import tzinfo

from passby.node._trade_status import STATUSES
from passby.node.parsing._message_text import sent_times
from passby.node.parsing._stored_money import money
from passby.node.parsing.display_formatting import named_day
from passby.node.trade._model import return_step
from passby.node.trade._model.agreement import Agreement
from passby.node.trade._model.facts import Availability
from passby.node.trade._model.steps import STEPS
from passby.node.trade._model.view import View
from passby.node.trade.terms_text import event_text
from passby.protocol._trade_events import (
    Collected,
    EventBody,
    NewDate,
    PaymentClaim,
    Refund,
    ReturnDate,
    bodies_in,
    to_message,
)
from passby.protocol.direct_messages import DepositUpdate, IssueUpdate, MessageBody
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import TEXT_MAX
from passby.protocol.payloads import plain_text


def describe(body: EventBody) -> str:
    """Describe an event from its fields, or return "" if the message's text does that."""
    match body:
        case IssueUpdate() | DepositUpdate() | Collected():
            return event_text(to_message(body, ""))
        case _:
            return "".join(rule.display.describe(body) for rule in STEPS.values())


def describe_message(content: MessageBody) -> str:
    return next(filter(None, map(describe, bodies_in(content))), "")


def date_text(until_ms: int, zone: tzinfo, *, is_yes: bool, is_loan: bool) -> str:
    """Return a chat message that proposes a new handover or return date, or agrees to one."""
    return _date_sentence(named_day(until_ms, zone), is_yes=is_yes, is_loan=is_loan)


def _date_sentence(day: str, *, is_yes: bool, is_loan: bool) -> str:
    if is_yes:
        return _("Yes, {day} suits me.", day=day)
    if is_loan:
        return _("Can we move the return date to {day}?", day=day)
    return _("Can we meet on {day} instead?", day=day)


def message_text(
    body: EventBody, agreement: Agreement, party: bytes, typed: str | None, zone: tzinfo
) -> str:
    """Return the text of an event's message. It is all that an older node may display."""
    typed = plain_text(typed or "")
    match body:
        case NewDate():
            dates = agreement.dates
            is_yes = any(
                other != party and at_ms == body.until_ms for other, at_ms in dates.asked.items()
            )
            day = sent_times.stamp(body.until_ms, zone)
            text = _date_sentence(day, is_yes=is_yes, is_loan=bool(dates.back_by_ms))
            combined = f"{text} {typed}".strip()
            return combined if len(combined) <= TEXT_MAX else typed
        case ReturnDate():
            return return_step.sentence(body, sent_times.stamp(body.until_ms, zone))
        case PaymentClaim():
            sums = (money(debt.minor, debt.currency) for debt in agreement.payments_by(party))
            return typed or _("I have paid {money}.", money=_(" and ").join(sums))
        case Refund():
            return typed or _("I’ve refunded {money}.", money=money(body.minor, agreement.currency))
        case Collected(code=str(code)):
            return _("Marked as collected. Pickup code: {code}", code=code)
        case _:
            return describe(body)


def unavailable_text(availability: Availability, title: str) -> str:
    """Say why the listing with the quoted `title` cannot be had."""
    match availability:
        case "paused":
            return _("{thing} is temporarily unavailable.", thing=title)
        case "less":
            return _(
                "{thing} is still available, but there is less left than you requested.",
                thing=title,
            )
        case "taken":
            return _("{thing} has gone to somebody else.", thing=title)
        case _:
            return _("{thing} is no longer available.", thing=title)


def label_of(view: View) -> str:
    is_waiting = view.stage == "request" and view.local.is_queued
    return _("On the waiting list") if is_waiting else _(STATUSES[view.status].label)


def explanation_of(view: View) -> str:
    """Say why a trade is not going ahead, or return "" if it is or its issue explains that."""
    agreement, local = view.agreement, view.local
    if not local.is_complete:
        return _(
            "Some records of this trade are missing. They return when a neighbour"
            " who has them connects."
        )
    if local.is_buyer_blocked:
        return _("You have blocked this person.")
    if agreement.ledger.is_stranded and view.stage == "ended":
        return _("This has ended because one of you moved to another device or server.")
    text = STATUSES[view.status].explanation
    sentences = (
        [_(text)]
        if text and not (agreement.issue or (agreement.leg.disputed and agreement.leg.handover))
        else []
    )
    if local.availability != "available" and (
        local.me == agreement.trade.taker or view.stage == "ended"
    ):
        sentences.append(shortage_text(view))
    return " ".join(sentences)


def shortage_text(view: View) -> str:
    """Say which item of a request cannot be had and why, or return "" if all are available."""
    if view.local.availability == "available":
        return ""
    offer = view.agreement.ledger.legs[view.local.unavailable_leg].offer
    title = f"“{offer.name}”" if offer else _("One of the items")
    return unavailable_text(view.local.availability, title)


def notes_of(view: View, name_of: Callable[[bytes], str]) -> list[str]:
    """Return sentences about what has been agreed in steps that have no screen of their own."""
    notes = []
    if view.local.is_forwarding:
        notes.append(
            _("Your last step is saved. It takes effect when your other device is online.")
        )
    for rule in STEPS.values():
        notes += rule.display.notes(view.agreement, view.local.me, name_of)
    return notes

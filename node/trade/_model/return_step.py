"""The step `return-date`: agree before the pickup on when a loan is due back."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from passby.node.parsing.display_formatting import money_with_sign, named_day
from passby.node.parsing.times import local_zone
from passby.node.trade._model.agreement import Agreement
from passby.node.trade._model.display import Display, Prompt
from passby.node.trade._model.effects import Parameters, checked_date
from passby.protocol._trade_events import EventBody, ReturnDate
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _


def is_open(agreement: Agreement, _party: bytes) -> bool:
    is_single_loan = agreement.is_loan and len(agreement.trade.legs) == 1
    return is_single_loan and agreement.leg.handover is None and agreement.dates.can_change


def refusal() -> RefusedError:
    return RefusedError(
        _("A return date can only be set for one borrowed item, before the pickup.")
    )


def refuse(_agreement: Agreement, _party: bytes, _given: Parameters) -> None:
    raise refusal()


def check_date(until_ms: int, now_ms: int, pickup_ms: int | None = None) -> None:
    checked_date(until_ms, now_ms)
    if pickup_ms is not None and until_ms < pickup_ms:
        raise UsageError(_("The return date can’t be before the pickup."))


def name_date(agreement: Agreement, party: bytes, given: Parameters) -> list[EventBody]:
    assert given.until_ms is not None
    named = agreement.dates.returns.named
    if named.get(party) == given.until_ms:
        return []
    check_date(given.until_ms, agreement.now_ms)
    return [ReturnDate(given.until_ms, "accept" if given.until_ms in named.values() else "suggest")]


def suggestion(agreement: Agreement) -> tuple[bytes, int] | None:
    """Return the author and date of the return date that still needs the other party's consent."""
    returns = agreement.dates.returns
    newest = next(reversed(returns.named.items()), None)
    if newest is None or not is_open(agreement, newest[0]):
        return None
    return newest if agreement.now_ms < newest[1] != returns.agreed_ms else None


def _day(at_ms: int) -> str:
    return named_day(at_ms, local_zone())


def _prompts(agreement: Agreement, party: bytes) -> list[Prompt]:
    pending = suggestion(agreement)
    is_borrower, prompts = party == agreement.trade.taker, []
    # A lender's acceptance of the request includes its return date.
    if pending and pending[0] != party and (is_borrower or agreement.leg.reserve):
        command = "passby trade reschedule {id} --return-by agree"
        button = _("Accept return date")
        prompts.append(Prompt(button, command, "until_ms", value=pending[1], is_awaited=True))
    if is_borrower or pending:
        command = "passby trade reschedule {id} --return-by WHEN"
        prompts.append(Prompt(_("Suggest a return date"), command, "until_ms", _("Return date")))
    return prompts


def _notes(agreement: Agreement, me: bytes, name_of: Callable[[bytes], str]) -> list[str]:
    notes = []
    if (agreed_ms := agreement.dates.returns.agreed_ms) and is_open(agreement, me):
        notes.append(_("Agreed return date: {day}", day=_day(agreed_ms)))
    if pending := suggestion(agreement):
        party, day = pending[0], _day(pending[1])
        if party == me:
            notes.append(_("You suggested a return by {day}. This isn’t agreed yet.", day=day))
        else:
            notes.append(_("{who} suggested a return by {day}.", who=name_of(party), day=day))
        if minor := agreement.price_minor(agreement.leg):
            fee = money_with_sign(minor, agreement.currency)
            notes[-1] += " " + _("The fee for the whole loan is {price}.", price=fee)
    return notes


def _describe(body: EventBody) -> str:
    return sentence(body, _day(body.until_ms)) if isinstance(body, ReturnDate) else ""


def sentence(body: ReturnDate, day: str) -> str:
    """Describe the event, given the text for its date."""
    if body.action == "accept":
        return _("Agreed return date: {day}", day=day)
    return _("Suggested return date: {day}", day=day)


DISPLAY: Final = Display(_prompts, _notes, _describe)

"""When a trade's pickup or return is due, and the form with which a party suggests another time."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date, datetime, time, timedelta, tzinfo
from typing import Final, NamedTuple

from passby.node.api.trade_types import TradeJson
from passby.node.parsing.times import parse_until
from passby.node.trade.limits import HANDOVER_GRACE_S
from passby.node.web import formatting
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_DAYS_AHEAD_MAX: Final = 364
"""The last day that the date picker offers. The node accepts times within the next year."""
_END_OF_DAY: Final = time(23, 59)
"""The time of a deadline that names only a day."""


class TimePicker(NamedTuple):
    """The values of the date and time inputs, in ISO 8601. `time` is "" if none is planned yet."""

    date: str
    time: str
    first_date: str
    last_date: str


def deadline_text(at_ms: int, now_ms: int, zone: tzinfo) -> str:
    """Format a deadline: "Sunday at 11:00" if a time was chosen, else "by Sunday" or "by 20:00"."""
    if formatting.names_hour(at_ms, zone):
        return formatting.moment(at_ms, now_ms, zone)
    at, now = _local(at_ms, zone), _local(now_ms, zone)
    if at is None or now is None:
        return ""
    if at.date() == now.date():
        return _("by {when}", when=formatting.clock(at))
    return _("by {when}", when=formatting.last_day(at_ms, now_ms, zone))


def pickup_deadline_ms(trade: TradeJson) -> int:
    """Return the handover deadline that is in force: the rescheduled one, or else the original."""
    return trade["put_off_until_ms"] or trade["legs"][0]["handover_until_ms"]


def pickup_time_text(trade: TradeJson, now_ms: int, zone: tzinfo) -> str:
    """Format when the pickup is planned: an estimate, the seller's time slot, or the deadline."""
    until_ms, window = pickup_deadline_ms(trade), trade["legs"][0]["window"]
    if trade["pickup_ms"]:
        return formatting.about(trade["pickup_ms"], now_ms, zone)
    if window and until_ms == window["until_ms"] + HANDOVER_GRACE_S * 1000:
        return formatting.span(window["from_ms"], window["until_ms"], now_ms, zone)
    return deadline_text(until_ms, now_ms, zone)


def return_time_text(back_ms: int, now_ms: int, zone: tzinfo) -> str:
    """Format when a loan is due back, or since when it has been overdue."""
    return (deadline_text if back_ms >= now_ms else formatting.back)(back_ms, now_ms, zone)


def time_picker(trade: TradeJson, now_ms: int, zone: tzinfo) -> TimePicker:
    """Return the pickers' values, preset to the latest suggested or agreed time."""
    today = datetime.fromtimestamp(now_ms / 1000, zone).date()
    due_back = _local(trade["legs"][0]["back_by_ms"] or 0, zone)
    first, last = (
        max(today, due_back.date() if due_back else today),
        today + timedelta(_DAYS_AHEAD_MAX),
    )
    planned = _planned_time(trade, zone)
    day = planned.date() if planned else first + timedelta(days=1)
    return TimePicker(
        min(max(day, first), last).isoformat(),
        f"{planned:%H:%M}" if planned else "",
        first.isoformat(),
        last.isoformat(),
    )


def suggested_ms(
    form: Mapping[str, str], trade: TradeJson, now_ms: int, zone: tzinfo
) -> int | None:
    """Return the time that a rescheduling form suggests, or None if it accepts a suggestion.

    The form has the pickers `date` and `time`, or the free-text field `when`. A day without a time
    keeps the time of day that was planned before.

    Raises:
        UsageError: the time is invalid or past, or would shorten a loan.
    """
    planned = _planned_time(trade, zone)
    if "date" in form:
        at_ms = _picked_ms(form, planned.time() if planned else _END_OF_DAY, zone)
    elif typed := form.get("when", "").strip():
        at_ms = parse_until(typed, now_ms, zone)
        at = _local(at_ms, zone)
        if planned and at and at.time() >= _END_OF_DAY:
            at_ms = _to_ms(at.date(), planned.time(), zone)
    else:
        return None
    if at_ms <= now_ms:
        raise UsageError(_("That time has already passed."), _("Choose a later time."))
    if at_ms < (trade["legs"][0]["back_by_ms"] or 0):
        raise UsageError(
            _("Choose a later return date and time."),
            _("To return it earlier, just send a message."),
        )
    return at_ms


def _picked_ms(form: Mapping[str, str], default: time, zone: tzinfo) -> int:
    try:
        hour = time.fromisoformat(form["time"]) if form.get("time") else default
        return _to_ms(date.fromisoformat(form["date"]), hour, zone)
    except (ValueError, OverflowError):
        raise UsageError(_("Choose a date and a time.")) from None


def _to_ms(day: date, hour: time, zone: tzinfo) -> int:
    at = datetime(day.year, day.month, day.day, hour.hour, hour.minute, tzinfo=zone)
    return int(at.timestamp()) * 1000


def _planned_time(trade: TradeJson, zone: tzinfo) -> datetime | None:
    """Return the latest suggested or agreed time that has a time of day, or None."""
    back_ms, suggestion = trade["legs"][0]["back_by_ms"], trade["day_asked"]
    candidates = (
        suggestion["until_ms"] if suggestion else None,
        back_ms or trade["pickup_ms"] or pickup_deadline_ms(trade),
    )
    named = (at_ms for at_ms in candidates if at_ms and formatting.names_hour(at_ms, zone))
    return next((_local(at_ms, zone) for at_ms in named), None)


def _local(at_ms: int, zone: tzinfo) -> datetime | None:
    try:
        return datetime.fromtimestamp(at_ms / 1000, zone)
    except (OverflowError, OSError, ValueError):  # a peer can send any 64-bit time
        return None

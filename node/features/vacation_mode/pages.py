"""The vacation mode page, and the banner that other pages show while the user is away."""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime, time
from functools import partial
from typing import Final

from markupsafe import Markup
from starlette.responses import Response

from passby.node.features.vacation_mode.api import VacationModeFeature
from passby.node.features.vacation_mode.responses import AbsenceJson
from passby.node.parsing.times import parse_until, parse_window, to_ms
from passby.node.web import formatting
from passby.node.web._time_zones import saved_times as _saved_times
from passby.node.web.listing_form_reader import picked_ms
from passby.node.web.picker_values import date_value, last_day_value
from passby.node.web.request_context import Path, RequestContext, Slots
from passby.node.web.trade_view import trade_view
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_DAY_MS: Final = 24 * 3600 * 1000


async def away(visit: RequestContext) -> Response:
    """Render the vacation mode page, with the open trades that pausing does not affect."""
    trades = visit.node.trades.trades(state="open")["trades"]
    days = await visit.node.feature(VacationModeFeature).show()
    # Some offers may still be active: newer ones, an offline device's, or those beyond the limit.
    book = await visit.node.lots.book(own=True, limit=1) if days["away"] else {"lots": []}
    return await visit.page(
        "away",
        is_any_up=bool(book["lots"]),
        days=days,
        today=date_value(visit.now_ms, visit.zone),
        first_day=date_value(days["from_ms"] or visit.now_ms, visit.zone),
        last_day=last_day_value(days["until_ms"], visit.zone),
        says=_status_text(visit, days),
        is_back=visit.query.get("done") == "back" and not days["from_ms"],
        trades=[
            trade_view(trade, visit.now_ms, visit.zone)
            for trade in trades
            if trade["view"]["stage"] in ("request", "agreed")
        ],
    )


async def go(visit: RequestContext) -> Response:
    """Handle the form that starts vacation mode for the given dates or until further notice."""
    text = visit.form.get("for") or visit.form.get("when", "").strip()
    if text or "last" not in visit.form:
        times = {} if text == "open" else _parse_period(visit, text)
    else:
        times = _picked_period(visit)
    await visit.do(visit.node.feature(VacationModeFeature).go, **times)
    return visit.redirect("/away")


async def back(visit: RequestContext) -> Response:
    """Handle the form that ends vacation mode and restores the offers."""
    await visit.do(visit.node.feature(VacationModeFeature).back)
    return visit.redirect("/away?done=back")


def _picked_period(visit: RequestContext) -> dict[str, int]:
    """Convert the first and the last day away, from the date pickers, into API arguments."""
    first = visit.form.get("first")
    from_ms = picked_ms(first, "00:00", visit.zone) if first else 0
    until_ms = picked_ms(visit.form["last"], "", visit.zone)
    if until_ms < from_ms:
        raise UsageError(_("The end must be after the start."))
    return {"from_ms": from_ms if from_ms > visit.now_ms else 0, "until_ms": until_ms}


def _parse_period(visit: RequestContext, text: str) -> dict[str, int]:
    """Parse a period ("next week", "3 to 10 May") or an end ("ten days") into API arguments."""
    with suppress(UsageError):
        span = parse_window(text, visit.now_ms, visit.zone)
        if span.until_ms - span.from_ms > _DAY_MS:  # a single day means the day of return
            return {"from_ms": span.from_ms, "until_ms": span.until_ms}
    until_ms = parse_until(text, visit.now_ms, visit.zone)
    if formatting.names_hour(until_ms, visit.zone):
        return {"until_ms": until_ms}
    # Without an explicit hour, as in "ten days", the absence lasts to the end of the last day.
    day = datetime.fromtimestamp((until_ms - 1) / 1000, visit.zone).date()
    return {"until_ms": to_ms(datetime.combine(day, time.max, visit.zone))}


def _status_text(visit: RequestContext, days: AbsenceJson) -> str:
    """Return a sentence with the dates of the current or planned absence, or "" if none."""
    from_ms, until_ms, now_and_zone = days["from_ms"], days["until_ms"], (visit.now_ms, visit.zone)
    if from_ms is None:
        return ""
    until = formatting.until(until_ms, *now_and_zone) if until_ms else _("until further notice")
    if days["away"]:
        return _("Holiday mode is on {until}", until=until)
    start = formatting.last_day(from_ms + 60_000, *now_and_zone)
    return _("Holiday mode is scheduled from {start} {until}", start=start, until=until)


async def _banner_slot(visit: RequestContext, *, if_scheduled: bool = False) -> Markup:
    """Remind the node's owner that vacation mode is on, or optionally that it is scheduled."""
    if not visit.is_owner:
        return Markup("")
    days = await visit.node.feature(VacationModeFeature).show()
    if not (days["away"] or (if_scheduled and days["from_ms"])):
        return Markup("")
    return visit.piece("away_banner", says=_status_text(visit, days))


async def _row_slot(visit: RequestContext) -> Markup:
    """Render the link to vacation mode, with its state, for the node's owner."""
    if not visit.is_owner:
        return Markup("")
    return visit.piece("away_row", days=await visit.node.feature(VacationModeFeature).show())


async def _saved_times_slot(visit: RequestContext) -> list[_saved_times.SavedTime]:
    days = await visit.node.feature(VacationModeFeature).show()
    ends_ms = {_("Holiday mode starts"): days["from_ms"], _("Holiday mode ends"): days["until_ms"]}
    return [
        _saved_times.SavedTime(title, "/away", at_ms) for title, at_ms in ends_ms.items() if at_ms
    ]


PATHS: Final[list[Path]] = [
    ("GET", "/away", away),
    ("POST", "/away", go),
    ("POST", "/away/back", back),
]
SLOTS: Final[Slots] = {
    "saved-times": _saved_times_slot,
    "home_top": _banner_slot,
    "home_ways": _row_slot,
    "things-offers": partial(_banner_slot, if_scheduled=True),
}

"""The switch for days away, on a page of its own; and a bar on others while it is on."""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime, time
from functools import partial
from typing import Any, Final

from markupsafe import Markup
from starlette.responses import Response

from passby.node.features.vacation_mode.api import VacationModeFeature
from passby.node.parsing.times import parse_until, parse_window, to_ms
from passby.node.web import formatting
from passby.node.web.request_context import Path, RequestContext, Slots
from passby.node.web.trade_view import trade_view
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_DAY_MS: Final = 24 * 3600 * 1000


async def away(visit: RequestContext) -> Response:
    """Show the switch, and what is agreed and does not wait."""
    trades = visit.node.trading.trades(state="open")["trades"]
    days = await visit.node.feature(VacationModeFeature).show()
    # Offered since, of a device that sleeps, or more than can be paused.
    book = await visit.node.lots.book(own=True, limit=1) if days["away"] else {"lots": []}
    return await visit.page(
        "away",
        is_any_up=bool(book["lots"]),
        days=days,
        says=_says(visit, days),
        is_back=visit.query.get("done") == "back" and not days["from_ms"],
        trades=[
            trade_view(one, visit.now_ms, visit.zone)
            for one in trades
            if one["state"] in {"PROPOSED", "RESERVED", "CONFIRMED"}
        ],
    )


async def go(visit: RequestContext) -> Response:
    """Be away for the days that were typed or tapped; without any, until further notice."""
    typed = visit.form.get("for") or visit.form.get("when", "").strip()
    times = {} if typed == "open" else _times(visit, typed)
    await visit.do(visit.node.feature(VacationModeFeature).go, **times)
    return visit.go("/away")


async def back(visit: RequestContext) -> Response:
    """Offer everything again."""
    await visit.do(visit.node.feature(VacationModeFeature).back)
    return visit.go("/away?done=back")


def _times(visit: RequestContext, typed: str) -> dict[str, int]:
    """Return the days that words name: "next week", "3 to 10 May"; or their end: "ten days"."""
    with suppress(UsageError):
        span = parse_window(typed, visit.now_ms, visit.zone)
        if span.until_ms - span.from_ms > _DAY_MS:  # one day is that on which they come back
            return {"from_ms": span.from_ms, "until_ms": span.until_ms}
    until_ms = parse_until(typed, visit.now_ms, visit.zone)
    if formatting.names_hour(until_ms, visit.zone):
        return {"until_ms": until_ms}
    # "Ten days" are whole ones, whenever they are said.
    day = datetime.fromtimestamp((until_ms - 1) / 1000, visit.zone).date()
    return {"until_ms": to_ms(datetime.combine(day, time.max, visit.zone))}


def _says(visit: RequestContext, days: dict[str, Any]) -> str:
    """Return from when until when the person is away; "" if they are not, and will not be."""
    from_ms, until_ms, now = days["from_ms"], days["until_ms"], (visit.now_ms, visit.zone)
    if from_ms is None:
        return ""
    until = formatting.until(until_ms, *now) if until_ms else _("until you say so")
    if days["away"]:
        return _("You are away {until}", until=until)
    start = formatting.last_day(from_ms + 60_000, *now)
    return _("You will be away from {start} {until}", start=start, until=until)


async def _switch(visit: RequestContext, *, is_on: bool | None = None) -> Markup:
    """Return the way to the switch; with `is_on`, only if it stands so."""
    if not visit.is_owner:
        return Markup("")
    days = await visit.node.feature(VacationModeFeature).show()
    if is_on is not None and days["away"] != is_on:
        return Markup("")
    return visit.piece("away_row", says=_says(visit, days), is_away=days["away"])


PATHS: Final[list[Path]] = [
    ("GET", "/away", away),
    ("POST", "/away", go),
    ("POST", "/away/back", back),
]
SLOTS: Final[Slots] = {
    "home_top": partial(_switch, is_on=True),
    "home_ways": partial(_switch, is_on=False),
    "things-offers": _switch,
}

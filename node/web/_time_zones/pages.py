"""The pages for choosing a time zone and for reviewing the saved times after a change."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import tzinfo
from typing import Final
from urllib.parse import urlencode
from zoneinfo import ZoneInfo

from starlette.responses import JSONResponse, Response

from passby.node.home._time_zones.names import is_known
from passby.node.notifications.notice_store import Notice, notice_id
from passby.node.parsing.times import _system_zone
from passby.node.web import formatting
from passby.node.web._redirects.targets import LOCAL_PATH
from passby.node.web._time_zones import labels, saved_times
from passby.node.web.pickup_details import full_time
from passby.node.web.request_context import Path, RequestContext
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_REVIEW_PATH: Final = "/node/time-zone/changed"
_DAY_MS: Final = 86_400_000


async def _picker(visit: RequestContext) -> Response:
    settings = visit.node.settings
    groups = labels.choices(settings.country)
    return await visit.page(
        "time_zone",
        chosen=settings.time_zone or "",
        label=labels.label(visit.zone),
        system_label=labels.label(_system_zone()),
        now=full_time(visit.now_ms, visit.zone),
        groups=groups,
        is_listed=any(settings.time_zone in zones for zones in groups.values()),
    )


async def _change(visit: RequestContext) -> Response:
    name, previous = visit.form.get("time_zone", ""), visit.node.settings.time_zone
    if (name or visit.is_hosted) and not is_known(name):
        raise UsageError(_("Choose a time zone from the list."))
    await visit.call(visit.node.admin.change, key="time_zone", value=name or "none")
    return visit.redirect(f"{_REVIEW_PATH}?{urlencode({'from': previous or ''})}")


async def _adopt(visit: RequestContext) -> Response:
    """Give a guest who has no time zone the browser's.

    Returns the path of the page that explains the change, or status 204 if no time has changed.
    If another page came first, its zone stays. The caller shows old times, so it gets the path.
    """
    name = visit.node.settings.time_zone or visit.form.get("time_zone", "")
    if not visit.is_hosted or not is_known(name):
        return Response(status_code=204)
    await visit.call(visit.node.admin.change, key="time_zone", value=name)
    zone = ZoneInfo(name)
    if _have_same_clock(zone, _system_zone(), visit.now_ms):
        return Response(status_code=204)
    # The guest may have left the page before the response arrives.
    text = _("Your time zone is now {zone}. Check your saved times.", zone=labels.label(zone))
    key = notice_id("time zone")
    visit.node.notices.add(Notice(key, "reminder", text, visit.now_ms, link=_REVIEW_PATH))
    await visit.node.notices.try_save()
    return JSONResponse({"path": _REVIEW_PATH})


async def _review(visit: RequestContext) -> Response:
    """List the saved times that differ from those in the zone `from`, by default the system's."""
    name, next_path = visit.query.get("from", ""), visit.query.get("next", "")
    previous = ZoneInfo(name) if is_known(name) else _system_zone()

    def instants(times: Iterable[saved_times.SavedTime]) -> list[tuple[str, str, str, str]]:
        rows = (
            (title, path, full_time(when, visit.zone), full_time(when, previous))
            for title, path, when in times
            if isinstance(when, int)
        )
        return [(title, path, now, before) for title, path, now, before in rows if now != before]

    is_same = _have_same_clock(previous, visit.zone, visit.now_ms)
    own = [] if is_same else await saved_times.of_account(visit)
    return await visit.page(
        "time_zone_changed",
        label=labels.label(visit.zone),
        now=full_time(visit.now_ms, visit.zone),
        trades=instants(saved_times.of_trades(visit)),
        schedules=[saved for saved in own if isinstance(saved.when, str)],
        dates=instants(own),
        next_path=next_path if LOCAL_PATH.fullmatch(next_path) else "/node",
    )


def _have_same_clock(first: tzinfo, second: tzinfo, now_ms: int) -> bool:
    """Return whether two zones have the same UTC offset on every day of the coming year."""
    return all(
        formatting.offset_ms(at_ms, first) == formatting.offset_ms(at_ms, second)
        for at_ms in range(now_ms, now_ms + 366 * _DAY_MS, _DAY_MS)
    )


PATHS: Final[list[Path]] = [
    ("GET", "/node/time-zone", _picker),
    ("POST", "/node/time-zone", _change),
    ("POST", "/node/time-zone/adopt", _adopt),
    ("GET", _REVIEW_PATH, _review),
]

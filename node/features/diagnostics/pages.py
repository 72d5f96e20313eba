"""The web page that lists corrupt files, and the alert for them on the home page."""

from __future__ import annotations

from typing import Final

from starlette.responses import Response

from passby.node.features.diagnostics.api import DiagnosticsFeature
from passby.node.web import formatting
from passby.node.web.home_page_rows import HomeRow
from passby.node.web.request_context import Path, RequestContext, Slots
from passby.protocol.i18n import gettext as _


async def repairs(visit: RequestContext) -> Response:
    """Render the list of corrupt files, with their contents and the available actions."""
    faults = (await visit.node.feature(DiagnosticsFeature).show())["faults"]
    return await visit.page(
        "repairs",
        faults=[
            {**fault, "since": formatting.moment(fault["since_ms"], visit.now_ms, visit.zone)}
            if fault["since_ms"] is not None
            else {**fault, "since": ""}
            for fault in faults
        ],
        comes_back="done" in visit.query,
    )


async def decide(visit: RequestContext) -> Response:
    """Handle the form that restores a quarantined file or stops reporting it."""
    is_dismissed = visit.part("step") == "leave"
    await visit.node.feature(DiagnosticsFeature).decide(
        visit.form.get("file", ""), leave=is_dismissed
    )
    return visit.redirect("/repairs" if is_dismissed else "/repairs?done=back")


async def _home_rows(visit: RequestContext) -> list[HomeRow]:
    """Return an alert row for the home page if any file is corrupt, or else no rows."""
    faults = (await visit.node.feature(DiagnosticsFeature).show())["faults"]
    if not faults:
        return []
    contents = ", ".join(dict.fromkeys(fault["held"] for fault in faults))
    own_key = visit.node.health.identity()["author"]
    return [
        HomeRow(
            _("Your turn"),
            _("Some files can’t be read"),
            _("Currently unavailable: {held}", held=contents),
            "/repairs",
            f"/houses/{own_key[:16]}.svg",
            _("Review files"),
        )
    ]


PATHS: Final[list[Path]] = [("GET", "/repairs", repairs), ("POST", "/repairs/{step}", decide)]
SLOTS: Final[Slots] = {"home": _home_rows}

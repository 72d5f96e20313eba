"""Home page rows for notifications that link to a page."""

from __future__ import annotations

from typing import Final

from starlette.responses import Response

from passby.node.notifications.notice_store import Notice, notice_id
from passby.node.storage.trade_queries import proposed_since
from passby.node.web.home_page_rows import HomeRow, HomeStep
from passby.node.web.request_context import RequestContext
from passby.protocol.i18n import gettext as _

_SHOWN_FOR_MS: Final = 7 * 24 * 3600 * 1000
"""How long a notification stays on the home page: a week, to reach those who look only weekly."""


def pending_notifications(visit: RequestContext) -> list[Notice]:
    """Return the recent notifications with a link that the user has not opened or acted on."""
    recent = [
        notice
        for notice in visit.node.notifications.with_links()
        if visit.now_ms - notice.at_ms < _SHOWN_FOR_MS
        and notice.id != notice_id("sign-in", visit.holder.id)
    ]
    recent.sort(key=lambda notice: notice.kind == "account")  # they must not crowd out trades
    since_ms = min((notice.at_ms for notice in recent if notice.lot), default=0)
    return [
        notice
        for notice in recent
        if notice.trade
        or not (notice.lot and _is_requested(visit, bytes.fromhex(notice.lot), since_ms))
    ]


def _is_requested(visit: RequestContext, listing: bytes, since_ms: int) -> bool:
    """Return whether the user has requested the listing with this original ID since then."""
    chains = visit.node.participant.chains
    trades = proposed_since(chains.trade_index.of_listings([listing]), since_ms)
    return any(trade.buyer == chains.author for trade in trades)


def dismiss_step(notice: Notice) -> HomeStep:
    """Return the button that removes a notification from the home page."""
    return HomeStep(f"/news/{notice.id}/dismiss", _("Dismiss"), is_main=False)


def notification_rows(visit: RequestContext, shown_paths: set[str]) -> list[HomeRow]:
    """Return rows for the pending notifications, except those that link to `shown_paths`."""
    hints = {"fits": _("You can turn these notifications off under My items.")}
    return [
        HomeRow(
            _("New"),
            notice.text,
            hints.get(notice.kind, ""),
            f"/news/{notice.id}",
            "/static/art/mark.svg",
            _("Details"),
            (dismiss_step(notice),),
        )
        for notice in pending_notifications(visit)
        if notice.link not in shown_paths
    ]


async def dismiss_notification(visit: RequestContext) -> Response:
    """Remove a notification from the home page, and return there."""
    await visit.node.notifications.open(visit.part("id"))
    return visit.redirect("/")

"""Home page rows for notifications that link to a page."""

from __future__ import annotations

from typing import Final

from starlette.responses import Response

from passby.ledger.open_lots import said_in
from passby.node.notifications.notice_store import Notice
from passby.node.web.home_page_rows import HomeRow, HomeStep
from passby.node.web.request_context import RequestContext
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Offer

_SHOWN_FOR_MS: Final = 7 * 24 * 3600 * 1000
"""How long a notification stays on the home page: a week, to reach those who look only weekly."""


def pending_notifications(visit: RequestContext) -> list[Notice]:
    """Return the recent notifications with a link that the user has not opened or acted on."""
    recent = [
        notice
        for notice in visit.node.news.with_links()
        if visit.now_ms - notice.at_ms < _SHOWN_FOR_MS
    ]
    since_ms = min((notice.at_ms for notice in recent if notice.lot), default=None)
    requested = set() if since_ms is None else _requested_listings(visit, since_ms)
    return [notice for notice in recent if notice.lot not in requested]


def _requested_listings(visit: RequestContext, since_ms: int) -> set[str]:
    """Return the original hex IDs of the listings that the user has requested since then."""
    node, listings = visit.node.participant, set()
    for trade_id in node.chains.reader.trades(since_ms):
        proposal = node.chains.reader.record(trade_id)
        if proposal is not None and proposal.entry.author == node.chains.author:
            for leg in node.desk.trade(trade_id).legs:
                offer = said_in(node.chains.reader.record(leg.lot))
                first = offer.first if isinstance(offer, Offer) else None
                listings.add((first or leg.lot).hex())
    return listings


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
    await visit.node.news.open(visit.part("id"))
    return visit.redirect("/")

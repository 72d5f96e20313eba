"""The page on which a guest deletes their account."""

from __future__ import annotations

from typing import Final

from starlette.exceptions import HTTPException
from starlette.responses import Response

from passby.node._trade_status import STATUSES
from passby.node.features.guest_hosting._closing import orders, withdrawal
from passby.node.features.guest_hosting._closing.feature import ClosingFeature
from passby.node.notifications.from_events import quoted_title
from passby.node.web.request_context import Path, RequestContext
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _

_FRESH_MS: Final = 10 * 60_000
"""Age up to which a sign-in is fresh. The threat model says what this does not prevent."""


def _is_fresh(context: RequestContext) -> bool:
    return 0 <= context.now_ms - context.holder.given_ms <= _FRESH_MS


def _feature(context: RequestContext) -> ClosingFeature:
    feature = context.node.feature(ClosingFeature)
    if not feature.is_guest:
        raise HTTPException(404)
    return feature


def _has_moved(context: RequestContext) -> bool:
    node = context.node.participant
    active = node.web_of_trust.own.difference(node.chains.sealed)
    return bool(active) and node.chains.author not in active


async def _show(context: RequestContext) -> Response:
    _feature(context)
    node = context.node.participant
    views = await withdrawal.open_trades(node)
    unsettled = [
        {
            "id": view.agreement.trade.id.hex(),
            "title": quoted_title(node, view.agreement.leg.lot),
            "status": _(STATUSES[view.status].label),
        }
        for view in filter(withdrawal.is_unsettled, views)
    ]
    return await context.page(
        "account_delete",
        unsettled=unsettled,
        cancelled=sum(map(withdrawal.is_before_pickup, views)),
        has_moved=_has_moved(context),
        is_fresh=_is_fresh(context),
    )


async def _delete(context: RequestContext) -> Response:
    guests, service = _feature(context).guests, context.node
    node, has_moved = service.participant, _has_moved(context)
    # The box names the account, because another guest may have signed in to this browser since.
    if context.form.get("understood") != node.chains.author.hex():
        raise UsageError(_("Tick the box to confirm."))
    if not _is_fresh(context):
        raise RefusedError(_("Sign in again to confirm it’s you."))
    # A moved account still needs its recovery phrase, of which this browser may have the only copy.
    former = node.web_of_trust.own.intersection(node.chains.sealed)
    devices = [] if has_moved else sorted(key.hex() for key in (node.chains.author, *former))
    # Rendered first, because this node stops soon after the order.
    response = await context.page("account_deleted", devices=devices, has_moved=has_moved)
    if any(map(withdrawal.is_unsettled, await withdrawal.open_trades(node))):
        raise RefusedError(_("Finish these trades first."))
    orders.place(guests, service.home, orders.Order(context.now_ms, erase=True, by_guest=True))
    withdrawal.sign_out(service)
    for cookie in context.request.cookies:
        response.delete_cookie(cookie, httponly=True)
    return response


PATHS: Final[list[Path]] = [("GET", "/account/delete", _show), ("POST", "/account/delete", _delete)]

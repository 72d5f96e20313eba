"""The page on which users manage their email address."""

from __future__ import annotations

from typing import Final
from urllib.parse import quote

from starlette.responses import Response

from passby.node.features._email.service import EmailFeature
from passby.node.web._redirects.targets import LOCAL_PATH
from passby.node.web.request_context import Path, RequestContext, Slots

_PAGE: Final = "/account/email"


def _next_path(context: RequestContext) -> str:
    """Return the page to open once an address is confirmed, or "" if none is valid."""
    path = context.form.get("next") or context.query.get("next", "")
    # `redirect` would escape a plus sign, which means a space in a query.
    return path.replace("+", "%20") if LOCAL_PATH.fullmatch(path) else ""


async def _show(context: RequestContext) -> Response:
    account = context.node.feature(EmailFeature).account
    pending = account.pending()
    response = await context.page(
        "email",
        can_send=account.can_send(),
        address=account.state.address,
        is_subscribed=account.state.is_subscribed,
        pending_address=pending.address if pending else None,
        is_resent="resent" in context.query,
        next_path=_next_path(context),
    )
    response.headers["Cache-Control"] = "no-store"
    return response


async def _change(context: RequestContext) -> Response:
    account, next_path = context.node.feature(EmailFeature).account, _next_path(context)
    match context.form.get("step"):
        case "send":
            await account.request_code(context.form.get("address", ""))
        case "resend":
            await account.request_code(context.form.get("address", ""))
            return context.redirect(f"{_PAGE}?resent=1&next={quote(next_path)}")
        case "confirm":
            await account.confirm(context.form.get("code", ""))
            return context.redirect(next_path or _PAGE)
        case "cancel":
            account.cancel()
        case "remove":
            await account.remove()
        case "subscribe":
            account.subscribe()
        case "unsubscribe":
            account.unsubscribe()
        case _:
            pass
    return context.redirect(f"{_PAGE}?next={quote(next_path)}" if next_path else _PAGE)


async def _settings_row(context: RequestContext) -> str:
    account = context.node.feature(EmailFeature).account
    # A stored address must stay removable after the operator has turned email off.
    is_shown = account.can_send() or account.state.address
    return context.piece("email_row", account=account.state) if is_shown else ""


PATHS: Final[list[Path]] = [("GET", _PAGE, _show), ("POST", _PAGE, _change)]
SLOTS: Final[Slots] = {"settings": _settings_row}

"""One-click unsubscribe (RFC 8058), on the account's node and in the gateway in front of it.

A mail provider posts to the link without a cookie or an `Origin`, so its token is the only
credential. A GET only shows a button, because virus scanners open every link in an email.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Awaitable, Callable, Mapping
from typing import Final

from jinja2 import Environment
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.types import Message, Receive, Scope

from passby.node.features._email.account import EmailAccount
from passby.node.features._email.state import Account, account_file
from passby.node.home.data_directory import Home
from passby.node.web.http_base import make_environment

PATH: Final = re.compile("/unsubscribe/([0-9a-f]{8})/([0-9a-f]{32})")
"""Captures the start of the device key, by which a host finds the account, and the token."""


def path_for(device: bytes, account: Account) -> str:
    """Return the path of an account's link, which is valid until its address changes."""
    return f"/unsubscribe/{device.hex()[:8]}/{account.unsubscribe_token}"


def is_valid(home: Home, token: str) -> bool:
    """Check a link's token from any process. Raises `LocalError` if the data is unreadable."""
    return _matches(account_file(home).read(), token)


def without_body(scope: Scope) -> tuple[Scope, Receive]:
    """Return a POST to forward in place of `scope`, so that a slow upload cannot tie up a node."""

    async def receive() -> Message:
        return {"type": "http.request", "body": b""}

    kept = [header for header in scope["headers"] if header[0] in (b"host", b"accept-language")]
    return {**scope, "headers": [*kept, (b"content-length", b"0")]}, receive


def page(templates: Environment, account: Account | None) -> Response:
    """Render the link's page. `account` is None if the link is not valid."""
    text = templates.get_template("email_unsubscribe.html").render(account=account)
    return HTMLResponse(text, 404 if account is None else 200, {"Cache-Control": "no-store"})


def _matches(account: Account, token: str) -> bool:
    expected = account.unsubscribe_token.encode()
    return bool(expected) and secrets.compare_digest(token.encode(errors="replace"), expected)


class UnsubscribePage:
    """Serves the link on the account's own node."""

    def __init__(self, account: EmailAccount) -> None:
        self._account = account

    def paths(
        self, _find_session: object = None, /
    ) -> Mapping[str, Callable[[Request], Awaitable[Response]]]:
        return {"/unsubscribe/{device}/{token}": self._respond}

    async def _respond(self, request: Request) -> Response:
        if not _matches(self._account.state, request.path_params["token"]):
            return page(make_environment(), None)
        if request.method == "POST":
            self._account.unsubscribe()
        return page(make_environment(), self._account.state)

"""Identifies the guest behind a browser request, and proxies the request to that guest's node."""

from __future__ import annotations

import logging
from collections import defaultdict
from collections.abc import AsyncIterator, Mapping
from contextlib import contextmanager, suppress
from functools import lru_cache
from pathlib import Path
from typing import Any, Final, NamedTuple, cast

import httpcore
import trio
from starlette.datastructures import Headers
from starlette.types import Message, Receive, Scope, Send

from passby.node.api import admin_endpoints
from passby.node.clock import machine_clock
from passby.node.features.guest_hosting import _capacity, _start_order
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.limits import (
    ANSWER_WITHIN_S,
    ANSWERS_AT_ONCE,
    FORM_TRIES_EVERY_S,
    FORM_WAITS_S,
)
from passby.node.features.guest_hosting.node_transport import NodeTransport
from passby.node.home.browser_sessions import BrowserSession, BrowserSessions
from passby.node.home.data_directory import Home
from passby.node.web.http_base import FORM_MAX
from passby.node.web.request_context import forwarded
from passby.node.web.security import cookie_of
from passby.protocol.errors import LocalError, NotRunningError, RefusedError
from passby.protocol.i18n import gettext as _

OPERATOR: Final = ""
"""Pseudo guest name for the operator's node, which serves public pages. No guest can use it."""

log = logging.getLogger(__name__)
_HOP_BY_HOP_HEADERS: Final = frozenset(
    {b"connection", b"keep-alive", b"proxy-connection", b"te", b"transfer-encoding", b"upgrade"}
)
"""Hop-by-hop headers, which a proxy must not forward (RFC 9110, section 7.6.1)."""
_DROPPED_HEADERS: Final = _HOP_BY_HOP_HEADERS | {
    b"host",
    b"origin",
    b"cookie",
    b"referer",
    b"forwarded",
}
_CONNECTION_ERRORS: Final = (
    httpcore.NetworkError,
    httpcore.ProtocolError,
    httpcore.TimeoutException,
)


class ReverseProxy:
    """HTTP proxy that forwards requests to guests' nodes as if they came from a local browser."""

    def __init__(self, guests: Guests) -> None:
        self._guests = guests
        # Each guest has its own pool, because a pool scans all its connections for each request.
        # No connection is reused: the node may be closing it for being idle, and a node that is
        # down must be detected before a form's body is consumed, so that it can be retried.
        self._pools: defaultdict[str, httpcore.AsyncConnectionPool] = defaultdict(
            lambda: httpcore.AsyncConnectionPool(max_connections=None, max_keepalive_connections=0)
        )
        self._addresses: dict[str, str] = {}
        self._active_requests: dict[str, int] = {}
        self._upload_locks: defaultdict[str, trio.Lock] = defaultdict(trio.Lock)
        """Per-guest lock that allows one large upload at a time, since each can be 64 MiB."""

    async def answer(
        self, guest: str, path: bytes, cookie: str, scope: Scope, receive: Receive, send: Send
    ) -> None:
        """Forward a request to a guest's node and stream the response back to the browser.

        Args:
            guest: the guest's name, or `OPERATOR` for the operator's node.
            path: the request target, including the query string.
            cookie: the guest's session cookie. The browser's other cookies are not forwarded.
            scope: the ASGI scope of the request.
            receive: the ASGI callable that yields the request body.
            send: the ASGI callable that takes the response.

        Raises:
            NotRunningError: the node is not running.
            RefusedError: the guest already has `ANSWERS_AT_ONCE` requests in progress.
        """
        if self._active_requests.get(guest, 0) >= ANSWERS_AT_ONCE:
            raise RefusedError(
                _("Too many requests. Try again in a minute."),
                _("Close some of your passby tabs."),
            )
        self._active_requests[guest] = self._active_requests.get(guest, 0) + 1
        try:
            size = Headers(scope=scope).get("content-length", "")
            if size.isdigit() and int(size) > FORM_MAX:
                async with self._upload_locks[guest]:
                    response = await self._send_request(guest, path, cookie, scope, receive)
            else:
                response = await self._send_request(guest, path, cookie, scope, receive)
            try:
                async with trio.open_nursery() as nursery:
                    if scope["method"] != "POST":
                        nursery.start_soon(_cancel_on_disconnect, receive, nursery.cancel_scope)
                    await _relay_response(response, send)
                    nursery.cancel_scope.cancel()
            finally:
                with trio.CancelScope(shield=True):
                    await response.aclose()
        finally:
            self._active_requests[guest] -= 1

    async def _send_request(
        self, guest: str, path: bytes, cookie: str, scope: Scope, receive: Receive
    ) -> httpcore.Response:
        """Send a request to a guest's node and return the response, with its body still unread.

        If the node is down, a POST is retried for up to `FORM_WAITS_S` seconds, unless part of its
        body has already been consumed.

        Raises:
            NotRunningError: the node is not running, or the connection failed.
        """
        retry_for_s = FORM_WAITS_S if scope["method"] == "POST" else 0
        deadline_s = trio.current_time() + retry_for_s
        body_started = False

        async def receive_body() -> Message:
            nonlocal body_started
            body_started = True
            return await receive()

        while True:
            try:
                with self._translate_errors(guest):
                    request = _build_request(
                        await self._address(guest), path, cookie, scope, receive_body
                    )
                    return await self._pools[guest].handle_async_request(request)
            except NotRunningError:
                if guest != OPERATOR:
                    _start_order.mark_waiting(self._guests, guest)
                if body_started or trio.current_time() >= deadline_s:
                    raise
                await trio.sleep(FORM_TRIES_EVERY_S)

    @contextmanager
    def _translate_errors(self, guest: str) -> Any:
        try:
            yield
        except _CONNECTION_ERRORS as error:
            log.info("%s's node does not respond: %r", guest, error)
            self._addresses.pop(guest, None)
            raise NotRunningError(_("passby is still starting.")) from None

    async def _address(self, guest: str) -> str:
        """Return the cached "host:port" of a guest's web UI. The port changes on each restart."""
        if (cached := self._addresses.get(guest)) is not None:
            return cached
        home = Home(self._guests.operator) if guest == OPERATOR else self._guests.home(guest)
        client = NodeTransport(home)
        response = await trio.to_thread.run_sync(
            lambda: admin_endpoints.list_browser_sessions(client)
        )
        if response["address"] is None:
            raise NotRunningError(_("passby is still starting."))
        self._addresses[guest] = response["address"]
        return self._addresses[guest]


def _build_request(
    address: str, path: bytes, cookie: str, scope: Scope, receive: Receive
) -> httpcore.Request:
    """Build the upstream request, with its headers rewritten to look like a local browser's."""
    headers = [(name, value) for name, value in scope["headers"] if name not in _DROPPED_HEADERS]
    headers.append((b"host", address.encode()))
    original_host = Headers(scope=scope).get("host", "")
    headers.append((b"forwarded", forwarded(scope["scheme"], original_host).encode()))
    if cookie:
        headers.append((b"cookie", cookie.encode("latin-1")))
    if any(name == b"origin" for name, _ in scope["headers"]):
        headers.append((b"origin", f"http://{address}".encode()))
    host, _, port = address.rpartition(":")
    return httpcore.Request(
        scope["method"],
        httpcore.URL(scheme=b"http", host=host.encode(), port=int(port), target=path),
        headers=headers,
        content=_stream_body(receive) if scope["method"] == "POST" else None,
        extensions={"timeout": dict.fromkeys(("connect", "read", "write"), ANSWER_WITHIN_S)},
    )


async def _stream_body(receive: Receive) -> AsyncIterator[bytes]:
    has_more = True
    while has_more:
        with trio.move_on_after(ANSWER_WITHIN_S) as timeout_scope:
            message = await receive()
        if timeout_scope.cancelled_caught:  # a stalled upload would block the guest's next one
            raise httpcore.ReadTimeout
        has_more = message["type"] == "http.request" and message.get("more_body", False)
        yield message.get("body", b"")


async def _cancel_on_disconnect(receive: Receive, scope: trio.CancelScope) -> None:
    """Cancel `scope` when the browser disconnects. An event stream would otherwise never end."""
    while (await receive())["type"] != "http.disconnect":
        pass
    scope.cancel()


async def _relay_response(response: httpcore.Response, send: Send) -> None:
    lowercased = ((name.lower(), value) for name, value in response.headers)
    headers = [(name, value) for name, value in lowercased if name not in _HOP_BY_HOP_HEADERS]
    await send({"type": "http.response.start", "status": response.status, "headers": headers})
    with suppress(*_CONNECTION_ERRORS):  # the browser sees a truncated response and retries
        async for chunk in cast("AsyncIterator[bytes]", response.stream):
            await send({"type": "http.response.body", "body": chunk, "more_body": True})
        await send({"type": "http.response.body", "body": b""})


# Authentication: matching a browser's cookies against the sessions stored in each guest's data
# directory.

CHOSEN: Final = "passby-guest"
"""Name of the cookie that selects the active guest in a browser that several guests share."""


class KnownGuest(NamedTuple):
    """A guest's name (also their directory name) and the name of their session cookie."""

    name: str
    cookie: str


@lru_cache(maxsize=2 * _capacity.GUESTS_CEILING)
def _cookie_name(home: Path, _configured_at_ns: int) -> str:
    """Return a guest's cookie name. The time distinguishes a later guest with the same name."""
    return cookie_of(Home(home).ledger_key().public)


class GuestSessions:
    """Maps a browser's session cookies to the guest who is signed in."""

    def __init__(self, guests: Guests) -> None:
        self._guests = guests
        self._guests_by_cookie: dict[str, KnownGuest] = {}

    def holder(self, cookies: Mapping[str, str]) -> KnownGuest | None:
        """Return the guest for whom `cookies` has a valid session token, or None.

        If there are several such guests, the one selected by the `CHOSEN` cookie is preferred.
        """
        cookie_names = [name for name in cookies if name.startswith("passby-") and name != CHOSEN]
        cookie_names.sort(key=lambda name: name != cookies.get(CHOSEN))
        guests = self._named_by(cookie_names)
        return next((guest for guest in guests if self._session(guest, cookies)), None)

    def legacy(self, cookies: Mapping[str, str]) -> dict[str, str]:
        """Return the cookies whose sessions were issued before the `__Host-` prefix was used."""
        return {
            guest.cookie: cookies[guest.cookie]
            for guest in self._named_by([name for name in cookies if name != CHOSEN])
            if (session := self._session(guest, cookies)) and session.is_legacy
        }

    def _named_by(self, cookie_names: list[str]) -> list[KnownGuest]:
        # Reload at most once, however many unknown cookies a client sends.
        if not self._guests_by_cookie.keys() >= set(cookie_names):
            self._reload()
        return [guest for name in cookie_names if (guest := self._guests_by_cookie.get(name))]

    def seen(self, cookie: str) -> str:
        """Return the name of the guest whose session cookie has this name, or "" if not cached.

        Unlike `called`, this never reads from disk.
        """
        guest = self._guests_by_cookie.get(cookie)
        return guest.name if guest else ""

    def called(self, cookie: str) -> KnownGuest | None:
        """Return the guest whose session cookie has this name, or None. Reloads on a cache miss."""
        guest = self._guests_by_cookie.get(cookie)
        if guest is None or not self._guests.home(guest.name).config_path.exists():
            self._reload()
            guest = self._guests_by_cookie.get(cookie)
        return guest

    def _reload(self) -> None:
        self._guests_by_cookie = {
            guest.cookie: guest for guest in map(self._load_guest, self._guests.names())
        }

    def _load_guest(self, name: str) -> KnownGuest:
        home = self._guests.home(name)
        try:
            return KnownGuest(name, _cookie_name(home.path, home.config_path.stat().st_mtime_ns))
        except (OSError, LocalError):  # nobody can sign in to a damaged data directory
            return KnownGuest(name, "")

    def _session(self, guest: KnownGuest, cookies: Mapping[str, str]) -> BrowserSession | None:
        path = self._guests.home(guest.name).passes_path
        try:
            return BrowserSessions(path, machine_clock).holder(cookies[guest.cookie])
        except (OSError, LocalError):
            return None

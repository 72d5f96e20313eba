"""Identifies the guest behind a browser request, and proxies the request to that guest's node."""

from __future__ import annotations

import logging
from collections import defaultdict
from collections.abc import AsyncIterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, Final, NamedTuple, cast

import httpcore
import trio
from starlette.datastructures import Headers
from starlette.types import Message, Receive, Scope, Send

from passby.node.api.client import Client
from passby.node.clock import machine_clock
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.limits import (
    ANSWER_WITHIN_S,
    ANSWERS_AT_ONCE,
    FORM_TRIES_EVERY_S,
    FORM_WAITS_S,
    GUESTS_MAX,
)
from passby.node.home.browser_sessions import BrowserSessions
from passby.node.home.data_directory import Home
from passby.node.web.http_base import FORM_MAX
from passby.node.web.request_context import forwarded
from passby.node.web.security import cookie_of
from passby.protocol.errors import LocalError, NotRunningError, RefusedError
from passby.protocol.i18n import gettext as _

OPERATOR: Final = ""
"""Pseudo guest name for the operator's node, which serves invitation pages. No guest can use it."""

log = logging.getLogger(__name__)
_OF_ONE_LINK: Final = frozenset(
    {b"connection", b"keep-alive", b"proxy-connection", b"te", b"transfer-encoding", b"upgrade"}
)
"""Hop-by-hop headers, which a proxy must not forward (RFC 9110, section 7.6.1)."""
_REWRITTEN: Final = _OF_ONE_LINK | {b"host", b"origin", b"cookie", b"referer", b"forwarded"}
_BROKEN: Final = (httpcore.NetworkError, httpcore.ProtocolError, httpcore.TimeoutException)


class ReverseProxy:
    """HTTP proxy that forwards requests to guests' nodes as if they came from a local browser."""

    def __init__(self, guests: Guests) -> None:
        self._guests = guests
        self._pool = httpcore.AsyncConnectionPool(
            max_connections=GUESTS_MAX * ANSWERS_AT_ONCE, max_keepalive_connections=GUESTS_MAX
        )
        # POST requests never reuse a connection, so a node that is down is detected before any of
        # the body is consumed, and the request can be retried.
        self._forms = httpcore.AsyncConnectionPool(None, max_keepalive_connections=0)
        self._addresses: dict[str, str] = {}
        self._busy: dict[str, int] = {}
        self._bringing: defaultdict[str, trio.Lock] = defaultdict(trio.Lock)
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
        if self._busy.get(guest, 0) >= ANSWERS_AT_ONCE:
            raise RefusedError(
                _("That was too much at once. Try it again in a minute."),
                _("Close some of your open pages."),
            )
        self._busy[guest] = self._busy.get(guest, 0) + 1
        try:
            size = Headers(scope=scope).get("content-length", "")
            if size.isdigit() and int(size) > FORM_MAX:
                async with self._bringing[guest]:
                    response = await self._ask(guest, path, cookie, scope, receive)
            else:
                response = await self._ask(guest, path, cookie, scope, receive)
            try:
                async with trio.open_nursery() as nursery:
                    if scope["method"] != "POST":
                        nursery.start_soon(_cancel_when_gone, receive, nursery.cancel_scope)
                    await _hand_back(response, send)
                    nursery.cancel_scope.cancel()
            finally:
                with trio.CancelScope(shield=True):
                    await response.aclose()
        finally:
            self._busy[guest] -= 1

    async def _ask(
        self, guest: str, path: bytes, cookie: str, scope: Scope, receive: Receive
    ) -> httpcore.Response:
        """Send a request to a guest's node and return the response, with its body still unread.

        If the node is down, a POST is retried for up to `FORM_WAITS_S` seconds, unless part of its
        body has already been consumed.

        Raises:
            NotRunningError: the node is not running, or the connection failed.
        """
        pool, waits_s = (
            (self._forms, FORM_WAITS_S) if scope["method"] == "POST" else (self._pool, 0)
        )
        until_s = trio.current_time() + waits_s
        is_begun = False

        async def read() -> Message:
            nonlocal is_begun
            is_begun = True
            return await receive()

        while True:
            try:
                with self._errors_of(guest):
                    request = _request(await self._address(guest), path, cookie, scope, read)
                    return await pool.handle_async_request(request)
            except NotRunningError:
                if is_begun or trio.current_time() >= until_s:
                    raise
                await trio.sleep(FORM_TRIES_EVERY_S)

    @contextmanager
    def _errors_of(self, guest: str) -> Any:
        try:
            yield
        except _BROKEN as error:
            log.info("%s's node does not answer: %r", guest, error)
            self._addresses.pop(guest, None)
            raise NotRunningError(_("Your node is just starting.")) from None

    async def _address(self, guest: str) -> str:
        """Return the cached "host:port" of a guest's web UI. The port changes on each restart."""
        if (known := self._addresses.get(guest)) is not None:
            return known
        home = Home(self._guests.operator) if guest == OPERATOR else self._guests.home(guest)
        client = Client(home, "")
        answer = await trio.to_thread.run_sync(client.call, "GET", "/v1/passes")
        if answer["address"] is None:
            raise NotRunningError(_("Your node is just starting."))
        self._addresses[guest] = str(answer["address"])
        return self._addresses[guest]


def _request(
    address: str, path: bytes, cookie: str, scope: Scope, receive: Receive
) -> httpcore.Request:
    """Build the upstream request, with its headers rewritten to look like a local browser's."""
    headers = [(name, value) for name, value in scope["headers"] if name not in _REWRITTEN]
    headers.append((b"host", address.encode()))
    called = Headers(scope=scope).get("host", "")
    headers.append((b"forwarded", forwarded(scope["scheme"], called).encode()))
    if cookie:
        headers.append((b"cookie", cookie.encode("latin-1")))
    if any(name == b"origin" for name, _ in scope["headers"]):
        headers.append((b"origin", f"http://{address}".encode()))
    host, _, port = address.rpartition(":")
    return httpcore.Request(
        scope["method"],
        httpcore.URL(scheme=b"http", host=host.encode(), port=int(port), target=path),
        headers=headers,
        content=_body(receive) if scope["method"] == "POST" else None,
        extensions={"timeout": dict.fromkeys(("connect", "read", "write"), ANSWER_WITHIN_S)},
    )


async def _body(receive: Receive) -> AsyncIterator[bytes]:
    is_more = True
    while is_more:
        with trio.move_on_after(ANSWER_WITHIN_S) as waited:
            message = await receive()
        if waited.cancelled_caught:  # a stalled upload would block the guest's next one
            raise httpcore.ReadTimeout
        is_more = message["type"] == "http.request" and message.get("more_body", False)
        yield message.get("body", b"")


async def _cancel_when_gone(receive: Receive, scope: trio.CancelScope) -> None:
    """Cancel `scope` when the browser disconnects. An event stream would otherwise never end."""
    while (await receive())["type"] != "http.disconnect":
        pass
    scope.cancel()


async def _hand_back(response: httpcore.Response, send: Send) -> None:
    found = ((name.lower(), value) for name, value in response.headers)
    headers = [(name, value) for name, value in found if name not in _OF_ONE_LINK]
    await send({"type": "http.response.start", "status": response.status, "headers": headers})
    with suppress(*_BROKEN):  # the browser sees a truncated response and retries
        async for part in cast("AsyncIterator[bytes]", response.stream):
            await send({"type": "http.response.body", "body": part, "more_body": True})
        await send({"type": "http.response.body", "body": b""})


# Authentication: matching a browser's cookies against the sessions stored in each guest's data
# directory.

CHOSEN: Final = "passby-guest"
"""Name of the cookie that selects the active guest in a browser that several guests share."""


class KnownGuest(NamedTuple):
    """A guest's name (also their directory name) and the name of their session cookie."""

    name: str
    cookie: str


class PassesOfGuests:
    """Maps a browser's session cookies to the guest who is signed in."""

    def __init__(self, guests: Guests) -> None:
        self._guests = guests
        self._cookies: dict[str, KnownGuest] = {}
        self._read: dict[str, tuple[int, BrowserSessions]] = {}

    def holder(self, cookies: Mapping[str, str]) -> KnownGuest | None:
        """Return the guest for whom `cookies` has a valid session token, or None.

        If there are several such guests, the one selected by the `CHOSEN` cookie is preferred.
        """
        held = [name for name in cookies if name.startswith("passby-") and name != CHOSEN]
        held.sort(key=lambda name: name != cookies.get(CHOSEN))
        # Reload at most once per request, however many unknown cookies a client sends.
        if not self._cookies.keys() >= set(held):
            self._look()
        for cookie in held:
            guest = self._cookies.get(cookie)
            if guest is not None and self._is_good(guest, cookies[cookie]):
                return guest
        return None

    def seen(self, cookie: str) -> str:
        """Return the name of the guest whose session cookie has this name, or "" if not cached.

        Unlike `called`, this never reads from disk.
        """
        found = self._cookies.get(cookie)
        return found.name if found else ""

    def called(self, cookie: str) -> KnownGuest | None:
        """Return the guest whose session cookie has this name, or None. Reloads on a cache miss."""
        found = self._cookies.get(cookie)
        if found is None or not self._guests.home(found.name).config_path.exists():
            self._look()
            found = self._cookies.get(cookie)
        return found

    def _look(self) -> None:
        self._cookies = {one.cookie: one for one in map(self._known, self._guests.names())}

    def _known(self, name: str) -> KnownGuest:
        try:
            return KnownGuest(name, cookie_of(self._guests.home(name).ledger_key().public))
        except LocalError:  # nobody can sign in to a damaged data directory
            return KnownGuest(name, "")

    def _is_good(self, guest: KnownGuest, value: str) -> bool:
        path = self._guests.home(guest.name).passes_path
        try:
            changed = path.stat().st_mtime_ns
            before, passes = self._read.get(guest.name, (0, None))
            if passes is None or before != changed:
                passes = BrowserSessions(path, machine_clock)
                self._read[guest.name] = changed, passes
            return passes.holder(value) is not None
        except (OSError, LocalError):
            return False

"""The web gateway, which routes each browser request to the node of the signed-in guest.

A guest's session token is a cookie whose digest is stored in the guest's data directory. Without a
valid token, only sign-in links, invitation pages, shared offers and positions that carry a position
token reach a guest's node. The public board is served by the operator's node. Requests are
accepted only over HTTPS or from this machine, because tokens and link keys could be intercepted on
any other connection.
"""

from __future__ import annotations

import logging
import re
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Final

import trio
from starlette.applications import Starlette
from starlette.datastructures import Headers, QueryParams
from starlette.requests import ClientDisconnect, Request
from starlette.responses import HTMLResponse, RedirectResponse, Response
from starlette.routing import Mount, Route
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from passby.node.api.app import refusal_answer
from passby.node.api.client import Client
from passby.node.api.route_registration import language_in
from passby.node.clock import machine_clock
from passby.node.features._email import unsubscribe as _unsubscribe
from passby.node.features.community_node.offer_moderation import is_taken_down
from passby.node.features.guest_hosting import _capacity, _sign_out
from passby.node.features.guest_hosting._failover import files as _files
from passby.node.features.guest_hosting._failover import recovery as _recovery
from passby.node.features.guest_hosting._sign_in import approvals as _approvals
from passby.node.features.guest_hosting._sign_in import clients as _clients
from passby.node.features.guest_hosting._sign_in import pages as _sign_in_pages
from passby.node.features.guest_hosting._sign_in import routes as _sign_in_routes
from passby.node.features.guest_hosting._sign_up import open_links as _open_links
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.limits import (
    DISK_LOOK_S,
    GUEST_DISK_MAX,
    NAME_MAX,
    REQUESTS_AT_ONCE,
    REQUESTS_PER_MINUTE,
    folder_size,
)
from passby.node.features.guest_hosting.node_transport import NodeTransport
from passby.node.features.guest_hosting.reverse_proxy import (
    CHOSEN,
    OPERATOR,
    GuestSessions,
    KnownGuest,
    ReverseProxy,
)
from passby.node.features.guest_hosting.signup import (
    OPEN_DOOR,
    SignupPage,
    SignupRateLimiter,
    let_come,
    let_in,
)
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.data_directory import Home
from passby.node.home.position_tokens import PositionTokens
from passby.node.i18n.catalogue import catalogue
from passby.node.network.token_bucket import Buckets
from passby.node.web import _cookies, _disk_quota, owntracks_http, qr_code
from passby.node.web.http_base import STATIC, SecurityHeaders, make_environment, read_form
from passby.node.web.security import PageNames, is_called, is_foreign, is_here
from passby.protocol.errors import LocalError, NotRunningError, RefusedError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue

log = logging.getLogger(__name__)
_NO_STORE: Final = {"Cache-Control": "no-store"}
_SIGN_IN_PATH: Final = re.compile(r"/enter/([0-9a-f]{8})-([\w-]{1,100})", re.ASCII)
_SHARED_OFFER_PATH: Final = re.compile(r"/see/([0-9a-f]{8})/([0-9a-f]{12})(?:\.jpg|(/ask))?")
"""Path of a shared offer's public page. Each node rate-limits the views of its own offers."""
_INVITATION_PATH: Final = re.compile(
    r"/hello/([0-9a-f]{8})/([\w-]{32})(/[\w.+~-]{1,120})?", re.ASCII
)
"""Path of an invitation page, or of a resource that belongs to that page."""
_BOARD_PATH: Final = re.compile(r"/board(?:/([0-9a-f]{64})(?:/(?:small|large)\.jpg|(/request))?)?")
"""Path of the public board, or of a listing on it."""
_COOKIE_VALUE: Final = re.compile(r"[\w-]{1,100}", re.ASCII)
_OFFER_ID: Final = re.compile("[0-9a-f]{12,64}")
_OPERATOR_ONLY_PATHS: Final = re.compile(
    r"/(?:sensors|join|invite|sheet|street|hosting|node/phones|node/restore)(?:/|$)"
)
"""Paths closed to guests, because they concern the operator's files, addresses and ports."""
_TAKES_ROOM: Final = re.compile(
    r"/(?:offer|look|at-home/(?:add|got|[^/]+/(?:offer|note))|thing/[^/]+/(?:change|edit|name)"
    r"|things/[^/]+/again|photo(?:/names|/offers)?)"
)
"""Paths of the forms that add data, such as photos, and are refused over the disk quota.

Trade actions are not included, so a guest who is over quota can still finish trades.
"""
_CHAT_FORMS: Final = re.compile(r"/(?:messages/[^/]+|trade/[^/]+/say)")
_CHAT_TEXT_BYTES_MAX: Final = 32 * 1024
"""A larger chat form must contain a photo. The guest's node checks the smaller ones."""


def _takes_room(path: str, headers: Headers) -> bool:
    """Return whether a posted form is refused over the disk quota. Chat without photos is not."""
    if _CHAT_FORMS.fullmatch(path):
        size = headers.get("content-length", "")
        return not (size.isdecimal() and int(size) <= _CHAT_TEXT_BYTES_MAX)
    return _TAKES_ROOM.fullmatch(path) is not None


class GuestGateway:
    """Web application that authenticates guests' browsers and proxies them to their nodes.

    Args:
        guests: the guests hosted on this machine.
        neighbour: the multiaddr at which guests' nodes reach the operator's node on this machine.
        names: the host names under which guests connect over HTTPS.
        is_open: whether people can sign up without an invitation from the operator.
        has_board: whether visitors can see the public board.
    """

    def __init__(
        self,
        guests: Guests,
        neighbour: str,
        names: PageNames,
        *,
        is_open: bool,
        has_board: bool = False,
    ) -> None:
        self._guests = guests
        self._has_board = has_board
        self._community = _files.CommunityFiles(guests.operator)
        self._is_open = is_open
        self._names = names
        self._templates = make_environment()
        self._sessions = GuestSessions(guests)
        self._proxy = ReverseProxy(guests)
        self._disk_quota = GuestDiskQuota(guests)
        is_behind_proxy = bool(names.link) and names.certificate is None
        self._anonymous_rate_limits = SignupRateLimiter(guests, is_led=is_behind_proxy)
        approvals = _approvals.Approvals()
        client_of = partial(_clients.address_of, is_behind_proxy=is_behind_proxy)
        self._sign_in_pages = _sign_in_pages.SignInPages(
            guests, approvals, client_of, is_open=is_open
        )
        signup_page = SignupPage(guests, neighbour, self._templates)
        self._own_routes = Starlette(
            routes=[
                Mount("/static", STATIC),
                Route("/kept", self._offline_page),
                Route(_files.RECOVERY_PATH, _start_recovery),
                *signup_page.routes(),
                *_sign_in_routes.SignInRoutes(guests, approvals, client_of).routes(),
            ]
        )
        self._guest_rate_limits: Buckets[str] = Buckets(
            REQUESTS_PER_MINUTE / 60, REQUESTS_AT_ONCE, 2 * _capacity.GUESTS_CEILING
        )

    def app(self) -> SecurityHeaders:
        return SecurityHeaders(self._handle)

    async def _handle(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan":
            for step in ("startup", "shutdown"):
                await receive()
                await send({"type": f"lifespan.{step}.complete"})
            return
        if scope["type"] != "http":
            return
        self._names.as_sent(scope)
        headers = Headers(scope=scope)
        with use_catalogue(catalogue(language_in(headers))):
            response = self._refusal(scope, headers)
            if scope["scheme"] == "https":
                upgraded = self._cookies_to_upgrade(scope, headers)
                cookies = _cookies.received(headers, prefixed=True) | upgraded
                send = _with_secure_cookies(send, upgraded)
            else:
                cookies = _cookies.current(headers)
            if response is None:
                try:
                    if (recipient := _position_recipient(scope)) is not None:
                        await self._forward_position(recipient, scope, receive, send)
                    else:
                        await self._route(scope, cookies, receive, send)
                except LocalError as error:
                    response = self._error_page(scope, error)
            if response is not None:
                await response(scope, receive, send)

    def _cookies_to_upgrade(self, scope: Scope, headers: Headers) -> dict[str, str]:
        """Return the cookies of a browser that an earlier release signed in without the prefix."""
        if scope["path"].startswith("/static/"):
            return {}
        prefixed = _cookies.received(headers, prefixed=True)
        plain = _cookies.received(headers, prefixed=False)
        legacy = self._sessions.legacy(
            {name: plain[name] for name in plain if name not in prefixed}
        )
        # A sibling site can set these too, so they never displace the guest who is signed in.
        if plain.get(CHOSEN) in legacy and self._sessions.holder(prefixed) is None:
            legacy[CHOSEN] = plain[CHOSEN]
        return legacy

    def _refusal(self, scope: Scope, headers: Headers) -> Response | None:
        """Return a 403 response if the request is unsafe to serve, or None if it may proceed.

        A request is refused if it is unencrypted and not local, names an unknown host, or comes
        from another origin. Following a link from another site is allowed. Also sets
        `scope["scheme"]` to the scheme that the browser used.
        """
        host = headers.get("host", "")
        scheme = scope["scheme"] = self._names.scheme(scope, host)
        is_private = scheme == "https" or is_here(scope["server"])
        if not is_private or not is_called(host, self._names.hosts(scope)):
            hint = _("Ask your host for the address that starts with https.")
            message = _("This connection isn't secure.")
            return self._page("error", 403, message=message, hint=hint)
        if _unsubscribe.PATH.fullmatch(scope["path"]):  # authorised by its token alone
            return None
        # OwnTracks sends no `Origin` header, and no cookie authorises its requests.
        if _position_recipient(scope) is None and is_foreign(
            scope["method"], headers, None, scheme
        ):
            return self._page(
                "error",
                403,
                message=_("This request was blocked because it came from another website."),
                hint="",
            )
        return None

    async def _route(
        self, scope: Scope, cookies: dict[str, str], receive: Receive, send: Send
    ) -> None:
        """Route a request to one of the gateway's own pages or to the responsible node.

        Raises:
            LocalError: the request is refused or rate-limited, or the node is not running.
        """
        path = scope["path"]
        if path.startswith(("/static/", "/sign-in/")) or path in ("/kept", _files.RECOVERY_PATH):
            await self._own_routes(scope, receive, send)
            return
        if unsubscribe_match := _unsubscribe.PATH.fullmatch(path):
            await self._forward_unsubscribe(unsubscribe_match, scope, receive, send)
            return
        guest = self._sessions.holder(cookies)
        # Forward only GET and HEAD for sign-in links and shared offers. An unauthenticated POST
        # could take an hour to upload, and would occupy one of the guest's request slots meanwhile.
        is_read = scope["method"] in {"GET", "HEAD"}
        if path.startswith("/begin/"):
            self._rate_limit_anonymous(scope)
            await self._own_routes(scope, receive, _remember_choice(send))
            return
        if path.startswith("/enter/"):
            sign_in_match = _SIGN_IN_PATH.fullmatch(path) if is_read else None
            self._rate_limit_anonymous(scope, f"passby-{sign_in_match[1]}" if sign_in_match else "")
            signing_in_guest = (
                self._sessions.called(f"passby-{sign_in_match[1]}") if sign_in_match else None
            )
            if sign_in_match is not None and signing_in_guest is not None:
                await self._sign_in(
                    signing_in_guest,
                    sign_in_match[2],
                    _session_cookie(signing_in_guest, cookies),
                    scope,
                    receive,
                    send,
                )
                return
        if invitation_match := _INVITATION_PATH.fullmatch(path):
            await self._show_invitation(invitation_match, guest, scope, receive, send)
            return
        if self._has_board and is_read and (board_match := _BOARD_PATH.fullmatch(path)):
            await self._show_board(board_match, guest, scope, receive, send)
            return
        shared_match = _SHARED_OFFER_PATH.fullmatch(path) if is_read else None
        if shared_match is not None and not shared_match[3]:
            await self._show_shared(shared_match, scope, receive, send)
            return
        if shared_match is not None or path == OPEN_DOOR:
            self._rate_limit_anonymous(scope)
            response = await (
                self._open_signup(Request(scope, receive))
                if shared_match is None
                else self._request_shared_offer(shared_match, guest)
            )
            await response(scope, receive, send)
            return
        if guest is None or path == _sign_in_pages.SIGN_IN_PATH:
            await self._entry_page(Request(scope), guest)(scope, receive, send)
            return
        await self._serve_guest(guest, cookies, scope, receive, send)

    def _entry_page(self, request: Request, guest: KnownGuest | None) -> Response:
        """Return the sign-in page, or send a first-time visitor to the board."""
        path = request.scope["path"]
        if path == _sign_in_pages.SIGN_IN_PATH:
            return self._sign_in_pages.requested(request, guest.name if guest else None)
        is_visitor = not _cookies.current(request.headers) and request.method in {"GET", "HEAD"}
        if self._has_board and is_visitor and path == "/":
            return RedirectResponse("/board", 303)
        return self._signed_out_page()

    async def _serve_guest(
        self, guest: KnownGuest, cookies: dict[str, str], scope: Scope, receive: Receive, send: Send
    ) -> None:
        """Forward a signed-in guest's request to their node, within their limits."""
        path = scope["path"]
        if not self._guest_rate_limits.take(guest.name, time.monotonic()):
            raise _sign_in_routes.RateLimitError(_("Too many requests. Try again in a minute."))
        if path == "/invite":
            await (await self._invite_page(guest, scope))(scope, receive, send)
            return
        if path == _sign_in_pages.APPROVE_PATH:
            page = await self._sign_in_pages.approve(Request(scope, receive), guest.name)
            await page(scope, receive, send)
            return
        if _OPERATOR_ONLY_PATHS.match(path):
            raise RefusedError(
                _("Only your host can do that."),
                _("You can do it if you run passby on your own computer."),
            )
        if scope["method"] == "POST":
            scope = await self._apply_disk_quota(guest, scope)
        if scope["method"] == "POST" and path == "/sign-out":
            send = await _sign_out.end_other_sessions(
                self._guests, self._sessions, guest, cookies, send
            )
        query = scope["query_string"]
        target = scope["raw_path"].partition(b"?")[0] + (b"?" + query if query else b"")
        await self._proxy.answer(
            guest.name, target, _session_cookie(guest, cookies), scope, receive, send
        )

    async def _apply_disk_quota(self, guest: KnownGuest, scope: Scope) -> Scope:
        """Return the form request to forward. Over the quota, refuse it or else its photos."""
        headers = Headers(scope=scope)
        if _takes_room(scope["path"], headers):
            await self._disk_quota.check(guest.name)
        elif headers.get("content-type", "").startswith("multipart/"):
            try:
                await self._disk_quota.check(guest.name)
            except _disk_quota.StorageFullError as error:
                return _disk_quota.marked_full(scope, error)
        return scope

    def _rate_limit_anonymous(self, scope: Scope, cookie: str = "") -> None:
        if not self._anonymous_rate_limits.may_try(scope, self._sessions.seen(cookie)):
            raise _sign_in_routes.RateLimitError(_("Too many requests. Try again in a minute."))

    async def _forward_unsubscribe(
        self, path_match: re.Match[str], scope: Scope, receive: Receive, send: Send
    ) -> None:
        """Forward a valid unsubscribe link to the node of its guest, or of the operator."""
        cookie = f"passby-{path_match[1]}"
        if not self._sessions.seen(cookie):
            self._rate_limit_anonymous(scope)
        owner = self._seller(path_match[1])
        if owner is None or not _unsubscribe.is_valid(owner[1], path_match[2]):
            self._rate_limit_anonymous(scope, cookie)
            await _unsubscribe.page(self._templates, None)(scope, receive, send)
            return
        if not self._guest_rate_limits.take(f"{owner[0]}/unsubscribe", time.monotonic()):
            raise _sign_in_routes.RateLimitError(_("Too many requests. Try again in a minute."))
        if scope["method"] == "POST":
            scope, receive = _unsubscribe.without_body(scope)
        await self._proxy.answer(owner[0], path_match[0].encode(), "", scope, receive, send)

    async def _forward_position(
        self, cookie: str, scope: Scope, receive: Receive, send: Send
    ) -> None:
        """Forward an OwnTracks message to the guest whose session cookie has the name `cookie`.

        The token is checked and the body is read here first, so that neither a stranger nor a slow
        upload can occupy the guest's request slots.
        """
        if not self._sessions.seen(cookie):
            self._rate_limit_anonymous(scope)
        guest, request = self._sessions.called(cookie), Request(scope, receive)
        secret = owntracks_http.password_in(request.headers)
        if guest is None or not PositionTokens(self._guests.home(guest.name).path).verify(secret):
            self._rate_limit_anonymous(scope, cookie)
            await owntracks_http.unauthorized()(scope, receive, send)
            return
        # Use a separate budget, so that a phone that empties its queue cannot block the web app.
        if not self._guest_rate_limits.take(f"{guest.name}/positions", time.monotonic()):
            await owntracks_http.too_many_requests()(scope, receive, send)
            return
        try:
            body = await owntracks_http.read_body(request)
        except ClientDisconnect:
            return

        async def replay_body() -> Message:
            return {"type": "http.request", "body": body}

        headers = [
            (b"authorization", request.headers["authorization"].encode("latin-1")),
            (b"content-length", b"%d" % len(body)),
            (b"host", request.headers["host"].encode("latin-1")),
        ]
        await self._proxy.answer(
            guest.name, scope["path"].encode(), "", {**scope, "headers": headers}, replay_body, send
        )

    async def _sign_in(
        self,
        guest: KnownGuest,
        key: str,
        cookie: str,
        scope: Scope,
        receive: Receive,
        send: Send,
    ) -> None:
        """Forward a sign-in link to the guest's node, which gives the browser a session token.

        If the node rejects the link as used or expired, show the sign-in page instead of the
        node's own response.
        """
        send_with_choice, is_rejected = _remember_choice(send), False

        async def send_unless_rejected(message: Message) -> None:
            nonlocal is_rejected
            is_rejected |= message.get("status") == 401
            if not is_rejected:
                await send_with_choice(message)

        target = f"/enter/{key}".encode()
        await self._proxy.answer(guest.name, target, cookie, scope, receive, send_unless_rejected)
        if is_rejected:
            heading = _("This link has expired or has already been used.")
            text = _("Try another way to sign in.")
            await self._sign_in_pages.sign_in(401, heading, text)(scope, receive, send)

    async def _show_invitation(
        self,
        path_match: re.Match[str],
        guest: KnownGuest | None,
        scope: Scope,
        receive: Receive,
        send: Send,
    ) -> None:
        """Show an invitation page (GET), or accept the invitation and redirect (POST).

        A signed-in guest is redirected to their own node, and anyone else to sign-up. Invitations
        from guests are honoured only with open sign-up. Otherwise the invitation must be the
        operator's.
        """
        inviter = self._sessions.called(f"passby-{path_match[1]}") if self._is_open else None
        if scope["method"] in {"GET", "HEAD"}:
            node_name = inviter.name if inviter else OPERATOR
            await self._proxy.answer(node_name, path_match[0].encode(), "", scope, receive, send)
            return
        self._rate_limit_anonymous(scope)
        form = await read_form(Request(scope, receive))
        offer_query = _offer_query(form.fields)
        if guest is not None:
            path = f"/arriving{offer_query}"
        elif inviter is not None:
            path = OPEN_DOOR + offer_query
        else:
            invitation = await self._api_get(
                Home(self._guests.operator), f"/v1/invitation/{path_match[2]}"
            )
            admit = partial(let_in, self._guests, invitation["link"])
            response = await self._sign_up(admit, offer_query, invite=invitation["link"])
            await response(scope, receive, send)
            return
        await RedirectResponse(path, 303)(scope, receive, send)

    async def _show_board(
        self,
        path_match: re.Match[str],
        guest: KnownGuest | None,
        scope: Scope,
        receive: Receive,
        send: Send,
    ) -> None:
        """Serve the public board from the operator's node, or a request for a listing on it."""
        if path_match[2]:
            self._rate_limit_anonymous(scope)
            response = await self._request_offer(path_match[1], guest)
            await response(scope, receive, send)
            return
        page = QueryParams(scope["query_string"]).get("page", "")
        target = path_match[0] + (f"?page={page}" if re.fullmatch("[0-9]{1,4}", page) else "")
        await self._proxy.answer(OPERATOR, target.encode(), "", scope, receive, send)

    def _seller(self, key_prefix: str) -> tuple[str, Home] | None:
        """Return the proxy name and data directory of the guest or operator with this key."""
        if (guest := self._sessions.called(f"passby-{key_prefix}")) is not None:
            return guest.name, self._guests.home(guest.name)
        operator = Home(self._guests.operator)
        is_operator = operator.ledger_key().public.hex().startswith(key_prefix)
        return (OPERATOR, operator) if is_operator else None

    async def _show_shared(
        self, path_match: re.Match[str], scope: Scope, receive: Receive, send: Send
    ) -> None:
        """Serve the public page of an offer that a guest or the operator has shared.

        Responds with 404 if the seller is unknown or the operator has taken the offer down.
        """
        seller = self._seller(path_match[1])
        if seller is None or is_taken_down(self._guests.operator, path_match[2]):
            await self._offer_gone_page()(scope, receive, send)
            return
        await self._proxy.answer(seller[0], path_match[0].encode(), "", scope, receive, send)

    async def _request_shared_offer(
        self, path_match: re.Match[str], guest: KnownGuest | None
    ) -> ASGIApp:
        """Like `_request_offer`, but respond with 404 if a visitor names an unshared offer."""
        if guest is None:
            seller = self._seller(path_match[1])
            is_public = seller and is_shared(seller[1], path_match[2])
            if not is_public or is_taken_down(self._guests.operator, path_match[2]):
                return self._offer_gone_page()
        return await self._request_offer(path_match[2], guest)

    async def _request_offer(self, offer_id: str, guest: KnownGuest | None) -> ASGIApp:
        """Redirect a signed-in guest to the offer. Let anyone else sign up, or say how to join."""
        if guest is not None:
            return RedirectResponse(f"/thing/{offer_id}", 303)
        signup_path = f"{OPEN_DOOR}?thing={offer_id}" if self._is_open else None
        host = Home(self._guests.operator).config().name
        invite = await self._open_invite()
        if self._is_open and (page := self._sign_up_page(f"?thing={offer_id}", invite)):
            return page
        listing = f"/thing/{offer_id}"
        return self._page(
            "shared_ask", 200, invite=invite, come=signup_path, host=host, listing=listing
        )

    def _sign_up_page(self, query: str, own_node_invite: str = "") -> ASGIApp | None:
        """Return the page of a new open sign-up link, or None if the host is full.

        This is not a redirect, so the address in the browser can be shared and reloaded.
        """
        with suppress(RefusedError):
            changes = {
                "path": let_come(self._guests, "", machine_clock()),
                "query_string": query.removeprefix("?").encode(),
                "own_node_invite": own_node_invite,
            }
            return lambda scope, receive, send: self._own_routes(
                {**scope, **changes}, receive, send
            )
        return None

    async def _open_invite(self) -> str:
        """Return an open invite link to the node of the operator who hosts the guests.

        Invites always name the operator's node, because a guest's node is unreachable from other
        machines.
        """
        return str((await self._api_get(Home(self._guests.operator), "/v1/invite", open=1))["link"])

    async def _api_get(self, home: Home, path: str, **query: int) -> Any:
        call = partial(Client(home, "").call, "GET", path, query=query)
        return await trio.to_thread.run_sync(call)

    async def _invite_page(self, guest: KnownGuest, scope: Scope) -> Response:
        """Render the page on which a guest invites neighbours, with a link and a QR code."""
        link = await self._open_invite()
        origin = f"{scope['scheme']}://{Headers(scope=scope).get('host', '')}"
        signup_url = None
        if self._is_open:
            invitation = await self._api_get(self._guests.home(guest.name), "/v1/invitation")
            # The fragment is never sent to the server, but `passby join` finds its link there.
            signup_url = f"{invitation['page'] or origin + OPEN_DOOR}#{link}"
        return self._page(
            "guest_invite",
            200,
            link=link,
            code=signup_url and qr_code.drawn(signup_url, error="l"),
            come=signup_url,
            host=Home(self._guests.operator).config().name,
        )

    async def _open_signup(self, request: Request) -> ASGIApp:
        """Show the open sign-up page (GET), or redirect to one with a prefilled name (POST)."""
        if not self._is_open:
            return self._signed_out_page()
        offer_query = _offer_query(request.query_params)
        name = _open_links.UNNAMED
        if request.method == "POST":
            name = (await read_form(request)).fields.get("name") or name
        elif page := self._sign_up_page(offer_query):
            return page
        admit = partial(let_come, self._guests, name)
        return await self._sign_up(admit, offer_query, name=name[:NAME_MAX], invited=False)

    async def _sign_up(
        self, admit: Callable[[int], str], query: str, **visitor: object
    ) -> Response:
        """Redirect to the sign-up link that `admit` creates. If full, offer another node's."""
        try:
            return RedirectResponse(admit(machine_clock()) + query, 303)
        except RefusedError as error:
            if isinstance(error, _recovery.SpentInviteError) or not self._community.partners():
                raise
            operator = NodeTransport(Home(self._guests.operator))
            result = await trio.to_thread.run_sync(operator.post, "/v1/hosting/pass-on", visitor)
            if result["link"] is None:
                raise
        # A page instead of a redirect, because the visitor is about to trust another host.
        return self._page("guest_passed_on", 200, link=result["link"] + query)

    def _offer_gone_page(self) -> Response:
        return self._page(
            "scanned_nothing",
            404,
            message=_("This listing is no longer available."),
            can_sign_in=True,
        )

    def _signed_out_page(self) -> Response:
        """Return the 401 page for a browser that has no valid session token.

        The page also gives access to a guest's backup, if the browser has stored one.
        """
        return self._sign_in_pages.sign_in(401, _("You're not signed in"))

    async def _offline_page(self, __: Request) -> Response:
        """Serve the offline page that a browser caches and shows when the host is unreachable."""
        heading = _("Can't reach your passby server")
        text = _("This page will reload automatically when the connection is back.")
        links = self._community.recovery_links()
        return self._page("kept", 200, heading=heading, text=text, recovery_links=links)

    def _error_page(self, scope: Scope, error: LocalError) -> Response:
        if isinstance(error, NotRunningError):
            if scope["method"] == "GET":
                illustration = "/static/art/street-begin.svg"
                offer_query = _offer_query(QueryParams(scope["query_string"]))
                path = scope["path"] + offer_query
                return self._page("moving_in", 503, path=path, note="", street=illustration)
            return self._page("error", 503, message=error.message, hint=_("Please try again."))
        status = 429 if isinstance(error, _sign_in_routes.RateLimitError) else 403
        if scope["path"].startswith("/begin/") and scope["path"].count("/") > 2:
            return refusal_answer(error, status)  # a call from the sign-up page's script
        can_sign_in = self._sessions.holder(_cookies.current(Headers(scope=scope))) is None
        return self._page(
            "error", status, message=error.message, hint=error.hint, can_sign_in=can_sign_in
        )

    def _page(self, template: str, status: int, **values: object) -> Response:
        text = self._templates.get_template(f"{template}.html").render(**values)
        return HTMLResponse(text, status, _NO_STORE)


async def _start_recovery(_request: Request) -> Response:
    return RedirectResponse(_recovery.new_path(), 303, _NO_STORE)


def _position_recipient(scope: Scope) -> str | None:
    """Return the name of the guest's session cookie if this is an OwnTracks request, else None."""
    path_match = owntracks_http.PATH_PATTERN.fullmatch(scope["path"])
    return f"passby-{path_match[1]}" if path_match and scope["method"] == "POST" else None


def _offer_query(params: Mapping[str, str]) -> str:
    """Return the query string `?thing=ID` for the offer named in `params`, or "" if none is valid.

    The query string carries the offer that a visitor came for through the sign-up pages.
    """
    offer_id = params.get("thing", "")
    return f"?thing={offer_id}" if _OFFER_ID.fullmatch(offer_id) else ""


def _session_cookie(guest: KnownGuest, cookies: dict[str, str]) -> str:
    """Return a Cookie header value with only this guest's session cookie, or "" if absent."""
    value = cookies.get(guest.cookie, "")
    return f"{guest.cookie}={value}" if _COOKIE_VALUE.fullmatch(value) else ""


def _remember_choice(send: Send) -> Send:
    """Wrap `send` so that a sign-in also sets the `CHOSEN` cookie, which selects the guest.

    The cookie is set whenever the response sets a session cookie. A browser that several guests
    share then shows the pages of the guest who signed in last.
    """

    async def send_with_choice(message: Message) -> None:
        if message["type"] == "http.response.start":
            cookies = [value for name, value in message["headers"] if name == b"set-cookie"]
            for value in cookies:
                name, _, remainder = value.partition(b"=")
                choice_cookie = CHOSEN.encode() + b"=" + name + b";" + remainder.partition(b";")[2]
                message["headers"] = [*message["headers"], (b"set-cookie", choice_cookie)]
        await send(message)

    return send_with_choice


def _with_secure_cookies(send: Send, upgraded: Mapping[str, str]) -> Send:
    """Wrap `send` to give all cookies the `__Host-` prefix, and to replace those in `upgraded`."""
    attributes = f"Max-Age={_cookies.MAX_AGE_S}; Path=/; HttpOnly; SameSite=lax"
    replacements = [
        (b"set-cookie", f"{name}={value}; {attributes}".encode())
        for name, value in upgraded.items()
    ]
    deletions = [(b"set-cookie", f"{name}=; Max-Age=0; Path=/".encode()) for name in upgraded]
    prefix = _cookies.HOST_PREFIX.encode()

    async def send_secure(message: Message) -> None:
        if message["type"] == "http.response.start":
            message["headers"] = deletions + [
                (name, prefix + value + b"; Secure" if name == b"set-cookie" else value)
                for name, value in (*replacements, *message["headers"])
            ]
        await send(message)

    return send_secure


def is_shared(home: Home, named: str) -> bool:
    """Return whether a node has shared an offer as a public page.

    Args:
        home: the node's data directory.
        named: the first 12 hex digits of the offer's ID, as they appear in the page's URL.
    """
    shared_file = PrivateFile[tuple[str, ...]](home.shared_path, tuple[str, ...], ())
    return any(offer_id[:12] == named for offer_id in shared_file.read())


class GuestDiskQuota:
    """Enforces the per-guest disk quota, caching each directory size for `DISK_LOOK_S` seconds."""

    def __init__(self, guests: Guests) -> None:
        self._guests = guests
        self._sizes: dict[str, tuple[float, int]] = {}

    async def check(self, name: str) -> None:
        """Check that the named guest's data directory is within the disk quota.

        Raises:
            RefusedError: the directory is larger than `GUEST_DISK_MAX`.
        """
        measured_at_s, size = self._sizes.get(name, (float("-inf"), 0))
        if measured_at_s + DISK_LOOK_S < time.monotonic():
            size = await trio.to_thread.run_sync(folder_size, self._guests.home(name).path)
            self._sizes[name] = time.monotonic(), size
        if size > GUEST_DISK_MAX:
            raise _disk_quota.StorageFullError(str(size // 10**6))

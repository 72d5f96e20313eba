"""The JSON routes of the sign-in page, as documented in docs/reference/api/guest-setup.md."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable
from typing import Annotated, Final, TypeVar

import msgspec
import trio
from msgspec import Meta
from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.routing import Route
from starlette.types import Scope

from passby.node.api.app import json_answer, refusal_answer
from passby.node.api.route_registration import whole_body
from passby.node.features._accounts import browser_names, ceremonies
from passby.node.features._accounts.challenges import Challenges
from passby.node.features._email import address, smtp
from passby.node.features.guest_hosting import _start_order
from passby.node.features.guest_hosting._closing import orders
from passby.node.features.guest_hosting._sign_in import accounts, phrase
from passby.node.features.guest_hosting._sign_in.accounts import Account
from passby.node.features.guest_hosting._sign_in.approvals import Approvals
from passby.node.features.guest_hosting._sign_in.email_codes import EmailCodes
from passby.node.features.guest_hosting.guest_admin import sign_in_path
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.limits import FORM_TRIES_EVERY_S, STRANGERS_KNOWN_MAX
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.data_directory import Home
from passby.node.network.token_bucket import Buckets
from passby.node.web.http_base import FORM_MAX
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

ATTEMPTS_AT_ONCE: Final = 30
"""Burst of attempts from one network address, which a household or a meeting may share."""
_ATTEMPTS_PER_MINUTE: Final = 6
_WAIT_S: Final = 25
"""Longest wait for an approval or a starting node. Both together fit a proxy's usual 60 s."""

_Result = dict[str, object]
_Body = TypeVar("_Body")


class RateLimitError(RefusedError):
    """A client has made too many attempts. Reported as HTTP 429."""


class _Assertion(msgspec.Struct):
    challenge: str
    credential: dict[str, object]


class _PhraseProof(msgspec.Struct):
    challenge: str
    root: Annotated[str, Meta(pattern=r"^[0-9a-f]{64}\Z")]
    signature: Annotated[str, Meta(pattern=r"^[0-9a-f]{128}\Z")]


class _Address(msgspec.Struct):
    address: str


class _Ticket(msgspec.Struct):
    ticket: str
    code: str = ""


def origin_of(request: Request) -> str:
    """Return the origin of a request whose scheme and host the gateway has checked."""
    return f"{request.scope['scheme']}://{request.headers['host']}"


class SignInRoutes:
    """Exchanges a credential for a sign-in link. `client_of` gives a request's network address."""

    def __init__(
        self, guests: Guests, approvals: Approvals, client_of: Callable[[Scope], str]
    ) -> None:
        self._guests, self._approvals, self._client_of = guests, approvals, client_of
        self._challenges, self._codes = Challenges(), EmailCodes(guests)
        self._attempts = Buckets[str](
            _ATTEMPTS_PER_MINUTE / 60, ATTEMPTS_AT_ONCE, STRANGERS_KNOWN_MAX
        )
        self._lookups = trio.CapacityLimiter(1)
        """Keeps strangers from occupying the threads that signed-in guests need."""

    def routes(self) -> list[Route]:
        """Return the routes, all of which are below `/sign-in/`."""
        handlers = {
            "challenge": self._issue_challenge,
            "passkey": self._check_passkey,
            "phrase": self._check_phrase,
            "email": self._send_code,
            "email/code": self._check_code,
            "approval": self._request_approval,
            "approval/wait": self._await_approval,
        }
        return [_json_route(f"/sign-in/{path}", handler) for path, handler in handlers.items()]

    def _count_attempt(self, request: Request) -> None:
        if not self._attempts.take(self._client_of(request.scope), time.monotonic()):
            raise RateLimitError(_("Too many requests. Try again in a minute."))

    async def _issue_challenge(self, _request: Request) -> _Result:
        return {"challenge": self._challenges.issue(time.monotonic())}

    def _redeem(self, challenge: str) -> None:
        if not self._challenges.redeem(challenge, time.monotonic()):
            raise _expired()

    async def _check_passkey(self, request: Request) -> _Result:
        self._count_attempt(request)
        body = await _read(request, _Assertion)
        self._redeem(body.challenge)
        candidates = await trio.to_thread.run_sync(
            accounts.with_passkey, self._guests, body.credential.get("id"), limiter=self._lookups
        )
        origin = origin_of(request)
        for account, passkey in candidates:
            if ceremonies.is_valid_assertion(body.credential, passkey, body.challenge, origin):
                result = await self._admit(account)
                wrapped = "" if self._is_phrase_saved(account) else passkey.wrapped_phrase
                return result | {"wrapped_phrase": wrapped}
        raise RefusedError(
            _("This passkey doesn't open an account here."), _("Try another way to sign in.")
        )

    async def _check_phrase(self, request: Request) -> _Result:
        self._count_attempt(request)
        body = await _read(request, _PhraseProof)
        self._redeem(body.challenge)
        root, signature = bytes.fromhex(body.root), bytes.fromhex(body.signature)
        if phrase.is_valid_proof(root, signature, origin_of(request), body.challenge):
            account = await trio.to_thread.run_sync(
                accounts.with_root, self._guests, root, limiter=self._lookups
            )
            if account is not None:
                result = await self._admit(account)
                return result | {"is_phrase_saved": self._is_phrase_saved(account)}
        raise RefusedError(_("This recovery phrase doesn't open an account on this server."))

    def _is_phrase_saved(self, account: Account) -> bool:
        """Return whether the phrase is written down, after which browsers keep no copy of it."""
        path = self._guests.home(account.name).phrase_confirmed_path
        return PrivateFile(path, bool, empty=False).read()

    async def _send_code(self, request: Request) -> _Result:
        self._count_attempt(request)
        email = address.normalise((await _read(request, _Address)).address)
        if not smtp.is_configured(Home(self._guests.operator)):
            raise RefusedError(_("Try another way to sign in."))
        client, domain = self._client_of(request.scope), ceremonies.domain_of(origin_of(request))
        if (ticket := self._codes.request(email, client, domain, time.monotonic())) is None:
            raise RateLimitError(_("Too many codes were requested. Try again in 15 minutes."))
        return {"ticket": ticket}

    async def _check_code(self, request: Request) -> _Result:
        self._count_attempt(request)
        body = await _read(request, _Ticket)
        if (account := self._codes.check(body.ticket, body.code, time.monotonic())) is None:
            raise RefusedError(
                _("That code is wrong or has expired."),
                _("Use the code in the newest email, or ask for a new one."),
            )
        result = await self._admit(account)
        self._codes.finish(body.ticket)
        return result

    async def _request_approval(self, request: Request) -> _Result:
        self._count_attempt(request)
        browser, client = browser_names.describe(request.headers), self._client_of(request.scope)
        if (approval := self._approvals.request(browser, client, time.monotonic())) is None:
            raise RateLimitError(_("Too many requests. Try again in a minute."))
        return {"ticket": approval.ticket, "code": f"{approval.code[:4]}-{approval.code[4:]}"}

    async def _await_approval(self, request: Request) -> _Result:
        ticket = (await _read(request, _Ticket)).ticket
        if (approval := self._approvals.with_ticket(ticket, time.monotonic())) is None:
            raise _expired()
        if approval.account is None:
            # The browser may have gone to sleep meanwhile, so only its next request gets the link.
            with trio.move_on_after(_WAIT_S):
                await approval.approved.wait()
            return {}
        result = await self._admit(approval.account)
        self._approvals.finish(ticket)
        return result

    async def _admit(self, account: Account) -> _Result:
        """Return a sign-in link for an authenticated guest, waiting for their node to start."""
        if orders.is_closing(self._guests.home(account.name).path):
            raise RefusedError(_("This account has been closed."))
        with trio.move_on_after(_WAIT_S):
            while accounts.named(self._guests, account.name) == account:
                try:
                    link = await trio.to_thread.run_sync(
                        sign_in_path, self._guests, account.name, abandon_on_cancel=True
                    )
                except LocalError:
                    _start_order.mark_waiting(self._guests, account.name)
                    await trio.sleep(FORM_TRIES_EVERY_S)
                else:
                    return {"enter": link, "device": account.device.hex()}
            raise _expired()
        raise LocalError(_("Your account is still starting."), _("Please try again."))


def _expired() -> RefusedError:
    return RefusedError(_("This sign-in has expired."), _("Please try again."))


async def _read(request: Request, kind: type[_Body]) -> _Body:
    try:
        return msgspec.json.decode(await whole_body(request.stream(), FORM_MAX), type=kind)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise UsageError(_("Invalid request body: {error}.", error=error)) from None


def _json_route(path: str, handler: Callable[[Request], Awaitable[_Result]]) -> Route:
    async def respond(request: Request) -> Response:
        try:
            return json_answer(await handler(request))
        except LocalError as error:
            return refusal_answer(error, 429 if isinstance(error, RateLimitError) else None)
        except ClientDisconnect:
            return Response(status_code=499)

    return Route(path, respond, methods=["POST"])

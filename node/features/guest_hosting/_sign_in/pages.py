"""The sign-in page, and the page on which a signed-in guest approves another browser."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Final

from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.types import Scope

from passby.node.features._email import smtp
from passby.node.features.guest_hosting._capacity import GUESTS_CEILING
from passby.node.features.guest_hosting._failover.files import CommunityFiles
from passby.node.features.guest_hosting._sign_in import accounts
from passby.node.features.guest_hosting._sign_in.approvals import Approvals
from passby.node.features.guest_hosting._sign_in.routes import RateLimitError
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home.data_directory import Home
from passby.node.network.token_bucket import Buckets
from passby.node.web.http_base import make_environment, read_form
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

SIGN_IN_PATH: Final = "/sign-in"
APPROVE_PATH: Final = "/account/approve"
_CODES_PER_MINUTE: Final = 10
"""Codes that a guest may try. A right guess would sign a stranger in to the guest's account."""


class SignInPages:
    """Renders both pages. `client_of` gives a request's network address."""

    def __init__(
        self,
        guests: Guests,
        approvals: Approvals,
        client_of: Callable[[Scope], str],
        *,
        is_open: bool,
    ) -> None:
        self._guests, self._approvals, self._client_of = guests, approvals, client_of
        self._is_open, self._templates = is_open, make_environment()
        self._guesses = Buckets[str](_CODES_PER_MINUTE / 60, _CODES_PER_MINUTE, GUESTS_CEILING)

    def sign_in(self, status: int, heading: str, text: str = "", *, device: str = "") -> Response:
        """Return the sign-in page. With `device`, it asks the signed-in guest to sign in again."""
        try:
            has_email = smtp.is_configured(Home(self._guests.operator))
        except LocalError:  # a mistake in the operator's settings must not close the other ways
            has_email = False
        return self._page(
            "guest_sign_in",
            status,
            heading=heading,
            text=text,
            device=device,
            has_email=has_email,
            is_open=self._is_open,
            can_recover=bool(CommunityFiles(self._guests.operator).partners()),
        )

    def requested(self, request: Request, guest: str | None) -> Response:
        """Serve `SIGN_IN_PATH` to a browser in which `guest` is signed in, or nobody."""
        if guest and "again" in request.query_params:
            account = accounts.named(self._guests, guest)
            text = _("To continue, sign in again.")
            device = account.device.hex() if account else ""
            return self.sign_in(200, _("Confirm it's you"), text, device=device)
        return self.sign_in(200, _("Sign in"))

    async def approve(self, request: Request, guest: str) -> Response:
        """Ask for the code, then name its browser and ask for the approval."""
        if request.method != "POST":
            return self._approval_page("code")
        if not self._guesses.take(guest, time.monotonic()):
            raise RateLimitError(_("Too many requests. Try again in a minute."))
        form = (await read_form(request)).fields
        approval = self._approvals.with_code(form.get("code", ""), time.monotonic())
        account = accounts.named(self._guests, guest)
        if approval is None or account is None:
            return self._approval_page("wrong", form.get("code", ""))
        if "approve" in form:
            approval.grant(account)
            return self._approval_page("done")
        is_elsewhere = approval.client != self._client_of(request.scope)
        return self._approval_page(
            "confirm", approval.code, approval.browser, is_elsewhere=is_elsewhere
        )

    def _approval_page(
        self, step: str, typed: str = "", browser: str = "", *, is_elsewhere: bool = False
    ) -> Response:
        status = 422 if step == "wrong" else 200
        return self._page(
            "guest_approve",
            status,
            step=step,
            typed=typed,
            browser=browser,
            is_elsewhere=is_elsewhere,
        )

    def _page(self, template: str, status: int, **values: object) -> Response:
        text = self._templates.get_template(f"{template}.html").render(**values)
        return HTMLResponse(text, status, {"Cache-Control": "no-store"})

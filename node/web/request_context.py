"""The context passed to each web app handler: request data, node access and page rendering."""

from __future__ import annotations

import re
import time
from collections.abc import Awaitable, Callable, Collection, Mapping
from datetime import datetime, tzinfo
from hashlib import sha256
from inspect import isawaitable
from secrets import token_hex
from typing import Any, Final, TypeVar, overload
from urllib.parse import quote

import trio
from jinja2 import Environment
from markupsafe import Markup
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response

from passby.node.api.common_types import Problem
from passby.node.api.route_registration import validate_arguments
from passby.node.api.service import Service
from passby.node.home.browser_sessions import BrowserSession
from passby.node.idle_scheduling import collect_when_idle
from passby.node.manifest import Slot, web_uis
from passby.node.parsing.times import local_zone
from passby.node.parsing.typed_text import escape_undecodable
from passby.node.storage import _parties
from passby.node.trust.invite_link import Invite
from passby.node.web import _accepted_forms, _form_preview
from passby.node.web.form_html_rewriting import refill_rejected_form, without_forbidden
from passby.node.web.http_base import SentForm, compile_templates
from passby.node.web.security import proof
from passby.node.web.session_scopes import may, node_for
from passby.node.web.status_bar import StatusCache
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import gettext as _

_R = TypeVar("_R")

_FORWARDED: Final = 'by=_passby;proto={scheme};host="{host}"'
_FORWARDED_PATTERN: Final = re.compile(r'by=_passby;proto=(https?);host="([^"]+)"')
_ID: Final = re.compile("([0-9a-f]{8})[0-9a-f]*")
"""Matches a hex ID and captures its first eight digits.

The IDs of sensor sources and of rule proposals have only eight.
"""
_COMMAND: Final = re.compile(r"`| --|(?:^|: )passby ")
_HTTP_STATUS: Final = {Exit.USAGE: 422, Exit.REFUSED: 409, Exit.BAD_CONFIG: 409}


class RequestContext:
    """One browser request, with access to the node and helpers for rendering the response.

    Args:
        templates: the Jinja environment.
        request: the HTTP request.
        sent: the submitted form. If a field was sent twice, the last value is used.
        holder: the browser's session, whose scope limits access to the node.
        seen: the ID of the latest live update event, which the rendered page will reflect.
        states: the cached node status for the status bar.
        node: the running node, whose API methods and features are called directly.
    """

    def __init__(
        self,
        templates: Environment,
        request: Request,
        sent: SentForm,
        holder: BrowserSession,
        seen: str,
        states: StatusCache,
        node: Service,
    ) -> None:
        self.request = request
        self.form: Mapping[str, str] = sent.fields
        self.refused_photo = sent.refused
        self.copy = sent.copy
        self.holder = holder
        self.seen = seen
        self.now_ms = time.time_ns() // 1_000_000
        self.zone: tzinfo = local_zone()
        self._templates = templates
        self.states = states
        self.node = node_for(holder.scope, node)
        self._whole_node = node
        self.refused: LocalError | None = None
        """The error with which the form was rejected, which `page` shows inside that form."""
        self.sent_to = request.url.path

    def again(
        self, path: str, query: str, named: dict[str, str], error: LocalError
    ) -> RequestContext:
        """Return a GET context for re-rendering the page whose form was rejected.

        Args:
            path: the URL path of that page.
            query: the query string of that page.
            named: the path parameters of that page.
            error: why the form was rejected.
        """
        scope = {
            **self.request.scope,
            "method": "GET",
            "path": path,
            "raw_path": path.encode(),
            "query_string": query.encode(),
            "path_params": named,
        }
        sent = SentForm(dict(self.form), self.refused_photo)
        context = RequestContext(
            self._templates,
            Request(scope),
            sent,
            self.holder,
            self.seen,
            self.states,
            self._whole_node,
        )
        context.refused, context.sent_to = error, self.sent_to
        return context

    def may(self, method: str, path: str) -> bool:
        """Return whether this session's scope allows an HTTP method on a path."""
        return may(self.holder.scope, method, path)

    @property
    def here(self) -> str:
        """The path and query of this request, from which live regions of the page are refetched."""
        url = self.request.url
        return f"{url.path}?{url.query}" if url.query else url.path

    @property
    def query(self) -> Mapping[str, str]:
        """The query parameters of the request."""
        return self.request.query_params

    @property
    def typed(self) -> Mapping[str, str]:
        """The values to prefill in the page's form: a rejected submission, or else the query."""
        return self.query if self.refused is None else self.form

    @property
    def key(self) -> str:
        """The idempotency key of the submitted form, so that a double tap has no effect.

        The key covers the path and all fields, including the random field `once`, so a corrected
        form gets a new key. It is "" if the form has no `once` field.
        """
        submission = (self.request.url.path, sorted(self.form.items()))
        return repr(submission) if self.form.get("once") else ""

    @property
    def once(self) -> str:
        """A fresh random value for a form's `once` field, which prevents duplicate submissions."""
        return token_hex(8)

    @property
    def _accepted_tokens(self) -> list[str]:
        """The `once` tokens of this session's latest accepted forms, whose drafts are obsolete."""
        accepted: _accepted_forms.AcceptedForms = self.request.app.state.accepted_forms
        return accepted.of(self.holder.id)

    def _accept_form(self) -> None:
        if token := self.form.get("once"):
            self.request.app.state.accepted_forms.add(self.holder.id, token)

    @property
    def proof(self) -> str:
        """A challenge URL and its expected response, with which the page can recognise this node.

        The two are separated by a space. The value is "" over HTTPS and for hosted guests.
        """
        host, challenge = self.request.headers["host"], token_hex(8)
        if self.is_hosted or self.request.scope["scheme"] == "https":
            return ""
        return f"/here/{self.holder.id}/{challenge} {proof(self.holder, host, challenge)}"

    @property
    def theme(self) -> str:
        """The colour theme setting: "light", "dark", or "device" to follow the system."""
        return self._whole_node.settings.theme

    @property
    def currency(self) -> str:
        """The ISO 4217 code of the user's currency."""
        return self._whole_node.settings.currency

    @property
    def radius_m(self) -> int:
        """The distance within which listings count as near the user."""
        return self._whole_node.radius_m

    @property
    def is_owner(self) -> bool:
        """Whether this session may see the user's private data. Use `may` for settings."""
        return self.holder.is_owner

    @property
    def is_guest(self) -> bool:
        """Whether this session is view-only, and so sees only what any neighbour can see.

        This is unrelated to being a guest on a community node, for which see `is_hosted`.
        """
        return self.holder.scope == "look"

    def is_party_to(self, trade_id: str) -> bool:
        """Return whether the user is a party to a trade, on any device. False if view-only."""
        chains = self._whole_node.participant.chains
        trade = None if self.is_guest else chains.trade_index.get(bytes.fromhex(trade_id))
        return bool(trade and _parties.party_of(chains, chains.author, trade.parties))

    @property
    def is_hosted(self) -> bool:
        """Whether the user is a guest whose node runs on someone else's community node."""
        return self.host_origin is not None

    @property
    def is_phrase_unconfirmed(self) -> bool:
        """Whether the user is a hosted guest who has yet to confirm their recovery phrase.

        False if the sign-up predates that record. Pages then check the browser's storage instead.
        """
        return self.is_hosted and self.is_owner and self.node.admin.phrase_confirmed.read() is False

    @property
    def _defaults_to_utc(self) -> bool:
        """Whether an own node shows UTC only because its machine does, as rented servers do."""
        is_unset = not self.is_hosted and self._whole_node.settings.time_zone is None
        return is_unset and self.is_owner and datetime.now(self.zone).tzname() == "UTC"

    @property
    def _adopts_time_zone(self) -> bool:
        """Whether this page should report the browser's time zone, for a guest who has none."""
        is_unset = self.is_hosted and self._whole_node.settings.time_zone is None
        # Adopting leaves the page, and a form's response could not be opened again.
        return is_unset and self.holder.scope == "whole" and not self.form

    @property
    def host_origin(self) -> str | None:
        """The origin that a hosted guest's browser used, such as "https://elm-street.example".

        None if this node is not hosted.
        """
        return host_origin_in(self.request.headers)

    def part(self, name: str) -> str:
        value: str = self.request.path_params[name]
        return value

    async def page(
        self, template: str, status: int = 200, /, *, here: str = "", **values: Any
    ) -> Response:
        """Render a full page, omitting the forms and links that this session may not use.

        Args:
            template: the name of the template, as in `templates/<template>.html`.
            status: the HTTP status. It is replaced by an error status if a form was rejected.
            here: the URL from which the page's live regions are refetched, if it differs from the
                request's URL. That happens when a page is rendered in response to a form.
            values: the template variables.
        """
        await self.compile(template)
        identity = self.node.health.identity()
        chunks = self._templates.get_template(f"{template}.html").generate(
            me=identity,
            unread=self.node.threads.unread(),
            unseen=self.node.notifications.unseen_count(),
            state=await self.states.gravest(),
            page_end=await self.render_slot("page-end"),
            visit=self,
            here=here or self.here,
            **values,
        )
        text = "".join(await collect_when_idle(chunks))
        if isinstance(self.refused, _form_preview.FormPreview):
            text = refill_rejected_form(text, self.sent_to, self.form, "")
        elif self.refused is not None:
            status = status_of(self.refused)
            error_html = self.piece("refusal", error=shown_error(self.refused))
            text = refill_rejected_form(text, self.sent_to, self.form, error_html)
        text = escape_undecodable(text)  # a page may show the data directory's path
        is_limited = self.holder.scope != "whole"
        return HTMLResponse(without_forbidden(text, self.may) if is_limited else text, status)

    @overload
    async def call(self, ability: Callable[..., Awaitable[_R]], *ids: str, **said: Any) -> _R: ...
    @overload
    async def call(self, ability: Callable[..., _R], *ids: str, **said: Any) -> _R: ...
    async def call(self, ability: Callable[..., object], *ids: str, **said: Any) -> object:
        """Validate form input and call one of the node's API methods with it. Return the result.

        Args:
            ability: an API method that is decorated with `route`.
            ids: the values of the route's path parameters.
            said: the other arguments, validated like the body of an API request.

        Raises:
            LocalError: the method rejected the request. The exit code `DONE` means instead that
                another of the user's devices will perform the action once it is online.
        """
        result = ability(**validate_arguments(ability, *ids, **said))
        return await result if isawaitable(result) else result

    @overload
    async def do(self, ability: Callable[..., Awaitable[_R]], *ids: str, **said: Any) -> _R: ...
    @overload
    async def do(self, ability: Callable[..., _R], *ids: str, **said: Any) -> _R: ...
    async def do(self, ability: Callable[..., object], *ids: str, **said: Any) -> object:
        """Call an API method like `call`, but only once if a form is submitted twice."""

        async def call_once() -> object:
            try:
                return await self.call(ability, *ids, **said)
            except LocalError as error:
                return error

        if not self.key:
            return await self.call(ability, *ids, **said)
        key_material = f"{ability.__qualname__} {ids} {self.key}".encode("utf-8", "replace")
        outcome = await self._whole_node.idempotency_cache.once(
            sha256(key_material).hexdigest(), call_once
        )
        if isinstance(outcome, LocalError):
            raise outcome
        return outcome

    async def put_up(self, lot: Mapping[str, object]) -> str:
        """Publish a listing, only once per form submission, and return its ID."""
        (result,) = (await self.do(self.node.lots.add, lots=[lot]))["results"]
        if error := result.get("error"):
            raise UsageError(error["message"], error["hint"])
        self._accept_form()
        return result["id"]

    def own_place(self) -> str:
        """Return the user's pickup address (the `place` setting), or "" if it is not set."""
        rows = self.node.admin.settings()["settings"]
        address: str = next((row["value"] for row in rows if row["key"] == "place"), "")
        return address

    async def tell_place(self) -> None:
        """Save the form's `place` field as the user's pickup address.

        The field replaces or clears an address only if the form showed it, in `shown_place`.

        Raises:
            UsageError: the address has changed since the form was rendered.
        """
        if "place" not in self.form:
            return
        typed, current = self.form["place"].strip(), self.own_place()
        shown = self.form.get("shown_place")
        # Text inputs drop line breaks.
        typed_key, current_key = "".join(typed.split()), "".join(current.split())
        if typed_key == current_key or (current and shown is None):
            return
        if current and "".join((shown or "").split()) != current_key:
            raise UsageError(
                _("Your pickup address is now “{address}”.", address=current),
                _("Check the address and try again."),
            )
        await self.call(self.node.admin.change, key="place", value=typed)

    async def compile(self, *templates: str) -> None:
        """Compile templates off the event loop. Call this before `piece` for a large template."""
        await compile_templates(self._templates, *(f"{name}.html" for name in templates))

    def piece(self, template: str, **values: Any) -> Markup:
        return Markup(self._templates.get_template(f"{template}.html").render(**values))  # noqa: S704

    async def render_slot(self, place: Slot, **told: Any) -> Markup:
        """Return the concatenated HTML that features add to the page's extension slot `place`."""
        return Markup("").join(await self.collect_slot(place, **told))

    async def collect_slot(self, place: Slot, **told: Any) -> list[Any]:
        """Call each feature's hook for the page's extension slot `place`; return the results.

        Keyword arguments are passed on to the hooks.
        """
        fillers = [ui.slots[place] for ui in web_uis() if ui.slots and place in ui.slots]
        results = []
        for fill in fillers:
            results.append(await fill(self, **told))
            await trio.lowlevel.checkpoint()  # each may have compiled a template
        return results

    # Deprecated aliases.
    beside = render_slot
    told = collect_slot

    def redirect(self, path: str) -> Response:
        """Return a 303 redirect to `path`, for use after a form has been handled."""
        self._accept_form()
        return RedirectResponse(quote(path, safe="/?&=#%"), 303)

    # Deprecated aliases.
    go = redirect
    ask = call


Screen = Callable[[RequestContext], Awaitable[Response]]
Slots = dict[Slot, Callable[..., Awaitable[Any]]]
"""A feature's content for other pages: the function that fills each slot."""
Path = tuple[str, str, Screen]
"""A route of the web app: (HTTP method, path pattern, handler)."""


def with_photos(screen: Screen) -> Screen:
    """Mark a handler as accepting photo uploads. Files sent to other handlers are not read."""
    vars(screen)["has_photos"] = True
    return screen


def with_code_photo(read: Callable[[bytes], Awaitable[str]]) -> Callable[[Screen], Screen]:
    """Mark a handler as accepting a photo of a code, which `read` turns into the field `code`."""

    def mark(screen: Screen) -> Screen:
        vars(screen)["read_code"] = read
        return screen

    return mark


def forwarded(scheme: str, host: str) -> str:
    """Return the `Forwarded` header (RFC 7239) with which a host proxies a guest's request."""
    return _FORWARDED.format(scheme=scheme, host=host)


def host_origin_in(headers: Mapping[str, str]) -> str | None:
    """Return the origin in a host's `Forwarded` header, or None if a host did not proxy it."""
    header = _FORWARDED_PATTERN.fullmatch(headers.get("forwarded", ""))
    return None if header is None else f"{header[1]}://{header[2]}"


def status_of(error: LocalError) -> int:
    """Return the HTTP status code for a page that reports `error`."""
    return _HTTP_STATUS.get(error.exit_code, 503)


def without_ids(error: LocalError, ids: Collection[str]) -> LocalError:
    """Replace an error that mentions one of the URL's `ids` with a generic "no longer exists".

    Web app users never type these IDs, so such an error means that the object is gone. Other errors
    are returned unchanged.
    """
    prefixes = [id_match[1] for path_id in ids if (id_match := _ID.fullmatch(path_id))]
    if not any(prefix in error.message for prefix in prefixes):
        return error
    hint = _("Something may have changed since you opened this page.")
    return LocalError(_("This is no longer available."), hint, error.exit_code)


class ShownError(Problem):
    """An error for display. `back` is an invite link that the user should send back, or ""."""

    back: str


def shown_error(error: LocalError) -> ShownError:
    """Return the template values of an error: `message`, `hint` and any invite link (`back`).

    Hints that mention a CLI command are dropped, because they are of no use in the web app. An
    invite link in the hint, which the user is meant to send back, is returned separately.
    """
    is_for_terminal = _COMMAND.search(error.hint) is not None
    link = Invite.link_in(error.hint)
    reply_link = link if Invite.is_link(link) else ""
    # Errors that a component has stored since startup are in English, so translate them here.
    hint = "" if is_for_terminal else _(error.hint).replace(reply_link, "").strip()
    return {"message": _(error.message), "hint": hint, "back": reply_link}

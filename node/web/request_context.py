"""One request of a browser: what it says, what the node answers, and the page that shows it."""

from __future__ import annotations

import re
import time
from collections.abc import Awaitable, Callable, Collection, Mapping
from datetime import tzinfo
from hashlib import sha256
from inspect import isawaitable
from secrets import token_hex
from typing import Any, Final, NamedTuple
from urllib.parse import quote

from jinja2 import Environment
from markupsafe import Markup
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response

from passby.node.api.routing import checked
from passby.node.api.service import Service
from passby.node.home.browser_sessions import BrowserSession
from passby.node.idle_scheduling import in_pieces
from passby.node.manifest import Slot, web_uis
from passby.node.parsing.json_value import Json
from passby.node.parsing.times import local_zone
from passby.node.trust.invite_link import Invite
from passby.node.web.forms import typed_again, without_forbidden
from passby.node.web.http_base import SentForm
from passby.node.web.security import proof
from passby.node.web.session_scopes import may, node_for
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import gettext as _

# Rows of the first page, which features may add to.


class HomeStep(NamedTuple):
    """What can be said to a row: a button that sends a form."""

    path: str
    words: str
    is_main: bool


class HomeRow(NamedTuple):
    """Something that waits for this person, or for which they wait.

    Attributes:
        mark: what it is, in a word or two.
        button: what leads to it.
        steps: what can be answered right here.
        is_open: it waits for this person, and so comes before messages.
    """

    mark: str
    heading: str
    text: str
    path: str
    picture: str
    button: str
    steps: tuple[HomeStep, ...] = ()
    is_open: bool = True


class SoonRow(NamedTuple):
    """Something of the next days: a trade at the door, an own offer that ends, food that does."""

    at_ms: int
    name: str
    when: str
    path: str
    picture: str
    can_go_on: bool = False


_FORWARDED: Final = 'by=_passby;proto={scheme};host="{host}"'
_BY_HOST: Final = re.compile(r'by=_passby;proto=(https?);host="([^"]+)"')
_ID: Final = re.compile("([0-9a-f]{8})[0-9a-f]*")
"""An id, and how it begins: those of sources and of what rules propose have no more digits."""
_COMMAND: Final = re.compile(r"`| --|(?:^|: )passby ")
_STATUS: Final = {Exit.USAGE: 422, Exit.REFUSED: 409, Exit.BAD_CONFIG: 409}


class RequestContext:
    """What a screen works with.

    Args:
        request: as the browser sent it.
        sent: its form; of a field sent twice, the last.
        seen: up to which event of `live` the page will show what has happened.
        states: knows what keeps the node from its neighbours.
        node: its parts and features are asked by plain calls.
    """

    def __init__(
        self,
        templates: Environment,
        request: Request,
        sent: SentForm,
        holder: BrowserSession,
        seen: str,
        states: States,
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
        """What was refused of the form; the page that is shown then says it there."""
        self.sent_to = request.url.path

    def again(
        self, path: str, query: str, named: dict[str, str], error: LocalError
    ) -> RequestContext:
        """Return the visit of the page on which the form was filled, and then refused.

        Args:
            path: of that page.
            query: of that page, as in its address.
            named: the parts of the path by their names.
            error: why it was refused.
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
        found = RequestContext(
            self._templates,
            Request(scope),
            sent,
            self.holder,
            self.seen,
            self.states,
            self._whole_node,
        )
        found.refused, found.sent_to = error, self.sent_to
        return found

    def may(self, method: str, path: str) -> bool:
        """Tell whether this browser's pass opens a page, or sends its form."""
        return may(self.holder.scope, method, path)

    @property
    def here(self) -> str:
        """Where this page was asked for, and its regions are fetched again."""
        url = self.request.url
        return f"{url.path}?{url.query}" if url.query else url.path

    @property
    def query(self) -> Mapping[str, str]:
        """What stands behind the question mark."""
        return self.request.query_params

    @property
    def typed(self) -> Mapping[str, str]:
        """What stands in the form of the page: what was refused, or what the address says."""
        return self.query if self.refused is None else self.form

    @property
    def key(self) -> str:
        """What tells a form from all others, so that a second tap on its button does nothing.

        Its page has given it a random field, `once`. A form that was corrected is another one.
        """
        said = (self.request.url.path, sorted(self.form.items()))
        return repr(said) if self.form.get("once") else ""

    @property
    def once(self) -> str:
        """A new value for the field `once`."""
        return token_hex(8)

    @property
    def proof(self) -> str:
        """What the page can ask to know its node again, and the answer; "" behind a certificate."""
        host, asked = self.request.headers["host"], token_hex(8)
        if self.is_hosted or self.request.scope["scheme"] == "https":
            return ""
        return f"/here/{self.holder.id}/{asked} {proof(self.holder, host, asked)}"

    @property
    def theme(self) -> str:
        """How the pages look: "light", "dark", or as the "device" is set."""
        return self._whole_node.settings.theme

    @property
    def is_owner(self) -> bool:
        """Whether this browser may do everything."""
        return self.holder.scope == "whole"

    @property
    def is_guest(self) -> bool:
        """Whether this browser may only look, and sees what any neighbour sees."""
        return self.holder.scope == "look"

    @property
    def is_hosted(self) -> bool:
        """Whether the person has no machine, and this node runs on a neighbour's for them."""
        return self.host_origin is not None

    @property
    def host_origin(self) -> str | None:
        """Where a guest's browser has called, "https://elm-street.example"; None without a host."""
        return host_origin_in(self.request.headers)

    def part(self, name: str) -> str:
        found: str = self.request.path_params[name]
        return found

    async def page(
        self, template: str, status: int = 200, /, *, here: str = "", **values: Any
    ) -> Response:
        """Return a page, without what this browser may not do.

        Args:
            template: the name of `templates/<template>.html`.
            status: of HTTP; another one if a form was refused.
            here: where its regions are fetched again, if that is not where it was asked for: a page
                that says what is wrong with a form answers at the address of that form.
            values: for the template.
        """
        me = self.node.health.identity()
        parts = self._templates.get_template(f"{template}.html").generate(
            me=me,
            unread=self.node.threads.unread(),
            state=await self.states.gravest(),
            visit=self,
            here=here or self.here,
            **values,
        )
        text = "".join(await in_pieces(parts))
        if self.refused is not None:
            status = status_of(self.refused)
            refusal = self.piece("refusal", error=shown_error(self.refused))
            text = typed_again(text, self.sent_to, self.form, refusal)
        return HTMLResponse(text if self.is_owner else without_forbidden(text, self.may), status)

    async def ask(self, ability: Callable[..., Any], *ids: str, **said: Any) -> Json:
        """Return what a part of the node answers to what a form says.

        Args:
            ability: of that part; it has a route.
            ids: of what it is about.
            said: all else, checked as the body of a request is.

        Raises:
            LocalError: what it refuses; or, with the code DONE, that another device of the person
                does it once it is awake.
        """
        found = ability(**checked(ability, *ids, **said))
        answer: Json = await found if isawaitable(found) else found
        return answer

    async def do(self, ability: Callable[..., Any], *ids: str, **said: Any) -> Json:
        """Have something done as `ask`, but once, however often the button is tapped."""

        async def done() -> Json | LocalError:
            try:
                return await self.ask(ability, *ids, **said)
            except LocalError as error:
                return error

        if not self.key:
            return await self.ask(ability, *ids, **said)
        told = f"{ability.__qualname__} {ids} {self.key}".encode("utf-8", "replace")
        found = await self._whole_node.answers.once(sha256(told).hexdigest(), done)
        if isinstance(found, LocalError):
            raise found
        return found

    async def put_up(self, lot: Json) -> str:
        """List a lot that a form describes, once; return its id."""
        (result,) = (await self.do(self.node.lots.add, lots=[lot]))["results"]
        if error := result.get("error"):
            raise UsageError(error["message"], error["hint"])
        return str(result["id"])

    def own_place(self) -> str:
        """Return where neighbours are told to come; "" if that is not set."""
        rows = self.node.own_home.settings()["settings"]
        found: str = next((row["value"] for row in rows if row["key"] == "place"), "")
        return found

    async def tell_place(self) -> None:
        """Keep where neighbours come to, as a form with a yes says it, if that is not set yet."""
        typed = self.form.get("place", "").strip()
        if typed and not self.own_place():
            await self.ask(self.node.own_home.change, key="place", value=typed)

    def piece(self, template: str, **values: Any) -> Markup:
        return Markup(self._templates.get_template(f"{template}.html").render(**values))  # noqa: S704

    async def render_slot(self, place: Slot, **told: Any) -> Markup:
        """Return the HTML that features add at this place of the page, concatenated."""
        return Markup("").join(await self.collect_slot(place, **told))

    async def collect_slot(self, place: Slot, **told: Any) -> list[Any]:
        """Call each feature's function for this slot with the keywords, and return the results."""
        fillers = [ui.slots[place] for ui in web_uis() if ui.slots and place in ui.slots]
        return [await fill(self, **told) for fill in fillers]

    # Deprecated aliases.
    beside = render_slot
    told = collect_slot

    def go(self, path: str) -> Response:
        """Return the way to another page, after something was done."""
        return RedirectResponse(quote(path, safe="/?&=#%"), 303)


Screen = Callable[[RequestContext], Awaitable[Response]]
Slots = dict[Slot, Callable[..., Awaitable[Any]]]
"""A feature's content for other pages: the function that fills each slot."""
Path = tuple[str, str, Screen]
"""A method, a path, and the screen there."""


def with_photos(screen: Screen) -> Screen:
    """Mark the screen of a form that may bring photos: those of any other are not even read."""
    vars(screen)["has_photos"] = True
    return screen


def forwarded(scheme: str, host: str) -> str:
    """Return how a host says for whom it passes a request on (RFC 7239)."""
    return _FORWARDED.format(scheme=scheme, host=host)


def host_origin_in(headers: Mapping[str, str]) -> str | None:
    """Return where a browser has called whose request a host passes on; None for any other."""
    found = _BY_HOST.fullmatch(headers.get("forwarded", ""))
    return None if found is None else f"{found[1]}://{found[2]}"


def status_of(error: LocalError) -> int:
    """Return the HTTP status of a page that says what was refused."""
    return _STATUS.get(error.exit_code, 503)


def without_ids(error: LocalError, ids: Collection[str]) -> LocalError:
    """Return an error for people, who have typed none of the ids in a page's address.

    A refusal that names one says that there is no such thing any more.
    """
    begins = [found[1] for one in ids if (found := _ID.fullmatch(one))]
    if not any(begin in error.message for begin in begins):
        return error
    hint = _("Something has happened since you opened the page.")
    return LocalError(_("This is not here any more."), hint, error.exit_code)


def shown_error(error: LocalError) -> Json:
    """Return what a template shows of an error, and a link in it that is to be sent back.

    A hint that names a command helps nobody here.
    """
    is_for_terminal = _COMMAND.search(error.hint) is not None
    link = Invite.link_in(error.hint)
    back = link if Invite.is_link(link) else ""
    # What a part of the node has kept since it started is in English.
    hint = "" if is_for_terminal else _(error.hint).replace(back, "").strip()
    return {"message": _(error.message), "hint": hint, "back": back}


# The bar at the top of each page: the gravest thing that keeps this node from its neighbours.

STATE_KEPT_S: Final = 5
"""For how long pages say how the node was: on a large ledger the answer takes a while."""

_LOOPBACK: Final = ("/ip4/127.", "/ip6/::1/")


class State(NamedTuple):
    """What is wrong, and what that means for the person.

    Attributes:
        icon: its sign.
        what: the state, a short sentence.
        means: what follows from it, or "".
        mend: what the link to "This node" is called, or "".
    """

    icon: str
    what: str
    means: str
    mend: str


class States:
    """Knows how the node is, without asking it for every page."""

    def __init__(self, node: Service) -> None:
        self._node = node
        self._status: dict[str, Any] = {}
        self._asked_s = float("-inf")

    def forget(self) -> None:
        """Ask anew next time: something has changed."""
        self._asked_s = float("-inf")

    async def gravest(self) -> State | None:
        """Return what to show, or None if all is well."""
        if time.monotonic() > self._asked_s + STATE_KEPT_S:
            self._status = self._node.health.status()
            self._asked_s = time.monotonic()
        return state_in(self._status)


def state_in(status: dict[str, Any]) -> State | None:
    """Return the gravest state in what `/v1/status` says."""
    if status["read_only"]:
        return State("lock", _("Only to look at."), status["read_only"], _("See why"))
    if not status["clock"]["ok"]:
        return State(
            "clock-alert",
            _("This computer’s clock seems wrong."),
            _("Neighbours can’t say yes until it is right."),
            _("Set it"),
        )
    if status["peers"]:
        return None
    if all(address.startswith(_LOOPBACK) for address in status["addresses"]):
        return State(
            "wifi-off",
            _("Not connected."),
            _("What you write waits here and goes out by itself."),
            "",
        )
    if status["chains"] > 1:
        return State("moon", _("No neighbour can be reached."), "", _("See why"))
    return None  # nobody has been here yet

"""Builds the routes of the local API from methods decorated with `feature.route`.

A method's parameters are read from the request's path, query string or JSON body, and are validated
against their type annotations. Every query parameter is optional. The routes are documented in
docs/reference/api/.
"""

from __future__ import annotations

from collections.abc import AsyncIterable, Awaitable, Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from importlib import import_module
from inspect import Parameter, getmembers, isclass, isfunction, signature
from typing import Any, Final, Generic, TypeVar, get_args

import msgspec
import trio
from starlette.requests import Request
from starlette.responses import Response

from passby.node.api.limits import API_LIST_MAX
from passby.node.feature import beside_body, features, question_of, route_of
from passby.node.parsing.json_value import Json
from passby.node.participant import Participant
from passby.node.storage.chains import CALL
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import gettext as _

API_BODY_MAX: Final = 4 * 1024 * 1024
"""Maximum size in bytes of a request body. Fits 500 listings with all their text."""
ANSWERS_KEPT_MAX: Final = 64
"""Maximum number of responses cached for retries with the same idempotency key.

A small cache is enough because commands retry immediately, and one batch of an import has a
response of 80 kB.
"""
CALL_KEY_MAX: Final = 64
"""Maximum length of an idempotency key in characters, which fits 256 bits in hex."""

# A client sends a unique `Idempotency-Key` with each mutating request, so that it can retry if the
# response is lost. A retry with the same key gets the same response and has no further effect.
# Responses are cached only in memory, but the key of a request that wrote entries is stored with
# those entries (`storage.chains.CALL`) and survives a restart.

T = TypeVar("T")
KEY_HEADER: Final = "idempotency-key"


class _KeptAnswer:
    """A cached response, or a placeholder while its request is still being handled."""

    def __init__(self) -> None:
        self.made = trio.Event()
        self.answer: Any = None


class IdempotencyCache:
    """Handles each idempotency key once, and replays the cached response for retries.

    Args:
        has_called: returns whether a request with the given key has written ledger entries.
    """

    def __init__(self, has_called: Callable[[str], bool]) -> None:
        self._has_called = has_called
        self._given: dict[str, _KeptAnswer] = {}

    async def once(self, key: str, respond: Callable[[], Awaitable[T]]) -> T:
        """Return the response for `key`, calling `respond` only if the key is new.

        If a request with the same key is in progress, waits for its response.

        Raises:
            UsageError: the key is too long.
            LocalError: with `Exit.DONE`, the request wrote entries earlier but its response is no
                longer cached.
        """
        if len(key) > CALL_KEY_MAX:
            raise UsageError(
                _("A key may have {call_key_max} characters.", call_key_max=CALL_KEY_MAX)
            )
        while (given := self._given.get(key)) is not None:
            await given.made.wait()
            if given.answer is not None:
                found: T = given.answer
                return found
        if self._has_called(key):
            raise LocalError(
                "This was done already, and only the answer was lost.",
                "Nothing was done twice. `passby status` and `passby book --own` show how it is.",
                Exit.DONE,
            )
        given = self._given[key] = _KeptAnswer()
        token = CALL.set(key)
        try:
            given.answer = answer = await respond()
        finally:
            CALL.reset(token)
            if given.answer is None:
                del self._given[key]  # interrupted, so a waiting retry runs the request again
            given.made.set()
            self._forget_oldest()
        return answer

    def _forget_oldest(self) -> None:
        made = [key for key, given in self._given.items() if given.made.is_set()]
        for key in made[: max(len(self._given) - ANSWERS_KEPT_MAX, 0)]:
            del self._given[key]


HttpAnswer = Json | Response | Awaitable[Json | Response]
Handler = Callable[[Request], HttpAnswer]
Route = tuple[str, str, Handler]
"""An HTTP method, a path and the handler for them."""


class ApiComponent:
    """Base class for a group of core API routes, the counterpart of a `NodeFeature`.

    Methods report failure by raising a `LocalError` that gives the reason and a hint on what to do
    next.
    """

    def __init__(self, participant: Participant) -> None:
        self._node = participant


@dataclass(frozen=True, slots=True)
class BodyHandler(Generic[T]):
    """A route handler that decodes the JSON body as the type `kind` and passes it to `answer`."""

    kind: type[T]
    answer: Callable[[T, Request], HttpAnswer]

    async def __call__(self, request: Request) -> Json | Response:
        found = self.answer(await _body(request, self.kind), request)
        return await found if isinstance(found, Awaitable) else found


def language_in(headers: Mapping[str, str], usual: str = "") -> str:
    """Return the first language in `Accept-Language`, or `usual` (RFC 9110, section 12.5.4)."""
    return headers.get("accept-language", usual).split(",")[0].split(";")[0].strip()


async def whole_body(parts: AsyncIterable[bytes], most: int) -> bytes:
    """Read a streamed request body. Raises `UsageError` if it is longer than `most` bytes."""
    data = bytearray()
    async for part in parts:
        # Drain an oversized body, or the client would get a broken pipe instead of the error.
        if len(data) <= most:
            data += part
    if len(data) > most:
        raise UsageError(
            _("A request may have {api_body_max} bytes.", api_body_max=most),
            "Send fewer at a time.",
        )
    return bytes(data)


async def _body(request: Request, kind: type[T]) -> T:
    data = await whole_body(request.stream(), API_BODY_MAX)
    with _readable():
        return msgspec.json.decode(data or b"{}", type=kind)


@contextmanager
def _readable() -> Iterator[None]:
    try:
        yield
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise UsageError(_("The request cannot be read: {error}.", error=error)) from None


def _record_in(fields: dict[str, Any]) -> str:
    """Return the name of the only parameter if it is a `Struct` for the whole body, else ""."""
    (name, kind), *more = fields.items() or (("", None),)
    return name if not more and isclass(kind) and issubclass(kind, msgspec.Struct) else ""


def checked(ability: Callable[..., Any], *ids: str, **said: Any) -> dict[str, Any]:
    """Validate the arguments of a direct call to a route method, as if they came over HTTP.

    Args:
        ability: a method decorated with `route`.
        ids: the values of the path parameters, in order.
        said: the fields of the request body.

    Returns:
        The keyword arguments for the method, converted to their annotated types.
    """
    kinds = question_of(ability)
    in_path = dict(zip(kinds, ids, strict=False))
    record = _record_in({name: kind for name, kind in kinds.items() if name not in in_path})
    with _readable():
        if record:
            return in_path | {record: msgspec.convert(said, kinds[record])}
        return in_path | {name: msgspec.convert(one, kinds[name]) for name, one in said.items()}


def _whole(name: str, text: str) -> int:
    if not text.isascii() or not text.isdigit() or len(text) > 16:
        raise UsageError(
            _("The {name} is a whole number, not “{text}”.", name=name, text=text[:20])
        )
    return int(text)


def routes(find: Callable[[type[Any]], Any]) -> list[Route]:
    """Return all core and feature routes, sorted so that /things/account precedes /things/{id}.

    Args:
        find: returns the instance of a component or feature class. It is called only when a request
            arrives.
    """
    # The components import this module, so their list cannot be imported at the top.
    core = import_module("passby.node.api.service").CORE_COMPONENTS
    found = [
        (*route_of(ability), _handler(find, kind, name, ability))
        for kind in (*core, *features())
        for name, ability in getmembers(kind, isfunction)
        if hasattr(ability, "route")
    ]
    return sorted(found, key=lambda route: route[1])


def _queried(request: Request, name: str, kind: Any, usual: Any) -> Any:
    """Return the query parameter `name` converted to `kind`, or `usual` if it is absent.

    Unless `usual` is None, it also replaces an empty value or the integer 0. `limit` is capped at
    `API_LIST_MAX`. A parameter of type `AsyncIterable[bytes]` gets the streamed request body
    instead.
    """
    if kind == AsyncIterable[bytes]:
        return request.stream()
    name = name.rstrip("_")  # `for_` stands for the Python keyword `for`
    text = request.query_params.get(name)
    if not text and (text is None or usual is not None):
        return usual
    kinds = {kind, *get_args(kind)}
    if not {int, bool} & kinds:
        return text
    if bool in kinds:
        return text == "1"
    found = _whole(name, text) if text else None
    if not found and usual is not None:
        return usual
    return min(found, API_LIST_MAX) if found and name == "limit" else found


def _handler(
    find: Callable[[type[Any]], Any], part: type[Any], name: str, ability: Callable[..., Any]
) -> Handler:
    """Build a handler that calls a route method with arguments from the path, query and body."""
    method, path = route_of(ability)
    asked = question_of(ability)
    usual = {each: one.default for each, one in signature(ability).parameters.items()}
    said = {each: kind for each, kind in asked.items() if f"{{{each}}}" not in path}

    def ask(found: dict[str, Any], request: Request) -> HttpAnswer:
        in_path = {each: request.path_params[each] for each in asked.keys() - said.keys()}
        answer: HttpAnswer = getattr(find(part), name)(**in_path, **found)
        return answer

    def in_query(names: Iterable[str], request: Request) -> dict[str, Any]:
        return {each: _queried(request, each, said[each], usual[each]) for each in names}

    if method == "GET" or AsyncIterable[bytes] in said.values():
        wanted = [each for each, kind in said.items() if kind != AsyncIterable[bytes]]
        assert Parameter.empty not in [usual[each] for each in wanted], f"{path}: all has a default"
        return lambda request: ask(in_query(said, request), request)
    counts = beside_body(ability)
    fields = {each: kind for each, kind in said.items() if each not in counts}
    if record := _record_in(fields):
        return BodyHandler(
            fields[record],
            lambda given, request: ask({record: given} | in_query(counts, request), request),
        )
    body = msgspec.defstruct(
        ability.__qualname__,
        [
            (each, kind) if usual[each] is Parameter.empty else (each, kind, usual[each])
            for each, kind in fields.items()
        ],
        forbid_unknown_fields=bool(fields),  # a route without body parameters ignores all fields
    )

    def answer(given: Any, request: Request) -> HttpAnswer:
        found = {each: getattr(given, each) for each in fields}
        return ask(found | in_query(counts, request), request)

    return BodyHandler(body, answer)

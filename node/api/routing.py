"""The routes of the local API: each follows from a method with a `route`, as `feature.py` says.

What a request asks for stands in its path, in its query, of which all may be left out, or in a JSON
body. docs/API.md describes it.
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
"""One request to the local API: five hundred lots with all their text."""
ANSWERS_KEPT_MAX: Final = 64
"""Answers that are given again to whoever lost them: a command asks again at once, and a part of an
import has an answer of 80 kB."""
CALL_KEY_MAX: Final = 64
"""Characters of the key by which a request is known again: 256 bits in hexadecimal."""

# Answers that were given, so that a request whose answer got lost can be sent again.
# A program names each changing request with a key of its own (`Idempotency-Key`). The same key
# again gets the same answer, and nothing is done twice. Answers are held in memory. That a
# request has written entries is noted with these entries (`storage.chains.CALL`), and outlives
# the node.

T = TypeVar("T")
KEY_HEADER: Final = "idempotency-key"


class _KeptAnswer:
    """An answer, or that it is being made."""

    def __init__(self) -> None:
        self.made = trio.Event()
        self.answer: Any = None


class IdempotencyCache:
    """Answers each key once, and then with the same.

    Args:
        has_called: tells whether a request with this key has written entries.
    """

    def __init__(self, has_called: Callable[[str], bool]) -> None:
        self._has_called = has_called
        self._given: dict[str, _KeptAnswer] = {}

    async def once(self, key: str, respond: Callable[[], Awaitable[T]]) -> T:
        """Return the answer that `key` has got, or is about to get; else what `respond` returns."""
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
                del self._given[key]  # broken off: whoever waits does it anew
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
"""A method, a path, and what answers there."""


class ApiComponent:
    """A part of the core of which something can be asked, as of a feature.

    What cannot be done, each refuses by a `LocalError`, whose text says why and what to do next.
    """

    def __init__(self, participant: Participant) -> None:
        self._node = participant


@dataclass(frozen=True, slots=True)
class BodyHandler(Generic[T]):
    """Reads a request's JSON body as `kind`, and has `answer` answer it."""

    kind: type[T]
    answer: Callable[[T, Request], HttpAnswer]

    async def __call__(self, request: Request) -> Json | Response:
        found = self.answer(await _body(request, self.kind), request)
        return await found if isinstance(found, Awaitable) else found


def language_in(headers: Mapping[str, str], usual: str = "") -> str:
    """Return the first language that a request asks for (RFC 9110, section 12.5.4)."""
    return headers.get("accept-language", usual).split(",")[0].split(";")[0].strip()


async def whole_body(parts: AsyncIterable[bytes], most: int) -> bytes:
    """Return a body that comes in parts."""
    data = bytearray()
    async for part in parts:
        # Read to the end, or the sender would find a broken pipe instead of the reason.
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
    """Return which parameter is the whole of what is said, as a record; "" for none."""
    (name, kind), *more = fields.items() or (("", None),)
    return name if not more and isclass(kind) and issubclass(kind, msgspec.Struct) else ""


def checked(ability: Callable[..., Any], *ids: str, **said: Any) -> dict[str, Any]:
    """Return what is asked of an ability within the node, held to the same kinds and bounds.

    Args:
        ability: a method with a route.
        ids: what stands in its path.
        said: what stands in the body of a request.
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
    """Return every route, /things/account before /things/{id}.

    Args:
        find: returns the part or the feature of a class, once a question for it is there.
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
    """Return what the query says of `name`; for an ability that takes it, the body as it comes.

    Nothing means what is usual where that is something, and so does 0 where that is a number.
    """
    if kind == AsyncIterable[bytes]:
        return request.stream()
    name = name.rstrip("_")  # which parts it from a word of Python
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
    """Return what reads a question for an ability, from the path and the body or the query."""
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
        forbid_unknown_fields=bool(fields),  # where nothing is asked, nothing is wrong
    )

    def answer(given: Any, request: Request) -> HttpAnswer:
        found = {each: getattr(given, each) for each in fields}
        return ask(found | in_query(counts, request), request)

    return BodyHandler(body, answer)

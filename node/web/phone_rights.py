"""What a phone may see and do whose pass is not for everything: one table, `phone_rights.txt`.

All goes by it: whether a page opens and a form is taken, of what an open page hears, and what the
node answers while a page is made. So a page needs no branch for phones, and what is new is for the
owner alone until the table names it.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable
from functools import cache, wraps
from inspect import isawaitable
from typing import Any, Final, cast

from passby.node.api.service import Service
from passby.node.formats.word_tables import meanings_of, tables
from passby.node.home.passes import Scope
from passby.protocol.errors import RefusedError
from passby.protocol.language import say

_TABLES: Final = {name: meanings_of(table) for name, table in tables(__file__).items()}
_OWNERS: Final = _TABLES["owners"].keys()


@cache
def rights(scope: Scope, table: str) -> frozenset[str]:
    """Return what a table says that a pass of this scope has."""
    named = _TABLES[table].items()
    return frozenset(word for word, who in named if scope in {"whole", *who.split()})


@cache
def _paths(scope: Scope, table: str) -> re.Pattern[str]:
    named = "|".join(re.escape(path) for path in rights(scope, table))
    return re.compile(re.sub(r"\\{\w+\\}", "[^/]+", named))


def may(scope: Scope, method: str, path: str) -> bool:
    """Tell whether a pass of this scope opens a page, or sends its form."""
    if scope == "whole":
        return True
    return _paths(scope, "sends" if method == "POST" else "opens").fullmatch(path) is not None


def node_for(scope: Scope, node: Service) -> Service:
    """Return the node as the pages of a browser with this pass may ask it."""
    return node if scope == "whole" else cast("Service", _NodeForPhone(node, scope))


class _NodeForPhone:
    """Hands on the questions that the table names."""

    def __init__(self, node: Service, scope: Scope) -> None:
        self._node = node
        self._scope = scope

    def __getattr__(self, name: str) -> _PartForPhone:
        return _PartForPhone(getattr(self._node, name), name, rights(self._scope, "asks"))

    def feature(self, kind: type[Any]) -> _PartForPhone:
        return _PartForPhone(self._node.feature(kind), kind.__name__, rights(self._scope, "asks"))


class _PartForPhone:
    """A part of the node, or a feature."""

    def __init__(self, part: object, name: str, allowed: frozenset[str]) -> None:
        self._part = part
        self._name = name
        self._allowed = allowed

    def __getattr__(self, name: str) -> Callable[..., Any]:
        ability = getattr(self._part, name)
        if f"{self._name}.{name}" in self._allowed:
            return _with(ability, _without_owners)
        if getattr(ability, "route", "GET").startswith("GET"):
            return _with(ability, _nothing_of)
        raise RefusedError(say("This phone may not do that"))


def _with(ability: Callable[..., Any], change: Callable[[Any], Any]) -> Callable[..., Any]:
    """Return an ability whose answer is changed."""

    async def later(answer: Awaitable[Any]) -> Any:
        return change(await answer)

    @wraps(ability)
    def ask(*asked: Any, **said: Any) -> Any:
        answer = ability(*asked, **said)
        return later(answer) if isawaitable(answer) else change(answer)

    return ask


def _without_owners(answer: Any) -> Any:
    """Return an answer without the fields that are the owner's, however deep they lie."""
    if isinstance(answer, list):
        return [_without_owners(one) for one in answer]
    if isinstance(answer, dict):
        return {
            key: None if key in _OWNERS else _without_owners(one) for key, one in answer.items()
        }
    return answer


def _nothing_of(answer: Any) -> Any:
    """Return an answer of the same form in which nothing stands."""
    if isinstance(answer, dict):
        return {key: type(one)() for key, one in answer.items()}
    return type(answer)()

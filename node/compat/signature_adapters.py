"""Calls of before, made into those of today. passby's own commands never load this.

A line of `[calls]` or `[answers]` in `data/former_names.txt` names what is called, and then its
parameters of before:

    lot             as it was; left out where nothing takes it any more
    lot>id          called `id` today
    stock:Garage    a call with a `Garage` there is one of before, though it fits today's, too
    body:Struct     a record, whose fields are parameters today
    steps=open      `steps` is new: `open` of `made.py` returns it from those of before
    then=more       `more` there returns the answer, from those of before and today's answer
    instead=other   `other` there does it, and not today's
    +plain          it answered at once, and is awaited today; +awaited the other way round
    +method         it is gone, and `made.py` has it; +value likewise, for an attribute
"""

from __future__ import annotations

import sys
import warnings
from collections.abc import Callable, Coroutine
from functools import wraps
from importlib import import_module
from inspect import signature
from types import MethodType, ModuleType, SimpleNamespace
from typing import Any

from passby.node.import_aliases import ANSWERS, CALLS


def _made(name: str) -> Any:
    return getattr(import_module("passby.node.compat.call_adapters"), name)


class _FormerCall:
    """A line of the table."""

    def __init__(self, name: str, line: str, now: Callable[..., Any]) -> None:
        words = line.split()
        self.name, self.now = name, now
        self.marks = {word for word in words if word[0] == "+"}
        self.new = dict(word.split("=") for word in words if "=" in word)
        before = [word.partition(":") for word in words if word[0] != "+" and "=" not in word]
        self.renamed = {said.split(">")[0]: said.split(">")[-1] for said, _, _ in before}
        self.kinds = {said.split(">")[0]: kind.split("|") for said, _, kind in before if kind}

    def is_meant(self, given: tuple[Any, ...], named: dict[str, Any]) -> bool:
        """Tell whether these arguments are of before."""
        if len(given) > len(self.renamed) or named.keys() - self.renamed.keys():
            return False
        said = dict(zip(self.renamed, given, strict=False)) | named
        try:
            signature(self.now).bind(*given, **named)
        except TypeError:
            return True
        return any(
            one.__name__ in self.kinds[name]
            for name in self.kinds.keys() & said.keys()
            for one in type(said[name]).__mro__
        )

    def __call__(self, /, *given: Any, **named: Any) -> Any:
        warnings.warn(f"{self.name} is called otherwise today", DeprecationWarning, stacklevel=3)
        said = dict(zip(self.renamed, given, strict=False)) | named
        asked = {self.renamed[name]: one for name, one in said.items()}
        if "body" in self.kinds:
            asked |= {name: getattr(said["body"], name) for name in said["body"].__struct_fields__}
        before, taken = SimpleNamespace(**said), signature(self.now).parameters
        if "instead" in self.new:
            return _made(self.new["instead"])(before)
        asked |= {name: _made(make)(before) for name, make in self.new.items() if name in taken}
        found = self.now(**{name: one for name, one in asked.items() if name in taken})
        if "then" in self.new:
            found = _made(self.new["then"])(before, found)
        if "+plain" in self.marks:
            found = at_once(found)
        return _also_awaited(found) if self.marks else found


def at_once(answer: Coroutine[Any, Any, Any]) -> Any:
    """Return the answer of an ability that waits for nothing."""
    try:
        answer.send(None)
    except StopIteration as done:
        return done.value
    answer.close()
    raise TypeError(f"{answer} must be awaited")


def _also_awaited(found: Any) -> Any:
    """Return a text or a dict that may be awaited, too: so it serves calls of then and of today."""

    async def itself() -> Any:
        return found

    kind: Any = type(found)
    return type(kind.__name__, (kind,), {"__await__": lambda _: itself().__await__()})(found)


def _either(former: _FormerCall) -> Callable[..., Any]:
    """Return a function that takes the calls of today, and those of before."""

    @wraps(former.now)
    def either(*given: Any, **named: Any) -> Any:
        # Nothing in its arguments tells whether a call is awaited.
        caller = sys._getframe(1).f_globals.get("__name__", "")  # noqa: SLF001 - as warnings does
        is_foreign = not caller.startswith("passby.") and named.keys() <= former.renamed.keys()
        if (former.marks and is_foreign) or former.is_meant(given, named):
            return former(*given, **named)
        return former.now(*given, **named)

    found: Any = either
    found.__kwdefaults__ = former.now.__kwdefaults__  # which `route` reads
    return either


class _GoneMember:
    """An attribute or a method that is gone."""

    def __init__(self, name: str, *, is_method: bool) -> None:
        self._name, self._is_method = name, is_method

    def __get__(self, owner: object, _kind: type | None = None) -> Any:
        if owner is None:
            return self
        warnings.warn(f"nothing has {self._name} today", DeprecationWarning, stacklevel=2)
        found = _made(self._name)
        return MethodType(found, owner) if self._is_method else found(owner)


def take_former_calls(module: ModuleType) -> None:
    """Have what a module holds take the calls of before, too."""
    for place, line in CALLS.items():
        path, _, name = place.partition(":")
        if module.__name__ != f"passby.{path}":
            continue
        kind, _, member = name.rpartition(".")
        owner = getattr(module, kind) if kind else module
        if line in ("+method", "+value"):
            setattr(owner, member, _GoneMember(member, is_method=line == "+method"))
        else:
            now = getattr(owner, member)
            setattr(
                owner, member, _either(_FormerCall(name, f"self {line}" if kind else line, now))
            )


class FormerPart:
    """A feature, asked as the part of the API was that it has replaced.

    It is that of the running node which one of the arguments is, or belongs to.
    """

    def __init__(self, *given: Any, **named: Any) -> None:
        nodes = (getattr(one, "_node", one) for one in (*given, *named.values()))
        services = (getattr(node, "participant", node) for node in nodes)
        self._service = next(
            filter(None, (getattr(one, "service", None) for one in services)), None
        )
        if self._service is None:
            raise TypeError(f"a {type(self).__name__} is a part of a running node's Service")

    def __getattr__(self, name: str) -> Any:
        kind = type(self).__name__
        line = ANSWERS.get(f"{kind}.{name}", "")
        if line.startswith(">"):
            there, _, line = line[1:].partition(" ")
            feature, _, method = there.rpartition(".")
        else:
            feature, method = ANSWERS[kind], name
        found = getattr(_made("feature")(self._service, feature), method)
        return _FormerCall(f"{kind}.{name}", line, found) if line else found


def __getattr__(name: str) -> type[FormerPart]:
    """Return the class of a former part of the API."""
    if name not in ANSWERS:
        raise AttributeError(name)
    found = globals()[name] = type(name, (FormerPart,), {"__module__": __name__})
    return found

"""Translate calls that use deprecated signatures into calls to the current functions.

passby's own commands never import this module. Each line of the `[calls]` and `[answers]` tables in
`node/data/former_names.txt` names a callable, followed by its old parameters and any markers:

    lot             an unchanged parameter, dropped if the function no longer takes it
    lot>id          a parameter that is now called `id`
    stock:Garage    a `Garage` here marks an old call, even if it fits the new signature too
    body:Struct     a struct whose fields are now separate parameters
    steps=open      a new parameter `steps`, computed from the old ones by the adapter `open`
    then=more       the adapter `more` computes the result from the old arguments and new result
    instead=other   the adapter `other` runs instead of the current function
    +plain          it was synchronous and is now async (`+awaited` means the reverse)
    +method         a removed method, implemented by an adapter (`+value` for an attribute)

The adapters are the functions in `call_adapters.py`.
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
    """A deprecated signature, parsed from one table line, that forwards to the current function."""

    def __init__(self, name: str, line: str, now: Callable[..., Any]) -> None:
        words = line.split()
        self.name, self.now = name, now
        self.marks = {word for word in words if word[0] == "+"}
        self.new = dict(word.split("=") for word in words if "=" in word)
        before = [word.partition(":") for word in words if word[0] != "+" and "=" not in word]
        self.renamed = {said.split(">")[0]: said.split(">")[-1] for said, _, _ in before}
        self.kinds = {said.split(">")[0]: kind.split("|") for said, _, kind in before if kind}

    def is_meant(self, given: tuple[Any, ...], named: dict[str, Any]) -> bool:
        """Return whether a call with these arguments uses the deprecated signature."""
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
    """Run a coroutine that never suspends, and return its result.

    Raises:
        TypeError: the coroutine suspended, so it must be awaited instead.
    """
    try:
        answer.send(None)
    except StopIteration as done:
        return done.value
    answer.close()
    raise TypeError(f"{answer} must be awaited")


def _also_awaited(found: Any) -> Any:
    """Return an awaitable copy of a str or dict, so that it suits both sync and async callers."""

    async def itself() -> Any:
        return found

    kind: Any = type(found)
    return type(kind.__name__, (kind,), {"__await__": lambda _: itself().__await__()})(found)


def _either(former: _FormerCall) -> Callable[..., Any]:
    """Return a wrapper that accepts both the current and the deprecated signature."""

    @wraps(former.now)
    def either(*given: Any, **named: Any) -> Any:
        # The arguments do not reveal whether a call will be awaited, so check the calling module.
        caller = sys._getframe(1).f_globals.get("__name__", "")  # noqa: SLF001 - as `warnings` does
        is_foreign = not caller.startswith("passby.") and named.keys() <= former.renamed.keys()
        if (former.marks and is_foreign) or former.is_meant(given, named):
            return former(*given, **named)
        return former.now(*given, **named)

    found: Any = either
    found.__kwdefaults__ = former.now.__kwdefaults__  # read by `route`
    return either


class _GoneMember:
    """A descriptor that provides a removed attribute or method, with a deprecation warning."""

    def __init__(self, name: str, *, is_method: bool) -> None:
        self._name, self._is_method = name, is_method

    def __get__(self, owner: object, _kind: type | None = None) -> Any:
        if owner is None:
            return self
        warnings.warn(f"nothing has {self._name} today", DeprecationWarning, stacklevel=2)
        found = _made(self._name)
        return MethodType(found, owner) if self._is_method else found(owner)


def take_former_calls(module: ModuleType) -> None:
    """Patch the functions and classes of `module` to accept their deprecated signatures too."""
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
    """A proxy that presents a feature under the interface of the API class that it replaced.

    The feature is taken from the running node that one of the constructor's arguments is or belongs
    to.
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
    """Create the proxy class for the removed API class `name` on first access."""
    if name not in ANSWERS:
        raise AttributeError(name)
    found = globals()[name] = type(name, (FormerPart,), {"__module__": __name__})
    return found

"""Translate calls that use deprecated signatures into calls to the current functions.

passby's own commands never import this module. Each line of the `[changed_signatures]` and
`[replaced_api_classes]` tables in `node/data/former_names.txt` names a callable, followed by its
old parameters and any markers:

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

from passby.node.import_aliases import _CHANGED_SIGNATURES, _REPLACED_API_CLASSES


def _made(name: str) -> Any:
    return getattr(import_module("passby.node.compat.call_adapters"), name)


class _FormerCall:
    """A deprecated signature, parsed from one table line, that forwards to the current function."""

    def __init__(self, name: str, line: str, now: Callable[..., Any]) -> None:
        words = line.split()
        self.name, self.now = name, now
        self.marks = {word for word in words if word[0] == "+"}
        self.new = dict(word.split("=") for word in words if "=" in word)
        old_params = [word.partition(":") for word in words if word[0] != "+" and "=" not in word]
        self.renamed = {spec.split(">")[0]: spec.split(">")[-1] for spec, _, _ in old_params}
        self.kinds = {
            spec.split(">")[0]: type_names.split("|")
            for spec, _, type_names in old_params
            if type_names
        }

    def is_meant(self, given: tuple[Any, ...], named: dict[str, Any]) -> bool:
        """Return whether a call with these arguments uses the deprecated signature."""
        if len(given) > len(self.renamed) or named.keys() - self.renamed.keys():
            return False
        arguments = dict(zip(self.renamed, given, strict=False)) | named
        try:
            signature(self.now).bind(*given, **named)
        except TypeError:
            return True
        return any(
            cls.__name__ in self.kinds[name]
            for name in self.kinds.keys() & arguments.keys()
            for cls in type(arguments[name]).__mro__
        )

    def __call__(self, /, *given: Any, **named: Any) -> Any:
        warnings.warn(f"{self.name} is called otherwise today", DeprecationWarning, stacklevel=3)
        old_arguments = dict(zip(self.renamed, given, strict=False)) | named
        new_arguments = {self.renamed[name]: value for name, value in old_arguments.items()}
        if "body" in self.kinds:
            new_arguments |= {
                name: getattr(old_arguments["body"], name)
                for name in old_arguments["body"].__struct_fields__
            }
        old_call, accepted = SimpleNamespace(**old_arguments), signature(self.now).parameters
        if "instead" in self.new:
            return _made(self.new["instead"])(old_call)
        new_arguments |= {
            name: _made(adapter)(old_call) for name, adapter in self.new.items() if name in accepted
        }
        result = self.now(
            **{name: value for name, value in new_arguments.items() if name in accepted}
        )
        if "then" in self.new:
            result = _made(self.new["then"])(old_call, result)
        if "+plain" in self.marks:
            result = at_once(result)
        return _also_awaited(result) if self.marks else result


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

    result_type: Any = type(found)
    return type(
        result_type.__name__, (result_type,), {"__await__": lambda _: itself().__await__()}
    )(found)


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

    wrapper: Any = either
    wrapper.__kwdefaults__ = former.now.__kwdefaults__  # read by `route`
    return either


class _GoneMember:
    """A descriptor that provides a removed attribute or method, with a deprecation warning."""

    def __init__(self, name: str, *, is_method: bool) -> None:
        self._name, self._is_method = name, is_method

    def __get__(self, owner: object, _kind: type | None = None) -> Any:
        if owner is None:
            return self
        warnings.warn(f"nothing has {self._name} today", DeprecationWarning, stacklevel=2)
        adapter = _made(self._name)
        return MethodType(adapter, owner) if self._is_method else adapter(owner)


def take_former_calls(module: ModuleType) -> None:
    """Patch the functions and classes of `module` to accept their deprecated signatures too."""
    for target, line in _CHANGED_SIGNATURES.items():
        path, _, name = target.partition(":")
        if module.__name__ != f"passby.{path}":
            continue
        class_name, _, member = name.rpartition(".")
        owner = getattr(module, class_name) if class_name else module
        if line in ("+method", "+value"):
            setattr(owner, member, _GoneMember(member, is_method=line == "+method"))
        else:
            current = getattr(owner, member)
            setattr(
                owner,
                member,
                _either(_FormerCall(name, f"self {line}" if class_name else line, current)),
            )


class FormerPart:
    """A proxy that presents a feature under the interface of the API class that it replaced.

    The feature is taken from the running node that one of the constructor's arguments is or belongs
    to.
    """

    def __init__(self, *given: Any, **named: Any) -> None:
        nodes = (getattr(argument, "_node", argument) for argument in (*given, *named.values()))
        services = (getattr(node, "participant", node) for node in nodes)
        self._service = next(
            filter(None, (getattr(candidate, "service", None) for candidate in services)), None
        )
        if self._service is None:
            raise TypeError(f"a {type(self).__name__} is a part of a running node's Service")

    def __getattr__(self, name: str) -> Any:
        class_name = type(self).__name__
        line = _REPLACED_API_CLASSES.get(f"{class_name}.{name}", "")
        if line.startswith(">"):
            target, _, line = line[1:].partition(" ")
            feature, _, method = target.rpartition(".")
        else:
            feature, method = _REPLACED_API_CLASSES[class_name], name
        attribute = getattr(_made("feature")(self._service, feature), method)
        return _FormerCall(f"{class_name}.{name}", line, attribute) if line else attribute


def __getattr__(name: str) -> type[FormerPart]:
    """Create the proxy class for the removed API class `name` on first access."""
    if name not in _REPLACED_API_CLASSES:
        raise AttributeError(name)
    proxy_class = globals()[name] = type(name, (FormerPart,), {"__module__": __name__})
    return proxy_class

"""Names of before: every module, class, function and bound still imports from where it stood.

What a moved module held is looked for where the module is now, under its new name where it has one.
Each use warns with a `DeprecationWarning` that says the name of today. Whoever moves or renames
something public adds it to `data/former_names.txt`, which says what its tables mean;
tests/test_former_names.py tries all names that were ever offered.
"""

from __future__ import annotations

import os
import sys
import warnings
from functools import cache, partial
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from importlib.abc import Loader
    from types import ModuleType
else:
    # Every command imports this file, and `importlib.abc` is slow to import.
    Loader = object

_DATA: Final = os.path.join(os.path.dirname(__file__), "data")  # noqa: PTH118, PTH120  # every command waits for it
with open(f"{_DATA}/former_modules.txt") as _file:  # noqa: PTH123
    MODULES: Final = dict(line.split() for line in _file)
"""Old path -> path of today, both without the leading `passby.`."""

with open(f"{_DATA}/former_names.txt") as _file:  # noqa: PTH123
    ROOMS, JOINED, NAMES, PACKAGES, LIMITS, PARTS, CALLS, ANSWERS = (
        dict(line.split(" ", 1) for line in table.splitlines()[1:] if line)
        for table in _file.read().split("\n[")[1:]
    )
ROOMS.update((old, now) for now, gone in JOINED.items() for old in gone.split())
CALLED: Final = {place.partition(":")[0] for place in CALLS}
"""Modules that are to take calls of before, too; passby's own commands empty this."""


def former_part(participant: object, name: str) -> Any:
    """Return a part of a participant by its former name.

    Raises:
        AttributeError: there never was one.
    """
    if name not in PARTS:
        raise AttributeError(f"{type(participant).__name__!r} object has no attribute {name!r}")
    message = f"a participant's {name} is called {PARTS[name]} today"
    warnings.warn(message, DeprecationWarning, stacklevel=3)
    return getattr(participant, PARTS[name])


@cache
def service_parts() -> dict[str, list[str]]:
    """Return where the parts are that a `Service` had, as `data/former_service.txt` says."""
    with open(f"{_DATA}/former_service.txt") as file:  # noqa: PTH123
        return {name: now for name, *now in map(str.split, file) if name != "#"}


def former_of_service(service: Any, name: str) -> Any:
    """Return a part of a `Service` that a feature has now.

    Raises:
        AttributeError: there never was one.
    """
    if name not in service_parts():
        raise AttributeError(f"{type(service).__name__!r} object has no attribute {name!r}")
    folder, kind, *within = service_parts()[name]
    message = f"a service's {name} is had by its `feature` today"
    warnings.warn(message, DeprecationWarning, stacklevel=3)
    if "." in folder:
        return getattr(import_module(f"passby.{folder}"), kind)(service)
    found = service.feature(getattr(import_module(f"passby.node.features.{folder}.api"), kind))
    for part in within:
        found = getattr(found, part)
    return found


class FormerNames:
    """Finds modules under their old paths, and has those that lost a name hand it on."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Return how to load `fullname`, or None where nothing of it has moved."""
        del target
        package, _, old = fullname.partition(".")
        if package == "passby" and (now := _room_of_today(old)):
            return ModuleSpec(fullname, _MovedRoom(now), is_package=old in ROOMS)
        if package != "passby" or not any(
            old in table for table in (MODULES, NAMES, JOINED, LIMITS, CALLED)
        ):
            return None
        if old in MODULES and old not in PACKAGES:
            return ModuleSpec(fullname, _MovedModule())
        found = PathFinder.find_spec(fullname, path)
        if found is not None and found.origin is not None:
            found.loader = _ModuleThatLostNames(fullname, found.origin)
        return found


def _room_of_today(old: str) -> str | None:
    """Return where a module is that stood in a moved room."""
    room, _, within = old.rpartition(".")
    if old in ROOMS:
        return ROOMS[old]
    if room not in ROOMS or old in MODULES:
        return None
    # The module may have been renamed again after its package moved.
    moved = f"{ROOMS[room]}.{within}"
    return ROOMS.get(moved, moved)


class FormerSiblings:
    """Finds `own_makers` for `from passby.node.makers import own_makers`, though that has moved.

    The import system looks for it beside the package of today, and asks here when nothing is there.
    """

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        del path, target
        room, _, name = fullname.removeprefix("passby.").rpartition(".")
        for old in (f"{before}.{name}" for before, now in ROOMS.items() if now == room):
            if old in ROOMS or old in MODULES or old in LIMITS:
                return ModuleSpec(fullname, _SameModule(old))
        return None


class _SameModule(Loader):
    """Gives another module itself: what is changed in one is changed in the other."""

    def __init__(self, other: str) -> None:
        self._other = other

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        del spec
        found = import_module(f"passby.{self._other}")
        self._spec = found.__spec__
        return found

    def exec_module(self, module: ModuleType) -> None:
        module.__spec__ = self._spec


class _MovedRoom(_SameModule):
    def create_module(self, spec: ModuleSpec) -> ModuleType:
        found = super().create_module(spec)
        old = spec.name.partition(".")[2]
        warnings.warn(f"passby.{old} is passby.{self._other} now", DeprecationWarning, stacklevel=2)
        return found


class _MovedModule(Loader):
    def create_module(self, spec: ModuleSpec) -> None:
        """Have the import system make a plain module."""

    def exec_module(self, module: ModuleType) -> None:
        _hand_on(module)
        old = module.__name__.partition(".")[2]
        message = f"passby.{old} is passby.{MODULES[old]} now"
        warnings.warn(message, DeprecationWarning, stacklevel=2)


class _ModuleThatLostNames(SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        _hand_on(module)
        if module.__name__.partition(".")[2] in CALLED:
            import_module("passby.node.compat.signature_adapters").take_former_calls(module)


def _hand_on(module: ModuleType) -> None:
    # Written into the module's own file, it would have a type checker take any name for a good one.
    old = module.__name__.partition(".")[2]
    vars(module)["__getattr__"] = partial(_former, old, vars(module).get("__getattr__"))


def _former(old: str, own_getattr: Callable[[str], Any] | None, name: str) -> Any:
    try:
        module, now = _today(old, name)
    except AttributeError:
        if own_getattr is None:
            raise
        return own_getattr(name)
    found = getattr(import_module(f"passby.{module}"), now)
    message = f"passby.{old}.{name} is passby.{module}.{now} now"
    warnings.warn(message, DeprecationWarning, stacklevel=2)
    return found


def _today(old: str, name: str) -> tuple[str, str]:
    """Return the module and the name that `name` of `old` has now.

    Raises:
        AttributeError: there was none.
    """
    if old in LIMITS and not name.startswith("_"):
        for room in LIMITS[old].split():
            if hasattr(import_module(f"passby.{room}"), name):
                return room, name
    lost = " ".join(NAMES.get(one, "") for one in (*JOINED.get(old, "").split(), old))
    renamed = dict(pair.split("=") for pair in lost.split())
    has_gone = old in MODULES and (old not in PACKAGES or name in PACKAGES[old].split())
    if name.startswith("__") or not (name in renamed or has_gone):
        raise AttributeError(f"module 'passby.{old}' has no attribute {name!r}")
    module, _, now = renamed.get(name, name).rpartition(".")
    return module or MODULES.get(old, old), now


def install() -> None:
    """Let old names be found from now on."""
    sys.meta_path.insert(0, FormerNames())
    sys.meta_path.append(FormerSiblings())

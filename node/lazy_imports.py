"""Have a library load its parts when they are first used, though it imports them all at once.

Nothing is taken away: whoever uses such a part, here or in a program of their own, gets the real
one, a moment later.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module
from importlib.util import find_spec, module_from_spec
from pkgutil import resolve_name
from types import ModuleType
from typing import Any


@contextmanager
def stand_ins(*modules: str) -> Iterator[None]:
    """Give what is imported within this block stand-ins for modules that are not loaded yet.

    They serve for classes and functions that are called or named in annotations; not for constants,
    base classes, exceptions or `isinstance`. After the block the modules import as ever.
    """
    missing = [name for name in modules if name not in sys.modules]
    sys.modules.update((name, _StandInModule(name)) for name in missing)
    try:
        yield
    finally:
        for name in missing:
            del sys.modules[name]


class _StandInModule(ModuleType):
    def __getattr__(self, name: str) -> type:
        return _stand_in(self.__name__, name)


class _StandIn(type):
    """A class, so that `One | None` can be written of it. Its name is that of the real thing."""

    def __getattr__(cls, name: str) -> type:
        return _stand_in(cls.__name__, name)

    def __call__(cls, *args: Any, **options: Any) -> Any:
        return resolve_name(cls.__name__)(*args, **options)


def _stand_in(within: str, name: str) -> type:
    if name.startswith("_"):  # `typing` and the import system ask what kind of thing this is
        raise AttributeError(name)
    return _StandIn(f"{within}.{name}", (), {})


def open_package(name: str) -> None:
    """Let the modules of a package be imported; its `__init__` runs once a name of it is asked for.

    The package above it is imported as ever, unless it was opened before.
    """
    if name in sys.modules:
        return
    spec = find_spec(name)
    if spec is None or spec.loader is None:
        raise ModuleNotFoundError(f"No module named {name!r}", name=name)
    package, run = module_from_spec(spec), spec.loader.exec_module
    running, begun = threading.RLock(), list[str]()

    def first_asked(asked: str) -> Any:
        if asked.startswith("__") and asked not in ("__all__", "__version__"):
            raise AttributeError(asked)
        if not asked.startswith("__") and find_spec(f"{name}.{asked}") is not None:
            return import_module(f"{name}.{asked}")
        # Another thread waits until all is there; after a failure the next to ask tries again.
        with running:
            if not begun:
                begun.append(name)
                try:
                    run(package)
                except BaseException:
                    begun.clear()
                    raise
        if asked not in vars(package):
            raise AttributeError(f"module {name!r} has no attribute {asked!r}")
        return vars(package)[asked]

    vars(package)["__getattr__"] = first_asked
    sys.modules[name] = package
    above, _, own = name.rpartition(".")
    if above:
        setattr(sys.modules[above], own, package)

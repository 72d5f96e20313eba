"""Placeholders for modules that a library imports eagerly and passby rarely or never needs."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pkgutil import resolve_name
from types import ModuleType
from typing import Any


@contextmanager
def stand_ins(*modules: str) -> Iterator[None]:
    """Replace the named modules with lazy placeholders within the block, unless already loaded.

    A name imported from a placeholder loads the real object when it is called, and it works in
    annotations. It does not work as a constant, a base class, an exception or in `isinstance`.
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
    """A placeholder for a lazily imported object. It is a class so that `X | None` works."""

    def __getattr__(cls, name: str) -> type:
        return _stand_in(cls.__name__, name)

    def __call__(cls, *args: Any, **options: Any) -> Any:
        return resolve_name(cls.__name__)(*args, **options)


def _stand_in(parent: str, name: str) -> type:
    if name.startswith("_"):  # `typing` and the import system probe for special attributes
        raise AttributeError(name)
    return _StandIn(f"{parent}.{name}", (), {})

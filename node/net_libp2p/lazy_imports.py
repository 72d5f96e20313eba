"""Defer the parts of py-libp2p that it imports eagerly and passby rarely needs.

Deferred code is loaded on first use. Only `partial_import` uses these helpers. Everywhere else, use
an import inside the function.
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

from passby.node.net_libp2p import _omitted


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


def open_package(name: str) -> None:
    """Make a package's submodules importable, and defer its `__init__` to first attribute access.

    The parent package is imported normally unless this function was called for it first.
    """
    if name in sys.modules:
        return
    spec = find_spec(name)
    if spec is None or spec.loader is None:
        raise ModuleNotFoundError(f"No module named {name!r}", name=name)
    package, exec_module = module_from_spec(spec), spec.loader.exec_module
    import_lock, started = threading.RLock(), list[str]()

    def load_attribute(attribute: str) -> Any:
        if attribute.startswith("__") and attribute not in ("__all__", "__version__"):
            raise AttributeError(attribute)
        if not attribute.startswith("__") and find_spec(f"{name}.{attribute}") is not None:
            return import_module(f"{name}.{attribute}")
        # Other threads wait for the import. After a failure, the next access retries it.
        with import_lock:
            if not started:
                started.append(name)
                try:
                    with stand_ins(*_omitted.missing_modules()):
                        exec_module(package)
                except BaseException:
                    started.clear()
                    raise
        if attribute not in vars(package):
            raise AttributeError(f"module {name!r} has no attribute {attribute!r}")
        return vars(package)[attribute]

    vars(package)["__getattr__"] = load_attribute
    sys.modules[name] = package
    parent, _, short_name = name.rpartition(".")
    if parent:
        setattr(sys.modules[parent], short_name, package)

"""Defer the parts of py-libp2p that it imports eagerly and passby rarely needs.

Deferred code is loaded on first use. Only `partial_import` uses these helpers. Everywhere else, use
an import inside the function.
"""

from __future__ import annotations

import sys
import threading
from contextlib import AbstractContextManager
from importlib import import_module
from importlib.util import find_spec, module_from_spec
from typing import Any

from passby.node import _stand_ins
from passby.node.net_libp2p import _omitted


def stand_ins(*modules: str) -> AbstractContextManager[None]:
    """Replace the named modules with placeholders that load the real object when it is called."""
    return _stand_ins.stand_ins(*modules)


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

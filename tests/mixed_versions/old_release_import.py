"""Imports an earlier release under another name, to run it beside the current one.

Both versions then use one virtual clock and one in-memory network. They share only the network
interface and the error types that attribute faults, neither of which has changed. Everything that
processes received data is the earlier release's own code.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module
from pathlib import Path
from typing import Any, Final

import passby.node.network.interface
import passby.protocol.errors

FORMER: Final = "passby_of_before"
_IMPORTS: Final = re.compile(r"^(\s*(?:from|import) )passby\b", re.MULTILINE)


@contextmanager
def old_release_imported(sources: Path, folder: Path) -> Iterator[None]:
    """Make the passby in `sources` importable as `passby_of_before` within the block.

    Args:
        sources: the earlier release's sources, as `extract` returns them.
        folder: the directory for the renamed copy.
    """
    package = sources / "passby"
    for found in [package / "__init__.py", *package.glob("*/**/*.py")]:
        copy = folder / FORMER / found.relative_to(package)
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_text(_IMPORTS.sub(rf"\1{FORMER}", found.read_text("utf-8")), "utf-8")
    sys.path.append(str(folder))
    sys.modules[f"{FORMER}.node.net"] = passby.node.network.interface
    sys.modules[f"{FORMER}.protocol.errors"] = passby.protocol.errors
    try:
        yield
    finally:
        sys.path.remove(str(folder))
        for name in [name for name in sys.modules if name.partition(".")[0] == FORMER]:
            del sys.modules[name]


def old_module(module: str) -> Any:
    """Return a module of the earlier release."""
    return import_module(f"{FORMER}.{module}")

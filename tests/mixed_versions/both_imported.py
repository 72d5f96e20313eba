"""The former version under another name, so that one process can run it beside today's.

Both then live on one virtual clock and in one network in memory. What they share is that network:
its contract, and the errors by which a node says whose fault something is; neither has changed
since. All that a node thinks of what it hears is the former version's own.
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
def former_imported(sources: Path, folder: Path) -> Iterator[None]:
    """Have the passby that lies in `sources` be `passby_of_before` within the block.

    Args:
        sources: of the former version, as `extract` returns them.
        folder: where they are written down under that name.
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


def former(module: str) -> Any:
    """Return a module of the former version."""
    return import_module(f"{FORMER}.{module}")

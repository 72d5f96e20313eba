"""Import the release on PYTHONPATH once, and fork a child for each program to run with it.

Each line on stdin is a JSON request, and gets one line of JSON on stdout:

    {"argv": [FILE, ARGUMENT...], "log": PATH}   Run a Python file. Returns the process ID.
    {"poll": PID}                                Returns the exit code, or null while it runs.

Given FILE and its arguments on the command line, this program runs that file itself.
"""

from __future__ import annotations

import gc
import json
import os
import runpy
import sys
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import Final
from unittest.mock import MagicMock

_UNUSED_DEPENDENCIES: Final = (
    *("coincurve", "miniupnpc"),
    *("fastecdsa", "fastecdsa.encoding", "fastecdsa.encoding.sec1"),
    *("scipy", "scipy.linalg", "scipy.optimize", "scipy.sparse", "scipy.special"),
)
"""Modules for libp2p features that no release uses, and for forecasts that these tests omit."""


def _preload() -> None:
    daemon = find_spec("passby.node.daemon")
    assert daemon
    assert Path(str(daemon.origin)).is_relative_to(os.environ["PYTHONPATH"]), daemon.origin
    if not find_spec("passby.node.features"):
        # Early releases import all of libp2p, whose compiled dependencies may not be installed.
        missing = [name for name in _UNUSED_DEPENDENCIES if not find_spec(name.partition(".")[0])]
        sys.modules.update((name, MagicMock(name=name)) for name in missing)
    import_module("passby.node.daemon" + ".main" * bool(daemon.submodule_search_locations))
    import_module("passby.node.cli")
    # A garbage collection in a child would otherwise copy all shared pages.
    gc.freeze()


def _serve() -> list[str]:
    """Answer requests until stdin ends. Return only in a child, with the command that it runs."""
    for request in map(json.loads, sys.stdin):
        if "poll" in request:
            pid, status = os.waitpid(request["poll"], os.WNOHANG)
            print(json.dumps(os.waitstatus_to_exitcode(status) if pid else None), flush=True)
        elif pid := os.fork():
            print(pid, flush=True)
        else:
            with Path(os.devnull).open("rb") as null, Path(request["log"]).open("ab") as log:
                for number, file in enumerate((null, log, log)):
                    os.dup2(file.fileno(), number)
            if sys.platform == "darwin":  # macOS frameworks are not fork-safe
                os.execv(sys.executable, [*sys.orig_argv, *request["argv"]])  # noqa: S606 - this file
            return list(request["argv"])
    sys.exit()


if __name__ == "__main__":
    _preload()
    sys.argv = sys.argv[1:] or _serve()
    runpy.run_path(sys.argv[0], run_name="__main__")

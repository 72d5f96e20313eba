"""Upgrade the data directory in argv[1], killing the upgrade at each step in turn.

A step is any rename or any file opened for writing, as reported by Python's audit events, so the
upgrade code needs no test hooks. Each attempt works on a copy of the directory, which is left for
the test to open.
"""

from __future__ import annotations

import os
import shutil
import signal
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from passby.node.home._state.catalogue import COLLECTIONS
from passby.node.storage.database_migration import Upgrade

_STEPS = {"os.mkdir", "os.rename", "os.remove", "os.rmdir", "os.chmod", "os.utime"}


def _killed_at(number: int, work: Callable[[], object]) -> bool:
    """Run the work in a child process that is killed before the step with this number."""
    child = os.fork()
    if child:
        return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == -signal.SIGKILL
    left = number

    def count(event: str, arguments: tuple[Any, ...]) -> None:
        nonlocal left
        if event in _STEPS or (event == "open" and arguments[2] & (os.O_WRONLY | os.O_RDWR)):
            left -= 1
            if not left:
                os.kill(os.getpid(), signal.SIGKILL)

    try:
        sys.addaudithook(count)
        work()
    finally:
        os._exit(0)


def main(home: Path, *, back: bool) -> None:
    """Kill an upgrade (a rollback if `back`) at each step, in copies named HOME.1, HOME.2, etc."""
    for collection in COLLECTIONS.values():
        collection.value_type()  # import once, instead of in every child
    number = 1
    while True:
        copy = home.with_name(f"{home.name}.{number}")
        shutil.copytree(home, copy)
        upgrade = Upgrade(copy)
        if not _killed_at(number, lambda: upgrade.go_back(b"") if back else upgrade.run()):  # noqa: B023 - called at once
            return
        number += 1


if __name__ == "__main__":
    main(Path(sys.argv[1]), back=len(sys.argv) > 2)

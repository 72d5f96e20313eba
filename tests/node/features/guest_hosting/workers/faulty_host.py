"""Runs the real fork server with one worker, and injects failures into guests.

The file `fault` in a guest's data directory selects the failure.
"""

import os
import sys
import threading

import trio

from passby.node.daemon._runtimes import ThreadRuntime
from passby.node.features.guest_hosting import _capacity
from passby.node.features.guest_hosting.__main__ import main
from passby.node.features.guest_hosting._workers import guest_thread, placement, worker


async def fail_on_request(path):
    while not path.exists():  # noqa: ASYNC110 - another process writes the file
        await trio.sleep(0.1)
    fault = path.read_text()
    path.unlink()
    if fault == "hang":
        worker.CHECK_EVERY_S = 0.5
        threading.Event().wait()
    if fault == "crash":
        os._exit(139)
    raise RuntimeError(fault)


class FaultyRuntime(ThreadRuntime):
    def start_tasks(self, nursery, stop):
        super().start_tasks(nursery, stop)
        nursery.start_soon(fail_on_request, self._home.path / "fault")


if __name__ == "__main__":
    guest_thread.ThreadRuntime = FaultyRuntime
    _capacity.guests_max = lambda _guests: placement.GUESTS_PER_WORKER
    main(*sys.argv[1:])

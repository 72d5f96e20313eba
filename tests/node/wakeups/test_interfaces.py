import subprocess
import sys

import pytest
from tests.routers import lab

SCRIPT = """
import trio
import trio.testing
from passby.node._wakeups import interfaces

async def main():
    interfaces.CHECK_EVERY_S = float("inf")
    changed = trio.Event()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(interfaces.watch_interfaces, changed.set)
        await trio.testing.wait_all_tasks_blocked()
        assert not changed.is_set()
        await trio.run_process(["ip", "address", "add", "192.0.2.1/32", "dev", "lo"])
        await changed.wait()
        nursery.cancel_scope.cancel()

trio.run(main)
"""


@pytest.mark.system
def test_the_kernel_reports_a_new_address():
    if reason := lab.missing_requirement():
        pytest.skip(reason)
    command = ["unshare", "--map-root-user", "--net", sys.executable, "-c", SCRIPT]
    assert subprocess.run(command, check=False, timeout=120).returncode == 0

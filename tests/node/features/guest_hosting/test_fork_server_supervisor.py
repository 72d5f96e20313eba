"""The operator's node notices the exit of the fork server."""

import os
import subprocess
import sys

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from passby.node.features.guest_hosting.fork_server_supervisor import _wait_for_exit


def _child():
    return subprocess.Popen([sys.executable, "-c", "open(0).read()"], stdin=subprocess.PIPE)


@pytest.mark.skipif(not hasattr(os, "pidfd_open"), reason="this build of Python has no pidfds")
async def test_the_wait_ends_when_the_child_exits_without_any_time_passing(mock_clock):
    with _child() as child:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(_wait_for_exit, child)
            await wait_all_tasks_blocked()
            mock_clock.jump(3600)
            await wait_all_tasks_blocked()
            assert nursery.child_tasks
            child.stdin.close()
        assert child.poll() == 0

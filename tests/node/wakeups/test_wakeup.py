import pytest
import trio

from passby.node._wakeups import Wakeup
from passby.node._wakeups.clock_jumps import CHECK_EVERY_S
from passby.node._wakeups.wakeup import OVERDUE_PAUSE_S
from passby.node.clock import virtual_clock

HOUR_MS = 3_600_000


async def test_a_change_during_work_ends_exactly_one_wait(autojump_clock):
    wakeup = Wakeup()
    wakeup.set("any", "arguments")
    wakeup.set()
    assert await wakeup.wait(100)
    assert trio.current_time() == 0
    assert not await wakeup.wait(100)
    assert trio.current_time() == 100


async def test_a_job_that_stays_due_runs_again_at_once_and_then_with_pauses(autojump_clock):
    wakeup, times_s = Wakeup(), []
    for _ in range(3):
        await wakeup.wait(-5)
        times_s.append(trio.current_time())
    assert times_s == [0, OVERDUE_PAUSE_S, 2 * OVERDUE_PAUSE_S]


async def test_a_wait_ends_just_after_its_wall_clock_deadline(autojump_clock):
    clock = virtual_clock(10 * HOUR_MS)
    assert not await Wakeup().wait_until(clock, 11 * HOUR_MS)
    assert clock() == 11 * HOUR_MS + 1


@pytest.mark.parametrize("jump_ms", [HOUR_MS, -HOUR_MS])
async def test_a_clock_jump_ends_a_wait_for_a_wall_clock_deadline(jump_ms, autojump_clock):
    def clock():
        now_s = trio.current_time()
        return round(now_s * 1000) + (jump_ms if now_s > 61 else 0)

    assert await Wakeup().wait_until(clock, 2 * HOUR_MS)
    assert 61 < trio.current_time() <= 61 + CHECK_EVERY_S

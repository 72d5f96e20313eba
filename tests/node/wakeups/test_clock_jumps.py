import pytest
import trio

from passby.node._wakeups.clock_jumps import CHECK_EVERY_S, clock_watcher, on_clock_jump


class SettableClock:
    offset_ms = 0

    def __call__(self):
        return round(trio.current_time() * 1000) + self.offset_ms


@pytest.fixture
def clock():
    return SettableClock()


async def test_each_subscriber_of_a_clock_learns_of_a_jump_once(clock, autojump_clock):
    first, second, other = [], [], []
    with (
        on_clock_jump(clock, first.append),
        on_clock_jump(clock, second.append),
        on_clock_jump(SettableClock(), other.append),
    ):
        clock.offset_ms = 90_000
        await trio.sleep(60)
    assert (first, second, other) == ([90_000], [90_000], [])


async def test_small_corrections_are_reported_once_they_add_up(clock, autojump_clock):
    jumps = []
    with on_clock_jump(clock, jumps.append):
        for _ in range(4):
            clock.offset_ms -= 400
            await trio.sleep(2 * CHECK_EVERY_S)
    assert jumps == [-1200]


async def test_a_paused_process_counts_as_suspended(clock, autojump_clock):
    jumps = []
    with on_clock_jump(clock, jumps.append):
        await trio.sleep(1)
        autojump_clock.jump(604)
        await trio.sleep(60)
    assert jumps == [600_000]


async def test_a_subscriber_learns_that_a_brief_jump_was_undone(clock, autojump_clock):
    jumps = []
    with on_clock_jump(clock, lambda _skipped_ms: None):
        clock.offset_ms = -90_000
        with on_clock_jump(clock, jumps.append):
            clock.offset_ms = 0
            await trio.sleep(60)
    assert jumps == [90_000]


async def test_the_watcher_resumes_after_a_time_without_subscribers(clock, autojump_clock):
    jumps = []
    for _ in range(2):
        with on_clock_jump(clock, jumps.append):
            clock.offset_ms += 2000
            await trio.sleep(60)
        await trio.sleep(60)
    assert jumps == [2000, 2000]


async def test_an_event_loop_can_leave_the_checks_to_its_process(clock, autojump_clock):
    jumps, watcher = [], clock_watcher()
    watcher.checks_itself = False
    with on_clock_jump(clock, jumps.append):
        clock.offset_ms = 90_000
        await trio.sleep(60)
        assert jumps == []
        watcher.report(90_000)
        with on_clock_jump(clock, jumps.append):
            assert jumps == [90_000]

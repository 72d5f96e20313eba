"""How long the ledger writer waits to collect writes into a batch, on virtual time."""

from __future__ import annotations

import trio
import trio.testing

from passby.node.storage.batching import TICK_MAX_S, BatchPace, Wakeup
from passby.node.storage.limits import TICK_MIN_S


async def test_the_first_write_is_immediate_and_later_ones_wait_for_the_batch_interval(
    autojump_clock: trio.testing.MockClock,
) -> None:
    bell, begun_s = Wakeup(BatchPace()), trio.current_time()
    bell.tell()
    await bell.wait()
    assert trio.current_time() == begun_s
    bell.listen()
    for _ in range(5):
        bell.tell()
    await bell.wait()
    assert trio.current_time() == begun_s + TICK_MIN_S
    # After an idle period, the next write is immediate again.
    bell.listen()
    await trio.sleep(1)
    bell.tell()
    await bell.wait()
    assert trio.current_time() == begun_s + TICK_MIN_S + 1


async def test_an_urgent_wakeup_does_not_wait_for_the_batch_interval(
    autojump_clock: trio.testing.MockClock,
) -> None:
    bell = Wakeup(BatchPace())
    bell.tell()
    await bell.wait()
    begun_s = trio.current_time()
    bell.listen()
    bell.tell()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(bell.wait)
        await trio.sleep(TICK_MIN_S / 2)
        bell.ring()
    assert trio.current_time() == begun_s + TICK_MIN_S / 2


async def test_the_batch_interval_grows_under_load_and_shrinks_again_within_its_bounds(
    autojump_clock: trio.testing.MockClock,
) -> None:
    pace = BatchPace()
    for _ in range(50):
        pace.woke(late_s=pace.tick_s)
    assert pace.tick_s == TICK_MAX_S
    pace.woke(late_s=pace.tick_s / 12)
    assert pace.tick_s == TICK_MAX_S
    for _ in range(200):
        pace.woke(late_s=0)
    assert pace.tick_s == TICK_MIN_S
    for _ in range(50):
        pace.woke(late_s=pace.tick_s)
    assert pace.is_behind
    await trio.sleep(2)
    assert pace.tick_s == TICK_MIN_S
    assert not pace.is_behind

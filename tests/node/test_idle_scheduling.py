"""Long work in the event loop yields to short requests. No test depends on timing."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator

import pytest
import trio
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import Street, street

from passby.node import idle_scheduling
from passby.node.api.lots import LotsApi, LotsJson
from passby.node.idle_scheduling import collect_when_idle

STEPS = 30
LOTS = 20


@pytest.fixture(autouse=True)
def _one_item_per_slice(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(idle_scheduling, "PIECE_S", 0.0)


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def test_a_short_request_waits_for_at_most_one_slice_of_long_work() -> None:
    done: list[int] = []
    waited: list[int] = []
    has_begun = trio.Event()

    def work() -> Iterator[int]:
        for number in range(LOTS):
            done.append(number)
            has_begun.set()
            yield number

    async def answer() -> None:
        await has_begun.wait()
        before = len(done)
        for _ in range(STEPS):
            await trio.lowlevel.checkpoint()
        waited.append(len(done) - before)

    async with trio.open_nursery() as nursery:
        for _ in range(3):
            nursery.start_soon(collect_when_idle, work())
        await answer()
    assert waited[0] <= 1
    assert len(done) == 3 * LOTS


async def test_long_work_progresses_even_if_the_event_loop_is_never_idle(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(idle_scheduling, "IDLE_WITHIN_S", 0.0)

    async def spin() -> None:
        while True:
            await trio.lowlevel.checkpoint()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(spin)
        assert await collect_when_idle(range(LOTS)) == [*range(LOTS)]
        nursery.cancel_scope.cancel()


async def test_short_requests_are_answered_while_the_order_book_is_read(lane: Street) -> None:
    (ann,) = await lane.start_connected("ann")
    node = ann.participant
    lots = LotsApi(node, LotsJson(node), 3_000)
    listed = [
        {
            "side": "offer",
            "name": f"Ladder {number}",
            "category": "tools",
            "unit": "H87",
            "amount": 1,
            "price": {"minor": 100, "per_amount": 1, "currency": "EUR"},
        }
        for number in range(LOTS)
    ]
    await lots.open(listed)
    order: list[str] = []

    async def read() -> None:
        found = await lots.book(limit=LOTS)
        assert len(found["lots"]) == LOTS
        order.append("the book")

    async def ask() -> None:
        for _ in range(STEPS):
            await trio.lowlevel.checkpoint()
            order.append("a short answer")

    async with trio.open_nursery() as nursery:
        nursery.start_soon(read)
        nursery.start_soon(ask)
    assert order == [*["a short answer"] * STEPS, "the book"]


async def test_long_work_in_one_event_loop_does_not_block_another_threads_loop() -> None:
    async def other_node() -> list[int]:
        with trio.fail_after(30):
            return await collect_when_idle([1])

    async with idle_scheduling.when_idle():
        assert await trio.to_thread.run_sync(trio.run, other_node) == [1]

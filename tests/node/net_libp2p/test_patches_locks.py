"""The replacements for trio's locks in libp2p: the same guarantees, without a checkpoint."""

from __future__ import annotations

import trio
import trio.testing

from passby.node.net_libp2p.patches import QuickLock, QuickSemaphore, QuickTrio, read_ahead
from passby.node.network.limits import STREAM_READ_MAX


async def test_a_lock_admits_one_task_at_a_time() -> None:
    lock, inside, entered = QuickLock(), [0], list[int]()

    async def enter(number: int) -> None:
        async with lock:
            entered.append(number)
            inside[0] += 1
            assert inside[0] == 1
            await trio.testing.wait_all_tasks_blocked()
            inside[0] -= 1

    async with trio.open_nursery() as nursery:
        for number in range(5):
            nursery.start_soon(enter, number)
            await trio.lowlevel.checkpoint()
    assert sorted(entered) == list(range(5))
    assert not lock.locked()


async def test_acquiring_a_free_lock_does_not_yield_to_other_tasks() -> None:
    lock, semaphore, ran = QuickLock(), QuickSemaphore(1), list[str]()

    async def other() -> None:
        ran.append("other")
        await trio.lowlevel.checkpoint()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(other)
        async with lock:
            await semaphore.acquire()
        assert not ran


async def test_a_cancelled_waiter_does_not_keep_the_lock() -> None:
    lock = QuickLock()
    await lock.acquire()

    async def give_up() -> None:
        with trio.CancelScope() as scope:
            scope.cancel()
            await lock.acquire()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(give_up)
    lock.release()
    assert not lock.locked()
    lock.acquire_nowait()


def test_the_trio_proxy_replaces_the_lock_class_and_delegates_other_attributes() -> None:
    quick = QuickTrio("trio")
    assert quick.Event is trio.Event
    assert quick.Lock is QuickLock


class Socket:
    """A fake socket that returns the given chunks and records each read."""

    def __init__(self, *pieces: bytes) -> None:
        self.pieces = list(pieces)
        self.asked: list[int] = []

    async def read(self, n: int) -> bytes:
        self.asked.append(n)
        await trio.lowlevel.checkpoint()
        return self.pieces.pop(0) if self.pieces else b""


async def test_read_ahead_data_is_returned_in_order_before_eof() -> None:
    socket = Socket(b"abcdef", b"gh")
    read = Socket.read
    assert await read_ahead(socket, read, 2) == b"ab"
    assert await read_ahead(socket, read, 0) == b""
    assert await read_ahead(socket, read, 3) == b"cde"
    assert socket.asked == [STREAM_READ_MAX]
    assert await read_ahead(socket, read, 5) == b"f"
    assert await read_ahead(socket, read, None) == b"gh"
    assert await read_ahead(socket, read, 1) == b""
    assert len(socket.asked) == 3

"""Streams, fault injection and delayed delivery for the in-memory network.

A stream is a pair of `MemoryStream` ends, and delivers its bytes in order until it breaks.
"""

from __future__ import annotations

import heapq
import math
import random
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Final

import trio

from passby.node.network import limits
from passby.node.network.interface import PeerId
from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import STREAM_WRITE_MAX

_WINDOW: Final = 256 * 1024
"""Maximum bytes in flight or unread on a stream. The same as yamux's initial window."""


class MemoryStream:
    """One end of a simulated stream. Implements `network.interface.Stream`.

    Args:
        air: the fault model that delays the data and may break the stream.
        me: the peer ID of the node that owns this end.
        peer: the peer ID of the node at the other end.
        protocol: the protocol ID of the stream.
        streams: the connection's open streams. This end registers itself there while it is open.
    """

    def __init__(
        self,
        air: FaultInjector,
        me: PeerId,
        peer: PeerId,
        protocol: str,
        streams: dict[MemoryStream, None],
    ) -> None:
        self.peer = peer
        self.protocol = protocol
        self.partner: MemoryStream | None = None
        self._air = air
        self._me = me
        self._streams = streams
        self._writing = trio.Lock()
        self._changed: trio.Event | None = None
        self._buffer = bytearray()
        self.under_way = 0
        self._last_due_s = 0.0
        self._is_eof = False
        self._is_closed = False
        self._is_broken = False
        streams[self] = None

    async def receive_some(self, max_bytes: int = limits.STREAM_READ_MAX) -> bytes:
        """Wait for data and return up to `max_bytes` bytes, or b"" once the peer has closed.

        Raises:
            RemoteError: GONE, if the stream is broken and no data is buffered.
        """
        if max_bytes < 1:
            raise ValueError("max_bytes must be at least 1")
        await trio.lowlevel.checkpoint()
        while not (self._buffer or self._is_eof or self._is_broken):
            await self._wait_change()
        if self._buffer:
            size = min(max_bytes, limits.STREAM_READ_MAX)
            data = bytes(self._buffer[:size])
            del self._buffer[:size]
            if self.partner is not None:
                self.partner.wake()
            return data
        if self._is_broken:
            raise self._gone_error()
        return b""

    async def send_all(self, data: bytes) -> None:
        """Send `data`, waiting while the peer's window is full. Cancellation resets the stream.

        Raises:
            RemoteError: GONE, if the stream is closed, breaks or stalls for `STREAM_STALL_S`
                seconds.
        """
        async with self._writing:
            try:
                for start in range(0, len(data), STREAM_WRITE_MAX):
                    await self._send_chunk(data[start : start + STREAM_WRITE_MAX])
            except BaseException:
                await self.reset()
                raise

    async def _send_chunk(self, chunk: bytes) -> None:
        partner = self.partner
        assert partner is not None
        await trio.lowlevel.checkpoint()
        if partner.is_full():
            with trio.move_on_after(limits.STREAM_STALL_S):
                while self.can_send() and partner.is_full():
                    await self._wait_change()
        air = self._air
        if not self.can_send() or partner.is_full() or air.happens(air.weather.stream_break):
            raise self._gone_error()
        air.note("stream", self._me, self.peer, len(chunk))
        self._schedule(partial(partner.take, chunk))
        partner.under_way += len(chunk)

    def _schedule(self, deliver: Callable[[], None]) -> None:
        """Schedule a delayed delivery, never ahead of earlier deliveries on this stream."""
        due_s = max(self._last_due_s, trio.current_time() + self._air.delay_s())
        self._last_due_s = due_s
        self._air.post.put(due_s, deliver)

    async def close(self) -> None:
        """Close the sending direction. Data from the peer can still be read."""
        await trio.lowlevel.checkpoint_if_cancelled()
        if self._is_closed or self._is_broken:
            return
        self._is_closed = True
        self.wake()
        assert self.partner is not None
        self._schedule(self.partner.end)
        self._unregister_if_done()

    async def reset(self) -> None:
        """Break this end immediately, and the peer's end after the network delay."""
        if self._is_broken:
            return
        was_open = not (self._is_closed and self._is_eof)
        self.broken()
        if was_open and self.partner is not None:
            self._schedule(self.partner.broken)

    async def finish(self) -> None:
        """Close the stream, and reset it unless the peer closes within `STREAM_LINGER_S`."""
        await self.close()
        with trio.move_on_after(limits.STREAM_LINGER_S):
            try:
                while await self.receive_some():
                    pass
            except RemoteError:
                return
        if not self._is_eof:
            await self.reset()

    def can_send(self) -> bool:
        """Return whether this end is neither closed nor broken."""
        return not (self._is_closed or self._is_broken)

    def is_full(self) -> bool:
        """Return whether the unread and in-flight bytes for this end have filled its window."""
        return self.under_way + len(self._buffer) >= _WINDOW

    def take(self, piece: bytes) -> None:
        """Add a chunk that has arrived from the peer to the receive buffer."""
        self.under_way -= len(piece)
        if not self._is_broken:
            self._buffer += piece
            self.wake()

    def end(self) -> None:
        """Handle the peer's close: readers get end of file after the buffered data."""
        self._is_eof = True
        self.wake()
        self._unregister_if_done()

    def snap(self) -> None:
        """Break this end because its connection was cut, discarding unread data."""
        self._buffer.clear()
        self.broken()

    def broken(self) -> None:
        """Mark this end as broken, remove it from its connection and wake both ends."""
        self._is_broken = True
        self._streams.pop(self, None)
        self.wake()
        if self.partner is not None:
            self.partner.wake()

    def _unregister_if_done(self) -> None:
        if self._is_closed and self._is_eof:
            self._streams.pop(self, None)

    def wake(self) -> None:
        """Wake all tasks that are waiting for this end's state to change."""
        if self._changed is not None:
            self._changed.set()
            self._changed = None

    async def _wait_change(self) -> None:
        if self._changed is None:
            self._changed = trio.Event()
        await self._changed.wait()

    def _gone_error(self) -> RemoteError:
        return RemoteError(Code.GONE, f"{self.protocol} with {self.peer}: broken", penalty=0)


# --- Fault injection and delayed delivery --------------------------------------------------------

_SEEN_MAX: Final = 65_536
"""Maximum number of gossip message IDs that a node remembers for deduplication."""

MessageId = tuple[PeerId, int]
"""The ID of a gossip message: the publisher's peer ID and an increasing number."""
NetworkTrace = Callable[[float, str, PeerId, PeerId, int], None]
"""Callback for network events, called with (time, event, source, target, bytes).

The events are "sent" (a gossip message leaves), "gossip" (a new one arrives), "stream" (stream data
leaves), "up" and "down" (a connection opens or closes).
"""


@dataclass(frozen=True, slots=True)
class NetworkFaults:
    """The delays and fault probabilities of a simulated network.

    Args:
        delay_s: the minimum and maximum one-way delay, in seconds.
        loss: the probability that a gossip message to one peer is lost.
        duplication: the probability that a gossip message arrives twice.
        stream_break: the probability that a stream breaks, for each chunk written.
    """

    delay_s: tuple[float, float] = (0.005, 0.05)
    loss: float = 0.0
    duplication: float = 0.0
    stream_break: float = 0.0


class InTransit:
    """The queue of all in-flight messages, which one task delivers in order of arrival time.

    Arrival times are rounded up to whole milliseconds, so that a busy simulation needs fewer
    wake-ups.
    """

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, Callable[[], None]]] = []
        self._count = 0
        self._is_delivering = False
        self._sleep_scope = trio.CancelScope()

    def put(self, at_s: float, deliver: Callable[[], None]) -> None:
        """Schedule a call of `deliver` at the trio time `at_s`. `deliver` must not raise."""
        self._count += 1
        heapq.heappush(self._heap, (math.ceil(at_s * 1000) / 1000, self._count, deliver))
        if not self._is_delivering:
            self._is_delivering = True
            # Use a system task, so that messages still arrive after their sender has stopped.
            trio.lowlevel.spawn_system_task(self._deliver_all)
        elif self._heap[0][1] == self._count:
            self._sleep_scope.deadline = self._heap[0][0]

    async def _deliver_all(self) -> None:
        try:
            while self._heap:
                with trio.CancelScope(deadline=self._heap[0][0]) as self._sleep_scope:
                    await trio.sleep_forever()
                now_s = trio.current_time()
                while self._heap and self._heap[0][0] <= now_s:
                    heapq.heappop(self._heap)[2]()
        finally:
            self._is_delivering = False


class FaultInjector:
    """The medium between simulated nodes: draws delays and faults, and queues messages.

    Args:
        seed: the seed of the random number generator.
        weather: the delays and fault probabilities, which may be replaced during a run.
        trace: an optional callback for network events.
    """

    def __init__(self, seed: int, weather: NetworkFaults, trace: NetworkTrace | None) -> None:
        self.weather = weather
        self.dice = random.Random(seed)  # noqa: S311 - simulation, not a secret
        self.post = InTransit()
        self._trace = trace

    def delay_s(self) -> float:
        """Draw a random one-way delay, in seconds."""
        return self.dice.uniform(*self.weather.delay_s)

    def happens(self, chance: float) -> bool:
        """Return True with probability `chance`. A probability of 0 uses no random number."""
        return chance > 0 and self.dice.random() < chance

    def note(self, what: str, source: PeerId, target: PeerId, size: int = 0) -> None:
        if self._trace is not None:
            self._trace(trio.current_time(), what, source, target, size)


@dataclass(slots=True)
class SeenMessages:
    """A bounded cache of the gossip message IDs seen in the last `GOSSIP_SEEN_S` seconds."""

    _at_s: OrderedDict[MessageId, float] = field(default_factory=OrderedDict)

    def is_new(self, message: MessageId, now_s: float) -> bool:
        """Return whether a message ID is not in the cache, and add it."""
        while self._at_s:
            oldest, at_s = next(iter(self._at_s.items()))
            if now_s - at_s <= limits.GOSSIP_SEEN_S and len(self._at_s) < _SEEN_MAX:
                break
            del self._at_s[oldest]
        if message in self._at_s:
            return False
        self._at_s[message] = now_s
        return True

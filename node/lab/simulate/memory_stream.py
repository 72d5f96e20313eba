"""A stream of the network in memory: two ends, whose bytes stay in order until it breaks."""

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
"""Bytes of a stream under way or unread; yamux begins with the same."""


class MemoryStream:
    """One end of a stream; see `passby.node.network.interface.Stream`.

    Args:
        air: what it goes through.
        me: whose end this is; `peer` has the other.
        protocol: what is spoken on it.
        streams: those of its link, among which it is while it is open.
    """

    def __init__(
        self,
        air: FaultyAir,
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
        """See `passby.node.network.interface.Stream`."""
        if max_bytes < 1:
            raise ValueError("max_bytes must be at least 1")
        await trio.lowlevel.checkpoint()
        while not (self._buffer or self._is_eof or self._is_broken):
            await self._wait_change()
        if self._buffer:
            most = min(max_bytes, limits.STREAM_READ_MAX)
            data = bytes(self._buffer[:most])
            del self._buffer[:most]
            if self.partner is not None:
                self.partner.wake()
            return data
        if self._is_broken:
            raise self._gone()
        return b""

    async def send_all(self, data: bytes) -> None:
        """See `passby.node.network.interface.Stream`."""
        async with self._writing:
            try:
                for start in range(0, len(data), STREAM_WRITE_MAX):
                    await self._send_piece(data[start : start + STREAM_WRITE_MAX])
            except BaseException:
                await self.reset()
                raise

    async def _send_piece(self, piece: bytes) -> None:
        partner = self.partner
        assert partner is not None
        await trio.lowlevel.checkpoint()
        if partner.is_full():
            with trio.move_on_after(limits.STREAM_STALL_S):
                while self.can_send() and partner.is_full():
                    await self._wait_change()
        air = self._air
        if not self.can_send() or partner.is_full() or air.happens(air.weather.stream_break):
            raise self._gone()
        air.note("stream", self._me, self.peer, len(piece))
        self._post(partial(partner.take, piece))
        partner.under_way += len(piece)

    def _post(self, deliver: Callable[[], None]) -> None:
        """Put something on its way, behind all that went before it."""
        due_s = max(self._last_due_s, trio.current_time() + self._air.delay_s())
        self._last_due_s = due_s
        self._air.post.put(due_s, deliver)

    async def close(self) -> None:
        """See `passby.node.network.interface.Stream`."""
        await trio.lowlevel.checkpoint_if_cancelled()
        if self._is_closed or self._is_broken:
            return
        self._is_closed = True
        self.wake()
        assert self.partner is not None
        self._post(self.partner.end)
        self._let_go()

    async def reset(self) -> None:
        """See `passby.node.network.interface.Stream`."""
        if self._is_broken:
            return
        was_whole = not (self._is_closed and self._is_eof)
        self.broken()
        if was_whole and self.partner is not None:
            self._post(self.partner.broken)

    async def finish(self) -> None:
        """See `passby.node.network.interface.ServedStream`."""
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
        """Whether neither end has broken it nor we have closed it."""
        return not (self._is_closed or self._is_broken)

    def is_full(self) -> bool:
        """Whether this end has as much unread as it may."""
        return self.under_way + len(self._buffer) >= _WINDOW

    def take(self, piece: bytes) -> None:
        """Let a piece arrive."""
        self.under_way -= len(piece)
        if not self._is_broken:
            self._buffer += piece
            self.wake()

    def end(self) -> None:
        """Let the other end's close arrive."""
        self._is_eof = True
        self.wake()
        self._let_go()

    def snap(self) -> None:
        """Break with the link, unread bytes and all."""
        self._buffer.clear()
        self.broken()

    def broken(self) -> None:
        """Let a reset arrive."""
        self._is_broken = True
        self._streams.pop(self, None)
        self.wake()
        if self.partner is not None:
            self.partner.wake()

    def _let_go(self) -> None:
        if self._is_closed and self._is_eof:
            self._streams.pop(self, None)

    def wake(self) -> None:
        """Let whoever waits on this end look again."""
        if self._changed is not None:
            self._changed.set()
            self._changed = None

    async def _wait_change(self) -> None:
        if self._changed is None:
            self._changed = trio.Event()
        await self._changed.wait()

    def _gone(self) -> RemoteError:
        return RemoteError(Code.GONE, f"{self.protocol} with {self.peer}: broken", penalty=0)


# The faults of the network in memory: what is delayed, lost and doubled on its way.

_SEEN_MAX: Final = 65_536
"""Message ids a node remembers, for GOSSIP_SEEN_S each."""

MessageId = tuple[PeerId, int]
"""Author, and a number that only grows."""
NetworkTrace = Callable[[float, str, PeerId, PeerId, int], None]
"""(at_s, what, from, to, bytes): sent (gossip leaves), gossip (is news), stream, up, down."""


@dataclass(frozen=True, slots=True)
class NetworkFaults:
    """How bad the net is.

    Args:
        delay_s: shortest and longest time under way, one direction.
        loss: chance that a neighbour does not hear a gossip message.
        duplication: chance that it hears it twice.
        stream_break: chance, for each piece written, that the stream breaks instead.
    """

    delay_s: tuple[float, float] = (0.005, 0.05)
    loss: float = 0.0
    duplication: float = 0.0
    stream_break: float = 0.0


class InTransit:
    """What is under way to everybody, delivered by one task in order of arrival.

    Things arrive on the next full millisecond, so that a busy world has fewer moments.
    """

    def __init__(self) -> None:
        self._due: list[tuple[float, int, Callable[[], None]]] = []
        self._count = 0
        self._is_carrying = False
        self._asleep = trio.CancelScope()

    def put(self, at_s: float, deliver: Callable[[], None]) -> None:
        """Have something arrive at that time; `deliver` must not raise."""
        self._count += 1
        heapq.heappush(self._due, (math.ceil(at_s * 1000) / 1000, self._count, deliver))
        if not self._is_carrying:
            self._is_carrying = True
            # No node's: what a node has sent arrives though it has gone.
            trio.lowlevel.spawn_system_task(self._carry)
        elif self._due[0][1] == self._count:
            self._asleep.deadline = self._due[0][0]

    async def _carry(self) -> None:
        try:
            while self._due:
                with trio.CancelScope(deadline=self._due[0][0]) as self._asleep:
                    await trio.sleep_forever()
                now_s = trio.current_time()
                while self._due and self._due[0][0] <= now_s:
                    heapq.heappop(self._due)[2]()
        finally:
            self._is_carrying = False


class FaultyAir:
    """What lies between the nodes: the faults, and the messages on their way.

    Args:
        seed: of the dice; one seed gives one run.
        weather: the faults; they may change.
        trace: is told of all that leaves and arrives.
    """

    def __init__(self, seed: int, weather: NetworkFaults, trace: NetworkTrace | None) -> None:
        self.weather = weather
        self.dice = random.Random(seed)  # noqa: S311  # faults, not a secret
        self.post = InTransit()
        self._trace = trace

    def delay_s(self) -> float:
        """Roll how long something is under way."""
        return self.dice.uniform(*self.weather.delay_s)

    def happens(self, chance: float) -> bool:
        """Roll whether something of that chance happens; no chance takes no roll."""
        return chance > 0 and self.dice.random() < chance

    def note(self, what: str, source: PeerId, target: PeerId, size: int = 0) -> None:
        if self._trace is not None:
            self._trace(trio.current_time(), what, source, target, size)


@dataclass(slots=True)
class SeenMessages:
    """Message ids of the last GOSSIP_SEEN_S."""

    _at_s: OrderedDict[MessageId, float] = field(default_factory=OrderedDict)

    def is_new(self, message: MessageId, now_s: float) -> bool:
        """Whether the message was not seen yet; from now on it is."""
        while self._at_s:
            oldest, at_s = next(iter(self._at_s.items()))
            if now_s - at_s <= limits.GOSSIP_SEEN_S and len(self._at_s) < _SEEN_MAX:
                break
            del self._at_s[oldest]
        if message in self._at_s:
            return False
        self._at_s[message] = now_s
        return True

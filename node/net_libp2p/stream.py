"""A Stream over one of libp2p's: cancellable where that is safe, and GONE for all that breaks."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from typing import Any, Final

import trio
from libp2p.peer.id import ID
from multiaddr import Multiaddr

from passby.node.net_libp2p.hardening import GuardedSwarm, is_relayed, reset_quietly
from passby.node.net_libp2p.patches import QuickLock
from passby.node.network import limits
from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import STREAM_WRITE_MAX

TAKEOVER_S: Final = 10
"""How long a connection lives on beside the better one: a question asked on it gets its answer."""

_WINDOW_POLL_S: Final = 0.005
"""yamux has no event for a window that opens."""
_SHORT: Final = 16 * 1024
"""Bytes that are written in less time than a look at the scheduler takes in a busy process."""


class Libp2pStream:
    """The contract of `passby.node.network.interface.Stream` over yamux.

    It looks into the muxer's buffers to wait before it reads or writes: a read of libp2p's
    that is cancelled loses the bytes it had taken, and a write without window gives up after
    5 s and never tells the peer.
    """

    def __init__(self, net_stream: Any, protocol: str) -> None:
        self._net = net_stream
        self._mux = net_stream.muxed_stream
        self._connection = self._mux.conn
        self._writing = QuickLock()
        self._sent_end = False
        self.peer = str(net_stream.muxed_conn.peer_id)
        self.protocol = protocol

    def remote_ends(self) -> list[Multiaddr]:
        """Return where the other end of its connection is: an address, or a relay."""
        return list(self._connection.get_transport_addresses())

    async def receive_some(self, max_bytes: int = limits.STREAM_READ_MAX) -> bytes:
        """See `passby.node.network.interface.Stream`."""
        if max_bytes < 1:
            raise ValueError("max_bytes must be at least 1")
        await self._wait_readable()
        unread = self._connection.stream_buffers.get(self._mux.stream_id)
        if unread and not self._mux.recv_closed:
            # What libp2p does as well, but without its four layers with a lock each.
            data = bytes(unread[:max_bytes])
            del unread[: len(data)]
            await self._mux._auto_tune_and_send_window_update(bytes_read=len(data))
            return data
        if not unread:
            if self._mux.recv_closed and not self._is_broken():
                return b""
            raise self._gone("the peer reset the stream or went away")
        try:
            with trio.CancelScope(shield=True):
                data = await self._net.read(min(max_bytes, limits.STREAM_READ_MAX))
        except Exception as error:
            raise self._gone(repr(error)) from error
        return bytes(data)

    async def _wait_readable(self) -> None:
        stream_id = self._mux.stream_id
        has_waited = False
        while (
            not self._connection.stream_buffers.get(stream_id)
            and not self._mux.recv_closed
            and not self._is_broken()
        ):
            events = self._connection.stream_events
            event = events.get(stream_id)
            if event is None:
                break
            if event.is_set():
                # For what was read since.
                event = events[stream_id] = trio.Event()
            await event.wait()
            has_waited = True
            if events.get(stream_id) is event:
                events[stream_id] = trio.Event()
        if not has_waited:
            # Others have their turn, however much is there.
            await trio.lowlevel.checkpoint()

    def _is_broken(self) -> bool:
        return bool(
            self._mux.reset_received
            or self._connection.event_shutting_down.is_set()
            or self._connection.event_closed.is_set()
        )

    async def send_all(self, data: bytes) -> None:
        """See `passby.node.network.interface.Stream`."""
        async with self._writing:
            sent = 0
            try:
                await trio.lowlevel.checkpoint_if_cancelled()
                while sent < len(data):
                    room = await self._wait_window()
                    piece = data[sent : sent + min(room, STREAM_WRITE_MAX)]
                    # With window at hand this waits for the socket at most, and the ping
                    # closes the socket of a peer that is frozen. A frame goes whole or not at all.
                    await self._connection.write_data(self._mux, piece)
                    sent += len(piece)
                    if len(piece) > _SHORT:
                        # Others have their turn, however fast the peer is.
                        await trio.lowlevel.checkpoint()
            except RemoteError:
                await self.reset()
                raise
            except Exception as error:
                await self.reset()
                raise self._gone(repr(error)) from error
            except BaseException:
                # Cancelled between pieces: the peer has half of something.
                await self.reset()
                raise

    async def _wait_window(self) -> int:
        give_up_at_s = trio.current_time() + limits.STREAM_STALL_S
        while True:
            if self._sent_end or self._mux.send_closed or self._mux.closed or self._is_broken():
                raise self._gone("the stream is closed for sending")
            if self._mux.send_window > 0:
                return int(self._mux.send_window)
            if trio.current_time() > give_up_at_s:
                raise self._gone("the peer does not read")
            await trio.sleep(_WINDOW_POLL_S)

    async def close(self) -> None:
        """See `passby.node.network.interface.Stream`."""
        if self._sent_end:
            return
        self._sent_end = True
        try:
            with trio.CancelScope(shield=True), trio.move_on_after(1) as patience:
                await self._net.close()
            if patience.cancelled_caught:
                await self.reset()
        except Exception:  # noqa: BLE001  # gone already, which closes it as well
            await self.reset()

    async def reset(self) -> None:
        """See `passby.node.network.interface.Stream`."""
        self._sent_end = True
        reader = self._connection.stream_events.get(self._mux.stream_id)
        await reset_quietly(self._net)
        # libp2p forgets the event without setting it: who reads meanwhile would wait for ever.
        if reader is not None:
            reader.set()

    async def finish(self) -> None:
        """Close, wait a while for the peer to do the same, and reset if it does not.

        The muxer remembers a stream that only we have closed.
        """
        await self.close()
        with trio.move_on_after(limits.STREAM_LINGER_S):
            try:
                while await self.receive_some():
                    pass
            except RemoteError:
                return
        if not self._mux.recv_closed:
            await self.reset()

    def _gone(self, why: str) -> RemoteError:
        return RemoteError(Code.GONE, f"{self.protocol} with {self.peer}: {why}", penalty=0)


# Of several connections with a peer the best takes over, and those through a relay end.
#
# A peer that is reached directly after all, or by a new circuit before the old one is used up, was
# never away: nobody is told that it has left. Whoever holds a stream of the old connection finds it
# broken, as by any fault, and opens another.

log = logging.getLogger("passby.net")


class Takeover:
    """Ends connections that are no longer needed.

    Args:
        swarm: libp2p's connections.
        move_gossip: has gossip with a peer go over the best connection.
    """

    def __init__(self, swarm: GuardedSwarm, move_gossip: Callable[[ID], Awaitable[None]]) -> None:
        self._swarm = swarm
        self._move_gossip = move_gossip
        self._tasks: trio.Nursery | None = None

    def start(self, tasks: trio.Nursery) -> None:
        """Run in `tasks` from now on."""
        self._tasks = tasks

    def stop(self) -> None:
        """End no more connections."""
        self._tasks = None

    def see(self, peer: ID) -> None:
        """Look at a peer that has got another connection."""
        if self._tasks is not None and any(map(is_relayed, self._swarm.connections.get(peer, []))):
            self._tasks.start_soon(self._settle, peer)

    async def _settle(self, peer: ID) -> None:
        try:
            await self._move_gossip(peer)
        except Exception:  # ours, or a library's; it moves when the old connection ends
            log.exception("a bug in moving the gossip with %s", peer)
        await trio.sleep(TAKEOVER_S)
        alive = [one for one in self._swarm.connections.get(peer, []) if not one.is_closed]
        if not alive:
            return
        best = self._swarm.best_of(alive)
        for one in alive:
            # Of two circuits each end closes only its own: both may have dialled at once, and each
            # would close the one that the other keeps.
            ours = one.muxed_conn.is_initiator and best.muxed_conn.is_initiator
            if one is not best and is_relayed(one) and (ours or not is_relayed(best)):
                await self._close(one)

    async def _close(self, connection: Any) -> None:
        try:
            with trio.move_on_after(1):
                await connection.close()
            with trio.move_on_after(1):
                await connection.muxed_conn.secured_conn.close()
        except Exception as error:  # noqa: BLE001  # closed is closed
            log.debug("closing a circuit: %r", error)

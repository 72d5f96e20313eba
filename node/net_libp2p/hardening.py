"""Subclasses of py-libp2p's components, hardened so that no peer input can end the process.

In py-libp2p, an exception in one stream handler, a malformed RPC or a message during shutdown
propagates to the swarm's nursery, which ends every connection and the process. The classes here
override the methods in which such failures start. They depend on the libp2p version in
`patches.VERSION`.
"""

from __future__ import annotations

import logging
import struct
from collections import Counter, OrderedDict
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from typing import Any, Final
from weakref import WeakSet

import trio
from libp2p.connection_types import ConnectionType
from libp2p.crypto.keys import KeyPair
from libp2p.crypto.x25519 import create_new_key_pair as new_noise_key_pair
from libp2p.custom_types import TProtocol
from libp2p.host.basic_host import BasicHost
from libp2p.network.config import ConnectionConfig, RetryConfig
from libp2p.network.connection.raw_connection import RawConnection
from libp2p.network.exceptions import SwarmException
from libp2p.network.swarm import Swarm
from libp2p.peer.id import ID
from libp2p.peer.peerstore import PeerStore
from libp2p.security.noise.transport import PROTOCOL_ID as NOISE
from libp2p.security.noise.transport import Transport as NoiseTransport
from libp2p.security.secure_session import SecureSession
from libp2p.stream_muxer.muxer_multistream import MuxerMultistream
from libp2p.stream_muxer.yamux import yamux
from libp2p.tools.anyio_service import Service
from libp2p.tools.anyio_service.trio_manager import TrioManager
from libp2p.transport.upgrader import TransportUpgrader

from passby.node import _wakeups
from passby.node.net_libp2p import limits
from passby.node.net_libp2p.addresses import new_tcp
from passby.node.net_libp2p.noise_fast_path import SecureLine
from passby.node.network.limits import SCORE_FLOOD, STREAMS_PER_PEER_MAX
from passby.node.network.subnets import owner_of

PING_EVERY_S: Final = 5
"""Seconds between receiving a yamux ping response and sending the next ping."""
PING_WITHIN_S: Final = 10
"""Seconds to wait for a ping response before disconnecting. A busy peer responds within six.

An unresponsive peer is detected after about PING_EVERY_S + PING_WITHIN_S.
"""
STREAM_UNREAD_MAX: Final = 16 * 1024 * 1024
"""Maximum number of unread bytes across all streams of one connection.

libp2p's yamux does not enforce the receive window, so a peer could otherwise exhaust memory.
"""

HANDSHAKES_MAX: Final = 128
"""Maximum number of concurrent inbound handshakes.

At the limit, a new handshake cancels the oldest one from the source that has the most.
"""
HANDSHAKE_S: Final = 10
"""Timeout in seconds for a handshake. Its three messages take seconds at most on a busy machine."""

_log = logging.getLogger("passby.net")
_HEADER: Final = struct.Struct(yamux.YAMUX_HEADER_FORMAT)


class GuardedManager(TrioManager):  # type: ignore[misc]  # libp2p's classes are untyped here
    """A libp2p service manager that logs a failed task and lets the other tasks continue."""

    def run_task(self, async_fn: Any, *args: Any, **options: Any) -> None:
        """Start a task whose exceptions are logged instead of stopping the service."""

        async def guarded() -> None:
            try:
                await async_fn(*args)
            except Exception as error:  # noqa: BLE001 - peer input can cause any exception
                _log.warning("libp2p task %s failed: %r", async_fn.__qualname__, error)
                muxer = getattr(async_fn, "__self__", None)
                if isinstance(muxer, GuardedYamux):
                    # Without its reader task, the connection would be dead but still look open.
                    await muxer.secured_conn.close()

        options["name"] = options.get("name") or async_fn.__qualname__
        super().run_task(guarded, **options)


@asynccontextmanager
async def run_service(service: Service) -> AsyncIterator[None]:
    """Run a libp2p service under a `GuardedManager` for the duration of the block."""
    async with trio.open_nursery() as nursery:
        manager = GuardedManager(service)
        service._manager = manager
        nursery.start_soon(manager.run)
        await manager.wait_started()
        try:
            yield
        finally:
            await manager.stop()


class GuardedYamux(yamux.Yamux):  # type: ignore[misc]  # libp2p's classes are untyped here
    """A yamux multiplexer that survives cancelled writes, detects dead peers and bounds buffers."""

    _ping_id: int
    _nursery: trio.Nursery

    def __init__(self, session: SecureSession, *args: Any, **options: Any) -> None:
        super().__init__(session, *args, **options)
        self.secured_conn = self._line = SecureLine(session, self._deliver_data_frames)
        self.log_level: Callable[[], int] = lambda: logging.INFO
        """Callback that returns the level at which to log that the peer is unresponsive."""
        self.is_hosting_link: Callable[[], bool] = bool
        """Callback that returns whether this connects a guest and its host on one machine."""
        self._sweep_due = _wakeups.Wakeup()

    async def _stale_stream_sweeper(self) -> None:
        """Reclaim closed streams as libp2p does, but only after a stream was opened or closed."""
        while True:
            if not any(stream.closed for stream in self.streams.values()):
                await self._sweep_due.wait()
            await trio.sleep(yamux._STALE_STREAM_SWEEP_INTERVAL)
            async with self.streams_lock:
                self._sweep_stale_streams()

    async def _write_frame(self, data: bytes) -> None:
        await self._write_whole_frame(data)
        # Yield as libp2p does, so that a task can read a response before a reset follows.
        await trio.lowlevel.checkpoint()

    async def _write_whole_frame(self, data: bytes) -> None:
        async with self._write_lock:
            rest = self._line.write_now(data)
            if rest:
                # The peer cannot parse a partial frame. Cancelling here would desynchronise Noise
                # and break the connection with all its streams.
                with trio.CancelScope(shield=True):
                    await self._line.finish(rest)
        await trio.lowlevel.checkpoint_if_cancelled()

    async def write_data(self, stream: Any, data: bytes) -> None:
        """Write one data frame for a stream, bypassing three libp2p layers and their locks.

        The caller must ensure that the stream is open and that its send window has room for `data`.
        """
        stream.send_window -= len(data)
        header = struct.pack(
            yamux.YAMUX_HEADER_FORMAT, 0, yamux.TYPE_DATA, 0, stream.stream_id, len(data)
        )
        await self._write_whole_frame(header + data)

    async def _read_data_body(self, length: int) -> bytes:
        unread = sum(map(len, self.stream_buffers.values()))
        if unread + length > STREAM_UNREAD_MAX:
            # libp2p would only log a warning when a peer exceeds its receive window.
            await self.secured_conn.close()
            raise trio.BrokenResourceError("the peer exceeded the receive buffer")
        # No per-frame timeout as in libp2p: a peer that withholds the rest of a frame cannot answer
        # pings either, so the ping timeout disconnects it.
        return await self._line.take(length)

    async def _deliver_data_frames(self) -> None:
        """Deliver plain data frames to their streams until a frame needs libp2p's handling.

        Nearly all frames are plain data for an open stream, and libp2p would format a dozen log
        messages for each.
        """
        line, has_delivered = self._line, False
        while True:
            await line.have(yamux.HEADER_SIZE)
            _, frame_type, flags, stream_id, length = _HEADER.unpack_from(line.unread)
            is_plain = (
                frame_type == yamux.TYPE_DATA and not flags and length <= yamux.MAX_WINDOW_SIZE
            )
            if not is_plain or stream_id not in self.streams:
                if flags and frame_type != yamux.TYPE_PING:
                    self._sweep_due.set()
                if has_delivered:
                    # The next frame may be a reset, which discards unread data. Let waiting readers
                    # run first. This takes two rounds, because they may run before or after this
                    # task.
                    await trio.lowlevel.checkpoint()
                    await trio.lowlevel.checkpoint()
                return
            del line.unread[: yamux.HEADER_SIZE]
            data = await self._read_data_body(length)
            # The stream may have been reset while its data was being read.
            if (stream := self.streams.get(stream_id)) is not None:
                self.stream_buffers[stream_id] += data
                stream.recv_window = max(0, stream.recv_window - length)
                self.stream_events[stream_id].set()
                has_delivered = True

    async def _measure_rtt_loop(self) -> None:
        """Ping the peer regularly and disconnect if it is silent. TCP would wait for hours."""
        while not self.event_shutting_down.is_set():
            self._ping_id = (self._ping_id + 1) % 2**32
            self._ping_event = trio.Event()
            self._ping_sent_time = trio.current_time()
            ping = struct.pack(
                yamux.YAMUX_HEADER_FORMAT, 0, yamux.TYPE_PING, yamux.FLAG_SYN, 0, self._ping_id
            )
            # Use a separate task, because a write to an unresponsive peer may block forever.
            self._nursery.start_soon(self._try_write, ping)
            with trio.move_on_after(PING_WITHIN_S):
                await self._ping_event.wait()
            if self.is_hosting_link():
                # The kernel reports a local process's end. Silence means that the machine is busy,
                # and reconnecting would add to its load.
                return
            if not self._ping_event.is_set():
                # If this process was stalled, the response may be waiting unread in the socket.
                with trio.move_on_after(1):
                    await self._ping_event.wait()
            if not self._ping_event.is_set():
                _log.log(
                    self.log_level(),
                    "closing a connection: no response to a ping within %d s",
                    PING_WITHIN_S,
                    extra={"peer": str(self.peer_id)},
                )
                # Close only the socket, and let the reader task clean up. Cleanup started here
                # would be cancelled halfway when the reader ends.
                await self.secured_conn.close()
                return
            await trio.sleep(PING_EVERY_S)

    async def _try_write(self, frame: bytes) -> None:
        try:
            await self._write_frame(frame)
        except Exception as error:  # noqa: BLE001 - the reader also fails, and cleans up
            _log.debug("ping to %s: %r", self.peer_id, error)

    async def close(self, error_code: int = yamux.GO_AWAY_NORMAL) -> None:
        """Send GO_AWAY with a short timeout, then close. libp2p would wait for a blocked writer."""
        if not self.event_shutting_down.is_set():
            go_away = struct.pack(
                yamux.YAMUX_HEADER_FORMAT, 0, yamux.TYPE_GO_AWAY, 0, 0, error_code
            )
            with trio.move_on_after(0.2):
                async with self._write_lock:
                    try:
                        await self.secured_conn.write(go_away)
                    except Exception as error:  # noqa: BLE001 - the peer is already gone
                        _log.debug("goodbye to %s: %r", self.peer_id, error)
            try:
                await self.secured_conn.close()
            except Exception as error:  # noqa: BLE001 - the socket is closed either way
                _log.debug("closing %s: %r", self.peer_id, error)
        await super().close(error_code)


def is_relayed(connection: Any) -> bool:
    """Return whether a libp2p connection goes through a relay."""
    return bool(connection.get_connection_type() == ConnectionType.RELAYED)


class GuardedSwarm(Swarm):  # type: ignore[misc]  # libp2p's classes are untyped here
    """A libp2p swarm that bounds inbound handshakes and frees the slots of closed connections."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._shaking: dict[str, dict[trio.CancelScope, None]] = {}
        """Cancel scopes of the handshakes in progress, by source address or subnet, oldest first.
        """
        self.is_refused: Callable[[str], bool] = lambda _address: False
        """Callback that returns whether to refuse an inbound connection from an IP address."""
        self.called_back: dict[tuple[str, int], ID] = {}
        """Maps each (IP address, port) that is being dialled for hole punching to its peer.

        This node initiates the handshake with such a peer even if the connection arrives inbound.
        """

    async def run(self) -> None:
        """Run the swarm without libp2p's automatic dialler. passby chooses its own peers."""
        self.auto_connector.start = _do_nothing
        await super().run()

    async def dial_peer(self, peer_id: ID) -> list[Any]:
        """Return the open connections to a peer, and never dial it.

        libp2p calls this when it opens a stream, for example for gossip, and would reconnect to a
        peer that was just disconnected. passby's own dials use `dial_addr`.

        Raises:
            SwarmException: the peer is not connected.
        """
        await trio.lowlevel.checkpoint()
        connections = [
            connection for connection in self.get_connections(peer_id) if not connection.is_closed
        ]
        if not connections:
            raise SwarmException(f"{peer_id} is not connected")
        return connections

    async def upgrade_circuit(self, raw: Any, peer: ID | None, where: Any) -> Any:
        """Run the Noise and yamux handshakes over a relay circuit, and return the connection.

        Args:
            raw: the circuit, wrapped as a raw connection.
            peer: the expected peer if this node dialled, or None to accept any peer.
            where: the remote multiaddr to record for an inbound connection.

        Raises:
            Exception: the handshake failed or timed out. libp2p raises many types.
        """
        with trio.fail_after(2 * HANDSHAKE_S):
            if peer is not None:
                return await self.upgrade_outbound_raw_conn(raw, peer)
            return await self.upgrade_inbound_raw_conn(raw, where)

    def listening_sockets(self) -> list[Any]:
        """Return the sockets on which the swarm accepts connections."""
        return [
            socket_listener.socket
            for listener in self.listeners.values()
            for socket_listener in listener.listeners
        ]

    def best_of(self, connections: list[Any]) -> Any:
        """Return the connection to use for new streams: a direct one, or else the newest circuit.

        libp2p would prefer the circuit with the most streams, which is the first to expire.
        """
        direct = [connection for connection in connections if not is_relayed(connection)]
        return super()._best_connection(direct) if direct else connections[-1]

    def _best_connection(self, connections: list[Any]) -> Any:
        return self.best_of(connections)

    async def _handle_inbound_connection(self, read_write_closer: Any, maddr: Any) -> None:
        # Skip libp2p's limit, which counts handshakes and connections together, so that idle
        # connections could take every slot.
        await self._do_handle_inbound_connection(read_write_closer, maddr, None)

    async def greet(self, address: Any, peer: ID) -> None:
        """Dial `address`, verify the peer's id with a Noise handshake, and close the connection.

        Raises:
            Exception: the dial failed, or a different peer responded. libp2p raises many types.
        """
        transport = self.transport_manager.transport_for_dialing(address)
        raw = await transport.dial(address)
        try:
            await self.upgrader.upgrade_security(raw, is_initiator=True, peer_id=peer)
        finally:
            with trio.CancelScope(shield=True), trio.move_on_after(1):
                await raw.close()

    async def _do_handle_inbound_connection(
        self, read_write_closer: Any, maddr: Any, failure_event: Any
    ) -> None:
        # libp2p's method holds this task and its inbound slot until the swarm stops, so after a few
        # hundred reconnects no peer could connect any more.
        del failure_event
        remote = read_write_closer.get_remote_address()
        address = remote[0] if remote else ""
        if self.is_refused(address):
            await read_write_closer.close()
            return
        connection = None
        punched_peer = self.called_back.get(remote) if remote else None
        with self._track_handshake(owner_of(address)):
            try:
                raw = RawConnection(
                    read_write_closer,
                    initiator=punched_peer is not None,
                    addresses=getattr(read_write_closer, "remote_multiaddrs", None),  # WebSocket
                )
                if punched_peer is not None:
                    connection = await self.upgrade_outbound_raw_conn(raw, punched_peer)
                else:
                    connection = await self.upgrade_inbound_raw_conn(raw, maddr)
            except Exception as error:  # noqa: BLE001 - unauthenticated input can cause anything
                _log.debug("handshake with %s: %r", address, error)
        if connection is None:
            with trio.CancelScope(shield=True), trio.move_on_after(1):
                await read_write_closer.close()
            return
        await connection.event_closed.wait()

    def _limit_connections(self, count: int) -> None:
        """Change the maximum number of connections, even while the swarm is running."""
        self.connection_config.max_connections = self.connection_config.high_watermark = count
        self._inbound_limiter.total_tokens = count
        self.upgrader.muxer_multistream.peers_max = count

    @contextmanager
    def _track_handshake(self, owner: str) -> Iterator[None]:
        """Track an inbound handshake from `owner`, cancelling an older one if a limit is reached.

        The cancelled handshake is the oldest from the same source, or from the busiest source if
        the global limit is reached. The new handshake is never refused: honest handshakes finish
        quickly, and idle connections could otherwise lock them out.
        """
        candidates = self._shaking.get(owner, {})
        if len(candidates) < limits.HANDSHAKES_PER_ADDRESS_MAX:
            total = sum(map(len, self._shaking.values()))
            candidates = {} if total < HANDSHAKES_MAX else max(self._shaking.values(), key=len)
        if candidates:
            oldest = next(iter(candidates))
            del candidates[oldest]
            oldest.cancel()
        with trio.CancelScope() as scope:
            self._shaking.setdefault(owner, {})[scope] = None
            try:
                yield
            finally:
                self._shaking[owner].pop(scope, None)
                if not self._shaking[owner]:
                    del self._shaking[owner]


class GuardedMuxers(MuxerMultistream):  # type: ignore[misc]  # libp2p's classes are untyped here
    """Negotiates yamux and creates a `GuardedYamux`. libp2p ignores the registered class."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self.is_kept_out: Callable[[str, str | None], bool] = lambda _peer, _address: False
        """Callback that returns whether to refuse an authenticated peer.

        Its arguments are the peer id and, for a direct inbound connection, the IP address.
        """
        self.peers_max = limits.CONNECTIONS_MAX
        self._muxers_by_peer: dict[ID, WeakSet[GuardedYamux]] = {}

    async def new_conn(self, conn: Any, peer_id: ID) -> GuardedYamux:
        """Negotiate yamux on a secured connection and return its multiplexer.

        Raises:
            BrokenResourceError: the peer is banned or blocked.
        """
        remote = None if conn.is_initiator else conn.get_remote_address()
        if self.is_kept_out(str(peer_id), remote and remote[0]):
            raise trio.BrokenResourceError(f"{peer_id} is kept out")
        await self._selector.select(conn, conn.is_initiator, self.negotiate_timeout)
        muxer = GuardedYamux(conn, peer_id, is_initiator=conn.is_initiator)
        while len(self._muxers_by_peer) > self.peers_max:
            del self._muxers_by_peer[next(iter(self._muxers_by_peer))]
        self._muxers_by_peer.setdefault(peer_id, WeakSet()).add(muxer)
        return muxer

    async def cut(self, peer_id: ID) -> None:
        """Close the sockets of all connections to a peer.

        libp2p treats a connection as closed as soon as it starts closing, and never closes it
        twice. A connection whose close stalls, or that arrives meanwhile, would stay open
        untracked.
        """
        for muxer in list(self._muxers_by_peer.pop(peer_id, ())):
            with trio.CancelScope(shield=True), trio.move_on_after(1):
                await muxer.secured_conn.close()


async def _do_nothing() -> None:
    await trio.lowlevel.checkpoint()


class GuardedHost(BasicHost):  # type: ignore[misc]  # libp2p's classes are untyped here
    """A libp2p host that limits streams per peer and resets a stream whose handler fails."""

    def __init__(self, swarm: GuardedSwarm) -> None:
        self._streams_open: Counter[ID] = Counter()
        self.blame: Callable[[str, float], None] = lambda _peer, _amount: None
        """Callback that lowers a peer's score: (peer id, penalty)."""
        self.is_neighbour: Callable[[str], bool] = lambda _peer: True
        """Callback that returns whether a peer is known to speak passby."""
        super().__init__(
            network=swarm,
            negotiate_timeout=limits.STREAM_NEGOTIATE_S,
            default_protocols=OrderedDict(),
            disable_identify_address_discovery=True,
        )
        # passby has its own identify and ping. libp2p's would disclose every local address, and
        # fill the peer store with unverified ones.
        self.multiselect.handlers.clear()

    def _schedule_identify(self, peer_id: ID, *, reason: str) -> None:
        del peer_id, reason

    async def _push_identify_to_all_peers(self) -> None:
        await trio.lowlevel.checkpoint()

    async def _swarm_stream_handler(self, net_stream: Any) -> None:
        peer = net_stream.muxed_conn.peer_id
        if self._streams_open[peer] >= STREAMS_PER_PEER_MAX:
            if self.is_neighbour(str(peer)):
                self.blame(str(peer), SCORE_FLOOD)
            await reset_quietly(net_stream)
            return
        self._streams_open[peer] += 1
        try:
            await super()._swarm_stream_handler(net_stream)
        except Exception as error:  # noqa: BLE001 - peer input can cause any exception
            level = logging.WARNING if self.is_neighbour(str(peer)) else logging.DEBUG
            _log.log(level, "an inbound stream failed: %r", error, extra={"peer": str(peer)})
            await reset_quietly(net_stream)
        finally:
            self._streams_open[peer] -= 1
            if not self._streams_open[peer]:
                del self._streams_open[peer]


async def reset_quietly(net_stream: Any) -> None:
    """Reset a libp2p stream in any state, ignoring errors. Shielded from cancellation."""
    try:
        with trio.CancelScope(shield=True), trio.move_on_after(1):
            await net_stream.reset()
    except Exception as error:  # noqa: BLE001 - the stream is gone either way
        _log.debug("reset: %r", error)


def new_host(keys: KeyPair) -> GuardedHost:
    """Build a libp2p host that supports only TCP, Noise and yamux.

    With libp2p's default security protocols, an attacker could choose plaintext and connect under
    any peer id without having its key.
    """
    peer_id = ID.from_pubkey(keys.public_key)
    peerstore = PeerStore()
    peerstore.add_key_pair(peer_id, keys)
    noise = NoiseTransport(keys, noise_privkey=new_noise_key_pair().private_key)
    muxers = {TProtocol(yamux.PROTOCOL_ID): GuardedYamux}
    upgrader = TransportUpgrader({NOISE: noise}, muxers, HANDSHAKE_S)
    upgrader.muxer_multistream = GuardedMuxers(muxers, HANDSHAKE_S)
    swarm = GuardedSwarm(
        peer_id,
        peerstore,
        upgrader,
        transports=[new_tcp()],
        retry_config=RetryConfig(max_retries=0),
        connection_config=ConnectionConfig(
            max_connections=limits.CONNECTIONS_MAX,
            min_connections=0,
            low_watermark=0,
            high_watermark=limits.CONNECTIONS_MAX,
            inbound_upgrade_timeout=HANDSHAKE_S,
            outbound_upgrade_timeout=HANDSHAKE_S,
            outbound_stream_protocol_negotiation_timeout=limits.STREAM_NEGOTIATE_S,
            inbound_stream_protocol_negotiation_timeout=limits.STREAM_NEGOTIATE_S,
        ),
    )
    return GuardedHost(swarm)

"""py-libp2p's parts, so guarded that no peer's bytes end the process.

In py-libp2p an exception in one stream handler, one malformed RPC or one message during
shutdown reaches the swarm's nursery and takes every connection and the process with it.
Each class here overrides where that starts. They rest on `library.VERSION`.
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
from libp2p.identity.identify.identify import ID as IDENTIFY
from libp2p.identity.identify.identify import identify_handler_for
from libp2p.network.config import ConnectionConfig, RetryConfig
from libp2p.network.connection.raw_connection import RawConnection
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

from passby.node.net_libp2p import limits
from passby.node.net_libp2p.addresses import new_tcp
from passby.node.net_libp2p.patches import SecureLine
from passby.node.network.limits import SCORE_FLOOD, STREAMS_PER_PEER_MAX
from passby.node.network.subnets import owner_of

PING_EVERY_S: Final = 5
"""Between an answer and the next ping."""
PING_WITHIN_S: Final = 10
"""A frozen peer is noticed after PING_EVERY_S + PING_WITHIN_S; a busy one answers within six."""
STREAM_UNREAD_MAX: Final = 16 * 1024 * 1024
"""Unread bytes of all streams of one connection; yamux does not hold a peer to its window."""

HANDSHAKES_MAX: Final = 128
"""Handshakes under way; beyond, the oldest of whoever has most makes room."""
HANDSHAKE_S: Final = 10
"""A handshake is three messages; two busy cores need at most seconds."""

_log = logging.getLogger("passby.net")
_HEADER: Final = struct.Struct(yamux.YAMUX_HEADER_FORMAT)


class GuardedManager(TrioManager):  # type: ignore[misc]  # libp2p's classes are untyped here
    """A service in which a task that fails is logged, and the other tasks go on."""

    def run_task(self, async_fn: Any, *args: Any, **options: Any) -> None:
        """Run a task that cannot end the service."""

        async def guarded() -> None:
            try:
                await async_fn(*args)
            except Exception as error:  # noqa: BLE001  # whatever a peer's bytes cause
                _log.warning("%s failed in libp2p: %r", async_fn.__qualname__, error)
                muxer = getattr(async_fn, "__self__", None)
                if isinstance(muxer, GuardedYamux):
                    # Without its reader a connection only looks alive.
                    await muxer.secured_conn.close()

        options["name"] = options.get("name") or async_fn.__qualname__
        super().run_task(guarded, **options)


@asynccontextmanager
async def run_service(service: Service) -> AsyncIterator[None]:
    """Run one of libp2p's services, guarded, while the block lasts."""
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
    """A muxer that survives cancelled writes, notices a frozen peer and bounds unread bytes."""

    _ping_id: int
    _nursery: trio.Nursery

    def __init__(self, session: SecureSession, *args: Any, **options: Any) -> None:
        super().__init__(session, *args, **options)
        self.secured_conn = self._line = SecureLine(session, self._take_plain_data)

    async def _write_frame(self, data: bytes) -> None:
        await self._write_at_once(data)
        # As libp2p does: whoever reads an answer has its turn before a reset may follow.
        await trio.lowlevel.checkpoint()

    async def _write_at_once(self, data: bytes) -> None:
        async with self._write_lock:
            rest = self._line.write_now(data)
            if rest:
                # A frame that was cut off by a cancellation is a frame the peer cannot parse: noise
                # loses its place, and the connection with all of its streams is lost.
                with trio.CancelScope(shield=True):
                    await self._line.finish(rest)
        await trio.lowlevel.checkpoint_if_cancelled()

    async def write_data(self, stream: Any, data: bytes) -> None:
        """Write one frame of a stream that is open and has window for it.

        As the stream itself would, past three layers with a lock each.
        """
        stream.send_window -= len(data)
        header = struct.pack(
            yamux.YAMUX_HEADER_FORMAT, 0, yamux.TYPE_DATA, 0, stream.stream_id, len(data)
        )
        await self._write_at_once(header + data)

    async def _read_data_body(self, length: int) -> bytes:
        unread = sum(map(len, self.stream_buffers.values()))
        if unread + length > STREAM_UNREAD_MAX:
            # libp2p only warns when a peer writes past the window it was given.
            await self.secured_conn.close()
            raise trio.BrokenResourceError("the peer sends more than anybody reads")
        # Without libp2p's timer for each: a peer that holds back the rest of a frame answers no
        # ping either, since its answer would lie behind it.
        return await self._line.take(length)

    async def _take_plain_data(self) -> None:
        """Give data to the streams it is for, up to a frame that libp2p has to look at.

        Nearly all frames are plain data for a stream that is there, and libp2p would put together a
        dozen log lines for each.
        """
        line, has_given = self._line, False
        while True:
            await line.have(yamux.HEADER_SIZE)
            _, kind, flags, stream_id, length = _HEADER.unpack_from(line.unread)
            is_plain = kind == yamux.TYPE_DATA and not flags and length <= yamux.MAX_WINDOW_SIZE
            if not is_plain or stream_id not in self.streams:
                if has_given:
                    # It may be a reset, which voids what is unread. Whoever waited for that runs in
                    # the same round as this task, before or after it.
                    await trio.lowlevel.checkpoint()
                    await trio.lowlevel.checkpoint()
                return
            del line.unread[: yamux.HEADER_SIZE]
            data = await self._read_data_body(length)
            # It may have been reset meanwhile.
            if (stream := self.streams.get(stream_id)) is not None:
                self.stream_buffers[stream_id] += data
                stream.recv_window = max(0, stream.recv_window - length)
                self.stream_events[stream_id].set()
                has_given = True

    async def _measure_rtt_loop(self) -> None:
        """Ping, and hang up on a peer that does not answer: TCP would wait for hours."""
        while not self.event_shutting_down.is_set():
            self._ping_id = (self._ping_id + 1) % 2**32
            self._ping_event = trio.Event()
            self._ping_sent_time = trio.current_time()
            ping = struct.pack(
                yamux.YAMUX_HEADER_FORMAT, 0, yamux.TYPE_PING, yamux.FLAG_SYN, 0, self._ping_id
            )
            # A task of its own, since a write to a frozen peer may block for ever.
            self._nursery.start_soon(self._try_write, ping)
            with trio.move_on_after(PING_WITHIN_S):
                await self._ping_event.wait()
            if not self._ping_event.is_set():
                # If it was us who stood still, the answer lies unread in the socket.
                with trio.move_on_after(1):
                    await self._ping_event.wait()
            if not self._ping_event.is_set():
                _log.info("disconnecting %s: it does not answer", self.peer_id)
                # Only the socket. The reader sees it and cleans up; doing that here would
                # be cancelled halfway by the reader's own end.
                await self.secured_conn.close()
                return
            await trio.sleep(PING_EVERY_S)

    async def _try_write(self, frame: bytes) -> None:
        try:
            await self._write_frame(frame)
        except Exception as error:  # noqa: BLE001  # the reader sees the same and cleans up
            _log.debug("ping to %s: %r", self.peer_id, error)

    async def close(self, error_code: int = yamux.GO_AWAY_NORMAL) -> None:
        """Say goodbye if the peer listens, then close; libp2p would wait for a stuck writer."""
        if not self.event_shutting_down.is_set():
            goodbye = struct.pack(
                yamux.YAMUX_HEADER_FORMAT, 0, yamux.TYPE_GO_AWAY, 0, 0, error_code
            )
            with trio.move_on_after(0.2):
                async with self._write_lock:
                    try:
                        await self.secured_conn.write(goodbye)
                    except Exception as error:  # noqa: BLE001  # it is gone: no goodbye needed
                        _log.debug("goodbye to %s: %r", self.peer_id, error)
            try:
                await self.secured_conn.close()
            except Exception as error:  # noqa: BLE001  # closed is closed
                _log.debug("closing %s: %r", self.peer_id, error)
        await super().close(error_code)


def is_relayed(connection: Any) -> bool:
    """Tell whether a connection goes through a relay."""
    return bool(connection.get_connection_type() == ConnectionType.RELAYED)


class GuardedSwarm(Swarm):  # type: ignore[misc]  # libp2p's classes are untyped here
    """Connections, with inbound ones bounded before their handshake and let go when closed."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._shaking: dict[str, dict[trio.CancelScope, None]] = {}
        """Handshakes under way by where they come from, the oldest first."""
        self.is_refused: Callable[[str], bool] = lambda _address: False
        """Whether an IP address is kept out."""
        self.called_back: dict[tuple[str, int], ID] = {}
        """From where a peer calls while we call it, to punch a hole: this end then speaks first,
        whichever of the two calls comes through."""

    async def run(self) -> None:
        """Run, without the dialler of its own choice of peers."""
        self.auto_connector.start = _do_nothing
        await super().run()

    async def upgrade_circuit(self, raw: Any, peer: ID | None, where: Any) -> Any:
        """Make a connection of a stream through a relay.

        Args:
            raw: the stream.
            peer: who must be at its other end, where this node dialled; None to accept anybody.
            where: the address to note for it.

        Raises:
            Exception: libp2p's, of many kinds: the other end is not who it should be, or silent.
        """
        with trio.fail_after(2 * HANDSHAKE_S):
            if peer is not None:
                return await self.upgrade_outbound_raw_conn(raw, peer)
            return await self.upgrade_inbound_raw_conn(raw, where)

    def listening_sockets(self) -> list[Any]:
        """Return the sockets on which others are let in."""
        return [one.socket for listener in self.listeners.values() for one in listener.listeners]

    def best_of(self, connections: list[Any]) -> Any:
        """Return the connection for new streams: a direct one, or else the newest circuit.

        Of circuits libp2p would go on with the one that has most streams, which ends first.
        """
        direct = [one for one in connections if not is_relayed(one)]
        return super()._best_connection(direct) if direct else connections[-1]

    def _best_connection(self, connections: list[Any]) -> Any:
        return self.best_of(connections)

    async def _handle_inbound_connection(self, read_write_closer: Any, maddr: Any) -> None:
        # libp2p counts handshakes and connections together: idle ones would take all the places.
        await self._do_handle_inbound_connection(read_write_closer, maddr, None)

    async def greet(self, address: Any, peer: ID) -> None:
        """Dial, let the peer prove its id, and hang up.

        Raises:
            Exception: libp2p's, of many kinds: it does not answer, or somebody else does.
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
        # libp2p keeps this task, and the connection's place among the inbound ones, until the
        # swarm ends: after some hundred redials nobody could connect any more.
        del failure_event
        remote = read_write_closer.get_remote_address()
        address = remote[0] if remote else ""
        if self.is_refused(address):
            await read_write_closer.close()
            return
        connection = None
        called = self.called_back.get(remote) if remote else None
        with self._shake(owner_of(address)):
            try:
                raw = RawConnection(read_write_closer, initiator=called is not None)
                if called is not None:
                    connection = await self.upgrade_outbound_raw_conn(raw, called)
                else:
                    connection = await self.upgrade_inbound_raw_conn(raw, maddr)
            except Exception as error:  # noqa: BLE001  # anything a stranger sends before noise
                _log.debug("handshake with %s: %r", address, error)
        if connection is None:
            with trio.CancelScope(shield=True), trio.move_on_after(1):
                await read_write_closer.close()
            return
        await connection.event_closed.wait()

    @contextmanager
    def _shake(self, owner: str) -> Iterator[None]:
        """Count a handshake; the oldest of whoever has most under way makes room for it.

        Who is turned away is never the newcomer: an honest handshake is over in a moment, and
        whoever only sits there would otherwise sit in its place.
        """
        crowd = self._shaking.get(owner, {})
        if len(crowd) < limits.HANDSHAKES_PER_ADDRESS_MAX:
            total = sum(map(len, self._shaking.values()))
            crowd = {} if total < HANDSHAKES_MAX else max(self._shaking.values(), key=len)
        if crowd:
            oldest = next(iter(crowd))
            del crowd[oldest]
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
    """Negotiates yamux; libp2p builds its own class, whichever was registered."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self.is_kept_out: Callable[[str, str | None], bool] = lambda _peer, _address: False
        """Whether a peer may not connect, now that it has shown who it is; and from which IP
        address it has come, if it has."""
        self._made: dict[ID, WeakSet[GuardedYamux]] = {}

    async def new_conn(self, conn: Any, peer_id: ID) -> GuardedYamux:
        """Agree on yamux and put the guarded one on the connection.

        Raises:
            BrokenResourceError: the peer is kept out.
        """
        remote = None if conn.is_initiator else conn.get_remote_address()
        if self.is_kept_out(str(peer_id), remote and remote[0]):
            raise trio.BrokenResourceError(f"{peer_id} is kept out")
        await self._selector.select(conn, conn.is_initiator, self.negotiate_timeout)
        made = GuardedYamux(conn, peer_id, is_initiator=conn.is_initiator)
        while len(self._made) > limits.CONNECTIONS_MAX:
            del self._made[next(iter(self._made))]
        self._made.setdefault(peer_id, WeakSet()).add(made)
        return made

    async def cut(self, peer_id: ID) -> None:
        """Close the peer's sockets.

        libp2p counts a connection as closed from when it begins to close it, and does not close
        it twice: one whose close is held up, or that came meanwhile, lived on uncounted.
        """
        for made in list(self._made.pop(peer_id, ())):
            with trio.CancelScope(shield=True), trio.move_on_after(1):
                await made.secured_conn.close()


async def _do_nothing() -> None:
    await trio.lowlevel.checkpoint()


class GuardedHost(BasicHost):  # type: ignore[misc]  # libp2p's classes are untyped here
    """Negotiates streams; a handler that fails costs its stream and nothing else."""

    def __init__(self, swarm: GuardedSwarm) -> None:
        self._streams_open: Counter[ID] = Counter()
        self.blame: Callable[[str, float], None] = lambda _peer, _amount: None
        """Lowers a peer's score."""
        super().__init__(
            network=swarm,
            negotiate_timeout=limits.STREAM_NEGOTIATE_S,
            default_protocols=OrderedDict(),
            disable_identify_address_discovery=True,
        )
        # Others may ask who we are. Pushed identities, and pings, are not on offer: nobody
        # here reads the first, and the muxer answers the second.
        self.multiselect.handlers.clear()
        self.set_stream_handler(IDENTIFY, identify_handler_for(self, use_varint_format=True))

    def _schedule_identify(self, peer_id: ID, *, reason: str) -> None:
        # Its answer would fill the peerstore with a stranger's addresses; what a neighbour
        # speaks is asked when a stream is opened.
        del peer_id, reason

    async def _swarm_stream_handler(self, net_stream: Any) -> None:
        peer = net_stream.muxed_conn.peer_id
        if self._streams_open[peer] >= STREAMS_PER_PEER_MAX:
            self.blame(str(peer), SCORE_FLOOD)
            await reset_quietly(net_stream)
            return
        self._streams_open[peer] += 1
        try:
            await super()._swarm_stream_handler(net_stream)
        except Exception as error:  # noqa: BLE001  # whatever a peer's bytes cause
            _log.warning("a stream from %s failed: %r", peer, error)
            await reset_quietly(net_stream)
        finally:
            self._streams_open[peer] -= 1
            if not self._streams_open[peer]:
                del self._streams_open[peer]


async def reset_quietly(net_stream: Any) -> None:
    """Reset one of libp2p's streams, whatever state it is in."""
    try:
        with trio.CancelScope(shield=True), trio.move_on_after(1):
            await net_stream.reset()
    except Exception as error:  # noqa: BLE001  # it is gone, and that is what was wanted
        _log.debug("reset: %r", error)


def new_host(keys: KeyPair) -> GuardedHost:
    """Build a host that speaks TCP, noise and yamux and nothing else.

    Noise alone, because with libp2p's defaults a stranger can choose plaintext and connect
    under any peer's id without its key.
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

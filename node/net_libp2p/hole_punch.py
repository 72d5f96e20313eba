"""A direct connection between two homes that nobody can call: both dial at once, as the relay saw.

    called  --CONNECT, own address-->  caller     libp2p's DCUtR, on a stream of the circuit
    called  <--CONNECT, own address--  caller
    called  --SYNC-->                  caller     dials at once, the called one half a round trip on

Each router takes the other's first packet for an answer to its own side's. Where TCP makes one
connection of both dials, the caller of the circuit begins the handshake.

A peer chooses no address that we dial. What it names counts only with the IP address from which the
relay says that it is connected, and a home address only for who is seen in the same home: or
anybody could have many nodes knock at somebody else's door. A port there it may choose, since the
router is its own.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from typing import Any, Final

import trio
from libp2p.custom_types import TProtocol
from libp2p.peer.id import ID
from libp2p.protocol_muxer.multiselect_communicator import MultiselectCommunicator
from libp2p.relay.circuit_v2.pb.dcutr_pb2 import HolePunch
from multiaddr import Multiaddr

from passby.node.net_libp2p import limits
from passby.node.net_libp2p.addresses import ListenPort, peer_address
from passby.node.net_libp2p.circuit import RelayStream, relay_in
from passby.node.net_libp2p.hardening import GuardedHost, GuardedSwarm
from passby.node.net_libp2p.relay import Relay
from passby.node.net_libp2p.stream import Libp2pStream
from passby.node.network.interface import PeerId, Stream, StreamHandler
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.peer_exchange import may_hear
from passby.node.network.rpc import Buckets, read_framed
from passby.node.network.subnets import Address, ip_in
from passby.protocol.codec import encode_uvarint
from passby.protocol.discovery_messages import SEEN_ADDRESS_MAX, SeenAddress, parse_seen_address
from passby.protocol.errors import Code, LocalError, RemoteError

PUNCH_TRIES: Final = 3
"""As libp2p's specification has it."""
PUNCH_S: Final = 3
"""One try: a router that is silent has TCP say its first word again after one second."""
PUNCH_PAUSE_S: Final = 0.1
"""Between two dials of one try: a router that refuses at once may let the next one in."""
PUNCH_ADDRESSES_MAX: Final = 8
"""Addresses read of those that a peer gives; an honest one has one or two."""
PUNCHES_PER_HOUR: Final = 30
"""Tries for one peer that asks for them, each a few dials to where it is itself."""
PUNCHES_BURST: Final = 6
"""At once: two connections with PUNCH_TRIES each."""
SEEN_PEERS_MAX: Final = 1024
"""Peers that may be told where others are seen; the oldest goes first."""

# Where a relay sees this node, and where it sees the peer behind it.
#
#     asker     peer id text, its own or another's
#     answerer  the IP address and port from which that peer is connected; nothing if it may not say
#
# Whoever asks about itself may from then on be told of, to peers with whom it has a circuit there:
# they dial each other, and nobody else's word for an address is taken. Who does not want that, such
# as a node that listens nowhere, does not ask, and stays hidden behind its relay.

SEEN_PROTOCOL: Final = "/passby/seen/1"


class WhereSeen:
    """Tells others where it sees them, and asks relays the same.

    Args:
        host: libp2p's.
        port: dials from where this node listens.
        relay: knows the relays, and whose circuits run through here.
        open_stream: as `Network.open_stream`.
    """

    def __init__(
        self,
        host: GuardedHost,
        port: ListenPort,
        relay: Relay,
        open_stream: Callable[[PeerId, str], Awaitable[Stream]],
    ) -> None:
        self._host = host
        self._swarm: GuardedSwarm = host.get_network()
        self._port = port
        self._relay = relay
        self._open_stream = open_stream
        self._willing: dict[PeerId, SeenAddress] = {}
        """Who has asked about itself, and from where."""
        self._from_port: dict[PeerId, Any] = {}
        """Relay -> the connection with it that goes out from the port that listens."""

    # --- answering ---------------------------------------------------------------------

    async def serve(self, stream: Stream) -> None:
        """Tell a peer where it is seen, or a peer with which it has a circuit here."""
        with trio.move_on_after(ASK_WITHIN_S):
            asked = await read_framed(stream, limits.PEER_ID_MAX)
            seen: SeenAddress | None = None
            if asked == stream.peer.encode():
                seen = _end_of(stream)
                self._willing.pop(stream.peer, None)
                if seen is not None:
                    self._willing[stream.peer] = seen
                while len(self._willing) > SEEN_PEERS_MAX:
                    del self._willing[next(iter(self._willing))]
            else:
                peer = asked.decode("ascii", "replace")
                if self._relay.joins(stream.peer, peer):
                    seen = self._willing.get(peer)
            answer = b"" if seen is None else seen.packed
            await stream.send_all(encode_uvarint(len(answer)) + answer)

    # --- asking ------------------------------------------------------------------------

    def has_called(self, relay: PeerId) -> bool:
        """Tell whether a connection with a relay goes out from the port that listens."""
        found = self._from_port.get(relay)
        return found is not None and not found.is_closed

    async def of(self, peer: PeerId, relay: PeerId) -> SeenAddress | None:
        """Return where a relay sees a peer behind it; None where it does not say."""
        return await _ask(await self._open_stream(relay, SEEN_PROTOCOL), peer)

    async def own(self, relay: PeerId) -> SeenAddress | None:
        """Return where the port that this node listens on is seen; None where it has none.

        The connection that it takes stays: while it stands, the router keeps the port open for it.
        """
        if not self._port.is_open:
            return None
        own_id = str(self._host.get_id())
        connection = self._from_port.get(relay)
        if connection is None or connection.is_closed:
            connection = await self._dial(relay)
        if connection is not None:
            while len(self._from_port) >= limits.CONNECTIONS_MAX:
                del self._from_port[next(iter(self._from_port))]
            self._from_port[relay] = connection
            return await _ask(await self._open_on(connection), own_id)
        seen = await _ask(await self._open_stream(relay, SEEN_PROTOCOL), own_id)
        port = None if seen is None else self._port.number(seen.ip.version)
        # Of another port's connection. Most routers keep a port's number where they can.
        return None if seen is None or port is None else SeenAddress(seen.ip, port)

    async def _dial(self, relay: PeerId) -> Any:
        """Return a new connection with a relay, from the port that listens; None without one."""
        address, peer = self._relay.address_of(relay), ID.from_base58(relay)
        ends = [
            str(end)
            for one in self._swarm.connections.get(peer, [])
            for end in one.get_transport_addresses()
        ]
        ip = next((found for end in ends if (found := ip_in(end)) is not None), None)
        if address is None or ip is None:
            return None
        target = SeenAddress(ip, int(str(peer_address(address)[1].value_for_protocol("tcp"))))
        try:
            with trio.fail_after(limits.DIAL_S):
                raw = await self._port.dial(target, speaks_first=True)
                return await self._swarm.upgrade_outbound_raw_conn(raw, peer)
        except Exception as error:  # noqa: BLE001  # libp2p's, of many kinds
            # As for a minute after a connection between the same two ports has ended.
            log.debug("cannot dial %s from the port that listens: %r", target, error)
            return None

    async def _open_on(self, connection: Any) -> Libp2pStream:
        """Open a stream on this connection, and not on whichever libp2p thinks best."""
        protocol = TProtocol(SEEN_PROTOCOL)
        try:
            opened = await connection.new_stream()
            await self._host.multiselect_client.select_one_of(
                [protocol], MultiselectCommunicator(opened), limits.STREAM_NEGOTIATE_S
            )
            opened.set_protocol(protocol)
        except Exception as error:
            raise RemoteError(Code.GONE, f"{SEEN_PROTOCOL}: {error!r}", penalty=0) from error
        return Libp2pStream(opened, SEEN_PROTOCOL)


def _end_of(stream: Stream) -> SeenAddress | None:
    """Return from where the connection of a stream comes; None where only a relay knows."""
    ends = stream.remote_ends() if isinstance(stream, Libp2pStream) else []
    for end in ends:
        try:
            return parse_seen_address(end.to_bytes())
        except RemoteError:
            continue
    return None


async def _ask(stream: Stream, peer: PeerId) -> SeenAddress | None:
    answer = b""
    try:
        with trio.move_on_after(ASK_WITHIN_S):
            await stream.send_all(encode_uvarint(len(peer)) + peer.encode())
            answer = await read_framed(stream, SEEN_ADDRESS_MAX)
    finally:
        with trio.CancelScope(shield=True):
            await stream.reset()
    return parse_seen_address(answer) if answer else None


DCUTR: Final = "/libp2p/dcutr"
log = logging.getLogger("passby.net")


class Puncher:
    """Makes direct connections with peers that are connected through a relay.

    Args:
        host: libp2p's.
        relay: knows the relays, and whose circuits run through here.
        open_stream: as `Network.open_stream`.
        is_direct: whether there is a connection with a peer that needs no relay.
        ask_gate: raises LocalError where a peer, or whoever is at an address, is kept out.
    """

    def __init__(
        self,
        host: GuardedHost,
        relay: Relay,
        open_stream: Callable[[PeerId, str], Awaitable[Stream]],
        is_direct: Callable[[PeerId], bool],
        ask_gate: Callable[[PeerId, Address | None], None],
    ) -> None:
        self._swarm: GuardedSwarm = host.get_network()
        self.port = ListenPort()
        """From where this node dials for it."""
        self.seen = WhereSeen(host, self.port, relay, open_stream)
        """Asks relays where both ends are, and answers others."""
        self.handlers: dict[str, StreamHandler] = {
            DCUTR: self.serve,
            SEEN_PROTOCOL: self.seen.serve,
        }
        self._open_stream = open_stream
        self._is_direct = is_direct
        self._ask_gate = ask_gate
        self._asked = Buckets[PeerId](PUNCHES_PER_HOUR / 3600, PUNCHES_BURST, SEEN_PEERS_MAX)
        self.punched: set[PeerId] = set()
        """Connected peers that are let in by their router because they dialled us: others, and we
        another time, find no door at their address."""

    # --- the one who was called ----------------------------------------------------------

    async def begin(self, peer: PeerId) -> None:
        """Try to get a direct connection with a peer that came through a relay; never raises."""
        if not self.port.is_open:
            return
        try:
            stream = await self._open_stream(peer, DCUTR)
            try:
                relay, line = _relay_of(stream), RelayStream(stream)
                own = await self.seen.own(relay)
                for _ in range(PUNCH_TRIES):
                    if own is not None and await self._begin_once(line, own, relay):
                        log.info("connected directly with %s", peer)
                        return
            finally:
                with trio.CancelScope(shield=True):
                    await stream.reset()
        except (RemoteError, LocalError) as error:
            log.debug("no direct connection with %s: %s", peer, error)
        except Exception:  # ours, or a library's; the relay carries on
            log.exception("a bug in punching a hole to %s", peer)
        log.info("%s stays connected through a relay", peer)

    async def _begin_once(self, line: RelayStream, own: SeenAddress, relay: PeerId) -> bool:
        peer, asked_s = line.stream.peer, trio.current_time()
        await line.send(HolePunch(type=HolePunch.CONNECT, ObsAddrs=[own.packed]))
        answer = await _next(line, HolePunch.CONNECT)
        half_way_s = (trio.current_time() - asked_s) / 2
        target = await self._target(answer, own, peer, relay)
        await line.send(HolePunch(type=HolePunch.SYNC))
        await trio.sleep(half_way_s)
        await self._dial(target, peer, speaks_first=False)
        return self._is_direct(peer)

    # --- the one who called ----------------------------------------------------------------

    async def serve(self, stream: Stream) -> None:
        """Dial a peer that this node has called through a relay, when it says so."""
        peer, relay = stream.peer, _relay_of(stream)
        own = await self.seen.own(relay)
        line = RelayStream(stream)
        while own is not None and not self._is_direct(peer):
            asked = await _next(line, HolePunch.CONNECT)
            if not self._asked.take(peer, trio.current_time()):
                return
            await line.send(HolePunch(type=HolePunch.CONNECT, ObsAddrs=[own.packed]))
            target = await self._target(asked, own, peer, relay)
            await _next(line, HolePunch.SYNC)
            await self._dial(target, peer, speaks_first=True)

    # --- both ------------------------------------------------------------------------------

    async def _target(
        self, said: HolePunch, own: SeenAddress, peer: PeerId, relay: PeerId
    ) -> SeenAddress:
        """Return where a peer is to be dialled."""
        seen = await self.seen.of(peer, relay)
        for packed in said.ObsAddrs[:PUNCH_ADDRESSES_MAX]:
            try:
                named = parse_seen_address(packed)
            except RemoteError:
                continue  # of another transport, as others have them
            if seen is not None and named.ip == seen.ip and may_hear(own.ip, str(named)):
                self._ask_gate(peer, named.ip)
                return named
        raise RemoteError(Code.GONE, "it names no address where the relay sees it", penalty=0)

    async def _dial(self, target: SeenAddress, peer: PeerId, *, speaks_first: bool) -> None:
        """Dial again and again for PUNCH_S, until there is a direct connection."""
        self.punched.add(peer)
        expected = (str(target.ip), target.port)
        if speaks_first:
            self._swarm.called_back[expected] = ID.from_base58(peer)
        try:
            give_up_s = trio.current_time() + PUNCH_S
            while not self._is_direct(peer) and trio.current_time() < give_up_s:
                try:
                    with trio.fail_after(give_up_s - trio.current_time()):
                        raw = await self.port.dial(target, speaks_first=speaks_first)
                except (OSError, trio.TooSlowError) as error:
                    log.debug("punching a hole to %s: %r", target, error)
                    await trio.sleep(PUNCH_PAUSE_S)
                    continue
                if speaks_first:
                    await self._swarm.upgrade_outbound_raw_conn(raw, ID.from_base58(peer))
                else:
                    await self._swarm.upgrade_inbound_raw_conn(raw, Multiaddr(str(target)))
        except Exception as error:  # noqa: BLE001  # libp2p's, of many kinds: another try follows
            log.debug("no handshake through a hole to %s: %r", target, error)
        finally:
            self._swarm.called_back.pop(expected, None)
            if not self._is_direct(peer):
                self.punched.discard(peer)


def _relay_of(stream: Stream) -> PeerId:
    """Return by which relay a stream goes."""
    for end in stream.remote_ends() if isinstance(stream, Libp2pStream) else ():
        relay = relay_in(str(end))
        if relay is not None:
            return relay
    raise RemoteError(Code.GONE, "it is connected without a relay", penalty=0)


async def _next(line: RelayStream, kind: HolePunch.Type.ValueType) -> HolePunch:
    """Return the next message, which must be of a kind."""
    with trio.move_on_after(ASK_WITHIN_S):
        message = await line.message(HolePunch)
        if message.type != kind:
            raise RemoteError(Code.BAD_FIELD, "a step out of turn while punching a hole")
        return message
    raise RemoteError(Code.GONE, "no more is said of a hole to punch", penalty=0)

"""libp2p circuit relay v2, through which a node that cannot be dialled stays reachable.

    target  --RESERVE-->  relay                       the target then stays connected
    source  --CONNECT-->  relay  --CONNECT-->  target
    source  <==========  bytes both ways  ==========>  target

The wire protocols are libp2p's `hop` and `stop`, version 0.2.0, implemented on passby's own
streams. py-libp2p's relay services are not used, because they dial addresses from the peer store
and bypass the connection gate.

Noise runs end to end, so a relay sees which peers communicate and how much, but not the content.
The relay's operator chooses which peers it serves. Circuits are limited in number, duration and
size.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Final

import trio
from libp2p.network.connection.raw_connection import RawConnection
from libp2p.peer.id import ID
from libp2p.relay.circuit_v2.pb.circuit_pb2 import (
    CONNECTION_FAILED,
    NO_RESERVATION,
    OK,
    PERMISSION_DENIED,
    RESERVATION_REFUSED,
    RESOURCE_LIMIT_EXCEEDED,
    UNEXPECTED_MESSAGE,
    HopMessage,
    Reservation,
    Status,
    StopMessage,
)
from libp2p.relay.circuit_v2.pb.circuit_pb2 import Limit as LimitMessage
from libp2p.relay.circuit_v2.pb.circuit_pb2 import PeerId as PeerMessage
from multiaddr import Multiaddr

from passby.node.net_libp2p import limits
from passby.node.net_libp2p.circuit import CIRCUIT, Circuit, RelayStream, as_connection
from passby.node.network.interface import DialError, PeerId, RelayUse, Stream
from passby.node.network.limits import ASK_WITHIN_S, REDIAL_FIRST_S, REDIAL_MAX_S, STREAM_READ_MAX
from passby.node.network.rpc import Buckets
from passby.protocol.errors import Code, LocalError, RemoteError
from passby.protocol.i18n import gettext as _

RELAY_CIRCUIT_BYTES: Final = 2**30
"""Maximum number of bytes relayed over one circuit in each direction.

Circuit relay v2 counts per direction (see "Reservation" in its specification). The limit is about
ten times the size of a neighbourhood's ledger.
"""
RELAY_CIRCUIT_LEAST_S: Final = 10
"""Minimum number of seconds that a circuit is used before it is replaced."""

RELAY_ID_MAX: Final = 64
"""Maximum size in bytes of a peer id in a relay message. An Ed25519 peer id has 38."""
RELAY_PLACES_MAX: Final = 32
"""Maximum number of reservations that a relay grants, enough for a family and its friends."""
RELAY_PLACE_S: Final = 3600
"""Lifetime of a relay reservation in seconds.

The client renews it halfway through. A reservation also ends when its connection closes.
"""
RELAY_LOOK_S: Final = 1.0
"""Seconds between checks that this node is still connected to its relay."""
RELAY_CIRCUITS_MAX: Final = 128
"""Maximum number of circuits through one relay.

Each costs two streams and up to STREAM_READ_MAX bytes in transit.
"""
RELAY_CIRCUITS_PER_TARGET_MAX: Final = 24
"""Maximum number of circuits to one target.

They count towards the target's STREAMS_PER_PEER_MAX, which must leave room for other streams.
"""
RELAY_CIRCUIT_S: Final = 24 * 3600
"""Maximum lifetime of a circuit in seconds. A short limit would interrupt sync."""
RELAY_CIRCUIT_WORN: Final = 0.9
"""Fraction of a circuit's time or data limit after which a replacement is dialled.

The remainder carries the traffic until the replacement is ready.
"""
RELAY_CALLS_PER_S: Final = 0.2
"""Maximum rate of CONNECT requests per second from one source. Each costs the target a stream."""
RELAY_CALLS_BURST: Final = 24
"""Burst size of the CONNECT rate limit, equal to the maximum number of circuits per target."""
RELAY_SOURCES_MAX: Final = 1024
"""Maximum number of sources in the CONNECT rate limiter. The oldest is evicted and reset.

Also bounds the number of relay addresses remembered from outbound circuits.
"""

HOP: Final = "/libp2p/circuit/relay/0.2.0/hop"
STOP: Final = "/libp2p/circuit/relay/0.2.0/stop"
log = logging.getLogger("passby.net")


class Relay:
    """All three roles of circuit relay v2 for one node: relay, target and source.

    Args:
        own_id: this node's peer id.
        open_stream: opens a stream to a peer, like `Network.open_stream`.
        connect: connects to an address, like `Network.connect`.
        is_here: returns the trio time at which a peer connected, or None if it is not connected.
        upgrade: turns a circuit into a connection, like `GuardedSwarm.upgrade_circuit`.
        refuses: returns whether a peer is banned or blocked.
        relays: multiaddrs of the configured relays, on which this node holds reservations.
    """

    def __init__(
        self,
        own_id: ID,
        open_stream: Callable[[PeerId, str], Awaitable[Stream]],
        connect: Callable[..., Awaitable[PeerId]],
        is_here: Callable[[PeerId], float | None],
        upgrade: Callable[[RawConnection, ID | None, Multiaddr], Awaitable[Any]],
        refuses: Callable[[PeerId], bool],
        relays: Sequence[str],
    ) -> None:
        self._own_id = own_id
        self._open_stream = open_stream
        self._connect = connect
        self._is_here = is_here
        self._upgrade = upgrade
        self._refuses = refuses
        self.serves: Callable[[PeerId], bool] = lambda _peer: False
        """Callback that returns whether a peer may have a reservation on this node."""
        self._relays = tuple(relays)
        self._places: dict[PeerId, tuple[float, float]] = {}
        """Reservations granted by this node: peer -> (connected since, expiry), in trio time."""
        self._calls = Buckets[PeerId](RELAY_CALLS_PER_S, RELAY_CALLS_BURST, RELAY_SOURCES_MAX)
        self._circuits: list[tuple[PeerId, PeerId]] = []
        """The (source, target) pair of each circuit that this node is relaying."""
        self._carried = 0
        """Total bytes relayed in both directions since the node started."""
        self._reserved: dict[PeerId, tuple[str, float, float]] = {}
        """This node's own reservations: relay -> (its address, connected since, expiry)."""
        self._dialled: dict[PeerId, str] = {}
        """The address of each relay through which this node has dialled another peer."""
        self._tasks: trio.Nursery | None = None

    # --- relaying for others -----------------------------------------------------------

    async def hop(self, stream: Stream) -> None:
        """Handle a `hop` stream: a request for a reservation, or for a circuit to a target."""
        line = RelayStream(stream)
        asked: HopMessage | None = None
        with trio.move_on_after(ASK_WITHIN_S):
            asked = await line.message(HopMessage)
        if asked is None:
            return
        if asked.type == HopMessage.RESERVE:
            await self._reserve(line)
        elif asked.type == HopMessage.CONNECT:
            await self._bridge(line, _peer_in(asked))
        else:
            await _answer(line, UNEXPECTED_MESSAGE)

    async def _reserve(self, line: RelayStream) -> None:
        peer, now_s = line.stream.peer, trio.current_time()
        since_s = self._is_here(peer)
        if since_s is None or not self.serves(peer):
            await _answer(line, PERMISSION_DENIED)
            return
        for gone in [one for one in self._places if not self._has_place(one)]:
            del self._places[gone]
        if peer not in self._places and len(self._places) >= RELAY_PLACES_MAX:
            await _answer(line, RESERVATION_REFUSED)
            return
        self._places[peer] = (since_s, now_s + RELAY_PLACE_S)
        expire = int(time.time()) + RELAY_PLACE_S
        answer = HopMessage(type=HopMessage.STATUS, status=OK, limit=_limit())
        answer.reservation.CopyFrom(Reservation(expire=expire))
        await line.send(answer)

    def use(self) -> RelayUse:
        """Return the peers that hold a reservation on this node, and the bytes relayed."""
        peers = tuple(one for one in self._places if self._has_place(one))
        return RelayUse(peers, RELAY_PLACES_MAX, self._carried)

    def _count(self, carried: int) -> None:
        self._carried += carried

    def _has_place(self, peer: PeerId) -> bool:
        since_s, until_s = self._places.get(peer, (0.0, 0.0))
        # A reservation ends with the connection on which it was granted.
        return trio.current_time() < until_s and self._is_here(peer) == since_s

    async def _bridge(self, line: RelayStream, target: PeerId | None) -> None:
        source = line.stream.peer
        refusal = CONNECTION_FAILED if target is None else self._refusal(source, target)
        if target is None or refusal is not None:
            await _answer(line, refusal or CONNECTION_FAILED)
            return
        pair = (source, target)
        self._circuits.append(pair)
        try:
            far = await self._call(source, target)
            if far is None:
                await _answer(line, CONNECTION_FAILED)
                return
            try:
                await _answer(line, OK, _limit())
                await _carry(line, far, self._count)
            finally:
                with trio.CancelScope(shield=True):
                    await far.stream.reset()
                    await line.stream.reset()
        finally:
            self._circuits.remove(pair)

    def _refusal(self, source: PeerId, target: PeerId) -> Status.ValueType | None:
        if not self._has_place(target):
            return NO_RESERVATION
        if self._refuses(target) or self._refuses(source) or source == target:
            return PERMISSION_DENIED
        sources = sum(one == source for one, _ in self._circuits)
        targets = sum(one == target for _, one in self._circuits)
        if (
            len(self._circuits) >= RELAY_CIRCUITS_MAX
            or sources >= limits.RELAY_CIRCUITS_PER_SOURCE_MAX
            or targets >= RELAY_CIRCUITS_PER_TARGET_MAX
            or not self._calls.take(source, trio.current_time())
        ):
            return RESOURCE_LIMIT_EXCEEDED
        return None

    async def _call(self, source: PeerId, target: PeerId) -> RelayStream | None:
        """Ask the target to accept a circuit. Returns its `stop` stream, or None on failure."""
        stream: Stream | None = None
        said = 0
        with trio.move_on_after(ASK_WITHIN_S):
            try:
                stream = await self._open_stream(target, STOP)
                far = RelayStream(stream)
                peer = PeerMessage(id=ID.from_base58(source).to_bytes())
                await far.send(StopMessage(type=StopMessage.CONNECT, peer=peer, limit=_limit()))
                said = (await far.message(StopMessage)).status
            except RemoteError as error:
                log.debug("relaying to %s: %s", target, error)
            else:
                if said == OK:
                    return far
        if stream is not None:
            with trio.CancelScope(shield=True):
                await stream.reset()
        return None

    # --- being relayed -----------------------------------------------------------------

    def addresses(self) -> list[str]:
        """Return the relayed multiaddrs at which this node can currently be dialled."""
        return [
            f"{address}{CIRCUIT}{self._own_id}"
            for peer, (address, since_s, until_s) in self._reserved.items()
            if self._is_here(peer) == since_s and trio.current_time() < until_s
        ]

    def start(self, tasks: trio.Nursery) -> None:
        """Start a task in the nursery `tasks` that maintains each configured reservation."""
        self._tasks = tasks
        for address in self._relays:
            tasks.start_soon(self._keep_place, address)

    def stop(self) -> None:
        """Stop starting background tasks. Running tasks end with their nursery."""
        self._tasks = None

    async def ask_place(self, address: str) -> None:
        """Request a reservation from the relay at `address`.

        A background task renews it until the relay disconnects or refuses.

        Raises:
            LocalError: the relay cannot be dialled.
            RemoteError: the relay refused the request or did not respond.
        """
        peer = await self._connect(address, keep=False)
        await self._renew(peer, address)
        if self._tasks is not None:
            self._tasks.start_soon(self._hold_place, peer, address)

    async def _hold_place(self, peer: PeerId, address: str) -> None:
        since_s = self._reserved[peer][1]
        try:
            while self._is_here(peer) == since_s:
                await self._while_kept(peer)
                if self._is_here(peer) == since_s:
                    await self._renew(peer, address)
        except RemoteError as error:
            log.info("the relay %s keeps no place any more: %s", address, error)

    def address_of(self, relay: PeerId) -> str | None:
        """Return the address of a relay that this node has used, or None for any other peer."""
        kept = self._reserved.get(relay)
        return self._dialled.get(relay) if kept is None else kept[0]

    def joins(self, one: PeerId, other: PeerId) -> bool:
        """Return whether this node is relaying a circuit between two peers."""
        return (one, other) in self._circuits or (other, one) in self._circuits

    async def _keep_place(self, address: str) -> None:
        wait_s = REDIAL_FIRST_S
        while True:
            try:
                peer = await self._connect(address)
                await self._renew(peer, address)
            except LocalError as error:
                log.info("the relay %s cannot be used: %s", address, error)
            except RemoteError as error:
                log.info("the relay %s does not accept this node: %s", address, error)
            else:
                wait_s = REDIAL_FIRST_S
                await self._while_kept(peer)
                continue
            await trio.sleep(wait_s)
            wait_s = min(2 * wait_s, REDIAL_MAX_S)

    async def _while_kept(self, peer: PeerId) -> None:
        """Wait until a reservation is due for renewal or its connection is lost."""
        _, since_s, until_s = self._reserved[peer]
        renew_at_s = until_s - RELAY_PLACE_S / 2
        while True:
            await trio.sleep(RELAY_LOOK_S)
            if self._is_here(peer) != since_s or trio.current_time() >= renew_at_s:
                return

    async def _renew(self, peer: PeerId, address: str) -> None:
        since_s = self._is_here(peer)
        answer: HopMessage | None = None
        stream = await self._open_stream(peer, HOP)
        try:
            with trio.move_on_after(ASK_WITHIN_S):
                line = RelayStream(stream)
                await line.send(HopMessage(type=HopMessage.RESERVE))
                answer = await line.message(HopMessage)
        finally:
            with trio.CancelScope(shield=True):
                await stream.reset()
        if answer is None or answer.status != OK or since_s is None:
            said = "nothing" if answer is None else answer.status
            raise RemoteError(Code.GONE, f"it said {said}", penalty=0)
        # Convert the expiry to a bounded duration, because the two clocks may differ.
        left_s = answer.reservation.expire - time.time()
        kept_s = min(RELAY_PLACE_S, max(float(RELAY_LOOK_S), left_s))
        self._reserved[peer] = (address, since_s, trio.current_time() + kept_s)

    async def accept(self, stream: Stream) -> None:
        """Handle a `stop` stream: accept an inbound circuit from one of this node's relays."""
        line = RelayStream(stream)
        asked: StopMessage | None = None
        with trio.move_on_after(ASK_WITHIN_S):
            asked = await line.message(StopMessage)
        if asked is None:
            return
        source = _peer_in(asked)
        answer = StopMessage(type=StopMessage.STATUS, status=OK)
        if asked.type != StopMessage.CONNECT or source is None:
            answer.status = UNEXPECTED_MESSAGE
        elif stream.peer not in self._reserved or self._refuses(source):
            answer.status = PERMISSION_DENIED
        await line.send(answer)
        if answer.status != OK:
            return
        try:
            circuit = Circuit(line, RELAY_CIRCUIT_BYTES)
            connection = await self._upgrade(*as_connection(circuit, stream.peer, None))
        except Exception as error:
            raise RemoteError(Code.GONE, f"no handshake by relay: {error!r}", penalty=0) from error
        # Returning would close the stream that carries the connection.
        await connection.event_closed.wait()

    # --- dialling through a relay ------------------------------------------------------

    async def dial(self, relay_address: str, target: ID) -> None:
        """Connect to `target` through the relay at `relay_address`.

        Raises:
            LocalError: the relay cannot be reached, or cannot open a circuit to the target.
            Exception: the handshake with the target failed. libp2p raises many types.
        """
        relay = await self._connect(relay_address, keep=False)
        answer: HopMessage | None = None
        stream: Stream | None = None
        try:
            stream = await self._open_stream(relay, HOP)
            line = RelayStream(stream)
            with trio.move_on_after(2 * ASK_WITHIN_S):
                peer = PeerMessage(id=target.to_bytes())
                await line.send(HopMessage(type=HopMessage.CONNECT, peer=peer))
                answer = await line.message(HopMessage)
        except RemoteError as error:
            if stream is not None:
                with trio.CancelScope(shield=True):
                    await stream.reset()
            raise LocalError(
                _("{relay} relays nothing: {error}.", relay=relay, error=error),
                "ask the neighbour for a new invite",
            ) from error
        except trio.Cancelled:
            # For example, another of the peer's addresses has connected first.
            if stream is not None:
                with trio.CancelScope(shield=True):
                    await stream.reset()
            raise
        if answer is None or answer.status != OK:
            with trio.CancelScope(shield=True):
                await stream.reset()
            why = "it does not answer" if answer is None else _WHY.get(answer.status, "it refuses")
            raise DialError(
                _(
                    "{target} cannot be reached through the relay {relay}: {why}.",
                    target=target,
                    relay=relay,
                    why=why,
                ),
                "try again later",
            )
        most = answer.limit.data or RELAY_CIRCUIT_BYTES
        circuit = Circuit(line, most * RELAY_CIRCUIT_WORN)
        connection = await self._upgrade(*as_connection(circuit, relay, target))
        self._dialled[relay] = relay_address
        while len(self._dialled) > RELAY_SOURCES_MAX:
            del self._dialled[next(iter(self._dialled))]
        if self._tasks is not None:
            most_s = answer.limit.duration or RELAY_CIRCUIT_S
            self._tasks.start_soon(
                self._replace_in_time, connection, circuit, most_s, relay_address, target
            )

    async def _replace_in_time(
        self, connection: Any, circuit: Circuit, most_s: float, relay_address: str, target: ID
    ) -> None:
        """Dial a new circuit before the relay closes this one, so the peer stays connected.

        `Takeover` closes the old circuit once the new one is up.
        """
        began_s = trio.current_time()
        with trio.move_on_after(most_s * RELAY_CIRCUIT_WORN):
            async with trio.open_nursery() as first:

                async def wait(event: trio.Event) -> None:
                    await event.wait()
                    first.cancel_scope.cancel()

                first.start_soon(wait, circuit.used_up)
                first.start_soon(wait, connection.event_closed)
        # A relay with tiny limits must not be able to force a tight redial loop.
        await trio.sleep_until(began_s + RELAY_CIRCUIT_LEAST_S)
        if connection.is_closed:
            return
        try:
            await self.dial(relay_address, target)
        except Exception as error:  # noqa: BLE001 - libp2p raises many types; a redial follows
            log.info("the circuit to %s ends, and there is no other: %r", target, error)


_WHY: Final = {
    RESOURCE_LIMIT_EXCEEDED: "it relays as much as it may",
    PERMISSION_DENIED: "it does not allow that",
    NO_RESERVATION: "the peer is not connected with it",
    CONNECTION_FAILED: "the peer does not answer it",
}


def _limit() -> LimitMessage:
    return LimitMessage(duration=RELAY_CIRCUIT_S, data=RELAY_CIRCUIT_BYTES)


async def _answer(
    line: RelayStream, status: Status.ValueType, limit: LimitMessage | None = None
) -> None:
    await line.send(HopMessage(type=HopMessage.STATUS, status=status, limit=limit))


def _peer_in(message: HopMessage | StopMessage) -> PeerId | None:
    """Return the peer id in a relay message, or None if its length is invalid."""
    raw = message.peer.id
    if not 2 <= len(raw) <= RELAY_ID_MAX:
        return None
    return str(ID(raw).to_base58())


async def _carry(near: RelayStream, far: RelayStream, count: Callable[[int], None]) -> None:
    """Copy bytes both ways until a stream ends or the circuit's time or data limit is hit."""

    async def one_way(source: RelayStream, sink: RelayStream, scope: trio.CancelScope) -> None:
        left = RELAY_CIRCUIT_BYTES
        try:
            while data := await source.read(STREAM_READ_MAX):
                left -= len(data)
                if left < 0:
                    break
                await sink.stream.send_all(data)
                count(len(data))
        except RemoteError as error:
            log.debug("a circuit ends: %s", error)
        scope.cancel()

    with trio.move_on_after(RELAY_CIRCUIT_S):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(one_way, near, far, nursery.cancel_scope)
            nursery.start_soon(one_way, far, near, nursery.cancel_scope)

"""Circuit relay v2: a node that nobody can dial is reached through one that it trusts.

    target  --RESERVE-->  relay                       and stays connected with it
    source  --CONNECT-->  relay  --CONNECT-->  target
    source  <==========  bytes both ways  ==========>  target

The wire is libp2p's (`hop` and `stop` of version 0.2.0), spoken over our own streams; py-libp2p's
services for it are not used, since they dial what the peerstore holds, past the gate. Noise runs
from end to end: a relay sees who speaks with whom and how much, but not what. Whom a relay serves
is its owner's choice; what it does for them is bounded by number, time and bytes.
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
"""Bytes of one circuit in each direction, as circuit relay v2 counts them ("Reservation"): a
neighbourhood's ledger ten times."""
RELAY_CIRCUIT_LEAST_S: Final = 10
"""How long a circuit is used at least before another is made in its place."""

RELAY_ID_MAX: Final = 64
"""Bytes of a peer id: 38 of an Ed25519 key."""
RELAY_PLACES_MAX: Final = 32
"""Peers for which a place is kept: a family and its friends."""
RELAY_PLACE_S: Final = 3600
"""A place is asked for again after half of it, and is gone with the connection."""
RELAY_LOOK_S: Final = 1.0
"""How often a node looks whether its relay is still there."""
RELAY_CIRCUITS_MAX: Final = 128
"""Circuits through one node: each costs two streams and up to STREAM_READ_MAX on its way."""
RELAY_CIRCUITS_PER_TARGET_MAX: Final = 24
"""Of the target's STREAMS_PER_PEER_MAX, which its own streams have to share."""
RELAY_CIRCUIT_S: Final = 24 * 3600
"""A circuit is made anew after a day; a short one would cut sync in the middle."""
RELAY_CIRCUIT_WORN: Final = 0.9
"""Of a circuit's time or bytes, after which another is made: what is left carries on meanwhile."""
RELAY_CALLS_PER_S: Final = 0.2
"""Calls that one source may have a target asked to take; each costs the target a stream."""
RELAY_CALLS_BURST: Final = 24
"""At once: as many as one target may have circuits."""
RELAY_SOURCES_MAX: Final = 1024
"""Sources whose calls are counted; the oldest goes first, and starts afresh."""

HOP: Final = "/libp2p/circuit/relay/0.2.0/hop"
STOP: Final = "/libp2p/circuit/relay/0.2.0/stop"
log = logging.getLogger("passby.net")


class Relay:
    """One node's part in relaying: it may serve others, and be served.

    Args:
        own_id: this node's.
        open_stream: as `Network.open_stream`.
        connect: as `Network.connect`.
        is_here: gives since when a peer is connected, by trio's clock; None if it is not.
        upgrade: makes a connection of a circuit: (raw, the peer dialled or None, where) -> it.
        refuses: whether a peer is kept out.
        relays: addresses of those that keep one for this node.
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
        """For whom this node keeps a place."""
        self._relays = tuple(relays)
        self._places: dict[PeerId, tuple[float, float]] = {}
        """For whom a place is kept here: connected since, and until; both by trio's clock."""
        self._calls = Buckets[PeerId](RELAY_CALLS_PER_S, RELAY_CALLS_BURST, RELAY_SOURCES_MAX)
        self._circuits: list[tuple[PeerId, PeerId]] = []
        """(source, target) of those that run through here."""
        self._carried = 0
        """Bytes that went through here since the start, both ways."""
        self._reserved: dict[PeerId, tuple[str, float, float]] = {}
        """Where a place is kept for this node: address, connected since, until."""
        self._dialled: dict[PeerId, str] = {}
        """Relays through which others were dialled -> the address of each."""
        self._tasks: trio.Nursery | None = None

    # --- relaying for others -----------------------------------------------------------

    async def hop(self, stream: Stream) -> None:
        """Serve a peer that wants a place here, or a connection with a peer that has one."""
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
        """Return for whom a place is kept, and what was carried."""
        peers = tuple(one for one in self._places if self._has_place(one))
        return RelayUse(peers, RELAY_PLACES_MAX, self._carried)

    def _count(self, carried: int) -> None:
        self._carried += carried

    def _has_place(self, peer: PeerId) -> bool:
        since_s, until_s = self._places.get(peer, (0.0, 0.0))
        # A place lasts no longer than the connection on which it was given.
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
        """Return a stream to the target, if that agrees to speak with the source."""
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
        """Return where this node is reached through others, as of now."""
        return [
            f"{address}{CIRCUIT}{self._own_id}"
            for peer, (address, since_s, until_s) in self._reserved.items()
            if self._is_here(peer) == since_s and trio.current_time() < until_s
        ]

    def start(self, tasks: trio.Nursery) -> None:
        """Keep a place with each relay of the settings from now on, in `tasks`."""
        self._tasks = tasks
        for address in self._relays:
            tasks.start_soon(self._keep_place, address)

    def stop(self) -> None:
        """Begin nothing more."""
        self._tasks = None

    async def ask_place(self, address: str) -> None:
        """Ask the peer there for a place, and keep it until the peer goes or refuses."""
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
        """Return where a relay is that this node is reached through, or reaches others through."""
        kept = self._reserved.get(relay)
        return self._dialled.get(relay) if kept is None else kept[0]

    def joins(self, one: PeerId, other: PeerId) -> bool:
        """Tell whether a circuit between two peers runs through here."""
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
        """Return when the place is lost, or half of its time is over."""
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
        # By how long, not until when: two clocks differ.
        left_s = answer.reservation.expire - time.time()
        kept_s = min(RELAY_PLACE_S, max(float(RELAY_LOOK_S), left_s))
        self._reserved[peer] = (address, since_s, trio.current_time() + kept_s)

    async def accept(self, stream: Stream) -> None:
        """Accept a connection that a relay brings."""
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
        # When this returns the stream is closed.
        await connection.event_closed.wait()

    # --- dialling through a relay ------------------------------------------------------

    async def dial(self, relay_address: str, target: ID) -> None:
        """Connect with a peer through the relay at that address.

        Raises:
            Exception: libp2p's, of many kinds, if the other end is not who it should be.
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
            # Another of the peer's addresses has answered first.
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
        """Dial once more before the relay ends a circuit, so that the peer is never away.

        Whoever sees the second connection closes the first: `Takeover`.
        """
        began_s = trio.current_time()
        with trio.move_on_after(most_s * RELAY_CIRCUIT_WORN):
            async with trio.open_nursery() as first:

                async def wait(event: trio.Event) -> None:
                    await event.wait()
                    first.cancel_scope.cancel()

                first.start_soon(wait, circuit.used_up)
                first.start_soon(wait, connection.event_closed)
        # A relay that allows next to nothing must not have us do nothing else.
        await trio.sleep_until(began_s + RELAY_CIRCUIT_LEAST_S)
        if connection.is_closed:
            return
        try:
            await self.dial(relay_address, target)
        except Exception as error:  # noqa: BLE001  # libp2p's, of many kinds; it is redialled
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
    """Return the peer that a message names; None for what is no peer id."""
    raw = message.peer.id
    if not 2 <= len(raw) <= RELAY_ID_MAX:
        return None
    return str(ID(raw).to_base58())


async def _carry(near: RelayStream, far: RelayStream, count: Callable[[int], None]) -> None:
    """Carry bytes both ways until one end breaks, or the circuit's time or bytes are used up."""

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

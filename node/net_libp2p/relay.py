"""libp2p circuit relay v2, through which a node that cannot be dialled stays reachable.

    target  --RESERVE-->  relay                       the target then stays connected
    source  --CONNECT-->  relay  --CONNECT-->  target
    source  <==========  bytes both ways  ==========>  target

The wire protocols are libp2p's `hop` and `stop`, version 0.2.0, implemented on passby's own
streams. py-libp2p's relay services are not used, because they dial addresses from the peer store
and bypass the connection gate.

Noise runs end to end, so a relay sees which peers communicate and how much, but not the content.

This module opens and accepts circuits. `relay_service` forwards them for other nodes,
`relay_reservations` maintains this node's reservations, and `circuit_replacement` dials a new
circuit before the relay ends the old one.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any, Final, TypeVar, overload

import trio
from libp2p.network.connection.raw_connection import RawConnection
from libp2p.peer.id import ID
from libp2p.relay.circuit_v2.pb.circuit_pb2 import (
    CONNECTION_FAILED,
    NO_RESERVATION,
    OK,
    PERMISSION_DENIED,
    RESOURCE_LIMIT_EXCEEDED,
    UNEXPECTED_MESSAGE,
    HopMessage,
    StopMessage,
)
from libp2p.relay.circuit_v2.pb.circuit_pb2 import PeerId as PeerMessage
from multiaddr import Multiaddr

from passby.node.net_libp2p.circuit import HOP as HOP  # noqa: PLC0414 - re-exported
from passby.node.net_libp2p.circuit import STOP as STOP  # noqa: PLC0414 - re-exported
from passby.node.net_libp2p.circuit import (
    Circuit,
    CircuitLimit,
    RelayStream,
    as_connection,
    peer_in,
)
from passby.node.net_libp2p.circuit_replacement import CircuitReplacement
from passby.node.net_libp2p.relay_reservations import Reservations
from passby.node.net_libp2p.relay_service import RELAY_SOURCES_MAX, RelayService
from passby.node.network.interface import DialError, PeerId, RelayUse, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.protocol.errors import Code, LocalError, RemoteError
from passby.protocol.i18n import gettext as _

log = logging.getLogger("passby.net")
_T = TypeVar("_T")


class Relay:
    """All three roles of circuit relay v2 for one node: relay, target and source.

    Args:
        own_id: this node's peer id.
        open_stream: opens a stream to a peer, like `Network.open_stream`.
        connect: connects to a relay's address, like `Libp2pNetwork.connect_server`.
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
        self._open_stream = open_stream
        self._connect = connect
        self._upgrade = upgrade
        self._refuses = refuses
        self._relays = tuple(relays)
        self.service = RelayService(own_id, open_stream, is_here, refuses)
        self._reservations = Reservations(own_id, open_stream, connect, is_here, self._log_limit)
        self._maintain_reservation = self._reservations.maintain
        self._replacement = CircuitReplacement(own_id)
        self._dialled_relays: dict[PeerId, str] = {}
        """The address of each relay through which this node has dialled another peer."""
        self._logged_limits: dict[PeerId, CircuitLimit] = {}
        self._nursery: trio.Nursery | None = None

    def start(self, tasks: trio.Nursery) -> None:
        """Start a task in the nursery `tasks` that maintains each configured relay reservation."""
        self._nursery = tasks
        for address in self._relays:
            tasks.start_soon(self._maintain_reservation, address)

    @overload
    def stop(self) -> None: ...
    @overload
    def stop(self, stream: Stream) -> Awaitable[None]: ...
    def stop(self, stream: Stream | None = None) -> Awaitable[None] | None:
        """Stop starting background tasks. Running tasks end with their nursery.

        `await stop(stream)` is a deprecated alias of `await accept(stream)`, and stops nothing.
        """
        if stream is not None:
            return self.accept(stream)
        self._nursery = None
        return None

    def _log_limit(self, relay: PeerId, limit: CircuitLimit) -> None:
        """Log a relay's limit the first time that it is seen, if it affects ordinary use."""
        if limit.is_tight and self._logged_limits.get(relay) != limit:
            _remember(self._logged_limits, relay, limit)
            bounds = (f"{limit.data / 1024:.0f} KiB", f"{limit.duration_s:.0f} s")
            log.info(
                "this relay ends each circuit after %s; transfers continue on new circuits",
                " or ".join(
                    text for text, value in zip(bounds, limit, strict=True) if value < math.inf
                ),
                extra={"peer": relay},
            )

    def _new_circuit(self, relay_stream: RelayStream, message: HopMessage | StopMessage) -> Circuit:
        limit = CircuitLimit.stated_in(message)
        self._log_limit(relay_stream.stream.peer, limit)
        return Circuit(relay_stream, *limit)

    # --- relaying for others -----------------------------------------------------------

    @property
    def serves(self) -> Callable[[PeerId], bool]:
        """Callback that returns whether a peer may have a reservation on this node."""
        return self.service.serves

    @serves.setter
    def serves(self, serves: Callable[[PeerId], bool]) -> None:
        self.service.serves = serves

    async def hop(self, stream: Stream) -> None:
        """Handle a `hop` stream: a request for a reservation, or for a circuit to a target."""
        await self.service.hop(stream)

    def use(self) -> RelayUse:
        """Return the peers that hold a relay reservation on this node, and the bytes relayed."""
        return self.service.use()

    def joins(self, one: PeerId, other: PeerId) -> bool:
        """Return whether this node is relaying a circuit between two peers."""
        return self.service.joins(one, other)

    # --- being relayed -----------------------------------------------------------------

    def addresses(self) -> list[str]:
        """Return the relayed multiaddrs at which this node can currently be dialled."""
        return self._reservations.addresses()

    def _report_changes_to(self, callback: Callable[[], None]) -> None:
        """Report changes of `addresses`. The caller must then report lost peers in return."""
        self._reservations._on_changed, self._reservations._recheck_s = callback, math.inf

    def _recheck_relay(self, lost_peer: PeerId) -> None:
        self._reservations._recheck_relay(lost_peer)

    async def request_reservation(self, address: str) -> None:
        """Request a reservation from the relay at `address`.

        A background task renews it until the relay disconnects or refuses, or until `release`.

        Raises:
            LocalError: the relay cannot be dialled.
            RemoteError: the relay refused the request or did not respond.
        """
        peer = await self._reservations.reserve(address)
        if self._nursery is not None and not self._is_configured(peer):
            self._reservations.start_renewing(self._nursery, peer)

    def release(self, relay_peer: PeerId) -> None:
        """Stop renewing a reservation, drop its address, and refuse new circuits from its relay.

        The protocol has no message for this, so the relay frees the slot only when it expires or
        the caller disconnects. Does nothing for a configured relay or for any other peer.
        """
        if not self._is_configured(relay_peer):
            self._reservations.release(relay_peer)

    def _is_configured(self, relay: PeerId) -> bool:
        return any(address.endswith(f"/p2p/{relay}") for address in self._relays)

    def address_of(self, relay: PeerId) -> str | None:
        """Return the address of a relay that this node has used, or None for any other peer."""
        return self._reservations.address_of(relay) or self._dialled_relays.get(relay)

    async def accept(self, stream: Stream) -> None:
        """Handle a `stop` stream: accept an inbound circuit from one of this node's relays."""
        relay_stream = RelayStream(stream)
        request: StopMessage | None = None
        with trio.move_on_after(ASK_WITHIN_S):
            request = await relay_stream.message(StopMessage)
        if request is None:
            return
        source = peer_in(request)
        response = StopMessage(type=StopMessage.STATUS, status=OK)
        if request.type != StopMessage.CONNECT or source is None:
            response.status = UNEXPECTED_MESSAGE
        elif self._reservations.address_of(stream.peer) is None or self._refuses(source):
            response.status = PERMISSION_DENIED
        await relay_stream.send(response)
        if response.status != OK:
            return
        try:
            circuit = self._new_circuit(relay_stream, request)
            connection = await self._upgrade(*as_connection(circuit, stream.peer, None))
        except Exception as error:
            raise RemoteError(
                Code.GONE, f"handshake through the relay failed: {error!r}", penalty=0
            ) from error
        # Returning would close the stream that carries the connection.
        await connection.event_closed.wait()

    # --- dialling through a relay ------------------------------------------------------

    async def dial(self, relay_address: str, target: ID) -> None:
        """Connect to `target` through the relay at `relay_address`.

        Raises:
            LocalError: the relay cannot be reached, or cannot open a circuit to the target.
            Exception: the handshake with the target failed. libp2p raises many types.
        """
        relay = await self._connect(relay_address)
        response: HopMessage | None = None
        stream: Stream | None = None
        try:
            stream = await self._open_stream(relay, HOP)
            relay_stream = RelayStream(stream)
            with trio.move_on_after(2 * ASK_WITHIN_S):
                peer = PeerMessage(id=target.to_bytes())
                await relay_stream.send(HopMessage(type=HopMessage.CONNECT, peer=peer))
                response = await relay_stream.message(HopMessage)
        except RemoteError as error:
            if stream is not None:
                with trio.CancelScope(shield=True):
                    await stream.reset()
            raise LocalError(
                _("Could not use {relay} as a relay: {error}.", relay=relay, error=error),
                "ask the neighbour for a new invite",
            ) from error
        except trio.Cancelled:
            # For example, another of the peer's addresses has connected first.
            if stream is not None:
                with trio.CancelScope(shield=True):
                    await stream.reset()
            raise
        if response is None or response.status != OK:
            with trio.CancelScope(shield=True):
                await stream.reset()
            why = (
                "it did not respond"
                if response is None
                else _STATUS_TEXTS.get(response.status, "it refuses")
            )
            raise DialError(
                _(
                    "{target} cannot be reached through the relay {relay}: {why}.",
                    target=target,
                    relay=relay,
                    why=why,
                ),
                "try again later",
            )
        circuit = self._new_circuit(relay_stream, response)
        connection = await self._upgrade(*as_connection(circuit, relay, target))
        _remember(self._dialled_relays, relay, relay_address)
        if self._nursery is not None:
            redial = partial(self.dial, relay_address, target)
            self._nursery.start_soon(self._replacement.watch, connection, circuit, redial)

    async def keep_places(self) -> None:
        """Maintain each configured relay reservation until cancelled. Deprecated: use `start`."""
        async with trio.open_nursery() as nursery:
            for address in self._relays:
                nursery.start_soon(self._maintain_reservation, address)

    # Deprecated alias.
    ask_place = request_reservation


_STATUS_TEXTS: Final = {
    RESOURCE_LIMIT_EXCEEDED: "it has reached its resource limit",
    PERMISSION_DENIED: "it denied permission",
    NO_RESERVATION: "the peer is not connected to it",
    CONNECTION_FAILED: "it could not reach the peer",
}


def _remember(by_relay: dict[PeerId, _T], relay: PeerId, value: _T) -> None:
    by_relay[relay] = value
    if len(by_relay) > RELAY_SOURCES_MAX:
        del by_relay[next(iter(by_relay))]

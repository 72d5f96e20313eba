"""This node's reservations on relays: requesting, renewing and releasing them."""

from __future__ import annotations

import logging
import time
from collections.abc import Awaitable, Callable
from typing import Final, NamedTuple

import trio
from libp2p.peer.id import ID
from libp2p.relay.circuit_v2.pb.circuit_pb2 import OK, HopMessage

from passby.node.net_libp2p.circuit import CIRCUIT, HOP, CircuitLimit, RelayStream
from passby.node.network.dial_race import peer_of
from passby.node.network.interface import PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S, REDIAL_FIRST_S, REDIAL_MAX_S
from passby.node.network.reconnect import STABLE_CONNECTION_S
from passby.protocol.errors import Code, LocalError, RemoteError

RELAY_LOOK_S: Final = 1.0
"""Seconds between checks of the connection to a relay, unless its end is reported."""
_LIFETIME_MIN_S: Final = 20
"""Shortest lifetime assumed for a reservation, so that no relay can force a tight renewal loop."""
_LIFETIME_MAX_S: Final = 30 * 60
"""Longest lifetime assumed for a reservation. It seems too long if the relay's clock is ahead."""
_LIFETIME_UNKNOWN_S: Final = 10 * 60
"""Lifetime assumed if the expiry lies in the past, which means that the relay's clock is behind."""

_log = logging.getLogger("passby.net")


class _Reservation(NamedTuple):
    """A granted reservation. All times are trio times."""

    address: str
    connected_since_s: float
    renew_at_s: float
    expires_at_s: float


class Reservations:
    """Holds reservations on relays, and renews each halfway through its lifetime.

    `on_limit` is called with each relay that grants a reservation, and its limit on circuits. The
    other arguments are those of `Relay`.
    """

    def __init__(
        self,
        own_id: ID,
        open_stream: Callable[[PeerId, str], Awaitable[Stream]],
        connect: Callable[[str], Awaitable[PeerId]],
        connected_since: Callable[[PeerId], float | None],
        on_limit: Callable[[PeerId, CircuitLimit], None],
    ) -> None:
        self._own_id = own_id
        self._open_stream = open_stream
        self._connect = connect
        self._connected_since = connected_since
        self._on_limit = on_limit
        self._held: dict[PeerId, _Reservation] = {}
        self._renewals: dict[PeerId, trio.CancelScope] = {}
        self._recheck_s = RELAY_LOOK_S
        """`Libp2pNetwork` makes this infinite, because it calls `_recheck_relay`."""
        self._changed = trio.Event()
        self._on_changed: Callable[[], None] = lambda: None
        """Called when the result of `addresses` may have changed."""

    def _notify_change(self) -> None:
        self._changed.set()
        self._changed = trio.Event()
        self._on_changed()

    def _recheck_relay(self, peer: PeerId) -> None:
        if peer in self._held:
            self._notify_change()

    def addresses(self) -> list[str]:
        """Return the relayed multiaddrs at which this node can currently be dialled."""
        return [
            f"{reservation.address}{CIRCUIT}{self._own_id}"
            for relay, reservation in self._held.items()
            if self._is_connected(relay) and trio.current_time() < reservation.expires_at_s
        ]

    def address_of(self, relay: PeerId) -> str | None:
        """Return the address of a relay that has granted a reservation, or None."""
        reservation = self._held.get(relay)
        return None if reservation is None else reservation.address

    def _is_connected(self, relay: PeerId) -> bool:
        """Return whether the connection on which a reservation was granted is still open."""
        return self._connected_since(relay) == self._held[relay].connected_since_s

    async def reserve(self, address: str) -> PeerId:
        """Connect to a relay, request a reservation, and return the relay's peer id.

        Raises:
            LocalError: the relay cannot be dialled.
            RemoteError: the relay refused the request or did not respond.
        """
        relay = await self._connect(address)
        await self._request(relay, address)
        return relay

    def start_renewing(self, nursery: trio.Nursery, relay: PeerId) -> None:
        """Renew a reservation until it is released, or its relay disconnects or refuses."""
        self._stop_renewing(relay)
        scope = self._renewals[relay] = trio.CancelScope()
        nursery.start_soon(self._renew_while_connected, relay, scope)

    def release(self, relay: PeerId) -> None:
        """Stop renewing the reservation on a relay, and forget it."""
        self._stop_renewing(relay)
        if self._held.pop(relay, None) is not None:
            self._notify_change()

    def _stop_renewing(self, relay: PeerId) -> None:
        if (scope := self._renewals.pop(relay, None)) is not None:
            scope.cancel()

    async def _renew_while_connected(self, relay: PeerId, scope: trio.CancelScope) -> None:
        with scope:
            while await self._wait_for_renewal(relay):
                address = self._held[relay].address
                try:
                    await self._request(relay, address)
                except RemoteError as error:
                    _log.info(
                        "could not renew the reservation on relay %s: %s",
                        address,
                        error,
                        extra={"peer": relay},
                    )
                    break  # release it, so that another relay is sought before it expires
            self.release(relay)

    async def maintain(self, address: str) -> None:
        """Hold a reservation on the relay at `address`, redialling as needed, until cancelled."""
        backoff_s = REDIAL_FIRST_S
        while True:
            try:
                relay = await self.reserve(address)
            except LocalError as error:
                _log.info(
                    "could not use relay %s: %s", address, error, extra={"peer": peer_of(address)}
                )
            except RemoteError as error:
                _log.info(
                    "relay %s refused a reservation: %s",
                    address,
                    error,
                    extra={"peer": peer_of(address)},
                )
            else:
                granted_s = trio.current_time()
                is_due = await self._wait_for_renewal(relay)
                if is_due or trio.current_time() - granted_s >= STABLE_CONNECTION_S:
                    backoff_s = REDIAL_FIRST_S
                    continue
            if peer_of(address) in self._held:
                self._on_changed()  # the reservation may have expired meanwhile
            await trio.sleep(backoff_s)
            backoff_s = min(2 * backoff_s, REDIAL_MAX_S)

    async def _wait_for_renewal(self, relay: PeerId) -> bool:
        """Return True when a reservation is due for renewal, or False when it is lost."""
        while relay in self._held and self._is_connected(relay):
            now_s, renew_at_s = trio.current_time(), self._held[relay].renew_at_s
            if now_s >= renew_at_s:
                return True
            with trio.move_on_at(min(renew_at_s, now_s + self._recheck_s)):
                await self._changed.wait()
        await trio.lowlevel.checkpoint()
        return False

    async def _request(self, relay: PeerId, address: str) -> None:
        since_s = self._connected_since(relay)
        response: HopMessage | None = None
        stream = await self._open_stream(relay, HOP)
        try:
            with trio.move_on_after(ASK_WITHIN_S):
                relay_stream = RelayStream(stream)
                await relay_stream.send(HopMessage(type=HopMessage.RESERVE))
                response = await relay_stream.message(HopMessage)
        finally:
            with trio.CancelScope(shield=True):
                await stream.reset()
        # A renewal must not restore a reservation that was released during the reset.
        await trio.lowlevel.checkpoint_if_cancelled()
        if response is None or response.status != OK or since_s is None:
            status = "nothing" if response is None else response.status
            raise RemoteError(Code.GONE, f"it said {status}", penalty=0)
        now_s = trio.current_time()
        lifetime_s = _lifetime_s(response.reservation.expire - time.time())
        self._held[relay] = _Reservation(
            address, since_s, now_s + lifetime_s / 2, now_s + lifetime_s
        )
        self._notify_change()
        self._on_limit(relay, CircuitLimit.stated_in(response))


def _lifetime_s(remaining_s: float) -> float:
    """Return how long to rely on a reservation whose expiry is `remaining_s` away on our clock.

    The relay states only an expiry time, so clock skew cannot be told from the granted duration.
    """
    if remaining_s <= 0:
        return _LIFETIME_UNKNOWN_S
    return min(_LIFETIME_MAX_S, max(_LIFETIME_MIN_S, remaining_s))

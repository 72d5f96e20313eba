"""Dial-back tests of whether other nodes can reach this one, and finding relays if they cannot.

    request   port u16, on which the client wants to be dialled
    response  status u8 ‖ the client's observed IP address as text

The server dials only the IP address from which the client is connected, so it cannot be made to
dial a third party. It verifies the client's peer id there and disconnects. It runs one dial-back at
a time, and only a few per hour for each client.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

import trio

from passby.node import _wakeups
from passby.node.network import _peer_ips
from passby.node.network.interface import Network, PeerConnection, PeerId, Stream, ip_of
from passby.node.network.limits import ASK_WITHIN_S, REACH_BURST
from passby.node.network.rpc import ask, read_framed
from passby.node.network.subnets import Address, ip_in, is_private_address, read_ip
from passby.node.network.token_bucket import Buckets
from passby.node.network.websocket_address import websocket_address
from passby.protocol.codec import encode_uvarint
from passby.protocol.discovery_messages import (
    ReachStatus,
    encode_reach_asked,
    encode_reach_told,
    parse_reach_asked,
    parse_reach_told,
)
from passby.protocol.errors import LocalError, RemoteError

REACH_EVERY_S: Final = 3600
"""Seconds between automatic reachability tests."""
REACH_AGAIN_FIRST_S: Final = 7
"""Initial delay in seconds before repeating an inconclusive reachability test.

By then, a peer that was busy with another node's dial-back has finished.
"""
REACH_AGAIN_MAX_S: Final = 600
"""Maximum delay in seconds between inconclusive reachability tests. The delay doubles each time."""
REACH_DIAL_S: Final = 6
"""Timeout in seconds for one dial-back. Must be less than the client's ASK_WITHIN_S."""
REACH_KNOWN_S: Final = 10
"""Maximum seconds that creating an invite waits for the reachability result.

This allows for one failed dial-back and one request to a relay.
"""
REACH_ASKED_MAX: Final = 3
"""Maximum number of peers asked to dial back in one test. One may be behind the same router."""
REACH_PER_HOUR: Final = 6
"""Maximum number of dial-backs per peer per hour. Setting up a router takes a few attempts."""
REACH_PEERS_MAX: Final = 1024
"""Maximum number of peers in the dial-back rate limiter. The oldest is evicted and reset."""
REACH_ANSWER_MAX: Final = 64
"""Maximum size in bytes of a dial-back response: a status and up to 45 characters of address."""
RELAYS_WANTED: Final = 2
"""Number of relays that an unreachable node uses.

Two allow for one to be down, and more would only make invites longer.
"""
RELAY_SEEK_S: Final = 2
"""Deprecated and unused."""
_SETTLE_S: Final = 1
"""Seconds to wait after a change, in which hole punching may reclassify a new connection."""
RELAY_AGAIN_FIRST_S: Final = 4
"""Initial delay in seconds before asking a peer for a relay reservation again.

It is short because an inviter starts to trust this node moments after the invite is used.
"""
RELAY_AGAIN_MAX_S: Final = 600
"""Maximum delay in seconds between reservation requests to one peer. The delay doubles each time.
"""

REACH_PROTOCOL: Final = "/passby/reach/1"
log = logging.getLogger("passby.net")


@dataclass(frozen=True, slots=True)
class ReachResult:
    """The result of a reachability test.

    Attributes:
        address: this node's IP address as a peer observed it, or None if no peer reported one.
        port: the port that was tested, or 0 if the node does not listen.
        reached: whether the dial-back succeeded, or None if no peer outside the LAN ran one.
        from_home: whether all connected peers were on the LAN or had no known IP address.
    """

    address: Address | None
    port: int
    reached: bool | None = None
    from_home: bool = False


class Reachability:
    """Tests whether this node can be dialled from the internet, and runs that test for peers.

    Args:
        network: the network. The stream handler is registered immediately.
        is_home: returns whether an IP address is private, so that its peer is useless for a test.
        outer_port: returns the router's mapped port for IP version 4 or 6, or 0 if there is none.
    """

    def __init__(
        self,
        network: Network,
        is_home: Callable[[Address], bool] = is_private_address,
        outer_port: Callable[[int], int] = lambda _version: 0,
    ) -> None:
        self._network = network
        self._is_private = is_home
        self._outer_port = outer_port
        self._buckets = Buckets[PeerId](REACH_PER_HOUR / 3600, REACH_BURST, REACH_PEERS_MAX)
        self._dial_back_limiter = trio.CapacityLimiter(1)
        self.is_known = trio.Event()
        """Set by `RelayFinder` once reachability is known and any needed relay was asked."""
        self._test_lock = trio.Lock()
        self._next_test_s = 0.0
        self._retry_delay_s: float = REACH_AGAIN_FIRST_S
        self.found: ReachResult | None = None
        """The latest test result, or None if there is none yet."""
        self._public_result: ReachResult | None = None
        self.retest_publicly: Callable[[], Awaitable[None]] | None = None
        """Set while public discovery is on. Starts an AutoNAT test and waits briefly for it."""
        self.on_forgotten: Callable[[], None] = lambda: None
        """Called when the last result is discarded."""
        self.stock_relays: set[PeerId] = set()
        """The relays found by public discovery, through which strangers make first contact."""
        self.accepts_websocket = False
        """Whether this node has a WebSocket listener, which dial-backs do not test."""
        network.handle(REACH_PROTOCOL, self._serve)

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            port = parse_reach_asked(await read_framed(stream, 2))
            client_ip = ip_of(self._network, stream.peer)
            status = await self._dial_back(stream.peer, client_ip, port)
            response = encode_reach_told(status, str(client_ip or ""))
            await stream.send_all(encode_uvarint(len(response)) + response)

    async def _dial_back(self, peer: PeerId, client_ip: Address | None, port: int) -> ReachStatus:
        if (
            client_ip is None
            # Checked first, so that a request made while busy does not use up the peer's quota.
            or self._dial_back_limiter.available_tokens < 1
            or not self._buckets.take(peer, trio.current_time())
        ):
            return ReachStatus.NOT_NOW
        self._dial_back_limiter.acquire_nowait()
        try:
            with trio.fail_after(REACH_DIAL_S):
                await self._network.probe(
                    f"/ip{client_ip.version}/{client_ip}/tcp/{port}/p2p/{peer}"
                )
        except (LocalError, trio.TooSlowError):
            return ReachStatus.NOT_REACHED
        finally:
            self._dial_back_limiter.release()
        return ReachStatus.REACHED

    async def known(self) -> None:
        """Wait up to REACH_KNOWN_S until it is known how other nodes can reach this node.

        Otherwise an invite created just after startup could contain only unusable addresses.
        Returns immediately if no peer outside the LAN is connected.
        """
        if self._public_peers():
            with trio.move_on_after(REACH_KNOWN_S):
                await self.is_known.wait()

    async def look(self) -> None:
        """Run a reachability test if one is due and a peer outside the LAN is connected.

        A conclusive test is repeated every REACH_EVERY_S, and an inconclusive one with backoff.
        """
        now_s = trio.current_time()
        if self.found is not None and now_s < self._next_test_s:
            return
        if self._test_lock.locked() or not self._public_peers():
            return
        if (await self.ask()).reached is None:
            self._next_test_s = trio.current_time() + self._retry_delay_s
            self._retry_delay_s = min(2 * self._retry_delay_s, REACH_AGAIN_MAX_S)
        else:
            self._next_test_s, self._retry_delay_s = now_s + REACH_EVERY_S, REACH_AGAIN_FIRST_S

    def _next_look_s(self) -> float:
        """Return the trio time at which `look` has work to do, unless the peers change."""
        if not self._public_peers():
            return math.inf
        return -math.inf if self.found is None else self._next_test_s

    def _set_found(self, result: ReachResult | None) -> None:
        previous, self.found = self.found, result
        if result != previous:
            _wakeups.network_changes(self._network).addresses_changed()

    def _public_peers(self) -> list[PeerId]:
        ips = _peer_ips.of_all(self._network.peers())
        return [peer for peer, ip in ips.items() if not self._is_private(ip)]

    async def ask(self) -> ReachResult:
        """Ask up to REACH_ASKED_MAX peers outside the LAN to dial back, and return the result.

        If none of them runs the test, the AutoNAT result of public discovery is returned if there
        is one. Otherwise it is the previous result while such peers are connected, and an
        inconclusive result without them. A failed dial-back counts as no test if the peer's own
        network may have blocked it.

        If a test is running, this shares its result, because a peer refuses a second one meanwhile.
        """
        was_running = self._test_lock.locked()
        async with self._test_lock:
            if was_running and self.found is not None and self.found.reached is not None:
                return self.found
            return await self._test()

    async def _test(self) -> ReachResult:
        listen_port = _port(self._network.addresses())
        port = self.port(4)
        peers = self._network.peers()
        public_peers = sorted(self._public_peers(), key=lambda peer: _is_restricted(peers[peer]))
        result = ReachResult(None, port, from_home=bool(peers) and not public_peers)
        for peer in public_peers[:REACH_ASKED_MAX] if port else ():
            # A peer dials back over the IP version that it is connected by, so use that version's
            # port.
            peer_ip = ip_of(self._network, peer)
            mapped_port = 0 if peer_ip is None else self._outer_port(peer_ip.version)
            port = mapped_port or listen_port
            packed = encode_reach_asked(port)
            try:
                response = await ask(
                    self._network,
                    peer,
                    REACH_PROTOCOL,
                    encode_uvarint(len(packed)) + packed,
                    REACH_ANSWER_MAX,
                )
                status, observed_ip = parse_reach_told(response)
            except RemoteError as error:
                log.debug("dial-back by %s failed: %s", peer, error)
                continue
            if status is ReachStatus.NOT_NOW:
                continue
            if status is ReachStatus.NOT_REACHED and _is_restricted(peers[peer]):
                continue
            result = ReachResult(read_ip(observed_ip), port, reached=status is ReachStatus.REACHED)
            if result.reached:
                if mapped_port or not peers[peer].is_let_in or result == self.found:
                    break
                # Our router may admit only this peer, because we dialled it from the listening
                # port. AutoNAT avoids such peers, so its result is better than this guess.
                result = self._public_result or replace(result, reached=False)
        if result.reached is None and self.retest_publicly is not None:
            await self.retest_publicly()
            result = self._public_result or result
        if result.reached is not None or not public_peers or self.found is None:
            self._set_found(result)
            return result
        return self.found  # all peers were busy, so keep the previous result

    def port(self, version: int) -> int:
        """Return the port that strangers must dial for IP version 4 or 6, or 0 if there is none."""
        listen_port = _port(self._network.addresses())
        return listen_port and (self._outer_port(version) or listen_port)

    def set_public_result(self, result: ReachResult | None) -> None:
        """Record the result of an AutoNAT test by stock libp2p servers, or withdraw it (None)."""
        if result is not None or self.found is self._public_result:
            self._set_found(result)
        self._public_result = result

    def forget(self) -> None:
        """Discard the last result so that a new test runs soon, as after a port mapping change."""
        self._public_result = None
        self._set_found(None)
        self.on_forgotten()

    def preferring_own_relays(self, addresses: Sequence[str]) -> list[str]:
        """Return `addresses` without circuits through stock relays, if they name another relay.

        Stock relays are a shared resource, and their circuits are small.
        """
        if not set(filter(None, map(_relay_of, addresses))) - self.stock_relays:
            return list(addresses)
        return [address for address in addresses if _relay_of(address) not in self.stock_relays]

    def outside(self, opened: Sequence[tuple[Address, int]]) -> list[str]:
        """Return this node's public multiaddrs, most reliable first.

        Args:
            opened: the external (address, port) of each port mapping. A successful dial-back
                overrides the mappings of its IP version, because the router may be behind another
                NAT or may be wrong.
        """
        result, endpoints = self.found, list(opened)
        if result is not None and result.address is not None and result.reached:
            others = [
                endpoint for endpoint in endpoints if endpoint[0].version != result.address.version
            ]
            endpoints = [(result.address, result.port), *others]
        own_id = self._network.peer_id
        return [f"/ip{ip.version}/{ip}/tcp/{port}/p2p/{own_id}" for ip, port in endpoints]


def _is_restricted(connection: PeerConnection) -> bool:
    """Return whether a peer dialled in by WebSocket, so its network may allow only port 443."""
    return not connection.outbound and any(map(websocket_address, connection.addresses))


def _relay_of(address: str) -> PeerId | None:
    relay, separator, _ = address.partition("/p2p-circuit/")
    return relay.rpartition("/")[2] if separator else None


def _port(addresses: list[str]) -> int:
    """Return the first TCP port in this node's multiaddrs, or 0 if there is none."""
    for address in addresses:
        parts = address.split("/")
        if "p2p-circuit" in parts:
            continue  # the port is the relay's
        if len(parts) > 4 and parts[3] == "tcp" and parts[4].isdigit():
            return int(parts[4])
    return 0


# An unreachable node asks its reachable peers for relay reservations.
#
# Each peer chooses whom it relays for, by default the people in its web of trust. Every candidate
# is therefore asked repeatedly with backoff, because it may come to trust this node. Only the relay
# ends a reservation, and no more are requested once there are enough.


class RelayFinder:
    """Obtains relay reservations when this node cannot be dialled directly.

    Args:
        network: provides the connected peers and this node's current relayed addresses.
        reach: tests whether this node can be dialled directly.
        ask_relay: requests a reservation at an address. Raises `LocalError` or `RemoteError`.
        is_home: returns whether an IP address is private, and so useless for a relay.
    """

    def __init__(
        self,
        network: Network,
        reach: Reachability,
        ask_relay: Callable[[str], Awaitable[None]],
        is_home: Callable[[Address], bool] = is_private_address,
    ) -> None:
        self._network = network
        self._reach = reach
        self._ask_relay = ask_relay
        self._is_private = is_home
        self._retry_schedule: dict[PeerId, tuple[float, float]] = {}
        """Retry schedule of each peer already asked: (time of the next request, next delay)."""
        self._wakeup = _wakeups.Wakeup()
        changes = _wakeups.network_changes(network)
        changes.on_peers(self._wakeup.set)
        changes.on_addresses(self._wakeup.set)

    async def run(self) -> None:
        """Test reachability and request relay reservations as needed, until cancelled."""
        while True:
            await self._reach.look()
            await self.look()
            if self._reach.found is not None and self._reach.found.reached is not None:
                self._reach.is_known.set()
            next_test_s = self._reach._next_look_s()  # noqa: SLF001 - not a public interface
            if await self._wakeup.wait(min(next_test_s, self._next_request_s())):
                await trio.sleep(_SETTLE_S)

    def _needs_relays(self) -> bool:
        result = self._reach.found
        # A node that does not listen cannot be tested. It seeks relays only to replace stock ones.
        return result is not None and (
            result.reached is False or (not result.port and bool(self._reach.stock_relays))
        )

    def _next_request_s(self) -> float:
        if not self._needs_relays() or len(self._current_relays()) >= RELAYS_WANTED:
            return math.inf
        schedule = self._retry_schedule
        retries_s = (schedule[peer][0] for peer, _ in self._candidates() if peer in schedule)
        return min(retries_s, default=math.inf)

    async def look(self) -> None:
        """Request reservations from peers if this node is unreachable and has too few relays."""
        if not self._needs_relays():
            return
        connected = self._network.connected_since()
        for disconnected in self._retry_schedule.keys() - connected.keys():
            del self._retry_schedule[disconnected]
        for peer, address in list(self._candidates()):
            if len(self._current_relays()) >= RELAYS_WANTED:
                return
            now_s = trio.current_time()
            next_s, backoff_s = self._retry_schedule.get(peer, (now_s, RELAY_AGAIN_FIRST_S))
            if now_s < next_s:
                continue
            self._retry_schedule[peer] = now_s + backoff_s, min(2 * backoff_s, RELAY_AGAIN_MAX_S)
            try:
                await self._network.probe(address)
                await self._ask_relay(address)
            except (LocalError, RemoteError) as error:
                log.debug("%s refused a relay reservation: %s", address, error)
            else:
                log.info("this node is reachable through the relay %s", address)

    def _current_relays(self) -> set[str]:
        """Return the peer ids of the relays through which this node is currently reachable.

        Stock relays from public discovery do not count, so that neighbours replace them.
        """
        relays = set(filter(None, map(_relay_of, self._network.addresses())))
        return relays - self._reach.stock_relays

    def _candidates(self) -> Iterator[tuple[PeerId, str]]:
        """Yield (peer, address) for each possible new relay: outbound peers with a public IP."""
        current_relays = self._current_relays()
        for peer, connection in self._network.peers().items():
            if connection.outbound and not connection.is_punched and peer not in current_relays:
                for address in connection.addresses:
                    ip = ip_in(address)
                    if ip is not None and not self._is_private(ip):
                        yield peer, f"{address}/p2p/{peer}"
                        break

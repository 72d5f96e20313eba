"""Make this node reachable with the help of stock libp2p servers. Runs only with public discovery.

The node stays connected to two servers. Both observe its listening port, which shows the kind of
NAT and any change of the external IP address. They are also its relays, unless AutoNAT shows that
it can be dialled. Reservations come first, because a failed AutoNAT test takes 15 s.
`autonat_tester` runs the tests.

Only circuits through these servers are announced. A circuit through a neighbour would publish the
IP address of someone who may have public discovery off.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Iterable
from typing import Final, Literal

import trio

from passby.node import _wakeups
from passby.node.net_libp2p.autonat_tester import AutonatTester
from passby.node.net_libp2p.circuit import relay_in, split_circuit
from passby.node.net_libp2p.host import Libp2pNetwork
from passby.node.net_libp2p.relay import HOP
from passby.node.net_libp2p.stock_servers import STEP_S, StockServer, StockServers
from passby.node.network.backoff import Backoff, Backoffs
from passby.node.network.interface import PeerId
from passby.node.network.reachability import (
    RELAYS_WANTED,
    Reachability,
    ReachResult,
)
from passby.node.network.subnets import Address, place_at
from passby.node.network.token_bucket import Bucket
from passby.protocol.discovery_messages import SeenAddress
from passby.protocol.errors import LocalError, RemoteError

_LEAVE_WITHIN_S: Final = 1.0
_SEARCH_PAUSE_S: Final = 0.5
"""Minimum seconds between checks for new servers, which connect in bursts."""
_CANDIDATES_AGAIN_FIRST_S: Final = 0.5
"""Initial pause in seconds between checks for a server to try, while there is none. It doubles.

A server becomes a candidate with its first DHT response, which follows its connection unreported.
"""
_CANDIDATES_AGAIN_MAX_S: Final = 10
_SEARCH_SERVERS_MAX: Final = 16
"""Maximum number of servers tried in one search for relays."""
_SEARCH_DIALS_AT_ONCE: Final = 4
"""Number of servers dialled at a time. Many that a DHT names are gone."""
_SEARCH_AGAIN_FIRST_S: Final = 1
"""Initial pause in seconds after a search that found too few relays. It doubles each time."""
_SEARCH_AGAIN_MAX_S: Final = 300
"""Maximum pause in seconds between searches for relays."""
_SERVER_AGAIN_FIRST_S: Final = 10
"""Initial pause in seconds before a server is tried again. It doubles each time.

Each try makes up to two connections, and kubo allows one IP address a new one every 5 s.
"""
_SERVER_AGAIN_MAX_S: Final = 1800
"""Maximum pause in seconds before a server is tried again."""
_SERVERS_REMEMBERED_MAX: Final = 512
"""Maximum number of server addresses with a pause. The oldest is forgotten first."""
_UNREACHABLE_AFTER_S: Final = 15
"""Seconds from the first search until the state can be "unreachable". Servers arrive gradually."""
_LOSS_TESTS_BURST: Final = 2
_LOSS_TESTS_PER_S: Final = 1 / 1800
"""Sustained rate of tests after a lost server. Busy servers drop idle connections all the time."""

_log = logging.getLogger("passby.net")

State = Literal["unknown", "direct", "relayed", "unreachable"]


class PublicReachability:
    """Finds the public addresses at which strangers can dial this node, and keeps them working.

    Args:
        network: the running network.
        reachability: receives the results of the AutoNAT tests.
        servers: returns the full multiaddrs of known DHT servers. Only those with a public IP
            address and plain TCP are used.
    """

    def __init__(
        self,
        network: Libp2pNetwork,
        reachability: Reachability,
        servers: Callable[[], Iterable[str]],
    ) -> None:
        self._network = network
        self._reachability = reachability
        self._servers = StockServers(network, servers)
        self._tester = AutonatTester(
            network, reachability, self._servers, self._ip_version, self._on_result
        )
        self._observers = network.puncher.observers
        self._relay = network.puncher.relay
        self._held: dict[PeerId, StockServer] = {}
        """The servers that observe this node's listening port and, if needed, relay for it."""
        self._server_pauses = Backoffs[str](
            _SERVER_AGAIN_FIRST_S, _SERVER_AGAIN_MAX_S, _SERVERS_REMEMBERED_MAX
        )
        self._search_pause = Backoff(_SEARCH_AGAIN_FIRST_S, _SEARCH_AGAIN_MAX_S)
        self._reserving = trio.Lock()
        self._searched = trio.Event()
        """Set once the first search for relays has ended, or was unnecessary."""
        self._give_up_s = math.inf
        """The trio time from which having no address counts as "unreachable"."""
        self._result: ReachResult | None = None
        """The last conclusive AutoNAT result for the current IP address."""
        self._loss_tests = Bucket(_LOSS_TESTS_PER_S, _LOSS_TESTS_BURST, trio.current_time())
        self._external_ips: dict[int, Address] = {}
        self._local_addresses: frozenset[str] = frozenset()
        self._addresses: list[str] = []
        self._changed = trio.Event()
        self._update_due, self._search_due = _wakeups.Wakeup(), _wakeups.Wakeup()
        changes = _wakeups.network_changes(network)
        for on_change in (network._on_link_changed, changes.on_peers, changes.on_addresses):
            on_change(self._update_due.set)

    @property
    def state(self) -> State:
        """How strangers can reach this node. "unknown" until servers were tried for a while."""
        if any(map(split_circuit, self._addresses)):
            return "relayed"
        if self._addresses:
            return "direct"
        return "unreachable" if trio.current_time() >= self._give_up_s else "unknown"

    def addresses(self) -> list[str]:
        """Return the full public multiaddrs to announce, direct or relayed."""
        return list(self._addresses)

    def relays(self) -> set[PeerId]:
        """Return the servers whose connections must stay open.

        These are this node's relays and observers, the relays of its open circuits, and the
        servers with which a request is under way.
        """
        carriers = {
            relay
            for connection in self._network.peers().values()
            for address in connection.addresses
            if (relay := relay_in(address)) is not None
        }
        return {*self._held, *self._servers.in_use(), *carriers, *self._circuits()}

    async def changed(self) -> None:
        """Wait for the next change of `addresses()`."""
        await self._changed.wait()

    async def run(self) -> None:
        """Keep the node reachable until cancelled, then release and disconnect its two servers.

        Other connections that this opens are left for the network to close when they are idle,
        because the DHT client or a new circuit may be using them.
        """
        self._reachability.retest_publicly = self._tester.retest
        self._reachability.on_forgotten = self._tester.request_test
        self._network._links._in_use = self._held.keys()
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._keep_searching)
                nursery.start_soon(self._keep_testing)
                while True:
                    self._update()
                    await self._update_due.wait()
        finally:
            self._reachability.retest_publicly = None
            servers = set(self._held)
            for peer in servers:
                self._drop(peer)
            self._set_result(None)
            self._searched, self._give_up_s = trio.Event(), math.inf
            self._publish([])
            servers -= {*self._circuits(), *self._network.connected_since()}
            with trio.CancelScope(shield=True), trio.move_on_after(_LEAVE_WITHIN_S):
                async with trio.open_nursery() as nursery:
                    for peer in servers:
                        nursery.start_soon(self._network.disconnect, peer)

    async def _keep_testing(self) -> None:
        # The relays are chosen first, so that the test can avoid them. Their dial-backs would pass
        # the NAT through the mapping that this node has opened.
        await self._searched.wait()
        await self._tester.run()

    # --- the current state ---------------------------------------------------------------

    def _circuits(self) -> dict[PeerId, str]:
        """Return this node's relayed multiaddrs, by relay."""
        addresses = self._relay.addresses()
        return {relay: address for address in addresses if (relay := relay_in(address))}

    @property
    def _needs_relay(self) -> bool:
        """Whether strangers may be unable to dial this node. Many of them have no IPv6."""
        result = self._result
        return not (result and result.reached and result.address and result.address.version == 4)

    def _update(self) -> None:
        """Drop the servers that are lost or no longer needed, and publish the addresses."""
        self._notice_new_ip()
        circuits = self._circuits()
        for peer in list(self._held):
            is_lost = self._network.link_since(peer) is None
            if is_lost and not self._needs_relay and self._loss_tests.take(trio.current_time()):
                self._tester.request_test()  # the cause may be a new IP address
            if is_lost or (self._needs_relay and peer not in circuits):
                self._drop(peer)
                self._search_pause.reset()
            elif not self._needs_relay:
                self._release(peer)
        addresses = []
        if (result := self._result) is not None and result.reached and result.address:
            endpoint = SeenAddress(result.address, result.port)
            addresses.append(f"{endpoint}/p2p/{self._network.peer_id}")
        if self._needs_relay:
            addresses += [circuits[peer] for peer in self._held]
        self._publish(addresses)
        self._search_due.set()

    def _notice_new_ip(self) -> None:
        local = frozenset(text for text in self._network.addresses() if not relay_in(text))
        if local - self._local_addresses:
            self._search_pause.reset()
            self._server_pauses.clear()
            self._tester.request_test()
        self._local_addresses = local
        for version in (4, 6):
            ip = self._observers.external(version).ip
            if ip is not None and self._external_ips.setdefault(version, ip) != ip:
                _log.info("this node's public IP address has changed")
                self._external_ips[version] = ip
                self._tester.discard_running_test()
                self._set_result(None)
                self._reachability.forget()

    def _publish(self, addresses: list[str]) -> None:
        if sorted(addresses) != self._addresses:
            self._addresses = sorted(addresses)
            _log.info("public addresses of this node: %s", ", ".join(self._addresses) or "none")
            self._changed.set()
            self._changed = trio.Event()

    def _ip_version(self) -> int:
        """Return 4, unless this node has reached its servers only over IPv6."""
        return min((server.ip.version for server in self._held.values()), default=4)

    def _on_result(self, result: ReachResult) -> None:
        self._set_result(result)
        self._update()

    def _set_result(self, result: ReachResult | None) -> None:
        self._result = result
        self._reachability.set_public_result(result)

    def _release(self, peer: PeerId) -> None:
        if peer in self._reachability.stock_relays:
            self._reachability.stock_relays.remove(peer)
            self._relay.release(peer)

    def _drop(self, peer: PeerId) -> None:
        server = self._held.pop(peer)
        if self._server_pauses.is_over(server.address, trio.current_time()):
            self._server_pauses.reset(server.address)  # it has lasted, so it is not flapping
        self._release(peer)

    # --- finding relays ------------------------------------------------------------------

    async def _keep_searching(self) -> None:
        recheck = Backoff(_CANDIDATES_AGAIN_FIRST_S, _CANDIDATES_AGAIN_MAX_S)
        while True:
            if not self._is_short_of_servers():
                self._searched.set()
            elif self._search_pause.is_over(trio.current_time()):
                await self._search()
            recheck.extend(trio.current_time())
            if await self._search_due.wait(self._next_search_s(recheck.until_s)):
                recheck.reset()
            await trio.sleep(_SEARCH_PAUSE_S)

    def _next_search_s(self, recheck_s: float) -> float:
        if not self._is_short_of_servers():
            return math.inf
        now_s = trio.current_time()
        if self._search_pause.is_over(now_s):
            return min(recheck_s, self._server_pauses._next_end_s(now_s))
        return self._search_pause.until_s

    def _is_short_of_servers(self) -> bool:
        return len(self._held) < RELAYS_WANTED

    async def _search(self) -> None:
        now_s = trio.current_time()
        queue = [
            server
            for server in self._servers.candidates()
            if server.peer not in self._held and self._server_pauses.is_over(server.address, now_s)
        ][:_SEARCH_SERVERS_MAX]
        if not queue:
            return
        self._give_up_s = min(self._give_up_s, now_s + _UNREACHABLE_AFTER_S)

        async def work() -> None:
            while queue and self._is_short_of_servers():
                server = queue.pop(0)
                self._server_pauses.extend(server.address, trio.current_time())
                try:
                    with self._servers.using(server):
                        await self._enlist(server)
                except (LocalError, RemoteError, trio.TooSlowError) as error:
                    _log.debug("%s does not relay for this node: %r", server.address, error)

        async with trio.open_nursery() as nursery:
            for _ in range(_SEARCH_DIALS_AT_ONCE):
                nursery.start_soon(work)
        self._searched.set()
        if self._is_short_of_servers():
            self._search_pause.extend(trio.current_time())

    async def _enlist(self, server: StockServer) -> None:
        """Make a server one of this node's observers, and its relay if it needs one."""
        info = await self._servers.identify(server)
        if self._needs_relay and HOP not in info.protocols:
            return
        async with self._reserving:
            subnets = {place_at(held.ip) for held in self._held.values()}
            if not self._is_short_of_servers():
                self._server_pauses.reset(server.address)  # it stays available as a replacement
                return
            if place_at(server.ip) in subnets or server.peer in {*self._held, *self._circuits()}:
                return
            if self._needs_relay:
                await self._reserve(server)
            self._held[server.peer] = server
        self._update()
        with trio.move_on_after(STEP_S):
            await self._observers.observe(server.peer)
        self._update_due.set()

    async def _reserve(self, server: StockServer) -> None:
        self._reachability.stock_relays.add(server.peer)
        try:
            with trio.fail_after(STEP_S):
                await self._network.ask_relay(server.address)
        except BaseException:
            self._release(server.peer)
            raise

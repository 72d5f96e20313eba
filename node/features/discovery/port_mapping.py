"""Requests, renews and removes the router's port mappings, using PCP, NAT-PMP or UPnP.

No mapping is needed if the node listens only on loopback or has a public address. Otherwise
`RouterPorts.keep` requests one at start-up, renews it after half its lifetime, and requests a new
one whenever the machine changes networks or the router may have restarted.
"""

from __future__ import annotations

import hashlib
import logging
import socket
from collections.abc import Callable, Mapping, Sequence
from typing import Final, TypeVar

import trio

from passby.node import _wakeups
from passby.node.clock import Clock
from passby.node.features.discovery import upnp
from passby.node.features.discovery.pcp_messages import (
    ADDRESS_QUESTION,
    NONCE_BYTES,
    SUCCESS,
    UNSUPPORTED_VERSION,
    NatPmpPort,
    PcpAnswer,
    encode_pcp_question,
    encode_port_question,
    parse_address_answer,
    parse_pcp_answer,
    parse_port_answer,
)
from passby.node.network.default_gateway import Router, passing_addresses, router_v4, router_v6
from passby.node.network.port_mapping_state import (
    LEASE_S,
    MappingProtocol,
    NotOpened,
    OpenedPort,
    OpenedPorts,
    PortState,
    WantedPort,
    read_opened,
)
from passby.node.network.subnets import Address, ip_in, is_private_address, read_ip
from passby.protocol.errors import RemoteError

LEASE_MIN_S: Final = 120
"""Shortest lease in seconds assumed for renewals, so they are at least a minute apart."""
ASK_AGAIN_S: Final = 600
"""Seconds before retrying a failed port mapping, in case the router's settings have changed."""
LOOK_EVERY_S: Final = 15
"""Minimum seconds between checks for a change of network. Each check reads two small files."""
_RESTART_PAUSE_MS: Final = 60_000
"""Minimum time between requests that are caused by lost connections."""
ROUTER_ANSWERS_S: Final = 8
"""Maximum seconds that creating an invite waits for the first port mapping result.

Finding out that the router does not respond takes six.
"""
GIVE_BACK_S: Final = 1.0
"""Timeout in seconds for removing port mappings at shutdown, so that stopping stays fast."""

log = logging.getLogger("passby.net")


class RouterPorts(OpenedPorts):
    """Maintains the router's port mappings for this node.

    Args:
        addresses: returns the node's multiaddrs, without wildcard addresses.
        code_key: a 32-byte secret of this device. The PCP nonce is derived from it, so a node that
            was killed can renew its mapping instead of being refused.
        clock: the wall clock, which keeps running while the machine is suspended.
    """

    def __init__(
        self, addresses: Callable[[], Sequence[str]], code_key: bytes, clock: Clock
    ) -> None:
        super().__init__()
        self._addresses = addresses
        self._nonce = hashlib.blake2b(
            code_key, person=b"passby port", digest_size=NONCE_BYTES
        ).digest()
        self._clock = clock
        self._first_result = trio.Event()
        self.on_opened: Callable[[], None] = lambda: None
        """Callback for when the node's external address or port has changed."""
        self.connected_since: Callable[[], Mapping[str, float]] = dict
        """Returns the time at which each connected peer connected."""
        self._connections: set[tuple[str, float]] = set()
        self._has_mapped = False
        self._changes: _wakeups.NetworkChanges | None = None
        self._wakeup = _wakeups.Wakeup()

    def _follow(self, changes: _wakeups.NetworkChanges) -> None:
        """Exchange changes with a node's network. Without one, `keep` has to poll for them."""
        self._changes = changes
        changes.on_addresses(self._wakeup.set)
        changes.on_peers(self._wakeup.set)

    async def answered(self) -> None:
        """Wait up to ROUTER_ANSWERS_S for the result of the first port mapping request.

        Otherwise an invite created just after start-up would contain an unreachable address.
        """
        if self.state is PortState.ASKING:
            with trio.move_on_after(ROUTER_ANSWERS_S):
                await self._first_result.wait()

    async def keep(self, listen: Sequence[str]) -> None:
        """Request and renew port mappings until cancelled, and then remove them.

        Returns immediately if the node listens only on loopback.

        Args:
            listen: the multiaddrs that the node listens on, as in its settings.
        """
        if all(ip is not None and ip.is_loopback for ip in map(ip_in, listen)):
            return
        self.state = PortState.ASKING
        try:
            while True:
                wanted, requested_ms = await self._find_wanted_ports(), self._clock()
                wait_ms = await self._request_all(wanted) * 1000
                # If the clock was set back, renew at once instead of waiting for it to catch up.
                while True:
                    await self._wait_for_change(requested_ms + wait_ms)
                    if self._may_have_restarted():
                        wait_ms = min(wait_ms, _RESTART_PAUSE_MS)
                    is_due = not 0 <= self._clock() - requested_ms < wait_ms
                    if is_due or await self._find_wanted_ports() != wanted:
                        break
        finally:
            with trio.CancelScope(shield=True), trio.move_on_after(GIVE_BACK_S):
                async with trio.open_nursery() as nursery:
                    for opened in self._opened.values():
                        nursery.start_soon(close_port, opened, self._nonce)

    async def _wait_for_change(self, due_ms: float) -> None:
        earliest_s = trio.current_time() + LOOK_EVERY_S
        if self._changes is not None:
            await self._wakeup.wait_until(self._clock, due_ms)
        await trio.sleep_until(earliest_s)

    def _may_have_restarted(self) -> bool:
        """Return whether all connections have ended, or come back, since the previous call.

        A router that restarts forgets its mappings. It may still be booting when the connections
        end, so their return counts too.
        """
        previous, self._connections = self._connections, set(self.connected_since().items())
        is_replaced = previous != self._connections and previous.isdisjoint(self._connections)
        return is_replaced and self._has_mapped

    async def _find_wanted_ports(self) -> list[WantedPort]:
        return await trio.to_thread.run_sync(wanted_ports, self._addresses())

    async def _request_all(self, wanted: list[WantedPort]) -> float:
        """Request or renew all wanted mappings, and return the seconds until the next renewal."""
        old_external = self.outside()
        for local_ip in self._opened.keys() - {mapping.own for mapping in wanted}:
            del self._opened[local_ip]  # the machine has left that network
        wait_s = float(LEASE_S) / 2 if wanted else float("inf")
        state = PortState.UNNEEDED
        for mapping in wanted:
            result = await self._request_mapping(mapping)
            if isinstance(result, OpenedPort):
                self._opened[mapping.own] = result
                self._has_mapped = True
                wait_s = min(wait_s, max(result.lifetime_s, LEASE_MIN_S) / 2)
            else:
                self._opened.pop(mapping.own, None)
                wait_s = min(wait_s, ASK_AGAIN_S)
            if mapping.own.version == 4:
                state = _port_state(result)
        old_state, self.state = self.state, state
        self._first_result.set()
        if self.outside() != old_external:
            log.info("the router forwards inbound connections from %s", self.outside() or "no port")
            self.on_opened()
        if self._changes is not None and (state, self.outside()) != (old_state, old_external):
            self._changes.addresses_changed()
        return wait_s

    async def _request_mapping(self, wanted: WantedPort) -> OpenedPort | NotOpened:
        existing = self._opened.get(wanted.own)
        port, protocol = (
            (wanted.port, MappingProtocol.PCP)
            if existing is None
            else (existing.outer_port, existing.way)
        )
        return await open_port(wanted, self._nonce, port, protocol)


def _port_state(result: OpenedPort | NotOpened) -> PortState:
    if isinstance(result, OpenedPort):
        return PortState.OPEN if result.is_outside else PortState.BEHIND
    return PortState.REFUSED if result is NotOpened.REFUSED else PortState.SILENT


def wanted_ports(addresses: Sequence[str]) -> list[WantedPort]:
    """Return the port mappings needed for inbound connections, without sending anything.

    These are one for the LAN's IPv4 address and one for each non-temporary public IPv6 address, up
    to four in total. IPv6 needs no translation, but the router's firewall must be opened. A machine
    without a private IPv4 address is assumed to have no home router.

    Args:
        addresses: the node's multiaddrs, without wildcard addresses.
    """
    endpoints = [
        (ip, int(address.split("/")[4]))
        for address in addresses
        if "/p2p-circuit" not in address and (ip := ip_in(address)) is not None
    ]
    router = router_v4()
    lan_ip = None if router is None else address_towards(router)
    if router is None or lan_ip is None or lan_ip.is_loopback or not is_private_address(lan_ip):
        return []
    wanted = [WantedPort(router, ip, port) for ip, port in endpoints if ip == lan_ip]
    router = router_v6()
    if router is not None:
        temporary = passing_addresses()
        wanted += [
            WantedPort(router, ip, port)
            for ip, port in endpoints
            if ip.version == 6 and not is_private_address(ip) and str(ip) not in temporary
        ]
    return wanted[:4]


# Creating and removing one port mapping, with whichever protocol the router supports.


async def open_port(
    wanted: WantedPort, nonce: bytes, outer_port: int, first: MappingProtocol = MappingProtocol.PCP
) -> OpenedPort | NotOpened:
    """Request a port mapping, trying PCP (falling back to NAT-PMP) and, for IPv4, UPnP.

    Args:
        wanted: the router, and the local address and port to map.
        nonce: a secret of NONCE_BYTES, which stops others from changing a PCP mapping.
        outer_port: the preferred external port. The router may choose another.
        first: the protocol to try first, normally the one that worked last time.
    """
    failure = NotOpened.SILENT
    is_v4 = wanted.own.version == 4
    for protocol in sorted(
        (MappingProtocol.PCP, MappingProtocol.UPNP) if is_v4 else (MappingProtocol.PCP,),
        key=lambda candidate: candidate != first,
    ):
        match protocol:
            case MappingProtocol.UPNP:
                result = await upnp.open_upnp_port(wanted, outer_port)
            case _:
                result = await _open_by_pcp(wanted, nonce, outer_port)
        if isinstance(result, OpenedPort):
            return result
        if result is NotOpened.REFUSED:
            failure = result
    return failure


async def close_port(opened: OpenedPort, nonce: bytes) -> None:
    """Ask the router to remove a port mapping. Otherwise it expires with its lease."""
    wanted = opened.wanted
    match opened.way:
        case MappingProtocol.PCP:
            request = encode_pcp_question(wanted.own, nonce, wanted.port, 0, 0)
            await ask_router(wanted.router, wanted.own, request, parse_pcp_answer)
        case MappingProtocol.NAT_PMP:
            request = encode_port_question(wanted.port, 0, 0)
            await ask_router(wanted.router, wanted.own, request, parse_port_answer)
        case MappingProtocol.UPNP:
            await upnp.close_upnp_port(opened)


async def _open_by_pcp(wanted: WantedPort, nonce: bytes, outer_port: int) -> OpenedPort | NotOpened:
    """Request a mapping by PCP, falling back to NAT-PMP if the router does not support PCP."""

    def parse_if_ours(data: bytes) -> PcpAnswer | None:
        response = parse_pcp_answer(data)
        is_ours = (response.nonce, response.port) == (nonce, wanted.port)
        return response if is_ours or response.result == UNSUPPORTED_VERSION else None

    request = encode_pcp_question(wanted.own, nonce, wanted.port, outer_port, LEASE_S)
    response = await ask_router(wanted.router, wanted.own, request, parse_if_ours)
    if response is None:
        return NotOpened.SILENT
    if response.result == UNSUPPORTED_VERSION:
        return await open_by_nat_pmp(wanted, outer_port)
    if response.result != SUCCESS:
        return NotOpened.REFUSED
    return read_opened(
        wanted, MappingProtocol.PCP, response.outer, response.outer_port, response.lifetime_s
    )


async def open_by_nat_pmp(wanted: WantedPort, outer_port: int) -> OpenedPort | NotOpened:
    """Request a port mapping by NAT-PMP, from a router that does not support PCP."""

    def parse_if_ours(data: bytes) -> NatPmpPort | None:
        response = parse_port_answer(data)
        return response if response.result or response.port == wanted.port else None

    if wanted.own.version != 4:
        return NotOpened.SILENT
    request = encode_port_question(wanted.port, outer_port, LEASE_S)
    response = await ask_router(wanted.router, wanted.own, request, parse_if_ours)
    if response is None:
        return NotOpened.SILENT
    if response.result:
        return NotOpened.REFUSED
    # Wrap the result in a tuple, so that "no external address" still counts as a response.
    address_response = await ask_router(
        wanted.router,
        wanted.own,
        ADDRESS_QUESTION,
        lambda data: (parse_address_answer(data),),
    )
    external_ip = None if address_response is None else address_response[0]
    return read_opened(
        wanted, MappingProtocol.NAT_PMP, external_ip, response.outer_port, response.lifetime_s
    )


# UDP requests to the router, retransmitted until it responds.

WAITS_S: Final = (0.25, 0.5, 1.0, 2.0)
"""Timeouts in seconds for successive transmissions of a request (RFC 6886, 3.1).

A router that supports the protocol responds within milliseconds.
"""
DATAGRAM_MAX: Final = 1100
"""Maximum size of a PCP response in bytes (RFC 6887, 7)."""

Answer = TypeVar("Answer")
PORT = 5351
"""The router's UDP port for both NAT-PMP and PCP."""


async def ask_router(
    router: Router, own: Address, question: bytes, read: Callable[[bytes], Answer | None]
) -> Answer | None:
    """Send a UDP request to the router with retries, and return the parsed response or None.

    Only datagrams from the router's address are received. Those that `read` rejects are ignored,
    because other hosts on the LAN can spoof that address.

    Args:
        router: the router to query.
        own: the local address to send from.
        question: the request datagram.
        read: parses a datagram, and returns None if it responds to a different request.
    """
    with trio.socket.socket(_family(router), socket.SOCK_DGRAM) as sock:
        try:
            await sock.bind((str(own), 0))
            await sock.connect(_socket_address(router))
            for wait_s in WAITS_S:
                await sock.send(question)
                with trio.move_on_after(wait_s):
                    while True:
                        try:
                            response = read(await sock.recv(DATAGRAM_MAX))
                        except RemoteError as error:
                            log.debug("the router %s says: %s", router.address, error)
                            continue
                        if response is not None:
                            return response
        except OSError as error:  # the port is closed, or this machine is offline
            log.debug("the router %s: %s", router.address, error)
    return None


def address_towards(router: Router) -> Address | None:
    """Return the local IP address used to reach the router, or None. Sends no packets."""
    with socket.socket(_family(router), socket.SOCK_DGRAM) as sock:
        try:
            sock.connect(_socket_address(router))
        except OSError:
            return None
        return read_ip(sock.getsockname()[0])


def _family(router: Router) -> socket.AddressFamily:
    return socket.AF_INET if router.address.version == 4 else socket.AF_INET6


def _socket_address(router: Router) -> tuple[str, int] | tuple[str, int, int, int]:
    if router.address.version == 4:
        return str(router.address), PORT
    # A link-local address such as fe80::1 is a different host on each interface.
    scope = socket.if_nametoindex(router.interface) if router.address.is_link_local else 0
    return str(router.address), PORT, 0, scope

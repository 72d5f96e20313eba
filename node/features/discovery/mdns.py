"""Peer discovery on the LAN with multicast DNS (RFC 6762, RFC 6763).

The node advertises a `_passby._tcp.local.` service whose TXT record has its peer id and the gossip
topic of its cell, and browses for other such services. Advertisements are not authenticated. The
handshake verifies the peer id when the node connects.

IPv4 and IPv6 each have their own `Zeroconf`, so that a failure of one leaves the other working.
"""

from __future__ import annotations

import ipaddress
import logging
import re
import socket
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any, Final

import ifaddr
import trio
from zeroconf import (
    IPVersion,
    ServiceBrowser,
    ServiceInfo,
    ServiceStateChange,
    Zeroconf,
)

from passby.node import _wakeups
from passby.node._wakeups import interfaces as _interfaces
from passby.node.network import limits
from passby.node.network.dial_race import connect_first
from passby.node.network.interface import Network, PeerId
from passby.node.network.reconnect import redial_after_s
from passby.node.network.subnets import is_private_address, read_ip
from passby.protocol.errors import LocalError

MDNS_LOOK_S: Final = 10
"""Deprecated and unused."""

MDNS_FOUND_MAX: Final = 64
"""Maximum number of peers found by mDNS that are queued, and that are dialled concurrently."""
MDNS_ADDRESSES_MAX: Final = 8
"""Maximum number of IP addresses in one mDNS advertisement. Further ones are ignored."""
MDNS_DIALS_MAX: Final = 35
"""Maximum number of attempts to dial a peer found by mDNS, about 30 minutes with backoff."""

SERVICE: Final = "_passby._tcp.local."
_log = logging.getLogger("passby.mdns")
_PEER_ID: Final = re.compile(r"[1-9A-HJ-NP-Za-km-z]{32,63}", re.ASCII)
"""Matches a base58 peer id that fits in one DNS label."""
_TOPIC: Final = re.compile(r"[A-Za-z0-9._/:-]*", re.ASCII)
_ADDRESS: Final = re.compile(r"/(ip4|ip6)/([^/]+)/tcp/(\d{1,5})(/p2p/.*)?")
_CIRCUIT: Final = "/p2p-circuit"
_RESOLVE_MS: Final = 1500
_VERSION: Final = b"1"


@dataclass(frozen=True, slots=True)
class FoundNode:
    """A passby node advertised on the LAN, whose identity is not verified yet."""

    peer: PeerId
    addresses: tuple[str, ...]
    """The node's full multiaddrs, of which there is at least one."""
    topic: str
    """The gossip topic of the node's cell, or ""."""


class MdnsDiscovery:
    """Advertises this node on the LAN by mDNS, and discovers other nodes.

    Args:
        peer_id: this node's peer id.
        addresses: this node's multiaddrs, or a function that returns them, such as
            `Network.addresses`. With a function, networks that the machine joins later are covered.
            Loopback addresses are advertised only if `interfaces` is given.
        topic: the gossip topic of this node's cell.
        interfaces: the IPv4 addresses of the interfaces to use, or None for all, with IPv6.
    """

    def __init__(
        self,
        peer_id: PeerId,
        addresses: Sequence[str] | Callable[[], Sequence[str]],
        topic: str,
        interfaces: Sequence[str] | None = None,
    ) -> None:
        self._peer_id = peer_id
        self._interfaces = list(interfaces) if interfaces is not None else None
        self._addresses = addresses if callable(addresses) else lambda: addresses
        self._topic = topic
        self._zeroconfs: list[Zeroconf] = []
        self._wakeup = _wakeups.Wakeup()
        self._found_sender, self.found = trio.open_memory_channel[FoundNode](MDNS_FOUND_MAX)
        """Channel of discovered nodes, each sent again when it changes. Drops new ones if full."""

    @asynccontextmanager
    async def run(self) -> AsyncIterator[None]:
        """Advertise this node and browse for others for the duration of the block.

        If multicast is unavailable, this logs a warning and finds nothing, so that the other
        discovery methods keep working.
        """
        token = trio.lowlevel.current_trio_token()
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(_interfaces.watch_interfaces, self._wakeup.set)
                addresses = self._current_addresses()
                await self._start_zeroconf(token)
                nursery.start_soon(self._watch_networks, token, addresses)
                yield
                nursery.cancel_scope.cancel()
        finally:
            self._found_sender.close()
            with trio.CancelScope(shield=True):
                await self._stop_zeroconf()

    async def _start_zeroconf(self, token: trio.lowlevel.TrioToken) -> None:
        # The network's addresses may only be read from the trio thread.
        addresses = self._addresses()

        async def start(ipv6_interfaces: list[str]) -> None:
            try:
                self._zeroconfs.append(
                    await trio.to_thread.run_sync(self._start, token, addresses, ipv6_interfaces)
                )
            except Exception as error:  # noqa: BLE001 - OSError or zeroconf's errors, by platform
                _log.warning(
                    "mDNS discovery is unavailable%s: %r",
                    " on IPv6" if ipv6_interfaces else "",
                    error,
                )

        async with trio.open_nursery() as nursery:
            nursery.start_soon(start, [])
            if self._interfaces is None and (ipv6_interfaces := _ipv6_interfaces()):
                nursery.start_soon(start, ipv6_interfaces)

    async def _stop_zeroconf(self) -> None:
        zeroconfs, self._zeroconfs = self._zeroconfs, []
        with trio.move_on_after(limits.LEAVE_WITHIN_S):
            async with trio.open_nursery() as nursery:
                for zeroconf in zeroconfs:
                    nursery.start_soon(_stop, zeroconf)

    async def _watch_networks(self, token: trio.lowlevel.TrioToken, previous: set[str]) -> None:
        """Restart mDNS whenever this machine's addresses change, such as on another Wi-Fi network.

        Zeroconf joins the multicast group only on the interfaces that exist when it starts. RFC
        6762, section 8, also requires announcing again after a network change.
        """
        while True:
            current = self._current_addresses()
            if current != previous:
                previous = current
                await self._stop_zeroconf()
                await self._start_zeroconf(token)
            await self._wakeup.wait()

    def _current_addresses(self) -> set[str]:
        """Return this machine's IP addresses and the node's direct multiaddrs."""
        ips = [ip for adapter in ifaddr.get_adapters() for ip in adapter.ips]
        texts = {str(ip.ip) if ip.is_IPv4 else str(ip.ip[0]) for ip in ips}
        # Ignore link-local addresses: each container start adds one, and they are never shared.
        routable = {text for text in texts if not ipaddress.ip_address(text).is_link_local}
        direct = (address for address in self._addresses() if _CIRCUIT not in address)
        return routable.union(direct, _ipv6_interfaces())

    def _start(
        self, token: trio.lowlevel.TrioToken, addresses: Sequence[str], ipv6_interfaces: list[str]
    ) -> Zeroconf:
        """Start advertising and browsing, on IPv6 if `ipv6_interfaces` is not empty, else on IPv4.

        Blocks, so run it in a worker thread. Zeroconf runs its own event loop in another thread.
        """
        for interface in self._interfaces or ():
            # Test the bind first, because zeroconf leaks its sockets if it fails.
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
                probe.bind((interface, 0))
        zeroconf: Zeroconf
        if ipv6_interfaces:
            zeroconf = _LanOnlyZeroconf(interfaces=ipv6_interfaces, ip_version=IPVersion.V6Only)
        elif self._interfaces is None:
            zeroconf = Zeroconf(ip_version=IPVersion.V4Only)
        else:
            zeroconf = Zeroconf(interfaces=self._interfaces)
        info = advertisement(
            self._peer_id,
            addresses,
            self._topic,
            with_loopback=self._interfaces is not None,
        )
        try:
            if info is not None:
                # Do not probe for a name conflict: that could find the other IP version's record.
                zeroconf.register_service(info, cooperating_responders=True)

            def on_service_change(
                zeroconf: Zeroconf, service_type: str, name: str, state_change: ServiceStateChange
            ) -> None:
                if state_change is ServiceStateChange.Removed or name.startswith(self._peer_id):
                    return
                try:
                    info = zeroconf.get_service_info(service_type, name, timeout=_RESOLVE_MS)
                    if info is None:
                        return
                    ips = [ip for ip in info.parsed_addresses() if not _is_remote_ipv6(ip)]
                    node = read_advertisement(info.properties, ips, info.port)
                    if node is not None and node.peer != self._peer_id:
                        token.run_sync_soon(self._emit, node)
                except Exception as error:  # noqa: BLE001 - bad packet, or shutting down
                    _log.debug("mDNS answer of %r: %r", name, error)

            ServiceBrowser(zeroconf, SERVICE, handlers=[on_service_change])
        except BaseException:
            zeroconf.close()
            raise
        return zeroconf

    def _emit(self, node: FoundNode) -> None:
        try:
            self._found_sender.send_nowait(node)
        except trio.WouldBlock:
            _log.debug("nobody reads mDNS: %r dropped", node)
        except (trio.ClosedResourceError, trio.BrokenResourceError):
            _log.debug("found too late: %r", node)


class _LanOnlyZeroconf(Zeroconf):
    """Does not respond to a unicast query from outside the LAN (RFC 6762, section 5.5).

    Without NAT, anyone on the internet could otherwise ask for this node's peer id and cell.
    """

    def async_send(self, out: Any, addr: str | None = None, *args: Any, **options: Any) -> None:
        if addr is None or not _is_remote_ipv6(addr):
            super().async_send(out, addr, *args, **options)


def _is_remote_ipv6(text: str) -> bool:
    """Return whether `text` is a public IPv6 address outside this machine's own /64 networks."""
    ip = read_ip(text.partition("%")[0])
    if ip is None or ip.version != 6 or is_private_address(ip):
        return False
    network = ipaddress.ip_network((ip, 64), strict=False)
    return not any(
        ipaddress.ip_address(own.ip[0]) in network
        for adapter in ifaddr.get_adapters()
        for own in adapter.ips
        if own.is_IPv6
    )


def _ipv6_interfaces() -> list[str]:
    """Return one address to send from for each interface that has a routable IPv6 address."""
    chosen: list[str] = []
    for adapter in ifaddr.get_adapters():
        own = {ipaddress.ip_address(ip.ip[0]): ip.ip for ip in adapter.ips if ip.is_IPv6}
        if all(ip.is_link_local or ip.is_loopback for ip in own):
            continue
        # Prefer the link-local address, which never changes.
        for ip in sorted(own, key=lambda ip: (not ip.is_link_local, ip)):
            try:
                # A new address cannot be bound until duplicate address detection has ended.
                with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as probe:
                    probe.bind((str(ip), 0, 0, own[ip][2]))
            except OSError:
                continue
            chosen.append(str(ip))
            break
    return chosen


async def _stop(zeroconf: Zeroconf) -> None:
    def stop() -> None:
        zeroconf.unregister_all_services()
        zeroconf.close()

    await trio.to_thread.run_sync(stop, abandon_on_cancel=True)


async def connect_found(network: Network, found: trio.MemoryReceiveChannel[FoundNode]) -> None:
    """Connect to each node that mDNS discovers, until the channel `found` is closed.

    Failed dials are retried, because a node may be advertised before it listens or before this
    machine has an address on its network. A newer advertisement replaces the node's previous one.
    """
    dialling: dict[PeerId, trio.CancelScope] = {}

    async def dial(node: FoundNode, scope: trio.CancelScope) -> None:
        with scope:
            await _connect(network, node)
        if dialling.get(node.peer) is scope:
            del dialling[node.peer]

    async with trio.open_nursery() as nursery:
        async for node in found:
            if node.peer in dialling:
                dialling[node.peer].cancel()
            elif len(dialling) >= MDNS_FOUND_MAX:
                _log.debug("too many concurrent mDNS peers; skipped %r", node)
                continue
            scope = dialling[node.peer] = trio.CancelScope()
            nursery.start_soon(dial, node, scope)


async def _connect(network: Network, node: FoundNode) -> None:
    for attempt in range(MDNS_DIALS_MAX):
        try:
            await connect_first(network, node.addresses)
        except LocalError as error:
            _log.info("cannot connect to %s: %s", node.peer, error)
        else:
            return
        await trio.sleep(redial_after_s(attempt, 0.5))


def advertisement(
    peer_id: PeerId, addresses: Sequence[str], topic: str, *, with_loopback: bool = False
) -> ServiceInfo | None:
    """Build this node's mDNS service record, or return None if it has no usable address."""
    port = 0
    packed: list[bytes] = []
    for address in addresses:
        match = _ADDRESS.fullmatch(address)
        if match is None or _CIRCUIT in address:  # a relayed address is the relay's, not ours
            continue
        ip = ipaddress.ip_address(match[2])
        if ip.is_unspecified or (ip.is_loopback and not with_loopback):
            continue
        # A service has only one port, so use that of the first address.
        port = port or int(match[3])
        if int(match[3]) == port and ip.packed not in packed:
            packed.append(ip.packed)
    if not packed:
        return None
    return ServiceInfo(
        SERVICE,
        f"{peer_id}.{SERVICE}",
        port=port,
        addresses=packed[:MDNS_ADDRESSES_MAX],
        properties={"v": _VERSION, "id": peer_id, "topic": topic},
        server=f"{peer_id}.local.",
    )


def read_advertisement(
    properties: Mapping[bytes, bytes | None], addresses: Sequence[str], port: int | None
) -> FoundNode | None:
    """Parse an untrusted mDNS record, returning None if it is not a valid passby node's.

    Never raises.
    """
    peer = _decode_ascii(properties.get(b"id"))
    topic = _decode_ascii(properties.get(b"topic") or b"")
    if (
        properties.get(b"v") != _VERSION
        or peer is None
        or topic is None
        or _PEER_ID.fullmatch(peer) is None
        or _TOPIC.fullmatch(topic) is None
        or port is None
        or not 0 < port < 2**16
    ):
        return None
    multiaddrs: list[str] = []
    for text in addresses[:MDNS_ADDRESSES_MAX]:
        try:
            ip = ipaddress.ip_address(text)
        except ValueError:
            continue
        # A link-local address is unusable without its interface.
        if not (ip.is_unspecified or ip.is_multicast or ip.is_link_local):
            multiaddrs.append(f"/ip{ip.version}/{ip.compressed}/tcp/{port}/p2p/{peer}")
    return FoundNode(peer, tuple(multiaddrs), topic) if multiaddrs else None


def _decode_ascii(raw: bytes | None) -> str | None:
    try:
        return None if raw is None else raw.decode("ascii")
    except UnicodeDecodeError:
        return None

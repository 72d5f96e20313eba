"""The IP addresses of connected peers."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from passby.node.network.subnets import Address, ip_in

if TYPE_CHECKING:
    from passby.node.network.interface import Network, PeerId


def first_ip(multiaddrs: Iterable[str]) -> Address | None:
    return next((ip for address in multiaddrs if (ip := ip_in(address)) is not None), None)


def of_all(network: Network) -> dict[PeerId, Address]:
    """Return each directly connected peer's IP address. `ip_of` for each would take O(n²)."""
    peers = network.peers()
    return {peer: ip for peer in peers if (ip := first_ip(peers[peer].addresses)) is not None}

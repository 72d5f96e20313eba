"""The IP addresses of connected peers."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Protocol

from passby.node.network.subnets import Address, ip_in


class _Connection(Protocol):
    @property
    def addresses(self) -> Iterable[str]: ...


def first_ip(multiaddrs: Iterable[str]) -> Address | None:
    return next((ip for address in multiaddrs if (ip := ip_in(address)) is not None), None)


def of_all(peers: Mapping[str, _Connection]) -> dict[str, Address]:
    """Return each directly connected peer's IP address. `ip_of` for each would take O(n²)."""
    return {peer: ip for peer in peers if (ip := first_ip(peers[peer].addresses)) is not None}

"""Types for NAT port mapping: requests to the router, granted mappings and the overall state."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, StrEnum, auto
from typing import Final

from passby.node.network.default_gateway import Router
from passby.node.network.subnets import Address, is_private_address

LEASE_S: Final = 1200
"""Lease duration in seconds that is requested for a port mapping.

The lease is renewed halfway, so a rebooted router lacks the mapping for at most ten minutes. The
mapping of a killed node also expires soon.
"""


class MappingProtocol(StrEnum):
    """A protocol with which a router is asked to map a port."""

    PCP = "PCP"
    NAT_PMP = "NAT-PMP"
    UPNP = "UPnP"


class NotOpened(Enum):
    """The reason why a port mapping request failed."""

    SILENT = auto()
    """The router does not respond to this protocol."""
    REFUSED = auto()
    """The router supports the protocol but did not grant a usable mapping."""


@dataclass(frozen=True, slots=True)
class WantedPort:
    """A port mapping request: ask `router` to forward to `port` on the local address `own`."""

    router: Router
    own: Address
    port: int


@dataclass(frozen=True, slots=True)
class OpenedPort:
    """A granted port mapping from `outer`:`outer_port` to the local port, for `lifetime_s`.

    `way` is the protocol that was used. For UPnP, `service` is the service's type and URL. It is
    stored because discovering it again can take a second, which is too long during shutdown.
    """

    wanted: WantedPort
    way: MappingProtocol
    outer: Address
    outer_port: int
    lifetime_s: int
    service: tuple[str, str] | None = None

    @property
    def is_outside(self) -> bool:
        """Whether the external address is public. It is private behind a second NAT."""
        return not is_private_address(self.outer)


def read_opened(
    wanted: WantedPort,
    way: MappingProtocol,
    outer: Address | None,
    outer_port: int,
    lifetime_s: int,
) -> OpenedPort | NotOpened:
    """Validate a router's response and return the mapping, or REFUSED if it is implausible."""
    is_usable = outer is not None and not (
        outer.is_unspecified or outer.is_multicast or outer.is_loopback or outer.is_link_local
    )
    # `is_reserved` covers 240.0.0.0/4 and other unassigned ranges.
    if outer is None or not is_usable or outer.is_reserved or not outer_port or not lifetime_s:
        return NotOpened.REFUSED
    if wanted.own.version != outer.version:
        return NotOpened.REFUSED
    return OpenedPort(wanted, way, outer, outer_port, lifetime_s)


class PortState(StrEnum):
    """The status of port mapping on the local router."""

    UNNEEDED = "unneeded"
    """No mapping is needed, because the node listens only on loopback or has a public address."""
    LEFT = "left"
    """Port mapping is turned off in the settings."""
    ASKING = "asking"
    OPEN = "open"
    """The router forwards the port, so other nodes can dial in."""
    BEHIND = "behind"
    """The router forwards the port, but is itself behind NAT (carrier-grade or a second router)."""
    REFUSED = "refused"
    SILENT = "silent"
    """The router responds to none of PCP, NAT-PMP and UPnP."""


class OpenedPorts:
    """The node's current port mappings.

    This base class never requests a mapping. The discovery feature provides a subclass that does.
    """

    def __init__(self) -> None:
        self._opened: dict[Address, OpenedPort] = {}
        self.state = PortState.UNNEEDED
        """The port mapping status for IPv4, which nearly always needs a mapping."""

    def opened(self, version: int = 4) -> OpenedPort | None:
        """Return the port mapping for IP version 4 or 6, or None if there is none."""
        return next(
            (
                mapping
                for local_address, mapping in self._opened.items()
                if local_address.version == version
            ),
            None,
        )

    def outer_port(self, version: int) -> int:
        """Return the mapped external port for IP version 4 or 6, or 0 if there is none."""
        opened = self.opened(version)
        return 0 if opened is None else opened.outer_port

    def outside(self) -> list[tuple[Address, int]]:
        """Return the external (address, port) of each mapping whose address is public."""
        return [
            (mapping.outer, mapping.outer_port)
            for mapping in self._opened.values()
            if mapping.is_outside
        ]

    def leave(self) -> None:
        """Record that port mapping is turned off in the settings."""
        self.state = PortState.LEFT

    async def answered(self) -> None:
        """Wait until the result of port mapping is known. The base class returns at once."""

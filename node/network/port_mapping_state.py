"""A port that a router has opened for this node, or why it has not."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, StrEnum, auto
from typing import Final

from passby.node.network.subnets import Address, Router, is_at_home

LEASE_S: Final = 1200
"""For how long a port is asked for. It is renewed at half of it, so a router that was switched off
and on has lost it for ten minutes at most, and a node that was killed leaves none for long."""


class AskedBy(StrEnum):
    """How a router is asked."""

    PCP = "PCP"
    NAT_PMP = "NAT-PMP"
    UPNP = "UPnP"


class NotOpened(Enum):
    """Why there is no port."""

    SILENT = auto()
    """The router does not speak this."""
    REFUSED = auto()
    """It does, and does not open the port."""


@dataclass(frozen=True, slots=True)
class WantedPort:
    """What a router is asked for: `port` of `own`, an address of this machine."""

    router: Router
    own: Address
    port: int


@dataclass(frozen=True, slots=True)
class OpenedPort:
    """What it has given: `outer_port` of `outer` leads to the wanted port, for `lifetime_s`.

    `service` is by what UPnP has opened it, its type and its URL: a search for that may take a
    second, which a node that stops does not have.
    """

    wanted: WantedPort
    way: AskedBy
    outer: Address
    outer_port: int
    lifetime_s: int
    service: tuple[str, str] | None = None

    @property
    def is_outside(self) -> bool:
        """Whether the world can dial it: behind a second router, `outer` is that one's inside."""
        return not is_at_home(self.outer)


def read_opened(
    wanted: WantedPort, way: AskedBy, outer: Address | None, outer_port: int, lifetime_s: int
) -> OpenedPort | NotOpened:
    """Return what a router says that it has opened; REFUSED if that cannot be."""
    is_one = outer is not None and not (
        outer.is_unspecified or outer.is_multicast or outer.is_loopback or outer.is_link_local
    )
    # 240.0.0.0/4 and what else nobody has is `is_reserved`.
    if outer is None or not is_one or outer.is_reserved or not outer_port or not lifetime_s:
        return NotOpened.REFUSED
    if wanted.own.version != outer.version:
        return NotOpened.REFUSED
    return OpenedPort(wanted, way, outer, outer_port, lifetime_s)


class PortState(StrEnum):
    """How the home's router stands to this node."""

    UNNEEDED = "unneeded"
    """No router is in between: the node listens on this machine alone, or is on the internet."""
    LEFT = "left"
    """The person's settings say that the router is not asked."""
    ASKING = "asking"
    OPEN = "open"
    """The router lets others in."""
    BEHIND = "behind"
    """It would, but is behind another router itself: the provider's, or a second one at home."""
    REFUSED = "refused"
    SILENT = "silent"
    """It speaks none of the ways to ask."""


class OpenedPorts:
    """The ports that routers have opened for this node: none, as long as nobody asks for one."""

    def __init__(self) -> None:
        self._opened: dict[Address, OpenedPort] = {}
        self.state = PortState.UNNEEDED
        """What became of IPv4, which nearly always needs it."""

    def opened(self, version: int = 4) -> OpenedPort | None:
        """Return the port that leads to this node by IPv4 or IPv6, if a router has opened one."""
        return next((one for own, one in self._opened.items() if own.version == version), None)

    def outer_port(self, version: int) -> int:
        """Return at which port the router lets others in, by IPv4 or IPv6; 0 if it does not."""
        opened = self.opened(version)
        return 0 if opened is None else opened.outer_port

    def outside(self) -> list[tuple[Address, int]]:
        """Return (address, port) of what routers have opened towards the world."""
        return [(one.outer, one.outer_port) for one in self._opened.values() if one.is_outside]

    def leave(self) -> None:
        """Ask no router: the person wants it so."""
        self.state = PortState.LEFT

    async def answered(self) -> None:
        """Wait until it is known what the router does."""

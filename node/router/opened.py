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

"""The number of peers that a node serves, which on a community node depends on the machine."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from passby.node.callbacks import Callbacks

_SCALE_MAX: Final = 5
"""The largest factor. Peers and guests together must fit into rate limiters of 1,024 entries."""


class Capacity:
    """Adjusts the limits of an ordinary node.

    Attributes:
        scale: the factor for the limits on connections, relaying and witnessing.
        guests: the peer ids of hosted guests, which are served in addition.
        partners: the peer ids of the community's other nodes, which are never evicted.
        is_guest: whether this is the node of a guest, whose peer is its host.
        on_changed: called after `scale` or `guests` has changed.
    """

    def __init__(self) -> None:
        self.scale = 1.0
        self.guests = frozenset[str]()
        self.partners = frozenset[str]()
        self.is_guest = False
        self.on_changed = Callbacks[Callable[[], None]]()

    def update(self, *, scale: float | None = None, guests: frozenset[str] | None = None) -> None:
        if scale is not None:
            self.scale = min(scale, _SCALE_MAX)
        if guests is not None:
            self.guests = guests
        for callback in self.on_changed:
            callback()

    def for_neighbours(self, limit: int) -> int:
        return int(limit * self.scale)

    def with_guests(self, limit: int) -> int:
        return self.for_neighbours(limit) + len(self.guests)

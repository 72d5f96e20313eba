"""What the core needs to know about a community of several nodes.

The nodes of a community are each other's *partners*. The community node and guest hosting features
fill in these objects. The defaults describe a node that has no partners and is not a guest's.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from passby.node.callbacks import Callbacks

if TYPE_CHECKING:
    from passby.node.network.interface import PeerId
    from passby.protocol._community_messages import Fate
    from passby.protocol.community_link import CommunityLink
    from passby.protocol.direct_messages import Message

SCALE_MAX: Final = 8
"""The largest `Community.scale`. Held mail is in memory, and each deposit scans it."""


async def _is_safe(_subject: object) -> bool:
    return True


class Community:
    """The view of a community node."""

    def __init__(self) -> None:
        self.scale = 1
        """The factor by which this machine raises the limits on mail, photos and backups."""
        self.guests: Callable[[], Mapping[bytes, bytes]] = dict
        """Returns the root key of each of this node's guests, by device key."""
        self.removed_guests: Callable[[], Sequence[bytes]] = tuple
        """Returns the devices of the guests whom the operator has removed, latest first."""
        self.closed: Mapping[bytes, Fate] = {}
        """The devices of the community's closed accounts, latest first."""
        self.erased: frozenset[bytes] = frozenset()
        """Those of them for which this node accepts neither mail nor backups."""
        self.free_places: Callable[[], int] = int
        """Returns the number of further guests that this machine has the capacity for."""
        self.is_partner: Callable[[PeerId], bool] = lambda _peer: False
        self.partner_users: Mapping[bytes, PeerId] = {}
        """The partner that serves each guest or member of the other nodes."""
        self.partner_guests: Collection[bytes] = ()
        self.partner_links: Sequence[CommunityLink] = ()
        self.partner_cells: frozenset[int] = frozenset()
        """The topic cells around the partners."""
        self.on_changed = Callbacks[Callable[[], None]]()
        """Called when the partners or their users have changed."""
        self.on_backup = Callbacks[Callable[[bytes, int], Awaitable[None]]]()
        """Awaited with the device and creation time of each backup that this node has stored."""
        self.refused_backups: set[bytes] = set()
        """The guests whose newest backup this node had no room for."""
        self.copy_mail: Callable[[bytes], Awaitable[bool]] = _is_safe
        """Copies a held message to the partners. Returns whether it may be reported as stored."""

    def serves(self, device: bytes) -> bool:
        """Return whether a device is a guest here, or a user of a partner."""
        return device in self.partner_users or device in self.guests()


class Hosted:
    """The view of a guest's node."""

    def __init__(self) -> None:
        self.has_partners: Callable[[], bool] = bool
        self._changed_ms: int | None = None
        self.on_changed = Callbacks[Callable[[], None]]()
        """Called when `changed_ms` has changed."""
        self.is_copied: Callable[[int], bool] = lambda _at_ms: True
        """Returns whether the data that was stored by a time needs no further backup."""
        self.keep_received: Callable[[Message], Awaitable[bool]] = _is_safe
        """Copies an accepted message to the partners. Returns whether it may be acknowledged."""
        self.recovery_links: Callable[[], Sequence[str]] = tuple
        """Returns the pages on which the guest can continue if the host is lost."""
        self.is_attended = False
        """Whether appends are cleared as if the guest were visiting, to close the account."""
        self.on_visit = Callbacks[Callable[[str], None]]()
        """Called with the HTTP method of each request from the guest's browser."""
        self.on_sign_in = Callbacks[Callable[[str, Mapping[str, str]], None]]()
        """Called with the ID of each session that a sign-in link issues, and the HTTP headers."""

    @property
    def changed_ms(self) -> int | None:
        """When the guest's data last changed, or None if backups do not follow changes."""
        return self._changed_ms

    @changed_ms.setter
    def changed_ms(self, at_ms: int | None) -> None:
        if at_ms != self._changed_ms:
            self._changed_ms = at_ms
            for callback in self.on_changed:
                callback()

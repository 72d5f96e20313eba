"""The stored list of a community's other nodes.

Rosters merge without coordination: for each node, the latest addition or removal wins. An addition
is passed on only once the added node has answered, which it does only if it lists this node too.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from passby.node.home.atomic_files import PrivateFile
from passby.node.network.interface import PeerId
from passby.protocol._community_messages import ROSTER_MAX, Hello, RosterEntry
from passby.protocol.community_link import CommunityLink
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX

PARTNERS_MAX: Final = 7
"""Maximum number of other nodes. Each node stores the mail and backups of all of them."""


class Partner(msgspec.Struct, frozen=True):
    """Another node. `is_mutual` is whether it listed this node when it last answered."""

    entry: RosterEntry
    is_mutual: bool = False
    origin: str = ""

    @property
    def link(self) -> CommunityLink:
        return CommunityLink.parse(self.entry.link)


class Roster:
    """The collection `partners`. Methods that change it raise `LocalError` if the disk fails."""

    def __init__(self, home: Path, own: PeerId) -> None:
        self._file = PrivateFile[dict[str, Partner]](home / "partners.json", dict[str, Partner], {})
        self._own = own

    def listed(self) -> dict[PeerId, Partner]:
        nodes = self._file.read().items()
        return {peer: partner for peer, partner in nodes if not partner.entry.is_removed}

    def mutual(self) -> dict[PeerId, Partner]:
        return {peer: partner for peer, partner in self.listed().items() if partner.is_mutual}

    def shared(self) -> tuple[RosterEntry, ...]:
        """Return the entries to pass on to partners."""
        nodes = self._file.read().values()
        return tuple(node.entry for node in nodes if node.is_mutual or node.entry.is_removed)

    def add(self, link: CommunityLink, now_ms: int) -> None:
        if not self._has_room_for(link.peer_id):
            raise RefusedError(
                _("A community can have at most {most} nodes.", most=PARTNERS_MAX + 1)
            )
        self.merge([RosterEntry(link.text(), self._next_ms(link.peer_id, now_ms))])

    def remove(self, peer: PeerId, now_ms: int) -> None:
        link = self.listed()[peer].entry.link
        self.merge([RosterEntry(link, self._next_ms(peer, now_ms), is_removed=True)])

    def clear(self) -> None:
        self._file.write({})

    def merge(self, entries: Iterable[RosterEntry]) -> None:
        for entry in entries:
            with suppress(UsageError):  # an invalid link
                self._merge(CommunityLink.parse(entry.link).peer_id, entry)

    def _merge(self, peer: PeerId, entry: RosterEntry) -> None:
        known = self._file.read().get(peer)
        if peer == self._own or (known and _precedence(entry) <= _precedence(known.entry)):
            return
        if entry.is_removed:
            self._put(peer, Partner(entry))
        elif self._has_room_for(peer):
            self._put(peer, replace(known, entry=entry) if known else Partner(entry))

    def note_answer(self, peer: PeerId, hello: Hello | None) -> None:
        """Record a listed node's greeting, or None if it has refused ours."""
        if (known := self.listed().get(peer)) is None:
            return
        if hello is None:
            self._put(peer, Partner(known.entry))
            return
        entry = known.entry
        with suppress(UsageError):  # it has no address at the moment
            if CommunityLink.parse(hello.link).peer_id == peer:
                entry = replace(entry, link=hello.link)
        self._put(peer, Partner(entry, is_mutual=True, origin=hello.origin))
        self.merge(hello.roster)

    def _has_room_for(self, peer: PeerId) -> bool:
        return len(self.listed().keys() - {peer}) < PARTNERS_MAX

    def _next_ms(self, peer: PeerId, now_ms: int) -> int:
        """Return a time that overrides the known entry, even if its author's clock was ahead."""
        known = self._file.read().get(peer)
        return min(max(now_ms, known.entry.at_ms + 1 if known else 0), AMOUNT_MAX)

    def _put(self, peer: PeerId, partner: Partner) -> None:
        nodes = self._file.read() | {peer: partner}
        if len(nodes) > ROSTER_MAX:
            removed = (key for key, node in nodes.items() if node.entry.is_removed)
            del nodes[min(removed, key=lambda key: nodes[key].entry.at_ms)]
        if nodes != self._file.read():
            self._file.write(nodes)


def _precedence(entry: RosterEntry) -> tuple[int, bool]:
    return entry.at_ms, entry.is_removed

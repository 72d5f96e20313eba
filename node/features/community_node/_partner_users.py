"""Exchanges the lists of guests and members, so that partners store their chains and photos."""

from __future__ import annotations

from itertools import islice
from pathlib import Path
from typing import Final

from passby.geo.cells import is_peer_cell, topics_around
from passby.node._community import Community
from passby.node.features.community_node._roster import PARTNERS_MAX, Roster
from passby.node.features.community_node._rpc import Server, call
from passby.node.home.atomic_files import PrivateFile
from passby.node.network.interface import PeerId
from passby.node.participant import Participant
from passby.node.sync._grants import Grants, Reason
from passby.protocol._community_messages import REMOVED_MAX, USERS_MAX, Users
from passby.protocol.root_statements import Revocation

_LISTS_MAX: Final = 2 * PARTNERS_MAX
"""A removed node's list is retained, because its guests may have yet to move."""
_REVOCATIONS_MAX: Final = 4096
"""Number of revocations that fit into a greeting."""
_DAY_MS: Final = 24 * 3_600_000


def users_file(home: Path) -> PrivateFile[dict[PeerId, Users]]:
    """Open the collection with the users of each current or former partner."""
    return PrivateFile(home / "partner-users.json", dict[str, Users], {})


class PartnerUsers:
    """Stores the partners' lists, and publishes them to the core through `Community`."""

    def __init__(self, node: Participant, home: Path, server: Server, roster: Roster) -> None:
        self._node, self._roster, self._file = node, roster, users_file(home)
        self._community, self._grants = node.part(Community), node.part(Grants)
        self._sent: dict[PeerId, tuple[float | None, Users]] = {}
        """The list that each partner has, with the start time of the connection that carried it."""
        self._applied: object = None
        self.hosts: dict[bytes, PeerId] = {}
        """The partner that hosts each guest, by root key."""
        server.handle(Users, "partner", self._store)

    def of(self, peer: PeerId) -> Users:
        return self._file.read().get(peer, Users())

    def revocations_for(self, peer: PeerId) -> tuple[bytes, ...]:
        """Return the revocations of devices that a partner still reports as its guests."""
        chains = self._node.chains
        revocations = (
            statement.raw
            for device, root in self.of(peer).guests
            if device in chains.sealed
            for statement in chains.reader.statements(device)
            if isinstance(statement, Revocation) and statement.root == root
        )
        return tuple(islice(revocations, _REVOCATIONS_MAX))

    async def send_to(self, peer: PeerId) -> None:
        """Send this node's list, unless the partner has it. Raises `RemoteError`."""
        network, revoked = self._node.network, self._node.chains.sealed
        guests, closed = self._community.guests(), self._community.closed
        members = self._grants.holders(Reason.MEMBER).difference(guests, closed)
        users = Users(
            tuple(sorted(guest for guest in guests.items() if guest[0] not in revoked))[:USERS_MAX],
            tuple(sorted(members))[:USERS_MAX],
            tuple(dict.fromkeys((*closed, *self._community.removed_guests())))[:REMOVED_MAX],
        )
        sent = network.connected_since().get(peer), users
        if self._sent.get(peer) != sent and await call(network, peer, users, bool):
            self._sent[peer] = sent

    def is_sent(self, peer: PeerId, guest: bytes) -> bool:
        """Return whether a partner knows that a device is a guest of this node."""
        return peer in self._sent and any(
            guest == device for device, _ in self._sent[peer][1].guests
        )

    def forget_sent(self, peer: PeerId) -> None:
        self._sent.pop(peer, None)

    async def _store(self, peer: PeerId, users: Users) -> bool:
        # A guest who is merely missing has lost their host, and needs this entry to recover.
        accounted_for = {*dict(users.guests), *users.removed, *self._node.chains.sealed}
        missing = (guest for guest in self.of(peer).guests if guest[0] not in accounted_for)
        users = Users((*users.guests, *missing)[:USERS_MAX], users.members)
        if users != self.of(peer):
            lists = self._file.read() | {peer: users}
            if len(lists) > _LISTS_MAX:
                del lists[next(key for key in lists if key not in self._roster.listed())]
            self._file.write(lists)
            self.apply()
        return True

    def apply(self) -> None:
        """Publish any change of the roster or the lists. Also renews the grants daily."""
        community, partners, lists = self._community, self._roster.mutual(), self._file.read()
        state = partners, lists, self._node.clock() // _DAY_MS
        if state == self._applied:
            return
        self._applied = state
        guests = {device: peer for peer in lists for device, _root in lists[peer].guests}
        users = guests | {device: peer for peer in partners for device in self.of(peer).members}
        community.partner_guests, community.partner_users = guests, users
        self.hosts = {root: peer for peer in partners for _device, root in self.of(peer).guests}
        self._node.network.gate.capacity.partners = frozenset(partners)
        community.partner_links = [partner.link for partner in partners.values()]
        community.partner_cells = frozenset(
            cell for link in community.partner_links for cell in _area(link.cell)
        )
        self._grants.give(Reason.PARTNER, (user for user in users if users[user] in partners))
        for callback in community.on_changed:
            callback()


def _area(cell: int) -> frozenset[int]:
    """Return the topic cells around the cell in a link, which may be invalid."""
    return frozenset(topics_around(cell) if is_peer_cell(cell) else ())

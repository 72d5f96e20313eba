"""Copies guests' backups to other nodes, so that they survive the loss of the host.

A guest's only peer is the operator's node, which stores the guest's backup on the same machine as
the guest's data. The operator's node therefore forwards each backup, unchanged, to every other node
of the community. While there is none, one trusted peer that stores backups for others gets it.
"""

from __future__ import annotations

import logging
from contextlib import suppress
from typing import TYPE_CHECKING, Final

import trio

from passby.node import _community
from passby.node.features.community_node import _partner_api, _rpc
from passby.node.features.guest_hosting._failover import files as _files
from passby.node.home.data_directory import Home
from passby.node.messages.backup_host import read_kept
from passby.node.messages.daily_backup import leave_backup
from passby.protocol import _community_messages
from passby.protocol.backup_messages import KeepStatus
from passby.protocol.errors import LocalError, RemoteError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.network.interface import PeerId

LOOK_EVERY_S: Final = 20
"""Seconds between checks for peers that lack a backup. A new backup is forwarded at once."""
ASK_AGAIN_S: Final = 3600
"""Seconds before offering a backup again to a peer that did not accept it, but may do so later."""
_ASK_PARTNER_AGAIN_S: Final = 120
_PAUSE_S: Final = 1
"""Minimum seconds between rounds, each of which considers every guest."""
_GRACE_S: Final = 600
"""Seconds for which a copy may be outdated or offline without a warning, as during a reboot."""

log = logging.getLogger(__name__)


class OffsiteBackups:
    """Background task that uploads the guests' newest backups, and records where they are.

    Args:
        node: the operator's node.
    """

    def __init__(self, node: Service) -> None:
        self._node, self._others_backups = node.participant, node.others_backups
        self._files, self._backups_path = (
            _files.CommunityFiles(node.home),
            Home(node.home).backups_path,
        )
        self._community = self._node.part(_community.Community)
        self._partners = node.feature(_partner_api.PartnersFeature).partners
        self._records: dict[bytes, _files.GuestRecord] = {}
        self._stored: dict[PeerId, dict[bytes, int]] = {}
        """The creation times of the backups that each connected partner has."""
        self._listed_on_s: dict[PeerId, float | None] = {}
        """The start time of the connection on which each partner has listed them."""
        self._at_risk_since_s: dict[bytes, float] = {}
        self._retry_at_s: dict[tuple[bytes, PeerId], float] = {}
        self._wakeup = trio.Event()
        self._community.on_backup(self._on_backup)
        self._community.on_changed(self._wake)
        self._partners.on_contact(lambda _peer: self._wake())
        node.health.checks["guest backups"] = self._check

    def _wake(self) -> None:
        self._wakeup.set()

    async def _on_backup(self, device: bytes, _made_at_ms: int) -> None:
        if device in self._community.guests():
            if not self._record(device).copies:
                self._partners.wake()  # they accept backups only of the guests that they know
            self._wake()

    def _record(self, device: bytes) -> _files.GuestRecord:
        if device not in self._records:
            self._records[device] = self._files.guest(device)
        return self._records[device]

    def _current_guests(self) -> list[bytes]:
        revoked = self._node.chains.sealed
        return [device for device in self._community.guests() if device not in revoked]

    def _check(self) -> tuple[bool, str, str]:
        if count := sum(not self._record(device).is_safe for device in self._current_guests()):
            return False, *_files.warning(count)
        return True, _("every guest has a backup on another node"), ""

    async def run(self) -> None:
        """Forward new guest backups to peers, until cancelled."""
        while True:
            self._wakeup, now_s = trio.Event(), trio.current_time()
            self._retry_at_s = {key: at_s for key, at_s in self._retry_at_s.items() if now_s < at_s}
            partners = await self._list_backups()
            neighbours = [] if partners else self._trusted_peers()
            for device, root in self._community.guests().items():
                try:
                    if device in self._node.chains.sealed:
                        record = _files.GuestRecord(is_revoked=True, moved_to=self._host_of(root))
                    else:
                        record = await self._forward(device, partners, neighbours)
                    if record != self._record(device):
                        await trio.to_thread.run_sync(self._files.write_guest, device, record)
                        self._records[device] = record
                except LocalError as error:
                    log.warning("could not forward a guest's backup: %s", error)
                await trio.lowlevel.checkpoint()
            await trio.sleep(_PAUSE_S)
            with trio.move_on_after(LOOK_EVERY_S):
                await self._wakeup.wait()

    async def _list_backups(self) -> list[PeerId]:
        """Ask each returned partner what it still has, and return the partners to upload to."""
        network, request = self._node.network, _community_messages.ListBackups()
        since_s = network.connected_since()
        current = {peer: since_s.get(peer) for peer in self._partners.online()}
        unchanged = dict(current.items() & self._listed_on_s.items())
        self._stored = {peer: times for peer, times in self._stored.items() if peer in unchanged}
        self._listed_on_s = current
        for peer in sorted(current.keys() - self._stored.keys()):
            with suppress(RemoteError):
                if (times := await _rpc.call(network, peer, request, dict[bytes, int])) is not None:
                    self._stored[peer] = times
        return list(self._stored)

    def _host_of(self, root: bytes) -> str:
        """Return the web origin of the partner that hosts a user, or ""."""
        partner = self._partners.roster.mutual().get(self._partners.users.hosts.get(root, ""))
        return partner.origin if partner else ""

    def _trusted_peers(self) -> list[PeerId]:
        node, guests = self._node, self._community.guests()
        return [
            peer
            for peer in node.network.connected_since()
            if (author := node.peer_identities.of(peer))
            and author not in guests
            and node.web_of_trust.has(author)
            and not self._community.is_partner(peer)
        ]

    async def _forward(
        self, device: bytes, partners: list[PeerId], neighbours: list[PeerId]
    ) -> _files.GuestRecord:
        """Upload a guest's backup where it is missing, and return their new record."""
        record, backup = self._record(device), self._others_backups.of_device(device)
        if backup is None:
            return record
        made_ms, active = backup.made_at_ms, self._partners.active()
        copies = {peer: at_ms for peer, at_ms in record.copies.items() if peer in active}
        for peer in list(partners):
            stored = self._stored[peer]
            is_due = stored.get(device) != made_ms and self._partners.users.is_sent(peer, device)
            if is_due and await self._upload(device, peer, partners, _ASK_PARTNER_AGAIN_S):
                stored[device] = made_ms
            if device in stored:
                copies[peer] = stored[device]
            else:
                copies.pop(peer, None)
        neighbour_ms = record.neighbour_ms
        for peer in list(neighbours):
            if neighbour_ms != made_ms and await self._upload(
                device, peer, neighbours, ASK_AGAIN_S
            ):
                neighbour_ms = made_ms
        is_newest = device not in self._community.refused_backups
        if is_safe := is_newest and made_ms in (neighbour_ms, *map(copies.get, partners)):
            self._at_risk_since_s.pop(device, None)
        elif record.is_safe and (copies or neighbour_ms):
            now_s = trio.current_time()
            is_safe = now_s - self._at_risk_since_s.setdefault(device, now_s) < _GRACE_S
        return _files.GuestRecord(copies, neighbour_ms, is_safe)

    async def _upload(
        self, device: bytes, peer: PeerId, candidates: list[PeerId], retry_s: float
    ) -> bool:
        """Return whether a peer has stored a backup. If it fails, it leaves `candidates`."""
        if (device, peer) in self._retry_at_s:
            return False
        self._retry_at_s[device, peer] = trio.current_time() + retry_s
        label, data = await trio.to_thread.run_sync(read_kept, self._backups_path, device)
        try:
            status = await leave_backup(self._node.network, peer, label, data)
        except RemoteError:  # the peer is gone or does not support backups
            candidates.remove(peer)
            return False
        if status is KeepStatus.KEPT:
            del self._retry_at_s[device, peer]
        return status is KeepStatus.KEPT

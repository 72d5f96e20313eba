"""Copies guests' backups to other nodes, so that they survive the loss of the host.

A guest's only peer is the operator's node, which stores the guest's backup on the same machine as
the guest's data. The operator's node therefore forwards each backup, unchanged, to every other node
of the community. While there is none, one trusted peer that stores backups for others gets it.
"""

from __future__ import annotations

import logging
import math
from contextlib import suppress
from typing import TYPE_CHECKING, Final

import trio

from passby.node import _community, _wakeups
from passby.node.features.community_node import _partner_api, _rpc
from passby.node.features.guest_hosting._failover import files as _files
from passby.node.features.guest_hosting._server_warnings import operator as _operator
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
"""Seconds between checks after a failure, and for partners that have stopped answering."""
ASK_AGAIN_S: Final = 3600
"""Seconds before offering a backup again to a peer that did not accept it, but may do so later."""
_ASK_PARTNER_AGAIN_S: Final = 120
_RECHECK_S: Final = 3600
"""Seconds between checks for guests' backups that have expired or were deleted."""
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
        feature = node.feature(_partner_api.PartnersFeature)
        feature.server.handle(_community_messages.Changed, "guest", self._note_change)
        self._partners = feature.partners
        self._records: dict[bytes, _files.GuestRecord] = {}
        self._stored: dict[PeerId, dict[bytes, int]] = {}
        """The creation times of the backups that each connected partner has."""
        self._listed_on_s: dict[PeerId, float | None] = {}
        """The start time of the connection on which each partner has listed them."""
        self._neighbour_ms: dict[bytes, int] = {}
        self._changed_ms: dict[bytes, int] = {}
        self._awaited_since_s: dict[bytes, float] = {}
        """Since when this node has been waiting for the backup of each guest's change."""
        self._at_risk_since_s: dict[bytes, float] = {}
        self._retry_at_s: dict[tuple[bytes, PeerId], float] = {}
        self._has_failed = False
        self._warnings = _operator.OperatorWarnings(node)
        self._wakeup = _wakeups.Wakeup()
        self._community.on_backup(self._on_backup)
        network = self._node.network
        for event in (
            self._community.on_changed,
            self._others_backups._on_refused,  # noqa: SLF001 - not part of the public interface
            self._partners.on_contact,
            self._node.chains.on_revoked,
            self._node.web_of_trust.on_changed,
            network.gate.capacity.on_changed,
            _wakeups.network_changes(network).on_peers,
            _wakeups.network_changes(network).on_identified,
        ):
            event(self._wakeup.set)
        node.health.checks["guest backups"] = self._check

    async def _note_change(self, peer: PeerId, change: _community_messages.Changed) -> bool:
        if device := self._node.peer_identities.of(peer):
            self._changed_ms[device] = change.at_ms
            self._wakeup.set()
        return True

    async def _on_backup(self, device: bytes, _made_at_ms: int) -> None:
        self._awaited_since_s.pop(device, None)
        if device in self._community.guests():
            if not self._record(device).copies:
                self._partners.wake()  # they accept backups only of the guests that they know
            self._wakeup.set()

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
        hosts, guests = self._partners.hosts(), len(self._current_guests())
        if hosts and (places := sum(hosts.values())) < guests:
            problem = _(
                "The other nodes have free places for {places} of your {guests} guests.",
                places=places,
                guests=guests,
            )
            return False, problem, _("Add another node, so that all can move if this one is lost.")
        return True, _("every guest has a backup on another node"), ""

    async def run(self) -> None:
        """Forward new guest backups to peers, until cancelled."""
        busy: set[PeerId | None] = set()
        skipped: set[PeerId | None] = set()

        async def forward(partner: PeerId | None) -> None:
            with suppress(RemoteError):  # the next round tries again
                await (self._forward_to(partner) if partner else self._forward_to_neighbours())
            busy.discard(partner)
            if partner in skipped:
                skipped.discard(partner)
                self._wakeup.set()

        async with trio.open_nursery() as nursery:
            while True:
                started_s, started_ms = trio.current_time(), self._node.clock()
                self._forget_outdated()
                # Each partner has its own task, so that a slow one delays nothing else.
                for partner in self._partners.online() or (None,):
                    if partner in busy:
                        skipped.add(partner)
                    else:
                        busy.add(partner)
                        nursery.start_soon(forward, partner)
                await self._update_records()
                self._warnings.update()
                await trio.sleep(_PAUSE_S)
                # A change counts only once its time has come, as after the clock was set back.
                early_ms = (at_ms for at_ms in self._changed_ms.values() if at_ms > started_ms)
                await self._wakeup.wait_until(
                    self._node.clock, min(early_ms, default=None), self._next_round_s(started_s)
                )

    def _next_round_s(self, started_s: float) -> float:
        """Return the first deadline after the start of the latest round."""
        is_unsettled = self._has_failed or self._partners.active()
        waits_since_s = (*self._at_risk_since_s.values(), *self._awaited_since_s.values())
        deadlines_s = (
            trio.current_time() + LOOK_EVERY_S if is_unsettled else math.inf,
            started_s + _RECHECK_S,
            *self._retry_at_s.values(),
            *self._warnings.deadlines_s(),
            *(since_s + _GRACE_S for since_s in waits_since_s),
        )
        return min(at_s for at_s in deadlines_s if at_s > started_s)

    def _forget_outdated(self) -> None:
        """Drop expired retry times, and the lists of partners that have reconnected or left."""
        now_s, since_s = trio.current_time(), self._node.network.connected_since()
        self._retry_at_s = {key: at_s for key, at_s in self._retry_at_s.items() if now_s < at_s}
        current = {peer: since_s.get(peer) for peer in self._partners.online()}
        unchanged = dict(current.items() & self._listed_on_s.items())
        self._stored = {peer: times for peer, times in self._stored.items() if peer in unchanged}
        self._listed_on_s = current

    async def _update_records(self) -> None:
        hosts, self._has_failed = list(self._partners.hosts()), False
        for device, root in self._community.guests().items():
            try:
                if device in self._node.chains.sealed:
                    record = _files.GuestRecord(is_revoked=True, moved_to=self._host_of(root))
                else:
                    record = self._assess(device, hosts)
                if record != self._record(device):
                    await trio.to_thread.run_sync(self._files.write_guest, device, record)
                    self._records[device] = record
            except LocalError as error:
                log.warning("could not record where a guest's backup is: %s", error)
                self._has_failed = True
            await trio.lowlevel.checkpoint()

    def _assess(self, device: bytes, hosts: list[PeerId]) -> _files.GuestRecord:
        """Return a guest's new record. `hosts` are the partners that they could move to."""
        record, backup = self._record(device), self._others_backups.of_device(device)
        made_ms, now_s = backup.made_at_ms if backup else 0, trio.current_time()
        listed = {peer: times[device] for peer, times in self._stored.items() if device in times}
        unlisted = set(self._partners.active()) - self._stored.keys()
        copies = {peer: at_ms for peer, at_ms in record.copies.items() if peer in unlisted} | listed
        neighbour_ms = self._neighbour_ms.get(device, record.neighbour_ms)
        is_newest = backup is not None and device not in self._community.refused_backups
        if is_safe := is_newest and made_ms in (neighbour_ms, *map(listed.get, hosts)):
            self._at_risk_since_s.pop(device, None)
        elif record.is_safe and (copies or neighbour_ms):
            is_safe = now_s - self._at_risk_since_s.setdefault(device, now_s) < _GRACE_S
        if made_ms <= self._changed_ms.get(device, 0) <= self._node.clock():
            is_safe &= now_s - self._awaited_since_s.setdefault(device, now_s) < _GRACE_S
        return _files.GuestRecord(copies, neighbour_ms, is_safe)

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

    def _has_other_backup(self, device: bytes, copied_ms: int | None) -> bool:
        backup = self._others_backups.of_device(device)
        return backup is not None and backup.made_at_ms != copied_ms

    async def _forward_to(self, partner: PeerId) -> None:
        """Upload the backups that a partner lacks. Raises `RemoteError`."""
        if partner not in self._stored:
            request = _community_messages.ListBackups()
            times = await _rpc.call(self._node.network, partner, request, dict[bytes, int])
            if times is None:
                return
            self._stored[partner] = times
            self._wakeup.set()
        stored = self._stored[partner]
        for device in self._current_guests():
            if (
                self._has_other_backup(device, stored.get(device))
                and self._partners.users.is_sent(partner, device)
                and (made_ms := await self._upload(device, partner, _ASK_PARTNER_AGAIN_S))
            ):
                stored[device] = made_ms

    async def _forward_to_neighbours(self) -> None:
        for peer in self._trusted_peers():
            with suppress(RemoteError):  # the peer is gone or does not support backups
                for device in self._current_guests():
                    copied_ms = self._neighbour_ms.get(device, self._record(device).neighbour_ms)
                    is_due = self._has_other_backup(device, copied_ms)
                    if is_due and (made_ms := await self._upload(device, peer, ASK_AGAIN_S)):
                        self._neighbour_ms[device] = made_ms

    async def _upload(self, device: bytes, peer: PeerId, retry_s: float) -> int | None:
        """Return a backup's creation time if the peer has stored it. Raises `RemoteError`."""
        if (device, peer) in self._retry_at_s:
            return None
        self._retry_at_s[device, peer] = trio.current_time() + retry_s
        self._wakeup.set()  # there is a new deadline
        try:
            label, data = await trio.to_thread.run_sync(read_kept, self._backups_path, device)
            status = await leave_backup(self._node.network, peer, label, data)
        except LocalError as error:
            log.warning("could not forward a guest's backup: %s", error)
            return None
        if status is not KeepStatus.KEPT:
            return None
        self._retry_at_s.pop((device, peer), None)
        self._wakeup.set()
        return label.made_at_ms

"""Guests' backups, left with neighbours as well: this machine may be lost with all that it holds.

A guest's node knows the operator's alone, which keeps its backup beside the home itself. So the
operator's node hands each on, as it came, to a neighbour who keeps backups for others.
"""

from __future__ import annotations

import logging
from contextlib import suppress
from typing import TYPE_CHECKING, Final

import trio

from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home.data_directory import Home
from passby.node.messages.backup_host import read_kept
from passby.node.messages.daily_backup import leave_backup
from passby.protocol.backup_messages import KeepStatus
from passby.protocol.errors import LocalError, RemoteError

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.network.interface import PeerId

LOOK_EVERY_S: Final = 20
"""Between two looks whether a guest has left a new backup here: each leaves one a day."""
ASK_AGAIN_S: Final = 3600
"""Until a neighbour who did not keep one is asked again: they may agree to any time."""
log = logging.getLogger(__name__)


class CopiesElsewhere:
    """Has a neighbour keep the newest backup of each guest.

    Args:
        node: of the operator.
    """

    def __init__(self, node: Service) -> None:
        self._node, self._kept = node.participant, node.others_backups
        self._guests, self._folder = Guests(node.home), Home(node.home).backups_path
        self._left: dict[bytes, int] = {}
        """Device -> when the backup was made that a neighbour has."""
        self._asked_s: dict[tuple[bytes, PeerId], float] = {}

    async def run(self) -> None:
        """Hand on what comes, until cancelled."""
        while True:
            devices = await trio.to_thread.run_sync(self._devices)
            for device in devices:
                held = self._kept.of_device(device)
                if held is not None and self._left.get(device) != held.made_at_ms:
                    await self._hand_on(device, devices)
            await trio.sleep(LOOK_EVERY_S)

    def _devices(self) -> set[bytes]:
        found = set[bytes]()
        for name in self._guests.names():
            with suppress(LocalError):  # a damaged home leaves no backup
                found.add(self._guests.home(name).ledger_key().public)
        return found

    async def _hand_on(self, device: bytes, guests: set[bytes]) -> None:
        now_s = trio.current_time()
        self._asked_s = {one: at for one, at in self._asked_s.items() if now_s < at + ASK_AGAIN_S}
        try:
            label, data = await trio.to_thread.run_sync(read_kept, self._folder, device)
        except LocalError as error:
            log.warning("a guest's backup is not handed on: %s", error)
            return
        for peer in list(self._node.network.connected_since()):
            author = self._node.peer_identities.of(peer)
            if author is None or author in guests or not self._node.circle.has(author):
                continue
            if (device, peer) in self._asked_s:
                continue
            self._asked_s[device, peer] = now_s
            with suppress(RemoteError):  # it is gone, or knows of no backups
                status = await leave_backup(self._node.network, peer, label, data)
                if status is KeepStatus.KEPT:
                    self._left[device] = label.made_at_ms
                    del self._asked_s[device, peer]
                    return

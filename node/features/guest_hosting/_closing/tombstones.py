"""The community's closed accounts: an empty file `guests/.closed/DEVICE.FATE` for each.

Files need no lock, so the CLI can add one while the node is stopped, and guests' nodes can read
them. They name only device keys, which the ledger contains anyway.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Final

from passby.node.features.guest_hosting._closing import orders
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home.atomic_files import sync_folder, unwritable
from passby.protocol._community_messages import CLOSED_MAX, Fate

_FILE_NAME: Final = re.compile(r"([0-9a-f]{64})\.(closed|moved|erased)")


class Tombstones:
    """Reads and writes the list. Writing methods raise `LocalError`."""

    def __init__(self, guests: Guests) -> None:
        self._guests, self._folder = guests, guests.path / ".closed"

    def read(self) -> dict[bytes, Fate]:
        """Return the fate of each device, latest first."""
        found: list[tuple[int, bytes, Fate]] = []
        with suppress(FileNotFoundError, NotADirectoryError), os.scandir(self._folder) as entries:
            for entry in entries:
                with suppress(FileNotFoundError):
                    if name := _FILE_NAME.fullmatch(entry.name):
                        fate = Fate[name[2].upper()]
                        found.append((entry.stat().st_mtime_ns, bytes.fromhex(name[1]), fate))
        fates: dict[bytes, Fate] = {}
        for _at_ns, device, fate in sorted(found, reverse=True):
            fates[device] = max(fate, fates.get(device, fate))
        return fates

    def closed_devices(self) -> set[bytes]:
        """Return the devices of accounts that have ended. Unlike `read`, this needs no `stat`."""
        names = filter(None, (_FILE_NAME.fullmatch(path.name) for path in self._folder.glob("*")))
        return {bytes.fromhex(name[1]) for name in names if name[2] != "moved"}

    def add(self, fates: Mapping[bytes, Fate]) -> None:
        """Record devices durably. Of two fates for one device, the higher applies."""
        known = self.read()
        new = {device: fate for device, fate in fates.items() if fate > known.get(device, 0)}
        if not new:
            return
        try:
            for folder in (self._guests.path, self._folder):
                folder.mkdir(mode=0o700, exist_ok=True)
            for device, fate in reversed(new.items()):
                (self._folder / _file_name(device, fate)).touch(mode=0o600)
            for folder in (self._folder, self._guests.path):
                sync_folder(folder)
        except OSError as error:
            raise unwritable(self._folder, error) from error
        # Twice as many as partners report, so that the dropped ones do not come back from them.
        self.remove(list(new | known)[2 * CLOSED_MAX :])

    def remove(self, devices: Iterable[bytes]) -> None:
        try:
            for device in devices:
                for fate in Fate:
                    (self._folder / _file_name(device, fate)).unlink(missing_ok=True)
        except OSError as error:
            raise unwritable(self._folder, error) from error
        orders.notify(self._guests)


def _file_name(device: bytes, fate: Fate) -> str:
    return f"{device.hex()}.{fate.name.lower()}"

"""A cache of who owns each device, because reading that means decoding a certificate."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from typing import Final

from passby.ledger.frame_ingest import AffectedRecords
from passby.node.callbacks import Callbacks
from passby.node.idle_scheduling import collect_in_slices
from passby.node.storage import _derived
from passby.node.storage.chains import Chains
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType

_AUTHORS_MAX: Final = 32_768
"""Maximum number of cached devices, about 10 MB. The cache is emptied when it is full."""


class DeviceOwners:
    """Looks up the owner of a device, and the owner's other devices."""

    def __init__(self, chains: Chains) -> None:
        self._chains = chains
        self._people: dict[bytes, bytes] = {}
        self._devices: dict[bytes, list[bytes]] = {}
        self.on_changed = Callbacks[Callable[[], None]]()
        """Called when a result that was returned earlier may have changed."""
        chains.maintain(
            _derived.Index(
                self._on_records,
                self._on_bulk,
                lambda entries: self._invalidate(
                    entry.author for entry in entries if entry.seq == 1
                ),
                self._invalidate,
            )
        )

    async def preload(self) -> None:
        """Cache the owners of the stored chains in time slices, before a request needs them."""
        # Leave room for other devices, because a full cache is emptied.
        authors = list(islice(self._chains.heads, _AUTHORS_MAX // 2))
        await collect_in_slices(map(self.person_of, authors))

    def person_of(self, author: bytes) -> bytes:
        """Return the author's root key, or the author's own key if the owner is unknown."""
        if author not in self._people:
            if len(self._people) >= _AUTHORS_MAX:
                self._people.clear()
                self._devices.clear()
                self._notify()
            self._people[author] = self._chains.reader.person_of(author)
        return self._people[author]

    def devices_of(self, author: bytes) -> list[bytes]:
        """Return `author`, followed by its owner's other devices that have a stored chain."""
        person = self.person_of(author)
        if person == author:
            return [author]
        if person not in self._devices:
            devices = [device.key for device in self._chains.reader.devices(person) if device.begun]
            self._people.update(dict.fromkeys(devices, person))
            self._devices[person] = devices
        return [author, *(device for device in self._devices[person] if device != author)]

    def _on_records(self, records: Sequence[Record]) -> None:
        self._invalidate(
            record.entry.author for record in records if record.entry.body.type == EntryType.GENESIS
        )

    async def _on_bulk(self, affected: AffectedRecords) -> None:
        self._invalidate(affected.begun)

    def _invalidate(self, authors: Iterable[bytes]) -> None:
        for author in authors if self._people else ():
            former = self._people.pop(author, None)
            owners = self._devices.keys() & {former, self._chains.reader.person_of(author)}
            for person in owners:
                del self._devices[person]
            if former is not None or owners:
                self._notify()

    def _notify(self) -> None:
        for callback in self.on_changed:
            callback()

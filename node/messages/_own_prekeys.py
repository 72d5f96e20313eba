"""Creates, stores and deletes this device's prekeys, and notes which ones it has lost."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Mapping
from functools import lru_cache
from pathlib import Path
from typing import Final

import msgspec
import trio

from passby.node._community import Hosted
from passby.node.callbacks import Callbacks
from passby.node.home import _state_table
from passby.node.home._persistent_maps import PersistentMaps
from passby.node.home._state import catalogue
from passby.node.messages.retention_limits import TALK_FOR_S
from passby.node.storage.chains import Chains
from passby.protocol._copies import LOST_PREKEYS_MAX
from passby.protocol._prekeys import Header, Prekey, announcing, open_envelope
from passby.protocol.direct_messages import Message
from passby.protocol.errors import LocalError
from passby.protocol.keys import SigningKey
from passby.protocol.sealed_box import KEY_BYTES, KEY_ID_BYTES, BoxKey

DAY_MS: Final = 24 * 3_600_000
VALID_MS: Final = 14 * DAY_MS
"""Time for which a prekey is valid, from the start of the UTC day on which it was created."""
_ROTATE_MS: Final = 7 * DAY_MS
_KEYS_MAX: Final = 16
"""At most seven keys are in use. Only a clock that is set back leaves more."""
_SENDERS_MAX: Final = 64
"""Maximum number of devices that are due a loss report. Anyone can name any device in a header."""
_CHECK_S: Final = 3600

log = logging.getLogger(__name__)


class StoredPrekey(msgspec.Struct, frozen=True, omit_defaults=True):
    """A secret prekey. One that `is_inherited` from a backup is never announced."""

    id: bytes
    seed: bytes
    until_ms: int
    created_ms: int = 0
    is_inherited: bool = False


class _Losses(msgspec.Struct, frozen=True):
    at_ms: int
    prekey_ids: tuple[bytes, ...]


class OwnPrekeys:
    """The secret prekeys. Without a `path` there are none, because a restart would lose them."""

    def __init__(
        self, path: Path | None, maps: PersistentMaps, chains: Chains, hosted: Hosted | None = None
    ) -> None:
        self._hosted = hosted or Hosted()
        self._table = _state_table.Table(path, "prekeys", StoredPrekey)
        self._is_durable = path is not None
        self._chains, self._maps = chains, maps
        self._losses = maps.map("prekey_losses", _Losses, _SENDERS_MAX)
        self._boxes = lru_cache(_KEYS_MAX)(BoxKey)
        self.on_lost = Callbacks[Callable[[], None]]()

    def current(self) -> Prekey | None:
        """Return the prekey to announce. A new one is stored first, or else None is returned.

        A guest's prekey must also be in their backup, or the replies would be lost with the host.
        """
        if not self._is_durable or not self.rotate():
            return None
        for stored in sorted(self._valid(0), key=lambda stored: -stored.until_ms):
            if self._hosted.is_copied(stored.created_ms):
                return Prekey(self._boxes(stored.seed).public, stored.until_ms)
        return None

    def _valid(self, for_ms: int) -> list[StoredPrekey]:
        now_ms = self._chains.now_ms()
        return [
            stored
            for stored in self._table.records.values()
            if for_ms < stored.until_ms - now_ms <= VALID_MS and not stored.is_inherited
        ]

    def rotate(self) -> bool:
        """Store a new prekey if one is due. Return False if that has failed."""
        if self._valid(VALID_MS - _ROTATE_MS):
            return True
        now_ms, records = self._chains.now_ms(), self._table.records
        seed = self._chains.draw(KEY_BYTES)
        prekey = Prekey(self._boxes(seed).public, now_ms - now_ms % DAY_MS + VALID_MS)
        new = StoredPrekey(prekey.key[:KEY_ID_BYTES], seed, prekey.until_ms, now_ms)
        excess = dict.fromkeys(list(records)[: 1 - _KEYS_MAX])
        return self._try_write({**excess, new.id: new})

    def for_backup(self) -> tuple[str, bytes]:
        """Return the name and content of the part of a guest's backup that has the prekeys."""
        records = list(self._table.records.values())  # this runs in a thread
        inherited = [msgspec.structs.replace(stored, is_inherited=True) for stored in records]
        return catalogue.COLLECTIONS["prekeys"].file_name, msgspec.json.encode(inherited)

    def announce(self, message: Message, key: SigningKey) -> Message:
        """Return an outgoing message with the current prekey in it, if possible."""
        prekey = self.current()
        return message if prekey is None else announcing(message, prekey, key)

    def _by_id(self) -> dict[bytes, BoxKey]:
        return {key: self._boxes(stored.seed) for key, stored in self._table.records.items()}

    def open_former(self, envelope: bytes, boxes: Iterable[BoxKey]) -> Message | None:
        """Decrypt a message to an earlier device, given the box keys from its backup."""
        opened = (open_envelope(envelope, box, self._by_id()) for box in boxes)
        return next((message for message in opened if isinstance(message, Message)), None)

    async def open(self, envelope: bytes, box: BoxKey) -> Message | None:
        """Decrypt like `open_message`. If the prekey is lost, its user becomes due a report."""
        opened = open_envelope(envelope, box, self._by_id())
        if not isinstance(opened, Header):
            return opened
        due = self.losses().get(opened.sender, ())
        if opened.prekey_id not in due and opened.sender != self._chains.author:
            prekey_ids = (*due, opened.prekey_id)[-LOST_PREKEYS_MAX:]
            self._losses.put(opened.sender, _Losses(self._chains.now_ms(), prekey_ids))
            await self._maps.try_save()  # the holder deletes its copy after our response
            for callback in self.on_lost:
                callback()
        return None

    def losses(self) -> dict[bytes, tuple[bytes, ...]]:
        """Return the ids of the lost prekeys that have yet to be reported, by device."""
        return {device: losses.prekey_ids for device, losses in self._losses.items()}

    def lost_at_ms(self, device: bytes) -> int:
        """Return when a device was last found to use a lost prekey, or 0."""
        losses = self._losses.get(device)
        return losses.at_ms if losses else 0

    def reported(self, device: bytes, prekey_ids: tuple[bytes, ...]) -> None:
        if self.losses().get(device) == prekey_ids:
            self._losses.drop(device)

    async def run(self) -> None:
        """Delete each prekey once every message for it would be refused as too old."""
        while True:
            oldest_ms = self._chains.now_ms() - TALK_FOR_S * 1000
            records = self._table.records.values()
            self._try_write({stored.id: None for stored in records if stored.until_ms < oldest_ms})
            self._boxes.cache_clear()
            for device, losses in list(self._losses.items()):
                if losses.at_ms < oldest_ms:
                    self._losses.drop(device)
            await trio.sleep(_CHECK_S)

    def _try_write(self, changes: Mapping[bytes, StoredPrekey | None]) -> bool:
        try:
            self._table.write(changes)
        except LocalError as error:
            log.warning("could not rotate the prekeys: %s", error)
            return False
        return True

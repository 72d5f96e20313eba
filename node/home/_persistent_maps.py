"""Persistent key-value maps in a small SQLite database.

The maps are read and changed in memory. Changes are durable once `PersistentMaps.save` returns.
"""

from __future__ import annotations

import logging
import os
import threading
from collections.abc import Callable, ItemsView, Mapping
from pathlib import Path
from typing import Generic, TypeVar

import msgspec
import trio

from passby.ledger.side_databases import Place, ValueStore
from passby.node.home.atomic_files import go_on_with_copy, sync_folder, unwritable
from passby.node.home.corrupt_files import is_run_here, make_way, read_or_begin
from passby.protocol.errors import LocalError

V = TypeVar("V")
log = logging.getLogger(__name__)


class PersistentMaps:
    """A set of named key-value maps that are persisted in one database file.

    Args:
        path: the database file. None keeps the maps in memory only.
    """

    def __init__(self, path: Path | None) -> None:
        self._path = path
        self._is_copy = False
        self._store: ValueStore | None = None
        self._loaded_rows: dict[str, dict[bytes, bytes]] = {}
        if path is not None:
            self._store, self._loaded_rows = read_or_begin(path, lambda: _open_and_load(path))
        self._pending: dict[Place, bytes | None] = {}
        self._write_lock = trio.Lock()

    def close(self) -> None:
        if self._store is not None:
            self._store.close()

    def map(self, name: str, kind: type[V], most: int) -> PersistentMap[V]:
        """Load a named map as it was last saved. Call this only once per name.

        Values that cannot be decoded are logged and skipped. If the node runs in this process, the
        file is then set aside intact and replaced by a copy without those values.

        Args:
            name: the name of the map in the file.
            kind: the type of the values, for msgspec.
            most: the maximum number of values. The oldest is evicted first.
        """
        decode, values = msgspec.msgpack.Decoder(kind).decode, dict[bytes, V]()
        undecodable: dict[Place, None] = {}
        for key, value in self._loaded_rows.pop(name, {}).items():
            try:
                values[key] = decode(value)
            except (msgspec.MsgspecError, UnicodeDecodeError) as error:
                log.warning("could not read a record in %s: %s", name, error)
                undecodable[name, key] = None
        if undecodable and self._path is not None and is_run_here(self._path):
            self._discard_undecodable(self._path, undecodable)
        return PersistentMap(
            values, most, lambda key, value: self._record_change((name, key), value)
        )

    def _discard_undecodable(self, path: Path, undecodable: dict[Place, None]) -> None:
        if not self._is_copy:
            self.close()
            go_on_with_copy(path)
            self._store, self._is_copy = ValueStore(path), True
        self._write(undecodable)

    def _write(self, changes: Mapping[Place, bytes | None]) -> None:
        assert self._store is not None
        self._store.write(changes)

    def _record_change(self, place: Place, value: bytes | None) -> None:
        if self._path is not None:
            self._pending[place] = value

    async def save(self) -> None:
        """Write all pending changes to disk.

        Raises:
            LocalError: the write failed. The changes stay pending for the next call.
        """
        if self._path is None:
            return
        # Finish the write even if the caller is cancelled.
        with trio.CancelScope(shield=True):
            async with self._write_lock:
                if not self._pending:
                    return
                changes, self._pending = self._pending, {}
                try:
                    await trio.to_thread.run_sync(self._write, changes)
                except BaseException:
                    self._pending = changes | self._pending
                    raise

    async def try_save(self) -> None:
        """Save like `save`, but log a failure instead of raising. The next save retries."""
        try:
            await self.save()
        except LocalError as error:
            log.warning("could not save a change yet: %s %s", error.message, error.hint)


class LazyMaps(PersistentMaps):
    """Maps whose file is created, or opened again after `close`, only when there is a change."""

    def __init__(self, path: Path | None) -> None:
        if path is not None and is_run_here(path):
            make_way(path)
        super().__init__(path if path is not None and os.path.lexists(path) else None)
        self._path = path
        self._file_lock = threading.Lock()
        self.close()

    def close(self) -> None:
        with self._file_lock:
            super().close()
            self._store = None

    def _write(self, changes: Mapping[Place, bytes | None]) -> None:
        assert self._path is not None
        with self._file_lock:
            if self._store is None:
                if not self._path.exists():
                    _create(self._path)
                self._store = ValueStore(self._path)
            super()._write(changes)


def _create(path: Path) -> None:
    """Create a database atomically, because an empty file would count as damaged."""
    draft = path.with_name(f".{path.name}.new")
    try:
        path.parent.mkdir(mode=0o700, exist_ok=True)
        for leftover in path.parent.glob(f"{draft.name}*"):
            leftover.unlink()
        ValueStore(draft).close()
        draft.replace(path)
        sync_folder(path.parent)
    except OSError as error:
        raise unwritable(path, error, "Free up some disk space.") from error


def _open_and_load(path: Path) -> tuple[ValueStore, dict[str, dict[bytes, bytes]]]:
    """Open a store and return it with its contents, by map name and key."""
    store = ValueStore(path)
    try:
        return store, store.every()
    except BaseException:
        store.close()
        raise


class PersistentMap(Generic[V]):
    """A bounded, insertion-ordered map whose changes are persisted by `PersistentMaps.save`."""

    def __init__(
        self, values: dict[bytes, V], most: int, change: Callable[[bytes, bytes | None], None]
    ) -> None:
        self._values = values
        self._max_entries = most
        self._record_change = change

    def __len__(self) -> int:
        return len(self._values)

    def __contains__(self, key: bytes) -> bool:
        return key in self._values

    def get(self, key: bytes) -> V | None:
        return self._values.get(key)

    def items(self) -> ItemsView[bytes, V]:
        """Return a view of the keys and values, oldest first."""
        return self._values.items()

    def put(self, key: bytes, value: V) -> None:
        self._values[key] = value
        self._record_change(key, msgspec.msgpack.encode(value))
        while len(self._values) > self._max_entries:
            self.drop(next(iter(self._values)))

    def drop(self, key: bytes) -> None:
        """Remove a key, if it is present."""
        if self._values.pop(key, None) is not None:
            self._record_change(key, None)

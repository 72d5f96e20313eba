"""A collection of records by key, for state that is too large to rewrite on every change."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Generic, TypeVar

import msgspec

from passby.node.home import _state_files
from passby.node.home._state import catalogue, database, documents, loading, transactions
from passby.node.home.atomic_files import replace_private, unwritable
from passby.node.home.corrupt_files import is_run_here, set_aside
from passby.protocol.errors import ConfigError
from passby.protocol.i18n import gettext as _

V = TypeVar("V")


class Table(Generic[V]):
    """The records of a collection, cached in memory.

    Args:
        path: as for `PrivateFile`. Without the database, each write replaces that whole file.
        name: the collection's name in the catalogue.
        kind: the type of a record.
    """

    def __init__(self, path: Path | None, name: str, kind: type[V]) -> None:
        self._path = path
        self._collection = catalogue.COLLECTIONS[name]
        self._records: dict[bytes, V] = {}
        if path is not None and database.stores(path):
            self._records = loading.load(path, kind, replace_private)
        elif path is not None and os.path.lexists(path):
            self._load_file(path, kind)

    def _load_file(self, path: Path, kind: type[V]) -> None:
        rows, is_whole = _state_files.read(path, self._collection)
        self._records = {key: documents.decode(data, kind) for key, data in rows.items()}
        if not is_whole and is_run_here(path):
            set_aside(path)
            self.write(self._records)
        elif not is_whole and not self._collection.is_log:
            raise ConfigError(_("{path} is damaged.", path=path))

    @property
    def records(self) -> Mapping[bytes, V]:
        """A live view of the records, oldest key first."""
        return self._records

    def write(self, changes: Mapping[bytes, V | None]) -> None:
        """Store records and delete those that are None. Durable unless inside `atomic`.

        Raises:
            LocalError: the disk is full or failing. Nothing has changed.
        """
        if not changes:
            return
        if self._path is not None and database.stores(self._path):
            previous = {key: self._records.get(key) for key in changes}
            rows = {
                key: None if record is None else msgspec.json.encode(record)
                for key, record in changes.items()
            }
            transactions.write(self._path, rows, lambda: self._apply(previous))
        elif self._path is not None:
            self._write_file(self._path, {**self._records, **changes})
        self._apply(changes)

    def _write_file(self, path: Path, records: Mapping[bytes, V | None]) -> None:
        rows = {
            key: msgspec.json.encode(record)
            for key, record in records.items()
            if record is not None
        }
        try:
            replace_private(path, documents.render(self._collection, rows))
        except OSError as error:
            raise unwritable(path, error, "Free up some disk space and try again.") from error

    def _apply(self, changes: Mapping[bytes, V | None]) -> None:
        for key, record in changes.items():
            if record is None:
                self._records.pop(key, None)
            else:
                self._records[key] = record

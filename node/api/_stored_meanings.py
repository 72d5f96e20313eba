"""Persists the classification of the user's listing names, which takes milliseconds per name."""

from __future__ import annotations

import logging
from collections.abc import Collection
from pathlib import Path
from typing import Final

import msgspec
import trio

from passby.node.home._state import database
from passby.node.home._state_table import Table
from passby.node.market.name_classifier import NameClassifier
from passby.protocol.errors import LocalError

_NAMES_MIN: Final = 100
"""Number of names below which nothing is stored, because classifying them again is quick."""

_Features = tuple[tuple[str, ...], tuple[str, ...]]
Memo = dict[str, _Features]

log = logging.getLogger(__name__)


class Meaning(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """What `SimilarNames` has derived from a name, with one version of the lexicon."""

    name: str
    lexicon: str
    features: _Features


def variants(name: str) -> set[str]:
    """Return the texts by whose meaning a name is found: the name and its last word."""
    return {name, *name.split()[-1:]}


class StoredMeanings:
    """Loads and saves the memo of a `SimilarNames`, beside the collection `sibling`."""

    def __init__(self, sibling: Path | None) -> None:
        path = sibling and sibling.with_name("meanings.json")
        self._path = path if path and database.stores(path) else None
        self._table: Table[Meaning] | None = None
        self._lexicon: object = None
        self._version = ""
        self._lock = trio.Lock()
        self.by_name: Memo = {}

    async def load(self, classifier: NameClassifier) -> None:
        """Make `by_name` match the classifier's current lexicon."""
        if self._version == classifier.version():
            return
        async with self._lock:
            self._version = version = classifier.version()
            if self._lexicon is not classifier.names:  # many corrections leave it as it is
                self._lexicon, stored = classifier.names, self._open().records.values()
                self.by_name.clear()
                self.by_name.update(
                    (each.name, each.features) for each in stored if each.lexicon == version
                )

    async def save(self, names: Collection[str]) -> None:
        """Store the known meanings of `names` and delete all others. A failure is only logged."""
        async with self._lock:
            table = self._open()
            wanted = list(names) if len(names) >= _NAMES_MIN else []
            if self._path is not None and (wanted or table.records):
                try:
                    await trio.to_thread.run_sync(self._write, table, wanted, dict(self.by_name))
                except LocalError as error:
                    log.warning("could not save the index of your listings: %s", error)

    def _open(self) -> Table[Meaning]:
        if self._table is None:
            self._table = Table(self._path, "meanings", Meaning)
        return self._table

    def _write(self, table: Table[Meaning], names: list[str], memo: Memo) -> None:
        current = {
            variant.encode(): Meaning(variant, self._version, memo[variant])
            for name in names
            for variant in variants(name)
            if variant in memo
        }
        changed = {key: new for key, new in current.items() if table.records.get(key) != new}
        table.write({**dict.fromkeys(table.records.keys() - current.keys()), **changed})

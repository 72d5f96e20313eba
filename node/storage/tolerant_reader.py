"""A ledger reader that reports damaged entries and reads past them."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice
from pathlib import Path

from passby.ledger.device_chain_status import RootStatementIndex, certificate_in
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.schema import SEQ_BITS, Connection, LedgerDamagedError
from passby.protocol.entry import Record
from passby.protocol.errors import DamagedError


@dataclass(slots=True)
class _OwnerIndex:
    """The devices of each root key, so that finding them does not read every chain's genesis.

    Attributes:
        by_root: may include devices whose chain has been evicted since.
        unread: the authors whose genesis or its payload is missing, by the place of the genesis.
        last_number: the highest author number that has been seen.
        version: the database version at the last update.
    """

    by_root: dict[bytes, set[bytes]] = field(default_factory=dict)
    unread: dict[int, bytes] = field(default_factory=dict)
    last_number: int = -1
    version: int | None = None


class TolerantReader(SqliteReader):
    """The node's reader. Lookups see a damaged row as it will be once it is quarantined.

    A record with a damaged payload is returned without the payload. `record`, `record_at` and `log`
    treat a damaged entry as absent. Other queries, such as for a trade, raise `DamagedError`.
    """

    on_damage: Callable[[bytes | None], None] = staticmethod(lambda _author: None)
    """Called with the author of a damaged chain, or None if the author is unknown."""

    def __init__(self, path: Path, connection: Connection) -> None:
        super().__init__(path, connection)
        self._owners = _OwnerIndex()

    def forget_numbers(self) -> None:
        """Clear the cached author numbers, because a repair may have changed them."""
        self._numbers.clear()
        self._owners = _OwnerIndex()

    def person_of(self, author: bytes) -> bytes:
        person = super().person_of(author)
        if person != author:
            # An evicted chain can come back with another genesis.
            self._owners.by_root.setdefault(person, set()).add(author)
        return person

    def _possible_devices(self, root: bytes, roots: RootStatementIndex) -> Iterable[bytes]:
        self._index_owners()
        # A revocation can reveal the owner of a device whose genesis does not.
        stated = {statement.device for statement in roots.about(None)}
        return self._owners.by_root.get(root, set()) | stated

    def _index_owners(self) -> None:
        """Read the owner of each chain whose genesis was stored since the last call."""
        owners, version = self._owners, self.version()
        if version == owners.version:
            return
        for number, key in self._all(
            "SELECT number, key FROM authors WHERE number > ? ORDER BY number",
            (owners.last_number,),
        ):
            owners.unread[number << SEQ_BITS | 1], owners.last_number = key, number
        for place, *row in self.select_in(
            "SELECT place, raw, carried, id8 FROM entries WHERE length(carried) AND place",
            list(owners.unread),
        ):
            with suppress(_DamagedEntryError):
                genesis = self._record(place, *row)
                if genesis.payload is not None:
                    owners.unread.pop(place, None)
                if (certificate := certificate_in(genesis)) is not None:
                    owners.by_root.setdefault(certificate.root, set()).add(certificate.device)
        owners.version = version

    def record(self, entry_id: bytes) -> Record | None:
        try:
            return super().record(entry_id)
        except _DamagedEntryError:
            return None

    def record_at(self, author: bytes, seq: int) -> Record | None:
        try:
            return super().record_at(author, seq)
        except _DamagedEntryError:
            return None

    def log(self, author: bytes, before_seq: int | None, limit: int) -> list[Record]:
        try:
            return super().log(author, before_seq, limit)
        except _DamagedEntryError:
            rows = self._of_chain(
                "SELECT place & 0xFFFFFFFF FROM entries WHERE place BETWEEN ? AND ?"
                " ORDER BY place DESC",
                author,
            )
        seqs = (seq for (seq,) in rows if before_seq is None or seq < before_seq)
        return list(islice(filter(None, (self.record_at(author, seq) for seq in seqs)), limit))

    def _record(self, place: int, raw: bytes, carried: bytes | None, head8: int) -> Record:
        try:
            return super()._record(place, raw, carried, head8)
        except DamagedError:
            row = self._fetch_row("SELECT key FROM authors WHERE number = ?", (place >> SEQ_BITS,))
            self.on_damage(row[0] if row is not None else None)
        try:
            return super()._record(place, raw, None, head8)
        except DamagedError as error:
            raise _DamagedEntryError(error.message, error.hint, path=self.path) from None


class _DamagedEntryError(LedgerDamagedError):
    """One row of `entries` is damaged, as opposed to the database file."""

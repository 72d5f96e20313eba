"""Track the topic cells in which each author is active ("speaks", in the code).

An offer or request makes its author active in the listing's cell. A propose counts in the cells of
the offers that it refers to, so that the seller sees a stranger's proposal. A reserve counts in the
cells of its propose, so that sellers who serve the same buyer see each other. A flag counts in the
cell of its offer. A referenced entry may arrive later than the entry that refers to it, and is
recorded as awaited until then.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Final

import msgspec

from passby.ledger.limits import SPOKEN_CELLS_MAX
from passby.ledger.rows_sqlite import Table
from passby.ledger.schema import SEQ_BITS, Connection
from passby.ledger.store_types import id8
from passby.protocol.entry import Entry, parse_entry
from passby.protocol.entry_types import PLACED_TYPES, EntryType
from passby.protocol.errors import RemoteError

CELL_MAX = 2**63 - 1
"""The largest valid topic cell value, and SQLite's largest integer. Larger values are ignored."""


class Spoken(msgspec.Struct):
    """The known gossip topic cells (map areas) in which one entry makes its author active."""

    cells: set[int] = msgspec.field(default_factory=set)
    awaited: dict[bytes, bool] = msgspec.field(default_factory=dict)
    """Referenced entries that are not stored, by id. True means: follow a propose to its offers."""

    def take(self, entry: Entry, held: Callable[[bytes], Entry | None]) -> None:
        """Add the cells of an entry, using `held` to look up the entries that it refers to."""
        body = entry.body
        if body.type in PLACED_TYPES:
            self._add_cell(entry)
        for ref in refs_spoken(entry):
            self.follow(ref, held, through=body.type == EntryType.RESERVE)

    def follow(self, named: bytes, held: Callable[[bytes], Entry | None], *, through: bool) -> None:
        """Add the gossip topic cell of the listing `named`, or mark that id as awaited if unknown.

        If `through` is true and the entry with that id is a trade proposal, add the cells of its
        offers.
        """
        entry = held(named)
        if entry is None:
            self.awaited[named] = self.awaited.get(named, False) or through
        elif entry.body.type in PLACED_TYPES:
            self._add_cell(entry)
        elif through and entry.body.type == EntryType.PROPOSE:
            for lot in entry.body.refs:
                self.follow(lot, held, through=False)

    def _add_cell(self, entry: Entry) -> None:
        cell = entry.body.facts[0]
        if isinstance(cell, int) and cell <= CELL_MAX:
            self.cells.add(cell)


def refs_spoken(entry: Entry) -> tuple[bytes, ...]:
    """Return the ids of the offers or trade proposal whose gossip topic cells an entry inherits."""
    body = entry.body
    if body.type in (EntryType.PROPOSE, EntryType.FLAG):
        return body.refs
    return body.refs[:1] if body.type == EntryType.RESERVE else ()


SPEAKING = PLACED_TYPES | {EntryType.PROPOSE, EntryType.RESERVE, EntryType.FLAG}
"""The entry types that make their author active in a topic cell."""
NAMED = PLACED_TYPES | {EntryType.PROPOSE}
"""The entry types from which another entry can inherit topic cells."""


# Updating the tables `spoken` (each author's topic cells) and `awaited` during a commit.

_UPDATES_MAX: Final = 16
"""Most rows of `spoken` to update one by one. For more, a single upsert is worth its extra page."""
_SPOKEN: Final = Table(
    "spoken (author, cell, at_ms)",
    3,
    "ON CONFLICT (author, cell) DO UPDATE SET at_ms = max(at_ms, excluded.at_ms)",
)
_AWAITED: Final = Table(
    "awaited (id8, author, at_ms)",
    3,
    "ON CONFLICT (id8, author) DO UPDATE SET at_ms = max(at_ms, excluded.at_ms)",
)

# Module-level alias for speed: looking up an enum member takes longer than the rest of the check.
_RESERVE: Final = EntryType.RESERVE


class CellActivityWriter:
    """Collects the topic cell activity of one commit's entries and writes it to the database.

    Args:
        select_in: runs a query with an appended " IN (members)", like `SqliteReader.select_in`.
    """

    def __init__(self, select_in: Callable[[str, Sequence[Any]], Iterator[Any]]) -> None:
        self._select_in = select_in
        self._referring: list[tuple[int, Entry]] = []
        self._entry_cache: dict[bytes, Entry] = {}
        self._spoken: dict[tuple[int, int], int] = {}
        self._awaited: dict[tuple[int, int], int] = {}

    def take(self, place: int, entry: Entry) -> None:
        """Collect the topic cells in which an entry, stored at row key `place`, shows activity."""
        body = entry.body
        kind = body.type
        if kind not in SPEAKING:
            return
        if kind in PLACED_TYPES:
            cell = body.facts[0]
            if isinstance(cell, int) and cell <= CELL_MAX:
                # Timestamps never decrease along a chain, so this is the latest.
                self._spoken[place >> SEQ_BITS, cell] = body.at_ms
            self._entry_cache[entry.id] = entry
        else:
            self._referring.append((place >> SEQ_BITS, entry))
            if kind in NAMED:
                self._entry_cache[entry.id] = entry

    def write(self, db: Connection) -> None:
        """Write the collected activity. The entries must already be in the `entries` table."""
        if not self._referring and not self._entry_cache:
            return
        resolved = self._pop_awaited(db)
        referring = self._referring + self._reserves()
        loaded = self._load_entries(ref for _, entry in referring for ref in refs_spoken(entry))
        # Second hop: load the offers of the proposes that the reserves refer to.
        self._load_entries(ref for entry in loaded for ref in refs_spoken(entry))
        for author, entry in referring:
            if entry.body.type == _RESERVE and entry.body.refs[0] not in self._entry_cache:
                # Common in bulk ingest. `_reserves` finds the reserve when its propose arrives.
                continue
            activity = Spoken()
            activity.take(entry, self._entry_cache.get)
            self._add(author, entry.at_ms, activity)
        for ref, author, at_ms in resolved:
            activity = Spoken()
            activity.follow(ref, self._entry_cache.get, through=False)
            self._add(author, at_ms, activity)
        self._write_cells(db)
        rows: list[Any] = []
        for (lot8, author), at_ms in self._awaited.items():
            rows += (lot8, author, at_ms)
        _AWAITED.insert(db, rows)

    def _write_cells(self, db: Connection) -> None:
        rows = [(author, cell, at_ms) for (author, cell), at_ms in self._spoken.items()]
        # An upsert also rewrites the page of the AUTOINCREMENT counter, even if it adds no row.
        update = "UPDATE spoken SET at_ms = max(at_ms, ?3) WHERE author = ?1 AND cell = ?2"
        if len(rows) <= _UPDATES_MAX and db.executemany(update, rows).rowcount == len(rows):
            return
        previous_number = _last_row_number(db)
        _SPOKEN.insert(db, [value for row in rows for value in row])
        if _last_row_number(db) != previous_number:
            self._evict_old_cells(db)

    def _pop_awaited(self, db: Connection) -> list[tuple[bytes, int, int]]:
        """Delete the pending references to entries that this commit stores.

        Returns (id, author, time) for each row deleted from the `awaited` table.
        """
        if not self._entry_cache or db.execute("SELECT 1 FROM awaited LIMIT 1").fetchone() is None:
            return []
        ids_by_prefix = {id8(entry): entry for entry in self._entry_cache}
        # Deduplicate, because the last chunk of the query is padded with repeats.
        rows = dict.fromkeys(
            self._select_in("SELECT id8, author, at_ms FROM awaited WHERE id8", list(ids_by_prefix))
        )
        for prefix in {row[0] for row in rows}:
            db.execute("DELETE FROM awaited WHERE id8 = ?", (prefix,))
        return [(ids_by_prefix[prefix], author, at_ms) for prefix, author, at_ms in rows]

    def _reserves(self) -> list[tuple[int, Entry]]:
        """Return (author number, entry) for stored reservations of this commit's proposals."""
        proposes = [id8(entry.id) for _, entry in self._referring if entry.body.type in NAMED]
        rows = self._select_in(
            "SELECT e.place, e.raw FROM trades t JOIN entries e ON e.place = t.place"
            " WHERE t.propose8",
            proposes,
        )
        parsed = ((place >> SEQ_BITS, _parse_or_none(raw)) for place, raw in set(rows))
        return [
            (author, entry)
            for author, entry in parsed
            if entry is not None and entry.body.type == EntryType.RESERVE
        ]

    def _load_entries(self, ids: Iterable[bytes]) -> list[Entry]:
        """Load the uncached entries with these ids, where stored, and return those loaded."""
        missing_ids = {ref for ref in ids if ref not in self._entry_cache}
        loaded: list[Entry] = []
        rows = self._select_in(
            "SELECT raw FROM entries WHERE id8", [id8(ref) for ref in missing_ids]
        )
        for (raw,) in rows:
            entry = _parse_or_none(raw)
            if entry is not None and entry.id in missing_ids:
                self._entry_cache[entry.id] = entry
                loaded.append(entry)
        return loaded

    def _add(self, author: int, at_ms: int, activity: Spoken) -> None:
        for cell in activity.cells:
            self._spoken[author, cell] = max(at_ms, self._spoken.get((author, cell), 0))
        for ref, is_propose in activity.awaited.items():
            # An awaited propose needs no row, since its reserves are found in `trades`.
            if not is_propose:
                key = id8(ref), author
                self._awaited[key] = max(at_ms, self._awaited.get(key, 0))

    def _evict_old_cells(self, db: Connection) -> None:
        """Keep only the `SPOKEN_CELLS_MAX` most recent cells of each affected author."""
        authors = list({author: None for author, _ in self._spoken})
        counts: dict[int, int] = {}
        pairs = set(self._select_in("SELECT author, cell FROM spoken WHERE author", authors))
        for author, _ in pairs:
            counts[author] = counts.get(author, 0) + 1
        for author, count in counts.items():
            if count > SPOKEN_CELLS_MAX:
                db.execute(
                    "DELETE FROM spoken WHERE author = ?1 AND cell NOT IN (SELECT cell FROM spoken"
                    " WHERE author = ?1 ORDER BY at_ms DESC, cell DESC LIMIT ?2)",
                    (author, SPOKEN_CELLS_MAX),
                )


def _last_row_number(db: Connection) -> int | None:
    """Return the highest row number in `spoken`, which grows only when a cell is added."""
    number: int | None = db.execute("SELECT max(number) FROM spoken").fetchone()[0]
    return number


def _parse_or_none(raw: bytes) -> Entry | None:
    """Parse an entry, or return None if it is damaged. Readers of the chain report damage."""
    try:
        return parse_entry(raw)
    except (RemoteError, TypeError):
        return None

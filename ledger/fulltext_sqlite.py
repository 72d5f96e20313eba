"""What open lots say of themselves, word by word, in a file beside the ledger.

The file is disposable: it holds nothing that the ledger does not, is written without waiting for
the disk, and is made anew where it cannot be read. Whoever keeps it in step with the lots that are
open looks each id up there before showing it, so that a stale row shows nothing.

A row's number is `number of its cell << 32 | serial`: where a match lies is told without reading
more, and those of one cell are one range.
"""

from __future__ import annotations

import re
from array import array
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from passby.ledger import schema
from passby.ledger.schema import SqliteError, faults
from passby.protocol.text_folding import FOLDING, folded

TEXT_INDEXED_MAX: Final = 2_000
"""Characters of a lot's description that can be searched for: what matters stands first."""

TEXT_WORDS_MAX: Final = 16
"""Words looked at of what is searched for: each costs a look at the whole index."""

TEXT_QUERY_MAX: Final = 256
"""Characters looked at of what is searched for: a name has 100."""

# Words to look for, as people type them: any order, the last one perhaps not typed to its end.
#
# A text is compared without case, accents or forms of the same letter. What is neither letter nor
# digit only parts words. Nothing that can be typed is an error, and nothing is an operator.

_WORD: Final = re.compile(r"[^\W_]+")
_STEM_MIN: Final = 3


def _storable(text: str) -> str:
    """Return a text folded, without half a pair, and without a NUL that would end it."""
    return folded(text.replace("\0", " ").encode("utf-8", "ignore").decode())


def full_text_query(text: str) -> str | None:
    """Return the FTS5 expression for what was typed; None where it holds no word.

    Of more than TEXT_QUERY_MAX characters or TEXT_WORDS_MAX words the rest is not looked at.
    """
    typed = _storable(text[:TEXT_QUERY_MAX])
    words = [word for word in typed.split() if any(letter.isalnum() for letter in word)]
    if not words:
        return None
    # Quoted, all that FTS5 would read as its own is text; "dot-4" is two words in a row.
    quoted = ['"' + word.replace('"', '""') + '"' for word in words[:TEXT_WORDS_MAX]]
    return " ".join(quoted) + "*"


def speaks_of(text: str, wanted: str) -> bool:
    """Tell whether all words of `wanted` are in `text`; "apple" and "apples" are one.

    Words are letters and digits; of three and more, one may be the beginning of the other.
    """
    said = _WORD.findall(folded(text))
    return all(any(_is_alike(word, one) for one in said) for word in _WORD.findall(folded(wanted)))


def _is_alike(one: str, other: str) -> bool:
    short, long = sorted((one, other), key=len)
    return one == other or (len(short) >= _STEM_MIN and long.startswith(short))


_SERIAL_BITS: Final = 32
_SERIAL_MASK: Final = 2**_SERIAL_BITS - 1
_VERSION: Final = FOLDING
"""Of the file. Add to it when its tables change."""
_WEIGHTS: Final = "8, 4, 2, 1"
"""How much a word counts in name, brand, category and description."""
_TABLES: Final = ("words0", "words1")
"""By side; what is rare among offers is not made common by requests."""


class LotText(NamedTuple):
    """What is looked for of a lot of one side, at a cell."""

    id: bytes
    side: int
    cell: int
    name: str
    brand: str
    category: str
    text: str


class Hits(NamedTuple):
    """Rows that have all the words: numbers, cells, and how well they fit, more is better."""

    numbers: list[int]
    cells: list[int]
    scores: list[float]
    is_cut: bool
    """Whether there are more."""


class TextIndex:
    """The words of open lots. Usable from any thread, by one at a time."""

    def __init__(self, path: Path | None) -> None:
        """Open or make the file at `path`, anew where it cannot be read; None: in memory."""
        self._path = path if path is not None else Path(":memory:")
        try:
            self._open()
        except SqliteError:
            self._anew()

    def _open(self) -> None:
        self._db = schema.open_disposable(self._path)
        try:
            if self._db.execute("PRAGMA user_version").fetchone()[0] != _VERSION:
                self._make()
            self._cells = array("Q")
            for number, cell in self._db.execute("SELECT number, cell FROM cells ORDER BY number"):
                if number != len(self._cells):
                    raise SqliteError("cells are missing")
                self._cells.append(cell)
        except BaseException:
            self._db.close()
            raise
        self._numbers = {cell: number for number, cell in enumerate(self._cells)}
        (last,) = self._db.execute(
            f"SELECT ifnull(max(number & {_SERIAL_MASK}), 0) FROM lots"  # noqa: S608  # a constant
        ).fetchone()
        self._serial = int(last)

    def _make(self) -> None:
        self._db.execute("BEGIN")
        for (name,) in self._db.execute(
            "SELECT name FROM sqlite_schema WHERE type = 'table' AND name IN"
            " ('lots', 'cells', 'words0', 'words1')"
        ).fetchall():
            self._db.execute(f"DROP TABLE {name}")
        self._db.execute("CREATE TABLE cells (number INTEGER PRIMARY KEY, cell INTEGER) STRICT")
        self._db.execute(
            "CREATE TABLE lots (id BLOB PRIMARY KEY, number INTEGER NOT NULL,"
            " side INTEGER NOT NULL) STRICT, WITHOUT ROWID"
        )
        self._db.execute("CREATE UNIQUE INDEX lots_by_number ON lots (number)")
        for table in _TABLES:
            self._db.execute(
                f"CREATE VIRTUAL TABLE {table} USING fts5(name, brand, category, text,"
                " tokenize = 'unicode61 remove_diacritics 2')"
            )
        self._db.execute(f"PRAGMA user_version={_VERSION}")
        self._db.execute("COMMIT")

    def clear(self) -> None:
        """Begin anew with nothing."""
        self.close()
        self._anew()

    def _anew(self) -> None:
        with faults(self._path):
            for end in ("", "-wal", "-shm"):
                self._path.with_name(self._path.name + end).unlink(missing_ok=True)
            self._open()

    def put(self, lots: Iterable[LotText]) -> None:
        """Take lots in; of an id that is here nothing changes, as its text cannot."""
        with faults(self._path), self._db:
            fresh = {lot.id: lot for lot in lots}
            held = self._held(list(fresh))
            rows: list[tuple[int, LotText]] = []
            for lot in fresh.values():
                if lot.id not in held:
                    self._serial += 1
                    rows.append((self._number(lot.cell) << _SERIAL_BITS | self._serial, lot))
            # FTS5 gathers rows as long as their numbers grow.
            rows.sort(key=lambda row: row[0])
            self._db.executemany(
                "INSERT INTO lots VALUES (?, ?, ?)", [(lot.id, at, lot.side) for at, lot in rows]
            )
            for side, table in enumerate(_TABLES):
                self._db.executemany(
                    f"INSERT INTO {table} (rowid, name, brand, category, text)"  # noqa: S608  # ours
                    " VALUES (?, ?, ?, ?, ?)",
                    [
                        (
                            at,
                            _storable(lot.name),
                            _storable(lot.brand),
                            _storable(lot.category),
                            _storable(lot.text[:TEXT_INDEXED_MAX]),
                        )
                        for at, lot in rows
                        if lot.side == side
                    ],
                )

    def drop(self, ids: Sequence[bytes], *, wiped: bool = False) -> None:
        """Let lots go, whether here or not; `wiped`: so that the file holds no word of them.

        The latter writes the whole file anew, some seconds with a million lots.
        """
        with faults(self._path):
            with self._db:
                rows = sorted(self._held(ids).items(), key=lambda row: row[1])
                self._db.executemany("DELETE FROM lots WHERE id = ?", [(lot,) for lot, _ in rows])
                for table in _TABLES:
                    self._db.executemany(
                        f"DELETE FROM {table} WHERE rowid = ?",  # noqa: S608  # ours
                        [(at,) for _, at in rows],
                    )
                if wiped:
                    # FTS5 keeps words of rows that went until it merges what it wrote.
                    for table in _TABLES:
                        self._db.execute(f"INSERT INTO {table} ({table}) VALUES ('optimize')")  # noqa: S608  # ours
            if wiped:
                self._db.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()

    def _held(self, ids: Sequence[bytes]) -> dict[bytes, int]:
        find = self._db.execute
        found = (
            (lot, find("SELECT number FROM lots WHERE id = ?", (lot,)).fetchone()) for lot in ids
        )
        return {lot: row[0] for lot, row in found if row is not None}

    def _number(self, cell: int) -> int:
        number = self._numbers.get(cell)
        if number is None:
            number = self._numbers[cell] = len(self._cells)
            self._cells.append(cell)
            self._db.execute("INSERT INTO cells VALUES (?, ?)", (number, cell))
        return number

    def ids(self) -> bytes:
        """Return the ids of all lots here, one behind the other."""
        with faults(self._path):
            return b"".join(row[0] for row in self._db.execute("SELECT id FROM lots"))

    def find(self, side: int, typed: str, most: int) -> Hits:
        """Return lots of `side` that have all words typed, `most` at most, in no order."""
        query = full_text_query(typed)
        if query is None:
            return Hits([], [], [], is_cut=False)
        table = _TABLES[side]
        with faults(self._path):
            rows = self._db.execute(
                f"SELECT rowid, -bm25({table}, {_WEIGHTS}) FROM {table} WHERE {table} MATCH ?"  # noqa: S608  # ours
                " LIMIT ?",
                (query, most + 1),
            ).fetchall()
        is_cut = len(rows) > most
        rows = rows[:most]
        cells = [self._cells[at >> _SERIAL_BITS] for at, _ in rows]
        return Hits([at for at, _ in rows], cells, [score for _, score in rows], is_cut)

    def cells(self) -> Sequence[int]:
        """Return every cell at which a lot is, or was."""
        return self._cells

    def find_at(self, side: int, typed: str, cell: int, most: int) -> list[int]:
        """Return numbers of the lots at `cell` that have all words typed, `most` at most."""
        query, number = full_text_query(typed), self._numbers.get(cell)
        if query is None or number is None:
            return []
        first, table = number << _SERIAL_BITS, _TABLES[side]
        with faults(self._path):
            rows = self._db.execute(
                f"SELECT rowid FROM {table} WHERE {table} MATCH ?"  # noqa: S608  # ours
                " AND rowid BETWEEN ? AND ? LIMIT ?",
                (query, first, first | _SERIAL_MASK, most),
            ).fetchall()
        return [at for (at,) in rows]

    def ids_of(self, numbers: Sequence[int]) -> dict[int, bytes]:
        """Return the ids of rows by their numbers, without those that are here no more."""
        with faults(self._path):
            ask = self._db.execute
            found = (
                (at, ask("SELECT id FROM lots WHERE number = ?", (at,)).fetchone())
                for at in numbers
            )
            return {at: row[0] for at, row in found if row is not None}

    def close(self) -> None:
        """Let go of the file."""
        self._db.close()

"""Full-text search index (SQLite FTS5) of the open listings, in a file next to the ledger.

The file is a disposable cache. It contains nothing that is not in the ledger, is written without
fsync, and is recreated if it cannot be read. The caller keeps it in step with the open listings and
looks up each id there before showing a result, so stale rows are harmless.

A row number is `cell number << 32 | serial`. The cell of a match is therefore known without another
read, and the rows of one cell form a contiguous range.
"""

from __future__ import annotations

import re
from array import array
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from passby.ledger import schema
from passby.ledger.schema import SqliteError, translate_errors
from passby.protocol.text_folding import FOLDING, folded
from passby.protocol.unspaced_scripts import space_out

TEXT_INDEXED_MAX: Final = 2_000
"""Maximum number of characters of a description to index. The important words come first."""

TEXT_WORDS_MAX: Final = 16
"""Maximum number of query words used. Each word costs a lookup in the whole index."""

TEXT_QUERY_MAX: Final = 256
"""Maximum number of query characters used. A listing's name has at most 100."""

# Search queries as users type them: words in any order, with the last one possibly incomplete.
#
# Matching ignores case, accents and variant forms of a letter. Characters other than letters and
# digits only separate words. No input is an error, and there are no operators. In scripts without
# spaces, each character is indexed as a word, and a typed word is a phrase of its characters.

_WORD: Final = re.compile(r"[^\W_]+")
_EMOJI_MARKS: Final = re.compile("[\ufe00-\ufe0f\u20e3]")
"""Matches the marks that follow emoji. Other marks, such as Thai tones, are part of a word."""
_STEM_MIN: Final = 3


def _normalise(text: str) -> str:
    """Fold text for comparison, removing lone surrogates and NULs, which would truncate it."""
    text = folded(text.replace("\0", " ").encode("utf-8", "ignore").decode())
    return text if text.isascii() else _EMOJI_MARKS.sub(" ", text)


def full_text_query(text: str) -> str | None:
    """Convert a user's search text to an FTS5 query, or return None if it contains no word.

    The last word matches as a prefix. Input beyond `TEXT_QUERY_MAX` characters or `TEXT_WORDS_MAX`
    words is ignored.
    """
    normalised = _normalise(text[:TEXT_QUERY_MAX])
    words = [word for word in normalised.split() if any(letter.isalnum() for letter in word)]
    if not words:
        return None
    # Quoting disables FTS5 syntax. "dot-4" becomes a phrase of two consecutive words.
    quoted = ['"' + space_out(word).replace('"', '""') + '"' for word in words[:TEXT_WORDS_MAX]]
    return " ".join(quoted) + "*"


def contains_words(text: str, wanted: str) -> bool:
    """Return whether every word of `wanted` occurs in `text`, ignoring case and accents.

    A word is a sequence of letters and digits. Words of three or more characters also match if one
    is a prefix of the other, such as "apple" and "apples".
    """
    text_words = _WORD.findall(folded(text))
    return all(
        any(_words_match(word, candidate) for candidate in text_words)
        for word in _WORD.findall(folded(wanted))
    )


def _words_match(first: str, second: str) -> bool:
    short, long = sorted((first, second), key=len)
    return first == second or (len(short) >= _STEM_MIN and long.startswith(short))


_SERIAL_BITS: Final = 32
_SERIAL_MASK: Final = 2**_SERIAL_BITS - 1
_VERSION: Final = FOLDING + 1
"""Format version of the index file, which is rebuilt if its version differs.

It follows the version of text folding, and must also increase when the tables or tokens change.
"""
_WEIGHTS: Final = "8, 4, 2, 1"
"""BM25 weights of the name, brand, category and description columns."""
_TABLES: Final = ("words0", "words1")
"""One FTS5 table each for offers and requests, so that neither skews the other's word counts."""


class LotText(NamedTuple):
    """The searchable text and the cell of a listing. `side` is 0 for an offer, 1 for a request."""

    id: bytes
    side: int
    cell: int
    name: str
    brand: str
    category: str
    text: str


class Hits(NamedTuple):
    """Search results as parallel lists of row numbers, cells and scores (higher is better)."""

    numbers: list[int]
    cells: list[int]
    scores: list[float]
    is_cut: bool
    """Whether there were more matches than the limit allowed."""


class TextIndex:
    """Full-text index of the open listings. Any thread may use it, but only one at a time."""

    def __init__(self, path: Path | None) -> None:
        """Open or create the index at `path` (in memory if None), recreating it if unreadable."""
        self._path = path if path is not None else Path(":memory:")
        try:
            self._open()
        except SqliteError:
            self._recreate()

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
        self._cell_numbers = {cell: number for number, cell in enumerate(self._cells)}
        (last,) = self._db.execute(
            f"SELECT ifnull(max(number & {_SERIAL_MASK}), 0) FROM lots"  # noqa: S608 - a constant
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
                " tokenize = \"unicode61 remove_diacritics 2 categories 'L* N* Co M*'\")"
            )
        self._db.execute(f"PRAGMA user_version={_VERSION}")
        self._db.execute("COMMIT")

    def clear(self) -> None:
        """Empty the index by deleting and recreating its file."""
        self.close()
        self._recreate()

    def _recreate(self) -> None:
        with translate_errors(self._path):
            for suffix in ("", "-wal", "-shm"):
                self._path.with_name(self._path.name + suffix).unlink(missing_ok=True)
            self._open()

    def put(self, lots: Iterable[LotText]) -> None:
        """Add listings to the index, skipping known ids because a listing's text is immutable."""
        with translate_errors(self._path), self._db:
            lots_by_id = {lot.id: lot for lot in lots}
            indexed = self._row_numbers(list(lots_by_id))
            rows: list[tuple[int, LotText]] = []
            for lot in lots_by_id.values():
                if lot.id not in indexed:
                    self._serial += 1
                    rows.append((self._number(lot.cell) << _SERIAL_BITS | self._serial, lot))
            # FTS5 buffers inserts only while the row ids are ascending.
            rows.sort(key=lambda row: row[0])
            self._db.executemany(
                "INSERT INTO lots VALUES (?, ?, ?)",
                [(lot.id, row_number, lot.side) for row_number, lot in rows],
            )
            for side, table in enumerate(_TABLES):
                self._db.executemany(
                    # The table name is a constant.
                    f"INSERT INTO {table} (rowid, name, brand, category, text)"  # noqa: S608
                    " VALUES (?, ?, ?, ?, ?)",
                    [
                        (
                            row_number,
                            space_out(_normalise(lot.name)),
                            space_out(_normalise(lot.brand)),
                            space_out(_normalise(lot.category)),
                            space_out(_normalise(lot.text[:TEXT_INDEXED_MAX])),
                        )
                        for row_number, lot in rows
                        if lot.side == side
                    ],
                )

    def drop(self, ids: Sequence[bytes], *, wiped: bool = False) -> None:
        """Remove listings from the index, ignoring ids that are not in it.

        If `wiped` is true, also purge their words from the file. This rewrites the whole index,
        which takes a few seconds for a million listings.
        """
        with translate_errors(self._path):
            with self._db:
                rows = sorted(self._row_numbers(ids).items(), key=lambda row: row[1])
                self._db.executemany("DELETE FROM lots WHERE id = ?", [(lot,) for lot, _ in rows])
                for table in _TABLES:
                    self._db.executemany(
                        f"DELETE FROM {table} WHERE rowid = ?",  # noqa: S608 - constant table name
                        [(row_number,) for _, row_number in rows],
                    )
                if wiped:
                    # FTS5 retains the words of deleted rows until it merges its segments.
                    for table in _TABLES:
                        # The table name is a constant.
                        self._db.execute(f"INSERT INTO {table} ({table}) VALUES ('optimize')")  # noqa: S608
            if wiped:
                self._db.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()

    def _row_numbers(self, ids: Sequence[bytes]) -> dict[bytes, int]:
        execute = self._db.execute
        lookups = (
            (lot, execute("SELECT number FROM lots WHERE id = ?", (lot,)).fetchone()) for lot in ids
        )
        return {lot: row[0] for lot, row in lookups if row is not None}

    def _number(self, cell: int) -> int:
        number = self._cell_numbers.get(cell)
        if number is None:
            number = self._cell_numbers[cell] = len(self._cells)
            self._cells.append(cell)
            self._db.execute("INSERT INTO cells VALUES (?, ?)", (number, cell))
        return number

    def ids(self) -> bytes:
        """Return the ids of all indexed listings, concatenated."""
        with translate_errors(self._path):
            return b"".join(row[0] for row in self._db.execute("SELECT id FROM lots"))

    def find(self, side: int, typed: str, most: int) -> Hits:
        """Return up to `most` listings that match every word of `typed`, unsorted.

        `typed` is the user's search text. `side` is 0 for offers and 1 for requests.
        """
        query = full_text_query(typed)
        if query is None:
            return Hits([], [], [], is_cut=False)
        table = _TABLES[side]
        with translate_errors(self._path):
            rows = self._db.execute(
                # The table name is a constant.
                f"SELECT rowid, -bm25({table}, {_WEIGHTS}) FROM {table} WHERE {table} MATCH ?"  # noqa: S608
                " LIMIT ?",
                (query, most + 1),
            ).fetchall()
        is_cut = len(rows) > most
        rows = rows[:most]
        cells = [self._cells[row_number >> _SERIAL_BITS] for row_number, _ in rows]
        return Hits(
            [row_number for row_number, _ in rows], cells, [score for _, score in rows], is_cut
        )

    def cells(self) -> Sequence[int]:
        """Return every cell that has had a listing since the index was created or cleared."""
        return self._cells

    def find_at(self, side: int, typed: str, cell: int, most: int) -> list[int]:
        """Return the row numbers of up to `most` listings in `cell` that match all of `typed`.

        `typed` is the user's search text. `side` is 0 for offers and 1 for requests.
        """
        query, number = full_text_query(typed), self._cell_numbers.get(cell)
        if query is None or number is None:
            return []
        first, table = number << _SERIAL_BITS, _TABLES[side]
        with translate_errors(self._path):
            rows = self._db.execute(
                # The table name is a constant.
                f"SELECT rowid FROM {table} WHERE {table} MATCH ?"  # noqa: S608
                " AND rowid BETWEEN ? AND ? LIMIT ?",
                (query, first, first | _SERIAL_MASK, most),
            ).fetchall()
        return [row_number for (row_number,) in rows]

    def ids_of(self, numbers: Sequence[int]) -> dict[int, bytes]:
        """Map row numbers to listing ids, omitting rows that have been removed."""
        with translate_errors(self._path):
            execute = self._db.execute
            lookups = (
                (
                    row_number,
                    execute("SELECT id FROM lots WHERE number = ?", (row_number,)).fetchone(),
                )
                for row_number in numbers
            )
            return {row_number: row[0] for row_number, row in lookups if row is not None}

    def close(self) -> None:
        """Close the database connection."""
        self._db.close()

"""Check the rows of a ledger database that replaying a chain does not read.

`ledger.audit_chain` verifies the entries and the stock derived from them. The checks here cover the
rest: the trade index, erasures, rows that lie outside every chain, and the private tables. They run
as part of a full audit and of the node's background scan.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final

from passby.ledger.audit_chain import SEQS_SHOWN, Finding, Severity
from passby.ledger.fraud_proof import RULES, proof_in
from passby.ledger.merkle import BLOCK
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.schema import FOLDS, SEQ_BITS, SEQ_MASK
from passby.ledger.store_types import id8
from passby.ledger.validation_verdicts import Evidence
from passby.protocol.entry import Entry, entry_id, parse_entry
from passby.protocol.entry_types import NOTED_TYPES, TRADE_TYPES, noted_key, trade_of
from passby.protocol.errors import DamagedError, RemoteError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import KEY_BYTES, SIGNATURE_BYTES

AUTHOR_NUMBER_MAX: Final = 2**31 - 1
"""The largest author number whose row keys fit into an SQLite integer."""
VALID_AUTHOR: Final = (
    f"number BETWEEN 1 AND {AUTHOR_NUMBER_MAX} AND typeof(key) = 'blob'"
    f" AND length(key) = {KEY_BYTES}"
)
"""SQL condition for a row of `authors` that can identify a chain."""
OWNER_COLUMNS: Final = {
    **dict.fromkeys(("entries", "blocks", *FOLDS), f"place >> {SEQ_BITS}"),
    **dict.fromkeys(("evidence", "checkpoints", "prunings", "spoken", "awaited"), "author"),
    "partial_chains": "author",
}
"""For each table whose rows belong to a chain, the SQL expression for the author's number."""
LOST: Final = "removed from the end of a damaged chain"
"""The quarantine reason for entries that peers are expected to send again."""
_PAGE_ROWS: Final = 1024
_ALL_NUMBERS: Final = (1, AUTHOR_NUMBER_MAX)


def query(reader: SqliteReader, sql: str, parameters: Sequence[Any] = ()) -> list[Any]:
    """Return the raw rows of a query. Unlike the reader's own methods, this validates nothing."""
    return reader._all(sql, parameters)  # noqa: SLF001 - auditing needs the unvalidated rows


def places_of(number: int) -> tuple[int, int]:
    """Return the lowest and highest row key in the chain of the author with this number."""
    return number << SEQ_BITS, number << SEQ_BITS | SEQ_MASK


def entry_or_none(raw: Any) -> Entry | None:
    """Parse a stored entry, or return None if it is unreadable."""
    try:
        return parse_entry(raw)
    except (RemoteError, TypeError):
        return None


def row_findings(reader: SqliteReader) -> Iterator[Finding]:
    """Yield the findings of all checks in this module, for the whole ledger."""
    # An audit also accepts other sources with a reader's methods. Those have no rows to check.
    source: object = reader
    if not isinstance(source, SqliteReader):
        return
    yield from chain_row_findings(reader, _ALL_NUMBERS)
    yield from table_findings(reader)
    yield from witness_findings(reader)


def chain_row_findings(reader: SqliteReader, numbers: tuple[int, int]) -> Iterator[Finding]:
    """Yield the findings for the chains whose author numbers are in the inclusive range."""
    span = places_of(numbers[0])[0], places_of(numbers[1])[1]
    indexed: dict[int, set[tuple[int, int]]] = {}
    for key, place in query(
        reader, "SELECT propose8, place FROM trades WHERE place BETWEEN ? AND ?", span
    ):
        indexed.setdefault(place >> SEQ_BITS, set()).add((key, place))
    erasures: dict[bytes, int] = dict(query(reader, "SELECT id, place FROM erasures"))
    accused = {number for (number,) in query(reader, "SELECT author FROM evidence")}
    erased_places = set(erasures.values())
    for number, author, head_seq in query(
        reader,
        f"SELECT number, key, seq FROM authors WHERE number BETWEEN ? AND ? AND {VALID_AUTHOR}",  # noqa: S608
        numbers,
    ):
        rows = _ChainRows(erasures, erased_places, indexed.pop(number, set()))
        rows.read(reader, number)
        for text, seqs in (
            (_("the trade index does not match the entries"), rows.misindexed),
            (_("the record of erased payloads does not match the entries"), rows.wrongly_erased),
            (_("rows are stored outside the chain"), _outside(reader, number, head_seq)),
            (_("stored entries are marked as pruned"), _wrongly_pruned(reader, number)),
            (_("the skipped range is invalid"), _wrongly_skipped(reader, author, head_seq)),
        ):
            if seqs:
                yield Finding(Severity.CORRUPT, text, author, tuple(sorted(seqs)[:SEQS_SHOWN]))
        if number in accused and not _has_known_rule(reader, author):
            yield Finding(Severity.CORRUPT, _("a stored proof is invalid"), author)
    yield from _awaited_tails(reader, numbers)


def names_known_rule(evidence: Evidence) -> bool:
    """Return whether a stored proof names a rule of its kind. Otherwise it cannot be sent."""
    proof = proof_in(evidence)
    return proof.rule in RULES[proof.kind]


def _has_known_rule(reader: SqliteReader, author: bytes) -> bool:
    try:
        return all(map(names_known_rule, reader.evidence(author)))
    except DamagedError:
        return False


class _ChainRows:
    """Compares one chain's entries with its rows in the tables `trades` and `erasures`."""

    def __init__(
        self, erasures: dict[bytes, int], erased_places: set[int], indexed: set[tuple[int, int]]
    ) -> None:
        self._erasures = erasures
        self._erased_places = erased_places
        self._indexed = indexed
        self.misindexed: set[int] = set()
        self.wrongly_erased: set[int] = set()

    def read(self, reader: SqliteReader, number: int) -> None:
        after, last = places_of(number)
        expected: set[tuple[int, int]] = set()
        is_whole = True
        while rows := query(
            reader,
            "SELECT place, raw, id8, carried = x'' FROM entries WHERE place > ? AND place <= ?"
            " ORDER BY place LIMIT ?",
            (after, last, _PAGE_ROWS),
        ):
            for place, raw, stored_id8, is_empty in rows:
                entry = entry_or_none(raw)
                if entry is None or entry.seq != place & SEQ_MASK or id8(entry.id) != stored_id8:
                    is_whole = False
                    continue
                if (key := _index_key(entry)) is not None:
                    expected.add((key, place))
                if is_empty or place in self._erased_places or entry.id in self._erasures:  # noqa: SIM102
                    if not is_empty or self._erasures.get(entry.id) != place:
                        self.wrongly_erased.add(entry.seq)
            after = rows[-1][0]
        wrong = expected ^ self._indexed
        # The replay reports lost and unreadable entries. Their index rows are not a second problem.
        if wrong and is_whole and not missing_ranges(reader, number):
            self.misindexed = {place & SEQ_MASK for _key, place in wrong}


def _index_key(entry: Entry) -> int | None:
    body = entry.body
    if body.type in TRADE_TYPES and body.refs:
        return id8(trade_of(entry))
    if body.type in NOTED_TYPES and body.refs:
        return id8(noted_key(body.type, body.refs[0]))
    return None


def _outside(reader: SqliteReader, number: int, head_seq: Any) -> set[int]:
    """Return some seqs at which a chain has rows although they are 0 or above its head."""
    first, last = places_of(number)
    if not isinstance(head_seq, int) or not 0 <= head_seq <= SEQ_MASK:
        return {0}
    selects = (
        f"SELECT place FROM {table} WHERE place = ?1 OR (place > ?2 AND place <= ?3)"  # noqa: S608
        for table in ("entries", "blocks", *FOLDS)
        # That table is not keyed by place, and `_ChainRows` covers it.
        if table != "trades"
    )
    sql = f"{' UNION ALL '.join(selects)} LIMIT {SEQS_SHOWN}"
    return {place & SEQ_MASK for (place,) in query(reader, sql, (first, first + head_seq, last))}


def _wrongly_pruned(reader: SqliteReader, number: int) -> set[int]:
    """Return the seqs of blocks and offers that are marked as pruned but cannot be."""
    rows = query(
        reader,
        "SELECT place FROM blocks b WHERE pruned AND place BETWEEN ?1 AND ?2 AND (place % ?3 OR"
        " EXISTS (SELECT 1 FROM entries WHERE place > b.place - ?3 AND place <= b.place))",
        (*places_of(number), BLOCK),
    )
    return {place & SEQ_MASK for (place,) in rows}


def _wrongly_skipped(reader: SqliteReader, author: bytes, head_seq: Any) -> set[int]:
    skipped_to = reader.skipped_to(author)
    is_valid = not skipped_to or (isinstance(head_seq, int) and 1 < skipped_to < head_seq)
    return set() if is_valid else {2}


def _awaited_tails(reader: SqliteReader, numbers: tuple[int, int]) -> Iterator[Finding]:
    # A frozen or revoked chain may never accept the entries again.
    for author, head_seq, last_seq in query(
        reader,
        "SELECT a.key, a.seq, max(q.place & ?) FROM quarantine q"
        " JOIN authors a ON a.number = q.place >> 32 WHERE q.why = ? AND a.number BETWEEN ? AND ?"
        " AND a.frozen_from IS NULL AND a.sealed_at IS NULL GROUP BY a.number",
        (SEQ_MASK, LOST, *numbers),
    ):
        if isinstance(head_seq, int) and 0 <= head_seq < last_seq:
            text = _(
                "the newest entries, up to {seq}, were quarantined and have not been restored yet",
                seq=last_seq,
            )
            yield Finding(Severity.INCOMPLETE, text, author, (head_seq + 1,))


def missing_ranges(reader: SqliteReader, number: int) -> list[tuple[int, int]]:
    """Return the inclusive ranges of seqs that are absent below a chain's last stored entry.

    Pruned blocks and the skipped range of a partial chain are absent on purpose, and are not
    included.
    """
    first, last = places_of(number)
    holes = query(
        reader,
        "SELECT before + 1 - ?1, place - 1 - ?1 FROM (SELECT place,"
        " lag(place, 1, ?1) OVER (ORDER BY place) AS before FROM entries"
        " WHERE place > ?1 AND place <= ?2) WHERE place > before + 1",
        (first, last),
    )
    if not holes:
        return []
    pruned = query(
        reader,
        "SELECT place - ?1 FROM blocks WHERE pruned AND place BETWEEN ?1 AND ?2 ORDER BY place",
        (first, last),
    )
    authors = query(reader, "SELECT key FROM authors WHERE number = ?", (number,))
    skipped_to = reader.skipped_to(authors[0][0]) if authors else 0
    ranges = [(1, 1)] if skipped_to > 0 and holes[0][0] == 1 else []
    for hole_start, end in holes:
        start = max(hole_start, skipped_to + 1)
        for (block_end,) in pruned:
            if start <= block_end - BLOCK + 1 and block_end <= end:
                if start <= block_end - BLOCK:
                    ranges.append((start, block_end - BLOCK))
                start = block_end + 1
        if start <= end:
            ranges.append((start, end))
    return ranges


def table_findings(reader: SqliteReader) -> Iterator[Finding]:
    """Yield the findings for damaged rows that no valid chain accounts for."""
    # A reader does not migrate, so the ledger may lack the newest tables.
    tables = {name for (name,) in query(reader, "SELECT name FROM sqlite_schema")}
    damaged_tables = [
        table
        for table, owner in OWNER_COLUMNS.items()
        if table in tables
        and query(
            reader,
            f"SELECT 1 FROM {table} WHERE {owner} NOT IN"  # noqa: S608 - constants
            f" (SELECT number FROM authors WHERE {VALID_AUTHOR}) LIMIT 1",
        )
    ]
    if query(reader, f"SELECT 1 FROM authors WHERE NOT ({VALID_AUTHOR}) LIMIT 1"):  # noqa: S608
        damaged_tables.append("authors")
    for table in damaged_tables:
        yield Finding(
            Severity.CORRUPT, _("the table {table} has rows that belong to no chain", table=table)
        )
    try:
        statements = reader.statements()
    except DamagedError:
        # `RootsAudit` reports this.
        pass
    else:
        stored = set(query(reader, "SELECT device, raw FROM statements"))
        if stored != {(statement.device, statement.raw) for statement in statements}:
            yield Finding(Severity.CORRUPT, _("a root statement is stored under the wrong device"))
    try:
        if "import_steps" in tables:
            reader.last_import()
    except DamagedError as error:
        yield Finding(Severity.CORRUPT, error.message)


def witness_findings(reader: SqliteReader) -> Iterator[Finding]:
    """Yield a finding if the record of the trees that this node has cosigned is damaged."""
    try:
        reader.all_witnessed()
    except DamagedError as error:
        yield Finding(Severity.CORRUPT, error.message)


def stored_id(reader: SqliteReader, author: bytes, seq: int) -> bytes | None:
    """Return the id of the stored entry at `seq`, whatever the state of the rest of its row."""
    rows = reader.stored(author, seq, 1) if 1 <= seq <= SEQ_MASK else []
    raw = rows[0][1] if rows else None
    return entry_id(raw[SIGNATURE_BYTES:]) if isinstance(raw, bytes) else None

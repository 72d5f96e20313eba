"""Rows of the ledger file, written and taken out within a transaction of the store."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any, Final

import msgspec

from passby.ledger.checkpoint import SignedCheckpoint
from passby.ledger.fraud_proof import pack_elements
from passby.ledger.merkle import BLOCK
from passby.ledger.retention import Dropped
from passby.ledger.schema import CHUNKS, FOLDS, SEQ_BITS, SEQ_MASK, Connection
from passby.ledger.store_types import ABANDONED, id8, until_ms
from passby.ledger.verdicts import Evidence, Head
from passby.ledger.witness import CosignedTree
from passby.ledger.write_batch import NoteChanges
from passby.protocol.entry import SALT_BYTES, Entry, Record, parse_entry, payload_hash
from passby.protocol.entry_types import NOTED_TYPES, TRADE_TYPES, EntryType, noted_key, trade_of
from passby.protocol.errors import RemoteError
from passby.protocol.stock_accounting import LotStock, Reserve

# By name: a member of an enum is looked up for longer than a row takes.
_OFFER: Final = EntryType.OFFER
_REQUEST: Final = EntryType.REQUEST
_PROPOSE: Final = EntryType.PROPOSE


class Table:
    """Rows for one table, one flat list of values, written by as few statements as may be."""

    def __init__(self, into: str, width: int, conflict: str = "") -> None:
        self._width = width
        row = f"({','.join('?' * width)})"
        self._sql = {
            size: f"INSERT INTO {into} VALUES {','.join([row] * size)} {conflict}"  # noqa: S608  # constants
            for size in CHUNKS
        }

    def insert(self, db: Connection, values: Sequence[Any]) -> None:
        """Insert `values`, row after row; a loop of single inserts is many times slower."""
        start, width = 0, self._width
        for size, sql in self._sql.items():
            step = size * width
            while len(values) - start >= step:
                db.execute(sql, values[start : start + step])
                start += step


ENTRIES: Final = Table("entries (place, id8, checked, raw, carried)", 5)
_TRADES: Final = Table("trades (propose8, place)", 2)
_PROPOSES: Final = Table("proposes (place, at_ms)", 2)
_VOUCHES: Final = Table("vouches (place, vouched, stands)", 3)
_REQUESTS: Final = Table("requests (place, until_ms)", 2)
LOTS: Final = Table(
    "lots (place, until_ms, id, last_seq, remaining, reserved, closed)",
    7,
    "ON CONFLICT (place) DO UPDATE SET last_seq = excluded.last_seq,"
    " remaining = excluded.remaining, reserved = excluded.reserved, closed = excluded.closed",
)
RESERVES: Final = Table(
    "reserves (place, id, propose_id, lot_seq, amount, resolved_seq)",
    6,
    "ON CONFLICT (place) DO UPDATE SET resolved_seq = excluded.resolved_seq",
)
BLOCKS: Final = Table("blocks (place, root, pruned)", 3, "ON CONFLICT DO NOTHING")
HEADS: Final = Table(
    "authors (number, key, seq, head_id, at_ms, checked_to)",
    6,
    "ON CONFLICT (number) DO UPDATE SET seq = excluded.seq, head_id = excluded.head_id,"
    " at_ms = excluded.at_ms,"
    " checked_to = iif(checked_to = seq, excluded.checked_to, checked_to)",
)


class Folds:
    """What entries come to besides stock: rows for the tables that are looked up by meaning."""

    def __init__(self, last_days: dict[int, int]) -> None:
        self._last_days = last_days
        self._trades: list[Any] = []
        self._proposes: list[Any] = []
        self._requests: list[Any] = []
        self._vouches: list[Any] = []

    def take(self, place: int, entry: Entry) -> None:
        """Note what `entry` is about."""
        body = entry.body
        kind = body.type
        if kind in TRADE_TYPES:
            if kind == _PROPOSE:
                self._proposes += (place, body.at_ms)
            self._trades += (id8(trade_of(entry)), place)
        elif kind == _OFFER:
            self._last_days[place] = until_ms(entry)
        elif kind == _REQUEST:
            self._requests += (place, until_ms(entry))
        elif kind in NOTED_TYPES:
            self._trades += (id8(noted_key(kind, body.refs[0])), place)
        elif kind == EntryType.VOUCH:
            self._vouches += (place, *body.facts)

    def write(self, db: Connection) -> None:
        """Write what was noted."""
        _TRADES.insert(db, self._trades)
        _PROPOSES.insert(db, self._proposes)
        _REQUESTS.insert(db, self._requests)
        _VOUCHES.insert(db, self._vouches)


def put_stock(
    db: Connection,
    number_of: Callable[[bytes], int],
    lots: Mapping[tuple[bytes, int], LotStock],
    reserves: Mapping[tuple[bytes, int], Reserve],
    last_days: Mapping[int, int],
) -> None:
    """Write lots and reserves as they are now, by author and seq.

    Args:
        db: in a transaction.
        number_of: gives the number of an author.
        lots: some are there already, and change.
        reserves: the same.
        last_days: by place, of the offers that `Folds` has taken.
    """
    rows: list[Any] = []
    for (author, _), lot in lots.items():
        place = number_of(author) << SEQ_BITS | lot.lot_seq
        # Only an offer sets the last day; for a lot already there the value is not used.
        until = last_days.get(place, 0)
        rows += (place, until, lot.lot_id, lot.last_seq, lot.remaining, lot.reserved, lot.closed)
    LOTS.insert(db, rows)
    rows = []
    for (author, seq), held in reserves.items():
        place = number_of(author) << SEQ_BITS | seq
        rows += (place, held.id, held.propose_id, held.lot_seq, held.amount, held.resolved_seq)
    RESERVES.insert(db, rows)


def put_heads(
    db: Connection,
    number_of: Callable[[bytes], int],
    heads: Mapping[bytes, Head],
    unchecked: Mapping[bytes, int],
) -> None:
    """Write the heads of chains; `unchecked` has the first seq whose own signature was not."""
    rows: list[Any] = []
    for author, head in heads.items():
        checked_to = unchecked.get(author, head.seq + 1) - 1
        rows += (number_of(author), author, head.seq, head.id, head.at_ms, checked_to)
    HEADS.insert(db, rows)


def put_evidence(db: Connection, number: int, evidence: Evidence) -> None:
    """Write what proves the author with this number false, unless a better proof is there."""
    db.execute(
        "INSERT INTO evidence (author, seq, proof, rule, elements) VALUES (?, ?, ?, ?, ?)"
        " ON CONFLICT (author) DO UPDATE SET seq = excluded.seq, proof = excluded.proof,"
        " rule = excluded.rule, elements = excluded.elements WHERE excluded.seq < evidence.seq"
        # What is proven beside a healed fork takes its place.
        " OR (SELECT frozen_from IS NULL FROM authors WHERE number = evidence.author)",
        (number, evidence.seq, evidence.proof, evidence.rule, pack_elements(evidence)),
    )
    db.execute(
        "UPDATE authors SET frozen_from = min(ifnull(frozen_from, ?1), ?1) WHERE number = ?2",
        (evidence.seq, number),
    )


IMPORT_STEPS_MAX: Final = 100_000
"""Rows of the last imports that can be taken back: some 30 MB when that is done. A full shop's of
a week."""


CALLS_KEPT_MAX: Final = 4096
"""Commands of which it is noted that they wrote entries: a program whose answer was lost asks again
within minutes, and a busy shop gives some thousand in a day."""


_encode: Final = msgspec.msgpack.Encoder().encode


def put_notes(db: Connection, changes: NoteChanges) -> None:
    """Write changes, in the open transaction."""
    gone = [place for place, row in changes.rows.items() if row is None]
    kept = [
        (*place, *msgspec.structs.astuple(row))
        for place, row in changes.rows.items()
        if row is not None
    ]
    db.executemany("DELETE FROM listed WHERE source = ? AND key = ?", gone)
    db.executemany(
        "INSERT INTO listed (source, key, lot, digest, amount, until_ms) VALUES (?, ?, ?, ?, ?, ?)"
        " ON CONFLICT (source, key) DO UPDATE SET lot = excluded.lot, digest = excluded.digest,"
        " amount = excluded.amount, until_ms = excluded.until_ms",
        kept,
    )
    if changes.ended_ms:
        db.execute("DELETE FROM listed WHERE until_ms < ?", (changes.ended_ms,))
    db.executemany(
        "INSERT INTO import_steps (run, step) VALUES (?, ?)",
        [(changes.run, _encode(step)) for step in changes.steps],
    )
    if changes.steps:
        db.execute(
            "DELETE FROM import_steps WHERE number <= (SELECT max(number) FROM import_steps) - ?",
            (IMPORT_STEPS_MAX,),
        )
    db.executemany("DELETE FROM import_steps WHERE number = ?", [(one,) for one in changes.undone])
    if changes.call:
        number = db.execute(
            "INSERT INTO calls (key) VALUES (?) ON CONFLICT (key) DO UPDATE SET key = key"
            " RETURNING number",
            (changes.call,),
        ).fetchone()[0]
        db.execute("DELETE FROM calls WHERE number <= ?", (number - CALLS_KEPT_MAX,))


def put_checkpoint(db: Connection, number: int, kept: SignedCheckpoint) -> None:
    """Put a checkpoint in the place of the author's."""
    db.execute(
        "INSERT OR REPLACE INTO checkpoints (author, size, root, note) VALUES (?, ?, ?, ?)",
        (number, kept.head.size, kept.head.root, kept.encode()),
    )


def put_blocks(db: Connection, number: int, roots: Iterable[bytes]) -> None:
    """Keep the roots of the author's first blocks, where they are not kept.

    Kept as entries are appended, they would slow down the taking in of every chain, and most
    are never asked for. Behind a checkpoint the author has signed what they come to.
    """
    rows: list[Any] = []
    for at, root in enumerate(roots, 1):
        rows += (number << SEQ_BITS | at * BLOCK, root, 0)
    BLOCKS.insert(db, rows)


def put_witnessed(db: Connection, origin: str, new: CosignedTree) -> None:
    """Put what was witnessed of a log in the place of what was before."""
    db.execute(
        "INSERT INTO witnessed (origin, size, root, note, at_s) VALUES (?, ?, ?, ?, ?)"
        " ON CONFLICT (origin) DO UPDATE SET size = excluded.size, root = excluded.root,"
        " note = excluded.note, at_s = excluded.at_s",
        (origin, new.size, new.root, new.note, new.at_s),
    )


# What was set aside with a damaged stretch of its chain, and links on again.


def record_in(place: int, raw: Any, carried: Any, forgotten: Collection[bytes]) -> Record | None:
    """Return a row as the record it is, or None where it is not what was written.

    Args:
        place: where the row lies.
        raw: its entry, if it is one.
        carried: salt and payload; None or empty where they are not held.
        forgotten: ids of entries whose payloads were erased.
    """
    try:
        entry = parse_entry(raw)
    except (RemoteError, TypeError):
        return None
    if entry.seq != place & SEQ_MASK:
        return None
    if not carried or entry.id in forgotten:
        return Record(entry)
    if not isinstance(carried, bytes):
        return None
    salt, payload = carried[:SALT_BYTES], carried[SALT_BYTES:]
    # Without its payload the entry would be held, and nobody be asked for it again.
    if payload_hash(salt, payload) != entry.body.payload_hash:
        return None
    return Record(entry, salt, payload)


def linking_on(db: Connection, forgotten: Collection[bytes], most: int) -> list[Record]:
    """Return entries of the quarantine that go on where chains end now, at most so many.

    Only links are looked at: whoever takes them verifies them as it would a peer's. What a heal
    gave up is not among them.
    """
    # Numbers alone, since sorting whole rows would take as much room as they do.
    rows = db.execute(
        "SELECT q.number, q.place, a.seq, a.head_id, a.key FROM quarantine q"
        " JOIN authors a ON a.number = q.place >> ?1"
        " WHERE q.place > (a.number << ?1 | a.seq) AND q.why != ?2 ORDER BY q.place, q.number",
        (SEQ_BITS, ABANDONED),
    ).fetchall()
    found: list[Record] = []
    chain, seq, last_id = -1, 0, None
    for number, place, head_seq, head_id, key in rows:
        if place >> SEQ_BITS != chain:
            chain, seq, last_id = place >> SEQ_BITS, head_seq, head_id
        if place & SEQ_MASK != seq + 1:
            continue
        raw, carried = db.execute(
            "SELECT raw, carried FROM quarantine WHERE number = ?", (number,)
        ).fetchone()
        record = record_in(place, raw, carried, forgotten)
        if record is None or (record.entry.author, record.entry.body.prev) != (key, last_id):
            continue
        found.append(record)
        seq, last_id = seq + 1, record.entry.id
        if len(found) == most:
            break
    return found


# Here is all that deletes entries and what was made of them: pruned blocks, what lies behind a
# cut, whole chains, and folds that are about to be made again.

_REMADE: Final = {
    "lots": "NOT pruned",
    # Of the reserves, those of lots that can be followed from their offers.
    "reserves": "NOT EXISTS (SELECT 1 FROM lots l WHERE l.pruned AND"
    " l.place = (reserves.place >> 32 << 32) + reserves.lot_seq)",
}
"""Which rows of a fold can be made again from the entries that are held; of the others, all."""


def drop_block(db: Connection, number: int, dropped: Dropped) -> None:
    """Drop a block of the author with this number, in the open transaction."""
    last = number << SEQ_BITS | dropped.last
    first = last - len(dropped.records) + 1
    for table in ("entries", *FOLDS):
        # What lots and reserves came to is all that tells what may follow.
        if table not in _REMADE:
            db.execute(f"DELETE FROM {table} WHERE place BETWEEN ? AND ?", (first, last))  # noqa: S608  # constants
    db.execute("UPDATE erasures SET place = 0 WHERE place BETWEEN ? AND ?", (first, last))
    db.execute(
        "INSERT INTO blocks (place, root, pruned) VALUES (?, ?, 1)"
        " ON CONFLICT (place) DO UPDATE SET pruned = 1",
        (last, dropped.root),
    )
    for lot in dropped.lots:
        db.execute("UPDATE lots SET pruned = 1 WHERE place = ?", (number << SEQ_BITS | lot,))
    under = dropped.under
    db.execute(
        "INSERT OR REPLACE INTO prunings (author, size, root, note) VALUES (?, ?, ?, ?)",
        (number, under.head.size, under.head.root, under.encode()),
    )
    if dropped.vouched is not None:
        place = number << SEQ_BITS | dropped.vouched
        db.execute("UPDATE entries SET checked = 1 WHERE place = ?", (place,))


def clear_folds(db: Connection, number: int | None = None, *, whole: bool = False) -> None:
    """Delete the folds of one chain, or all, in the open transaction.

    Those that pruned entries came to stay, unless `whole`.
    """
    first, last = 0, 2**63 - 1
    if number is not None:
        first, last = number << SEQ_BITS, number << SEQ_BITS | SEQ_MASK
    if whole:
        db.execute("DELETE FROM prunings WHERE ?1 IS NULL OR author = ?1", (number,))
    for table in FOLDS:
        which = "TRUE" if whole else _REMADE.get(table, "TRUE")
        db.execute(
            f"DELETE FROM {table} WHERE place BETWEEN ? AND ? AND {which}",  # noqa: S608  # constants
            (first, last),
        )


def clear_spoken(db: Connection, number: int | None = None) -> None:
    """Delete the topic cells in which the author with this number speaks, or everybody's."""
    which, values = ("TRUE", ()) if number is None else ("author = ?", (number,))
    for table in ("spoken", "awaited"):
        db.execute(f"DELETE FROM {table} WHERE {which}", values)  # noqa: S608  # constants


def cut_chain(db: Connection, number: int, after_seq: int, why: str) -> None:
    """Put the entries behind `after_seq` into the table `quarantine`.

    All folds of the chain go, and its head: to be made again from what is left of it.
    """
    behind, last = (number << SEQ_BITS | after_seq) + 1, number << SEQ_BITS | SEQ_MASK
    db.execute(
        "INSERT INTO quarantine (place, raw, carried, why)"
        " SELECT place, raw, carried, ? FROM entries WHERE place BETWEEN ? AND ?",
        (why, behind, last),
    )
    for table in ("entries", "blocks"):
        db.execute(f"DELETE FROM {table} WHERE place BETWEEN ? AND ?", (behind, last))  # noqa: S608  # constants
    clear_folds(db, number, whole=after_seq == 0)
    clear_spoken(db, number)
    db.execute(
        "UPDATE authors SET seq = 0, head_id = NULL, at_ms = 0,"
        " checked_to = min(checked_to, ?) WHERE number = ?",
        (after_seq, number),
    )


def forget_chain(db: Connection, number: int) -> None:
    """Delete all that is held of an author, but for its number and the ids of what was erased."""
    chain = (number << SEQ_BITS, number << SEQ_BITS | SEQ_MASK)
    for table in ("entries", "blocks", "quarantine"):
        db.execute(f"DELETE FROM {table} WHERE place BETWEEN ? AND ?", chain)  # noqa: S608  # constants
    clear_folds(db, number, whole=True)
    clear_spoken(db, number)
    db.execute("UPDATE erasures SET place = 0 WHERE place BETWEEN ? AND ?", chain)
    for table in ("evidence", "checkpoints", "prunings"):
        db.execute(f"DELETE FROM {table} WHERE author = ?", (number,))  # noqa: S608  # constants
    # The row stays: another process may know the author by its number.
    db.execute(
        "UPDATE authors SET seq = 0, head_id = NULL, at_ms = 0, frozen_from = NULL,"
        " sealed_at = NULL, checked_to = 0, known_ms = NULL WHERE number = ?",
        (number,),
    )

"""Deprecated parts of the in-memory ledger store: chains, private notes and topic cells."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from passby.ledger.author_topic_cells import NAMED, Spoken
from passby.ledger.checkpoint import SignedCheckpoint
from passby.ledger.limits import SPOKEN_CELLS_MAX
from passby.ledger.merkle import BLOCK, HashReader, chain_rows
from passby.ledger.retention import PrunableBlock
from passby.ledger.rows_sqlite import CALLS_KEPT_MAX, IMPORT_STEPS_MAX
from passby.ledger.store_types import PrunedHistory, SignatureResults, Stored, bounded_run, id8
from passby.ledger.validation_verdicts import Head
from passby.ledger.write_batch import ImportStep, ListedRow, NoteChanges, RowKey
from passby.protocol.entry import Entry, Record
from passby.protocol.limits import RUN_MAX


@dataclass(slots=True)
class HeldChain:
    """One author's chain, stored in memory.

    The methods mirror those of `ledger.reader_sqlite.SqliteReader`, restricted to this author.

    Attributes:
        records: the records in sequence order, with None for each pruned record.
        checked: the seqs of the entries whose own signatures were verified as valid.
        checked_to: the seq up to which every entry's signature has been examined.
        garbled: the seqs of the entries whose signatures are invalid.
        blocks: the Merkle roots of pruned blocks, keyed by the seq of each block's last entry.
        pruned_lots: the seqs of the offers whose stock was changed by pruned entries.
        pruned_under: the checkpoint that covers the most recently pruned block.
    """

    records: list[Record | None] = field(default_factory=list)
    checked: set[int] = field(default_factory=set)
    checked_to: int = 0
    garbled: set[int] = field(default_factory=set)
    blocks: dict[int, bytes] = field(default_factory=dict)
    pruned_lots: set[int] = field(default_factory=set)
    pruned_under: SignedCheckpoint | None = None

    # --- Writing -----------------------------------------------------------------------
    def append(self, record: Record, *, checked: bool) -> None:
        seq = record.entry.seq
        assert seq == len(self.records) + 1, "a batch committed to a store it was not made for"
        self.records.append(record)
        if checked:
            self.checked.add(seq)
            if self.checked_to == seq - 1:
                self.checked_to = seq

    def replace(self, record: Record) -> None:
        """Replace the stored record that has the same seq as `record`."""
        self.records[record.entry.seq - 1] = record

    def mark_checked(self, looked: SignatureResults) -> None:
        length = len(self.records)
        self.checked_to = length if looked.to_seq is None else min(looked.to_seq, length)
        self.checked.update(looked.good)
        self.garbled.update(looked.garbled)

    def drop(self, dropped: PrunableBlock) -> None:
        """Prune a block of records, retaining its Merkle root."""
        for record in dropped.records:
            self.records[record.entry.seq - 1] = None
        self.blocks[dropped.last] = dropped.root
        self.pruned_lots.update(dropped.lots)
        self.pruned_under = dropped.under
        if dropped.vouched is not None:
            self.checked.add(dropped.vouched)

    def cut(self, after_seq: int) -> list[Record]:
        """Remove and return all records after `after_seq`."""
        removed = [record for record in self.records[after_seq:] if record is not None]
        del self.records[after_seq:]
        self.checked = {seq for seq in self.checked if seq <= after_seq}
        self.checked_to = min(self.checked_to, after_seq)
        self.garbled = {seq for seq in self.garbled if seq <= after_seq}
        return removed

    # --- Reading -----------------------------------------------------------------------
    def held(self) -> Iterator[Record]:
        """Yield the records that have not been pruned, in sequence order."""
        return (record for record in self.records if record is not None)

    def in_a_row(self, start: int, end: int | None = None) -> Iterator[Record]:
        """Yield consecutive records from index `start`, stopping at the first pruned record."""
        for record in self.records[start:end]:
            if record is None:
                return
            yield record

    def at(self, seq: int) -> Record | None:
        return self.records[seq - 1] if 1 <= seq <= len(self.records) else None

    def head(self) -> Head | None:
        last = self.records[-1] if self.records else None
        return Head(last.entry.seq, last.entry.id, last.entry.at_ms) if last is not None else None

    def run(self, from_seq: int, to_seq: int, max_bytes: int) -> list[Record]:
        start = max(from_seq, 1) - 1
        rows = (
            (record, record.entry.seq, record.size, record.entry.seq in self.checked)
            for record in self.in_a_row(start, start + RUN_MAX)
        )
        return bounded_run(rows, to_seq, max_bytes)

    def stored(self, from_seq: int, most: int) -> list[Stored]:
        rows: list[Stored] = []
        records = self.in_a_row(from_seq - 1, from_seq - 1 + most)
        for seq, record in enumerate(records, from_seq):
            salted_payload = (
                record.salt + record.payload if record.salt and record.payload else None
            )
            entry = record.entry
            rows.append((seq, entry.raw, salted_payload, id8(entry.id), seq in self.checked))
        return rows

    def log(self, before_seq: int | None, limit: int) -> list[Record]:
        earlier = self.records if before_seq is None else self.records[: max(before_seq - 1, 0)]
        return [record for record in earlier[::-1] if record is not None][:limit]

    def stretch(self, from_seq: int, most: int) -> list[tuple[Entry, bool]]:
        records = self.records[from_seq - 1 :][:most]
        return [
            (record.entry, record.entry.seq in self.checked)
            for record in records
            if record is not None
        ]

    def tree(self) -> HashReader:
        return chain_rows(
            lambda start, end: [record.entry.id for record in self.in_a_row(start, end)],
            lambda start, end: {
                block: self.blocks[last]
                for block in range(start, end)
                if (last := (block + 1) * BLOCK) in self.blocks
            },
            len(self.records),
        )

    def pruned(self) -> PrunedHistory:
        return PrunedHistory(frozenset(self.blocks), frozenset(self.pruned_lots), self.pruned_under)


class MemoryNotes:
    """In-memory storage for node-local records that are never published.

    These are the rows of imported files, the undo log of imports, and the idempotency keys of API
    calls.
    """

    def __init__(self) -> None:
        self.rows: dict[RowKey, ListedRow] = {}
        self.steps: dict[int, tuple[str, ImportStep]] = {}
        self.calls: dict[str, None] = {}
        self._number = 0

    def change(self, changes: NoteChanges) -> None:
        for row_key, row in changes.rows.items():
            if row is None:
                self.rows.pop(row_key, None)
            else:
                self.rows[row_key] = row
        for row_key in [key for key, row in self.rows.items() if row.until_ms < changes.ended_ms]:
            del self.rows[row_key]
        for step in changes.steps:
            self._number += 1
            self.steps[self._number] = (changes.run, step)
            self.steps.pop(self._number - IMPORT_STEPS_MAX, None)
        for number in changes.undone:
            self.steps.pop(number, None)
        if changes.call:
            self.calls[changes.call] = None
            while len(self.calls) > CALLS_KEPT_MAX:
                del self.calls[next(iter(self.calls))]


class SpokenCells:
    """An in-memory index of the H3 cells (gossip topics) in which each author is active.

    Args:
        held: looks up a stored entry by ID. Each entry is stored before it is passed to `take`.
    """

    def __init__(self, held: Callable[[bytes], Entry | None]) -> None:
        self._held = held
        self._spoken: dict[bytes, dict[int, int]] = {}
        self._awaited: dict[bytes, dict[bytes, tuple[int, bool]]] = {}
        self._number = 0
        self._numbers: dict[tuple[bytes, int], int] = {}

    def take(self, entry: Entry) -> None:
        spoken = Spoken()
        spoken.take(entry, self._held)
        self._add(entry.author, entry.at_ms, spoken)
        if entry.body.type in NAMED:
            for author, (at_ms, through) in self._awaited.pop(entry.id, {}).items():
                spoken = Spoken()
                spoken.follow(entry.id, self._held, through=through)
                self._add(author, at_ms, spoken)

    def _add(self, author: bytes, at_ms: int, spoken: Spoken) -> None:
        cells = self._spoken.setdefault(author, {})
        for cell in spoken.cells:
            if cell not in cells:
                self._number += 1
                self._numbers[author, cell] = self._number
            cells[cell] = max(at_ms, cells.get(cell, 0))
        newest_first = sorted(cells, key=lambda cell: (cells[cell], cell), reverse=True)
        for cell in newest_first[SPOKEN_CELLS_MAX:]:
            del cells[cell], self._numbers[author, cell]
        for entry_id, through in spoken.awaited.items():
            waiters = self._awaited.setdefault(entry_id, {})
            previous_ms, previous_through = waiters.get(author, (0, False))
            waiters[author] = max(at_ms, previous_ms), through or previous_through

    def drop(self, author: bytes) -> None:
        for cell in self._spoken.pop(author, {}):
            del self._numbers[author, cell]
        for waiters in self._awaited.values():
            waiters.pop(author, None)

    def of(self, author: bytes) -> dict[int, int]:
        return dict(self._spoken.get(author, {}))

    def since(self, number: int) -> list[tuple[int, bytes, int]]:
        return [
            (row_number, *pair) for pair, row_number in self._numbers.items() if row_number > number
        ]

"""What is held, and what is about to be: the view that verdicts depend on, and changes to it.

A `Batch` holds the changes, for a store to commit whole. An `Overlay` is a `View` that has them
already, so that the next entry is judged as if they were committed.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol, TypeAlias

import msgspec

from passby.ledger.device_status import FREE, ChainStanding, stands
from passby.ledger.verdicts import Append, Evidence, Head, Outcome
from passby.protocol.entry import Entry, Record
from passby.protocol.root_statements import Statement
from passby.protocol.stock_accounting import LotStock, Reserve

# What this device notes for itself beside its entries, in the transaction that writes them.
#
#     ListedRow     what a row of a file has become: so that no row is listed twice
#     ImportStep    what an import did about a row: so that it can be taken back
#     call          the key of a command that wrote entries: so that it can be sent again
#
# Nobody else hears of any of it, and no rule depends on it. A note is written with the entries
# that it is about, or not at all: a crash can never come between the two.

RowKey: TypeAlias = tuple[str, str]
"""A file, and what its row is known by."""


class ListedRow(msgspec.Struct, frozen=True, gc=False):
    """What a row became: the lot, a digest of what the row said, and the amount it gave."""

    lot: bytes
    digest: str
    amount: int
    until_ms: int
    """When the lot ends. The row is released then."""


class ImportStep(msgspec.Struct, frozen=True, array_like=True):
    """What an import did about one row, with all that is needed to take it back."""

    source: str
    key: str
    opened: bytes = b""
    """The lot that the import has listed, if any."""
    before: ListedRow | None = None
    """What was noted of the row before."""
    left: int = 0
    """How much was free of the lot in `before`."""
    after: int | None = None
    """How much the import has left free of it; None: it has ended the lot."""
    at_ms: int = 0
    """When that was."""

    @property
    def is_seen(self) -> bool:
        """Whether it has changed anything on the market."""
        return bool(self.opened) or (self.before is not None and self.after != self.left)


class NoteChanges(msgspec.Struct, frozen=True, kw_only=True):
    """Changes to the notes, for one transaction."""

    rows: Mapping[RowKey, ListedRow | None] = {}
    """What is noted of rows from now on; None releases one."""
    ended_ms: int = 0
    """Rows are released whose lots have ended before this."""
    run: str = ""
    """The import that `steps` belong to."""
    steps: Sequence[ImportStep] = ()
    undone: Sequence[int] = ()
    """The numbers of steps that are taken back."""
    call: str = ""
    """The key of the command that wrote these entries."""


def last_import(steps: Iterable[tuple[int, str, ImportStep]]) -> tuple[str, dict[int, ImportStep]]:
    """Return the name of the last import that has changed anything, and its steps in order.

    Those after it, which changed nothing, are taken back with it.

    Args:
        steps: the number, import and step of each, the newest first.
    """
    found: dict[int, ImportStep] = {}
    last, is_seen = "", False
    for number, run, step in steps:
        if run != last and is_seen:
            break
        last, is_seen = run, is_seen or step.is_seen
        found[number] = step
    return (last, dict(reversed(found.items()))) if is_seen else ("", {})


class View(Protocol):
    """What is held, as far as a verdict may depend on it."""

    def head(self, author: bytes) -> Head | None:
        """Return the chain's head; None for an author of whom nothing is held."""

    def frozen_from(self, author: bytes) -> int | None:
        """Return the seq from which the author is proven false, None for the others."""

    def record_at(self, author: bytes, seq: int) -> Record | None:
        """Return the record held there."""

    def lot_at(self, author: bytes, lot_seq: int) -> LotStock | None:
        """Return the author's lot that the offer at `lot_seq` opened."""

    def reserve_at(self, author: bytes, seq: int) -> Reserve | None:
        """Return the author's reserve at `seq`, open or resolved."""

    def standing(self, author: bytes) -> ChainStanding:
        """Return what the root's statements make of the author's chain, FREE for most."""

    def person_of(self, author: bytes) -> bytes:
        """Return the author's person; the author itself where that is not known."""

    def stands(self, entry: Entry) -> bool:
        """Tell whether an entry of another person that is held names `entry` in its trade."""

    def finishes(self, entry: Entry) -> bool:
        """Tell whether `entry` may still end a trade of a frozen author's; see `standing`."""


class Appended(msgspec.Struct, frozen=True, gc=False):
    """A record to store; `checked` tells that its own signature was verified."""

    record: Record
    checked: bool

    def bare(self) -> Appended:
        """Return it without its payload."""
        return Appended(Record(self.record.entry), self.checked)


@dataclass(slots=True)
class Batch:
    """All changes that one call of `admit` makes, for one transaction.

    `outcomes` has one member for each record given, in order. `payloads` are those that came
    with entries already held without one; `statements` those that the records carry;
    `notes` what this device notes for itself beside own entries.
    """

    outcomes: list[Outcome] = field(default_factory=list)
    appended: list[Appended] = field(default_factory=list)
    heads: dict[bytes, Head] = field(default_factory=dict)
    lots: dict[tuple[bytes, int], LotStock] = field(default_factory=dict)
    reserves: dict[tuple[bytes, int], Reserve] = field(default_factory=dict)
    evidence: list[Evidence] = field(default_factory=list)
    payloads: list[Record] = field(default_factory=list)
    statements: list[Statement] = field(default_factory=list)
    notes: list[NoteChanges] = field(default_factory=list)


class Overlay:
    """A view of what is held with batches on top that are not yet committed."""

    __slots__ = (
        "_base",
        "_free",
        "_frozen",
        "_heads",
        "_indexed",
        "_lots",
        "_obliged",
        "_records",
        "_reserves",
        "_tail",
    )

    def __init__(self, base: View) -> None:
        self._base = base
        self._heads: dict[bytes, Head] = {}
        self._lots: dict[tuple[bytes, int], LotStock] = {}
        self._reserves: dict[tuple[bytes, int], Reserve] = {}
        self._frozen: dict[bytes, int] = {}
        self._free: set[bytes] = set()
        """Authors known to be neither frozen nor sealed: nearly all, and each entry asks."""
        self._obliged: dict[bytes, int] = {}
        # Entries are looked up by place only to tell duplicates and forks apart, so the
        # index is made of the tail when somebody asks.
        self._tail: list[Record] = []
        self._indexed = 0
        self._records: dict[tuple[bytes, int], Record] = {}

    def head(self, author: bytes) -> Head | None:
        return self._heads.get(author) or self._base.head(author)

    def frozen_from(self, author: bytes) -> int | None:
        if author in self._free:
            return None
        return self._frozen.get(author) or self._base.frozen_from(author)

    def record_at(self, author: bytes, seq: int) -> Record | None:
        while self._indexed < len(self._tail):
            record = self._tail[self._indexed]
            self._records[record.entry.author, record.entry.seq] = record
            self._indexed += 1
        return self._records.get((author, seq)) or self._base.record_at(author, seq)

    def lot_at(self, author: bytes, lot_seq: int) -> LotStock | None:
        return self._lots.get((author, lot_seq)) or self._base.lot_at(author, lot_seq)

    def reserve_at(self, author: bytes, seq: int) -> Reserve | None:
        return self._reserves.get((author, seq)) or self._base.reserve_at(author, seq)

    def standing(self, author: bytes) -> ChainStanding:
        """As `View.standing`; a statement in a batch not yet committed has no effect yet."""
        if author in self._free:
            return FREE
        standing = self._base.standing(author)
        if standing is FREE and self.frozen_from(author) is None:
            self._free.add(author)
            return FREE
        obliged_to = self._obliged.get(author, 0) if self._obliged else 0
        if obliged_to <= standing.obliged_to:
            return standing
        return msgspec.structs.replace(standing, obliged_to=obliged_to)

    def person_of(self, author: bytes) -> bytes:
        return self._base.person_of(author)

    def stands(self, entry: Entry) -> bool:
        tail = (record.entry for record in self._tail)
        return self._base.stands(entry) or stands(entry, tail, self._base.person_of)

    def finishes(self, entry: Entry) -> bool:
        """As `View.finishes`; a trade in a batch not yet committed was not open before."""
        return self._base.finishes(entry)

    def oblige(self, records: Sequence[Record]) -> None:
        """Let those of `records` be appended above a seal that stand, or that lead to such."""
        authors = {record.entry.body.author for record in records}
        seals = {author: self._base.standing(author).seal for author in authors}
        if not any(seals.values()):
            return
        for record in records:
            entry = record.entry
            author, seq = entry.author, entry.seq
            seal = seals[author]
            if (
                seal is not None
                and seq > max(seal.seq, self._obliged.get(author, 0))
                and self.stands(entry)
            ):
                self._obliged[author] = seq

    def append(self, record: Record, verdict: Append) -> None:
        """Hold `record`, whose verdict here was to append it."""
        author = record.entry.body.author
        self._heads[author] = verdict.head
        self._tail.append(record)
        if verdict.step is not None:
            lot, reserve = verdict.step.lot, verdict.step.reserve
            self._lots[author, lot.lot_seq] = lot
            if reserve is not None:
                self._reserves[author, reserve.seq] = reserve

    def freeze(self, evidence: Evidence) -> None:
        """Freeze the author that `evidence` proves false."""
        self._frozen[evidence.author] = evidence.seq
        self._free.discard(evidence.author)

    def absorb(self, batch: Batch) -> None:
        """Hold all that `batch` holds."""
        self._heads.update(batch.heads)
        self._lots.update(batch.lots)
        self._reserves.update(batch.reserves)
        self._tail.extend(appended.record for appended in batch.appended)
        for evidence in batch.evidence:
            self.freeze(evidence)

    def into(self, batch: Batch) -> None:
        """Put the changes held here into `batch`."""
        batch.heads, batch.lots, batch.reserves = self._heads, self._lots, self._reserves

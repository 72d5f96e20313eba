"""The ledger state that validation reads (`View`), and pending changes to that state.

A `Batch` collects changes for a store to commit atomically. An `Overlay` is a `View` that includes
uncommitted changes, so that the next entry is validated as if they were committed.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, Protocol, TypeAlias

import msgspec

from passby.ledger.device_chain_status import FREE, ChainStanding, stands
from passby.ledger.validation_verdicts import Append, Evidence, Head, Outcome
from passby.protocol.entry import Entry, Record
from passby.protocol.root_statements import Statement
from passby.protocol.stock_accounting import LotStock, Reserve

# Private records ("notes") that this device writes in the same transaction as its entries.
#
#     ListedRow     the listing created from a row of a file, so that no row is listed twice
#     ImportStep    the effect of an import on a row, so that the import can be undone
#     call          the idempotency key of a command that appended entries, so it can be retried
#
# These records are never shared, and no protocol rule depends on them. A record is committed
# atomically with the entries that it describes, so a crash cannot separate them.

RowKey: TypeAlias = tuple[str, str]
"""Identifies a row of an imported file: the source file, and the row's key within it."""


class ListedRow(msgspec.Struct, frozen=True, gc=False):
    """The listing created from an imported row, with the row's content digest and quantity."""

    lot: bytes
    digest: str
    amount: int
    until_ms: int
    """When the listing expires, in Unix milliseconds. This record is deleted after that."""


class ImportStep(msgspec.Struct, frozen=True, array_like=True):
    """The effect of a listing import on one row of the file, with the data needed to undo it."""

    source: str
    key: str
    opened: bytes = b""
    """The id of the listing that the import created, or empty if it created none."""
    before: ListedRow | None = None
    """The row's record before the import, or None if the row was new."""
    left: int = 0
    """The available quantity of the listing in `before`, prior to the import."""
    after: int | None = None
    """The available quantity of that listing after the import, or None if the import closed it."""
    at_ms: int = 0
    """The time of the import, in Unix milliseconds."""

    @property
    def is_seen(self) -> bool:
        """Whether importing this row created, changed or closed a listing."""
        return bool(self.opened) or (self.before is not None and self.after != self.left)


class NoteChanges(msgspec.Struct, frozen=True, kw_only=True):
    """Changes to this device's private records of imports and commands, for one transaction."""

    rows: Mapping[RowKey, ListedRow | None] = {}
    """The new record for each imported row. None deletes the row's record."""
    ended_ms: int = 0
    """Delete the records of rows whose listings expired before this time. 0 deletes none."""
    run: str = ""
    """The name of the import that `steps` belong to."""
    steps: Sequence[ImportStep] = ()
    undone: Sequence[int] = ()
    """The numbers of the import steps that were undone, which are deleted."""
    call: str = ""
    """The idempotency key of the command that appended the entries, or empty."""


def last_import(steps: Iterable[tuple[int, str, ImportStep]]) -> tuple[str, dict[int, ImportStep]]:
    """Return the name of the last import that changed a listing, and its steps in order.

    The steps of later imports that changed nothing are included, so they are undone with it. If no
    import changed a listing, return ("", {}).

    Args:
        steps: (step number, import name, step) for every step, newest first.
    """
    steps_by_number: dict[int, ImportStep] = {}
    last_run, is_seen = "", False
    for number, run, step in steps:
        if run != last_run and is_seen:
            break
        last_run, is_seen = run, is_seen or step.is_seen
        steps_by_number[number] = step
    return (last_run, dict(reversed(steps_by_number.items()))) if is_seen else ("", {})


class View(Protocol):
    """Read access to the ledger state that validating an entry depends on."""

    def head(self, author: bytes) -> Head | None:
        """Return the head of the author's chain, or None if no entry of it is stored."""

    def frozen_from(self, author: bytes) -> int | None:
        """Return the seq from which the author's chain is frozen for misbehaviour, or None."""

    def record_at(self, author: bytes, seq: int) -> Record | None:
        """Return the author's record at `seq`, or None if it is not stored."""

    def lot_at(self, author: bytes, lot_seq: int) -> LotStock | None:
        """Return the current stock of the author's offer at `lot_seq`, or None if there is none."""

    def reserve_at(self, author: bytes, seq: int) -> Reserve | None:
        """Return the author's reservation at `seq`, open or resolved, or None if there is none."""

    def skipped_to(self, author: bytes) -> int:
        """Return the last seq of the range that a partial chain lacks after its genesis, or 0."""

    def standing(self, author: bytes) -> ChainStanding:
        """Return the chain's revocation and fork resolution, or `FREE` if it has neither."""

    def person_of(self, author: bytes) -> bytes:
        """Return the author's root key, or the author's own key if the owner is unknown."""

    def stands(self, entry: Entry) -> bool:
        """Return whether a stored entry by another person refers to `entry` in the same trade.

        Such an entry remains binding even if its device is revoked.
        """

    def finishes(self, entry: Entry) -> bool:
        """Return whether an author frozen for misbehaviour may append `entry` to finish a trade.

        The trade must be open. See `device_chain_status.finishes`.
        """


class Appended(msgspec.Struct, frozen=True, gc=False):
    """A record to store. `checked` is true if its own signature was verified."""

    record: Record
    checked: bool

    def bare(self) -> Appended:
        """Return a copy without the payload."""
        return Appended(Record(self.record.entry), self.checked)


@dataclass(slots=True)
class Batch:
    """The ledger changes from validating records with `admit`, to commit in one transaction.

    `outcomes` has one item per input record, in order. `payloads` are records that supply the
    missing payload of a stored entry. `statements` are the certificates, revocations and fork
    resolutions that the records carry. `notes` are private records to write along with this
    device's own entries.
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
    """A `View` that layers uncommitted changes on top of another view."""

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
        """Authors known to be neither frozen nor revoked. A fast path for almost every entry."""
        self._obliged: dict[bytes, int] = {}
        # Entries are looked up by seq only to distinguish duplicates from forks, so the index of
        # the tail is built lazily.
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

    def skipped_to(self, author: bytes) -> int:
        return self._base.skipped_to(author)

    def standing(self, author: bytes) -> ChainStanding:
        """Return the chain's revocation and fork resolution, ignoring any not yet committed."""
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
        """Return whether an author frozen for misbehaviour may append `entry` to finish a trade.

        The trade must be open. Uncommitted entries are ignored, because a trade that they open was
        not open before.
        """
        return self._base.finishes(entry)

    def oblige(self, records: Sequence[Record]) -> None:
        """Allow revoked entries in `records` to be appended if another person relies on them.

        The entries that precede such an entry in its chain are allowed too.
        """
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
        """Add a record whose verdict on this overlay was Append, updating the head and stock."""
        author = record.entry.body.author
        self._heads[author] = verdict.head
        self._tail.append(record)
        if verdict.step is not None:
            lot, reserve = verdict.step.lot, verdict.step.reserve
            self._lots[author, lot.lot_seq] = lot
            if reserve is not None:
                self._reserves[author, reserve.seq] = reserve

    def freeze(self, evidence: Evidence) -> None:
        """Freeze the accused author's chain from the seq in the misbehaviour proof on."""
        self._frozen[evidence.author] = evidence.seq
        self._free.discard(evidence.author)

    def absorb(self, batch: Batch) -> None:
        """Apply the entries, stock changes and chain freezes of `batch` to this overlay."""
        self._heads.update(batch.heads)
        self._lots.update(batch.lots)
        self._reserves.update(batch.reserves)
        self._tail.extend(appended.record for appended in batch.appended)
        for evidence in batch.evidence:
            self.freeze(evidence)

    def into(self, batch: Batch) -> None:
        """Replace the heads, stock and reservations of `batch` with this overlay's changes."""
        batch.heads, batch.lots, batch.reserves = self._heads, self._lots, self._reserves


CALL_SEPARATOR: Final = "\n"
"""Separates an idempotency key from its fingerprint. An HTTP header cannot contain it."""


def call_id(key: str, fingerprint: str) -> str:
    """Return the stored form of an idempotency key and the hex digest of its request, if any."""
    return f"{key}{CALL_SEPARATOR}{fingerprint}" if fingerprint else key

"""The tasks that the ledger writer executes, and their results.

Every task is a `WriterTask`. It is submitted, executed and finished, after which `outcome` returns
its result or raises its error. Most tasks are `ValidatedTask`: they validate and store records, in
a transaction that they may share with other tasks.

    Admission      records from a peer
    Intake         sync frames from a peer, which contain records
    EvidenceTask   the evidence from a misbehaviour proof
    OwnAppend      new entries of this device
    Call           any other function on the store; not `ValidatedTask`, and in its own transaction
"""

from __future__ import annotations

import os
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cache
from typing import Final, Generic, TypeAlias, TypeVar

from passby.ledger.frame_ingest import AffectedRecords, Frames, IngestSummary, places_in
from passby.ledger.ingest import SignatureCheck, accuse, admit
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.validation_verdicts import Append, Breach, Evidence, Fork, Outcome
from passby.ledger.write_batch import Batch, NoteChanges, Overlay, View
from passby.node.storage.limits import BULK_MIN
from passby.protocol.entry import Record

SIDE_BY_SIDE_MAX: Final = 4
"""Maximum number of threads that verify signatures in parallel.

With more, decoding and validation become the bottleneck.
"""

# A parallel map for work that releases the GIL, such as signature verification.

R = TypeVar("R")


def parallel_map(work: Callable[[T], R], items: Sequence[T]) -> list[R]:
    """Apply `work` to each item on several threads, and return the results in order."""
    results: dict[int, R] = {}
    indices = iter(range(len(items)))

    def drain() -> None:
        # Each thread takes the next item when it is free, as another process may keep a core busy.
        for index in indices:
            results[index] = work(items[index])

    pool, helpers = _worker_pool()
    futures = [pool.submit(drain) for _ in range(helpers)]
    drain()
    for future in futures:
        # A worker that has not started by now has nothing left to do.
        if not future.cancel():
            future.result()
    return [results[index] for index in range(len(items))]


@cache
def _worker_pool() -> tuple[ThreadPoolExecutor, int]:
    """Return the shared thread pool, and how many workers to use besides the calling thread."""
    count = min(os.cpu_count() or 1, SIDE_BY_SIDE_MAX) - 1
    return ThreadPoolExecutor(max(count, 1), thread_name_prefix="passby-checks"), count


Composer = Callable[[View], list[Record] | Batch]
"""A function that builds this device's next records from a view of the ledger.

It returns plain records, or a `Batch` if it has already validated them. It may be called more than
once.
"""
Noter = Callable[[Sequence[Record]], NoteChanges]
"""A function that returns the private notes to store with this device's new records."""
T = TypeVar("T")


class WriterTask(Generic[T]):
    """A unit of work for the ledger writer. `outcome` returns its result or raises its error."""

    def __init__(self) -> None:
        self.error: Exception | None = None
        self.on_finished: Callable[[], None] | None = None
        """Called in the writer thread once the task has its outcome."""
        self._result: list[T] = []
        """The result as a one-element list, or an empty list if there is none yet."""

    @property
    def weight(self) -> int:
        """The approximate number of records in this task, estimated without decoding them."""
        return 0

    def settle(self, value: T) -> None:
        """Set the result that `outcome` returns unless the task has an error."""
        self._result = [value]

    def forget(self) -> None:
        """Clear the result and the error, so that the task can be executed again."""
        self.error = None
        self._result = []

    def finish(self) -> None:
        """Signal completion by calling `on_finished`, if it is set."""
        if self.on_finished is not None:
            self.on_finished()

    def outcome(self) -> T:
        """Return the result of the finished task, or raise its error."""
        if self.error is not None:
            raise self.error
        return self._result[0]


class ValidatedTask(WriterTask[T], ABC):
    """A task that validates and stores records, in a transaction that other tasks may share."""

    own: bytes | None = None
    """The signing key if the task appends to this device's chain or one of its trade chains."""

    def __init__(self) -> None:
        super().__init__()
        self.appended: Sequence[Record] = ()
        """The newly stored records. Empty for a bulk transfer."""
        self.completed: Sequence[Record] = ()
        """The records that supplied the missing payload of an entry that was already stored."""
        self.proven: Sequence[tuple[bytes, int]] = ()
        """The (author, seq) of each misbehaviour that this task revealed."""
        self.is_taken = False
        """Whether the task has been passed to the writer, so that nothing can be added to it."""
        self.is_urgent = False
        """Whether the user is waiting for the task, so that it overtakes a backlog."""

    @property
    def records(self) -> Sequence[Record]:
        """The records to validate, so that the writer can prefetch the data they depend on."""
        return ()

    @property
    def weight(self) -> int:
        return len(self.records)

    @abstractmethod
    def judge(self, view: Overlay) -> Batch:
        """Validate the task against `view`, without changing it, and return the batch to store."""

    def written(self, batch: Batch) -> None:
        """Record that `batch`, the result of `judge`, has been committed."""
        self.appended = [appended.record for appended in batch.appended]
        self.completed = batch.payloads


class Admission(ValidatedTask[Sequence[Outcome]]):
    """A task that validates and stores records from a peer. Returns one outcome per record."""

    def __init__(self, records: Sequence[Record], check: SignatureCheck) -> None:
        super().__init__()
        self._records = records
        self._check = check

    @property
    def records(self) -> Sequence[Record]:
        return self._records

    def judge(self, view: Overlay) -> Batch:
        batch = admit(view, self._records, self._check, parallel_map)
        self.settle(batch.outcomes)
        self.proven = [
            (outcome.author, record.entry.seq)
            for record, outcome in zip(self._records, batch.outcomes, strict=True)
            if isinstance(outcome, Fork | Breach)
        ]
        return batch


class EvidenceTask(ValidatedTask[bool]):
    """A task that stores a verified misbehaviour proof, and so freezes the accused author's chain.

    Its result is whether the evidence was stored. See `passby.ledger.ingest.accuse` for when it is
    skipped.
    """

    def __init__(self, evidence: Evidence) -> None:
        super().__init__()
        self._evidence = evidence

    def judge(self, view: Overlay) -> Batch:
        batch = accuse(view, self._evidence)
        self.settle(bool(batch.evidence))
        return batch


@dataclass(slots=True)
class PeerFrames:
    """State shared by the `Intake` tasks of one sync session.

    Once a frame has been refused, the session's later frames are ignored.
    """

    refused: bool = False


class Intake(ValidatedTask[IngestSummary]):
    """A task that stores sync frames from a peer. They are decoded only when the writer runs it.

    Args:
        frames: the frames as received.
        line: the state shared with the session's other tasks, or None if there are no others.
    """

    def __init__(self, frames: Sequence[bytes], line: PeerFrames | None = None) -> None:
        super().__init__()
        self.frames = list(frames)
        self.places: AffectedRecords | None = None
        """For a bulk transfer, a summary of what changed. It is set instead of `appended`."""
        self.allows_bulk = True
        """Whether the frames are treated as a bulk transfer if they are large enough."""
        self._session = line or PeerFrames()
        self._was_refused = False
        """Whether the session had a refused frame before this task was validated."""
        self._decoded_frames: Frames | None = None

    @property
    def size(self) -> int:
        """The total size of the frames in bytes."""
        return sum(map(len, self.frames))

    @property
    def is_bulk(self) -> bool:
        """Whether this is a bulk transfer, which has its own transaction and sets `places`."""
        return self.allows_bulk and self.size >= BULK_MIN

    @property
    def weight(self) -> int:
        return self.size // 256 + 1

    @property
    def records(self) -> Sequence[Record]:
        """The records in the frames, up to the first frame that cannot be decoded."""
        return self._decoded().records

    def _decoded(self) -> Frames:
        if self._decoded_frames is None:
            self._decoded_frames = Frames(() if self.is_void else self.frames)
        return self._decoded_frames

    @property
    def is_void(self) -> bool:
        """Whether a frame of this sync session was refused, so that further frames are ignored."""
        return self._session.refused

    def settle(self, value: IngestSummary) -> None:
        self._was_refused = self._session.refused
        self._session.refused |= value.fault is not None
        self.proven = value.proven
        super().settle(value)

    def forget(self) -> None:
        """Reset the task for a retry, and undo its effect on the session's `refused` flag.

        Otherwise the retry would mistake the task's own refused frame for an earlier one.
        """
        if self._result:
            self._session.refused = self._was_refused
        super().forget()

    def judge(self, view: Overlay) -> Batch:
        if self.is_void:
            self.settle(IngestSummary())
            return Batch()
        batch, digest = self._decoded().judge(view, parallel_map)
        self.settle(digest)
        return batch

    def written(self, batch: Batch) -> None:
        if not self.is_bulk:
            super().written(batch)
        else:
            self.places = places_in(batch)


class OwnAppend(ValidatedTask[list[Record]]):
    """A task that atomically appends this device's new records, along with any private notes."""

    def __init__(self, author: bytes, make: Composer, notes: Sequence[Noter] = ()) -> None:
        super().__init__()
        self.own = author
        self.is_urgent = True
        self._make = make
        self._notes = notes

    def judge(self, view: Overlay) -> Batch:
        composed = self._make(view)
        batch = (
            composed if isinstance(composed, Batch) else admit(view, composed, SignatureCheck.OWN)
        )
        records = [appended.record for appended in batch.appended]
        for outcome in batch.outcomes:
            assert isinstance(outcome, Append), f"an own entry that is not appended: {outcome}"
        assert batch.heads.keys() <= {self.own}, "an own append of another author's entry"
        batch.notes = [note(records) for note in self._notes]
        self.settle(records)
        return batch


class Call(WriterTask[T]):
    """A task that runs an arbitrary function on the store, in its own transaction."""

    def __init__(self, work: Callable[[SqliteStore], T]) -> None:
        super().__init__()
        self.work = work


AnyWriterTask: TypeAlias = ValidatedTask[T] | Call[T]
"""Any task that the writer can execute."""

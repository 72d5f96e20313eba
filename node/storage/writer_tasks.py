"""What the writer can be asked to do, and what came of it.

Every task is a `WriterTask`: it is asked for, served and finished, and then `outcome` returns or
raises what came of it. Most are `Judged`: records to judge and store, in a transaction that others
may share.

    Admission      records that a peer sent
    Intake         frames that a peer sent, which hold records
    EvidenceTask   what a proof shows of its author
    OwnAppend      entries of this device
    Call           any other work on the store: not `Judged`, and a transaction of its own
"""

from __future__ import annotations

import os
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cache
from typing import Final, Generic, TypeAlias, TypeVar

from passby.ledger.frame_ingest import Digest, Frames, Places, places_in
from passby.ledger.ingest import SignatureCheck, accuse, admit
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.verdicts import Append, Breach, Evidence, Fork, Outcome
from passby.ledger.write_batch import Batch, NoteChanges, Overlay, View
from passby.node.storage.limits import BULK_MIN
from passby.protocol.entry import Record

SIDE_BY_SIDE_MAX: Final = 4
"""Threads that check signatures; with more, decoding and judging take longer than the checks."""

# Work that lets go of Python's lock, such as checking signatures, on several cores at once.

R = TypeVar("R")


def side_by_side(work: Callable[[T], R], items: Sequence[T]) -> list[R]:
    """Return what `work` makes of each item, in their order; it is called in several threads."""
    found: dict[int, R] = {}
    places = iter(range(len(items)))

    def share() -> None:
        # Whoever is free takes the next one: another process may keep a core busy.
        for at in places:
            found[at] = work(items[at])

    pool, helpers = _helpers()
    helping = [pool.submit(share) for _ in range(helpers)]
    share()
    for one in helping:
        # Who has not begun by now has nothing left to do.
        if not one.cancel():
            one.result()
    return [found[at] for at in range(len(items))]


@cache
def _helpers() -> tuple[ThreadPoolExecutor, int]:
    """Return threads beside the caller's, and how many are of use here."""
    count = min(os.cpu_count() or 1, SIDE_BY_SIDE_MAX) - 1
    return ThreadPoolExecutor(max(count, 1), thread_name_prefix="passby-checks"), count


Composer = Callable[[View], list[Record] | Batch]
"""Given what is held, returns own records that follow the own head, judged already if as a batch;
may be called again."""
Noter = Callable[[Sequence[Record]], NoteChanges]
"""Given own records that are about to be written, returns what is noted with them."""
T = TypeVar("T")


class WriterTask(Generic[T]):
    """Anything the writer is asked for, and what came of it: `outcome` raises or returns."""

    def __init__(self) -> None:
        self.error: Exception | None = None
        self.on_finished: Callable[[], None] | None = None
        """Called in the writer's thread when there is an outcome."""
        self._values: list[T] = []
        """What `outcome` returns, if there is anything yet."""

    @property
    def weight(self) -> int:
        """About how many records these are, without decoding any."""
        return 0

    def settle(self, value: T) -> None:
        """Set what `outcome` returns unless there is an error."""
        self._values = [value]

    def forget(self) -> None:
        """Be as before it was served: it is served again."""
        self.error = None
        self._values = []

    def finish(self) -> None:
        """Call `on_finished`."""
        if self.on_finished is not None:
            self.on_finished()

    def outcome(self) -> T:
        """Return or raise what came of it, once finished."""
        if self.error is not None:
            raise self.error
        return self._values[0]


class Judged(WriterTask[T], ABC):
    """Records to store in a transaction that others may share."""

    own: bytes | None = None
    """The author, where these are entries of this device."""

    def __init__(self) -> None:
        super().__init__()
        self.appended: Sequence[Record] = ()
        """Records that are new, as they are stored; none if they came in bulk."""
        self.completed: Sequence[Record] = ()
        """Records that brought the payload of an entry that was held without."""
        self.proven: Sequence[tuple[bytes, int]] = ()
        """(author, seq) of each that was just proven false."""
        self.is_taken = False
        """Whether it is on its way to the disk: nothing can be added now."""

    @property
    def records(self) -> Sequence[Record]:
        """Those to judge, for reading ahead what they depend on."""
        return ()

    @property
    def weight(self) -> int:
        return len(self.records)

    @abstractmethod
    def judge(self, view: Overlay) -> Batch:
        """Return what to store; nothing in `view` changes."""

    def written(self, batch: Batch) -> None:
        """Note what of `judge` is stored now."""
        self.appended = [appended.record for appended in batch.appended]
        self.completed = batch.payloads


class Admission(Judged[Sequence[Outcome]]):
    """Records that a peer sent."""

    def __init__(self, records: Sequence[Record], check: SignatureCheck) -> None:
        super().__init__()
        self._records = records
        self._check = check

    @property
    def records(self) -> Sequence[Record]:
        return self._records

    def judge(self, view: Overlay) -> Batch:
        batch = admit(view, self._records, self._check, side_by_side)
        self.settle(batch.outcomes)
        self.proven = [
            (outcome.author, record.entry.seq)
            for record, outcome in zip(self._records, batch.outcomes, strict=True)
            if isinstance(outcome, Fork | Breach)
        ]
        return batch


class EvidenceTask(Judged[bool]):
    """What a verified proof is kept as; the outcome is whether it was needed."""

    def __init__(self, evidence: Evidence) -> None:
        super().__init__()
        self._evidence = evidence

    def judge(self, view: Overlay) -> Batch:
        batch = accuse(view, self._evidence)
        self.settle(bool(batch.evidence))
        return batch


@dataclass(slots=True)
class PeerFrames:
    """What one peer sends in one session: behind a frame that is refused nothing is read."""

    refused: bool = False


class Intake(Judged[Digest]):
    """Frames that a peer sent, not decoded before the writer's turn.

    Args:
        frames: as they came.
        line: of the session that they came in; None if they are all of it.
    """

    def __init__(self, frames: Sequence[bytes], line: PeerFrames | None = None) -> None:
        super().__init__()
        self.frames = list(frames)
        self.places: Places | None = None
        """Where the new records belong, instead of `appended`, if they came in bulk."""
        self._session = line or PeerFrames()
        self._was_refused = False
        """Whether a frame before these was refused when they were judged."""
        self._decoded_frames: Frames | None = None

    @property
    def size(self) -> int:
        """Bytes of the frames."""
        return sum(map(len, self.frames))

    @property
    def weight(self) -> int:
        return self.size // 256 + 1

    @property
    def records(self) -> Sequence[Record]:
        """What the frames hold, as far as they can be read."""
        return self._decoded().records

    def _decoded(self) -> Frames:
        if self._decoded_frames is None:
            self._decoded_frames = Frames(() if self.is_void else self.frames)
        return self._decoded_frames

    @property
    def is_void(self) -> bool:
        """Whether a frame before these was refused."""
        return self._session.refused

    def settle(self, value: Digest) -> None:
        self._was_refused = self._session.refused
        self._session.refused |= value.fault is not None
        self.proven = value.proven
        super().settle(value)

    def forget(self) -> None:
        """As `WriterTask.forget`: or what is refused in it would pass for what lies behind."""
        if self._values:
            self._session.refused = self._was_refused
        super().forget()

    def judge(self, view: Overlay) -> Batch:
        if self.is_void:
            self.settle(Digest())
            return Batch()
        batch, digest = self._decoded().judge(view, side_by_side)
        self.settle(digest)
        return batch

    def written(self, batch: Batch) -> None:
        if self.size < BULK_MIN:
            super().written(batch)
        else:
            self.places = places_in(batch)


class OwnAppend(Judged[list[Record]]):
    """Records that the node itself composes, all or none, and what is noted with them."""

    def __init__(self, author: bytes, make: Composer, notes: Sequence[Noter] = ()) -> None:
        super().__init__()
        self.own = author
        self._make = make
        self._notes = notes

    def judge(self, view: Overlay) -> Batch:
        made = self._make(view)
        batch = made if isinstance(made, Batch) else admit(view, made, SignatureCheck.OWN)
        records = [appended.record for appended in batch.appended]
        for outcome in batch.outcomes:
            assert isinstance(outcome, Append), f"an own entry that is not appended: {outcome}"
        assert batch.heads.keys() <= {self.own}, "an own append of another author's entry"
        batch.notes = [note(records) for note in self._notes]
        self.settle(records)
        return batch


class Call(WriterTask[T]):
    """Any work on the store that is a transaction of its own."""

    def __init__(self, work: Callable[[SqliteStore], T]) -> None:
        super().__init__()
        self.work = work


AnyWriterTask: TypeAlias = Judged[T] | Call[T]
"""What the writer serves."""

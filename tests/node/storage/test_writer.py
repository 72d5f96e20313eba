"""What the writer does when a transaction that several share fails: each is served again."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import pytest
from tests.ledger.authors import NOW_MS, Author, named

from passby.ledger.entry_drafts import Draft, compose
from passby.ledger.ingest import SignatureCheck
from passby.ledger.store_sqlite import MemoryStore
from passby.ledger.write_batch import Batch, View
from passby.node.storage.writer import NoAppendGuard, Writer
from passby.node.storage.writer_tasks import Admission, Intake, OwnAppend, PeerFrames
from passby.protocol.entry import Record, encode_record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import Code, DamagedError, LocalError, RefusedError
from passby.protocol.keys import SigningKey

KEY = SigningKey(named("own"))


class Failing(MemoryStore):
    """Has no room for more than one at a time, and cannot read what belongs to one author."""

    damaged: bytes | None = None

    def commit(self, batches: Sequence[Batch], *, durable: bool) -> None:
        if len(batches) > 1:
            raise LocalError("The disk is full.")
        super().commit(batches, durable=durable)

    def view(self, records: Iterable[Record]) -> View:
        if any(record.entry.author == self.damaged for record in records):
            raise DamagedError("The ledger is damaged.")
        return super().view(())


@pytest.fixture
def store() -> Failing:
    return Failing()


def author(name: str) -> Author:
    made = Author(name)
    made.genesis()
    return made


def frame(*records: Record) -> bytes:
    return b"".join(map(encode_record, records))


def test_what_was_refused_in_a_failed_transaction_is_refused_again_and_blamed(
    store: Failing,
) -> None:
    writer = Writer(store, NoAppendGuard(), KEY.public)
    good, other = author("good"), author("other")
    good.note()
    line = PeerFrames()
    bad = Intake([frame(good.records[0]), b"\xff", frame(good.records[1])], line)
    behind = Intake([frame(good.records[1])], line)
    beside = Intake([frame(*other.records)], PeerFrames())
    writer.serve([bad, behind, beside])
    fault = bad.outcome().fault
    assert fault is not None
    assert fault.code is not Code.GONE
    # What stood before it is kept, what lies behind it is not read.
    assert store.head(good.public) is not None
    assert (bad.outcome().appended, behind.outcome().appended) == (1, 0)
    assert store.head(other.public) is not None
    assert line.refused


def test_an_own_entry_that_is_kept_at_the_second_try_is_not_told_as_refused(
    store: Failing,
) -> None:
    writer = Writer(store, NoAppendGuard(), KEY.public)
    ada = author("ada")

    def alone(view: View) -> list[Record]:
        # Seen only in the transaction that is given up.
        if view.head(ada.public) is not None and store.head(ada.public) is None:
            raise RefusedError("Ada was first.")
        genesis = Draft(EntryType.GENESIS, facts=(named("certificate"),))
        return compose(KEY, view, [genesis], NOW_MS, lambda size: b"s" * size)

    own = OwnAppend(KEY.public, alone)
    brought = [Admission(author(name).records, SignatureCheck.RUNS) for name in ("ada", "bob")]
    writer.serve([*brought, own])
    assert [record.entry.seq for record in own.outcome()] == [1]
    assert store.head(KEY.public) is not None


def test_a_chain_that_is_damaged_here_stops_nobody_else_of_the_same_transaction(
    store: Failing,
) -> None:
    writer = Writer(store, NoAppendGuard(), KEY.public)
    broken, whole = author("broken"), author("whole")
    store.damaged = broken.public
    first = Intake([frame(*broken.records)], PeerFrames())
    second = Intake([frame(*whole.records)], PeerFrames())
    writer.serve([first, second])
    with pytest.raises(DamagedError):
        first.outcome()
    assert second.outcome().appended == 1
    assert store.head(whole.public) is not None

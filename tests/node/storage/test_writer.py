"""When a shared transaction fails, the writer retries each request separately.

A frame is a sync message that carries ledger entries from a peer.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import pytest
from tests.ledger.authors import NOW_MS, Author, hash_of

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

KEY = SigningKey(hash_of("own"))


class FailingStore(MemoryStore):
    """A store that fails on batches of several requests and on one author's chain."""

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
def store() -> FailingStore:
    return FailingStore()


def author(name: str) -> Author:
    made = Author(name)
    made.genesis()
    return made


def frame(*records: Record) -> bytes:
    return b"".join(map(encode_record, records))


def test_an_invalid_frame_keeps_its_original_error_when_a_failed_batch_is_retried(
    store: FailingStore,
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
    # Entries before the invalid one are stored, and later frames are skipped.
    assert store.head(good.public) is not None
    assert (bad.outcome().appended, behind.outcome().appended) == (1, 0)
    assert store.head(other.public) is not None
    assert line.refused


def test_an_own_entry_that_succeeds_on_retry_is_not_reported_as_refused(
    store: FailingStore,
) -> None:
    writer = Writer(store, NoAppendGuard(), KEY.public)
    ada = author("ada")

    def compose_unless_batched(view: View) -> list[Record]:
        # This state is visible only inside the transaction that is rolled back.
        if view.head(ada.public) is not None and store.head(ada.public) is None:
            raise RefusedError("Ada was first.")
        genesis = Draft(EntryType.GENESIS, facts=(hash_of("certificate"),))
        return compose(KEY, view, [genesis], NOW_MS, lambda size: b"s" * size)

    own = OwnAppend(KEY.public, compose_unless_batched)
    brought = [Admission(author(name).records, SignatureCheck.RUNS) for name in ("ada", "bob")]
    writer.serve([*brought, own])
    assert [record.entry.seq for record in own.outcome()] == [1]
    assert store.head(KEY.public) is not None


def test_a_damaged_chain_does_not_fail_other_requests_in_its_batch(
    store: FailingStore,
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

"""Bulk ingest in a helper process gives the same result, even if the process dies.

A frame is a sync message that carries ledger entries from a peer.
"""

from __future__ import annotations

import os
import signal
import time
from pathlib import Path

import pytest
import trio

from passby.ledger.frame_ingest import IngestSummary
from passby.ledger.ingest import SignatureCheck
from passby.ledger.store_sqlite import SqliteStore
from passby.node.home.rollback_guard import NAME as GUARD_NAME
from passby.node.home.rollback_guard import begin
from passby.node.lab.bench.ledger import workload
from passby.node.storage import bulk_ingest_process, writer
from passby.node.storage.bulk_ingest_process import BulkProcess
from passby.node.storage.limits import BULK_MIN
from passby.node.storage.writer import BulkWriterGoneError, NoAppendGuard, Writer
from passby.node.storage.writer_tasks import PeerFrames
from passby.node.storage.writer_thread import SqliteStorage, open_storage
from passby.protocol.entry import Record, encode_record
from passby.protocol.errors import Code, LocalError

OWN = b"o" * 32
ENTRIES = 2000


def frames_of(records: list[Record], run: int = 250) -> list[bytes]:
    parts = (records[at : at + run] for at in range(0, len(records), run))
    return [b"".join(map(encode_record, part)) for part in parts]


@pytest.fixture(scope="module")
def records() -> list[Record]:
    return workload(ENTRIES, run=250)


@pytest.fixture
def path(tmp_path: Path) -> Path:
    found = tmp_path / "ledger.db"
    SqliteStore(found).close()
    begin(tmp_path / GUARD_NAME)
    return found


def start_helper(path: Path) -> BulkProcess:
    """Return a started helper process."""
    helper = BulkProcess(path)
    until_ready(helper)
    return helper


def until_ready(helper: BulkProcess) -> None:
    until_s = time.monotonic() + 60
    while not helper.is_ready():
        assert time.monotonic() < until_s
        time.sleep(0.01)


@pytest.mark.slow
def test_the_helper_process_stores_the_same_data_as_an_in_process_writer(
    path: Path, tmp_path: Path, records: list[Record]
) -> None:
    frames = frames_of(records)
    helper = start_helper(path)
    theirs, places = helper.take(frames)
    helper.stop()
    here = SqliteStore(tmp_path / "here.db")
    intake = writer.Intake(frames)
    Writer(here, NoAppendGuard(), OWN).serve([intake])
    assert intake.outcome() == theirs
    assert intake.places == places
    assert theirs.appended == ENTRIES
    there = SqliteStore(path)
    assert dict(there.heads()) == dict(here.heads()) == theirs.heads
    assert there.counts().lots == here.counts().lots > 0
    for store in (here, there):
        store.close()


@pytest.mark.slow
def test_frames_before_an_invalid_one_are_stored_and_later_ones_are_not(
    path: Path, records: list[Record]
) -> None:
    frames = frames_of(records[:1000])
    bad = bytearray(frames[2])
    bad[-1] ^= 1
    helper = start_helper(path)
    digest, _ = helper.take([*frames[:2], bytes(bad), frames[3]])
    helper.stop()
    assert digest.fault is not None
    assert digest.fault.code is Code.BAD_PAYLOAD
    assert digest.appended == 500


@pytest.mark.slow
def test_a_killed_helper_is_detected_and_a_new_one_continues(
    path: Path, records: list[Record]
) -> None:
    frames = frames_of(records)
    helper = start_helper(path)
    helper.take(frames[:2])
    assert helper.pid is not None
    os.kill(helper.pid, signal.SIGKILL)
    with pytest.raises(BulkWriterGoneError):
        helper.take(frames[2:])
    assert not helper.is_running
    helper = start_helper(path)
    digest, _ = helper.take(frames[1:])
    helper.stop()
    assert (digest.repeated, digest.appended) == (250, ENTRIES - 500)


class DyingHelper(BulkProcess):
    """A helper that commits and is killed before it responds."""

    def take(self, frames):  # type: ignore[no-untyped-def]  # as BulkProcess.take
        super().take(frames)
        self.kill()
        raise BulkWriterGoneError("killed")


@pytest.mark.slow
def test_entries_committed_just_before_the_helper_dies_count_as_duplicates_on_retry(
    path: Path, records: list[Record]
) -> None:
    helper = DyingHelper(path)
    until_ready(helper)
    store = SqliteStore(path)
    intake = writer.Intake(frames_of(records))
    assert intake.size >= BULK_MIN
    Writer(store, NoAppendGuard(), OWN, helper).serve([intake])
    digest = intake.outcome()
    assert (digest.appended, digest.repeated) == (0, ENTRIES)
    # The heads are still reported, because nothing else would report them.
    assert digest.heads == dict(store.heads())
    store.close()


def test_frames_after_a_refused_one_in_the_same_sync_session_are_skipped(
    path: Path, records: list[Record]
) -> None:
    frames = frames_of(records[:500])
    store = SqliteStore(path)
    line = PeerFrames()
    bad, behind = writer.Intake([b"no record"], line), writer.Intake(frames, line)
    other = writer.Intake(frames)
    Writer(store, NoAppendGuard(), OWN).serve([bad, behind, other])
    assert bad.outcome().fault is not None
    assert behind.outcome() == IngestSummary()
    assert other.outcome().appended == 500
    store.close()


@pytest.mark.slow
def test_a_disk_error_in_the_helper_is_raised_in_the_node(
    path: Path, records: list[Record]
) -> None:
    helper = start_helper(path)
    path.write_bytes(b"no database" * 1000)
    with pytest.raises(LocalError):
        helper.take(frames_of(records))
    helper.stop()


async def ingest(storage: SqliteStorage, frames: list[bytes]) -> writer.Intake:
    intake = writer.Intake(frames)
    await storage.write([intake])
    return intake


async def bulk_until_helped(storage: SqliteStorage, frames: list[bytes]) -> int:
    """Send bulk frames until the helper has handled some. Return the number of rounds."""
    times = 0
    with trio.fail_after(60):
        while not storage._helper._is_up:
            intake = await ingest(storage, frames)
            assert intake.outcome().fault is None
            times += 1
            await trio.sleep(0.01)
    return times


@pytest.mark.slow
async def test_storage_starts_the_helper_for_bulk_ingest_and_stops_it_on_close(
    path: Path, records: list[Record]
) -> None:
    async with open_storage(path, OWN) as storage:
        small = await ingest(storage, frames_of(records[:2]))
        assert not storage._helper.is_running
        assert small.appended == records[:2]
        await bulk_until_helped(storage, frames_of(records))
        pid = storage._helper.pid
        assert pid is not None
        await storage.admit(records[:1], SignatureCheck.EACH)
        assert storage.reader.counts().entries == ENTRIES
    with pytest.raises(ProcessLookupError):
        os.kill(pid, 0)


@pytest.mark.slow
async def test_an_idle_helper_exits(
    path: Path, records: list[Record], monkeypatch: pytest.MonkeyPatch
) -> None:
    async with open_storage(path, OWN) as storage:
        await bulk_until_helped(storage, frames_of(records))
        # Patch only now. Otherwise a slow machine would stop the helper before it is up.
        monkeypatch.setattr("passby.node.storage.writer_thread.BULK_IDLE_S", 0.05)
        await ingest(storage, frames_of(records[:2]))
        with trio.fail_after(60):
            while storage._helper.is_running:  # noqa: ASYNC110  # no event to wait for
                await trio.sleep(0.01)
        assert (await ingest(storage, frames_of(records[:2]))).outcome().repeated == 2


@pytest.mark.slow
def test_an_unresponsive_helper_times_out(
    path: Path, records: list[Record], monkeypatch: pytest.MonkeyPatch
) -> None:
    helper = start_helper(path)
    monkeypatch.setattr(bulk_ingest_process, "BULK_ANSWER_S", 0.05)
    assert helper.pid is not None
    os.kill(helper.pid, signal.SIGSTOP)
    with pytest.raises(BulkWriterGoneError):
        helper.take(frames_of(records[:500]))
    assert not helper.is_running

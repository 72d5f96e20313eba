"""The storage thread persists before sending, and the rollback guard detects old copies.

The guard is a file beside the ledger that records the newest own entry. It stops a restored or
copied ledger from appending, which would fork the chain.
"""

from __future__ import annotations

import os
import shutil
import threading
import time
from collections.abc import Sequence
from contextlib import closing
from itertools import pairwise
from pathlib import Path

import pytest
import trio
import trio.testing
from tests.ledger.authors import CELL, NOW_MS, UNTIL_MS, Author, hash_of

from passby.ledger.entry_drafts import Draft, OpenStock, ReserveStock, compose
from passby.ledger.ingest import SignatureCheck
from passby.ledger.store_sqlite import MemoryStore, SqliteStore
from passby.ledger.validation_verdicts import Append, Duplicate, Head
from passby.ledger.write_batch import View
from passby.node.home.rollback_guard import RollbackGuard, begin, machine_id
from passby.node.storage.writer import AppendGuard, NoAppendGuard, Writer
from passby.node.storage.writer_tasks import Admission, OwnAppend
from passby.node.storage.writer_thread import (
    WRITES_WAITING_MAX,
    InlineStorage,
    SqliteStorage,
    open_storage,
)
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import DamagedError, LocalError, RefusedError, RemoteError
from passby.protocol.keys import SigningKey

KEY = SigningKey(hash_of("own"))
OWN = KEY.public
GENESIS = Draft(EntryType.GENESIS, facts=(hash_of("certificate"),))
WISH = Draft(EntryType.REQUEST, facts=(CELL, UNTIL_MS), payload=b"\x80")


async def append_drafts(storage: SqliteStorage | InlineStorage, *drafts: Draft) -> list[Record]:
    def make(view: View) -> list[Record]:
        return compose(KEY, view, drafts, NOW_MS, lambda size: b"s" * size)

    return await storage.append(OWN, make)


def compose_entries(view: View, count: int = 1, at_ms: int = NOW_MS) -> list[Record]:
    opening = [] if view.head(OWN) else [GENESIS]
    drafts = [*opening, *[WISH] * count]
    return compose(KEY, view, drafts, at_ms, lambda size: b"s" * size)


@pytest.fixture
def path(tmp_path: Path) -> Path:
    begin(tmp_path / "head.guard")
    return tmp_path / "ledger.db"


async def test_an_own_entry_is_on_disk_when_append_returns(path: Path) -> None:
    async with open_storage(path, OWN) as storage:
        records = await append_drafts(storage, GENESIS, WISH)
        beside = SqliteStore(path)
        assert beside.record(records[1].entry.id) == records[1]
        beside.close()
        assert storage.reader.head(OWN) == Head(2, records[1].entry.id, NOW_MS)
        guard = (path.parent / "head.guard").read_text()
        assert f" 2 {records[1].entry.id.hex()} " in guard


async def test_a_closed_ledger_is_a_single_file(path: Path) -> None:
    async with open_storage(path, OWN) as storage:
        await append_drafts(storage, GENESIS, WISH)
    assert [found.name for found in path.parent.glob("ledger.db*")] == ["ledger.db"]


async def test_concurrent_appends_form_one_chain(path: Path) -> None:
    async with open_storage(path, OWN) as storage:
        await append_drafts(storage, GENESIS)
        made: list[int] = []

        async def task() -> None:
            for _ in range(5):
                records = await append_drafts(storage, WISH)
                made.extend(record.entry.seq for record in records)

        async with trio.open_nursery() as nursery:
            for _ in range(20):
                nursery.start_soon(task)
        assert sorted(made) == list(range(2, 102))
        chain = storage.reader.log(OWN, None, 200)[::-1]
        for before, after in pairwise(chain):
            assert after.entry.body.prev == before.entry.id


@pytest.mark.slow
async def test_all_writes_complete_when_the_queue_overflows(path: Path) -> None:
    async with open_storage(path, OWN) as storage:
        outcomes: list[object] = []

        async def admit_author(number: int) -> None:
            author = Author(str(number))
            author.genesis()
            outcomes.extend(await storage.admit(author.records, SignatureCheck.RUNS))

        async with trio.open_nursery() as nursery:
            for number in range(3 * WRITES_WAITING_MAX):
                nursery.start_soon(admit_author, number)
        assert all(isinstance(outcome, Append) for outcome in outcomes)
        assert storage.reader.counts().authors == 3 * WRITES_WAITING_MAX


async def test_an_invalid_frame_fails_only_its_own_sender(path: Path) -> None:
    good, bad = Author("good"), Author("bad")
    for author in (good, bad):
        author.genesis()
    bad.append_entry(2, facts=(1,))
    results: list[object] = []
    async with open_storage(path, OWN) as storage:

        async def admit_author(records: Sequence[Record]) -> None:
            try:
                results.append(await storage.admit(records, SignatureCheck.RUNS))
            except RemoteError as error:
                results.append(error)

        async with trio.open_nursery() as nursery:
            for records in (good.records, bad.records, good.records):
                nursery.start_soon(admit_author, records)
        assert sum(isinstance(result, RemoteError) for result in results) == 1
        assert storage.reader.head(good.public) is not None
        assert storage.reader.head(bad.public) is None


async def test_reserving_more_than_the_stock_raises_in_the_caller_and_appends_nothing(
    path: Path,
) -> None:
    async with open_storage(path, OWN) as storage:
        await append_drafts(storage, GENESIS)
        lot = Draft(EntryType.OFFER, facts=(CELL, UNTIL_MS), payload=b"\x80", move=OpenStock(5))
        (offer,) = await append_drafts(storage, lot)
        reserve = Draft(
            EntryType.RESERVE,
            refs=(hash_of("propose"), offer.entry.id),
            facts=(UNTIL_MS, hash_of("secret")),
            move=ReserveStock(offer.entry.seq, 6),
        )
        with pytest.raises(RefusedError, match="Not enough left: 5 available"):
            await append_drafts(storage, reserve)
        assert storage.reader.counts().entries == 2


async def test_an_exception_in_a_submitted_function_does_not_stop_the_writer_thread(
    path: Path,
) -> None:
    async with open_storage(path, OWN) as storage:

        def broken(_: object) -> list[Record]:
            raise ZeroDivisionError

        with pytest.raises(ZeroDivisionError):
            await storage.append(OWN, broken)
        with pytest.raises(ZeroDivisionError):
            await storage.call(broken)
        await append_drafts(storage, GENESIS)


async def test_storage_call_runs_a_function_with_write_access_to_the_store(path: Path) -> None:
    async with open_storage(path, OWN) as storage:
        records = await append_drafts(storage, GENESIS, WISH)
        assert await storage.call(lambda store: store.erase_payload(records[1].entry.id))
        held = storage.reader.record(records[1].entry.id)
        assert held is not None
        assert held.payload is None


async def test_a_full_disk_fails_the_write_but_not_the_node(path: Path) -> None:
    async with open_storage(path, OWN) as storage:
        await append_drafts(storage, GENESIS)

        def limit(store: SqliteStore, pages: int) -> None:
            assert isinstance(store, SqliteStore)
            store._db.execute(f"PRAGMA max_page_count={pages}")

        await storage.call(lambda store: limit(store, 1))
        with pytest.raises(LocalError, match="No disk space is left"):
            await append_drafts(storage, *[WISH] * 300)
        await storage.call(lambda store: limit(store, 10**6))
        await append_drafts(storage, WISH)
        assert storage.reader.counts().entries == 2


def test_a_write_that_hits_a_full_disk_does_not_fail_the_rest_of_its_batch(path: Path) -> None:
    store = SqliteStore(path)
    writer = Writer(store, NoAppendGuard(), OWN)
    writer.serve([OwnAppend(OWN, compose_entries)])
    pages = store._db.execute("PRAGMA page_count").fetchone()[0]
    store._db.execute(f"PRAGMA max_page_count={pages + 1}")
    ada = Author("ada")
    ada.genesis()
    for _ in range(200):
        ada.note(b"\xc4\xc8" + b"x" * 200)
    large, small = Admission(ada.records, SignatureCheck.RUNS), OwnAppend(OWN, compose_entries)
    writer.serve([large, small])
    with pytest.raises(LocalError, match="No disk space"):
        large.outcome()
    assert len(small.outcome()) == 1
    writer.close()


def test_requests_in_one_transaction_see_each_others_writes() -> None:
    store = MemoryStore()
    writer = Writer(store, NoAppendGuard(), OWN)
    ada = Author("ada")
    ada.genesis()
    ada.note()
    requests = [
        Admission(ada.records[:1], SignatureCheck.EACH),
        OwnAppend(OWN, compose_entries),
        Admission(ada.records, SignatureCheck.EACH),
        OwnAppend(OWN, compose_entries),
    ]
    writer.serve(requests)
    assert [type(outcome) for outcome in requests[2].outcome()] == [Duplicate, Append]
    assert [record.entry.seq for record in requests[3].outcome()] == [3]


async def test_a_write_pending_at_shutdown_is_stored_and_acknowledged_despite_cancellation(
    path: Path,
) -> None:
    records: list[Record] = []
    busy, resume = threading.Event(), threading.Event()
    caller = trio.CancelScope()

    def occupy_writer(_store: SqliteStore) -> None:
        busy.set()
        resume.wait(60)

    async def append(storage: SqliteStorage) -> None:
        with caller:
            records.extend(await append_drafts(storage, GENESIS, WISH))

    async def resume_during_shutdown() -> None:
        await trio.testing.wait_all_tasks_blocked()
        resume.set()

    async with trio.open_nursery() as nursery, open_storage(path, OWN) as storage:
        nursery.start_soon(storage.call, occupy_writer)
        assert await trio.to_thread.run_sync(busy.wait, 60)
        nursery.start_soon(append, storage)
        await trio.testing.wait_all_tasks_blocked()
        assert storage.reader.head(OWN) is None
        caller.cancel()
        nursery.start_soon(resume_during_shutdown)
    assert len(records) == 2
    with closing(SqliteStore(path)) as again:
        assert [again.record(record.entry.id) for record in records] == records


@pytest.fixture
def garbage(path: Path) -> Path:
    path.write_bytes(b"x" * 5000)
    return path


async def test_opening_a_damaged_ledger_raises(garbage: Path) -> None:
    with pytest.raises(DamagedError):
        async with open_storage(garbage, OWN):
            pass


async def test_storage_without_a_writer_thread_stores_both_own_and_peers_entries() -> None:
    storage = InlineStorage(MemoryStore(), OWN)
    await append_drafts(storage, GENESIS, WISH)
    ada = Author("ada")
    ada.genesis()
    assert [type(o) for o in await storage.admit(ada.records, SignatureCheck.RUNS)] == [Append]
    assert storage.reader.counts().entries == 3


# --- the rollback guard ---------------------------------------------------------------------
async def append(
    path: Path, count: int = 1, machine: str = "m", system: str | None = None
) -> RefusedError | None:
    async with open_storage(path, OWN, machine=machine, system=system) as storage:
        if storage.refusal is None:
            await storage.append(OWN, lambda view: compose_entries(view, count))
        else:
            with pytest.raises(RefusedError):
                await storage.append(OWN, compose_entries)
        return storage.refusal


def backup(path: Path, to: str) -> None:
    shutil.copytree(path.parent, path.parent.parent / to, ignore=lambda *_: ["head.guard"])


def restore(path: Path, source: str) -> None:
    for file in (path.parent.parent / source).iterdir():
        shutil.copy(file, path.parent / file.name)


@pytest.fixture
def home(tmp_path: Path) -> Path:
    (tmp_path / "home").mkdir()
    begin(tmp_path / "home" / "head.guard", "m")
    return tmp_path / "home" / "ledger.db"


async def test_a_node_can_append_after_a_restart(home: Path) -> None:
    for _ in range(4):
        assert await append(home) is None


async def test_a_restored_backup_refuses_to_append(home: Path) -> None:
    await append(home)
    backup(home, "backup")
    await append(home, 3)
    restore(home, "backup")
    refusal = await append(home)
    assert refusal is not None
    assert "ends at entry 2, but 5 entries were written" in refusal.message
    assert "passby init" in refusal.hint


async def test_a_backup_restored_to_an_empty_directory_refuses_to_append(home: Path) -> None:
    await append(home)
    backup(home, "other")
    refusal = await append(home.parent.parent / "other" / "ledger.db")
    assert refusal is not None
    assert "is missing" in refusal.message


async def test_a_copied_data_directory_refuses_to_append(home: Path) -> None:
    await append(home)
    shutil.copytree(home.parent, home.parent.parent / "copy")
    refusal = await append(home.parent.parent / "copy" / "ledger.db")
    assert refusal is not None
    assert "is a copy" in refusal.message
    assert await append(home) is None


async def test_a_data_directory_on_another_machine_refuses_to_append(home: Path) -> None:
    await append(home)
    refusal = await append(home, machine="another", system="another run")
    assert refusal is not None
    assert "another machine" in refusal.message


async def test_a_recreated_container_can_append_despite_its_new_machine_id(home: Path) -> None:
    for name in ("first", "second", "third"):
        assert await append(home, machine=name) is None
    # A copy is still detected, regardless of the machine's name.
    shutil.copytree(home.parent, home.parent.parent / "copy")
    refusal = await append(home.parent.parent / "copy" / "ledger.db", machine="third")
    assert refusal is not None
    assert "is a copy" in refusal.message


async def test_a_cloned_disk_is_detected_once_entries_signed_by_the_clone_arrive(
    home: Path,
) -> None:
    """A cloned disk cannot be recognised from its files or its machine id."""
    await append(home)
    shutil.copytree(home.parent, home.parent.parent / "clone")
    clone = home.parent.parent / "clone" / "ledger.db"
    begin(clone.parent / "head.guard", "m")
    later_ms = time.time_ns() // 1_000_000 + 150_000
    async with open_storage(clone, OWN, machine="m") as storage:
        await storage.append(OWN, lambda view: compose_entries(view, 1, later_ms))
        chain = storage.reader.log(OWN, None, 9)[::-1]
    async with open_storage(home, OWN, machine="m") as storage:
        assert storage.refusal is None
        await storage.admit(chain, SignatureCheck.RUNS)
        with pytest.raises(RefusedError, match="A copy of this data directory is in use"):
            await storage.append(OWN, compose_entries)
    assert "is missing" in str(await append(home))


def test_correcting_the_clock_after_startup_is_not_mistaken_for_a_cloned_data_directory(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A machine without a clock battery starts with the time at which it was last on."""
    clock = "passby.node.home.rollback_guard._now_ms"
    monkeypatch.setattr(clock, lambda: NOW_MS - 3_600_000)
    guard = RollbackGuard(home.parent / "head.guard", "m")
    monkeypatch.setattr(clock, lambda: NOW_MS)
    guard.came(Head(5, hash_of("given back"), NOW_MS - 600_000))
    with pytest.raises(RefusedError, match="A copy of this data directory is in use"):
        guard.came(Head(6, hash_of("signed elsewhere"), NOW_MS + 600_000))


async def test_a_node_that_lost_both_its_ledger_and_its_rollback_guard_refuses_to_append(
    home: Path,
) -> None:
    (home.parent / "head.guard").unlink()
    for _ in range(2):
        refusal = await append(home)
        assert refusal is not None
        assert "is missing" in refusal.message


async def test_an_old_ledger_restored_under_a_newer_guard_can_append_after_catching_up(
    home: Path,
) -> None:
    await append(home)
    backup(home, "backup")
    await append(home, 3)
    async with open_storage(home, OWN, machine="m") as storage:
        chain = storage.reader.log(OWN, None, 9)[::-1]
    restore(home, "backup")
    async with open_storage(home, OWN, machine="m") as storage:
        await storage.admit(chain[2:4], SignatureCheck.RUNS)
        with pytest.raises(RefusedError, match="ends at entry 4, but 5"):
            await storage.append(OWN, compose_entries)
        await storage.admit(chain[4:], SignatureCheck.RUNS)
        assert storage.refusal is None
        (record,) = await storage.append(OWN, compose_entries)
        assert record.entry.seq == 6
    assert await append(home) is None


async def test_a_copied_directory_cannot_append_even_after_catching_up(
    home: Path,
) -> None:
    await append(home)
    shutil.copytree(home.parent, home.parent.parent / "copy")
    await append(home)
    async with open_storage(home, OWN, machine="m") as storage:
        chain = storage.reader.log(OWN, None, 9)[::-1]
    copy = home.parent.parent / "copy" / "ledger.db"
    async with open_storage(copy, OWN, machine="m") as storage:
        await storage.admit(chain, SignatureCheck.RUNS)
        assert storage.reader.head(OWN) == Head(3, chain[2].entry.id, NOW_MS)
        with pytest.raises(RefusedError, match="is a copy"):
            await storage.append(OWN, compose_entries)


async def test_a_node_that_cannot_append_still_stores_others_entries(home: Path) -> None:
    await append(home)
    (home.parent / "head.guard").unlink()
    ada = Author("ada")
    ada.genesis()
    async with open_storage(home, OWN) as storage:
        assert storage.refusal is not None
        assert [type(o) for o in await storage.admit(ada.records, SignatureCheck.EACH)] == [Append]


async def test_confirming_the_chain_head_allows_appends_again_after_the_guard_file_is_lost(
    home: Path,
) -> None:
    await append(home)
    (home.parent / "head.guard").unlink()
    async with open_storage(home, OWN, machine="m") as storage:
        head = storage.reader.head(OWN)
        assert head is not None
        with pytest.raises(RefusedError, match="should end at entry 7"):
            await storage.vouch(Head(7, hash_of("later"), NOW_MS))
        await storage.vouch(head)
        await storage.append(OWN, compose_entries)
    assert await append(home) is None


async def test_a_crash_between_the_commit_and_the_guard_write_is_tolerated(home: Path) -> None:
    await append(home)
    store = SqliteStore(home)
    Writer(store, NoAppendGuard(), OWN).serve(
        [OwnAppend(OWN, compose_entries), OwnAppend(OWN, compose_entries)]
    )
    store.close()
    assert await append(home) is None
    assert await append(home) is None


async def test_a_crash_before_the_first_entry_is_tolerated(home: Path) -> None:
    async with open_storage(home, OWN, machine="m"):
        pass
    assert await append(home) is None


@pytest.mark.parametrize("slot", [0, 1])
async def test_a_torn_guard_write_is_tolerated(home: Path, slot: int) -> None:
    """Only the slot being written can be torn, so the other one is a step behind at most."""
    await append(home, 4)
    guard = home.parent / "head.guard"
    raw = guard.read_bytes()
    newest = max((0, 1), key=lambda at: int(raw[at * 192 :].split()[2]))
    with guard.open("r+b") as file:
        file.seek(newest * 192 + 10 * slot)
        file.write(b"\x00" * 100)
    if slot == 0:
        assert await append(home) is None
    assert await append(home) is None


async def test_an_unreadable_guard_refuses_appends(home: Path) -> None:
    await append(home)
    with (home.parent / "head.guard").open("r+b") as file:
        file.write(os.urandom(384))
    refusal = await append(home)
    assert refusal is not None
    assert "not readable" in refusal.message


def test_the_rollback_guard_refuses_a_chain_whose_entry_differs_from_the_recorded_one(
    home: Path,
) -> None:
    path = home.parent / "head.guard"
    guard = RollbackGuard(path, "m")
    guard.write(Head(4, hash_of("written"), NOW_MS))
    guard.close()
    with pytest.raises(RefusedError, match="differs from the one that was written"):
        RollbackGuard(path, "m").check(Head(9, hash_of("head"), NOW_MS), lambda _: hash_of("found"))
    RollbackGuard(path, "m").check(Head(9, hash_of("head"), NOW_MS), lambda _: hash_of("written"))


def test_a_failed_guard_write_fails_the_append_but_not_other_requests(
    home: Path,
) -> None:
    class Failing(NoAppendGuard):
        def write(self, head: Head | None) -> None:
            if head is not None:
                raise LocalError("The head guard cannot be used.")

    guard: AppendGuard = Failing()
    store = SqliteStore(home)
    writer = Writer(store, guard, OWN)
    ada = Author("ada")
    ada.genesis()
    own, other = OwnAppend(OWN, compose_entries), Admission(ada.records, SignatureCheck.EACH)
    writer.serve([own, other])
    with pytest.raises(LocalError, match="head guard"):
        own.outcome()
    assert [type(outcome) for outcome in other.outcome()] == [Append]
    writer.close()


def test_the_machine_id_is_stable_and_does_not_reveal_the_systems_id() -> None:
    assert machine_id() == machine_id()
    assert len(machine_id()) == 16
    source = Path("/etc/machine-id")
    if source.exists():
        assert source.read_text().strip()[:16] != machine_id()


def test_unsynced_guard_writes_never_overwrite_the_slot_that_was_last_synced_to_disk(
    tmp_path: Path,
) -> None:
    path = tmp_path / "head.guard"
    begin(path, "m")
    guard = RollbackGuard(path, "m", syncs=False)
    for synced in (0, 3, 6):
        for seq in range(synced + 1, synced + 4):
            guard.write(Head(seq, hash_of("written"), NOW_MS))
            slots = {int(line.split()[2]) for line in path.read_text().splitlines()[:2]}
            assert (slots, guard.is_synced) == ({synced, seq}, False)
        guard.sync()
    guard.close()

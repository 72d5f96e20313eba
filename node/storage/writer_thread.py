"""Async access to the ledger, through a thread that owns the writing SQLite connection.

SQLite allows one writer, and a write blocks on the disk. Trio's thread therefore puts write tasks
into a queue, and the writer thread takes as many as fit into one transaction. Reads use other
connections: quick reads run in trio's thread, and slow reads in worker threads.
"""

from __future__ import annotations

import logging
import math
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, closing, suppress
from contextvars import copy_context
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import Any, Final, TypeVar

import trio

from passby.ledger.ingest import SignatureCheck
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.repair_sqlite import RepairableStore
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.validation_verdicts import Evidence, Head, Outcome
from passby.node.home.rollback_guard import NAME as GUARD_NAME
from passby.node.home.rollback_guard import RollbackGuard, machine_id
from passby.node.storage.bulk_ingest_process import BulkProcess
from passby.node.storage.limits import WRITE_GROUP_RECORDS_MAX
from passby.node.storage.tolerant_reader import TolerantReader
from passby.node.storage.writer import NoAppendGuard, Writer
from passby.node.storage.writer_tasks import (
    Admission,
    AnyWriterTask,
    Call,
    Composer,
    EvidenceTask,
    OwnAppend,
)
from passby.protocol.entry import Record
from passby.protocol.errors import LocalError, RefusedError

WRITES_WAITING_MAX: Final = 64
"""Maximum number of pending `write` calls.

Further callers block, and so stop reading from their peers.
"""
WRITE_GROUP_MAX: Final = 32
"""Maximum number of queued tasks that share one transaction."""
BULK_IDLE_S: Final = 20
"""Seconds of inactivity after which the bulk process is stopped to free its 80 MiB or so."""
_PAGE_CACHE_KIB: Final = 4096
"""Size of the writer's SQLite page cache, which holds a shared transaction.

The cache never shrinks, so only the short-lived bulk process has a large one.
"""
_COMPACT_BUFFERS: Final = (256, 1000)
"""KiB of page cache and pages of write-ahead log, for each of hundreds of nodes on a machine."""

GUARD_SYNC_EVERY_S: Final = 1.0
"""Minimum seconds between disk syncs of the rollback guard.

Within this limit, the guard is synced as soon as possible after each append.
"""

log = logging.getLogger(__name__)
T = TypeVar("T")
SWITCH_INTERVAL_S: Final = 1e-3
"""Python's thread switch interval, in seconds.

With the default of 5 ms and a busy main thread, the writer drops to hundreds of rows per second.
With a tenth of this value, the threads spend more time contending for the GIL than using it.
"""


class Storage(ABC):
    """The async interface to the ledger, backed by a writer thread or, in simulations, inline."""

    _writer: Writer | None = None

    @property
    @abstractmethod
    def reader(self) -> SqliteReader:
        """A reader for quick synchronous queries of committed data from trio's thread."""

    @abstractmethod
    async def write(self, requests: Sequence[AnyWriterTask[Any]]) -> None:
        """Execute the tasks in order. Adjacent tasks share a transaction where possible.

        On return, each task has its outcome. Errors, including disk errors, are raised by the
        task's `outcome` and not by this method.
        """

    @abstractmethod
    async def read(self, work: Callable[[SqliteReader], T]) -> T:
        """Run a possibly slow read-only `work` without blocking other tasks. Return its result."""

    async def _execute(self, request: AnyWriterTask[T]) -> T:
        await self.write([request])
        return request.outcome()

    @property
    def writer(self) -> Writer:
        """The `Writer`. Call its methods only in the thread that owns the connection."""
        assert self._writer is not None, "storage is not open"
        return self._writer

    @property
    def refusal(self) -> RefusedError | None:
        """The error that forbids appends to this device's chain, or None if they are allowed."""
        return self.writer.refusal

    async def vouch(self, head: Head | None) -> None:
        """Allow appends again. The caller is certain that `head` is this device's newest entry.

        Raises:
            RefusedError: this device's stored chain does not end at `head`.
        """
        await self.call(lambda _: self.writer.vouch(head))

    async def quarantine(self, author: bytes) -> Head | None:
        """Set aside the damaged part of the author's chain, and return the remaining head."""
        return await self.call(lambda _: self.writer.quarantine(author))

    async def repair(self, work: Callable[[RepairableStore], T]) -> T:
        """Run a repair in the writer thread, and then check our chain against the rollback guard.

        Only a ledger file can be repaired.
        """

        def run(store: SqliteStore) -> T:
            assert isinstance(store, RepairableStore), "this storage cannot be repaired"
            result = work(store)
            self.writer.repaired()
            return result

        return await self.call(run)

    async def admit(self, records: Sequence[Record], check: SignatureCheck) -> Sequence[Outcome]:
        """Validate and store records from a peer. Return one outcome per record, in order.

        Raises:
            RemoteError: `check` is RUNS and a record is one that no honest peer sends. Nothing is
                stored.
        """
        return await self._execute(Admission(records, check))

    async def accuse(self, evidence: Evidence) -> bool:
        """Store a verified misbehaviour proof and freeze the accused author's chain.

        Returns whether the evidence was stored. It is skipped if the author's chain is not stored
        or is already frozen from the same or an earlier seq, or if it shows only a resolved fork.
        """
        return await self._execute(EvidenceTask(evidence))

    async def append(self, author: bytes, make: Composer) -> list[Record]:
        """Append records to this device's chain and return them. They are durable on return.

        Args:
            author: this device's public key.
            make: builds the records from a view of the ledger. It runs in the writer thread, and is
                called again if a shared transaction fails.

        Raises:
            RefusedError: the rollback guard forbids appends, for example after a restore.
                Exceptions from `make` are propagated too.
        """
        return await self._execute(OwnAppend(author, make))

    async def call(self, work: Callable[[SqliteStore], T]) -> T:
        """Run `work` with exclusive access to the store, and return its result.

        Used for maintenance such as erasing payloads or rebuilding tables.
        """
        return await self._execute(Call(work))


class SqliteStorage(Storage):
    """A ledger file with its writer thread. Create one with `open_storage`."""

    def __init__(
        self,
        path: Path,
        own: bytes,
        guard_path: Path,
        machine: str,
        system: str | None = None,
        *,
        _is_compact: bool = False,
    ) -> None:
        self._path = path
        self._is_compact = _is_compact
        self._own = own
        self._guard = RollbackGuard(guard_path, machine, system, syncs=False)
        self._guard_due_s = -math.inf
        self._token = trio.lowlevel.current_trio_token()
        self._write_slots = trio.Semaphore(WRITES_WAITING_MAX)
        self._queue: SimpleQueue[AnyWriterTask[Any] | None] = SimpleQueue()
        self._thread = threading.Thread(
            target=copy_context().run, args=(self._run,), name="passby-storage", daemon=True
        )
        self._opened = trio.Event()
        self._failure: Exception | None = None
        self._stopping = False
        self._helper = BulkProcess(path)
        self._reader: TolerantReader | None = None

    @property
    def reader(self) -> SqliteReader:
        assert self._reader is not None, "storage is not open"
        return self._reader

    async def repair(self, work: Callable[[RepairableStore], T]) -> T:
        def run(store: RepairableStore) -> T:
            # The bulk process caches author numbers too.
            self._helper.stop()
            return work(store)

        result = await super().repair(run)
        if self._reader is not None:
            self._reader.forget_numbers()
        return result

    async def read(self, work: Callable[[SqliteReader], T]) -> T:
        def run_query() -> T:
            with closing(SqliteReader.open(self._path)) as reader:
                return work(reader)

        # The work is read-only, so abandoning it on cancellation leaves nothing half done.
        return await trio.to_thread.run_sync(run_query, abandon_on_cancel=True)

    async def write(self, requests: Sequence[AnyWriterTask[Any]]) -> None:
        if not requests:
            return
        try:
            self._write_slots.acquire_nowait()
        except trio.WouldBlock:
            await self._write_slots.acquire()
        try:
            assert not self._stopping, "storage was closed while still in use"
            done = trio.Event()
            # Tasks finish in order, so it is enough to wait for the last one.
            requests[-1].on_finished = lambda: self._token.run_sync_soon(done.set)
            for request in requests:
                self._queue.put(request)
            # Cancellation could not undo the write, and a commit takes only milliseconds.
            with trio.CancelScope(shield=True):
                await done.wait()
        finally:
            self._write_slots.release()

    # --- opening and closing -----------------------------------------------------------
    async def start(self) -> None:
        """Start the writer thread and open the ledger. Prefer `open_storage`."""
        self._thread.start()
        with trio.CancelScope(shield=True):
            await self._opened.wait()
        if self._failure is not None:
            raise self._failure
        self._reader = TolerantReader.open(self._path)
        if self._is_compact:
            self._reader._limit_buffers(*_COMPACT_BUFFERS)  # noqa: SLF001 - not a public name

    async def stop(self) -> None:
        """Finish the queued writes, stop the writer thread and close the ledger."""
        self._stopping = True
        if self._reader is not None:
            # Close the reader first. The last connection to close checkpoints SQLite's write-ahead
            # log, and that must be the writer's.
            self._reader.close()
        with trio.CancelScope(shield=True):
            self._queue.put(None)
            await trio.to_thread.run_sync(self._thread.join)

    # --- the writer thread -------------------------------------------------------------
    def _run(self) -> None:
        try:
            store = RepairableStore(self._path)
        except Exception as error:  # noqa: BLE001 - re-raised by `start`
            self._open_failed(error)
            return
        guard = self._guard
        try:
            store.repair_heads()
            limits = _COMPACT_BUFFERS if self._is_compact else (_PAGE_CACHE_KIB, None)
            store._limit_buffers(*limits)  # noqa: SLF001 - not a public name
            helper = None if self._is_compact else self._helper
            self._writer = Writer(store, guard, self._own, helper)
        except Exception as error:  # noqa: BLE001 - re-raised by `start`
            self._open_failed(error)
        else:
            self._token.run_sync_soon(self._opened.set)
            for group in self._task_groups():
                self._writer.serve(group)
        finally:
            # Stop the bulk process first: it must not outlive the lock on the data directory.
            self._helper.stop()
            guard.close()
            store.close()

    def _open_failed(self, error: Exception) -> None:
        self._failure = error
        self._token.run_sync_soon(self._opened.set)

    def _next_task(self) -> AnyWriterTask[Any] | None:
        """Block until the next task is queued and return it, or None to stop.

        While waiting, sync the rollback guard if that is due, and stop the bulk process after
        `BULK_IDLE_S`.
        """
        if not self._guard.is_synced:
            if (wait_s := self._guard_due_s - time.monotonic()) > 0:
                with suppress(Empty):
                    return self._queue.get(timeout=wait_s)
            self._guard_due_s = time.monotonic() + GUARD_SYNC_EVERY_S
            try:
                self._guard.sync()
            except LocalError as error:
                log.warning("%s", error)
        if self._helper.is_running:
            try:
                return self._queue.get(timeout=BULK_IDLE_S)
            except Empty:
                self._helper.stop()
        return self._queue.get()

    def _task_groups(self) -> Iterator[list[AnyWriterTask[Any]]]:
        """Yield the queued tasks in groups that fit one transaction, until `stop` is called."""
        while (request := self._next_task()) is not None:
            group = [request]
            size = request.weight
            with suppress(Empty):
                while len(group) < WRITE_GROUP_MAX and size < WRITE_GROUP_RECORDS_MAX:
                    next_request = self._queue.get_nowait()
                    if next_request is None:
                        yield group
                        return
                    group.append(next_request)
                    size += next_request.weight
            yield group


class InlineStorage(Storage):
    """A `Storage` that works in the caller's thread, with no rollback guard. For simulations."""

    def __init__(self, store: SqliteStore, own: bytes) -> None:
        self._store = store
        self._writer = Writer(store, NoAppendGuard(), own)

    @property
    def reader(self) -> SqliteReader:
        return self._store

    async def write(self, requests: Sequence[AnyWriterTask[Any]]) -> None:
        await trio.lowlevel.checkpoint()
        self.writer.serve(requests)

    async def read(self, work: Callable[[SqliteReader], T]) -> T:
        await trio.lowlevel.checkpoint()
        return work(self._store)


@asynccontextmanager
async def open_storage(
    path: Path,
    own: bytes,
    *,
    guard_path: Path | None = None,
    machine: str | None = None,
    system: str | None = None,
    _is_compact: bool = False,
) -> AsyncIterator[SqliteStorage]:
    """Open the ledger at `path` and run its writer thread. Queued writes finish on exit.

    Args:
        path: the database file. It is created if it does not exist.
        own: this device's public key.
        guard_path: the rollback guard's file, by default next to the database. It must be left out
            of backups.
        machine: an id of this machine. Detected by default; tests pass their own.
        system: an id of the machine's current boot. Detected by default; tests pass their own.
        _is_compact: use small buffers and no bulk process, for one of many nodes on a machine.
    """
    storage = SqliteStorage(
        path,
        own,
        guard_path if guard_path is not None else path.parent / GUARD_NAME,
        machine if machine is not None else machine_id(),
        system,
        _is_compact=_is_compact,
    )
    try:
        await storage.start()
        yield storage
    finally:
        await storage.stop()

"""Storage for the node's tasks: a thread that owns the writing connection.

SQLite has one writer, and waits for the disk. So trio's thread puts what is to be written into a
queue, and the writer thread takes out all that has gathered, as far as one transaction goes. Other
connections read: for quick looks in trio's own thread, for long ones in threads of their own.
"""

from __future__ import annotations

import logging
import math
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, closing, suppress
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import Any, Final, TypeVar

import trio

from passby.ledger.ingest import SignatureCheck
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.verdicts import Evidence, Head, Outcome
from passby.node.home.rollback_guard import NAME as GUARD_NAME
from passby.node.home.rollback_guard import RollbackGuard, machine_id
from passby.node.storage.bulk_ingest_process import BulkProcess
from passby.node.storage.limits import WRITE_GROUP_RECORDS_MAX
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
"""Tasks before the writer thread; whoever brings the next waits, and so stops reading."""
WRITE_GROUP_MAX: Final = 32
"""Tasks that share a transaction: what has gathered while the last one was on its way."""
BULK_IDLE_S: Final = 20
"""The bulk process holds some 80 MiB; when nothing has come for so long it ends."""

GUARD_SYNC_EVERY_S: Final = 1.0
"""The head guard is synced as soon as an own entry is out, but of many only so often."""

log = logging.getLogger(__name__)
T = TypeVar("T")
SWITCH_INTERVAL_S: Final = 1e-3
"""How often Python lets another thread run. Beside a busy main thread a writer with Python's own
5 ms falls to hundreds of rows a second; with a tenth of this, threads take the interpreter from
each other more than they use it."""


class Storage(ABC):
    """Whoever owns the writing connection: a thread, or in a simulation nobody."""

    _writer: Writer | None = None

    @property
    @abstractmethod
    def reader(self) -> SqliteReader:
        """Reads for trio's thread: what is committed, at once."""

    @abstractmethod
    async def write(self, requests: Sequence[AnyWriterTask[Any]]) -> None:
        """Serve requests; those next to each other that can share a transaction do.

        Each has its outcome when this returns; it may be an error of the disk.
        """

    @abstractmethod
    async def read(self, work: Callable[[SqliteReader], T]) -> T:
        """Return what `work` makes of what is held, beside everything else."""

    async def _do(self, request: AnyWriterTask[T]) -> T:
        await self.write([request])
        return request.outcome()

    @property
    def writer(self) -> Writer:
        """Writes, in the thread that owns the connection."""
        assert self._writer is not None, "storage is not open"
        return self._writer

    @property
    def refusal(self) -> RefusedError | None:
        """Why nothing may be appended to the own chain, if so."""
        return self.writer.refusal

    async def vouch(self, head: Head | None) -> None:
        """Lift the refusal to append: `head` is certain to be the newest own entry there is.

        Raises:
            RefusedError: the ledger's own head is another.
        """
        await self.call(lambda _: self.writer.vouch(head))

    async def quarantine(self, author: bytes) -> Head | None:
        """Set aside what of the author's chain is damaged; return the head that is left."""
        return await self.call(lambda _: self.writer.quarantine(author))

    async def admit(self, records: Sequence[Record], check: SignatureCheck) -> Sequence[Outcome]:
        """Judge and store what a peer sent; the outcomes are in the records' order.

        Raises:
            RemoteError: under RUNS, for a record that no honest peer sends; nothing is stored.
        """
        return await self._do(Admission(records, check))

    async def accuse(self, evidence: Evidence) -> bool:
        """Keep what a verified proof shows, and freeze its author; False if there is no need."""
        return await self._do(EvidenceTask(evidence))

    async def append(self, author: bytes, make: Composer) -> list[Record]:
        """Store what `make` composes on the author's own chain; on disk when this returns.

        Args:
            author: this device's key.
            make: called by the writer with what is held; again if the transaction fails.

        Raises:
            RefusedError: this ledger came from a backup, or what `make` raises.
        """
        return await self._do(OwnAppend(author, make))

    async def call(self, work: Callable[[SqliteStore], T]) -> T:
        """Return what `work` makes of the store, alone with it: payloads, rebuilding."""
        return await self._do(Call(work))


class SqliteStorage(Storage):
    """A ledger file and its writer thread; make one with `open_storage`."""

    def __init__(
        self, path: Path, own: bytes, guard_path: Path, machine: str, system: str | None
    ) -> None:
        self._path = path
        self._own = own
        self._guard = RollbackGuard(guard_path, machine, system, syncs=False)
        self._guard_due_s = -math.inf
        self._token = trio.lowlevel.current_trio_token()
        self._places = trio.Semaphore(WRITES_WAITING_MAX)
        self._queue: SimpleQueue[AnyWriterTask[Any] | None] = SimpleQueue()
        self._thread = threading.Thread(target=self._run, name="passby-storage", daemon=True)
        self._opened = trio.Event()
        self._failure: Exception | None = None
        self._stopping = False
        self._helper = BulkProcess(path)
        self._reader: SqliteReader | None = None

    @property
    def reader(self) -> SqliteReader:
        assert self._reader is not None, "storage is not open"
        return self._reader

    async def read(self, work: Callable[[SqliteReader], T]) -> T:
        def look() -> T:
            with closing(SqliteReader.open(self._path)) as reader:
                return work(reader)

        # It only reads: whoever stops waiting leaves nothing half done.
        return await trio.to_thread.run_sync(look, abandon_on_cancel=True)

    async def write(self, requests: Sequence[AnyWriterTask[Any]]) -> None:
        if not requests:
            return
        try:
            self._places.acquire_nowait()
        except trio.WouldBlock:
            await self._places.acquire()
        try:
            assert not self._stopping, "storage is closed before those who use it"
            done = trio.Event()
            # They are served in order.
            requests[-1].on_finished = lambda: self._token.run_sync_soon(done.set)
            for request in requests:
                self._queue.put(request)
            # Cancelling cannot call a write back, and a commit takes milliseconds.
            with trio.CancelScope(shield=True):
                await done.wait()
        finally:
            self._places.release()

    # --- opening and closing -----------------------------------------------------------
    async def start(self) -> None:
        """Open the ledger; see `open_storage`."""
        self._thread.start()
        with trio.CancelScope(shield=True):
            await self._opened.wait()
        if self._failure is not None:
            raise self._failure
        self._reader = SqliteReader.open(self._path)

    async def stop(self) -> None:
        """Write what is waiting, and close the ledger."""
        self._stopping = True
        if self._reader is not None:
            # First: the last connection to close writes SQLite's log into the file, and that must
            # be the writer's.
            self._reader.close()
        with trio.CancelScope(shield=True):
            self._queue.put(None)
            await trio.to_thread.run_sync(self._thread.join)

    # --- the thread --------------------------------------------------------------------
    def _run(self) -> None:
        try:
            store = SqliteStore(self._path)
        except Exception as error:  # noqa: BLE001  # raised again by `start`
            self._open_failed(error)
            return
        guard = self._guard
        try:
            self._writer = Writer(store, guard, self._own, self._helper)
        except Exception as error:  # noqa: BLE001  # raised again by `start`
            self._open_failed(error)
        else:
            self._token.run_sync_soon(self._opened.set)
            for group in self._groups():
                self._writer.serve(group)
        finally:
            # First: it must not outlive the lock on the home.
            self._helper.stop()
            guard.close()
            store.close()

    def _open_failed(self, error: Exception) -> None:
        self._failure = error
        self._token.run_sync_soon(self._opened.set)

    def _next(self) -> AnyWriterTask[Any] | None:
        """Return the next request; end the bulk process if none comes for BULK_IDLE_S."""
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

    def _groups(self) -> Iterator[list[AnyWriterTask[Any]]]:
        """Yield what is waiting, as far as one transaction goes, until told to stop."""
        while (request := self._next()) is not None:
            group = [request]
            size = request.weight
            with suppress(Empty):
                while len(group) < WRITE_GROUP_MAX and size < WRITE_GROUP_RECORDS_MAX:
                    another = self._queue.get_nowait()
                    if another is None:
                        yield group
                        return
                    group.append(another)
                    size += another.weight
            yield group


class InlineStorage(Storage):
    """The same promises over any store, in the caller's own thread: for simulations."""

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
) -> AsyncIterator[SqliteStorage]:
    """Open the ledger at `path` with its writer thread; all that waits is written at the end.

    Args:
        path: the database file, made if it is not there.
        own: this device's key.
        guard_path: the head guard, by default beside the database. Leave it out of backups.
        machine: an id of this machine; tests give their own.
        system: an id of its present run, likewise.
    """
    storage = SqliteStorage(
        path,
        own,
        guard_path if guard_path is not None else path.parent / GUARD_NAME,
        machine if machine is not None else machine_id(),
        system,
    )
    try:
        await storage.start()
        yield storage
    finally:
        await storage.stop()

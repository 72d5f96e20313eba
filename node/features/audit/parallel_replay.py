"""Replays chains in worker processes to speed up the audit of a large ledger.

Each worker has its own database connection, and all must read the same snapshot while a running
node keeps writing. They therefore all open a read transaction, and retry if a write happened in
between. If a worker cannot replay a chain, the main audit replays it and reports the error.
"""

from __future__ import annotations

import multiprocessing
import signal
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from multiprocessing.connection import Connection, wait
from pathlib import Path
from typing import Any, Final, TypeAlias

from passby.ledger.audit import Replayed
from passby.ledger.audit_chain import ChainAudit, Report
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.verdicts import Head
from passby.protocol.errors import DamagedError, LocalError

AUDIT_HOLDS_MAX: Final = 100
"""Maximum number of attempts to get all audit workers onto the same database snapshot.

Each attempt takes about a millisecond.
"""

_End: TypeAlias = "Connection[Any, Any]"
_Chains = list[tuple[bytes, Head]]


class AuditProcesses:
    """A pool of worker processes that replay a ledger's chains. Create it with `audit_processes`."""

    def __init__(self, path: Path, ends: Sequence[_End]) -> None:
        self._path = path
        self._ends = ends

    def replay(self, reader: SqliteReader, *, signatures: bool) -> Replayed:
        """Pin `reader` and the workers to one snapshot, and start replaying all chains.

        Returns a function that gives an author's replayed chain once, or None if the caller must
        replay that chain itself. Call it for the authors in sorted order.
        """
        if not self._hold_still(reader):
            return lambda _: None
        try:
            heads = sorted(reader.heads())
        except DamagedError:
            # The main audit will hit the same error and report it.
            return lambda _: None
        shares: list[_Chains] = [[] for _ in self._ends]
        loads = [0] * len(shares)
        owners: dict[bytes, _End] = {}
        for author, head in heads:
            least = loads.index(min(loads))
            shares[least].append((author, head))
            loads[least] += head.seq
            owners[author] = self._ends[least]
        for end, share in zip(self._ends, shares, strict=True):
            with suppress(OSError):
                end.send((share, signatures))
        return _Arrivals(owners).take

    def _hold_still(self, reader: SqliteReader) -> bool:
        with closing(SqliteReader.open(self._path)) as watch:
            for _ in range(AUDIT_HOLDS_MAX):
                before = watch.version()
                reader.hold_still()
                try:
                    for end in self._ends:
                        end.send(None)
                    for end in self._ends:
                        end.recv()
                except (OSError, EOFError):
                    return False
                if watch.version() == before:
                    return True
                reader.let_go()
        reader.hold_still()
        return False


class _Arrivals:
    """Buffers the workers' replayed chains until the audit requests them."""

    def __init__(self, owners: dict[bytes, _End]) -> None:
        self._owners = owners
        self._open = set(owners.values())
        self._here: dict[bytes, ChainAudit | None] = {}

    def take(self, author: bytes) -> ChainAudit | None:
        owner = self._owners.get(author)
        while author not in self._here and owner in self._open:
            for end in wait(list(self._open)):
                assert isinstance(end, Connection)
                try:
                    found, chain = end.recv()
                except (OSError, EOFError):
                    self._open.discard(end)
                else:
                    self._here[found] = chain
        return self._here.pop(author, None)


@contextmanager
def audit_processes(path: Path, count: int) -> Iterator[AuditProcesses]:
    """Run `count` audit workers on the ledger at `path` for the duration of the block."""
    context = multiprocessing.get_context("spawn")
    pipes = [context.Pipe() for _ in range(count)]
    workers = [context.Process(target=_work, args=(far, path), daemon=True) for _, far in pipes]
    try:
        for worker, (_, far) in zip(workers, pipes, strict=True):
            worker.start()
            # Close our copy of the worker's end, or we would not see EOF when the worker exits.
            far.close()
        yield AuditProcesses(path, [near for near, _ in pipes])
    finally:
        for worker, (near, _) in zip(workers, pipes, strict=True):
            near.close()
            if worker.pid is not None:
                worker.terminate()
                worker.join()


def _work(end: _End, path: Path) -> None:
    """Serve requests in a worker process until the pipe closes.

    A request of None pins a new snapshot. Any other request is (chains to replay, whether to verify
    every signature).
    """
    # The parent process handles Ctrl-C and terminates this worker.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    with suppress(OSError, EOFError), closing(SqliteReader.open(path)) as reader:
        is_still = False
        while True:
            asked = end.recv()
            if asked is None:
                if is_still:
                    reader.let_go()
                reader.hold_still()
                is_still = True
                end.send(None)
                continue
            chains, signatures = asked
            for author, head in chains:
                end.send((author, _replay(reader, author, head, signatures=signatures)))


def _replay(
    reader: SqliteReader, author: bytes, head: Head, *, signatures: bool
) -> ChainAudit | None:
    chain = ChainAudit(author, Report(), each=signatures)
    try:
        chain.run(reader, head, lambda _: None)
    except LocalError:
        # The main audit will hit the same error and report it.
        return None
    chain.close()
    return chain

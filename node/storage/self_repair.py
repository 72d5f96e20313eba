"""Finds and repairs damage to the ledger while the node runs.

The ledger is scanned after each start and then daily, and a chain is scanned at once when a read
finds damage in it. Scans run in a worker thread and repairs in the writer thread. What cannot be
recomputed is left to `GapFiller` and sync, which fetch it from peers.

This device appends nothing while its own chain is unchecked, damaged or has a gap. An entry based
on a wrong head would fork the chain, and one based on wrong stock would prove misbehaviour.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from typing import Final

import trio

from passby.ledger.damage_scan import (
    SLICE_ENTRIES,
    LedgerState,
    Problem,
    ScanSlice,
    database_bytes,
    scan_chain,
    scan_file,
    scan_slice,
    scan_tables,
    state_of,
)
from passby.ledger.repair_sqlite import ChainRepair
from passby.ledger.schema import LedgerDamagedError
from passby.node.home.rollback_guard import RestoredError
from passby.node.storage.callbacks import call_all
from passby.node.storage.chains import Chains
from passby.protocol.errors import DamagedError, LocalError
from passby.protocol.i18n import gettext as _

SCAN_EVERY_S: Final = 24 * 3600
"""Seconds between full scans of the ledger."""
LARGE_LEDGER_BYTES: Final = 8 * 1024 * 1024
"""Size of a database, about 20,000 entries, above which a scan takes more than a second or two."""
SCAN_DELAY_S: Final = 30
"""Seconds after start-up until a large ledger is scanned, so that the order books load first."""
SCAN_CPU_SHARE: Final = 0.2
"""Fraction of one core that the scheduled scan of a large ledger may use."""
RESCAN_PAUSE_S: Final = 0.25
"""Minimum seconds between rounds of repairs, so that failing reads cannot occupy the node."""
_RETRY_S: Final = 60
"""Seconds until a repair is retried after an error such as a full disk."""
_TASK_RESTART_MAX_S: Final = 60
_UNEXPLAINED_FAILURES_MAX: Final = 3
"""Number of times that a task may hit damage that no scan finds, before the file is rebuilt."""
_PROBLEMS_PER_CHAIN_MAX: Final = 8
"""Maximum number of remaining problems remembered for one chain."""

log = logging.getLogger(__name__)


class _RebuildNeededError(LedgerDamagedError):
    """Ends the node's run, after which the daemon salvages the ledger and starts the node again."""


class SelfRepair:
    """Scans the ledger for damage, repairs it, and reports what is left.

    It does nothing if the storage is not a file, as in simulations.
    """

    def __init__(self, chains: Chains) -> None:
        self._chains = chains
        self.started_ms = chains.now_ms()
        self.postponed_s = 0.0
        """Delay of the first scheduled scan. Damage that a read finds still starts one at once."""
        self.repairs = 0
        """Number of repairs since the node started."""
        self.scanned_ms: int | None = None
        """When the last full scan ended, in Unix milliseconds."""
        self._problems: dict[bytes | None, list[Problem]] = {}
        """The remaining problems by author. None is the key for those outside the chains."""
        self._reported: Problem | None = None
        """The finding of a check outside the node, until a scan that started later has ended."""
        self._suspects: dict[bytes, None] = {}
        self._is_own_checked = False
        self._is_scan_due = chains.is_repairable
        self._is_scanning = False
        self._is_urgent = False
        self._rebuild_reason = ""
        self._lock = trio.Lock()
        self._wakeup = trio.Event()
        self._suspect_added = trio.Event()
        self._progressed = trio.Event()
        if chains.is_repairable:
            chains.before_appending(self._check_own_chain)
            chains.on_damage(self._on_damage)
            chains.on_heads(self._recheck_damaged)
            chains.on_repaired(self._recheck_restored)
            chains.on_forgotten(lambda gone: self._recheck_damaged(gone.authors))

    @property
    def problems(self) -> list[Problem]:
        """The known damage that has not been repaired yet."""
        found = [problem for problems in self._problems.values() for problem in problems]
        return found if self._reported is None else [*found, self._reported]

    @property
    def state(self) -> LedgerState:
        return state_of(self.problems)

    @property
    def is_scanning(self) -> bool:
        """Whether a full scan or a rebuild is running or due."""
        return self._is_scanning or self._is_scan_due or bool(self._rebuild_reason)

    @property
    def own_refusal(self) -> RestoredError | None:
        """The error that forbids appends because this device's chain is damaged, or None."""
        problems = self._problems.get(self._chains.author, [])
        # A signature that is being fetched again has no influence on new entries.
        if state_of(problems) is not LedgerState.DAMAGED and (
            self._chains.author not in self._chains.gaps
        ):
            return None
        return RestoredError(
            _("Some of this device's own entries are damaged, so nothing can be published."),
            _("Connect to a neighbour. Your node will then fetch the lost entries and resume."),
        )

    def scan_now(self) -> None:
        """Start a full scan at full speed, with repairs. `is_scanning` is true until it ends."""
        self._is_scan_due = self._is_urgent = self._chains.is_repairable
        self._wakeup.set()

    def report(self, state: LedgerState) -> None:
        """Adopt the state that a check outside the node has found, until a new scan has ended."""
        if state is not LedgerState.OK and self._chains.is_repairable:
            self._reported = Problem(state, _("a check found a problem, which is being repaired"))
        self.scan_now()

    def rebuild(self, reason: str) -> None:
        """Have the daemon salvage the ledger into a new file, which briefly stops the node."""
        self._rebuild_reason = reason
        self._suspect_added.set()

    async def run(self) -> None:
        """Scan and repair until cancelled.

        Raises:
            LedgerDamagedError: the database file has to be rebuilt.
        """
        if not self._chains.is_repairable:
            return
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._retrying, self._scan_regularly)
            nursery.start_soon(self._retrying, self._scan_suspects)

    async def supervise(self, task: Callable[[], Awaitable[None]]) -> None:
        """Run one of the node's tasks, and restart it after a repair if it hits ledger damage."""
        unexplained, pause_s = 0, RESCAN_PAUSE_S
        while True:
            repairs = self.repairs
            try:
                return await task()
            except Exception as error:
                if not self._chains.is_repairable or not self._is_ledger_damage(error):
                    raise
                log.warning("a task is waiting for the ledger repair: %r", error)
                self.scan_now()
                while self.is_scanning and self.repairs == repairs:
                    await self._progressed.wait()
                unexplained += self.repairs == repairs and not self._problems
                if unexplained >= _UNEXPLAINED_FAILURES_MAX:
                    raise
            await trio.sleep(pause_s)
            pause_s = min(2 * pause_s, _TASK_RESTART_MAX_S)

    def _is_ledger_damage(self, error: BaseException) -> bool:
        if isinstance(error, BaseExceptionGroup):
            return all(map(self._is_ledger_damage, error.exceptions))
        if isinstance(error, LedgerDamagedError):
            is_ledger = error.path == self._chains.reader.path
            return is_ledger and not isinstance(error, _RebuildNeededError)
        return isinstance(error, DamagedError)

    # --- triggers ----------------------------------------------------------------------

    def _on_damage(self, author: bytes | None) -> None:
        if author is None:
            self.scan_now()
        else:
            self._suspects[author] = None
            self._suspect_added.set()

    def _recheck_damaged(self, authors: Iterable[bytes]) -> None:
        if self._problems:
            for author in authors:
                if author in self._problems:
                    self._on_damage(author)

    def _recheck_restored(self, repair: ChainRepair) -> None:
        if repair.restored:
            self._on_damage(repair.author)

    async def _check_own_chain(self) -> None:
        author = self._chains.author
        if not self._is_own_checked or author in self._suspects:
            await self._check_chain(author)
        if (refusal := self.own_refusal) is not None:
            raise refusal

    # --- scanning ----------------------------------------------------------------------

    async def _retrying(self, loop: Callable[[], Awaitable[None]]) -> None:
        while True:
            try:
                await loop()
            except DamagedError as error:
                raise _RebuildNeededError(
                    error.message, error.hint, path=self._chains.reader.path
                ) from error
            except LocalError as error:
                log.warning("the ledger cannot be checked or repaired now: %s", error)
                await trio.sleep(_RETRY_S)

    async def _scan_suspects(self) -> None:
        while True:
            if self._rebuild_reason:
                # Let the API send its response first.
                await trio.sleep(RESCAN_PAUSE_S)
                raise DamagedError(self._rebuild_reason)
            started_s = trio.current_time()
            for author in list(self._suspects):
                await self._check_chain(author)
            worked_s = trio.current_time() - started_s
            await trio.sleep(RESCAN_PAUSE_S + worked_s * (1 / SCAN_CPU_SHARE - 1))
            if not self._suspects and not self._rebuild_reason:
                self._suspect_added = trio.Event()
                await self._suspect_added.wait()

    async def _scan_regularly(self) -> None:
        if self.postponed_s and not self._is_urgent:
            self._is_scan_due = False
            with trio.move_on_after(self.postponed_s):
                await self._wakeup.wait()
        self.postponed_s = 0
        is_large = await self._chains.read(database_bytes) > LARGE_LEDGER_BYTES
        if is_large:
            with trio.move_on_after(SCAN_DELAY_S):
                await self._wakeup.wait()
        # Signatures take most of the time, so the first scan of a large ledger skips most of them.
        passes = (False, True) if is_large else (True,)
        while True:
            self._wakeup = trio.Event()
            self._is_scan_due, self._is_scanning = False, True
            try:
                for signatures in passes:
                    await self._scan_all(signatures=signatures)
                self.scanned_ms = self._chains.now_ms()
                if not self._is_scan_due:
                    self._reported = None
            finally:
                self._is_scanning, self._is_urgent = False, self._is_scan_due
                self._notify_progress()
            passes = (True,)
            with trio.move_on_after(SCAN_EVERY_S):
                await self._wakeup.wait()

    async def _scan_all(self, *, signatures: bool) -> None:
        chains = self._chains
        if problems := await chains.read(scan_file):
            self._problems[None] = problems[:_PROBLEMS_PER_CHAIN_MAX]
            raise DamagedError(problems[0].text, _("Repair it with `passby doctor --repair`."))
        if problems := await chains.read(scan_tables):
            await chains.repair_tables()
            self._count_repair(problems[0])
            problems = await chains.read(scan_tables)
        self._remember(None, problems)
        after, pacer = 0, _Pacer(lambda: self._is_urgent)
        while part := await chains.read(
            partial(scan_slice, after=after, signatures=signatures, progress=pacer.pause)
        ):
            after = part.last_number
            suspects: dict[bytes, set[int]] = {
                author: set() for author in part.gaps.keys() & self._problems.keys()
            }
            for problem in part.problems:
                if problem.author is not None:
                    suspects.setdefault(problem.author, set()).update(problem.seqs)
            for author, seqs in suspects.items():
                # The chain may have changed since the snapshot, so it is scanned again.
                await self._check_chain(author, signatures=signatures and bool(seqs))
        await self._repair_truncated_chains()
        # A payload that has vanished is no finding, but `GapFiller` should request it.
        call_all(chains.on_heads, [])

    async def _repair_truncated_chains(self) -> None:
        """Find the chains that became shorter on disk, which a scan alone cannot notice."""
        known = dict(self._chains.heads)
        stored = await self._chains.read(lambda reader: dict(reader.heads()))
        for author, head in known.items():
            is_shorter = author not in stored or stored[author].seq < head.seq
            if is_shorter and self._chains.heads.get(author) == head:
                await self._chains.repair(author)
                text = _("the chain ends before its stored head")
                self._count_repair(Problem(LedgerState.DAMAGED, text, author))

    async def _check_chain(self, author: bytes, *, signatures: bool = False) -> None:
        """Scan one chain, repair it if it is damaged, and remember the remaining problems."""
        async with self._lock:
            self._suspects.pop(author, None)
            known = self._problems.get(author, [])
            # Only a check of all signatures can show that an invalid one has been replaced.
            signatures |= bool(known) and author not in self._chains.gaps
            scan = partial(scan_chain, author=author, signatures=signatures)
            part: ScanSlice = await self._chains.read(scan)
            is_new_gap = part.gaps[author] != self._chains.gaps.get(author, [])
            is_damaged = state_of(part.problems) is LedgerState.DAMAGED
            if is_new_gap or (is_damaged and part.problems[:_PROBLEMS_PER_CHAIN_MAX] != known):
                # Remember the damage first, so that it blocks appends to our own chain.
                self._remember(author, part.problems)
                seqs = {seq for problem in part.problems for seq in problem.seqs}
                try:
                    await self._chains.repair(author, seqs)
                except LocalError:
                    # Differs from the scan's result, so that the next check tries again.
                    text = _("the repair could not be saved")
                    self._remember(author, [Problem(LedgerState.DAMAGED, text, author)])
                    raise
                if part.problems:
                    self._count_repair(part.problems[0])
                part = await self._chains.read(scan)
                if part.gaps[author] != self._chains.gaps.get(author, []):
                    # Sync has filled a gap meanwhile, and may end before it reports that.
                    await self._chains.repair(author)
            self._remember(author, part.problems)
            self._is_own_checked |= author == self._chains.author

    def _remember(self, author: bytes | None, problems: list[Problem]) -> None:
        if problems:
            self._problems[author] = problems[:_PROBLEMS_PER_CHAIN_MAX]
        elif self._problems.pop(author, None) is not None and author is not None:
            log.info("chain %s is intact again", author.hex()[:12])

    def _count_repair(self, problem: Problem) -> None:
        where = f"chain {problem.author.hex()[:12]}" if problem.author else "the ledger"
        log.warning("repairing %s: %s", where, problem.text)
        self.repairs += 1
        self._notify_progress()

    def _notify_progress(self) -> None:
        self._progressed.set()
        self._progressed = trio.Event()


class _Pacer:
    """Limits a scan to `SCAN_CPU_SHARE` of a core, once it has read `SLICE_ENTRIES` entries."""

    def __init__(self, is_urgent: Callable[[], bool]) -> None:
        self._is_urgent = is_urgent
        self._entries = 0
        self._resumed_s = time.monotonic()

    def pause(self, entries: int) -> None:
        """Sleep in proportion to the time worked. Called in the scan's thread."""
        # Ends an abandoned scan, so that it does not keep the database open after a shutdown.
        trio.from_thread.check_cancelled()
        self._entries += entries
        if self._entries > SLICE_ENTRIES and not self._is_urgent():
            worked_s = time.monotonic() - self._resumed_s
            time.sleep(min(worked_s * (1 / SCAN_CPU_SHARE - 1), 1))
        self._resumed_s = time.monotonic()

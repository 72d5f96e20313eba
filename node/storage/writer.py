"""The ledger writer: executes write tasks in order. Synchronous, with no threading of its own.

How a task is executed depends on its type:

    Call                               runs alone, in its own transaction
    Intake that is a bulk transfer     goes to the bulk process, while all other writes wait
    any other (`ValidatedTask`)               shares a transaction with the adjacent tasks

If a shared transaction fails, each of its tasks is retried alone, so that one bad task does not
fail the others. This device's own entries are appended in these steps, and a crash at any point is
safe:

    1. compose on the current head
    2. commit and sync to disk         crash before this: the entry never existed
    3. update the rollback guard,      crash before this: the guard is one step behind, which
       which is synced soon after      `RollbackGuard.check` allows. No peer has seen the entry,
                                       and sync announces it after the restart
    4. return, so it gets published    crash before this: sync announces it after the restart
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from passby.ledger.corruption_recovery import sound_to
from passby.ledger.frame_ingest import AffectedRecords, IngestSummary
from passby.ledger.row_audit import entry_or_none, stored_id
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.validation_verdicts import Head
from passby.ledger.write_batch import Batch, Overlay
from passby.node.home.rollback_guard import RestoredError
from passby.node.storage.writer_tasks import AnyWriterTask, Call, Intake, ValidatedTask
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import gettext as _

# Deciding whether this device may append to its own chain, using the rollback guard.
#
# A second entry with a seq that was already used is a fork, which gets this device frozen. The
# guard is a small file, excluded from backups, that records this device's newest entry. It is
# checked:
#
#     when the ledger is opened             the ledger may have been restored from a backup
#     when our chain ends below an entry    a fork resolution may have chosen the other branch,
#       that was written earlier              or damaged entries may have been set aside
#     when peers send us our own entries    the missing entries may be back, so appends can resume
#
# The guard records each new entry before the entry is published.


class AppendGuard(Protocol):
    """The interface of a guard against forking our own chain. See `RollbackGuard`."""

    def check(self, head: Head | None, id_at: Callable[[int], bytes | None]) -> None:
        """Raise `RefusedError` if appending after `head` could fork this device's chain."""

    def came(self, head: Head) -> None:
        """Check a newest entry of this device's own chain that was received from a peer.

        Raises:
            RefusedError: only a copy of this device can have signed that entry.
        """

    def write(self, head: Head | None) -> None:
        """Record `head` as this device's newest entry."""

    def renew(self, head: Head | None) -> None:
        """Reset the guard, with `head` as this device's newest entry."""

    def close(self) -> None:
        """Close the guard's file."""


class NoAppendGuard:
    """A guard that allows everything, for stores that cannot be restored from a backup."""

    def close(self, *_args: object, **_named: object) -> None:
        """Do nothing."""

    check = came = write = renew = close


class OwnAppends:
    """Tracks whether this device may append to its chain. If not, `refusal` has the reason."""

    def __init__(self, store: SqliteStore, guard: AppendGuard, own: bytes) -> None:
        self._store = store
        self._guard = guard
        self._own_author = own
        self.refusal: RefusedError | None = None
        self._intact_head: Head | None = None
        """The last head of our chain that was found to match its stored entry."""
        head = store.head(own)
        try:
            guard.check(head, self._own_id)
            self._check_head()
            # A crash may have left the guard one step behind. That last entry is about to be
            # published, so the guard must know of it in case the ledger loses it.
            guard.write(head)
        except RefusedError as error:
            self.refusal = error
        self._highest_used_seq = _seq(head) if self._own_id(_seq(head)) else 0
        """Highest seq that we are known to have used. A fork resolution may cut below it."""

    def _own_id(self, seq: int) -> bytes | None:
        return stored_id(self._store, self._own_author, seq)

    def _check_head(self) -> None:
        """Raise `RefusedError` if our stored head is not that of a stored entry.

        An entry that followed such a head would not link to the chain that peers have.
        """
        head = self._store.head(self._own_author)
        if head is None or head == self._intact_head:
            return
        rows = self._store.stored(self._own_author, head.seq, 1)
        entry = entry_or_none(rows[0][1]) if rows else None
        if entry is None or head != Head(entry.seq, entry.id, entry.at_ms):
            raise RestoredError(
                _("Some of this device's own entries are damaged, so nothing can be published."),
                _("Repair it with `passby doctor --repair`."),
            )
        self._intact_head = head

    def came(self, head: Head) -> None:
        """Handle a head of this device's own chain that arrived from a peer.

        If the peer returned entries that were missing here, appends may be allowed again. If the
        entry was signed by a copy of this data directory, appends are refused from now on.
        """
        try:
            if head.seq > self._highest_used_seq:  # peers routinely echo entries that we wrote
                self._guard.came(head)
        except RefusedError as error:
            self.refusal = error
        else:
            if self.refusal is not None:
                self.recheck_rollback_guard()

    def recheck_rollback_guard(self) -> None:
        """Allow appends again if our chain has caught up with the head in the rollback guard.

        The guard is a file that records this device's newest entry. One that is missing, copied or
        from another machine cannot confirm that entry, so appends stay refused.
        """
        try:
            self._guard.check(self._store.head(self._own_author), self._own_id)
            self._check_head()
        except RefusedError as error:
            self.refusal = error
        else:
            self.refusal = None

    def refusal_at(self, head: Head | None) -> RefusedError | None:
        """Return the error that forbids appending after our `head`, or None if it is allowed."""
        if self.refusal is None and _seq(head) < self._highest_used_seq:
            self.recheck_rollback_guard()
        if self.refusal is None:
            try:
                self._check_head()
            except RefusedError as error:
                self.refusal = error
        return self.refusal

    def wrote(self, head: Head | None) -> None:
        """Record a newly committed head of this device's chain in the rollback guard."""
        self._highest_used_seq, self._intact_head = _seq(head), head
        self._guard.write(head)

    def vouch(self, head: Head | None) -> None:
        """Reset the guard and allow appends. The caller is certain that `head` is our newest entry.

        Raises:
            RefusedError: the stored chain does not end at `head`.
        """
        stored_head = self._store.head(self._own_author)
        if stored_head != head:
            raise RefusedError(
                _(
                    "The local copy of your chain ends at entry {held}, but should end at"
                    " entry {head}.",
                    held=_seq(stored_head),
                    head=_seq(head),
                ),
                "Wait until your node has fetched the missing entries from its neighbours.",
            )
        self._guard.renew(stored_head)
        self.refusal = None

    # Deprecated alias.
    check_again = recheck_rollback_guard


def _seq(head: Head | None) -> int:
    return head.seq if head is not None else 0


log = logging.getLogger(__name__)


class BulkWriterGoneError(Exception):
    """The bulk ingest process crashed or stopped responding."""


class BulkWriter(Protocol):
    """A second writer for large transfers into the same ledger. See `bulk_ingest_process`."""

    def is_ready(self) -> bool:
        """Return whether the bulk writer can be used now. The first call may start it."""

    def take(self, frames: Sequence[bytes]) -> tuple[IngestSummary, AffectedRecords]:
        """Validate and commit sync frames. The caller must not write to the ledger meanwhile.

        Raises:
            BulkWriterGoneError: the writer failed, and the frames may or may not be stored.
        """


class Writer:
    """Executes write tasks on a ledger store. All calls must come from the same thread.

    Args:
        store: the store, to which nothing else may write.
        guard: the rollback guard for this device's chain.
        own: this device's public key.
        helper: stores large transfers while this writer waits. If None, they are stored here.
    """

    def __init__(
        self, store: SqliteStore, guard: AppendGuard, own: bytes, helper: BulkWriter | None = None
    ) -> None:
        self._store = store
        self._guard = guard
        self._own_author = own
        self._helper = helper
        self._own_appends = OwnAppends(store, guard, own)

    @property
    def refusal(self) -> RefusedError | None:
        """The error that forbids appends to this device's chain, or None if they are allowed.

        The node replicates and serves other chains either way.
        """
        return self._own_appends.refusal

    def vouch(self, head: Head | None) -> None:
        """Allow appends again. The caller is certain that `head` is this device's newest entry."""
        self._own_appends.vouch(head)

    def quarantine(self, author: bytes) -> Head | None:
        """Set aside a chain from its first damaged entry onwards, and return the remaining head.

        Sync fetches the removed entries again. If this device's own chain is damaged, appends are
        refused until peers have returned the entry recorded in the rollback guard.
        """
        head = self._store.head(author)
        last_intact_seq = sound_to(self._store, author)
        if head is None or last_intact_seq < head.seq:
            self._store.cut(author, last_intact_seq, "not what was written")
        if author == self._own_author:
            self._own_appends.recheck_rollback_guard()
        return self._store.head(author)

    def repaired(self) -> None:
        """Decide again whether appends are allowed, because a repair may have changed our chain."""
        self._own_appends.recheck_rollback_guard()

    def serve(self, requests: Sequence[AnyWriterTask[Any]]) -> None:
        """Execute and finish all tasks in order, sharing transactions where possible."""
        shared: list[ValidatedTask[Any]] = []
        for task in requests:
            if isinstance(task, Call):
                self._store_all(shared)
                shared = []
                self._call(task)
            elif isinstance(task, Intake) and self._is_for_helper(task):
                self._store_all(shared)
                shared = []
                self._delegate_to_helper(task)
            else:
                shared.append(task)
        self._store_all(shared)

    def close(self) -> None:
        """Close the store and the guard."""
        self._guard.close()
        self._store.close()

    # --- tasks that run alone ----------------------------------------------------------

    def _call(self, task: Call[Any]) -> None:
        try:
            task.settle(task.work(self._store))
        except Exception as error:  # noqa: BLE001 - re-raised in the task that awaits it
            task.error = error
        task.finish()

    def _is_for_helper(self, task: Intake) -> bool:
        return self._helper is not None and task.is_bulk and self._helper.is_ready()

    def _delegate_to_helper(self, task: Intake) -> None:
        """Delegate a task to the bulk process, which has sole use of the store until it replies."""
        assert self._helper is not None
        if task.is_void:
            task.settle(IngestSummary())
            task.finish()
            return
        try:
            digest, task.places = self._helper.take(task.frames)
        except BulkWriterGoneError as error:
            # A crash of the helper is safe. Whatever it committed is recognised as already stored,
            # and the rest is stored here.
            log.warning("%s", error)
            self._store_all([task])
            return
        except LocalError as error:
            task.error = error
        else:
            task.settle(digest)
            if self._own_author in digest.heads:
                self._own_appends.came(digest.heads[self._own_author])
        task.finish()

    # --- tasks that share a transaction ------------------------------------------------

    def _store_all(self, tasks: Sequence[ValidatedTask[Any]]) -> None:
        """Store the tasks in one transaction, or each in its own if that fails."""
        if not tasks:
            return
        try:
            is_done = self._store_together(tasks)
        except Exception as error:  # noqa: BLE001 - re-raised in the task that awaits it
            for task in tasks:
                task.error = task.error or error
            is_done = True
        if not is_done:
            # A task that does not fit on the disk must not fail the tasks that do.
            for task in reversed(tasks):
                task.forget()
            for task in tasks:
                self._store_all([task])
            return
        for task in tasks:
            task.finish()

    def _store_together(self, tasks: Sequence[ValidatedTask[Any]]) -> bool:
        """Store `tasks` in one transaction. Return False if they must be retried one by one."""
        try:
            view = Overlay(self._store.view(record for task in tasks for record in task.records))
        except LocalError:
            if len(tasks) > 1:
                return False
            raise
        validated = self._validate(tasks, view)
        has_own = any(task.own is not None for task, _ in validated)
        try:
            if validated:
                self._store.commit([batch for _, batch in validated], durable=has_own)
        except LocalError:
            if len(tasks) > 1:
                return False
            raise
        for task, batch in validated:
            task.written(batch)
        if has_own:
            self._update_guard(view.head(self._own_author), tasks)
        elif any(self._own_author in batch.heads for _, batch in validated) and (
            head := view.head(self._own_author)
        ):
            self._own_appends.came(head)
        return True

    def _validate(
        self, tasks: Sequence[ValidatedTask[Any]], view: Overlay
    ) -> list[tuple[ValidatedTask[Any], Batch]]:
        """Validate the tasks in order, and return a batch for each task that is not refused.

        Each task sees the changes of the tasks before it.
        """
        validated: list[tuple[ValidatedTask[Any], Batch]] = []
        for task in tasks:
            if task.own is not None:
                refusal = self._own_appends.refusal_at(view.head(self._own_author))
                if refusal is not None:
                    task.error = refusal
                    continue
            try:
                batch = task.judge(view)
            except Exception as error:  # noqa: BLE001 - re-raised in the task that awaits it
                task.error = error
                continue
            view.absorb(batch)
            validated.append((task, batch))
        return validated

    def _update_guard(self, head: Head | None, tasks: Sequence[ValidatedTask[Any]]) -> None:
        """Record this device's newest committed entry in the rollback guard.

        If that fails, the tasks that appended entries fail too.
        """
        try:
            self._own_appends.wrote(head)
        except LocalError as error:
            for task in tasks:
                if task.own is not None:
                    task.error = task.error or error

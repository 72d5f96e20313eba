"""The writer: stores what it is asked to; plain, without threads.

It is given tasks in their order, and does with each:

    Call                               its work, alone: that is a transaction of its own
    Intake of BULK_MIN bytes or more   the bulk process stores it, and nobody else writes meanwhile
    any other (`Judged`)               all that come together share a transaction

Where a shared transaction fails, each of its tasks is tried alone, so that one fails for all no
more. An own entry is appended in this order, and a crash at each point is safe:

    1. compose on the head that the transaction will follow
    2. commit, synced to disk           a crash before: the entry never was
    3. head guard, synced soon after    a crash before: the guard is a step behind, which
                                        `RollbackGuard.check` allows; nobody was told of the entry,
                                        and after the restart sync tells of it
    4. return, so that it is published  a crash before: as after 3
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from passby.ledger.corruption_recovery import sound_to
from passby.ledger.frame_ingest import Digest, Places
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.verdicts import Head
from passby.ledger.write_batch import Batch, Overlay
from passby.node.storage.limits import BULK_MIN
from passby.node.storage.writer_tasks import AnyWriterTask, Call, Intake, Judged
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import gettext as _

# Whether this device may append to its own chain: the head guard asked at the right moments.
#
# A second entry with a seq that was used before is a fork, and freezes this device for good. The
# guard, a small file that backups leave out, remembers the newest own entry; it is asked
#
#     when the ledger is opened               it may have come from a backup
#     when the own chain ends below an        a heal may have kept the other branch, or damage may
#       entry that was written before           have been set aside
#     when own entries come from neighbours   the missing ones may be back: then appends go on
#
# and notes each own entry before anybody else hears of it.


class AppendGuard(Protocol):
    """What guards the own head; see `head_guard`."""

    def check(self, head: Head | None, id_at: Callable[[int], bytes | None]) -> None:
        """Raise RefusedError where the own chain must not go on from `head`."""

    def came(self, head: Head) -> None:
        """Raise RefusedError where neighbours bring a head that only a copy can have signed."""

    def write(self, head: Head | None) -> None:
        """Note the new head."""

    def renew(self, head: Head | None) -> None:
        """Begin anew at `head`."""

    def close(self) -> None:
        """Close the file."""


class NoAppendGuard:
    """Guards nothing: for stores that no backup can bring back."""

    def close(self, *_args: object, **_named: object) -> None:
        """Do nothing."""

    check = came = write = renew = close


class OwnAppends:
    """Why nothing may be appended to the own chain, if so."""

    def __init__(self, store: SqliteStore, guard: AppendGuard, own: bytes) -> None:
        self._store = store
        self._guard = guard
        self._own = own
        self.refusal: RefusedError | None = None
        head = store.head(own)
        try:
            guard.check(head, self._own_id)
            # A crash may have left the guard a step behind. What is appended from here on tells
            # of the last step: should it be lost, the guard must know that it was there.
            guard.write(head)
        except RefusedError as error:
            self.refusal = error
        self._written = _seq(head)
        """The last own seq known to be used: after a heal the chain here may end below it."""

    def _own_id(self, seq: int) -> bytes | None:
        record = self._store.record_at(self._own, seq)
        return record.entry.id if record is not None else None

    def came(self, head: Head) -> None:
        """Hear of an own head that neighbours have given back, or that a copy of this home signed.

        The first may end the refusal to append; the second begins one.
        """
        try:
            if head.seq > self._written:  # what was written here comes back from everywhere
                self._guard.came(head)
        except RefusedError as error:
            self.refusal = error
        else:
            if self.refusal is not None:
                self.check_again()

    def check_again(self) -> None:
        """Lift the refusal once neighbours have given back what the guard says was written.

        A guard that is gone, copied or another machine's says nothing about the newest entry,
        and goes on refusing.
        """
        try:
            self._guard.check(self._store.head(self._own), self._own_id)
        except RefusedError as error:
            self.refusal = error
        else:
            self.refusal = None

    def refusal_at(self, head: Head | None) -> RefusedError | None:
        """Return why nothing may follow `head`, the own one; None if something may."""
        if self.refusal is None and _seq(head) < self._written:
            self.check_again()
        return self.refusal

    def wrote(self, head: Head | None) -> None:
        """Tell the guard of an own head that is on disk."""
        self._written = _seq(head)
        self._guard.write(head)

    def vouch(self, head: Head | None) -> None:
        """Lift the refusal: `head` is certain to be the newest own entry there is."""
        held = self._store.head(self._own)
        if held != head:
            raise RefusedError(
                _(
                    "Your own chain ends at entry {held} here, not {head}.",
                    held=_seq(held),
                    head=_seq(head),
                ),
                "Let the node fetch the missing entries from its neighbours first.",
            )
        self._guard.renew(held)
        self.refusal = None


def _seq(head: Head | None) -> int:
    return head.seq if head is not None else 0


log = logging.getLogger(__name__)


class BulkWriterGoneError(Exception):
    """The bulk process crashed, or does not answer."""


class BulkWriter(Protocol):
    """Stores frames in the same ledger from elsewhere; see `bulk_process`."""

    def is_ready(self) -> bool:
        """Tell whether it can be used now; the first call may start it."""

    def take(self, frames: Sequence[bytes]) -> tuple[Digest, Places]:
        """Judge and commit; nobody else writes meanwhile.

        Raises:
            BulkWriterGoneError: what became of the frames is not known.
        """


class Writer:
    """Owns a store; whoever calls it must always be the same thread.

    Args:
        store: nobody else writes it.
        guard: guards the head of `own`.
        own: this device's key.
        helper: stores bulk while this one waits, if there is one.
    """

    def __init__(
        self, store: SqliteStore, guard: AppendGuard, own: bytes, helper: BulkWriter | None = None
    ) -> None:
        self._store = store
        self._guard = guard
        self._own = own
        self._helper = helper
        self._own_appends = OwnAppends(store, guard, own)

    @property
    def refusal(self) -> RefusedError | None:
        """Why nothing may be appended; the node still follows and serves others' chains."""
        return self._own_appends.refusal

    def vouch(self, head: Head | None) -> None:
        """Lift the refusal: `head` is certain to be the newest own entry there is."""
        self._own_appends.vouch(head)

    def quarantine(self, author: bytes) -> Head | None:
        """Set aside what of the author's chain is damaged, and all behind it; return its head.

        Sync fetches it again. Damage to the own chain refuses every append until neighbours
        have given back the entry that the guard names.
        """
        head = self._store.head(author)
        sound = sound_to(self._store, author)
        if head is None or sound < head.seq:
            self._store.cut(author, sound, "not what was written")
        if author == self._own:
            self._own_appends.check_again()
        return self._store.head(author)

    def serve(self, requests: Sequence[AnyWriterTask[Any]]) -> None:
        """Serve all, and finish each; what can share a transaction does."""
        shared: list[Judged[Any]] = []
        for task in requests:
            if isinstance(task, Call):
                self._store_all(shared)
                shared = []
                self._call(task)
            elif isinstance(task, Intake) and self._is_for_helper(task):
                self._store_all(shared)
                shared = []
                self._hand_over(task)
            else:
                shared.append(task)
        self._store_all(shared)

    def close(self) -> None:
        """Close the store and the guard."""
        self._guard.close()
        self._store.close()

    # --- tasks that go alone -----------------------------------------------------------

    def _call(self, task: Call[Any]) -> None:
        try:
            task.settle(task.work(self._store))
        except Exception as error:  # noqa: BLE001  # raised again where it is awaited
            task.error = error
        task.finish()

    def _is_for_helper(self, task: Intake) -> bool:
        return self._helper is not None and task.size >= BULK_MIN and self._helper.is_ready()

    def _hand_over(self, task: Intake) -> None:
        """Let the bulk process write; it has the store to itself until it answers."""
        assert self._helper is not None
        if task.is_void:
            task.settle(Digest())
            task.finish()
            return
        try:
            digest, task.places = self._helper.take(task.frames)
        except BulkWriterGoneError as error:
            # A crash of the helper is safe: what it had committed is met again as held, and
            # what it had not is stored here.
            log.warning("%s", error)
            self._store_all([task])
            return
        except LocalError as error:
            task.error = error
        else:
            task.settle(digest)
            if self._own in digest.heads:
                self._own_appends.came(digest.heads[self._own])
        task.finish()

    # --- tasks that share a transaction ------------------------------------------------

    def _store_all(self, tasks: Sequence[Judged[Any]]) -> None:
        """Store what tasks hold in one transaction, or each alone where that fails."""
        if not tasks:
            return
        try:
            is_over = self._store_together(tasks)
        except Exception as error:  # noqa: BLE001  # raised again where it is awaited
            for task in tasks:
                task.error = task.error or error
            is_over = True
        if not is_over:
            # One that has no room on the disk must not take those with it that have.
            for task in reversed(tasks):
                task.forget()
            for task in tasks:
                self._store_all([task])
            return
        for task in tasks:
            task.finish()

    def _store_together(self, tasks: Sequence[Judged[Any]]) -> bool:
        """Store `tasks` in one transaction; False if that failed and each is to be tried."""
        try:
            view = Overlay(self._store.view(record for task in tasks for record in task.records))
        except LocalError:
            if len(tasks) > 1:
                return False
            raise
        judged = self._judge(tasks, view)
        has_own = any(task.own is not None for task, _ in judged)
        try:
            if judged:
                self._store.commit([batch for _, batch in judged], durable=has_own)
        except LocalError:
            if len(tasks) > 1:
                return False
            raise
        for task, batch in judged:
            task.written(batch)
        if has_own:
            self._tell_guard(view.head(self._own), tasks)
        elif any(self._own in batch.heads for _, batch in judged) and (
            head := view.head(self._own)
        ):
            self._own_appends.came(head)
        return True

    def _judge(
        self, tasks: Sequence[Judged[Any]], view: Overlay
    ) -> list[tuple[Judged[Any], Batch]]:
        """Return what to store of each task that is not refused, each judged after the others."""
        judged: list[tuple[Judged[Any], Batch]] = []
        for task in tasks:
            if task.own is not None:
                refusal = self._own_appends.refusal_at(view.head(self._own))
                if refusal is not None:
                    task.error = refusal
                    continue
            try:
                batch = task.judge(view)
            except Exception as error:  # noqa: BLE001  # raised again where it is awaited
                task.error = error
                continue
            view.absorb(batch)
            judged.append((task, batch))
        return judged

    def _tell_guard(self, head: Head | None, tasks: Sequence[Judged[Any]]) -> None:
        """Have the guard note an own head that is on disk; if it cannot, own entries fail."""
        try:
            self._own_appends.wrote(head)
        except LocalError as error:
            for task in tasks:
                if task.own is not None:
                    task.error = task.error or error

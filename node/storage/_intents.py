"""Completes user actions that a crash has interrupted.

No transaction spans the ledger and the private state. An action that needs several commits
therefore stores an *intent* first: the name of a handler, and its arguments. The intent is deleted
when the handler returns. One that is found at start-up runs again, so handlers must be idempotent.

    action       the handler is the whole action, which counts as begun once the intent is stored
    follow-up    the handler continues after an append that cannot be repeated. The intent is stored
                 with the ids of the signed entries, just before the ledger commits them. It is
                 dropped if the ledger does not have them, so that commit decides for both.

Names and argument types are part of the data format.
"""

from __future__ import annotations

import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from contextvars import ContextVar
from inspect import signature
from itertools import count
from pathlib import Path
from types import GenericAlias, SimpleNamespace
from typing import Final, Generic, TypeVar, TypeVarTuple, get_type_hints

import msgspec
import trio

from passby.ledger.write_batch import NoteChanges
from passby.node.home._state import database
from passby.node.home._state_table import Table
from passby.node.home.rollback_guard import RestoredError
from passby.protocol.entry import Record
from passby.protocol.errors import DamagedError, Exit, LocalError
from passby.protocol.i18n import gettext as _

RETRY_S: Final = 30
"""Seconds between attempts while the disk is full or the chain is read-only."""
_STARTUP_WAIT_S: Final = 10
"""Seconds for which recovery may delay the API. A longer one continues in the background."""
_READY_POLL_S: Final = 0.05

T = TypeVar("T")
Args = TypeVarTuple("Args")
_Noter = Callable[[Sequence[Record]], NoteChanges]

before_commit: Final = ContextVar[tuple[_Noter, ...]]("before_commit", default=())
"""Functions that `Chains.append` calls with this task's signed entries before it commits them."""
_is_in_handler: Final = ContextVar("is_in_handler", default=False)

log = logging.getLogger(__name__)


class Intent(msgspec.Struct, frozen=True):
    """An unfinished call of a handler. `entries` is None for an action."""

    id: bytes
    handler: str
    arguments: msgspec.Raw
    entries: tuple[bytes, ...] | None = None


class Intents:
    """Stores intents, and runs those that were left unfinished in their original order.

    Args:
        home: the data directory. Without `state.db`, intents are kept in memory only.
        record: looks up a ledger entry by id.
        is_ready: returns whether the node has loaded what handlers need.
    """

    def __init__(
        self,
        home: Path | None = None,
        record: Callable[[bytes], Record | None] = lambda _entry: None,
        is_ready: Callable[[], bool] = lambda: True,
    ) -> None:
        path = home / "intents.json" if home is not None and database.is_in(home) else None
        self._table = Table(path, "intents", Intent)
        self._record = record
        self._is_ready = is_ready
        self._handlers: dict[str, Callable[..., Awaitable[object]]] = {}
        self._argument_types: dict[str, GenericAlias] = {}
        self._subjects: dict[str, str] = {}
        self._numbers = count(max(map(int.from_bytes, self._table.records), default=0) + 1)
        self._running: set[bytes] = set()
        self._recovery_lock = trio.Lock()
        self._recovered = trio.Event()
        self._wakeup = trio.Event()

    def action(
        self, name: str, handler: Callable[[*Args], Awaitable[T]], subject: str = ""
    ) -> Callable[[*Args], Awaitable[T]]:
        """Return a function that calls `handler`, and again later if that call is interrupted.

        The handler's annotations must be msgspec types. A refusal ends the action, so the handler
        has to validate before its first write. Actions that can undo each other must have the same
        `subject`, which defaults to `name`.
        """
        self._register(name, handler, 0)
        self._subjects[name] = subject or name

        async def perform(*arguments: *Args) -> T:
            if _is_in_handler.get():
                return await handler(*arguments)  # the outer intent covers this one
            async with self.in_turn(subject or name):
                with self._new_intent(name, arguments) as intent:
                    self._table.write({intent.id: intent})
                    with self._first_attempt(intent):
                        return await handler(*arguments)

        return perform

    @asynccontextmanager
    async def in_turn(self, subject: str) -> AsyncIterator[None]:
        """Finish older intents before the block, so that none of them overrules it later.

        Actions within the block store no intent. Enter it before taking a lock that handlers need.

        Raises:
            LocalError: an older action on `subject` still cannot be finished.
        """
        if not _is_in_handler.get() and (error := (await self._recover()).get(subject)):
            raise error
        token = _is_in_handler.set(True)
        try:
            yield
        finally:
            _is_in_handler.reset(token)

    def follow_up(
        self,
        name: str,
        entry_types: Collection[int],
        handler: Callable[[Sequence[Record], *Args], Awaitable[object]],
    ) -> FollowUp[*Args]:
        """Register a handler that receives newly appended entries of the given types."""
        self._register(name, handler, 1)
        return FollowUp(self, name, entry_types)

    def _register(self, name: str, handler: Callable[..., Awaitable[object]], skipped: int) -> None:
        """Register a handler whose parameters, after the first `skipped`, are stored in intents."""
        stored = list(signature(handler).parameters.values())[skipped:]
        annotated = SimpleNamespace(__annotations__={each.name: each.annotation for each in stored})
        types = get_type_hints(annotated, handler.__globals__).values()
        self._handlers[name] = handler
        self._argument_types[name] = GenericAlias(tuple, tuple(types))
        self._wakeup.set()

    @asynccontextmanager
    async def following(
        self, name: str, entry_types: Collection[int], arguments: Sequence[object]
    ) -> AsyncIterator[None]:
        """Implement `FollowUp.after`."""
        with self._new_intent(name, arguments) as intent:
            signed: dict[int, Record] = {}  # by seq, because the writer may sign a batch again

            def store(records: Sequence[Record]) -> NoteChanges:
                relevant = [record for record in records if record.entry.body.type in entry_types]
                if relevant:
                    signed.update((record.entry.seq, record) for record in relevant)
                    entries = tuple(record.entry.id for record in signed.values())
                    self._table.write({intent.id: msgspec.structs.replace(intent, entries=entries)})
                return NoteChanges()

            token = before_commit.set((*before_commit.get(), store))
            try:
                yield
            finally:
                before_commit.reset(token)
            if signed:
                with self._first_attempt(intent):
                    await self._handlers[name](list(signed.values()), *arguments)

    @contextmanager
    def _new_intent(self, name: str, arguments: Sequence[object]) -> Iterator[Intent]:
        """Yield an intent that recovery leaves alone until the block ends."""
        intent = Intent(
            next(self._numbers).to_bytes(8), name, msgspec.Raw(msgspec.json.encode(arguments))
        )
        self._running.add(intent.id)
        try:
            yield intent
        finally:
            self._running.remove(intent.id)
            if intent.id in self._table.records:
                self._wakeup.set()

    @contextmanager
    def _first_attempt(self, intent: Intent) -> Iterator[None]:
        """Delete the intent after the block, unless that was cancelled or the disk has failed."""
        token = _is_in_handler.set(True)
        try:
            yield
        except Exception as error:
            if isinstance(error, LocalError) and _is_storage_failure(error):
                hint = _("Your node will finish this by itself once that is fixed.")
                raise LocalError(error.message, hint, error.exit_code) from error
            self._delete(intent)
            raise
        else:
            self._delete(intent)
        finally:
            _is_in_handler.reset(token)

    def _delete(self, intent: Intent) -> None:
        try:
            self._table.write({intent.id: None})
        except LocalError as error:
            log.warning("could not record that “%s” has ended: %s", intent.handler, error)

    async def run(self) -> None:
        """Complete the unfinished intents, until cancelled."""
        while True:
            self._wakeup = trio.Event()
            await self._recover()
            self._recovered.set()
            with trio.move_on_after(RETRY_S if self._unfinished() else float("inf")):
                await self._wakeup.wait()

    async def wait_for_recovery(self) -> None:
        """Wait briefly for `run`, so that the user does not see half of an action."""
        with trio.move_on_after(_STARTUP_WAIT_S):
            await self._recovered.wait()

    def _unfinished(self) -> list[Intent]:
        return [
            intent
            for intent in list(self._table.records.values())  # the writer thread adds to it
            if intent.id not in self._running and intent.handler in self._handlers
        ]

    async def _recover(self) -> dict[str, LocalError]:
        """Run the unfinished intents, and return the error of each subject that has to wait."""
        stuck: dict[str, LocalError] = {}
        if not self._unfinished():
            return stuck
        while not self._is_ready():  # noqa: ASYNC110 - only at start-up
            await trio.sleep(_READY_POLL_S)
        async with self._recovery_lock:
            for intent in self._unfinished():
                if (subject := self._subjects.get(intent.handler, intent.handler)) in stuck:
                    continue
                token = _is_in_handler.set(True)
                try:
                    await self._replay(intent)
                except LocalError as error:
                    if _is_storage_failure(error) or isinstance(error, RestoredError):
                        log.warning("could not finish “%s” yet: %s", intent.handler, error)
                        stuck[subject] = error
                        continue
                    log.info("“%s” has nothing left to do: %s", intent.handler, error)
                except Exception:  # otherwise the node could never start again
                    log.exception("could not finish “%s” because of a bug", intent.handler)
                finally:
                    _is_in_handler.reset(token)
                self._delete(intent)
        return stuck

    async def _replay(self, intent: Intent) -> None:
        handler = self._handlers[intent.handler]
        arguments = msgspec.json.decode(intent.arguments, type=self._argument_types[intent.handler])
        if intent.entries is None:
            await handler(*arguments)
        elif records := list(filter(None, map(self._record, intent.entries))):
            await handler(records, *arguments)


def _is_storage_failure(error: LocalError) -> bool:
    return error.exit_code == Exit.IO or isinstance(error, DamagedError)


class FollowUp(Generic[*Args]):
    """A registered follow-up. See `Intents.follow_up`."""

    def __init__(self, intents: Intents, name: str, entry_types: Collection[int]) -> None:
        self._intents = intents
        self._name = name
        self._entry_types = entry_types

    @asynccontextmanager
    async def after(self, *arguments: *Args, is_needed: bool = True) -> AsyncIterator[None]:
        """Call the handler with the entries that the block appends, even after a crash."""
        if is_needed:
            async with self._intents.following(self._name, self._entry_types, arguments):
                yield
        else:
            yield

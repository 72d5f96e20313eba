"""Reminders: what a person wants to be told of at a moment of their own.

`reminders.json` of the home has those that are still to come. No neighbour learns of them.
"""

from __future__ import annotations

import secrets
from typing import TYPE_CHECKING, Annotated, Final

import msgspec
from msgspec import Meta

from passby.node.feature import NodeFeature, route
from passby.node.home.atomic_files import PrivateFile, PrivateList
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from pathlib import Path

    from passby.node.api.service import Service
    from passby.node.clock import Clock
    from passby.node.notifications.notice_store import NoticeStore
    from passby.node.parsing.json_value import Json


_Words = Annotated[str, Meta(min_length=1, max_length=200)]


class RemindersFeature(NodeFeature):
    """Keeps reminders, and tells each in its time."""

    def __init__(self, node: Service) -> None:
        from passby.node.home.data_directory import Home

        path, clock = Home(node.home).reminders_path, node.participant.clock
        self._kept = Reminders(path, node.notices, clock)
        node.tasks["the reminders"] = self._kept.run

    @route("GET /v1/reminders")
    async def every(self) -> Json:
        """Return what is still to come, the next first."""
        return {"reminders": [one.shown() for one in self._kept.held()]}

    @route("POST /v1/reminders")
    async def add(self, text: _Words, at_ms: int) -> Json:
        """Tell the person `text` at a moment."""
        return self._kept.add(text, at_ms).shown()

    @route("POST /v1/reminders/{id}/drop")
    async def drop(self, id: str) -> Json:
        """Forget a reminder."""
        return self._kept.drop(id).shown()


REMINDERS_MAX: Final = 200
"""As many as of anything else that one writes down by hand."""
LOOK_S: Final = 60
"""How often the clock is looked at: a machine may sleep, and its clock may be put right."""


class Reminder(msgspec.Struct, frozen=True):
    """What the person is told, and when, in Unix milliseconds."""

    id: Annotated[str, Meta(max_length=12)]
    text: str
    at_ms: int

    def shown(self) -> Json:
        return {"id": self.id, "text": self.text, "at_ms": self.at_ms}


class Reminders:
    """The reminders of this node.

    Args:
        path: the private file that keeps them; None keeps them in memory.
        book: takes the notice when it is time.
        clock: returns Unix milliseconds.
    """

    def __init__(self, path: Path | None, book: NoticeStore, clock: Clock) -> None:
        import trio

        empty: tuple[Reminder, ...] = ()
        self._file: PrivateFile[tuple[Reminder, ...]] = PrivateFile(
            path, tuple[Reminder, ...], empty
        )
        self._kept = PrivateList(
            self._file.read,
            self._file.write,
            REMINDERS_MAX,
            what="reminders",
            drop="passby reminder drop",
            show="passby reminder list",
        )
        self._book = book
        self._clock = clock
        self._added = trio.Event()

    def held(self) -> list[Reminder]:
        """Return those that are still to come, the next first."""
        return sorted(self._file.read(), key=lambda one: one.at_ms)

    def add(self, text: str, at_ms: int) -> Reminder:
        if at_ms <= self._clock():
            raise UsageError(_("That time is over already."), "Give a time still to come.")
        from passby.node.notifications.notice_store import shortened

        kept = self._kept.keep(Reminder(secrets.token_hex(4), shortened(text), at_ms))
        self._added.set()
        return kept

    def drop(self, named: str) -> Reminder:
        """Forget a reminder, by its id or the beginning of it."""
        return self._kept.drop(named)

    async def run(self) -> None:
        """Tell each in its time, until cancelled."""
        import trio

        while True:
            self._added = trio.Event()
            next_ms = self.look()
            rest_s = LOOK_S if next_ms is None else (next_ms - self._clock()) / 1000
            with trio.move_on_after(max(0.1, min(rest_s, LOOK_S))):
                await self._added.wait()

    def look(self) -> int | None:
        """Tell what it is time for; return when the next one is due.

        A crash between the two steps tells nothing twice: the book knows what it has.
        """
        from passby.node.notifications.notice_store import Notice, notice_id

        now_ms = self._clock()
        due = [one for one in self.held() if one.at_ms <= now_ms]
        for one in due:
            named = notice_id("reminder", one.id)
            self._book.add(Notice(named, "reminder", one.text, now_ms))
        if due:
            gone = {one.id for one in due}
            self._file.write(tuple(one for one in self._file.read() if one.id not in gone))
        return min((one.at_ms for one in self.held()), default=None)

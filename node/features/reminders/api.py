"""Reminders: private notes that notify the user at a time of their choice.

The collection `reminders` stores the pending ones. They are never sent to peers.
"""

from __future__ import annotations

import secrets
from typing import TYPE_CHECKING, Annotated, Final, TypedDict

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


_ReminderText = Annotated[str, Meta(min_length=1, max_length=200)]


class ReminderJson(TypedDict):
    """A reminder. It stays on your node.

    Attributes:
        id, text, at_ms: The reminder's id, text and due time.
    """

    id: str
    text: str
    at_ms: int


class ReminderList(TypedDict):
    """Your upcoming reminders.

    Attributes:
        reminders: The reminders, soonest first.
    """

    reminders: list[ReminderJson]


class RemindersFeature(NodeFeature):
    """API routes for reminders, and the background task that delivers them."""

    def __init__(self, node: Service) -> None:
        from passby.node.home.data_directory import Home

        path, clock = Home(node.home).reminders_path, node.participant.clock
        self._reminders = Reminders(path, node.notices, clock)
        node.tasks["the reminders"] = self._reminders.run

    @route("GET /v1/reminders")
    async def every(self) -> ReminderList:
        """Return the pending reminders, soonest first."""
        return {"reminders": [reminder.shown() for reminder in self._reminders.held()]}

    @route("POST /v1/reminders")
    async def add(self, text: _ReminderText, at_ms: int) -> ReminderJson:
        """Create a reminder, which the node delivers as a notification.

        You can have up to 200 pending reminders.

        Args:
            text: The text of the notification.
            at_ms: When to deliver it. This must be in the future.
        """
        return self._reminders.add(text, at_ms).shown()

    @route("POST /v1/reminders/{id}/drop")
    async def drop(self, id: str) -> ReminderJson:
        """Delete a pending reminder and return it."""
        return self._reminders.drop(id).shown()


REMINDERS_MAX: Final = 200
"""Maximum number of pending reminders, the same as for other lists that the user maintains."""
LOOK_S: Final = 60
"""Deprecated and unused."""


class Reminder(msgspec.Struct, frozen=True):
    """A text that the user is notified of at `at_ms`, in Unix milliseconds."""

    id: Annotated[str, Meta(max_length=12)]
    text: str
    at_ms: int

    def shown(self) -> ReminderJson:
        return {"id": self.id, "text": self.text, "at_ms": self.at_ms}


class Reminders:
    """Stores the user's reminders and creates a notification for each when it is due.

    Args:
        path: the private file that stores them, or None to keep them in memory.
        book: the store to which notifications are added.
        clock: returns the time in Unix milliseconds.
    """

    def __init__(self, path: Path | None, book: NoticeStore, clock: Clock) -> None:
        from passby.node import _wakeups

        empty: tuple[Reminder, ...] = ()
        self._file: PrivateFile[tuple[Reminder, ...]] = PrivateFile(
            path, tuple[Reminder, ...], empty
        )
        self._reminders = PrivateList(
            self._file.read,
            self._file.write,
            REMINDERS_MAX,
            what="reminders",
            drop="passby alert reminder remove",
            show="passby alert reminder list",
        )
        self._book = book
        self._clock = clock
        self._wakeup = _wakeups.Wakeup()

    def held(self) -> list[Reminder]:
        """Return the pending reminders, soonest first."""
        return sorted(self._file.read(), key=lambda reminder: reminder.at_ms)

    def add(self, text: str, at_ms: int) -> Reminder:
        if at_ms <= self._clock():
            raise UsageError(_("That time is in the past."), "Enter a time in the future.")
        from passby.node.notifications.notice_store import shortened

        reminder = self._reminders.keep(Reminder(secrets.token_hex(4), shortened(text), at_ms))
        self._wakeup.set()
        return reminder

    def drop(self, named: str) -> Reminder:
        """Delete and return the reminder with the id or id prefix `named`."""
        return self._reminders.drop(named)

    async def run(self) -> None:
        """Deliver each reminder when it is due, until cancelled."""
        while True:
            await self._wakeup.wait_until(self._clock, self.deliver_due())

    def deliver_due(self) -> int | None:
        """Deliver and delete the due reminders. Return when the next is due, or None.

        A crash between the two steps causes no duplicate, because notifications are deduplicated by
        id.
        """
        from passby.node.notifications.notice_store import Notice, notice_id

        now_ms = self._clock()
        due = [reminder for reminder in self.held() if reminder.at_ms <= now_ms]
        for reminder in due:
            notification_id = notice_id("reminder", reminder.id)
            self._book.add(Notice(notification_id, "reminder", reminder.text, now_ms))
        if due:
            delivered_ids = {reminder.id for reminder in due}
            self._file.write(
                tuple(
                    reminder for reminder in self._file.read() if reminder.id not in delivered_ids
                )
            )
        return min((reminder.at_ms for reminder in self.held()), default=None)

    # Deprecated alias.
    look = deliver_due

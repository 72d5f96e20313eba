"""Mails the notifications that stay unread, in batches and at most once."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Final

import trio
from msgspec.structs import replace

from passby.node._wakeups import Wakeup
from passby.node.clock import Clock
from passby.node.features._email.failures import Failure, SendError
from passby.node.features._email.quota import DAY_MS
from passby.node.features._email.state import Queue, queue_file
from passby.node.home.data_directory import Home
from passby.node.notifications.notice_store import NOTICES_KEPT_MAX, Notice
from passby.protocol.errors import LocalError

UNREAD_FOR_MS: Final = 5 * 60_000
"""Gives a user who has the app open, or gets push notifications, time to look."""
GAP_MS: Final = 15 * 60_000
"""Minimum time between two emails, or between a failure and its retry."""
BUSY_AFTER: Final = 8
BUSY_GAP_MS: Final = 2 * 3_600_000
"""The gap after `BUSY_AFTER` emails in a day, so that one chat cannot use up the host's quota."""
RETRY_FOR_MS: Final = 2 * DAY_MS
"""Gives the operator a weekend to repair the mail settings."""

_log = logging.getLogger(__name__)


class Digest:
    """A durable queue of notifications, and the task that mails them.

    Args:
        home: the account's data directory.
        clock: the node's clock.
        unread: returns the notifications that are still worth mailing.
        wait_while_quiet: returns when the user's quiet hours are over.
        send: mails one batch, or raises `LocalError`.
    """

    def __init__(
        self,
        home: Home,
        clock: Clock,
        unread: Callable[[], Sequence[Notice]],
        wait_while_quiet: Callable[[], Awaitable[None]],
        send: Callable[[Sequence[Notice]], Awaitable[None]],
    ) -> None:
        self._file = queue_file(home)
        self._clock = clock
        self._unread = unread
        self._wait_while_quiet = wait_while_quiet
        self._send = send
        self._wakeup = Wakeup()

    def add(self, created_ms: Mapping[str, int]) -> None:
        """Queue notifications, given as their times by ID. Raises `LocalError` on a full disk."""
        queue, now_ms = self._file.read(), self._clock()
        merged = queue.created_ms | {key: min(at_ms, now_ms) for key, at_ms in created_ms.items()}
        if len(merged) > NOTICES_KEPT_MAX:
            merged = {notice.id: merged[notice.id] for notice in self._unread_among(merged)}
        self._file.write(replace(queue, created_ms=merged))
        self._wakeup.set()

    async def run(self) -> None:
        while True:
            due_ms = _due_ms(self._file.read(), self._clock())
            if due_ms is None or due_ms > self._clock():
                await self._wakeup.wait_until(self._clock, due_ms)
                continue
            await self._wait_while_quiet()
            try:
                await self._send_unread()
            except LocalError as error:
                _log.warning("could not email notifications: %s", error.message)
                await trio.sleep(GAP_MS / 1000)

    def _unread_among(self, created_ms: Mapping[str, int]) -> list[Notice]:
        return [notice for notice in self._unread() if notice.id in created_ms]

    async def _send_unread(self) -> None:
        queue, now_ms = self._file.read(), self._clock()
        notices = self._unread_among(queue.created_ms)
        batch = {notice.id: queue.created_ms[notice.id] for notice in notices}
        if batch != queue.created_ms:  # the rest may not be due yet
            self._file.write(replace(queue, created_ms=batch))
            return
        # A crash from here on loses this email rather than repeating it.
        self._file.write(Queue({}, (*_recent_attempts_ms(queue, now_ms), now_ms)))
        try:
            await self._send(notices)
        except SendError as error:
            if _can_retry(error.failure):
                self.add({key: at for key, at in batch.items() if now_ms - at < RETRY_FOR_MS})
            raise


def _due_ms(queue: Queue, now_ms: int) -> int | None:
    """Return when to send the next email. Future times, from a wrong clock, delay nothing."""
    if not queue.created_ms:
        return None
    oldest_ms = min(queue.created_ms.values())
    due_ms = oldest_ms + UNREAD_FOR_MS if oldest_ms <= now_ms else now_ms
    if attempts_ms := _recent_attempts_ms(queue, now_ms):
        gap_ms = GAP_MS if len(attempts_ms) < BUSY_AFTER else BUSY_GAP_MS
        return max(due_ms, attempts_ms[-1] + gap_ms)
    return due_ms


def _recent_attempts_ms(queue: Queue, now_ms: int) -> list[int]:
    return [at_ms for at_ms in queue.attempts_ms if 0 <= now_ms - at_ms < DAY_MS]


def _can_retry(failure: Failure) -> bool:
    """Return False if the email may have arrived, or if its mailbox does not exist."""
    return failure.step != "receipt" and not failure.is_unknown_mailbox

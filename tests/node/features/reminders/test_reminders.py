"""Reminders fire once: on time, or late if the node was off."""

from __future__ import annotations

from pathlib import Path

import pytest
import trio

from passby.node.clock import virtual_clock
from passby.node.features.reminders.api import Reminders
from passby.node.notifications.notice_store import NoticeStore
from passby.protocol.errors import UsageError

HOUR_MS = 3_600_000


async def test_a_reminder_fires_once_even_if_the_node_was_off_when_it_was_due(
    tmp_path: Path,
) -> None:
    now_ms = [10 * HOUR_MS]
    book = NoticeStore(tmp_path / "news.json", lambda: now_ms[0])
    kept = Reminders(tmp_path / "reminders.json", book, lambda: now_ms[0])
    later = kept.add("water the plants", 30 * HOUR_MS)
    kept.add("bring back the ladder", 12 * HOUR_MS)
    assert kept.look() == 12 * HOUR_MS
    assert not book.latest()
    now_ms[0] = 20 * HOUR_MS
    again = Reminders(tmp_path / "reminders.json", book, lambda: now_ms[0])
    assert [again.look(), again.look()] == [30 * HOUR_MS] * 2
    assert [(one.kind, one.text) for one in book.latest()] == [
        ("reminder", "bring back the ladder")
    ]
    assert again.drop(later.id[:4]) == later
    assert again.look() is None
    with pytest.raises(UsageError, match="in the past"):
        again.add("too late", HOUR_MS)


async def test_reminders_fire_on_time_and_after_a_suspend(
    nursery: trio.Nursery, autojump_clock: object
) -> None:
    suspended_ms, awake = 0, virtual_clock(HOUR_MS)

    def clock() -> int:
        return awake() + suspended_ms

    book = NoticeStore(None, clock)
    reminders = Reminders(None, book, clock)
    nursery.start_soon(reminders.run)
    await trio.sleep(1)
    reminders.add("later", clock() + 9 * HOUR_MS)
    await trio.sleep(1)
    reminders.add("sooner", clock() + 60_000)
    await trio.sleep(59)
    assert not book.latest()
    await trio.sleep(2)
    assert [notice.text for notice in book.latest()] == ["sooner"]
    suspended_ms = 9 * HOUR_MS
    await trio.sleep(10)
    assert [notice.text for notice in book.latest()] == ["later", "sooner"]

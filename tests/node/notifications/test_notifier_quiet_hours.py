"""Notifications that are held back during quiet hours go out as soon as those end."""

from __future__ import annotations

import time
from datetime import datetime

import pytest
import trio
from tests.node.features.routes.travellers import now_ms, simulated_test

from passby.node.home.data_directory import Home
from passby.node.notifications.notice_store import Notice, NoticeStore
from passby.node.notifications.notifier import NotificationChannel, _quiet_end_ms


async def hold_back(user, hours):
    """Set the quiet hours and add a notification. Return the list of delivered texts."""
    delivered = []

    async def deliver(_config, payload):
        delivered.append(payload["text"])

    user.service.teller.by["test"] = NotificationChannel(str, lambda _config: True, deliver)
    await user.post("/v1/settings", key="notify_quiet", value=hours)
    user.service.notices.add(Notice("01", "reminder", "Hello", now_ms()))
    await trio.sleep(10)
    return delivered


@pytest.mark.slow
@simulated_test
async def test_delivery_resumes_when_the_quiet_hours_end(driver, seller):
    delivered = await hold_back(driver, "11:00-12:10")
    await trio.sleep_until(599)
    assert delivered == []
    await trio.sleep(2)
    assert delivered == ["Hello"]


@pytest.mark.slow
@simulated_test
async def test_delivery_resumes_when_the_quiet_hours_are_turned_off(driver, seller):
    delivered = await hold_back(driver, "11:00-20:00")
    assert delivered == []
    await driver.post("/v1/settings", key="notify_quiet", value="none")
    await trio.sleep(2)
    assert delivered == ["Hello"]


@simulated_test
async def test_delivery_resumes_when_the_quiet_hours_are_removed_by_hand(driver, seller):
    async with trio.open_nursery() as nursery:
        nursery.start_soon(driver.service.tasks["watching the settings"])
        delivered = await hold_back(driver, "11:00-20:00")
        assert delivered == []
        Home(driver.service.home).change_setting("notify_quiet", "none")
        await trio.sleep(10)
        assert delivered == ["Hello"]
        nursery.cancel_scope.cancel()


@pytest.mark.slow
@simulated_test
async def test_notifications_are_saved_during_quiet_hours(driver, seller):
    await hold_back(driver, "11:00-20:00")
    driver.service.notices.add(Notice("02", "reminder", "Again", now_ms()))
    await trio.sleep(2)
    assert NoticeStore(driver.service.home / "news.json", now_ms).knows("02")


@pytest.mark.parametrize(
    ("now", "hours", "end"),
    [
        ("2027-03-27T23:00+01:00", "22:00-07:00", "2027-03-28T07:00+02:00"),
        ("2027-03-27T23:00+01:00", "22:00-02:30", "2027-03-28T03:00+02:00"),
        ("2027-10-30T23:00+02:00", "22:00-07:00", "2027-10-31T07:00+01:00"),
    ],
)
def test_the_end_of_the_quiet_hours_follows_daylight_saving(now, hours, end):
    start_ms, end_ms = (int(datetime.fromisoformat(at).timestamp() * 1000) for at in (now, end))
    try:
        with pytest.MonkeyPatch.context() as environment:
            environment.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
            time.tzset()
            assert _quiet_end_ms(start_ms, hours) == end_ms
    finally:
        time.tzset()

"""Which notifications stay on the home page."""

from __future__ import annotations

import time

import pytest
from tests.node.web.browsers import Browser, publish_listing, wait_for_listing

from passby.node.home.atomic_files import PrivateFile

pytestmark = pytest.mark.e2e

DAY_MS = 24 * 3_600_000


@pytest.mark.long
def test_old_notifications_and_those_acted_on_disappear(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot, now_ms = publish_listing(anna, name="Roof rack"), time.time_ns() // 1_000_000
    wait_for_listing(bo, lot)
    notices = [
        {"id": "a1", "text": "Eight days old", "at_ms": now_ms - 8 * DAY_MS, "link": "/near"},
        {"id": "b2", "text": "Six days old", "at_ms": now_ms - 6 * DAY_MS, "link": "/near"},
        {"id": "c3", "text": "Fits your van", "at_ms": now_ms, "link": f"/thing/{lot}", "lot": lot},
    ]
    bo.home.stop()
    stored = {"since_ms": 1, "notices": [{**notice, "kind": "fits"} for notice in notices]}
    PrivateFile(bo.home.home.path / "news.json", dict, {}).write(stored)
    bo.home.start()
    bo.home.wait_until_up()
    bo = Browser(bo.home)

    def shown() -> list[object]:
        page = bo.read("/")
        return [notice["id"] for notice in notices if str(notice["text"]) in page]

    assert shown() == ["b2", "c3"]
    bo.home.wait_for_offer(lot)
    bo.home.post("/v1/trades", {"lot": lot, "amount": 1})
    assert shown() == ["b2"]
    bo.post("/news/b2/dismiss")
    assert shown() == []

"""In the built-in demo, a driver requests an offer on a phone.

This also takes the README's screenshot.

To update the image:

    PICTURES=docs/images make browser T=tests/browser/browser_demo.py
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser, expect
from tests.browser.browser_pictures import PHONE, capture, offer
from tests.browser.street import open_web_ui

from passby.node.lab.demo.demo_script import DemoGuard, Story
from passby.node.lab.demo.founding_story import Cast, FoundingStory
from passby.node.lab.demo.local_cluster import wait_for
from passby.node.lab.demo.scripted_sellers import ScriptedSellers


@pytest.fixture
def cast(tmp_path: Path) -> Iterator[Cast]:
    guard = DemoGuard(tmp_path)
    demo = Story(tmp_path, print, guard, None, None)
    try:
        demo.start()
        yield demo.cast
    finally:
        demo.stop()
        guard.dismiss()


@pytest.mark.long
def test_the_demo_driver_requests_an_offer_with_one_tap_and_gets_the_sellers_address(
    browser: Browser, cast: Cast, tmp_path: Path
) -> None:
    story, narration = FoundingStory(cast, offer, print), []
    bottle = story.prepare_bottle()
    story.save_route_and_search()
    story.show_notifications(story.list_leftover(bottle))
    sellers = ScriptedSellers(cast.driver, [cast.seller], narration.append)
    with open_web_ui(browser, cast.driver, viewport=PHONE) as page:
        request = page.get_by_role("button", name="Request for")
        expect(request).to_be_visible()
        capture(page, Path(os.environ.get("PICTURES", tmp_path)) / "on-your-way.png")

        home = page.url
        request.click()
        wait_for("the seller's answer", lambda: sellers.respond() or narration)
        (trade,) = cast.driver.get("/v1/trades")["trades"]
        page.goto(f"{home}trade/{trade['id']}")
        expect(page.get_by_text("Noordermarkt").first).to_be_visible()

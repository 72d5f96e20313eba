"""The message queue when the browser is online but the node cannot send."""

from __future__ import annotations

from pathlib import Path

import pytest
from playwright.sync_api import Browser, Route, expect
from tests.browser.browser_offline import WAITING, agreed, chat, go, write
from tests.browser.street import connected_nodes, open_web_ui

from passby.node.lab.demo.local_cluster import wait_for


@pytest.mark.long
def test_a_message_that_keeps_failing_shows_the_error_and_does_not_block_later_messages(
    browser: Browser, tmp_path: Path
) -> None:
    def fail_first(route: Route) -> None:
        if "text=first" in (route.request.post_data or ""):
            route.fulfill(status=503, json={"error": "The disk is full."})
        else:
            route.continue_()

    with connected_nodes(tmp_path, "Anna", "Bo") as (anna, bo), open_web_ui(browser, bo) as first:
        anna.post("/v1/settings", {"key": "place", "value": "Egelantiersgracht 12"})
        trade = agreed(anna, bo, "Kettle")
        page = first.context.new_page()  # the page's failed requests are expected
        page.goto(first.url)
        first.goto("about:blank")
        page.route("**/outbox", fail_first)
        go(page, f"/trade/{trade}")
        write(page, "first")
        write(page, "second")
        expect(page.get_by_text("Not sent yet. Trying again…").first).to_be_visible()
        expect(page.get_by_text(WAITING)).to_have_count(0)
        expect(page.get_by_text("Not sent. The disk is full.")).to_be_visible(timeout=60_000)
        expect(page.locator(".outbox [data-text]")).to_have_text(["first"])
        page.unroute("**/outbox")
        page.get_by_role("button", name="Try again").click()
        expect(page.locator(".outbox")).to_have_count(0)
        wait_for("both messages", lambda: chat(bo, trade) == ["second", "first"])

"""A bottle's history in two browsers: added, opened, and half of it given to a neighbour."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import Browser, expect
from tests.browser.browser_trade import PageDriver
from tests.browser.street import open_web_ui, reload

from passby.node.lab.demo.local_cluster import LocalNode, wait_for


@pytest.mark.parametrize(
    "way", ["clicks", *(pytest.param(way, marks=pytest.mark.long) for way in ("keys", "no script"))]
)
def test_half_a_bottle_given_to_a_neighbour_appears_in_their_items_with_its_history(
    browser: Browser, street: list[LocalNode], way: str
) -> None:
    anna_home, bo_home = street
    thing = {"clicks": "Brake fluid", "keys": "Chain oil", "no script": "Floor wax"}[way]
    options = {"java_script_enabled": way != "no script"}
    with (
        open_web_ui(browser, anna_home, **options) as anna_page,
        open_web_ui(browser, bo_home, **options) as bo_page,
    ):
        anna, bo = (PageDriver(page, by_keys=way == "keys") for page in (anna_page, bo_page))

        anna.press("link", "Profile")
        anna.press("link", "My items")
        anna.press("link", "Add item")
        anna.write("Item name", f"{thing}, 1 litre, cellar shelf 2")
        if way != "no script":
            expect(anna_page.get_by_text(f"{thing}, 1 l, Cellar, Shelf 2")).to_be_visible()
        anna.press("button", "Save")
        expect(anna_page.get_by_text("Added to your items.")).to_be_visible()
        anna.press("button", "Opened")
        expect(anna_page.get_by_role("list", name="History")).to_contain_text("Opened")
        anna_page.get_by_label("Half: 500 ml").check(force=True)
        anna.press("button", "Give away")
        expect(anna_page.get_by_text("Your listing is live.")).to_be_visible()
        bo_home.wait_for_offer(re.findall("/thing/([0-9a-f]+)", anna_page.url)[0])

        bo.press("link", "Search")
        bo.write("What are you looking for?", thing)
        bo.press("button", "Search")
        bo.press("link", thing)
        refresh = bo_page.get_by_role("link", name="Refresh")
        if way == "no script" and refresh.count():
            wait_for("the history", lambda: bo.press("link", "Refresh") or not refresh.count())
        expect(bo_page.get_by_text("1 owner, opened.")).to_be_visible()
        bo_page.locator("#amount").fill("500")
        bo.press("button", "Send request")
        expect(bo_page.get_by_text("Waiting for Anna to accept")).to_be_visible()
        trade = bo_page.url.rpartition("/")[2]

        anna_home.wait_for_trade(trade)
        anna_page.goto(anna_page.url.partition("/thing/")[0] + f"/trade/{trade}")
        anna.press("button", "Accept")
        bo_home.wait_for_state(trade, "CONFIRMED")
        anna_home.wait_for_state(trade, "CONFIRMED")
        expect(anna_page.get_by_role("button", name="Accept")).to_have_count(0)
        reload(anna_page)
        anna_page.locator("#code").fill(bo_home.get(f"/v1/trades/{trade}")["code"])
        anna.press("button", "Confirm handover")

        bo_home.wait_for_state(trade, "IN_CUSTODY")
        reload(bo_page)
        bo.press("button", "Everything is OK")
        if way == "no script":
            history = bo_page.get_by_text("History: 2 owners")
            wait_for("the history", lambda: reload(bo_page) and history.count())
        expect(bo_page.get_by_text("History: 2 owners, opened.")).to_be_visible()
        bo.press("link", "Saved to your items.")
        expect(bo_page.get_by_role("heading", name=thing)).to_be_visible()
        expect(bo_page.get_by_role("list", name="History")).to_contain_text("Changed owner")

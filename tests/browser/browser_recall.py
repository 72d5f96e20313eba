"""Product recall warnings on a phone: on the listing, on confirming a purchase and at pickup."""

from __future__ import annotations

from typing import Final

from playwright.sync_api import Browser, Locator, Page, expect
from tests.browser.axe import run_axe
from tests.browser.street import open_web_ui
from tests.node.trade.recalled_goods import RECALL, offer_goods

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

PHONE: Final = {"width": 390, "height": 760}


def _assert_warning_above(page: Page, target: Locator) -> None:
    """Assert that one recall warning is visible without scrolling, above `target`."""
    warning = page.get_by_role("alert").filter(has_text=RECALL)
    expect(warning).to_be_in_viewport(ratio=1)
    upper, lower = warning.bounding_box(), target.bounding_box()
    assert upper
    assert lower
    assert upper["y"] + upper["height"] <= lower["y"]
    assert page.evaluate("document.documentElement.scrollWidth") <= PHONE["width"]
    assert [violation["id"] for violation in run_axe(page).response["violations"]] == []


def test_a_buyer_sees_a_product_recall_warning_before_buying_and_before_pickup(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna, bo = street
    honey, jam = (offer_goods(anna, bo, name) for name in ("honey", "jam"))
    honey.recall(anna, bo)
    bo.post("/v1/bids", {"lot": honey.lot, "total_minor": 400})
    wait_for("the bid", lambda: anna.get("/v1/quotes")["bids"])
    anna.post("/v1/quotes", {"about": honey.lot, "lot": honey.lot, "total_minor": 400})
    wait_for("the quote", lambda: bo.get("/v1/quotes")["quotes"])
    with open_web_ui(browser, bo, viewport=PHONE) as page:
        origin = "/".join(page.url.split("/")[:3])
        page.goto(f"{origin}/thing/{honey.lot}")
        _assert_warning_above(page, page.get_by_role("button", name="Buy now"))
        expect(page.get_by_role("button", name="Send request")).to_be_hidden()
        page.get_by_role("button", name="Buy now").click()
        go_ahead = page.get_by_role("button", name="Go ahead anyway")
        expect(go_ahead).to_be_visible()
        _assert_warning_above(page, go_ahead)
        assert bo.get("/v1/trades")["trades"] == []
        go_ahead.click()
        page.wait_for_url("**/trade/*")

        trade = bo.post("/v1/trades", {"lot": jam.lot})["id"]
        anna.wait_for_trade(trade)
        anna.post(f"/v1/trades/{trade}/accept")
        page.goto(f"{origin}/trade/{trade}")
        expect(page.locator("#pickup-code")).to_be_visible()
        jam.recall()
        _assert_warning_above(page, page.locator("#slip"))  # the warning appears without a reload
        page.get_by_role("button", name="Cancel trade").click()
        anna.wait_for_state(trade, "CANCELLED")

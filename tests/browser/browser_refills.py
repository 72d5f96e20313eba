"""Refill subscriptions on phones: a maker's offer, then subscribing, ordering and cancelling."""

from __future__ import annotations

import re

from playwright.sync_api import Browser, Page, expect
from tests.browser.browser_trade import PageDriver
from tests.browser.street import open_web_ui

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

PHONE = {"viewport": {"width": 390, "height": 844}}


def assert_fits_the_screen(page: Page) -> None:
    assert page.evaluate("document.documentElement.scrollWidth") <= 390


def test_an_item_owner_subscribes_to_refills_with_one_tap_and_orders_when_the_mileage_is_reached(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna_home, bo_home = street
    with (
        open_web_ui(browser, anna_home, **PHONE) as anna_page,
        open_web_ui(browser, bo_home, **PHONE) as bo_page,
    ):
        anna, bo = (PageDriver(page, by_keys=False) for page in (anna_page, bo_page))
        anna.press("link", "Profile")
        anna.press("link", "My items")
        anna.press("link", "Products you make")
        anna.write("Product name", "Brake fluid")
        anna.write("Contents per item", "500 ml")
        anna.press("button", "Register product")
        anna.press("link", "Item codes")
        code = anna_page.get_by_label("Code for item 1").input_value()
        assert_fits_the_screen(anna_page)

        bo.press("link", "Profile")
        bo.press("link", "My items")
        bo.press("link", "Add item")
        bo_page.locator("summary", has_text="Barcode").click()
        bo_page.locator("[name=code]").fill(code)
        bo.press("button", "Save")
        expect(bo_page.get_by_role("heading", name="Brake fluid")).to_be_visible()
        bo_page.goto(bo_page.url.partition("/at-home/")[0])

        anna.press("link", "Brake fluid")
        anna.write("Price per refill", "9.90")
        anna.write("Refill interval", "15000")
        anna_page.get_by_label("Unit").select_option(label="Years")
        anna.press("button", "Send refill offer")
        expect(anna_page.get_by_text("is not a valid refill interval")).to_be_visible()
        anna_page.get_by_label("Unit").select_option(label="Kilometres")
        anna.press("button", "Send refill offer")
        expect(anna_page.get_by_text("Anyone who adds this product")).to_be_visible()
        assert_fits_the_screen(anna_page)

        expect(bo_page.get_by_text("from Anna, every 15000 km")).to_be_visible()
        bo.press("button", "Subscribe")
        bo.write("Vehicle name", "Volvo V70")
        bo.write("Current mileage", "128000")
        bo.press("button", "Save mileage")
        expect(bo_page.get_by_text("Volvo V70 reaches 143000 km")).to_be_visible()
        bo.write("Current mileage", "143200")
        bo.press("button", "Save mileage")
        expect(bo_page.get_by_text("Refill due")).to_be_visible()
        assert_fits_the_screen(bo_page)
        bo.press("button", re.compile(r"Order from Anna for €9.90"))
        bo_page.wait_for_url("**/trade/*")

        origin, _, trade = bo_page.url.partition("/trade/")
        anna_home.wait_for_trade(trade)
        anna_home.post(f"/v1/trades/{trade}/accept")
        for home in street:
            home.wait_for_state(trade, "CONFIRMED")
        pickup_code = bo_home.get(f"/v1/trades/{trade}")["code"]
        anna_home.post(f"/v1/trades/{trade}/handover", {"code": pickup_code})
        wait_for("a restart", lambda: "158200" in bo_home.get("/v1/refills")["refills"][0]["text"])

        bo_page.goto(f"{origin}/things?view=items")
        bo.press("link", "Refills")
        expect(bo_page.get_by_text("Volvo V70 reaches 158200 km")).to_be_visible()
        bo.press("button", "Cancel subscription")
        expect(bo_page.get_by_text("Subscription cancelled.")).to_be_visible()

        anna_page.get_by_text("Send a recall or other notice").click()
        anna.write("Message to the owners", "It boils too soon.")
        anna.press("button", "Send notice")
        bo_page.goto(origin)
        expect(bo_page.get_by_text("Recall from Anna: Brake fluid")).to_be_visible()

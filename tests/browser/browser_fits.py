"""A phone user adds her car, and is notified of a neighbour's offer that fits it."""

from __future__ import annotations

from playwright.sync_api import Browser, expect
from tests.browser.browser_trade import PageDriver
from tests.browser.street import open_web_ui

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

PHONE = {"viewport": {"width": 390, "height": 844}}


def test_a_user_who_adds_her_car_is_notified_of_a_matching_offer_and_can_turn_that_off(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna_home, bo_home = street
    with (
        open_web_ui(browser, anna_home, **PHONE) as anna_page,
        open_web_ui(browser, bo_home, **PHONE) as bo_page,
    ):
        anna, bo = PageDriver(anna_page, by_keys=False), PageDriver(bo_page, by_keys=False)
        anna.press("link", "Profile")
        anna.press("link", "My items")
        anna.write("Make and model", "Volvo V70 2012")
        anna.press("button", "Add car or appliance")
        expect(anna_page.locator("#garage").get_by_role("link")).to_have_text("Volvo V70 2012")
        assert anna_page.evaluate("document.documentElement.scrollWidth") <= 390

        bo.press("link", "Add")
        bo.write("Quick fill", "brake fluid for Volvo V70, 5 euro")
        expect(bo_page.get_by_text("Fits Volvo V70")).to_be_visible()
        bo_page.get_by_role("button", name="Publish").click()

        (notice,) = wait_for("the notification", lambda: anna_home.get("/v1/news")["notices"])
        assert notice["kind"] == "fits"
        assert notice["text"].endswith("fits your Volvo V70 2012.")
        anna.press("button", "Turn off notifications")
        expect(anna_page.get_by_text("compatible listings are off.")).to_be_visible()
        assert not anna_home.home.config().fits_alerts

        anna_page.goto(anna_page.url.partition("/things")[0] + f"/thing/{notice['lot']}")
        expect(anna_page.get_by_text("Fits your Volvo V70 2012")).to_be_visible()

        anna_page.goto(anna_page.url.partition("/thing/")[0] + "/things?view=items")
        anna.press("button", "Remove Volvo V70 2012")
        expect(anna_page.locator("#garage").get_by_role("link")).to_have_count(0)

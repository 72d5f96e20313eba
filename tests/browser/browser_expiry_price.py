"""On a phone, a one-sentence offer of expiring goods gets a suggested falling price."""

from __future__ import annotations

from datetime import date, timedelta

from playwright.sync_api import Browser, expect
from tests.browser.street import open_web_ui

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

SENTENCE = "half a quart of DOT 5.1 brake fluid for Volvo V70, expires in five weeks"


def test_expiring_goods_are_published_at_the_suggested_falling_price(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna, bo = street
    with open_web_ui(browser, anna, viewport={"width": 390, "height": 844}) as page:
        page.goto("/".join(page.url.split("/")[:3]) + "/offer")
        page.get_by_label("Quick fill").fill(SENTENCE)
        page.get_by_role("button", name="946 ml").click()
        suggestion = page.locator("#suggestion")
        expect(suggestion).to_contain_text("only a token price")
        page.get_by_label("What did 473 ml cost new?").fill("12 euro")
        expect(suggestion).to_contain_text("Suggested price: €6")
        expect(suggestion).to_contain_text("original price of €12 for 473 ml")
        best_before = date.today() + timedelta(weeks=5)  # noqa: DTZ011 - the picker's date is local
        expect(page.get_by_label("Best before")).to_have_value(str(best_before))
        expect(suggestion.get_by_role("listitem").last).to_contain_text("€2.40")
        assert page.evaluate("document.documentElement.scrollWidth") <= 390
        page.get_by_role("button", name="Publish for €6").click()
        expect(page.get_by_text("Your listing is live.")).to_be_visible()

    (lot,) = wait_for("the offer", lambda: bo.get("/v1/book", own=0)["lots"])
    assert (lot["name"], lot["remaining"]) == ("DOT 5.1 brake fluid for Volvo V70", 473)
    assert lot["price"]["minor"] == 600
    assert lot["price"]["knots"][-1] == [lot["best_before_ms"], 240]

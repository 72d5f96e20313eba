"""Text from a neighbour is escaped on every page, whatever it contains."""

from __future__ import annotations

from playwright.sync_api import Browser, expect
from tests.browser.street import open_web_ui

from passby.node.lab.demo.local_cluster import LocalNode

MARKUP = "<img src=x onerror=\"document.title='mine'\"></title><script>alert(1)</script>{{ 7*7 }}"


def test_html_markup_in_an_offer_is_shown_as_plain_text_on_every_page(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna, bo = street
    lot = {
        "side": "offer",
        "name": MARKUP,
        "text": MARKUP,
        "unit": "H87",
        "amount": 1,
        "price": {"minor": 100, "per_amount": 1, "currency": "EUR"},
    }
    (listed,) = anna.post("/v1/lots", {"lots": [lot]})["results"]
    bo.wait_for_offer(listed["id"])
    trade = bo.post("/v1/trades", {"lot": listed["id"], "text": MARKUP})["id"]
    anna.wait_for_trade(trade)
    for home in (anna, bo):
        with open_web_ui(browser, home) as page:
            start = page.url
            said: list[str] = []
            page.on("dialog", lambda dialog, said=said: said.append(dialog.message))
            paths = ("", "near", f"thing/{listed['id']}", f"trade/{trade}", "messages", "things")
            for path in paths:
                page.goto(start + path)
                assert page.title().endswith("passby")
                assert page.title() != "mine"
                assert page.locator("img[src=x], main script:not([src^='/static/'])").count() == 0
            page.goto(f"{start}trade/{trade}")
            expect(page.get_by_text("alert(1)").first).to_be_visible()
            assert said == []

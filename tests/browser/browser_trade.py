"""A trade from offer to rating in two browsers: by mouse, by keyboard and without JavaScript."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import Browser, Page, expect
from tests.browser.street import open_web_ui, reload

from passby.node.lab.demo.local_cluster import LocalNode


class PageDriver:
    """Operates a page with the mouse, or with keyboard navigation and Enter."""

    def __init__(self, page: Page, *, by_keys: bool) -> None:
        self.page = page
        self._by_keys = by_keys

    def press(self, role: str, name: str | re.Pattern[str]) -> None:
        found = self.page.get_by_role(role, name=name).first  # type: ignore[arg-type]
        expect(found).to_be_visible()
        if self._by_keys:
            found.press("Enter")  # unlike `keyboard.press`, this waits for a navigation
        else:
            found.click()
        # The next page would miss input that arrives before its deferred scripts have run.
        self.page.wait_for_load_state()

    def write(self, label: str | re.Pattern[str], text: str) -> None:
        fields = self.page.locator("input, textarea")
        field = self.page.get_by_label(label).and_(fields).first
        if self._by_keys:
            field.focus()
            self.page.keyboard.press("Control+a")
            self.page.keyboard.type(text)
        else:
            field.fill(text)


@pytest.mark.parametrize("way", ["clicks", "keys", "no script"])
def test_an_item_is_offered_requested_handed_over_paid_and_rated(
    browser: Browser, street: list[LocalNode], way: str
) -> None:
    anna_home, bo_home = street
    thing = {"clicks": "Garden bench", "keys": "Bread knife", "no script": "Road atlas"}[way]
    options = {"java_script_enabled": way != "no script"}
    with (
        open_web_ui(browser, anna_home, **options) as anna_page,
        open_web_ui(browser, bo_home, **options) as bo_page,
    ):
        anna, bo = (PageDriver(page, by_keys=way == "keys") for page in (anna_page, bo_page))

        anna.press("link", re.compile("^Add$"))
        anna.write("Title", thing)
        anna.write("Price in €", "5")
        anna.press("button", "Publish")
        expect(anna_page.get_by_text("Your listing is live.")).to_be_visible()
        bo_home.wait_for_offer(re.findall("/thing/([0-9a-f]+)", anna_page.url)[0])

        bo.press("link", "Search")
        bo.write("What are you looking for?", thing)
        bo.press("button", "Search")
        bo.press("link", thing)
        bo.press("button", "Send request")
        expect(bo_page.get_by_text("Waiting for Anna to accept")).to_be_visible()
        trade = bo_page.url.rpartition("/")[2]

        anna_home.wait_for_trade(trade)
        anna.press("link", "Home")
        anna.press("button", "Accept")

        bo_home.wait_for_state(trade, "CONFIRMED")
        words = _pickup_code_words(bo_page)

        anna_home.wait_for_state(trade, "CONFIRMED")
        reload(anna_page)
        anna.write(re.compile("four-word code"), " ".join(word[:4] for word in words))
        anna.press("button", "Confirm handover")

        bo_home.wait_for_state(trade, "IN_CUSTODY")
        bo_page.goto(re.sub("/trade/.*", f"/trade/{trade}", bo_page.url))
        bo.press("button", "Everything is OK")

        anna_home.wait_for_state(trade, "DELIVERED")
        reload(anna_page)
        anna.press("button", "Confirm payment")

        bo_home.wait_for_state(trade, "SETTLED")
        if way == "no script":
            reload(bo_page)
        expect(bo_page.get_by_text("once the trade is complete")).to_have_count(0)
        stars = bo_page.get_by_label("5 stars")
        stars.check(force=True)
        bo.write("Write a review", "Just as she said.")
        if way != "no script":
            # Selections and typed text survive a live update.
            anna_home.post(f"/v1/trades/{trade}/rate", {"stars": 4})
            expect(bo_page.get_by_text("Anna’s review")).to_be_visible()
            expect(stars).to_be_checked()
            expect(bo_page.get_by_label("Write a review")).to_have_value("Just as she said.")
        bo.press("button", "Submit review")
        expect(bo_page.get_by_text("Your review", exact=True)).to_be_visible()
        expect(bo_page.get_by_text("How did it go with")).to_have_count(0)
        assert 5 in [one["stars"] for one in bo_home.get(f"/v1/trades/{trade}")["ratings"]]


def _pickup_code_words(page: Page) -> list[str]:
    """Return the four words of the pickup code."""
    reload(page)
    words = page.locator("#slip").inner_text().split()
    assert len(words) == 4
    return words

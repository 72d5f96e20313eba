"""Pages update live when a neighbour acts, without disturbing text that is being typed."""

from __future__ import annotations

from pathlib import Path

import pytest
from playwright.sync_api import Browser, Page, Route, expect
from tests.browser.street import connected_nodes, open_web_ui

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

TYPED = "Could I come a little later, when"
ASKED = "Waiting for Anna to accept or decline."


def lot(name: str) -> dict[str, object]:
    price = {"minor": 0, "per_amount": 1, "currency": "EUR"}
    return {"side": "offer", "name": name, "unit": "H87", "amount": 1, "price": price}


def offer(home: LocalNode, name: str) -> str:
    (found,) = home.post("/v1/lots", {"lots": [lot(name)]})["results"]
    return str(found["id"])


def ask(home: LocalNode, other: LocalNode, name: str) -> str:
    """Have `other` list an item and `home` request it. Return the trade."""
    thing = offer(other, name)
    home.wait_for_offer(thing)
    trade = str(home.post("/v1/trades", {"lot": thing})["id"])
    other.wait_for_trade(trade)
    return trade


def test_a_new_offer_appears_on_a_neighbours_page_without_a_reload(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna, bo = street
    with open_web_ui(browser, bo) as page:
        page.get_by_role("link", name="Search").first.click()
        expect(page.get_by_role("heading", name="Kite")).to_have_count(0)
        offer(anna, "Kite")
        expect(page.get_by_role("heading", name="Kite")).to_be_visible()


@pytest.mark.parametrize("where", ["the only tab", "a tab that waits", "a page that still loads"])
def test_a_sellers_acceptance_appears_on_the_buyers_page_without_a_reload(
    browser: Browser, street: list[LocalNode], where: str
) -> None:
    anna, bo = street
    trade = ask(bo, anna, f"Wheelbarrow for {where}")
    with open_web_ui(browser, bo) as first:
        address = f"{first.url}trade/{trade}"
        tabs = [first] if where == "the only tab" else [first, first.context.new_page()]
        held: list[Route] = []
        if where == "a page that still loads":
            tabs[1].route("**/live.js?*", held.append)
        for tab in tabs:
            tab.goto(address, wait_until="commit")
            expect(tab.get_by_text(ASKED)).to_be_visible()
        anna.post(f"/v1/trades/{trade}/accept")
        expect(first.get_by_text(ASKED)).to_have_count(0)
        # The other tab's event arrives before this page's listener script has loaded.
        assert bool(held) == (where == "a page that still loads")
        for script in held:
            script.continue_()
        expect(tabs[-1].get_by_text(ASKED)).to_have_count(0)


@pytest.mark.long
def test_listings_appear_after_joining_a_neighbour(browser: Browser, tmp_path: Path) -> None:
    with connected_nodes(tmp_path, "Anna") as (anna,), connected_nodes(tmp_path, "Bo") as (bo,):
        offer(anna, "Kite")
        with open_web_ui(browser, bo) as page:
            expect(page.get_by_role("heading", name="Welcome to passby")).to_be_visible()
            bo.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})
            expect(page.get_by_role("heading", name="Kite")).to_be_visible()
            expect(page.get_by_text("1 neighbour online")).to_be_visible()
            expect(page.get_by_role("heading", name="Welcome to passby")).to_have_count(0)


@pytest.mark.long
def test_a_live_update_refreshes_all_sections_of_a_page_with_one_request(
    browser: Browser, street: list[LocalNode]
) -> None:
    with open_web_ui(browser, street[1]) as page:
        page.goto(f"{page.url}near")
        assert page.locator('[hx-get="/near"]:not([data-sifts])').count() > 1
        asked: list[str] = []
        page.on("request", lambda request: asked.append(request.url))
        # The second event arrives while all regions are still handling the first.
        with page.expect_response("**/near"):
            page.evaluate("for (const _ of '12') htmx.trigger(document.body, 'offers')")
        page.wait_for_timeout(1000)
        assert len([url for url in asked if url.endswith("/near")]) == 1


@pytest.mark.parametrize("what", ["a neighbour's word", "a lost connection", "a restart"])
def test_typed_text_survives_live_updates(
    browser: Browser, street: list[LocalNode], what: str
) -> None:
    anna, bo = street
    trade = ask(bo, anna, f"Lantern, {what}")
    with open_web_ui(browser, bo) as page:
        page.goto(f"{page.url}trade/{trade}")
        field = page.get_by_label("Message Anna")
        field.press_sequentially(TYPED)
        if what == "a lost connection":
            unread = bo.get("/v1/threads")["unread"]
            page.context.set_offline(True)
            anna.post(f"/v1/trades/{trade}/say", {"text": "Ring twice."})
            wait_for("the word", lambda: bo.get("/v1/threads")["unread"] > unread)
            page.wait_for_timeout(1000)  # the page gets the event but cannot fetch the update
            page.context.set_offline(False)
        elif what == "a restart":
            bo.stop()
            bo.start()
            bo.wait_until_up()
            bo.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})
            anna.post(f"/v1/trades/{trade}/say", {"text": "Ring twice."})
        else:
            anna.post(f"/v1/trades/{trade}/say", {"text": "Ring twice."})
        expect(page.get_by_text("Ring twice.")).to_be_visible()
        expect(field).to_have_value(TYPED)
        expect(field).to_be_focused()


@pytest.mark.long
def test_a_listing_page_keeps_its_content_when_the_seller_closes_the_listing(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna, bo = street
    thing = offer(anna, "Sandbox")
    bo.wait_for_offer(thing)
    with open_web_ui(browser, bo) as page:
        page.goto(f"{page.url}thing/{thing}")
        with page.expect_response(lambda answer: answer.status == 410) as gone:
            anna.post(f"/v1/lots/{thing}/close")
        gone.value.finished()
        page.wait_for_timeout(300)
        expect(page.locator("#price")).to_contain_text("Free")


@pytest.mark.long
def test_each_of_eight_tabs_is_up_to_date_when_brought_to_the_front(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna, bo = street
    with open_web_ui(browser, bo) as first:
        near = f"{first.url}near"
        tabs: list[Page] = [first, *(first.context.new_page() for _ in range(7))]
        for tab in tabs:
            tab.goto(near)
        offer(anna, "Sledge for eight")
        for tab in tabs:
            tab.bring_to_front()
            expect(tab.get_by_role("heading", name="Sledge for eight")).to_be_visible()

"""The tabs, Home, Search and the pages for own listings, items and alerts, on a phone.

With PICTURES=FOLDER, the screens are saved there.
"""

from __future__ import annotations

from pathlib import Path
from urllib.parse import urljoin

from playwright.sync_api import Browser, expect
from tests.browser.browser_search import check_page
from tests.browser.invited import PHONE, offer
from tests.browser.street import connected_nodes, open_web_ui

from passby.node.lab.demo.local_cluster import LocalNode

TABS = ["Home", "Search", "Add", "Inbox", "Profile"]


def test_a_user_without_neighbours_is_welcomed_and_sees_no_error(
    browser: Browser, tmp_path: Path
) -> None:
    with connected_nodes(tmp_path, "Anna") as (anna,), open_web_ui(browser, anna, **PHONE) as page:
        expect(page.get_by_role("heading", level=1)).to_have_text("Welcome to passby")
        expect(page.get_by_role("link", name="Add a listing")).to_be_in_viewport()
        check_page(page, "home-alone")
        page.get_by_role("link", name="Search", exact=True).click()
        expect(page.get_by_text("No neighbours found yet.")).to_be_visible()
        expect(page.locator(".state .bar")).to_have_count(0)


def test_search_results_opened_from_the_home_page_can_be_sorted_and_filtered(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna, bo = street
    offer(anna, "Children's bike", 4500)
    offer(anna, "Racing bike", 20_000)
    offer(anna, "Cargo bike", lent_s=86_400)
    offer(anna, "Folding bike")
    offer(anna, "Ladder", 99_900, side="request")
    per_kg = {"minor": 200, "per_amount": 1000, "currency": "EUR"}
    bo.wait_for_offer(offer(anna, "Apples", unit="GRM", amount=10_000, price=per_kg))
    with open_web_ui(browser, bo, **PHONE) as page:
        box, names = page.get_by_role("searchbox"), page.locator("#things h3")
        expect(box).to_be_in_viewport()
        expect(page.locator(".shelf li", has_text="Apples")).to_be_in_viewport()
        expect(page.locator(".shelf li", has_text="Apples")).to_contain_text("€2 / kg")
        expect(page.locator(".shelf li", has_text="Cargo")).to_contain_text("Free to borrow")
        check_page(page, "home")
        box.fill("fiets")
        box.press("Enter")
        page.wait_for_load_state()
        expect(names).to_have_count(4)
        for label, expected in [("Free", "Folding bike"), ("To borrow", "Cargo bike")]:
            page.get_by_role("radio", name=label).check()
            expect(names).to_have_text([expected])
        page.get_by_role("radio", name="For sale").check()
        page.get_by_label("Sort by").select_option("Price: high to low")
        expect(names).to_have_text(["Racing bike", "Children's bike"])
        check_page(page, "search")
        page.locator(".filters summary").click()
        page.get_by_label("Max. price").fill("50")
        page.get_by_label("Max. price").blur()
        expect(names).to_have_text(["Children's bike"])
        check_page(page, "search-filters")
        page.get_by_label("Category").select_option("Furniture")
        expect(page.get_by_text("No listings match your search.")).to_be_visible()
        page.get_by_role("link", name="Clear filters").click()
        expect(names).to_have_count(4)
        box.fill("friut")
        box.press("Enter")
        expect(names).to_have_text(["Apples"])
        expect(page.locator("#map")).to_be_hidden()
        page.get_by_role("link", name="Map", exact=True).click()
        expect(page.locator("#map")).to_be_in_viewport()
        expect(page.locator("#things")).to_be_hidden()
        check_page(page, "search-map")
        page.get_by_role("link", name="List", exact=True).click()
        names.get_by_role("link").click()
        expect(page.locator(".back")).to_be_visible()
        tabs = page.get_by_role("navigation", name="Main menu").get_by_role("link")
        expect(tabs).to_have_text(TABS)
        expect(tabs.last).to_be_in_viewport()
        tabs.nth(1).click()
        expect(box).to_have_value("friut")
        page.wait_for_load_state()
        tabs.nth(1).click()  # on the search page, the tab starts a new search
        expect(box).to_have_value("")
        page.wait_for_load_state()
        page.get_by_role("radio", name="Wanted").check()
        expect(names).to_have_text(["Ladder"])


def test_own_listings_items_and_search_alerts_each_have_their_own_page(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna, _bo = street
    offer(anna, "Kettle")
    with open_web_ui(browser, anna, **PHONE) as page:
        page.goto(urljoin(page.url, "/things"))
        expect(page.get_by_role("link", name="Kettle")).to_be_visible()
        expect(page.locator(".back")).to_have_text("Profile")
        check_page(page, "my-listings")
        page.get_by_role("link", name="My items").click()
        expect(page.locator("#garage")).to_be_visible()
        check_page(page, "my-items")
        page.goto(urljoin(page.url, "/things#garage"))
        expect(page.locator("section#garage")).to_be_in_viewport()
        page.get_by_role("link", name="Alerts").click()
        page.get_by_role("link", name="Create an alert").click()
        page.get_by_label("What are you looking for?").fill("trumpet")
        page.locator("summary", has_text="End date").click()
        expect(page.get_by_label("End date")).to_have_attribute("type", "date")
        check_page(page, "create-alert")
        page.get_by_role("button", name="Start looking").click()
        expect(page.locator("li", has_text="Trumpet")).to_contain_text("No matches yet")
        check_page(page, "alerts")
        page.get_by_role("button", name="Delete alert").click()
        expect(page.get_by_text("No alerts yet.")).to_be_visible()

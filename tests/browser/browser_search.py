"""Everyday tasks on a phone: joining, offering and searching.

With PICTURES=FOLDER, the screens are saved there.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from io import BytesIO
from pathlib import Path
from typing import Final
from urllib.parse import urljoin

import pytest
from PIL import Image
from playwright.sync_api import Browser, Page, expect
from tests.browser.axe import run_axe
from tests.browser.invited import PHONE, ask_first_question, host, new_phone, offer
from tests.browser.street import open_web_ui
from tests.node.features.guest_hosting.conftest import Operator
from tests.node.web.browsers import CELL
from tests.node.web.test_setup_wizard import passby
from tests.shell import run_passby

from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

CLICKS_MAX: Final = 8
OVER: Final = "document.documentElement.scrollWidth - document.documentElement.clientWidth"


@pytest.fixture(scope="module")
def ada(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Operator]:
    with host(tmp_path_factory.mktemp("f")) as found:
        yield found


@pytest.fixture(scope="module")
def bo(ada: Operator, tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalNode]:
    found = LocalNode(
        tmp_path_factory.mktemp("f") / "bo", "Bo", CELL, *free_ports(1), machine_clock()
    )
    found.start()
    try:
        found.wait_until_up()
        found.post("/v1/join", {"address": ada.get("/v1/invite")["link"]})
        yield found
    finally:
        found.stop()


def check_page(page: Page, name: str) -> None:
    """Assert that the screen is accessible and does not overflow."""
    if folder := os.environ.get("PICTURES"):
        page.screenshot(path=Path(folder) / f"{name}.png", full_page=True)
    assert page.evaluate(OVER) <= 0
    found = run_axe(page).response["violations"]
    assert [(one["id"], one["nodes"][0]["html"]) for one in found] == []


def press(page: Page, name: str) -> None:
    named = page.get_by_role("link", name=name).or_(page.get_by_role("button", name=name))
    named.first.click()
    page.wait_for_load_state()


def find(page: Page, words: str) -> None:
    press(page, "Search")
    page.get_by_label("What are you looking for?").fill(words)
    page.get_by_role("button", name="Search").click()
    page.wait_for_load_state()


def test_a_new_user_who_enters_an_invite_link_in_setup_sees_the_inviters_listings(
    browser: Browser, ada: Operator, tmp_path: Path
) -> None:
    offer(ada, "Garden table")
    home = tmp_path / "h"
    here = ("--page", "127.0.0.1:0", "--listen", "/ip4/127.0.0.1/tcp/0", "--no-mdns")
    with passby(home, "start", *here) as start, new_phone(browser) as (page, _):
        try:
            assert start.stdout
            page.goto(re.findall(r"http://\S+", start.stdout.readline())[0])
            page.get_by_label("Your name").fill("Marta")
            page.get_by_label("Your area", exact=True).fill("1017 Amsterdam")
            page.get_by_label("No, not now").check()
            page.get_by_text("I have an invite link").click()
            page.get_by_label("Invite link", exact=True).fill(ada.get("/v1/invitation")["message"])
            press(page, "Create profile")
            press(page, "Search")
            expect(page.locator("li", has_text="Garden table")).to_contain_text("minutes’ walk")
        finally:
            start.terminate()
            run_passby("--home", str(home), "down")


@pytest.mark.long
def test_a_photo_added_to_an_offer_appears_in_another_users_search_results(
    browser: Browser, ada: Operator, bo: LocalNode
) -> None:
    photo = BytesIO()
    Image.new("RGB", (800, 600), "#2060c0").save(photo, "JPEG")
    with open_web_ui(browser, ada, **PHONE) as page:
        press(page, "Add")
        expect(page.get_by_text("Add photos")).to_be_in_viewport()
        check_page(page, "offer")
        with page.expect_file_chooser() as asked:
            page.get_by_label("Add photos").click()
        asked.value.set_files(
            {"name": "a.jpg", "mimeType": "image/jpeg", "buffer": photo.getvalue()}
        )
        page.get_by_label("Quick fill").fill("Blue tandem, 40 euro")
        expect(page.locator("aside h3")).to_have_text("Blue tandem")
        expect(page.locator("aside canvas")).to_be_visible()
        check_page(page, "offer-filled")
        press(page, "Publish")
        expect(page.get_by_text("Your listing is live.")).to_be_visible()
    with open_web_ui(browser, bo, **PHONE) as page:
        find(page, "tandem")
        shown = page.locator("li", has_text="Blue tandem").locator("img")
        expect(shown).to_have_js_property("naturalWidth", 320)


def test_a_german_search_term_finds_english_listings_and_filters_apply_immediately(
    browser: Browser, ada: Operator, bo: LocalNode
) -> None:
    things = {"Old bike": 0, "Red bike": 4000, "Mountain bike": 9000, "Bike lock": 0}
    for name, minor in (things | {"Honig": 500, "Hammer": 0, "Curtains": 0}).items():
        last = offer(ada, name, minor)
    bo.wait_for_offer(last)
    with open_web_ui(browser, bo, **PHONE) as page:
        names = page.locator("#things h3")
        find(page, "Fahrrad")
        for name in ("Old bike", "Red bike", "Mountain bike"):
            expect(names.filter(has_text=name)).to_be_visible()
        expect(names.filter(has_text="Bike lock")).to_have_count(0)
        page.get_by_role("radio", name="Free").check()
        expect(names).to_have_text(["Old bike"])
        press(page, "Old bike")
        expect(page.get_by_role("button", name="Send request")).to_be_visible()
        page.go_back()
        expect(names).to_have_text(["Old bike"])
        for tab in ("Inbox", "Profile", "Search"):
            press(page, tab)
        expect(names).to_have_text(["Old bike"])
        press(page, "Search")
        check_page(page, "near")
        page.locator(".filters summary").click()
        page.get_by_label("Category").focus()
        page.get_by_label("Category").select_option("Food & drink")
        expect(names).to_have_text(["Honig"])
        expect(page.get_by_label("Category")).to_be_focused()
        offer(ada, "Sofa")
        offer(ada, "Tomatoes")
        expect(names.filter(has_text="Tomatoes")).to_be_visible()
        expect(names.filter(has_text="Sofa")).to_have_count(0)


@pytest.mark.long
def test_an_invited_user_can_ask_about_a_listing_within_eight_clicks(
    browser: Browser, ada: Operator
) -> None:
    offer(ada, "Wooden ladder")
    with open_web_ui(browser, ada, **PHONE) as page:
        page.goto(f"{page.url}invite")
        check_page(page, "invite")
        (link,) = re.findall(r"https://\S+", page.locator("#address").input_value())
    with new_phone(browser) as (page, clicks):
        page.goto(link)
        expect(page.get_by_role("heading", name="Ada has invited you")).to_be_visible()
        check_page(page, "invitation")
        ask_first_question(page, link, ada, "Wooden ladder")
        assert 0 < len(clicks) <= CLICKS_MAX
        assert ada.guests.names() == ["Cleo"]
        wait_for("Ada's trust", lambda: "Cleo" in str(ada.get("/v1/vouches")))
        page.goto(link)
        press(page, "I've already signed up")
        expect(page.get_by_role("link", name="Cleo")).to_be_visible()


@pytest.mark.long
def test_an_offered_inventory_item_shows_its_repair_history_to_other_users(
    browser: Browser, ada: Operator, bo: LocalNode
) -> None:
    with open_web_ui(browser, ada, **PHONE) as page:
        press(page, "Profile")
        press(page, "My items")
        press(page, "Add item")
        page.get_by_label("Item name").fill("Cordless drill")
        press(page, "Save")
        page.get_by_label("Note (optional)").fill("new battery")
        press(page, "Repaired")
        expect(page.get_by_role("list", name="History")).to_contain_text("new battery")
        press(page, "Give away")
        expect(page.get_by_text("Your listing is live.")).to_be_visible()
    with open_web_ui(browser, bo, **PHONE) as page:
        find(page, "Bohrmaschine")
        press(page, "Cordless drill")
        expect(page.locator("#history")).to_contain_text(
            re.compile("mended|repaired", re.IGNORECASE)
        )


def test_a_search_alert_reports_a_matching_offer_without_publishing_a_request(
    browser: Browser, ada: Operator, bo: LocalNode
) -> None:
    with open_web_ui(browser, bo, **PHONE) as page:
        find(page, "sewing machine")
        press(page, "Create an alert")
        expect(page.get_by_role("radio", name="Create an alert")).to_be_checked()
        press(page, "Start looking")
        expect(page.get_by_text("No matches yet")).to_be_visible()
        assert bo.get("/v1/book", own=1, side="request")["lots"] == []
        bo.wait_for_offer(offer(ada, "Alte Nähmaschine"))
        press(page, "Home")
        expect(page.get_by_text("your alert: Alte Nähmaschine")).to_be_visible()


@pytest.mark.long
def test_a_refused_form_shows_an_error_on_screen(browser: Browser, bo: LocalNode) -> None:
    with open_web_ui(browser, bo, **PHONE) as page:
        for path, button, what in [
            ("/look", "Start looking", "cat food, pickup at Xqzzyville"),
            ("/offer", "Publish", "jam, 2 euro, pickup at Xqzzyville"),
        ]:
            page.goto(urljoin(page.url, path))
            page.locator("#what").fill(what)
            expect(page.locator(".fine")).to_be_visible()
            press(page, button)
            expect(page.locator(".wrong").first).to_be_in_viewport()


@pytest.mark.long
def test_the_map_shows_the_users_location_and_the_places_that_they_save(
    browser: Browser, bo: LocalNode
) -> None:
    with open_web_ui(browser, bo, **PHONE) as page:
        press(page, "Search")
        press(page, "Map")
        drawn = page.locator("svg.map")
        for known in ("you", "1013", "1017"):
            expect(drawn.get_by_text(known, exact=True)).to_be_visible()
        press(page, "Saved places")
        press(page, "near 1017")
        page.get_by_label("Name of the place").fill("school")
        check_page(page, "places")
        press(page, "Save place")
        page.get_by_label("Name of the place").fill("station")
        page.get_by_label("Location", exact=True).fill("1013")
        press(page, "Save place")
        press(page, "Search")
        press(page, "Map")
        expect(drawn.locator(".land")).to_have_count(3)
        for own in ("school", "station"):
            expect(drawn.get_by_text(own)).to_be_visible()
        check_page(page, "map")

"""The place picker on a phone: in setup, Settings and routes, with and without JavaScript."""

from __future__ import annotations

import re
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import pytest
from playwright.sync_api import Browser, Locator, expect
from tests.browser.browser_street_map import PHONE, agree, check, go
from tests.browser.street import TIMEOUT_MS, open_web_ui
from tests.node.features.street_map.local_tiles import local_tiles
from tests.node.home.test_streets import install_streets
from tests.node.web.test_setup_wizard import passby
from tests.shell import run_passby

from passby.geo.cells import cell_at, cell_text
from passby.geo.places.reverse_geocode import apart_km
from passby.node.home._streets import StreetEntry
from passby.node.home.data_directory import Home
from passby.node.lab.demo.local_cluster import LocalNode

HERE: Final = ("--page", "127.0.0.1:0", "--listen", "/ip4/127.0.0.1/tcp/0", "--no-mdns")
SOUTH_BANK: Final = (53.949, -1.088)


def pin_of(picker: Locator) -> tuple[float, float]:
    latitude, longitude = picker.locator("svg.map").get_attribute("data-centre").split(",")
    return float(latitude), float(longitude)


def destination(node: LocalNode) -> tuple[str, tuple[float, float]]:
    place = node.get("/v1/routes")["routes"][-1]["places"][-1]
    return place["name"], (round(place["latitude"], 5), round(place["longitude"], 5))


@pytest.mark.long
def test_setup_warns_that_a_postcode_is_imprecise_and_accepts_the_phones_gps_location(
    browser: Browser, tmp_path: Path
) -> None:
    home = tmp_path / "new"
    with ExitStack() as cleanup:
        cleanup.callback(run_passby, "--home", str(home), "down")
        start = cleanup.enter_context(passby(home, "start", *HERE))
        cleanup.callback(start.terminate)
        context = cleanup.enter_context(browser.new_context(viewport=PHONE, locale="en-GB"))
        context.set_default_timeout(TIMEOUT_MS)
        page = context.new_page()
        page.goto(re.findall(r"http://\S+", start.stdout.readline())[0])
        picker, title = page.locator("place-picker"), page.locator("[data-title]")
        page.get_by_label("Your name").fill("Marta")
        page.get_by_label("No, not now").check()
        page.get_by_role("button", name="Use my location").click()
        expect(picker).to_contain_text("Couldn't get your location.")

        page.get_by_label("Your area", exact=True).fill("YO23 1NA")
        expect(title).to_contain_text("Askham Richard")
        expect(title).to_contain_text("only the middle of a large postcode district")
        check(page, "picker-setup")
        picker.locator("svg.map circle:has(+ text:text-is('York'))").click()
        expect(title).to_have_text("York")

        context.grant_permissions(["geolocation"])
        context.set_geolocation({"latitude": SOUTH_BANK[0], "longitude": SOUTH_BANK[1]})
        page.get_by_role("button", name="Use my location").click()
        expect(picker.locator(".picked")).to_have_attribute("data-pin", "53.94900,-1.08800")
        page.get_by_role("button", name="Create profile").click()
        expect(page.get_by_role("link", name="Profile", exact=True)).to_be_visible()
        assert Home.open(home).config().cell == cell_text(cell_at(*SOUTH_BANK))


def test_a_route_destination_is_found_by_street_name_and_adjusted_by_clicking_the_map(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna = street[0]
    streets = [("Diemen", (52.34, 4.96)), ("Weesp", (52.31, 5.04))]
    install_streets(anna.home.path, [StreetEntry("Kerkstraat", *street) for street in streets])
    with local_tiles() as tiles, open_web_ui(browser, anna, viewport=PHONE) as page:
        anna.post("/v1/settings", {"key": "tile_server", "value": tiles.template})
        agree(anna)
        go(page, "/routes")
        picker = page.locator("#to-picker")
        page.get_by_label("To", exact=True).fill("Kerkstraat")
        page.keyboard.press("Enter")
        picker.get_by_label("Kerkstraat, Weesp").check()
        expect(picker.locator("[data-title]")).to_have_text("Kerkstraat, Weesp")
        picker.locator(".area-map").scroll_into_view_if_needed()
        expect(picker.locator(".streets")).to_be_visible()
        check(page, "picker-route")

        picker.locator(".streets").click(position={"x": 250, "y": 60})
        expect(picker.locator("[data-title]")).not_to_contain_text("Kerkstraat")
        expect(picker.locator(".streets")).to_be_visible()
        pin = pin_of(picker)
        assert pin[0] > 52.31
        assert pin[1] > 5.04
        page.get_by_label("I leave at").fill("08:15")
        page.get_by_role("button", name="Save route").click()
        expect(page.get_by_text("Route saved.")).to_be_visible()
        anna.post("/v1/settings", {"key": "map_tiles", "value": "false"})
    assert destination(anna)[1] == pin


@pytest.mark.long
def test_an_unrecognised_route_destination_can_be_corrected_without_javascript(
    browser: Browser, street: list[LocalNode]
) -> None:
    bo = street[1]
    with open_web_ui(browser, bo, viewport=PHONE, java_script_enabled=False) as page:
        go(page, "/routes")
        picker = page.locator("#to-picker")
        expect(picker.get_by_role("button", name="Use my location")).to_be_hidden()
        page.get_by_label("To", exact=True).fill("Qwertzuiop, Utrecht")
        page.get_by_label("I leave at").fill("08:15")
        page.get_by_role("button", name="Save route").click()
        expect(picker).to_contain_text("Could not understand “Qwertzuiop”")
        assert bo.get("/v1/routes")["routes"] == []
        start = pin_of(picker)
        picker.get_by_role("button", name="Move north").click()
        expect(picker).not_to_contain_text("Could not understand")
        expect(page.get_by_role("alert")).to_have_count(0)
        pin = pin_of(picker)
        assert pin[0] > start[0]
        page.get_by_role("button", name="Save route").click()
        expect(page.get_by_text("Route saved.")).to_be_visible()
    assert destination(bo)[1] == pin


@pytest.mark.long
def test_the_home_location_in_settings_can_be_moved_with_the_keyboard(
    browser: Browser, street: list[LocalNode]
) -> None:
    bo = street[1]
    before = bo.home.config().cell
    with open_web_ui(browser, bo, viewport=PHONE) as page:
        go(page, "/node")
        page.get_by_text("Name and address").click()
        picker = page.locator("place-picker")
        expect(picker.locator("[data-title]")).to_contain_text("Amsterdam")
        check(page, "picker-settings")
        page.locator("#you").get_by_role("button", name="Save").click()
        expect(page.get_by_text("Changes saved.")).to_be_visible()
        assert bo.home.config().cell == before

        start = pin_of(picker)
        picker.get_by_role("button", name="Move east").press("Enter")
        expect(picker.locator(".picked")).not_to_have_attribute("data-pin", "")
        expect(picker.get_by_role("button", name="Move east")).to_be_focused()
        pin = pin_of(picker)
        assert 0.8 < apart_km(start, pin) < 1
        page.locator("#you").get_by_role("button", name="Save").click()
        expect(page.get_by_text("passby is restarting")).to_be_visible()
        expect(page.get_by_text("Changes saved.")).to_be_visible()
    assert bo.home.config().cell == cell_text(cell_at(*pin)) != before

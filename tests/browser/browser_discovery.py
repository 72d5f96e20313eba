"""Public discovery in setup, on the home page and in Settings, on a 390 px wide phone."""

from __future__ import annotations

import re
from contextlib import ExitStack
from pathlib import Path

from playwright.sync_api import Browser, expect
from tests.browser.browser_settings import HERE, PHONE, check_page
from tests.browser.street import TIMEOUT_MS, connected_nodes, open_web_ui
from tests.node.features.neighbour_search.closed_server import closed_server
from tests.node.web.every_state import listing_body, publish_listings
from tests.node.web.test_setup_wizard import passby
from tests.shell import run_passby

from passby.node.home.data_directory import Home

OFFLINE = "Can’t search for neighbours right now."


def test_setup_requires_a_choice_about_public_discovery_and_settings_can_turn_it_off(
    browser: Browser, tmp_path: Path
) -> None:
    home = tmp_path / "h"
    with ExitStack() as cleanup:
        server = cleanup.enter_context(closed_server())
        start = cleanup.enter_context(passby(home, "start", *HERE, "--discovery-server", server))
        cleanup.callback(run_passby, "--home", str(home), "down")
        cleanup.callback(start.terminate)
        assert start.stdout
        page = cleanup.enter_context(browser.new_context(**PHONE, locale="en-GB")).new_page()
        page.set_default_timeout(TIMEOUT_MS)
        page.goto(re.findall(r"http://\S+", start.stdout.readline())[0])
        page.get_by_label("Your name").fill("Marta")
        page.get_by_label("Your area", exact=True).fill("Haarlem")
        expect(page.get_by_text("your IP address and roughly where you live")).to_be_visible()
        expect(page.get_by_text("your IP address and your area to about 250 km²")).to_be_hidden()
        expect(page.locator("[name=public_discovery]:invalid")).to_have_count(2)
        check_page(page, "discovery-setup")
        page.get_by_label("Yes, let them find me").check()
        page.get_by_role("button", name="Create profile").click()

        expect(page.get_by_text(OFFLINE)).to_be_visible()
        check_page(page, "discovery-offline")
        page.get_by_role("button", name="Search again").click()
        page.get_by_role("link", name="Profile", exact=True).click()
        page.get_by_role("link", name="Settings").click()
        page.locator("summary", has_text="Public discovery").click()
        expect(page.get_by_text("While public discovery is on, anyone can see")).to_be_visible()
        check_page(page, "discovery-settings")
        page.get_by_role("button", name="Turn off public discovery").click()
        expect(page.get_by_role("button", name="Turn on public discovery")).to_be_visible()
        assert not Home.open(home).config().public_discovery


def test_the_status_of_neighbour_discovery_updates_without_a_page_reload(
    browser: Browser, tmp_path: Path
) -> None:
    with (
        closed_server() as server,
        connected_nodes(tmp_path, "Anna") as (anna,),
        connected_nodes(tmp_path, "Bo") as (bo,),
        open_web_ui(browser, anna, **PHONE) as page,
    ):
        card = page.locator("#neighbour-search")
        expect(card).to_contain_text("No neighbours found yet.")
        check_page(page, "discovery-alone")
        link_field = page.get_by_label("Got an invite link?")
        link_field.fill("passby://join/half-typed")
        link_field.blur()
        anna.post("/v1/settings", {"key": "discovery_servers", "value": server})
        anna.post("/v1/settings", {"key": "public_discovery", "value": "true"})
        expect(card).to_contain_text(OFFLINE)
        assert link_field.input_value() == "passby://join/half-typed"
        anna.post("/v1/settings", {"key": "public_discovery", "value": "false"})
        expect(card.get_by_role("button", name="Turn on public discovery")).to_be_visible()

        page.get_by_role("link", name="Search", exact=True).click()
        expect(card.get_by_role("link", name="Invite a neighbour")).to_be_visible()
        check_page(page, "discovery-near")
        bo.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})
        expect(card).to_contain_text("Connected: Bo. No listings from neighbours yet.")
        page.get_by_role("link", name="Home").first.click()
        check_page(page, "discovery-nothing-listed")
        publish_listings(bo, listing_body("Kite"))
        expect(page.get_by_role("heading", name="Kite")).to_be_visible()
        expect(card).to_have_count(0)

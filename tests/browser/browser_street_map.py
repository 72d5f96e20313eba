"""The street map on a phone, against a local tile server."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final
from urllib.parse import urljoin

import pytest
from playwright.sync_api import Browser, Page, expect
from tests.browser.axe import run_axe
from tests.browser.street import open_web_ui, reload
from tests.node.features.street_map.local_tiles import LocalTiles, local_tiles

from passby.geo.cells import cell_at, cell_text, centre_of, parse_cell
from passby.geo.map_cells import map_around
from passby.node.lab.demo.local_cluster import LocalNode

PHONE: Final = {"width": 390, "height": 844}
MAP: Final = "/near?view=map"
EAST: Final = (52.375, 4.9)


@pytest.fixture
def tiles(street: list[LocalNode]) -> Iterator[LocalTiles]:
    """Yield a local tile server, configured on the first node with map tiles still disabled."""
    with local_tiles() as server:
        street[0].post("/v1/settings", {"key": "map_tiles", "value": "false"})
        street[0].post("/v1/settings", {"key": "tile_server", "value": server.template})
        yield server


def offer(street: list[LocalNode], name: str, at: tuple[float, float] = EAST) -> str:
    price = {"minor": 0, "per_amount": 1, "currency": "EUR"}
    lot = {"side": "offer", "name": name, "unit": "H87", "amount": 1, "price": price}
    lot["radius_m"] = 10_000  # wide enough to reach Anna's home from the edge of her map
    added = street[1].post("/v1/lots", {"lots": [{**lot, "lat": at[0], "lon": at[1]}]})
    lot_id: str = added["results"][0]["id"]
    street[0].wait_for_offer(lot_id)
    return lot_id


def agree(node: LocalNode) -> None:
    node.post("/v1/settings", {"key": "map_tiles", "value": "true"})


def go(page: Page, path: str) -> None:
    page.goto(urljoin(page.url, path))


def wait_for_streets(page: Page) -> None:
    page.locator(".area-map").scroll_into_view_if_needed()
    expect(page.locator(".streets")).to_be_visible()
    expect(page.locator(".streets canvas:not([data-drawn])")).to_have_count(0)
    expect(page.locator("svg.map")).to_be_hidden()


def check(page: Page, name: str) -> None:
    if folder := os.environ.get("PICTURES"):
        page.screenshot(path=Path(folder) / f"{name}.png", full_page=True, animations="disabled")
    assert page.evaluate("document.documentElement.scrollWidth") <= PHONE["width"]
    violations = run_axe(page).response["violations"]
    assert [(violation["id"], violation["nodes"][0]["html"]) for violation in violations] == []


def test_tiles_are_requested_only_after_consent_and_only_once(
    browser: Browser, street: list[LocalNode], tiles: LocalTiles
) -> None:
    offer(street, "Ladder")
    with open_web_ui(browser, street[0], viewport=PHONE) as page:
        go(page, MAP)
        expect(page.locator("svg.map")).to_be_visible()
        page.get_by_role("link", name="Show street map").click()
        expect(page.get_by_text("Your IP address")).to_be_visible()
        check(page, "map-consent")
        assert tiles.requests == []

        page.get_by_role("button", name="Turn on street map").click()
        wait_for_streets(page)
        expect(page.get_by_role("link", name="© OpenStreetMap contributors")).to_be_visible()
        check(page, "map-search")
        downloaded = list(tiles.paths)
        assert len(downloaded) == page.locator(".streets canvas").count() > 0

    with open_web_ui(browser, street[0], viewport=PHONE) as page:  # with an empty browser cache
        go(page, MAP)
        wait_for_streets(page)
        assert tiles.paths == downloaded

        go(page, "/node")
        page.get_by_role("link", name="Street map").click()
        page.get_by_role("button", name="Turn off street map").click()
        expect(page.get_by_role("button", name="Turn on street map")).to_be_visible()
        go(page, MAP)
        expect(page.locator("svg.map")).to_be_visible()
        expect(page.locator("street-map")).to_have_count(0)
        assert tiles.paths == downloaded


@pytest.mark.long
@pytest.mark.usefixtures("tiles")
def test_the_map_keeps_its_zoom_on_a_live_update_and_clicking_an_area_opens_its_listings(
    browser: Browser, street: list[LocalNode]
) -> None:
    south = (52.367, 4.884)
    offer(street, "Teapot")
    agree(street[0])
    with open_web_ui(browser, street[0], viewport=PHONE) as page:
        go(page, MAP)
        wait_for_streets(page)
        zoom_out = page.get_by_role("button", name="Zoom out")
        zoom_out.click()
        expect(zoom_out).to_have_attribute("aria-disabled", "true")
        zoom_out.evaluate("button => button.dataset.original = 'yes'")

        offer(street, "Hammock", south)
        cell = cell_text(cell_at(*south))
        badge = page.locator(f".streets a[href$='cell={cell}']")
        expect(badge).to_have_text("1")
        expect(zoom_out).to_have_attribute("data-original", "yes")
        expect(zoom_out).to_have_attribute("aria-disabled", "true")
        wait_for_streets(page)

        box = badge.bounding_box()
        assert box
        page.mouse.click(box["x"] + box["width"] / 2, box["y"] + box["height"] / 2)
        expect(page).to_have_url(re.compile(f"cell={cell}"))
        expect(page.get_by_role("link", name="Hammock")).to_be_visible()
        expect(page.get_by_role("link", name="Teapot")).to_have_count(0)


@pytest.mark.long
@pytest.mark.usefixtures("tiles")
def test_the_routes_page_and_the_listing_page_each_show_a_street_map(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna = street[0]
    places = [
        {"name": name, "latitude": 52.375, "longitude": longitude}
        for name, longitude in (("home", 4.87), ("Work", 4.96))
    ]
    anna.post("/v1/routes", {"places": places, "weekdays": [*range(7)], "depart_minute": 450})
    price = {"minor": 0, "per_amount": 1, "currency": "EUR"}
    wish = {"side": "request", "name": "Trumpet", "unit": "H87", "amount": 1, "price": price}
    anna.post("/v1/wishes", {"lot": wish})
    lot = offer(street, "Trumpet", (52.375, 4.92))
    with open_web_ui(browser, anna, viewport=PHONE, color_scheme="dark") as page:
        go(page, "/routes")
        expect(page.locator("svg.map").get_by_text("Work")).to_be_visible()
        check(page, "map-route-hexagons")
        agree(anna)
        reload(page)
        wait_for_streets(page)
        expect(page.locator(".streets .route-line")).to_have_count(1)
        expect(page.locator(".streets").get_by_text("Work")).to_be_visible()
        check(page, "map-route")
        page.get_by_role("link", name="1 item on your way").click()
        expect(page.get_by_role("heading", name="Trumpet")).to_be_visible()

        go(page, f"/thing/{lot}")
        wait_for_streets(page)
        expect(page.get_by_text("Approximate location")).to_be_visible()
        expect(page.locator(".streets .area-shape")).to_have_count(1)
        check(page, "map-listing")
        shape = page.locator(".streets .area-shape")
        box = shape.bounding_box()
        assert box
        shape.click(position={"x": box["width"] / 4, "y": box["height"] / 2})
        expect(page).to_have_url(re.compile(f"cell={cell_text(cell_at(52.375, 4.92))}"))


@pytest.mark.long
@pytest.mark.usefixtures("tiles")
def test_the_hexagon_map_and_the_street_map_both_fit_the_outermost_results_without_clipping(
    browser: Browser, street: list[LocalNode]
) -> None:
    home = parse_cell(street[0].get("/v1/places")["places"][0]["cell"])
    centres = sorted(map(centre_of, map_around(home, 8)))
    for at in (centres[0], centres[-1], max(centres, key=lambda centre: centre[1])):
        offer(street, "Banjo", at)
    are_inside = """(areas) => areas.map((area) => {
        const box = area.getBoundingClientRect();
        const map = area.closest(".area-map").querySelector("svg.map").getBoundingClientRect();
        return box.width > 20 && box.left >= map.left && box.right <= map.right
            && box.top >= map.top && box.bottom <= map.bottom;
    })"""
    with open_web_ui(browser, street[0], viewport=PHONE) as page:
        go(page, f"{MAP}&q=banjo")
        assert page.locator("svg.map a").evaluate_all(are_inside) == [True] * 3
        check(page, "map-fit-hexagons")
        agree(street[0])
        reload(page)
        wait_for_streets(page)
        assert page.locator(".streets .area-shape").evaluate_all(are_inside) == [True] * 3
        check(page, "map-fit-streets")


@pytest.mark.long
def test_the_hexagon_map_stays_usable_if_the_tile_server_fails_or_javascript_is_off(
    browser: Browser, street: list[LocalNode], tiles: LocalTiles
) -> None:
    offer(street, "Kettle")
    agree(street[0])
    with open_web_ui(browser, street[0], viewport=PHONE, java_script_enabled=False) as page:
        go(page, MAP)
        page.locator("svg.map a").first.click()
        expect(page).to_have_url(re.compile("cell="))
        assert tiles.requests == []

    tiles.status = 500
    with open_web_ui(browser, street[0], viewport=PHONE) as first:
        page = first.context.new_page()  # the page's failed requests are expected
        page.goto(urljoin(first.url, MAP))
        expect(page.get_by_text("The street map isn't available right now.")).to_be_visible()
        check(page, "map-unavailable")
        page.locator("svg.map a").first.click()
        expect(page).to_have_url(re.compile("cell="))

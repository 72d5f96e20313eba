"""Every screen, in both themes and three widths, is accessible and has no clipped content."""

from __future__ import annotations

import json
import re
import time
from pathlib import Path
from typing import Any, Final

import pytest
from playwright.sync_api import Browser
from tests.browser.axe import run_axe
from tests.browser.full_home import full_home
from tests.browser.street import open_web_ui
from tests.node.web.every_state import add_commute

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

WIDTHS = (390, 820, 1440)
FULL: Final = 6
"""The limit on item, trade and chat pages to check on the heavily used node, per page type."""
OVER = "document.documentElement.scrollWidth - document.documentElement.clientWidth"
"""JavaScript that returns the page's horizontal overflow in pixels."""
TOO_WIDE = """() => [...document.querySelectorAll("main *, header *")]
  .filter((one) => one.clientWidth && one.scrollWidth > one.clientWidth + 1)
  .filter((one) => getComputedStyle(one).overflowX === "visible" && !one.closest("svg, .hidden"))
  .map((one) => one.outerHTML.slice(0, 200))"""
"""JavaScript that returns the elements whose content overflows horizontally."""
CUT_OFF = """() => [...document.querySelectorAll(".paper > *, .strips li")]
  .filter((one) => one.scrollHeight > one.clientHeight + 1)
  .map((one) => one.outerHTML.slice(0, 200))"""
"""JavaScript that returns the parts of the poster that would be clipped in print."""


@pytest.fixture(scope="module", autouse=True)
def things(street: list[LocalNode], routes_and_refills: None) -> None:
    """Give Anna two items with a history, and sync Bo's offer of a third item to her node."""
    anna, bo = street
    for home, name, unit, amount in (
        (anna, "Brake fluid", "MLT", 946),
        (anna, "City bicycle", "H87", 1),
        (bo, "Racing bicycle", "H87", 1),
    ):
        new = {"product": {"name": name, "unit": unit}, "amount": amount}
        new["notes"] = {"place": ["Cellar", "Shelf 2"], "tags": ["tools"], "text": "Mine."}
        (one,) = home.post("/v1/things", {"things": [new]})["things"]
        for kind in ("opened", "repaired", "lost", "found"):
            home.post(f"/v1/things/{one['id']}/happened", {"kind": kind, "text": "In May"})
    lot = {
        "side": "offer",
        "name": "Racing bicycle",
        "unit": "H87",
        "amount": 1,
        "price": {"minor": 9000, "per_amount": 1, "currency": "EUR"},
        "thing": bo.post(f"/v1/things/{one['id']}/publish")["entry"],
    }
    (up,) = bo.post("/v1/lots", {"lots": [lot]})["results"]
    wait_for("the offer", lambda: up["id"] in str(anna.get("/v1/book", own=0)))


@pytest.fixture(scope="module", autouse=True)
def measured(
    street: list[LocalNode], things: None, tmp_path_factory: pytest.TempPathFactory
) -> None:
    """Give the first node sensors, and an inventory rule whose draft awaits approval."""
    anna, now_s = street[0], time.time()
    told = [
        {"n": "shelf", "u": "%", "v": 0.9 - hour / 200, "t": now_s + (hour - 150) * 3600}
        for hour in range(150)
    ]
    others = [{"n": name, "u": "km", "v": 15, "t": now_s} for name in ("car", "bus", "van", "bike")]
    readings = tmp_path_factory.mktemp("sensors") / "readings.json"
    readings.write_text(json.dumps([*told, *others]) + "\n")
    thing = anna.get("/v1/things")["things"][0]["id"]
    sensor = {"sensor": "readings.json#shelf", "title": "Shelf", "quantity": "level"}
    anna.post("/v1/sensors", {**sensor, "thing": thing})
    shown = ["name", "best_before", "repairs", "recalls", "give_back", "offer"]
    notes = {"scan_shows": shown, "give_back": "Please ring at number 12"}
    anna.post(f"/v1/things/{anna.get('/v1/things')['things'][0]['id']}/note", {"notes": notes})
    anna.post("/v1/sources", {"address": f"file:{readings}"})
    for words in ("low", "when something is not used for a week, remind me"):
        anna.post("/v1/rules", {"words": words})
    wait_for("what a rule proposes", lambda: anna.get("/v1/drafts")["drafts"])


@pytest.fixture(scope="module", autouse=True)
def routes_and_refills(street: list[LocalNode]) -> None:
    """Give Anna a route with pickups, a product that she makes, and a refill offer from Bo."""
    anna, bo = street
    add_commute(anna, bo)
    for home in street:
        product = {"name": "Screen wash", "batch": "W1"}
        mint = home.post("/v1/mints", {"product": product, "first": "1", "last": "2"})
    code = bo.get(f"/v1/mints/{mint['id']}/codes")["codes"][0]["code"]
    anna.post("/v1/things", {"things": [{"code": code}]})
    bo.post("/v1/own-refills", {"name": "Screen wash", "price": "4 EUR", "every": "500 km"})
    (refill,) = wait_for("the refill offer", lambda: anna.get("/v1/refills")["refills"])
    anna.post(f"/v1/refills/{refill['id']}/subscribe")


def screens(home: LocalNode, most: int = 2) -> list[str]:
    """Return the paths of all screens that need no input, with at most `most` of each kind."""
    kept = home.get("/v1/things")["things"]
    near = home.get("/v1/book", own=0, newest=1)["lots"]
    lots = [*home.get("/v1/book", own=1)["lots"][:most], *near[: most - 1]]
    trades = home.get("/v1/trades")["trades"]
    threads = home.get("/v1/threads")["threads"]
    routes, pickups = home.get("/v1/routes")["routes"], home.get("/v1/pickups")["pickups"]
    mints = home.get("/v1/mints")["mints"]
    return [
        "/",
        "/near",
        "/wanted",
        "/offer",
        "/look",
        "/messages",
        "/things",
        "/people",
        "/node",
        "/invite",
        "/things/year?figure=kept",
        "/rules",
        "/sensors?see=1",
        "/at-home/add",
        "/at-home/add?what=half+a+litre+of+oil&code=4006381333931",
        *(f"/at-home/{thing['id']}" for thing in kept[:most]),
        *(f"/at-home/{thing['id']}/label?host=ada.example" for thing in kept[: most - 1]),
        *(f"/life/{thing['id']}?as=stranger" for thing in kept[: most - 1]),
        *(f"/thing/{lot['id']}?whole" for lot in lots if lot["thing"]),
        "/sheet",
        "/routes",
        *(f"/routes/{route['id']}/publish" for route in routes[:1]),
        *(f"/routes/pickups/{pickup['lot']['id']}" for pickup in pickups[:1]),
        "/road-map",
        "/road",
        "/road/tokens",
        "/refills",
        "/maker",
        *(f"/maker/{mint['id']}{page}" for mint in mints[:1] for page in ("", "/codes")),
        *(f"/thing/{lot['id']}?count=again" for lot in lots),
        *(f"/person/{lot['author']}" for lot in near[:1]),
        *(f"/trade/{trade['id']}" for trade in trades[:most]),
        *(f"/messages/{thread['id']}" for thread in threads[: most - 1]),
    ]


@pytest.mark.parametrize(
    ("theme", "width"),
    [("light", WIDTHS[0]), pytest.param("dark", WIDTHS[-1], marks=pytest.mark.long)],
)
def test_no_screen_has_an_accessibility_violation_or_overflows_horizontally(
    browser: Browser, street: list[LocalNode], theme: str, width: int
) -> None:
    """Run axe-core at only one width per theme, because it takes a second per screen."""
    faults: list[Any] = []
    with open_web_ui(browser, street[0], color_scheme=theme) as page:
        home = page.url.rstrip("/")
        for path in screens(street[0]):
            page.goto(home + path)
            for each in sorted(WIDTHS, key=lambda one: one == width):
                page.set_viewport_size({"width": each, "height": 900})
                if page.evaluate(OVER) > 0:
                    faults.append((path, each, "wider than the screen"))
            faults += [
                (path, one["id"], one["nodes"][0]["html"][:200])
                for one in run_axe(page).response["violations"]
            ]
    assert faults == []


@pytest.mark.long
def test_screens_stay_accessible_and_fit_with_many_listings_and_unusual_names(
    browser: Browser, tmp_path: Path
) -> None:
    faults: list[Any] = []
    with full_home(tmp_path) as anna, open_web_ui(browser, anna, color_scheme="dark") as page:
        home = page.url.rstrip("/")
        for path in screens(anna, FULL):
            page.goto(home + path)
            for width in sorted(WIDTHS, key=lambda one: one == WIDTHS[1]):
                page.set_viewport_size({"width": width, "height": 900})
                if page.evaluate(OVER) > 0:
                    faults.append((path, width, "wider than the screen"))
                faults += [(path, width, one) for one in page.evaluate(TOO_WIDE)]
            faults += [
                (path, one["id"], one["nodes"][0]["html"][:200])
                for one in run_axe(page).response["violations"]
            ]
    assert faults == []


@pytest.mark.long
def test_a_right_to_left_pseudolocale_with_longer_text_breaks_no_screen(
    browser: Browser, street: list[LocalNode]
) -> None:
    faults: list[Any] = []
    with open_web_ui(browser, street[0], locale="qps") as page:
        home = page.url.rstrip("/")
        for path in screens(street[0]):
            page.goto(home + path)
            assert page.locator("html").get_attribute("dir") == "rtl"
            for width in WIDTHS:
                page.set_viewport_size({"width": width, "height": 900})
                faults += [(path, width, one) for one in page.evaluate(TOO_WIDE)]
    assert faults == []


@pytest.mark.long
def test_the_poster_fits_one_printed_page_whatever_listings_it_shows(
    browser: Browser, street: list[LocalNode]
) -> None:
    price = {"minor": 350, "per_amount": 1, "currency": "EUR"}
    lot = {"side": "offer", "unit": "H87", "amount": 1, "price": price}
    with open_web_ui(browser, street[1], color_scheme="dark") as page:
        home = page.url.rstrip("/")
        for more in (0, 3, 3, 30):
            names = [f"Fur-lined coat for tall people, worn once, number {n}" for n in range(more)]
            if names:
                street[1].post("/v1/lots", {"lots": [lot | {"name": name} for name in names]})
            page.goto(f"{home}/sheet?where=Second+floor+of+the+house+in+the+back")
            printed = page.pdf(prefer_css_page_size=True)
            assert len(re.findall(rb"/Type\s*/Page\b", printed)) == 1, more
            page.emulate_media(media="print")
            assert page.evaluate(CUT_OFF) == [], more
            page.emulate_media(media="null")

"""The project's main use case end to end: a commuter buys leftover brake fluid on the way.

Five users each have a phone and a real daemon. Every action is a tap or a form.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import ExitStack
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final

import pytest
from playwright.sync_api import Browser, Locator, Page, expect
from tests.browser.browser_trade import PageDriver
from tests.browser.street import open_web_ui, publish_listing
from tests.environment import local_hour
from tests.node.founding_story import (
    ADDRESS,
    DRIVE,
    departure,
    invite,
    notifications,
    peer_names,
    restart,
    running_cast,
)

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

WIDTH: Final = 390
FLUID: Final = "DOT 5.1 brake fluid"


class Phone(PageDriver):
    """One user's web app. Every page on which something is tapped must fit the screen."""

    def __init__(self, page: Page, node: LocalNode) -> None:
        super().__init__(page, by_keys=False)
        self.node = node

    def press(self, role: str, name: str | re.Pattern[str]) -> None:
        expect(self.page.get_by_role(role, name=name).first).to_be_visible()  # type: ignore[arg-type]
        assert self.page.evaluate("document.documentElement.scrollWidth") <= WIDTH
        super().press(role, name)

    def follow(self, *links: str) -> None:
        for link in links:
            self.press("link", link)

    def go_home(self) -> None:
        """Tap the back arrow until the tab bar appears, and then its first tab."""
        tab = self.page.get_by_role("link", name="Home", exact=True).first
        while not tab.is_visible():
            with self.page.expect_navigation():
                self.page.get_by_role("banner").get_by_role("link").first.click()
        with self.page.expect_navigation():
            tab.click()

    def unfold(self, summary: str) -> None:
        self.page.locator("summary", has_text=summary).click()

    def sees(self, text: str | re.Pattern[str]) -> Locator:
        found = self.page.get_by_text(text).filter(visible=True).first
        expect(found).to_be_visible()
        return found

    def add_car(self, name: str) -> None:
        self.follow("Profile", "My items")
        self.write("Make and model", name)
        self.press("button", "Add car or appliance")
        expect(self.page.locator("#garage").get_by_role("link")).to_have_text(name)


@pytest.fixture
def phones(browser: Browser, tmp_path: Path) -> Iterator[list[Phone]]:
    viewport = {"width": WIDTH, "height": 844}
    # The price starts to fall at midnight, and a pickup after that would be requested with a bid.
    with local_hour(12), running_cast(tmp_path) as cast, ExitStack() as stack:
        yield [
            Phone(stack.enter_context(open_web_ui(browser, node, viewport=viewport)), node)
            for node in cast
        ]


def test_a_commuter_buys_leftover_brake_fluid_along_the_route_and_subscribes_to_refills(
    phones: list[Phone],
) -> None:
    volt, sam, nina, hugo, dana = phones
    try:
        _register_the_bottle(volt, sam)
        nina.add_car("Volvo V70 2009")
        _save_the_commute(dana, hugo)
        _list_half_of_the_bottle(sam)
        nina.go_home()
        nina.sees(re.compile("fits your Volvo V70 2009", re.IGNORECASE))
        _notify_the_driver_once(dana)
        _pick_up(dana, sam)
        _subscribe_to_refills(dana, volt, hugo)
    except BaseException:
        for phone in phones:
            print(phone.node.name, phone.page.url, phone.page.locator("main").inner_text())
        raise
    for user in (dana, sam, volt):
        report = user.node.audit()
        assert (report["exit"], report["findings"]) == (0, [])


def _register_the_bottle(volt: Phone, sam: Phone) -> None:
    volt.follow("Profile", "My items", "Products you make")
    volt.write("Product name", FLUID)
    volt.write("Contents per item", "946 ml")
    volt.press("button", "Register product")
    volt.follow("Item codes")
    code = volt.page.get_by_label("Code for item 1", exact=True).input_value()

    sam.follow("Profile", "My items", "Add item")
    sam.unfold("Barcode")
    sam.write("Barcode", code)
    sam.unfold("Best-before date")
    today = datetime.now().astimezone().date()
    sam.page.get_by_label("Best before").fill(str(today + timedelta(weeks=5)))
    sam.press("button", "Save")
    sam.press("button", "Opened")
    expect(sam.page.get_by_role("list", name="History")).to_contain_text("Opened")


def _save_the_commute(dana: Phone, hugo: Phone) -> None:
    dana.write("Got an invite link?", invite(hugo.node))
    dana.press("button", "Join")
    wait_for("the connection", lambda: peer_names(dana.node))
    dana.add_car("Volvo V70 2012")
    assert peer_names(dana.node) == {"Hugo"}
    assert "Sam" not in peer_names(hugo.node)
    dana.go_home()
    dana.follow("Add your commute")
    dana.page.get_by_label("To", exact=True).fill("Utrecht")
    for day in ("Sat", "Sun"):
        dana.page.get_by_label(day).check(force=True)
    dana.write("I leave at", departure())
    dana.press("button", "Save route")
    dana.write("What do you need?", FLUID)
    dana.press("button", "Notify me")
    dana.sees("Alert saved.")
    dana.go_home()
    wait_for("a peer near Utrecht", lambda: "Nina" in peer_names(dana.node))


def _list_half_of_the_bottle(sam: Phone) -> None:
    sam.page.get_by_label("Half: 473 ml").check(force=True)
    sam.write("Compatible with", "Volvo V70")
    sam.write("cost new", "24 euro")
    sam.press("button", "Sell")
    sam.sees("Check the price")
    sam.sees(re.compile(r"Suggested price: €6"))
    assert sam.node.get("/v1/book", own=1)["lots"] == []
    sam.press("button", "Sell")
    sam.sees("Your listing is live.")


def _notify_the_driver_once(dana: Phone) -> None:
    dana.sees("On your way")
    dana.sees(re.compile(r"\d min detour"))
    first = wait_for("the notification", lambda: notifications(dana.node, FLUID))
    restart(dana.node)

    context = dana.page.context
    context.grant_permissions(["geolocation"])
    (latitude, longitude), (next_latitude, next_longitude) = DRIVE
    north, east = next_latitude - latitude, next_longitude - longitude

    def drive_on() -> bool:
        nonlocal latitude, longitude
        latitude, longitude = latitude + north, longitude + east
        context.set_geolocation({"latitude": latitude, "longitude": longitude})
        dana.page.wait_for_timeout(1500)
        return dana.page.get_by_text("Heading south-east").is_visible()

    context.set_geolocation({"latitude": latitude, "longitude": longitude})
    dana.follow("My routes", "On the road")
    wait_for("a heading", drive_on)
    expect(dana.page.locator(".road-offer", has_text=FLUID)).to_contain_text("min detour")
    dana.press("button", "Stop sharing")
    dana.sees("Alerts for your routes")
    assert len(first) == 1
    assert [notice["id"] for notice in notifications(dana.node, FLUID)] == [first[0]["id"]]


def _pick_up(dana: Phone, sam: Phone) -> None:
    dana.go_home()
    dana.press("button", "Request for €6")
    dana.sees("Waiting for Sam to accept or decline")
    directions = dana.page.get_by_role("link", name="Directions in")
    expect(directions).to_have_count(0)

    sam.follow("View request")
    sam.write("Pickup address", ADDRESS)
    sam.press("button", "Accept")
    expect(directions).to_have_attribute("href", re.compile("^https://.*Norbruislaan"))

    code = dana.page.locator("#slip")
    expect(code).to_contain_text(re.compile(r"\w+ \w+ \w+ \w+"))
    sam.write(re.compile("four-word code"), " ".join(code.inner_text().split()))
    sam.press("button", "Confirm handover")
    dana.press("button", "Everything is OK")
    sam.sees("Confirm payment")

    dana.sees("History: 2 owners, opened.")
    dana.follow("Saved to your items.")
    history = dana.page.get_by_role("list", name="History")
    for event in ("Added to inventory", "Opened", "Changed owner"):
        expect(history).to_contain_text(event)
    dana.unfold("Verification details")
    dana.sees("maker, Volt")


def _subscribe_to_refills(dana: Phone, volt: Phone, hugo: Phone) -> None:
    dana.go_home()
    volt.follow(FLUID)
    volt.write("Price per refill", "19.90")
    volt.write("Refill interval", "15000")
    volt.press("button", "Send refill offer")
    dana.sees("from Volt, every 15000 km")
    dana.press("button", "Subscribe")
    dana.write("Current mileage", "128,000")
    dana.press("button", "Save mileage")
    dana.sees("Volvo V70 2012 reaches 143000 km")

    hugo.follow("Add")
    hugo.write("Quick fill", f"400 ml {FLUID} for 3 euro")
    publish_listing(hugo.page)
    wait_for("both sources", lambda: len(dana.node.get("/v1/refills")["refills"][0]["sources"]) > 1)
    dana.write("Current mileage", "143,000")
    dana.press("button", "Save mileage")
    dana.sees("Refill due")
    expect(dana.page.get_by_role("button", name="Order from")).to_have_text(
        [re.compile(r"Order from Hugo for €3"), re.compile(r"Order from Volt for €19.90")]
    )

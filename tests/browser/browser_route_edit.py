"""A phone user changes the departure time of her route."""

from __future__ import annotations

from playwright.sync_api import Browser, expect
from tests.browser.street import open_web_ui

from passby.node.lab.demo.local_cluster import LocalNode


def test_a_route_is_edited_on_a_phone(browser: Browser, street: list[LocalNode]) -> None:
    home = street[0]
    places = [
        {"name": name, "latitude": 52.375, "longitude": east}
        for name, east in (("home", 4.87), ("Work", 4.96))
    ]
    saved = home.post("/v1/routes", {"places": places, "weekdays": [1], "depart_minute": 450})
    with open_web_ui(browser, home, viewport={"width": 390, "height": 844}) as page:
        page.goto(page.evaluate("location.origin") + "/routes")
        assert page.evaluate("document.documentElement.scrollWidth") <= 390
        page.get_by_role("link", name="Edit", exact=True).click()
        expect(page.get_by_label("I leave at")).to_have_value("07:30")
        assert page.evaluate("document.documentElement.scrollWidth") <= 390
        page.get_by_label("I leave at").fill("08:15")
        page.get_by_role("button", name="Save route").click()
        expect(page.get_by_text("Route saved.")).to_be_visible()
    assert home.get("/v1/routes")["routes"] == [saved | {"depart_minute": 495}]

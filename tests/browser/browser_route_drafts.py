"""The route forms keep what the user has entered, including the map pins."""

from __future__ import annotations

import pytest
from playwright.sync_api import Browser, expect
from tests.browser.browser_drafts import go
from tests.browser.browser_listing import PHONE
from tests.browser.street import open_web_ui

from passby.node.lab.demo.local_cluster import LocalNode

RESTORED = "We’ve restored your draft."


@pytest.mark.long
def test_route_drafts_are_restored_until_they_are_saved(
    browser: Browser, street: list[LocalNode]
) -> None:
    with open_web_ui(browser, street[0], **PHONE) as page:
        picked = page.locator("#to-picker .picked")

        def move_pin() -> str:
            expect(picked.locator("svg.map")).to_be_visible()
            before = picked.get_attribute("data-pin")
            picked.get_by_role("button", name="Move north").click()
            expect(picked).not_to_have_attribute("data-pin", before)
            return picked.get_attribute("data-pin")

        def save() -> tuple[dict, str]:
            page.get_by_role("button", name="Save route").click()
            expect(page.get_by_text("Route saved.")).to_be_visible()
            (route,) = street[0].get("/v1/routes")["routes"]
            return route, "{latitude:.5f},{longitude:.5f}".format(**route["places"][-1])

        go(page, "/routes?done=alert")
        page.get_by_label("I leave at").fill("08:15")
        page.locator("[name=day-0]").uncheck()
        page.get_by_label("To", exact=True).fill("Utrecht")
        pin = move_pin()
        for _ in range(2):
            go(page, "/routes")
            expect(page.get_by_text(RESTORED)).to_be_visible()
            expect(picked).to_have_attribute("data-pin", pin)
            expect(page.get_by_text("Alert saved.")).to_have_count(0)
        route, saved_pin = save()
        assert (route["depart_minute"], route["weekdays"], saved_pin) == (495, [1, 2, 3, 4], pin)
        go(page, "/routes")
        expect(page.get_by_text(RESTORED)).to_have_count(0)

        # A moved pin is a change, even if no text has changed.
        go(page, f"/routes/{route['id']}/edit")
        page.locator("#to-picker").get_by_role("button", name="Show on map").click()
        pin = move_pin()
        go(page, f"/routes/{route['id']}/edit")
        expect(picked).to_have_attribute("data-pin", pin)
        assert save()[1] == pin

        go(page, f"/routes/{route['id']}/publish")
        page.get_by_label("What do you need?").fill("brake fluid")
        go(page, f"/routes/{route['id']}/publish")
        expect(page.get_by_label("What do you need?")).to_have_value("brake fluid")

        stored = "() => JSON.stringify(Object.entries(localStorage))"
        assert route["id"] in page.evaluate(stored)
        go(page, "/routes")
        page.get_by_role("button", name="Delete").click()
        expect(page.get_by_role("button", name="Delete")).to_have_count(0)
        go(page, "/routes")
        assert route["id"] not in page.evaluate(stored)

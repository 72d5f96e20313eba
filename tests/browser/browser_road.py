"""The "On the road" page, which shows offers near a driver, with an emulated GPS position."""

from __future__ import annotations

from playwright.sync_api import Browser, expect
from tests.browser.street import open_web_ui, reload

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

PHONE = {"width": 390, "height": 844}
FLUID = {"name": "Brake fluid DOT 5.1", "unit": "MLT", "amount": 473}
# Headless Chromium has neither voices nor a screen, so record what the page asks for.
RECORD_CALLS = """
globalThis.spoken = [];
speechSynthesis.speak = (utterance) => spoken.push(utterance.text);
const request = navigator.wakeLock.request.bind(navigator.wakeLock);
navigator.wakeLock.request = (type) => request(globalThis.locked = type);
"""


def test_the_on_the_road_page_updates_heading_and_nearby_offers_as_the_driver_moves(
    browser: Browser, street: list[LocalNode]
) -> None:
    driver, seller = street
    price = {"minor": 800, "per_amount": 473, "currency": "EUR"}
    offer = {**FLUID, "side": "offer", "price": price, "lat": 52.2315, "lon": 5.0085}
    seller.post("/v1/lots", {"lots": [offer]})
    driver.post("/v1/wishes", {"lot": {**FLUID, "side": "request", "price": price}})
    with open_web_ui(browser, driver, viewport=PHONE) as page:
        context, origin = page.context, page.url.rstrip("/")
        context.add_init_script(RECORD_CALLS)
        context.grant_permissions([])
        page.goto(f"{origin}/routes")
        page.get_by_role("link", name="On the road").click()
        expect(page.get_by_text("isn't allowed to use your location")).to_be_visible()

        latitude = 52.21
        context.grant_permissions(["geolocation"])
        context.set_geolocation({"latitude": latitude, "longitude": 5.0085})
        reload(page)
        card = page.locator(".road-offer")
        expect(page.get_by_text("Standing still")).to_be_visible()
        expect(card).to_contain_text("min away by car")
        expect(card).to_contain_text("Brake fluid DOT 5.1")

        context.set_offline(True)
        expect(page.get_by_text("You're offline. Still trying")).to_be_visible()
        expect(card).to_be_visible()
        context.set_offline(False)
        context.set_geolocation(None)
        expect(page.get_by_text("No GPS signal")).to_be_visible()

        def drive_north() -> bool:
            nonlocal latitude
            latitude += 0.0003
            context.set_geolocation({"latitude": latitude, "longitude": 5.0085})
            page.wait_for_timeout(1500)
            return page.get_by_text("Heading north", exact=True).is_visible()

        wait_for("a heading", drive_north)
        expect(card).to_contain_text("min detour")
        expect(page.get_by_text("Still trying").filter(visible=True)).to_have_count(0)
        assert page.evaluate("locked") == "screen"
        assert sum("Brake fluid" in text for text in page.evaluate("spoken")) == 1
        assert page.evaluate("document.documentElement.scrollWidth") <= PHONE["width"]

        page.get_by_role("button", name="Stop sharing").click()
        expect(page.get_by_role("heading", name="My routes")).to_be_visible()
        assert driver.get("/v1/position")["position"] is None

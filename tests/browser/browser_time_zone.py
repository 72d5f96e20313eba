"""A guest without a time zone adopts their phone's, and can change it in Settings."""

from datetime import UTC, datetime, time, timedelta

from playwright.sync_api import expect
from tests.browser.axe import run_axe
from tests.browser.street import TIMEOUT_MS
from tests.node.features.guest_hosting.conftest import ada as ada  # noqa: PLC0414 - a fixture

from passby.node.lab.demo.local_cluster import wait_for
from passby.node.parsing.times import to_ms

PRICE = {"minor": 0, "per_amount": 1, "currency": "EUR"}
OFFER = {"side": "offer", "unit": "H87", "amount": 1, "price": PRICE}
DAY_MS = 86_400_000


def save_times(host, guest, at_ms):
    """Give Dana one saved time of each kind, and return the ID of her agreed trade."""

    def post(path, **body):
        return host.node("Dana").call("POST", path, body=body)

    lot = host.post("/v1/lots", {"lots": [{**OFFER, "name": "Ladder"}]})["results"][0]["id"]
    wait_for("the offer", lambda: guest.get(f"/thing/{lot}").status == 200)
    trade = post("/v1/trades", lot=lot, amount=1, handover_until_ms=at_ms)["id"]
    host.wait_for_trade(trade)
    host.post(f"/v1/trades/{trade}/accept")
    post("/v1/settings", key="notify_quiet", value="22:00-07:00")
    post("/v1/lots", lots=[{**OFFER, "name": "Cake", "until_ms": at_ms}])
    post("/v1/away", from_ms=at_ms + DAY_MS, until_ms=at_ms + 2 * DAY_MS)
    places = [
        {"name": name, "latitude": latitude, "longitude": 4.9}
        for name, latitude in (("Flat", 52.37), ("Office", 52.35))
    ]
    post("/v1/routes", places=places, weekdays=[0], depart_minute=450)
    return trade


def check_layout(page):
    assert page.evaluate("document.documentElement.scrollWidth") <= 390
    assert run_axe(page).violations_count == 0


def test_a_guest_adopts_the_time_zone_of_the_phone_once_and_can_change_it(browser, ada):
    guest, home = ada.take("Dana"), ada.guests.home("Dana")
    at_ms = to_ms(datetime.combine(datetime.now(UTC) + timedelta(3), time(10), UTC))
    trade = save_times(ada, guest, at_ms)
    for invalid in ("", "Etc/Unknown", "Europe", "../UTC", "\0"):
        assert guest.post("/node/time-zone/adopt", time_zone=invalid).status == 204
        assert "Choose a time zone from" in guest.post("/node/time-zone", time_zone=invalid).page
    assert home.config().time_zone is None
    assert 'class="main" href="/node"' in guest.get("/node/time-zone/changed?next=//a.test").page

    with browser.new_context(
        viewport={"width": 390, "height": 844}, locale="en-GB", timezone_id="America/Phoenix"
    ) as phone:
        phone.set_default_timeout(TIMEOUT_MS)
        for name, _, value in (cookie.partition("=") for cookie in guest.cookie.split("; ")):
            phone.add_cookies([{"name": name, "value": value, "url": guest.origin}])
        page = phone.new_page()
        page.goto(f"{guest.origin}/notifications", wait_until="commit")
        page.get_by_role("heading", name="Your time zone is now Phoenix", exact=True).wait_for()
        page.wait_for_load_state()
        for title in ("Ladder", "Cake", "Holiday mode starts"):
            row = page.locator("main li", has_text=title)
            expect(row.locator("p")).to_contain_text(["at 03:00", "at 10:00"])
        expect(page.locator("main li")).to_contain_text(["Monday at 07:30", "22:00-07:00"])
        check_layout(page)
        page.get_by_role("link", name="Continue").click()
        page.get_by_text("Check your saved times.").wait_for()
        assert guest.post("/node/time-zone/adopt", time_zone="Asia/Tokyo").status == 200
        assert home.config().time_zone == "America/Phoenix"

        page.goto(f"{guest.origin}/node")
        page.get_by_role("link", name="Time zone").click()
        page.get_by_label("Choose a city in your time zone").select_option(label="Tokyo")
        page.get_by_role("button", name="Save").click()
        pickup = page.locator("main li", has_text="Ladder")
        pickup.wait_for()
        expect(pickup.locator("p")).to_contain_text(["at 19:00", "at 03:00"])
        page.get_by_role("link", name="Change time zone").click()
        use_device = page.get_by_role("button", name="Use this device’s time zone (Phoenix)")
        use_device.wait_for()
        check_layout(page)
        use_device.click()
        page.get_by_role("heading", name="Your time zone is now Phoenix").wait_for()
    (leg,) = ada.node("Dana").call("GET", f"/v1/trades/{trade}")["legs"]
    assert leg["handover_until_ms"] == at_ms

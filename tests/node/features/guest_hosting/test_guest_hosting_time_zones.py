"""Guests in one worker on a UTC host, and an own node, each live in their own time zone."""

import re
from datetime import UTC, datetime, time, timedelta
from zoneinfo import ZoneInfo

import pytest
from tests.node.features.guest_hosting.guest_browser import GuestBrowser
from tests.node.features.guest_hosting.workers.test_worker import host as host  # noqa: PLC0414
from tests.node.web.browsers import CELL
from tests.node.web.http_client import open_sign_in_link
from tests.shell import run_passby

from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.node.parsing.times import to_ms

pytestmark = pytest.mark.e2e
GUESTS = {"Dana": ZoneInfo("America/Los_Angeles"), "Jens": ZoneInfo("Europe/Berlin")}
KATHMANDU = ZoneInfo("Asia/Kathmandu")


def after_clock_change(now):
    """Return 18:00 UTC on the first day on which neither guest has the UTC offset of `now`.

    There may be no such day in the weeks between the two zones' changes. One of them then changes.
    """
    first = datetime.combine(now.date(), time(18), UTC)
    return max(
        (first + timedelta(days) for days in range(2, 300)),
        key=lambda at: sum(
            at.astimezone(zone).utcoffset() != now.astimezone(zone).utcoffset()
            for zone in GUESTS.values()
        ),
    )


def shows(text, at, zone):
    local = at.astimezone(zone)
    return re.search(rf"\b{local.day} {local:%B}( {local.year})? at {local:%H:%M}", text)


@pytest.fixture
def walt(host, tmp_path):
    node = LocalNode(tmp_path / "walt", "Walt", CELL, *free_ports(1), machine_clock())
    node.start()
    try:
        node.wait_until_up()
        node.post("/v1/join", {"address": host.get("/v1/invite")["link"]})
        yield node
    finally:
        node.stop()


def test_three_time_zones_agree_on_a_pickup_across_a_daylight_saving_change(host, walt):
    def command(*words):
        done = run_passby(*words, "--home", str(walt.home.path))
        assert done.returncode == 0, done.stderr
        return done.stdout

    now = datetime.now(UTC)
    at = after_clock_change(now)
    assert any(at.astimezone(zone).dst() != now.astimezone(zone).dst() for zone in GUESTS.values())
    later = at + timedelta(hours=1)  # past midnight in Kathmandu
    command("config", "set", "time_zone", KATHMANDU.key)
    origin, cookie = open_sign_in_link(walt.post("/v1/page")["link"])
    seller = GuestBrowser(origin, "", cookie, is_secure=False)
    browsers = {name: host.take(name) for name in GUESTS}
    for name, zone in GUESTS.items():
        assert browsers[name].post("/node/time-zone", time_zone=zone.key).status == 303
    assert len({host.wait_for_guest(name) for name in GUESTS}) == 1
    price = {"minor": 0, "per_amount": 1, "currency": "EUR"}
    offer = {"side": "offer", "name": "Chair", "unit": "H87", "amount": 2, "price": price}
    offer["until_ms"] = to_ms(at + timedelta(days=2))
    lot = walt.post("/v1/lots", {"lots": [offer]})["results"][0]["id"]

    def agree(name, zone):
        browser, local, node = browsers[name], at.astimezone(zone), host.node(name)
        wait_for("the offer", lambda: browser.get(f"/thing/{lot}").status == 200)
        form = {"amount": "1", "day": f"{local:%Y-%m-%d}", "time": f"{local:%H:%M}"}
        asked = browser.post(f"/thing/{lot}/ask", public="1", **form)
        assert asked.status == 303, asked.page
        trade = re.search("[0-9a-f]{64}", asked.location)[0]
        api_path, page = f"/v1/trades/{trade}", f"/trade/{trade}"
        walt.wait_for_trade(trade)
        assert walt.post(f"{api_path}/accept")["legs"][0]["handover_until_ms"] == to_ms(at)
        wait_for("the acceptance", lambda: node.call("GET", api_path)["view"]["stage"] == "agreed")
        assert shows(browser.get(f"{page}/pickup").page, at, zone)
        assert shows(seller.get(f"{page}/pickup").page, at, KATHMANDU)

        def notifications():
            notices = node.call("GET", "/v1/news")["notices"]
            return [notice["text"] for notice in notices if notice["kind"] == "day"] or None

        command("trade", "reschedule", trade, f"{later.astimezone(KATHMANDU):%Y-%m-%dT%H:%M}")
        assert f"{later.astimezone(zone):%H:%M}" in wait_for("the suggestion", notifications)[0]
        assert shows(str(node.call("GET", api_path)["talk"]), later, zone)
        assert browser.post(f"{page}/another-day").status == 303
        wait_for("the consent", lambda: walt.get(api_path)["put_off_until_ms"] == to_ms(later))
        assert shows(browser.get(f"{page}/pickup").page, later, zone)
        assert shows(seller.get(f"{page}/pickup").page, later, KATHMANDU)
        assert re.search(r"Yes, .* at 00:45 suits me", command("trade", "show", trade))

    for name, zone in GUESTS.items():
        agree(name, zone)

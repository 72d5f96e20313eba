"""A reported position leads to notifications, stays off the disk and expires."""

from __future__ import annotations

import pytest
import trio
from tests.node.features.live_position.phones import location, web_client
from tests.node.features.live_position.test_motion import METRE
from tests.node.features.routes.travellers import OFF_ROUTE, ROADSIDE, now_ms, simulated_test
from tests.private_state import stored_bytes

from passby.node.features.live_position.owntracks import MESSAGES_BURST
from passby.node.features.rides.api import RidesFeature

pytestmark = pytest.mark.slow


def south_of_offer(metres: float) -> tuple[float, float]:
    return ROADSIDE["lat"] - metres * METRE, ROADSIDE["lon"]


@simulated_test
async def test_owntracks_positions_cause_one_notification_of_an_offer_ahead_and_later_expire(
    driver, seller
):
    await driver.search()
    ahead = await seller.publish()
    await seller.publish(**OFF_ROUTE)
    await seller.publish(lat=south_of_offer(16_000)[0])
    phone, password = (
        await web_client(driver),
        (await driver.post("/v1/position/tokens"))["password"],
    )
    rides, searches = driver.service.feature(RidesFeature).rides, []
    rides.on_trips(lambda: searches.append(rides.live().id))
    # The app omits `cog` when it is 0, so the heading has to be derived.
    for second in range(0, 120, 2):
        message = location(south_of_offer(10_000 - 20 * second), now_ms(), vel=72)
        assert await phone.owntracks(password, message) == (200, "[]")
        await trio.sleep(2)
    assert await driver.notified() == [ahead]
    assert len(searches) == 4
    assert len(set(searches)) == 1
    assert not stored_bytes(driver.service.home / "rides.json")
    assert (await driver.post(f"/v1/pickups/{ahead}/request", trip=searches[0]))["requested"]

    await trio.sleep(610)
    assert not rides.upcoming()
    assert await driver.get("/v1/position") == {"position": None, "pickups": []}


@simulated_test
async def test_a_stationary_user_sees_nearby_offers_on_the_page_but_owntracks_triggers_no_alert(
    driver, seller
):
    await driver.search()
    await seller.publish(name="Brake fluid DOT 5.1 <b>")
    await seller.publish(**OFF_ROUTE)
    phone, password = (
        await web_client(driver),
        (await driver.post("/v1/position/tokens"))["password"],
    )
    here = south_of_offer(1_500)
    await phone.owntracks(password, location(here, now_ms()))
    await trio.sleep(10)
    assert (await driver.get("/v1/position"))["position"]["latitude"] == here[0]
    assert not await driver.notified()

    await phone.report(latitude=here[0], longitude=here[1])
    await trio.sleep(10)
    status, html = await phone.report()
    assert (status, html.count("data-offer=")) == (200, 1)
    assert "Standing still" in html
    assert "&lt;b&gt;" in html
    assert "<b>" not in html
    for bad in ("91", "NaN", "north", "[]"):
        assert (await phone.report(latitude=bad, longitude=5))[0] == 422
    await driver.post("/v1/position/clear")
    assert not (await driver.get("/v1/rides"))["rides"]


@simulated_test
async def test_positions_need_https_and_are_rate_limited(driver, seller):
    phone, password = (
        await web_client(driver, "look"),
        (await driver.post("/v1/position/tokens"))["password"],
    )
    statuses = [(await phone.owntracks(password, b""))[0] for _ in range(MESSAGES_BURST + 1)]
    assert set(statuses) == {200}
    await phone.owntracks(password, b'{"_type": "encrypted"}')
    tokens = await driver.get("/v1/position/tokens")
    assert "encrypted" not in str(tokens), "a message beyond the limit is dropped"
    await trio.sleep(10)
    await phone.owntracks(password, b'{"_type": "encrypted"}')
    assert "encrypted" in str(await driver.get("/v1/position/tokens"))
    await trio.sleep(10)

    # This is only the address in the ASGI scope. No connection is made.
    phone.server = "192.0.2.5"
    assert (await phone.owntracks(password, location(south_of_offer(0), now_ms())))[0] == 403
    assert (await phone.report(latitude=52, longitude=5))[0] == 403
    assert (await driver.get("/v1/position"))["position"] is None
    status, html = await phone.request("GET", "/road", {"cookie": phone.cookie})
    assert status == 200
    assert "needs a secure (HTTPS) connection" in html
    assert "passby config set web_public_url" in html
    assert "road.js" not in html

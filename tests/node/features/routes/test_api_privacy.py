"""No point of a route and no position is in anything that the node sends, before encryption."""

from __future__ import annotations

import pytest
import trio
from tests.node.features.live_position.phones import location, web_client
from tests.node.features.routes.travellers import (
    END,
    FLUID,
    ROADSIDE,
    START,
    monday,
    now_ms,
    price,
    simulated_test,
)
from tests.node.features.sensors.test_sensors_privacy import cell_encodings, number_encodings
from tests.node.traffic_capture import capture_traffic

from passby.geo.cells import cell_at, parent_at, topic_cell
from passby.node.features.discovery.route_peers import RoutePeerFinder
from passby.node.features.rides.live_areas import CHANGE_EVERY_MS

VIA, POSITION = (52.3012345, 4.9512345), (52.1612345, 5.0612345)
IN_BROWSER, IN_OWNTRACKS = (51.8123456, 5.7123456), (51.5654321, 6.1654321)


@pytest.fixture
def sent(monkeypatch):
    return capture_traffic(monkeypatch)


@pytest.mark.slow
@simulated_test
async def test_no_route_point_or_position_is_sent_to_peers(driver, seller, sent):
    places = [
        {"name": f"Secret place {number}", "latitude": at[0], "longitude": at[1]}
        for number, at in enumerate((START, VIA, END))
    ]
    route = await driver.add_route(places=places)
    await driver.search(name="Unpublished search")
    await driver.post("/v1/rides", places=[POSITION], heading_deg=330, depart_ms=now_ms())
    request = {**FLUID, "side": "request", "price": price(2000)}
    await driver.post(f"/v1/routes/{route}/publish", lot=request)
    lot = await seller.publish(price=price(800, (monday(12), 800), (monday(20), 0)))
    await trio.sleep(5)
    assert await RoutePeerFinder(driver.service.participant).search()
    trade = (await driver.post(f"/v1/pickups/{lot}/request"))["trade"]
    await trio.sleep(5)
    await seller.post(f"/v1/trades/{trade}/accept")
    await trio.sleep(60)
    assert [trade["state"] for trade in (await driver.get("/v1/trades"))["trades"]] == ["CONFIRMED"]

    # These places are far from home and from the route, so they change the sync scope.
    interest = driver.service.participant.followed_chains
    token = await driver.post("/v1/position/tokens")
    phone = await web_client(driver)
    await phone.report(latitude=IN_BROWSER[0], longitude=IN_BROWSER[1])
    assert topic_cell(cell_at(*IN_BROWSER)) in interest.route_cells
    await trio.sleep(CHANGE_EVERY_MS / 1000)
    await phone.owntracks(token["password"], location(IN_OWNTRACKS, now_ms(), vel=80, cog=120))
    await trio.sleep(10)
    assert topic_cell(cell_at(*IN_OWNTRACKS)).to_bytes(8, "big") in sent
    await RoutePeerFinder(driver.service.participant).search()
    await trio.sleep(5)

    # Positive control: the scan finds an encrypted message and the cell of the seller's offer.
    offer_cell = cell_at(*ROADSIDE.values())
    assert b"passing by on " in sent
    assert offer_cell.to_bytes(8, "big") in sent
    secrets = [b"Secret place", b"Unpublished search", route.encode(), token["password"].encode()]
    for point in (START, VIA, END, POSITION, IN_BROWSER, IN_OWNTRACKS):
        secrets += [*number_encodings(point[0]), *number_encodings(point[1])]
    line = [
        tuple(a + (b - a) * step / 200 for a, b in zip(first, last, strict=True))
        for first, last in ((START, VIA), (VIA, END), (POSITION, POSITION))
        for step in range(201)
    ]
    line += [IN_BROWSER, IN_OWNTRACKS]
    # The seller publishes the cell of the offer, which is on the route.
    public = {parent_at(offer_cell, resolution).to_bytes(8, "big") for resolution in (6, 7, 8)}
    secrets += {cell for point in line for cell in cell_encodings(*point)} - public
    assert not [secret for secret in secrets if secret in sent]

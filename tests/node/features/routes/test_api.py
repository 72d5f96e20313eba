"""Requests that are published along a route, and the files that routes are stored in."""

from __future__ import annotations

import pytest
import trio
from tests.node.features.routes.travellers import FLUID, START, monday, price, simulated_test

from passby.node.features.routes.api import RoutesFeature
from passby.node.features.routes.passers_by import is_passing_request

pytestmark = pytest.mark.slow

REQUEST = {**FLUID, "side": "request", "price": price(2000)}


def requests_at(home):
    return list(home.service.participant.market.requests)


@simulated_test
async def test_a_request_published_along_a_route_ignores_the_coordinates_given_with_it(
    driver, seller
):
    route = await driver.add_route()
    lot = {**REQUEST, "lat": START[0], "lon": START[1]}
    published = await driver.post(f"/v1/routes/{route}/publish", lot=lot)
    await trio.sleep(5)
    assert all(map(is_passing_request, requests_at(seller)))
    assert len({request.cell for request in requests_at(seller)}) == published["areas"]


@simulated_test
async def test_deleting_a_route_withdraws_only_its_own_requests(driver, seller):
    route, other = await driver.add_route(), await driver.add_route(return_minute=1100)
    await driver.post(f"/v1/routes/{route}/publish", lot=REQUEST, direction="back")
    kept = await driver.post(f"/v1/routes/{other}/publish", lot=REQUEST, direction="back")
    await driver.post(f"/v1/routes/{route}/remove")
    await trio.sleep(5)
    assert len(requests_at(seller)) == kept["areas"]
    assert [ride["id"] for ride in (await driver.get("/v1/rides"))["rides"]] == [kept["ride"]]


@pytest.mark.parametrize("knots", [(), ((monday(12), 800), (monday(20), 0))])
@simulated_test
async def test_all_requests_along_a_route_close_when_one_is_fulfilled(driver, seller, knots):
    route = await driver.add_route()
    lot = await seller.publish(price=price(800, *knots))
    await driver.post(f"/v1/routes/{route}/publish", lot=REQUEST, direction="back")
    await trio.sleep(10)
    await driver.post(f"/v1/pickups/{lot}/request")
    await trio.sleep(5)
    (trade,) = (await seller.get("/v1/trades"))["trades"]
    await seller.post(f"/v1/trades/{trade['id']}/accept")
    await trio.sleep(120)
    assert len(requests_at(seller)) > 1
    code = (await driver.get(f"/v1/trades/{trade['id']}"))["code"]
    await seller.post(f"/v1/trades/{trade['id']}/handover", code=code)
    await trio.sleep(10)
    await driver.post(f"/v1/trades/{trade['id']}/receive")
    await trio.sleep(60)
    assert requests_at(seller) == []


STORED_ROUTES = """[{"places": [{"name": "home", "latitude": 52.3751, "longitude": 4.8841},
    {"name": "Utrecht", "latitude": 52.0907, "longitude": 5.1214}], "weekdays": [0, 4],
    "depart_minute": 450, "return_minute": 1035, "vehicle": "car", "duration_s": null,
    "limit_s": 600, "id": "0a1b2c3d"}]"""
STORED_BIDS = """[{"lot": "LOT", "amount": 473, "total_minor": 236, "passing_ms": 1900000000000,
    "until_ms": 1900007200000, "acknowledged_recalls": [], "request": "", "sent_ms": 1}]"""


@simulated_test
async def test_routes_and_bids_in_their_first_stored_formats_still_load(driver, seller):
    await driver.search()
    lot = await seller.publish()
    await driver.stop()
    (driver.service.home / "routes.json").write_text(STORED_ROUTES)
    (driver.service.home / "pickups.json").write_text(STORED_BIDS.replace("LOT", lot))
    await driver.start()
    await trio.sleep(120)
    (route,) = (await driver.get("/v1/routes"))["routes"]
    assert (route["id"], route["name"]) == ("0a1b2c3d", "home → Utrecht")
    (pickup,) = await driver.service.feature(RoutesFeature).known_pickups(4)
    assert (pickup["lot"]["id"], pickup["requested"]) == (lot, True)

"""A request that is published in every cell along a route acts as one request."""

from __future__ import annotations

import pytest
import trio
from tests.node.features.routes.travellers import FLUID, monday, price, simulated_test

pytestmark = pytest.mark.slow

REQUEST = {**FLUID, "side": "request", "price": price(2000)}


async def ask_sellers(driver, route, direction="back", **changes):
    lot = {**REQUEST, **changes}
    published = await driver.post(f"/v1/routes/{route}/publish", lot=lot, direction=direction)
    await trio.sleep(10)
    assert published["areas"] > 1


async def wanted(home, **query):
    return (await home.get("/v1/book", side="request", **query))["lots"]


@simulated_test
async def test_a_request_published_along_a_route_is_listed_once_per_item_and_trip(driver, seller):
    route = await driver.add_route()
    await ask_sellers(driver, route)
    await ask_sellers(driver, route)
    (shown,) = await wanted(seller, radius_m=100_000)
    for query in ({"newest": 1}, {"text": "brake fluid"}, {"text": "Bremsflüssigkeit"}):
        assert await wanted(seller, radius_m=100_000, **query) == [shown]
    assert len(await wanted(driver, own=1)) == 1
    await ask_sellers(driver, route, "out")
    await ask_sellers(driver, route, name="Engine oil")
    assert len(await wanted(seller, radius_m=100_000, limit=3)) == 3
    assert len(await wanted(driver, own=1)) == 3


@simulated_test
async def test_closing_a_route_request_closes_it_in_every_cell_and_leaves_other_requests_open(
    driver, seller
):
    route = await driver.add_route()
    await ask_sellers(driver, route)
    (request,) = await wanted(driver, own=1)
    await ask_sellers(driver, route, name="Engine oil")
    await driver.post(f"/v1/lots/{request['id']}/close")
    await trio.sleep(10)
    assert [lot["name"] for lot in await wanted(seller, radius_m=100_000)] == ["Engine oil"]
    assert len((await driver.get("/v1/ended"))["ended"]) == 1


@simulated_test
async def test_a_seller_with_two_offers_that_match_a_route_request_is_notified_once(driver, seller):
    await seller.publish()
    await ask_sellers(driver, await driver.add_route())
    await seller.publish(price=price(0))
    await trio.sleep(60)
    assert len((await seller.get("/v1/news"))["notices"]) == 1


@simulated_test
async def test_publishing_a_request_along_a_route_does_not_add_pickup_times_to_an_offer(
    driver, seller
):
    route, lot = await driver.add_route(), await seller.publish()
    await driver.search()
    await trio.sleep(10)
    before = (await driver.get(f"/v1/pickups/{lot}"))["passings"]
    await ask_sellers(driver, route)
    after = (await driver.get(f"/v1/pickups/{lot}"))["passings"]
    assert [passing["trip"] for passing in after] == [passing["trip"] for passing in before] != []


@pytest.mark.parametrize("knots", [(), ((monday(12), 800), (monday(20), 0))])
@simulated_test
async def test_a_pickup_found_by_a_saved_search_keeps_its_time_and_closes_the_published_request(
    driver, seller, knots
):
    route, lot = await driver.add_route(), await seller.publish(price=price(800, *knots))
    await driver.search()
    await ask_sellers(driver, route, "out")  # for tomorrow, but the search finds it today
    await driver.post(f"/v1/pickups/{lot}/request")
    await trio.sleep(5)
    (trade,) = (await seller.get("/v1/trades"))["trades"]
    await seller.post(f"/v1/trades/{trade['id']}/accept")
    await trio.sleep(120)
    for party in (seller, driver):
        shown = await party.get(f"/v1/trades/{trade['id']}")
        assert shown["pickup_ms"] == monday(17, 40)
    await seller.post(f"/v1/trades/{trade['id']}/handover", code=shown["code"])
    await trio.sleep(10)
    await driver.post(f"/v1/trades/{trade['id']}/receive")
    await trio.sleep(60)
    assert list(seller.service.participant.market.requests) == []

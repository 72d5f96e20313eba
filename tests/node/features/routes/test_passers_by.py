"""Sellers are notified of a request that a driver has published along a route."""

from __future__ import annotations

import re

import pytest
import trio
from tests.node.features.routes.travellers import FLUID, START, price, simulated_test

pytestmark = pytest.mark.slow

REQUEST = {**FLUID, "side": "request", "price": price(2000)}


@pytest.mark.parametrize("is_offer_first", [True, False])
@simulated_test
async def test_a_seller_is_notified_once_of_a_matching_request_from_a_passing_driver(
    driver, seller, is_offer_first
):
    route = await driver.add_route()
    if is_offer_first:
        await seller.publish()
    await driver.post(f"/v1/routes/{route}/publish", lot=REQUEST, direction="back")
    await trio.sleep(10)
    if not is_offer_first:
        assert await seller.notices() == []
        await seller.publish()
    await trio.sleep(10)
    await seller.restart()
    await trio.sleep(60)
    (notice,) = await seller.notices()
    # The driver passes at 17:38. The seller learns only the midpoint of her time in the area.
    assert re.fullmatch(
        "Someone passing through your area on Monday 1 March at about 17:(35|40|45) needs what you"
        " offer: “Brake fluid DOT 5.1”.",
        notice["text"],
    )


@simulated_test
async def test_a_seller_is_not_notified_unless_a_route_request_matches_an_offer_on_the_route(
    driver, seller
):
    route = await driver.add_route()
    await seller.publish(lat=52.5, lon=5.5)
    await seller.publish(name="Apple juice")
    await driver.post(f"/v1/routes/{route}/publish", lot=REQUEST)
    await seller.publish(name="Engine oil", lat=START[0], lon=START[1])
    await driver.publish(name="Engine oil", side="request", lat=START[0], lon=START[1])
    await trio.sleep(60)
    assert await seller.notices() == []


@simulated_test
async def test_previewing_a_request_along_a_route_publishes_nothing(driver, seller):
    route = await driver.add_route()
    preview = await driver.post(f"/v1/routes/{route}/publish", lot=REQUEST, preview=True)
    await trio.sleep(5)
    assert not len(seller.service.participant.market.requests)
    await driver.post(f"/v1/routes/{route}/publish", lot=REQUEST)
    await trio.sleep(5)
    assert len(seller.service.participant.market.requests) == preview["areas"] > 1

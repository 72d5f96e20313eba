"""The search for offers along trips: what it finds, and how much work that takes."""

from __future__ import annotations

from unittest.mock import patch

import pytest
import trio
from tests.node.features.routes.travellers import OFF_ROUTE, START, price, simulated_test

from passby.geo import route_corridor
from passby.node.features.routes import matching
from passby.node.features.routes.api import RoutesFeature

pytestmark = pytest.mark.slow

NEAR_MISS = {"lat": 52.2629, "lon": 5.1019}
"""Just beyond the detour limit, so that only the full computation can reject it."""


@simulated_test
async def test_unsuitable_offers_do_not_trigger_a_detour_computation_for_every_trip(driver, seller):
    for minute in range(4):
        await driver.add_route(depart_minute=450 + minute)
    await driver.search()
    await trio.sleep(10)
    with patch.object(route_corridor, "detours_m", wraps=route_corridor.detours_m) as detours:
        await seller.publish_many(5, **NEAR_MISS)
        await seller.publish_many(5, price=price(2100))
        await trio.sleep(10)
        assert (await driver.get("/v1/pickups"))["pickups"] == []
    assert len(driver.service.participant.market.offers) == 10
    assert detours.call_count <= 6  # 2 cells x 2 directions, plus a margin check for the far cell


@simulated_test
async def test_many_offers_off_the_route_do_not_crowd_out_an_offer_on_the_route(driver, seller):
    await seller.publish_many(8, lat=START[0] + 0.04, lon=START[1] - 0.04)
    await seller.publish_many(8, **OFF_ROUTE)
    await seller.publish_many(8, **NEAR_MISS)
    lot = await seller.publish()
    with patch.object(matching, "_CANDIDATES_MAX", 2):
        await trio.sleep(10)
        await driver.add_route()
        await driver.search()
        await trio.sleep(10)
    assert await driver.notified() == [lot]


@simulated_test
async def test_closing_an_unmatched_listing_does_not_rerun_the_search_along_routes(driver, seller):
    await driver.add_route()
    await driver.search()
    other = await seller.publish(name="Apple juice")
    await seller.publish()
    await trio.sleep(10)
    matcher = driver.service.feature(RoutesFeature).matcher
    with patch.object(matcher, "search", wraps=matcher.search) as search:
        await seller.post(f"/v1/lots/{other}/close")
        await trio.sleep(10)
    assert not search.called

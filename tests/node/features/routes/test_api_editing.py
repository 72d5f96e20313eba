"""Editing a saved route."""

from __future__ import annotations

import pytest
import trio
from tests.node.features.routes.test_api_published_requests import ask_sellers, wanted
from tests.node.features.routes.travellers import simulated_test

from passby.protocol.errors import LocalError

pytestmark = pytest.mark.slow


async def passings(driver, lot):
    return (await driver.get(f"/v1/pickups/{lot}"))["passings"]


@simulated_test
async def test_editing_a_routes_times_or_destination_updates_its_matches(driver, seller):
    route, lot = await driver.add_route(), await seller.publish()
    await driver.search()
    await trio.sleep(10)
    (saved,) = (await driver.get("/v1/routes"))["routes"]
    before = {passing["trip"]: passing["passing_ms"] for passing in await passings(driver, lot)}
    later = {name: saved[name] + 30 for name in ("depart_minute", "return_minute")}
    assert await driver.post(f"/v1/routes/{route}/edit", **later) == saved | later
    after = await passings(driver, lot)
    assert {passing["passing_ms"] - before[passing["trip"]] for passing in after} == {30 * 60_000}

    start = saved["places"][0]
    nearby = start | {"name": "Shop", "latitude": start["latitude"] + 0.01}
    await driver.post(f"/v1/routes/{route}/edit", destination=nearby)
    assert await passings(driver, lot) == []


@simulated_test
async def test_editing_a_route_withdraws_only_the_requests_published_along_changed_trips(
    driver, seller
):
    route = await driver.add_route()
    await ask_sellers(driver, route, "out", name="Engine oil")
    await ask_sellers(driver, route, "back")
    await driver.post(f"/v1/routes/{route}/edit", return_minute=None)
    await trio.sleep(10)
    assert [lot["name"] for lot in await wanted(seller, radius_m=100_000)] == ["Engine oil"]


@simulated_test
async def test_an_invalid_route_edit_is_refused_and_changes_nothing(driver, seller):
    route = await driver.add_route()
    before = await driver.get("/v1/routes")
    for changes in (
        {"destination": before["routes"][0]["places"][0]},
        {"duration_s": 60},
        {"return_minute": before["routes"][0]["depart_minute"] + 1},
    ):
        with pytest.raises(LocalError, match=r"same place|travel time|head back"):
            await driver.post(f"/v1/routes/{route}/edit", **changes)
    assert await driver.get("/v1/routes") == before

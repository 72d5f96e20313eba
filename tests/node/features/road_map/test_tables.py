"""A node uses detours precomputed from the road map to match offers and subscribe to areas."""

from __future__ import annotations

from unittest.mock import patch

import pytest
import trio
from tests.node.features.road_map.river_town import (
    ACROSS,
    END,
    FAR_VILLAGE,
    ROADSIDE,
    START,
    UNMAPPED,
    VILLAGE,
    install,
    needs_extra,
)
from tests.node.features.routes.travellers import monday, simulated_test

from passby.geo.cells import cell_at, topic_cell
from passby.node.features._road_map import worker_process
from passby.node.features.rides.api import RidesFeature
from passby.node.home import _road_map_files

pytestmark = [needs_extra, pytest.mark.slow]


async def add_route(driver, *places, **changes):
    stops = [
        {"name": "x", "latitude": lat, "longitude": lon} for lat, lon in places or (START, END)
    ]
    await driver.add_route(places=stops, **{"limit_s": 1800, **changes})
    return (await driver.get("/v1/routes"))["routes"][-1]


async def publish(seller, *places):
    lots = [await seller.publish(lat=lat, lon=lon) for lat, lon in places]
    await trio.sleep(10)
    return lots


async def passings(driver):
    pickups = (await driver.get("/v1/pickups"))["pickups"]
    return {pickup["lot"]["id"]: pickup["passings"][0] for pickup in pickups}


@pytest.mark.core
@simulated_test
async def test_offers_along_a_route_are_matched_using_travel_times_from_the_road_map(
    driver, seller, built_map
):
    install(driver.service.home, built_map)
    await driver.search()
    roadside, _, village, unmapped = await publish(seller, ROADSIDE, ACROSS, VILLAGE, UNMAPPED)
    route = await add_route(driver)
    assert (route["detours"], route["length_m"]) == ("roads", 4448)
    await trio.sleep(10)
    found = await passings(driver)
    estimated = {lot: passing["estimated"] for lot, passing in found.items()}
    assert estimated == {roadside: False, village: False, unmapped: True}
    assert found[village]["passing_ms"] - monday(17, 15) == pytest.approx(1_170_000, abs=30_000)
    notices = {notice["lot"]: "estimated" in notice["text"] for notice in await driver.notices()}
    assert notices == estimated


@simulated_test
async def test_adding_and_removing_a_map_changes_existing_routes(driver, seller, built_map):
    await driver.search()
    assert (await add_route(driver))["detours"] == "estimate"
    across, village = await publish(seller, ACROSS, VILLAGE)
    assert [*await passings(driver)] == [across]

    install(driver.service.home, built_map)
    await driver.get("/v1/road-map")
    await trio.sleep(10)
    assert [*await passings(driver)] == [village]
    assert village in await driver.notified()

    await driver.post("/v1/road-map/remove")
    assert [*await passings(driver)] == [across]
    await trio.sleep(1)
    assert not [path for path in (driver.service.home / "roads").rglob("*") if path.is_file()]


@simulated_test
async def test_the_node_subscribes_to_extra_areas_that_the_road_map_shows_to_be_reachable(
    driver, seller, built_map
):
    subscribed = []
    driver.service.feature(RidesFeature).rides.on_topics(subscribed.append)
    await add_route(driver, limit_s=4800)
    assert topic_cell(cell_at(*FAR_VILLAGE)) not in subscribed[-1]
    install(driver.service.home, built_map)
    await driver.get("/v1/road-map")
    await trio.sleep(10)
    assert topic_cell(cell_at(*FAR_VILLAGE)) in subscribed[-1]


@pytest.mark.long
@simulated_test
async def test_detour_tables_survive_a_restart_and_are_deleted_with_their_route(
    driver, seller, built_map
):
    install(driver.service.home, built_map)
    route = await add_route(driver)
    tables = driver.service.home / "roads/tables"
    outbound, back = tables.iterdir()
    with patch.object(worker_process, "command", wraps=worker_process.command) as started:
        await driver.restart()
        await trio.sleep(10)
        assert (await driver.get("/v1/routes"))["routes"] == [route]
        assert not started.called
    intact = back.read_bytes()
    back.write_bytes(intact[:-9] + bytes(9))
    await driver.restart()
    await trio.sleep(10)
    assert back.read_bytes() == intact
    await driver.post(f"/v1/routes/{route['id']}/remove")
    await trio.sleep(61)
    assert (outbound.exists(), back.exists()) == (False, False)


@simulated_test
async def test_detours_are_estimated_if_the_route_is_off_the_map_or_the_map_is_damaged(
    driver, seller, built_map
):
    install(driver.service.home, built_map)
    assert (await add_route(driver, UNMAPPED, END))["detours"] == "off_map"
    (_road_map_files.folder_of(driver.service.home, "01") / "edges.npy").write_bytes(b"damaged")
    assert (await add_route(driver))["detours"] == "estimate"
    assert "imported again" in (await driver.get("/v1/road-map"))["error"]


@simulated_test
async def test_the_road_map_respects_a_custom_trip_duration_and_applies_to_one_off_rides(
    driver, seller, built_map
):
    install(driver.service.home, built_map)
    assert (await add_route(driver, duration_s=1200))["duration_s"] == 1200
    roadside, _ = await publish(seller, ROADSIDE, ACROSS)
    ride = await driver.post("/v1/rides", places=[START, END], depart_ms=monday(14), limit_s=600)
    assert [(stop["lot"]["id"], stop["estimated"]) for stop in ride["stops"]] == [(roadside, False)]

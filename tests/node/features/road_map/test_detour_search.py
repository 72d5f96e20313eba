"""Detour times computed from the road map of a test town that a river divides."""

from __future__ import annotations

import pytest
from tests.node.features.road_map.river_town import (
    ACROSS,
    END,
    ROADSIDE,
    START,
    STREET,
    UNMAPPED,
    VILLAGE,
    at,
    needs_extra,
    write_extract,
)

from passby.geo.cells import cell_at
from passby.node.features._road_map import worker
from passby.node.features._road_map.detour_search import table_for
from passby.node.features._road_map.graph import Graph
from passby.node.features._road_map.messages import TableRequest
from passby.node.features.rides.ride import Vehicle
from passby.protocol.payloads import Window

pytestmark = needs_extra
BRIDGE = [at(4, 3), at(4, 5), at(4, 8)]


def table(folder, *places, vehicle=Vehicle.CAR, limit_s=900, duration_s=None):
    request = TableRequest(places or (START, END), vehicle, limit_s, 30, duration_s)
    return table_for(Graph.load(folder), request)


def stop(found, place, window=None, resolution=8):
    return found.meeting(cell_at(*place, resolution), 0, window)


@pytest.mark.slow
def test_a_river_stops_cars_but_not_walkers_with_a_footbridge(built_map):
    by_car = table(built_map)
    assert by_car.length_m == pytest.approx(4_448, abs=5)
    assert by_car.line()[-1][2] == pytest.approx(4_448 / 25 * 3.6, abs=10)
    assert stop(by_car, ROADSIDE, resolution=12).detour_s == 0
    assert by_car.has_roads_in(cell_at(*ACROSS))
    assert stop(by_car, ACROSS) is None
    assert not by_car.has_roads_in(cell_at(*UNMAPPED))
    assert stop(table(built_map, vehicle=Vehicle.FOOT, limit_s=4500), ACROSS)


def test_a_detour_can_use_a_motorway_but_a_route_cannot_end_on_one(built_map):
    found = table(built_map, limit_s=1800)
    assert stop(found, VILLAGE).detour_s == pytest.approx(1_750, abs=30)
    assert cell_at(*VILLAGE) in found.reachable_cells(8)
    assert table(built_map, START, at(4, -30)) is None


@pytest.mark.parametrize(
    ("ways", "barriers", "is_in_reach"),
    [
        ([(BRIDGE, {"highway": "primary"})], (), True),
        ([(BRIDGE, {"highway": "primary"})] * 5, (), True),  # parallel edges must not add up
        ([(BRIDGE, {"highway": "primary"})], (BRIDGE[1],), False),
        ([(BRIDGE, {"highway": "primary", "oneway": "yes"})], (), False),
        ([(BRIDGE, {"route": "ferry", "motorcar": "yes", "duration": "2"})], (), True),
    ],
)
def test_a_river_crossing_is_used_for_detours_only_if_cars_can_use_it_both_ways(
    tmp_path, ways, barriers, is_in_reach
):
    path = write_extract(tmp_path / "x.osm.pbf", *ways, barriers=barriers)
    worker.build(str(path), tmp_path / "map")
    found = table(tmp_path / "map", limit_s=2000 if "route" in ways[0][1] else 700)
    assert (stop(found, ACROSS) is not None) == is_in_reach


def test_a_trip_does_not_start_on_an_unconnected_street(tmp_path):
    car_park = [at(-1, 2), at(-1, 3)]
    worker.build(str(write_extract(tmp_path / "x.osm.pbf", (car_park, STREET))), tmp_path / "map")
    assert table(tmp_path / "map", car_park[0], END).length_m == pytest.approx(4_448, abs=5)


def test_a_route_with_an_endpoint_outside_the_map_gets_no_detour_table(built_map):
    assert table(built_map, UNMAPPED, END) is None
    assert table(built_map, (52.37, 4.88), (52.09, 5.12)) is None


def test_a_user_supplied_trip_duration_scales_detour_and_passing_times(built_map):
    plain = table(built_map)
    slow = table(built_map, duration_s=round(2 * plain.line()[-1][2]))
    for field in ("detour_s", "passing_ms"):
        doubled = 2 * getattr(stop(plain, at(4, 0)), field)
        assert getattr(stop(slow, at(4, 0)), field) == pytest.approx(doubled, rel=0.02)


def test_a_round_trip_passes_a_stop_at_different_times_on_the_way_out_and_back(built_map):
    found = table(built_map, START, END, START)
    assert stop(found, ROADSIDE, Window(0, 640_000)).passing_ms == pytest.approx(
        325_000, abs=90_000
    )
    later = stop(found, ROADSIDE, Window(640_000, 10**7))
    assert later.passing_ms == pytest.approx(975_000, abs=90_000)
    assert stop(found, ROADSIDE, Window(10**7, 10**8)) is None

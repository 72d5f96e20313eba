"""Speeds, directions and access from OpenStreetMap tags."""

from __future__ import annotations

import pytest

from passby.node.features._road_map.road_rules import blocked_vehicles, ferry_profile, road_profile


def tags(text: str) -> dict[str, str]:
    return dict(pair.split("=") for pair in text.split(","))


@pytest.mark.parametrize(
    ("text", "forward", "backward"),  # on foot, by bicycle and by car
    [
        ("highway=residential", (5, 15, 25), (5, 15, 25)),
        ("highway=motorway", (0, 0, 90), (0, 0, 0)),
        ("highway=primary,maxspeed=30 mph,junction=roundabout", (5, 15, 39), (5, 4, 0)),
        ("highway=primary,maxspeed=DE:rural,oneway=-1,oneway:bicycle=no", (5, 15, 0), (5, 15, 60)),
        ("highway=service,access=private,foot=yes", (5, 0, 0), (5, 0, 0)),
        ("highway=road,motor_vehicle=agricultural;forestry", (5, 15, 0), (5, 15, 0)),
        ("highway=footway", (5, 4, 0), (5, 4, 0)),
    ],
)
def test_each_vehicle_gets_its_speed_in_each_direction(text, forward, backward):
    assert road_profile(tags(text))[:2] == (forward, backward)


@pytest.mark.parametrize("text", ["highway=construction", "highway=path,access=no"])
def test_a_closed_road_is_left_out(text):
    assert road_profile(tags(text)) is None


def test_a_ferrys_speed_includes_waiting_time_and_cars_need_the_motorcar_tag():
    assert ferry_profile(tags("duration=00:20"), 10_000).forward == (20, 20, 0)
    assert ferry_profile(tags("duration=50,motorcar=yes,foot=no"), 10_000).forward == (0, 10, 10)


@pytest.mark.parametrize(
    ("text", "mask"),
    [("barrier=gate", 0), ("barrier=bollard", 0b100), ("barrier=gate,access=private", 0b111)],
)
def test_a_barrier_blocks_the_vehicles_that_cannot_pass(text, mask):
    assert blocked_vehicles(tags(text)) == mask

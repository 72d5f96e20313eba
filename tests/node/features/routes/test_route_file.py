"""Saved routes after the user has moved house."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from msgspec.structs import replace

from passby.geo.cells import cell_at, centre_of
from passby.node.features.routes._route_file import RouteFile
from passby.node.features.routes.schedule import SavedRoute, Waypoint

HAARLEM, UTRECHT, GRONINGEN = cell_at(52.381, 4.637), cell_at(52.09, 5.12), cell_at(53.22, 6.57)
BREDA = cell_at(51.59, 4.78)
HOME, WORK = Waypoint("home", *centre_of(HAARLEM)), Waypoint("Work", *centre_of(UTRECHT))


def after_move(tmp_path: Path, start: Waypoint, new_home: int, **changes: Any) -> SavedRoute:
    saved = SavedRoute(places=(start, WORK), weekdays=(0,), depart_minute=450, duration_s=3000)
    RouteFile(tmp_path / "routes.json", HAARLEM).write((replace(saved, **changes),))
    return RouteFile(tmp_path / "routes.json", new_home).read()[0]


def test_after_moving_house_a_route_starts_at_the_new_home_and_clears_its_custom_duration(
    tmp_path: Path,
) -> None:
    moved = after_move(tmp_path, HOME, BREDA)
    assert moved.places == (Waypoint("home", *centre_of(BREDA)), WORK)
    assert moved.duration_s is None
    assert after_move(tmp_path, HOME, HAARLEM).duration_s == 3000


def test_after_moving_house_a_route_keeps_its_old_start_if_the_new_one_is_implausible(
    tmp_path: Path,
) -> None:
    for kept in (
        after_move(tmp_path, HOME, GRONINGEN),
        after_move(tmp_path, HOME, cell_at(-36.85, 174.76)),
        after_move(tmp_path, HOME, BREDA, return_minute=480),
    ):
        assert kept.places[0] == Waypoint("Haarlem", *centre_of(HAARLEM))
        assert kept.duration_s == 3000


def test_moving_house_to_a_routes_destination_renames_its_start_from_home_to_the_old_town(
    tmp_path: Path,
) -> None:
    assert after_move(tmp_path, HOME, UTRECHT).name == "Haarlem → Work"


def test_moving_house_does_not_change_route_coordinates_set_by_an_api_client(
    tmp_path: Path,
) -> None:
    start = Waypoint("home", 52.381, 4.637)
    assert after_move(tmp_path, start, BREDA).places[0] == start

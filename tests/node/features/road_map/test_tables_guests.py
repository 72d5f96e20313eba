"""A guest's node follows the road map of its host."""

from __future__ import annotations

from pathlib import Path

import trio
from tests.node.features.rides.test_ride_planner import Passer

from passby.node.features._road_map.tables import DetourTables
from passby.node.home import _road_map_files


async def test_a_guest_is_notified_when_the_host_installs_a_map(
    tmp_path: Path, nursery: trio.Nursery
) -> None:
    (tmp_path / "config.toml").touch()
    (tmp_path / _road_map_files.FOLDER).mkdir()
    host, rides, switched = DetourTables(tmp_path, Passer().rides), Passer().rides, trio.Event()
    rides.on_trips(switched.set)
    nursery.start_soon(DetourTables(tmp_path / "guests" / "ann", rides).run)
    await trio.testing.wait_all_tasks_blocked()
    _road_map_files.install(tmp_path, _road_map_files.MapInfo("01", "river.osm.pbf"))
    assert not switched.is_set()
    host.current_map()  # as the importer does
    await trio.testing.wait_all_tasks_blocked()
    assert switched.is_set()

"""The road map's page, for an owner and for a guest."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from tests.node.features.road_map.river_town import END, START, install, needs_extra
from tests.node.web.browsers import CELL, Browser

from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

pytestmark = [needs_extra, pytest.mark.e2e, pytest.mark.long]
ROUTE = {
    "places": [{"name": "x", "latitude": lat, "longitude": lon} for lat, lon in (START, END)],
    "weekdays": [0],
    "depart_minute": 450,
}


@pytest.fixture
def start() -> Iterator[Callable[[Path], Browser]]:
    nodes: list[LocalNode] = []

    def started(folder: Path) -> Browser:
        node = LocalNode(folder, "Anna", CELL, free_ports(1)[0], machine_clock())
        node.home.change_setting("page_home", "127.0.0.1:0")
        node.start()
        nodes.append(node)
        node.wait_until_up()
        return Browser(node)

    yield started
    for node in nodes:
        node.stop()


def test_a_download_needs_consent_shows_progress_and_can_be_cancelled(start, tmp_path, origin):
    anna, url = start(tmp_path / "anna"), f"{origin}/river.osm.pbf"
    assert Browser(anna.home, "look").post("/road-map", source=url, confirmed="yes").status == 403
    assert "OpenStreetMap extract" in anna.post("/road-map", source=f"{origin}/page.html").page
    assert "full path" in anna.post("/road-map", source="river.osm.pbf").page
    assert "river.osm.pbf (1 MB) from 127.0.0.1?" in anna.post("/road-map", source=url).page
    assert "<progress" not in anna.get("/road-map").page

    anna.post("/road-map", source=f"{origin}/stalls.osm.pbf", confirmed="yes")
    assert "<progress" in anna.get("/road-map").page
    assert "Another road map" in anna.post("/road-map", source=url, confirmed="yes").page
    anna.post("/road-map/cancel")
    anna.post("/road-map", source=url, confirmed="yes")
    wait_for("the map", lambda: "Delete road map" in anna.read("/road-map"))
    assert len([*anna.home.home.path.glob("roads/map-*")]) == 1

    anna.home.post("/v1/routes", ROUTE)
    wait_for("the table", lambda: "© OpenStreetMap contributors" in anna.read("/routes"))
    assert 'data-route="47.00000,9.01000 47.00500,9.01000 ' in anna.get("/routes").page
    anna.post("/road-map/remove")
    assert "estimated from straight lines" in anna.read("/routes")


def test_a_guest_uses_the_hosts_map_but_cannot_change_it(start, tmp_path, built_map, extract):
    (tmp_path / "config.toml").touch()
    (tmp_path / "guests").mkdir()
    gus = start(tmp_path / "guests" / "gus")
    assert "Your host can add one." in gus.read("/road-map")
    install(tmp_path, built_map)
    gus.home.post("/v1/routes", ROUTE)
    wait_for("the table", lambda: gus.home.get("/v1/routes")["routes"][0]["detours"] == "roads")
    assert not (tmp_path / "roads/tables").exists()
    for path in ("/road-map", "/road-map/remove"):
        assert "Only your host" in gus.post(path, source=str(extract)).page
    assert "river.osm.pbf" in gus.read("/road-map")

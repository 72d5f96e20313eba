"""Consent to the street map, and who may load tiles."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.features.street_map.local_tiles import LocalTiles, local_tiles
from tests.node.web.browsers import CELL, Browser
from tests.node.web.http_client import http_request

from passby.node.clock import machine_clock
from passby.node.features.street_map.tile_server import TileServer
from passby.node.home.config import Config
from passby.node.home.initialize import create_home
from passby.node.lab.demo.local_cluster import LocalNode, free_ports

pytestmark = pytest.mark.e2e


@pytest.fixture
def tiles() -> Iterator[LocalTiles]:
    with local_tiles() as server:
        yield server


@pytest.fixture
def started() -> Iterator[list[LocalNode]]:
    nodes: list[LocalNode] = []
    yield nodes
    for node in nodes:
        node.stop()


def start(folder: Path, tiles: LocalTiles, started: list[LocalNode]) -> Browser:
    node = LocalNode(folder, "Anna", CELL, free_ports(1)[0], machine_clock())
    node.home.change_setting("tile_server", tiles.template)
    node.home.change_setting("page_home", "127.0.0.1:0")
    node.start()
    started.append(node)
    node.wait_until_up()
    return Browser(node)


def tile_path(tiles: LocalTiles, numbers: str = "5/1/2") -> str:
    return f"/tiles/{TileServer(tiles.template, '', None).key}/{numbers}"


def test_tiles_need_consent_and_a_session_and_are_deleted_when_consent_ends(
    tmp_path: Path, tiles: LocalTiles, started: list[LocalNode]
) -> None:
    anna = start(tmp_path / "anna", tiles, started)
    visitor, path = Browser(anna.home, "look"), tile_path(tiles)
    assert "<street-map" not in anna.get("/near").page
    assert "Show street map" not in visitor.read("/near")
    assert visitor.post("/map", map_tiles="yes").status == 403
    assert (anna.get(path).status, visitor.get(path).status) == (403, 403)

    assert anna.post("/map", map_tiles="yes", back="/near?q=a%20b").location == "/near?q=a%20b"
    for elsewhere in ("//other.example", "/\\other.example", "https://other.example"):
        assert anna.post("/map", map_tiles="yes", back=elsewhere).location == "/map"
    origin = anna.home.post("/v1/page")["link"].partition("/enter/")[0]
    assert http_request(origin, path).status == 401
    for wrong in ("/tiles/other/5/1/2", tile_path(tiles, "5/32/2"), tile_path(tiles, "5/1/x")):
        assert anna.get(wrong).status == 404
    assert "<street-map" in visitor.get("/near").page
    assert tiles.requests == []

    assert (anna.get(path, url="/other").status, visitor.get(path).status) == (200, 200)
    ((requested, headers),) = tiles.requests
    assert (requested, headers["Referer"]) == ("/5/1/2.png", f"{origin}/")
    assert "Cookie" not in headers
    assert "Street map On" in anna.read("/node")

    assert (anna.home.home.path / "tiles").exists()
    anna.home.post("/v1/settings", {"key": "map_tiles", "value": "false"})
    assert not (anna.home.home.path / "tiles").exists()
    assert anna.get(path).status == 403


def test_a_guest_needs_the_hosts_consent_and_cannot_choose_the_server(
    tmp_path: Path, tiles: LocalTiles, started: list[LocalNode]
) -> None:
    config = Config(name="Ada", cell=CELL, tile_server=tiles.template)
    host, _ = create_home(tmp_path / "ada", config, now_ms=1)
    (host.path / "guests").mkdir(mode=0o700)
    with local_tiles() as guests_choice:
        eva = start(host.path / "guests" / "eva", guests_choice, started)
        eva.post("/map", map_tiles="yes")
        assert "your host hasn't turned it on" in eva.read("/map")
        assert eva.get(tile_path(tiles)).status == 403

        host.change_setting("map_tiles", "true")
        (base,) = re.findall('data-tiles="([^"]+)"', eva.get("/near").page)
        assert eva.get(f"{base}/5/1/2").status == 200
        assert eva.get(tile_path(guests_choice)).status == 404
        eva.post("/map", map_tiles="no")
        assert eva.get(f"{base}/5/1/3").status == 403
        assert (tiles.paths, guests_choice.paths) == (["/5/1/2.png"], [])

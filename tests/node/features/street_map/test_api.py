"""The health check for the contact address that OpenStreetMap's tile policy requires."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest
from msgspec.structs import replace
from tests.node.web.browsers import CELL

from passby.node.features.street_map.api import StreetMapFeature
from passby.node.home.config import Config

HOST = Config(name="Ada", cell=CELL, guests="127.0.0.1:4490", map_tiles=True)


@pytest.mark.parametrize(
    ("changes", "count"),
    [
        ({}, 1),
        ({"guests": "off"}, 0),
        ({"map_tiles": False}, 0),
        ({"tile_contact": "ada@example.org"}, 0),
        ({"tile_server": "https://tiles.example/{z}/{x}/{y}.png"}, 0),
    ],
)
def test_only_a_host_that_proxies_openstreetmap_tiles_is_asked_for_a_contact_address(
    tmp_path: Path, changes: dict[str, Any], count: int
) -> None:
    node = SimpleNamespace(
        home=tmp_path,
        settings=replace(HOST, **changes),
        on_settings=[],
        health=SimpleNamespace(checks={}),
    )
    StreetMapFeature(cast("Any", node))
    assert ["tile_contact" in check()[2] for check in node.health.checks.values()] == [True] * count
    for callback in node.on_settings:
        callback(replace(node.settings, tile_contact="ada@example.org"))
    assert node.health.checks == {}

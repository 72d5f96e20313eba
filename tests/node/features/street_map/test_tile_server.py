"""Which tile numbers and tile server URLs are accepted."""

from __future__ import annotations

import pytest

from passby.node.features.street_map.tile_server import TileId, TileServer
from passby.node.home.config import Config, parse, render, with_value
from passby.protocol.errors import UsageError

SETTINGS = render(Config(name="Anna", cell="881969c9b7fffff"))


@pytest.mark.parametrize(
    "parts", ["18 0 0", "1 2 0", "1 0 2", "1 -1 0", "1 .. 0", "1 \u0661 0", "1 0 0.png", "1 0 0?x"]
)
def test_malformed_or_out_of_range_tile_coordinates_are_rejected(parts: str) -> None:
    assert TileId.parse(*parts.split()) is None
    assert TileId.parse("17", "131071", "0") == (17, 131071, 0)


@pytest.mark.parametrize(
    "url",
    [
        "https://tiles.example/{z}/{x}.png",
        "https://{x}.example/{z}/{y}.png",
        "https://{s}.tiles.example/{z}/{x}/{y}.png",
        "https://tiles.example/{z}/{x}/{y}{r}.png",
        "https://me:secret@tiles.example/{z}/{x}/{y}.png",
        "file:///{z}/{x}/{y}.png",
    ],
)
def test_an_unusable_url_is_refused_with_an_example(url: str) -> None:
    with pytest.raises(UsageError) as raised:
        with_value(SETTINGS, "tile_server", url)
    assert "https://tiles.example/{z}/{x}/{y}.png" in raised.value.hint


def test_the_tile_servers_host_name_omits_the_port_path_and_api_key() -> None:
    url = "https://tiles.example:8443/{z}/{y}/{x}.jpg?key=secret"
    assert TileServer.of(parse(with_value(SETTINGS, "tile_server", url))).host == "tiles.example"

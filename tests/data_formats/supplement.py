"""Add the state that takes the internet, a browser or months to arise: `supplement.py HOME`.

This program runs against c55145d3, and passes invented input to that release's storage classes.
"""

from __future__ import annotations

import io
import sys
from pathlib import Path

from PIL import Image

from passby.node.clock import machine_clock
from passby.node.features.discovery.public.servers import _ServersFile
from passby.node.features.guest_hosting.guest_store import Guests, guest_config
from passby.node.features.items.open_food_facts import ProductFacts
from passby.node.features.learning.search_counts import POOL_HOMES_MIN, _StoredReports, season_at
from passby.node.features.street_map.tile_cache import CachedTile, TileCache
from passby.node.features.street_map.tile_server import TileServer
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.config import Config
from passby.node.home.data_directory import Home
from passby.protocol.keys import Certificate, SigningKey


def _add_product_facts(home: Home, now_ms: int) -> None:
    facts = ProductFacts(name="Plum jam", brand="Acme", tags=("jams",), asked_ms=now_ms)
    PrivateFile(home.facts_path, dict[str, ProductFacts], {}).write({"4012345678901": facts})


def _add_search_counts(home: Home, now_ms: int) -> None:
    counts = {f"{peer:064x}": {"food": 3, "tools": peer} for peer in range(POOL_HOMES_MIN)}
    reports = _StoredReports(season_at(now_ms) - 1, counts)
    PrivateFile(home.pooled_path, _StoredReports, _StoredReports()).write(reports)


def _add_discovery_server(home: Home) -> None:
    address = "/ip4/192.0.2.7/tcp/4001/p2p/12D3KooWPkBPa7xLUVNJZaArYqgQQ6Eu3nbSZgBBQ2RWyraeGv17"
    file = PrivateFile(home.path / "discovery-servers.json", _ServersFile, _ServersFile())
    file.write(_ServersFile(bootstrap=(address,), servers=(address,)))


def _add_map_tile(home: Home, now_ms: int) -> None:
    image = io.BytesIO()
    Image.new("RGB", (256, 256), "green").save(image, "PNG")
    tile = CachedTile(image.getvalue(), now_ms + 86_400_000, {})
    TileCache(home.path / "tiles").put(f"{TileServer.of(home.config()).key}-0-0-0", tile)


def _add_guest(home: Home, now_ms: int) -> None:
    guests = Guests(home.path)
    guest = guests.invited_by(guests.invite("Guest", now_ms, invite="0123456789abcdef"), now_ms)
    assert guest
    certificate = Certificate.issue(SigningKey(bytes(32)), guest.device(), now_ms)
    config = guest_config(Config(name="Gus", cell=home.config().cell), "")
    guests.move_in(guest, certificate, config, now_ms)


if __name__ == "__main__":
    home, now_ms = Home.open(Path(sys.argv[1])), machine_clock()
    _add_product_facts(home, now_ms)
    _add_search_counts(home, now_ms)
    _add_discovery_server(home)
    _add_map_tile(home, now_ms)
    _add_guest(home, now_ms)

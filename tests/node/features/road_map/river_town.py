"""A small OpenStreetMap extract, and a web server for it.

Two banks of residential streets run north along a river. Cars can cross only at the northern end,
and walkers also opposite the commute. A motorway leads to villages 22 and 60 km to the west.
"""

from __future__ import annotations

import shutil
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from passby.node.features._road_map import worker_process
from passby.node.home import _road_map_files

needs_extra = pytest.mark.skipif(
    not worker_process.is_available(), reason="the `roads` extra is not installed"
)

Point = tuple[float, float]
Way = tuple[list[Point], dict[str, str]]


def at(row: int, column: int) -> Point:
    """Return a junction. Columns 0 to 3 are the west bank, and 8 to 11 the east bank."""
    return round(47 + row * 0.005, 3), round(9 + column * 0.005, 3)


START, END = at(0, 2), at(8, 2)
ROADSIDE, ACROSS, VILLAGE = at(4, 2), at(4, 9), at(4, -58)
FAR_VILLAGE = at(4, -158)
UNMAPPED = at(-3, 2)
"""South of the extract's border, and close to `START`."""
STREET = {"highway": "residential"}


def write_extract(path: Path, *more: Way, barriers: tuple[Point, ...] = ()) -> Path:
    import osmium
    from osmium.osm import mutable

    banks = range(4), range(8, 12)
    ways: list[Way] = [
        *(([at(row, column) for row in range(21)], STREET) for bank in banks for column in bank),
        *(([at(row, column) for column in bank], STREET) for bank in banks for row in range(21)),
        ([at(20, 3), at(20, 8)], {"highway": "secondary", "name": "Bridge Road"}),
        ([at(4, 3), at(4, 8)], {"highway": "footway"}),
        (
            [at(4, 0), VILLAGE, FAR_VILLAGE],
            {"highway": "motorway", "oneway": "no", "maxspeed": "130"},
        ),
        *(([(lat, lon), (lat + 0.0002, lon)], STREET) for lat, lon in (VILLAGE, FAR_VILLAGE)),
        *more,
    ]
    tags = {point: {"barrier": "bollard"} for point in barriers}
    tags[ROADSIDE] = {"addr:street": "Mill Lane", "addr:housenumber": "7"}
    tags[at(5, 2)] = {"place": "town", "name": "Westbank"}
    points = dict.fromkeys(point for line, _ in ways for point in line)
    ids = {point: number for number, point in enumerate(points, 1)}
    with osmium.SimpleWriter(osmium.io.File(path, "pbf")) as writer:
        for point, number in ids.items():
            writer.add_node(mutable.Node(id=number, location=point[::-1], tags=tags.get(point, {})))
        for number, (line, way_tags) in enumerate(ways, 1):
            # Each way continues to a node that the extract lacks, as at a real border.
            nodes = [*map(ids.get, line), *([10**6] if number % 2 else [])]
            writer.add_way(mutable.Way(id=number, nodes=nodes, tags=way_tags))
    return path


def install(home: Path, built: Path) -> None:
    """Install a copy of a map's folder."""
    shutil.copytree(built, _road_map_files.folder_of(home, "01"))
    _road_map_files.install(home, _road_map_files.MapInfo("01", "river.osm.pbf"))


@contextmanager
def extract_server(data: bytes) -> Iterator[str]:
    """Yield the origin of a server with a good extract, and with several broken links."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            status, length, body = {
                "/latest.osm.pbf": (302, 0, b""),
                "/river.osm.pbf": (200, len(data), data),
                "/cut.osm.pbf": (200, len(data), data[:200]),
                "/stalls.osm.pbf": (200, len(data), data[:200]),
                "/planet.osm.pbf": (200, 80 * 10**9, data),
                "/page.html": (200, 150, b"<!doctype html>" * 10),
            }.get(self.path, (404, 0, b""))
            self.send_response(status)
            self.send_header("Content-Length", str(length))
            self.send_header("Location", "/river.osm.pbf")
            self.end_headers()
            self.wfile.write(body)
            if self.path == "/stalls.osm.pbf":
                finished.wait()

        def log_message(self, *_: object) -> None:
            pass

    finished = threading.Event()
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            finished.set()
            server.shutdown()
            thread.join()

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.features.road_map.river_town import extract_server, write_extract

from passby.node.features._road_map import worker


@pytest.fixture(scope="session")
def extract(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return write_extract(tmp_path_factory.mktemp("extract") / "river.osm.pbf")


@pytest.fixture(scope="session")
def built_map(extract: Path) -> Path:
    """Return the folder of the map that is built from `extract`."""
    worker.build(str(extract), extract.parent / "map")
    return extract.parent / "map"


@pytest.fixture
def origin(extract: Path) -> Iterator[str]:
    with extract_server(extract.read_bytes()) as address:
        yield address

"""The benchmark of what a request published along a route reveals."""

from __future__ import annotations

import gzip
from datetime import UTC, datetime
from pathlib import Path

import pytest

from passby.geo.cells import cell_at, centre_of, topic_cell
from passby.node.features.rides.tracks import shift_track
from passby.node.lab.bench import route_matching
from passby.node.lab.demo.trade_scenes import real_trip
from passby.protocol.errors import UsageError
from passby.protocol.limits import TOPIC_RESOLUTION

NOON_MS = 1_800_000_000_000 // 86_400_000 * 86_400_000 + 12 * 3_600_000
MIDDLES = [centre_of(topic_cell(cell_at(*place))) for place in ((52.375, 4.884), (40.0, 116.3))]
ASIDE = 0.01
"""Degrees north of the middle, 1,112 m, at which each trip begins and ends."""
PLACES = [(middle[0] + ASIDE, middle[1]) for middle in (*MIDDLES, MIDDLES[0])]


def test_a_request_published_along_a_route_reveals_only_coarse_map_cells_and_hours(
    tmp_path: Path,
) -> None:
    lines = ["trip,lat,lon,time"]
    for number, place in enumerate(PLACES):
        for latitude, longitude, at_ms in shift_track(real_trip(None), place, NOON_MS + 60_000):
            at = datetime.fromtimestamp(at_ms / 1000, UTC).isoformat()
            lines.append(f"{number},{latitude},{longitude},{at}")
    (tmp_path / "tracks.csv.gz").write_bytes(gzip.compress("\n".join(lines).encode()))
    figures = route_matching.figures(tmp_path)
    assert figures["trips"] == len(PLACES)
    told = figures["published"]
    assert told["resolution"] == TOPIC_RESOLUTION
    assert told["cells_p50"] == told["cells_max"] == 1
    assert told["alike_p50"] == 2
    assert told["hours_p50"] == 1
    assert told["km2_p50"] > 100
    assert told["ends_off_p50_m"] == pytest.approx(1_112, abs=40)


def test_missing_trip_data_is_a_usage_error(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="is not there"):
        route_matching.figures(tmp_path)

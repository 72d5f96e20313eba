"""Reading GPS tracks, and shifting them to another start location and time."""

from __future__ import annotations

import gzip
from pathlib import Path

import pytest

from passby.geo.route_corridor import recorded
from passby.node.features.rides.tracks import moving, read_trips, shift_track, split_trips
from passby.node.lab.demo.trade_scenes import real_trip
from passby.protocol.errors import UsageError

AMSTERDAM = (52.375, 4.884)
NOON_MS = 1_800_000_000_000


def test_the_bundled_trip_keeps_its_length_and_duration_when_moved() -> None:
    trip = real_trip(None)
    here = recorded(trip)
    there = recorded(shift_track(trip, AMSTERDAM, NOON_MS))
    assert 2_000 < here.way_m[-1] < 3_500
    assert there.way_m[-1] == pytest.approx(here.way_m[-1], rel=0.002)
    assert int(there.at_ms[0]) == NOON_MS
    assert int(there.at_ms[-1]) - NOON_MS == trip[-1][2] - trip[0][2]


def test_a_moved_track_starts_at_the_given_place_and_time() -> None:
    assert shift_track(real_trip(None), AMSTERDAM, NOON_MS)[0] == (*AMSTERDAM, NOON_MS)


def test_a_gzipped_csv_log_is_split_into_trips_by_its_trip_column(tmp_path: Path) -> None:
    path = tmp_path / "tracks.csv.gz"
    lines = "trip,lat,lon,time\na,1,2,2026-01-01T00:00:00Z\nb,3,4,2026-01-01 00:01:00Z\n"
    path.write_bytes(gzip.compress(lines.encode()))
    assert {name: len(fixes) for name, fixes in read_trips(path).items()} == {"a": 1, "b": 1}


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (b"lat,lon\n1,2\n", "the column 'time' is missing"),
        (b'{"lat": 1, "lon": 2}\n', "it has no position with a time"),
        (b"", "it is empty"),
        (b"lat,lon,time\n", "it contains no trip"),
        (b"lat,lon,time\n1,2,2026-01-01T00:00Z\n1,x,2026-01-01T00:00Z\n", "line 3 has no"),
        (b"lat,lon,time\n1,2,yesterday\n", "line 2 has no position and time"),
        (b"lat,lon,time\n1,2\n", "line 2 has no position and time"),
        (b"lat,lon,time\n1,nan,2026-01-01T00:00Z\n", "line 2 has no position and time"),
        (b"lat,lon,time\n1," + b"2" * 200_000, "it is no CSV"),
        (b"\x89PNG\r\n\x1a\n", "it is not a text file"),
    ],
)
def test_an_invalid_track_is_refused_with_the_reason(
    tmp_path: Path, data: bytes, reason: str
) -> None:
    path = tmp_path / "track.csv"
    path.write_bytes(data)
    with pytest.raises(UsageError, match=f"is not a valid GPS track: {reason}"):
        read_trips(path)


def test_a_gz_file_that_is_not_gzip_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "track.csv.gz"
    path.write_text("lat,lon,time\n")
    with pytest.raises(UsageError, match="is not a valid GPS track: it cannot be unpacked"):
        read_trips(path)


def test_an_empty_track_cannot_be_used_for_the_demo(tmp_path: Path) -> None:
    path = tmp_path / "track.csv"
    path.write_text("lat,lon,time\n")
    with pytest.raises(UsageError, match="no trip"):
        real_trip(path)


@pytest.mark.parametrize(
    ("north", "east", "heading"), [(1, 0, 0), (0, 1, 90), (-1, 0, 180), (0, -1, 270), (1, 1, 45)]
)
def test_heading_and_speed_are_derived_from_two_gps_positions(
    north: int, east: int, heading: int
) -> None:
    (place,) = [(AMSTERDAM[0] + north / 1112, AMSTERDAM[1] + east / 679)]
    course = moving((*AMSTERDAM, NOON_MS), (*place, NOON_MS + 10_000))
    assert course is not None
    assert course[0] == pytest.approx(heading, abs=1)
    assert course[1] == pytest.approx(36 * (2**0.5 if north and east else 1), rel=0.01)


def test_there_is_no_heading_without_movement_or_elapsed_time() -> None:
    here = (*AMSTERDAM, NOON_MS)
    assert moving(here, (AMSTERDAM[0] + 0.0001, AMSTERDAM[1], NOON_MS + 1000)) is None
    assert moving(here, (AMSTERDAM[0] + 1, AMSTERDAM[1], NOON_MS)) is None


def test_a_multi_day_log_is_split_into_trips() -> None:
    hour_ms = 3_600_000
    there = [(52.0, 4.0, 0), (52.1, 4.0, hour_ms // 3)]
    back = [(52.1, 4.0, 9 * hour_ms), (52.0, 4.0, 9 * hour_ms + hour_ms // 3)]
    assert split_trips([[*there, *back], there]) == [there, back, there]
    assert split_trips([[]]) == []

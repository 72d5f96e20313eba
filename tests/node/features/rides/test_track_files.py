"""GPS track formats. Each sample file in the `ways` folder records the same three trips."""

from __future__ import annotations

import gzip
import time
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from passby.node.features.rides.track_point_validation import has_month_first, ms_of
from passby.node.features.rides.tracks import next_way, read_trips, split_trips, thinned, ways
from passby.protocol.errors import UsageError

FILES = Path(__file__).parent / "ways"
HOME, WORK = (48.14, 11.58), (48.11, 11.62)
MINUTE_MS = 60_000
STARTS_MS = [ms_of(f"2026-09-{day:02}T08:10:00Z") for day in (7, 8, 9)]


@pytest.fixture(autouse=True)
def _in_utc(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Interpret times without an offset as UTC, which the files use."""
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()


@pytest.mark.parametrize("path", sorted(FILES.iterdir()), ids=lambda path: path.name)
def test_each_track_format_is_split_into_daily_trips_regardless_of_the_file_name(
    path: Path, tmp_path: Path
) -> None:
    renamed = tmp_path / "log"
    renamed.write_bytes(gzip.compress(path.read_bytes()))
    for each in (path, renamed):
        found = ways(read_trips(each).values(), 1000)
        assert [trip[0] for trip in found] == [(*HOME, at_ms) for at_ms in STARTS_MS]
        assert [trip[-1] for trip in found] == [
            (*WORK, at_ms + 24 * MINUTE_MS) for at_ms in STARTS_MS
        ]


def test_a_long_stop_splits_a_trip_even_if_recording_continued() -> None:
    still = [(*WORK, minute * MINUTE_MS) for minute in range(24, 504, 5)]
    log = [(*HOME, 0), *still, (*HOME, 530 * MINUTE_MS)]
    assert [(trip[0][2], trip[-1][2]) for trip in split_trips([log])] == [
        (0, 24 * MINUTE_MS),
        (499 * MINUTE_MS, 530 * MINUTE_MS),
    ]


def test_a_recording_gap_while_moving_does_not_split_a_trip() -> None:
    log = [(*HOME, 0), (*WORK, 40 * MINUTE_MS)]
    assert split_trips([log]) == [log]


def test_a_stationary_track_has_no_trips() -> None:
    assert ways([[(*HOME, 0), (*HOME, 5 * MINUTE_MS)]], 10) == []


def test_a_ride_from_a_track_file_uses_the_first_trip_that_has_not_ended() -> None:
    trips = list(read_trips(FILES / "one-track.gpx").values())
    assert next_way(trips, STARTS_MS[1])[0][2] == STARTS_MS[1]
    assert next_way(trips, STARTS_MS[2] * 2)[0][2] == STARTS_MS[2]


def test_thinning_a_long_trip_keeps_its_endpoints() -> None:
    trip = [(0.0, 0.0, at_ms) for at_ms in range(1000)]
    assert [at_ms for *_, at_ms in thinned(trip, 4)] == [0, 333, 666, 999]


@pytest.mark.parametrize(
    ("written", "month_first"),
    [
        (["31/10/2026 08:00"], False),
        (["10/31/2026 8:00 AM"], True),
        (["05/10/2026 08:00", "06/10/2026 08:00"], False),
        (["10/05/2026 08:00", "10/06/2026 08:00"], True),
        (["2026-10-05 08:00"], False),
    ],
)
def test_the_date_order_is_inferred_from_the_logs_dates(
    written: list[str], month_first: bool
) -> None:
    assert has_month_first(written) is month_first


def test_timestamps_may_be_in_seconds_milliseconds_or_microseconds() -> None:
    noon = datetime(2026, 10, 31, 12, tzinfo=UTC).timestamp()
    told = [noon, str(int(noon)), int(noon * 1000), int(noon * 1_000_000), "10/31/2026 12:00 PM"]
    assert {ms_of(value, month_first=True) for value in told} == {round(noon * 1000)}


def test_a_header_can_mark_times_as_utc(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "Asia/Tokyo")
    time.tzset()
    path = tmp_path / "way.csv"
    for title, hour in (("Time (UTC)", 8), ("Local time", 23)):
        path.write_text(f"{title},lat,lon\n2026-09-07 08:10:00,48.14,11.58\n")
        ((*_, at_ms),) = read_trips(path)[""]
        assert datetime.fromtimestamp(at_ms / 1000, UTC).hour == hour


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ('<gpx><trk><trkpt lat="1" lon="2"/></trk></gpx>', "its points have no timestamps"),
        ("<gpx><trk>", "line 1 is no XML"),
        ('<!DOCTYPE gpx [<!ENTITY a "b">]><gpx/>', "line 1 is no XML: it defines entities"),
        ("<html></html>", "it contains no trip"),
        ('{"type": "FeatureCollection", "features": []}', "has no position with a time"),
        ('{"coordinates": [1, 2],}', "it is not valid JSON"),
        (" \n", "it is empty"),
        ("time,lat,lon\n2026-09-07 08:10,0,0\n", "it has no valid position"),
    ],
)
def test_an_empty_malformed_or_unusable_track_file_is_refused_with_the_reason(
    tmp_path: Path, text: str, reason: str
) -> None:
    path = tmp_path / "way"
    path.write_text(text)
    with pytest.raises(UsageError, match=reason):
        read_trips(path)


@pytest.mark.parametrize("codec", ["utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("name", ["one-track.gpx", "lines.geojson", "two-columns.csv"])
def test_line_endings_and_encoding_do_not_change_a_track(
    name: str, codec: str, tmp_path: Path
) -> None:
    text = (FILES / name).read_text(encoding="utf-8-sig").replace("\n", "\r\n")
    path = tmp_path / name
    path.write_bytes(f"\r\n{text}".encode(codec))
    assert read_trips(path) == read_trips(FILES / name)


def drives(tmp_path: Path, header: str, row: Callable[[int, int, str], str]) -> list[object]:
    """Return each trip's first and last latitude from a CSV log of `row(day, minute, position)`."""
    lines = [f"time,lat,lon{header}"]
    for day, start_ms in enumerate(STARTS_MS):
        for minute in range(11):
            position = f"{48 + minute / 100:.2f},11.5"
            lines.append(f"{start_ms + minute * MINUTE_MS},{row(day, minute, position)}")
    path = tmp_path / "log.csv"
    path.write_text("\n".join(lines))
    return [(trip[0][0], trip[-1][0]) for trip in ways(read_trips(path).values(), 1000)]


@pytest.mark.parametrize(
    ("minutes", "wrong", "ends"),
    [
        ({0, 1}, "0.0,0.0", (48.02, 48.1)),
        ({0}, "48.5,11.9", (48.01, 48.1)),
        ({1}, "48.5,11.9", (48.0, 48.1)),
        ({10}, "48.5,11.9", (48.0, 48.09)),
    ],
)
def test_gps_outliers_and_zero_coordinates_are_dropped_from_a_trip(
    tmp_path: Path, minutes: set[int], wrong: str, ends: tuple[float, float]
) -> None:
    found = drives(tmp_path, "", lambda _, minute, at: wrong if minute in minutes else at)
    assert found == [ends] * 3


@pytest.mark.parametrize(
    ("header", "first", "step"),
    [("track", 150.5, 0.25), ("Track", 150, 1), ("Trip Distance(km)", 0, 1), ("Track angle", 0, 1)],
)
def test_a_csv_column_of_measurements_is_not_mistaken_for_the_trip_name(
    tmp_path: Path, header: str, first: float, step: float
) -> None:
    found = drives(tmp_path, f",{header}", lambda _, minute, at: f"{at},{first + step * minute}")
    assert found == [(48.0, 48.1)] * 3


def test_a_numeric_track_column_splits_a_csv_log_into_trips(tmp_path: Path) -> None:
    found = drives(tmp_path, ",track", lambda day, minute, at: f"{at},{2 * day + (minute > 5)}")
    assert found == [(48.0, 48.05), (48.06, 48.1)] * 3


@pytest.mark.parametrize("is_interleaved", [False, True])
@pytest.mark.parametrize(
    ("header", "names"),
    [("track_fid", "012"), ("trip_label", "abc"), ("Trip Purpose", "abc"), ("track", "347")],
)
def test_a_trip_column_separates_overlapping_trips(
    tmp_path: Path, header: str, names: str, is_interleaved: bool
) -> None:
    rows = [
        f"{STARTS_MS[0] + minute * MINUTE_MS},{48 + minute / 100},{11 + index},{name}"
        for index, name in enumerate(names)
        for minute in range(20)
    ]
    path = tmp_path / "log.csv"
    path.write_text(
        "\n".join([f"time,lat,lon,{header}", *(sorted(rows) if is_interleaved else rows)])
    )
    assert {name: len(trip) for name, trip in read_trips(path).items()} == dict.fromkeys(names, 20)


def test_a_track_column_with_non_consecutive_numbers_is_read_as_trips_not_compass_headings(
    tmp_path: Path,
) -> None:
    rows = [f"{STARTS_MS[0] + i * MINUTE_MS},{48 + i / 100},11,{i // 20 * 3}" for i in range(240)]
    path = tmp_path / "log.csv"
    path.write_text("\n".join(["time,lat,lon,track", *rows]))
    assert len(read_trips(path)) == 12


def test_times_without_seconds_lose_no_points(tmp_path: Path) -> None:
    rows = [f"2026-09-07 08:{index // 6:02},{48 + index / 400},11.5" for index in range(60)]
    path = tmp_path / "log.csv"
    path.write_text("\n".join(["time,lat,lon", *rows]))
    assert len(read_trips(path)[""]) == 60


def test_an_owntracks_recorder_file_is_read_even_if_its_tabs_became_spaces(tmp_path: Path) -> None:
    path = tmp_path / "pasted.rec"
    path.write_text((FILES / "owntracks.rec").read_text().expandtabs())
    assert read_trips(path) == read_trips(FILES / "owntracks.rec")

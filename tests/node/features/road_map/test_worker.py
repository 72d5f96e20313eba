"""Building a map from good and bad files and downloads."""

from __future__ import annotations

import os

import pytest
from tests.node.features.road_map.river_town import ROADSIDE, install, needs_extra

from passby.node.features._road_map import pbf_blocks, worker
from passby.node.features._road_map.failures import Failure, MapError
from passby.node.home import _streets

pytestmark = needs_extra


def failure_of(source, folder) -> Failure:
    with pytest.raises(MapError) as raised:
        worker.build(str(source), folder / "map")
    assert "the extract" in raised.value.message("the extract")
    return raised.value.failure


def test_the_extracts_streets_and_addresses_can_be_found(built_map, tmp_path):
    install(tmp_path, built_map)
    (house,) = _streets.search(tmp_path, "7 Mill Ln, Westbank", None)
    assert house == ("Mill Lane 7, Westbank", *ROADSIDE, True, True)
    assert _streets.search(tmp_path, "Bridge Rd", None)[0].latitude == 47.1


def test_a_file_that_is_cut_anywhere_is_refused(extract, tmp_path):
    data = extract.read_bytes()
    with extract.open("rb") as file:
        *block_ends, _ = pbf_blocks._block_ends(file)
    sizes = {end + step for end in block_ends for step in (-1, 0, 1, 4, 8)} | {len(data) - 1}
    for size in sizes:
        (path := tmp_path / f"{size}.osm.pbf").write_bytes(data[:size])
        expected = Failure.NO_ROADS if size in block_ends else Failure.TRUNCATED
        assert failure_of(path, tmp_path / str(size)) is expected


@pytest.mark.parametrize(
    ("change", "failure"),
    [
        (lambda _: b"", Failure.WRONG_FORMAT),
        (lambda _: b"<?xml version='1.0'?><osm></osm>", Failure.WRONG_FORMAT),
        (lambda data: data[:-50] + bytes(50), Failure.DAMAGED),
        (lambda data: data + b"\xff" * 50, Failure.DAMAGED),
    ],
    ids=["empty", "xml", "bad block", "trailing bytes"],
)
def test_a_wrong_or_damaged_file_is_refused(extract, tmp_path, change, failure):
    (path := tmp_path / "map.osm.pbf").write_bytes(change(extract.read_bytes()))
    assert failure_of(path, tmp_path) is failure


def test_only_a_regular_file_of_a_limited_size_is_read(tmp_path):
    os.mkfifo(tmp_path / "pipe")
    with (tmp_path / "huge").open("wb") as file:
        file.truncate(10**9 + 1)
    assert failure_of(tmp_path / "missing", tmp_path / "a") is Failure.UNREADABLE
    assert failure_of(tmp_path / "pipe", tmp_path / "b") is Failure.WRONG_FORMAT
    assert failure_of(tmp_path / "huge", tmp_path / "c") is Failure.TOO_LARGE


@pytest.mark.parametrize(
    ("name", "failure"),
    [
        ("cut.osm.pbf", Failure.TRUNCATED),
        ("planet.osm.pbf", Failure.TOO_LARGE),
        ("page.html", Failure.WRONG_FORMAT),
        ("missing.osm.pbf", Failure.DOWNLOAD),
    ],
)
def test_a_bad_download_is_refused(origin, tmp_path, name, failure):
    assert failure_of(f"{origin}/{name}", tmp_path) is failure


def test_an_import_that_needs_too_much_memory_does_not_start(
    origin, extract, tmp_path, monkeypatch
):
    monkeypatch.setattr("passby.node._machine.memory_bytes", lambda: 300 * 10**6)
    assert failure_of(extract, tmp_path / "file") is Failure.LOW_MEMORY
    assert failure_of(f"{origin}/latest.osm.pbf", tmp_path) is Failure.LOW_MEMORY
    assert (tmp_path / "map/scratch/extract").stat().st_size == 0


def test_a_download_follows_a_redirect_and_leaves_only_the_map(
    origin, extract, built_map, tmp_path
):
    url = f"{origin}/latest.osm.pbf"
    assert worker.measure(url).size_bytes == extract.stat().st_size
    worker.build(url, tmp_path / "map")
    for path in (tmp_path / "map").iterdir():
        assert path.read_bytes() == (built_map / path.name).read_bytes()


def test_an_extract_gives_the_same_map_when_it_is_read_in_parts(
    extract, built_map, tmp_path, monkeypatch
):
    monkeypatch.setattr(pbf_blocks, "_PART_BYTES", 1)
    worker.build(str(extract), tmp_path / "map")
    assert (tmp_path / "map/edges.npy").read_bytes() == (built_map / "edges.npy").read_bytes()

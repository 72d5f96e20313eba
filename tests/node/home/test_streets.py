"""Searching the road map's streets and addresses."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

import pytest

from passby.node.home import _road_map_files, _streets
from passby.node.home._streets import StreetEntry

VADUZ, SCHAAN = (47.14, 9.52), (47.17, 9.51)
STREETS = [
    StreetEntry("Austrasse", "Vaduz", VADUZ, ["9490"], {"12": (47.13, 9.52), "12a": (47.12, 9.52)}),
    StreetEntry("Landstrasse", "Vaduz", VADUZ, ["9490", "Schaan"]),
    StreetEntry("Landstrasse", "Schaan", SCHAAN, ["9494", "Vaduz"]),
    StreetEntry("Mill Road", "Lemoyne", (40.24, -76.89), ["Harrisburg"]),
    StreetEntry("North 2nd Street", "Harrisburg", (40.27, -76.89), [], {"7": (40.26, -76.88)}),
    StreetEntry("Zürcher Straße", "Vaduz", VADUZ),
]


def install_streets(home: Path, entries: Iterable[StreetEntry] = STREETS) -> None:
    """Install a map that has street names but no roads."""
    folder = _road_map_files.folder_of(home, "01")
    folder.mkdir(parents=True)
    _streets.write(folder, sorted(entries, key=lambda entry: _streets.key_of(entry.name)))
    _road_map_files.install(home, _road_map_files.MapInfo("01", "test.osm.pbf"))


@pytest.mark.parametrize(
    ("text", "names"),
    [
        ("Austrasse, Vaduz", ["Austrasse, Vaduz"]),
        ("austr. 12, 9490 Vaduz, Liechtenstein", ["Austrasse 12, Vaduz"]),
        ("Austraße 12 a", ["Austrasse 12a, Vaduz"]),
        ("Vaduz, Austrasse 12", ["Austrasse 12, Vaduz"]),
        ("Austrasse 99", ["Austrasse, Vaduz"]),
        ("Landstrasse", ["Landstrasse, Schaan", "Landstrasse, Vaduz"]),
        ("Landstrasse, Vaduz", ["Landstrasse, Vaduz"]),
        ("Landstrasse 9490", ["Landstrasse, Vaduz"]),
        ("7 N 2nd St, Harrisburg PA", ["North 2nd Street 7, Harrisburg"]),
        ("Mill Rd, Harrisburg", ["Mill Road, Lemoyne"]),
        ("Zurcherstr", ["Zürcher Straße, Vaduz"]),
        ("Austrasse, Berlin", []),
        ("Old Mill Road, Lemoyne", []),
        ("Vaduz", []),
        ("", []),
        ("\t\x00 " * 500, []),
    ],
)
def test_addresses_are_found_as_people_type_them(tmp_path, text, names):
    install_streets(tmp_path)
    found = _streets.search(tmp_path, text, SCHAAN)
    assert [street.name for street in found] == names
    for street in found:
        assert street.is_exact
        assert _streets.search(tmp_path, street.name, None)[0][:3] == street[:3]


@pytest.mark.parametrize("text", ["Aus", "Austra", "Austrasse, Vad"])
def test_a_partly_typed_address_returns_the_street_as_an_inexact_match(tmp_path, text):
    install_streets(tmp_path)
    assert _streets.search(tmp_path, text, None) == [("Austrasse, Vaduz", *VADUZ, False, False)]


def test_a_guest_can_search_streets_in_the_hosts_road_map(tmp_path):
    guest = tmp_path / "guests" / "Gus"
    (tmp_path / "config.toml").touch()
    assert not _streets.is_installed(guest)
    install_streets(tmp_path)
    assert _streets.search(guest, "Austrasse 12", None)[0][1:3] == (47.13, 9.52)


def test_a_missing_or_damaged_index_finds_nothing(tmp_path):
    assert _streets.search(tmp_path, "Austrasse", None) == []
    install_streets(tmp_path)
    (_road_map_files.folder_of(tmp_path, "01") / _streets.FILE).write_bytes(b"austrasse\t[\xff")
    assert _streets.search(tmp_path, "Austrasse", None) == []

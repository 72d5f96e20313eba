"""The `route map` commands, against one real daemon."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Neighbour, cli_output
from tests.node.features.road_map.river_town import END, START, needs_extra
from tests.polling import until

from passby.node.home.data_directory import Home

pytestmark = [needs_extra, pytest.mark.e2e]


@pytest.fixture
def lotte(tmp_path: Path) -> Iterator[Neighbour]:
    neighbour = Neighbour(tmp_path / "lotte", "Lotte", "47.0,9.01")
    code, _, error = neighbour.up()
    assert code == 0, error
    yield neighbour
    neighbour.down()


def test_a_map_download_needs_confirmation_and_a_failed_import_keeps_the_previous_map(
    lotte, capsys, origin, extract, tmp_path
):
    assert "estimated from straight lines" in cli_output(lotte, capsys, "route map")
    command = "route", "map", "import", f"{origin}/latest.osm.pbf"
    question = lotte.run_failing(capsys, 2, *command)
    assert question == "Download latest.osm.pbf (1 MB) from 127.0.0.1? To confirm, add --yes."
    assert lotte.run_json(capsys, "route", "map", "status")["map"] is None
    installed = lotte.run_json(capsys, *command, "--yes")["map"]
    assert installed["streets"] == 2

    (cut := tmp_path / "cut.osm.pbf").write_bytes(extract.read_bytes()[:-1])
    assert lotte.run_failing(capsys, 1, "route", "map", "import", str(cut)) == (
        "cut.osm.pbf is incomplete. Download it again. Your previous road map is still in use."
    )
    assert lotte.run_json(capsys, "route", "map")["map"] == installed
    start, end = (f"{lat},{lon}" for lat, lon in (START, END))
    shown = cli_output(lotte, capsys, f"route add --from {start} --to {end} --at 7:30")
    until(lambda: "© OpenStreetMap contributors" in cli_output(lotte, capsys, "route list"))
    assert "straight" not in shown

    libraries = Path(f"/proc/{Home(lotte.path).daemon_pid()}/maps")
    for name in ("/scipy/", "/osmium/", "nodes.npy"):
        assert not libraries.exists() or name not in libraries.read_text()

    assert lotte.run_json(capsys, "route", "map", "import", str(extract))["map"] != installed
    assert len([*lotte.path.glob("roads/map-*")]) == 1
    assert lotte.run_json(capsys, "route", "map", "remove")["map"] is None
    assert "estimated from straight lines" in cli_output(lotte, capsys, "route list")

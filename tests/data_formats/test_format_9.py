"""Tunnel settings, a phone's session and a road map (data format 9) load intact.

`python -m tests.data_formats.test_format_9` wrote the sample, by adding these to that of format 3.
Later releases must not rewrite it.
"""

import tempfile
from pathlib import Path

import pytest
from tests.data_formats.sample import SampleNode
from tests.data_formats.test_format_5 import write_sample
from tests.node.features.road_map import river_town

from passby.node.features._road_map import worker
from passby.node.features.guest_hosting._tunnel.front import Decision, Policy
from passby.node.features.guest_hosting._tunnel.member import Choice
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.browser_sessions import BrowserSessions

pytestmark = pytest.mark.e2e

ARCHIVE = Path(__file__).with_name("format_9.tar.xz")
FRONT = "12D3KooWEWTaUMEisQAXmsJw2apkrdr5EzUwJ8HZ17SSQAQXMPqc"
ROUTE = ("--from", "Mill Lane 7, Westbank", "--to", "{},{}".format(*river_town.END), "--at", "7:30")


def members(node):
    listed = node.get("/v1/hosting/tunnels")["members"]
    return [(member["name"], member["state"]) for member in listed]


def test_format_9_tunnel_settings_sessions_and_road_map_load_without_data_loss(
    tmp_path,
):
    """The tunnel's members must also survive a restore from the backup."""
    node = SampleNode(tmp_path, sample=ARCHIVE)
    with node.running():
        front = {"peer_id": FRONT, "name": "Elm Street", "domain": "market.example.org"}
        assert node.get("/v1/tunnel")["front"] == front
        assert members(node) == [("Bo", "approved"), ("Cleo", "refused")]
        assert "away" in {session["scope"] for session in node.get("/v1/passes")["passes"]}
        assert node.get("/v1/road-map")["map"]["name"] == "river.osm.pbf"
        route = node.command("route", "add", *ROUTE)
        assert "Mill Lane" in str(route)
    assert "Use away from home" in " ".join(node.restore()["set_up_again"])
    with node.running():
        assert members(node) == [("Bo", "approved"), ("Cleo", "refused")]


def use(node):
    home = node.home.path
    decisions = Decision(bytes(32), "Bo", True), Decision(bytes(range(32)), "Cleo", False)
    PrivateFile(home / "tunnel-members.json", Policy, Policy()).write(Policy(True, decisions))
    choice = Choice(
        FRONT, "Elm Street", "market.example.org", (f"/ip4/127.0.0.1/tcp/4502/p2p/{FRONT}",)
    )
    PrivateFile(home / "tunnel.json", Choice, Choice()).write(choice)
    PrivateFile(node.home.phrase_confirmed_path, bool, False).write(True)
    sessions = BrowserSessions(node.home.passes_path, lambda: node.now_ms)
    sessions.away_origin = lambda: "https://anna.market.example.org"
    assert sessions.enter(sessions.link("away", "Phone").rpartition("/")[2], is_away=True)
    with tempfile.TemporaryDirectory() as scratch:
        extract = river_town.write_extract(Path(scratch) / "river.osm.pbf")
        worker.build(str(extract), Path(scratch) / "map")
        river_town.install(home, Path(scratch) / "map")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        write_sample(Path(scratch), ARCHIVE, use)

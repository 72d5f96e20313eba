"""Running nodes explain an empty market in the CLI and the web app."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from tests.node.features.neighbour_search.closed_server import closed_server
from tests.node.web.browsers import Browser, publish_listing, wait_for_listing
from tests.node.web.known_phrase_node import running_node
from tests.shell import run_passby

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

pytestmark = pytest.mark.e2e

DISCLOSURE = "Anyone can then learn your IP address and your area to about 250 km²."


def cli_output(node: LocalNode, *words: str) -> str:
    return run_passby(*words, "--home", str(node.home.path)).stdout


def explanations(node: LocalNode, browser: Browser) -> list[str]:
    """Return the text of each CLI command and web page that must explain an empty market."""
    return [
        *(cli_output(node, *line.split()) for line in ("status", "book", "book ladder", "matches")),
        *(browser.read("/"), browser.read("/near"), browser.read("/near", q="ladder")),
    ]


def wait_for_situation(node: LocalNode, text: str) -> None:
    wait_for(text, lambda: node.get("/v1/neighbour-search")["text"] == text)


def test_an_empty_market_is_explained_as_no_peers_found_no_listings_or_no_peers_online(
    tmp_path: Path,
) -> None:
    with running_node(tmp_path, "Anna") as (anna, _):
        browser = Browser(anna)
        for text in explanations(anna, browser):
            assert "No neighbours found yet." in text
            assert DISCLOSURE in text
            assert "can also see your name and your listings" in text
            assert "community link" in text
        publish_listing(browser, name="Lamp")
        assert "No neighbours found yet." in browser.read("/")

        with running_node(tmp_path, "Bo") as (bo, _):
            bo.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})
            empty = "Connected: Bo. No listings from neighbours yet."
            wait_for_situation(anna, empty)
            for text in (
                cli_output(anna, "status"),
                cli_output(anna, "book", "ladder"),
                browser.read("/"),
            ):
                assert empty in text
                assert "No neighbours found" not in text
            anna.post("/v1/settings", {"key": "page_home", "value": "127.0.0.1:0"})
            wait_for("phone access", lambda: anna.get("/v1/passes")["home_address"])
            assert "Connected: 1 neighbour." in Browser(anna, "look").read("/near", q="ladder")

            wait_for_listing(browser, publish_listing(Browser(bo), name="Kite"))
            for text in explanations(anna, browser):
                assert "Connected: Bo" not in text
            search = json.loads(cli_output(anna, "status", "--json"))["neighbour_search"]
            assert (search["situation"], search["has_listings"]) == ("connected", True)
            assert [(peer["name"], peer["discovered"]) for peer in search["neighbours"]] == [
                ("Bo", False)
            ]

        wait_for_situation(anna, "No neighbours are connected right now.")
        assert "Check your connection" in cli_output(anna, "book", "ladder")
        assert "Check your connection" in browser.read("/near", q="ladder")


def test_only_the_owner_can_turn_on_public_discovery_and_is_told_if_it_cannot_connect(
    tmp_path: Path,
) -> None:
    with closed_server() as server, running_node(tmp_path, "Anna") as (anna, _):
        cli_output(anna, "config", "set", "discovery_servers", server)
        anna.post("/v1/settings", {"key": "page_home", "value": "127.0.0.1:0"})
        wait_for("phone access", lambda: anna.get("/v1/passes")["home_address"])
        for scope in ("look", "door"):
            limited = Browser(anna, scope)
            assert limited.post("/discovery", public_discovery="yes").status == 403
            assert limited.post("/discovery", search="now").status == 403
            assert "No neighbours found yet." in limited.read("/near")
            assert "discovery" not in limited.read("/near")
        owner = Browser(anna)
        exposed = "anyone can also learn your IP address"
        assert exposed not in owner.read("/node")
        owner.post("/discovery")
        assert anna.get("/v1/discovery")["state"] == "off"

        assert owner.post("/discovery", public_discovery="yes").status == 303
        wait_for("a failure", lambda: anna.get("/v1/discovery")["state"] == "offline")
        for text in (cli_output(anna, "status"), cli_output(anna, "book"), owner.read("/")):
            assert "Can’t search for neighbours right now." in text
            assert "Check your" in text
            assert "Turn on public discovery" not in text
            assert "Leave passby running." in text
        assert exposed in owner.read("/node")
        assert owner.post("/discovery", search="now").status == 303
        wait_for("another failure", lambda: anna.get("/v1/discovery")["state"] == "offline")
        checks = {check["name"]: check for check in anna.get("/v1/doctor")["checks"]}
        assert not checks["discovery"]["ok"]
        assert "firewall" in checks["discovery"]["mend"]
        assert "Public discovery isn’t working" in owner.read("/node", whole="1")

        off = run_passby(
            "config", "set", "public_discovery", "false", "--home", str(anna.home.path)
        )
        for text in (off.stdout + off.stderr, owner.read("/node")):
            assert "your listings still spread through them" in text
        assert anna.get("/v1/discovery")["state"] == "off"
        assert "the node is restarting" not in anna.home.log_path.read_text()

"""A running node takes part in public discovery only while it has the user's consent."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace
from tests.node.features.neighbour_search.closed_server import closed_server
from tests.node.web.browsers import CELL, Browser

from passby.node.api.client import Client
from passby.node.clock import machine_clock
from passby.node.home.initialize import create_home
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.errors import LocalError

pytestmark = [pytest.mark.e2e, pytest.mark.long]


@contextmanager
def opted_in(folder: Path, *, trip: bool) -> Iterator[LocalNode]:
    """Run a node whose config.toml turns public discovery on."""
    node = LocalNode(folder / "template", "Anna", CELL, *free_ports(1), machine_clock())
    with closed_server() as server:
        config = replace(node.home.config(), public_discovery=True, discovery_servers=(server,))
        node.home, _words = create_home(folder / "anna", config, now_ms=machine_clock(), trip=trip)
        node.client = Client(node.home, "passby up")
        node.start()
        try:
            node.wait_until_up()
            yield node
        finally:
            node.stop()


def test_an_anonymous_device_neither_runs_nor_offers_public_discovery(tmp_path: Path) -> None:
    with opted_in(tmp_path, trip=True) as node:
        assert node.home.chosen().public_discovery
        with pytest.raises(LocalError, match="trip device cannot"):
            node.post("/v1/settings", {"key": "public_discovery", "value": "true"})
        browser = Browser(node)
        assert "trip device cannot" in browser.post("/discovery", public_discovery="yes").page
        for path in ("/", "/near", "/node"):
            assert "public discovery" not in browser.read(path).lower()
        search = node.get("/v1/neighbour-search")
        assert (search["can_discover"], search["discovery"]["state"]) == (False, "off")


def test_a_running_node_stops_public_discovery_when_the_config_file_turns_it_off(
    tmp_path: Path,
) -> None:
    with opted_in(tmp_path, trip=False) as node:
        wait_for("discovery", lambda: node.get("/v1/discovery")["state"] == "offline")
        node.home.change_setting("public_discovery", "false")
        wait_for("its end", lambda: node.get("/v1/discovery")["state"] == "off")

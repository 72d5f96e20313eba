"""kubo itself finds a node's provider record, and the setting starts and stops all contact."""

from __future__ import annotations

from base64 import b32encode
from pathlib import Path

import pytest
from tests.polling import until
from tests.routers.kubo import kubo_network
from tests.routers.lab import Node, lab

from passby.geo.cells import cell_at, topic_cell
from passby.node.api.client import Client
from passby.node.clock import machine_clock
from passby.node.home.data_directory import Home
from passby.node.participant import NETWORK_ID
from passby.protocol.rendezvous import lookup_key

pytestmark = pytest.mark.e2e


def test_kubo_finds_the_nodes_provider_record_and_disabling_discovery_disconnects_the_node(
    tmp_path: Path,
) -> None:
    with lab(tmp_path) as net:
        servers = kubo_network(net, tmp_path, size=3)
        machine = net.house().machine
        node = Node(machine, tmp_path / "anna", "Anna", "--discovery-server", servers[0].address)
        node.up()
        api = Client(Home(node.path), "")

        def connections() -> str:
            return machine.run("ss", "-Htn", "state", "established", "dport", "=", ":4001")

        assert not connections()
        node.run_json("config", "set", "public_discovery", "true")
        until(lambda: api.call("GET", "/v1/discovery")["announced"])
        key = lookup_key(NETWORK_ID, topic_cell(cell_at(52.375, 4.884)), machine_clock())
        cid = "b" + b32encode(b"\x01\x55" + key).decode().lower().rstrip("=")
        (provider,) = servers[1].run("routing", "findprovs", "-n", "1", cid).split()
        assert f"/p2p/{provider}" in node.log()
        assert api.call("POST", "/v1/discovery/search")["reachable"] == "relayed"
        assert connections()

        node.run_json("config", "set", "public_discovery", "false")
        until(lambda: not connections())
        assert api.call("GET", "/v1/discovery")["state"] == "off"
        assert "bug" not in node.log()

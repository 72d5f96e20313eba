"""A passby node with a real kubo and a name server, in namespaces with no route out."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import h3
import pytest
from tests.polling import until
from tests.routers.kubo import Kubo
from tests.routers.lab import Node, lab

from passby.geo.cells import topic_cell
from passby.node.home.data_directory import Home
from passby.protocol.gossip_topics import topic_for

pytestmark = pytest.mark.e2e

TOPIC = topic_for(topic_cell(h3.str_to_int(h3.latlng_to_cell(52.375, 4.884, 8))))
"""The gossip topic for the location of the lab's nodes."""


def test_kubo_identifies_and_pings_the_node_but_does_not_become_a_neighbour(tmp_path: Path) -> None:
    with lab(tmp_path) as net:
        settings = {"Pubsub.Enabled": True}
        kubo = Kubo(*net.host(), tmp_path / "kubo", key="rsa", settings=settings).start()
        machine, ip = net.host()
        machine.address("wan", "192.168.7.7/24")
        ann = Node(machine, tmp_path / "ann", "Ann", "--no-mdns", "--bootstrap", kubo.address)
        ann.up()
        until(lambda: "not a passby node" in ann.log())

        refusal = ann.run("join", kubo.address)
        assert refusal.returncode != 0
        assert "is an IPFS server, not a passby node" in " ".join(refusal.stderr.split())

        address = next(own for own in ann.run_json("id")["addresses"] if ip in own)
        peer = address.rpartition("/")[2]
        kubo.run("swarm", "connect", address)
        seen = json.loads(kubo.run("id", peer))
        assert (seen["AgentVersion"], seen["Addresses"]) == ("passby", [address])
        assert not any("passby" in protocol for protocol in seen["Protocols"])
        assert kubo.run("ping", "-n", "1", peer).count("Pong received") == 1

        ann.run_json("give", "eggs")
        assert ann.run_json("peers")["peers"] == []
        assert ann.run("health", "--ready").returncode != 0
        assert peer in kubo.run("swarm", "peers")
        assert "/meshsub/" in " ".join(json.loads(kubo.run("id"))["Protocols"])
        assert kubo.run("pubsub", "peers", TOPIC).strip() == ""
        assert "peer connected" not in ann.log()


def test_join_resolves_dnsaddr_with_the_system_name_server_and_saves_the_peer_id(
    tmp_path: Path,
) -> None:
    (resolv_conf := tmp_path / "resolv.conf").write_text("nameserver 127.0.0.1\n")
    with lab(tmp_path) as net:
        (here, _ip), (there, ip) = net.host(), net.host()
        ann = Node(here, tmp_path / "ann", "Ann", "--no-mdns")
        ben = Node(there, tmp_path / "ben", "Ben", "--no-mdns")
        ben.up()
        address = next(own for own in ben.run_json("id")["addresses"] if ip in own)
        peer = address.rpartition("/")[2]
        records = (
            f"_dnsaddr.top.test=dnsaddr=/dnsaddr/missing.test/p2p/{peer}",
            f"_dnsaddr.top.test=dnsaddr=/dnsaddr/ben.test/p2p/{peer}",
            f"_dnsaddr.ben.test=dnsaddr=/ip4/{ip}/udp/4001/quic-v1/p2p/{peer}",
            f"_dnsaddr.ben.test=dnsaddr={address}",
        )
        script = str(Path(__file__).with_name("name_server.py"))
        server = here.start(sys.executable, script, *records, stdout=subprocess.PIPE)
        assert server.stdout is not None
        with server.stdout:
            server.stdout.readline()
        mount = f'mount --bind {resolv_conf} /etc/resolv.conf && exec "$@"'
        up = (sys.executable, "-m", "passby.node.cli", "up", "--detach", "--home", str(ann.path))
        here.run("unshare", "--mount", "sh", "-c", mount, "sh", *up)
        assert ann.run_json("join", "/dnsaddr/top.test")["peer_id"] == peer
        assert Home(ann.path).config().bootstrap == (f"/dnsaddr/top.test/p2p/{peer}",)

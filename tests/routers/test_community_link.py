"""Newcomers behind NAT join by a community link and trade, by TCP or by WebSocket on port 443."""

from __future__ import annotations

import os
import re
import shutil
from pathlib import Path
from typing import Any

import pytest
from tests.node.web.self_signed_certificate import write_certificate
from tests.polling import until
from tests.routers.kubo import Kubo
from tests.routers.lab import House, Lab, Namespace, Node, lab
from tests.routers.test_invites import page

pytestmark = pytest.mark.e2e

GUIDE = Path(__file__).parents[2] / "docs" / "guides" / "community-link.md"
HOST_NAME = "market.example.org"
LISTEN = ("--listen", "/ip4/0.0.0.0/tcp/4411", "--listen", "/ip4/127.0.0.1/tcp/4412/ws")
NGINX = """daemon off; master_process off; pid nginx.pid; events {{}}
http {{
    access_log off; client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp;
    uwsgi_temp_path temp; scgi_temp_path temp;
    server {{ listen 443 ssl; ssl_certificate chain.pem; ssl_certificate_key key.pem; {location} }}
}}"""
ONLY_443 = """
table inet strict {
    chain forward {
        type filter hook forward priority -10;
        iifname "lan" tcp dport 443 accept
        iifname "lan" drop
    }
}
"""


def start_nginx(machine: Namespace, folder: Path) -> None:
    """Run nginx with the configuration from the guide, and the certificate in `folder`."""
    program = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")
    if program is None:
        pytest.skip("nginx is missing; `make test-deps` installs it")
    (location,) = re.findall(r"(?s)```nginx\n(.*?)```", GUIDE.read_text(encoding="utf-8"))
    (folder / "nginx.conf").write_text(NGINX.format(location=location))
    machine.start(program, "-p", str(folder), "-c", "nginx.conf", "-e", "log")
    until(lambda: ":443 " in machine.run("ss", "-lnt"))


def strict_house(net: Lab) -> House:
    house = net.house(random_ports=True)
    house.router.run("nft", "-f", "-", said=ONLY_443)
    return house


def peers_by_name(node: Node) -> dict[str, Any]:
    return {peer["name"]: peer for peer in node.run_json("peers")["peers"]}


def test_two_newcomers_behind_nat_trade_although_one_can_only_reach_port_443(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_certificate(tmp_path / "chain.pem", tmp_path / "key.pem", HOST_NAME)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "chain.pem"))
    monkeypatch.setenv("no_proxy", "*")
    with lab(tmp_path) as net:
        machine, ip = net.host()
        start_nginx(machine, tmp_path)
        hub = Node(machine, tmp_path / "hub", "Elm Street", *LISTEN)
        hub.run_json("config", "set", "trusted_proxies", "127.0.0.1")
        hub.up()
        # The lab has no DNS, so the address names the certificate's host explicitly.
        opened = hub.run_json("street", "open", ip, f"/ip4/{ip}/tcp/443/tls/sni/{HOST_NAME}/ws")
        assert [problem["kind"] for problem in opened["problems"]] == ["no_host_name"]
        link = opened["link"]

        anna = net.house(random_ports=True).node(tmp_path / "anna", "Anna", "--bootstrap", link)
        office = strict_house(net)
        bo = office.node(tmp_path / "bo", "Bo")
        anna.run_json("config", "set", "place", "7 Elm Street")
        anna.up()
        bo.up()
        joined = bo.run_text("join", link)
        assert "You joined the community Elm Street." in joined
        assert "you haven't vouched for anyone" in joined
        assert "You joined the community Elm Street." in page(bo, "/")
        seen = until(lambda: peers_by_name(hub).get("Bo"))
        assert seen["addresses"] == [f"/ip4/{office.address}/tcp/0/ws"]

        anna.run_json("give", "ladder")
        bo.run_json("give", "kettle")
        for node in (anna, bo):
            until(lambda node=node: len(node.run_json("book")["lots"]) == 2)
        bo.run_json("buy", "ladder", "--yes")
        until(lambda: anna.run_json("trade", "list")["trades"])
        anna.run_json("accept")
        # The pickup address arrives over a relayed connection or is forwarded by the community
        # node.
        until(lambda: "7 Elm Street" in bo.run_text("trade", "show"))
        hub_id, bo_id = (node.run_json("id")["peer_id"] for node in (hub, bo))
        made_by_websocket = f"/ip4/{ip}/tcp/4411/p2p/{hub_id}/p2p-circuit/p2p/{bo_id}"
        until(lambda: anna.run("join", made_by_websocket).returncode == 0)
        assert until(lambda: peers_by_name(bo).get("Anna"))["relayed"]
        code = re.search(r"your pickup code +(.+)", bo.run_text("trade", "show"))
        assert code
        anna.run_json("handover", "bo", *code[1].split())
        until(lambda: "handed over" in bo.run_text("trade", "list", "--all"))

        # After both restart, the link is the same, and messages still arrive.
        bo.run_json("down")
        hub.run_json("down")
        hub.up()
        bo.up()
        assert hub.run_json("street", "link")["link"] == link
        bo.run_json("say", "anna", "thanks for the ladder")
        until(lambda: "thanks for the ladder" in anna.run_text("messages", "bo"))
        for node in (hub, anna, bo):
            assert node.run_json("vouch", "--list")["given"] == []


def test_a_node_behind_nat_has_no_link_until_it_is_given_a_public_address(tmp_path: Path) -> None:
    with lab(tmp_path) as net:
        house = net.house()
        hub = house.node(tmp_path / "hub", "Elm Street")
        hub.run_json("config", "set", "ports", "leave")
        hub.up()
        refused = hub.run("street", "link")
        assert (refused.returncode != 0, refused.stdout) == (True, "")
        assert "no address that people outside your network can reach" in refused.stderr
        assert "community open HOST" in refused.stderr
        assert "There is no link yet" in page(hub, "/street/poster")

        local = hub.run_json("street", "open", "192.168.1.2")
        assert [problem["kind"] for problem in local["problems"]] == ["local_address"]
        poster = page(hub, "/street/poster")
        assert local["link"] in poster
        assert "only works inside your own network" in poster
        no_proxy = hub.run_json("street", "open", "https://192.168.1.2")
        kinds = [problem["kind"] for problem in no_proxy["problems"]]
        assert kinds == ["local_address", "no_listener", "no_trusted_proxy", "unreachable"]


def test_kubo_and_passby_dial_each_other_by_websocket(tmp_path: Path) -> None:
    with lab(tmp_path) as net:
        listen = {"Addresses.Swarm": ["/ip4/0.0.0.0/tcp/4002/ws"]}
        kubo = Kubo(*net.host(), tmp_path / "kubo", settings=listen).start()
        machine, ip = net.host()
        node = Node(machine, tmp_path / "node", "Anna", "--listen", "/ip4/0.0.0.0/tcp/4412/ws")
        node.up()
        peer_id = node.run_json("id")["peer_id"]

        # The error can name an IPFS server only if the node has identified kubo over the WebSocket.
        refused = node.run("join", f"/ip4/{kubo.ip}/tcp/4002/ws/p2p/{kubo.peer_id}")
        assert "is an IPFS server" in refused.stderr
        kubo.run("swarm", "connect", f"/ip4/{ip}/tcp/4412/ws/p2p/{peer_id}")
        assert "Pong received" in kubo.run("ping", "-n", "1", peer_id)

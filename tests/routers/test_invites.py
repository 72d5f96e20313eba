"""Invites between real nodes behind routers: direct, relayed, or failing with advice."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

import pytest
from tests.polling import until
from tests.routers.lab import Lab, Node, lab

from passby.node.api.client import Client
from passby.node.home.data_directory import Home
from passby.node.trust.invite_link import Invite

pytestmark = pytest.mark.e2e


def neighbour_with_an_open_port(net: Lab, path: Path) -> Node:
    machine, _ = net.host()
    node = Node(machine, path, "Rita")
    node.up()
    return node


def peer_addresses(node: Node, name: str) -> list[str]:
    """Return the addresses from which the named neighbour is connected."""
    peers = node.run_json("peers")["peers"]
    return next((peer["addresses"] for peer in peers if peer["name"] == name), [])


def invite_by_relay(node: Node) -> Any:
    """Wait until the node's invite link includes a relay address, and return it."""

    def look() -> Any:
        made = node.run_json("invite", "--no-qr")
        return made if any("/p2p-circuit/" in one for one in made["addresses"]) else None

    return until(look)


def test_two_nodes_behind_nat_join_through_a_relay_and_then_connect_directly(
    tmp_path: Path,
) -> None:
    with lab(tmp_path) as net:
        rita = neighbour_with_an_open_port(net, tmp_path / "rita")
        here, there = net.house(lets_in_called=True), net.house()
        anna, bo = here.node(tmp_path / "anna", "Anna"), there.node(tmp_path / "bo", "Bo")
        anna.up()
        bo.up()
        anna.run_json("join", rita.run_json("invite", "--no-qr")["link"])
        made = invite_by_relay(anna)
        assert bo.run_json("join", made["link"])["vouched"]
        until(lambda: any(f"/ip4/{here.address}/" in end for end in peer_addresses(bo, "Anna")))
        until(lambda: any(f"/ip4/{there.address}/" in end for end in peer_addresses(anna, "Bo")))
        # Anna's router admits the peers that she has dialled, but her port is closed to strangers.
        (reach,) = [one for one in anna.run_json("doctor")["checks"] if one["name"] == "reach"]
        assert "port 4411 is not reachable" in reach["detail"]


READ_PAGE = """
import sys
from urllib.request import HTTPCookieProcessor, build_opener
browser = build_opener(HTTPCookieProcessor())
browser.open(sys.argv[1]).close()
print(browser.open(sys.argv[2]).read().decode())
"""


def page(node: Node, path: str) -> str:
    """Return a web page as the user on that machine would see it."""
    enter = Client(Home.open(node.path), "").call("POST", "/v1/page", body={})["link"]
    there = enter.split("/enter/")[0] + path
    return node.inside.run(sys.executable, "-c", READ_PAGE, enter, there)


def refused(node: Node, link: str) -> str:
    """Run `passby join` with an invite link, assert that it fails, and return its stderr."""
    done = node.run("join", link)
    assert done.returncode == 1, (done.stdout, node.log())
    return done.stderr


def test_an_invite_between_symmetric_nats_fails_with_advice_until_a_relay_is_available(
    tmp_path: Path,
) -> None:
    with lab(tmp_path) as net:
        rita = neighbour_with_an_open_port(net, tmp_path / "rita")
        here, there = net.house(random_ports=True), net.house(random_ports=True)
        anna, bo = here.node(tmp_path / "anna", "Anna"), there.node(tmp_path / "bo", "Bo")
        anna.up()
        bo.up()

        made = anna.run_json("invite", "--no-qr")
        assert made["note"].startswith("Your node may not be reachable from outside")
        assert made["note"].split(".")[0] in page(anna, "/invite")
        said = refused(bo, made["link"])
        assert "a router or firewall may be blocking the connection" in said
        assert "forward TCP port 4411" in said

        bo.run_json("join", rita.run_json("invite", "--no-qr")["link"])
        invite_by_relay(bo)
        assert (
            "others reach your node through a neighbour" in bo.run_json("status")["router"]["text"]
        )
        said = refused(bo, anna.run_json("invite", "--no-qr")["link"])
        assert "send Anna this link so that they can join you instead: passby://join/" in said
        assert anna.run_json("join", Invite.link_in(said))["vouched"]
        until(lambda: "stays connected through a relay" in bo.log())
        assert all("/p2p-circuit" in end for end in peer_addresses(bo, "Anna"))
        bo.run_json("give", "ladder")
        until(lambda: anna.run_json("book")["lots"])

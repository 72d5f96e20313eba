"""A trade between two homes behind NAT that are connected only through a shared neighbour."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.polling import until
from tests.routers.lab import Node, lab
from tests.routers.strangers import find_listing, new_home, set_up

pytestmark = pytest.mark.e2e

_ADDRESS = "Mill Lane 4"


def _peer_count(node: Node) -> int:
    return len(node.run_json("peers")["peers"])


def test_messages_are_forwarded_to_a_seller_who_has_turned_discovery_off(tmp_path: Path) -> None:
    with lab(tmp_path) as net:
        pair = set_up(net, tmp_path)
        seller, shared = pair.anna, pair.bo
        buyer = new_home(net.house(), tmp_path / "nina", "Nina", pair.servers[0])
        seller.run_json("config", "set", "place", _ADDRESS)
        seller.up()
        shared.up()
        until(lambda: any("/p2p-circuit" not in address for address in _addresses(seller)), 180)
        seller.run_json("config", "set", "public_discovery", "false")
        seller.run_json("give", "kettle")
        buyer.up()
        trade = buyer.run_json("propose", find_listing(buyer, "kettle"))["id"]
        until(lambda: seller.run("accept", trade, "--json").returncode == 0)

        def received(node: Node) -> set[str]:
            talk = node.run_json("trade", "show", trade)["talk"]
            return {message["text"] for message in talk if message["state"] == "in"}

        buyer.run_json("say", trade, "Is six all right?")
        seller.run_json("say", trade, "Ring twice")
        until(lambda: received(buyer) == {_ADDRESS, "Ring twice"})
        until(lambda: received(seller) == {"Is six all right?"})
        assert [_peer_count(node) for node in (seller, shared, buyer)] == [1, 2, 1]

        seller.run_json("down")
        buyer.run_json("say", trade, "I am at the door")
        until(lambda: "Stored for Anna" in buyer.run_text("messages", "kettle"))


def _addresses(node: Node) -> list[str]:
    return [address for peer in node.run_json("peers")["peers"] for address in peer["addresses"]]

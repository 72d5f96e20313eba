"""A node of the latest release and one of the working tree, as real daemons over TCP."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from tests.mixed_versions.audit_ledger import AuditResult, audit_ledger
from tests.mixed_versions.former_node import FormerNode
from tests.mixed_versions.releases import Release
from tests.mixed_versions.test_previous_release import EGGS
from tests.node.cli.neighbours import Neighbour

from passby.node.api.client import Client
from passby.node.clock import machine_clock
from passby.node.home.data_directory import Home
from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e


def post(node: Client, path: str, **body: Any) -> Any:
    return node.call("POST", path, body=body)


def wait_until_listed(node: Client, path: str, text: str) -> None:
    wait_for(f"{text} in {path}", lambda: text in str(node.call("GET", path)))


def sell(seller: Client, buyer: Client, name: str) -> None:
    """Take a listing from the first question to the reviews."""
    lot = post(seller, "/v1/lots", lots=[EGGS | {"name": name}])["results"][0]["id"]
    wait_until_listed(buyer, "/v1/book", lot)
    post(buyer, "/v1/questions", lot=lot, text=f"Any {name} left?")
    wait_until_listed(seller, "/v1/threads", f"Any {name} left?")
    trade = post(buyer, "/v1/trades", lot=lot, amount=6)["id"]
    wait_until_listed(seller, "/v1/trades", trade)
    path = f"/v1/trades/{trade}"

    def both_reach(state: str) -> None:
        wait_for(state, lambda: all(n.call("GET", path)["state"] == state for n in (seller, buyer)))

    post(seller, f"{path}/accept")
    both_reach("CONFIRMED")
    post(seller, f"{path}/say", text=f"The {name} are ready")
    wait_until_listed(buyer, path, f"The {name} are ready")
    post(seller, f"{path}/handover", code=buyer.call("GET", path)["code"])
    both_reach("IN_CUSTODY")
    post(buyer, f"{path}/receive")
    both_reach("DELIVERED")
    post(seller, f"{path}/paid")
    both_reach("SETTLED")
    post(buyer, f"{path}/rate", stars=5, text=f"Fresh {name}")
    wait_until_listed(seller, "/v1/reviews", f"Fresh {name}")


async def test_both_versions_trade_exchange_messages_and_audit_each_other(
    latest_release: Release, tmp_path: Path
) -> None:
    ann = Neighbour(tmp_path / "ann", "Ann", "52.375,4.884")
    bo = FormerNode(latest_release, tmp_path / "bo", "Bo", "52.377,4.884")
    home = Home.open(ann.path)
    new, old = Client(home, ""), bo.client
    async with bo.running():
        try:
            assert ann.up()[0] == 0
            post(new, "/v1/join", address=old.call("GET", "/v1/invite")["link"])
            sell(new, old, "duck eggs")
            sell(old, new, "quail eggs")
            for node in (new, old):
                assert [peer["score"] for peer in node.call("GET", "/v1/peers")["peers"]] == [0]
        finally:
            ann.code("down")
    assert not bo.complaints()
    # Each ledger has both chains. A release need not read the database of a later one.
    clean = AuditResult(chains=2, trades=2, exit_code=0, findings=[])
    assert latest_release.audit(bo.ledger, machine_clock()) == clean
    assert audit_ledger(bo.ledger, machine_clock()) == clean
    assert audit_ledger(home.database_path, machine_clock()) == clean

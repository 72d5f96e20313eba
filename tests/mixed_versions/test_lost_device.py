"""A laptop with three open trades and forty offers is lost. Its replacement takes over.

Bo runs the current version and Cora an earlier release. All are real daemons over TCP.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from tests.mixed_versions.audit_ledger import audit_ledger
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.mixed_versions.releases import Release
from tests.node.cli.neighbours import Neighbour, join
from tests.node.features.devices.test_recovery_commands import (
    UninitialisedNode,
    back_up_and_restore,
    init_node,
    run_json_in_subprocess,
    stop_nodes,
)
from tests.polling import until

from passby.node.api.client import Client
from passby.node.clock import machine_clock
from passby.node.home.data_directory import Home

pytestmark = [pytest.mark.e2e, pytest.mark.long]

ROWS = 39


def state_of(home: Neighbour, trade: str) -> str:
    found: str = Client(Home.open(home.path), "").call("GET", f"/v1/trades/{trade}")["state"]
    return found


def is_known(client: Client, lot: str) -> bool:
    lots = client.call("GET", "/v1/book", query={"limit": 100})["lots"]
    return any(found["id"] == lot for found in lots)


def lot_now(client: Client, name: str, lost: str) -> str | None:
    """Return the offer with this name that is not from the lost device."""
    lots = client.call("GET", "/v1/book", query={"limit": 100})["lots"]
    return next((one["id"] for one in lots if one["name"] == name and one["author"] != lost), None)


def open_trade(home: Neighbour, name: str, besides: str) -> str | None:
    """Return the open trade for an item that has replaced an earlier trade."""
    trades = Client(Home.open(home.path), "").call("GET", "/v1/trades?state=open")["trades"]
    for trade in trades:
        is_about = any(leg["name"] == name for leg in trade["legs"])
        if is_about and trade["id"] != besides and trade["state"] == "CONFIRMED":
            return str(trade["id"])
    return None


def finish(giver: Neighbour, taker: Any, trade: str) -> None:
    """Hand over, receive and pay."""
    code = until(lambda: taker.call("GET", f"/v1/trades/{trade}")["code"])
    until(lambda: state_of(giver, trade) == "CONFIRMED")
    until(lambda: run_json_in_subprocess(giver, "trade", "show", trade)["legs"][0]["committed"])
    run_json_in_subprocess(giver, "handover", trade, "--code", code)
    until(lambda: taker.call("GET", f"/v1/trades/{trade}")["legs"][0]["handed_over"])
    taker.call("POST", f"/v1/trades/{trade}/receive", body={})
    until(lambda: run_json_in_subprocess(giver, "trade", "show", trade)["legs"][0]["received"])
    run_json_in_subprocess(giver, "receive", trade, "--money")
    until(lambda: taker.call("GET", f"/v1/trades/{trade}")["state"] == "SETTLED")


async def test_a_replacement_device_finishes_the_trades_of_a_lost_device(
    first_release: Release, tmp_path: Path
) -> None:
    lost = init_node(tmp_path, "Anna")
    bo = Neighbour(tmp_path / "b", "Bo", "52.377,4.884")
    cora = OldReleaseNode(first_release, tmp_path / "c", "Cora", "52.378,4.884")
    stock = tmp_path / "stock.csv"
    rows = [f"Jar {number},food/jars,3,2EUR" for number in range(1, ROWS + 1)]
    stock.write_text("\n".join(["name,category,amount,price", *rows]) + "\n")
    try:
        async with cora.running():
            for one in (lost, bo):
                assert one.up()[0] == 0
            join(lost, bo)
            await cora.post("/v1/join", address=run_json_in_subprocess(lost, "invite")["link"])
            run_json_in_subprocess(lost, "import", str(stock))
            run_json_in_subprocess(
                lost, "offer", "Drill", "--category", "tools", "--price", "10EUR"
            )
            own = run_json_in_subprocess(lost, "book", "--own", "--limit", "100")["lots"]
            assert len(own) == ROWS + 1
            ids = {lot["name"]: lot["id"] for lot in own}
            ladder = run_json_in_subprocess(
                bo, "offer", "Ladder", "--category", "tools", "--price", "5EUR"
            )["id"]
            of_bo = Client(Home.open(bo.path), "")
            until(lambda: is_known(of_bo, ids["Jar 1"]))
            until(lambda: is_known(cora.client, ids["Jar 2"]))
            until(lambda: is_known(Client(Home.open(lost.path), ""), ladder))
            jar = run_json_in_subprocess(bo, "propose", ids["Jar 1"], "--amount", "1")["id"]
            other = (await cora.post("/v1/trades", lot=ids["Jar 2"], amount=1))["id"]
            climb = run_json_in_subprocess(lost, "propose", ladder)["id"]
            for giver, trade in ((lost, jar), (lost, other), (bo, climb)):
                until(lambda giver=giver, trade=trade: giver.code("accept", trade) == 0)
            for trade in (jar, other, climb):
                until(lambda trade=trade: state_of(lost, trade) == "CONFIRMED")

            anna, key = back_up_and_restore(tmp_path, lost, bo)
            await cora.post("/v1/join", address=run_json_in_subprocess(anna, "invite")["link"])
            until(lambda: len(run_json_in_subprocess(anna, "trade", "list")["trades"]) == 3)
            take_over = ["device", "take-over", key[:12], "--yes"]
            done = run_json_in_subprocess(anna, *take_over, "--words-file", str(tmp_path / "words"))
            assert len(done["lots"]) == ROWS + 1
            assert {trade["id"] for trade in done["trades"]} == {jar, other, climb}
            assert all(trade["asked"] for trade in done["trades"])

            # Bo's node renews its trade automatically. Cora's older node cannot, so she requests
            # again.
            finish(anna, of_bo, until(lambda: open_trade(anna, "Jar 1", jar)))
            finish(
                bo, Client(Home.open(anna.path), ""), until(lambda: open_trade(bo, "Ladder", climb))
            )
            until(lambda: lot_now(cora.client, "Jar 2", key))
            asked = await cora.post("/v1/trades", lot=lot_now(cora.client, "Jar 2", key), amount=1)
            await cora.wait_for_trade(asked["id"], "CONFIRMED")
            finish(anna, cora.client, asked["id"])

            # Importing the same file adds no duplicates, and every listing can be edited and
            # closed.
            run_json_in_subprocess(anna, "import", str(stock))
            now = run_json_in_subprocess(anna, "book", "--own", "--limit", "100")["lots"]
            assert {lot["name"]: lot["id"] for lot in now} == ids
            run_json_in_subprocess(anna, "edit", ids["Drill"], "--price", "8EUR")
            of_anna = Client(Home.open(anna.path), "")
            for lot in ids.values():
                of_anna.call("POST", f"/v1/lots/{lot}/close", body={})
            assert run_json_in_subprocess(anna, "book", "--own")["lots"] == []
            for one in (anna, bo):
                assert run_json_in_subprocess(one, "audit")["findings"] == []
        said = first_release.audit(cora.ledger, machine_clock())
        assert not any("fork" in finding for finding in said.findings)
        assert audit_ledger(cora.ledger, machine_clock()).exit_code == 0
    finally:
        stop_nodes(lost, bo, UninitialisedNode(tmp_path / "again"))

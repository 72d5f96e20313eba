"""The resale of a privately bought item, in a network with a node of an older release."""

from __future__ import annotations

import pytest
from tests.mixed_versions.audit_ledger import audit_ledger
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.mixed_versions.test_latest_release import (
    post,
    take_step,
    wait_until_all_show,
    wait_until_listed,
)
from tests.mixed_versions.test_previous_release import EGGS
from tests.node.cli.neighbours import connected_pair
from tests.polling import until

from passby.node.api.client import Client
from passby.node.cli import run
from passby.node.clock import machine_clock
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError

pytestmark = [pytest.mark.e2e, pytest.mark.long]

WARNING = "shows everyone, permanently, that you bought it"


def list_new_item(seller: Client, name: str) -> str:
    (item,) = post(seller, "/v1/things", things=[{"product": {"name": name}}])["things"]
    entry = post(seller, f"/v1/things/{item['id']}/publish")["entry"]
    lot = EGGS | {"name": name, "amount": 1, "thing": entry}
    return post(seller, "/v1/lots", lots=[lot])["results"][0]["id"]


def hand_over(seller: Client, buyer: Client, lot: str) -> None:
    wait_until_listed(buyer, "/v1/book", lot)
    trade = post(buyer, "/v1/trades", lot=lot)["id"]
    take_step(seller, trade, "accept")
    wait_until_all_show((seller, buyer), trade, lambda shown: shown["state"], "CONFIRMED")
    take_step(seller, trade, "handover", code=buyer.call("GET", f"/v1/trades/{trade}")["code"])
    wait_until_all_show((seller, buyer), trade, lambda shown: shown["state"], "IN_CUSTODY")


def owners(node: Client, lot: str) -> int:
    return until(lambda: node.call("GET", f"/v1/lots/{lot}/history"))["owners"]


async def test_an_older_node_can_buy_a_privately_bought_item_but_gets_no_history_for_it(
    release_c55145d3, tmp_path, capsys
):
    cleo = OldReleaseNode(release_c55145d3, tmp_path / "old", "Cleo", "52.376,4.884")
    async with cleo.running():
        with connected_pair(tmp_path, "Ann", "Bo") as (anna, bo):
            ann_api, bo_api = (Client(Home.open(node.path), "") for node in (anna, bo))
            old = cleo.client
            for node in (ann_api, bo_api):
                post(node, "/v1/join", address=old.call("GET", "/v1/invite")["link"])
            assert owners(bo_api, list_new_item(old, "Ladder")) == 1
            drill = list_new_item(ann_api, "Drill")
            assert owners(old, drill) == 1

            hand_over(ann_api, bo_api, drill)
            wait_until_listed(bo_api, "/v1/things", "Drill")
            capsys.readouterr()
            assert run(["item", "offer", "drill", "5", "euro", "--home", str(bo.path)]) == 0
            assert WARNING in capsys.readouterr().err
            (resold,) = (lot["id"] for lot in bo.get("/v1/book?own=true")["lots"])
            assert owners(ann_api, resold) == 2
            wait_until_listed(old, "/v1/book", resold)
            with pytest.raises(LocalError, match="unavailable"):
                old.call("GET", f"/v1/lots/{resold}/history")

            hand_over(bo_api, old, resold)
            for node in (ann_api, bo_api, old):
                assert [peer["score"] for peer in node.call("GET", "/v1/peers")["peers"]] == [0, 0]
    assert not cleo.logged_problems()
    assert release_c55145d3.audit(cleo.ledger, machine_clock()).exit_code == 0
    assert audit_ledger(cleo.ledger, machine_clock()).findings == []

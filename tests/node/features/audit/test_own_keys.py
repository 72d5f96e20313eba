"""Only the two parties to a private trade can see and prove its buyer and price, even offline."""

from __future__ import annotations

import csv
from io import StringIO
from pathlib import Path
from unittest.mock import patch

import pytest
from tests.node.cli.neighbours import Capture, connected_pair
from tests.node.features.audit.copies import passby, passby_json, snapshot
from tests.polling import until

from passby.node.cli import run
from passby.node.cli.framework import Session

pytestmark = pytest.mark.e2e


def test_both_parties_to_a_private_trade_can_see_and_prove_its_buyer_and_price(
    tmp_path: Path, capsys: Capture
) -> None:
    with connected_pair(tmp_path, "Anna", "Bo") as (anna, bo):
        buyer = bo.get("/v1/id")["author"]
        lot = anna.run_json(capsys, "offer", "Watch", "--amount", "1", "--price", "15.75EUR")["id"]
        trade = until(lambda: bo.run_json(capsys, "propose", lot))["id"]
        until(lambda: anna.code("accept", trade) == 0)
        code = until(lambda: bo.run_json(capsys, "trade", "show", trade)["code"])
        proposal = bo.run_json(capsys, "ledger", "show", trade)
        assert proposal["author"] != buyer
        buyers_genesis = bo.run_json(capsys, "ledger", "log", "--before", "2")["id"]
        for party in (anna, bo):
            assert "open trades" in party.run_failing(capsys, 4, "erase", trade, "--yes")
            assert "private purchase" in party.run_failing(
                capsys, 4, "erase", proposal["prev"], "--yes"
            )
        assert "open trades" in anna.run_failing(capsys, 4, "erase", buyers_genesis, "--yes")

        until(lambda: anna.code("handover", trade, "--code", code) == 0)
        until(lambda: bo.code("receive", trade) == 0)
        anna.run_json(capsys, "receive", trade, "--money")
        for party in (anna, bo):
            until(lambda party=party: party.get(f"/v1/trades/{trade}")["state"] == "SETTLED")
            assert party.run_json(capsys, "ledger", "trades")["buyer"] == buyer
            export = tmp_path / f"export-{party.path.name}"
            assert (
                party.run_json(capsys, "export", "everything", str(export))["counts"]["people"] == 1
            )
            with (export / "tables" / "trades.csv").open(encoding="utf-8-sig") as table:
                (row,) = csv.DictReader(table)
            assert (row["price"], row["paid"]) == ("15.75", "15.75")
            (receipt,) = (export / "receipts").iterdir()
            assert buyer in receipt.read_text()
            assert "Private buyer" not in receipt.read_text()

    closed, opened = tmp_path / "closed.proof", tmp_path / "opened.proof"
    for party in (anna, bo):
        before = snapshot(party.path)[1]
        listed = party.run_json(capsys, "ledger", "trades")
        assert (listed["buyer"], listed["buyer_name"]) == (buyer, "Bo")
        (offer,) = listed["offers"]
        assert (offer["total_minor"], offer["paid_minor"]) == (1575, 1575)
        assert "--reveal" in party.run_text(capsys, "proof", trade, "--force", "--out", str(closed))
        assert party.run_json(capsys, "proof", trade, "--reveal", "--force", "--out", str(opened))[
            "revealed"
        ]
        assert snapshot(party.path)[1] == before
        assert passby_json(capsys, "audit", opened)["trade"] == listed
        assert passby_json(capsys, "ledger", "trades", "--from", opened) == listed
        assert bytes.fromhex(buyer) not in closed.read_bytes()

    declined = tmp_path / "declined.proof"
    with patch.object(Session, "can_ask", True), patch("sys.stdin", StringIO("n\n")):
        assert run(["proof", trade, "--reveal", "--out", str(declined), "--home", str(bo.path)])
    assert "can see and prove the buyer" in capsys.readouterr().err
    assert not declined.exists()

    for source in (closed, anna.path):
        output = passby(capsys, "ledger", "trades", "--from", source)[1]
        assert "Private buyer" in output
        assert "15.75" not in output
    refused = passby(capsys, "proof", trade, "--from", closed, "--reveal", "--out", tmp_path / "no")
    assert (refused[0], "Only the buyer or the seller" in refused[1]) == (4, True)
    assert "whole trade" in anna.run_failing(
        capsys, 2, "proof", lot, "--reveal", "--out", str(closed)
    )

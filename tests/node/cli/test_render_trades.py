"""A trade command prints its result in one line, and then the next step."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_output, wait_for_listing
from tests.polling import until

pytestmark = pytest.mark.e2e


def test_each_step_of_a_sale_prints_its_result_and_the_next_step(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    listed = cli_output(anna, capsys, "sell 2 jars of jam for 2 euro each --yes")
    assert "listing edit" not in listed
    wait_for_listing(bo, capsys, "jam")
    requested = cli_output(bo, capsys, "buy 2 jars of jam --yes").splitlines()
    assert requested[0] == "Requested jam (2 pc) from Anna for 4.00 EUR"
    assert len(requested) <= 4
    until(lambda: anna.run_json(capsys, "trade", "list")["trades"])
    cli_output(anna, capsys, "accept --yes")

    own = anna.run_json(capsys, "listing", "list")
    assert (own["lots"], [lot["name"] for lot in own["reserved"]]) == ([], ["jam"])
    header, row = cli_output(anna, capsys, "listing list").splitlines()
    assert header.split() == ["id", "title", "left", "price"]
    assert "2 pc reserved" in row

    code = until(lambda: bo.run_json(capsys, "trade", "show")["code"])
    until(lambda: anna.run_json(capsys, "trade", "show")["legs"][0]["committed"])
    # The node generates this text, and must format money as the CLI does.
    assert "€" not in cli_output(anna, capsys, "trade price jam 3") + cli_output(
        anna, capsys, "trade show"
    )
    handed_over = anna.run_text(capsys, "handover", "--code", code).splitlines()
    assert handed_over[0] == "Handed over: jam (2 pc) to Bo for 3.00 EUR"
    until(lambda: bo.run_json(capsys, "trade", "show")["legs"][0]["handed_over"])
    cli_output(bo, capsys, "receive --yes")
    until(lambda: anna.run_json(capsys, "trade", "show")["legs"][0]["received"])
    sold = cli_output(anna, capsys, "receive --money --yes")
    assert sold.startswith("Sold jam (2 pc) to Bo for 3.00 EUR\n")
    assert "SETTLED" not in sold


def test_cancelling_a_pending_request_prints_request_withdrawn(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    anna.run_json(capsys, "offer", "--title", "APC UPS", "--price", "30EUR")
    wait_for_listing(bo, capsys, "APC UPS")
    trade_id = bo.run_json(capsys, "buy", "APC UPS", "--yes")["id"]
    assert cli_output(bo, capsys, f"trade cancel {trade_id}").startswith(
        "Request withdrawn: APC UPS\n"
    )


def test_a_bid_notification_uses_the_listings_edited_title(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    lot_id = anna.run_json(capsys, "offer", "--title", "Dell moniter", "--price", "60EUR")["id"]
    anna.run_json(capsys, "listing", "edit", lot_id, "--title", "Dell monitor")
    wait_for_listing(bo, capsys, "Dell monitor")
    until(lambda: bo.run_json(capsys, "listing", "show", lot_id)["name"] == "Dell monitor")
    bo.run_json(capsys, "trade", "bid", lot_id, "--price", "50EUR")
    (text,) = until(
        lambda: [
            notice["text"]
            for notice in anna.get("/v1/news")["notices"]
            if "offered" in notice["text"]
        ]
    )
    assert text == "Bo offered €50 for “Dell monitor”."

"""Free-text commands for asking, buying, swapping, paying, handing over and complaining."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import (
    Capture,
    Neighbour,
    Pair,
    cli_error_lines,
    cli_output,
    wait_for_listing,
)
from tests.polling import until

pytestmark = pytest.mark.e2e


def code_of(one: Neighbour, capsys: Capture, thing: str) -> str:
    """Wait for the trade's handover code and return it."""
    code: str = until(lambda: one.run_json(capsys, "trade", "show", thing)["code"])
    return code


def test_free_text_commands_can_ask_haggle_pay_and_complain_during_a_trade(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell Kommode for 60 euro")
    wait_for_listing(bo, capsys, "Kommode")
    said = cli_output(bo, capsys, "ask Anna about the Kommode: is it still there, how wide is it?")
    assert "): is it still there, how wide is it?" in said
    assert ": is the kommode still there?" in cli_output(
        bo, capsys, "ask is the kommode still there?"
    )
    assert "You offered Anna 45.00 EUR for Kommode" in cli_output(
        bo, capsys, "buy Kommode for 45 euro"
    )
    assert "You offered Anna 48.00 EUR" in cli_output(bo, capsys, "offer anna 48 for the Kommode")
    until(lambda: "offers 48.00 EUR" in cli_output(anna, capsys, "messages"))
    cli_output(anna, capsys, "quote kommode 50 euro")
    until(lambda: "50.00 EUR" in cli_output(bo, capsys, "prices"))
    assert "Anna has quoted you 50.00 EUR" in cli_error_lines(bo, capsys, "buy Kommode")[0]
    assert "from Anna for 50.00 EUR" in cli_output(bo, capsys, "yes")
    code = code_of(bo, capsys, "kommode")
    until(lambda: anna.run_json(capsys, "trade", "show")["legs"][0]["committed"])
    question, line = cli_error_lines(anna, capsys, "cancel")
    assert question == "passby: Cancel your agreed trade with Bo for Kommode?"
    assert "passby trade cancel " in line
    assert "Handed over" in cli_output(anna, capsys, f"handover bo {code}")
    until(lambda: bo.run_json(capsys, "trade", "show")["legs"][0]["handed_over"])
    cli_output(bo, capsys, "got the Kommode")
    for line in ("pay Anna 50 euro", "paid Anna", "pay Kommode"):
        assert "You owe Anna 50.00 EUR for Kommode." in cli_output(bo, capsys, line)
    said = cli_output(bo, capsys, "dispute Kommode a leg is broken")
    assert "Sent to Anna: a leg is broken" in said
    assert "return the item: passby trade return" in said
    assert "arrived broken" in cli_output(bo, capsys, "Kommode arrived broken")
    until(lambda: "arrived broken" in cli_output(anna, capsys, "messages bo"))
    back = cli_output(anna, capsys, "return Kommode").rpartition(": ")[2]
    assert "four-word return code" in cli_error_lines(bo, capsys, "return Kommode")[0]
    assert "Sold Kommode to Bo for 40.00 EUR" in cli_output(anna, capsys, "got 40 euro from Bo")
    # Code words that look like chat or a date are still checked as a code.
    for wrong in ("deliver inspire august measure", "also media inside goose"):
        assert (
            "isn't the right return code"
            in cli_error_lines(bo, capsys, f"bring back the Kommode {wrong}")[0]
        )
    cli_output(bo, capsys, f"return the Kommode {back}")
    until(lambda: anna.run_json(capsys, "trade", "show", "kommode")["legs"][0]["returned"])
    assert "you owe Bo  40.00 EUR  Kommode" in cli_output(anna, capsys, "owed")
    cli_output(anna, capsys, "refund Kommode 40 euro")
    until(lambda: "Kommode" not in cli_output(bo, capsys, "owed"))
    cli_output(anna, capsys, "putback")
    cli_output(anna, capsys, "close Kommode")


def test_free_text_commands_complete_a_swap_without_debt_and_accept_the_oldest_request(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell 4 jars of plum jam for 2 euro each")
    bread = ["--amount", "3 pieces", "--per-person", "1 piece"]
    anna.run_json(capsys, "give", "bread", *bread)
    cli_output(bo, capsys, "sell 2 desk lamps for 8 euro each")
    wait_for_listing(bo, capsys, "bread")
    wait_for_listing(bo, capsys, "jam")
    asked = cli_output(bo, capsys, "swap the desk lamps for her plum jam")
    assert "plum jam (4 pc) from Anna in exchange for desk lamps (2 pc)" in asked
    assert "Requested bread from Anna\n" in cli_output(bo, capsys, "buy 2 bread --yes")
    until(lambda: len(anna.run_json(capsys, "trade", "list")["trades"]) == 2)
    _, *lines = cli_error_lines(anna, capsys, "accept")
    assert all("requested 20" in line for line in lines)
    assert "plum jam" in cli_output(anna, capsys, "accept the first")
    assert "bread" in cli_output(anna, capsys, "accept bo")
    lamps = code_of(anna, capsys, "lamps")
    until(
        lambda: all(leg["committed"] for leg in bo.run_json(capsys, "trade", "show", "jam")["legs"])
    )
    cli_output(bo, capsys, f"handover anna {lamps}")
    jam, loaf = code_of(bo, capsys, "jam"), code_of(bo, capsys, "bread")
    until(lambda: anna.run_json(capsys, "trade", "show", "jam")["legs"][1]["handed_over"])
    for code in (loaf, jam):  # the code identifies its trade
        assert "Handed over" in cli_output(anna, capsys, f"handover bo {code}")
    until(lambda: "Handed over" in cli_output(bo, capsys, "trade show jam"))
    for one in pair:
        assert "you don't owe anyone" in cli_output(one, capsys, "owed")


def test_free_text_commands_let_the_seller_accept_a_bid_and_the_buyer_confirm_it(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "verkaufe Toaster 5 euro")
    wait_for_listing(bo, capsys, "toaster")
    cli_output(bo, capsys, "buy the toaster for 3 euro")
    until(lambda: "3.00 EUR" in cli_output(anna, capsys, "prices"))
    assert "You accepted Bo's offer of 3.00 EUR" in cli_output(
        anna, capsys, "accept 3 euro for the toaster"
    )
    until(lambda: "3.00 EUR" in cli_output(bo, capsys, "prices"))
    assert "from Anna for 3.00 EUR" in cli_output(bo, capsys, "ja")


def test_payment_complaint_handover_and_swap_sentences_map_to_trade_commands(
    pair: Pair, capsys: Capture
) -> None:
    from passby.node.cli import COMMANDS
    from passby.node.nlu.phrase_commands import line_meant

    for said, line in {
        "Bo paid": "receive --money Bo",
        "got the money for the bike": "receive --money the bike",
        "complain about the bike a flat": "dispute bike a flat",
        "handed over the bike": "handover bike",
        "tausche meine Pflanze gegen deine": "swap Pflanze for deine",
    }.items():
        assert line_meant(said.split(), COMMANDS) == line.split()
    for said in ("offer 12 eggs, 2 euro for 6", "give old chair", "offer chairs 20 euro for 4"):
        assert line_meant(said.split(), COMMANDS) is None

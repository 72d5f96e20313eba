"""Commands from a user who has not read the manual: no options, categories or ids."""

from __future__ import annotations

import shlex

import pytest
from tests.node.cli.neighbours import (
    Capture,
    Pair,
    cli_error_lines,
    cli_output,
    run_in_terminal,
    wait_for_listing,
)
from tests.polling import until

from passby.node.cli import run

pytestmark = pytest.mark.e2e


def test_a_loan_can_be_found_requested_and_handed_over_with_free_text_commands(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    said = cli_output(anna, capsys, "lend ladder for 3 days")
    assert said.startswith("Listed: ladder, to borrow for 3 days, free.")
    wait_for_listing(bo, capsys, "ladder")
    message, hint = cli_error_lines(bo, capsys, "buy ladder")
    assert "free, from Anna" in message
    assert "To request it: passby trade propose" in hint
    assert "Requested ladder from Anna" in cli_output(bo, capsys, "buy ladder --yes")
    assert "You have no trades to accept" in cli_error_lines(bo, capsys, "accept")[0]
    until(lambda: "ladder" in cli_output(anna, capsys, "trades"))
    cli_output(anna, capsys, "yes")
    code = until(lambda: bo.run_json(capsys, "trade", "show", "ladder")["code"])
    until(lambda: anna.run_json(capsys, "trade", "show")["legs"][0]["committed"])
    assert "Lent ladder to Bo" in cli_output(anna, capsys, f"handover bo {code}")
    until(lambda: bo.run_json(capsys, "trade", "show")["legs"][0]["handed_over"])
    assert "ladder from Anna" in cli_output(bo, capsys, "receive")
    back = until(lambda: anna.run_json(capsys, "trade", "show", "ladder")["return_code"])
    cli_output(bo, capsys, f"return the ladder {back}")
    until(lambda: anna.run_json(capsys, "trade", "show", "ladder")["legs"][0]["returned"])
    cli_output(anna, capsys, "putback")
    assert "5 out of 5: sturdy" in until(
        lambda: (
            run(["rate", "5", "sturdy", "--home", str(bo.path)]) == 0 and capsys.readouterr().out
        )
    )


def test_an_ambiguous_listing_name_prints_one_command_for_each_match(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for price in ("40", "90"):
        cli_output(anna, capsys, f"sell sofa for {price} euro")
    until(lambda: len(bo.run_json(capsys, "find", "sofa")["lots"]) == 2)
    assert "At what price?" in cli_error_lines(bo, capsys, "bid sofa")[0]
    assert "You offered Anna 30.00 EUR for sofa" in run_in_terminal(
        bo, "bid sofa for 30 euro", "2\ny"
    )
    until(lambda: "Bo offers 30.00 EUR for sofa" in cli_output(anna, capsys, "prices"))
    assert "You quoted Bo 35.00 EUR" in cli_output(anna, capsys, "quote sofa 35 euro")
    assert "no open bids or quotes" in cli_output(anna, capsys, "prices")
    question, *lines = cli_error_lines(anna, capsys, "edit sofa --price 30EUR")
    assert question == "passby: Which sofa? “sofa” (40.00 EUR), or “sofa” (90.00 EUR)?"
    (dear,) = (line for line in lines if "90.00 EUR" in line)
    typed = shlex.split(dear, comments=True)
    assert typed[0] == "passby"
    assert run(typed[1:]) == 0
    assert "30.00 EUR" in capsys.readouterr().out
    assert "“drill”" in cli_error_lines(anna, capsys, "close drill")[0]
    assert "“sofa” is no longer listed" in run_in_terminal(anna, "delete sofa", "1\ny")
    cli_output(anna, capsys, "delete sofa")


def test_an_ambiguous_sentence_prints_one_command_for_each_interpretation(
    pair: Pair, capsys: Capture
) -> None:
    anna, _ = pair
    home = f"--home {anna.path}"
    assert cli_error_lines(anna, capsys, "sell cargo bike 2.500 EUR")[1:] == [
        f"  passby sell cargo bike 2500 EUR {home}",
        f"  passby sell cargo bike 2.50 EUR {home}",
    ]
    assert cli_error_lines(anna, capsys, "sell old chair")[1:] == [
        f"  passby sell old chair for 5 euro {home}",
        f"  passby give old chair {home}",
    ]
    shown = run_in_terminal(anna, "sell cargo bike 2.500 EUR", "1\ny")
    assert "Listed: cargo bike, 2500.00 EUR." in shown
    assert "cargo bike, 2000.00 EUR" in cli_output(anna, capsys, "edit bike to 2000 euro")
    cli_output(anna, capsys, "remove cargo bike")


def test_a_request_needs_no_price_and_cli_options_override_the_free_text(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "give half a bottle of oil")
    assert "Request posted: drill, any price." in cli_output(bo, capsys, "request drill")
    assert "any price" in cli_output(bo, capsys, "book --own --wanted")
    jam = cli_output(
        anna, capsys, "sell 3 jars of jam for 2 euro each --price 3EUR --category food/jam"
    )
    assert "jam, 3 pc, 3.00 EUR each" in jam
    wait_for_listing(bo, capsys, "oil")
    for thing in ("jam", "oil"):
        cli_output(anna, capsys, f"close {thing}")
    cli_output(bo, capsys, "close drill")


def test_a_fuzzy_match_needs_confirmation(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    cli_output(anna, capsys, "give wheelbarrow")
    message, hint = cli_error_lines(anna, capsys, "close weelbarow")
    assert message == "passby: Did you mean “wheelbarrow”?"
    assert hint.startswith("  passby listing remove ")
    assert "wheelbarrow" in cli_output(anna, capsys, "mine")
    cli_output(anna, capsys, "close wheelbarrow")

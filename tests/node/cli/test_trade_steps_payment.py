"""Confirming a payment, reviewing the trade and exporting it on the command line."""

import pytest
from tests.node.cli.neighbours import cli_error_lines, cli_output
from tests.node.cli.test_pay import hand_over
from tests.node.cli.test_settle_all import _sell
from tests.polling import until

from passby.node.cli import run
from passby.node.cli.trades import _review_text

pytestmark = pytest.mark.e2e


def test_a_seller_confirms_a_payment_by_its_amount_and_the_sale_is_reviewed_and_exported(
    pair, capsys
):
    anna, bo = pair
    _sell(pair, capsys, "potatoes", "6EUR")
    until(lambda: anna.run_json(capsys, "trade", "list")["trades"][0]["legs"][0]["received"])
    for line in ("receive €2 from Bo", "receive potatoes 1.5", "receive potatoes 6.0"):
        cli_error_lines(anna, capsys, line)
    cli_output(anna, capsys, "receive €6 from Bo")
    assert not anna.run_json(capsys, "owed")["debts"]

    until(lambda: "potatoes" in cli_output(bo, capsys, "trade totals all --csv"))
    until(lambda: bo.run_json(capsys, "trade", "list", "--all")["trades"][0]["fulfilled"])
    rated = bo.run_json(capsys, "trade", "rate", "potatoes", "4", "stars", "very", "fresh")
    assert [(rating["stars"], rating["text"]) for rating in rated["ratings"]] == [(4, "very fresh")]

    for person, has_purchases in ((anna, False), (bo, True)):
        assert run(["trade", "export", "all", "--home", str(person.path)]) == 0
        assert ("trade totals all --csv" in capsys.readouterr().err) == has_purchases


def test_the_receive_command_confirms_no_payment_if_its_arguments_could_refer_to_goods(
    pair, capsys
):
    anna, bo = pair
    _sell(pair, capsys, "plums", "3EUR")
    lot = bo.run_json(capsys, "offer", "honey", "--price", "3EUR")["id"]
    until(lambda: anna.code("book", lot) == 0)
    trade = anna.run_json(capsys, "propose", lot)["id"]
    until(lambda: bo.code("accept", trade) == 0)
    hand_over((bo, anna), capsys, trade)

    cli_error_lines(anna, capsys, "receive from Bo for €3")
    assert "Bo owes you" in cli_output(anna, capsys, "trade owed")


@pytest.mark.parametrize(
    ("typed", "text"),
    [("stars out of 5, good", "good"), ("star, late", "late"), ("Star seller", "Star seller")],
)
def test_the_word_stars_is_dropped_from_a_review_only_if_it_belongs_to_the_rating(typed, text):
    assert _review_text(tuple(typed.split())) == text

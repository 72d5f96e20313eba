"""Ordering with `passby buy`: quantities, minimum orders, several items and loan return dates."""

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
from tests.shell import run_passby

from passby.protocol.errors import Exit

pytestmark = pytest.mark.e2e


@pytest.mark.long
def test_a_listed_set_can_only_be_bought_whole_until_the_seller_lowers_the_minimum_order(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    listed = cli_output(anna, capsys, "sell 4 winter tyres, 120 euro for the set")
    assert "4 pc for 120.00 EUR, only as one lot" in listed
    wait_for_listing(bo, capsys, "tyres")
    assert "minimum amount is 4" in cli_error_lines(bo, capsys, "buy tyres --amount 1 --yes")[-3]
    assert (
        "minimum amount is 4"
        in cli_error_lines(bo, capsys, "trade bid tyres --amount 1 --price 20")[-2]
    )
    assert "minimum order 1 pc" in cli_output(anna, capsys, "listing edit tyres --minimum 1")
    until(lambda: bo.code("buy", "tyres", "--amount", "1", "--yes") == 0)
    until(lambda: "requested “winter tyres” (1 pc). Total: €30." in str(anna.get("/v1/news")))


def test_an_offer_made_with_amount_and_price_options_gets_no_minimum_order(
    pair: Pair, capsys: Capture
) -> None:
    lot = pair[0].run_json(capsys, "offer", "Flour", "--amount", "2 kg", "--price", "3EUR")["lot"]
    assert "minimum" not in lot


def test_buy_without_an_amount_orders_one_hour_of_a_service_priced_per_hour(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    assert anna.run_json(capsys, "sell", "Maths tutoring, 22 euro per hour")["lot"]["minimum"] == 60
    wait_for_listing(bo, capsys, "tutoring")
    (leg,) = bo.run_json(capsys, "buy", "tutoring", "--yes")["legs"]
    assert (leg["amount"], leg["total_minor"]) == (60, 2200)


def test_a_period_in_the_message_of_a_loan_request_does_not_set_the_return_date(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "lend wheelbarrow --price 5EUR")
    wait_for_listing(bo, capsys, "wheelbarrow")
    trade = bo.run_json(capsys, "buy", "wheelbarrow", "--text", "for 3 days, please", "--yes")
    assert not trade["return_date"]


def test_accepting_a_loan_shows_its_fee_and_agrees_a_return_date_that_can_be_moved(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "lend pressure washer --price 5EUR")
    wait_for_listing(bo, capsys, "pressure washer")
    hint = cli_error_lines(bo, capsys, "borrow pressure washer --return-by 3weeks")[-1]
    words = shlex.split(hint[hint.index("trade propose") :])
    assert "isn’t agreed yet" in bo.run_text(capsys, *words)
    trade = bo.run_json(capsys, "trade", "show", "washer")["id"]
    until(lambda: anna.code("trade", "show", trade) == 0)
    until(lambda: anna.run_json(capsys, "trade", "show", trade)["return_date"])
    assert "(5.00 EUR)?" in run_in_terminal(anna, f"accept {trade}", "y\n\n")
    until(lambda: "Agreed return date" in cli_output(bo, capsys, f"trade show {trade}"))
    later = bo.run_json(capsys, "trade", "reschedule", trade, "--return-by", "4 weeks")[
        "return_date"
    ]
    until(lambda: anna.code("trade", "reschedule", trade, "--return-by", "agree") == 0)
    agreed = anna.run_json(capsys, "trade", "show", trade)["return_date"]
    assert agreed["agreed_ms"] == later["suggested_ms"]


def test_the_suggested_buy_command_orders_one_kilo_of_goods_priced_per_kilo(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell 6 kg walnuts at 6.50 a kilo")
    wait_for_listing(bo, capsys, "walnuts")
    hint = (
        cli_output(bo, capsys, "listing show walnuts").partition("to request it")[2].splitlines()[0]
    )
    words = shlex.split(hint)[1:]
    # Refused without --yes, because there is no terminal to confirm on.
    assert bo.code(*words) == Exit.USAGE
    (leg,) = bo.run_json(capsys, *words, "--yes")["legs"]
    assert (leg["amount"], leg["total_minor"]) == (1000, 650)


def test_buy_all_orders_the_whole_stock_unless_the_word_all_is_part_of_the_title(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for title, typed, amount in (
        ("jam", "buy all the jam", 6),
        ("honey", "buy honey --amount all", 6),
        ("candles", "buy all of the candles", 6),
        ("all purpose cleaner", "buy all purpose cleaner", 1),
    ):
        anna.run_json(capsys, "offer", "--title", title, "--amount", "6", "--price", "3EUR")
        wait_for_listing(bo, capsys, title)
        cli_output(bo, capsys, f"{typed} --yes")
        assert bo.run_json(capsys, "trade", "show", title)["legs"][0]["amount"] == amount, typed
        bo.run_json(capsys, "trade", "cancel", title)


def test_buy_with_a_sum_of_money_infers_the_quantity_or_asks_if_it_is_ambiguous(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell 12 eggs, 3 euro for 6")
    wait_for_listing(bo, capsys, "eggs")
    question, *choices = cli_error_lines(bo, capsys, "buy eggs for 5 euro --yes")
    assert "How much" in question
    assert [choice.partition("# ")[2] for choice in choices] == [
        "6 pc for 3.00 EUR",
        "10 pc for 5.00 EUR",
        "12 pc for 5.00 EUR, as a bid",
    ]
    assert '--amount "6 p' in cli_error_lines(bo, capsys, "buy eggs --max-price 5EUR")[-1]
    assert "(12 pc) from Anna for 6.00 EUR" in cli_output(bo, capsys, "buy eggs for 6 euro --yes")


def test_buy_refuses_an_amount_above_the_stock_or_below_the_minimum_order(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell set of 4 dining chairs for 60 euro")
    cli_output(anna, capsys, "sell 6 kg almonds at 6.50 a kilo")
    wait_for_listing(bo, capsys, "almonds")
    for typed, problem, terms in (
        ("buy 4 dining chairs", "Only 1 pc left", "listed as one item: 60.00 EUR"),
        ("buy 10 kg almonds", "Only 6 kg left", "6 kg available, 6.50 EUR per kg"),
        ("buy 20 g almonds", "minimum amount", "Minimum order: 100 g for 0.65 EUR"),
    ):
        message, hint, _ = cli_error_lines(bo, capsys, typed)
        assert problem in message
        assert terms in hint


def test_buying_several_items_from_one_seller_creates_a_single_request(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell bookcase for 20 euro")
    cli_output(anna, capsys, "sell 6 jars of mustard for 3 euro each")
    wait_for_listing(bo, capsys, "mustard")
    assert "=1 pc" in cli_error_lines(bo, capsys, "buy bookcase and mustard")[-1]
    assert (
        "--amount '6 pc'" in cli_error_lines(bo, capsys, "buy all the mustard and the bookcase")[-1]
    )
    assert "for a total of 26.00 EUR?" in run_in_terminal(
        bo, "buy bookcase and 2 jars of mustard", "y\n"
    )
    trade = bo.run_json(capsys, "trade", "show", "bookcase")
    assert [(leg["name"], leg["amount"]) for leg in trade["legs"]] == [
        ("bookcase", 1),
        ("mustard", 2),
    ]
    until(lambda: anna.code("accept", trade["id"]) == 0)
    listed = cli_output(anna, capsys, "listing list")
    assert "20.00 EUR" in listed
    assert "20.00 EUR each" not in listed
    cli_output(anna, capsys, f"trade cancel {trade['id']} My sister wants it")
    history = cli_output(anna, capsys, f"trade show {trade['id']}").splitlines()
    assert sum("sister" in line for line in history if line.strip()[:1].isdigit()) == 1


def test_a_price_for_the_whole_set_makes_the_whole_set_the_minimum_order(
    pair: Pair, capsys: Capture
) -> None:
    anna, _ = pair
    for typed in (
        "offer plates, 40 euro for the set --amount 4",
        "offer '4 stools' --price '40 euro for the set'",
    ):
        assert "4 pc for 40.00 EUR, only as one lot" in anna.run_text(capsys, *shlex.split(typed))
    script = ("offer", "Cups", "--amount", "4", "--price", "8EUR in all")
    assert "minimum" not in anna.run_json(capsys, *script)["lot"]
    _, for_set, each = cli_error_lines(anna, capsys, "listing edit stools --price 30EUR")
    assert "'30EUR each'" in each
    assert anna.code(*shlex.split(for_set)[1:]) == 0
    lot = anna.run_json(capsys, "listing", "show", "stools")
    assert (lot["minimum"], lot["total_minor"]) == (4, 3000)


def test_sell_says_that_items_with_one_price_for_the_set_are_only_sold_together(pair: Pair) -> None:
    words = ("sell", "4 tyres, 120 euro for the set", "--yes", "--home", str(pair[0].path))
    assert "4 pc for 120.00 EUR, only as one lot" in run_passby(*words).stdout


def test_a_listing_edit_notifies_a_pending_buyer_of_the_changed_details_or_price(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for name, edit, expected in (
        ("buns", "--text nuts", "changed the details of “buns”"),
        ("ladder", "--price 6EUR", "updated “ladder” after you requested it. The price is now €6"),
    ):
        cli_output(anna, capsys, f"sell {name} --price 5EUR")
        wait_for_listing(bo, capsys, name)
        trade = bo.run_json(capsys, "buy", name, "--yes")["id"]
        until(lambda trade=trade: anna.code("trade", "show", trade) == 0)
        cli_output(anna, capsys, f"listing edit {name} {edit} --yes")
        until(lambda expected=expected: expected in str(bo.get("/v1/news")))


def test_buy_mentions_a_pending_request_for_the_same_listing(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell 24 bagels, 1 euro each")
    wait_for_listing(bo, capsys, "bagels")
    assert "already requested" not in str(cli_error_lines(bo, capsys, "buy 8 bagels"))
    bo.run_json(capsys, "buy", "8", "bagels", "--yes")
    assert "You already requested 8 pc" in str(cli_error_lines(bo, capsys, "buy 4 bagels"))

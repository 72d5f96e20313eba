"""Commands use every part of a sentence, such as a day, a second step or an item's owner."""

from __future__ import annotations

import shlex
from datetime import UTC, datetime, timedelta

import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_error_lines, cli_output, wait_for_listing
from tests.polling import until

pytestmark = [pytest.mark.e2e, pytest.mark.long]


def test_a_sentence_with_a_later_end_date_does_not_close_the_listing_now(
    pair: Pair, capsys: Capture
) -> None:
    anna, _ = pair
    cli_output(anna, capsys, "sell tricycle for 40 euro")
    for typed in (
        "remove the tricycle on friday",
        "close tricycle next week",
        "unlist the tricycle tomorrow",
        "delete the tricycle tomorrow evening",
    ):
        cli_error_lines(anna, capsys, typed)
        assert "tricycle" in cli_output(anna, capsys, "mine"), typed
    _, line = cli_error_lines(anna, capsys, "remove the tricycle in 3 days")
    assert "passby listing edit " in line
    assert "change your offer until" in line
    cli_output(anna, capsys, "remove the tricycle today")
    assert "tricycle" not in cli_output(anna, capsys, "mine")


def test_the_requested_start_of_a_loan_reaches_the_lender(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "lend hedge trimmer for 3 days")
    wait_for_listing(bo, capsys, "hedge trimmer")
    _, line = cli_error_lines(bo, capsys, "can I borrow the hedge trimmer from friday")
    assert "--text 'from friday'" in line
    cli_output(bo, capsys, "can I borrow the hedge trimmer from friday --yes")
    until(lambda: "hedge trimmer" in cli_output(anna, capsys, "trades"))
    assert "from friday" in cli_output(anna, capsys, "trade show hedge trimmer")


def test_a_loan_shows_its_end_date_even_if_the_borrower_suggests_another(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    day, later = (f"{datetime.now(UTC) + timedelta(days=days):%A}" for days in (4, 5))
    assert "ladder, to borrow until " in cli_output(anna, capsys, f"lend my ladder until {day}")
    wait_for_listing(bo, capsys, "ladder")
    said = " ".join(cli_error_lines(bo, capsys, f"borrow the ladder until {later}"))
    assert "to borrow until " in said
    assert f"Suggested return date: {later}" in said
    assert "The loan runs for" in cli_output(anna, capsys, "lend my drill for free until 23:58")


def test_borrowing_for_a_number_of_days_suggests_the_matching_return_date(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    assert "a fixed duration and price" in cli_output(
        anna, capsys, "lend my sander for 5 euros a day"
    )
    assert "3 days, 6.00 EUR" in cli_output(
        anna, capsys, "lend my jigsaw, 2 euro a day, for 3 days"
    )
    wait_for_listing(bo, capsys, "jigsaw")
    for name, days in (("jigsaw", 2), ("sander", 3)):
        said = " ".join(cli_error_lines(bo, capsys, f"borrow the {name} for {days} days"))
        assert f"return date: {datetime.now().astimezone() + timedelta(days=days):%A}" in said
        assert "--return-by" in said


@pytest.mark.parametrize(
    ("line", "asked"),
    [
        ("offer cake 3 euro thursday at 9", "offer cake 3 euro thursday at 21:00"),
        ("ride to Haarlem thursday at 9, 2 seats", "ride to Haarlem thursday at 21:00, 2 seats"),
        ("we need a ride to Haarlem on friday", "How many seats"),
    ],
)
def test_an_ambiguous_hour_or_seat_count_prompts_a_question(
    pair: Pair, capsys: Capture, line: str, asked: str
) -> None:
    assert asked in " ".join(cli_error_lines(pair[0], capsys, line))


def test_asking_whether_anybody_has_an_item_searches_before_posting_a_request(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "lend stepladder for 3 days")
    wait_for_listing(bo, capsys, "stepladder")
    for typed in ("does anybody have a stepladder", "can somebody lend me a stepladder"):
        assert "to borrow for 3 days" in cli_output(bo, capsys, typed), typed
        assert "stepladder" not in cli_output(bo, capsys, "mine"), typed
    assert "Request posted: theremin" in cli_output(bo, capsys, "does anybody have a theremin")


def test_asking_what_there_is_to_eat_lists_only_food(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    for thing in ("pumpkin soup", "screwdriver"):
        cli_output(anna, capsys, f"give {thing}")
        wait_for_listing(bo, capsys, thing)
    shown = cli_output(bo, capsys, "what is there to eat nearby")
    assert "pumpkin soup" in shown
    assert "screwdriver" not in shown


def test_a_refund_for_returned_goods_is_owed_until_it_is_paid(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell three jars of quince jelly for 6 euro")
    wait_for_listing(bo, capsys, "quince jelly")
    cli_output(bo, capsys, "buy quince jelly --yes")
    until(lambda: "quince jelly" in cli_output(anna, capsys, "trades"))
    cli_output(anna, capsys, "accept quince jelly")
    code = until(lambda: bo.run_json(capsys, "trade", "show", "quince jelly")["code"])
    cli_output(anna, capsys, f"handover quince jelly {code}")
    until(lambda: bo.run_json(capsys, "trade", "show", "quince jelly")["legs"][0]["handed_over"])
    cli_output(bo, capsys, "receive quince jelly")
    cli_output(anna, capsys, "paid quince jelly")
    assert "Sent to Anna" in cli_output(bo, capsys, "one of the jelly jars was mouldy")
    until(lambda: bo.run_json(capsys, "trade", "show", "quince jelly")["legs"][0]["paid"])
    words = cli_output(anna, capsys, "return quince jelly").strip().split(": ")[-1]
    cli_output(bo, capsys, f"return quince jelly {words}")
    until(lambda: "you owe Bo" in cli_output(anna, capsys, "owed"))
    assert "Anna owes you" in cli_output(bo, capsys, "owed")
    assert anna.run_json(capsys, "totals")["sums"]["earned"] == [{"minor": 600, "currency": "EUR"}]
    cli_output(anna, capsys, "refund quince jelly 2 euro")
    until(lambda: bo.run_json(capsys, "owed")["to_you"] == [{"minor": 400, "currency": "EUR"}])
    cli_output(anna, capsys, "refund quince jelly 4 euro")
    until(lambda: not bo.run_json(capsys, "owed")["to_you"])
    assert not anna.run_json(capsys, "totals")["sums"]["earned"]
    assert (
        "already refunded the full amount"
        in cli_error_lines(anna, capsys, "refund quince jelly 1 euro")[0]
    )


def test_one_sentence_can_both_confirm_receipt_and_report_payment(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for thing, typed in (
        ("bread bin", "I have got the bread bin and paid 6 euro"),
        ("cake tin", "got the cake tin, paid 6 euro"),
    ):
        cli_output(anna, capsys, f"sell {thing} for 6 euro")
        wait_for_listing(bo, capsys, thing)
        cli_output(bo, capsys, f"buy {thing} --yes")
        until(lambda thing=thing: thing in cli_output(anna, capsys, "trades"))
        cli_output(anna, capsys, f"accept {thing}")
        code = until(lambda thing=thing: bo.run_json(capsys, "trade", "show", thing)["code"])
        cli_output(anna, capsys, f"handover {thing} {code}")
        until(
            lambda thing=thing: bo.run_json(capsys, "trade", "show", thing)["legs"][0][
                "handed_over"
            ]
        )
        said = cli_output(bo, capsys, typed)
        assert f"Received: {thing} from Anna" in said
        assert "Sent to Anna: paid 6 euro" in said


def test_cancelling_a_trade_pauses_its_listing_only_with_the_pause_option(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for thing, why in (("mirror", "sorry --pause"), ("stool", "it fell down and broke")):
        cli_output(anna, capsys, f"give {thing}")
        wait_for_listing(bo, capsys, thing)
        cli_output(bo, capsys, f"take {thing} --yes")
        until(lambda thing=thing: thing in cli_output(anna, capsys, "trades"))
        cli_output(anna, capsys, f"accept {thing}")
        cli_output(anna, capsys, f"cancel {thing}, {why}")
    shown = cli_output(anna, capsys, "mine")
    assert "Paused: mirror" in shown
    assert "Paused: stool" not in shown


def test_a_user_can_set_and_remove_reminders(pair: Pair, capsys: Capture) -> None:
    _, bo = pair
    said = cli_output(bo, capsys, "remind me to bring back the ladder on friday at six")
    assert "18:00: bring back the ladder" in said
    assert "09:00: call Bo" in cli_output(bo, capsys, "remind me on sunday to call Bo")
    assert "Missing value: Reminder time" in cli_error_lines(bo, capsys, "remind me to call Bo")[0]
    (first, _) = bo.run_json(capsys, "reminder", "list")["reminders"]
    assert cli_output(bo, capsys, f"reminder drop {first['id']}")
    assert len(bo.run_json(capsys, "reminder", "list")["reminders"]) == 1


def test_a_price_quote_is_no_longer_listed_after_its_trade_is_cancelled(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell wall clock for 20 euro")
    wait_for_listing(bo, capsys, "wall clock")
    cli_output(bo, capsys, "bid wall clock 15 euro")
    until(lambda: "wall clock" in cli_output(anna, capsys, "quotes"))
    cli_output(anna, capsys, "quote wall clock 16 euro")
    until(lambda: "quotes 16.00 EUR for wall clock" in cli_output(bo, capsys, "quotes"))
    cli_output(bo, capsys, "buy wall clock --yes")
    until(lambda: bo.run_json(capsys, "trade", "show", "wall clock")["legs"][0]["committed"])
    cli_output(bo, capsys, "cancel wall clock, I changed my mind")
    until(lambda: bo.run_json(capsys, "trade", "show", "wall clock")["legs"][0]["released"])
    assert "wall clock" not in cli_output(bo, capsys, "quotes")


def test_a_search_mentions_the_paused_listings_of_a_neighbour_on_holiday(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell harmonica for 9 euro")
    wait_for_listing(bo, capsys, "harmonica")
    cli_output(anna, capsys, "pause --all")
    until(lambda: not bo.run_json(capsys, "find", "harmonica")["lots"])
    for typed in ("book", "find harmonica"):
        assert "harmonica" in cli_output(bo, capsys, typed).split("for now: ")[1], typed
    cli_output(anna, capsys, "resume --all")
    wait_for_listing(bo, capsys, "harmonica")


def test_an_automatic_purchase_respects_its_maximum_price(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    question, line = cli_error_lines(
        bo, capsys, "buy me a zither by yourself if somebody has one under 60 euro"
    )
    assert "automatically: zither, 1 pc, for up to 59.99 EUR" in question
    assert not bo.run_json(capsys, "wish", "list")["wishes"]
    words = shlex.split(line.strip().partition(" --home")[0])[1:]
    told_bo = bo.run_text(capsys, *words)
    assert "buys automatically once" in told_bo
    cli_output(anna, capsys, "sell zither for 60 euro")
    wait_for_listing(bo, capsys, "zither")
    cli_output(anna, capsys, "sell zither for 50 euro")
    until(lambda: "zither" in cli_output(anna, capsys, "trades"))
    assert anna.run_json(capsys, "trade", "show", "zither")["legs"][0]["total_minor"] == 5000
    assert (
        "Missing value: Maximum price" in cli_error_lines(bo, capsys, "buy a tuba automatically")[0]
    )


def test_a_low_stock_rule_can_request_a_different_product_than_the_item_it_monitors(
    pair: Pair, capsys: Capture
) -> None:
    _, bo = pair
    said = cli_output(bo, capsys, "rain barrel below 10 %, ask for water")
    assert "When rain barrel is under 10 %, ask for water." in said
    assert "doesn't match any item yet" in said
    cli_output(bo, capsys, "thing add heating oil 200 litres")
    assert "doesn't match any item yet" not in cli_output(
        bo, capsys, "heating oil below 10 %, ask for firewood"
    )
    cli_output(bo, capsys, "thing use heating oil 190 litres")
    until(lambda: "ask for firewood, " in cli_output(bo, capsys, "rule list"))

"""Typical sentences of new users that must not be misread."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_error_lines, cli_output, wait_for_listing
from tests.polling import until

pytestmark = pytest.mark.e2e


def test_a_request_to_borrow_is_not_matched_with_a_sale(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell sewing machine for 90 euro")
    wait_for_listing(bo, capsys, "sewing machine")
    said = cli_output(bo, capsys, "need a sewing machine for a day")
    assert "to borrow for 1 day" in said
    assert "Anna is selling one for 90.00 EUR" in said
    assert "to request it" not in said
    assert "for sale, not for loan" in cli_error_lines(bo, capsys, "borrow a sewing machine")[0]
    cli_output(anna, capsys, "lend sewing machine for 2 days")
    until(lambda: "to request it" in cli_output(bo, capsys, "need a sewing machine for a day"))


def test_a_search_shows_matches_and_suggests_a_request_or_an_alert(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "te koop: fiets 40 euro")
    wait_for_listing(bo, capsys, "fiets")
    for typed in ("suche Fahrrad", "zoek fiets", "cherche vélo", "busco bici", "look for a bike"):
        said = cli_output(bo, capsys, typed)
        assert "40.00 EUR" in said, typed
        assert "passby request" in said, typed
    assert "passby alert add" in cli_output(bo, capsys, "looking for a kayak")


def test_a_message_goes_to_the_conversation_about_the_item_that_it_names(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for thing in ("wooden sled", "honey"):
        cli_output(anna, capsys, f"sell {thing} for 9 euro")
        wait_for_listing(bo, capsys, thing)
    assert "about wooden sled" in cli_output(bo, capsys, "how long is the sled")
    assert "about honey" in cli_output(bo, capsys, "ask honey is it runny")
    said = cli_output(bo, capsys, "say sled hello")
    assert "about wooden sled" in said
    assert said.rstrip().endswith(": hello")
    assert "about honey" in cli_output(bo, capsys, "say thanks for the honey")


def test_rescheduling_with_only_a_time_keeps_the_day_of_the_pickup_window(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell armchair for 40 euro, tomorrow 18:00-20:00")
    wait_for_listing(bo, capsys, "armchair")
    window = bo.run_json(capsys, "find", "armchair")["lots"][0]["window"]
    cli_output(bo, capsys, "take the armchair --yes")
    until(lambda: "armchair" in cli_output(anna, capsys, "trades"))
    cli_output(anna, capsys, "the first one gets the armchair")
    until(lambda: bo.run_json(capsys, "trade", "show", "armchair")["legs"][0]["committed"])
    (asked,) = bo.run_json(capsys, "come for the armchair at 7pm instead")["asked_later"]
    assert asked["until_ms"] == window["from_ms"] + 3_600_000
    assert "still reserved" in cli_error_lines(anna, capsys, "put the armchair up again")[0]


def test_a_closed_listing_is_relisted_with_its_original_terms(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    cli_output(anna, capsys, "3 jars of chutney, 2 euro each")
    cli_output(anna, capsys, "close chutney")
    assert "chutney, 3 pc, 2.00 EUR each" in cli_output(anna, capsys, "offer the chutney again")
    assert "Already listed" in cli_output(anna, capsys, "put the chutney up again")


def test_an_item_and_price_without_a_verb_are_listed_unless_they_could_mean_a_bid(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    assert "30.00 EUR per h" in cli_output(anna, capsys, "guitar lessons, 30 euro an hour")
    wait_for_listing(bo, capsys, "guitar lessons")
    question, offer, buy = cli_error_lines(bo, capsys, "guitar lessons, 25 euro an hour")
    assert "Do you want to sell or buy" in question
    assert offer.startswith("  passby offer guitar")
    assert buy.startswith("  passby buy guitar")


def test_the_trades_command_suggests_queueing_a_second_request_for_a_reserved_item(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell kettle for 5 euro")
    wait_for_listing(bo, capsys, "kettle")
    for number in (1, 2):
        cli_output(bo, capsys, "buy kettle --yes")
        until(lambda number=number: cli_output(anna, capsys, "trades").count("kettle") == number)
    cli_output(anna, capsys, "accept the first kettle")
    until(lambda: "--queue" in cli_output(anna, capsys, "trades"))


def test_short_replies_without_an_item_name_apply_to_the_pending_bid_or_trade(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell garden bench for 60 euro")
    wait_for_listing(bo, capsys, "garden bench")
    cli_output(bo, capsys, "bid garden bench 40 euro")
    until(lambda: "40.00" in cli_output(anna, capsys, "quotes"))
    assert "about garden bench" in cli_output(anna, capsys, "no, 40 euro is too little")
    assert "You quoted Bo 50.00 EUR" in cli_output(anna, capsys, "50 and it's yours bo")
    until(lambda: "50.00" in cli_output(bo, capsys, "quotes"))
    assert "from Anna for 50.00 EUR" in cli_output(bo, capsys, "ok great, I take it for 50")
    until(lambda: bo.run_json(capsys, "trade", "show", "garden bench")["state"] == "CONFIRMED")
    (asked,) = bo.run_json(capsys, "I can fetch the bench tomorrow at 5 pm")["asked_later"]
    until(lambda: anna.run_json(capsys, "trade", "show", "garden bench")["asked_later"])
    agreed = anna.run_json(capsys, "tomorrow at 5 is perfect")
    assert agreed["put_off_until_ms"] == asked["until_ms"]
    assert "Sent to Anna" in cli_output(bo, capsys, "I gave you the 50 euro in cash")
    code = bo.run_json(capsys, "trade", "show", "garden bench")["legs"][0]["code"]
    assert "Handed over" in cli_output(anna, capsys, f"here you go bo, {code}")
    until(lambda: "receive" in cli_output(bo, capsys, "trades"))
    assert "Received" in cli_output(bo, capsys, "got it, thanks")
    assert "Sold" in cli_output(anna, capsys, "the money from bo is here, thank you")
    # A review that is written before the receipt arrives is only saved for later.
    until(lambda: bo.run_json(capsys, "trade", "show", "garden bench")["state"] == "SETTLED")
    assert "5 out of 5: lovely" in cli_output(bo, capsys, "thanks anna, lovely, 5 stars")


def test_an_apology_declines_a_pending_request_but_asks_before_cancelling_an_agreed_trade(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for thing in ("rabbit hutch", "aquarium"):
        cli_output(anna, capsys, f"give {thing}")
        wait_for_listing(bo, capsys, thing)
        cli_output(bo, capsys, f"buy {thing} --yes")
        until(lambda thing=thing: thing in cli_output(anna, capsys, "trades"))
    assert "declined" in cli_output(anna, capsys, "sorry bo, the hutch is already taken")
    assert ": aquarium to Bo" in cli_output(anna, capsys, "of course bo can have the aquarium")
    until(lambda: bo.run_json(capsys, "trade", "show", "aquarium")["state"] == "CONFIRMED")
    question, line = cli_error_lines(bo, capsys, "sorry anna, I found another aquarium")
    assert question.startswith("passby: Cancel your agreed trade with Anna for aquarium")
    assert line.startswith("  passby trade cancel")


def test_chat_text_is_never_published_as_an_offer(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    before = cli_output(anna, capsys, "book --own")
    for typed in ("meet me in the middle, 70 euro", "sagen wir 28 Euro", "Donnerstag klappt"):
        anna.code(*typed.split())
    assert cli_output(anna, capsys, "book --own") == before

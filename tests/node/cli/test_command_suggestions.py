"""Everyday tasks typed as free text, on two running nodes."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_error_lines, cli_output, wait_for_listing
from tests.polling import until

pytestmark = pytest.mark.e2e


def test_a_sentence_with_a_daily_discount_publishes_a_falling_price(
    pair: Pair, capsys: Capture
) -> None:
    anna, _ = pair
    line = "sell a christmas tree for 20 euros, 5 euros less every day"
    price = anna.run_json(capsys, *line.split())["lot"]["price"]
    (start_ms, first), (end_ms, last) = price["knots"]
    assert (first, last, end_ms - start_ms) == (2000, 0, 4 * 86_400_000)
    assert "christmas tree" in cli_output(anna, capsys, "book --own")


def test_free_text_can_request_part_of_a_listing_bid_per_unit_and_change_the_unit_price(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell 6 jars of plum jam for 3 euro each")
    wait_for_listing(bo, capsys, "jam")
    assert "2 pc" in " ".join(cli_error_lines(bo, capsys, "i'd like two jars of the plum jam"))
    assert "4.00 EUR for plum jam, 2 pc" in cli_output(
        bo, capsys, "can i have two jars of plum jam for 4 euros"
    )
    line = "i'll give you 2 euros a jar for the plum jam"
    assert "12.00 EUR for plum jam, 6 pc" in cli_output(bo, capsys, line)
    assert "can you bring it" in cli_output(bo, capsys, "can someone bring me the plum jam?")
    for line in ("maak de plum jam 2,50 per stuk", "the plum jam is now 2.40 each"):
        assert "EUR each instead of" in cli_output(anna, capsys, line)


def test_a_borrowed_item_is_not_listed_without_confirmation(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "lend pressure washer for 2 days")
    wait_for_listing(bo, capsys, "pressure washer")
    cli_output(bo, capsys, "buy pressure washer --yes")
    until(lambda: "pressure washer" in cli_output(anna, capsys, "whose turn is it"))
    cli_output(anna, capsys, "accept pressure washer")
    code = until(lambda: bo.run_json(capsys, "trade", "show", "pressure washer")["legs"][0]["code"])
    assert code in cli_output(bo, capsys, "what are my words for the pressure washer?")
    until(lambda: anna.run_json(capsys, "trade", "show", "washer")["legs"][0]["committed"])
    assert "Lent pressure washer to Bo" in cli_output(
        anna, capsys, f"here is the pressure washer, {code}"
    )
    until(lambda: bo.run_json(capsys, "trade", "show", "washer")["legs"][0]["handed_over"])
    cli_output(bo, capsys, "I have the pressure washer")
    assert not bo.run_json(capsys, "book", "--own")["lots"]
    asked, again = cli_error_lines(bo, capsys, "lend my old pressure washer")[:2]
    assert "You borrowed “pressure washer” from Anna" in asked
    assert "--mine" in again


def test_a_ride_offer_can_start_with_its_time_and_is_found_by_passengers(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "mañana a las 10 voy en coche a Amsterdam, tengo 3 plazas")
    until(lambda: "3 seats" in cli_output(bo, capsys, "who is driving to Amsterdam"))
    line = "can I come along to amsterdam tomorrow?"
    assert "passby buy " in " ".join(cli_error_lines(bo, capsys, line))


def test_a_sentence_with_several_items_publishes_one_offer_per_item(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(bo, capsys, "sell a tea pot for 9 euros")
    wait_for_listing(anna, capsys, "tea pot")
    for line in (
        "sell a toaster for 8, a kettle for 6 and a desk fan for 12 euros",
        "egg timer 8 euros, tea pot 6 euros, cake tin 12 euros",
    ):
        lots = [one["lot"] for one in anna.run_json(capsys, *line.split())]
        assert [one["price"]["minor"] for one in lots] == [800, 600, 1200]
    shown = cli_output(anna, capsys, "sell a vase for 3 euro and a bowl for 2 euro")
    assert "vase, 3.00 EUR" in shown
    assert "bowl, 2.00 EUR" in shown
    line = "sell 2 stools 10 euro and a rug 30 euro"
    assert "2 stools 10 euro each and a rug 30 euro" in " ".join(
        cli_error_lines(anna, capsys, line)
    )
    assert "rug" not in cli_output(anna, capsys, "book --own")


def test_a_sentence_sets_a_falling_price_with_a_floor_or_extends_a_listing(
    pair: Pair, capsys: Capture
) -> None:
    anna, _ = pair
    line = "sell a tree stand for 40 euros, 5 euros less every day, down to 20"
    for said in (line, line.replace("down to", "but not below")):
        (_, first), (_, last) = anna.run_json(capsys, said)["lot"]["price"]["knots"]
        assert (first, last) == (4000, 2000)
    cli_output(anna, capsys, "sell jam jars for 4 euro in all")
    assert "until" in cli_output(anna, capsys, "leave the jam jars up for another week")


def test_a_sentence_that_blocks_a_neighbour_is_not_sent_as_a_message(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for line in (
        "I don't want to see Bo's things any more",
        "je ne veux plus voir les annonces de Bo",
    ):
        assert "blocked Bo" in cli_output(anna, capsys, line)
        cli_output(anna, capsys, "unblock Bo")
    assert "things any more" not in cli_output(bo, capsys, "messages")


@pytest.mark.parametrize(
    ("thing", "typed", "heard"),
    [
        ("desk lamp", "no, 5 is too little, it is nearly new", "nearly new"),
        ("bread bin", "no thanks", "no thanks"),
        ("hat stand", "nein danke", "nein danke"),
        ("milk jug", "no", "No, thank you."),
        ("wall clock", "refuse the bid", "No, thank you."),
    ],
)
def test_replying_no_declines_a_bid(
    pair: Pair, capsys: Capture, thing: str, typed: str, heard: str
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, f"sell {thing} for 12 euro")
    wait_for_listing(bo, capsys, thing)
    cli_output(bo, capsys, f"bid {thing} 5 euro")
    until(lambda: thing in (shown := cli_output(anna, capsys, "quotes")) and "to decline" in shown)
    said = cli_output(anna, capsys, typed)
    assert "You declined the bid of 5.00 EUR" in said
    assert f"about {thing}" in said
    assert thing not in cli_output(anna, capsys, "quotes")
    until(lambda: heard in cli_output(bo, capsys, f"messages {thing}"))
    for late in ("yes to bo", "yes"):
        cli_error_lines(anna, capsys, late)
    assert thing not in cli_output(bo, capsys, "quotes")
    (bid,) = [one for one in anna.run_json(capsys, "quotes")["bids"] if one["name"] == thing]
    assert bid["answered"]
    cli_output(bo, capsys, f"bid {thing} 8 euro")
    until(lambda: thing in (shown := cli_output(anna, capsys, "quotes")) and "8.00" in shown)
    assert "You quoted Bo 8.00 EUR" in cli_output(anna, capsys, "yes to bo")


def test_the_decline_command_printed_by_passby_quotes_declines_the_bid(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell cake stand for 12 euro")
    wait_for_listing(bo, capsys, "cake stand")
    cli_output(bo, capsys, "bid cake stand 5 euro")
    shown = until(lambda: cli_output(anna, capsys, "quotes").partition("to decline: passby ")[2])
    assert "too low for me" in cli_output(
        anna, capsys, f"{shown.split(' --home')[0].split(chr(10))[0]} too low for me"
    )
    assert "cake stand" not in cli_output(anna, capsys, "quotes")


STATEMENTS = (
    "it is 80 cm wide",
    "it has a small scratch",
    "es ist 80 cm breit",
    "it's still there",
    "80 cm wide",
    "no, pine",
)


def test_free_text_that_is_not_a_command_is_sent_as_a_reply_to_the_pending_question(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for thing in ("bookcase", "garden hose"):
        cli_output(anna, capsys, f"sell {thing} for 12 euro")
        wait_for_listing(bo, capsys, thing)
    for number, typed in enumerate(STATEMENTS):
        cli_output(bo, capsys, f"ask bookcase how is it, {number}?")
        until(lambda number=number: f"how is it, {number}" in cli_output(anna, capsys, "messages"))
        said = cli_output(anna, capsys, typed)
        assert "Bo, about bookcase:" in said, typed
        assert said.rstrip().endswith(typed)
        until(lambda typed=typed: typed in cli_output(bo, capsys, "messages bookcase"))
    assert "11.00 EUR" in cli_output(anna, capsys, "the garden hose is now 11 euro")
    # No question is pending any more.
    before = cli_output(bo, capsys, "messages bookcase")
    anna.code("it", "is", "90", "cm", "wide")
    assert cli_output(bo, capsys, "messages bookcase") == before


def test_replying_no_to_a_question_does_not_decline_a_bid(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell writing desk for 30 euro")
    wait_for_listing(bo, capsys, "writing desk")
    cli_output(bo, capsys, "bid writing desk 20 euro")
    until(lambda: "20.00" in cli_output(anna, capsys, "quotes"))
    cli_output(bo, capsys, "ask writing desk does it have a drawer?")
    until(lambda: "a drawer" in cli_output(anna, capsys, "messages"))
    assert "Bo, about writing desk:" in cli_output(anna, capsys, "no, it has none")
    assert "20.00" in cli_output(anna, capsys, "quotes")
    assert "You declined the bid" in cli_output(anna, capsys, "no, it is worth more than that")
    assert "20.00" not in cli_output(anna, capsys, "quotes")


def test_ordering_a_different_item_does_not_accept_the_sellers_open_price_quote(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell wardrobe for 30 euro")
    cli_output(anna, capsys, "sell 6 jars of honey for 4 euro each")
    wait_for_listing(bo, capsys, "wardrobe")
    wait_for_listing(bo, capsys, "honey")
    cli_output(bo, capsys, "would you take 18 euro for the wardrobe")
    until(lambda: "18.00" in cli_output(anna, capsys, "quotes"))
    cli_output(anna, capsys, "18 euro is fine")
    until(lambda: "18.00" in cli_output(bo, capsys, "quotes"))
    before = {one["id"] for one in bo.run_json(capsys, "trade", "list")["trades"]}
    for line in ("ich nehme 2 Gläser honey", "I'll take 2 honey"):
        assert "honey" in " ".join(cli_error_lines(bo, capsys, line))
    assert {one["id"] for one in bo.run_json(capsys, "trade", "list")["trades"]} == before
    assert "wardrobe" in cli_output(bo, capsys, "I'll take the wardrobe")


def test_a_sentence_that_contains_a_pickup_code_is_not_published_as_a_listing(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell camping tent for 7 euro")
    wait_for_listing(bo, capsys, "camping tent")
    cli_output(bo, capsys, "buy camping tent --yes")
    until(lambda: "camping tent" in cli_output(anna, capsys, "whose turn is it"))
    cli_output(anna, capsys, "accept camping tent")
    until(lambda: anna.run_json(capsys, "trade", "show", "tent")["legs"][0]["committed"])
    # "holiday" could be parsed as a time, and this code belongs to no trade.
    line = "give bo the tent, the words are pepper guilt turkey holiday"
    assert "isn't the recipient's pickup code" in cli_error_lines(anna, capsys, line)[0]
    _, way = cli_error_lines(anna, capsys, "sell tent for 3 euro, code pepper guilt turkey holiday")
    assert "handover pepper guilt turkey holiday" in way
    said, way = cli_error_lines(anna, capsys, "give tent pegs pepper guilt turkey holiday")[:2]
    assert "nothing was published" in said
    assert "handover pepper guilt turkey holiday" in way
    assert "pepper" not in cli_output(bo, capsys, "book")

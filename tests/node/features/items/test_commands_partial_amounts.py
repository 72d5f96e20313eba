"""Using, offering and giving away part of an item, with free-text commands."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_error_lines, cli_output

pytestmark = pytest.mark.e2e


@pytest.mark.parametrize(
    ("line", "amount"),
    [
        ("thing give half of the {}", 20),
        ("thing give {} half", 20),
        ("thing give 15 {}", 15),
        ("thing offer half the {} for 3 euro with their history", 20),
        ("thing give {} to Bo", 40),
    ],
)
def test_an_offer_is_named_after_its_item_regardless_of_extra_words(
    pair: Pair, capsys: Capture, line: str, amount: int
) -> None:
    anna, _ = pair
    thing = anna.run_json(capsys, "thing", "add", "40 screws")["id"]
    answer = anna.run_json(capsys, *line.format(thing[:8]).split())
    assert (answer["lot"]["name"], answer["lot"]["amount"]) == ("screws", amount)


def test_extra_words_become_the_offers_description(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    anna.run_json(capsys, "thing", "add", "stepladder")
    said = "thing offer stepladder 6 euro, one step is loose"
    lot = anna.run_json(capsys, *said.split())["lot"]
    assert (lot["name"], lot["text"]) == ("stepladder", "one step is loose")


def test_offering_wipers_for_a_car_model_lists_that_model_as_compatible(
    pair: Pair, capsys: Capture
) -> None:
    anna, _ = pair
    anna.run_json(capsys, "thing", "add", "wipers")
    offer = anna.run_json(capsys, "thing", "offer", "wipers for Volvo V70", "--price", "6EUR")
    assert offer["lot"]["fits"] == ["Volvo V70"]


def test_the_same_stock_cannot_be_listed_twice(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    anna.run_json(capsys, "thing", "add", "30 bricks")
    cli_output(anna, capsys, "thing give half of the bricks")
    cli_output(anna, capsys, "thing offer 15 bricks 3 euro")
    assert "is already listed" in cli_error_lines(anna, capsys, "thing give 1 bricks")[0]


def test_using_up_a_listed_item_prints_a_hint_to_reduce_or_remove_its_listing(
    pair: Pair, capsys: Capture
) -> None:
    anna, _ = pair
    anna.run_json(capsys, "thing", "add", "10 candles")
    lot = anna.run_json(capsys, "thing", "give", "candles")["id"]
    assert f"listing edit {lot[:8]} 7 pc left" in cli_output(anna, capsys, "thing use 3 candles")
    assert anna.run_json(capsys, "edit", lot[:8], "7 pc left")
    assert "still listed" not in cli_output(anna, capsys, "thing open candles")
    assert f"listing remove {lot[:8]}" in cli_output(anna, capsys, "thing throw-away candles")


def test_an_unknown_barcode_takes_the_name_given_with_it(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    line = "thing scan 4006381333931 felt pens --keep"
    (pens,) = anna.run_json(capsys, *line.split())["things"]
    assert (pens["product"]["name"], pens["product"]["gtin"]) == ("felt pens", "4006381333931")
    assert "Open Food Facts" not in str(pens["notes"])


def test_an_item_sold_or_given_away_outside_passby_is_recorded(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    for thing in ("unicycle", "6 camping chairs", "standing lamp", "vase"):
        anna.run_json(capsys, "thing", "add", *thing.split())
    before = anna.run_json(capsys, "thing", "account")["all"]
    assert "passed on: 40 euro" in cli_output(anna, capsys, "thing sold unicycle 40 euro")
    assert "passed on: 2 pc: for 15 euro" in cli_output(
        anna, capsys, "thing sold 2 camping chairs for 15 euro"
    )
    assert "to my sister" in cli_output(anna, capsys, "thing gave the standing lamp to my sister")
    assert "thrown away: broken" in cli_output(anna, capsys, "the vase is broken for good")
    anna.run_json(capsys, "thing", "add", "pogo stick")
    shown = " ".join(cli_error_lines(anna, capsys, "I sold my pogo stick for 4 euro"))
    assert "item sold my pogo stick for 4 euro" in shown
    anna.run_json(capsys, "thing", "forget", "pogo", "stick", "--yes")
    after = anna.run_json(capsys, "thing", "account")["all"]
    gone = {each: after[each]["pieces"] - before[each]["pieces"] for each in after}
    assert (gone["handed_on"], gone["wasted"], gone["kept"]) == (4, 1, -5)
    assert "standing lamp" in cli_output(anna, capsys, "thing undo standing lamp")


def test_stating_the_remainder_records_the_amount_used(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    anna.run_json(capsys, "thing", "add", "12 marbles")
    assert "used 7 pc" in cli_output(anna, capsys, "thing only 5 marbles left")
    assert "used 7 pc" in cli_output(anna, capsys, "thing marbles 5 left")
    assert (
        "You only have 5 pc of marbles left"
        in cli_error_lines(anna, capsys, "thing 6 marbles left")[0]
    )


def test_the_garage_command_suggests_item_add_for_an_ordinary_household_item(
    pair: Pair, capsys: Capture
) -> None:
    anna, _ = pair
    shown = " ".join(cli_error_lines(anna, capsys, "garage aluminium ladder 3 m"))
    assert "item add aluminium ladder 3 m" in shown
    assert "garage" in cli_output(anna, capsys, "garage").casefold()
    assert "things" in anna.run_json(capsys, "thing")


def test_half_of_a_liquid_can_be_used_or_split_off_but_a_single_piece_cannot_be_split(
    pair: Pair, capsys: Capture
) -> None:
    anna, _ = pair
    anna.run_json(capsys, "thing", "add", "3 l varnish")
    assert "1.5 l" in cli_output(anna, capsys, "thing use half of the varnish")
    assert anna.run_json(capsys, "thing", "split", "varnish", "in", "half")["amount"] == 750
    anna.run_json(capsys, "thing", "add", "anvil")
    assert "only have one anvil" in cli_error_lines(anna, capsys, "thing split anvil in half")[0]


def test_finding_an_item_that_is_not_lost_shows_its_location(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    anna.run_json(capsys, "thing", "add", "snow shovel, hangs behind the door")
    assert "behind the door" in cli_output(anna, capsys, "thing find shovel")
    assert [one["kind"] for one in anna.run_json(capsys, "thing", "show", "shovel")["events"]] == [
        "registered"
    ]

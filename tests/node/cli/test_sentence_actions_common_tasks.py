"""Everyday tasks, typed as a new user would first phrase them.

The other `test_sentence_*` modules cover negotiation, trade steps and misreadings. Edits are in
`test_edit_offers`, and multiple devices in `test_cli_two_devices`.
"""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from tests.node.cli.neighbours import (
    Capture,
    Neighbour,
    Pair,
    cli_error_lines,
    cli_output,
    join,
    wait_for_listing,
)
from tests.polling import until

pytestmark = [pytest.mark.e2e, pytest.mark.long]


def found(one: Neighbour, capsys: Capture, thing: str) -> Any:
    """Wait until a search has a result, and return the only matching offer."""
    wait_for_listing(one, capsys, thing)
    (lot,) = one.run_json(capsys, "find", *thing.split())["lots"]
    return lot


def trade_of(one: Neighbour, capsys: Capture, thing: str) -> Any:
    """Wait until the node has a trade for the item, and return it."""
    until(lambda: thing in cli_output(one, capsys, "trades"))
    return one.run_json(capsys, "trade", "show", thing)


def test_free_text_commands_list_and_request_half_a_bottle_of_brake_fluid(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell half a bottle of brake fluid for 3 euro")
    lot = found(bo, capsys, "brake fluid")
    assert (lot["name"], lot["category"]) == ("brake fluid, half a bottle", "car")
    assert lot["total_minor"] == 300
    cli_output(bo, capsys, "buy the brake fluid --yes")
    assert trade_of(anna, capsys, "brake fluid")["legs"][0]["total_minor"] == 300


def test_free_text_commands_request_a_loan_and_relist_the_item_after_a_no_show(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "lend ladder this weekend")
    lot = found(bo, capsys, "a ladder this weekend")
    assert lot["total_minor"] == 0
    assert lot["lent_s"]
    assert lot["window"]
    cli_output(bo, capsys, "borrow the ladder --yes")
    trade_of(anna, capsys, "ladder")
    cli_output(anna, capsys, "accept the ladder")
    until(lambda: trade_of(anna, capsys, "ladder")["legs"][0]["committed"])
    cli_output(anna, capsys, "nobody came for the ladder, offer it again")
    assert anna.run_json(capsys, "trade", "show", "ladder")["called_off"]
    (again,) = anna.run_json(capsys, "mine", "ladder")["lots"]
    assert (again["id"], again["remaining"], again["reserved"]) == (lot["id"], 1, 0)


def test_a_per_person_limit_given_in_free_text_is_enforced(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "give 3 jars of jam, one a person")
    assert found(bo, capsys, "jam")["remaining"] == 3
    cli_output(bo, capsys, "take 2 jars of jam --yes")
    assert trade_of(anna, capsys, "jam")["legs"][0]["amount"] == 1
    cli_output(anna, capsys, "accept the jam")
    (left,) = anna.run_json(capsys, "mine", "jam")["lots"]
    assert (left["remaining"], left["reserved"]) == (2, 1)
    cli_output(bo, capsys, "take jam --yes")
    until(lambda: cli_output(anna, capsys, "trades").count("jam") == 2)
    assert "At most 1 pc can go to one person" in cli_error_lines(anna, capsys, "accept the jam")[0]


def test_free_text_creates_a_weekly_offer_that_only_trusted_people_see_at_first(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    eggs = "sell 12 eggs every saturday, 6 a person, 2 euro for 6, first for those I trust"
    said = cli_output(anna, capsys, eggs)
    assert "repeats every 7 days" in said
    assert "only for people you trust" in said
    lot = found(bo, capsys, "eggs")  # the two trust each other
    assert lot["price"] == {"minor": 200, "per_amount": 6, "currency": "EUR"}
    cli_output(bo, capsys, "buy a dozen eggs --yes")
    leg = trade_of(anna, capsys, "eggs")["legs"][0]
    assert (leg["amount"], leg["total_minor"]) == (6, 200)


def test_booking_an_hour_of_a_service_shows_its_price_as_owed(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell guitar lessons, 30 euro an hour")
    wait_for_listing(bo, capsys, "guitar lessons")
    cli_output(bo, capsys, "buy one hour of guitar lessons --yes")
    leg = trade_of(anna, capsys, "guitar lessons")["legs"][0]
    assert (leg["amount"], leg["unit"], leg["total_minor"]) == (60, "MIN", 3000)
    cli_output(anna, capsys, "accept the guitar lessons")
    until(lambda: "30.00 EUR  guitar lessons" in cli_output(bo, capsys, "what do I owe"))


def test_search_finds_a_listing_by_a_translated_or_misspelled_name(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "lend drill for 3 days")
    for typed in ("boormachine", "dril", "Bohrmaschine"):
        assert found(bo, capsys, typed)["name"] == "drill", typed


def test_a_saved_search_notifies_the_user_when_a_matching_item_is_listed(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(bo, capsys, "tell me when a cot turns up")
    cli_output(anna, capsys, "sell cot for 20 euro")
    (lot,) = anna.run_json(capsys, "mine", "cot")["lots"]
    heard = ("wish", lot["id"])
    until(
        lambda: (
            heard in [(one["kind"], one["lot"]) for one in bo.run_json(capsys, "news")["notices"]]
        )
    )


def test_a_ride_is_requested_and_found_with_free_text_commands(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    day = f"{datetime.now(UTC) + timedelta(days=3):%A}".lower()
    cli_output(anna, capsys, f"offer ride to the station {day} at seven for 2 euro")
    lot = found(bo, capsys, f"a ride to the station {day} at seven")
    said = cli_output(bo, capsys, f"need a ride to the station {day} at 7 pm")
    assert "2.00 EUR, from Anna" in said
    (asked,) = bo.run_json(capsys, "book", "--own", "--wanted")["lots"]
    assert asked["window"] == lot["window"]
    cli_output(bo, capsys, "buy a ride to the station --yes")
    assert trade_of(anna, capsys, "ride")["legs"][0]["lot"] == lot["id"]


def test_reimporting_a_stock_csv_updates_the_changed_price(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    table = anna.path.parent / "shop.csv"
    table.write_text("name,price,amount\nsoap,2 EUR,10\ncandles,4 EUR,5\n", "utf-8")
    cli_output(anna, capsys, f"import {table}")
    assert found(bo, capsys, "soap")["total_minor"] == 2000
    table.write_text("name,price,amount\nsoap,3 EUR,10\ncandles,4 EUR,5\n", "utf-8")
    cli_output(anna, capsys, f"import {table}")
    until(lambda: found(bo, capsys, "soap")["total_minor"] == 3000)
    assert found(bo, capsys, "candles")["total_minor"] == 2000


def test_notifications_missed_while_away_are_shown_once(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "give old wardrobe")
    wait_for_listing(bo, capsys, "wardrobe")
    cli_output(bo, capsys, "ask is the wardrobe still there?")
    until(lambda: "wardrobe" in cli_output(anna, capsys, "messages"))
    assert "still there?" in cli_output(anna, capsys, "what happened while I was away")
    assert "still there?" not in cli_output(anna, capsys, "what happened while I was away")


def test_cli_output_uses_the_configured_language(pair: Pair, capsys: Capture) -> None:
    _, bo = pair
    cli_output(bo, capsys, "config set language de")
    try:
        assert "Eingestellt: Fahrrad" in cli_output(bo, capsys, "verkaufe Fahrrad für 40 Euro")
    finally:
        cli_output(bo, capsys, "config set language en")
    assert bo.run_json(capsys, "mine", "Fahrrad")["lots"][0]["total_minor"] == 4000


def test_accepting_the_first_of_two_requests_in_free_text_picks_the_earlier_one(
    pair: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, bo = pair
    cem = Neighbour(tmp_path / "c", "Cem", "52.376,4.884")
    try:
        code, _, said = cem.up()
        assert code == 0, said
        join(anna, cem)
        cli_output(anna, capsys, "sell armchair for 50 euro")
        for number, one in enumerate((cem, bo), 1):
            wait_for_listing(one, capsys, "armchair")
            cli_output(one, capsys, "buy armchair --yes")
            until(
                lambda number=number: cli_output(anna, capsys, "trades").count("armchair") == number
            )
        cli_output(anna, capsys, "accept the first armchair")
        until(lambda: cem.run_json(capsys, "trade", "show", "armchair")["code"])
        assert not bo.run_json(capsys, "trade", "show", "armchair")["code"]
    finally:
        cem.down()

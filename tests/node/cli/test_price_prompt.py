"""The CLI shows a suggested price before it publishes one, with or without a terminal."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from typing import Any

import pytest
from tests.node.cli.neighbours import (
    Capture,
    Neighbour,
    cli_error_lines,
    cli_output,
    run_in_terminal,
)
from tests.polling import until

from passby.node.cli import run
from passby.node.cli.framework import Session

pytestmark = pytest.mark.e2e

FOUNDING = "half a quart of DOT 5.1 brake fluid for Volvo V70, expires in five weeks"


@pytest.fixture(scope="module")
def jo(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Neighbour]:
    seller = Neighbour(tmp_path_factory.mktemp("p") / "j", "Jo", "52.375,4.884")
    try:
        assert seller.up()[0] == 0
        yield seller
    finally:
        seller.down()


def offers(seller: Neighbour, name: str) -> list[dict[str, Any]]:
    lots = Session(seller.path, as_json=True).get("/v1/book", own=1)["lots"]
    return [lot for lot in lots if name in lot["name"]]


def first_and_last_price(seller: Neighbour, name: str) -> tuple[int, int]:
    (lot,) = until(lambda: offers(seller, name))
    assert lot["price"]["knots"][-1][0] == lot["best_before_ms"]
    return lot["price"]["minor"], lot["price"]["knots"][-1][1]


def paste(lines: list[str]) -> int:
    (hint,) = (line for line in lines if "To accept it: " in line)
    return run(shlex.split(hint.partition("To accept it: ")[2])[1:])


def test_selling_expiring_brake_fluid_suggests_and_publishes_a_falling_price(jo: Neighbour) -> None:
    shown = run_in_terminal(jo, f"sell {FOUNDING}", "us\n12 euro\n")
    assert "Suggested price: 6.00 EUR, falling to 2.40 EUR" in shown
    assert "Based on the original price of 12.00 EUR for 473 ml, with 35 days left." in shown
    assert first_and_last_price(jo, "DOT 5.1 brake fluid for Volvo V70") == (600, 240)


@pytest.mark.parametrize(
    ("name", "details"),
    [
        ("puppy food", ", cost 44 euro, best before end of February"),
        ("kitten food", " --original-price 44 --best-before mid-March"),
    ],
)
def test_the_suggested_price_for_half_a_bag_uses_half_of_the_original_price(
    jo: Neighbour, name: str, details: str
) -> None:
    shown = run_in_terminal(jo, f"sell half a 10 kg bag of {name}{details}", "\n")
    assert "44.00 EUR for the whole 10 kg, which is 22.00 EUR for 5 kg" in shown
    (lot,) = until(lambda: offers(jo, name))
    assert lot["name"] == name
    assert lot["price"]["per_amount"] == 5000
    assert first_and_last_price(jo, name)[0] < 2200


def test_a_small_nominal_price_is_suggested_if_the_original_price_is_unknown(jo: Neighbour) -> None:
    assert "token price" in run_in_terminal(jo, "sunscreen, expires in 3 weeks", "no idea\n")
    assert first_and_last_price(jo, "sunscreen") == (200, 0)


def test_the_user_can_decline_the_suggested_price_and_type_a_fixed_one(jo: Neighbour) -> None:
    run_in_terminal(jo, "offer yeast, expires in 3 weeks, cost 2 euro new", "no\nhmm\n1 euro")
    (lot,) = until(lambda: offers(jo, "yeast"))
    assert (lot["price"]["minor"], lot["price"].get("knots") or None) == (100, None)


@pytest.mark.parametrize(
    ("name", "line"),
    [
        ("olive oil", "sell 1 l olive oil, expires in five weeks, cost 24 euro new"),
        ("coffee", "sell coffee, expires in five weeks, cost 24 euro new --yes"),
        ("paint", "offer paint --best-before P5W --original-price 24"),
        ("glue", "offer glue, cost 24 euro new --best-before P5W --accept-price 1.00EUR"),
    ],
)
def test_without_a_terminal_a_suggested_price_is_published_only_via_the_printed_command(
    jo: Neighbour, capsys: Capture, name: str, line: str
) -> None:
    lines = cli_error_lines(jo, capsys, line)
    assert "Suggested price: 12.00 EUR, falling to 4.80 EUR" in lines[0]
    assert not offers(jo, name)
    assert paste(lines) == 0
    assert first_and_last_price(jo, name) == (1200, 480)


def test_the_suggested_price_of_an_inventory_item_is_based_on_its_purchase_price(
    jo: Neighbour, capsys: Capture
) -> None:
    cli_output(jo, capsys, "thing add 1 litre of coolant, expires in 5 weeks, cost 20 euro")
    assert paste(cli_error_lines(jo, capsys, "thing offer half coolant")) == 0
    assert first_and_last_price(jo, "coolant") == (500, 200)


def test_an_offer_drafted_by_a_rule_shows_its_suggested_price_before_approval(
    jo: Neighbour, capsys: Capture
) -> None:
    cli_output(jo, capsys, "thing add 1 litre of varnish, expires in 5 weeks, cost 20 euro")
    cli_output(jo, capsys, "rule add spoils")
    until(lambda: "offer varnish" in cli_output(jo, capsys, "rule list"))
    price = "Suggested price: 10.00 EUR, falling to 4.00 EUR"
    assert price in cli_output(jo, capsys, "rule list")
    assert price in cli_output(jo, capsys, "news")
    lines = cli_error_lines(jo, capsys, "rule yes varnish")
    assert price in lines[0]
    assert not offers(jo, "varnish")
    assert paste(lines) == 0
    assert first_and_last_price(jo, "varnish") == (1000, 400)

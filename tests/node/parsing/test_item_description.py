"""Parsing free-text descriptions of items that the user owns."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import pytest

from passby.node.parsing.item_description import name_and_notes, read_said_thing
from passby.protocol.errors import UsageError

NOW_MS = round(datetime(2026, 6, 1, tzinfo=UTC).timestamp() * 1000)


def ms(*day: int) -> int:
    return round(datetime(*day, tzinfo=UTC).timestamp() * 1000)  # type: ignore[arg-type]  # a date


def parse_description(
    text: str, *, is_named: bool = True
) -> tuple[str, dict[str, Any], dict[str, Any]]:
    found = read_said_thing(text, NOW_MS, UTC, "EUR", is_named=is_named)
    return found.rest, found.product, found.notes


@pytest.mark.parametrize(
    "text",
    [
        "brake fluid 946 ml, best before march 2027, serial L7, cellar shelf 2, cost 18 euro",
        "brake fluid 946 ml best before march 2027 serial L7 cellar shelf 2 cost 18 euro",
        "brake fluid 946 ml on shelf 2 in the cellar, cost 18 euro, s/n L7, use by 03/2027",
    ],
)
def test_serial_number_expiry_storage_location_and_price_are_split_from_the_name(text: str) -> None:
    name, product, notes = parse_description(text)
    assert name == "brake fluid 946 ml"
    assert product == {"best_before_ms": ms(2027, 4, 1) - 1, "serial": "L7"}
    assert notes == {"place": ["cellar", "shelf 2"], "paid_minor": 1800, "currency": "EUR"}


@pytest.mark.parametrize(
    "name", ["old garden chair", "kitchen table", "VW Golf 2009", "box spring"]
)
def test_a_location_word_inside_an_item_name_is_not_parsed_as_its_storage_location(
    name: str,
) -> None:
    assert parse_description(name) == (name, {}, {})


@pytest.mark.parametrize(
    ("text", "place"),
    [
        ("tyres on the top shelf", ["top shelf"]),
        ("tyres, bottom drawer", ["bottom drawer"]),
        ("tyres, cellar top shelf", ["cellar", "top shelf"]),
        ("Reifen im Keller, oberstes Regal", ["Keller", "oberstes Regal"]),
    ],
)
def test_a_parsed_storage_location_keeps_position_words_like_top_and_bottom(
    text: str, place: list[str]
) -> None:
    name, _, notes = parse_description(text)
    assert name in {"tyres", "Reifen"}
    assert notes["place"] == place


def test_a_barcode_is_recognised_without_a_keyword() -> None:
    assert parse_description("pens 4006381333931") == ("pens", {"gtin": "4006381333931"}, {})
    assert parse_description("pens 4006381333932") == ("pens 4006381333932", {}, {})


def test_a_clause_without_a_number_after_the_name_becomes_a_note() -> None:
    assert name_and_notes("ladder 3 m, hangs behind the door") == (
        "ladder 3 m",
        "hangs behind the door",
    )
    assert name_and_notes("tyres, set of 4, from Ida") == ("tyres, set of 4", "from Ida")


def test_a_warranty_runs_from_the_purchase_date() -> None:
    name, product, notes = parse_description(
        "drill, 2 years warranty, bought in 2025 at Gamma for 80 euro"
    )
    assert (name, product) == ("drill", {"warranty_until_ms": ms(2027, 1, 1)})
    assert notes == {
        "bought_ms": ms(2025, 1, 1),
        "bought_at": "Gamma",
        "paid_minor": 8000,
        "currency": "EUR",
    }


def test_an_update_to_a_known_item_needs_no_name() -> None:
    assert parse_description("the attic", is_named=False) == ("", {}, {"place": ["attic"]})
    assert parse_description("weighs 14 kg", is_named=False) == ("", {"grams": 14_000}, {})
    with pytest.raises(UsageError, match="not a valid weight"):
        parse_description("weighs 14 litres")


def test_german_descriptions_are_parsed_too() -> None:
    name, product, notes = parse_description(
        "Fahrrad, Seriennummer 77, im Keller, gekauft für 300 Euro"
    )
    assert (name, product["serial"], notes["place"]) == ("Fahrrad", "77", ["Keller"])
    assert notes["paid_minor"] == 30_000


def test_a_best_before_date_without_a_year_is_the_next_one_unless_it_just_passed() -> None:
    assert parse_description("jam, best before 20 January")[1] == {
        "best_before_ms": ms(2027, 1, 21) - 1
    }
    assert parse_description("milk, best before 30 May")[1] == {
        "best_before_ms": ms(2026, 5, 31) - 1
    }

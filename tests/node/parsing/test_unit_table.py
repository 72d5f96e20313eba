"""Parsing and displaying units. The tagger is the model that labels the words of a sentence."""

from __future__ import annotations

import pytest

from passby.node.nlu import slot_values
from passby.node.nlu.measured_amounts import is_size_in, measured_amounts
from passby.node.parsing.amounts import TypedAmount, parse_amount, show_quantity
from passby.node.parsing.quantity_phrase import take_amount
from passby.node.parsing.unit_table import Measure, display_quantity, is_unit
from passby.protocol.units import Unit

G, ML, M, MM = Unit.GRAM, Unit.MILLILITRE, Unit.METRE, Unit.MILLIMETRE
AMOUNTS = [
    ("100 lb", 45_359, G), ("3 oz", 85, G), ("3oz", 85, G), ("1 lb 4 oz", 567, G),
    ("1lb 4oz", 567, G), ("2 kg 500 g", 2500, G), ("1 1/2 lb", 680, G), ("1-1/2 lbs", 680, G),
    ("1½ lb", 680, G), ("½ kg", 500, G), ("3/4 lb", 340, G), ("3 stone", 19_051, G),
    ("2 tonnes", 2_000_000, G), ("2 metric tons", 2_000_000, G), ("500克", 500, G),
    ("2㎏", 2000, G), ("12 fl oz", 355, ML), ("12 fl. oz.", 355, ML), ("12fl oz", 355, ML),
    ("8 fluid ounces", 237, ML), ("5 gal", 18_927, ML), ("2 qt", 1893, ML), ("4.5 m", 4500, MM),
    ("20 m", 20, M), ("150 cm", 1500, MM), ("1 m 20 cm", 1200, MM), ("5 ft 6 in", 1676, MM),
    ("5 ft 7 in", 1702, MM), ("18 inches", 457, MM), ("2 1/2 yards", 2286, MM),
]  # fmt: skip


@pytest.mark.parametrize(("text", "value", "unit"), AMOUNTS)
def test_an_amount_parses_the_same_in_a_cli_option_a_sentence_and_a_tagged_slot(
    text: str, value: int, unit: Unit
) -> None:
    expected = TypedAmount(value, unit)
    assert parse_amount(text, "us") == expected
    assert take_amount(f"{text} of stuff", "us", None) == (expected, "stuff")
    slot = slot_values.amount(text)
    assert slot is not None
    assert slot_values.typed_amount(slot.fields["amount"], slot.fields["unit"], "us") == expected
    assert list(measured_amounts(f"buy {text} of stuff")) == [(4, 4 + len(text), True)]


@pytest.mark.parametrize(
    ("text", "value", "unit"),
    [("11 st 4 lb", 71_668, G), ("5'6\"", 1676, MM), ("1 h 30 min", 90, Unit.MINUTE)],
)
def test_the_amount_option_accepts_abbreviated_units(text: str, value: int, unit: Unit) -> None:
    assert parse_amount(text) == (value, unit)


@pytest.mark.parametrize(
    ("text", "count"),
    [
        ("6 ft ladder", None), ("24 inch monitor", None), ("12 oz mug", None),
        ("16 oz hammer", None), ("shelf, 80 cm", None), ("3 scones", 3), ("2 stone planters", 2),
    ],
)  # fmt: skip
def test_a_product_size_or_a_word_that_resembles_a_unit_is_not_parsed_as_the_quantity(
    text: str, count: int | None
) -> None:
    assert take_amount(text, "us", None).amount == (count and (count, Unit.PIECE))


def test_with_a_price_per_metre_the_longest_length_in_the_text_is_the_amount() -> None:
    amount, name = take_amount("4 mm rope, 20 m", None, None, M)
    assert (amount, name.strip(" ,\n")) == ((20, M), "4 mm rope")


def test_a_size_in_a_product_name_is_recognised_in_any_spelling_of_its_unit() -> None:
    assert is_size_in("6 ft ladder", parse_amount("6 feet"))
    assert not is_size_in("6 ft ladder", parse_amount("8 ft"))


def test_units_are_recognised_in_any_spelling_and_other_words_are_not() -> None:
    assert all(map(is_unit, ["kg", "LB", "Pints", "fl. oz", "lbs.", "キロ"]))
    assert not any(map(is_unit, ["in", "jar", "euro", ""]))


@pytest.mark.parametrize(
    ("typed", "measure", "shown"),
    [
        ("100 lb", "us", "100 lb"), ("3 oz", "us", "3 oz"), ("1 lb 3 oz", "us", "19 oz"),
        ("1 kg", "us", "2.2 lb"), ("20 m", "us", "65.62 ft"), ("5 ft 7 in", "us", "67 in"),
        ("2 pints", "imperial", "2 pt"), ("100 lb", None, "45.359 kg"), ("0.5 m", None, "50 cm"),
    ],
)  # fmt: skip
def test_a_quantity_is_displayed_in_the_users_measurement_system(
    typed: str, measure: Measure | None, shown: str
) -> None:
    assert show_quantity(display_quantity(*parse_amount(typed, measure), measure)) == shown

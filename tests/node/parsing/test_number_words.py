"""A number of several words is rewritten as a whole, or not at all."""

from __future__ import annotations

import pytest

from passby.node.parsing.ambiguity import AmbiguousInput
from passby.node.parsing.number_words import with_numbers_in_digits


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("one hundred and twenty euro", "120 euro"),
        ("two thousand five hundred euro", "2500 euro"),
        ("fifteen hundred euro", "1500 euro"),
        ("a thousand euro", "1000 euro"),
        ("3 hundred euro", "300 euro"),
        ("twenty-five euro", "25 euro"),
        ("ninety nine cents", "99 cents"),
        ("twenty two euro fifty", "22.50 euro"),
        ("one and a half euro", "1.50 euro"),
        ("zweitausendfünfhundert Euro", "2500 Euro"),
        ("zweiunddreißig Euro", "32 Euro"),
        ("einundzwanzig Gläser", "21 Gläser"),
        ("drei Euro fünfzig", "3.50 Euro"),
        ("car for 12 500 euro", "car for 12500 euro"),
        ("between five and six", "between 5 and 6"),
    ],
)
def test_a_compound_number_becomes_digits(text: str, expected: str) -> None:
    assert with_numbers_in_digits(text) == expected


@pytest.mark.parametrize(
    "text",
    [
        "Twenty One Pilots CD",
        "Thousand Island dressing",
        "Xbox One twenty euro",
        "iPhone 13 300 euro",
        "two one litre bottles",
        "pickup at six thirty",
        '"two hundred recipes"',
    ],
)
def test_names_and_separate_numbers_are_unchanged(text: str) -> None:
    assert with_numbers_in_digits(text) == text


def test_a_price_like_three_fifty_is_ambiguous_and_both_readings_are_offered() -> None:
    with pytest.raises(AmbiguousInput) as error:
        with_numbers_in_digits("coffee for three fifty")
    assert error.value.readings == ("3.50", "350")

"""In an offer, "for MODEL" says what the item fits."""

from __future__ import annotations

from datetime import UTC

import pytest

from passby.node.nlu.dispatch import meant
from passby.node.nlu.parser import KnownHere
from passby.node.parsing.compatibility import compatible_models
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.offer_sentence import read_offer

NOW = Now(1_800_000_000_000, UTC)


def line_of(text: str) -> tuple[str, ...]:
    return meant(text.split(), {"offer", "swap"}, NOW, KnownHere()).line


@pytest.mark.parametrize(
    ("text", "model"),
    [
        ("I have wiper blades for a Skoda Octavia", "Skoda Octavia"),
        ("offer wiper blades for a Skoda Octavia", "Skoda Octavia"),
        ("offer case for an iPhone 12", "iPhone 12"),
        ("sell roof bars for my Volvo V70, 30 euro", "Volvo V70"),
    ],
)
def test_the_compatible_model_stays_in_the_title_of_an_offer(text: str, model: str) -> None:
    command, *words = line_of(text) or text.split()
    assert command == "offer"
    assert compatible_models(read_offer(" ".join(words), NOW.ms, UTC, "EUR").name) == (model,)


@pytest.mark.parametrize(
    "text", ["sell my bike in exchange for a Nintendo Switch", "I swap my bike for an iPhone 12"]
)
def test_an_explicit_swap_is_not_read_as_a_compatible_model(text: str) -> None:
    assert line_of(text)[0] == "swap"


@pytest.mark.parametrize("model", ["Skoda Octavia,", "my Mazda 3,", "the Peugeot 206"])
def test_pounds_after_a_car_model_are_parsed_as_the_price(model: str) -> None:
    offer = read_offer(f"wiper blades for {model} 8 pounds", NOW.ms, UTC, "EUR")
    assert offer.understood == (f"wiper blades for {model.rstrip(',')}", "1 pc", "8.00 GBP")


def test_pounds_are_parsed_as_a_weight_if_the_text_has_another_price() -> None:
    offer = read_offer("grease for Volvo V70, 2 pounds, 3 euro", NOW.ms, UTC, "EUR")
    assert offer.understood[1:] == ("907 g", "3.00 EUR")

"""A weight or volume is a quantity only for goods that are sold by measure."""

from __future__ import annotations

import pytest
from tests.node.nlu.test_listing import listing
from tests.node.nlu.test_listing_kind import resolved


@pytest.mark.parametrize(
    ("text", "title", "amount"),
    [
        ("Jo Malone candle 200g, £22", "Jo Malone candle 200g", "1 pc"),
        ("Air fryer, 4 litre, £25", "Air fryer", "1 pc"),
        ("50ml Chanel perfume, £30", "50ml Chanel perfume", "1 pc"),
        ("flour 2 kg, 3 euro", "flour", "2 kg"),
        ("Bremsflüssigkeit 500 ml, 3 euro", "Bremsflüssigkeit", "500 ml"),
        ("2 kg of lead shot, £9", "lead shot", "2 kg"),
        ("lead shot 2 kg, £9 a kilo", "lead shot", "2 kg"),
    ],
)
def test_a_product_size_is_not_parsed_as_the_listings_quantity(
    text: str, title: str, amount: str
) -> None:
    assert listing(text).sentence.understood[:2] == (title, amount)


def test_a_measurement_before_the_product_name_is_parsed_as_the_requested_quantity() -> None:
    assert listing("request 2 litres adblue").sentence.understood[:2] == ("adblue", "2 l")


@pytest.mark.parametrize(
    ("text", "item", "amount"),
    [
        ("Swap: my Calor 13kg butane bottle for your propane", "Calor 13kg butane bottle", None),
        ("swap 2 kg apples for jam", "apples", 2000),
    ],
)
def test_a_product_size_is_not_parsed_as_the_quantity_of_a_swap(
    text: str, item: str, amount: int | None
) -> None:
    action = resolved(text)
    assert (action.reading.values["thing"], action.reading.values.get("amount")) == (item, amount)
    assert ("--amount" in action.line) is (amount is not None)

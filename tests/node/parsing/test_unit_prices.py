"""Typed prices per pound, gallon or foot give exact totals and are displayed as typed."""

from __future__ import annotations

import pytest

from passby.node.parsing.amounts import parse_amount, value_in
from passby.node.parsing.lot_fields import terms_json
from passby.node.parsing.prices import parse_price, show_price
from passby.node.parsing.unit_prices import cut_to_length
from passby.protocol.price import price_from


@pytest.mark.parametrize(
    ("stock", "typed", "shown", "totals"),
    [
        (
            "100 lb",
            "2 USD per lb",
            "lb",
            {"100 lb": 20_000, "10 lb": 2000, "1 lb": 200, "3 oz": 38},
        ),
        ("5 lb", "24.99 USD per pound", "lb", {"2 lb": 4998, "8 oz": 1250, "1.37 lb": 3424}),
        ("5 lb", "10 USD", "5 lb", {"1 lb": 200}),
        ("1 lb", "95 USD per oz", "oz", {"1 lb": 152_000, "1/4 oz": 2375}),
        ("5 gal", "8 USD a gallon", "gal", {"5 gal": 4000, "1 qt": 200, "16 oz": 100}),
        ("32 fl oz", "1 USD per oz", "fl oz", {"12 fl oz": 1200}),
        ("30 ft", "1.50 USD per foot", "ft", {"10 yd": 4500, "5 ft 6 in": 825}),
        ("4.5 m", "2 USD per m", "m", {"4.5 m": 900, "2 m": 400, "25 cm": 50}),
        ("20 m", "1 USD per 40 cm", None, {"20 m": 5000}),
    ],
)
def test_a_price_per_unit_gives_an_exact_total(
    stock: str, typed: str, shown: str | None, totals: dict[str, int]
) -> None:
    amount = parse_amount(stock, "us")
    price = price_from(terms_json(parse_price(typed, measure="us").price(amount)))
    if shown:
        assert show_price(price, amount.unit, 0).endswith(f" USD per {shown}")
    for order, total in totals.items():
        assert price.total_minor(value_in(parse_amount(order, "us"), amount.unit), 0) == total


def test_only_offers_sold_by_the_metre_are_converted_to_millimetres() -> None:
    price = {"minor": 100, "per_amount": 1, "currency": "EUR"}
    lot = {"side": "offer", "unit": "MTR", "amount": 20, "minimum": 2, "price": price}
    assert cut_to_length(lot) == lot | {
        "unit": "MMT", "amount": 20_000, "minimum": 2000, "price": price | {"per_amount": 1000},
    }  # fmt: skip
    for change in ({"side": "request"}, {"step": 1}, {"price": price | {"per_amount": 20}}):
        assert cut_to_length(lot | change) == lot | change

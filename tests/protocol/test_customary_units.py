"""Totals and stock stay exact although pounds, gallons and feet are signed as metric integers."""

from __future__ import annotations

from fractions import Fraction
from math import ceil, floor

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from passby.protocol.codec import encode
from passby.protocol.customary_units import (
    CUSTOMARY_CODES,
    exact_amount,
    fit_to_stock,
    nearest,
    size_of,
)
from passby.protocol.payloads import Offer, decode_payload, encode_payload, to_value
from passby.protocol.price import CustomaryPrice, Price
from passby.protocol.units import Unit

# The fractions of each unit that people order: ounces or inches, and decimals.
PARTS = {
    "ONZ": (4,), "OZA": (4,), "OZI": (4,), "INH": (8,), "LBR": (16, 100), "STI": (14, 100),
    "PT": (16, 100), "QT": (32, 100), "GLL": (128, 100), "PTI": (20, 100), "QTI": (40, 100),
    "GLI": (160, 100), "FOT": (12, 10), "YRD": (36, 10),
}  # fmt: skip
GRIDS = st.sampled_from([(code, parts) for code in PARTS for parts in PARTS[code]])


def test_every_customary_unit_is_tested() -> None:
    assert PARTS.keys() == CUSTOMARY_CODES


@given(GRIDS, st.integers(1, 100_000), st.integers(0, 10**7), st.integers(1, 50))
def test_the_total_price_in_non_metric_units_is_exact_despite_metric_rounding(
    grid: tuple[str, int], count: int, minor: int, per: int
) -> None:
    code, parts = grid
    quantity = Fraction(count, parts)
    price = CustomaryPrice(minor, nearest(per * size_of(code)), "USD", (), code)
    assert price.total_minor(nearest(quantity * size_of(code)), 0) == ceil(quantity * minor / per)


@given(st.sampled_from(sorted(CUSTOMARY_CODES)), st.integers(1, 2**53 - 1) | st.integers(1, 2000))
def test_the_exact_non_metric_quantity_is_within_one_base_unit_of_the_stored_amount(
    code: str, amount: int
) -> None:
    assert abs(exact_amount(amount, code) - amount) < 1


def has_two_amounts(quantity: Fraction, code: str) -> bool:
    """Return whether the protocol lets a buyer round `quantity` both up and down."""
    return exact_amount(floor(quantity), code) == exact_amount(ceil(quantity), code)


@given(GRIDS, st.lists(st.integers(1, 400), min_size=1, max_size=60))
@example(("ONZ", 4), [4, 1])
@example(("ONZ", 4), [76, 76, 3])
@example(("INH", 8), [76, 132, 16, 12, 100, 291])
def test_selling_all_stock_in_non_metric_portions_leaves_no_rounding_remainder(
    grid: tuple[str, int], counts: list[int]
) -> None:
    code, parts = grid
    *earlier, last = (count * size_of(code) / parts for count in counts)
    quantities = [*(quantity for quantity in earlier if has_two_amounts(quantity, code)), last]
    remaining = nearest(sum(quantities))
    for quantity in quantities:
        order = fit_to_stock(nearest(quantity), remaining, code)
        assert exact_amount(order, code) == quantity
        remaining -= order
    assert remaining == 0


@pytest.mark.slow
@given(GRIDS, st.lists(st.integers(1, 400), min_size=1, max_size=60))
@example(("LBR", 100), [6] * 60)
@example(("LBR", 100), [351, 77, 82, 217, 228, 166, 389])
def test_each_non_metric_order_adds_at_most_one_base_unit_of_rounding_error_to_the_stock(
    grid, counts
):
    code, parts = grid
    quantities = [count * size_of(code) / parts for count in counts]
    remaining = nearest(sum(quantities))
    for quantity in quantities:
        order = fit_to_stock(nearest(quantity), remaining, code)
        charged = exact_amount(order, code)
        assert charged == quantity or (order == remaining and charged < quantity)
        remaining -= order
    assert abs(remaining) <= sum(not has_two_amounts(quantity, code) for quantity in quantities)


def test_an_order_is_not_rounded_up_to_the_remaining_stock_if_that_would_cost_more() -> None:
    assert exact_amount(28, "LBR") > exact_amount(27, "LBR") == size_of("LBR") * 6 / 100
    assert fit_to_stock(27, 28, "LBR") == 27


@pytest.mark.parametrize("drift", [-3, -2, -1, 1, 2, 3])
def test_orders_by_the_pound_absorb_a_few_grams_of_rounding_error_in_the_stock(drift: int) -> None:
    remaining = nearest(20 * size_of("LBR")) + drift
    for _ in range(20):
        remaining -= fit_to_stock(454, remaining, "LBR")
    assert remaining == 0


def test_a_hundred_orders_of_one_pound_use_up_exactly_100_lb_of_stock() -> None:
    remaining = 45_359
    for _ in range(100):
        remaining -= fit_to_stock(454, remaining, "LBR")
    assert remaining == 0


def hay(price: Price) -> Offer:
    return Offer(name="Hay", category="garden", unit=Unit.GRAM, price=price, cell=1)


def test_a_customary_unit_is_encoded_as_an_extra_payload_key_without_changing_the_price() -> None:
    offer = hay(CustomaryPrice(200, 454, "USD", (), "LBR"))
    plain = to_value(hay(Price(200, 454, "USD")))
    assert isinstance(plain, dict)
    assert encode_payload(offer) == encode({**plain, "sold_in": "LBR"})
    assert decode_payload(encode_payload(offer), Offer) == offer


@pytest.mark.parametrize("code", ["GLL", "KGM", "", 7, ["LBR"]])
def test_an_unknown_or_unsuitable_customary_unit_in_an_offer_is_ignored(code: str) -> None:
    offer = hay(Price(200, 454, "USD"))
    plain = to_value(offer)
    assert isinstance(plain, dict)
    assert decode_payload(encode({**plain, "sold_in": code}), Offer) == offer

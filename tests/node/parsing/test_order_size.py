"""The minimum and default order follow from the quantity that a price is for."""

import pytest

from passby.node.parsing._order_size import (
    default_order,
    minimum_for,
    with_edited_minimum,
    with_minimum,
    within_stock,
)


def price(per_amount, minor=400, **more):
    return {"minor": minor, "per_amount": per_amount, "currency": "EUR", **more}


def offer(amount, unit, per_amount, **more):
    return {"side": "offer", "amount": amount, "unit": unit, "price": price(per_amount), **more}


def published(lot, **more):
    stock = {"listed": lot["amount"], "remaining": lot["amount"], "amount": None}
    defaults = {"minimum": minimum_for(lot), "step": 1, "per_person": None, "per_day": None}
    return lot | stock | defaults | more


@pytest.mark.parametrize(
    ("lot", "minimum", "split_minimum", "default"),
    [
        (offer(4, "H87", 4), 4, 1, 4),
        (offer(4, "H87", 1), 1, 1, 1),
        (offer(12, "H87", 6), 6, 6, 6),
        (offer(2000, "GRM", 2000), 2000, 100, 2000),
        (offer(50, "MLT", 50), 50, 5, 50),
        (offer(10_000, "GRM", 1000), 100, 100, 1000),
        (offer(500, "GRM", 1000), 100, 100, 500),
        (offer(5000, "GRM", 250), 250, 250, 250),
        (offer(4536, "GRM", 454, price=price(454, sold_in="LBR")), 114, 114, 454),
        (offer(2400, "MIN", 60), 60, 60, 60),
        (offer(20_000, "MMT", 1000), 100, 100, 1000),
    ],
)
def test_the_minimum_and_default_order_follow_from_the_priced_quantity(
    lot, minimum, split_minimum, default
):
    assert minimum_for(lot) == minimum
    assert minimum_for(lot, may_split=True) == split_minimum
    assert default_order(published(lot)) == default


@pytest.mark.parametrize(
    "lot",
    [
        offer(4, "H87", 4, minimum=1),
        offer(4, "H87", 4, step=2),
        offer(4, "H87", 4, per_person=2),
        offer(4, "H87", 4, side="request"),
        offer(4, "H87", 4, price=price(4, minor=0)),
        offer(4, "H87", 4, price=None),
    ],
)
def test_requests_gifts_and_offers_with_limits_get_no_automatic_minimum_order(lot):
    assert with_minimum(lot) == lot


def test_the_default_order_respects_the_step_and_the_limits():
    lot = published(offer(20, "H87", 5), minimum=2, step=2)
    assert default_order(lot) == 6
    assert default_order(lot | {"per_person": 4}) == 4
    assert default_order(lot | {"remaining": 3}) == 3


@pytest.mark.parametrize(
    ("per_amount", "minimum", "changes", "expected"),
    [
        (6, 6, {"amount": 8}, 8),
        (6, 6, {"price": price(1)}, 1),
        (6, 6, {"price": price(6, minor=0)}, 1),
        (6, 6, {"per_person": 2}, 1),
        (6, 6, {"price": price(6, minor=300)}, None),
        (1, 1, {"price": price(6)}, 6),
        (6, 1, {"price": price(6, minor=300)}, None),
        (1, 2, {"price": price(6)}, None),
    ],
)
def test_an_edit_updates_the_minimum_order_only_if_it_was_derived_from_the_price(
    per_amount, minimum, changes, expected
):
    lot = published(offer(6, "H87", per_amount), minimum=minimum)
    assert with_edited_minimum(lot, changes).get("minimum") == expected


def test_editing_the_price_with_a_cli_option_adds_no_minimum_order():
    lot, changes = published(offer(6, "H87", 1)), {"price": price(6)}
    assert with_edited_minimum(lot, changes, is_sentence=False) == changes


def test_the_minimum_order_is_lowered_to_the_remaining_stock_if_it_exceeds_it():
    assert within_stock(offer(50, "GRM", 1000, minimum=100))["minimum"] == 50
    assert within_stock(offer(500, "GRM", 1000, minimum=100))["minimum"] == 100

"""Properties of the price that is suggested for expiring goods."""

from __future__ import annotations

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from passby.node.market.expiry_price import (
    Goods,
    LocalPrices,
    Samples,
    Suggestion,
    price_label,
    suggest_price,
)
from passby.node.parsing.lot_fields import terms_json
from passby.protocol.units import Unit

HOUR_MS = 3_600_000
DAY_MS = 24 * HOUR_MS
NOW_MS = 20_000 * DAY_MS
FLUID = Goods("brake fluid", Unit.MILLILITRE, 500, "EUR", NOW_MS + 35 * DAY_MS, 1200)

left_ms = st.integers(1, 3 * DAY_MS) | st.integers(1, 4000 * DAY_MS)
originals = st.integers(1, 500) | st.integers(1, 10**12)
any_goods = st.builds(
    lambda amount, left, original: FLUID._replace(
        amount=amount, best_before_ms=NOW_MS + left, original_minor=original
    ),
    st.integers(1, 10**9),
    left_ms,
    st.none() | originals,
)
samples = st.builds(Samples, st.floats(0, 1e12), st.integers(0, 6), st.integers(0, 3))
any_local = st.none() | st.builds(
    LocalPrices, samples, samples, st.lists(st.floats(0, 1.5), min_size=1, max_size=40)
)


def suggested(goods: Goods, local: LocalPrices | None = None, now_ms: int = NOW_MS) -> Suggestion:
    suggestion = suggest_price(goods, now_ms, local)
    assert suggestion is not None
    return suggestion


def test_goods_expiring_in_five_weeks_fall_from_half_to_a_fifth_of_the_original_price() -> None:
    price = suggested(FLUID).price
    assert (price.minor_at(NOW_MS), price.minor_at(FLUID.best_before_ms)) == (600, 240)
    assert price_label(terms_json(price)) == "6.00-2.40EUR"


@given(any_goods, any_local)
def test_a_suggested_price_schedule_starts_at_the_displayed_price_and_never_rises(
    goods: Goods, local: LocalPrices | None
) -> None:
    suggestion = suggested(goods, local)
    price = suggestion.price
    assert price.total_minor(goods.amount, NOW_MS) == price.minor <= suggestion.reference_minor
    assert price.minor <= (goods.original_minor or price.minor)
    amounts = [price.minor, *(minor for _, minor in price.knots)]
    assert amounts == sorted(amounts, reverse=True)
    assert price.minor > 0
    assert amounts[-1] > 0 or suggestion.basis == "token"
    assert not price.knots or price.knots[-1][0] == goods.best_before_ms


@given(left_ms, left_ms, originals)
def test_a_longer_shelf_life_is_never_cheaper(first: int, second: int, original: int) -> None:
    short, long = (
        suggested(FLUID._replace(best_before_ms=NOW_MS + left, original_minor=original)).price.minor
        for left in sorted((first, second))
    )
    assert short <= long


@given(st.integers(2 * DAY_MS + 1, 4000 * DAY_MS), st.integers(500, 10**9))
def test_the_suggested_price_falls_over_time_if_expiry_is_days_away(
    left: int, original: int
) -> None:
    price = suggested(FLUID._replace(best_before_ms=NOW_MS + left, original_minor=original)).price
    assert price.minor_at(NOW_MS + left) < price.minor_at(NOW_MS)


@given(any_goods, any_local)
@example(FLUID, None)  # a falling price
@example(FLUID._replace(original_minor=1), None)  # a flat price, which has no breakpoints
def test_the_suggested_schedule_does_not_change_if_recomputed_within_the_same_day_or_hour(
    goods: Goods, local: LocalPrices | None
) -> None:
    # Days are counted back from the best-before date, and hours in the last two days.
    left = goods.best_before_ms - NOW_MS
    tick_ms = DAY_MS if left > 2 * DAY_MS else HOUR_MS
    last_ms = NOW_MS + (left - 1) % tick_ms
    price = suggested(goods, local).price
    assert suggested(goods, local, last_ms).price == price
    assert not price.knots or price.knots[0] == (last_ms + 1, price.minor)


@given(st.integers(-10 * DAY_MS, 0))
def test_expired_goods_get_no_price(left: int) -> None:
    assert suggest_price(FLUID._replace(best_before_ms=NOW_MS + left), NOW_MS) is None


@pytest.mark.parametrize(
    ("traded", "offered", "original", "basis", "start"),
    [
        (Samples(2, 3, 2), Samples(3, 9, 4), 1200, "trades", 900),
        (Samples(2, 2, 2), Samples(3, 9, 4), 1200, "original", 600),
        (Samples(2, 9, 1), Samples(3, 9, 4), 1200, "original", 600),
        (Samples(5, 9, 4), Samples(5, 9, 4), 1200, "original", 600),
        (Samples(), Samples(3, 9, 4), None, "offers", 1350),
        (Samples(), Samples(3, 9, 1), None, "token", 200),
    ],
)
def test_the_suggested_price_is_based_on_the_most_reliable_price_data_available(
    traded: Samples, offered: Samples, original: int | None, basis: str, start: int
) -> None:
    local = LocalPrices(traded, offered, [0.9] * 30 + [0.5] * 5)
    suggestion = suggested(FLUID._replace(original_minor=original), local)
    assert (suggestion.basis, suggestion.price.minor) == (basis, start)

"""Price tags say what the price is for."""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

import pytest

from passby.node.web import formatting

if TYPE_CHECKING:
    from passby.node.api.listing_types import LotJson


@pytest.mark.parametrize(
    ("minor", "per_amount", "remaining", "unit", "lent_s", "tag"),
    [
        (400, 1, 1, "H87", None, "€4"),
        (30, 1, 12, "H87", None, "€0.30 each"),
        (180, 6, 6, "H87", None, "€1.80 for 6"),
        (200, 1000, 10_000, "GRM", None, "€2 / kg"),
        (200, 10_000, 10_000, "GRM", None, "€2 for 10 kg"),
        (0, 1, 1, "H87", None, "Free"),
        (0, 1, 1, "H87", 3600, "Free to borrow"),
        (300, 1, 1, "H87", 3600, "€3 to borrow"),
    ],
)
def test_a_price_tag_shows_the_quantity_that_it_covers_and_whether_it_is_for_a_loan(
    *, minor: int, per_amount: int, remaining: int, unit: str, lent_s: int | None, tag: str
) -> None:
    price = {"minor": minor, "per_amount": per_amount, "currency": "EUR"}
    lot = {"price": price, "remaining": remaining, "unit": unit, "lent_s": lent_s}
    assert formatting.price_tag(cast("LotJson", lot), 0) == tag


@pytest.mark.parametrize(("listed", "tag"), [(1, "€20"), (3, "€20 each")])
def test_the_price_tag_is_unchanged_when_no_stock_is_available(listed: int, tag: str) -> None:
    price = {"minor": 2000, "per_amount": 1, "currency": "EUR"}
    lot = {"price": price, "remaining": 0, "listed": listed, "unit": "H87"}
    assert formatting.price_tag(cast("LotJson", lot), 0) == tag


def test_a_summary_line_joins_the_piece_count_and_price_and_skips_empty_parts() -> None:
    parts = formatting.quantity(6, "H87"), "", formatting.money(180, "EUR")
    assert formatting.joined(*parts) == "6 pieces · €1.80"

"""The search page's query string and options."""

from __future__ import annotations

import pytest
from starlette.datastructures import QueryParams

from passby.geo.lexicon.classify import listed_categories
from passby.node.web.search_form import SearchForm, category_labels


def form(query: str) -> SearchForm:
    return SearchForm.read(QueryParams(query))


def test_every_category_can_be_chosen() -> None:
    assert sorted(category_labels()) == list(listed_categories())


def test_a_search_survives_its_own_links() -> None:
    search = form("q=a%26b&only=lent&only=food&min=1&max=2,5&within=2000&sort=newest&view=map")
    assert form(search.query()) == search
    assert (search.text, search.deal, search.categories) == ("a&b", "loan", ("food",))


@pytest.mark.parametrize(
    ("query", "currency", "expected"),
    [
        ("min=1,5&max=20", "EUR", (150, 2000)),
        ("max=500", "JPY", (None, 500)),
        ("only=free&only=lent", "EUR", (None, 0)),
    ],
)
def test_prices_are_read_in_minor_units(query: str, currency: str, expected: object) -> None:
    assert form(query).price_range(currency) == expected


@pytest.mark.parametrize("typed", ["cheap", "-1", "1e9", "NaN", "9" * 30, "1,000.50"])
def test_a_price_that_is_no_number_is_reported_and_ignored(typed: str) -> None:
    search = form(f"max={typed}")
    assert search.has_bad_price
    assert search.price_range("EUR") == (None, None)

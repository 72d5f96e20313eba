"""Searching listings by synonym and with typos, and sorting and filtering the results."""

from __future__ import annotations

from pathlib import Path
from typing import Any, Final, NamedTuple

import pytest
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import street

from passby.geo.book_lots import Side
from passby.node.market.search_refinement import Deal, Refinement

PIECE: Final[dict[str, Any]] = {"unit": "H87", "amount": 1}
QUERIES: Final = Path(__file__).with_name("search_queries.txt").read_text("utf-8")


class Outcome(NamedTuple):
    missed: set[str]
    false_hits: set[str]


async def outcomes(table: str) -> dict[str, Outcome]:
    """Run the searches in a table like `search_queries.txt` on the listings in that table."""
    lines = [line for line in table.splitlines() if line and line[0] != "#"]
    results = {}
    async with street(MemoryNetworkFactory()) as lane:
        (ann,) = await lane.start_connected("ann")
        market = ann.participant.market
        titles = {
            await ann.list(**PIECE, name=line, category=market.meanings.category(line)): line
            for line in lines
            if "=" not in line
        }
        for query, _, labels in (line.partition(" =") for line in lines if "=" in line):
            needed, _, allowed = (
                set(filter(None, map(str.strip, part.split(";")))) for part in labels.partition("~")
            )
            lots = await market.search(Side.OFFER, query, radius_m=3000, limit=50)
            found = {titles[lot.id] for lot, _ in lots}
            results[query] = Outcome(needed - found, found - needed - allowed)
    return results


@pytest.mark.slow
async def test_synonyms_and_typos_find_their_listings_and_nothing_else() -> None:
    results = await outcomes(QUERIES)
    assert len(results) == 67
    assert {query: outcome for query, outcome in results.items() if any(outcome)} == {}


@pytest.mark.slow
async def test_most_searches_written_after_the_rules_find_all_their_listings() -> None:
    table = Path(__file__).with_name("search_queries_unseen.txt").read_text("utf-8")
    results = (await outcomes(table)).values()
    complete = sum(not outcome.missed for outcome in results)
    false_hits = sum(len(outcome.false_hits) for outcome in results)
    print(f"{complete} of {len(results)} complete, {false_hits} false hits")
    assert complete >= 36
    assert false_hits <= 3


def price(minor: int) -> dict[str, Any]:
    return {"minor": minor, "per_amount": 1, "currency": "EUR"}


@pytest.mark.parametrize("text", ["", "Fahrrad"])
async def test_sorting_and_filtering_consider_all_matches_and_not_just_one_page(text: str) -> None:
    async with street(MemoryNetworkFactory()) as lane:
        (ann,) = await lane.start_connected("ann")
        market, chains = ann.participant.market, ann.participant.chains
        listings: dict[str, dict[str, Any]] = {
            "Road bike": {"price": price(9000)},
            "Cargo bike": {"price": price(500), "lent_s": 86_400},
            "Old bike": {"price": price(0)},
            "Folding bike": {"price": price(0), "lent_s": 86_400},
            "Mountain bike": {"price": price(20_000)},
        }
        names = {
            await ann.list(**PIECE, name=name, category="bikes", **terms): name
            for name, terms in listings.items()
        }

        async def found(
            refinement: Refinement, deal: Deal | None = None, limit: int = 9
        ) -> list[str]:
            refinement = refinement.only(deal, chains) if deal else refinement
            filters: dict[str, Any] = {"radius_m": 3000, "limit": limit, "refinement": refinement}
            if text:
                lots = (await market.find(Side.OFFER, text, **filters)).lots
            else:
                lots = market.near(Side.OFFER, **filters)
            return [names[lot.id] for lot, _ in lots]

        cheapest = Refinement("price")
        assert await found(Refinement("price_desc"), limit=2) == ["Mountain bike", "Road bike"]
        assert await found(Refinement("price", 500, 9000)) == ["Cargo bike", "Road bike"]
        assert await found(cheapest, "free") == ["Old bike"]
        assert await found(cheapest, "sale") == ["Road bike", "Mountain bike"]
        assert await found(cheapest, "loan") == ["Folding bike", "Cargo bike"]
        assert await found(Refinement("price", max_price_minor=0), "loan") == ["Folding bike"]


async def test_a_spelling_correction_is_reported_only_if_the_query_as_typed_finds_nothing() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        (ann,) = await lane.start_connected("ann")
        market = ann.participant.market
        await ann.list(**PIECE, name="Eggs", category="food")
        assert (await market.find(Side.OFFER, "egss", radius_m=3000, limit=9)).corrected == "eggs"
        brand = await ann.list(**PIECE, name="Egss poster", category="other")
        lots, corrected = await market.find(Side.OFFER, "egss", radius_m=3000, limit=9)
        assert ([lot.id for lot, _ in lots], corrected) == ([brand], None)


@pytest.mark.parametrize("text", ["", "bike"])
async def test_prices_in_another_currency_sort_last_and_fail_price_filters_unless_free(
    text: str,
) -> None:
    async with street(MemoryNetworkFactory()) as lane:
        (ann,) = await lane.start_connected("ann")
        market = ann.participant.market
        prices = [(900, "EUR"), (500, "JPY"), (0, "GBP"), (200, "EUR")]
        for minor, currency in prices:
            terms = price(minor) | {"currency": currency}
            await ann.list(**PIECE, name=f"Bike {minor}", category="bikes", price=terms)

        async def found(refinement: Refinement, currency: str = "EUR") -> list[int]:
            refinement = refinement._replace(currency=currency)
            filters: dict[str, Any] = {"radius_m": 3000, "limit": 9, "refinement": refinement}
            if text:
                lots = (await market.find(Side.OFFER, text, **filters)).lots
            else:
                lots = market.near(Side.OFFER, **filters)
            return [lot.price.minor for lot, _ in lots]

        assert await found(Refinement("price")) == [0, 200, 900, 500]
        assert await found(Refinement("price_desc")) == [900, 200, 0, 500]
        assert await found(Refinement("price", max_price_minor=600)) == [0, 200]
        assert await found(Refinement("price", min_price_minor=300)) == [900]
        assert await found(Refinement("price", max_price_minor=600), "JPY") == [0, 500]
        assert await found(Refinement("price", max_price_minor=600), "CHF") == [0]
        for_sale = Refinement("price").only("sale", ann.participant.chains)
        assert await found(for_sale) == [200, 900, 500]

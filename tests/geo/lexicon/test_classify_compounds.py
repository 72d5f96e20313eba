"""German and Dutch compounds are found by their head noun."""

from __future__ import annotations

import pytest

from passby.geo.lexicon.classify import SAME, shipped_names


def _finds(query: str, title: str) -> bool:
    names = shipped_names()
    return names.meaning(title).thing in names.narrower(query) or names.same(query, title) >= SAME


@pytest.mark.parametrize("query", ["Stuhl", "Stühle", "chair", "stoel"])
def test_a_search_for_chair_finds_compound_names_of_chairs_but_not_lookalike_words(
    query: str,
) -> None:
    chairs = ["Kinderstuhl aus Holz", "Gartenstuhl", "Hochstuhl", "Klappstuhl", "tuinstoel"]
    others = ["Fahrstuhl", "Rollstuhl", "rolstoel", "Webstuhl", "Dachstuhl", "Stuhlkissen"]
    assert [title for title in chairs + others if _finds(query, title)] == chairs


@pytest.mark.parametrize(
    ("query", "title", "is_found"),
    [
        ("Tisch", "Campingtisch", True),
        ("Jacke", "Skijacke", True),
        ("Helm", "Fahrradhelm", True),
        ("Schrank", "Kinderschrank", True),
        ("Schrank", "Kühlschrank", False),
        ("Gartenstuhl", "Campingstuhl", False),
    ],
)
def test_a_search_for_a_noun_finds_only_compounds_that_name_that_kind_of_product(
    query: str, title: str, *, is_found: bool
) -> None:
    assert _finds(query, title) is is_found


@pytest.mark.parametrize("title", ["Kinderstuhl aus Holz", "Kinderschrank"])
def test_childrens_furniture_is_assigned_a_category(title: str) -> None:
    assert shipped_names().meaning(title).category == "furniture"

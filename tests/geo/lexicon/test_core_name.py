"""A search matches titles that add words to the product's name, but not its accessories."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.geo.test_product_kinds import do_match, named

from passby.geo.book_index import labels_of
from passby.geo.book_lots import Side
from passby.geo.kind_filter import labels_for
from passby.geo.lexicon.classify import SAME, SURE, shipped_names
from passby.geo.match import same_product
from passby.geo.order_book import Book
from passby.geo.product_kinds import kind_of
from passby.geo.ride_matching import is_way

_LINES = Path(__file__).with_name("search_title_pairs.tsv").read_text("utf-8").splitlines()
_PAIRS = [line.split("\t") for line in _LINES if not line.startswith("#")]
_KNOWN_ERRORS = {"Siebdruckrahmen"}
"""Searches that the lexicon misreads: this screen printing frame is taken for a picture frame."""


def _matches(search: str, title: str) -> bool:
    """Return whether a search matches a listing title, asserting that all matchers agree."""
    offer, request = named(Side.OFFER, title), named(Side.REQUEST, search)
    is_match = do_match(offer, request)
    assert (same_product(offer, request) is not None) is is_match
    if is_match:
        assert {*labels_of(offer)} & {*labels_for(request, has_unnamed=False)}
        assert {*labels_of(request)} & {*labels_for(offer, has_unnamed=False)}
    return is_match


@pytest.mark.parametrize("half", ["working", "held-out"])
def test_searches_match_titles_as_labelled_in_the_data_set_except_for_known_errors(
    half: str,
) -> None:
    pairs = [pair[1:] for pair in _PAIRS if pair[0] == half]
    assert len(pairs) == 30
    wrong = {
        search for label, search, title in pairs if _matches(search, title) != (label == "match")
    }
    assert wrong <= _KNOWN_ERRORS


@pytest.mark.parametrize(
    ("search", "title"),
    [
        ("boat varnish", "Boat varnish, nearly full tin"),
        ("boat varnish", "Half a tin of boat varnish"),
        ("boat varnish", "Hempel boat varnish 750 ml tin"),
        ("boat varnish", "Boat varnish [unopened]"),
        ("boat varnish", "Boat varnish (Epifanes, gloss)"),
        ("boat varnish", "Boat varnish - brush included"),
        ("boat varnish", "For sale: boat varnish for wooden dinghy"),
        ("theremin", "Moog theremin, with amplifier"),
        ("theremin", "Therimin, boxed"),
        ("impeller", "Impeller for Yamaha F4"),
        ("impeller for Yamaha", "Impeller for Yamaha F4, new"),
        ("Hartwachsöl", "Zu verschenken: Hartwachsöl"),
        ("Nähmaschine", "Nähmaschine Veritas"),
        ("ドリル", "ドリル (新品)"),
        ("engine oil", "5W-30 oil, half full"),
        ("hard wax oil for my table", "Opened tin of Osmo hardwax oil"),
        ("Hartwachsöl für meinen Tisch", "Osmo Hartwachsöl 3032"),
        ("impeller for my boat", "Impeller for Honda BF5"),
        ("impeller for my Honda", "Impeller for Honda BF5"),
        ("Bootslack für mein altes Boot", "Bootslack für Holz"),
    ],
)
def test_extra_words_do_not_prevent_a_match(search: str, title: str) -> None:
    assert _matches(search, title)


@pytest.mark.parametrize(
    ("search", "title"),
    [
        ("boat varnish", "Boat varnish brush"),
        ("boat varnish", "Brush for boat varnish"),
        ("theremin", "Theremin bag"),
        ("theremin", "Bag for theremin, new"),
        ("theremin", "Guide to theremin"),
        ("theremin", "Toy theremin"),
        ("Moog theremin", "Theremin"),
        ("amplifier", "Moog theremin, with amplifier"),
        ("impeller for Honda BF5", "Impeller for Yamaha F4"),
        ("face paint", "Fence paint"),
        ("Toastbrot", "Toastbrot-Röster"),
        ("Holzöl", "Holzöl-Entferner, halbe Flasche"),
        ("boots", "Bootslack"),
        ("coffee table", "Bootslack"),
        ("cooking oil", "5W-30 oil"),
        ("cooking oil", "Opened tin of Osmo hardwax oil"),
        ("hard wax oil for my table", "Oak table"),
        ("impeller for my Honda", "Impeller for Yamaha F4"),
        ("impeller for my Honda boat", "Impeller for Yamaha F4"),
    ],
)
def test_accessories_and_look_alikes_do_not_match(search: str, title: str) -> None:
    assert not _matches(search, title)


@pytest.mark.parametrize(
    ("compound", "title"),
    [("hard{}wax oil", "Opened tin of Osmo {}"), ("black{}board paint", "Tin of {}")],
)
def test_a_compound_name_matches_whether_spelt_as_one_word_two_words_or_hyphenated(
    compound: str, title: str
) -> None:
    spellings = [compound.format(joint) for joint in ("", " ", "-")]
    for search in spellings:
        for name in spellings:
            assert _matches(search, title.format(name)), (search, name)


@pytest.mark.parametrize(("part", "found_min", "wrong_max"), [("dev", 45, 4), ("held-out", 21, 3)])
def test_matching_of_everyday_variations_of_names_meets_its_accuracy_thresholds(
    part: str, found_min: int, wrong_max: int
) -> None:
    lines = Path(__file__).with_name("everyday_variations.tsv").read_text("utf-8").splitlines()
    rows = [line.split("\t") for line in lines if line.startswith(part)]
    matched = [label for _, _, label, _, search, title in rows if _matches(search, title)]
    print(f"{part}: {matched.count('match')} of {len(rows) // 2}, {matched.count('miss')} wrong")
    assert matched.count("match") >= found_min
    assert matched.count("miss") <= wrong_max


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("varnish for my boat", "Boat varnish"),
        ("varnish for my boat", "Varnish"),
        ("white wash", "Whitewash"),
        ("Lasur für den Zaun", "Zaunlasur"),
        ("Öl für die Kettensäge", "Kettensägenöl"),
        ("Gesangbuch", "Gesangbücher"),
        ("Kochbuch", "Kochbücher"),
        ("bread knife", "Bread knives"),
    ],
)
def test_two_wordings_of_a_product_name_match_in_both_directions(one: str, other: str) -> None:
    assert _matches(one, other)
    assert _matches(other, one)
    assert shipped_names().same(one, other) >= SAME


@pytest.mark.parametrize(
    "title", ["Boat", "Nail varnish", "Boat varnish brush", "Coat varnish", "Cover for my boat"]
)
def test_a_search_for_varnish_for_a_boat_does_not_match_other_varnish_or_boat_products(
    title: str,
) -> None:
    assert not _matches("varnish for my boat", title)


def test_a_reworded_product_name_matches_with_too_little_confidence_to_buy_automatically() -> None:
    assert shipped_names().same("varnish for my boat", "Boat varnish") < SURE


@pytest.mark.parametrize("radius_m", [1000, 5_000_000])
def test_a_restored_order_book_finds_a_listing_by_its_product_name_or_a_compound_name(
    radius_m: int,
) -> None:
    offer, book = named(Side.OFFER, "Varnish for boats"), Book(Side.OFFER)
    book.insert(offer)
    parts = {name: part for chunk in book.snapshot(10) for name, part in chunk.items()}
    restored = Book.unpack(Side.OFFER, parts)
    for search in ("varnish", "boat varnish"):
        labels = labels_for(named(Side.REQUEST, search), has_unnamed=False)
        assert len(restored.near(labels, offer.cell, radius_m)) == 1
    restored.remove(offer.id)
    assert len(restored.near(labels, offer.cell, radius_m)) == 0


def test_a_match_with_a_title_that_has_extra_words_is_too_uncertain_to_buy_automatically() -> None:
    assert SAME <= shipped_names().same("boat varnish", "Boat varnish, nearly full tin") < SURE


@pytest.mark.parametrize(
    ("title", "product"),
    [
        ("5W-30 oil", "car/engine-oil"),
        ("Öl 10W40, 5 Liter", "car/engine-oil"),
        ("Synthetic oil 0W-20", "car/engine-oil"),
        ("75W-90 oil", "car/gear-oil"),
        ("Oil filter for 5W-30", "car/oil-filter"),
        ("Oil, 1 l", "food/oil"),
    ],
)
def test_oil_with_a_viscosity_grade_in_its_title_is_classified_as_a_lubricant(
    title: str, product: str
) -> None:
    assert shipped_names().meaning(title).thing == product


def test_a_title_that_imitates_the_internal_ride_prefix_is_not_classified_as_a_ride() -> None:
    assert not is_way(kind_of(Side.OFFER, ">o seat", "other", shipped_names()))

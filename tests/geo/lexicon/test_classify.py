"""Classifying product names with the built-in lexicon."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from passby.geo.lexicon.classify import SAME, SURE, Meaning, shipped_names
from passby.node.lab.bench import name_classification


@pytest.mark.parametrize(
    "name",
    ["baby sleeping bag", "Babyschlafsack", "BABYSCHLAFSÄCKE", "babyslaapzak", "gigoteuse"],
)
def test_a_product_name_gets_the_same_category_in_english_german_dutch_and_french(
    name: str,
) -> None:
    assert shipped_names().meaning(name).category == "baby"


def test_names_in_two_languages_match_the_same_product() -> None:
    assert shipped_names().same("Gurke", "pepino") >= SURE
    assert shipped_names().same("Gurke", "Hundeleine") < SAME


@pytest.mark.parametrize(
    "name",
    [
        "Leiter",
        "ladders",
        "laddder",
        "Aluminium ladder 3 m, hardly used",
        "Hailo Leiter, wie neu",
        "Aerotwin ladder by Hailo",
        "LADDER",
    ],
)
def test_typos_and_advertising_words_do_not_prevent_a_match(name: str) -> None:
    assert shipped_names().same("ladder", name) >= SAME


@pytest.mark.parametrize(
    ("name", "thing"),
    [
        ("Brake fluid DOT 4", "car/brake-fluid"),
        ("Liquide de frein DOT 5.1", "car/brake-fluid"),
        ("Engine oil 5W-30", "car/engine-oil"),
        ("Kopierpapier A4", "crafts/printer-paper"),
        ("Light bulb E27", "household/light-bulb"),
        ("Screws M 12", "building/screws"),
        ("Winter tyres 205/55 R16", "car/winter-tyres"),
        ("Trainers size 42", "clothing/trainers"),
        ("Shoes EU 42", "clothing/shoes"),
        ("Batteries AA 4", "electronics/batteries"),
    ],
)
def test_a_specification_after_the_name_does_not_change_the_product(name: str, thing: str) -> None:
    found = shipped_names().meaning(name)
    assert found.thing == thing
    assert found.likeness >= SURE


def test_an_umlaut_spelt_as_two_letters_gives_the_same_product() -> None:
    assert shipped_names().meaning("Saege").thing == shipped_names().meaning("Säge").thing


def test_an_accessory_is_not_the_product_itself() -> None:
    assert shipped_names().same("iPhone Hülle", "iPhone") < SAME
    assert shipped_names().meaning("iPhone case 12").thing != "electronics/iphone"


def test_a_compound_is_classified_by_its_last_part() -> None:
    assert shipped_names().meaning("Gästezimmerspiegel").thing == "household/mirror"


def test_a_ride_with_a_misspelt_destination_matches_only_rides_to_that_destination() -> None:
    assert shipped_names().same("ride to the supermarkt", "ride to the station") < SAME
    assert shipped_names().same("ride to the supermarkt", "Fahrt zum Supermarkt") >= SAME


def test_substitute_products_match_with_too_little_confidence_to_buy_automatically() -> None:
    assert SAME <= shipped_names().same("mug", "Tasse") < SURE


def test_an_exact_spelling_wins_over_a_stem_match() -> None:
    assert shipped_names().meaning("Säge").category == "tools"
    assert shipped_names().meaning("sage").thing == "food/sage"


def test_a_product_that_belongs_to_two_categories_is_classified_without_a_category() -> None:
    assert shipped_names().meaning("basil") == Meaning("food/basil", None, 1.0)
    assert shipped_names().meaning("umbrella") == Meaning("household/umbrella", None, 1.0)


@pytest.mark.parametrize("name", ["tools", "Werkzeug", "gereedschap", "Outils", "herramientas"])
def test_a_category_word_gives_a_category_but_no_product(name: str) -> None:
    assert shipped_names().meaning(name) == Meaning(None, "tools", 1.0)


@pytest.mark.parametrize("name", ["", " ", "12", "???", "и", "\x00", "a" * 100_000])
def test_a_meaningless_name_gives_no_product(name: str) -> None:
    assert shipped_names().meaning(name).thing is None


@pytest.mark.slow
def test_recall_and_precision_on_everyday_products_meet_their_thresholds() -> None:
    figures = name_classification.run(lambda _: None, Path(__file__).with_name("more_things.json"))
    print(json.dumps(figures))
    assert figures["recall_at_5"] >= 0.85
    assert figures["precision"] >= 0.98
    assert figures["found"] >= 0.6
    assert figures["near"] <= 0.05
    assert figures["named"] >= 0.8
    assert figures["category"] >= 0.95


@pytest.mark.parametrize(
    "name",
    ["lime blossom honey", "Lindenblütenhonig", "tilleul miel", "Heidehonig", "koolzaadhoning"],
)
def test_a_general_product_name_matches_its_varieties(name: str) -> None:
    assert shipped_names().same("honey", name) >= SAME


@pytest.mark.parametrize(
    ("name", "thing"),
    [
        ("Victorinox with 12 blades", "camping/pocket-knife"),
        ("Victorinox kitchen knife", "kitchen/kitchen-knife"),
        ("Shimano chain for 8 gears", "bikes/bike-chain"),
        ("Ray-Ban Wayfarer, no scratches", "clothing/sunglasses"),
    ],
)
def test_a_brand_identifies_the_product_but_not_enough_to_buy_automatically(
    name: str, thing: str
) -> None:
    found = shipped_names().meaning(name)
    assert found.thing == thing
    assert SAME <= found.likeness < SURE


def test_a_product_is_recognised_when_its_name_is_followed_by_its_purpose() -> None:
    assert shipped_names().meaning("Leather collar for a medium dog").thing == "pets/dog-collar"


def test_a_sentence_that_offers_work_on_a_product_is_a_service() -> None:
    assert shipped_names().meaning("I paint your walls and ceilings").category == "services"
    assert shipped_names().meaning("I sell my sofa").category == "furniture"


def test_a_phonetic_spelling_is_recognised() -> None:
    assert shipped_names().meaning("skrews").thing == "building/screws"


def test_a_ride_destination_is_not_confused_with_a_product_of_the_same_name() -> None:
    assert shipped_names().meaning("ride to Cologne").category == "rides"


def test_a_brand_alone_is_not_corrected_to_a_product() -> None:
    """The brand Bosch must not be corrected to brooch."""
    assert shipped_names().meaning("Bosch") == Meaning(None, None, 0.0)
    assert shipped_names().meaning("brauner Schrank").thing == "furniture/cupboard"

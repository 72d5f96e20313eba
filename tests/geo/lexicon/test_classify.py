"""What names of things mean, by the shipped list."""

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
def test_a_name_is_understood_in_each_language(name: str) -> None:
    assert shipped_names().meaning(name).category == "baby"


def test_two_languages_mean_one_thing() -> None:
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
def test_slips_and_adverts_do_not_disturb(name: str) -> None:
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
def test_a_specification_behind_a_thing_changes_nothing(name: str, thing: str) -> None:
    found = shipped_names().meaning(name)
    assert found.thing == thing
    assert found.likeness >= SURE


def test_an_umlaut_may_be_two_letters() -> None:
    assert shipped_names().meaning("Saege").thing == shipped_names().meaning("Säge").thing


def test_what_belongs_to_a_thing_is_not_the_thing() -> None:
    assert shipped_names().same("iPhone Hülle", "iPhone") < SAME
    assert shipped_names().meaning("iPhone case 12").thing != "electronics/iphone"


def test_a_composite_word_is_what_it_ends_in() -> None:
    assert shipped_names().meaning("Gästezimmerspiegel").thing == "household/mirror"


def test_a_misspelt_destination_is_not_any_ride() -> None:
    assert shipped_names().same("ride to the supermarkt", "ride to the station") < SAME
    assert shipped_names().same("ride to the supermarkt", "Fahrt zum Supermarkt") >= SAME


def test_things_that_serve_as_one_another_match_but_are_not_bought_unasked() -> None:
    assert SAME <= shipped_names().same("mug", "Tasse") < SURE


def test_a_name_as_it_is_written_comes_before_one_with_another_ending() -> None:
    assert shipped_names().meaning("Säge").category == "tools"
    assert shipped_names().meaning("sage").thing == "food/sage"


def test_a_thing_of_two_categories_is_in_the_one_that_the_person_says() -> None:
    assert shipped_names().meaning("basil") == Meaning("food/basil", None, 1.0)
    assert shipped_names().meaning("umbrella") == Meaning("household/umbrella", None, 1.0)


@pytest.mark.parametrize("name", ["tools", "Werkzeug", "gereedschap", "Outils", "herramientas"])
def test_a_word_for_a_whole_category_means_no_thing(name: str) -> None:
    assert shipped_names().meaning(name) == Meaning(None, "tools", 1.0)


@pytest.mark.parametrize("name", ["", " ", "12", "???", "и", "\x00", "a" * 100_000])
def test_a_name_that_says_nothing_means_nothing(name: str) -> None:
    assert shipped_names().meaning(name).thing is None


@pytest.mark.slow
def test_everyday_things_are_found_and_near_ones_are_not() -> None:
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
def test_who_asks_for_a_thing_finds_its_kinds(name: str) -> None:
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
def test_a_maker_tells_what_the_thing_is_but_nothing_is_bought_for_it(
    name: str, thing: str
) -> None:
    found = shipped_names().meaning(name)
    assert found.thing == thing
    assert SAME <= found.likeness < SURE


def test_a_thing_may_be_followed_by_what_it_is_for() -> None:
    assert shipped_names().meaning("Leather collar for a medium dog").thing == "pets/dog-collar"


def test_who_does_something_with_a_thing_does_not_give_it_away() -> None:
    assert shipped_names().meaning("I paint your walls and ceilings").category == "services"
    assert shipped_names().meaning("I sell my sofa").category == "furniture"


def test_a_name_may_be_written_as_it_is_spoken() -> None:
    assert shipped_names().meaning("skrews").thing == "building/screws"


def test_a_destination_is_not_what_else_has_its_name() -> None:
    assert shipped_names().meaning("ride to Cologne").category == "rides"


def test_a_maker_alone_is_no_misspelt_thing() -> None:
    """Bosch makes no brooch."""
    assert shipped_names().meaning("Bosch") == Meaning(None, None, 0.0)
    assert shipped_names().meaning("brauner Schrank").thing == "furniture/cupboard"

"""Listing illustrations, map labels, and matching item names that differ only in age."""

from __future__ import annotations

import pytest
from tests.node.web.browsers import Browser, publish_listing, wait_for_listing

from passby.geo.lexicon.classify import listed_categories, listed_text, shipped_names
from passby.geo.lexicon.name_index import read_lines
from passby.geo.places.reverse_geocode import known_around
from passby.geo.product_kinds import serving_as
from passby.node.web.http_base import FOLDER
from passby.node.web.lot_view import drawing_of

LISTED = [line for one in listed_categories() for line in read_lines(listed_text(one), one)]


@pytest.mark.parametrize(
    ("name", "drawing"),
    [
        ("Curtains", "curtains"),
        ("Alter Tisch", "table"),
        ("Nähmaschine", "sewing"),
        ("Honig", "honey"),
        ("Plum jam", "jam"),
        ("Bike lock", "none"),
        ("Toaster", "none"),
        ("Eggplant", "none"),
        ("Xqzt", "none"),
    ],
)
def test_a_listing_gets_an_illustration_that_matches_its_title_or_none(
    name: str, drawing: str
) -> None:
    assert drawing_of({"name": name, "category": "food"}) == drawing


@pytest.mark.long
@pytest.mark.slow
def test_every_drawing_exists_as_svg_and_jpeg() -> None:
    for drawing in {drawing_of({"name": line.ways[0][0]}) for line in LISTED}:
        assert (FOLDER / f"static/art/{drawing}.svg").is_file()
        assert (FOLDER / f"static/drawn/{drawing}.jpg").is_file()


def test_words_like_old_or_used_do_not_change_the_product_that_a_name_refers_to() -> None:
    names, apart = shipped_names(), set()
    for way in (way for line in LISTED for way in line.ways[0]):
        age, _, rest = way.partition(" ")
        if age in {"old", "used", "second-hand", "antique", "vintage", "broken"}:
            plain = names.meaning(rest)
            if plain.thing and plain.likeness > 0.9:
                apart |= {way} if names.meaning(way).thing not in serving_as(plain.thing) else set()
    assert apart == {"old mobile"}  # "mobile" alone means the toy above a cot


def test_districts_rank_before_postcodes_and_town_wide_postcodes_are_omitted() -> None:
    hamburg = [place.name for place in known_around((53.56, 9.96), 2)]
    assert hamburg.index("St. Pauli") < hamburg.index("20357")
    assert not any(place.name.startswith("201") for place in known_around((45.464, 9.19), 1))


@pytest.mark.long
@pytest.mark.e2e
def test_with_us_units_the_amount_is_asked_for_in_pounds(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    for key, value in (("country", "US"), ("measure", "us")):
        bo.home.post("/v1/settings", {"key": key, "value": value})
    per_lb = {"minor": 200, "per_amount": 454, "currency": "USD", "sold_in": "LBR"}
    hay = wait_for_listing(
        bo, publish_listing(anna, name="hay", unit="GRM", amount=45_359, price=per_lb)
    )
    assert "$2 / lb" in bo.read(hay)
    assert 'max="100" step="any" value="1"' in bo.get(hay).page
    for typed in ("100.5", "", "1e1"):
        assert bo.post(f"{hay}/ask", customary="LBR", amount=typed).status == 422
    assert "10 lb · $20" in bo.read(bo.post(f"{hay}/ask", customary="LBR", amount="10").location)

    plums = wait_for_listing(bo, publish_listing(anna, name="plums", unit="GRM", amount=5000))
    trade = bo.post(f"{plums}/ask", customary="LBR", amount="11.02").location.rpartition("/")[2]
    assert bo.home.get(f"/v1/trades/{trade}")["legs"][0]["amount"] == 5000

"""The state of the place picker, as read from submitted forms."""

from __future__ import annotations

import pytest
import trio

from passby.geo.cells import cell_at
from passby.geo.places.reverse_geocode import apart_km
from passby.node.home.named_places import OwnPlaces
from passby.node.web import _place_picker
from passby.node.web._place_picker import Pick

PLACES = OwnPlaces(None, cell_at(53.96, -1.08))


def read(text: str, **fields: str) -> Pick:
    form = {"to": text, **{f"to-{name}": value for name, value in fields.items()}}
    return trio.run(_place_picker.read, form, "to", PLACES.find)


def again(pick: Pick, **fields: str) -> Pick:
    """Resubmit the place picker's form in the state `pick`, with `fields` overridden."""
    return read(pick.text, **{"for": pick.text, "at": pick.pin, **fields})


@pytest.mark.parametrize(
    ("text", "note"), [("YO23 1NA", "large postcode district"), ("Clifton, York", "“Clifton”")]
)
def test_an_imprecise_place_stays_pending_until_the_form_is_submitted_again(
    text: str, note: str
) -> None:
    pick = read(text)
    assert pick.is_pending
    assert note in pick.place.note
    assert not again(pick).is_pending


@pytest.mark.parametrize("text", ["SW1A 1AA", "1012 AB", "Leeds"])
def test_a_town_or_a_small_postcode_area_needs_no_confirmation(text: str) -> None:
    assert not read(text).is_pending


def test_resubmitting_the_place_picker_without_moving_the_pin_keeps_the_same_place() -> None:
    assert not read("home").is_pending
    assert again(read("home")).place == PLACES.find("home")


def test_an_arrow_button_moves_the_map_pin_and_updates_the_place_name() -> None:
    start = read("YO23 1NA")
    moved = again(start, do="east", zoom="7")
    assert moved.is_pending
    assert moved.place.at[1] > start.place.at[1]
    assert 2 < apart_km(start.place.at, moved.place.at) < 2.6
    assert "YO23" not in moved.title + moved.place.name + moved.place.note


def test_typing_a_new_place_discards_the_previous_map_pin() -> None:
    assert read("Leeds", **{"for": "York", "at": "53.96000,-1.08000"}).place.name == "Leeds"


def test_a_place_chosen_from_ambiguous_results_keeps_the_label_that_was_shown() -> None:
    pick = read("Neustadt")
    assert pick.is_pending
    label, pin = pick.choices[1]
    chosen = again(pick, at=pin)
    assert (chosen.title, chosen.is_pending) == (label, False)


def test_the_note_about_a_fallback_location_mentions_no_cli_command() -> None:
    assert read("station").place.note == "Using the centre of York for station."


@pytest.mark.parametrize("pin", ["nan,nan", "1e9,0", "53.9", "<b>"])
def test_a_malformed_pin_is_ignored(pin: str) -> None:
    assert read("York", **{"for": "York", "at": pin, "zoom": "99"}).place.name == "York"


def test_a_pin_stays_on_the_map_at_the_pole_and_the_date_line() -> None:
    pick = read("", **{"for": "", "at": "99.0,179.999", "do": "east"})
    assert pick.place.at[0] == 85
    assert -180 < pick.place.at[1] < -179

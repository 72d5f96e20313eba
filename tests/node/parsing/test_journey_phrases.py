"""Recurring days, offers of seats and "on my way" in typed text."""

from __future__ import annotations

import pytest

from passby.node.parsing.journey_phrases import has_recurring_days, take_on_the_way, take_seats


@pytest.mark.parametrize(
    "days", ["every weekday", "on Tuesdays", "mon-thu", "each Friday", "werktags", "jeden Tag"]
)
def test_phrases_like_every_weekday_are_detected_as_recurring(days):
    assert has_recurring_days(f"to Breda {days} at 8")


@pytest.mark.parametrize("text", ["to Breda on Friday", "Friday to Breda, 3 euro each, 2 seats"])
def test_a_single_day_does_not_recur(text):
    assert not has_recurring_days(text)


@pytest.mark.parametrize(
    ("text", "seats"),
    [
        ("to Breda, 2 seats", 2),
        ("to Breda with two empty seats", 2),
        ("to Breda, room for 3", 3),
        ("to Breda and can take 2 people", 2),
        ("to Breda, 3 Plätze frei", 3),
        ("to Breda, 2 places", 2),
        ("offer to Breda", 1),
        ("to Breda, can give someone a lift", 1),
        ("to Breda, anyone need a lift?", 1),
    ],
)
def test_an_offer_of_seats_in_a_car_is_recognised(text, seats):
    assert take_seats(text) == ("to Breda", seats)


def test_a_ride_with_a_fare_but_no_seat_count_offers_one_seat():
    assert take_seats("to Breda, 3 euro each") == ("to Breda, 3 euro each", 1)


@pytest.mark.parametrize(
    "text",
    [
        "to Breda tomorrow at 8",
        "to Breda with 2 people",
        "to Breda, no free seats",
        "to Breda, 0 seats",
        "nach Breda, kein Platz frei",
        "to Breda, room for a sofa",
        "to Breda, room for 2 boxes",
        "to a place in Breda",
        "to 5 Place Vendôme",
        "to Breda, 5 euro parking",
        "to Breda, need 2 seats",
    ],
)
def test_unrelated_text_is_not_an_offer_of_seats(text):
    assert take_seats(text) == (text, 0)


@pytest.mark.parametrize(
    ("text", "rest"),
    [
        ("flour on my way to work", "flour"),
        ("2 kg flour on the way home from work, 3 euro", "2 kg flour, 3 euro"),
        ("flour along my route to Den Haag tomorrow", "flour tomorrow"),
        ("auf dem Weg zur Arbeit Mehl", "Mehl"),
        ("Mehl auf dem Heimweg", "Mehl"),
        ("cat food. I commute from Delft to Gouda Monday to Friday, home by 6", "cat food"),
        ("oil, I drive to Ulm every day at 7:30, max 10 euro", "oil, max 10 euro"),
        ("I drive from Ulm to Aalen and need oil", "need oil"),
        ("Öl, ich pendle von Ulm nach Aalen", "Öl"),
        ("oil, I drive a Golf from 2009", "oil, I drive a Golf from 2009"),
        ("a lift, I go from Ulm to Aalen", "a lift, I go from Ulm to Aalen"),
        ('book "I Go from Here to There"', 'book "I Go from Here to There"'),
        ("cot, baby on the way", "cot, baby on the way"),
        ('book "On the Way Home"', 'book "On the Way Home"'),
        ("On My Way", "On My Way"),
    ],
)
def test_the_phrase_on_the_way_is_removed_unless_it_is_part_of_a_title(text, rest):
    assert take_on_the_way(text)[0] == rest

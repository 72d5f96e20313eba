"""Days, times and places of a route as users type them."""

from __future__ import annotations

import pytest

from passby.node.features.routes.schedule_input import minute_from, split_route_words, weekdays_from
from passby.protocol.errors import UsageError

WORK = (0, 1, 2, 3, 4)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("from home to Amsterdam Oost every weekday at 8", ("home", "Amsterdam Oost", WORK, 480)),
        ("I drive to Diemen every weekday at 8", (None, "Diemen", WORK, 480)),
        ("Haarlem to Utrecht mon-fri 7:15", ("Haarlem", "Utrecht", WORK, 435)),
        ("to Leeds from York on Tuesdays and Thursdays at 6pm", ("York", "Leeds", (1, 3), 1080)),
        ("Monday to Friday at 7.30 from Bath to Bristol", ("Bath", "Bristol", WORK, 450)),
        ("von Potsdam nach Berlin werktags um 7 Uhr", ("Potsdam", "Berlin", WORK, 420)),
        ("from 52.37,4.88 to 3511 AB daily at 9am", ("52.37,4.88", "3511 AB", (*WORK, 5, 6), 540)),
        ("to Sun Valley on Saturdays at 10:00", (None, "Sun Valley", (5,), 600)),
    ],
)
def test_a_route_is_parsed_from_free_text(text, expected):
    words = split_route_words(text)
    days, minute = weekdays_from(words.days), minute_from(words.departure)
    assert (words.start, words.destination, days, minute) == expected


@pytest.mark.parametrize(
    "words",
    [
        "leaving at 7 and heading home at 6 in the evening",
        "at 7 in the morning, back at six in the evening",
        "at 7, going back at 6 o'clock at night",
        "at 7 and home at 18:00",
        "um 7 Uhr, zurück um 6 Uhr abends",
    ],
)
def test_the_return_time_has_several_phrasings(words):
    route = split_route_words(f"from home to Dublin every weekday, {words}")
    assert (route.start, route.destination) == ("home", "Dublin")
    assert (minute_from(route.departure), minute_from(route.return_time)) == (420, 1080)


def test_a_time_after_the_place_name_home_is_parsed_as_the_departure_and_not_the_return():
    for text in ("from Naas to home at 6pm", "to Naas from home at 6pm"):
        route = split_route_words(text)
        assert (route.departure, route.return_time) == ("6pm", None)


def test_return_trip_waypoints_and_vehicle_are_parsed_from_free_text():
    words = split_route_words("to Utrecht via Abcoude by bike at 7:30, and back at 5:15")
    assert (words.destination, words.via, words.vehicle) == ("Utrecht", ("Abcoude",), "bicycle")
    assert (words.departure, words.return_time, words.days) == ("7:30", "5:15", None)


@pytest.mark.parametrize(
    "text", ["to Utrecht at 8 except in August", "to Utrecht to Breda", "to " + "x" * 500]
)
def test_unrecognised_words_are_refused(text):
    with pytest.raises(UsageError):
        split_route_words(text)


@pytest.mark.parametrize(
    ("text", "days"),
    [("Fri-Mon", (0, 4, 5, 6)), ("tue,fri", (1, 4)), ("Mo–Do", (0, 1, 2, 3)), ("weekends", (5, 6))],
)
def test_weekdays_are_parsed(text, days):
    assert weekdays_from(text) == days


@pytest.mark.parametrize("text", ["", "often", "mon-", "mon except wed"])
def test_text_that_names_no_days_is_refused(text):
    with pytest.raises(UsageError):
        weekdays_from(text)


@pytest.mark.parametrize(
    ("text", "after", "minute"),
    [
        ("5:15", 450, 1035),
        ("05:15", 450, 315),
        ("6", 1320, 360),
        ("11", 450, 660),
        ("5am", 450, 300),
    ],
)
def test_a_return_time_without_am_or_pm_is_the_next_such_time(text, after, minute):
    assert minute_from(text, after) == minute


@pytest.mark.parametrize(
    ("times", "minutes"),
    [
        ("leaving at 8 and coming back at half past five", (480, 1050)),
        ("at quarter to eight, back at ten past 6 pm", (465, 1090)),
        ("at a quarter to one, returning five", (765, 1020)),
        ("um halb acht, zurück um viertel nach fünf", (450, 1035)),
    ],
)
def test_colloquial_times_are_parsed(times, minutes):
    words = split_route_words(f"from Ripon to Leeds on Tuesdays, Wednesdays and Fridays, {times}")
    assert (words.start, words.destination) == ("Ripon", "Leeds")
    assert weekdays_from(words.days) == (1, 2, 4)
    departure = minute_from(words.departure)
    assert (departure, minute_from(words.return_time, after=departure)) == minutes

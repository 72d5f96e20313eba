"""Audiences and per-person limits in sentences, parsed on a Monday at 10:00 in Amsterdam."""

from __future__ import annotations

from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

from passby.node.parsing.ambiguity import AmbiguousInput
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.offer_sentence import Sentence, read_sentence
from passby.node.parsing.times import show_moment, to_ms
from passby.protocol.errors import UsageError
from passby.protocol.units import Unit

TZ = ZoneInfo("Europe/Amsterdam")
NOW = to_ms(datetime(2026, 12, 21, 10, tzinfo=TZ))
TOMORROW, FRIDAY = "2026-12-22 10:00", "2026-12-25 23:59"


def read(text: str) -> Sentence:
    return read_sentence(text, NOW, TZ, "EUR")


@pytest.mark.parametrize(
    ("condition", "until"),
    [
        ("first to people I trust, later to everyone", TOMORROW),
        ("to my friends first", TOMORROW),
        ("friends first", TOMORROW),
        ("first my neighbours", TOMORROW),
        ("first my neighbours, then everyone", TOMORROW),
        ("neighbours I trust get it first", TOMORROW),
        ("friends have priority", TOMORROW),
        ("zuerst für Freunde", TOMORROW),
        ("erst an meine Freunde, dann an alle", TOMORROW),
        ("Freunde haben Vorrang", TOMORROW),
        ("eerst voor vrienden", TOMORROW),
        ("eerst voor vrienden, later voor iedereen", TOMORROW),
        ("d'abord mes amis, ensuite tout le monde", TOMORROW),
        ("primero para amigos, luego para todos", TOMORROW),
        ("only friends until friday", FRIDAY),
        ("until friday only for friends", FRIDAY),
        ("friends and family until friday, everyone after that", FRIDAY),
        ("bis Freitag nur für Freunde", FRIDAY),
        ("tot vrijdag alleen voor vrienden", FRIDAY),
        ("seulement pour mes amis jusqu'à vendredi", FRIDAY),
        ("solo para amigos hasta el viernes", FRIDAY),
        ("to people I trust first and from friday to everyone", "2026-12-25 00:00"),
        ("friends can have it from today, everyone from friday", "2026-12-25 00:00"),
        ("the first two days only for people I know", "2026-12-23 10:00"),
    ],
)
def test_every_phrasing_of_trusted_people_first_is_parsed(condition: str, until: str) -> None:
    for text in (f"a tent for 45 euro {condition}", f"a tent, 45 euro, {condition}"):
        if text.startswith("a tent for") and condition.startswith(("friends ", "neighbours ")):
            continue  # a full clause needs a comma before it
        found = read(text)
        assert found.name == "tent"
        assert found.until_ms is None
        assert found.trusted_until_ms is not None
        assert show_moment(found.trusted_until_ms, TZ) == until


@pytest.mark.parametrize(
    "condition",
    [
        "friends might get it first",
        "whoever I trust can have it earlier",
        "not for strangers",
        "for my neighbours",
        "for trusted people",
    ],
)
def test_an_unrecognised_audience_restriction_asks_for_clarification(condition: str) -> None:
    text = f"a tent, 45 euro, {condition}"
    with pytest.raises(AmbiguousInput) as asked:
        read(text)
    trusted, named = (read(asked.value.answered(text, one)) for one in asked.value.readings)
    assert (trusted.name, trusted.trusted_until_ms is None) == ("tent", False)
    assert (named.name, named.trusted_until_ms) == (f"tent, {condition}", None)


@pytest.mark.parametrize(
    "name",
    [
        "first aid kit",
        "family first aid kit",
        "Friends DVD box",
        "only fools and horses dvd",
        "game for family and friends",
        "first edition of Dune",
        "trust me poster",
    ],
)
def test_words_like_first_or_friends_in_a_product_name_do_not_restrict_the_audience(
    name: str,
) -> None:
    found = read(f"{name}, 5 euro")
    assert (found.name, found.trusted_until_ms) == (name, None)


@pytest.mark.parametrize(
    ("text", "share", "whole"),
    [
        ("tomatoes every saturday, 3 euro a kilo, 2 kilo per person", 2000, 10_000),
        ("potatoes, 1 euro a kilo, not more than 5 kilos each", 5000, 25_000),
        ("10 kg apples, 500 g each, free", 500, 10_000),
        ("milk, 1 litre a head, 1 euro a litre", 1000, 5000),
        ("rope, 1 euro a metre, 5 metres per person", 5, 25),
        ("Äpfel, 2 Kilo pro Person", 2000, 10_000),
        ("pommes, 2 kilos par personne", 2000, 10_000),
        ("naranjas, 1 euro el kilo, 3 kilos por persona", 3000, 15_000),
        ("peren, maximaal 3 kilo per gezin", 3000, 15_000),
        ("give 3 loaves of bread, 1 per person", 1, 3),
        ("give 3 loaves of bread, 1 each", 1, 3),
        ("give 3 loaves of bread (1/person)", 1, 3),
        ("tomatoes, 3 euro a kilo, 2 kilo/person", 2000, 10_000),
        ("3 loaves of bread, max 1 each", 1, 3),
        ("3 loaves of bread, one loaf per person, free", 1, 3),
        ("strawberries, 3 euro a punnet, everyone can have 2", 2, 10),
        ("Erdbeeren, 3 Euro die Schale, je Person 2 Schalen", 2, 10),
        ("workshop, 8 seats, 12 euro each, 2 per family", 2, 8),
    ],
)
def test_a_per_person_limit_can_be_in_any_unit(text: str, share: int, whole: int) -> None:
    found = read(text)
    assert found.per_person is not None
    assert found.per_person.unit is found.amount.unit
    assert (found.per_person.value, found.amount.value) == (share, whole)
    assert not set(found.name) & set("0123456789,")


def test_a_limit_in_a_different_unit_than_the_total_is_rejected() -> None:
    with pytest.raises(UsageError, match="different unit than the total of 10 kg"):
        read("10 kg flour, free, 2 per person")


def test_a_weight_per_piece_is_not_a_per_person_limit() -> None:
    assert read("5 jars of honey, 500 g each, 6 euro a jar").per_person is None
    with pytest.raises(AmbiguousInput):
        read("sourdough starter, 100 g each, free")


@pytest.mark.parametrize(
    ("text", "amount"),
    [
        ("guitar lessons for 30 euro an hour", TypedAmount(2400, Unit.MINUTE)),
        ("Gartenhilfe 15 Euro die Stunde", TypedAmount(2400, Unit.MINUTE)),
        ("drum lessons, 20 euro per half hour", TypedAmount(2400, Unit.MINUTE)),
        ("help with moving, 12 euro an hour, saturday 9:00-13:00", TypedAmount(240, Unit.MINUTE)),
        ("swimming lessons 20 euro per lesson", TypedAmount(40, Unit.PIECE)),
        ("cat sitting, 8 euro a day", TypedAmount(40 * 1440, Unit.MINUTE)),
    ],
)
def test_a_service_defaults_to_enough_stock_for_several_bookings_and_the_user_is_told(
    text: str, amount: TypedAmount
) -> None:
    found = read(text)
    assert found.amount == amount
    assert "can be booked" in found.notes[0]


def test_the_hours_stated_for_a_service_become_its_total_amount() -> None:
    found = read("2 hours of guitar lessons, 30 euro an hour")
    assert (found.amount, found.notes) == ((120, Unit.MINUTE), ())


@pytest.mark.parametrize(
    ("text", "left"),
    [
        ("babysitting, 9 euro an hour, not on sundays", "not on sundays"),
        ("Kinderwagen 70 Euro, bis Sonntag reserviert", "Sonntag reserviert"),
        ("pumpkins 2 euro, 3 for 5 euro", "3 for 5 euro"),
        ("garage, 80 euro a month", "a month"),
        ("wheelbarrow for 15 euro, first come first served", "first come first served"),
    ],
)
def test_the_parser_warns_about_unparsed_words_that_stay_in_the_title(text: str, left: str) -> None:
    found = read(text)
    assert left in found.name
    assert f'"{left}" stays in the title' in found.notes[-1]
    assert (found.until_ms, found.window, found.every_s) == (None, None, None)

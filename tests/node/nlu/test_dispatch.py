"""Translating a sentence into a command line with all its values, or into a question."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import pytest
from tests.node.nlu.test_parser import NOW, UNAMBIGUOUS_SENTENCES

from passby.node.cli import line_of
from passby.node.cli.command_suggestions import CommandSuggestionError, OpenSentenceError
from passby.node.cli.formatting import every
from passby.node.nlu.dispatch import meant
from passby.node.nlu.parser import KnownHere, ReadSentence, read
from passby.node.nlu.phrase_commands import _phrases
from passby.protocol.errors import LocalError

NOWHERE = Path("/nowhere")


@pytest.mark.parametrize(
    ("said", "line"),
    [
        ("buy 1 muffin", "buy muffin --amount '1 piece'"),
        ("buy 2 liter milk", "buy milk --amount '2000 ml'"),
        ("buy 1 l milk --yes", "buy milk --amount '1000 ml' --yes"),
        ("buy 1.5 hours of piano lessons", "buy piano lessons --amount '1.5 hours'"),
        ("buy piano lessons for 90 minutes", "buy piano lessons --amount '1.5 hours'"),
        ("take the bike for 70 euro", "buy bike --price '70.00 EUR'"),
        ("cancel bike, the buyer never came", "cancel bike --no-show"),
        ("offer a pot of basil for eggs", "swap basil --for eggs"),
        ("edit Tbale to Table", "edit Tbale --name Table"),
        ("bo can have the lamp for 18 euro", "quote lamp --price '18.00 EUR' --to bo"),
        ("make the lamp 2 euro cheaper", "edit lamp '--price-by=-2.00 EUR'"),
        ("kids wellies size 28, 4€", "kids wellies size 28, 4€"),
        ("presto escalera gratis", "lend escalera gratis"),
        (
            "schoonmaakster gezocht, 15 euro per uur",
            "request schoonmaakster gezocht, 15 euro per uur",
        ),
        ("looking for a kayak", "request --if-none --ask looking for a kayak"),
        ("why has nobody answered my request for a ladder", "matches ladder"),
        ("sell three jars of jam for 2 euro each", "offer three jars of jam for 2 euro each"),
    ],
)
def test_the_command_line_has_every_value_in_the_sentence(said: str, line: str) -> None:
    assert line_of(said.split(), NOWHERE) == shlex.split(line)


def test_the_user_is_asked_to_choose_if_a_sentence_could_mean_two_commands() -> None:
    with pytest.raises(CommandSuggestionError) as asked:
        line_of(["kim", "bought", "the", "kayak"], NOWHERE)
    assert (asked.value.line[0], asked.value.other[0]) == ("close", "receive")
    first, second = asked.value.hint.splitlines()
    assert first.startswith("passby listing remove ")
    assert second.startswith("passby receive ")


@pytest.mark.parametrize(
    "said",
    [
        "buy folding chairs for 2 people",
        "buy 2 or 3 kilos of potatoes",
        "need a lift to the airport tomorrow at 7",
        "accept anna or bo for the bike",
    ],
)
def test_a_sentence_with_a_value_that_its_command_cannot_take_asks_for_clarification(
    said: str,
) -> None:
    with pytest.raises(LocalError) as asked:
        line_of(said.split(), NOWHERE)
    assert isinstance(asked.value, OpenSentenceError | CommandSuggestionError)


@pytest.mark.parametrize(
    "said",
    [
        "I have a sewing machine to lend, 3 days",
        "we have a waffle iron to lend, friday",
        "I am selling my old sofa, tomorrow at 7",
    ],
)
def test_an_offer_is_not_parsed_as_a_request_to_reschedule_a_trade(said: str) -> None:
    assert meant(said.split(), (), NOW, KnownHere()).line[:1] != ("later",)


def test_a_partly_understood_sentence_raises_an_error_instead_of_becoming_a_command() -> None:
    with pytest.raises(LocalError):
        line_of(["I have a drill, anyone can blorp it for 2 days, 5 euro"], NOWHERE)


def test_an_automatic_purchase_is_parsed_as_a_rule() -> None:
    said = "buy eggs by itself under 30 cents each, at most 10 a week"
    found = meant(said.split(), ("buy",), NOW, KnownHere())
    assert found.line[:3] == ("wish", "save", "eggs")
    assert found.reading is not None
    assert found.reading.as_json().items() >= {"do": "rule", "then": "buy", "price": 30}.items()


@pytest.mark.parametrize("said", UNAMBIGUOUS_SENTENCES[::7])
def test_the_resolved_action_contains_the_unmodified_parse_result(said: str) -> None:
    found, action = read(said, NOW), meant(said.split(), (), NOW, KnownHere())
    if isinstance(found, ReadSentence) and action.reading and not action.listings:
        assert action.reading == found


def test_a_31_day_interval_is_formatted_in_days_and_not_rounded_to_four_weeks() -> None:
    assert [every(days * 86_400) for days in (7, 28, 31)] == ["7 days", "4 weeks", "31 days"]


@pytest.mark.parametrize(
    "said",
    [
        "when am I away?",
        "did you pause the bike?",
        "is the lamp gone, remove it?",
        "when do I pause?",
        "why did I cancel the bike?",
        "should I take down the lamp?",
        "what if I pause the bike?",
    ],
)
def test_a_sentence_phrased_as_a_question_runs_no_command_that_changes_data(said: str) -> None:
    found = meant(said.split(), (), NOW, KnownHere())
    assert not found.is_sure or found.line[:1] in {(), ("news",), ("matches",), ("totals",)}


def test_asking_to_borrow_a_named_persons_item_becomes_a_buy_command_with_their_name() -> None:
    said = "can I borrow Bo's ladder until Saturday?"
    assert meant(said.split(), (), NOW, KnownHere()).line[:4] == ("buy", "--lent", "ladder", "Bo")
    assert meant(["who", "has", "paid", "me?"], (), NOW, KnownHere()).line == ("owed",)


@pytest.mark.parametrize(
    ("said", "most"),
    [("buy bread whenever someone sells it for less than 3 euros", "2.99 EUR"),
     ("buy honey automatically up to 4 euro", "4.00 EUR")],
)  # fmt: skip
def test_an_automatic_purchase_keeps_the_stated_price_limit(said: str, most: str) -> None:
    line = meant(said.split(), ("buy",), NOW, KnownHere()).line
    assert line == ("wish", "save", said.split()[1], "--buy", "--price", most)


def test_each_phrase_template_has_a_placeholder_for_every_argument_of_its_command() -> None:
    for line, phrase in _phrases():
        gaps = [set(re.findall(r"{(\w+)", one)) for one in (line, phrase)]
        assert gaps[0] <= gaps[1], phrase
    assert meant(["me", "lo", "dejas", "por", "20", "euros"], (), NOW, KnownHere()).line[0] == "bid"


@pytest.mark.parametrize(
    "said",
    [
        "a tent, 45 euro, first my neighbours",
        "twee stoelen, 10 euro per stuk, tot vrijdag",
        "dinner for 2, 25 euro",
    ],
)
def test_an_ad_is_not_mistaken_for_a_request_or_a_complaint(said: str) -> None:
    assert line_of(said.split(), NOWHERE) == said.split()


def test_a_question_about_ones_own_listing_is_not_a_search() -> None:
    assert line_of(["any", "news", "about", "my", "ladder", "request"], NOWHERE) == [
        "matches",
        "ladder",
    ]

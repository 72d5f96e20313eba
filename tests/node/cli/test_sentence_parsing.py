"""Typical sentences of new users and the commands that they map to, tested without a node."""

from __future__ import annotations

import re
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from passby.node.cli import line_of, sentence_parsing
from passby.node.cli.command_suggestions import CommandSuggestionError
from passby.node.nlu.keyword_intents import nearest_deed
from passby.node.nlu.time_slots import tells_time
from passby.node.nlu.tokenizer import words_of
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.word_table_loader import words

TABLE = Path(__file__).with_name("intents.txt").read_text("utf-8").splitlines()
SENTENCES = [tuple(line.split(" => ")) for line in TABLE if " => " in line]
JOINING = words("""
    a an the my das die der ein eine einen mein meine mon het de mijn un une la le el mi to it is
    for in on at from eur euro euros pieces jars jar gone only left half be help someone
    voor bis für zum um uhr uur te fur du pour por want borrow hour week weekend this
    of om ce las
""")


@pytest.fixture(autouse=True)
def tuesday_morning(monkeypatch: pytest.MonkeyPatch) -> None:
    """Freeze the clock so that "at 6" always means this evening."""
    now = Now(1_766_395_200_000, ZoneInfo("Europe/Amsterdam"))
    monkeypatch.setattr(sentence_parsing, "_now", lambda: now)


def names(line: str) -> set[str]:
    """Return the words that name a person or an item, without options, numbers and times."""
    said = words_of(re.sub(r"--[\w-]+=?|[\"“”€]", " ", line))
    return {
        word.bare
        for word in said
        if word.bare not in JOINING and word.text[0].isalpha() and not tells_time(word)
    }


def resolve_sentence(said: str) -> tuple[str, bool]:
    """Return the command line for a sentence, and whether it is only suggested instead of run."""
    try:
        return " ".join(line_of(said.split())), False
    except CommandSuggestionError as shown:
        return " ".join(shown.line), True


@pytest.mark.slow
@pytest.mark.parametrize(("said", "line"), SENTENCES)
def test_a_sentence_maps_to_the_expected_command(said: str, line: str) -> None:
    found = resolve_sentence(said)[0]
    assert found.split()[0] == line.split(maxsplit=1)[0]
    assert names(line) <= names(found)


@pytest.mark.parametrize("trade", ["4ca917f7", "95143914", "a51ae91e"])
def test_a_trade_id_is_not_parsed_as_a_time(trade: str) -> None:
    line = ["say", trade, "At six?"]
    assert line_of(line) == line


@pytest.mark.parametrize(
    "said",
    [
        "I don't want to see Cem any more",
        "I changed my mind about the mirror",
    ],
)
def test_an_irreversible_command_is_only_suggested(said: str) -> None:
    assert resolve_sentence(said)[1]


@pytest.mark.parametrize(
    "said",
    [
        "drill 28 euro",
        "price tag gun 5 euro",
        "phone holder for the car",
        "new tyres 40 euro",
        "message board 5 euro",
        "money box",
        "home trainer 30 euro",
    ],
)
def test_an_item_name_like_price_tag_gun_is_not_mistaken_for_a_command(said: str) -> None:
    assert nearest_deed(said.split()) is None


def test_free_text_after_a_command_name_is_not_reinterpreted_as_another_command() -> None:
    for said in (
        "offer travel cot, I am moving to Paris",
        "say I am back on friday",
        "request phone that was lost",
        "find phone charger",
    ):
        line = said.replace("find", "book")
        assert resolve_sentence(said) == (line, False)

"""Parsing typed sentences without silently ignoring any word."""

from __future__ import annotations

import json
from collections import Counter
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.shell import run_passby

from passby.node.nlu.dispatch import meant as meant_by
from passby.node.nlu.parser import KnownHere, Question, ReadSentence, read
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.epoch_ms import to_ms

ZONE = ZoneInfo("Europe/Amsterdam")
NOW = Now(to_ms(datetime(2026, 12, 22, 10, tzinfo=ZONE)), ZONE)  # a Tuesday
TABLE = Path(__file__).with_name("said.txt").read_text("utf-8").splitlines()
EXAMPLES = [tuple(line.split(" => ")) for line in TABLE if " => " in line]
UNAMBIGUOUS_SENTENCES = [said for said, meant in EXAMPLES if meant != "?"]


def outcome(said: str, meant: str) -> str:
    """Return whether a sentence was parsed correctly, raised a question, or was misparsed."""
    found = read(said, NOW)
    if isinstance(found, Question):
        return "right" if meant == "?" else "asked"
    if meant == "?":
        return "misread"
    do, *fields = meant.split()
    wanted = {field.partition("=")[0]: field.partition("=")[2] for field in fields}
    values = {field: str(value).replace(" ", "_") for field, value in found.values.items()}
    return "right" if found.do == do and wanted.items() <= values.items() else "misread"


@pytest.mark.slow
def test_most_sentences_are_parsed_correctly_and_few_are_misparsed() -> None:
    # None of these sentences is in the model's training data.
    counted = Counter(outcome(said, meant) for said, meant in EXAMPLES)
    assert counted["right"] >= 0.88 * len(EXAMPLES)
    assert counted["misread"] <= 0.04 * len(EXAMPLES)


@pytest.mark.parametrize("said", UNAMBIGUOUS_SENTENCES[::5])
def test_an_unknown_word_is_never_ignored(said: str) -> None:
    found = read(f"{said} zorgled", NOW)
    assert isinstance(found, Question) or "zorgled" in json.dumps(found.as_json())


@pytest.mark.parametrize(
    ("said", "about"),
    [
        ("sell the lamp for 20 euro zorgled today", "zorgled"),
        ("need a lift to the airport tomorrow at 7", "tomorrow at 7"),
        ("sell 4 chairs 20 euro", "20 euro"),
        ("need a lift to eindhoven on 4/3 at 9 am", "on 4/3 at 9 am"),
    ],
)
def test_a_clarifying_question_identifies_the_unclear_words(said: str, about: str) -> None:
    found = read(said, NOW)
    assert isinstance(found, Question)
    assert found.words == (about,)


def test_each_value_records_its_source_words() -> None:
    found = read("please sell 3 folding chairs, 4 euro each, until friday", NOW)
    assert isinstance(found, ReadSentence)
    assert found.words["price"] == "4 euro"
    assert found.words["until"] == "until friday"
    assert found.unused == ("please", "sell")


IDS = st.text("0123456789abcdef", min_size=8, max_size=12)


@pytest.mark.slow
@given(
    IDS,
    st.sampled_from([
        "accept {}", "decline {}", "buy {}", "show {}", "close {}", "cancel {}", "pause {}",
        "handover {}", "later {} friday at 5 pm", "bid 3 euro for {}", "buy {} for 3 euro",
        "accept 20 euro for {}", "{} is 12 euro now", "ask {} is it still there?",
    ]),
)  # fmt: skip
def test_a_hex_id_in_a_sentence_is_parsed_as_the_item_reference(typed: str, said: str) -> None:
    found = read(said.format(typed), NOW)
    assert isinstance(found, ReadSentence)
    assert found.values["thing"] == typed


@pytest.mark.parametrize(
    ("said", "thing"),
    [
        ("no to anna, the lamp has a crack", "lamp"),
        ("no to karim, the wetsuit is promised to someone else", "wetsuit"),
        ("i want my 20 euro back, the flute is cracked", "flute"),
    ],
)
def test_the_item_is_not_swallowed_by_a_reason_clause(said: str, thing: str) -> None:
    found = read(said, NOW)
    assert isinstance(found, Question) or found.values["thing"] == thing


def test_known_names_distinguish_a_person_from_an_item() -> None:
    for people, field in (((), "thing"), (("Lamp",), "who")):
        found = read("cancel lamp", NOW, KnownHere(people=people))
        assert isinstance(found, ReadSentence)
        assert found.values == {field: "lamp"}


@pytest.mark.slow
@given(
    st.lists(
        st.sampled_from(sorted({word for said in UNAMBIGUOUS_SENTENCES for word in said.split()}))
    )
)
def test_arbitrary_words_never_raise(words: list[str]) -> None:
    read(" ".join(words), NOW)


@pytest.mark.slow
@given(st.text(max_size=60))
def test_arbitrary_text_never_raises(text: str) -> None:
    read(text, NOW)


@pytest.mark.e2e
def test_the_read_command_needs_no_data_directory_and_creates_none(tmp_path: Path) -> None:
    home = tmp_path / "none"
    line = ["read", "--json", "--now", "2026-12-22T10:00", "buy", "1", "muffin"]
    told = run_passby("--home", str(home), *line)
    answer = json.loads(told.stdout)
    assert (answer["do"], answer["thing"], answer["amount"]) == ("buy", "muffin", 1)
    assert not home.exists()


@pytest.mark.parametrize(
    "said",
    ["sell 4 pairs of wool mittens for 6 euro a pair", "verkaufe 3 Paar Socken, 6 Euro das Paar"],
)
def test_pairs_are_counted_and_priced_per_pair(said: str) -> None:
    found = read(said, NOW)
    assert isinstance(found, ReadSentence)
    assert (found.values["amount"], found.values["price"]) == (int(said.split()[1]), 600)
    assert found.values["per"] == 1


@pytest.mark.parametrize(
    "said",
    ["I have a waffle iron, 3 days", "we have a waffle iron, 3 days"],
)
def test_a_sentence_that_starts_with_i_have_is_not_parsed_as_a_request(said: str) -> None:
    found = read(said, NOW)
    if isinstance(found, Question):
        # The user is asked to rephrase the sentence, not to fill in the details of a request.
        assert (found.words, found.is_left) == ((said,), True)
    else:
        assert found.do in {"lend", "sell", "give"}


def test_an_unclear_sentence_that_starts_with_we_have_asks_for_the_kind_of_listing() -> None:
    said = "we have a tent, 2 weeks"
    question = meant_by(said.split(), (), NOW, KnownHere()).question
    assert question is not None
    assert ("Sell", f"sell {said}") in question.readings


def test_a_count_of_bottles_is_parsed_as_the_amount() -> None:
    found = read("apple juice, 3 euro a bottle, we made 45 bottles", NOW)
    assert isinstance(found, ReadSentence)
    assert found.do == "sell"
    assert found.values == {"thing": "apple juice", "price": 300, "per": 1, "amount": 45}


@pytest.mark.parametrize(
    ("said", "meant"),
    [
        ("need a lift to the airport thursday at 9", "?"),
        ("sell party tent 40 euro, pick up thursday at 9", "?"),
        ("need a lift to the concert on saturday at 8", "ride at=2026-12-26T20:00"),
        ("need a lift to school tomorrow at 9", "ride at=2026-12-23T09:00"),
        ("my wife and i need a ride to the airport", "ride amount=2"),
        ("Tom and I need a lift to Delft on sunday", "ride amount=2"),
        ("we need a ride to the airport on friday", "?"),
        ("we need a ride to the airport on friday for 2 people", "ride amount=2"),
        ("need a ride to utrecht tomorrow, my husband is coming too", "?"),
        ("need a ride back from the airport on monday at 3pm", "?"),
        ("decline kim, i need the projector myself", "decline who=kim thing=projector"),
        ("I need two people to help me carry a sofa on Saturday", "request amount=2 at=2026-12-26"),
        ("need 3 helpers to move house", "request amount=3 thing=helpers_to_move_house"),
        ("the paint dried up, take it down", "close thing=paint"),
        ("the milk expired, remove it", "close thing=milk"),
        ("the bunk bed, take it down", "close thing=bunk_bed"),
        ("make the jam 3.50 instead of 4", "edit thing=jam price=350"),
        ("kofi didnt pay for the speaker", "?"),
        ("sell bread 3 euro, 2 for 5", "?"),
        ("remind me the night before christmas to return the saw", "?"),
    ],
)
def test_the_parser_drops_no_time_person_item_or_negation_from_a_sentence(
    said: str, meant: str
) -> None:
    assert outcome(said, meant) == "right"

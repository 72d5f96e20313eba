"""A handover code in a sentence is data: none of its words has any effect on the parse."""

from __future__ import annotations

import random
from functools import cache

import pytest
from mnemonic import Mnemonic
from tests.node.nlu.test_clause_splitting import HOME, KNOWN, NOW, SITUATION, command_lines

from passby.node.cli.command_suggestions import ALIASES
from passby.node.nlu.dispatch import meant
from passby.node.nlu.pickup_code import COMMAND_WORDS, split_code, step_of

WORDS = Mnemonic("english").wordlist
CODE = "miss slight snap flag"


def codes() -> list[tuple[str, ...]]:
    """Return 2,048 codes that have every list word once in every position."""
    columns = [random.Random(position).sample(WORDS, len(WORDS)) for position in range(4)]
    return list(zip(*columns, strict=True))


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize(
    ("sentence", "rest"),
    [
        ("bring back the Kommode {}", "bring back the Kommode"),
        ("bring back the table {}", "bring back the table"),
        ("handover {}", "handover"),
        ("return lamp {}", "return lamp"),
        ("receive mirror {}", "receive mirror"),
        ("gave Bo the lamp, code: {}", "gave Bo the lamp"),
        ("gave Bo the lamp, code {}", "gave Bo the lamp"),
        ("Bo has the eggs, she said {}", "Bo has the eggs"),
        ("Bo fetched the lamp {} and paid", "Bo fetched the lamp and paid"),
        ("{}, Bo has the lamp", "Bo has the lamp"),
        ("the code is {}", ""),
    ],
)
def test_a_handover_code_is_split_from_its_sentence_whichever_words_it_contains(
    sentence: str, rest: str
) -> None:
    find_step = cache(step_of)
    splits = {
        code: split_code(sentence.format(" ".join(code)), ("Bo", "lamp", "table"), find_step)
        for code in codes()
    }
    assert {code: split for code, split in splits.items() if split[:2] != (rest, code)} == {}


@pytest.mark.parametrize("code", [CODE, "today cancel sell two", "never say want more"])
@pytest.mark.parametrize(
    ("sentence", "lines"),
    [
        ("bring back the tent {}", "return trade:tent --code {}"),
        ("bring back the tent {} please", "return trade:tent --code {}"),
        ("bring back the Kommode {}", "(return Kommode {})"),
        ("ich bringe das Zelt zurück {}", "return trade:tent --code {}"),
        ("give Finn the lamp, code:{}", "handover trade:lamp --code {}"),
        ("gave the lamp {} to Finn", "handover trade:lamp --code {}"),
        ("deliver lamp {}", "handover trade:lamp --code {}"),
        ("Finn {}", "handover trade:lamp --code {}"),
        ("Finn paid, code {}", "handover trade:lamp --code {}; receive --money trade:lamp"),
        ("handover lamp {}", "(handover lamp {})"),
        ("got the mirror {}", "receive trade:mirror"),
        ("receive mirror {}", "(receive mirror)"),
    ],
)
def test_a_handover_code_is_passed_only_to_the_command_that_takes_it(
    sentence: str, lines: str, code: str
) -> None:
    assert command_lines(sentence.format(code)) == lines.format(code)


@pytest.mark.parametrize(
    "typed", ['"miss-slight-snap-flag"', "Miss, Slight, Snap, Flag.", "(miss slight snap flag)"]
)
def test_punctuation_is_not_part_of_a_code(typed: str) -> None:
    assert split_code(f"gave Finn the lamp {typed}").code == tuple(CODE.split())


def test_a_mistyped_handover_code_is_passed_on_unchanged() -> None:
    said = "gave Finn the lamp, code: miss slihgt snap flag"
    assert command_lines(said) == "handover trade:lamp --code miss slihgt snap flag"


@pytest.mark.parametrize("sentence", ["tell Finn the code is {}", "sell lamp 5 euro, code {}"])
def test_words_labelled_as_a_pickup_code_are_never_sent_as_a_message_or_published(
    sentence: str,
) -> None:
    said = sentence.format(CODE)
    assert command_lines(said) == f"(handover {CODE})"
    assert not meant(said.split(), KNOWN, NOW, HOME).is_sure


def test_four_bare_words_are_offered_as_a_pickup_code_only_if_a_trade_awaits_one() -> None:
    choices = command_lines(CODE)
    assert choices.endswith("?")
    assert f"handover trade:lamp --code {CODE}" in choices
    idle = [subject for subject in SITUATION.subjects if subject.kind != "trade"]
    assert "--code" not in command_lines(CODE, SITUATION._replace(subjects=idle))


@pytest.mark.parametrize(
    "sentence",
    [
        "give away old kitchen table cheap",
        "I need a tent: large blue family good",
        "bring back the old brown kitchen table",
        "return old brown kitchen table",
        "I will bring the tent back next month when ready",
        "tell Finn please come over next month",
    ],
)
def test_an_ordinary_sentence_may_end_in_four_words_from_the_code_word_list(sentence: str) -> None:
    assert set(sentence.split()[-4:]) <= set(WORDS)
    assert split_code(sentence, ["old brown kitchen table"])[:2] == (sentence, ())


def test_command_words_includes_every_pickup_code_word_that_is_also_a_command_name() -> None:
    assert {*KNOWN, *ALIASES}.intersection(WORDS) <= COMMAND_WORDS

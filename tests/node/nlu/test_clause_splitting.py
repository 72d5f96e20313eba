"""Resolving which of many open trades and listings a sentence refers to. See `steps.txt`."""

from __future__ import annotations

import random
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from passby.geo.lexicon.classify import shipped_names
from passby.node.cli import COMMANDS, UNLISTED
from passby.node.nlu.action_ranking import Situation
from passby.node.nlu.clause_splitting import steps_in
from passby.node.nlu.dialogue_context import STEPS_OF_LOTS, Subject
from passby.node.nlu.dispatch import meant
from passby.node.nlu.interpretation_choice import beside
from passby.node.nlu.parser import KnownHere
from passby.node.nlu.pickup_code import split_code
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.epoch_ms import to_ms

ZONE = ZoneInfo("Europe/Amsterdam")
NOW = Now(to_ms(datetime(2026, 12, 22, 10, tzinfo=ZONE)), ZONE)  # a Tuesday


def at(day: int, hour: int) -> int:
    return to_ms(datetime(2026, 12, day, hour, tzinfo=ZONE))


def open_one(kind, name, who, steps, minor=0, amount=1, unit="H87", **more):
    """Return an open trade, listing or conversation with readable ids."""
    steps = frozenset(["say", "state", *steps.split()])
    lot = f"own:{name}" if kind != "quote" else f"offer:{name}"
    return Subject(
        kind, f"{kind}:{name}", name, who, steps, who, lot, minor, "EUR", amount, unit, **more
    )


def lots(kind, who, *names):
    return [Subject(kind, f"{kind}:{name}", name, who, STEPS_OF_LOTS[kind]) for name in names]


AGREED = "cancel nobody_came later"
THERE = [
    open_one("trade", "honey", "Bo", "accept decline", 800, 2, at_ms=1),
    open_one("trade", "apples", "Cem", "accept decline", 0, 1000, "GRM", at_ms=2),
    open_one("bid", "sofa", "Cem", "take refuse counter", 6000, at_ms=3),
    open_one("quote", "pram", "Dora", "take refuse counter", 3500, at_ms=4),
    open_one("trade", "ladder", "Emil", f"{AGREED} agree handover", day_ms=at(27, 11), at_ms=5),
    open_one("trade", "lamp", "Finn", f"{AGREED} handover got_paid", 1000, at_ms=6),
    open_one("trade", "kettle", "Bo", f"{AGREED} paid code", 600, at_ms=7),
    open_one("trade", "desk", "Gus", "got_paid rate", 2500, at_ms=8),
    open_one("trade", "mirror", "Dora", "receive paid dispute rate", 1500, at_ms=9),
    open_one("trade", "tent", "Cem", "return later", back_ms=at(24, 18), at_ms=10),
    open_one("trade", "eggs", "Emil", "refund rate", 180, 6, at_ms=11),
    open_one("trade", "plums", "Finn", "receive paid dispute rate", 200, 4, at_ms=12),
    open_one("trade", "sledge", "Gus", "cancel", 900, at_ms=13),
    open_one("thread", "bike", "Hanna", "", at_ms=14, is_unanswered=True),
    *lots("own", "", "honey", "sofa", "apples", "bike", "eggs", "old games", "rocking chair"),
    *lots("offer", "Bo", "guitar", "drill", "muffins", "toaster"),
    *lots("offer", "Dora", "pram", "potatoes", "sewing machine"),
    *lots("request", "Bo", "lawn mower"),
    *lots("request", "Hanna", "ride to Haarlem"),
    *lots("request", "Ivo", "baking dish"),
]
HOME = KnownHere(
    people=frozenset(one.who for one in THERE if one.who),
    things=frozenset(one.name for one in THERE if one.kind == "own"),
)
SITUATION = Situation(THERE, shipped_names().same, NOW, HOME)
KNOWN = {*COMMANDS, *UNLISTED}


def command_lines(text: str, around: Situation = SITUATION) -> str:
    """Return the command lines for a sentence, without their free-text arguments."""
    found = meant(text.split(), KNOWN, NOW, HOME)
    parts = beside(found, steps_in(text, around), KNOWN)

    def short(line):
        line = line[:2] if line[:1] in (["say"], ["ask"], ["dispute"]) else line
        return " ".join(word for word in line if not word.startswith(("--text=", "--reason=")))

    told = [
        " | ".join(
            short(one["line"])
            or f"({short(list(meant(part.words.split(), KNOWN, NOW, HOME).line))})"
            for one in part.as_json()["choices"]
        )
        + ("" if part.is_sure else " ?")
        for part in parts
    ]
    return "; ".join(told) or f"({short(list(found.line))})"


CASES = [
    line.split("  ->  ")
    for line in (Path(__file__).parent / "steps.txt").read_text("utf-8").splitlines()
    if "  ->  " in line
]


@pytest.mark.parametrize(("text", "lines"), CASES, ids=[text for text, _ in CASES])
def test_a_sentence_resolves_to_actions_on_the_matching_trades_and_listings(
    text: str, lines: str
) -> None:
    assert command_lines(text) == lines


@pytest.mark.slow
def test_the_order_of_trades_and_listings_does_not_change_an_unambiguous_action() -> None:
    dice = random.Random(1)
    for text, lines in dice.sample([case for case in CASES if "?" not in case[1]], 30):
        shuffled = SITUATION._replace(subjects=dice.sample(THERE, len(THERE)))
        assert command_lines(text, shuffled) == lines, text


@pytest.mark.slow
def test_random_words_resolve_only_to_available_actions() -> None:
    dice = random.Random(2)
    words = [word for text, _ in CASES for word in text.split()] + ["", "?", "-", "€", '"', "0"]
    for _ in range(150):
        text = " ".join(dice.choices(words, k=dice.randint(1, 12)))
        for part in steps_in(text, SITUATION):
            assert part.found, text
            for one in part.found:
                assert one.subject is None or one.step in one.subject.steps, text


def test_one_sentence_can_accept_one_buyer_and_decline_another_for_the_same_item() -> None:
    bid = open_one("bid", "honey", "Cem", "take refuse counter", 400)
    around = SITUATION._replace(subjects=[THERE[0], bid])
    assert (
        command_lines("yes to Bo, but no to Cem", around) == "accept trade:honey; cancel bid:honey"
    )


def test_the_named_neighbours_offer_is_found_among_a_thousand() -> None:
    others = [lots("offer", f"N{at}", "muffins")[0]._replace(id=str(at)) for at in range(1000)]
    said = "I would like 3 muffins from Bo"
    (part,) = steps_in(said, SITUATION._replace(subjects=[*others, *THERE]))
    assert part.is_sure
    assert part.found[0].told.line[:2] == ["buy", "offer:muffins"]


def test_a_message_is_sent_to_the_trade_whose_item_it_mentions() -> None:
    two = [
        open_one("trade", "beer bench set", "Bo", "accept decline", 500, at_ms=1),
        open_one("trade", "lemonade", "Bo", AGREED, 400, at_ms=2),
    ]
    said = "tell Bo the benches are in the garage, just ring the bell"
    assert command_lines(said, SITUATION._replace(subjects=two)) == "say trade:beer bench set"


@pytest.mark.parametrize("told", ["his words were", "her code was", "his words are", "she said"])
def test_a_handover_code_is_recognised_after_phrases_like_she_said_or_her_code_was(
    told: str,
) -> None:
    code = ["shiver", "debate", "winter", "burst"]
    split = split_code(f"Bo has the eggs, {told} {' '.join(code)}")
    assert (split.rest, list(split.code)) == ("Bo has the eggs", code)

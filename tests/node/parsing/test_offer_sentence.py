"""Whole offer sentences, parsed on Monday 21 December 2026 at 10:00 in Amsterdam."""

from __future__ import annotations

import contextlib
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.node.parsing.ambiguity import AmbiguousInput, habits_of
from passby.node.parsing.offer_sentence import ONE, Sentence, read_sentence
from passby.node.parsing.prices import TypedPrice
from passby.node.parsing.times import show_moment, to_ms
from passby.protocol.errors import UsageError

TZ = ZoneInfo("Europe/Amsterdam")
NOW = to_ms(datetime(2026, 12, 21, 10, tzinfo=TZ))


def read(text: str, lend: bool | None = None) -> Sentence:
    return read_sentence(text, NOW, TZ, "EUR", lend=lend)


@pytest.mark.parametrize(
    ("text", "understood"),
    [
        (
            "half a bottle of brake fluid for 3 euro until friday",
            "brake fluid | half a bottle | 3.00 EUR | until Fri 2026-12-25",
        ),
        (
            "three jars of jam, one a person, 2 euro each",
            "jam | 3 jars | 2.00 EUR each, 6.00 EUR in total | 1 per person",
        ),
        (
            "ladder this weekend, for nothing",
            "ladder | 1 pc | free | on loan for 2 days | Sat 2026-12-26 - 2026-12-27",
        ),
        (
            "eggs every Saturday, six a person",
            "eggs | 30 pc | 6 per person | every week | Sat 2026-12-26",
        ),
        (
            "eggs for 3 euro, six a person",
            "eggs | 30 pc | 3.00 EUR per 6 pc, 15.00 EUR in total | 6 per person",
        ),
        (
            "guitar lessons, 30 euro an hour",
            "guitar lessons | 40 h | 30.00 EUR per h",
        ),
        (
            "ride to the station, Friday at seven",
            "ride to the station | 1 pc | Fri 2026-12-25 19:00 | to the station",
        ),
        (
            "eggs every Saturday, 6 a person",
            "eggs | 30 pc | 6 per person | every week | Sat 2026-12-26",
        ),
        ("4 chairs for 20 euro", "chairs | 4 pc | 20.00 EUR in total"),
        ("honey, 500 g, 6 euro a jar", "honey, 500 g | 1 jar | 6.00 EUR"),
        ("bread, baked today, 4 euro", "bread, baked today | 1 pc | 4.00 EUR"),
        ("sofa, free, must be gone by Friday", "sofa | 1 pc | free | until Fri 2026-12-25"),
        ("trailer to borrow, 10 euro a day", "trailer | 1 pc | 10.00 EUR | on loan for 24 hours"),
        ("drill for 3 days, 5 euro a day", "drill | 1 pc | 15.00 EUR | on loan for 3 days"),
        ("Golf 7 GTI, 14.500,- €", "Golf 7 GTI | 1 pc | 14500.00 EUR"),
        (
            "French lessons 25 euro/hour, Tuesdays",
            "French lessons | 8 h | 25.00 EUR per h | every week | Tue 2026-12-22",
        ),
        ("eggs, 6 for 2 euro", "eggs | 6 pc | 2.00 EUR in total"),
        ("apples, 2 euro a kilo", "apples | 1 kg | 2.00 EUR"),
        ("5 kg apples, 2 euro a kilo", "apples | 5 kg | 2.00 EUR per kg, 10.00 EUR in total"),
        ("drill for 3 days, 5 euro", "drill | 1 pc | 5.00 EUR | on loan for 3 days"),
        ("lend a drill until Friday", "drill | 1 pc | on loan until Fri 2026-12-25"),
        (
            "chair, slightly damaged, 5 euro, at the school",
            "chair, slightly damaged | 1 pc | 5.00 EUR | at the school",
        ),
        (
            "free sofa, pick up this weekend",
            "sofa | 1 pc | free | Sat 2026-12-26 - 2026-12-27",
        ),
        (
            "soup tonight 18:00-20:00, 3 euro a bowl",
            "soup | 1 bowl | 3.00 EUR | Mon 2026-12-21 18:00-20:00",
        ),
        (
            "Leiter am Wochenende, umsonst",
            "Leiter | 1 pc | free | on loan for 2 days | Sat 2026-12-26 - 2026-12-27",
        ),
        (
            "drei Gläser Marmelade, 2 Euro das Glas, bis Freitag",
            "Marmelade | 3 Gläser | 2.00 EUR each, 6.00 EUR in total | until Fri 2026-12-25",
        ),
        ("fiets 28 inch voor 50 euro", "fiets 28 inch | 1 pc | 50.00 EUR"),
        (
            "Mitfahrt nach Utrecht, Freitag 18 Uhr, 5 Euro",
            "Mitfahrt nach Utrecht | 1 pc | 5.00 EUR | Fri 2026-12-25 18:00 | to Utrecht",
        ),
        ('"7 days to go", 3 euro', "7 days to go | 1 pc | 3.00 EUR"),
        ("I have a dozen eggs for 3 euro", "eggs | 12 pc | 3.00 EUR in total"),
    ],
)
def test_an_offer_sentence_parses_to_the_expected_summary(text: str, understood: str) -> None:
    assert " | ".join(read(text).understood) == understood


def test_the_lend_argument_decides_whether_a_sentence_is_parsed_as_a_loan() -> None:
    assert read("ladder this weekend", lend=True).lent_s == 2 * 86_400
    for said, price in (("3 days, 2 euro", 200), ("3 days, 5 euro a day", 1500)):
        found = read(f"fondue pot, {said}", lend=True)
        assert (found.lent_s, found.amount) == (3 * 86_400, ONE)
        assert found.price is not None
        assert found.price.minor == price
    assert read("ladder this weekend, free", lend=False).lent_s is None
    assert not read("ladder this weekend, free", lend=False).is_lent


@pytest.mark.parametrize(
    ("text", "readings"),
    [
        ("cargo bike, 2.500 EUR", ("2500", "2.50")),
        ("4 chairs, 20 euro", ("20 euro each", "20 euro for all")),
        ("tent for 4", ("for 4 EUR", "for 4 people")),
        ("10 eggs 3,50", ("3,50 EUR each", "3,50 EUR for all")),
        ("20 chairs, 20", (", 20 EUR each", ", 20 EUR for all")),
        ("eggs, 6 each", ("6 EUR each", "6 a person")),
        ("soup until 12/11/2027, free", ("12 November 2027", "11 December 2027")),
    ],
)
def test_ambiguous_text_raises_a_question_with_both_interpretations(
    text: str, readings: tuple[str, str]
) -> None:
    with pytest.raises(AmbiguousInput) as asked:
        read(text)
    assert asked.value.readings == readings
    answers = [read(asked.value.answered(text, reading)) for reading in readings]
    assert answers[0] != answers[1]
    assert answers[0].name in text


def test_other_prices_in_the_sentence_resolve_an_ambiguous_separator() -> None:
    for text, minor in (
        ("cargo bike, 2.500 EUR, new 3.999,50 EUR", 250000),
        ("stickers 2.500 EUR, was 3.50 EUR", 250),
    ):
        assert read(text).price == TypedPrice(minor, "EUR")
    dutch = read_sentence("bakfiets 2.500 euro", NOW, TZ, "EUR", habits=habits_of("nl"))
    assert dutch.price == TypedPrice(250000, "EUR")


@pytest.mark.parametrize(
    "text",
    [
        "",
        "3 euro",
        "for free",
        ",",
        "x" * 5000,
        "2 kg rice, 3 euro an hour",
        "cloth, 5 euro per furlong",
    ],
)
def test_a_sentence_with_no_name_or_an_invalid_value_is_rejected(text: str) -> None:
    with pytest.raises(UsageError) as refused:
        read(text)
    assert refused.value.hint


_PARTS = """
    3|jars of|jam|a|one|each|for|2 euro|2.500|€|until|friday|12/11/2027|at|seven|the|school|every
    |saturday|half|bottle|18:00-20:00|,|"|(|)|free|this|weekend|in|31 February|24.12.|1/0|x|²|½|٣
    |pounds|of|per|kg|²³|$|0
"""


@given(
    st.one_of(
        st.text(max_size=120),
        st.lists(st.sampled_from([part.strip() for part in _PARTS.split("|")]), max_size=14).map(
            " ".join
        ),
    )
)
def test_arbitrary_sentences_raise_only_usage_errors(text: str) -> None:
    with contextlib.suppress(UsageError):
        found = read(text)
        assert found.name
        assert found.amount.value > 0


@pytest.mark.slow
def test_the_sample_sentences_are_parsed_as_recorded() -> None:
    """`sentences.txt` lists each sentence with the expected summary below it."""
    lines = Path(__file__).with_name("sentences.txt").read_text(encoding="utf-8").splitlines()
    expected = {text: said.strip() for text, said in zip(lines[::2], lines[1::2], strict=True)}
    assert {text: " | ".join(read(text).understood) for text in expected} == expected


@pytest.mark.parametrize(
    ("text", "note"),
    [
        ("eggs every Saturday, six a person", "30 pc, enough for 5 people"),
        ("sofa 150 € VB", '"VB" was left out, because buyers can always offer less'),
        ("sofa, 150 euro, fixed price", '"fixed price" was left out, because you can'),
        ("French lessons, Tuesdays and Thursdays, 20 euro", "Create another offer for Thursdays"),
    ],
)
def test_the_parser_warns_about_values_that_it_guessed_or_dropped(text: str, note: str) -> None:
    (said,) = read(text).notes
    assert note in said


@pytest.mark.parametrize(
    ("text", "until"),
    [
        ("jam, first for people I trust", "2026-12-22 10:00"),
        ("jam, first for my neighbours, from Friday for all", "2026-12-25 00:00"),
        ("Marmelade, zuerst für meine Nachbarn, ab Freitag für alle", "2026-12-25 00:00"),
        ("jam, eerst voor mensen die ik vertrouw, vanaf vrijdag voor iedereen", "2026-12-25 00:00"),
        ("jam, friends first until tomorrow 18:00", "2026-12-22 18:00"),
    ],
)
def test_phrases_like_friends_first_set_when_an_offer_opens_to_everyone(
    text: str, until: str
) -> None:
    found = read(text)
    assert found.trusted_until_ms is not None
    assert show_moment(found.trusted_until_ms, TZ) == until
    assert found.name in ("jam", "Marmelade")


def test_an_offer_for_trusted_people_only_stays_restricted() -> None:
    found = read("jam, 2 euro, only for people I know")
    assert found.trusted_until_ms is not None
    assert found.trusted_until_ms > NOW + 300 * 86_400_000

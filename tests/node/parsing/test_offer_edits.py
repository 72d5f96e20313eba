"""Free-text edits to an offer of six jars of jam, parsed on a Monday at 10:00 in Amsterdam."""

from __future__ import annotations

import contextlib
from datetime import datetime, time
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.node.parsing.ambiguity import AmbiguousInput
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.offer_edits import LotFacts, TypedChange, read_change
from passby.node.parsing.times import to_ms
from passby.protocol.errors import UsageError
from passby.protocol.price import Price
from passby.protocol.units import Unit

TZ = ZoneInfo("Europe/Amsterdam")
NOW = to_ms(datetime(2026, 12, 21, 10, tzinfo=TZ))
ENDS = to_ms(datetime.combine(datetime(2026, 12, 24, tzinfo=TZ), time.max, TZ))
JAM = LotFacts("jam", TypedAmount(6, Unit.PIECE), Price(200, 1, "EUR"), ENDS)
CHAIRS = LotFacts("chairs", TypedAmount(4, Unit.PIECE), Price(2000, 4, "EUR"))


def read(text: str, lot: LotFacts = JAM) -> TypedChange:
    return read_change(text, lot, NOW, TZ, "EUR")


@pytest.mark.parametrize(
    ("text", "understood"),
    [
        ("40 euro", "40.00 EUR each, 240.00 EUR in total"),
        ("to 1 euro", "1.00 EUR each, 6.00 EUR in total"),
        ("auf 1,50 Euro", "1.50 EUR each, 9.00 EUR in total"),
        ("20 euro for all", "20.00 EUR in total"),
        ("50 cent each", "0.50 EUR each, 3.00 EUR in total"),
        ("now free", "free"),
        ("jetzt umsonst", "free"),
        ("only one left", "1 pc left"),
        ("only 4 jars left", "4 jars left"),
        ("4 jars", "4 jars left"),
        ("nur noch eins", "1 pc left"),
        ("nog maar 2", "2 pc left"),
        ("2 are gone", "4 pc left"),
        ("call it Kinderfiets 20 Zoll", 'renamed to "Kinderfiets 20 Zoll"'),
        ("name plum jam", 'renamed to "plum jam"'),
        ('"7 days to go"', 'renamed to "7 days to go"'),
        (
            "rename to bread and butter and 3 euro",
            'renamed to "bread and butter" | 3.00 EUR each, 18.00 EUR in total',
        ),
        ("and one week longer", "until Thu 2026-12-31"),
        ("one more week", "until Thu 2026-12-31"),
        ("eine Woche länger", "until Thu 2026-12-31"),
        ("nog een week", "until Thu 2026-12-31"),
        ("until friday", "until Fri 2026-12-25"),
        ("at the school", "at the school"),
        ("saturday 10-12", "Sat 2026-12-26 10:00-12:00"),
        ("in 2 weeks back", "on loan for 2 weeks"),
        ("not before 6", "Mon 2026-12-21 18:00-24:00"),
        ("noch bis Sonntag", "until Sun 2026-12-27"),
        ("extend by 2 weeks", "until Thu 2027-01-07"),
        ("2 more jars", "8 pc left"),
        ("half price", "1.00 EUR each, 6.00 EUR in total"),
        ("50 cent less", "1.50 EUR each, 9.00 EUR in total"),
        ("max 2 a person", "2 per person"),
        ("max 2 each", "2 per person"),
        ("only for people I trust", "only for people you trust"),
        ("call it plum jam 3 euro", 'renamed to "plum jam" | 3.00 EUR each, 18.00 EUR in total'),
        (
            "now 1 euro, only 2 left and one week longer",
            "2 pc left | 1.00 EUR each, 2.00 EUR in total | until Thu 2026-12-31",
        ),
    ],
)
def test_a_free_text_edit_parses_to_the_expected_summary(text: str, understood: str) -> None:
    assert " | ".join(read(text).understood) == understood


def test_a_new_price_applies_to_the_same_quantity_as_the_old_one() -> None:
    assert read("now 15 euro", CHAIRS).price == Price(1500, 4, "EUR")
    assert read("now 15 euro each", CHAIRS).price == Price(1500, 1, "EUR")


@pytest.mark.parametrize(
    "text",
    [
        "green chair",
        "red, 3 euro",
        "cheaper",
        "3 kg left",
        "sold out",
        "5 euro less",
        "",
        "x" * 999,
    ],
)
def test_an_unrecognised_or_impossible_edit_is_rejected_with_a_hint(text: str) -> None:
    with pytest.raises(UsageError) as refused:
        read(text)
    assert refused.value.hint


def test_the_hint_for_an_unrecognised_edit_names_the_description_option() -> None:
    with pytest.raises(UsageError) as refused:
        read("contains nuts")
    assert "--text" in str(refused.value.hint)


def test_a_bare_number_is_ambiguous_if_the_offer_has_several_pieces() -> None:
    with pytest.raises(AmbiguousInput) as asked:
        read("4")
    answers = [read(asked.value.answered("4", reading)) for reading in asked.value.readings]
    assert [(one.price is None, one.amount is None) for one in answers] == [
        (False, True),
        (True, False),
    ]
    one = JAM._replace(amount=TypedAmount(1, Unit.PIECE))
    assert read("4", one).price == Price(400, 1, "EUR")


_PARTS = "4|euro|only|left|call it|x|and|,|longer|a week|until|friday|not before|6|at the|back|in|½"


@given(st.one_of(st.text(max_size=60), st.lists(st.sampled_from(_PARTS.split("|"))).map(" ".join)))
def test_arbitrary_edits_raise_only_usage_errors(text: str) -> None:
    with contextlib.suppress(UsageError):
        assert read(text).understood

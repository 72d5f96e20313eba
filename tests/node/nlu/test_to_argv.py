"""A parse result becomes a command line only if the line can express all its values."""

from __future__ import annotations

import pytest
from tests.node.nlu.test_parser import NOW

from passby.node.nlu.parse_result import Question, ReadSentence
from passby.node.nlu.parser import KnownHere, read
from passby.node.nlu.to_argv import line_of
from passby.node.parsing.word_table_loader import words

BINDING = words("""
    buy bid quote accept later cancel nobody_came handover receive return paid got_paid refund
    rate wish block edit pause resume repeat close swap
""")
NAMED = {"thing": "lamp", "who": "anna", "for": "vase", "stars": 3}
NEEDED = {"bid": {"price": 900}, "quote": {"price": 900}, "rate": {}, "swap": {}}
MORE = {"amount": 2, "price": 500, "lasts": 48, "until": "2026-12-25", "at_most": 3, "deposit": 900}


@pytest.mark.parametrize("do", sorted(BINDING))
@pytest.mark.parametrize("field", MORE)
def test_no_parsed_value_is_silently_dropped_from_the_generated_command_line(
    do: str, field: str
) -> None:
    about = {"rate": ["who", "stars"], "swap": ["thing", "for"], "block": ["who"]}
    values = {key: NAMED[key] for key in about.get(do, ["thing"])} | NEEDED.get(do, {})
    plain = line_of(ReadSentence(do, values, {}), "lamp")
    more = line_of(ReadSentence(do, values | {field: MORE[field]}, {}), "lamp")
    assert more is None or more != plain or (do, field) == ("pause", "lasts")


@pytest.mark.parametrize(
    ("said", "line"),
    [
        ("accept anna for 5 euro", None),
        ("borrow 2 drills for 5 euro", "request borrow 2 drills for 5 euro"),
        (
            "swap 3 lamps for 2 kg apples",
            "swap lamps --for apples --amount 3 pieces --for-amount 2000 g",
        ),
        ("borrow 2 drills tomorrow", "buy --lent drills --amount 2 pieces --text tomorrow"),
        ("edit lamp 2 dollars cheaper", "edit lamp --price-by=-2.00 USD"),
        ("buy sofa for 20 euro tomorrow", "buy sofa --price 20.00 EUR --text tomorrow"),
    ],
)
def test_the_generated_command_line_preserves_units_times_and_prices(
    said: str, line: str | None
) -> None:
    found = read(said, NOW)
    assert isinstance(found, ReadSentence)
    made = line_of(found, said)
    assert (made and " ".join(made)) == line


@pytest.mark.parametrize(
    ("period", "return_by"),
    [
        ("for 2 days", "2 days"),
        ("for 3 hours", "180 minutes"),
        ("this weekend", "2026-12-27"),
        ("until saturday 6pm", "2026-12-26 18:00"),
        ("on friday for 2 days", "2026-12-27"),
        ("from friday for 3 hours", "2026-12-25"),
        ("tomorrow afternoon", None),
        ("from friday", None),
    ],
)
def test_the_end_of_a_loan_period_becomes_the_return_date(
    period: str, return_by: str | None
) -> None:
    sentence = f"borrow the drill {period}"
    parsed = read(sentence, NOW)
    assert isinstance(parsed, ReadSentence)
    option = ["--return-by", return_by] if return_by else []
    assert line_of(parsed, sentence) == ["buy", "--lent", "drill", "--text", period, *option]


@pytest.mark.parametrize(("currency", "sum_"), [("CHF", "20.00 CHF"), ("JPY", "20 JPY")])
def test_a_price_without_a_currency_uses_the_nodes_default_currency(
    currency: str, sum_: str
) -> None:
    found = read("bid 20 for the sofa", NOW, KnownHere(currency))
    assert isinstance(found, ReadSentence)
    assert line_of(found) == ["bid", "sofa", "--price", sum_]


@pytest.mark.parametrize(
    "said",
    [
        "lend a tent for 20 euro, deposit 50 dollars",
        "bid -5 euro for the lamp",
        "swap a bike for a lamp and 10 euro",
        "give the sofa to anna",
    ],
)
def test_the_parser_asks_for_clarification_instead_of_dropping_a_value(said: str) -> None:
    assert isinstance(read(said, NOW, KnownHere(people=("anna",), things=("red sofa",))), Question)

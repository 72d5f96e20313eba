"""Colloquial prices: one row per phrasing, and the handling of ambiguous ones."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.node.parsing.ambiguity import AmbiguousInput, habits_of
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.prices import TypedPrice, parse_price, show_money, show_price
from passby.protocol.errors import UsageError
from passby.protocol.price import Price
from passby.protocol.units import Unit

PC = Unit.PIECE
HOUR = TypedAmount(60, Unit.MINUTE)
KILO = TypedAmount(1000, Unit.GRAM)
ONE, PAIR = TypedAmount(1, PC), TypedAmount(2, PC)


@pytest.mark.parametrize(
    ("text", "minor"),
    [
        ("3 euro", 300),
        ("3euro", 300),
        ("5 euros", 500),
        ("50 cents", 50),
        ("50ct", 50),
        ("50 c", 50),
        ("5,-", 500),
        ("5.-", 500),
        ("5,- EUR", 500),
        ("€ 5,-", 500),
        ("€3", 300),
        ("3€", 300),
        ("€ 3", 300),
        ("EUR3", 300),
        ("3.50", 350),
        ("3,50", 350),
        ("3,5 €", 350),
        ("3€50", 350),
        ("3 euro 50", 350),
        ("3 euro 50 cent", 350),
        ("1.249,50 €", 124950),
        ("1,249.50 EUR", 124950),
        ("1 249,50 €", 124950),
        ("1'249.50 EUR", 124950),
        ("1500 euro", 150000),
        ("1.249.000 EUR", 124900000),
        ("1.249 EUR", 124900),
        ("one euro", 100),
        ("a euro", 100),
        ("two euros", 200),
        ("fünf Euro", 500),
        ("twintig euro", 2000),
        ("fifty cents", 50),
        ("for 3 euro", 300),
        ("only 3 euro", 300),
        ("für 3 Euro", 300),
        ("voor 3 euro", 300),
        ("free", 0),
        ("for nothing", 0),
        ("umsonst", 0),
        ("gratis", 0),
        ("Zu verschenken", 0),
        ("gratuit", 0),
        ("0 euro", 0),
    ],
)
def test_colloquial_sums_of_money_are_parsed(text: str, minor: int) -> None:
    expected = TypedPrice(minor, "EUR")
    assert parse_price(text, "EUR") == expected
    assert parse_price(text.upper(), "EUR") == expected


@pytest.mark.parametrize(
    ("text", "minor", "per"),
    [
        ("30 euro an hour", 3000, HOUR),
        ("30 euro per hour", 3000, HOUR),
        ("30 €/h", 3000, HOUR),
        ("30 Euro die Stunde", 3000, HOUR),
        ("30 euro per uur", 3000, HOUR),
        ("30 euros l'heure", 3000, HOUR),
        ("30 euros la hora", 3000, HOUR),
        ("2 for 5 EUR", 500, PAIR),
        ("5 EUR for 2", 500, PAIR),
        ("2 for 5", 500, PAIR),
        ("2 jars for 5 euro", 500, PAIR),
        ("zwei für 5 Euro", 500, PAIR),
        ("5 the pair", 500, PAIR),
        ("5 euro for the pair", 500, PAIR),
        ("5 € das Paar", 500, PAIR),
        ("3 euro a dozen", 300, TypedAmount(12, PC)),
        ("2 euro a kilo", 200, KILO),
        ("2 Euro pro Kilo", 200, KILO),
        ("2 euro a jar", 200, ONE),
        ("2 euro das Glas", 200, ONE),
        ("2 euro apiece", 200, ONE),
        ("2 euro each", 200, ONE),
        ("2 euro per stuk", 200, ONE),
        ("2 Euro das Stück", 200, ONE),
        ("je 2 Euro", 200, ONE),
        ("5 euro a person", 500, TypedAmount(1, Unit.SEAT)),
        ("20 euro together", 2000, "all"),
        ("20 euro for the lot", 2000, "all"),
        ("20 Euro zusammen", 2000, "all"),
    ],
)
def test_the_quantity_that_a_price_is_for_is_parsed(text: str, minor: int, per: object) -> None:
    assert parse_price(text, "EUR") == TypedPrice(minor, "EUR", per)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("text", "home", "minor", "currency"),
    [
        ("$5", "USD", 500, "USD"),
        ("5 dollars", "CAD", 500, "CAD"),
        ("5 bucks", "USD", 500, "USD"),
        ("US$ 5", "EUR", 500, "USD"),
        ("5 pounds", "EUR", 500, "GBP"),
        ("5 quid", "GBP", 500, "GBP"),
        ("50p", "GBP", 50, "GBP"),
        ("50 cents", "USD", 50, "USD"),
        ("5 francs", "EUR", 500, "CHF"),
        ("5 Franken", "CHF", 500, "CHF"),
        ("5 Rappen", "CHF", 5, "CHF"),
        ("50 kronor", "EUR", 5000, "SEK"),
        ("50 kr", "NOK", 5000, "NOK"),
        ("50 kroner", "DKK", 5000, "DKK"),
        ("20 złotych", "EUR", 2000, "PLN"),
        ("5", "GBP", 500, "GBP"),
    ],
)
def test_the_home_currency_helps_to_resolve_a_currency_word(
    text: str, home: str, minor: int, currency: str
) -> None:
    assert parse_price(text, home) == TypedPrice(minor, currency)


@pytest.mark.parametrize("text", ["$5", "5 dollars", "50 kr"])
def test_a_currency_name_shared_by_several_countries_is_ambiguous(text: str) -> None:
    with pytest.raises(UsageError, match="several currencies"):
        parse_price(text, "EUR")


@pytest.mark.parametrize(
    ("text", "readings"),
    [
        ("2.500 EUR", ("2500", "2.50")),
        ("€ 2.500", ("2500", "2.50")),
        ("1,500 EUR", ("1500", "1.50")),
        ("1.000", ("1000", "1.00")),
    ],
)
def test_a_dot_or_comma_before_three_digits_makes_a_price_ambiguous(
    text: str, readings: tuple[str, str]
) -> None:
    with pytest.raises(AmbiguousInput) as asked:
        parse_price(text, "EUR")
    assert asked.value.readings == readings
    assert all(reading in asked.value.message for reading in readings)
    many, few = (parse_price(asked.value.answered(text, one), "EUR").minor for one in readings)
    assert many == 1000 * few


def test_the_users_locale_decides_whether_a_dot_is_a_decimal_or_thousands_separator() -> None:
    for language, minor in (
        ("nl", 250000),
        ("de_DE.UTF-8", 250000),
        ("en-US", 250),
        ("de-CH", 250),
    ):
        assert parse_price("2.500 EUR", "EUR", mark=habits_of(language).mark).minor == minor
    assert habits_of("en").mark is None, "which is what a home has that nobody has set"
    assert habits_of("en", "USD") == (".", True, False)
    assert habits_of("en", "GBP") == (".", False, False)
    assert habits_of(None) == habits_of("C") == (None, None, False)


def test_an_interpretation_with_fractional_cents_is_ruled_out() -> None:
    assert parse_price("4.505 EUR").minor == 450500
    with pytest.raises(UsageError, match="EUR has 2 decimals"):
        parse_price("1.499 EUR per l")


@pytest.mark.parametrize(
    "text", ["-4 EUR", "EUR 4 USD", "3 euro potatoes", "2 for 5 EUR each", "euro", "for", "5 € €"]
)
def test_an_invalid_price_is_rejected_with_a_hint(text: str) -> None:
    with pytest.raises(UsageError) as refused:
        parse_price(text, "EUR")
    assert refused.value.hint


_SIGNS = {"EUR": ("€", "EUR", "euro", "Euros"), "GBP": ("£", "GBP", "pounds", "quid")}


@given(
    st.integers(1, 10**9),
    st.sampled_from([(code, sign) for code, signs in _SIGNS.items() for sign in signs]),
    st.booleans(),
    st.sampled_from(["", " "]),
    st.sampled_from([str, str.upper, str.lower, str.title]),
)
def test_a_currency_is_parsed_before_or_after_the_number_in_any_letter_case(
    minor: int, sign: tuple[str, str], first: bool, gap: str, case: object
) -> None:
    code, word = sign
    number = f"{minor // 100}.{minor % 100:02}"
    text = f"{word}{gap}{number}" if first else f"{number}{gap}{word}"
    assert callable(case)
    assert parse_price(case(text)) == TypedPrice(minor, code)


@given(
    st.integers(1, 10**12),
    st.sampled_from(["EUR", "JPY", "KWD", "USD"]),
    st.integers(1, 10**6),
    st.sampled_from(Unit),
)
def test_a_formatted_price_round_trips(minor: int, currency: str, per: int, unit: Unit) -> None:
    price = Price(minor, per, currency)
    typed = parse_price(show_price(price, unit, 0), "CHF")
    assert typed.price(TypedAmount(per, unit)) == price
    assert parse_price(show_money(minor, currency)) == TypedPrice(minor, currency)


def test_an_unknown_currency_from_a_peer_can_be_formatted() -> None:
    assert show_money(5, "QQQ") == "5 minor units of QQQ"

from __future__ import annotations

import contextlib
import subprocess
import sys
from fractions import Fraction

import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.node.parsing.amounts import (
    AmbiguousMeasure,
    Measure,
    TypedAmount,
    amount_in,
    parse_amount,
    show_amount,
    value_in,
)
from passby.node.parsing.gtin import parse_gtin, product_gtin
from passby.node.parsing.prices import (
    DECIMALS,
    TypedPrice,
    parse_price,
    show_money,
    show_price,
    to_minor,
)
from passby.protocol.errors import UsageError
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.price import Price
from passby.protocol.units import TO_BASE, Unit

ML, G, PC, MIN, SEAT = Unit.MILLILITRE, Unit.GRAM, Unit.PIECE, Unit.MINUTE, Unit.SEAT


@pytest.mark.parametrize(
    ("text", "value", "unit"),
    [
        ("473 ml", 473, ML),
        ("473ml", 473, ML),
        ("0.5 l", 500, ML),
        ("0,5 L", 500, ML),
        ("1/2 l", 500, ML),
        ("1 1/2 l", 1500, ML),
        ("1½ l", 1500, ML),
        ("two and a half litres", 2500, ML),
        ("three quarters of a litre", 750, ML),
        ("2 LTR", 2000, ML),
        ("2 m³", 2_000_000, ML),
        ("2 kg", 2000, G),
        ("12 oz wt", 340, G),
        ("1 kg 200 g", 1200, G),
        ("3 pieces", 3, PC),
        ("3", 3, PC),
        ("a dozen", 12, PC),
        ("half a dozen", 6, PC),
        ("a pair", 2, PC),
        ("2 H87", 2, PC),
        ("2 h", 120, MIN),
        ("2 hours", 120, MIN),
        ("2 h 30 min", 150, MIN),
        ("quarter of an hour", 15, MIN),
        ("2 seats", 2, SEAT),
        ("1.5 km", 1500, Unit.METRE),
    ],
)
def test_common_spellings_of_amounts_are_parsed(text: str, value: int, unit: Unit) -> None:
    assert parse_amount(text) == TypedAmount(value, unit)


@pytest.mark.parametrize(
    ("text", "us", "imperial"),
    [
        ("a quart", 946, 1137),
        ("half a quart", 473, 568),
        ("half a pint", 237, 284),
        ("1 gallon", 3785, 4546),
        ("12 fl oz", 355, 341),
        ("12fl. oz.", 355, 341),
    ],
)
def test_a_quart_is_ambiguous_until_the_measurement_system_is_given(
    text: str, us: int, imperial: int
) -> None:
    with pytest.raises(AmbiguousMeasure) as asked:
        parse_amount(text)
    assert "--measure us" in asked.value.hint
    assert "imperial" in asked.value.hint
    assert parse_amount(text, measure="us") == TypedAmount(us, ML)
    assert parse_amount(text, measure="imperial") == TypedAmount(imperial, ML)


def test_a_un_cefact_unit_code_is_unambiguous() -> None:
    assert parse_amount("1 QT") == TypedAmount(946, ML)
    assert parse_amount("1 QTI") == TypedAmount(1137, ML)


def test_ounces_are_a_weight_unless_the_goods_are_measured_by_volume() -> None:
    ounces = parse_amount("12 oz")
    assert ounces == TypedAmount(340, Unit.GRAM)
    assert value_in(ounces, ML) == 355
    assert value_in(ounces, ML, "PTI") == 341


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("", "no amount was entered"),
        ("0", "smallest possible amount"),
        ("0 l", "smallest possible amount"),
        ("0.1 ml", "smallest possible amount"),
        ("-3 l", "not a valid amount"),
        ("1,000 l", "1000 or 1.000"),
        ("3 furlongs", 'unknown unit "furlongs"'),
        ("3 l of beer", "no number before"),
        ("1/0 l", "division by zero"),
        ("1 kg 3 ml", "mixes ml and g"),
        ("half", "must be a whole number"),
        ("1.5 seats", "must be a whole number"),
        ("1 2 l", "unknown unit"),
        ("9" * 40 + " l", "is too large"),
        ("9" * 5000, "5000 characters"),
        ("\x00 3", "not a valid amount"),
    ],
)
def test_an_invalid_amount_gives_a_reason_and_a_hint(text: str, says: str) -> None:
    with pytest.raises(UsageError) as refused:
        parse_amount(text)
    assert says in refused.value.message
    assert refused.value.hint


def test_the_error_for_an_unknown_unit_lists_known_units() -> None:
    with pytest.raises(UsageError) as refused:
        parse_amount("3 furlongs")
    assert "ml" in refused.value.hint
    assert "gallon" in refused.value.hint


def test_every_code_in_the_unit_table_is_parsed() -> None:
    for code, (unit, _num, _den) in TO_BASE.items():
        assert parse_amount(f"4 {code}").unit is unit


@given(st.integers(1, AMOUNT_MAX), st.sampled_from(Unit))
def test_a_formatted_amount_round_trips_exactly(value: int, unit: Unit) -> None:
    assert parse_amount(show_amount(TypedAmount(value, unit))) == TypedAmount(value, unit)


@given(st.text(max_size=200), st.sampled_from(["us", "imperial", None]))
def test_arbitrary_text_raises_only_usage_errors(text: str, measure: Measure | None) -> None:
    for parse in (parse_amount, parse_price):
        with contextlib.suppress(UsageError):
            parse(text, measure=measure)
    with contextlib.suppress(UsageError):
        parse_gtin(text, padded=True)


_KNOWN = "half|a|an|quart|of|and|dozen|1|2|,|.|/|½|three|l|kg|fl|oz|h|min|EUR|per"


@given(
    st.lists(st.sampled_from(_KNOWN.split("|")), max_size=8),
    st.sampled_from([" ", ""]),
)
def test_any_mix_of_known_words_raises_only_usage_errors(words: list[str], between: str) -> None:
    text = between.join(words)
    for parse in (parse_amount, parse_price):
        try:
            parse(text)
        except UsageError:
            continue


def test_amounts_are_formatted_in_everyday_notation() -> None:
    shown = [(473, ML), (946, ML), (1500, ML), (2000, G), (1, PC), (150, MIN), (45, MIN)]
    assert [show_amount(TypedAmount(*each)) for each in shown] == [
        "473 ml",
        "946 ml",
        "1.5 l",
        "2 kg",
        "1 pc",
        "2 h 30 min",
        "45 min",
    ]
    assert show_amount(TypedAmount(1, SEAT)) == "1 seat"
    assert show_amount(TypedAmount(2, SEAT)) == "2 seats"


def test_an_amount_is_built_from_a_separate_number_and_unit_code() -> None:
    assert amount_in(Fraction(1, 2), "LTR") == TypedAmount(500, ML)
    with pytest.raises(UsageError, match="0 ml"):
        amount_in(Fraction(0), "LTR")
    with pytest.raises(UsageError, match="unknown unit"):
        amount_in(Fraction(1), "XYZ")


# --- prices ------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("text", "minor", "currency"),
    [
        ("4EUR", 400, "EUR"),
        ("4.50 EUR", 450, "EUR"),
        ("4,50 €", 450, "EUR"),
        ("EUR 4", 400, "EUR"),
        ("eur 4", 400, "EUR"),
        ("£4", 400, "GBP"),
        ("400 JPY", 400, "JPY"),
        ("1.234 KWD", 1234, "KWD"),
        ("free", 0, "USD"),
        ("0", 0, "USD"),
        ("4", 400, "USD"),
    ],
)
def test_a_price_is_parsed_into_minor_units(text: str, minor: int, currency: str) -> None:
    assert parse_price(text, "USD") == TypedPrice(minor, currency)


def test_a_price_can_be_per_amount_per_piece_or_a_total() -> None:
    assert parse_price("4EUR per l").per == TypedAmount(1000, ML)
    assert parse_price("4EUR/100ml").per == TypedAmount(100, ML)
    assert parse_price("4 EUR per hour").per == TypedAmount(60, MIN)
    assert parse_price("4 EUR each").per == TypedAmount(1, PC)
    assert parse_price("4EUR in all").per == "all"
    with pytest.raises(AmbiguousMeasure):
        parse_price("4EUR per quart")
    assert parse_price("4EUR per quart", measure="us").per == TypedAmount(946, ML)


def test_a_price_without_a_unit_is_per_piece_for_counted_goods_and_a_total_for_measured_goods() -> (
    None
):
    four = parse_price("4EUR")
    assert four.price(TypedAmount(6, PC)) == Price(400, 1, "EUR")
    assert four.price(TypedAmount(2, SEAT)) == Price(400, 1, "EUR")
    assert four.price(TypedAmount(946, ML)) == Price(400, 946, "EUR")
    assert parse_price("4EUR in all").price(TypedAmount(6, PC)) == Price(400, 6, "EUR")
    assert parse_price("4EUR per l").price(TypedAmount(946, ML)) == Price(400, 1000, "EUR")
    with pytest.raises(UsageError, match="the price is per 1 l, but the amount is 6 pc"):
        parse_price("4EUR per l").price(TypedAmount(6, PC))


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("4", "has no currency"),
        ("4.5051 EUR", "EUR has 2 decimals"),
        ("4.5 JPY", "JPY has no decimals"),
        ("1.2345 KWD", "KWD has 3 decimals"),
        ("4 ABC", 'unknown currency "ABC"'),
        ("4 XAU", 'unknown currency "XAU"'),
        ("$4", "several currencies"),
        ("-4 EUR", "not a valid price"),
        ("four", "not a valid price"),
        ("EUR 4 USD", "not a valid price"),
        ("1,000 EUR", "could mean 1000 or 1.00 EUR"),
        ("9" * 20 + " EUR", "negative or too large"),
        ("4 EUR per furlong", "unknown unit"),
    ],
)
def test_an_invalid_price_gives_a_reason_and_a_hint(text: str, says: str) -> None:
    with pytest.raises(UsageError) as refused:
        parse_price(text)
    assert says in refused.value.message
    assert refused.value.hint


def test_the_short_table_of_currencies_agrees_with_iso_4217() -> None:
    from iso4217 import Currency

    assert {code: Currency(code).exponent for code in DECIMALS} == DECIMALS


@given(st.integers(1, 10**12), st.sampled_from(["EUR", "JPY", "KWD", "USD"]))
def test_formatted_money_round_trips_exactly(minor: int, currency: str) -> None:
    assert parse_price(show_money(minor, currency)) == TypedPrice(minor, currency)


def test_prices_are_formatted_with_their_unit() -> None:
    assert show_price(Price(400, 946, "EUR"), ML, 0) == "4.00 EUR per 946 ml"
    assert show_price(Price(400, 1000, "EUR"), ML, 0) == "4.00 EUR per l"
    assert show_price(Price(250, 1, "EUR"), PC, 0) == "2.50 EUR each"
    assert show_price(Price(250, 1, "EUR"), SEAT, 0) == "2.50 EUR per seat"
    assert show_price(Price(250, 60, "EUR"), MIN, 0) == "2.50 EUR per h"
    assert show_price(Price(0, 1, "EUR"), PC, 0) == "free"


def test_money_is_parsed_without_float_rounding() -> None:
    assert to_minor(Fraction("0.29"), "EUR") == 29
    assert parse_price("45035996273704.97 EUR").minor == 4503599627370497


# --- product codes -----------------------------------------------------------------------


def test_all_spellings_of_a_gtin_normalise_to_one_code() -> None:
    assert parse_gtin("4006381333931") == "4006381333931"
    assert parse_gtin("4-006381-333931") == "4006381333931"
    assert parse_gtin("613668024006") == parse_gtin("0613668024006") == "0613668024006"
    assert parse_gtin("00114042") == parse_gtin("0000000114042") == "00114042"
    assert parse_gtin("98412345678908") == "98412345678908"


@pytest.mark.parametrize(
    ("short", "long"),
    [
        ("04252614", "042100005264"),
        ("01234531", "012300000451"),
        ("01234543", "012340000053"),
        ("07123450", "071234000050"),  # also a valid GTIN-8
        ("07123481", "071234000081"),
    ],
)
def test_a_upc_e_code_equals_its_upc_a_expansion(short: str, long: str) -> None:
    assert parse_gtin(short) == parse_gtin(long) == f"0{long}"
    assert parse_gtin(parse_gtin(short)) == parse_gtin(short.lstrip("0"), padded=True) == f"0{long}"


@pytest.mark.parametrize("text", ["2012345004207", "212345678992", "0412345678903", "20123451"])
def test_an_in_store_barcode_identifies_no_product(text: str) -> None:
    assert parse_gtin(text)
    assert product_gtin(text) is None


def test_a_global_barcode_identifies_a_product() -> None:
    assert product_gtin("4006381333931") == "4006381333931"


def test_leading_zeros_dropped_by_a_spreadsheet_are_restored_on_request() -> None:
    assert parse_gtin("114042", padded=True) == "00114042"
    assert parse_gtin("11300006739", padded=True) == "0011300006739"
    with pytest.raises(UsageError, match="11 digits"):
        parse_gtin("11300006739")


def test_the_error_for_a_wrong_check_digit_names_the_right_one() -> None:
    with pytest.raises(UsageError, match="ends in 2, but its check digit should be 1"):
        parse_gtin("4006381333932")


@pytest.mark.parametrize("text", ["", "x", "12", "0000000000000", "123456789012345", "٤" * 13])
def test_an_invalid_product_code_is_rejected(text: str) -> None:
    with pytest.raises(UsageError):
        parse_gtin(text, padded=True)


@pytest.mark.slow
def test_the_parsers_import_no_heavy_modules() -> None:
    code = (
        "import sys, passby.node.parsing.amounts, passby.node.parsing.prices\n"
        "import passby.node.parsing.times, passby.node.parsing.gtin\n"
        "import passby.node.features.imports.readers\n"
        "from passby.node.parsing.prices import parse_price\n"
        "parse_price('4EUR')\n"
        "print(sorted({'numpy', 'libp2p', 'h3', 'trio', 'iso4217'} & set(sys.modules)))"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"

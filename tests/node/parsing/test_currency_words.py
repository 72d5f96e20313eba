"""Currency signs and names, and sums of money as they are written around the world."""

# ruff: noqa: RUF001 - full-width characters are the subject
from __future__ import annotations

import pytest
from iso4217 import Currency

from passby.node.parsing.currency_words import currencies_named, is_currency_word
from passby.node.parsing.numbers import parse_number
from passby.node.parsing.prices import UnclearCurrency, decimals_of, parse_money, parse_price
from passby.protocol.errors import UsageError


@pytest.mark.parametrize(
    ("text", "home", "minor", "currency"),
    [
        ("¥1,500", "JPY", 1500, "JPY"),
        ("¥15", "CNY", 1500, "CNY"),
        ("￥１，５００", "JPY", 1500, "JPY"),
        ("１５００円", "EUR", 1500, "JPY"),
        ("1万5000円", "JPY", 15_000, "JPY"),
        ("2万5千円", "JPY", 25_000, "JPY"),
        ("1.5万円", "JPY", 15_000, "JPY"),
        ("3만원", "KRW", 30_000, "KRW"),
        ("1,500 Japanese yen", "EUR", 1500, "JPY"),
        ("Rs 1,50,000", "INR", 15_000_000, "INR"),
        ("Rs. 1,50,000/-", "INR", 15_000_000, "INR"),
        ("Rs.500", "PKR", 50_000, "PKR"),
        ("₹12,34,567.50", "EUR", 123_456_750, "INR"),
        ("₹५००", "INR", 50_000, "INR"),
        ("500 रुपए", "INR", 50_000, "INR"),
        ("1.5 lakh", "INR", 15_000_000, "INR"),
        ("2 lakh 50 thousand rupees", "INR", 25_000_000, "INR"),
        ("one crore", "INR", 1_000_000_000, "INR"),
        ("500 rupees", "NPR", 50_000, "NPR"),
        ("$1.5k", "USD", 150_000, "USD"),
        ("1,5k €", "USD", 150_000, "EUR"),
        ("2 grand", "GBP", 200_000, "GBP"),
        ("20 quid", "EUR", 2000, "GBP"),
        ("50p", "GBP", 50, "GBP"),
        ("20 pounds", "EGP", 2000, "EGP"),
        ("5 bucks", "CAD", 500, "CAD"),
        ("$20", "MXN", 2000, "MXN"),
        ("$20 CAD", "USD", 2000, "CAD"),
        ("20 US dollars", "CAD", 2000, "USD"),
        ("HK$30", "EUR", 3000, "HKD"),
        ("200 kr.", "DKK", 20_000, "DKK"),
        ("200 kr", "ISK", 200, "ISK"),
        ("R$ 12,50", "EUR", 1250, "BRL"),
        ("R150", "ZAR", 15_000, "ZAR"),
        ("49,99 zł", "EUR", 4999, "PLN"),
        ("RM 50", "MYR", 5000, "MYR"),
        ("S/ 25", "PEN", 2500, "PEN"),
        ("KSh 500", "KES", 50_000, "KES"),
        ("₦5000", "EUR", 500_000, "NGN"),
        ("200 Thai baht", "EUR", 20_000, "THB"),
        ("50 K", "ZMW", 5000, "ZMW"),
    ],
)
def test_money_is_parsed_in_each_countrys_local_notation(
    text: str, home: str, minor: int, currency: str
) -> None:
    assert parse_money(text, home) == (minor, currency)
    assert parse_price(f"{text.removesuffix('.')} each", home)[:2] == (minor, currency)


@pytest.mark.parametrize(
    ("text", "candidate"),
    [("¥1,500", "CNY"), ("Rs 500", "PKR"), ("$5", "CAD"), ("20 kr", "NOK"), ("90 pesos", "CLP")],
)
def test_a_sign_shared_by_several_foreign_currencies_is_ambiguous(
    text: str, candidate: str
) -> None:
    with pytest.raises(UnclearCurrency) as unclear:
        parse_money(text, "EUR")
    assert candidate in unclear.value.codes


@pytest.mark.parametrize(
    "text",
    ["5 km", "2 l", "lamp 5", "5 EUR each", "1,5,000", "1,500k", "2k5", "$5 EUR", "1.234,567.8"],
)
def test_text_that_is_not_a_single_amount_of_money_is_rejected(text: str) -> None:
    with pytest.raises(UsageError):
        parse_money(text, "EUR")


def test_yen_have_no_decimals_whatever_the_decimal_separator_is() -> None:
    assert parse_money("1,500 yen", "EUR", ",") == (1500, "JPY")


def test_a_unit_is_not_mistaken_for_the_local_currency_sign() -> None:
    price = parse_price("2 l for 30 lei", "MDL")
    assert (price.minor, price.currency) == (3000, "MDL")


def test_numbers_may_have_indian_groups_and_full_width_digits() -> None:
    assert parse_number("1,50,000") == 150_000
    assert parse_number("２．５") == 2.5


def test_a_word_like_real_is_a_currency_only_where_it_names_the_local_currency() -> None:
    for word in ("¥", "円", "yen", "₹", "Rs", "Rs.", "quid", "bucks", "kr", "R$", "zł", "₫", "usd"):
        assert is_currency_word(word, "EUR"), word
    for word, home in [("real", "BRL"), ("p", "GBP"), ("R", "ZAR"), ("sol", "PEN"), ("RS", "INR")]:
        assert is_currency_word(word, home), word
        assert not is_currency_word(word, "EUR"), word
    for word in ("lamp", "all", "top", "cup", "try", "km", "l", "", "5"):
        assert not is_currency_word(word, "EUR"), word


@pytest.mark.slow
def test_the_generated_table_matches_the_installed_cldr() -> None:
    from scripts.make_currency_words import TARGET, render

    assert TARGET.read_text(encoding="utf-8") == render()


def test_minor_units_follow_iso_4217_where_cldr_differs() -> None:
    assert (decimals_of("IQD"), decimals_of("RSD"), decimals_of("MGA")) == (3, 2, 2)
    for currency in Currency:
        if currencies_named(currency.code) == (currency.code,):
            assert decimals_of(currency.code) == currency.exponent

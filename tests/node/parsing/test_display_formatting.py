"""Numbers, money, quantities, distances and dates in each language and region."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime

import pytest

from passby.geo.places.reverse_geocode import all_countries
from passby.node.cli import formatting as cli
from passby.node.features.data_export.record_text import ExportFormatter
from passby.node.i18n.catalogue import catalogue
from passby.node.parsing import display_formatting as formats
from passby.node.parsing.ambiguity import AmbiguousInput, habits_of
from passby.node.parsing.prices import parse_money
from passby.node.parsing.region import Region
from passby.node.parsing.times import parse_moment
from passby.node.web import formatting as web
from passby.protocol.i18n import gettext, gettext_plural, use_catalogue, use_formats

AT = datetime(2027, 3, 4, 17, 30, tzinfo=UTC)
NOW = datetime(2026, 11, 1, tzinfo=UTC)
US, GB = Region("US", "us"), Region("GB", "imperial")


@contextmanager
def _in(region: Region, language: str = "en") -> Iterator[None]:
    with use_catalogue(catalogue(language)), use_formats(region):
        yield


@pytest.mark.parametrize(
    ("region", "language", "currency", "expected"),
    [
        (Region(), "en", "EUR", "150,000|150000.50 EUR|€150 000.50|2027-03-04 17:30"),
        (Region("NL"), "en", "EUR", "150,000|150000.50 EUR|€150 000.50|2027-03-04 17:30"),
        (Region(), "de", "EUR", "150.000|150.000,50 EUR|150.000,50 €|2027-03-04 17:30"),
        (Region("DE"), "de", "EUR", "150.000|150.000,50 EUR|150.000,50 €|04.03.2027 17:30"),
        (Region("CH"), "de", "CHF", "150’000|150’000.50 CHF|CHF 150’000.50|04.03.2027 17:30"),
        (US, "en", "USD", "150,000|150,000.50 USD|$150,000.50|03/04/2027 5:30 pm"),
        (US, "en", "CAD", "150,000|150,000.50 CAD|CA$150,000.50|03/04/2027 5:30 pm"),
        (GB, "en", "GBP", "150,000|150,000.50 GBP|£150,000.50|04/03/2027 17:30"),
        (Region("IN"), "en", "INR", "1,50,000|1,50,000.50 INR|₹1,50,000.50|04/03/2027 5:30 pm"),
        (Region("JP"), "en", "JPY", "150,000|15,000,050 JPY|¥15,000,050|2027/03/04 17:30"),
    ],
)
def test_the_language_and_the_country_select_the_formats(
    region: Region, language: str, currency: str, expected: str
) -> None:
    with _in(region, language):
        money = cli.money(15_000_050, currency), web.money(15_000_050, currency)
        shown = "|".join([web.amount(150_000, "H87"), *money, formats.date_time(AT)])
    assert " ".join(shown.split()) == expected


def test_counts_in_german_messages_have_german_separators() -> None:
    with _in(Region(), "de"):
        assert gettext_plural(1500, "{number} day", "{number} days") == "1.500 Tage"
        assert gettext("{peers:,} connected", peers=1500) == "1.500 verbunden"
        assert cli.amount(1500, "MLT") == web.amount(1500, "MLT") == "1,5 l"


@pytest.mark.parametrize(
    ("region", "value", "unit", "expected"),
    [
        (US, 45_359, "GRM", "100 lb"),
        (US, 340, "GRM", "12 oz"),
        (US, 5000, "GRM", "≈11.02 lb"),
        (US, 3785, "MLT", "1 gal"),
        (US, 90, "MIN", "1 h 30 min"),
        (GB, 1137, "MLT", "2 pt"),
        (GB, 907, "GRM", "2 lb"),
        (GB, 5000, "GRM", "5 kg"),
        (GB, 330, "MLT", "330 ml"),
        (Region(None, "imperial"), 1137, "MLT", "1.137 l"),
    ],
)
def test_quantities_are_in_the_users_units(
    region: Region, value: int, unit: str, expected: str
) -> None:
    with _in(region):
        assert cli.amount(value, unit) == web.amount(value, unit) == expected


def test_a_price_stays_in_the_sellers_unit() -> None:
    terms = {"minor": 200, "currency": "USD"}
    with _in(US):
        assert cli.price({**terms, "per_amount": 1000}, "GRM") == "2.00 USD per kg"
    with _in(Region("NL")):
        assert cli.price({**terms, "per_amount": 454, "sold_in": "LBR"}, "GRM") == "2.00 USD per lb"


def test_distances_are_in_miles_in_the_us_and_in_britain() -> None:
    with _in(US):
        assert [cli.distance(metres) for metres in (100, 3218)] == ["330 ft", "2.0 mi"]
        assert web.walk(16_000) == "10 mi"
    with _in(GB):
        assert [cli.distance(metres) for metres in (350, 1450)] == ["380 yd", "0.9 mi"]


def test_american_dates_have_the_month_first() -> None:
    with _in(US):
        assert web.day(AT, NOW) == "March 4, 2027"
        assert formats.with_weekdays("until 03/04/2027?") == "until Thursday 03/04/2027?"
        assert formats.clock(AT.replace(hour=0)) == "12:30 am"


@pytest.mark.parametrize(("region", "language"), [(US, "en"), (Region("DE"), "de")])
def test_suggested_commands_form_values_and_exports_use_one_number_format_in_every_locale(
    region: Region, language: str
) -> None:
    export = ExportFormatter()
    with _in(region, language):
        assert cli.typed_money(150_000, "EUR") == export.money(150_000, "EUR") == "1500.00 EUR"
        assert cli.typed_amount(4536, "GRM") == export.amount(4536, "GRM") == "4.536 kg"
        assert web.typed_amount(4536, "GRM") == "4.536 kg"
        assert web.plain_money(150_050, "EUR", point=".") == "1500.50"


def test_the_country_decides_what_a_separator_in_a_price_means() -> None:
    with _in(US.neutral()):
        assert parse_money("$1,500", "USD") == (150_000, "USD")
    with _in(Region("DE"), "de"):
        assert parse_money("1.500 €", "EUR") == (150_000, "EUR")
    with _in(Region("DE")), pytest.raises(AmbiguousInput):
        parse_money("1.500 €", "EUR")


@pytest.mark.slow
@pytest.mark.parametrize("language", ["en", "de"])
def test_formatted_money_and_times_parse_back_to_the_same_values_in_every_country(
    language: str,
) -> None:
    now_ms, at_ms = (int(moment.timestamp()) * 1000 for moment in (NOW, AT))
    for country in [*all_countries(), "ZZ"]:
        with _in(Region(country), language):
            assert parse_money(cli.money(123_456_750, "EUR")) == (123_456_750, "EUR"), country
            order = habits_of(language).month_first
            assert parse_moment(formats.date_time(AT), now_ms, UTC, month_first=order) == at_ms, (
                country
            )

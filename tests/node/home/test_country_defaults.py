"""A new data directory takes its settings from its country, and an existing one keeps its own."""

from __future__ import annotations

import json
import shlex
from pathlib import Path

import pytest

from passby.geo.places.reverse_geocode import all_countries
from passby.node.cli import formatting, run
from passby.node.home.config import load
from passby.node.home.country_defaults import currency_of
from passby.node.home.data_directory import Home
from passby.node.parsing.ambiguity import UNKNOWN, habits_of
from passby.node.parsing.prices import decimals_of
from passby.node.parsing.region import Region
from passby.protocol.i18n import use_formats

Capture = pytest.CaptureFixture[str]

_OLD_CONFIG_IN_PORTLAND = """\
# passby: this node's choices. `passby config check` reads it over.

name = "Pat"
cell = "8828f00355fffff"

# the currency of a price typed without one, ISO 4217
currency = "EUR"

# what a quart is: us or imperial; asked when first needed
# measure =

# the language of dates and words
language = "en"
"""


def _init(home: Path, place: str, *options: str) -> None:
    assert (
        run(["init", "--name", "A", f"--at={place}", "--yes", *options, "--home", str(home)]) == 0
    )


@pytest.mark.parametrize(
    ("place", "options", "settings"),
    [
        ("45.5152,-122.6784", (), ("US", "USD", "us")),
        ("Haarlem", (), ("NL", "EUR", None)),
        ("47.37,8.54", (), ("CH", "CHF", None)),
        ("42.70,23.32", (), ("BG", "EUR", None)),
        ("-40,-130", (), (None, "EUR", None)),
        ("53.8,-1.55", ("--currency", "eur", "--measure", "us"), ("GB", "EUR", "us")),
        ("53.8,-1.55", ("--country", "in"), ("IN", "INR", None)),
    ],
)
def test_the_country_determines_the_default_settings_and_flags_override_them(
    tmp_path: Path, capsys: Capture, place: str, options: tuple[str, ...], settings: object
) -> None:
    _init(tmp_path / "h", place, "--json", *options)
    made, config = json.loads(capsys.readouterr().out), Home.open(tmp_path / "h").config()
    assert (config.country, config.currency, config.measure) == settings
    assert (made["country"], made["currency"], made["measure"]) == settings


def test_init_prints_the_country_defaults_and_a_working_command_to_change_the_currency(
    tmp_path: Path, capsys: Capture
) -> None:
    _init(tmp_path / "h", "45.5152,-122.6784")
    shown = capsys.readouterr().out
    assert "Prices are in USD, amounts in US units, and dates look like 12/24/20" in shown
    (hint,) = (line for line in shown.splitlines() if "config set" in line)
    assert run(shlex.split(hint[hint.index("config set") :].replace("USD", "CAD"))) == 0
    assert Home.open(tmp_path / "h").config().currency == "CAD"


def test_an_old_config_without_a_country_keeps_its_currency_and_formats(tmp_path: Path) -> None:
    (tmp_path / "config.toml").write_text(_OLD_CONFIG_IN_PORTLAND)
    config = load(tmp_path / "config.toml", strict=True)
    assert (config.country, config.currency, config.measure) == (None, "EUR", None)
    with use_formats(Region.in_home(tmp_path)):
        assert formatting.money(150_000, "EUR") == "1500.00 EUR"
        assert formatting.amount(4536, "GRM") == "4.536 kg"
        assert formatting.distance(1450) == "1.4 km"
        assert formatting.day(1_797_336_000_000).startswith("2026-12-1")
        assert habits_of(config.language, config.currency) == UNKNOWN


def test_every_country_has_a_currency_in_which_prices_can_be_signed() -> None:
    currencies = {country: currency_of(country) for country in all_countries()}
    assert {country for country, code in currencies.items() if code is None} <= {"AQ"}
    for code in filter(None, currencies.values()):
        assert decimals_of(code) in (0, 2, 3)
    assert (currencies["LS"], currencies["PA"], currencies["EC"]) == ("LSL", "PAB", "USD")

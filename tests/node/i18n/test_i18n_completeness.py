"""No command, help text or page shows English to a German user."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import click
import pytest
from scripts import texts
from tests.node.i18n import in_german
from tests.node.i18n.in_german import TABLES, Street, first_occurrences, untranslated_words

from passby.node.cli import formatting
from passby.node.home.config import Config
from passby.node.home.initialize import create_home
from passby.node.i18n.catalogue import MARKED, SwitchableCatalogue, catalogue
from passby.node.parsing.amounts import TypedAmount, parse_amount
from passby.node.parsing.display_formatting import show_amount
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural, use_catalogue
from passby.protocol.units import Unit


@pytest.fixture(scope="module")
def street(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Street]:
    with in_german.street(tmp_path_factory.mktemp("g")) as there:
        yield there


def test_untranslated_english_is_detected_in_every_position() -> None:
    with use_catalogue(catalogue(MARKED)):
        assert untranslated_words(_("Anna is no text of ours")) == [
            "Anna",
            "is",
            "no",
            "text",
            "of",
            "ours",
        ]
        assert untranslated_words(_("in {span}", span="3 days")) == ["days"]
        assert untranslated_words(_("Save") + ", promised") == ["promised"]
        assert untranslated_words(gettext_plural(2, "{number} moon", "{number} moons")) == ["moons"]
        assert untranslated_words(f"passby trade list  {_('Save')} or not") == ["or", "not"]
        assert untranslated_words(_("in {span}", span=formatting.span(3 * 86_400))) == []


@pytest.mark.long
@pytest.mark.e2e
def test_no_command_or_page_shows_english_in_the_german_locale(street: Street) -> None:
    faults = first_occurrences(
        [*street.untranslated_in_pages(), *street.untranslated_in_commands()]
    )
    assert not faults, "\n".join(faults)


def test_every_cli_command_is_checked_for_english_or_listed_as_an_exception() -> None:
    typed = [line.partition(": ")[2] + " " for line in TABLES["typed"].splitlines()]
    left_out = {
        words
        for words, command in in_german.commands()
        if not isinstance(command, click.Group)
        and not any(line.startswith(f"{words} ") for line in [*typed, "trade show "])
    }
    assert left_out == {line.partition(":")[0] for line in TABLES["not typed"].strip().split("\n")}


@pytest.mark.slow
def test_no_help_text_contains_english(tmp_path: Path) -> None:
    config = Config(name="Eva", cell="881969c9b7fffff", language=MARKED)
    home, _ = create_home(tmp_path / "h", config, now_ms=0)
    faults = first_occurrences(in_german.untranslated_help(home.path))
    assert not faults, "\n".join(faults)


@pytest.mark.slow
def test_no_german_translation_is_copied_english() -> None:
    typed = re.compile(r"`[^`]*`|\{[^}]*\}|\"[^\"]*\"|„[^“]*“|passby .*")
    english = re.compile(r"\b(?:the|you|your|and|with|this|there|are|have|what|is|not)\b")
    said = (str(one.string) for one in texts.read(texts.files()[0]) if one.id)
    assert [text for text in said if english.search(typed.sub("", text))] == []


@pytest.mark.parametrize(
    ("seconds", "english", "german"),
    [
        (0, "0 s", "0 s"),
        (90, "2 min", "2 min"),
        (86_400, "1 day", "1 Tag"),
        (9 * 86_400, "9 days", "9 Tage"),
        (35 * 86_400, "5 weeks", "5 Wochen"),
    ],
)
def test_durations_follow_a_change_of_language(seconds: int, english: str, german: str) -> None:
    spoken = SwitchableCatalogue("en")
    with use_catalogue(spoken):
        assert formatting.span(seconds) == english
        spoken.become("de")
        assert formatting.span(seconds) == german


@pytest.mark.parametrize(
    "amount", [(1, Unit.PIECE), (3, Unit.PIECE), (1, Unit.SEAT), (2, Unit.SEAT)]
)
def test_a_german_amount_can_be_entered_as_it_is_displayed(amount: tuple[int, Unit]) -> None:
    with use_catalogue(catalogue("de")):
        shown = show_amount(TypedAmount(*amount))
    assert re.fullmatch(r"\d (Stück|Platz|Plätze)", shown)
    assert tuple(parse_amount(shown)) == amount

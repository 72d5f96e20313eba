"""Language selection, and a German catalogue that is complete and matches the source."""

from __future__ import annotations

import os
import subprocess
import sys
from functools import cache
from pathlib import Path
from string import Formatter

import pytest
from scripts import texts

from passby.node.i18n.catalogue import catalogue, system_language
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import current_language, gettext_plural, use_catalogue
from passby.protocol.i18n import gettext as _

GERMAN = texts.LOCALE / "de" / "LC_MESSAGES" / "passby.po"


def values_in(template: str) -> list[tuple[str, str | None, str]]:
    try:
        found = list(Formatter().parse(template))
    except ValueError:  # braces that are not a placeholder
        return []
    return sorted((name, spec, how or "") for _, name, spec, how in found if name)


@pytest.mark.parametrize(
    ("environment", "tag"),
    [
        ({}, "en"),
        ({"LANG": "C.UTF-8"}, "en"),
        ({"LANG": "de_DE.UTF-8"}, "de-DE"),
        ({"LANG": "en_GB.UTF-8", "LC_ALL": "de_AT@euro"}, "de-AT"),
        ({"LANGUAGE": "nl:de", "LANG": "de_DE.UTF-8"}, "nl"),
    ],
)
def test_the_language_defaults_to_the_system_language(
    environment: dict[str, str], tag: str
) -> None:
    assert system_language(environment) == tag


UNREADABLE = "Could not read {path}: {reason}."


def test_a_message_is_translated_into_the_current_language() -> None:
    with use_catalogue(catalogue("de-AT")):
        assert current_language() == "de"
        assert _(UNREADABLE, path="{x}", reason=1) != "Could not read {x}: 1."
        assert _("") == ""
    assert _(UNREADABLE, path="{x}", reason=1) == "Could not read {x}: 1."
    assert [gettext_plural(n, "{number} chain", "{number} chains") for n in (1, 2000)] == [
        "1 chain",
        "2,000 chains",
    ]


def test_error_messages_and_hints_are_translated() -> None:
    text = "There is none of this item left."
    with use_catalogue(catalogue("de")):
        refusal = RefusedError(text, "Choose a smaller amount.")
    assert (refusal.message, refusal.hint) == (
        "Von diesem Artikel ist nichts mehr übrig.",
        "Wähle eine kleinere Menge.",
    )


def test_a_language_without_a_catalogue_falls_back_to_english() -> None:
    assert [catalogue(tag) for tag in ("en-GB", "tlh", "", "../de")] == [None] * 4


all_texts = cache(texts.all_texts)  # it parses all of the source


@pytest.mark.slow
def test_every_message_has_a_german_translation_with_the_same_placeholders() -> None:
    held = texts.read(GERMAN)
    faults = []
    for text in all_texts():
        ours = (text,) if isinstance(text, str) else text
        known = held.get(ours[0])
        theirs = known.string if known is not None and known.string else ()
        theirs = (theirs,) if isinstance(theirs, str) else tuple(theirs)
        # A message with a plural has one entry with both forms.
        if len(theirs) < len(ours) or not all(theirs):
            faults.append(("missing", text))
        elif [values_in(form) for form in ours] != [
            values_in(form) for form in theirs[: len(ours)]
        ]:
            faults.append(("other values", text))
    assert not faults


@pytest.mark.slow
def test_the_compiled_catalogue_matches_its_source() -> None:
    assert GERMAN.with_suffix(".mo").read_bytes() == texts.mo_bytes(texts.read(GERMAN))


@pytest.mark.e2e
def test_a_data_directory_created_in_german_keeps_using_german(tmp_path: Path) -> None:
    def run_cli(*words: str, language: str) -> str:
        done = subprocess.run(
            [sys.executable, "-m", "passby.node.cli", "--home", str(tmp_path / "home"), *words],
            env={**os.environ, "LANG": language, "LC_ALL": language, "LANGUAGE": ""},
            capture_output=True,
            text=True,
            check=False,
        )
        return done.stdout + done.stderr

    made = run_cli("init", "--name", "Eva", "--at", "52.375,4.884", "--yes", language="de_DE.UTF-8")
    assert "Diese 24 Wörter sind deine Wiederherstellungsphrase." in made
    assert "Der Knoten in" in run_cli("status", language="C.UTF-8")
    assert "Etwas verkaufen." in run_cli("offer", "--help", language="C.UTF-8")
    assert '"message": "The node in' in run_cli("status", "--json", language="de_DE.UTF-8")
    assert "language ist jetzt en." in run_cli(
        "config", "set", "language", "en", language="C.UTF-8"
    )
    assert "The node in" in run_cli("status", language="de_DE.UTF-8")


@pytest.mark.slow
def test_translatable_labels_are_extracted_from_the_cli_feature_and_lab_packages() -> None:
    places = all_texts()
    for label, folder in (
        ("Alert {id}", "node/features/saved_searches"),
        ("location", "node/features/items"),
        ("latency p50", "node/lab"),
        ("cell", "node/cli"),
    ):
        assert any(place.startswith(folder) for place in places[label]), label


def test_the_german_for_public_discovery_is_always_online_suche() -> None:
    """The catalogue must use the one term "Online-Suche" for this feature."""
    for entry in GERMAN.read_text(encoding="utf-8").replace('"\n"', "").split("\n\n"):
        english, _, german = entry.lower().partition("msgid")[2].partition("msgstr")
        assert "public discovery" not in english or "online-suche" in german, entry

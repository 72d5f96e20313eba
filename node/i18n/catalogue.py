"""Detect the user's language and load its gettext catalogue.

Messages are written in English in the source code and translated at run time by
`passby.protocol.i18n.gettext`. The translations are standard gettext files in `locale/`.
`scripts/texts.py` extracts the messages and compiles the translations.

This module also provides two pseudo-locales for testing, `PseudoTexts` and `MarkedTexts`.
"""

from __future__ import annotations

import os
from pathlib import Path
from string import Formatter, ascii_letters
from typing import TYPE_CHECKING, Final, cast

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from passby.protocol.i18n import Catalogue


LOCALE: Final = Path(__file__).parent / "locale"
DOMAIN: Final = "passby"
ENGLISH: Final = "en"


def system_language(environment: Mapping[str, str] = os.environ) -> str:
    """Return the system language as a tag such as "de" or "pt-BR", or "en" if none is set.

    The language comes from the first of LANGUAGE, LC_ALL, LC_MESSAGES and LANG that names a locale
    other than "C" or "POSIX".
    """
    for variable in ("LANGUAGE", "LC_ALL", "LC_MESSAGES", "LANG"):
        locale_name = environment.get(variable, "").split(":")[0].split(".")[0].split("@")[0]
        if locale_name and locale_name not in {"C", "POSIX"}:
            return locale_name.replace("_", "-")
    return ENGLISH


def catalogue(tag: str) -> Catalogue | None:
    """Load the translation catalogue for a language tag such as "de" or "pt-BR".

    Returns None for English and for languages that have no translation. The tags "qps" and
    "de-marked" select the pseudo-locales for testing.
    """
    parts = tag.replace("_", "-").split("-")
    if parts[0] == "qps":
        return PseudoTexts()
    if tag == MARKED:
        return MarkedTexts(SwitchableCatalogue("de"))
    if parts[0].lower() == ENGLISH or not parts[0].isalpha():
        return None
    # Imported lazily, so that commands that run in English start without gettext.
    import gettext

    languages = ["_".join([parts[0].lower(), *parts[1:]]), parts[0].lower()]
    try:
        translations = gettext.translation(DOMAIN, LOCALE, languages=languages)
    except OSError:
        return None
    translations.add_fallback(cast("gettext.NullTranslations", _SingularFallback(translations)))
    return translations


class _SingularFallback:
    """Fallback catalogue that looks up a singular message among the plural entries.

    A label such as "cell" may be used both alone and with a count. The catalogue then stores it
    only once, as a plural entry, which a plain `gettext` lookup does not find.
    """

    def __init__(self, texts: Catalogue) -> None:
        self._texts = texts

    def gettext(self, message: str) -> str:
        return self._texts.ngettext(message, message, 1)

    def ngettext(self, msgid1: str, msgid2: str, n: int) -> str:
        return msgid1 if n == 1 else msgid2


class SwitchableCatalogue:
    """A translation catalogue whose language can be switched at run time.

    Long-lived components keep a reference to this object, so they pick up a change of the node's
    language setting.
    """

    def __init__(self, tag: str) -> None:
        self.become(tag)

    def become(self, tag: str) -> None:
        """Switch to the language `tag`, or to English if there is no translation for it."""
        self._texts = catalogue(tag)

    def info(self) -> dict[str, str]:
        """Return the catalogue's metadata, which includes its language tag under "language"."""
        return self._texts.info() if self._texts else {"language": ENGLISH}

    def gettext(self, message: str) -> str:
        """Return the translation of `message` in the current language."""
        return self._texts.gettext(message) if self._texts else message

    def ngettext(self, msgid1: str, msgid2: str, n: int) -> str:
        """Return the translated singular or plural form that matches the count `n`."""
        if self._texts:
            return self._texts.ngettext(msgid1, msgid2, n)
        return msgid1 if n == 1 else msgid2


# Language tag of a right-to-left pseudo-locale whose messages are 40 % longer than in English.
#
# It is used to test the web UI: a layout that works in it also works in German and Arabic. A
# browser selects it by requesting the language "qps".

TAG: Final = "qps"
_VOWELS: Final = frozenset("aeiouAEIOU")


class PseudoTexts:
    """Pseudo-locale catalogue that lengthens each message by doubling its vowels.

    Placeholders in braces are left unchanged.
    """

    def info(self) -> dict[str, str]:
        """Return the catalogue's metadata, which contains only the language tag "qps"."""
        return {"language": TAG}

    def gettext(self, message: str) -> str:
        """Return `message` with its vowels doubled."""
        return _map_literal_text(
            message, lambda letter: 2 * letter if letter in _VOWELS else letter
        )

    def ngettext(self, msgid1: str, msgid2: str, n: int) -> str:
        """Return the singular or plural form for the count `n`, with its vowels doubled."""
        return self.gettext(msgid1 if n == 1 else msgid2)


# Language tag of a pseudo-locale that writes German in full-width letters. Tests use it to detect
# untranslated text, which stays in ASCII.

MARKED: Final = "de-marked"
_TO_FULL_WIDTH: Final = ord("\N{FULLWIDTH LATIN SMALL LETTER A}") - ord("a")


class MarkedTexts:
    """Catalogue wrapper for tests that converts translated messages to full-width letters.

    Messages that the wrapped catalogue lacks are left unchanged, and so are placeholders.
    """

    def __init__(self, texts: Catalogue) -> None:
        self._texts = texts

    def info(self) -> dict[str, str]:
        """Return the catalogue's metadata, which contains only the language tag "de-marked"."""
        return {"language": MARKED}

    def gettext(self, message: str) -> str:
        """Return the translation in full-width letters, or `message` if it is untranslated."""
        return _mark_if_translated(self._texts.gettext(message), message)

    def ngettext(self, msgid1: str, msgid2: str, n: int) -> str:
        """Return the singular or plural form for `n`, in full-width letters if translated."""
        return _mark_if_translated(self._texts.ngettext(msgid1, msgid2, n), msgid1, msgid2)


def _mark_if_translated(translation: str, *originals: str) -> str:
    # Compare by identity: gettext returns the same object for a missing translation, but a
    # different object for a translation that happens to equal the English text.
    if any(translation is original for original in originals):
        return translation
    return _map_literal_text(
        translation,
        lambda letter: chr(ord(letter) + _TO_FULL_WIDTH) if letter in ascii_letters else letter,
    )


def _map_literal_text(template: str, transform: Callable[[str], str]) -> str:
    """Apply `transform` to each character of a format string, except in its placeholders."""
    try:
        parts = list(Formatter().parse(template))
    except ValueError:  # the braces do not form a valid placeholder
        return template
    result = ""
    for literal, field, format_spec, conversion in parts:
        result += "".join(map(transform, literal))
        if field is not None:
            result += (
                "{"
                + field
                + (f"!{conversion}" if conversion else "")
                + (f":{format_spec}" if format_spec else "")
                + "}"
            )
    return result

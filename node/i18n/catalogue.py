"""Which language a person reads, and its catalogue.

Texts stand in the code in English (`passby.protocol.i18n.say`). `locale/` holds the others in
gettext's own form; `scripts/texts.py` collects what is to be said and compiles what is written.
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


def of_system(environment: Mapping[str, str] = os.environ) -> str:
    """Return the language that the system is set to, as a tag: "de", "pt-BR"; English if none."""
    for variable in ("LANGUAGE", "LC_ALL", "LC_MESSAGES", "LANG"):
        named = environment.get(variable, "").split(":")[0].split(".")[0].split("@")[0]
        if named and named not in {"C", "POSIX"}:
            return named.replace("_", "-")
    return ENGLISH


def catalogue(tag: str) -> Catalogue | None:
    """Return the texts of a language; None for English, and for one that nobody has written yet."""
    parts = tag.replace("_", "-").split("-")
    if parts[0] == "qps":
        return PseudoTexts()
    if tag == MARKED:
        return MarkedTexts(HomeLanguage("de"))
    if parts[0].lower() == ENGLISH or not parts[0].isalpha():
        return None
    # A command that speaks English starts without it.
    import gettext

    names = ["_".join([parts[0].lower(), *parts[1:]]), parts[0].lower()]
    try:
        texts = gettext.translation(DOMAIN, LOCALE, languages=names)
    except OSError:
        return None
    texts.add_fallback(cast("gettext.NullTranslations", _FormForOne(texts)))
    return texts


class _FormForOne:
    """Finds a label that is counted elsewhere, "cell": a catalogue has it once, with its plural."""

    def __init__(self, texts: Catalogue) -> None:
        self._texts = texts

    def gettext(self, message: str) -> str:
        return self._texts.ngettext(message, message, 1)

    def ngettext(self, msgid1: str, msgid2: str, n: int) -> str:
        return msgid1 if n == 1 else msgid2


class HomeLanguage:
    """The texts of a language, for whoever keeps them for long: it can become another one."""

    def __init__(self, tag: str) -> None:
        self.become(tag)

    def become(self, tag: str) -> None:
        """Speak this language from now on."""
        self._texts = catalogue(tag)

    def info(self) -> dict[str, str]:
        """Return what it says of itself."""
        return self._texts.info() if self._texts else {"language": ENGLISH}

    def gettext(self, message: str) -> str:
        """Return a text in the language."""
        return self._texts.gettext(message) if self._texts else message

    def ngettext(self, msgid1: str, msgid2: str, n: int) -> str:
        """Return the form for that number."""
        if self._texts:
            return self._texts.ngettext(msgid1, msgid2, n)
        return msgid1 if n == 1 else msgid2


# A language that nobody speaks, 40 % longer than English and written from the right.
#
# Pages are tried in it: what fits there fits in German and in Arabic. Browsers ask for it as "qps".

TAG: Final = "qps"
_VOWELS: Final = frozenset("aeiouAEIOU")


class PseudoTexts:
    """Says each text with its vowels doubled; what stands in braces stays."""

    def info(self) -> dict[str, str]:
        """Return what it says of itself."""
        return {"language": TAG}

    def gettext(self, message: str) -> str:
        """Return a text, longer."""
        return _rewritten(message, lambda letter: 2 * letter if letter in _VOWELS else letter)

    def ngettext(self, msgid1: str, msgid2: str, n: int) -> str:
        """Return the form for that number, longer."""
        return self.gettext(msgid1 if n == 1 else msgid2)


# German in letters of full width, so that a test sees at a glance what no catalogue has said.

MARKED: Final = "de-marked"
_TO_FULL_WIDTH: Final = ord("\N{FULLWIDTH LATIN SMALL LETTER A}") - ord("a")


class MarkedTexts:
    """Marks each text that `texts` has; one that it lacks, and all values, keep their letters."""

    def __init__(self, texts: Catalogue) -> None:
        self._texts = texts

    def info(self) -> dict[str, str]:
        """Return what it says of itself."""
        return {"language": MARKED}

    def gettext(self, message: str) -> str:
        """Return a text, marked."""
        return _marked(self._texts.gettext(message), message)

    def ngettext(self, msgid1: str, msgid2: str, n: int) -> str:
        """Return the form for that number, marked."""
        return _marked(self._texts.ngettext(msgid1, msgid2, n), msgid1, msgid2)


def _marked(said: str, *asked: str) -> str:
    # A text that the catalogue lacks comes back itself; one that is the same in German does not.
    if any(said is one for one in asked):
        return said
    return _rewritten(
        said, lambda one: chr(ord(one) + _TO_FULL_WIDTH) if one in ascii_letters else one
    )


def _rewritten(template: str, write: Callable[[str], str]) -> str:
    """Return a template with each letter written otherwise, but for what stands in braces."""
    try:
        parts = list(Formatter().parse(template))
    except ValueError:  # braces that hold no value
        return template
    said = ""
    for text, name, form, how in parts:
        said += "".join(map(write, text))
        if name is not None:
            said += "{" + name + (f"!{how}" if how else "") + (f":{form}" if form else "") + "}"
    return said

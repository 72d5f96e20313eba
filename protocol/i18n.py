"""Texts for people: a template with values, said in the language of whoever asks.

Code writes English. Whoever answers a person (the command line, the API, the pages) names the
catalogue once, with `use_catalogue`; all that is said below it, errors too, comes in that language.
A
task started meanwhile goes on in it.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Protocol


class Catalogue(Protocol):
    """What is asked of a language; `gettext`'s translations are ones."""

    def info(self) -> dict[str, str]:
        """Return what it says of itself; "language" is its tag."""

    def gettext(self, message: str) -> str:
        """Return the text in the language, or as it is where the catalogue lacks it."""

    def ngettext(self, msgid1: str, msgid2: str, n: int) -> str:
        """Return the form for that number."""


_spoken: ContextVar[Catalogue | None] = ContextVar("spoken", default=None)


@contextmanager
def use_catalogue(catalogue: Catalogue | None) -> Iterator[None]:
    """Say everything in this language inside the block; None is English."""
    before = _spoken.set(catalogue)
    try:
        yield
    finally:
        _spoken.reset(before)


def current_language() -> str:
    """Return the tag of the language in which things are said now: "en", "de"."""
    catalogue = _spoken.get()
    return "en" if catalogue is None else catalogue.info().get("language", "en")


def gettext(template: str, /, **values: object) -> str:
    """Return a text with its values, written as `str.format` takes them.

    A template without values is left as it is, braces too. Catalogues know texts by their
    template, so it is a literal, and never glued from parts.
    """
    catalogue = _spoken.get()
    # Under "" a catalogue keeps what it says of itself.
    said = catalogue.gettext(template) if catalogue and template else template
    return said.format(**values) if values else said


def gettext_plural(number: int, one: str, many: str, /, **values: object) -> str:
    """Return the text for one, or for any other number; `{number}` stands for it in both."""
    catalogue = _spoken.get()
    if catalogue is None:
        said = one if number == 1 else many
    else:
        said = catalogue.ngettext(one, many, number)
    return said.format(number=f"{number:,}", **values)

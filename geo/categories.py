"""Categories: lower-case paths such as "fluids/brake-fluid".

"fluids" takes in all that lies below it, by whole segments: "fluids/coolant", not
"fluidscales". The words are free; a common list can grow without any code knowing it.
"""

from __future__ import annotations

import unicodedata
from functools import lru_cache
from typing import Final

from passby.protocol.errors import Code, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import CATEGORY_DEPTH_MAX

CATEGORIES_REMEMBERED: Final = 1024
"""Texts whose form and ancestors, as categories, are kept at hand."""

SEPARATOR: Final = "/"
_LENGTH_MAX: Final = 64


@lru_cache(maxsize=CATEGORIES_REMEMBERED)
def is_category(text: str) -> bool:
    """Return whether `text` is a category: lower-case letters, digits and "-" between "/".

    A letter may carry vowel and tone signs, and be joined to the next: ผลไม้ is one word.
    """
    segments = text.split(SEPARATOR)
    return (
        len(text) <= _LENGTH_MAX
        and len(segments) <= CATEGORY_DEPTH_MAX
        and text == text.lower()
        and all(
            segment
            and not is_joined(segment[0])
            and all(letter.isalnum() or letter == "-" or is_joined(letter) for letter in segment)
            for segment in segments
        )
    )


def is_joined(letter: str) -> bool:
    """Tell whether a character belongs to the letter before it.

    Such are combining marks (Unicode's categories Mn and Mc), and the two joiners between letters.
    """
    return letter in _JOINERS or (
        not letter.isascii() and unicodedata.category(letter) in {"Mn", "Mc"}
    )


_JOINERS: Final = "\u200c\u200d"
"""Zero width non-joiner and joiner: https://www.unicode.org/versions/Unicode16.0.0/core-spec/
chapter-23/ tells what Persian and Indic scripts need them for."""


def peer_category(text: str) -> str:
    """Return `text`, a category from a peer."""
    # What is remembered is no longer than a category.
    if len(text) > _LENGTH_MAX or not is_category(text):
        raise RemoteError(Code.BAD_PAYLOAD, "a category that is no lower-case path")
    return text


def parse_category(text: str) -> str:
    """Return the category that a person meant: "Fluids / Brake fluid" is "fluids/brake-fluid"."""
    segments = unicodedata.normalize("NFC", text).lower().split(SEPARATOR)
    path = SEPARATOR.join("-".join(segment.split()) for segment in segments)
    if not is_category(path):
        raise UsageError(
            _("{text!r} is no category.", text=text),
            _(
                "Write up to {category_depth_max} words or phrases with {separator} between, "
                "as in fluids/brake-fluid.",
                category_depth_max=CATEGORY_DEPTH_MAX,
                separator=SEPARATOR,
            ),
        )
    return path


@lru_cache(maxsize=CATEGORIES_REMEMBERED)
def ancestors(category: str) -> tuple[str, ...]:
    """Return `category` and all that take it in, the widest first."""
    segments = category.split(SEPARATOR)
    return tuple(SEPARATOR.join(segments[: size + 1]) for size in range(len(segments)))


def takes_in(wide: str, narrow: str) -> bool:
    """Return whether `wide` is `narrow` or lies above it."""
    return narrow == wide or narrow.startswith(wide + SEPARATOR)

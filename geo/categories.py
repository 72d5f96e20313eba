"""Listing categories, which are lower-case paths such as "fluids/brake-fluid".

A category includes its subcategories, compared by whole segments: "fluids" includes
"fluids/coolant" but not "fluidscales". There is no fixed vocabulary, so a common set of categories
can grow without code changes.
"""

from __future__ import annotations

import unicodedata
from functools import lru_cache
from typing import Final

from passby.protocol.errors import Code, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import CATEGORY_DEPTH_MAX

CATEGORIES_REMEMBERED: Final = 1024
"""Maximum number of results cached by each of `is_category` and `ancestors`."""

SEPARATOR: Final = "/"
_LENGTH_MAX: Final = 64


@lru_cache(maxsize=CATEGORIES_REMEMBERED)
def is_category(text: str) -> bool:
    """Return whether `text` is a valid category path.

    A path has at most 64 characters and `CATEGORY_DEPTH_MAX` segments, separated by "/". A segment
    consists of lower-case letters, digits and "-". Combining vowel and tone marks and joiners are
    allowed after its first character, so ผลไม้ is a valid segment.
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
    """Return whether a character attaches to the preceding letter.

    This is true of combining marks (Unicode categories Mn and Mc) and of the zero-width joiner and
    non-joiner.
    """
    return letter in _JOINERS or (
        not letter.isascii() and unicodedata.category(letter) in {"Mn", "Mc"}
    )


_JOINERS: Final = "\u200c\u200d"
"""The zero-width non-joiner and joiner, which Persian and Indic scripts need within words.

See https://www.unicode.org/versions/Unicode16.0.0/core-spec/chapter-23/.
"""


def peer_category(text: str) -> str:
    """Validate a category received from a peer, and return it unchanged.

    Raises:
        RemoteError: `text` is not a valid category path.
    """
    # Check the length first, so that oversized strings never enter the cache of `is_category`.
    if len(text) > _LENGTH_MAX or not is_category(text):
        raise RemoteError(Code.BAD_PAYLOAD, "category must be a lower-case path")
    return text


@lru_cache(maxsize=CATEGORIES_REMEMBERED)
def parse_category(text: str) -> str:
    """Normalise a category typed by the user: "Fluids / Brake fluid" becomes "fluids/brake-fluid".

    Raises:
        UsageError: the result is not a valid category path.
    """
    segments = unicodedata.normalize("NFC", text).lower().split(SEPARATOR)
    path = SEPARATOR.join("-".join(segment.split()) for segment in segments)
    if not is_category(path):
        raise UsageError(
            _("{text!r} is not a valid category.", text=text),
            _(
                "Use up to {category_depth_max} words or phrases separated by {separator},"
                " such as fluids/brake-fluid.",
                category_depth_max=CATEGORY_DEPTH_MAX,
                separator=SEPARATOR,
            ),
        )
    return path


@lru_cache(maxsize=CATEGORIES_REMEMBERED)
def ancestors(category: str) -> tuple[str, ...]:
    """Return all ancestors of `category`, starting at the top level and ending with itself."""
    segments = category.split(SEPARATOR)
    return tuple(SEPARATOR.join(segments[: size + 1]) for size in range(len(segments)))


def includes_category(wide: str, narrow: str) -> bool:
    """Return whether the category `wide` is equal to `narrow` or is one of its ancestors."""
    return narrow == wide or narrow.startswith(wide + SEPARATOR)

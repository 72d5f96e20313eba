"""Case and accent folding, used for all comparisons of the names of items, people and places.

No signature or trade rule depends on folding, so nodes do not have to agree on it. Data that is
stored in folded form, such as the full-text index, records `FOLDING` and is rebuilt when that
version changes.
"""

from __future__ import annotations

import re
import unicodedata
from typing import Final

FOLDING: Final = 2
"""Version of the folding rules. Increment it whenever the output of `folded` changes."""

_REPLACEMENTS: Final = {
    "æ": "ae", "œ": "oe", "ø": "o", "ł": "l", "đ": "d", "ð": "d", "þ": "th", "ħ": "h", "ŧ": "t",
    "\u0131": "i", "i\u0307": "i", "’": "'", "\u02bc": "'",
    "\u00ad": "", "\u200b": "", "\u2060": "", "\ufeff": "",
}  # fmt: skip
"""Replacements for characters that Unicode normalisation does not decompose.

Letters become what people type on a keyboard that lacks them, and invisible characters are removed.
"""
_ACCENTS: Final = re.compile("[\u0300-\u036f\u0591-\u05bd\u05c1\u05c2\u064b-\u0652]")
"""Matches Latin, Greek and Cyrillic accents, and the optional Hebrew and Arabic vowel points.

Marks in other scripts are kept because they change the word: ガス is gas, and カス is dregs.
"""


def lowered(text: str) -> str:
    """Fold the case of `text` and simplify special letters such as "ł", but keep its accents.

    Use this instead of `folded` where accents distinguish words. Character widths are kept too.
    """
    if text.isascii():
        return text.lower()
    text = unicodedata.normalize("NFC", text.casefold())
    for letter, replacement in _REPLACEMENTS.items():
        text = text.replace(letter, replacement)
    return text


def folded(text: str) -> str:
    """Normalise text for comparison, so that "Łódź" becomes "lodz" and "Maß" becomes "mass".

    Removes differences in case, accents, strokes, composition, character width and ligatures.
    Spaces and punctuation are kept.
    """
    if text.isascii():
        return text.lower()
    return lowered(_ACCENTS.sub("", unicodedata.normalize("NFKD", text)))

"""The one way in which names and words of people are compared: things, people, places.

No signature and no rule of a trade depends on it, so nodes need not agree on it. What is kept in
this form, as the index of words, notes `FOLDING` and is made anew once that is another.
"""

from __future__ import annotations

import re
import unicodedata
from typing import Final

FOLDING: Final = 2
"""One more whenever `folded` gives another result for some text."""

_SPELT: Final = {
    "æ": "ae", "œ": "oe", "ø": "o", "ł": "l", "đ": "d", "ð": "d", "þ": "th", "ħ": "h", "ŧ": "t",
    "\u0131": "i", "i\u0307": "i", "’": "'", "\u02bc": "'",
    "\u00ad": "", "\u200b": "", "\u2060": "", "\ufeff": "",
}  # fmt: skip
"""What Unicode does not take apart, as people type it who lack the key; and what nobody sees."""
_ACCENTS: Final = re.compile("[\u0300-\u036f\u0591-\u05bd\u05c1\u05c2\u064b-\u0652]")
"""Of Latin, Greek and Cyrillic letters, and the vowel points that Hebrew and Arabic mostly leave
out. In other scripts a mark makes another word: ガス is gas, and カス is dregs."""


def lowered(text: str) -> str:
    """Return a text as `folded` does, but with its accents: for where they tell two words apart."""
    if text.isascii():
        return text.lower()
    text = unicodedata.normalize("NFC", text.casefold())
    for letter, plain in _SPELT.items():
        text = text.replace(letter, plain)
    return text


def folded(text: str) -> str:
    """Return one form for all ways to write the same letters: "Łódź" is "lodz", "Maß" is "mass".

    Case, accents and strokes make no difference, nor whether a letter is composed, wide or part of
    a ligature. Spaces and punctuation stay.
    """
    if text.isascii():
        return text.lower()
    return lowered(_ACCENTS.sub("", unicodedata.normalize("NFKD", text)))

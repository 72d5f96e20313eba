"""Text in scripts that do not put spaces between words, such as Chinese, Japanese and Thai.

Finding the word boundaries would need a dictionary, so such text is compared by characters instead.
Korean is included because its compounds are written without spaces.
"""

from __future__ import annotations

import re
from typing import Final

_LETTERS: Final = (
    "\u0e01-\u0e4e\u0e81-\u0ecd\u1000-\u103f\u1780-\u17d3"  # Thai, Lao, Myanmar, Khmer
    "\u3005-\u3007\u3041-\u3096\u309d-\u309f\u30a1-\u30fa\u30fc-\u30ff"  # kana
    "\u3400-\u4dbf\u4e00-\u9fff\uf900-\ufaff\U00020000-\U000323af"  # Han
    "\uac00-\ud7a3"  # Hangul
)
_MARKS: Final = "\u0e31\u0e34-\u0e3a\u0e47-\u0e4e\u0eb1\u0eb4-\u0ebc\u0ec8-\u0ecd"
"""Thai and Lao vowel and tone marks, which belong to the preceding letter."""

UNSPACED_CHARACTER: Final = re.compile(f"[{_LETTERS}][{_MARKS}]*")
"""Matches one letter of a script without spaces, with its marks."""


def has_unspaced(text: str) -> bool:
    """Return whether `text` has a letter of a script that is written without spaces."""
    return not text.isascii() and UNSPACED_CHARACTER.search(text) is not None


def space_out(text: str) -> str:
    """Put spaces around each letter of a script without spaces, so that it counts as a word."""
    return text if text.isascii() else UNSPACED_CHARACTER.sub(r" \g<0> ", text)

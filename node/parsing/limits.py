"""Length limits for text that is parsed as an amount, a price, a time or a sentence."""

from __future__ import annotations

from typing import Final

TYPED_MAX: Final = 120
"""Maximum length in characters of a typed amount, price, time or code.

Real input is shorter, and the limit bounds the work of parsing.
"""

SENTENCE_MAX: Final = 400
"""Maximum length in characters of a sentence that is parsed into a name, amount, price and so on.

The name and each of the other parts can have up to 120 characters.
"""

FREE_TEXT_MAX: Final = 8192
"""Maximum length in characters of any typed text, checked before the text is looked at.

It leaves room for the longest description or message and the words around it. Most fields have a
lower limit of their own.
"""

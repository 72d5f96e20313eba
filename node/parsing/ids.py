"""Ids of offers, trades and people, as they are typed: the first digits of a hash."""

from __future__ import annotations

import re
from typing import Final

_ID: Final = re.compile(r"[0-9a-f]{6,64}")
SURE_ID: Final = r"(?!\d+\b)(?:[0-9a-f]{8,64}|(?!(?:\d+[a-f]{2,3}|[a-f]+)\b)[0-9a-f]{6,7})(?!\w)"
"""What is an id and no number with a unit: “4785106c”, but not “1000cc”."""
SHOWN_DIGITS: Final = 8
"""Lists show ids with so many digits, and take fewer; one in 43 has no letter."""


def is_id(text: str) -> bool:
    """Return whether a word can only be an id: “facade” and “decade” may be names."""
    plain = text.strip().lower().rstrip("…")
    return bool(_ID.fullmatch(plain)) and (len(plain) >= SHOWN_DIGITS or not plain.isalpha())


def is_surely_id(text: str) -> bool:
    """Return whether a word is an id, and no number with a unit: “4785106c”, but not “1000cc”."""
    return re.fullmatch(SURE_ID, text.strip().lower().rstrip("…")) is not None

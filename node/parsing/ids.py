"""Recognise ids of listings, trades and people in user input, typed as a hex prefix of a hash."""

from __future__ import annotations

import re
from typing import Final

_ID: Final = re.compile(r"[0-9a-f]{6,64}")
SURE_ID: Final = r"(?!\d+\b)(?:[0-9a-f]{8,64}|(?!(?:\d+[a-f]{2,3}|[a-f]+)\b)[0-9a-f]{6,7})(?!\w)"
"""Regex for a hex id that cannot be a number with a unit: it matches "4785106c", not "1000cc"."""
SHOWN_DIGITS: Final = 8
"""Number of hex digits with which ids are displayed. Shorter prefixes are accepted as input.

About one in 43 ids of this length contains no letter.
"""


def is_id(text: str) -> bool:
    """Return whether `text` looks like an id: 6 to 64 hex digits, with an optional ellipsis.

    Short all-letter words such as "facade" and "decade" are excluded, because they may be names.
    """
    plain = text.strip().lower().rstrip("…")
    return bool(_ID.fullmatch(plain)) and (len(plain) >= SHOWN_DIGITS or not plain.isalpha())


def is_surely_id(text: str) -> bool:
    """Return whether `text` is an id that cannot be mistaken for a number with a unit.

    For example, "4785106c" qualifies, but "1000cc" and plain numbers do not.
    """
    return re.fullmatch(SURE_ID, text.strip().lower().rstrip("…")) is not None

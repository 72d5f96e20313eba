"""When what is lent is due: so long after its hand-over, or with the days that its offer names."""

from __future__ import annotations

from typing import Final


def is_due_with_window(lent_s: int, from_ms: int, until_ms: int, offered_ms: int) -> bool:
    """Tell whether a loan ends with its offer's window, whenever the thing is fetched in it.

    Args:
        lent_s: for how long it is lent.
        from_ms: when the window begins, Unix milliseconds.
        until_ms: when it ends.
        offered_ms: when its lister said so.
    """
    length_s = (until_ms - max(from_ms, offered_ms)) // 1000
    return lent_s > DAY_S and abs(length_s - lent_s) <= _TYPING_S


DAY_S: Final = 86_400
"""A loan of a day or less may begin at any time of its window."""
_TYPING_S: Final = 600
"""Days that have begun are counted from when they were typed, a little before the offer."""

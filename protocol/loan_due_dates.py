"""Decides whether a loan is due a fixed time after the handover or when its offer's window ends."""

from __future__ import annotations

from typing import Final


def is_due_with_window(lent_s: int, from_ms: int, until_ms: int, offered_ms: int) -> bool:
    """Return whether a loan is due when the offer's window ends, regardless of the pickup time.

    This is the case if the loan lasts more than a day and, within ten minutes, as long as the part
    of the window that remained when the offer was published.

    Args:
        lent_s: the duration of the loan in seconds.
        from_ms: the start of the window, in Unix milliseconds.
        until_ms: the end of the window.
        offered_ms: when the offer was published.
    """
    remaining_window_s = (until_ms - max(from_ms, offered_ms)) // 1000
    return lent_s > DAY_S and abs(remaining_window_s - lent_s) <= _TOLERANCE_S


DAY_S: Final = 86_400
"""Seconds in a day. A loan of up to a day may start at any time in its offer's window."""
_TOLERANCE_S: Final = 600
"""Tolerance in seconds when comparing a loan's duration with its offer's window.

If the window has already begun, the duration was measured when the user typed the offer, shortly
before it was published.
"""

"""Limits of the local API, each with its reason.

Sizes are in bytes. Durations have their unit in the name.
"""

from __future__ import annotations

from typing import Final

ANSWER_AWAITED_MAX_S: Final = 30 * 24 * 3600
"""Maximum seconds for which a proposal may await a response or a quote may stay valid.

This equals the time for which undelivered messages are retained.
"""
API_LIST_MAX: Final = 1000
"""Maximum number of elements in one list of an API response."""
API_LEAVE_WITHIN_S: Final = 1
"""Seconds that a node waits at shutdown for API requests in progress to finish."""
WHICH_SHOWN: Final = 4
"""Maximum number of candidates named in a "Which one?" question. The rest are only counted."""

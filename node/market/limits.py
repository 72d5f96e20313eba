"""Limits and intervals for the order books, the full-text index and publishing listings.

Sizes are in bytes. Durations have their unit in the name.
"""

from __future__ import annotations

from typing import Final

# --- Order books -------------------------------------------------------------------------
EXPIRE_EVERY_S: Final = 30
"""Minimum seconds between sweeps for expired listings. Matching also checks expiry itself."""
BOOKS_REST_S: Final = 1.0
"""Seconds without new entries after which a lagging node is considered to have caught up."""


# --- Full-text index ---------------------------------------------------------------------
TEXT_BATCH: Final = 1_024
"""Number of listings per full-text index transaction, which delays a search by about 20 ms."""


# --- Publishing listings, manually and from files ----------------------------------------
API_LOTS_MAX: Final = 500
"""Maximum number of listings in one API request: a single transaction of a few milliseconds."""
LISTED_FOR_S: Final = 30 * 24 * 3600
"""Default lifetime of a listing in seconds (30 days). Stale listings drive users away."""
FILES_FOLLOWED_MAX: Final = 16
"""Maximum number of recent imports whose rows a newly imported file can take over.

Usually only one matters: the previous day's file.
"""

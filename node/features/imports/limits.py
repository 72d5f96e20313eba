"""Limits shared by the modules of the import feature."""

from typing import Final

STOCK_ROWS_MAX: Final = 15_000
"""Maximum number of file rows that are kept in sync with listings: as many as fit into a backup."""
ROWS_PER_COMMIT: Final = 125
"""Maximum number of imported rows that are published in one transaction.

The callbacks after a commit block the event loop for about 0.15 ms per listing.
"""

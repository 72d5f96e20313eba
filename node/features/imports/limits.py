"""Limits shared by the modules of the import feature."""

from typing import Final

STOCK_ROWS_MAX: Final = 15_000
"""Maximum number of file rows that are kept in sync with listings: as many as fit into a backup."""

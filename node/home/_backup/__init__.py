"""The contents of a backup besides the settings and the user's own chains."""

from typing import Final

GUEST_BYTES_MAX: Final = 64 * 2**20
"""Maximum size of a backup that a host accepts from a guest, and so of one that a guest saves."""

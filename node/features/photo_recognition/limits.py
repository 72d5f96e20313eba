"""Bounds of the two programs that this feature starts, and how they say what went wrong."""

from __future__ import annotations

from enum import IntEnum
from typing import Final

FETCHED: Final = 371_585_336
"""Bytes that come from the hub; 100 MB of them stay on the disk."""
HUB_SILENT_S: Final = 30
"""How long the hub may send nothing, unless HF_HUB_DOWNLOAD_TIMEOUT says otherwise."""
FETCH_WITHIN_S: Final = 4 * 3600
"""The whole model over a line of 256 kbit/s. What has come by then is kept."""
LOOK_WITHIN_S: Final = 90
"""A small computer needs five seconds for a photo, and up to four are looked at in one go."""
SHOWN: Final = 3
"""Names to choose from: one line on a phone."""
COMPARED_AT_ONCE: Final = 4
"""Photos of own things that one question looks at for the first time: each takes a second."""
LOOKS_KEPT: Final = 16
"""The last photos, of which it is remembered what they show, 4 KB each: pages ask again."""


class Failed(IntEnum):
    """Exit codes."""

    OFFLINE = 10
    UNREACHED = 11
    CERTIFICATE = 12
    REFUSED = 13
    CHECKSUM = 14
    DISK = 15
    DAMAGED = 16

"""Limits for photo recognition, and the exit codes of its download and inference subprocesses."""

from __future__ import annotations

from enum import IntEnum
from typing import Final

FETCHED: Final = 371_585_336
"""Number of bytes downloaded for the photo model. The quantised model takes 100 MB on disk."""
HUB_SILENT_S: Final = 30
"""Socket timeout for the model download, unless HF_HUB_DOWNLOAD_TIMEOUT overrides it."""
HUB_RETRY_PAUSES_S: Final = (1, 2, 4, 8, 8)
"""Pauses before consecutive retries of the download. Any progress starts the sequence again."""
HUB_RETRY_AFTER_MAX_S: Final = 300
"""Longest `Retry-After` delay that the download waits for. The hub's rate limits last 5 minutes."""
FETCH_WITHIN_S: Final = 4 * 3600
"""Timeout for the whole model download, enough at 256 kbit/s. A partial download is kept."""
LOOK_WITHIN_S: Final = 90
"""Timeout for one inference run, which has up to four photos at 5 s each on a small computer."""
SHOWN: Final = 3
"""Maximum number of names suggested for a photo, so that they fit on one line on a phone."""
COMPARED_AT_ONCE: Final = 4
"""Maximum number of new inventory photos to embed per API request. Each takes about a second."""
LOOKS_KEPT: Final = 16
"""Number of recent photos whose results are cached (4 KB each), since pages repeat requests."""


class Failed(IntEnum):
    """Exit codes with which the download and inference subprocesses report a failure."""

    OFFLINE = 10
    UNREACHED = 11
    CERTIFICATE = 12
    REFUSED = 13
    CHECKSUM = 14
    DISK = 15
    DAMAGED = 16
    INTERRUPTED = 17
    BUSY = 18
    NOT_FOUND = 19
    CA_BUNDLE = 20

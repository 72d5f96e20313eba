"""How photos that may be hostile are held in bounds, and read in a process with little at hand.

Decoders of pictures are where hostile files break in. So the process opens no file, and has so much
memory and time and no more.
"""

from __future__ import annotations

import io
import resource
import sys
from collections.abc import Callable
from typing import Final

from PIL import Image

SHRINK_MEMORY_MAX: Final = 1024**3
"""Memory of the process that makes a photo small: all pixels at once, and a copy."""

FORMATS: Final = ("JPEG", "PNG", "WEBP", "GIF", "AVIF")


def read_confined(read: Callable[[bytes], bytes]) -> int:
    """Write what `read` makes of the photo on the standard input; return the exit code.

    That is 1 if `read` raises what Pillow does for a file that is no picture.
    """
    resource.setrlimit(resource.RLIMIT_CPU, (SHRINK_WITHIN_S, SHRINK_WITHIN_S))
    if sys.platform == "linux":  # elsewhere it counts what was never used
        resource.setrlimit(resource.RLIMIT_AS, (SHRINK_MEMORY_MAX, SHRINK_MEMORY_MAX))
    data = sys.stdin.buffer.read()
    Image.init()
    Image.MAX_IMAGE_PIXELS = None
    # A picture of each kind imports all modules, before no file can be opened.
    for kind in FORMATS:
        made = io.BytesIO()
        Image.new("RGB", (2, 2)).save(made, kind)
        read(made.getvalue())
    resource.setrlimit(resource.RLIMIT_NOFILE, (0, 0))
    try:
        found = read(data)
    except (ValueError, OSError, MemoryError, SyntaxError):
        return 1
    sys.stdout.buffer.write(found)
    return 0


# How large photos may be that a person gives, how many are kept, and how fast they travel.
#
# Sizes are bytes, times carry their unit in the name.

# --- a photo as a person gives it ---------------------------------------------------------
PHOTO_MAX: Final = 32 * 2**20
"""The file of a camera or a phone; few are over 12 MB."""
PHOTO_PIXELS_MAX: Final = 120_000_000
"""The most that phones take; more would need more memory than SHRINK_MEMORY_MAX."""
SHRINK_WITHIN_S: Final = 30
"""A small computer needs three seconds for a large photo."""
SHRUNK_AT_ONCE: Final = 1
"""Photos made small at the same time: each takes a core, and up to SHRINK_MEMORY_MAX."""

"""Limits for untrusted photos, and the restricted process in which they are decoded.

Image decoders are a common target for malicious files. The decoding process therefore cannot open
files, and its CPU time is limited. On Linux, so is its memory.
"""

from __future__ import annotations

import io
import resource
import sys
from collections.abc import Callable
from typing import Final

SHRINK_MEMORY_MAX: Final = 1024**3
"""Memory limit of the image decoding process in bytes. Fits `PHOTO_PIXELS_MAX` pixels."""

FORMATS: Final = ("JPEG", "PNG", "WEBP", "GIF", "AVIF")

TOO_MANY_PIXELS: Final = b"too-many-pixels"
OUT_OF_MEMORY: Final = b"out-of-memory"


class TooManyPixelsError(ValueError):
    """An image is too large to decode. The arguments are its width and height."""


def read_confined(read: Callable[[bytes], bytes]) -> int:
    """Apply resource limits, pass stdin through `read` to stdout, and return the exit code.

    The exit code is 1 if `read` raises one of Pillow's errors for an invalid image, and 0 on
    success. If the image is too large, stdout has `OUT_OF_MEMORY`, or `TOO_MANY_PIXELS` followed by
    the width and height.
    """
    from PIL import Image  # the daemon imports this module only for its limits

    resource.setrlimit(resource.RLIMIT_CPU, (SHRINK_WITHIN_S, SHRINK_WITHIN_S))
    if sys.platform == "linux":  # other systems also count memory that was never used
        resource.setrlimit(resource.RLIMIT_AS, (SHRINK_MEMORY_MAX, SHRINK_MEMORY_MAX))
    data = sys.stdin.buffer.read()
    Image.init()
    Image.MAX_IMAGE_PIXELS = None
    # Decode a sample of each format to trigger all imports while files can still be opened.
    for image_format in FORMATS:
        sample = io.BytesIO()
        Image.new("RGB", (2, 2)).save(sample, image_format)
        read(sample.getvalue())
    resource.setrlimit(resource.RLIMIT_NOFILE, (0, 0))
    try:
        output = read(data)
    except TooManyPixelsError as error:
        sys.stdout.buffer.write(b"%s %d %d" % (TOO_MANY_PIXELS, *error.args))
        return 1
    except MemoryError:
        sys.stdout.buffer.write(OUT_OF_MEMORY)
        return 1
    except (ValueError, OSError, SyntaxError):
        return 1
    sys.stdout.buffer.write(output)
    return 0


# Limits on uploaded photos. Sizes are in bytes, and durations have their unit in the name.

PHOTO_MAX: Final = 80 * 2**20
"""Maximum size of an uploaded image file in bytes. Leaves room for a 200-megapixel JPEG."""
PHOTO_PIXELS_MAX: Final = 120_000_000
"""Maximum number of pixels to decode. More would need more memory than `SHRINK_MEMORY_MAX`.

A JPEG may have many more, because it is decoded at a reduced size.
"""
SHRINK_WITHIN_S: Final = 30
"""Timeout in seconds for processing one photo. A small computer needs 3 s for a large photo."""
SHRUNK_AT_ONCE: Final = 1
"""Maximum number of photos resized concurrently. Each uses a core and up to `SHRINK_MEMORY_MAX`."""

"""Resize a photo and strip its metadata, as a subprocess that is started once per photo.

    stdin:  the image file
    stdout: sketch b12 ‖ length of the small JPEG u32 ‖ small JPEG ‖ large JPEG

`peer_transfer.py` starts this program and validates its output.
"""

from __future__ import annotations

import io
import sys
from typing import Final

from PIL import Image

from passby.node.pictures.decode import decode
from passby.node.pictures.sandbox import read_confined
from passby.protocol.limits import (
    PICTURE_MAX,
    PICTURE_SIDE_MAX,
    SMALL_PICTURE_MAX,
    SMALL_PICTURE_SIDE_MAX,
)

_QUALITIES: Final = (82, 70, 55, 40)


def shrink(data: bytes) -> bytes:
    """Convert an image file into a four-colour placeholder and JPEGs in two sizes.

    The result is in this module's output format.

    Raises:
        ValueError, OSError: the data is not a supported image, or the image has too many pixels.
    """
    flattened = decode(data, PICTURE_SIDE_MAX)
    sketch = flattened.resize((2, 2), Image.Resampling.BOX).tobytes()
    small = _encode_jpeg(flattened, SMALL_PICTURE_SIDE_MAX, SMALL_PICTURE_MAX)
    return (
        sketch
        + len(small).to_bytes(4)
        + small
        + _encode_jpeg(flattened, PICTURE_SIDE_MAX, PICTURE_MAX)
    )


def _encode_jpeg(picture: Image.Image, side: int, max_bytes: int) -> bytes:
    """Encode a JPEG of at most `side` pixels per side and at most `max_bytes` bytes.

    The quality is lowered first, and the dimensions only if that is not enough.
    """
    while True:
        resized = picture.copy()
        resized.thumbnail((side, side), Image.Resampling.LANCZOS)
        for quality in _QUALITIES:
            buffer = io.BytesIO()
            resized.save(buffer, "JPEG", quality=quality, optimize=True)
            if buffer.tell() <= max_bytes:
                return buffer.getvalue()
        side = side * 3 // 4


if __name__ == "__main__":
    sys.exit(read_confined(shrink))

"""Resize a photo and strip its metadata, as a subprocess that is started once per photo.

    stdin:  the image file
    stdout: sketch b12 ‖ length of the small JPEG u32 ‖ small JPEG ‖ large JPEG

`exchange.py` starts this program and validates its output.
"""

from __future__ import annotations

import io
import sys
from typing import Final

from PIL import Image, ImageOps

from passby.node.pictures.sandbox import FORMATS, PHOTO_PIXELS_MAX, read_confined
from passby.protocol.limits import (
    PICTURE_MAX,
    PICTURE_SIDE_MAX,
    SMALL_PICTURE_MAX,
    SMALL_PICTURE_SIDE_MAX,
)

_QUALITIES: Final = (82, 70, 55, 40)
_WHITE: Final = (255, 255, 255)


def shrink(data: bytes) -> bytes:
    """Convert an image file into a colour sketch and two JPEGs, in this module's output format.

    Raises:
        ValueError, OSError: the data is not a supported image, or the image has too many pixels.
    """
    with Image.open(io.BytesIO(data), formats=FORMATS) as opened:
        if opened.width * opened.height > PHOTO_PIXELS_MAX:
            raise ValueError("too many pixels")
        # For a JPEG, decode only as many pixels as are needed.
        opened.draft("RGB", (PICTURE_SIDE_MAX, PICTURE_SIDE_MAX))
        opened.load()
        upright = ImageOps.exif_transpose(opened)
        upright.thumbnail((PICTURE_SIDE_MAX, PICTURE_SIDE_MAX), Image.Resampling.LANCZOS)
        # Make transparent areas white. Copying into a new image also drops all metadata.
        plain = Image.new("RGB", upright.size, _WHITE)
        shown = upright.convert("RGBA")
        plain.paste(shown, mask=shown)
    colours = plain.resize((2, 2), Image.Resampling.BOX).tobytes()
    small = _jpeg(plain, SMALL_PICTURE_SIDE_MAX, SMALL_PICTURE_MAX)
    return colours + len(small).to_bytes(4) + small + _jpeg(plain, PICTURE_SIDE_MAX, PICTURE_MAX)


def _jpeg(picture: Image.Image, side: int, most: int) -> bytes:
    """Encode a JPEG of at most `side` pixels per side and `most` bytes.

    The quality is lowered first, and the dimensions only if that is not enough.
    """
    while True:
        sized = picture.copy()
        sized.thumbnail((side, side), Image.Resampling.LANCZOS)
        for quality in _QUALITIES:
            made = io.BytesIO()
            sized.save(made, "JPEG", quality=quality, optimize=True)
            if made.tell() <= most:
                return made.getvalue()
        side = side * 3 // 4


if __name__ == "__main__":
    sys.exit(read_confined(shrink))

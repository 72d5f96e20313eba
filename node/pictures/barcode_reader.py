"""Reads the bar codes in a photo: the program that `codes.py` starts for each one.

photo on the standard input -> a JSON list of what its codes say, the one in the middle first

`confined.py` says why it is a program of its own.
"""

from __future__ import annotations

import io
import json
import math
import sys
from typing import Final

import zxingcpp
from PIL import Image, ImageOps

from passby.node.pictures.sandbox import FORMATS, PHOTO_PIXELS_MAX, read_confined

CODES_MAX: Final = 16
"""Bar codes taken from one photo: those of a shelf."""

_SIDES: Final = (1600, 4000)
"""Most codes are read in a smaller picture, ten times as fast; small print needs a larger one."""


def read_codes(data: bytes) -> list[str]:
    """Return what the bar codes in a photo say.

    Raises:
        ValueError, OSError: it is no picture that is read here, or too large a one.
    """
    for side in _SIDES:
        with Image.open(io.BytesIO(data), formats=FORMATS) as opened:
            if opened.width * opened.height > PHOTO_PIXELS_MAX:
                raise ValueError("too many pixels")
            opened.draft("L", (side, side))
            grey = ImageOps.exif_transpose(opened).convert("L")
        grey.thumbnail((side, side), Image.Resampling.BOX)
        found = [code for code in zxingcpp.read_barcodes(grey) if not _is_half(code)]
        if found:
            middle = grey.width / 2, grey.height / 2
            found = sorted(found, key=lambda code: _distance(code, middle))
            return list(dict.fromkeys(code.text for code in found))[:CODES_MAX]
    return []


def _is_half(code: zxingcpp.Barcode) -> bool:
    """Tell whether a line has left a slanted EAN-13 at its middle, which reads as a UPC-E."""
    at = code.position
    corner, right, below = ((one.x, one.y) for one in (at.top_left, at.top_right, at.bottom_left))
    is_thin = 16 * math.dist(corner, below) < math.dist(corner, right)
    return is_thin and code.format == zxingcpp.BarcodeFormat.UPCE


def _distance(code: zxingcpp.Barcode, middle: tuple[float, float]) -> float:
    corners = code.position.top_left, code.position.bottom_right
    x, y = (sum(getattr(corner, axis) for corner in corners) / 2 for axis in "xy")
    return float((x - middle[0]) ** 2 + (y - middle[1]) ** 2)


if __name__ == "__main__":
    sys.exit(read_confined(lambda data: json.dumps(read_codes(data)).encode()))

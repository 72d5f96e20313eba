"""Decode the barcodes in a photo, as a subprocess that is started once per photo.

The program reads the photo from stdin and writes a JSON list of the decoded texts to stdout, with
the most central barcode first. `features/items/product_barcodes.py` starts it, and `sandbox.py`
explains why it runs in a separate process.
"""

from __future__ import annotations

import json
import math
import sys
from typing import Final

import zxingcpp
from PIL import Image

from passby.node.pictures.decode import decode
from passby.node.pictures.sandbox import read_confined

CODES_MAX: Final = 16
"""Maximum number of barcodes returned for one photo. Enough for a photo of a shelf."""

_SCAN_SIZES_PX: Final = (1600, 4000)
"""Image sizes to try in turn, in pixels along the longer side.

Most barcodes can be read at the smaller size, which is ten times faster. Small print needs the
larger size.
"""


def read_codes(data: bytes) -> list[str]:
    """Return the distinct texts of up to `CODES_MAX` barcodes in a photo, most central first.

    Raises:
        ValueError, OSError: the data is not a supported image, or the image has too many pixels.
    """
    for side in _SCAN_SIZES_PX:
        grey = decode(data, side, Image.Resampling.BOX).convert("L")
        barcodes = [code for code in zxingcpp.read_barcodes(grey) if not _is_half_ean13(code)]
        if barcodes:
            centre = grey.width / 2, grey.height / 2
            barcodes = sorted(barcodes, key=lambda code: _squared_distance(code, centre))
            return list(dict.fromkeys(code.text for code in barcodes))[:CODES_MAX]
    return []


def _is_half_ean13(code: zxingcpp.Barcode) -> bool:
    """Return whether a result is probably half of a slanted EAN-13, misread as a UPC-E.

    This happens when a scan line leaves the barcode at its centre.
    """
    position = code.position
    corner, right, below = (
        (point.x, point.y)
        for point in (position.top_left, position.top_right, position.bottom_left)
    )
    is_thin = 16 * math.dist(corner, below) < math.dist(corner, right)
    return is_thin and code.format == zxingcpp.BarcodeFormat.UPCE


def _squared_distance(code: zxingcpp.Barcode, centre: tuple[float, float]) -> float:
    corners = code.position.top_left, code.position.bottom_right
    x, y = (sum(getattr(corner, axis) for corner in corners) / 2 for axis in "xy")
    return float((x - centre[0]) ** 2 + (y - centre[1]) ** 2)


if __name__ == "__main__":
    sys.exit(read_confined(lambda data: json.dumps(read_codes(data)).encode()))

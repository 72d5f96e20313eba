"""Conversion of text files saved as UTF-16, or as UTF-8 with a byte order mark, to plain UTF-8."""

from __future__ import annotations

import codecs
from typing import Final

_UTF_16_BOMS: Final = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)


def in_utf_8(data: bytes) -> bytes:
    """Convert UTF-16 text to UTF-8, or strip the byte order mark (BOM) from UTF-8 text.

    UTF-16 without a BOM is detected by a zero byte in the first character. Any other data is
    returned unchanged.
    """
    if data[:2] in _UTF_16_BOMS:
        return data.decode("utf-16", "replace").encode()
    for codec, high_byte in (("utf-16-le", data[1:2]), ("utf-16-be", data[:1])):
        if high_byte == b"\0":
            return data.decode(codec, "replace").encode()
    return data.removeprefix(codecs.BOM_UTF8)

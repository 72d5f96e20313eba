"""Text files as editors save them: as UTF-8 with a mark or without, or as UTF-16."""

from __future__ import annotations

import codecs
from typing import Final

_UTF_16: Final = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)


def in_utf_8(data: bytes) -> bytes:
    """Return the bytes of a text as UTF-8 without a mark; what is no UTF-16 stays as it is.

    Without a mark, the first letter tells: half of it is zero.
    """
    if data[:2] in _UTF_16:
        return data.decode("utf-16", "replace").encode()
    for codec, half in (("utf-16-le", data[1:2]), ("utf-16-be", data[:1])):
        if half == b"\0":
            return data.decode(codec, "replace").encode()
    return data.removeprefix(codecs.BOM_UTF8)

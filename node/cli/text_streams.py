"""Makes the standard streams safe in any locale.

Text for people is written in the locale's encoding, with an approximation of each character that
the encoding lacks. Exports are always UTF-8. Every command imports this module, so it must load
quickly.
"""

from __future__ import annotations

import codecs
import io
import sys
from contextlib import suppress
from typing import Final

_APPROXIMATE: Final = "passby-approximate"
_REFUSE: Final = "passby-refuse"
_ASCII_FORMS: Final = {
    **dict.fromkeys("“”„«»", '"'),
    **dict.fromkeys("\u2018\u2019\u201a\u2039\u203a", "'"),
    **dict.fromkeys("–—\u2212─", "-"),
    **dict.fromkeys("·•★", "*"),
    **dict(zip("ŁłØøĐđı×│≈\u2044", "LlOoDdix|~/", strict=True)),
    **dict(zip("€£₹→←", ("EUR", "GBP", "INR", "->", "<-"), strict=True)),
    **dict(zip("ßÆæŒœ", ("ss", "AE", "ae", "OE", "oe"), strict=True)),
}
"""Replacements for common characters that have no Unicode decomposition."""
_ESCAPED_BYTES: Final = range(0xDC80, 0xDD00)
"""The lone surrogates that stand for undecodable bytes in file names (PEP 383)."""


def configure_streams() -> None:
    """Stop stdout and stderr from failing on any text, and make stdin reject undecodable input."""
    codecs.register_error(_APPROXIMATE, _approximate)
    codecs.register_error(_REFUSE, _refuse)
    for stream, handler in (
        (sys.stdin, _REFUSE),
        (sys.stdout, _APPROXIMATE),
        (sys.stderr, _APPROXIMATE),
    ):
        if isinstance(stream, io.TextIOWrapper):
            with suppress(io.UnsupportedOperation):  # the caller has already read from stdin
                stream.reconfigure(errors=handler)


def use_utf8_output() -> None:
    """Write the rest of stdout in UTF-8, for an export or another file format."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(encoding="utf-8", errors=sys.stdout.errors)


def _approximate(error: UnicodeError) -> tuple[str | bytes, int]:
    """Replace the first character that cannot be encoded. A file name gets its own byte back."""
    import unicodedata

    assert isinstance(error, UnicodeEncodeError)
    char = error.object[error.start]
    if ord(char) in _ESCAPED_BYTES:
        return bytes([ord(char) - 0xDC00]), error.start + 1
    replacement = "".join(
        part if part.isascii() else _ASCII_FORMS.get(part, "?")
        for part in unicodedata.normalize("NFKD", char)
        if part.isprintable() and not unicodedata.combining(part)
    )
    return replacement, error.start + 1


def _refuse(error: UnicodeError) -> tuple[str, int]:
    from passby.node.parsing.typed_text import undecodable_error

    assert isinstance(error, UnicodeDecodeError)
    # The input is not quoted, because it may be a recovery phrase.
    raise undecodable_error(
        error.object[error.start : error.end].decode("ascii", "surrogateescape")
    )

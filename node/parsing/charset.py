"""Detect the encoding of an imported text file (Unicode or a legacy code page)."""

from __future__ import annotations

import codecs
import re
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from pathlib import Path


class Encoding(NamedTuple):
    """A text encoding: its Python codec name and the name that is shown to users."""

    codec: str
    name: str


UTF_8: Final = Encoding("utf-8-sig", "UTF-8")
_BOMS: Final = (
    (codecs.BOM_UTF8, UTF_8),
    (codecs.BOM_UTF32_LE, Encoding("utf-32", "UTF-32")),
    (codecs.BOM_UTF16_LE, Encoding("utf-16", "UTF-16")),
    (codecs.BOM_UTF16_BE, Encoding("utf-16", "UTF-16")),
)
"""Byte order marks and their encodings. UTF-32 precedes UTF-16, whose mark is a prefix of it."""
_WESTERN: Final = frozenset(
    "äöüßÄÖÜéèêëàâçîïôûùœæñíóúáåøãõÉÈÊÀÇÑÁÍÓÚÅØÆŒ¿¡€£§°½¼¾²³’“”„«»–—…·ªº®™×\u00a0"
)
_EASTERN: Final = frozenset(
    "ąćęłńóśźżĄĆĘŁŃÓŚŹŻčďěňřšťůžýáíéúđČĎĚŇŘŠŤŽÁÍÉÚĐőűöüÖÜŐŰäßâăîşţ€„”“’–—§°\u00a0"
)
_CODE_PAGES: Final = (
    (Encoding("cp1252", "Windows-1252"), _WESTERN),
    (Encoding("mac_roman", "Mac Roman"), _WESTERN),
    (Encoding("cp858", "DOS 858"), _WESTERN),
    (Encoding("cp1250", "Windows-1250"), _EASTERN),
)
"""Candidate code pages, most common first, with the non-ASCII characters expected in their text."""
_CHUNK_BYTES: Final = 1 << 20
"""Number of bytes to read at a time.

The code page is detected from the first chunk that is not valid UTF-8.
"""
_PLAUSIBLE_FRACTION_MIN: Final = 0.9
"""Fraction of the non-ASCII characters that must be plausible for a code page to be chosen."""


def encoding_of(path: Path) -> Encoding:
    """Detect the encoding of the text file at `path`, falling back to UTF-8.

    Raises:
        OSError: the file cannot be read.
    """
    with path.open("rb") as file:
        first_chunk = file.read(_CHUNK_BYTES)
        for bom, encoding in _BOMS:
            if first_chunk.startswith(bom):
                return encoding
        if b"\0" in first_chunk:
            # In UTF-16 without a byte order mark, every other byte of ASCII text is zero.
            even, odd = first_chunk[0::2].count(0), first_chunk[1::2].count(0)
            if max(even, odd) > len(first_chunk) // 8 and min(even, odd) * 8 < max(even, odd):
                return Encoding("utf-16-be" if even > odd else "utf-16-le", "UTF-16")
        decoder = codecs.getincrementaldecoder("utf-8")()
        chunk = first_chunk
        while True:
            try:
                decoder.decode(chunk, final=not chunk)
            except UnicodeDecodeError:
                return _guess_code_page(chunk)
            if not chunk:
                return UTF_8
            chunk = file.read(_CHUNK_BYTES)


def _guess_code_page(data: bytes) -> Encoding:
    """Return the code page that decodes `data` most plausibly, or UTF-8 if none is convincing."""
    non_ascii_runs = re.findall(rb"[\x80-\xff]+", data)
    utf8_runs = sum(not _is_invalid_utf8(run) for run in non_ascii_runs if len(run) > 1)
    long_runs = sum(len(run) > _NON_ASCII_RUN_MAX for run in non_ascii_runs)
    # The data is mostly valid UTF-8, or uses a non-Latin alphabet. No candidate code page fits
    # either.
    if utf8_runs * 2 > len(non_ascii_runs) or long_runs * 4 > len(non_ascii_runs):
        return UTF_8
    best, best_score = UTF_8, _PLAUSIBLE_FRACTION_MIN
    for encoding, expected in _CODE_PAGES:
        pairs = _NON_ASCII_PAIR.findall(data.decode(encoding.codec, "replace"))
        plausible = sum(
            char in expected and not _is_unlikely_pair(previous, char) for previous, char in pairs
        )
        if plausible > best_score * len(pairs):
            best, best_score = encoding, plausible / len(pairs)
    return best


def _is_unlikely_pair(previous: str, char: str) -> bool:
    """Return whether `char` is unlikely after `previous`, which suggests the wrong code page.

    Unlikely pairs are a capital after a lower-case letter, an opening or currency sign or a
    fraction after a letter, and a superscript after any letter but "m" (as in m²).
    """
    if char in "²³":
        return previous.isalpha() and previous not in "mM"
    return previous.isalpha() and (
        char in _NEVER_AFTER_LETTER or (previous.islower() and char.isupper())
    )


_NEVER_AFTER_LETTER: Final = frozenset("¿¡£§¼½¾«„“")
"""Characters that never directly follow a letter in correctly decoded text."""
_NON_ASCII_PAIR: Final = re.compile(r"(?s)(?=(.)([^\x00-\x7f]))")
"""Matches each non-ASCII character together with the character before it."""
_NON_ASCII_RUN_MAX: Final = 2
"""Maximum number of consecutive non-ASCII bytes that is typical of a Latin-script word."""


def _is_invalid_utf8(run: bytes) -> bool:
    try:
        run.decode("utf-8")
    except UnicodeDecodeError:
        return True
    return False

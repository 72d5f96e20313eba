"""In which letters a text file was saved: as UTF-8, as UTF-16, or in an old code page."""

from __future__ import annotations

import codecs
import json
import lzma
import re
import zipfile
import zlib
from pathlib import Path
from typing import Any, Final, NamedTuple, NoReturn

from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

IMPORT_FILE_MAX: Final = 64 * 1024 * 1024
"""Bytes of a file: a table of a million products. JSON is held in memory while it is read."""


class Encoding(NamedTuple):
    """How bytes become letters: Python's name for it, and the one that people know."""

    codec: str
    name: str


UTF_8: Final = Encoding("utf-8-sig", "UTF-8")
_MARKS: Final = (
    (codecs.BOM_UTF8, UTF_8),
    (codecs.BOM_UTF32_LE, Encoding("utf-32", "UTF-32")),
    (codecs.BOM_UTF16_LE, Encoding("utf-16", "UTF-16")),
    (codecs.BOM_UTF16_BE, Encoding("utf-16", "UTF-16")),
)
"""Byte order marks; that of UTF-32 begins like that of UTF-16."""
_WESTERN: Final = frozenset(
    "äöüßÄÖÜéèêëàâçîïôûùœæñíóúáåøãõÉÈÊÀÇÑÁÍÓÚÅØÆŒ¿¡€£§°½¼¾²³’“”„«»–—…·ªº®™×\u00a0"
)
_EASTERN: Final = frozenset(
    "ąćęłńóśźżĄĆĘŁŃÓŚŹŻčďěňřšťůžýáíéúđČĎĚŇŘŠŤŽÁÍÉÚĐőűöüÖÜŐŰäßâăîşţ€„”“’–—§°\u00a0"
)
_PAGES: Final = (
    (Encoding("cp1252", "Windows-1252"), _WESTERN),
    (Encoding("mac_roman", "Mac Roman"), _WESTERN),
    (Encoding("cp858", "DOS 858"), _WESTERN),
    (Encoding("cp1250", "Windows-1250"), _EASTERN),
)
"""Code pages, the commonest first, and the letters that stand in lists of goods."""
_CHUNK: Final = 1 << 20
"""Bytes read at once; a code page is told from the first chunk that is not UTF-8."""
_SURE: Final = 0.9
"""Part of the letters beyond ASCII that must be likely ones."""


def encoding_of(path: Path) -> Encoding:
    """Return in which encoding the file at `path` was saved; UTF-8 where nothing fits.

    Raises:
        OSError: the file cannot be read.
    """
    with path.open("rb") as file:
        first = file.read(_CHUNK)
        for mark, encoding in _MARKS:
            if first.startswith(mark):
                return encoding
        if b"\0" in first:
            # Of UTF-16 without a mark, every other byte of plain letters is zero.
            even, odd = first[0::2].count(0), first[1::2].count(0)
            if max(even, odd) > len(first) // 8 and min(even, odd) * 8 < max(even, odd):
                return Encoding("utf-16-be" if even > odd else "utf-16-le", "UTF-16")
        decoder = codecs.getincrementaldecoder("utf-8")()
        chunk = first
        while True:
            try:
                decoder.decode(chunk, final=not chunk)
            except UnicodeDecodeError:
                return _page_of(chunk)
            if not chunk:
                return UTF_8
            chunk = file.read(_CHUNK)


def _page_of(data: bytes) -> Encoding:
    """Return the code page in which `data` holds likely letters."""
    high = re.findall(rb"[\x80-\xff]+", data)
    as_utf8 = sum(not _is_broken(run) for run in high if len(run) > 1)
    words = sum(len(run) > _WORD_RUN for run in high)
    # Some lines of UTF-8, or an alphabet of its own: no western page explains that.
    if as_utf8 * 2 > len(high) or words * 4 > len(high):
        return UTF_8
    best, most = UTF_8, _SURE
    for encoding, likely in _PAGES:
        beyond = _BEYOND.findall(data.decode(encoding.codec, "replace"))
        good = sum(letter in likely and not _is_odd(before, letter) for before, letter in beyond)
        if good > most * len(beyond):
            best, most = encoding, good / len(beyond)
    return best


def _is_odd(before: str, letter: str) -> bool:
    """Tell whether a letter hardly follows the other: then it is a letter of another page.

    There is no capital within a word, and no sign but m² and 1 1/2.
    """
    if letter in "²³":
        return before.isalpha() and before not in "mM"
    return before.isalpha() and (letter in _OPENING or (before.islower() and letter.isupper()))


_OPENING: Final = frozenset("¿¡£§¼½¾«„“")
"""What never stands behind a letter."""
_BEYOND: Final = re.compile(r"(?s)(?=(.)([^\x00-\x7f]))")
"""A letter beyond ASCII, and the one before it."""
_WORD_RUN: Final = 2
"""More letters beyond ASCII than this hardly follow each other in western words."""


def _is_broken(run: bytes) -> bool:
    try:
        run.decode("utf-8")
    except UnicodeDecodeError:
        return True
    return False


def read_document(path: Path) -> Any:
    """Return what a JSON file holds.

    Raises:
        OSError: it cannot be read.
        UsageError: it is too large, or no JSON.
    """
    if path.stat().st_size > IMPORT_FILE_MAX:
        raise UsageError(
            _("{path} is larger than {most} MB.", path=path, most=IMPORT_FILE_MAX // 2**20)
        )
    try:
        text = path.read_text(encoding=encoding_of(path).codec).strip("\ufeff\0 \t\r\n")
    except UnicodeDecodeError:
        raise UsageError(
            _("{path} is in old letters, in which some could be mistaken.", path=path),
            "Save it as UTF-8.",
        ) from None
    if not text:
        raise UsageError(_("{path} is empty.", path=path))
    try:
        return json.loads(text, parse_constant=_refuse)
    except json.JSONDecodeError as error:
        raise UsageError(
            _(
                "{path} is no JSON: line {line}, column {column}.",
                path=path,
                line=error.lineno,
                column=error.colno,
            ),
            "Export it again where it comes from, as JSON.",
        ) from None
    except (ValueError, RecursionError):
        raise UsageError(
            _("{path} holds values that JSON does not have.", path=path),
            "Export it again where it comes from, as JSON.",
        ) from None


def _refuse(value: str) -> NoReturn:
    raise ValueError(value)


# What reading a damaged ZIP archive may raise, of which `zipfile` documents only a part.


DAMAGED_ZIP: Final = (
    zipfile.BadZipFile, zlib.error, lzma.LZMAError, EOFError, LookupError, RuntimeError, OSError,
    ValueError,
)  # fmt: skip
"""LookupError is a part that is missing. One wrong bit can ask for a password or an unknown
compression (RuntimeError), or name another one: lzma has its own error, bz2 raises OSError."""

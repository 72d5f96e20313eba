"""Helpers for imported files: the size limit, a JSON reader and the errors of a damaged ZIP."""

from __future__ import annotations

import json
import lzma
import zipfile
import zlib
from importlib import import_module
from pathlib import Path
from typing import Any, Final, NoReturn

from passby.node.parsing.charset import encoding_of
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

IMPORT_FILE_MAX: Final = 64 * 1024 * 1024
"""Maximum size of an imported file in bytes, enough for a table of a million products.

A JSON file is loaded into memory in full.
"""


def read_document(path: Path) -> Any:
    """Read and parse a JSON file, detecting its encoding.

    Raises:
        OSError: the file cannot be read.
        UsageError: the file is too large, empty, undecodable or not valid JSON.
    """
    if path.stat().st_size > IMPORT_FILE_MAX:
        raise UsageError(
            _("{path} is larger than {most} MB.", path=path, most=IMPORT_FILE_MAX // 2**20)
        )
    try:
        text = path.read_text(encoding=encoding_of(path).codec).strip("\ufeff\0 \t\r\n")
    except UnicodeDecodeError:
        raise UsageError(
            _(
                "{path} uses a legacy text encoding, so some characters could be misread.",
                path=path,
            ),
            "Save it as UTF-8.",
        ) from None
    if not text:
        raise UsageError(_("{path} is empty.", path=path))
    try:
        return json.loads(text, parse_constant=_reject_constant)
    except json.JSONDecodeError as error:
        raise UsageError(
            _(
                "{path} is not valid JSON (line {line}, column {column}).",
                path=path,
                line=error.lineno,
                column=error.colno,
            ),
            "Export it again as JSON from the original app.",
        ) from None
    except (ValueError, RecursionError):
        raise UsageError(
            _("{path} contains values that aren't valid JSON.", path=path),
            "Export it again as JSON from the original app.",
        ) from None


def _reject_constant(value: str) -> NoReturn:
    raise ValueError(value)


try:  # `zipfile` can decompress Zstandard since Python 3.14
    _ZSTD_ERROR: type[Exception] = import_module("compression.zstd").ZstdError
except ImportError:
    _ZSTD_ERROR = zipfile.BadZipFile

DAMAGED_ZIP: Final = (
    zipfile.BadZipFile, zlib.error, lzma.LZMAError, EOFError, LookupError, RuntimeError, OSError,
    ValueError, _ZSTD_ERROR,
)  # fmt: skip
"""Exceptions that reading a corrupt ZIP archive can raise, not all documented by `zipfile`.

LookupError means that a member is missing. A single flipped bit can make the archive require a
password or an unknown compression method (RuntimeError). It can also select a different method, and
then lzma raises its own error and bz2 raises OSError.
"""

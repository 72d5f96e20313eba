"""Checks that typed text is decodable and of a bounded length, before any work is done on it."""

from __future__ import annotations

import re
import sys
from typing import Final

from passby.node.parsing.limits import FREE_TEXT_MAX
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_SURROGATE: Final = re.compile(r"[\ud800-\udfff]")
_QUOTED_MAX: Final = 40
"""Maximum number of characters of the input that an error message quotes."""


def is_undecodable(text: str) -> bool:
    """Return whether text has lone surrogates, which stand for bytes in another encoding."""
    return _SURROGATE.search(text) is not None


def check_decodable(text: str) -> None:
    """Raise `UsageError` if text has bytes that are invalid in the locale's encoding."""
    if is_undecodable(text):
        raise undecodable_error(next(filter(is_undecodable, text.split())))


def undecodable_error(word: str) -> UsageError:
    """Return the error for an undecodable word, with each invalid byte shown in hex."""
    return UsageError(
        _(
            '"{text}" is not valid {encoding} text.',
            text=escape_undecodable(word[:_QUOTED_MAX]),
            encoding=sys.getfilesystemencoding().upper(),
        ),
        _("Check that your terminal's encoding matches LANG and LC_ALL, then type it again."),
    )


def escape_undecodable(text: str) -> str:
    r"""Return text as valid Unicode, with each undecodable byte of a file name written as \xNN."""
    return _SURROGATE.sub(lambda match: f"\\x{ord(match[0]) & 0xFF:02x}", text)


def check_length(text: str) -> None:
    """Raise `UsageError` if text has more than `FREE_TEXT_MAX` characters."""
    if len(text) > FREE_TEXT_MAX:
        raise UsageError(
            _("That text is too long: {length:,} characters.", length=len(text)),
            _("Shorten it, and try again."),
        )

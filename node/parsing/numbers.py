"""Parse numbers with any common separators: 0.5, 0,5, 1.249,50, 1'249.50 and Indian 1,50,000."""

from __future__ import annotations

import re
import unicodedata
from collections import Counter
from collections.abc import Iterable
from fractions import Fraction
from typing import Final

from passby.node.parsing.ambiguity import AmbiguousInput, Mark
from passby.node.parsing.limits import TYPED_MAX
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_INDIAN_GROUPS: Final = r"[1-9][0-9]?(?:,[0-9]{2})+,[0-9]{3}(?![0-9])"
DIGITS: Final = (
    rf"(?:{_INDIAN_GROUPS}(?:\.[0-9]+)?"
    r"|[0-9]+(?:[.,'’\u00a0\u202f][0-9]{3}(?![0-9]))*(?:[.,][0-9]+)?)"
)
"""Regex fragment that matches a number in digits, with optional separators."""
_DIGITS: Final = re.compile(DIGITS)
_GROUP_SEPARATOR: Final = re.compile(r"(?<=[0-9])['’\u00a0\u202f ](?=[0-9]{3}(?![0-9]))")
_NUMBER_BY_DECIMAL_MARK: Final = {
    ".": re.compile(rf"(?:[1-9][0-9]{{0,2}}(?:,[0-9]{{3}})+|{_INDIAN_GROUPS}|[0-9]+)(?:\.[0-9]+)?"),
    ",": re.compile(r"(?:[1-9][0-9]{0,2}(?:\.[0-9]{3})+|[0-9]+)(?:,[0-9]+)?"),
}
_NARROW_FORMS: Final = str.maketrans(
    "\uff0c\uff0e\uff0f\uffe5\uff04\uffe1\uffe6\uffe0\uff4b\u3000\u066b\u066c", ",./¥$£₩¢k .,"
)
"""Maps full-width punctuation and currency signs, and the Arabic separators, to the usual ones."""


def ascii_digits(text: str) -> str:
    """Replace the digits of any script, and full-width separators and signs, by plain ones.

    The result has the same length, so positions in it are valid in `text`.
    """
    if text.isascii():
        return text
    narrow = text.translate(_NARROW_FORMS)
    return "".join(str(unicodedata.decimal(char, char)) for char in narrow)


def meanings(text: str) -> tuple[Fraction | None, Fraction | None]:
    """Parse `text` twice: with a point as the decimal separator, and with a comma.

    Returns both values. A value is None if the text is not a valid number under that convention.
    """
    ungrouped = _GROUP_SEPARATOR.sub("", ascii_digits(text)) if len(text) <= TYPED_MAX else ""
    point = comma = None
    if _NUMBER_BY_DECIMAL_MARK["."].fullmatch(ungrouped):
        point = Fraction(ungrouped.replace(",", ""))
    if _NUMBER_BY_DECIMAL_MARK[","].fullmatch(ungrouped):
        comma = Fraction(ungrouped.replace(".", "").replace(",", "."))
    return point, comma


def parse_number(text: str, mark: Mark | None = None) -> Fraction:
    """Parse a number whose decimal separator may be a point or a comma.

    `mark` gives the decimal separator for ambiguous input. "1.500" is one and a half unless `mark`
    is a comma, because passby itself writes litres and kilograms that way.

    Raises:
        AmbiguousInput: the number is ambiguous, such as "1,000", and `mark` is None.
        UsageError: the text is not a number.
    """
    text = text.strip()
    plain = ascii_digits(text)
    point, comma = meanings(text)
    if point is None or comma is None:
        value = comma if point is None else point
        if value is None:
            raise UsageError(
                _('"{text}" is not a number', text=shown(text)), 'use a format like "3" or "0.5"'
            )
        return value
    if point == comma or mark == "." or (mark is None and "." in plain):
        return point
    if mark == ",":
        return comma
    raise AmbiguousInput(text, (plain.replace(",", ""), plain.replace(",", ".")))


def mark_of(texts: Iterable[str]) -> Mark | None:
    """Infer the decimal separator from the numbers in `texts`, by majority.

    "3,50" and "1.249,50" indicate a comma, whereas "1.500" is ambiguous and is ignored. Returns
    None if there is no evidence or there is a tie.
    """
    votes: Counter[Mark] = Counter()
    for text in texts:
        for digits in _DIGITS.findall(ascii_digits(text[:TYPED_MAX])):
            point, comma = meanings(digits)
            if (point is None) != (comma is None):
                votes["." if comma is None else ","] += 1
    if votes["."] == votes[","]:
        return None
    return "." if votes["."] > votes[","] else ","


def shown(text: str) -> str:
    """Truncate `text` and replace its non-printable characters, for quoting in an error."""
    truncated = text if len(text) <= _QUOTED_LENGTH_MAX else text[: _QUOTED_LENGTH_MAX - 1] + "…"
    return "".join(
        char if char.isprintable() else "\N{REPLACEMENT CHARACTER}" for char in truncated
    )


_QUOTED_LENGTH_MAX: Final = 60

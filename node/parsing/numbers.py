"""Parse numbers with any common decimal and thousands separators: 0.5, 0,5, 1.249,50, 1'249.50."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable
from fractions import Fraction
from typing import Final

from passby.node.parsing.ambiguity import Mark, TwoReadings
from passby.node.parsing.limits import TYPED_MAX
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

DIGITS: Final = r"[0-9]+(?:[.,'’\u00a0\u202f][0-9]{3}(?![0-9]))*(?:[.,][0-9]+)?"
"""Regex fragment that matches a number in digits, with optional separators."""
_DIGITS: Final = re.compile(DIGITS)
_GROUPED: Final = re.compile(r"(?<=[0-9])['’\u00a0\u202f ](?=[0-9]{3}(?![0-9]))")
_WITH_MARK: Final = {
    ".": re.compile(r"(?:[1-9][0-9]{0,2}(?:,[0-9]{3})+|[0-9]+)(?:\.[0-9]+)?"),
    ",": re.compile(r"(?:[1-9][0-9]{0,2}(?:\.[0-9]{3})+|[0-9]+)(?:,[0-9]+)?"),
}


def meanings(text: str) -> tuple[Fraction | None, Fraction | None]:
    """Parse `text` twice: with a point as the decimal separator, and with a comma.

    Returns both values. A value is None if the text is not a valid number under that convention.
    """
    plain = _GROUPED.sub("", text) if len(text) <= TYPED_MAX else ""
    point = comma = None
    if _WITH_MARK["."].fullmatch(plain):
        point = Fraction(plain.replace(",", ""))
    if _WITH_MARK[","].fullmatch(plain):
        comma = Fraction(plain.replace(".", "").replace(",", "."))
    return point, comma


def parse_number(text: str, mark: Mark | None = None) -> Fraction:
    """Parse a number whose decimal separator may be a point or a comma.

    `mark` gives the decimal separator for ambiguous input. "1.500" is one and a half unless `mark`
    is a comma, because passby itself writes litres and kilograms that way.

    Raises:
        TwoReadings: the number is ambiguous, such as "1,000", and `mark` is None.
        UsageError: the text is not a number.
    """
    text = text.strip()
    point, comma = meanings(text)
    if point is None or comma is None:
        found = comma if point is None else point
        if found is None:
            raise UsageError(
                _('"{text}" is not a number', text=shown(text)), 'write it like "3" or "0.5"'
            )
        return found
    if point == comma or mark == "." or (mark is None and "." in text):
        return point
    if mark == ",":
        return comma
    raise TwoReadings(text, (text.replace(",", ""), text.replace(",", ".")))


def mark_of(texts: Iterable[str]) -> Mark | None:
    """Infer the decimal separator from the numbers in `texts`, by majority.

    "3,50" and "1.249,50" indicate a comma, whereas "1.500" is ambiguous and is ignored. Returns
    None if there is no evidence or there is a tie.
    """
    found: Counter[Mark] = Counter()
    for text in texts:
        for digits in _DIGITS.findall(text[:TYPED_MAX]):
            point, comma = meanings(digits)
            if (point is None) != (comma is None):
                found["." if comma is None else ","] += 1
    if found["."] == found[","]:
        return None
    return "." if found["."] > found[","] else ","


def shown(text: str) -> str:
    """Truncate `text` and replace its non-printable characters, for quoting in an error."""
    short = text if len(text) <= _SHOWN_MAX else text[: _SHOWN_MAX - 1] + "…"
    return "".join(
        letter if letter.isprintable() else "\N{REPLACEMENT CHARACTER}" for letter in short
    )


_SHOWN_MAX: Final = 60

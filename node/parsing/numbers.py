"""Numbers as people write them: 0.5, 0,5, 1.249,50, 1'249.50, ½, "two and a half"."""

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
"""A number in digits, for the expressions that look for one."""
_DIGITS: Final = re.compile(DIGITS)
_GROUPED: Final = re.compile(r"(?<=[0-9])['’\u00a0\u202f ](?=[0-9]{3}(?![0-9]))")
_WITH_MARK: Final = {
    ".": re.compile(r"(?:[1-9][0-9]{0,2}(?:,[0-9]{3})+|[0-9]+)(?:\.[0-9]+)?"),
    ",": re.compile(r"(?:[1-9][0-9]{0,2}(?:\.[0-9]{3})+|[0-9]+)(?:,[0-9]+)?"),
}


def meanings(text: str) -> tuple[Fraction | None, Fraction | None]:
    """Return what `text` is with a point before decimals, and with a comma; None for neither."""
    plain = _GROUPED.sub("", text) if len(text) <= TYPED_MAX else ""
    point = comma = None
    if _WITH_MARK["."].fullmatch(plain):
        point = Fraction(plain.replace(",", ""))
    if _WITH_MARK[","].fullmatch(plain):
        comma = Fraction(plain.replace(".", "").replace(",", "."))
    return point, comma


def parse_number(text: str, mark: Mark | None = None) -> Fraction:
    """Return the number in `text`, a point or a comma before its decimals.

    "1.500" is one and a half unless `mark` is a comma, since passby itself writes litres and
    kilograms so.

    Raises:
        TwoReadings: one like 1,000 that means two things, without a `mark`.
        UsageError: not such a number.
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
    """Return what stands before decimals in most of `texts`; None where none of them shows it.

    "3,50" and "1.249,50" show a comma, "1.500" shows nothing.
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
    """Return `text` shortened and printable, to quote it in an error."""
    short = text if len(text) <= _SHOWN_MAX else text[: _SHOWN_MAX - 1] + "…"
    return "".join(
        letter if letter.isprintable() else "\N{REPLACEMENT CHARACTER}" for letter in short
    )


_SHOWN_MAX: Final = 60

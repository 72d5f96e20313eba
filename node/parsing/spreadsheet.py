"""Cells of tables that people open in a spreadsheet: text stays text there, and numbers numbers."""

from __future__ import annotations

import re
from typing import Final

from passby.node.parsing.calendar_words import MONTHS
from passby.node.parsing.prices import decimals_of
from passby.protocol.errors import UsageError

_FORMULA: Final = ("=", "+", "-", "@", "\t", "\r", "\n", "\0", "＝", "＋", "－", "＠")  # noqa: RUF001
"""A spreadsheet runs a cell that begins so as a formula, and a neighbour chooses a lot's name.

These are the characters that OWASP names for CSV injection, full-width ones too.
"""
Cell = str | int | float | None


def cell(value: object) -> str:
    """Return a value as a cell; text that a spreadsheet would run begins with an apostrophe."""
    text = "" if value is None else str(value)
    is_number = isinstance(value, int | float)
    # Some programs cut off blanks at the beginning, and look then.
    is_formula = text.startswith(_FORMULA) or text.lstrip().startswith(_FORMULA)
    return f"'{text}" if is_formula and not is_number else text


_COUNTED: Final = re.compile(r"[\W\d_]*[0-9][\W\d_]*(?:E[0-9]+)?", re.IGNORECASE)
_WITH_MONTH: Final = re.compile(r"(?:[0-9]+\W+)?([^\W\d_]+)\W+[0-9]+")


def text_cell(value: object) -> str:
    """Return words as a cell that stays as it is when a spreadsheet saves it again.

    A thing called "1/2", "007" or "May 31" would come back as a date or another number, so it
    begins with an apostrophe as well.
    """
    text = cell(value)
    month = _WITH_MONTH.fullmatch(text)
    is_taken = _COUNTED.fullmatch(text) or (month and month[1].casefold() in MONTHS)
    return f"'{text}" if is_taken and text == value else text


def plain_text(found: str) -> str:
    """Return what a cell says, without the apostrophe of `text_cell`."""
    return found[1:] if found[:1] == "'" and text_cell(found[1:]) == found else found


def decimal(minor: int, currency: str) -> str:
    """Return money as a number, exactly: 4.00; the currency stands elsewhere."""
    try:
        decimals = decimals_of(currency)
    except UsageError:
        decimals = 0  # a neighbour may name a currency that does not exist
    whole, rest = divmod(minor, 10**decimals)
    return f"{whole}.{rest:0{decimals}}" if decimals else str(whole)

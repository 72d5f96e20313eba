"""Format amounts, money and dates in the user's language, for display only.

Files and rules must use the formatters in `amounts.py` and `prices.py` instead, whose output does
not depend on the language.
"""

from __future__ import annotations

import re
import time

from passby.node.parsing import amounts, prices
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural


def show_amount(amount: amounts.TypedAmount) -> str:
    """Format an amount in the user's language: "473 ml", "3 pc", "2 seats", German "3 Stück".

    `parse_amount` parses the translated text as the same amount.
    """
    english, value = amounts.show_amount(amount), amount.value
    if english == f"{value} pc":
        return _("{value} pc", value=value)
    if english in {f"{value} seat", f"{value} seats"}:
        return gettext_plural(value, "{value} seat", "{value} seats", value=value)
    return english


def show_money(minor: int, currency: str) -> str:
    """Format an amount in minor units as "4.00 EUR", or zero as the translation of "free"."""
    return prices.show_money(minor, currency) if minor else _("free")


def with_weekdays(text: str) -> str:
    """Insert the translated weekday before each YYYY-MM-DD date in `text`.

    People plan by weekday, and seeing it helps them to notice a wrong date.
    """

    def add_weekday(match: re.Match[str]) -> str:
        try:
            weekday = _(time.strftime("%A", time.strptime(match[0], "%Y-%m-%d")))
        except ValueError:  # not a real date, e.g. a part number
            return match[0]
        return _("{weekday} {date}", weekday=weekday, date=match[0])

    return re.sub(r"(?<![\w-])20\d\d-\d\d-\d\d(?![\w-])", add_weekday, text)

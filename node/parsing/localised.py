"""Amounts, money and days in the language that is spoken, for people alone.

Files and rules keep what `amounts.py` and `prices.py` write, which is the same in every home.
"""

from __future__ import annotations

import re
import time

from passby.node.parsing import amounts, prices
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural


def show_amount(amount: amounts.TypedAmount) -> str:
    """Return "473 ml", "3 pc", "2 seats"; in German "3 Stück", which is read back as the same."""
    plain, value = amounts.show_amount(amount), amount.value
    if plain == f"{value} pc":
        return _("{value} pc", value=value)
    if plain in {f"{value} seat", f"{value} seats"}:
        return gettext_plural(value, "{value} seat", "{value} seats", value=value)
    return plain


def show_money(minor: int, currency: str) -> str:
    """Return "4.00 EUR"; "free" for 0."""
    return prices.show_money(minor, currency) if minor else _("free")


def with_weekdays(text: str) -> str:
    """Return a text with the weekday before each date: people plan by that, and see a slip."""

    def named(found: re.Match[str]) -> str:
        try:
            weekday = _(time.strftime("%A", time.strptime(found[0], "%Y-%m-%d")))
        except ValueError:  # the number of a part
            return found[0]
        return _("{weekday} {date}", weekday=weekday, date=found[0])

    return re.sub(r"(?<![\w-])20\d\d-\d\d-\d\d(?![\w-])", named, text)

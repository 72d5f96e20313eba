"""Repeats a loan's deposit at the end of its description, for nodes that lack the deposit field.

The note is always in English and in the neutral money format, so that any device can remove it.
"""

from __future__ import annotations

import re
from typing import Final

from passby.node.parsing.prices import show_money
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import TEXT_MAX

_NOTE: Final = re.compile(r"(?:^|\s)Deposit: [0-9]+(?:\.[0-9]+)? [A-Z]{3}\Z")


def with_deposit_note(text: str | None, deposit_minor: int | None, currency: str) -> str | None:
    """Return a description that ends with the current deposit, unless it would be too long."""
    if not deposit_minor:
        return text
    text = without_deposit_note(text, deposit_minor)
    noted = f"{text or ''} Deposit: {show_money(deposit_minor, currency)}".lstrip()
    return noted if len(noted) <= TEXT_MAX else text


def without_deposit_note(text: str | None, deposit_minor: int | None) -> str | None:
    """Return the part of a description that the user wrote.

    In a listing without a deposit, the user wrote all of it.
    """
    return (_NOTE.sub("", text) or None) if text and deposit_minor else text


def with_translated_deposit_note(text: str, deposit_minor: int | None) -> str:
    """Return a signed description for display, with its deposit note in the reader's language."""
    written = without_deposit_note(text, deposit_minor) or ""
    money = text.removeprefix(written).partition(": ")[2]
    return f"{written} {_('Deposit: {money}', money=money)}".lstrip() if money else text

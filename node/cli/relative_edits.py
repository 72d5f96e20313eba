"""The options of `passby listing edit` that depend on a listing's current price, amount or end."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import click

from passby.node.cli import formatting
from passby.node.cli.option_parsers import amount_option, in_unit, price_option
from passby.node.parsing.datetime_grammar import Now, read_length
from passby.node.parsing.times import local_zone
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.listing_types import LotJson
    from passby.node.cli.framework import F, Session
    from passby.node.parsing.json_value import Json
    from passby.node.parsing.listing_types import PriceJson

_ALTERNATIVES: Final = [
    ["price", "unit_price", "price_by"],
    ["amount", "amount_by"],
    ["until", "extend"],
]
"""Groups of options that set the same field."""


def relative_options(function: F) -> F:
    """Decorate `passby listing edit` with the options that `relative_changes` reads."""
    for name, metavar, text in (
        ("--extend", "SPAN", 'Extend the listing by this long, such as "1 week".'),
        ("--amount-by", "AMOUNT", "Add to the amount, or subtract with -AMOUNT."),
        ("--price-by", "PRICE", "Raise the price by this amount, or lower it with -PRICE."),
        ("--unit-price", "PRICE", "New price for the same quantity as the current price."),
    ):
        function = click.option(name, metavar=metavar, help=text)(function)
    return function


def relative_changes(session: Session, lot: LotJson, options: dict[str, Any]) -> Json:
    """Return the changes to `lot` in the API's format. The amount may be zero or less.

    Raises:
        UsageError: a value is invalid, or two options set the same field.
    """
    for group in _ALTERNATIVES:
        if len(used := [name for name in group if options.get(name)]) > 1:
            first, second, *__ = (f"--{name.replace('_', '-')}" for name in used)
            raise UsageError(_("Give either {first} or {second}.", first=first, second=second))
    changes: Json = {}
    if options.get("unit_price") or options.get("price_by"):
        changes["price"] = _price(session, lot["price"], options)
    if text := options.get("amount_by"):
        sign, size = _signed(text)
        delta = in_unit(amount_option(session, size, None), lot["unit"])
        changes["amount"] = lot["remaining"] + sign * delta
    if text := options.get("extend"):
        start_ms = max(lot["until_ms"] or 0, formatting.now_ms())
        changes["until_ms"] = read_length(text.casefold(), Now(start_ms, local_zone()))
        if changes["until_ms"] is None:
            raise UsageError(_('"{text}" is not a valid time.', text=text), '--extend "1 week"')
    return changes


def _price(session: Session, current: PriceJson, options: dict[str, Any]) -> Json:
    sign, text = (
        (0, options["unit_price"]) if options.get("unit_price") else _signed(options["price_by"])
    )
    typed = price_option(session, text, current["currency"])
    if typed.per is not None or (sign and typed.currency != current["currency"]):
        raise UsageError(
            _("Give just an amount in {currency}, or use --price.", currency=current["currency"])
        )
    minor = current["minor"] + sign * typed.minor if sign else typed.minor
    if minor < 0:
        raise UsageError(
            _("The reduction is more than the current price."), _("Enter the new price, or “free”.")
        )
    if sign and current.get("knots"):
        raise UsageError(_("This price changes over time. Set a new one with --price."))
    return {**current, "minor": minor, "currency": typed.currency, "knots": []}


def _signed(text: str) -> tuple[int, str]:
    return -1 if text.lstrip().startswith("-") else 1, text.strip().lstrip("+-")

"""Apply a price to an amount that may be in another unit, and name the quantity that it is for."""

from __future__ import annotations

import re
from collections.abc import Iterable
from fractions import Fraction
from typing import Any, Final, Literal

from passby.node.parsing.amounts import (
    Measured,
    TypedAmount,
    converted,
    show_amount,
    show_quantity,
)
from passby.node.parsing.unit_table import base_unit_of, in_sold_unit
from passby.protocol.customary_units import CUSTOMARY_CODES
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.price import Price, price_in_unit, sold_in
from passby.protocol.units import LENGTH_UNITS, MM_PER_METRE, Unit


def is_convertible(per: TypedAmount, unit: Unit) -> bool:
    """Return whether a price for the quantity `per` can apply to goods measured in `unit`."""
    return {per.unit, unit} == LENGTH_UNITS or converted(per, unit) is not None


def unit_price(
    terms: Price, per: TypedAmount | Literal["all"] | None, amount: TypedAmount
) -> Price:
    """Return the sum in `terms` as the price of `per`, in a listing of `amount`.

    If `per` is None, pieces and seats are priced individually and measured goods as a whole. The
    price is a `CustomaryPrice` if the priced quantity was typed in a US or imperial unit.

    Raises:
        UsageError: `per` and `amount` measure different things.
    """
    if per is None and amount.unit in (Unit.PIECE, Unit.SEAT):
        per = TypedAmount(1, amount.unit)
    elif per is None or per == "all":
        per = amount
    priced = converted(per, amount.unit, amount.code if isinstance(amount, Measured) else None)
    if priced is not None:
        code = priced.code if isinstance(priced, Measured) else None
        price = Price(terms.minor, priced.value, terms.currency, terms.knots)
        return price_in_unit(price, code if code in CUSTOMARY_CODES else None)
    if not is_convertible(per, amount.unit):
        raise UsageError(
            _(
                "the units don't match: the price is per {per}, but the amount is {amount}",
                per=show_amount(per),
                amount=show_amount(amount),
            ),
            "enter the price in a matching unit, or as a total, such as: 4EUR in all",
        )
    # A listing in whole metres at 1.00 per 40 cm costs 5.00 per 2 m.
    per_mm = per.exact if isinstance(per, Measured) else Fraction(per.value)
    metres, times = (per_mm / MM_PER_METRE).as_integer_ratio()
    knots = tuple((at_ms, minor * times) for at_ms, minor in terms.knots)
    try:
        return Price(terms.minor * times, metres, terms.currency, knots)
    except ValueError as error:
        raise UsageError(_("This price is invalid: {error}.", error=error)) from None


def show_in_sold_unit(amount: int, unit: Unit, price: Price) -> str:
    """Format an amount of a listing in the unit of its price: "100 lb", "3 oz" or "1.5 kg"."""
    code = sold_in(price)
    if code is None:
        return show_amount(TypedAmount(amount, unit))
    return show_quantity(in_sold_unit(amount, code))


def show_per(price: Price, unit: Unit) -> str:
    """Format the quantity that a price is for, as it follows "per": "lb", "kg" or "12 fl oz"."""
    return show_in_sold_unit(price.per_amount, unit, price).removeprefix("1 ")


def coded_per(price: Price, unit: Unit) -> tuple[int | float, str]:
    """Return the quantity that a price is for as a number and a UN/CEFACT code, for exports."""
    code = sold_in(price)
    quantity = None if code is None else in_sold_unit(price.per_amount, code)
    if quantity is None or not quantity.is_exact:
        return price.per_amount, unit.value
    value = quantity.value
    return int(value) if value.denominator == 1 else float(value), quantity.code


def in_finest_unit(amount: TypedAmount, others: Iterable[TypedAmount], price: str) -> TypedAmount:
    """Convert metres to millimetres if a step of 50 cm or a price text "per ft" needs them."""
    is_fine = base_unit_of(re.split(r"[\s/0-9]", price)[-1]) is Unit.MILLIMETRE
    if not is_fine and all(converted(other, amount.unit) for other in others):
        return amount
    return converted(amount, Unit.MILLIMETRE) or amount


_LENGTH_FIELDS: Final = ("amount", "minimum", "per_person", "per_day")


def cut_to_length(lot: dict[str, Any]) -> dict[str, Any]:
    """Convert a new offer that is sold by the metre to millimetres, so that 4.5 m can be bought.

    `lot` is a listing in the local API's format. Other listings are returned unchanged, as is an
    offer with a step size or an inventory item. They stay in metres, which older nodes can read.
    """
    price = lot.get("price")
    if lot["side"] != "offer" or lot["unit"] != Unit.METRE or not price:
        return lot
    if price["per_amount"] >= lot["amount"] or any(map(lot.get, ("step", "thing", "lent_s"))):
        return lot
    lengths = {name: lot[name] * MM_PER_METRE for name in _LENGTH_FIELDS if lot.get(name)}
    prices = {
        name: lot[name] | {"per_amount": lot[name]["per_amount"] * MM_PER_METRE}
        for name in ("price", "lowest")
        if lot.get(name)
    }
    return lot | lengths | prices | {"unit": Unit.MILLIMETRE.value}

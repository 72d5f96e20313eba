"""Recover exact US and imperial quantities from whole grams, millilitres and millimetres.

A pound is 453.59237 g, so 1 lb is signed as 454 g and 10 lb as 4,536 g. No price per gram gives
exact totals for both. A listing that is sold in such a unit names it, and every node then maps an
amount back to the quantity that it was rounded from before it computes a total. See "Customary
units" in docs/reference/protocol/payloads.md.
"""

from __future__ import annotations

from fractions import Fraction
from functools import cache
from itertools import chain
from math import ceil, floor
from typing import Final

from passby.protocol.units import TO_BASE, Unit

_DIVISIONS: Final[dict[str, tuple[int, ...]]] = {
    "ONZ": (1, 4, 10),
    "LBR": (16, 100, 64),
    "STI": (224, 100),
    "OZA": (1, 4, 10),
    "PT": (16, 100, 64),
    "QT": (32, 100, 128),
    "GLL": (128, 100, 512),
    "OZI": (1, 4, 10),
    "PTI": (20, 100, 80),
    "QTI": (40, 100, 160),
    "GLI": (160, 100, 640),
    "INH": (1, 8, 10),
    "FOT": (12, 10, 48),
    "YRD": (36, 10, 144),
}
"""The numbers of equal parts into which people divide each unit, in order of precedence.

The first gives whole ounces, fluid ounces or inches. This table is part of the protocol.
"""
CUSTOMARY_CODES: Final = frozenset(_DIVISIONS)

_STOCK_DRIFT_MAX: Final = 3
"""Largest difference, in base units, between an order and the stock that is put down to rounding.

Orders that overlap in time, or that mix ounces with decimal pounds, can each add half a unit.
"""


def is_customary(code: object, unit: Unit) -> bool:
    """Return whether `code` names a US or imperial unit that converts to the base unit `unit`."""
    return isinstance(code, str) and code in CUSTOMARY_CODES and TO_BASE[code][0] is unit


def size_of(code: str) -> Fraction:
    """Return the exact size of the unit `code` in its base unit."""
    return Fraction(*TO_BASE[code][1:])


def nearest(quantity: Fraction) -> int:
    """Round to the nearest integer, with halves rounded up."""
    return floor(quantity + Fraction(1, 2))


@cache
def _parts(code: str) -> tuple[Fraction, ...]:
    return tuple(size_of(code) / count for count in _DIVISIONS[code])


def exact_amount(amount: int, code: str) -> Fraction:
    """Return the quantity, in base units, that `amount` stands for in a listing sold in `code`.

    The result differs from `amount` by less than one base unit. It equals `amount` if no usual
    fraction of the unit is that close.
    """
    candidates = [nearest(amount / part) * part for part in _parts(code)]
    rounded = (candidate for candidate in candidates if nearest(candidate) == amount)
    adjacent = (candidate for candidate in candidates[:2] if abs(candidate - amount) < 1)
    return next(chain(rounded, adjacent), Fraction(amount))


def fit_to_stock(amount: int, remaining: int, code: str) -> int:
    """Return the amount to order so that rounding errors do not add up in the remaining stock.

    A pound is ordered as 453 g or 454 g, whichever leaves the stock closer to its exact quantity.
    Both cost the same. An order that differs from the whole stock only by rounding takes all of it,
    unless that would cost more.

    Some quantities have only one amount: 0.06 lb is always 27 g, because 28 g stands for an ounce.
    Their rounding error stays in the stock until a later order can correct it.
    """
    exact = exact_amount(amount, code)
    parts = [part for part in _parts(code) if exact % part == 0]
    if not parts or remaining < 1:
        return amount
    stock = exact_amount(remaining, code)
    if abs(remaining - amount) <= _STOCK_DRIFT_MAX and stock <= exact:
        return remaining
    if all(stock % part for part in parts):
        # The stock has drifted. Aim for a nearby quantity in the order's own fractions.
        multiples = [nearest(remaining / part) * part for part in parts]
        nearby = (
            value for value in multiples if abs(nearest(value) - remaining) <= _STOCK_DRIFT_MAX
        )
        stock = next(nearby, stock)

    def stock_error(order: int) -> tuple[Fraction, int]:
        # A tie goes to the smaller order, because `nearest` rounds half a unit of stock up.
        return abs(remaining - order - (stock - exact)), order

    orders = (amount, floor(exact), ceil(exact))
    return min((order for order in orders if exact_amount(order, code) == exact), key=stock_error)

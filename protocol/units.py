"""Base units and conversions, identified by their UN/CEFACT Recommendation 20 codes.

Every amount in the protocol is an integer number of one base unit.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Final


class Unit(StrEnum):
    """A base unit of measurement. Use `rescale` to compare metres with millimetres."""

    MILLILITRE = "MLT"
    GRAM = "GRM"
    PIECE = "H87"
    MINUTE = "MIN"
    SEAT = "IE"
    METRE = "MTR"
    MILLIMETRE = "MMT"
    """For lengths that need fractions of a metre. Older nodes skip listings in this unit."""


SYMBOL: Final[dict[Unit, str]] = {
    Unit.MILLILITRE: "ml",
    Unit.GRAM: "g",
    Unit.PIECE: "pc",
    Unit.MINUTE: "min",
    Unit.SEAT: "seat",
    Unit.METRE: "m",
    Unit.MILLIMETRE: "mm",
}
"""The symbol that is displayed after an amount in each base unit."""

TO_BASE: Final[dict[str, tuple[Unit, int, int]]] = {
    "MLT": (Unit.MILLILITRE, 1, 1),
    "CLT": (Unit.MILLILITRE, 10, 1),
    "DLT": (Unit.MILLILITRE, 100, 1),
    "LTR": (Unit.MILLILITRE, 1000, 1),
    "MTQ": (Unit.MILLILITRE, 1_000_000, 1),
    "QT": (Unit.MILLILITRE, 946_352_946, 1_000_000),
    "QTI": (Unit.MILLILITRE, 1_136_522_500, 1_000_000),
    "PT": (Unit.MILLILITRE, 473_176_473, 1_000_000),
    "PTI": (Unit.MILLILITRE, 568_261_250, 1_000_000),
    "GLL": (Unit.MILLILITRE, 3_785_411_784, 1_000_000),
    "GLI": (Unit.MILLILITRE, 4_546_090_000, 1_000_000),
    "OZA": (Unit.MILLILITRE, 3_785_411_784, 128_000_000),
    "OZI": (Unit.MILLILITRE, 4_546_090_000, 160_000_000),
    "GRM": (Unit.GRAM, 1, 1),
    "KGM": (Unit.GRAM, 1000, 1),
    "TNE": (Unit.GRAM, 1_000_000, 1),
    "LBR": (Unit.GRAM, 453_592_370, 1_000_000),
    "ONZ": (Unit.GRAM, 453_592_370, 16_000_000),
    "STI": (Unit.GRAM, 6_350_293_180, 1_000_000),
    "H87": (Unit.PIECE, 1, 1),
    "C62": (Unit.PIECE, 1, 1),
    "EA": (Unit.PIECE, 1, 1),
    "DZN": (Unit.PIECE, 12, 1),
    "PR": (Unit.PIECE, 2, 1),
    "MIN": (Unit.MINUTE, 1, 1),
    "HUR": (Unit.MINUTE, 60, 1),
    "DAY": (Unit.MINUTE, 1440, 1),
    "IE": (Unit.SEAT, 1, 1),
    "MTR": (Unit.METRE, 1, 1),
    "KMT": (Unit.METRE, 1000, 1),
    "MMT": (Unit.MILLIMETRE, 1, 1),
    "CMT": (Unit.MILLIMETRE, 10, 1),
    "INH": (Unit.MILLIMETRE, 254, 10),
    "FOT": (Unit.MILLIMETRE, 3048, 10),
    "YRD": (Unit.MILLIMETRE, 9144, 10),
}
"""Maps a UN/CEFACT unit code to (base unit, numerator, denominator).

Multiplying an amount by numerator / denominator converts it to the base unit exactly.
"""


def to_base(code: str, numerator: int, denominator: int) -> tuple[Unit, int]:
    """Convert `numerator / denominator` of the UN/CEFACT unit `code` to (base unit, amount).

    The amount is rounded to an integer, with halves rounded up.

    Raises:
        KeyError: `code` is not in `TO_BASE`.
    """
    unit, num, den = TO_BASE[code]
    top, bottom = numerator * num, denominator * den
    return unit, (2 * top + bottom) // (2 * bottom)


LENGTH_UNITS: Final = frozenset({Unit.METRE, Unit.MILLIMETRE})
MM_PER_METRE: Final = 1000


def rescale(amount: int, source: Unit, target: Unit) -> int | None:
    """Convert `amount` from `source` to `target` without rounding.

    Returns None if the units measure different things, or if the result is not a whole number.
    """
    if source is target:
        return amount
    if {source, target} != LENGTH_UNITS:
        return None
    if target is Unit.MILLIMETRE:
        return amount * MM_PER_METRE
    return None if amount % MM_PER_METRE else amount // MM_PER_METRE


def covering_amount(amount: int, source: Unit, target: Unit) -> int | None:
    """Convert `amount` like `rescale`, but round millimetres up to whole metres."""
    if (source, target) == (Unit.MILLIMETRE, Unit.METRE):
        return -(-amount // MM_PER_METRE)
    return rescale(amount, source, target)

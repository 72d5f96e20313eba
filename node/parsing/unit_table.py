"""The unit table: the words for units in sentences, flags and files, and their display symbols.

Words are loaded from `unit_table.txt` and map to UN/CEFACT codes. The exact size of each code is in
`protocol.units`. The CLI imports this module to parse its arguments, so it must be quick to import.
"""

from __future__ import annotations

import re
from fractions import Fraction
from typing import Final, Literal, NamedTuple

from passby.node.parsing.word_table_loader import lines_of, meanings_of, tables
from passby.protocol.customary_units import exact_amount, nearest, size_of
from passby.protocol.units import MM_PER_METRE, TO_BASE, Unit

Measure = Literal["us", "imperial"]
"""The system of measurement that sets the size of a quart, pint, gallon and fluid ounce."""

_TABLES: Final = tables(__file__)

UNITS: Final = meanings_of(_TABLES["units"])
"""Maps a case-folded word to its code, which may follow a multiplier, as in "500 GRM"."""
REGIONAL_UNITS: Final = {
    word: tuple(codes.split()) for word, codes in meanings_of(_TABLES["regional"]).items()
}
"""Maps a word such as "pint" to its US code and its imperial code."""
SYMBOLS: Final = lines_of(_TABLES["symbols"])

FLUID_OUNCE: Final = r"(?:fluid|fl)\.?[\s-]*(?:ounces?|oz)"
"""Regex fragment for the spellings of "fl oz"."""
_PHRASES: Final = tuple(
    (re.compile(rf"(?<![^\W\d_]){pattern}(?![^\W\d_])\.?", re.IGNORECASE), word)
    for pattern, word in (
        (FLUID_OUNCE, "floz"),
        (r"(?:oz|ounces?)\.?\s*(?:wt|by weight)", "weightounce"),
        (r"metric\s+(?:tons?|tonnes?)", "tonne"),
        (r"(?:cubic\s+met(?:re|er)s?|kubikmeter)", "m³"),
        (r"(?:linear|running|laufenden?r?)\s+met(?:re|er)s?", "m"),
        (r"(?:linear|running)\s+f(?:oo|ee)?t", "ft"),
    )
)


def join_unit_phrases(text: str) -> str:
    """Replace each unit of several words, such as "fl. oz", with its one word in the table."""
    for phrase, word in _PHRASES:
        text = phrase.sub(word, text)
    return text


def code_of(word: str, measure: Measure = "us") -> str | None:
    """Return the code of a unit word or phrase in any letter case, or None if it is not a unit."""
    folded = word.casefold().strip(" .")
    if folded not in UNITS and len(folded) > 2:
        folded = join_unit_phrases(folded)
    if folded in REGIONAL_UNITS:
        return REGIONAL_UNITS[folded][measure == "imperial"]
    return UNITS.get(folded)


def is_unit(word: str) -> bool:
    """Return whether a word or phrase names a unit, such as "kg", "Pints" or "fl oz".

    "in" does not count, because it means inches only directly after a number. Some units are also
    ordinary nouns ("stone", "yard", "place"), so check that a number or "per" comes first.
    """
    return code_of(word) is not None


def base_unit_of(word: str) -> Unit | None:
    """Return the base unit that a unit word converts to, or None if the word is not a unit."""
    code = code_of(word)
    return None if code is None else TO_BASE[code.split()[-1]][0]


class DisplayQuantity(NamedTuple):
    """A quantity in the unit in which to display it.

    Args:
        value: the number of units. It has at most four decimals.
        code: the unit's UN/CEFACT code.
        is_exact: whether typing this quantity gives the original amount, to within one base unit.
    """

    value: Fraction
    code: str
    is_exact: bool = True

    @property
    def symbol(self) -> str:
        """The unit's symbol, such as "kg" or "fl oz"."""
        return SYMBOLS[self.code]


_METRIC_SCALES: Final = {
    Unit.GRAM: ("KGM", "GRM"),
    Unit.MILLILITRE: ("LTR", "MLT"),
    Unit.METRE: ("KMT", "MTR"),
}
_CUSTOMARY_SCALES: Final = {
    ("us", Unit.GRAM): ("LBR", "ONZ"),
    ("us", Unit.MILLILITRE): ("GLL", "QT", "OZA"),
    ("us", Unit.MILLIMETRE): ("FOT", "INH"),
    ("imperial", Unit.GRAM): ("LBR", "ONZ"),
    ("imperial", Unit.MILLILITRE): ("GLI", "PTI", "OZI"),
    ("imperial", Unit.MILLIMETRE): ("FOT", "INH"),
}
"""The display units of each system and base unit, largest first."""
_SMALLER_UNITS: Final = {
    "STI": "LBR", "LBR": "ONZ", "YRD": "INH", "FOT": "INH",
    "GLL": "OZA", "QT": "OZA", "PT": "OZA", "GLI": "OZI", "QTI": "OZI", "PTI": "OZI",
}  # fmt: skip
_SMALLER_UNIT_BELOW: Final = 10
"""Number of a large unit below which a smaller one may be used: "67 in", but not "787 in"."""
_MM_PER_CM: Final = 10
_CENTIMETRES_FROM_MM: Final = 100
"""Shortest length that is displayed with a decimal in centimetres ("12.5 cm", but "35 mm")."""


def display_quantity(
    amount: int, unit: Unit, measure: Measure | Literal["metric"] | None = None
) -> DisplayQuantity:
    """Choose the unit and the number in which to display `amount` base units.

    Metric quantities are exact. With "us" or "imperial", an amount that was typed in that system is
    recovered (45,359 g is 100 lb), and other amounts are rounded to two decimals and marked as
    inexact. Pieces, seats, minutes and amounts below an ounce or inch keep their metric unit.
    """
    small_amount, small_unit = amount, unit
    if unit is Unit.METRE:
        small_amount, small_unit = amount * MM_PER_METRE, Unit.MILLIMETRE
    scale = _CUSTOMARY_SCALES.get((measure or "metric", small_unit), ())
    quantities = [in_customary_unit(small_amount, code) for code in scale]
    fitting = [quantity for quantity in quantities if quantity.value >= 1]
    if not fitting:
        return _metric_quantity(amount, unit)
    return _most_usual(fitting)


def in_sold_unit(amount: int, code: str) -> DisplayQuantity:
    """Express `amount` like `in_customary_unit`, or in ounces or inches where that is usual.

    For example, 85 g of goods that are sold by the pound is "3 oz" and not "0.1875 lb".
    """
    quantity = in_customary_unit(amount, code)
    small = in_customary_unit(amount, _SMALLER_UNITS.get(code, code))
    is_part = quantity.value < 1 and (small.value.denominator == 1 or not _is_short(quantity))
    return small if is_part else _most_usual([quantity, small])


def _most_usual(quantities: list[DisplayQuantity]) -> DisplayQuantity:
    """Return the first of `quantities` (largest unit first), unless a later one reads better."""
    largest, *smaller = quantities
    if _is_short(largest):
        return largest
    whole = (q for q in smaller if q.is_exact and q.value.denominator == 1)
    return next(whole, largest) if largest.value < _SMALLER_UNIT_BELOW else largest


def _is_short(quantity: DisplayQuantity) -> bool:
    return quantity.is_exact and (quantity.value * 100).denominator == 1


def in_customary_unit(amount: int, code: str) -> DisplayQuantity:
    """Express `amount` base units in the US or imperial unit `code`."""
    value = exact_amount(amount, code) / size_of(code)
    if (value * 10_000).denominator == 1:
        return DisplayQuantity(value, code)
    return DisplayQuantity(Fraction(nearest(value * 100), 100), code, is_exact=False)


def _metric_quantity(amount: int, unit: Unit) -> DisplayQuantity:
    if unit is Unit.MILLIMETRE:
        if amount >= MM_PER_METRE:
            return DisplayQuantity(Fraction(amount, MM_PER_METRE), "MTR")
        if amount >= _CENTIMETRES_FROM_MM or amount % _MM_PER_CM == 0:
            return DisplayQuantity(Fraction(amount, _MM_PER_CM), "CMT")
    code = next((code for code in _METRIC_SCALES.get(unit, ()) if amount >= size_of(code)), unit)
    return DisplayQuantity(amount / size_of(code), str(code))

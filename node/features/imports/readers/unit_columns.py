"""Detection of the columns that hold the unit of the stock, and the size of one pack.

    Name;Stock;Unit      Name;Units;Unit type;Stock      Name;Pack size;Stock
    Milk;20;l            Potatoes;5;kg;10                Potatoes;5 kg;10

The first table offers 20 litres. The other two offer ten packs of 5 kg.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from functools import lru_cache
from typing import Final, NamedTuple

from passby.node.features.imports.readers.cell_grid import GridRow
from passby.node.features.imports.readers.column_headers import (
    CONTENTS,
    COSTS,
    NOT_SALES_UNITS,
    PACK_COUNTS,
    PACK_SIZES,
    PRICES,
    SIZES,
    UNIT_WORDS,
    VARYING,
    WEIGHTS,
    ColumnHeader,
)
from passby.node.parsing.amounts import AmbiguousMeasure, parse_amount
from passby.node.parsing.word_table_loader import folded
from passby.protocol.errors import UsageError
from passby.protocol.units import Unit

_SIZE_HEADERS: Final = PACK_SIZES | PACK_COUNTS | SIZES | WEIGHTS
_NOT_PACK_UNITS: Final = (NOT_SALES_UNITS | PRICES | COSTS) - {"size", "weight"}
_CACHE_SIZE: Final = 4096
_NUMBER: Final = re.compile(r"[0-9]*[.,]?[0-9]+")
_PER: Final = re.compile(r"^(?:[€$£]?\s*/|(?:per|pro|je|par|por)\s)\s*", re.IGNORECASE)
_HEADER_UNIT: Final = re.compile(r"(.+?)[\s_]*(?:[(\[](?:in )?(.+)[)\]]|(?:\sin\s|[\s_])(\w{1,2}))")
"""Matches a header that ends in a unit: "Pack size (g)", "Inhalt in ml" or "content_ml"."""


class PackColumns(NamedTuple):
    """The columns that give the size of one pack.

    Args:
        size: the index of the column with the number, or with the number and its unit.
        units: the indexes of the columns that may hold its unit. The first non-blank cell counts.
        header_unit: the unit in the header of the size column, or "".
    """

    size: int
    units: tuple[int, ...] = ()
    header_unit: str = ""

    def size_in(self, row: GridRow) -> str:
        """Return the size of a row's packs, such as "5 kg", or "" if it states none."""
        size = row.cell(self.size)
        if not _NUMBER.fullmatch(size):
            return size if is_measure(size) else ""
        unit = next(filter(None, map(row.cell, self.units)), self.header_unit)
        number = re.sub(r"[.,]0{1,2}$", "", size)
        if not unit or not number.strip("0.,"):
            return ""
        return "" if number == "1" and not is_measure(f"1 {unit}") else f"{number} {unit}"


@lru_cache(maxsize=_CACHE_SIZE)
def is_measure(text: str) -> bool:
    """Return whether a text is a weight, volume, length or duration, such as "5 kg"."""
    try:
        return text[:1].isdecimal() and parse_amount(text).unit not in {Unit.PIECE, Unit.SEAT}
    except AmbiguousMeasure:
        return True
    except UsageError:
        return False


def bare_unit(cell: str) -> str:
    """Return a unit cell without a leading "per": both "per kg" and "€/kg" become "kg"."""
    return _PER.sub("", cell)


def is_measuring_unit(cell: str) -> bool:
    """Return whether a cell is a unit such as "kg" or "fl oz", without a number."""
    unit = bare_unit(cell).strip(" .")
    return unit[:1].isalpha() and is_measure(f"1000 {unit}")


def find_unit_column(
    titles: Sequence[ColumnHeader],
    cells: Sequence[Sequence[str]],
    used: Collection[int],
    amount: int | None,
) -> int | None:
    """Return the index of a unit column whose header is not a known phrase, or None.

    Such a column contains units, and either mentions them in its header or follows the column
    `amount`. The columns in `used` already have another role.
    """
    for index, title in enumerate(titles):
        words = set(folded(title.text))
        if index in used or title.fields or words & (NOT_SALES_UNITS | VARYING):
            continue
        units = [cell for cell in cells[index] if is_measuring_unit(cell)]
        is_named = bool(words & UNIT_WORDS) or words in ({"per"}, {"pro"}, {"je"})
        # "M" and "L" alone are more likely the sizes of clothes.
        follows_amount = index - 1 == amount and not {*units} <= {"M", "L"}
        if units and (is_named or (follows_amount and 2 * len(units) >= len(cells[index]))):
            return index
    return None


def find_pack_columns(
    titles: Sequence[ColumnHeader],
    cells: Sequence[Sequence[str]],
    used: Collection[int],
    amount: int | None,
    unit: int | None,
) -> PackColumns | None:
    """Return the columns with the size of one pack, or None if the table has none.

    Args:
        titles: the header of each column.
        cells: the non-blank cells of each column.
        used: the indexes of the columns that already have a role.
        amount: the index of the stock column, if there is one.
        unit: the index of the unit column, if there is one. The result includes it if it belongs to
            the pack size rather than to the stock.
    """
    for index, title in enumerate(titles):
        name, header_unit = _split_header(title.text)
        if name not in PACK_SIZES and not CONTENTS.isdisjoint(folded(title.text)[:1]):
            name = "menge"  # such as "Menge (kg/l/Stk.)"
        if index in used or not cells[index] or name not in _SIZE_HEADERS:
            continue
        if not all(map(_NUMBER.fullmatch, cells[index])):
            if name not in WEIGHTS and 2 * sum(map(is_measure, cells[index])) >= len(cells[index]):
                return PackColumns(index)
            continue
        if header_unit and name not in WEIGHTS:
            return PackColumns(index, header_unit=header_unit)
        # "Units" beside another stock column can only be a pack size, wherever its unit is.
        is_certain = name == "units" and amount is not None
        nearby = range(len(titles)) if is_certain else range(index + 1, min(index + 3, len(titles)))
        is_ours = is_certain or (unit == index + 1 and not _is_stock_unit(name, index + 1, amount))
        units = [
            other
            for other in nearby
            if other != index
            if (other == unit and is_ours)
            or (other not in used and name not in WEIGHTS and _is_unit_header(titles[other].text))
        ]
        if units and not header_unit:
            return PackColumns(index, tuple(units))
        if name in PACK_SIZES and unit == index - 1 and amount != index - 2:
            return PackColumns(index, (index - 1,))
        if name in PACK_COUNTS and all(map(str.isdecimal, cells[index])):
            return PackColumns(index, header_unit="pc")
    return None


def _is_stock_unit(size_header: str, unit: int, amount: int | None) -> bool:
    """Return whether a unit column between a vaguely named size and the stock is the stock's."""
    return amount == unit + 1 and size_header in {*WEIGHTS, "menge"}


def _is_unit_header(header: str) -> bool:
    words = folded(header)
    is_unit = any(word.endswith(tuple(UNIT_WORDS)) for word in words)
    return is_unit and _NOT_PACK_UNITS.isdisjoint(words)


def _split_header(header: str) -> tuple[str, str]:
    """Return a header without spaces and without its unit, and that unit or ""."""
    match = _HEADER_UNIT.fullmatch(header)
    unit = (match[2] or match[3]) if match else ""
    if match and is_measuring_unit(unit):
        return "".join(folded(match[1])), unit
    return "".join(folded(header)), ""

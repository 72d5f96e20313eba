"""Assignment of a table's columns to listing fields, based on their headers and contents."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from pathlib import Path
from typing import Final, NamedTuple

from passby.node.features.imports.readers.cell_grid import GridRow, unquoted
from passby.node.features.imports.readers.column_headers import (
    AUCTIONS,
    CONDITIONS,
    DEPOSITS,
    DISCOUNTS,
    FIXED,
    ITEMS,
    NAMES,
    OFFERED,
    PRODUCT_KINDS,
    THERE,
    VALUES,
    VARIATIONS,
    VARYING,
    WANTED,
    ColumnHeader,
    HeaderRow,
    is_value,
)
from passby.node.features.imports.readers.lot_draft import SideName, exported_id
from passby.node.features.imports.readers.photo_paths import is_photo
from passby.node.features.imports.readers.status_columns import (
    is_gone,
    is_status,
    is_status_column,
)
from passby.node.features.imports.readers.unit_columns import (
    PackColumns,
    find_pack_columns,
    find_unit_column,
    is_measuring_unit,
)
from passby.node.parsing.amount_words import CONTAINERS, UNITS
from passby.node.parsing.money_words import CURRENCIES
from passby.node.parsing.numbers import shown
from passby.node.parsing.prices import DECIMALS
from passby.node.parsing.unit_table import FLUID_OUNCE, REGIONAL_UNITS, is_unit
from passby.node.parsing.word_table_loader import folded
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.units import TO_BASE


class Column(NamedTuple):
    """A table column that the import uses.

    `place` is its 0-based index and `title` is its parsed header. `is_own` is true if the header is
    the field's own name, or if the user mapped the column to the field.
    """

    place: int
    title: ColumnHeader
    is_own: bool = False


class Layout(NamedTuple):
    """The role of each column in a table of listings.

    Args:
        columns: the column that holds each field. Includes helper fields such as "sale_price" and
            "availability".
        unused: the headers of non-empty columns that the import ignores.
        width: the number of columns.
        states: all columns that show whether a product is available.
        varying: the indexes of columns that distinguish the variants of an article, such as size.
        variants: those indexes in `varying` whose values are added to the name even if the article
            has only one variant.
        deposit: the column that holds a refundable deposit.
        discount: a column with a discount that may not be reflected in the price.
        pack: the columns that give the size of one pack.
    """

    columns: Mapping[str, Column]
    unused: tuple[str, ...]
    width: int
    states: tuple[Column, ...] = ()
    varying: tuple[int, ...] = ()
    variants: tuple[int, ...] = ()
    deposit: Column | None = None
    discount: Column | None = None
    pack: PackColumns | None = None


def layout_of(
    heading: HeaderRow,
    rows: Sequence[GridRow],
    names: Mapping[str, str],
    constants: Mapping[str, str],
    path: Path,
) -> Layout:
    """Work out which column of a table holds which listing field.

    Args:
        heading: the header row.
        rows: a sample of the data rows.
        names: the user's explicit mapping from fields to column headers.
        constants: the values that the user has set for all rows. Such a field is detected in a
            column only if the header is the field's own name.
        path: the file, for error messages.

    Raises:
        UsageError: a mapped column does not exist, or the name or the price is neither in a column
            nor in `constants`.
    """
    cells = columns_of(rows, len(heading.titles))
    columns = _mapped_columns(heading.titles, names, path)
    assigned = {column.place for column in columns.values()}
    candidates = sorted(
        # Shop exports often have price columns that are left empty.
        (rank if cells[index] or field != "price" else max(rank, _EMPTY_COLUMN_RANK), index, field)
        for index, title in enumerate(heading.titles)
        for field, rank in title.fields
        if index not in assigned and field not in columns
        if not (field == "price" and _is_comparison_price(index, heading.titles))
        if rank == 0 or (field not in constants and _is_plausible(field, cells[index]))
    )
    for rank, index, field in candidates:
        if field not in columns and index not in assigned:
            columns[field] = Column(index, heading.titles[index], is_own=rank == 0)
            assigned.add(index)
    if "minimum" not in names and any(title.is_reorder for title in heading.titles):
        columns.pop("minimum", None)  # probably a reorder level, not a minimum purchase
    if "name" not in columns and "name" not in constants:
        # Accept a name column without letters: a book or game may have a number as its title.
        name_candidates = [
            (rank, index)
            for index, title in enumerate(heading.titles)
            for field, rank in title.fields
            if field == "name"
            and index not in assigned
            and not title.is_loose(rank)
            and cells[index]
        ]
        if name_candidates:
            __, index = min(name_candidates)
            columns["name"] = Column(index, heading.titles[index])
    _detect_by_content(columns, heading, cells, constants)
    for field, example in (("name", "name=Chair"), ("price", "price=free")):
        if field not in columns and field not in constants:
            raise UsageError(
                _("{file} has no column for the {field}", file=path.name, field=field),
                _missing_field_hint(heading.titles, cells, field, example)
                + ("\n" + _inventory_hint() if field == "price" else ""),
            )
    pack = _detect_units(columns, heading.titles, cells, is_unit_mapped="unit" in names)
    used = {column.place for column in columns.values()}
    used |= {pack.size, *pack.units} if pack else set()
    states = tuple(
        Column(index, title)
        for index, title in enumerate(heading.titles)
        if (
            index not in used
            or ("availability" in columns and columns["availability"].place == index)
        )
        and is_status_column(title, cells[index])
    )
    # If there is another status column, "on sale" means "discounted" rather than "available".
    states = (
        tuple(
            column
            for column in states
            if not normalise_cell(column.title.text).startswith("onsale")
        )
        or states
    )
    if "availability" in columns and states:
        index = columns["availability"].place
        if all(column.place != index for column in states):
            columns["availability"] = states[0]
            used.discard(index)
    used |= {column.place for column in states}
    free_columns = [
        Column(index, title) for index, title in enumerate(heading.titles) if index not in used
    ]
    deposit = next(
        (column for column in free_columns if not DEPOSITS.isdisjoint(folded(column.title.text))),
        None,
    )
    discount_columns = (
        column for column in free_columns if not DISCOUNTS.isdisjoint(folded(column.title.text))
    )
    discount = next(
        (column for column in discount_columns if any(map(_has_digits, cells[column.place]))), None
    )
    used |= {deposit.place} if deposit else set()
    varying = _variant_columns(heading.titles, used)
    variants = tuple(
        index for index in varying if _names_variant(folded(heading.titles[index].text))
    )
    # Where products come in packs, the display name tells a product's variants apart.
    labels = tuple(
        column.place
        for column in free_columns
        if pack and normalise_cell(column.title.text) == "displayname"
    )
    varying, variants, used = varying + labels, variants + labels, used | {*labels}
    unused = [
        title.text or _("column {number}", number=index + 1)
        for index, title in enumerate(heading.titles)
        if index not in used and cells[index] and exported_id(cells[index]) is None
        if not _names_variant(folded(title.text))
    ]
    width = len(heading.titles)
    return Layout(columns, tuple(unused), width, states, varying, variants, deposit, discount, pack)


_EMPTY_COLUMN_RANK: Final = 999
"""Rank of an empty price column: after all exact header matches, but before loose ones."""


def _is_comparison_price(index: int, titles: Sequence[ColumnHeader]) -> bool:
    """Return whether a column is PrestaShop's "Unit price", the price per "Unity" on a label."""
    is_unit_price = titles[index].text.casefold() == "unit price"
    return is_unit_price and any(title.text.casefold() == "unity" for title in titles)


def _detect_units(
    columns: dict[str, Column],
    titles: Sequence[ColumnHeader],
    cells: Sequence[Sequence[str]],
    *,
    is_unit_mapped: bool,
) -> PackColumns | None:
    """Return the columns with the pack size, and correct the unit column in `columns` in place."""

    def index_of(field: str) -> int | None:
        return columns[field].place if field in columns else None

    used = {column.place for column in columns.values()}
    unit = None if is_unit_mapped else index_of("unit")
    pack = find_pack_columns(titles, cells, used, index_of("amount"), unit)
    if pack and unit in pack.units:
        del columns["unit"]
    used |= {pack.size, *pack.units} if pack else set()
    if "unit" not in columns:
        unit = find_unit_column(titles, cells, used, index_of("amount"))
        columns |= {} if unit is None else {"unit": Column(unit, titles[unit])}
    return pack


def _variant_columns(titles: Sequence[ColumnHeader], used: set[int]) -> tuple[int, ...]:
    """Return the indexes of the columns that distinguish the variants of an article.

    Shops use pairs such as "Option 1 Name" (size) and "Option 1 Value" (M). Only the value column
    of such a pair is returned.
    """
    header_words = {
        index: folded(title.text)
        for index, title in enumerate(titles)
        if index not in used and any(word in VARYING for word in folded(title.text))
    }
    with_value_column = {
        word
        for words in header_words.values()
        if any(word in VALUES for word in words)
        for word in words
        if word in VARYING
    }
    if not with_value_column:
        return tuple(header_words)
    return tuple(
        index
        for index, words in header_words.items()
        if any(word in VALUES for word in words)
        or (with_value_column.isdisjoint(words) and _names_variant(words))
    )


def _names_variant(words: Sequence[str]) -> bool:
    """Return whether a header denotes the column with the name of a product variant.

    "Variation name" does. "Variant grams", which is only a property of the variant, does not.
    """
    return any(word in VARIATIONS for word in words) and all(
        word in VARIATIONS or word in NAMES or word in ITEMS for word in words
    )


def columns_of(rows: Sequence[GridRow], width: int) -> list[list[str]]:
    """Transpose rows into `width` columns, each a list of its non-blank cells."""
    return [[cell for row in rows if (cell := unquoted(row.cell(place)))] for place in range(width)]


def _join_headers(titles: Sequence[ColumnHeader]) -> str:
    return ", ".join(shown(title.text) for title in titles if title.text) or "the columns"


def _inventory_hint() -> str:
    return _(
        "If these items aren't for sale, add them to your inventory with `passby item import`."
    )


def _missing_field_hint(
    titles: Sequence[ColumnHeader], cells: Sequence[Sequence[str]], field: str, example: str
) -> str:
    """Return a hint on how to supply a missing field with `--map` or `--set`.

    The hint lists the table's columns and suggests a likely one.
    """
    non_empty = [
        title
        for title, column_cells in zip(titles, cells, strict=True)
        if title.text and column_cells
    ]
    if not non_empty:
        return _("set one value for all rows: --set {example}", example=example)
    plausible = (
        title
        for title, column_cells in zip(titles, cells, strict=True)
        if _is_plausible(field, column_cells)
    )
    likely = next((title for title in plausible if title in non_empty), non_empty[0])
    return _(
        'choose one of the columns {titles}, for example with --map "{field}={column}", or'
        " set one value for all rows: --set {example}",
        titles=_join_headers(non_empty[:_HINT_COLUMNS_MAX]),
        field=field,
        column=shown(likely.text),
        example=example,
    )


_HINT_COLUMNS_MAX: Final = 8
"""Maximum number of column headers to list in the hint about a missing field."""


def _mapped_columns(
    titles: Sequence[ColumnHeader], names: Mapping[str, str], path: Path
) -> dict[str, Column]:
    columns: dict[str, Column] = {}
    texts = [title.text for title in titles]
    folded_texts = [text.casefold() for text in texts]
    for field, name in names.items():
        header = " ".join(name.split())
        if header in texts:
            index = texts.index(header)
        elif header.casefold() in folded_texts:
            index = folded_texts.index(header.casefold())
        else:
            raise UsageError(
                _('{file} has no column "{name}"', file=path.name, name=name),
                _("available columns: {titles}", titles=_join_headers(titles)),
            )
        columns[field] = Column(index, titles[index], is_own=True)
    return columns


def _is_plausible(field: str, cells: Sequence[str]) -> bool:
    """Return whether most of a column's cells look like values of the listing field `field`.

    Returns True if the column is empty or the field has no plausibility check.
    """
    if not cells:
        return True
    check = _CHECKS.get(field)
    if field == "amount" and any(map(is_there, cells)):
        # A column of "yes" is not an amount, unless the shop gives numbers for some products.
        return any(map(str.isdecimal, cells))
    if field == "unit" and any(map(is_measuring_unit, cells)):
        return True  # the other cells may be a shop's own words for pieces
    return check is None or sum(map(check, cells)) * 2 > len(cells)


@lru_cache(maxsize=4096)
def normalise_cell(cell: str) -> str:
    """Normalise a cell for lookup in the word lists of `column_headers`.

    Removes accents, case, most punctuation and spaces, so "Sold out" becomes "soldout".
    """
    return "".join(folded(cell))


def is_there(cell: str) -> bool:
    """Return whether a cell means "in stock" in words, without giving a quantity."""
    return _has_letters(cell) and normalise_cell(cell) in THERE


@lru_cache(maxsize=4096)
def condition_in(cell: str) -> str | None:
    """Return the schema.org name of the item condition in a cell, or None if there is none."""
    words = folded(cell)
    for candidate in ("".join(words), words[0] if words else ""):
        for condition, synonyms in CONDITIONS.items():
            if candidate in synonyms:
                return condition
    return None


def side_in(cell: str) -> SideName | None:
    """Return "offer" or "request" if a cell marks its row as offered or wanted, else None."""
    word = normalise_cell(cell)
    return "offer" if word in OFFERED else "request" if word in WANTED else None


def _is_unit(cell: str) -> bool:
    """Return whether a cell names a unit or a container, such as "kg" or "Bottle 1 l"."""
    words = [word.casefold() for word in re.findall(r"[^\W\d_]+[³3]?", cell)]
    return cell in TO_BASE or any(is_unit(word) or word in CONTAINERS for word in words)


def _has_digits(cell: str) -> bool:
    return any(letter.isdecimal() for letter in cell)


def _has_letters(cell: str) -> bool:
    return any(letter.isalpha() for letter in cell)


_CHECKS: Final = {
    "name": _has_letters,
    "text": _has_letters,
    "category": lambda cell: _has_letters(cell) and normalise_cell(cell) not in PRODUCT_KINDS,
    "brand": _has_letters,
    "price": lambda cell: is_value(cell) or _has_digits(cell) or is_gone(cell),
    "sale_price": _has_digits,
    "amount": lambda cell: _has_digits(cell) or is_gone(cell) or not _has_letters(cell),
    "unit": _is_unit,
    "currency": lambda cell: (
        (len(cell) == 3 and cell.isupper())
        or cell.upper() in DECIMALS
        or cell.casefold() in CURRENCIES
    ),
    "gtin": _has_digits,
    "photo": is_photo,
    "condition": lambda cell: condition_in(cell) is not None,
    "best_before": _has_digits,
    "until": _has_digits,
    "minimum": _has_digits,
    "availability": is_status,
    "lat": _has_digits,
    "lon": _has_digits,
    "cell": lambda cell: re.fullmatch("8[0-9a-f]{14}", cell) is not None,
    "on_demand": is_status,
    "stock_tracked": is_status,
    "format": lambda cell: normalise_cell(cell) in AUCTIONS or normalise_cell(cell) in FIXED,
}
"""Plausibility check for one cell of each field, to confirm what a column's header suggests."""


def _detect_by_content(
    columns: dict[str, Column],
    heading: HeaderRow,
    cells: Sequence[Sequence[str]],
    constants: Mapping[str, str],
) -> None:
    """Detect unidentified columns from their contents: offer or request, name, price, amount.

    Adds the detected columns to `columns` in place.
    """
    if "side" not in columns and "side" not in constants:
        # A wanted item must never be published as an offer, so ignore the column's header here.
        assigned = {column.place for column in columns.values()}
        for index, title in enumerate(heading.titles):
            sides = {side_in(cell) for cell in cells[index]}
            if index not in assigned and ("request" in sides or sides == {"offer"}):
                columns["side"] = Column(index, title)
                break
    text_column = columns.get("text")
    if "name" not in columns and "name" not in constants and text_column and not text_column.is_own:
        columns["name"] = columns.pop("text")
    used = {column.place for column in columns.values()}
    free_indexes = [
        index
        for index, title in enumerate(heading.titles)
        if index not in used and cells[index] and not title.fields and not title.is_other
    ]
    if not heading.line and "price" not in columns and "price" not in constants:
        price_index = _headerless_price_column(free_indexes, cells)
        if price_index is not None:
            columns["price"] = Column(price_index, heading.titles[price_index])
            free_indexes.remove(price_index)
    for field, pattern in (("price", _MONEY), ("amount", _AMOUNT)):
        matching = [index for index in free_indexes if all(map(pattern.fullmatch, cells[index]))]
        if field not in columns and field not in constants and len(matching) == 1:
            columns[field] = Column(matching[0], heading.titles[matching[0]])
            free_indexes.remove(matching[0])
    if not heading.line and "amount" not in columns:
        # Without headers, a single column of integers is the amount. With headers it could be a
        # shelf number, so it is reported to the user as unused instead.
        integer_indexes = [
            index for index in free_indexes if all(cell.isdecimal() for cell in cells[index])
        ]
        if len(integer_indexes) == 1 and "price" in columns:
            columns["amount"] = Column(integer_indexes[0], heading.titles[integer_indexes[0]])
    if "name" not in columns and "name" not in constants:
        name_indexes = [index for index in free_indexes if _is_plausible("name", cells[index])]
        if name_indexes:
            mostly_unique = [
                candidate
                for candidate in name_indexes
                if len(set(cells[candidate])) * 2 > len(cells[candidate])
            ]
            index = min(mostly_unique or name_indexes)
            columns["name"] = Column(index, heading.titles[index])


def _headerless_price_column(
    free_indexes: Sequence[int], cells: Sequence[Sequence[str]]
) -> int | None:
    """Return the index of the price column in a table without headers, or None if unclear.

    Only prices have cents. If all numeric columns hold integers, the last one is the price, because
    people write the quantity first.
    """
    numeric = [index for index in free_indexes if all(map(_NUMBER.fullmatch, cells[index]))]
    if len(numeric) < len(free_indexes) and any(
        all(map(_MONEY.fullmatch, cells[index])) for index in free_indexes
    ):
        return None
    with_cents = [index for index in numeric if any(map(_CENTS.search, cells[index]))]
    return (
        with_cents[0]
        if len(with_cents) == 1
        else numeric[-1]
        if numeric and not with_cents
        else None
    )


_NUMBER: Final = re.compile("[0-9]+(?:[.,][0-9]{1,2})?(?:[.,]?[-–])?")
_CENTS: Final = re.compile("[.,][0-9]{2}$|[-–]$")
_CURRENCY: Final = r"(?:[$€£¥₹₺]|[A-Z]{3}|[Ee]uros?|kr|zł)"
_MONEY: Final = re.compile(
    rf"(?:{_CURRENCY}\s*[0-9][0-9.,'’\s]*(?:[-–])?|[0-9][0-9.,'’\s]*(?:[-–])?\s*{_CURRENCY}"
    r"|[0-9][0-9.,'’\s]*[.,][0-9]{2})(?:\s*/\s*[^\W\d_]+\.?)?"
)
"""Matches a cell that looks like money because it has a currency or cents, such as "2 €/kg"."""
_COUNTED_CODES: Final = frozenset({"H87", "DZN", "PR", "IE"})
_MEASURES: Final = "|".join(
    (*(unit for unit, code in UNITS.items() if code not in _COUNTED_CODES), *REGIONAL_UNITS)
)
MEASURED: Final = re.compile(rf"(?<![^\W\d_])(?:{_MEASURES})\.?$", re.IGNORECASE)
"""Matches text that ends in a unit of weight, volume, length or time."""
_UNIT: Final = "|".join(
    (FLUID_OUNCE, *sorted({*UNITS, *REGIONAL_UNITS, *CONTAINERS}, key=len, reverse=True))
)
_AMOUNT: Final = re.compile(rf"[0-9]+(?:[.,][0-9]+)?\s*(?:{_UNIT})\.?", re.IGNORECASE)
"""Matches a cell that looks like an amount: a number followed by a unit or container."""

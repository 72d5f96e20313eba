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
    CONTENTS,
    DEPOSITS,
    DISCOUNTS,
    FIXED,
    GONE,
    ITEMS,
    NAMES,
    OFFERED,
    TAKEN,
    THERE,
    VALUES,
    VARIATIONS,
    VARYING,
    WANTED,
    Heading,
    Title,
    is_value,
)
from passby.node.features.imports.readers.lot_draft import SideName, exported_id, is_photo
from passby.node.features.imports.readers.status_remarks import asks_for_whom, left_in
from passby.node.parsing.amount_words import CONTAINERS, UNITS
from passby.node.parsing.money_words import CURRENCIES
from passby.node.parsing.numbers import shown
from passby.node.parsing.prices import DECIMALS
from passby.node.parsing.table_loader import folded
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.units import TO_BASE


class Column(NamedTuple):
    """A table column that the import uses.

    `place` is its 0-based index and `title` is its parsed header. `is_own` is true if the header is
    the field's own name, or if the user mapped the column to the field.
    """

    place: int
    title: Title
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
    """

    columns: Mapping[str, Column]
    unused: tuple[str, ...]
    width: int
    states: tuple[Column, ...] = ()
    varying: tuple[int, ...] = ()
    variants: tuple[int, ...] = ()
    deposit: Column | None = None
    discount: Column | None = None


def layout_of(
    heading: Heading,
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
        UsageError: a mapped column does not exist, or no column holds the name or the price.
    """
    cells = columns_of(rows, len(heading.titles))
    found = _named(heading.titles, names, path)
    taken = {column.place for column in found.values()}
    wanted = sorted(
        # Shop exports often have price columns that are left empty.
        (rank if cells[place] or field != "price" else max(rank, _UNFILLED), place, field)
        for place, title in enumerate(heading.titles)
        for field, rank in title.fields
        if place not in taken and field not in found
        if rank == 0 or (field not in constants and _fits(field, cells[place]))
    )
    for rank, place, field in wanted:
        if field not in found and place not in taken:
            found[field] = Column(place, heading.titles[place], is_own=rank == 0)
            taken.add(place)
    if "minimum" not in names and any(title.is_reorder for title in heading.titles):
        found.pop("minimum", None)  # probably a reorder level, not a minimum purchase
    if "unit" in found and "unit" not in names and _is_of_content(found, heading.titles, cells):
        del found["unit"]
    if "name" not in found and "name" not in constants:
        # Accept a name column without letters: a book or game may have a number as its title.
        called = [
            (rank, place)
            for place, title in enumerate(heading.titles)
            for field, rank in title.fields
            if field == "name" and place not in taken and not title.is_loose(rank) and cells[place]
        ]
        if called:
            __, place = min(called)
            found["name"] = Column(place, heading.titles[place])
    _by_content(found, heading, cells, constants)
    for field, example in (("name", "name=Chair"), ("price", "price=free")):
        if field not in found and field not in constants:
            raise UsageError(
                _("{file} has no column for the {field}", file=path.name, field=field),
                _where_to_look(heading.titles, cells, field, example)
                + ("\n" + _only_kept() if field == "price" else ""),
            )
    used = {column.place for column in found.values()}
    states = tuple(
        Column(place, title)
        for place, title in enumerate(heading.titles)
        if (place not in used or ("availability" in found and found["availability"].place == place))
        and _tells_state(title, cells[place])
    )
    # If there is another status column, "on sale" means "discounted" rather than "available".
    states = tuple(one for one in states if not said(one.title.text).startswith("onsale")) or states
    used |= {column.place for column in states}
    free = [Column(place, title) for place, title in enumerate(heading.titles) if place not in used]
    deposit = next((one for one in free if not DEPOSITS.isdisjoint(folded(one.title.text))), None)
    cheaper = (one for one in free if not DISCOUNTS.isdisjoint(folded(one.title.text)))
    discount = next((one for one in cheaper if any(map(_has_digits, cells[one.place]))), None)
    used |= {deposit.place} if deposit else set()
    unused = [
        title.text or _("column {number}", number=place + 1)
        for place, title in enumerate(heading.titles)
        if place not in used and cells[place] and exported_id(cells[place]) is None
        if not _names_variant(folded(title.text))
    ]
    varying = _varying(heading.titles, used)
    variants = tuple(
        place for place in varying if _names_variant(folded(heading.titles[place].text))
    )
    width = len(heading.titles)
    return Layout(found, tuple(unused), width, states, varying, variants, deposit, discount)


_UNFILLED: Final = 999
"""Rank of an empty price column: after all exact header matches, but before loose ones."""


def _is_of_content(
    found: Mapping[str, Column], titles: Sequence[Title], cells: Sequence[Sequence[str]]
) -> bool:
    """Return whether the unit column describes each piece's content rather than the stock."""
    before, amount = found["unit"].place - 1, found.get("amount")
    if before < 0 or amount is None or amount.place in (before, before + 2):
        return False
    is_used = any(column.place == before for column in found.values())
    words = folded(titles[before].text)
    return not is_used and bool(cells[before]) and bool(words) and words[0] in CONTENTS


def _tells_state(title: Title, cells: Sequence[str]) -> bool:
    """Return whether a column shows the availability of each product."""
    if cells and asks_for_whom(title.text):
        return True
    if not cells or not _fits("availability", cells):
        return False
    if any(field == "availability" for field, _ in title.fields):
        return True
    return title.is_state and not any(map(_has_digits, cells))  # "Sold quantity" is a count


def _varying(titles: Sequence[Title], used: set[int]) -> tuple[int, ...]:
    """Return the indexes of the columns that distinguish the variants of an article.

    Shops use pairs such as "Option 1 Name" (size) and "Option 1 Value" (M). Only the value column
    of such a pair is returned.
    """
    found = {
        place: folded(title.text)
        for place, title in enumerate(titles)
        if place not in used and any(word in VARYING for word in folded(title.text))
    }
    valued = {
        word
        for words in found.values()
        if any(word in VALUES for word in words)
        for word in words
        if word in VARYING
    }
    if not valued:
        return tuple(found)
    return tuple(
        place
        for place, words in found.items()
        if any(word in VALUES for word in words)
        or (valued.isdisjoint(words) and _names_variant(words))
    )


def _names_variant(words: Sequence[str]) -> bool:
    """Return whether a header names the variant itself: "Variation name", not "Variant grams"."""
    return any(word in VARIATIONS for word in words) and all(
        word in VARIATIONS or word in NAMES or word in ITEMS for word in words
    )


def columns_of(rows: Sequence[GridRow], width: int) -> list[list[str]]:
    """Transpose rows into `width` columns, each a list of its non-blank cells."""
    return [[cell for row in rows if (cell := unquoted(row.cell(place)))] for place in range(width)]


def _listed(titles: Sequence[Title]) -> str:
    return ", ".join(shown(title.text) for title in titles if title.text) or "the columns"


def _only_kept() -> str:
    return _("If they are not for sale: `passby thing import` writes down what you have.")


def _where_to_look(
    titles: Sequence[Title], cells: Sequence[Sequence[str]], field: str, example: str
) -> str:
    """Return a hint on how to supply a missing field with `--map` or `--set`.

    The hint lists the table's columns and suggests a likely one.
    """
    filled = [title for title, below in zip(titles, cells, strict=True) if title.text and below]
    if not filled:
        return _("give one for all: --set {example}", example=example)
    fits = (title for title, below in zip(titles, cells, strict=True) if _fits(field, below))
    likely = next((title for title in fits if title in filled), filled[0])
    return _(
        'say which of {titles} it is, as in --map "{field}={column}", or one for all: '
        "--set {example}",
        titles=_listed(filled[:_NAMED_MAX]),
        field=field,
        column=shown(likely.text),
        example=example,
    )


_NAMED_MAX: Final = 8
"""Maximum number of column headers to list in the hint about a missing field."""


def _named(titles: Sequence[Title], names: Mapping[str, str], path: Path) -> dict[str, Column]:
    found: dict[str, Column] = {}
    texts = [title.text for title in titles]
    low = [text.casefold() for text in texts]
    for field, name in names.items():
        plain = " ".join(name.split())
        if plain in texts:
            place = texts.index(plain)
        elif plain.casefold() in low:
            place = low.index(plain.casefold())
        else:
            raise UsageError(
                _('{file} has no column "{name}"', file=path.name, name=name),
                _("its columns are {titles}", titles=_listed(titles)),
            )
        found[field] = Column(place, titles[place], is_own=True)
    return found


def _fits(field: str, cells: Sequence[str]) -> bool:
    """Return whether most of a column's cells are plausible for `field`. True if it is empty."""
    if not cells:
        return True
    check = _CHECKS.get(field)
    if field == "amount" and any(map(is_there, cells)):
        # A column of "yes" is not an amount, unless the shop gives numbers for some products.
        return any(map(str.isdecimal, cells))
    return check is None or sum(map(check, cells)) * 2 > len(cells)


@lru_cache(maxsize=4096)
def said(cell: str) -> str:
    """Normalise a cell for lookup in the word lists of `column_headers`.

    Removes accents, case, most punctuation and spaces, so "Sold out" becomes "soldout".
    """
    return "".join(folded(cell))


def is_there(cell: str) -> bool:
    """Return whether a cell means "in stock" in words, without giving a quantity."""
    return _has_letters(cell) and said(cell) in THERE


_CROSSES: Final = frozenset({"✗", "✘", "✖", "❌", "☒"})


@lru_cache(maxsize=4096)
def is_gone(cell: str) -> bool:
    """Return whether a cell marks a product as unavailable: "sold out", "verkauft an Anna"."""
    found = folded(cell.rpartition("/")[2] if "://" in cell else cell)
    return "".join(found) in GONE or bool(found and found[0] in TAKEN) or cell in _CROSSES


@lru_cache(maxsize=4096)
def condition_in(cell: str) -> str | None:
    """Return the schema.org name of the item condition in a cell, or None if there is none."""
    found = folded(cell)
    for meant in ("".join(found), found[0] if found else ""):
        for condition, known in CONDITIONS.items():
            if meant in known:
                return condition
    return None


def side_in(cell: str) -> SideName | None:
    """Return "offer" or "request" if a cell marks its row as offered or wanted, else None."""
    word = said(cell)
    return "offer" if word in OFFERED else "request" if word in WANTED else None


def _is_state(cell: str) -> bool:
    return (
        is_gone(cell)
        or said(cell) in THERE
        or left_in(cell) is not None
        or not any(map(str.isalnum, cell))
    )


def _is_unit(cell: str) -> bool:
    """Return whether a cell names a unit or a container, such as "kg" or "Bottle 1 l"."""
    low = [word.casefold() for word in re.findall(r"[^\W\d_]+[³3]?", cell)]
    return cell in TO_BASE or any(word in UNITS or word in CONTAINERS for word in low)


def _has_digits(cell: str) -> bool:
    return any(letter.isdecimal() for letter in cell)


def _has_letters(cell: str) -> bool:
    return any(letter.isalpha() for letter in cell)


_CHECKS: Final = {
    "name": _has_letters,
    "text": _has_letters,
    "category": _has_letters,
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
    "availability": _is_state,
    "lat": _has_digits,
    "lon": _has_digits,
    "cell": lambda cell: re.fullmatch("8[0-9a-f]{14}", cell) is not None,
    "format": lambda cell: said(cell) in AUCTIONS or said(cell) in FIXED,
}
"""Plausibility check for one cell of each field, to confirm what a column's header suggests."""


def _by_content(
    found: dict[str, Column],
    heading: Heading,
    cells: Sequence[Sequence[str]],
    constants: Mapping[str, str],
) -> None:
    """Detect missing side, name, price and amount columns from their cell contents.

    Adds the detected columns to `found` in place.
    """
    if "side" not in found and "side" not in constants:
        # A wanted item must never be published as an offer, so ignore the column's header here.
        taken = {column.place for column in found.values()}
        for place, title in enumerate(heading.titles):
            sides = {side_in(cell) for cell in cells[place]}
            if place not in taken and ("request" in sides or sides == {"offer"}):
                found["side"] = Column(place, title)
                break
    text = found.get("text")
    if "name" not in found and "name" not in constants and text and not text.is_own:
        found["name"] = found.pop("text")
    used = {column.place for column in found.values()}
    free = [
        place
        for place, title in enumerate(heading.titles)
        if place not in used and cells[place] and not title.fields and not title.is_other
    ]
    if not heading.line and "price" not in found and "price" not in constants:
        priced = _bare_price(free, cells)
        if priced is not None:
            found["price"] = Column(priced, heading.titles[priced])
            free.remove(priced)
    for field, check in (("price", _MONEY), ("amount", _COUNTED)):
        fitting = [place for place in free if all(map(check.fullmatch, cells[place]))]
        if field not in found and field not in constants and len(fitting) == 1:
            found[field] = Column(fitting[0], heading.titles[fitting[0]])
            free.remove(fitting[0])
    if not heading.line and "amount" not in found:
        # Without headers, a single column of integers is the amount. With headers it could be a
        # shelf number, so it is reported to the user as unused instead.
        whole = [place for place in free if all(cell.isdecimal() for cell in cells[place])]
        if len(whole) == 1 and "price" in found:
            found["amount"] = Column(whole[0], heading.titles[whole[0]])
    if "name" not in found and "name" not in constants:
        named = [place for place in free if _fits("name", cells[place])]
        if named:
            differing = [one for one in named if len(set(cells[one])) * 2 > len(cells[one])]
            place = min(differing or named)
            found["name"] = Column(place, heading.titles[place])


def _bare_price(free: Sequence[int], cells: Sequence[Sequence[str]]) -> int | None:
    """Return the index of the price column in a table without headers, or None if unclear.

    Only prices have cents. If all numeric columns hold integers, the last one is the price, because
    people write the quantity first.
    """
    numbers = [place for place in free if all(map(_NUMBER.fullmatch, cells[place]))]
    if len(numbers) < len(free) and any(all(map(_MONEY.fullmatch, cells[place])) for place in free):
        return None
    cents = [place for place in numbers if any(map(_CENTS.search, cells[place]))]
    return cents[0] if len(cents) == 1 else numbers[-1] if numbers and not cents else None


_NUMBER: Final = re.compile("[0-9]+(?:[.,][0-9]{1,2})?(?:[.,]?[-–])?")
_CENTS: Final = re.compile("[.,][0-9]{2}$|[-–]$")
_SIGN: Final = r"(?:[$€£¥₹₺]|[A-Z]{3}|[Ee]uros?|kr|zł)"
_MONEY: Final = re.compile(
    rf"(?:{_SIGN}\s*[0-9][0-9.,'’\s]*(?:[-–])?|[0-9][0-9.,'’\s]*(?:[-–])?\s*{_SIGN}"
    r"|[0-9][0-9.,'’\s]*[.,][0-9]{2})(?:\s*/\s*[^\W\d_]+\.?)?"
)
"""Matches a cell that looks like money because it has a currency or cents, such as "2 €/kg"."""
_COUNTED_CODES: Final = frozenset({"H87", "DZN", "PR", "IE"})
_MEASURES: Final = "|".join(unit for unit, code in UNITS.items() if code not in _COUNTED_CODES)
MEASURED: Final = re.compile(rf"(?<![^\W\d_])(?:{_MEASURES})\.?$", re.IGNORECASE)
"""Matches text that ends in a unit of weight, volume, length or time."""
_UNIT: Final = "|".join(map(re.escape, sorted(UNITS.keys() | CONTAINERS, key=len, reverse=True)))
_COUNTED: Final = re.compile(rf"[0-9]+(?:[.,][0-9]+)?\s*(?:{_UNIT})\.?", re.IGNORECASE)
"""Matches a cell that looks like an amount: a number followed by a unit or container."""

"""Which column of a table holds which field: by its title, and by what stands below it."""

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
    """A column that is used: where it stands, its title, and whether that is a field's own name."""

    place: int
    title: Title
    is_own: bool = False


class Layout(NamedTuple):
    """What the columns of a table hold.

    Args:
        columns: field to its column; also "sale_price" and "availability".
        states: all columns that tell whether a thing is on offer.
        varying: places of columns in which the variants of an article differ, such as its size.
        variants: those of them that are part of its name, even where it has one variant only.
        deposit: the column with what is paid and given back.
        discount: one that may make things cheaper than their price says.
        unused: titles of the other columns that hold anything.
        width: how many columns there are.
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
    """Return which column holds which field.

    Args:
        heading: the titles.
        rows: the first rows below them.
        names: field to the title that the person has named for it.
        constants: the fields that the person has given for all rows; only a column with their own
            name holds them as well.
        path: the file, for errors.
    """
    cells = columns_of(rows, len(heading.titles))
    found = _named(heading.titles, names, path)
    taken = {column.place for column in found.values()}
    wanted = sorted(
        # Shops have columns for prices that they do not fill.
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
        found.pop("minimum", None)  # beside such a column it is the shop's own, and no buyer's
    if "unit" in found and "unit" not in names and _is_of_content(found, heading.titles, cells):
        del found["unit"]
    if "name" not in found and "name" not in constants:
        # Books and games may be called by a number alone.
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
    # Beside another such column, "on sale" is a shop's word for a lower price.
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
"""The rank of an empty column: behind all that are understood as a whole."""


def _is_of_content(
    found: Mapping[str, Column], titles: Sequence[Title], cells: Sequence[Sequence[str]]
) -> bool:
    """Tell whether the units are those of how much is in each piece, and the stock stands apart."""
    before, amount = found["unit"].place - 1, found.get("amount")
    if before < 0 or amount is None or amount.place in (before, before + 2):
        return False
    is_used = any(column.place == before for column in found.values())
    words = folded(titles[before].text)
    return not is_used and bool(cells[before]) and bool(words) and words[0] in CONTENTS


def _tells_state(title: Title, cells: Sequence[str]) -> bool:
    """Tell whether a column says of each thing that it is on offer."""
    if cells and asks_for_whom(title.text):
        return True
    if not cells or not _fits("availability", cells):
        return False
    if any(field == "availability" for field, _ in title.fields):
        return True
    return title.is_state and not any(map(_has_digits, cells))  # "Sold quantity" counts


def _varying(titles: Sequence[Title], used: set[int]) -> tuple[int, ...]:
    """Return the places of columns in which variants differ.

    Shops write "Option 1 Name" (size) and "Option 1 Value" (M): the value is what differs.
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
    """Tell whether a title says "Variation name", and not "Variant grams"."""
    return any(word in VARIATIONS for word in words) and all(
        word in VARIATIONS or word in NAMES or word in ITEMS for word in words
    )


def columns_of(rows: Sequence[GridRow], width: int) -> list[list[str]]:
    """Return what each column holds, without its blank cells."""
    return [[cell for row in rows if (cell := unquoted(row.cell(place)))] for place in range(width)]


def _listed(titles: Sequence[Title]) -> str:
    return ", ".join(shown(title.text) for title in titles if title.text) or "the columns"


def _only_kept() -> str:
    return _("If they are not for sale: `passby thing import` writes down what you have.")


def _where_to_look(
    titles: Sequence[Title], cells: Sequence[Sequence[str]], field: str, example: str
) -> str:
    """Return how a person says which column holds a field, by the columns that there are."""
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
"""Columns that are named to somebody who looks for one."""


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
    """Tell whether a column may hold `field`, by most of its cells; an empty one may."""
    if not cells:
        return True
    check = _CHECKS.get(field)
    if field == "amount" and any(map(is_there, cells)):
        # Who says "yes" does not count, but a shop may count only some of its things.
        return any(map(str.isdecimal, cells))
    return check is None or sum(map(check, cells)) * 2 > len(cells)


@lru_cache(maxsize=4096)
def said(cell: str) -> str:
    """Return the words of a cell as the tables of `titles` have them, without blanks."""
    return "".join(folded(cell))


def is_there(cell: str) -> bool:
    """Tell whether a cell says in words that something is left, and not how much."""
    return _has_letters(cell) and said(cell) in THERE


_CROSSES: Final = frozenset({"✗", "✘", "✖", "❌", "☒"})


@lru_cache(maxsize=4096)
def is_gone(cell: str) -> bool:
    """Tell whether a cell says that nothing is left: "sold out", "verkauft an Anna"."""
    found = folded(cell.rpartition("/")[2] if "://" in cell else cell)
    return "".join(found) in GONE or bool(found and found[0] in TAKEN) or cell in _CROSSES


@lru_cache(maxsize=4096)
def condition_in(cell: str) -> str | None:
    """Return schema.org's word for the condition that a cell names; None where it names none."""
    found = folded(cell)
    for meant in ("".join(found), found[0] if found else ""):
        for condition, known in CONDITIONS.items():
            if meant in known:
                return condition
    return None


def side_in(cell: str) -> SideName | None:
    """Return whether a cell says that something is offered or wanted; None for neither."""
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
    """Tell whether a cell names a unit, or a container with its size: "Bottle 1 l"."""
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
"""What a cell must look like, where the title of its column alone does not say enough."""


def _by_content(
    found: dict[str, Column],
    heading: Heading,
    cells: Sequence[Sequence[str]],
    constants: Mapping[str, str],
) -> None:
    """Find the name, price and amount among columns whose titles nobody has thought of."""
    if "side" not in found and "side" not in constants:
        # A thing that is wanted must never be offered, whatever the title of this column is.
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
        # Without titles a single column of whole numbers says how many; with them, it may be a
        # shelf, and the person hears that it is not used.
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
    """Return which of the columns without titles holds prices; None where nothing shows it.

    Only money has cents. Where all numbers are whole, people write how many first.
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
"""Money by its looks: with a currency, or with cents; "2 €/kg" as well."""
_COUNTED_CODES: Final = frozenset({"H87", "DZN", "PR", "IE"})
_MEASURES: Final = "|".join(unit for unit, code in UNITS.items() if code not in _COUNTED_CODES)
MEASURED: Final = re.compile(rf"(?<![^\W\d_])(?:{_MEASURES})\.?$", re.IGNORECASE)
"""What ends in a unit of weight, volume, length or time."""
_UNIT: Final = "|".join(map(re.escape, sorted(UNITS.keys() | CONTAINERS, key=len, reverse=True)))
_COUNTED: Final = re.compile(rf"[0-9]+(?:[.,][0-9]+)?\s*(?:{_UNIT})\.?", re.IGNORECASE)
"""An amount by its looks: a number with a unit."""

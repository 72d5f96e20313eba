"""Interpretation of column headers, and detection of a table's header row.

`read_title` works out which listing fields a column may hold, and extracts any currency or unit
that its header mentions. `find_heading` finds the row that contains the headers. The code calls a
single column header a title, and the header row a heading.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from functools import lru_cache
from itertools import pairwise
from typing import Final, Literal, NamedTuple

from passby.node.features.imports.readers.cell_grid import GridRow
from passby.node.features.imports.readers.lot_draft import FIELDS
from passby.node.parsing.amount_words import CONTAINERS, UNITS
from passby.node.parsing.money_words import CENTS, CURRENCIES, GIFTS, UNSURE, WHOLE
from passby.node.parsing.prices import DECIMALS, decimals_of
from passby.node.parsing.table_loader import folded, folded_words, tables
from passby.protocol.errors import UsageError

# Column names used by shops, tills and households in English, German, Dutch, French and Spanish.
#
# Phrases are compared without accents, case or punctuation, so "Stückpreis", "Stueckpreis" and
# "STÜCK-PREIS" are equivalent. If several columns match a field, the phrase listed first wins.
# `column_headers.txt` contains the word lists and explains the purpose of each.


_TEXTS: Final = {name: " ".join(text.split()) for name, text in tables(__file__).items()}


def _words(name: str) -> frozenset[str]:
    return folded_words(_TEXTS[name])


def _each(name: str) -> dict[str, str]:
    return {one.split()[1]: text for one, text in _TEXTS.items() if one.startswith(f"{name} ")}


TITLES: Final = _each("TITLES")
CONDITIONS: Final = {name: folded_words(text) for name, text in _each("CONDITIONS").items()}
HAGGLING: Final = _TEXTS["HAGGLING"].split()
COSTS: Final = _words("COSTS")
PRICES: Final = _words("PRICES")
RENTS: Final = _words("RENTS")
TIMES: Final = _words("TIMES")
DEPOSITS: Final = _words("DEPOSITS")
DISCOUNTS: Final = _words("DISCOUNTS")
CONTENTS: Final = _words("CONTENTS")
AUCTIONS: Final = _words("AUCTIONS")
FIXED: Final = _words("FIXED")
COUNTS: Final = _words("COUNTS")
NAMES: Final = _words("NAMES")
OTHERS: Final = _words("OTHERS")
TAXES: Final = _words("TAXES")
TAXES_ON_TOP: Final = _words("TAXES_ON_TOP")
REORDER: Final = _words("REORDER")
MONEYS: Final = _words("MONEYS")
CODES: Final = _words("CODES")
ENDS: Final = _words("ENDS")
PERISHING: Final = _words("PERISHING")
ORDERS: Final = _words("ORDERS")
LEAST: Final = _words("LEAST")
TOTALS: Final = _words("TOTALS")
IN_ALL: Final = _words("IN_ALL")
ONE_OF: Final = _words("ONE_OF")
GONE: Final = _words("GONE")
OFFERED: Final = _words("OFFERED")
WANTED: Final = _words("WANTED")
TAKEN: Final = _words("TAKEN")
SOLD: Final = _words("SOLD")
THERE: Final = _words("THERE")
VARYING: Final = _words("VARYING")
VARIATIONS: Final = _words("VARIATIONS")
ITEMS: Final = _words("ITEMS")
STATES: Final = _words("STATES")
SETTINGS: Final = _words("SETTINGS")
VALUES: Final = _words("VALUES")
ONLY_ONE: Final = _words("ONLY_ONE")


Share = Literal["", "one", "all"]


class Title(NamedTuple):
    """The interpretation of one column header.

    Args:
        text: the header as written, with whitespace collapsed.
        fields: `(field, rank)` for each field that the column may hold, most likely first. Rank 0
            means that the header is the field's own name. Higher ranks are less certain.
        currency: the currency of the column's prices, as named in the header.
        per: the unit that prices refer to, such as "kg". For a rental price, the period.
        share: whether prices are for "one" unit or for "all" of the amount. "" if not stated.
        unit: the unit of the column's amounts, such as "kg".
        is_rent: whether the column holds a rental price for the period `per`.
        is_reorder: whether the column is about when or how much a shop reorders.
        is_state: whether the header suggests an availability status.
        is_other: whether the column holds internal data that buyers do not see, such as a purchase
            price or a reference number.
    """

    text: str
    fields: tuple[tuple[str, int], ...] = ()
    currency: str = ""
    per: str = ""
    share: Share = ""
    unit: str = ""
    is_rent: bool = False
    is_reorder: bool = False
    is_state: bool = False
    is_other: bool = False

    @staticmethod
    def is_loose(rank: int) -> bool:
        """Return whether a rank denotes a loose match, where the header only contains a keyword."""
        return rank >= _LOOSE


def _ranked() -> dict[str, list[tuple[str, int]]]:
    """Map each known header phrase to its `(field, rank)` candidates.

    The rank is the 1-based position of the phrase in the field's list in `TITLES`.
    """
    found: dict[str, list[tuple[str, int]]] = {}
    for field, text in TITLES.items():
        for rank, phrase in enumerate(text.split("|"), 1):
            found.setdefault(" ".join(folded(phrase)), []).append((field, rank))
    return found


_RANKS: Final = _ranked()
_NET: Final = 500
"""Rank penalty for a price column that excludes tax, so that one including tax is preferred."""
_LOOSE: Final = 1000
"""Rank of a loose match: a header that is not a known phrase but contains a field's keyword."""


@lru_cache(maxsize=1024)
def read_title(text: str) -> Title:
    """Parse a column header. The result has no `fields` if the header is not recognised."""
    plain = " ".join(text.split())
    own = re.sub("[- ]", "_", plain.casefold())
    if own in FIELDS:
        return Title(plain, ((own, 0), *(_RANKS.get(own.replace("_", " "), ()))))
    words = folded(plain)
    is_reorder = any(word in REORDER for word in words)
    words, currency = _without_currency(plain, words)
    words, rented_for = _without_rent(words)
    if rented_for is not None:
        return Title(plain, (("price", _LOOSE),), currency, rented_for, is_rent=True)
    words, per = _without_per(words)
    words, is_net = _without_tax(words)
    said = [word for word in words if word not in _SIGNS]
    found, unit = _RANKS.get(" ".join(words), []), ""
    if not found and not currency:
        found, unit = _with_unit(said)
    found = found or _without_remark(plain) or _roughly(plain, said, currency)
    if not found and _is_least(said) and _has(said, COUNTS):
        is_reorder = True
    if currency and found and found[0][0] == "amount":
        found = [("price", _LOOSE)]
    is_price = any(field == "price" for field, _ in found)
    # A header such as "pieces per box" describes the packaging, not the amount in stock.
    if not is_price and (is_reorder or per):
        found = []
    if is_net:
        found = [(field, rank + _NET) for field, rank in found]
    return Title(
        plain,
        tuple(found),
        currency,
        per,
        _share_of(words),
        unit,
        is_reorder=is_reorder,
        is_state=any(word in STATES for word in said)
        and not any(word in SETTINGS for word in said),
        is_other=not found and any(word in OTHERS for word in said),
    )


def _with_unit(said: list[str]) -> tuple[list[tuple[str, int]], str]:
    """Return the field candidates and the unit of a header such as "Menge (kg)" or "kg".

    Returns `([], "")` if the header has no unit or is not recognised without it.
    """
    units = [word for word in said if word in _AMOUNT_UNITS]
    rest = " ".join(word for word in said if word not in units)
    if units and rest in _RANKS:
        return _RANKS[rest], _UNITS[units[0]]
    return ([("amount", _LOOSE)], _UNITS[said[0]]) if len(said) == len(units) == 1 else ([], "")


def _share_of(words: list[str]) -> Share:
    """Return whether a price header refers to "one" unit or "all" of the amount, else ""."""
    if any(word in IN_ALL for word in words) or " ".join(words[1:]) in _WHOLE:
        return "all"
    return "one" if any(word in ONE_OF for word in words) else ""


def _roughly(plain: str, said: list[str], currency: str) -> list[tuple[str, int]]:
    """Guess the field candidates of a header that matches no known phrase as a whole."""
    if currency and not said:
        return [("price", _LOOSE)]
    return _loosely(said) or ([("price", _LOOSE + 1)] if _asks_for_cost(plain, said) else [])


def _without_remark(plain: str) -> list[tuple[str, int]]:
    """Return the field candidates of a header without its brackets: "Price [Main Street]".

    Returns an empty list if there are no brackets, or if their text marks the column as internal.
    """
    remark = _BRACKETS.findall(plain)
    if not remark or any(word in OTHERS for word in folded(" ".join(remark))):
        return []
    return _RANKS.get(" ".join(folded(_BRACKETS.sub(" ", plain))), [])


_BRACKETS: Final = re.compile(r"\([^()]*\)|\[[^\[\]]*\]")


def _asks_for_cost(plain: str, words: list[str]) -> bool:
    """Return whether a header is like "Cost", "cost each" or "What does it cost?".

    Such a column is the last choice for the price. If the table also has a price column, "cost"
    means what the owner paid.
    """
    rest = [word for word in words if word not in COSTS]
    return len(rest) < len(words) and (
        plain.endswith("?") or all(word in IN_ALL or word in ONE_OF for word in rest)
    )


_SIGNS: Final = frozenset("/%$€£¥₹₺")
_UNITS: Final = {
    " ".join(folded(unit)): unit for unit in (*sorted(CONTAINERS), *reversed(UNITS.keys()))
}
_AMOUNT_UNITS: Final = _UNITS.keys() - {"min", "mins", "x", "h", "t", "m", "day", "days"}
"""Units recognised in an amount header. Omits ambiguous words: "min" means "minimum" there."""
_WHOLE: Final = frozenset(" ".join(folded(phrase)) for phrase in WHOLE)
_PER: Final = frozenset({"/", "per", "pro", "je", "par", "por", "la", "le", "au", "al"})


def _without_currency(plain: str, words: list[str]) -> tuple[list[str], str]:
    """Split the currency from a header such as "Cena (RSD)", "price in €" or "price_eur".

    Returns the remaining words and the currency, which is "" if the header names none.
    """
    codes = [word for word in words if word.upper() in DECIMALS and word not in _COMMON]
    for code in re.findall(r"(?<![^\W_])[A-Z]{3}(?![^\W_])", plain):
        low = code.lower()
        if len(words) > 1 and low in words and low not in _COMMON and _is_currency(code):
            codes.append(low)
    signs = [word for word in words if word in _MONEY_WORDS]
    signs = [word for word in words if word in _CENT_WORDS] or signs
    if not codes and not signs:
        return words, ""
    rest = [word for word in words if word not in codes and word not in signs and word != "in"]
    return rest, codes[0].upper() if codes else _MONEY_WORDS.get(signs[0], signs[0])


_MONEY_WORDS: Final = {
    word if word.isascii() else "".join(folded(word)): word
    for word in sorted(CURRENCIES.keys() - UNSURE, reverse=True)
}
"""Maps currency words as normalised in headers to their usual spelling: "zl" to "zł"."""
_CENT_WORDS: Final = frozenset(word for word in CENTS if len(word) > 2)


def _is_currency(code: str) -> bool:
    try:
        decimals_of(code)
    except UsageError:
        return False
    return True


_COMMON: Final = frozenset(word for phrase in _RANKS for word in phrase.split()) | {"all", "try"}
"""Ordinary header words, which must not be mistaken for currency codes even in capitals."""


def _without_per(words: list[str]) -> tuple[list[str], str]:
    """Split the unit of a price from a header such as "price per kg", "€/l" or "pro 100g".

    Returns the remaining words and the unit, which is "" if the header names none.
    """
    for at, word in enumerate(words[:-1]):
        if word not in _PER:
            continue
        for size in (2, 1):
            counted = _COUNTED.fullmatch(" ".join(words[at + 1 : at + 1 + size]))
            if counted and counted[2] in _UNITS:
                per = f"{counted[1]} {_UNITS[counted[2]]}".strip()
                return words[:at] + words[at + 1 + size :], per
    for unit in ("kilo", "liter", "meter"):
        for price in PRICES:
            if f"{unit}{price}" in words:
                return [price if word == f"{unit}{price}" else word for word in words], unit
    return words, ""


_COUNTED: Final = re.compile("([0-9]*) ?([^0-9 ]+)")
"""Matches a unit with an optional number before it, such as "kg" or "100g"."""


def _without_rent(words: list[str]) -> tuple[list[str], str | None]:
    """Return a header's words unchanged, together with the rental period that they name.

    The period is None if the header is not about a rental price, and "" if it is but names no
    period.
    """
    if not any(word in RENTS or word.endswith(_RENTS) for word in words) and not (
        "location" in words and _has(words, PRICES)  # French for "rental" when next to a price
    ):
        if _has(words, PRICES) and any(
            word in _PER and after in TIMES for word, after in pairwise(words)
        ):
            return words, next(after for word, after in pairwise(words) if word in _PER)
        return words, None
    spans = [after for word, after in pairwise(words) if word in _PER]
    return words, spans[0] if spans else ""


_RENTS: Final = ("miete", "mietpreis", "leihgebuhr", "huurprijs")
"""Endings of German and Dutch compound words that mean rent, as in "Wochenmiete"."""


def _without_tax(words: list[str]) -> tuple[list[str], bool]:
    """Return a header's words without those about tax, and whether the price excludes tax."""
    rest = [word for word in words if word not in TAXES and word not in TAXES_ON_TOP]
    if not rest or len(rest) == len(words):
        return words, False
    return rest, any(word in TAXES_ON_TOP for word in words)


def _has(words: list[str], ends: frozenset[str]) -> bool:
    return any(word.endswith(tuple(ends)) for word in words)


def _is_least(words: list[str]) -> bool:
    return any(word.startswith(tuple(LEAST)) for word in words)


def _loosely(words: list[str]) -> list[tuple[str, int]]:
    """Match a header to a field by a keyword or word ending. Returns at most one candidate."""
    if any(word in SETTINGS for word in words) and not _has(words, PRICES):
        return []
    if any(word in MONEYS for word in words):
        return [("currency", _LOOSE)]
    if any(word in CODES for word in words):
        return [("gtin", _LOOSE)]
    if any(word.startswith(tuple(PERISHING)) for word in words):
        return [("best_before", _LOOSE)]
    if any(word in ENDS for word in words):
        return [("until", _LOOSE)]
    if _is_least(words):
        is_buyers = any(word.startswith(tuple(ORDERS)) for word in words)
        return [("minimum", _LOOSE)] if is_buyers else []
    if any(word in OTHERS for word in words):
        return []
    for field, ends in (("price", PRICES), ("amount", COUNTS), ("name", NAMES)):
        if _has(words, ends):
            return [(field, _LOOSE)]
    return []


# Header row detection. The header row may follow titles and notes, span two lines, or be missing.

_VALUE: Final = re.compile(
    r"[^\w]*[0-9][\W\d_]*(?:[^\W\d_]{1,12}\.?)?[\W\d_]*|[$€£¥]\s*[0-9].*"
    r"|[^\n]*[0-9]\s*(?:[€$£]|euros?|dollars?|pounds?)"
)
"""Matches values that are common in data rows but rare in headers: "3.00 EUR", "2031-12-24"."""
_MAPPED: Final = 4
"""Points that a candidate header row scores for each column named by the user."""
_KNOWN: Final = 2
"""Points that a candidate header row scores for an exact match. A loose match scores 1."""


class Heading(NamedTuple):
    """The header row of a table.

    Args:
        titles: the parsed header of each column. Their texts are empty if the table has no header
            row.
        line: the number of the header's last line, or 0 if the table has no header row.
        points: a score for how well the headers are recognised.
    """

    titles: tuple[Title, ...]
    line: int
    points: int = 0


def is_value(cell: str) -> bool:
    """Return whether a cell holds a number, a price or a date rather than ordinary text."""
    plain = cell.strip()
    return _VALUE.fullmatch(plain) is not None or plain.casefold() in GIFTS


def find_heading(rows: Sequence[GridRow], mapped: Collection[str] = ()) -> Heading | None:
    """Find the header row among the first rows of a table, or return None if it is unclear.

    If the table evidently starts with data, the result has `line` 0 and empty headers.

    Args:
        rows: the first rows of the table.
        mapped: headers that are known to name columns, such as those given with `--map`.
    """
    filled = [row for row in rows if not row.is_blank]
    best: Heading | None = None
    for place, row in enumerate(filled):
        found = _judged(row.cells, row.line, mapped)
        if found.points >= _KNOWN and (best is None or found.points > best.points):
            best = found
        if place + 1 < len(filled):
            below = filled[place + 1]
            both = _judged(_joined(row.cells, below.cells), below.line, mapped)
            one = _judged(below.cells, below.line, mapped)
            if any(map(is_value, below.cells)):
                continue
            is_unit_row = found.points >= 2 * _KNOWN and _is_unnamed(found, below.cells)
            if is_unit_row and both.points < found.points:
                both = found._replace(line=below.line)
            is_over_two = is_unit_row or both.points > max(found.points, one.points)
            if is_over_two and (best is None or both.points >= best.points):
                best = both
    return best or _by_values(filled)


def _judged(cells: Sequence[str], line: int, mapped: Collection[str]) -> Heading:
    titles = tuple(read_title(cell) for cell in cells)
    fields: dict[str, int] = {}
    points = 0
    for title in titles:
        if title.text in mapped:
            points += _MAPPED
        elif title.fields:
            field, rank = title.fields[0]
            fields[field] = max(fields.get(field, 0), 1 if title.is_loose(rank) else _KNOWN)
        elif is_value(title.text):
            points -= _KNOWN
    return Heading(titles, line, points + sum(fields.values()))


def _joined(upper: Sequence[str], lower: Sequence[str]) -> list[str]:
    """Merge two header lines into one header per column.

    An upper header that spans several columns is stored in the first of them, so it is carried over
    to the following columns.
    """
    found, above = [], ""
    for place in range(max(len(upper), len(lower))):
        over = upper[place].strip() if place < len(upper) else ""
        under = lower[place].strip() if place < len(lower) else ""
        above = over or (above if under else "")
        found.append(f"{above} {under}".strip())
    return found


def _is_unnamed(found: Heading, below: Sequence[str]) -> bool:
    """Return whether the row below the header has no name, which marks it as a row of units."""
    places = [
        place
        for place, title in enumerate(found.titles)
        if title.fields and title.fields[0][0] == "name"
    ]
    return bool(places) and all(place >= len(below) or not below[place].strip() for place in places)


def _by_values(filled: Sequence[GridRow]) -> Heading | None:
    """Infer the header row from the cell contents when no header is recognised.

    The first row is the header if it has text above a column of mostly numbers. If the first row
    itself contains numbers, the table has no header row. Returns None if neither is clear.
    """
    if not filled:
        return None
    first, *rest = filled
    if any(map(is_value, first.cells)):
        if len(first.cells) == 1:
            return None
        return Heading(tuple(Title("") for _ in first.cells), 0)
    for place, cell in enumerate(first.cells):
        below = [row.cells[place] for row in rest if place < len(row.cells) and row.cells[place]]
        if cell.strip() and below and sum(map(is_value, below)) > len(below) // 2:
            return Heading(tuple(map(read_title, first.cells)), first.line)
    return None

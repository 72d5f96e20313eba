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
from passby.node.parsing.unit_table import REGIONAL_UNITS
from passby.node.parsing.word_table_loader import folded, folded_words, tables
from passby.protocol.errors import UsageError

# Column names used by shops, tills and households in English, German, Dutch, French and Spanish.
#
# Phrases are compared without accents, case or punctuation, so "Stückpreis", "Stueckpreis" and
# "STÜCK-PREIS" are equivalent. If several columns match a field, the phrase listed first wins.
# `column_headers.txt` contains the word lists and explains the purpose of each.


_TEXTS: Final = {name: " ".join(text.split()) for name, text in tables(__file__).items()}


def _words(name: str) -> frozenset[str]:
    return folded_words(_TEXTS[name])


def _sections(prefix: str) -> dict[str, str]:
    return {
        section.split()[1]: text
        for section, text in _TEXTS.items()
        if section.startswith(f"{prefix} ")
    }


TITLES: Final = _sections("TITLES")
CONDITIONS: Final = {name: folded_words(text) for name, text in _sections("CONDITIONS").items()}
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
HIDING: Final = _words("HIDING")
FLAG_FILLERS: Final = _words("FLAG_FILLERS")
SWITCHES: Final = _words("SWITCHES")
PACK_SIZES: Final = _words("PACK_SIZES")
SIZES: Final = _words("SIZES")
PACK_COUNTS: Final = _words("PACK_COUNTS")
SERVICES: Final = _words("SERVICES")
WEIGHTS: Final = _words("WEIGHTS")
UNIT_WORDS: Final = _words("UNIT_WORDS")
NOT_SALES_UNITS: Final = _words("NOT_SALES_UNITS")
PRODUCT_KINDS: Final = _words("PRODUCT_KINDS")
ROOT_CATEGORIES: Final = _words("ROOT_CATEGORIES")
HOME_CATEGORIES: Final = _words("HOME_CATEGORIES")


Share = Literal["", "one", "all"]


class ColumnHeader(NamedTuple):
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
        is_net: whether the column holds prices that exclude tax.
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
    is_net: bool = False

    @staticmethod
    def is_loose(rank: int) -> bool:
        """Return whether a match rank means that the header only contains a keyword."""
        return rank >= _LOOSE_RANK


def _build_ranks() -> dict[str, list[tuple[str, int]]]:
    """Map each known column header phrase to the listing fields that it may denote.

    Each candidate is `(field, rank)`, where the rank is the 1-based position of the phrase in the
    field's list in `TITLES`.
    """
    candidates: dict[str, list[tuple[str, int]]] = {}
    for field, text in TITLES.items():
        for rank, phrase in enumerate(text.split("|"), 1):
            candidates.setdefault(" ".join(folded(phrase)), []).append((field, rank))
    return candidates


_RANKS: Final = _build_ranks()
_NET_PRICE_PENALTY: Final = 500
"""Rank penalty for a price column that excludes tax, so that one including tax is preferred."""
_TAX_NAMES: Final = folded_words("tax taxes vat gst mwst ust btw tva iva")
_TAX_QUALIFIERS: Final = (TAXES | TAXES_ON_TOP) - _TAX_NAMES
_LOOSE_RANK: Final = 1000
"""Rank of a loose match: a header that is not a known phrase but contains a field's keyword."""


@lru_cache(maxsize=1024)
def read_title(text: str) -> ColumnHeader:
    """Parse a column header. The result has no `fields` if the header is not recognised."""
    header = " ".join(text.split())
    field_name = re.sub("[- ]", "_", header.casefold())
    if field_name in FIELDS:
        return ColumnHeader(
            header, ((field_name, 0), *(_RANKS.get(field_name.replace("_", " "), ())))
        )
    words = folded(header)
    is_reorder = any(word in REORDER for word in words)
    words, currency = _split_currency(header, words)
    words, rental_period = _find_rental_period(words)
    if rental_period is not None:
        return ColumnHeader(
            header, (("price", _LOOSE_RANK),), currency, rental_period, is_rent=True
        )
    words, per = _split_price_unit(words)
    is_about_tax = not _TAX_NAMES.isdisjoint(words)
    words, is_net = _split_tax(words)
    plain_words = [word for word in words if word not in _SYMBOLS]
    candidates, unit = _RANKS.get(" ".join(words), []), ""
    if not candidates and not currency:
        candidates, unit = _match_with_unit(plain_words)
    candidates = (
        candidates
        or _match_without_brackets(header)
        or _guess_fields(header, plain_words, currency)
    )
    if not candidates and _mentions_minimum(plain_words) and _has_suffix(plain_words, COUNTS):
        is_reorder = True
    if currency and candidates and candidates[0][0] == "amount":
        candidates = [("price", _LOOSE_RANK)]
    is_price = any(field == "price" for field, _ in candidates)
    # A header such as "pieces per box" describes the packaging, not the amount in stock.
    if not is_price and (is_reorder or per):
        candidates = []
    if is_about_tax:  # "Tax category" and "VAT amount" describe the tax, not the product
        is_taxed_amount = not _TAX_QUALIFIERS.isdisjoint(folded(header))
        candidates = [
            ("price", _LOOSE_RANK) if field == "amount" else (field, rank)
            for field, rank in candidates
            if field in {"price", "sale_price"} or (field == "amount" and is_taxed_amount)
        ]
    if is_net:
        candidates = [(field, rank + _NET_PRICE_PENALTY) for field, rank in candidates]
    return ColumnHeader(
        header,
        tuple(candidates),
        currency,
        per,
        _share_of(words),
        unit,
        is_reorder=is_reorder,
        is_state=any(word in STATES for word in plain_words)
        and not any(word in SETTINGS for word in plain_words),
        is_other=not candidates and (is_about_tax or any(word in OTHERS for word in plain_words)),
        is_net=is_net or any(word.startswith("netto") for word in plain_words),
    )


def _match_with_unit(words: list[str]) -> tuple[list[tuple[str, int]], str]:
    """Return the listing fields that a header with a unit may denote, and that unit.

    Examples are "Menge (kg)" (German for "quantity") and a bare "kg". Returns `([], "")` if the
    header has no unit or is not recognised without it.
    """
    units = [word for word in words if word in _AMOUNT_UNITS]
    phrase = " ".join(word for word in words if word not in units)
    if units and phrase in _RANKS:
        return _RANKS[phrase], _UNITS[units[0]]
    return (
        ([("amount", _LOOSE_RANK)], _UNITS[words[0]]) if len(words) == len(units) == 1 else ([], "")
    )


def _share_of(words: list[str]) -> Share:
    """Return "one" if a column header denotes a unit price, "all" for a total price, or else ""."""
    if any(word in IN_ALL for word in words) or " ".join(words[1:]) in _WHOLE:
        return "all"
    return "one" if any(word in ONE_OF for word in words) else ""


def _guess_fields(header: str, words: list[str], currency: str) -> list[tuple[str, int]]:
    """Guess which listing fields a column may hold if its header is not a known phrase."""
    if currency and not words:
        return [("price", _LOOSE_RANK)]
    return _match_keyword(words) or (
        [("price", _LOOSE_RANK + 1)] if _is_cost_header(header, words) else []
    )


def _match_without_brackets(header: str) -> list[tuple[str, int]]:
    """Return the listing fields that a header may denote when its bracketed text is ignored.

    "Price [Main Street]" is matched as "Price". Returns an empty list if there are no brackets, or
    if their text marks the column as internal.
    """
    remarks = _BRACKETS.findall(header)
    if not remarks or any(word in OTHERS for word in folded(" ".join(remarks))):
        return []
    return _RANKS.get(" ".join(folded(_BRACKETS.sub(" ", header))), [])


_BRACKETS: Final = re.compile(r"[(\uff08][^()\uff08\uff09]*[)\uff09]|\[[^\[\]]*\]")


def _is_cost_header(header: str, words: list[str]) -> bool:
    """Return whether a header is like "Cost", "cost each" or "What does it cost?".

    Such a column is the last choice for the price. If the table also has a price column, "cost"
    means what the owner paid.
    """
    other_words = [word for word in words if word not in COSTS]
    return len(other_words) < len(words) and (
        header.endswith("?") or all(word in IN_ALL or word in ONE_OF for word in other_words)
    )


_SYMBOLS: Final = frozenset("/%$€£¥₹₺")
_UNITS: Final = {
    " ".join(folded(unit)): unit
    for unit in (*sorted(CONTAINERS), *reversed((*UNITS, *REGIONAL_UNITS)))
}
_AMOUNT_UNITS: Final = _UNITS.keys() - {"min", "mins", "x", "h", "t", "m", "day", "days"}
"""Units recognised in an amount header. Omits ambiguous words: "min" means "minimum" there."""
_WHOLE: Final = frozenset(" ".join(folded(phrase)) for phrase in WHOLE)
_PER: Final = frozenset({"/", "per", "pro", "je", "par", "por", "la", "le", "au", "al"})


def _split_currency(header: str, words: list[str]) -> tuple[list[str], str]:
    """Split the currency from a header such as "Cena (RSD)", "price in €" or "price_eur".

    Returns the remaining words and the currency, which is "" if the header names none.
    """
    codes = [word for word in words if word.upper() in DECIMALS and word not in _COMMON_WORDS]
    for code in re.findall(r"(?<![^\W_])[A-Z]{3}(?![^\W_])", header):
        lower_code = code.lower()
        if (
            len(words) > 1
            and lower_code in words
            and lower_code not in _COMMON_WORDS
            and _is_currency(code)
        ):
            codes.append(lower_code)
    symbols = [word for word in words if word in _MONEY_WORDS]
    symbols = [word for word in words if word in _CENT_WORDS] or symbols
    if not codes and not symbols:
        return words, ""
    other_words = [
        word for word in words if word not in codes and word not in symbols and word != "in"
    ]
    return other_words, codes[0].upper() if codes else _MONEY_WORDS.get(symbols[0], symbols[0])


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


_COMMON_WORDS: Final = frozenset(word for phrase in _RANKS for word in phrase.split()) | {
    "all",
    "try",
}
"""Ordinary header words, which must not be mistaken for currency codes even in capitals."""


def _split_price_unit(words: list[str]) -> tuple[list[str], str]:
    """Split the unit of a price from a header such as "price per kg", "€/l" or "pro 100g".

    Returns the remaining words and the unit, which is "" if the header names none.
    """
    for index, word in enumerate(words[:-1]):
        if word not in _PER:
            continue
        for word_count in (2, 1):
            match = _NUMBER_AND_UNIT.fullmatch(" ".join(words[index + 1 : index + 1 + word_count]))
            if match and match[2] in _UNITS:
                per = f"{match[1]} {_UNITS[match[2]]}".strip()
                return words[:index] + words[index + 1 + word_count :], per
    for unit in ("kilo", "liter", "meter"):
        for price in PRICES:
            if f"{unit}{price}" in words:
                return [price if word == f"{unit}{price}" else word for word in words], unit
    return words, ""


_NUMBER_AND_UNIT: Final = re.compile("([0-9]*) ?([^0-9 ]+)")
"""Matches a unit with an optional number before it, such as "kg" or "100g"."""


def _find_rental_period(words: list[str]) -> tuple[list[str], str | None]:
    """Return a header's words unchanged, together with the rental period that they name.

    The period is None if the header is not about a rental price, and "" if it is but names no
    period.
    """
    if not any(word in RENTS or word.endswith(_RENT_SUFFIXES) for word in words) and not (
        "location" in words
        and _has_suffix(words, PRICES)  # French for "rental" when next to a price
    ):
        if _has_suffix(words, PRICES) and any(
            word in _PER and next_word in TIMES for word, next_word in pairwise(words)
        ):
            return words, next(next_word for word, next_word in pairwise(words) if word in _PER)
        return words, None
    periods = [next_word for word, next_word in pairwise(words) if word in _PER]
    return words, periods[0] if periods else ""


_RENT_SUFFIXES: Final = ("miete", "mietpreis", "leihgebuhr", "huurprijs")
"""Endings of German and Dutch compound words that mean rent, as in "Wochenmiete"."""


def _split_tax(words: list[str]) -> tuple[list[str], bool]:
    """Return a header's words without those about tax, and whether the price excludes tax."""
    other_words = [word for word in words if word not in TAXES and word not in TAXES_ON_TOP]
    if not other_words or len(other_words) == len(words):
        return words, False
    return other_words, any(word in TAXES_ON_TOP for word in words)


def _has_suffix(words: list[str], suffixes: frozenset[str]) -> bool:
    return any(word.endswith(tuple(suffixes)) for word in words)


def _mentions_minimum(words: list[str]) -> bool:
    return any(word.startswith(tuple(LEAST)) for word in words)


def _match_keyword(words: list[str]) -> list[tuple[str, int]]:
    """Match a column header to at most one listing field by a keyword or word ending."""
    if any(word in SETTINGS for word in words) and not _has_suffix(words, PRICES):
        return []
    if any(word in MONEYS for word in words):
        return [("currency", _LOOSE_RANK)]
    if any(word in CODES for word in words):
        return [("gtin", _LOOSE_RANK)]
    if any(word.startswith(tuple(PERISHING)) for word in words):
        return [("best_before", _LOOSE_RANK)]
    if any(word in ENDS for word in words):
        return [("until", _LOOSE_RANK)]
    if _mentions_minimum(words):
        is_order_minimum = any(word.startswith(tuple(ORDERS)) for word in words)
        return [("minimum", _LOOSE_RANK)] if is_order_minimum else []
    if words[:2] == ["current", "quantity"]:  # Square appends the name of the location
        return [("amount", _LOOSE_RANK)]
    if any(word in OTHERS for word in words):
        return []
    for field, suffixes in (("price", PRICES), ("amount", COUNTS), ("name", NAMES)):
        if _has_suffix(words, suffixes):
            return [(field, _LOOSE_RANK)]
    return []


# Header row detection. The header row may follow titles and notes, span two lines, or be missing.

_VALUE: Final = re.compile(
    r"[^\w]*[0-9][\W\d_]*(?:[^\W\d_]{1,12}\.?)?[\W\d_]*|[$€£¥]\s*[0-9].*"
    r"|[^\n]*[0-9]\s*(?:[€$£]|euros?|dollars?|pounds?)"
)
"""Matches values that are common in data rows but rare in headers: "3.00 EUR", "2031-12-24"."""
_MAPPED_POINTS: Final = 4
"""Points that a candidate header row scores for each column named by the user."""
_EXACT_POINTS: Final = 2
"""Points that a candidate header row scores for an exact match. A loose match scores 1."""


class HeaderRow(NamedTuple):
    """The header row of a table.

    Args:
        titles: the parsed header of each column. Their texts are empty if the table has no header
            row.
        line: the number of the header's last line, or 0 if the table has no header row.
        points: a score for how well the headers are recognised.
    """

    titles: tuple[ColumnHeader, ...]
    line: int
    points: int = 0


def is_value(cell: str) -> bool:
    """Return whether a cell holds a number, a price or a date rather than ordinary text."""
    text = cell.strip()
    return _VALUE.fullmatch(text) is not None or text.casefold() in GIFTS


def find_heading(rows: Sequence[GridRow], mapped: Collection[str] = ()) -> HeaderRow | None:
    """Find the header row among the first rows of a table, or return None if it is unclear.

    If the table evidently starts with data, the result has `line` 0 and empty headers.

    Args:
        rows: the first rows of the table.
        mapped: headers that are known to name columns, such as those given with `--map`.
    """
    non_blank = [row for row in rows if not row.is_blank]
    best: HeaderRow | None = None
    for index, row in enumerate(non_blank):
        this_row = _score_row(row.cells, row.line, mapped)
        if this_row.points >= _EXACT_POINTS and (best is None or this_row.points > best.points):
            best = this_row
        if index + 1 < len(non_blank):
            below = non_blank[index + 1]
            both_rows = _score_row(_merge_header_lines(row.cells, below.cells), below.line, mapped)
            next_row = _score_row(below.cells, below.line, mapped)
            if any(map(is_value, below.cells)):
                continue
            is_unit_row = this_row.points >= 2 * _EXACT_POINTS and _lacks_name(
                this_row, below.cells
            )
            if is_unit_row and both_rows.points < this_row.points:
                both_rows = this_row._replace(line=below.line)
            spans_two_lines = is_unit_row or both_rows.points > max(
                this_row.points, next_row.points
            )
            if spans_two_lines and (best is None or both_rows.points >= best.points):
                best = both_rows
    return best or _heading_from_values(non_blank)


def _score_row(cells: Sequence[str], line: int, mapped: Collection[str]) -> HeaderRow:
    titles = tuple(read_title(cell) for cell in cells)
    points_by_field: dict[str, int] = {}
    points = 0
    for title in titles:
        if title.text in mapped:
            points += _MAPPED_POINTS
        elif title.fields:
            field, rank = title.fields[0]
            points_by_field[field] = max(
                points_by_field.get(field, 0), 1 if title.is_loose(rank) else _EXACT_POINTS
            )
        elif is_value(title.text):
            points -= _EXACT_POINTS
    return HeaderRow(titles, line, points + sum(points_by_field.values()))


def _merge_header_lines(upper: Sequence[str], lower: Sequence[str]) -> list[str]:
    """Merge two header lines into one header per column.

    An upper header that spans several columns is stored in the first of them, so it is carried over
    to the following columns.
    """
    headers, spanning = [], ""
    for index in range(max(len(upper), len(lower))):
        upper_text = upper[index].strip() if index < len(upper) else ""
        lower_text = lower[index].strip() if index < len(lower) else ""
        spanning = upper_text or (spanning if lower_text else "")
        headers.append(f"{spanning} {lower_text}".strip())
    return headers


def _lacks_name(heading: HeaderRow, below: Sequence[str]) -> bool:
    """Return whether the row `below` the header is blank in every product name column.

    A second header row that gives units is an example. Returns False if the header has no name
    column.
    """
    name_columns = [
        index
        for index, title in enumerate(heading.titles)
        if title.fields and title.fields[0][0] == "name"
    ]
    return bool(name_columns) and all(
        index >= len(below) or not below[index].strip() for index in name_columns
    )


def _heading_from_values(rows: Sequence[GridRow]) -> HeaderRow | None:
    """Infer the header row from the cell contents when no header is recognised.

    The first row is the header if it has text above a column of mostly numbers. If the first row
    has several cells and itself contains a number, the table has no header row and the result has
    `line` 0. Returns None in all other cases.
    """
    if not rows:
        return None
    first, *data_rows = rows
    if any(map(is_value, first.cells)):
        if len(first.cells) == 1:
            return None
        return HeaderRow(tuple(ColumnHeader("") for _ in first.cells), 0)
    for index, cell in enumerate(first.cells):
        column_cells = [
            row.cells[index] for row in data_rows if index < len(row.cells) and row.cells[index]
        ]
        if (
            cell.strip()
            and column_cells
            and sum(map(is_value, column_cells)) > len(column_cells) // 2
        ):
            return HeaderRow(tuple(map(read_title, first.cells)), first.line)
    return None

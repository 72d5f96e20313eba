"""Interpretation of the columns that say whether a product is on sale."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Final

from passby.node.features.imports.readers.column_headers import (
    FLAG_FILLERS,
    GONE,
    HIDING,
    SERVICES,
    SWITCHES,
    TAKEN,
    THERE,
    ColumnHeader,
)
from passby.node.features.imports.readers.number_conventions import typed_number
from passby.node.features.imports.readers.status_remarks import asks_for_whom, left_in
from passby.node.parsing.word_table_loader import folded

_CROSSES: Final = frozenset({"✗", "✘", "✖", "❌", "☒"})
_LEGEND: Final = re.compile(r"[(\uff08][^()\uff08\uff09]*[)\uff09]")
"""Matches the explanation of a column's values in its header, as in "Active (0/1)"."""
_ZERO_OR_LESS: Final = re.compile(r"[-–—]+|-\s*[0-9].*|0+(?:[.,]0+)?\s*[^\W\d_]*\.?")
_STATUS_CODES: Final = frozenset({"-1", "0", "1", "2"})
_DATE: Final = re.compile(r"[0-9]{1,4}[-/.][0-9]{1,2}[-/.][0-9]{1,4}.*")
_DATE_WORDS: Final = frozenset({"at", "on", "date", "am", "op", "le"})
"""Words that make a flag a date, as in "deleted_at". Any date then means yes."""
_NO_VALUE: Final = re.compile(r"null|nil|n/a|\\N|0000-00-00.*", re.IGNORECASE)
"""Matches the ways in which database exports write an empty cell."""
_SHORT_BOOLEANS: Final = {"t": "true", "f": "false"}
"""PostgreSQL's spelling of booleans."""


@lru_cache(maxsize=4096)
def is_gone(cell: str) -> bool:
    """Return whether a table cell marks a product as unavailable, such as "sold out".

    Other languages and a buyer's name are recognised too: "verkauft an Anna" (sold to Anna).
    """
    words = folded(cell.rpartition("/")[2] if "://" in cell else cell)
    return "".join(words) in GONE or bool(words and words[0] in TAKEN) or cell in _CROSSES


def is_status(cell: str) -> bool:
    """Return whether a cell looks like an availability value."""
    cell = _plain(cell)
    return (
        is_gone(cell)
        or "".join(folded(cell)) in THERE
        or left_in(cell) is not None
        or not any(map(str.isalnum, cell))
    )


def is_status_column(title: ColumnHeader, cells: Sequence[str]) -> bool:
    """Return whether a column with these non-blank cells shows the availability of each product."""
    cells = [_plain(cell) for cell in cells if not _NO_VALUE.fullmatch(cell)]
    if not cells or not SERVICES.isdisjoint(_words(title.text)):
        return False
    if asks_for_whom(title.text):
        # PrestaShop's "Out of stock" is a back-order setting, whose default is 2.
        return "2" not in cells or "stock" not in _words(title.text)
    if _is_hiding_flag(title.text):
        has_dates = not _DATE_WORDS.isdisjoint(_words(title.text))
        return has_dates or _is_mostly(lambda cell: is_status(cell) or _DATE.match(cell), cells)
    is_known = any(field == "availability" for field, _ in title.fields)
    is_switch = _is_switch(title.text) and (is_known or title.is_state)
    if is_switch and _is_mostly(_STATUS_CODES.__contains__, cells):
        return True
    if is_known and any(is_gone(cell) and cell.isalpha() for cell in cells):
        return True  # the other values may be the shop's own words for "on sale"
    if not _is_mostly(is_status, cells):
        return False
    # Numbers rule out "Sold quantity", which is a count.
    has_numbers = any(letter.isdecimal() for cell in cells for letter in cell)
    is_flag = _has_legend(title.text) and _is_mostly({"0", "1"}.__contains__, cells)
    is_state = title.is_state or _is_inverted(title.text)
    return is_known or (is_state and (is_flag or not has_numbers))


@lru_cache(maxsize=4096)
def means_unavailable(header: str, cell: str) -> bool:
    """Return whether a cell in the status column `header` withdraws its product from sale."""
    if not cell or _NO_VALUE.fullmatch(cell):
        return False
    cell = _plain(cell)
    is_no = is_gone(cell) or _ZERO_OR_LESS.fullmatch(cell) is not None
    if _is_inverted(header):
        # "Archived" under "Archived", and "sold" under "Sold", mean yes.
        return not is_no or not HIDING.union(TAKEN).isdisjoint(folded(cell)[:1])
    return is_no or (cell == "2" and _is_switch(header))


def _plain(cell: str) -> str:
    """Return a flag in its usual spelling: "t" is "true", and a spreadsheet's "2.0" is "2"."""
    number = re.fullmatch(r"(-?[0-9]+)(?:[.,]0+)?", typed_number(cell))
    return number[1] if number else _SHORT_BOOLEANS.get(cell.casefold(), cell)


def _is_mostly(check: Callable[[str], object], cells: Sequence[str]) -> bool:
    return 2 * sum(bool(check(cell)) for cell in cells) > len(cells)


def _words(header: str) -> list[str]:
    return list(folded(_LEGEND.sub(" ", header)))


def _has_legend(header: str) -> bool:
    return re.search(r"[(\uff08]\s*[01]\b", header) is not None


def _is_switch(header: str) -> bool:
    return not SWITCHES.isdisjoint(_words(header))


def _is_hiding_flag(header: str) -> bool:
    words = [word for word in _words(header) if word not in FLAG_FILLERS]
    return len(words) == 1 and words[0] in HIDING


def _is_inverted(header: str) -> bool:
    """Return whether "yes" in a column means unavailable, as under "Sold" or "Archived"."""
    phrase = " ".join(_words(header)).removeprefix("is ")
    return _is_hiding_flag(header) or (len(phrase) > 2 and is_gone(phrase))

"""Detection of tables that are not lists of goods, such as bank statements.

Such a table can have names and numbers too, and importing it by mistake cannot be undone, because
peers keep their copies. Each column whose header or cells suggest another kind of table counts as
evidence for that kind. Each header that is specific to goods counts against it.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from passby.node.features.imports.readers.cell_grid import GridRow
from passby.node.features.imports.readers.column_headers import ColumnHeader, HeaderRow
from passby.node.features.imports.readers.column_mapping import columns_of
from passby.node.parsing.word_table_loader import folded, phrases, tables
from passby.protocol.i18n import gettext as _

_KEYWORDS: Final = {
    kind: [
        f"{'|' * one.startswith('=')} {' '.join(folded(one))} {'|' * one.startswith('=')}"
        for one in phrases(text)
    ]
    for kind, text in tables(__file__).items()
}
_CELL_PATTERNS: Final = {
    "payments": re.compile(r"[A-Z]{2}[0-9]{2}(?: ?[0-9A-Z]){11,30}"),
    "contacts": re.compile(r"[^@\s]+@[^@\s]+|\+[0-9][0-9 ()/-]{8,}"),
    "days": re.compile(
        r"(?:[0-9]{1,4}[-/. ]\w{1,9}[-/. ][0-9]{2,4}\.?|20[0-9]{2}[01][0-9][0-3][0-9])(?:[T ].*)?"
    ),
}
"""Patterns for cells typical of other tables: IBANs, email addresses, phone numbers and dates."""
_NEGATIVE_MONEY: Final = re.compile(r"[-\u2212]\s?[$€£]?[0-9][0-9.,]*[.,][0-9]{2}|-[1-9][0-9]{3,}")
"""Matches a negative amount of money, but not a small negative stock count such as -2."""
_EVIDENCE_MIN: Final = 2
"""Minimum number of columns that must suggest another kind of table before the user is warned.

One is not enough: a list of goods may have a column for the seller's phone number.
"""
_GENERIC_HEADERS: Final = frozenset({"name", "naam", "nom", "nombre", "title", "titel", "libelle"})
"""Generic headers that can label people, payments or appointments as well as goods."""


def not_goods_warning(heading: HeaderRow, rows: Sequence[GridRow]) -> str:
    """Return a warning if a table does not look like a list of goods, or else "".

    Args:
        heading: the table's header row.
        rows: a sample of its data rows.
    """
    cells = columns_of(rows, len(heading.titles))
    non_empty = [
        (title, column_cells)
        for title, column_cells in zip(heading.titles, cells, strict=True)
        if column_cells
    ]
    points = {kind: sum(_suggests(kind, *column) for column in non_empty) for kind in _KEYWORDS}
    points["payments"] += any(_has_expenses(column_cells) for _, column_cells in non_empty)
    goods_fields = {field for title, _ in non_empty for field in _goods_fields(title)}
    dates = [
        title
        for title, column_cells in non_empty
        if _mostly_matches(_CELL_PATTERNS["days"], column_cells)
    ]
    # Bank statements start with a date column, whatever their language or headers.
    is_journal = (
        bool(dates)
        and _mostly_matches(_CELL_PATTERNS["days"], non_empty[0][1])
        and not dates[0].fields
    )
    # A household's expense log also names products, but has no quantities.
    is_counted = any(field == "amount" for title, _ in non_empty for field, _ in title.fields)
    is_unknown = not (goods_fields if is_counted else goods_fields - {"name"})
    is_unknown &= not (points["appointments"] or points["readings"])
    points["payments"] += is_journal and is_unknown
    for kind in ("payments", "appointments", "readings"):
        points[kind] += is_journal or any(_suggests("days", title, ()) for title in dates)
    warnings = {
        "payments": _(
            "This looks like a bank statement or a list of payments, not a list of goods."
        ),
        "orders": _("This looks like a list of orders, not goods in stock."),
        "passwords": _("This looks like a list of passwords, not goods."),
        "contacts": _("This looks like a list of contacts, not goods."),
        "appointments": _("This looks like a list of appointments, not goods."),
        "readings": _("This looks like meter or sensor readings, not a list of goods."),
    }
    kind = max(warnings, key=points.__getitem__)
    return warnings[kind] if points[kind] >= _EVIDENCE_MIN + len(goods_fields) else ""


def _suggests(kind: str, title: ColumnHeader, cells: Sequence[str]) -> bool:
    words = f"| {' '.join(folded(title.text))} |"
    if any(keyword in words for keyword in _KEYWORDS[kind]):
        return True
    return kind in _CELL_PATTERNS and _mostly_matches(_CELL_PATTERNS[kind], cells)


def _mostly_matches(pattern: re.Pattern[str], cells: Sequence[str]) -> bool:
    return sum(pattern.fullmatch(cell) is not None for cell in cells) * 2 > len(cells)


def _has_expenses(cells: Sequence[str]) -> bool:
    return sum(_NEGATIVE_MONEY.fullmatch(cell) is not None for cell in cells) * 4 > len(cells)


def _goods_fields(title: ColumnHeader) -> list[str]:
    """Return the goods-specific fields, such as price or GTIN, that a header clearly names."""
    if " ".join(folded(title.text)) in _GENERIC_HEADERS or _suggests("payments", title, ()):
        return []
    exact_fields = (field for field, rank in title.fields if not title.is_loose(rank))
    return [
        field for field in exact_fields if field in {"name", "price", "gtin", "condition", "brand"}
    ]

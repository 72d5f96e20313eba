"""Detection of tables that are not lists of goods, such as bank statements.

Such a table can have names and numbers too, and importing it by mistake cannot be undone, because
peers keep their copies. Each column whose header or cells suggest another kind of table counts as
evidence for that kind. Each header that is specific to goods counts against it.

This module also recognises the tables written by `passby export everything`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import dropwhile
from typing import Final

from passby.node.features.imports.readers.cell_grid import GridRow, TableSource
from passby.node.features.imports.readers.column_headers import Heading, Title
from passby.node.features.imports.readers.column_mapping import columns_of
from passby.node.features.imports.readers.lot_draft import BadRow
from passby.node.parsing.table_loader import folded, phrases, tables
from passby.protocol.errors import UsageError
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


def doubt_of(heading: Heading, rows: Sequence[GridRow]) -> str:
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
        "payments": _("This looks like payments, as in a bank statement, and not like goods."),
        "orders": _("This looks like orders that were made, and not like goods that are there."),
        "passwords": _("This looks like passwords, and not like goods."),
        "contacts": _("This looks like people and their addresses, and not like goods."),
        "appointments": _("This looks like appointments, and not like goods."),
        "readings": _("This looks like readings of a meter or a sensor, and not like goods."),
    }
    kind = max(warnings, key=points.__getitem__)
    return warnings[kind] if points[kind] >= _EVIDENCE_MIN + len(goods_fields) else ""


def _suggests(kind: str, title: Title, cells: Sequence[str]) -> bool:
    words = f"| {' '.join(folded(title.text))} |"
    if any(keyword in words for keyword in _KEYWORDS[kind]):
        return True
    return kind in _CELL_PATTERNS and _mostly_matches(_CELL_PATTERNS[kind], cells)


def _mostly_matches(pattern: re.Pattern[str], cells: Sequence[str]) -> bool:
    return sum(pattern.fullmatch(cell) is not None for cell in cells) * 2 > len(cells)


def _has_expenses(cells: Sequence[str]) -> bool:
    return sum(_NEGATIVE_MONEY.fullmatch(cell) is not None for cell in cells) * 4 > len(cells)


def _goods_fields(title: Title) -> list[str]:
    """Return the goods-specific fields, such as price or GTIN, that a header clearly names."""
    if " ".join(folded(title.text)) in _GENERIC_HEADERS or _suggests("payments", title, ()):
        return []
    exact_fields = (field for field, rank in title.fields if not title.is_loose(rank))
    return [
        field for field in exact_fields if field in {"name", "price", "gtin", "condition", "brand"}
    ]


# The tables of `passby export everything`, which include closed listings and use informal headers.

_LISTING_HEADERS: Final = {"day", "thing", "kind", "amount", "price"}
_OFFER_HEADERS: Final = {"left", "fits", "step", "per_person", "per_day", "lend", "swap", "photo"}
_PRIVATE_HEADERS: Final = (
    {"thing", "trade", "currency"},
    {"thing", "lies in", "serial number", "id"},
)
"""Sets of headers that identify the private exported tables: trades, money and belongings."""
_FIELD_BY_HEADER: Final = {"thing": "name", "kind": "category", "left": "amount"}


def as_lots(grid: TableSource, sample: Sequence[GridRow]) -> tuple[TableSource, str]:
    """Adapt a table from `passby export everything` for import. Returns `(table, warning)`.

    A table of listings is reduced to the open ones and given standard headers. Any other table is
    returned unchanged. The warning is "" unless the table is a private record of trades or
    belongings.

    Args:
        grid: the table.
        sample: its first rows.

    Raises:
        UsageError: the table holds saved searches, or its name column has been removed.
    """
    folded_rows = {row.line: [cell.strip().casefold() for cell in row.cells] for row in sample}
    header_rows = (
        numbered_row
        for numbered_row in folded_rows.items()
        if "thing" in numbered_row[1] or "state" in numbered_row[1]
    )
    line, titles = next(header_rows, (0, []))
    if set(titles) == _LISTING_HEADERS | {"unit"}:
        raise UsageError(
            "These are your wishes, which nobody else hears of.",
            "Save each again with `passby wish save`.",
        )
    if not (
        (_LISTING_HEADERS | {"id"}).issubset(titles) or _has_states(titles, folded_rows.values())
    ):
        warning = _("This is your own record of things or trades, and no list of offers.")
        return grid, warning if any(headers <= set(titles) for headers in _PRIVATE_HEADERS) else ""
    if not {"thing", "name"}.intersection(titles):
        raise UsageError(_('This table has lost its column "thing", which has the names.'))
    is_offered = _OFFER_HEADERS.intersection(titles) or (
        "state" in titles and "margin" not in titles
    )
    side = "offer" if is_offered else "request"
    dropped_titles = {"day", "state", "amount"} if "left" in titles else {"day", "state"}
    kept_titles = [title for title in titles if title not in dropped_titles]

    def rows() -> Iterator[GridRow | BadRow]:
        yield GridRow(
            line, [*(_FIELD_BY_HEADER.get(title, title) for title in kept_titles), "side"]
        )
        for row in dropwhile(lambda row: row.line <= line, grid.rows()):
            if isinstance(row, BadRow) or row.is_blank:
                yield row
                continue
            values = dict(zip(titles, row.cells, strict=False))
            # Omit closed listings. As sold-out rows they would close their replacements.
            if values.get("state", "open").strip().casefold() in {"open", ""}:
                values["id"] = f"urn:passby:{values.get('id', '').strip()}"
                yield GridRow(row.line, [*(values.get(title, "") for title in kept_titles), side])

    return grid._replace(rows=rows), ""


def _has_states(titles: Sequence[str], rows: Iterable[Sequence[str]]) -> bool:
    """Return whether a table has an export's open/closed column, even if others were removed."""
    if "state" not in titles or not {"day", "thing", "left"}.intersection(titles):
        return False
    index = titles.index("state")
    states = {row[index] for row in rows if index < len(row) and row[index].strip("-: ")} - {
        "state"
    }
    return bool(states) and states <= {"open", "closed"}

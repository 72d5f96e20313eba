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

_SIGNS: Final = {
    kind: [
        f"{'|' * one.startswith('=')} {' '.join(folded(one))} {'|' * one.startswith('=')}"
        for one in phrases(text)
    ]
    for kind, text in tables(__file__).items()
}
_CELLS: Final = {
    "payments": re.compile(r"[A-Z]{2}[0-9]{2}(?: ?[0-9A-Z]){11,30}"),
    "contacts": re.compile(r"[^@\s]+@[^@\s]+|\+[0-9][0-9 ()/-]{8,}"),
    "days": re.compile(
        r"(?:[0-9]{1,4}[-/. ]\w{1,9}[-/. ][0-9]{2,4}\.?|20[0-9]{2}[01][0-9][0-3][0-9])(?:[T ].*)?"
    ),
}
"""Patterns for cells typical of other tables: IBANs, email addresses, phone numbers and dates."""
_MINUS: Final = re.compile(r"[-\u2212]\s?[$€£]?[0-9][0-9.,]*[.,][0-9]{2}|-[1-9][0-9]{3,}")
"""Matches a negative amount of money, but not a small negative stock count such as -2."""
_ENOUGH: Final = 2
"""Minimum number of columns that must suggest another kind of table before the user is warned.

One is not enough: a list of goods may have a column for the seller's phone number.
"""
_ANY_NAME: Final = frozenset({"name", "naam", "nom", "nombre", "title", "titel", "libelle"})
"""Generic headers that can label people, payments or appointments as well as goods."""


def doubt_of(heading: Heading, rows: Sequence[GridRow]) -> str:
    """Return a warning if a table does not look like a list of goods, or else "".

    Args:
        heading: the table's header row.
        rows: a sample of its data rows.
    """
    cells = columns_of(rows, len(heading.titles))
    filled = [(title, below) for title, below in zip(heading.titles, cells, strict=True) if below]
    points = {kind: sum(_speaks_for(kind, *column) for column in filled) for kind in _SIGNS}
    points["payments"] += any(_is_spent(below) for _, below in filled)
    of_goods = {field for title, _ in filled for field in _of_goods(title)}
    dates = [title for title, below in filled if _is_most(_CELLS["days"], below)]
    # Bank statements start with a date column, whatever their language or headers.
    is_journal = bool(dates) and _is_most(_CELLS["days"], filled[0][1]) and not dates[0].fields
    # A household's expense log also names products, but has no quantities.
    is_counted = any(field == "amount" for title, _ in filled for field, _ in title.fields)
    is_unknown = not (of_goods if is_counted else of_goods - {"name"})
    is_unknown &= not (points["appointments"] or points["readings"])
    points["payments"] += is_journal and is_unknown
    for kind in ("payments", "appointments", "readings"):
        points[kind] += is_journal or any(_speaks_for("days", title, ()) for title in dates)
    said = {
        "payments": _("This looks like payments, as in a bank statement, and not like goods."),
        "orders": _("This looks like orders that were made, and not like goods that are there."),
        "passwords": _("This looks like passwords, and not like goods."),
        "contacts": _("This looks like people and their addresses, and not like goods."),
        "appointments": _("This looks like appointments, and not like goods."),
        "readings": _("This looks like readings of a meter or a sensor, and not like goods."),
    }
    kind = max(said, key=points.__getitem__)
    return said[kind] if points[kind] >= _ENOUGH + len(of_goods) else ""


def _speaks_for(kind: str, title: Title, cells: Sequence[str]) -> bool:
    words = f"| {' '.join(folded(title.text))} |"
    if any(sign in words for sign in _SIGNS[kind]):
        return True
    return kind in _CELLS and _is_most(_CELLS[kind], cells)


def _is_most(form: re.Pattern[str], cells: Sequence[str]) -> bool:
    return sum(form.fullmatch(cell) is not None for cell in cells) * 2 > len(cells)


def _is_spent(cells: Sequence[str]) -> bool:
    return sum(_MINUS.fullmatch(cell) is not None for cell in cells) * 4 > len(cells)


def _of_goods(title: Title) -> list[str]:
    """Return the goods-specific fields, such as price or GTIN, that a header clearly names."""
    if " ".join(folded(title.text)) in _ANY_NAME or _speaks_for("payments", title, ()):
        return []
    sure = (field for field, rank in title.fields if not title.is_loose(rank))
    return [field for field in sure if field in {"name", "price", "gtin", "condition", "brand"}]


# The tables of `passby export everything`, which include closed listings and use informal headers.

_LOTS: Final = {"day", "thing", "kind", "amount", "price"}
_OF_OFFERS: Final = {"left", "fits", "step", "per_person", "per_day", "lend", "swap", "photo"}
_PRIVATE: Final = ({"thing", "trade", "currency"}, {"thing", "lies in", "serial number", "id"})
"""Sets of headers that identify the private exported tables: trades, money and belongings."""
_MEANT: Final = {"thing": "name", "kind": "category", "left": "amount"}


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
    called = {row.line: [cell.strip().casefold() for cell in row.cells] for row in sample}
    found = (one for one in called.items() if "thing" in one[1] or "state" in one[1])
    line, titles = next(found, (0, []))
    if set(titles) == _LOTS | {"unit"}:
        raise UsageError(
            "These are your wishes, which nobody else hears of.",
            "Save each again with `passby wish save`.",
        )
    if not ((_LOTS | {"id"}).issubset(titles) or _has_states(titles, called.values())):
        private = _("This is your own record of things or trades, and no list of offers.")
        return grid, private if any(known <= set(titles) for known in _PRIVATE) else ""
    if not {"thing", "name"}.intersection(titles):
        raise UsageError(_('This table has lost its column "thing", which has the names.'))
    is_offered = _OF_OFFERS.intersection(titles) or ("state" in titles and "margin" not in titles)
    side = "offer" if is_offered else "request"
    past = {"day", "state", "amount"} if "left" in titles else {"day", "state"}
    kept = [title for title in titles if title not in past]

    def rows() -> Iterator[GridRow | BadRow]:
        yield GridRow(line, [*(_MEANT.get(title, title) for title in kept), "side"])
        for row in dropwhile(lambda row: row.line <= line, grid.rows()):
            if isinstance(row, BadRow) or row.is_blank:
                yield row
                continue
            said = dict(zip(titles, row.cells, strict=False))
            # Omit closed listings. As sold-out rows they would close their replacements.
            if said.get("state", "open").strip().casefold() in {"open", ""}:
                said["id"] = f"urn:passby:{said.get('id', '').strip()}"
                yield GridRow(row.line, [*(said.get(title, "") for title in kept), side])

    return grid._replace(rows=rows), ""


def _has_states(titles: Sequence[str], rows: Iterable[Sequence[str]]) -> bool:
    """Return whether a table has an export's open/closed column, even if others were removed."""
    if "state" not in titles or not {"day", "thing", "left"}.intersection(titles):
        return False
    at = titles.index("state")
    states = {row[at] for row in rows if at < len(row) and row[at].strip("-: ")} - {"state"}
    return bool(states) and states <= {"open", "closed"}

"""Conversion of the tables written by `passby listing export everything` to importable listings.

These tables include closed listings and use informal headers.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import dropwhile
from typing import Final

from passby.node.features.imports.readers.cell_grid import GridRow, TableSource
from passby.node.features.imports.readers.lot_draft import BadRow
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_LISTING_HEADERS: Final = {"day", "thing", "kind", "amount", "price"}
_OFFER_HEADERS: Final = {"left", "fits", "step", "per_person", "per_day", "lend", "swap", "photo"}
_PRIVATE_HEADERS: Final = (
    {"thing", "trade", "currency"},
    {"thing", "lies in", "serial number", "id"},
)
"""Sets of headers that identify the private exported tables: trades, money and belongings."""
_FIELD_BY_HEADER: Final = {"thing": "name", "kind": "category", "left": "amount"}


def as_lots(grid: TableSource, sample: Sequence[GridRow]) -> tuple[TableSource, str]:
    """Adapt a table from `passby listing export everything` for import. Returns `(table, warning)`.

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
            "This file contains your private alerts, not listings.",
            "Recreate each alert with `passby alert add`.",
        )
    if not (
        (_LISTING_HEADERS | {"id"}).issubset(titles) or _has_states(titles, folded_rows.values())
    ):
        warning = _("This is a private record of your items or trades, not a list of offers.")
        return grid, warning if any(headers <= set(titles) for headers in _PRIVATE_HEADERS) else ""
    if not {"thing", "name"}.intersection(titles):
        raise UsageError(
            _('This table is missing the "thing" column, which contains the item names.')
        )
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
    """Return whether a table has the open/closed status column that `passby listing export` writes.

    The column is recognised even if the user has removed other columns.
    """
    if "state" not in titles or not {"day", "thing", "left"}.intersection(titles):
        return False
    index = titles.index("state")
    states = {row[index] for row in rows if index < len(row) and row[index].strip("-: ")} - {
        "state"
    }
    return bool(states) and states <= {"open", "closed"}

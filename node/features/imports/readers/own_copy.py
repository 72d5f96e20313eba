"""The tables of `passby export everything`: they tell of all that ever was, under plain titles."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from passby.node.features.imports.readers.draft import BadRow
from passby.node.features.imports.readers.grid import GridRow, TableSource
from passby.protocol.errors import UsageError
from passby.protocol.language import say

_LOTS: Final = ("day", "thing", "kind", "amount")
_PRIVATE: Final = ({"thing", "trade", "currency"}, {"thing", "lies in", "serial number", "id"})
"""Titles of trades and money, and of what somebody has."""
_MEANT: Final = {"thing": "name", "kind": "category", "left": "amount"}


def as_lots(grid: TableSource, first: Sequence[str]) -> tuple[TableSource, str]:
    """Return a table with only the lots that were open, and why it may be meant for nobody else.

    Any other table is returned as it is.

    Args:
        grid: the table.
        first: the cells of its first row.
    """
    titles = [cell.strip().casefold() for cell in first]
    is_lots = tuple(titles[: len(_LOTS)]) == _LOTS and "price" in titles
    if is_lots and "id" not in titles:
        raise UsageError(
            "These are your wishes, which nobody else hears of.",
            "Save each again with `passby wish save`.",
        )
    if not is_lots:
        private = say("This is your own record of things or trades, and no list of offers.")
        return grid, private if any(known <= set(titles) for known in _PRIVATE) else ""
    side = "offer" if "left" in titles else "request"
    past = {"day", "state", "amount"} if side == "offer" else {"day", "state"}
    kept = [title for title in titles if title not in past]

    def rows() -> Iterator[GridRow | BadRow]:
        found = grid.rows()
        yield GridRow(next(found).line, [*(_MEANT.get(title, title) for title in kept), "side"])
        for row in found:
            if isinstance(row, BadRow) or row.is_blank:
                yield row
                continue
            said = dict(zip(titles, row.cells, strict=False))
            # What is over must not end the lot that has taken its place, so it is no row at all.
            if said.get("state", "open").strip().casefold() in {"open", ""}:
                said["id"] = (said.get("id") and f"urn:passby:{said['id'].strip()}") or ""
                yield GridRow(row.line, [*(said.get(title, "") for title in kept), side])

    return grid._replace(rows=rows), ""

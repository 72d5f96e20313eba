"""The tables of `passby export everything`: they tell of all that ever was, under plain titles."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import dropwhile
from typing import Final

from passby.node.features.imports.readers.draft import BadRow
from passby.node.features.imports.readers.grid import GridRow, TableSource
from passby.protocol.errors import UsageError
from passby.protocol.language import say

_LOTS: Final = {"day", "thing", "kind", "amount", "price"}
_OF_OFFERS: Final = {"left", "fits", "step", "per_person", "per_day", "lend", "swap", "photo"}
_PRIVATE: Final = ({"thing", "trade", "currency"}, {"thing", "lies in", "serial number", "id"})
"""Titles of trades and money, and of what somebody has."""
_MEANT: Final = {"thing": "name", "kind": "category", "left": "amount"}


def as_lots(grid: TableSource, sample: Sequence[GridRow]) -> tuple[TableSource, str]:
    """Return a table with only the lots that were open, and why it may be meant for nobody else.

    Any other table is returned as it is.

    Args:
        grid: the table.
        sample: its first rows.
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
        private = say("This is your own record of things or trades, and no list of offers.")
        return grid, private if any(known <= set(titles) for known in _PRIVATE) else ""
    if not {"thing", "name"}.intersection(titles):
        raise UsageError(say('This table has lost its column "thing", which has the names.'))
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
            # What is over must not end the lot that has taken its place, so it is no row at all.
            if said.get("state", "open").strip().casefold() in {"open", ""}:
                said["id"] = f"urn:passby:{said.get('id', '').strip()}"
                yield GridRow(row.line, [*(said.get(title, "") for title in kept), side])

    return grid._replace(rows=rows), ""


def _has_states(titles: Sequence[str], rows: Iterable[Sequence[str]]) -> bool:
    """Tell whether a table says what is closed as a copy does, whichever columns it has lost."""
    if "state" not in titles or not {"day", "thing", "left"}.intersection(titles):
        return False
    at = titles.index("state")
    states = {row[at] for row in rows if at < len(row) and row[at].strip("-: ")} - {"state"}
    return bool(states) and states <= {"open", "closed"}

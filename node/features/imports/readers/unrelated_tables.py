"""Tables that are no lists of goods, though they may have names and numbers: a bank statement.

What is published stays in neighbours' copies. So each column that speaks for another kind of table
counts, by its title or by its cells, and each title that only goods have counts against that.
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
"""An account; an address for mail or a phone; a date."""
_MINUS: Final = re.compile(r"[-\u2212]\s?[$€£]?[0-9][0-9.,]*[.,][0-9]{2}|-[1-9][0-9]{3,}")
"""Money that was spent; a stock of -2 is none."""
_ENOUGH: Final = 2
"""Columns that must speak for a kind: a list of goods may have one for the seller's phone."""
_ANY_NAME: Final = frozenset({"name", "naam", "nom", "nombre", "title", "titel", "libelle"})
"""Titles under which people, payments and appointments stand as well as things."""


def doubt_of(heading: Heading, rows: Sequence[GridRow]) -> str:
    """Return what a table looks like if that is no list of goods, as a sentence; else "".

    Args:
        heading: its titles.
        rows: the first ones below them.
    """
    cells = columns_of(rows, len(heading.titles))
    filled = [(title, below) for title, below in zip(heading.titles, cells, strict=True) if below]
    points = {kind: sum(_speaks_for(kind, *column) for column in filled) for kind in _SIGNS}
    points["payments"] += any(_is_spent(below) for _, below in filled)
    of_goods = {field for title, _ in filled for field in _of_goods(title)}
    dates = [title for title, below in filled if _is_most(_CELLS["days"], below)]
    # In whatever language, or without titles: banks begin with the day.
    is_journal = bool(dates) and _is_most(_CELLS["days"], filled[0][1]) and not dates[0].fields
    # A household's book names things as well, but does not count them.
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
    """Return the fields that a title surely names, and that other tables do not call so."""
    if " ".join(folded(title.text)) in _ANY_NAME or _speaks_for("payments", title, ()):
        return []
    sure = (field for field, rank in title.fields if not title.is_loose(rank))
    return [field for field in sure if field in {"name", "price", "gtin", "condition", "brand"}]


# The tables of `passby export everything`: they tell of all that ever was, under plain titles.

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

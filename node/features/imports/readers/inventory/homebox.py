"""Reader for Homebox's table export, whose column names all begin with "HB.".

Based on the source code of Homebox v0.26.2: `reporting/io_row.go` defines the columns,
`io_sheet.go` writes them, and `types/date.go` defines the date format. The older columns
`HB.labels`, `HB.purchase_time` and `HB.sold_time` are also read. Prices are per unit. The export
contains no photos.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from passby.node.features.imports.readers.inventory.export_row import RowConsumer, read_rows
from passby.node.features.imports.readers.inventory.tables import CellWarnings, ExportTable
from passby.node.features.imports.readers.lot_draft import ReadOptions
from passby.node.features.items.standards.item_draft import (
    DraftEvent,
    RejectedRow,
    ThingDraft,
    ThingNotes,
)
from passby.node.parsing.html_text import WORD_MAX
from passby.protocol.i18n import gettext as _
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import ItemEventKind
from passby.protocol.limits import TEXT_MAX

NAME: Final = "Homebox"
_ID: Final = re.compile(r"/(?:item|entity)/([0-9a-f-]{36})/?$")
_PARENTS_MAX: Final = 8
"""Maximum depth of items nested in other items. Prevents an endless loop if parents form a cycle.
"""


class _Container(NamedTuple):
    """An item that may contain others: its name, its location and its parent's import reference."""

    name: str
    place: tuple[str, ...]
    parent: str


def is_known(title: str) -> bool:
    """Return whether a header, normalised by `title_key`, is one of Homebox's column names."""
    return title.startswith("hb.")


def fits(tables: Sequence[ExportTable]) -> bool:
    """Return whether the tables were exported from Homebox."""
    return any(is_known(title) for table in tables for title in table.titles)


def read(
    tables: Sequence[ExportTable], reading: ReadOptions, doubts: CellWarnings
) -> Iterator[ThingDraft | RejectedRow]:
    """Yield the items in a Homebox export, or a `RejectedRow` for each unusable row."""
    for table in tables:
        columns = {title: column for title, column in table.titles.items() if is_known(title)}
        parents: dict[str, _Container] = {}
        for row in table.rows:
            ref, name, location, parent = (
                row.cells.get(columns.get(f"hb.{title}", ""), "")
                for title in ("import_ref", "name", "location", "parent_import_ref")
            )
            if ref:
                parents[ref] = _Container(name, _split_location(location), parent)
        yield from read_rows(table, reading, doubts, partial(_read_item, parents=parents))


def _split_location(location: str) -> tuple[str, ...]:
    return tuple(level.strip() for level in location.split("/") if level.strip())


def _location_path(
    location: tuple[str, ...], parent: str, parents: Mapping[str, _Container]
) -> tuple[str, ...]:
    """Return an item's location path, followed by the items that contain it, outermost first.

    An item without a location inherits that of its nearest parent that has one.
    """
    containers: list[str] = []
    for __ in range(_PARENTS_MAX):
        if parent not in parents:
            break
        container = parents[parent]
        containers.insert(0, container.name)
        location, parent = location or container.place, container.parent
    return (*location, *containers)


def _read_item(row: RowConsumer, parents: Mapping[str, _Container]) -> ThingDraft | None:
    quantity = row.count("hb.quantity")
    if not quantity:
        return None
    amount = row.amount(quantity)
    url = _ID.search(row.see("hb.url"))
    source = url[1] if url else row.see("hb.import_ref") or row.see("hb.asset_id")
    row.drop("hb.import_ref")
    bought_ms = row.day_ms("hb.purchase_date", "hb.purchase_time")
    paid, currency = row.money("hb.purchase_price", times=quantity)
    location = row.parts("/", "hb.location")
    text = "\n".join(filter(None, (row.take("hb.description"), row.take("hb.notes"))))
    events = _sale_events(row, amount.value)
    return ThingDraft(
        product=Product(
            name=row.name("hb.name"),
            unit=amount.unit,
            brand=row.words(WORD_MAX, "hb.manufacturer"),
            model=row.words(WORD_MAX, "hb.model_number"),
            serial=row.words(WORD_MAX, "hb.serial_number"),
            warranty_until_ms=row.day_ms("hb.warranty_expires", is_end=True),
        ),
        amount=amount.value,
        at_ms=bought_ms,
        events=events,
        notes=ThingNotes(
            place=_location_path(location, row.take("hb.parent_import_ref"), parents),
            text=text,
            tags=row.parts(";", "hb.tags", "hb.labels", "hb.label"),
            paid_minor=paid or None,
            currency=currency,
            bought_ms=bought_ms,
            bought_at=row.take("hb.purchase_from"),
            source=f"homebox:{source}" if source else "",
            fields=row.rest("HB.field.", "HB."),
        ),
    )


def _sale_events(row: RowConsumer, amount: int) -> tuple[DraftEvent, ...]:
    """Return a `HANDED_ON` event if the row marks the item as sold, or else an empty tuple."""
    is_sold = row.see("hb.sold_date", "hb.sold_time", "hb.sold_to")
    price = row.see("hb.sold_price")
    at_ms = row.day_ms("hb.sold_date", "hb.sold_time")
    if not is_sold:
        return ()
    details = [row.take("hb.sold_to"), price.strip("0.") and row.take("hb.sold_price")]
    text = ", ".join(filter(None, (*details, row.take("hb.sold_notes"))))[:TEXT_MAX]
    return (
        DraftEvent(
            kind=ItemEventKind.HANDED_ON,
            at_ms=row.now_ms if at_ms is None else at_ms,
            amount=amount,
            detail=Detail(text=_("sold: {text}", text=text) if text else None),
        ),
    )

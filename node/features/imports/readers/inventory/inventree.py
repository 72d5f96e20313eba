"""Reader for InvenTree inventories: table exports of stock and parts, and API responses.

Based on InvenTree's source code for API versions 180 to 385. `stock/serializers.py` and
`part/serializers.py` define the fields. `data_exporter/mixins.py` uses their labels as column
headers, with a dot for fields of related objects ("Part.Name"). Older versions did this in
`stock/admin.py`, with a space ("Part Name").

Prices are per unit. Each stock entry that is still in stock becomes an item. Parts become items
only if the export has no stock table.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from typing import Final

import msgspec

from passby.node.features.imports.readers.inventory.export_row import RowConsumer, read_rows
from passby.node.features.imports.readers.inventory.tables import (
    CellWarnings,
    ExportRow,
    ExportTable,
    title_key,
)
from passby.node.features.imports.readers.lot_draft import ReadOptions
from passby.node.features.items.standards.item_draft import (
    DraftEvent,
    RejectedRow,
    ThingDraft,
    ThingNotes,
)
from passby.node.parsing.html_text import WORD_MAX
from passby.node.parsing.word_table_loader import tables, words
from passby.protocol.item_event_payloads import Product
from passby.protocol.item_events import ItemEventKind

_TABLES: Final = tables(__file__)

NAME: Final = "InvenTree"


def _of(other: str, *fields: str) -> tuple[str, ...]:
    """Return the possible InvenTree column names for fields of a related record, like "part"."""
    prefixes = (f"{other}_detail.", f"{other}.", f"{other}_")
    return tuple(f"{prefix}{field}" for field in fields for prefix in prefixes)


_ID: Final = ("pk", "id", "stock_item_id")
_PART: Final = ("part", "part_id", "base_part")
_NAME: Final = (*_of("part", "name", "full_name"), "name", "full_name")
_PART_NUMBER: Final = (*_of("part", "ipn"), "ipn")
_DESCRIPTION: Final = (*_of("part", "description"), "description")
_COUNT: Final = ("quantity", "stock_quantity")
_PARTS_COUNT: Final = ("total_in_stock", "in_stock", "total_stock", "stock")
_UNIT: Final = (*_of("part", "units"), "units")
_SERIAL: Final = ("serial", "serial_number")
_BATCH: Final = ("batch", "batch_code")
_LOCATION: Final = (
    *_of("location", "pathstring", "path", "name"),
    *_of("default_location", "pathstring", "name"),
)
_EXPIRES: Final = ("expiry_date",)
_PRICE: Final = ("purchase_price", "pricing_detail.unit_cost", "unit_cost")
_CURRENCY: Final = (
    "purchase_price_currency",
    "currency",
    "purchase_currency",
    "pricing_detail.unit_cost_currency",
)
_SUPPLIER: Final = ("supplier_part_detail.supplier_detail.name", "supplier_name")
_LINK: Final = ("link", "external_link", *_of("part", "link"))
_STATUS: Final = ("status_text", "status")
_MINIMUM_STOCK: Final = (*_of("part", "minimum_stock"), "minimum_stock")
_CATEGORY: Final = (*_of("category", "name"), *_of("part", "category_name"))
_TAGS: Final = ("tags", "keywords", *_of("part", "keywords"))
_PICTURE: Final = (*_of("part", "image", "thumbnail"), "image", "thumbnail")
_UNIQUE_COLUMNS: Final = words(_TABLES["marks"])
_IGNORED_COLUMNS: Final = (
    *words(_TABLES["unsaid"]),
    *_of("location", "pk", "name"),
    *_of("category", "pk"),
    *_of("default_location", "pk", "name"),
    *(f"part_detail.{field}" for field in words(_TABLES["unsaid_2"])),
)
_TITLES: Final = frozenset(
    {
        *_ID, *_PART, *_NAME, *_PART_NUMBER, *_DESCRIPTION, *_COUNT, *_PARTS_COUNT, *_UNIT,
        *_SERIAL, *_BATCH, *_LOCATION, *_EXPIRES, *_PRICE, *_CURRENCY, *_SUPPLIER, *_LINK,
        *_STATUS, *_MINIMUM_STOCK, *_CATEGORY, *_TAGS, *_UNIQUE_COLUMNS, *_IGNORED_COLUMNS,
        "notes", "packaging", "sku", "mpn", "installed_in", "review_needed",
    }
)  # fmt: skip


def is_known(title: str) -> bool:
    """Return whether a header, normalised by `title_key`, is one of InvenTree's column names."""
    return title in _TITLES


def fits(tables: Sequence[ExportTable]) -> bool:
    """Return whether the tables were exported from InvenTree."""
    return any(not _UNIQUE_COLUMNS.isdisjoint(table.titles) for table in tables)


def _has_stock(table: ExportTable) -> bool:
    return any(title in table.titles for title in _COUNT)


def read(
    tables: Sequence[ExportTable], reading: ReadOptions, doubts: CellWarnings
) -> Iterator[ThingDraft | RejectedRow]:
    """Yield an item for each stock entry, or for each part if there is no stock table.

    A row that is unusable or out of stock yields a `RejectedRow` instead.
    """
    stock_tables = [table for table in tables if _has_stock(table)]
    parts: dict[str, Mapping[str, str]] = {}
    part_columns: dict[str, None] = {}
    for table in tables:
        if not stock_tables:
            yield from read_rows(table, reading, doubts, _read_part_row)
        elif not _has_stock(table):
            part_columns |= dict.fromkeys(f"part_detail.{title}" for title in table.titles)
            for row in table.rows:
                part_id = next(
                    (text for key, text in row.cells.items() if title_key(key) in _ID), ""
                )
                parts[part_id] = {
                    f"part_detail.{title_key(key)}": text for key, text in row.cells.items()
                }
    for table in stock_tables:
        part_column = next((table.titles[title] for title in _PART if title in table.titles), "")
        rows = tuple(
            ExportRow(row.line, {**parts.get(row.cells.get(part_column, ""), {}), **row.cells})
            for row in table.rows
        )
        all_columns = tuple(dict.fromkeys([*table.columns, *part_columns]))
        joined = msgspec.structs.replace(table, columns=all_columns, rows=rows)
        yield from read_rows(joined, reading, doubts, _stock)


def _stock(row: RowConsumer) -> ThingDraft | None:
    quantity = row.count(*_COUNT)
    # Skip stock that was shipped to a customer or built into an assembly.
    if not quantity or row.see("in_stock").casefold() in ("false", "0"):
        return None
    return _read_item(row, quantity, "stock")


def _read_part_row(row: RowConsumer) -> ThingDraft | None:
    quantity = row.number(*_PARTS_COUNT)
    return _read_item(row, quantity, "part") if quantity else None


def _read_item(row: RowConsumer, quantity: Fraction, kind: str) -> ThingDraft:
    unit = row.take(*_UNIT)
    amount = row.amount(quantity, unit)
    minimum_stock = row.number(*_MINIMUM_STOCK)
    source = row.see(*_ID)
    currency = row.take(*_CURRENCY)
    paid, currency = row.money(*_PRICE, currency=currency, times=quantity)
    status = row.take(*_STATUS)
    description = "\n".join(filter(None, (row.take(*_DESCRIPTION), row.take("notes"))))
    name = row.name(*_NAME)
    place, pictures = row.parts("/", *_LOCATION), row.pictures(*_PICTURE)
    row.drop(*_IGNORED_COLUMNS)
    if status.isalpha() and status.upper() != "OK":
        row.note("status", status)
    return ThingDraft(
        product=Product(
            name=name,
            unit=amount.unit,
            model=row.words(WORD_MAX, *_PART_NUMBER),
            serial=row.words(WORD_MAX, *_SERIAL),
            batch=row.words(WORD_MAX, *_BATCH),
            best_before_ms=row.day_ms(*_EXPIRES, is_end=True),
            link=row.link(*_LINK),
        ),
        amount=amount.value,
        events=(DraftEvent(kind=ItemEventKind.LOST, at_ms=row.now_ms),)
        if status.casefold() == "lost"
        else (),
        notes=ThingNotes(
            place=place,
            text=description,
            tags=(*row.parts(";", *_CATEGORY), *row.parts("[;,]", *_TAGS)),
            paid_minor=paid or None,
            currency=currency,
            bought_at=row.take(*_SUPPLIER),
            least=row.amount(minimum_stock, unit).value if minimum_stock else 0,
            pictures=tuple(name.replace(".thumbnail.", ".") for name in pictures),
            fields=row.rest("part_detail.", "Part.", "supplier_part_detail.", "Supplier Part."),
            source=f"inventree:{kind} {source}" if source else "",
        ),
    )

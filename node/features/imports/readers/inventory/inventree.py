"""Reader for InvenTree inventories: table exports of stock and parts, and API responses.

Based on InvenTree's source code for API versions 180 to 385. `stock/serializers.py` and
`part/serializers.py` define the fields. `data_exporter/mixins.py` uses their labels as column
headers, with a dot for fields of related objects ("Part.Name"). Older versions did this in
`stock/admin.py`, with a space ("Part Name").

Prices are per unit. Each stock entry becomes an item. Parts become items only if the export has no
stock table.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from typing import Final

import msgspec

from passby.node.features.imports.readers.inventory.export_row import OpenRow, read_rows
from passby.node.features.imports.readers.inventory.tables import (
    Doubts,
    ExportRow,
    ExportTable,
    title_key,
)
from passby.node.features.imports.readers.lot_draft import Reading
from passby.node.features.items.standards.item_draft import (
    BadThing,
    DraftEvent,
    ThingDraft,
    ThingNotes,
)
from passby.node.parsing.html_text import WORD_MAX
from passby.node.parsing.table_loader import tables, words
from passby.protocol.item_events import Happened
from passby.protocol.product_description import Product

_TABLES: Final = tables(__file__)

NAME: Final = "InvenTree"


def _of(other: str, *fields: str) -> tuple[str, ...]:
    """Return the possible column names for fields of a related object, such as "part"."""
    before = (f"{other}_detail.", f"{other}.", f"{other}_")
    return tuple(f"{prefix}{field}" for field in fields for prefix in before)


_ID: Final = ("pk", "id", "stock_item_id")
_PART: Final = ("part", "part_id", "base_part")
_NAME: Final = (*_of("part", "name", "full_name"), "name", "full_name")
_NUMBER: Final = (*_of("part", "ipn"), "ipn")
_ABOUT: Final = (*_of("part", "description"), "description")
_COUNT: Final = ("quantity", "stock_quantity")
_PARTS_COUNT: Final = ("total_in_stock", "in_stock", "total_stock", "stock")
_UNIT: Final = (*_of("part", "units"), "units")
_SERIAL: Final = ("serial", "serial_number")
_BATCH: Final = ("batch", "batch_code")
_PLACE: Final = (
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
_SHOP: Final = ("supplier_part_detail.supplier_detail.name", "supplier_name")
_LINK: Final = ("link", "external_link", *_of("part", "link"))
_STATE: Final = ("status_text", "status")
_LEAST: Final = (*_of("part", "minimum_stock"), "minimum_stock")
_GROUP: Final = (*_of("category", "name"), *_of("part", "category_name"))
_TAGS: Final = ("tags", "keywords", *_of("part", "keywords"))
_PICTURE: Final = (*_of("part", "image", "thumbnail"), "image", "thumbnail")
_MARKS: Final = words(_TABLES["marks"])
_UNSAID: Final = (
    *words(_TABLES["unsaid"]),
    *_of("location", "pk", "name"),
    *_of("category", "pk"),
    *_of("default_location", "pk", "name"),
    *(f"part_detail.{field}" for field in words(_TABLES["unsaid_2"])),
)
_TITLES: Final = frozenset(
    {
        *_ID, *_PART, *_NAME, *_NUMBER, *_ABOUT, *_COUNT, *_PARTS_COUNT, *_UNIT, *_SERIAL, *_BATCH,
        *_PLACE, *_EXPIRES, *_PRICE, *_CURRENCY, *_SHOP, *_LINK, *_STATE, *_LEAST, *_GROUP, *_TAGS,
        *_MARKS, *_UNSAID, "notes", "packaging", "sku", "mpn", "installed_in", "review_needed",
    }
)  # fmt: skip


def is_known(title: str) -> bool:
    """Return whether a header, normalised by `title_key`, is one of InvenTree's column names."""
    return title in _TITLES


def fits(tables: Sequence[ExportTable]) -> bool:
    """Return whether the tables were exported from InvenTree."""
    return any(not _MARKS.isdisjoint(table.titles) for table in tables)


def _has_stock(table: ExportTable) -> bool:
    return any(title in table.titles for title in _COUNT)


def read(
    tables: Sequence[ExportTable], reading: Reading, doubts: Doubts
) -> Iterator[ThingDraft | BadThing]:
    """Yield an item for each stock entry, or for each part if there is no stock table."""
    stocks = [table for table in tables if _has_stock(table)]
    parts: dict[str, Mapping[str, str]] = {}
    columns: dict[str, None] = {}
    for table in tables:
        if not stocks:
            yield from read_rows(table, reading, doubts, _part)
        elif not _has_stock(table):
            columns |= dict.fromkeys(f"part_detail.{title}" for title in table.titles)
            for row in table.rows:
                number = next(
                    (text for key, text in row.cells.items() if title_key(key) in _ID), ""
                )
                parts[number] = {
                    f"part_detail.{title_key(key)}": text for key, text in row.cells.items()
                }
    for table in stocks:
        part = next((table.titles[title] for title in _PART if title in table.titles), "")
        rows = tuple(
            ExportRow(row.line, {**parts.get(row.cells.get(part, ""), {}), **row.cells})
            for row in table.rows
        )
        told = tuple(dict.fromkeys([*table.columns, *columns]))
        whole = msgspec.structs.replace(table, columns=told, rows=rows)
        yield from read_rows(whole, reading, doubts, _stock)


def _stock(row: OpenRow) -> ThingDraft | None:
    number = row.count(*_COUNT)
    # Skip stock that was shipped to a customer or built into an assembly.
    if not number or row.see("in_stock").casefold() in ("false", "0"):
        return None
    return _thing(row, number, "stock")


def _part(row: OpenRow) -> ThingDraft | None:
    number = row.number(*_PARTS_COUNT)
    return _thing(row, number, "part") if number else None


def _thing(row: OpenRow, number: Fraction, kind: str) -> ThingDraft:
    unit = row.take(*_UNIT)
    amount = row.amount(number, unit)
    least = row.number(*_LEAST)
    source = row.see(*_ID)
    currency = row.take(*_CURRENCY)
    paid, currency = row.money(*_PRICE, currency=currency, times=number)
    state = row.take(*_STATE)
    about = "\n".join(filter(None, (row.take(*_ABOUT), row.take("notes"))))
    name = row.name(*_NAME)
    place, pictures = row.parts("/", *_PLACE), row.pictures(*_PICTURE)
    row.drop(*_UNSAID)
    if state.isalpha() and state.upper() != "OK":
        row.note("status", state)
    return ThingDraft(
        product=Product(
            name=name,
            unit=amount.unit,
            model=row.words(WORD_MAX, *_NUMBER),
            serial=row.words(WORD_MAX, *_SERIAL),
            batch=row.words(WORD_MAX, *_BATCH),
            best_before_ms=row.day_ms(*_EXPIRES, is_end=True),
            link=row.link(*_LINK),
        ),
        amount=amount.value,
        events=(DraftEvent(kind=Happened.LOST, at_ms=row.now_ms),)
        if state.casefold() == "lost"
        else (),
        notes=ThingNotes(
            place=place,
            text=about,
            tags=(*row.parts(";", *_GROUP), *row.parts("[;,]", *_TAGS)),
            paid_minor=paid or None,
            currency=currency,
            bought_at=row.take(*_SHOP),
            least=row.amount(least, unit).value if least else 0,
            pictures=tuple(name.replace(".thumbnail.", ".") for name in pictures),
            fields=row.rest("part_detail.", "Part.", "supplier_part_detail.", "Supplier Part."),
            source=f"inventree:{kind} {source}" if source else "",
        ),
    )

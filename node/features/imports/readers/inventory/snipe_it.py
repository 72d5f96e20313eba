"""Reader for Snipe-IT inventories: the asset list, the custom report and API responses.

Based on the source code of Snipe-IT v8.1.15. `AssetPresenter.php` and `ReportsController.php`
define the columns, and `resources/lang` translates them. English and German headers are supported.

`AssetsTransformer.php` defines the JSON of `GET /api/v1/hardware`. In that JSON, all text is
HTML-escaped and each date also appears formatted for display. The report prefixes "`" to any cell
that a spreadsheet would treat as a formula.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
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
from passby.node.parsing.html_text import WORD_MAX, without_markup
from passby.protocol.item_event_payloads import Product
from passby.protocol.item_events import ItemEventKind

NAME: Final = "Snipe-IT"

_TAG: Final = "asset_tag"
_ASSET: Final = ("name", "asset_name", "item_name")
_MODEL: Final = ("model.name", "model", "model_name", "modell")
_MODEL_NUMBER: Final = ("model_number", "model_no.", "modellnummer", "modellnr.")
_SERIAL: Final = ("serial", "serial_number", "seriennummer")
_MAKER: Final = ("manufacturer.name", "manufacturer", "hersteller")
_CATEGORY: Final = ("category.name", "category", "kategorie")
_LOCATION: Final = ("location.name", "location", "standort")
_DEFAULT_LOCATION: Final = ("rtd_location.name", "default_location", "standard_standort")
_SUPPLIER: Final = ("supplier.name", "supplier", "lieferant")
_BOUGHT: Final = ("purchase_date.date", "purchase_date", "purchased", "kaufdatum")
_COST: Final = ("purchase_cost", "cost", "kaufpreis", "kosten")
_WARRANTY: Final = ("warranty_expires.date", "warranty_expires", "garantie_ablaufdatum")
_NOTES: Final = ("notes", "notizen")
_PICTURE: Final = ("image", "device_image", "geräte_bild")
_STATUS: Final = ("status_label.name", "status")
_COUNT: Final = ("qty", "quantity", "total", "menge")
_DELETED: Final = ("deleted_at.datetime", "deleted", "gelöscht")
_TITLES: Final = frozenset(
    {
        _TAG, *_ASSET, *_MODEL, *_MODEL_NUMBER, *_SERIAL, *_MAKER, *_CATEGORY, *_LOCATION,
        *_DEFAULT_LOCATION, *_SUPPLIER, *_BOUGHT, *_COST, *_WARRANTY, *_NOTES, *_PICTURE, *_STATUS,
        "company", "checked_out", "checked_out_to", "order_number", "eol", "eol_date",
        "current_value", "book_value", "diff",
    }
)  # fmt: skip
_IGNORED_COLUMNS: Final = re.compile(
    r".*(?:\.formatted|\.id|\.field|\.field_format|\.element)|available_actions\..*|id|qr"
    r"|alt_barcode|user_can_checkout|requestable|.*_counter|age|created_at\..*|updated_at\..*"
    r"|created_by\..*|status_label\.status_(?:type|meta)|actions|in/out|checkin/checkout"
)
"""Matches the names of columns that are irrelevant to the item or duplicate another column."""
_CUSTOM: Final = re.compile(r"^custom_fields\.(.+?)\.value(?:\.date)?$")
_JSON_SUFFIX: Final = re.compile(r" (?:name|date|datetime)$")
"""Matches the suffix that flattening a JSON object or date adds to a column name."""
_FORMULA_ESCAPE: Final = re.compile(r"^`(?=[-=+@])")


def is_known(title: str) -> bool:
    """Return whether a header, normalised by `title_key`, is one of Snipe-IT's column names."""
    return title in _TITLES


def fits(tables: Sequence[ExportTable]) -> bool:
    """Return whether the tables were exported from Snipe-IT."""
    return any(_TAG in table.titles for table in tables)


def read(
    tables: Sequence[ExportTable], reading: ReadOptions, doubts: CellWarnings
) -> Iterator[ThingDraft | RejectedRow]:
    """Yield an item for each asset in a Snipe-IT export, or a `RejectedRow` for an unusable row."""
    for table in tables:
        column_names = {
            title: _CUSTOM.sub(r"\1", title)
            for title in table.columns
            if not _IGNORED_COLUMNS.fullmatch(title_key(title))
        }
        rows = tuple(
            ExportRow(
                row.line,
                {
                    column_names[title]: _FORMULA_ESCAPE.sub("", without_markup(text)).strip()
                    for title, text in row.cells.items()
                    if title in column_names
                },
            )
            for row in table.rows
        )
        cleaned = msgspec.structs.replace(table, columns=tuple(column_names.values()), rows=rows)
        yield from read_rows(cleaned, reading, doubts, _read_item)


def _read_item(row: RowConsumer) -> ThingDraft | None:
    quantity = row.count(*_COUNT)
    if not quantity or row.see(*_DELETED):
        return None
    amount = row.amount(quantity)
    bought_ms = row.day_ms(*_BOUGHT)
    paid, currency = row.money(*_COST)
    tag = row.see(_TAG)
    # Few assets have a name of their own. The others are named after their model.
    is_named = bool(row.see(*_ASSET))
    name = row.name(*_ASSET, *_MODEL)
    model = row.words(WORD_MAX, *_MODEL) if is_named else row.words(WORD_MAX, *_MODEL_NUMBER)
    place = row.parts("[>/]", *_LOCATION) or row.parts("[>/]", *_DEFAULT_LOCATION)
    is_lost = "lost" in row.see(*_STATUS).casefold()
    return ThingDraft(
        product=Product(
            name=name,
            unit=amount.unit,
            brand=row.words(WORD_MAX, *_MAKER),
            model=model,
            serial=row.words(WORD_MAX, *_SERIAL),
            warranty_until_ms=row.day_ms(*_WARRANTY, is_end=True),
        ),
        amount=amount.value,
        at_ms=bought_ms,
        events=(DraftEvent(kind=ItemEventKind.LOST, at_ms=row.now_ms),) if is_lost else (),
        notes=ThingNotes(
            place=place,
            text=row.take(*_NOTES),
            tags=row.parts(";", *_CATEGORY),
            paid_minor=paid or None,
            currency=currency,
            bought_ms=bought_ms,
            bought_at=row.take(*_SUPPLIER),
            pictures=row.pictures(*_PICTURE),
            fields={_JSON_SUFFIX.sub("", name): text for name, text in row.rest().items()},
            source=f"snipe-it:{tag}" if tag else "",
        ),
    )

"""Reader for Grocy inventories: API responses as JSON or as tables, one per entity.

Based on the source code of Grocy v4.6.0. `grocy.openapi.json` and `migrations/` define the fields,
and `StockService.php` writes 2999-12-31 for food that never expires.

`GET /api/objects/stock` returns the individual stock entries, and the other entities resolve the
IDs in them. `GET /api/stock` returns totals per product, without prices or locations. A price
refers to one stock unit.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from fractions import Fraction
from typing import Final

import msgspec

from passby.node.features.imports.readers.inventory.export_row import (
    RowConsumer,
    is_measured,
    read_rows,
)
from passby.node.features.imports.readers.inventory.tables import (
    CellWarnings,
    ExportRow,
    ExportTable,
)
from passby.node.features.imports.readers.lot_draft import ReadOptions
from passby.node.features.items.standards.item_draft import (
    DraftEvent,
    RejectedRow,
    ThingDraft,
    ThingNotes,
)
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.gtin import product_gtin
from passby.node.parsing.html_text import without_markup
from passby.node.parsing.numbers import parse_number
from passby.node.parsing.word_table_loader import tables, words
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_event_payloads import Product
from passby.protocol.item_events import ItemEventKind

_TABLES: Final = tables(__file__)

NAME: Final = "Grocy"
ENTITIES: Final = (
    "stock", "products", "quantity_units", "quantity_unit_conversions", "locations",
    "product_groups", "product_barcodes", "shopping_locations",
)  # fmt: skip
"""The entities to download from a running Grocy server."""
_DAY_S: Final = 86_400

_TITLES: Final = words(_TABLES["titles"])
_SETTINGS: Final = words(_TABLES["settings"])
_IGNORED_COLUMNS: Final = (
    "id", "product_id", "row_created_timestamp", "amount_aggregated", "amount_opened_aggregated",
    "is_aggregated_amount", "due_type", *(f"product.{title}" for title in _SETTINGS),
)  # fmt: skip
_UNIQUE_COLUMNS: Final = {
    "stock": "stock_id",
    "products": "qu_id_stock",
    "quantity_units": "name_plural",
    "quantity_unit_conversions": "from_qu_id",
    "product_barcodes": "barcode",
    "locations": "is_freezer",
}
"""Maps Grocy entities to a column that only that entity's table has."""


def is_known(title: str) -> bool:
    """Return whether a header, normalised by `title_key`, is one of Grocy's column names."""
    return title in _TITLES


def fits(tables: Sequence[ExportTable]) -> bool:
    """Return whether the tables were exported from Grocy."""
    return any(
        "qu_id_stock" in table.titles or {"product_id", "amount"} <= table.titles.keys()
        for table in tables
    )


def read(
    tables: Sequence[ExportTable], reading: ReadOptions, doubts: CellWarnings
) -> Iterator[ThingDraft | RejectedRow]:
    """Yield an item for each entry in Grocy's stock, or a `RejectedRow` for an unusable row.

    Raises:
        UsageError: none of the tables contains the stock.
    """
    entities = _Entities(tables)
    stock = entities.tables.get("stock")
    if stock is None:
        stock = next((table for table in tables if "amount" in table.titles), None)
    if stock is None:
        raise UsageError(
            "This export has Grocy's product list, but no stock data.",
            "Also include the response from /api/objects/stock.",
        )
    yield from read_rows(
        entities.with_products(stock), reading, doubts, lambda row: _read_item(row, entities)
    )


class _Entities:
    """An index of Grocy's entity tables, used to resolve the IDs in stock entries."""

    def __init__(self, tables: Sequence[ExportTable]) -> None:
        self.tables = {_entity(table): table for table in reversed(tables)}
        self._by_id = {
            entity: {row.cells.get("id", ""): row.cells for row in table.rows}
            for entity, table in self.tables.items()
        }
        self.barcodes: dict[str, list[str]] = {}
        for row in self._rows("product_barcodes"):
            self.barcodes.setdefault(row.get("product_id", ""), []).append(row.get("barcode", ""))
        self._conversions: dict[tuple[str, str], list[tuple[str, str]]] = {}
        for row in self._rows("quantity_unit_conversions"):
            conversion_key = row.get("product_id", ""), row.get("from_qu_id", "")
            target_unit = self.name("quantity_units", row.get("to_qu_id", ""))
            self._conversions.setdefault(conversion_key, []).append(
                (row.get("factor", ""), target_unit)
            )
        config = self._rows("config")
        self.currency = config[0].get("CURRENCY", "") if config else ""

    def _rows(self, entity: str) -> list[Mapping[str, str]]:
        table = self.tables.get(entity)
        return [row.cells for row in table.rows] if table else []

    def name(self, entity: str, number: str) -> str:
        """Return the name in the row of `entity` whose ID is `number`, or "" if there is none."""
        return self._by_id.get(entity, {}).get(number, {}).get("name", "")

    def sizes(self, product: str, unit: str) -> list[tuple[str, str]]:
        """Return the conversions of a product's unit to other units, such as ("500", "Gram").

        `product` and `unit` are Grocy IDs. Product-specific conversions come before general ones.
        """
        return [*self._conversions.get((product, unit), ()), *self._conversions.get(("", unit), ())]

    def with_products(self, stock: ExportTable) -> ExportTable:
        """Add `product.*` columns to the stock table, like those of `GET /api/stock`."""
        products, products_by_id = self.tables.get("products"), self._by_id.get("products", {})
        columns = [f"product.{column}" for column in products.columns] if products else []
        rows = (
            ExportRow(
                row.line,
                {f"product.{title}": text for title, text in product.items()} | dict(row.cells),
            )
            for row in stock.rows
            for product in (products_by_id.get(row.cells.get("product_id", ""), {}),)
        )
        return msgspec.structs.replace(
            stock, columns=tuple(dict.fromkeys([*stock.columns, *columns])), rows=tuple(rows)
        )


def _entity(table: ExportTable) -> str:
    """Return which Grocy entity a table holds, judging by its columns or else by its name."""
    for entity, unique_column in _UNIQUE_COLUMNS.items():
        if unique_column in table.titles:
            return entity
    table_name = table.name.casefold().replace("-", "_").replace(" ", "_")
    # Try longer names first, because "shopping_locations" contains "locations".
    longest_first = sorted(ENTITIES, key=len, reverse=True)
    return next((entity for entity in longest_first if entity in table_name), table_name)


def _read_item(row: RowConsumer, entities: _Entities) -> ThingDraft | None:
    quantity = row.count("amount")
    if not quantity:
        return None
    product_id, unit_id = row.see("product_id"), row.see("product.qu_id_stock")
    unit = entities.name("quantity_units", unit_id)
    amount = _amount(row, quantity, unit, entities.sizes(product_id, unit_id))
    stock_id = row.take("stock_id")
    bought_ms = row.day_ms("purchased_date")
    paid, currency = row.money("price", currency=entities.currency, times=quantity)
    location = entities.name("locations", row.see("location_id", "product.location_id"))
    minimum_stock = row.number("product.min_stock_amount")
    open_days = row.number("product.default_best_before_days_after_open")
    text = "\n".join(filter(None, (row.take("note"), row.take("product.description"))))
    gtin = _gtin(row, entities.barcodes.get(product_id, ()))
    events = _opened_events(row)
    group = entities.name("product_groups", row.see("product.product_group_id"))
    bought_at = entities.name("shopping_locations", row.see("shopping_location_id"))
    name = row.name("product.name", "product_name")
    best_before_ms = row.day_ms("best_before_date", is_end=True)
    pictures = row.pictures("product.picture_file_name")
    row.drop(*_IGNORED_COLUMNS)
    if location:
        row.drop("location_id")
    if bought_at:
        row.drop("shopping_location_id")
    return ThingDraft(
        product=Product(
            name=name,
            unit=amount.unit,
            gtin=gtin,
            best_before_ms=best_before_ms,
            opened_for_s=int(open_days * _DAY_S) if open_days else None,
        ),
        amount=amount.value,
        at_ms=bought_ms,
        events=events,
        notes=ThingNotes(
            place=(location,) if location else (),
            text=without_markup(text).strip(),
            tags=(group,) if group else (),
            paid_minor=paid or None,
            currency=currency,
            bought_ms=bought_ms,
            bought_at=bought_at,
            least=_minimum_stock(row, minimum_stock, unit, amount),
            pictures=pictures,
            fields=row.rest("product.userfields.", "userfields.", "product."),
            source=f"grocy:{stock_id}" if stock_id else f"grocy:product {product_id}",
        ),
    )


def _amount(
    row: RowConsumer, quantity: Fraction, unit: str, conversions: Sequence[tuple[str, str]]
) -> TypedAmount:
    """Return the amount of a stock entry.

    `conversions` holds `(factor, target unit)` pairs for the entry's unit. A fractional number of
    packs is converted to a weight or volume if there is such a conversion. Otherwise the
    conversions are recorded in the item's notes.
    """
    for factor, target_unit in conversions:
        if quantity.denominator != 1 and is_measured(target_unit) and not is_measured(unit):
            return row.amount(quantity * parse_number(factor, "."), target_unit)
    for factor, target_unit in conversions:
        if target_unit:
            row.note(f"1 {unit}", f"{factor} {target_unit}")
    return row.amount(quantity, unit)


def _minimum_stock(
    row: RowConsumer, minimum_stock: Fraction | None, unit: str, amount: TypedAmount
) -> int:
    """Return a Grocy product's minimum stock level in the base unit of `amount`.

    Returns 0 if it is unset or in another unit.
    """
    minimum = row.amount(minimum_stock, unit) if minimum_stock else None
    return minimum.value if minimum and minimum.unit is amount.unit else 0


def _opened_events(row: RowConsumer) -> tuple[DraftEvent, ...]:
    at_ms = row.day_ms("opened_date")
    if not row.says_yes("open"):
        return ()
    return (DraftEvent(kind=ItemEventKind.OPENED, at_ms=row.now_ms if at_ms is None else at_ms),)


def _gtin(row: RowConsumer, barcodes: Iterable[str]) -> str | None:
    """Return the first barcode that is a valid GTIN, and add the others to the item's notes."""
    first_gtin, other_codes = None, []
    for code in barcodes:
        gtin = None
        with suppress(UsageError):
            gtin = product_gtin(code, padded=True)
        if gtin and first_gtin is None:
            first_gtin = gtin
        elif code:
            other_codes.append(code)
    row.note(_("other bar codes"), "; ".join(other_codes))
    return first_gtin

"""The generic reader for inventory tables. It recognises column headers in five languages."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache, partial
from typing import Final

from passby.node.features.imports.readers.column_headers import TITLES, TOTALS, read_title
from passby.node.features.imports.readers.inventory.export_row import ONE, RowConsumer, read_rows
from passby.node.features.imports.readers.inventory.tables import (
    CellWarnings,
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
from passby.node.parsing.html_text import WORD_MAX
from passby.node.parsing.numbers import shown
from passby.node.parsing.word_table_loader import folded, tables
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_event_payloads import Product
from passby.protocol.item_events import ItemEventKind

_INVENTORY_HEADERS: Final = tables(__file__)
"""Header phrases for the fields that occur in household inventories but not in shop lists."""
_SHARED_FIELDS: Final = (
    "name", "amount", "unit", "best_before", "gtin", "brand", "category", "photo", "text",
    "currency",
)  # fmt: skip


def _build_ranks() -> dict[str, list[tuple[str, int]]]:
    """Map each known column header phrase to the item fields that it may denote.

    Each candidate is `(field, rank)`, where the rank is the 0-based position of the phrase in the
    field's list.
    """
    candidates: dict[str, list[tuple[str, int]]] = {}
    for field, phrases in {
        **_INVENTORY_HEADERS,
        **{field: TITLES[field] for field in _SHARED_FIELDS},
    }.items():
        for rank, phrase in enumerate(phrases.split("|")):
            candidates.setdefault(" ".join(folded(phrase)), []).append((field, rank))
    return candidates


_RANKS: Final = _build_ranks()
_QUALIFIER: Final = re.compile(r"\([^()]*\)|\[[^\[\]]*\]|(?<=\S)\s+(?:in|en)\s+\S{1,4}$")
"""Matches a qualifier in a column header, as in "Price (EUR)" or "Preis in €"."""


@lru_cache(maxsize=1024)
def _fields(title: str) -> tuple[tuple[str, int], ...]:
    """Return the item fields that a column header may denote, as `(field, rank)`, or ()."""
    normalised = unicodedata.normalize("NFKC", title)
    for text in (normalised, _QUALIFIER.sub(" ", normalised)):
        if candidates := _RANKS.get(" ".join(folded(text))):
            return tuple(candidates)
    return ()


def is_known(title: str) -> bool:
    """Return whether the generic inventory reader recognises a column header."""
    return bool(_fields(title))


def _map_columns(table: ExportTable) -> Mapping[str, str]:
    """Map item fields to the headers of their columns, using each column at most once."""
    order = list(_INVENTORY_HEADERS) + list(_SHARED_FIELDS)
    candidates = sorted(
        # "model" comes last, because such a column may be the only source of names.
        (field == "model", rank, order.index(field), index, field)
        for index, title in enumerate(table.columns)
        for field, rank in _fields(title)
    )
    columns: dict[str, str] = {}
    for *__, index, field in candidates:
        title = table.columns[index]
        if field not in columns and title not in columns.values():
            columns[field] = title
    return columns


def read_any_table(
    tables: Sequence[ExportTable], reading: ReadOptions, doubts: CellWarnings
) -> Iterator[ThingDraft | RejectedRow]:
    """Yield the items in generic inventory tables, or a `RejectedRow` for each unusable row.

    Raises:
        UsageError: a table has no name column.
    """
    for table in tables:
        columns = _map_columns(table)
        if "name" not in columns:
            raise UsageError(
                _("{file} has no column for item names", file=table.name),
                _("rename one of the columns to {name}", name='"name"'),
            )
        currency = read_title(columns.get("paid", "")).currency
        yield from read_rows(
            table, reading, doubts, partial(_read_item, columns=columns, currency=currency)
        )


def _read_item(row: RowConsumer, columns: Mapping[str, str], currency: str) -> ThingDraft | None:
    def header_of(field: str) -> str:
        return columns.get(field, "")

    name = row.see(header_of("name"))
    if name and all(word in TOTALS for word in folded(name)):
        raise UsageError(_('"{text}" is a totals row, not an item', text=shown(name)))
    amount = _amount(row, header_of("amount"), header_of("unit"))
    if amount is None:
        return None
    bought_ms, opened_ms = row.day_ms(header_of("bought")), row.day_ms(header_of("opened"))
    paid, currency = row.money(
        header_of("paid"), currency=row.take(header_of("currency")) or currency
    )
    opened = DraftEvent(kind=ItemEventKind.OPENED, at_ms=opened_ms or row.now_ms)
    text = "\n".join(filter(None, (row.take(header_of("text")), row.take(header_of("notes")))))
    return ThingDraft(
        product=Product(
            name=row.name(header_of("name")),
            unit=amount.unit,
            brand=row.words(WORD_MAX, header_of("brand")),
            model=row.words(WORD_MAX, header_of("model")),
            gtin=row.gtin(header_of("gtin")),
            batch=row.words(WORD_MAX, header_of("batch")),
            serial=row.words(WORD_MAX, header_of("serial")),
            best_before_ms=row.day_ms(header_of("best_before"), is_end=True),
            warranty_until_ms=row.day_ms(header_of("warranty"), is_end=True),
        ),
        amount=amount.value,
        at_ms=bought_ms,
        events=(opened,) if opened_ms is not None or row.says_yes(header_of("opened")) else (),
        notes=ThingNotes(
            place=row.parts(r"[/>]", header_of("place")),
            text=text,
            tags=(*row.parts("[;,]", header_of("category")), *row.parts("[;,]", header_of("tags"))),
            paid_minor=paid or None,
            currency=currency,
            bought_ms=bought_ms,
            bought_at=row.take(header_of("shop")),
            pictures=row.pictures(header_of("photo")),
            fields=row.rest(),
        ),
    )


def _amount(row: RowConsumer, column: str, unit: str) -> TypedAmount | None:
    """Return a row's amount, or None if the cell is a plain 0.

    A missing amount counts as 1 in the row's unit. An unreadable amount also counts as 1.
    """
    text = row.see(column)
    if not text or (text[0].isdecimal() and not any(map(str.isalpha, text))):
        number = row.count(column)
        return row.amount(number, row.take(unit)) if number else None
    typed = row.typed_amount(column)
    return typed or row.amount(ONE)

"""Formatting of items and their histories for the terminal, shared by several commands."""

from __future__ import annotations

from typing import Final, TypeGuard

import click

from passby.node.cli import formatting
from passby.node.cli.framework import clean
from passby.node.features.items.batch_label import batch_label
from passby.node.features.items.item_fields import event_details, product_or_blank
from passby.node.features.items.product_json import ItemNotesJson, ProductJson
from passby.node.features.items.provenance_text import (
    ProvenanceReport,
    cautions,
    levels,
    measure_words,
)
from passby.node.features.items.responses import (
    AssessedItemJson,
    ItemEventJson,
    ItemHistoryJson,
    ItemJson,
    ItemStateJson,
    ItemWithHistoryJson,
    OfferedItemJson,
    PreviewedItemJson,
)
from passby.node.parsing.times import from_ms, local_zone
from passby.node.parsing.word_table_loader import lines_of, tables
from passby.protocol.i18n import gettext as _

_TABLES: Final = tables(__file__)
_PIECE: Final = "H87"
_EVENT_LABELS: Final = lines_of(_TABLES["did"])


def name_of(thing: ItemStateJson | PreviewedItemJson) -> str:
    """Return an item's name, sanitised for the terminal, or "?" if it has none."""
    return clean(product_or_blank(thing["product"]).get("name") or "?")


def unit_of(thing: ItemStateJson | PreviewedItemJson) -> str:
    """Return the code of an item's unit. The default is "H87" (piece)."""
    return product_or_blank(thing["product"]).get("unit", _PIECE)


def much_of(thing: ItemStateJson | PreviewedItemJson) -> str:
    """Return an item's formatted quantity, or "" if it is a single piece."""
    if unit_of(thing) == _PIECE and thing["amount"] == thing["whole"] == 1:
        return ""
    return formatting.amount(thing["amount"], unit_of(thing))


def event_words(event: ItemEventJson, unit: str) -> str:
    """Return a one-line description of an item event, with its amount and details."""
    details = event_details(event) or {}
    is_single = unit == _PIECE and event["amount"] == 1
    amount_text = (
        formatting.amount(event["amount"], unit) if event["amount"] and not is_single else ""
    )
    kind = _(_EVENT_LABELS.get(event["kind"], event["kind"]), much=amount_text).strip(" :")
    if event["kind"] in {"made", "registered", "described"}:
        return kind
    value = details.get("value")
    measurement = "" if value is None else measure_words(value, details.get("unit"))
    parts = [details.get("what"), measurement, details.get("text")]
    details_text = clean(", ".join(part for part in parts if part))
    signed = _("signed by the person who did it") if event["signed_by"] else ""
    return (
        f"{kind}: {details_text}"
        if details_text and not signed
        else ", ".join(filter(None, (f"{kind}: {details_text}" if details_text else kind, signed)))
    )


def history_lines(thing: ItemWithHistoryJson | OfferedItemJson) -> list[str]:
    """Return a line for each of an item's events, oldest first, then its provenance lines."""
    unit, events = unit_of(thing), thing["events"]
    last_received = next((event for event in reversed(events) if event["kind"] == "received"), None)
    lines = [
        f"  {formatting.day(event['at_ms'])}  "
        + (
            _("acquired")
            if event is last_received and "is_here" in thing
            else event_words(event, unit)
        )
        for event in sorted(events, key=lambda event: event["at_ms"])
    ]
    return [*lines, *level_lines(thing)]


def level_lines(thing: ItemHistoryJson | ProvenanceReport) -> list[str]:
    """Return lines on who signed which parts of an item's history, if its JSON has a `level`."""
    return (
        [f"  {clean(line)}" for line in levels(thing, formatting.day)]
        if _is_assessed(thing)
        else []
    )


def _is_assessed(thing: ItemHistoryJson | ProvenanceReport) -> TypeGuard[AssessedItemJson]:
    return "level" in thing


def caution_lines(thing: ProvenanceReport) -> list[str]:
    """Return a line for each warning about an item, with serious ones first and in bold."""
    return [
        click.style(f"! {clean(caution.text)}", bold=caution.is_grave)
        for caution in cautions(thing)
    ]


def fact_lines(thing: ItemJson | OfferedItemJson) -> list[str]:
    """Return labelled lines with an item's quantity, description and private notes."""
    product = product_or_blank(thing["product"])
    notes: ItemNotesJson = thing["notes"] if "notes" in thing else {}  # noqa: SIM401
    left, whole = much_of(thing), formatting.amount(thing["whole"], unit_of(thing))
    paid = notes.get("paid_minor")
    bought = [
        "" if paid is None else formatting.money(paid, notes.get("currency") or "EUR"),
        clean(notes.get("bought_at") or ""),
        # "In 2019" is stored as 1 January, so show only the year for that date.
        _day_or_year(bought_ms) if (bought_ms := notes.get("bought_ms")) else "",
    ]
    grams, best_before_ms = product.get("grams"), thing["best_before_ms"]
    best_before_text = (
        ""
        if best_before_ms is None
        else f"{formatting.day(best_before_ms)}, {formatting.until(best_before_ms)}"
    )
    warranty_ms = product.get("warranty_until_ms")
    return formatting.facts(
        [
            (
                "left",
                left
                if thing["amount"] == thing["whole"]
                else _("{left} of {whole}", left=left or "0", whole=whole),
            ),
            ("location", clean(", ".join(notes.get("place") or ()))),
            ("use by", best_before_text if product.get("use_by") else ""),
            ("best before", "" if product.get("use_by") else best_before_text),
            (
                "warranty",
                "" if warranty_ms is None else _("until {day}", day=formatting.day(warranty_ms)),
            ),
            ("maker", clean(product.get("brand") or "")),
            ("model", clean(product.get("model") or "")),
            ("serial number", clean(product.get("serial") or "")),
            ("batch", clean(batch_label(product))),
            ("barcode", clean(product.get("gtin") or "")),
            ("weight", formatting.amount(grams, "GRM") if grams else ""),
            *_battery_facts(product),
            ("bought", ", ".join(part for part in bought if part)),
            ("note", clean(", ".join((notes.get("text") or "").splitlines()))),
            ("tags", clean(", ".join(notes.get("tags") or ()))),
            *((clean(name), clean(value)) for name, value in notes.get("fields", {}).items()),
        ]
    )


def _battery_facts(product: ProductJson) -> list[tuple[str, str]]:
    from passby.node.features.items.standards.battery_passport import battery_words

    return [(name, clean(value)) for name, value in battery_words(product.get("battery") or {})]


def standing(thing: ItemStateJson) -> str:
    """Return an item's status, such as "used up", "lost" or "open", or "" if there is none."""
    if not thing["amount"]:
        return _(_GONE_LABELS.get(thing["last"], "gone"))
    if thing["is_lost"]:
        return _("lost")
    return _("open") if thing["opened_ms"] else ""


_GONE_LABELS: Final = {
    "used": "used up",
    "wasted": "thrown away",
    "recycled": "recycled",
    "handed_on": "passed on",
}


def _day_or_year(at_ms: int) -> str:
    """Format a date, or only its year if it is 1 January, which is how a bare year is stored."""
    at = from_ms(at_ms, local_zone())
    return str(at.year) if (at.month, at.day) == (1, 1) else formatting.day(at_ms)

"""Conversion of other programs' EPCIS events into item drafts.

Each identifier in the events (a serial number, a batch or a product) becomes one draft. Events that
have a passby equivalent become events in the draft's history. The others are listed, with their
dates, in its notes.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime, tzinfo
from fractions import Fraction
from typing import Any, Final, NamedTuple

from passby.node.features.items.standards.epcis_vocabulary import (
    DESCRIBED,
    WORDINGS,
    as_number,
    day_end_ms,
    last_word,
    listed,
    mapping,
    other_fields,
    short_text,
    term,
)
from passby.node.features.items.standards.gs1_keys import (
    BATCH,
    GTIN,
    SERIAL,
    canonical_link,
    link_path,
)
from passby.node.features.items.standards.item_draft import (
    DraftEvent,
    RejectedRow,
    ThingDraft,
    ThingNotes,
)
from passby.node.parsing.epoch_ms import from_ms, to_ms
from passby.node.parsing.gtin import gtin_or_none
from passby.node.parsing.json_value import Json
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import LEAVING, ItemEventKind
from passby.protocol.limits import AMOUNT_MAX, AT_MS_MAX
from passby.protocol.units import TO_BASE, Unit, to_base

EARLIER_LINES_MAX: Final = 40
"""Maximum number of lines about unmapped events in an imported item's notes: about a page."""
EPCIS_THINGS_MAX: Final = 5_000
"""Maximum number of items imported from one document.

That is about a shipping container's load. Larger documents come from industry, not households.
"""

_KIND_BY_BIZ_STEP: Final = {
    wording.step: kind
    for kind, wording in WORDINGS.items()
    if kind
    in {
        ItemEventKind.OPENED,
        ItemEventKind.REPAIRED,
        ItemEventKind.PART_IN,
        ItemEventKind.PART_OUT,
        ItemEventKind.RECYCLED,
    }
} | {"destroying": ItemEventKind.WASTED, "replacing": ItemEventKind.REPAIRED}
"""Maps an EPCIS business step (`bizStep`) to the kind of item event that it becomes."""
_PART_KINDS: Final = frozenset({ItemEventKind.PART_IN, ItemEventKind.PART_OUT})
_NON_ITEM_KEYS: Final = frozenset({"00", "253", "255", "401", "402", "414", "417", "8017", "8018"})
"""GS1 application identifiers of shipments, documents, places and people, which are not items."""
_ITEM_LISTS: Final = (
    ("inputEPCList", "inputQuantityList", ItemEventKind.USED),
    ("outputEPCList", "outputQuantityList", ItemEventKind.MADE),
    ("epcList", "quantityList", None),
    ("childEPCs", "childQuantityList", None),
)
"""The item lists of an EPCIS event: EPC field, quantity field and the event kind implied."""


class _ItemReference(NamedTuple):
    """A reference to an item in an EPCIS event: its URI, unit and amount."""

    uri: str
    unit: Unit = Unit.PIECE
    amount: int = 1
    is_one: bool = True
    """Whether the item is identified individually, rather than as a quantity of a product."""


class _ItemReport:
    """The information about one item, accumulated from all events of a document."""

    def __init__(self, named: _ItemReference) -> None:
        self.named = named
        self.amount = 0
        self.begun_ms: int | None = None
        self.facts: dict[str, str] = {}
        self.events: list[DraftEvent] = []
        self.lines: list[str] = []
        self.besides: dict[str, list[Any]] = {}
        self.is_recalled = False


def things_in(
    events: Iterable[tuple[int, Json]], document: Any, zone: tzinfo
) -> tuple[list[ThingDraft], list[RejectedRow]]:
    """Return a draft for each item in the events, and the reasons for any rejected events.

    Args:
        events: the EPCIS events, each with its number in the document.
        document: the whole document, whose header may give product names.
        zone: the time zone of dates that have no time.
    """
    reports: dict[str, _ItemReport] = {}
    refused: list[RejectedRow] = []
    events = list(events)
    retracted = {
        key
        for _, declaration in events
        if "errorDeclaration" in declaration
        for key in _event_keys(declaration)
    }
    for number, event in events:
        try:
            if retracted and not retracted.isdisjoint(_event_keys(event)):
                raise UsageError(
                    "The document marks this event as an error."
                )  # reported like any other invalid event
            at_ms = _at_ms(event)
            references = list(_items_in_event(event))
        except UsageError as error:
            refused.append(RejectedRow(line=number, reason=error.message))
            continue
        output_uris = {
            reference.uri for reference, role in references if role is ItemEventKind.MADE
        }
        for reference, role in dict.fromkeys(references):
            if role is ItemEventKind.USED and reference.uri in output_uris:
                continue  # Both input and output: the item was processed, not consumed.
            try:
                report = reports.get(reference.uri) or _new_report(reference, len(reports))
                _apply_event(report, event, at_ms, reference, role, zone)
                reports[reference.uri] = report
            except UsageError as error:
                refused.append(RejectedRow(line=number, reason=error.message))
    names = _product_names(document)
    return [_draft(report, names, zone) for report in reports.values()], refused


def _event_keys(event: Json) -> list[str]:
    """Return the key that matches an event to its error declaration (EPCIS 2.0, 7.4.1.2)."""
    if "eventID" in event:
        return [str(event["eventID"])]
    content = {name: value for name, value in event.items() if name not in _RECORD_METADATA}
    return [json.dumps(content, sort_keys=True)]


_RECORD_METADATA: Final = frozenset({"errorDeclaration", "recordTime"})


def _items_in_event(event: Json) -> Iterator[tuple[_ItemReference, ItemEventKind | None]]:
    """Yield the items in an event, each with its role: `USED` input, `MADE` output or None."""
    is_empty = True
    if isinstance(parent := event.get("parentID"), str):
        is_empty = False
        yield _ItemReference(_uri(parent)), None
    for epc_field, quantity_field, role in _ITEM_LISTS:
        for uri in listed(event.get(epc_field)):
            is_empty = False
            yield _ItemReference(_uri(uri)), role
        for amount in listed(event.get(quantity_field)):
            is_empty = False
            yield _quantity(amount), role
    if is_empty:
        raise UsageError("This event doesn't refer to any item.")


def _uri(value: Any) -> str:
    if not isinstance(value, str) or not value:
        raise UsageError("This event has an item identifier that is empty or not a string.")
    return canonical_link(value) or value


def _quantity(value: Any) -> _ItemReference:
    if not isinstance(value, Mapping):
        raise UsageError("This event has a quantity but no item.")
    uri, code, amount = _uri(value.get("epcClass")), value.get("uom"), value.get("quantity", 1)
    if code is not None and str(code) not in TO_BASE:
        raise UsageError(_('"{unit}" is not a supported unit.', unit=str(code)))
    try:
        exact = Fraction(str(amount))
    except (ValueError, ZeroDivisionError):
        raise UsageError(_('"{amount}" is not a valid quantity.', amount=str(amount))) from None
    unit, base_amount = to_base(str(code or "H87"), exact.numerator, exact.denominator)
    if not 0 < base_amount <= AMOUNT_MAX:
        raise UsageError(_('"{amount}" is not a valid quantity.', amount=str(amount)))
    return _ItemReference(uri, unit, base_amount, is_one=False)


def _new_report(reference: _ItemReference, count: int) -> _ItemReport:
    """Start the record for an item identifier that is new in an EPCIS document.

    `count` is the number of items found so far.

    Raises:
        UsageError: the identifier does not denote an item, or the document has too many items.
    """
    path = link_path(reference.uri)
    if path and path[0][0] in _NON_ITEM_KEYS:
        raise UsageError(
            _(
                "{code} identifies a parcel, document, place or person, not an item.",
                code=path[0][1],
            )
        )
    if count == EPCIS_THINGS_MAX:
        raise UsageError(_("Only the first {most} items are imported.", most=EPCIS_THINGS_MAX))
    return _ItemReport(reference)


def _at_ms(event: Json) -> int:
    try:
        moment = datetime.fromisoformat(str(event.get("eventTime")))
        if moment.tzinfo is None:
            moment = datetime.fromisoformat(f"{event['eventTime']}{event['eventTimeZoneOffset']}")
        at_ms = to_ms(moment)
    except (KeyError, TypeError, ValueError, OverflowError):
        raise UsageError("This event has no valid timestamp.") from None
    if not 0 <= at_ms <= AT_MS_MAX:
        raise UsageError("This event is dated before 1970.")
    return at_ms


def _apply_event(
    report: _ItemReport,
    event: Json,
    at_ms: int,
    reference: _ItemReference,
    role: ItemEventKind | None,
    zone: tzinfo,
) -> None:
    """Apply one EPCIS event to the accumulated record of an item."""
    if reference.unit is not report.named.unit:
        raise UsageError("This event uses a different unit for the item than the previous event.")
    step, action = term(event.get("bizStep")), term(event.get("action"))
    _collect_attributes(report, event, is_input=role is ItemEventKind.USED)
    report.amount = max(report.amount, reference.amount)
    is_beginning = role is ItemEventKind.MADE or (action == "add" and step == "commissioning")
    if is_beginning:
        report.begun_ms = at_ms if report.begun_ms is None else min(report.begun_ms, at_ms)
        return
    kind = role or _KIND_BY_BIZ_STEP.get(step)
    if kind in _PART_KINDS and event.get("parentID") and reference.uri != _uri(event["parentID"]):
        kind = None  # This item is the part, which the event does not change.
    amount = reference.amount if kind in LEAVING else 0
    readings = list(_sensor_readings(event))
    if kind:
        report.events.append(DraftEvent(kind=kind, at_ms=at_ms, amount=amount))
    for detail in readings:
        report.events.append(DraftEvent(kind=ItemEventKind.MEASURED, at_ms=at_ms, detail=detail))
    if not kind and not readings:
        day = from_ms(at_ms, zone).strftime("%Y-%m-%d")
        words = [step, term(event.get("disposition"))]
        report.lines.append(" ".join([day, *(word.replace("_", " ") for word in words if word)]))


_CONTEXT_FIELDS: Final = (
    *("bizLocation", "readPoint", "madeAtFacility", "fromFacility", "toFacility"),
    *("modifiedAtFacility", "bizTransactionList", "bizTransaction", "consignmentId"),
    *("relatedDocument", "sourceList", "destinationList", "sourceParty", "destinationParty"),
    *("relatedParty", "certificationInfo", "sensorData"),
)
"""EPCIS and UNTP fields about places, business documents and parties, kept in the notes."""
_CONTEXT_VALUES_MAX: Final = 8
"""Maximum number of distinct values kept for each context field, to fit one line of the notes."""


def _collect_attributes(report: _ItemReport, event: Json, *, is_input: bool) -> None:
    """Collect an event's product attributes, recall status, places and parties for an item."""
    for name in _CONTEXT_FIELDS:
        if (
            name in event
            and len(values := report.besides.setdefault(name, [])) < _CONTEXT_VALUES_MAX
        ):
            values += [event[name]] * (event[name] not in values)
    for uri, facts in mapping(event.get(DESCRIBED)).items():
        if _uri(uri) == report.named.uri:
            report.facts |= {
                name: short_text(attribute, 120) for name, attribute in mapping(facts).items()
            }
    if is_input:
        return  # Batch and dates describe the output, not the input (EPCIS 2.0, 7.3.7).
    fields = event.get("ilmd")
    for name, value in (fields if isinstance(fields, Mapping) else event).items():
        if ":" in str(name) and isinstance(value, str | int | float):
            report.facts.setdefault(str(name).rpartition(":")[2], str(value))
    disposition = event.get("persistentDisposition")
    if isinstance(disposition, Mapping):
        if "recalled" in map(term, listed(disposition.get("set"))):
            report.is_recalled = True
        if "recalled" in map(term, listed(disposition.get("unset"))):
            report.is_recalled = False


def _sensor_readings(event: Json) -> Iterator[Detail]:
    """Yield an event's numeric sensor readings.

    Histories hold only integers, so a fractional or very large value becomes text.
    """
    for element in listed(event.get("sensorElementList")):
        reports = element.get("sensorReport") if isinstance(element, Mapping) else None
        for report in listed(reports):
            value = as_number(report.get("value")) if isinstance(report, Mapping) else None
            if value is None:
                continue
            quantity_name, unit = (
                short_text(last_word(report.get("type", report.get("sensorType")))),
                short_text(str(report.get("uom", ""))),
            )
            if value.is_integer() and abs(value) <= AMOUNT_MAX:
                yield Detail(what=quantity_name or None, value=int(value), unit=unit or None)
            else:
                yield Detail(text=f"{value} {unit}".strip(), what=quantity_name or None)


def _product_names(document: Any) -> dict[str, str]:
    """Return the product names in a document's master data header, by canonical URI."""
    node = document
    for name in ("epcisHeader", "epcisMasterData", "vocabularyList"):
        node = node.get(name) if isinstance(node, Mapping) else None
    names: dict[str, str] = {}
    for vocabulary in listed(node):
        elements = vocabulary.get("vocabularyElementList") if isinstance(vocabulary, dict) else None
        for element in listed(elements):
            if not isinstance(element, Mapping) or not isinstance(element.get("id"), str):
                continue
            for attribute in listed(element.get("attributes")):
                value = attribute.get("attribute") if isinstance(attribute, Mapping) else None
                if isinstance(value, str) and last_word(attribute.get("id")) in _NAME_FIELDS:
                    names.setdefault(_uri(element["id"]), value)
    return names


_NAME_FIELDS: Final = (
    "name",
    "productName",
    "descriptionShort",
    "tradeItemDescription",
    "description",
)
_MAPPED_FIELDS: Final = frozenset(
    {
        *_NAME_FIELDS,
        "brand",
        "model",
        "serial",
        "lotNumber",
        "batch",
        "bestBeforeDate",
        "itemExpirationDate",
    }
)


def _draft(report: _ItemReport, names: Mapping[str, str], zone: tzinfo) -> ThingDraft:
    uri, facts = report.named.uri, report.facts
    path = dict(link_path(uri) or ())
    gtin = gtin_or_none(path.get(GTIN))
    product_uri = uri.partition(f"/{BATCH}/")[0].partition(f"/{SERIAL}/")[0]
    code = path.get(GTIN) or next(iter(path.values()), re.split(r"[:/]", uri.rstrip("/"))[-1])
    name_candidates = [
        names.get(uri),
        names.get(product_uri),
        *(facts.get(name) for name in _NAME_FIELDS),
    ]
    name = next((text for text in name_candidates if text and text.strip()), None)
    is_serialised = report.named.is_one and GTIN not in path and "#" not in uri
    notes = [_("Recalled!")] if report.is_recalled else []
    notes += report.lines[-EARLIER_LINES_MAX:]
    product = Product(
        name=short_text(name or _("Item number {code}", code=gtin or code), 120) or "?",
        unit=report.named.unit,
        brand=short_text(facts.get("brand")) or None,
        model=short_text(facts.get("model")) or None,
        gtin=gtin,
        batch=short_text(path.get(BATCH) or facts.get("lotNumber") or facts.get("batch", ""))
        or None,
        serial=short_text(
            path.get(SERIAL) or facts.get("serial") or (code if is_serialised else "")
        )
        or None,
        use_by="itemExpirationDate" in facts and "bestBeforeDate" not in facts,
        made_ms=report.begun_ms,
        best_before_ms=day_end_ms(
            facts.get("bestBeforeDate") or facts.get("itemExpirationDate"), zone
        ),
    )
    events = sorted(report.events, key=lambda event: event.at_ms)
    consumed = sum(event.amount for event in events)
    amount = report.amount if report.named.is_one else max(report.amount, consumed)
    events = list(_until_gone(events, amount))
    return ThingDraft(
        product=product,
        amount=amount,
        at_ms=min((event.at_ms for event in events), default=report.begun_ms),
        events=tuple(events),
        notes=ThingNotes(
            text="\n".join(notes),
            fields=other_fields(report.besides | facts, _MAPPED_FIELDS),
            source=f"epcis {uri}"[:512],
        ),
    )


def _until_gone(events: Iterable[DraftEvent], amount: int) -> Iterator[DraftEvent]:
    """Yield events up to and including the one that uses up the last of `amount`."""
    for event in events:
        if amount <= 0:
            return
        amount -= event.amount
        yield event

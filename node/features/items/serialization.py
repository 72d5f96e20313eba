"""Conversion of items, their histories and their notes to and from API JSON."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

import msgspec

from passby.ledger.item_provenance import CheckedHistory, ThingHistory, thing_head
from passby.node.features.items.inventory import BY_PERSON, Inventory, OwnThing
from passby.node.features.items.product_json import ItemNotesJson, ProductJson
from passby.node.features.items.request_bodies import NewThing
from passby.node.features.items.responses import (
    EventDetailJson,
    HistoryTimestampJson,
    ItemDraftJson,
    ItemEventJson,
    ItemJson,
    ItemStateJson,
    ItemWithHistoryJson,
    VerifiedHistoryJson,
)
from passby.node.features.items.standards.gs1_barcodes import read_minted_code
from passby.node.features.items.standards.item_draft import ThingDraft, ThingNotes
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import ItemEventKind, ItemState, LifeStep, is_signed

_HEX_FIELDS: Final = ("maker", "thing", "code")
"""Fields that are bytes in the binary encoding and hex strings in JSON."""


async def whole_thing(things: Inventory, thing: OwnThing) -> ItemWithHistoryJson:
    """Return an item's JSON with all its events and the times when its history was published."""
    return {
        **thing_json(thing),
        "events": events_of(await things.steps(thing)),
        "proven": _proven_json(await things.proven(thing)),
    }


def thing_json(thing: OwnThing) -> ItemJson:
    """Return the JSON for an item's current state and private notes, without its events."""
    return {
        **life_json(thing.life),
        "is_here": thing.is_here,
        "notes": _notes_json(thing.notes),
        "published": thing.published.hex() or None,
    }


def draft_of(new: NewThing) -> ThingDraft:
    """Convert an API request for a new item into a draft, decoding any maker-signed code."""
    from_code = None if new.code is None else read_minted_code(new.code)
    return ThingDraft(
        product=product_of(_product_fields(from_code.product if from_code else None), new.product),
        amount=new.amount or (from_code.amount if from_code else 1),
        at_ms=new.at_ms,
        notes=notes_of(ThingNotes(), new.notes),
        mint=from_code.mint if from_code else b"",
    )


def product_of(before: Mapping[str, object], changes: Mapping[str, object]) -> Product:
    """Apply JSON changes to the fields of a description and return the validated `Product`.

    A value of None removes a field. `maker` and `code` may be given in hex. Changes to `battery`
    are merged field by field.

    Raises:
        UsageError: the result is not a valid product.
    """
    fields = _merge_fields(before, changes)
    if isinstance(battery := changes.get("battery"), dict):
        current = before.get("battery")
        fields["battery"] = _merge_fields(current if isinstance(current, dict) else {}, battery)
    try:
        for name in _HEX_FIELDS:
            if isinstance(value := fields.get(name), str):
                fields[name] = bytes.fromhex(value)
        return msgspec.convert(fields, Product, strict=True)
    except (msgspec.ValidationError, ValueError) as error:
        raise UsageError(_("Invalid item: {error}.", error=error)) from None


def _merge_fields(fields: Mapping[str, object], changes: Mapping[str, object]) -> dict[str, object]:
    return {name: value for name, value in {**fields, **changes}.items() if value is not None}


def happened_so(
    kind: str, before: Product | None, product: Mapping[str, object], told: Mapping[str, object]
) -> tuple[ItemEventKind, Product | Detail]:
    """Validate an event that the user submitted and return its kind and payload.

    For a "described" event, the payload is `before` with the changes in `product`. For other kinds,
    it is built from the fields in `told`.

    Raises:
        UsageError: the kind is unknown or reserved for the node, or the fields are invalid.
    """
    try:
        event_kind = ItemEventKind(kind)
    except ValueError as error:
        raise UsageError(_("Invalid event: {error}.", error=error)) from None
    if event_kind not in BY_PERSON:
        raise UsageError("Only the node itself can record this type of event.")
    if event_kind is ItemEventKind.DESCRIBED:
        return event_kind, product_of(_product_fields(before), product)
    return event_kind, detail_of(told)


def detail_of(said: Mapping[str, object]) -> Detail:
    """Convert JSON fields into an event's `Detail`. Raises `UsageError` if they are invalid."""
    try:
        if (part := said["thing"]) and isinstance(part, str):
            said = {**said, "thing": bytes.fromhex(part)}
        return msgspec.convert(
            {name: value for name, value in said.items() if value is not None}, Detail
        )
    except (msgspec.ValidationError, ValueError) as error:
        raise UsageError(_("Invalid event: {error}.", error=error)) from None


def notes_of(before: ThingNotes, changes: Mapping[str, object]) -> ThingNotes:
    """Return an item's notes with the fields in `changes` replaced.

    Raises:
        UsageError: a field is unknown or its value is invalid.
    """
    if unknown := changes.keys() - set(ThingNotes.__struct_fields__):
        raise UsageError(_("Unknown notes field: {name}.", name=min(unknown)))
    try:
        return msgspec.convert({**msgspec.to_builtins(before), **changes}, ThingNotes)
    except msgspec.ValidationError as error:
        raise UsageError(_("Invalid notes: {error}.", error=error)) from None


def _product_fields(product: Product | None) -> dict[str, object]:
    """Return a product's fields as a dict, leaving bytes unencoded. None gives an empty dict."""
    return {} if product is None else msgspec.to_builtins(product, builtin_types=(bytes,))


def product_json(product: Product) -> ProductJson:
    """Return the JSON for a description, without the fields that have their default value."""
    fields = msgspec.convert(msgspec.to_builtins(product), ProductJson)
    # `to_builtins` encodes bytes as base64, which the API uses only for the path of a proof.
    if product.maker is not None:
        fields["maker"] = product.maker.hex()
    if product.code is not None:
        fields["code"] = product.code.hex()
    if product.minted is not None:
        fields["minted"]["mint"] = product.minted.mint.hex()
    return fields


def _notes_json(notes: ThingNotes) -> ItemNotesJson:
    return msgspec.convert(msgspec.to_builtins(notes), ItemNotesJson)


def _payload_json(payload: Product | Detail) -> ProductJson | EventDetailJson:
    if isinstance(payload, Product):
        return product_json(payload)
    # The conversion drops `signed`, which events report as `signed_by`.
    details = msgspec.convert(msgspec.to_builtins(payload), EventDetailJson)
    if payload.thing is not None:
        details["thing"] = payload.thing.hex()
    return details


def item_draft_json(draft: ThingDraft) -> ItemDraftJson:
    """Return the JSON for an item that has been read from a file, but not stored."""
    return {
        "product": product_json(draft.product),
        "amount": draft.amount,
        "notes": _notes_json(draft.notes),
    }


def life_json(life: ItemState) -> ItemStateJson:
    """Return the JSON for an item's current state: id, description, quantity and status."""
    return {
        "id": life.thing.hex(),
        "product": product_json(life.product) if life.product else None,
        "amount": life.amount,
        "whole": life.whole,
        "owners": life.owners,
        "opened_ms": life.opened_ms,
        "best_before_ms": life.best_before_ms,
        "is_lost": life.is_lost,
        "came_by": life.came_by.hex() if life.came_by else None,
        "last": life.last.value,
    }


def events_of(steps: Sequence[LifeStep]) -> list[ItemEventJson]:
    """Return the JSON for a history's events, in the order of `steps`.

    `signed_by` is the key of the person who did the work, if the event has a valid signature.
    `said` is the event's payload, or null if it is withheld.
    """
    events: list[ItemEventJson] = []
    item_id = steps[0].id if steps else b""
    for step in steps:
        payload = step.said
        signer = None
        if (
            isinstance(payload, Detail)
            and payload.signed
            and is_signed(payload, item_id, step.event.at_ms)
        ):
            signer = payload.signed.by.hex()
        events.append(
            {
                "id": step.id.hex(),
                "kind": step.event.kind.value,
                "at_ms": step.event.at_ms,
                "amount": step.event.amount,
                "refs": [ref.hex() for ref in step.event.refs],
                "said": None if payload is None else _payload_json(payload),
                "signed_by": signer,
            }
        )
    return events


def _proven_json(proofs: Iterable[tuple[bytes, int]]) -> list[HistoryTimestampJson]:
    """Return JSON for each publication of an item's history: its last event's id and the time."""
    return [{"event": event.hex(), "at_ms": at_ms} for event, at_ms in proofs]


def history_json(history: ThingHistory, checked: CheckedHistory) -> VerifiedHistoryJson:
    """Return the JSON for a verified item history. Owners are counted but not identified.

    `proven_ms` lists when each owner published the item in the ledger, starting with the first
    owner.
    """
    return {
        **life_json(checked.life),
        "events": events_of(history.steps),
        "fault": None,
        "proven_ms": [owner.thing.at_ms for owner in reversed(checked.owners)],
        "proven": _proven_json(
            (thing_head(owner.thing), owner.thing.at_ms) for owner in reversed(checked.owners)
        ),
        "serial_is_true": checked.serial_is_true,
        "signatures": 1 + len(history.entries),
    }

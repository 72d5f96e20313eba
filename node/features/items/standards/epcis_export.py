"""Export of an item history as EPCIS 2.0, the GS1 standard for supply chain events.

Each item event becomes one EPCIS event, using the terms in `epcis_vocabulary`. The original event
is embedded in an extension field, so that `epcis_import` can restore the history exactly.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC
from typing import Any, Final

from passby.ledger.item_provenance import ThingHistory, encode_history
from passby.node.features.items.standards.epcis_event_hash import event_id
from passby.node.features.items.standards.epcis_vocabulary import (
    CONTEXT,
    MEASURES,
    NAMESPACES,
    STEP,
    WORDINGS,
    kind_uri,
    named,
    thing_uri,
    to_base64,
)
from passby.node.parsing.epoch_ms import from_ms
from passby.node.parsing.json_value import Json
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import (
    LEAVING,
    ItemEventKind,
    ItemState,
    LifeStep,
    encode_steps,
    replay_item_events,
)
from passby.protocol.units import Unit

PROOF: Final = "passby:proof"
"""Name of the document field with the signed ledger entries that prove the history.

Its value is in the encoding of `ledger.item_provenance`, in base64url.
"""
_LAST_MS: Final = 253_402_300_799_999
"""The end of the year 9999, to which later times are clamped.

Later times cannot be formatted. The embedded event keeps the true time.
"""


def epcis_document(
    steps: Sequence[LifeStep], now_ms: int, proof: ThingHistory | None = None
) -> Json:
    """Return an item history as an EPCIS document, ready to be serialised as JSON.

    Owners are identified by their position in the history, never by name or key. A `proof` lets
    anyone verify each owner's signature, but it reveals the owners' chains.

    Args:
        steps: the events of one history. Withheld payloads stay withheld.
        now_ms: the document's creation time in Unix milliseconds. It affects no event or event id.
        proof: a history whose signed entries are embedded. Its own steps are not included.

    Raises:
        RemoteError: the steps do not form a valid history.
    """
    life: ItemState | None = None
    events: list[Json] = []
    for step in steps:
        previous, life = life, replay_item_events((step,), life)
        events.append(_event(step, previous or life, life))
    document: Json = {
        "@context": [CONTEXT, dict(NAMESPACES)],
        "type": "EPCISDocument",
        "schemaVersion": "2.0",
        "creationDate": _iso_time(now_ms),
        "epcisBody": {"eventList": events},
    }
    if proof is not None:
        document[PROOF] = to_base64(encode_history(proof._replace(steps=())))
    return document


def _event(step: LifeStep, previous: ItemState, life: ItemState) -> Json:
    wording = WORDINGS[step.event.kind]
    event: Json = {
        "type": wording.event,
        "eventTime": _iso_time(step.event.at_ms),
        "eventTimeZoneOffset": "+00:00",
        "action": wording.action,
        "bizStep": wording.step,
        "disposition": wording.disposition,
    }
    event |= _subject_fields(step, previous, life)
    if step.event.kind is ItemEventKind.USED and life.amount == 0:
        event |= {"action": "DELETE", "disposition": "dispensed"}
    event |= _payload_fields(step)
    event[STEP] = to_base64(encode_steps([step]))
    event = {name: value for name, value in event.items() if value not in ("", [], None)}
    return {"eventID": event_id(event, NAMESPACES), **event}


def _subject_fields(step: LifeStep, previous: ItemState, life: ItemState) -> Json:
    """Return the EPCIS fields that identify an event's item, quantity and owners."""
    kind, amount = step.event.kind, step.event.amount
    match kind:
        case (
            ItemEventKind.SPLIT
            | ItemEventKind.SPLIT_OFF
            | ItemEventKind.MERGED
            | ItemEventKind.MERGED_INTO
        ):
            return _transformation_fields(step, previous, life)
        case ItemEventKind.PART_IN | ItemEventKind.PART_OUT:
            return _association_fields(step, life)
        case ItemEventKind.RECEIVED:
            owner = named(life.thing) + "#owner-"
            return _things(life, amount) | {
                "bizTransactionList": [
                    {"type": "recadv", "bizTransaction": named(ref)}
                    for ref in step.event.refs or (step.id,)
                ],
                "sourceList": [{"type": "owning_party", "source": f"{owner}{previous.owners}"}],
                "destinationList": [
                    {"type": "owning_party", "destination": f"{owner}{life.owners}"}
                ],
            }
        case ItemEventKind.HANDED_ON:
            owner = f"{named(previous.thing)}#owner-{previous.owners}"
            return _things(previous, amount) | {
                "sourceList": [{"type": "possessing_party", "source": owner}]
            }
        case _:
            return _things(previous, amount if kind in LEAVING else life.amount)


def _things(life: ItemState, amount: int) -> Json:
    """Return `epcList` for a serialised or single item, and `quantityList` for any other."""
    product = life.product
    if product and (product.serial or (product.unit is Unit.PIECE and life.whole == 1)):
        amount_field = {} if product.unit is Unit.PIECE else {"passby:amount": amount}
        return {"epcList": [thing_uri(product, life.thing)], **amount_field}
    return {"quantityList": [_quantity(life, kind_uri(product, life.thing), amount)]}


def _quantity(life: ItemState, uri: str, amount: int) -> Json:
    if life.product is None:
        return {"epcClass": uri}  # The description is withheld, so the unit is unknown.
    unit = life.product.unit
    # EPCIS counts pieces if no unit is given.
    unit_field = {} if unit is Unit.PIECE else {"uom": unit.value}
    return {"epcClass": uri, "quantity": amount, **unit_field}


def _transformation_fields(step: LifeStep, previous: ItemState, life: ItemState) -> Json:
    """Return the EPCIS input and output lists for a split or merge, with items named by id."""
    kind, amount, refs = step.event.kind, step.event.amount, step.event.refs
    other_side = [_quantity(previous, named(ref), amount) for ref in refs[:1]]
    own_side = [_quantity(life, named(previous.thing), amount)]
    match kind:
        case ItemEventKind.SPLIT_OFF:
            sides = own_side, [_quantity(life, named(life.thing), amount)]
        case ItemEventKind.MERGED:
            sides = other_side, own_side
        case _:
            sides = own_side, other_side
    transformation_id = refs[0] if kind is ItemEventKind.SPLIT and refs else step.id
    return {
        "inputQuantityList": sides[0],
        "outputQuantityList": sides[1],
        "transformationID": named(transformation_id),
    }


def _association_fields(step: LifeStep, life: ItemState) -> Json:
    """Return the EPCIS parent and child for an event that fits or removes a part.

    A part that is not an item itself is identified by the event's id.
    """
    payload = step.said
    part = payload.thing if isinstance(payload, Detail) else None
    return {
        "parentID": thing_uri(life.product, life.thing),
        "childEPCs": [named(part or step.id)],
    }


def _payload_fields(step: LifeStep) -> Json:
    """Return an event's payload as readable EPCIS fields, or nothing if it is withheld."""
    payload = step.said
    match payload:
        case Product():
            fields: dict[str, Any] = {
                "passby:name": payload.name,
                "passby:brand": payload.brand,
                "passby:model": payload.model,
                "cbvmda:lotNumber": payload.batch,
                "cbvmda:bestBeforeDate": _iso_date(payload.best_before_ms),
            }
            fields = {name: value for name, value in fields.items() if value}
            return {"ilmd": fields} if step.event.kind is ItemEventKind.MADE else fields
        case Detail():
            return {
                "passby:text": payload.text,
                "passby:what": payload.what,
                **_sensor_fields(step, payload),
            }
        case None:
            return {}


def _sensor_fields(step: LifeStep, detail: Detail) -> Json:
    if step.event.kind is not ItemEventKind.MEASURED or detail.value is None:
        return {}
    unit = detail.unit or ""
    report = {"type": MEASURES.get(unit, "passby:measurement"), "value": detail.value, "uom": unit}
    return {
        "sensorElementList": [
            {"sensorReport": [{name: value for name, value in report.items() if value != ""}]}
        ]
    }


def _iso_date(at_ms: int | None) -> str | None:
    return None if at_ms is None else _iso_time(at_ms)[:10]


def _iso_time(at_ms: int) -> str:
    moment = from_ms(min(at_ms, _LAST_MS), UTC).replace(tzinfo=None)
    return moment.isoformat(timespec="milliseconds") + "Z"

"""Import of EPCIS 2.0 documents and of the UNTP credentials that wrap them.

A history written by `epcis_export` is restored exactly, after a check that the EPCIS events still
match the original events embedded in them. Events written by other programs are turned into item
drafts by `epcis_items`.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, tzinfo
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from passby.ledger.item_provenance import ThingHistory, read_history
from passby.node.features.items.standards.credential_signatures import did_of, key_of, verify_proof
from passby.node.features.items.standards.epcis_event_hash import event_id
from passby.node.features.items.standards.epcis_export import PROOF, epcis_document
from passby.node.features.items.standards.epcis_items import things_in
from passby.node.features.items.standards.epcis_vocabulary import (
    DESCRIBED,
    STEP,
    from_base64,
    listed,
    mapping,
    named,
)
from passby.node.features.items.standards.item_draft import (
    DraftEvent,
    RejectedRow,
    ThingDraft,
    ThingNotes,
)
from passby.node.parsing.json_value import Json
from passby.protocol.errors import RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural
from passby.protocol.item_event_payloads import Detail
from passby.protocol.item_events import ItemEventKind, LifeStep, read_steps, replay_item_events
from passby.protocol.keys import verify

EPCIS_EVENTS_MAX: Final = 20_000
"""Maximum number of events in one document: five full histories, or a small workshop's year."""


class EpcisContent(NamedTuple):
    """The parsed content of an EPCIS document.

    Attributes:
        steps: the item history that passby exported, or empty if the document has none.
        proof: that history with the signed entries that prove it, or None if there are none. It is
            not verified yet: see `ledger.item_provenance.check`.
        drafts: the items in events that other programs wrote.
        refused: the events that could not be imported, with their numbers and the reasons.
    """

    steps: Sequence[LifeStep]
    proof: ThingHistory | None
    drafts: Sequence[ThingDraft]
    refused: Sequence[RejectedRow]


def read_epcis(document: Any, zone: tzinfo = UTC) -> EpcisContent:
    """Parse an EPCIS document, query result or single event into a history and item drafts.

    Args:
        document: the parsed JSON.
        zone: the time zone of dates that have no time.

    Raises:
        UsageError: the document has no event list or more than `EPCIS_EVENTS_MAX` events, or its
            embedded history or proof is damaged.
    """
    events = _event_list(document)
    namespaces = _namespaces(document)
    exported = [event for event in events if isinstance(event.get(STEP), str)]
    steps = _embedded_history(exported, namespaces) if exported else []
    foreign = [(number, event) for number, event in enumerate(events, 1) if STEP not in event]
    drafts, refused = things_in(foreign, document, zone)
    return EpcisContent(steps, _read_proof(document, steps) if exported else None, drafts, refused)


def _event_list(document: Any) -> list[Json]:
    events = document
    if isinstance(document, Mapping) and "epcisBody" in document:
        events = document["epcisBody"]
        for name in ("queryResults", "resultsBody"):
            events = events.get(name, events) if isinstance(events, Mapping) else events
        if isinstance(events, Mapping):
            events = events.get("eventList", events.get("event"))
    events = traced_events(document) or events
    if isinstance(events, Mapping) and str(events.get("type", "")).endswith("Event"):
        events = [events]
    if not isinstance(events, list) or not all(isinstance(event, dict) for event in events):
        raise UsageError(
            "This is not an EPCIS document: it has no event list.",
            "passby reads EPCIS 2.0 in JSON, and EPCIS 1.x and 2.0 in XML.",
        )
    if len(events) > EPCIS_EVENTS_MAX:
        raise UsageError(
            _(
                "This document has {count} events, but the limit is {most}.",
                count=len(events),
                most=EPCIS_EVENTS_MAX,
            ),
            "Split it into several files.",
        )
    return events


def _namespaces(document: Any) -> dict[str, str]:
    context = document.get("@context", []) if isinstance(document, Mapping) else []
    namespaces: dict[str, str] = {}
    for part in context if isinstance(context, list) else [context]:
        if isinstance(part, Mapping):
            namespaces |= {name: uri for name, uri in part.items() if isinstance(uri, str)}
    return namespaces


def _embedded_history(events: Sequence[Json], namespaces: Mapping[str, str]) -> list[LifeStep]:
    """Extract the history embedded in events that passby exported, in history order.

    Raises:
        UsageError: the history is incomplete, or an event no longer matches its embedded step.
    """
    try:
        steps = _in_link_order(
            step for event in events for step in read_steps(from_base64(event[STEP]))
        )
        replay_item_events(steps)
        expected_ids = {event[STEP]: event["eventID"] for event in _reexported_events(steps)}
    except (RemoteError, ValueError):
        raise UsageError(
            "The history in this document is incomplete or has been altered.",
            "Export it again from the original source.",
        ) from None
    for number, event in enumerate(events, 1):
        if event_id(event, namespaces) != expected_ids[event[STEP]]:
            raise UsageError(
                _(
                    "Event {number} has been altered: it doesn't match the item's history.",
                    number=number,
                ),
                "Export it again from the original source.",
            )
    return steps


def _reexported_events(steps: Sequence[LifeStep]) -> list[Json]:
    events: list[Json] = epcis_document(steps, 0)["epcisBody"]["eventList"]
    return events


def _in_link_order(steps: Iterable[LifeStep]) -> list[LifeStep]:
    """Order an item's history events by their hash links.

    Other programs may have sorted the events by time.
    """
    by_prev = {step.event.prev: step for step in steps}
    ordered: list[LifeStep] = []
    prev: bytes | None = None
    while (step := by_prev.pop(prev, None)) is not None:
        ordered.append(step)
        prev = step.id
    if by_prev:
        raise ValueError("the events belong to a different item history")
    return ordered


def _read_proof(document: Mapping[str, Any], steps: Sequence[LifeStep]) -> ThingHistory | None:
    proof = document.get(PROOF)
    if proof is None:
        return None
    try:
        return read_history(from_base64(proof))._replace(steps=steps)
    except (RemoteError, ValueError, TypeError):
        raise UsageError(
            "The signatures in this document cannot be read.",
            "Export it again from the original source.",
        ) from None


# Importing a history that another node exported, as a copy.
#
# The imported item gets a new id. If two people each claimed to be the first owner of one id, their
# entries would be evidence of copying. Ownership passes only through a trade, never through a file.

_COPIED_KINDS: Final = frozenset(
    {
        ItemEventKind.OPENED,
        ItemEventKind.MEASURED,
        ItemEventKind.REPAIRED,
        ItemEventKind.PART_IN,
        ItemEventKind.PART_OUT,
        ItemEventKind.LOST,
        ItemEventKind.FOUND,
    }
)
"""Event kinds that are copied on import, because they describe the item's current condition.

Events that removed some of the quantity are dropped, since that part no longer exists.
"""


def draft_of(steps: Sequence[LifeStep]) -> ThingDraft:
    """Return a draft of a new item that copies the final state of an exported item history.

    The events about the item's condition are copied too. Signatures on events, such as a
    repairer's, are dropped because they cover the original item id.

    Raises:
        UsageError: the history is invalid, nothing is left of the item, or it has no description.
    """
    try:
        life = replay_item_events(steps)
    except RemoteError as error:
        raise UsageError(_("This item's history is invalid: {why}.", why=error.detail)) from None
    if not life.amount:
        raise UsageError("There is none of this item left.")
    if life.product is None:
        raise UsageError("The owner didn't include a description of this item.")
    events = []
    for step in steps:
        if step.event.kind in _COPIED_KINDS:
            payload = step.said
            detail = replace(payload, signed=None) if isinstance(payload, Detail) else Detail()
            events.append(DraftEvent(kind=step.event.kind, at_ms=step.event.at_ms, detail=detail))
    return ThingDraft(
        product=life.product,
        amount=life.amount,
        at_ms=steps[0].event.at_ms,
        events=tuple(events),
        copy_of=life.thing,
        notes=ThingNotes(
            text=gettext_plural(
                life.owners, "It had one owner before.", "It had {number} owners before."
            ),
            source=f"epcis {named(life.thing)}",
        ),
    )


# Credentials of the UN Transparency Protocol (UNTP): unwrapping, classifying and reading events.
#
# Sources: W3C "Securing Verifiable Credentials using JOSE and COSE", section 3.1, and RFC 7515.
# Events are the traceability events of UNTP 0.3 to 0.6, which follow EPCIS, and the lifecycle
# events of UNTP 0.7.

_ENVELOPED: Final = "EnvelopedVerifiableCredential"
_NON_ITEM_TYPES: Final = frozenset(
    {
        *("ConformityAttestation", "DigitalConformityCredential", "ConformitySchemeVocabulary"),
        *("Facility", "FacilityRecord", "DigitalFacilityRecord"),
        *("Party", "RegisteredIdentity", "DigitalIdentityAnchor"),
    }
)
_DOCUMENT_MARKERS: Final = (
    "epcisBody",
    "credentialSubject",
    "verifiableCredential",
    "eventTime",
    "eventDate",
)


class Unwrapped(NamedTuple):
    """A document taken out of any JWT or envelope, with the result of checking its signature.

    `signature` is a sentence about the signature, or "" if the document is unsigned. A flag says
    whether the signature is invalid.
    """

    document: Any
    signature: str = ""
    is_broken: bool = False


def _types(value: Any) -> set[str]:
    return set(map(str, listed(mapping(value).get("type"))))


def is_document(found: Any) -> bool:
    """Return whether a JSON value looks like EPCIS or UNTP, even if it is not about items."""
    known_types = _NON_ITEM_TYPES | {_ENVELOPED, "ProductPassport"}
    return any(mark in mapping(found) for mark in _DOCUMENT_MARKERS) or bool(
        known_types & _types(found)
    )


def unwrapped(document: Any) -> Unwrapped:
    """Unwrap the credential in a JWT or an envelope and check its signature.

    Any other document is returned unchanged, with the status of its embedded proof if it has one.

    Raises:
        UsageError: the token is malformed, there are several credentials, or the credential is
            about a certificate, company or facility instead of an item.
    """
    credentials = listed(mapping(document).get("verifiableCredential"))
    if credentials[1:]:
        raise UsageError("This file contains more than one credential.", "Import them one by one.")
    document = credentials[0] if credentials else document
    if _ENVELOPED in _types(document):
        document = str(document.get("id")).partition(",")[2]
    result = _unwrap_jwt(document) if isinstance(document, str) else _check_embedded_proof(document)
    subject = mapping(result.document).get("credentialSubject")
    if unsupported := _NON_ITEM_TYPES & (_types(result.document) | _types(subject)):
        raise UsageError(
            _(
                "This document describes a certificate, company or factory ({kind}), not an item.",
                kind=min(unsupported),
            ),
            "Ask for the product passport instead.",
        )
    return result


def _check_embedded_proof(document: Any) -> Unwrapped:
    proof = mapping(document).get("proof")
    if proof is None:
        return Unwrapped(document)
    is_known = mapping(proof).get("cryptosuite") == "eddsa-jcs-2022"
    key = key_of(mapping(proof).get("verificationMethod")) if is_known else None
    return _with_signature_status(document, key, is_right=verify_proof(document) is not None)


def _unwrap_jwt(token: str) -> Unwrapped:
    try:
        header_text, claims_text, signature = token.strip().split(".")
        header, claims = (
            mapping(json.loads(from_base64(part))) for part in (header_text, claims_text)
        )
        signed = from_base64(signature) + f"{header_text}.{claims_text}".encode()
    except (ValueError, RecursionError):
        raise UsageError(
            "The token in this file is truncated or invalid.",
            "Get a new copy from the original source.",
        ) from None
    key = key_of(header.get("kid")) if header.get("alg") in ("EdDSA", "Ed25519") else None
    return _with_signature_status(
        claims.get("vc", claims), key, is_right=key is not None and verify(key, signed)
    )


def _with_signature_status(document: Any, key: bytes | None, *, is_right: bool) -> Unwrapped:
    if key is None:
        return Unwrapped(document, _("passby can't verify this document's signature."))
    if is_right:
        return Unwrapped(document, _("Signed by {key}.", key=did_of(key)))
    return broken(document)


def broken(document: Any) -> Unwrapped:
    """Return an `Unwrapped` that marks the document's signature as invalid, with a warning."""
    warning = _(
        "The signature is invalid: the document was changed after it was signed. Don't rely on it."
    )
    return Unwrapped(document, warning, is_broken=True)


_UNTP_LIST_ROLES: Final = {
    **dict.fromkeys(("inputEPCList", "inputQuantityList", "inputProduct"), "input"),
    **dict.fromkeys(("outputEPCList", "outputQuantityList", "outputProduct"), "output"),
    **dict.fromkeys(("childEPCList", "childEPCs", "childQuantityList"), "child"),
    **dict.fromkeys(("epcList", "quantityList", "movedProduct", "modifiedProduct"), ""),
}
"""Maps each item list of a UNTP event to the items' role: input, output, child or "" for none."""
_EPCIS_LISTS_BY_ROLE: Final = {
    "input": ("inputEPCList", "inputQuantityList"),
    "output": ("outputEPCList", "outputQuantityList"),
    "child": ("childEPCs", "childQuantityList"),
    "": ("epcList", "quantityList"),
}
_UNTP_PRODUCT_FIELDS: Final = {
    "name": "name",
    "productName": "name",
    "modelNumber": "model",
    "batchNumber": "lotNumber",
    "itemNumber": "serial",
}


def traced_events(document: Any) -> list[Json] | None:
    """Convert a document's UNTP events to EPCIS events. Return None if it has none.

    Raises:
        UsageError: the events are from a draft of UNTP before version 0.3.
    """
    subjects = listed(mapping(document).get("credentialSubject"))
    if isinstance(mapping(document).get("type"), list):  # In EPCIS, `type` is a single string.
        subjects = subjects or [document]
    events = [
        subject
        for subject in map(mapping, subjects)
        if "eventTime" in subject or "eventDate" in subject
    ]
    if any("eventType" in subject for subject in events):
        raise UsageError(
            "These events use an early draft of UNTP.", "passby reads version 0.3 and later."
        )
    return [_untp_to_epcis(subject) for subject in events] or None


def _untp_to_epcis(untp_event: Mapping[str, Any]) -> Json:
    event = {name: value for name, value in untp_event.items() if name not in _UNTP_LIST_ROLES}
    event.setdefault("eventTime", untp_event.get("eventDate"))
    event.setdefault("eventTimeZoneOffset", "+00:00")
    event.setdefault("bizStep", mapping(untp_event.get("activityType")).get("code"))
    described: dict[str, Json] = {}

    def uri_of(element: Any) -> Any:
        product = {**mapping(element), **mapping(mapping(element).get("product"))}
        uri = product.get("id", product.get("productId", element))
        if isinstance(uri, str):
            # One id may cover a whole model, so append the batch and serial numbers.
            numbers = [product.get(name) for name in ("batchNumber", "itemNumber")]
            uri = "#".join(map(str, filter(None, (uri, *numbers))))
            described[uri] = {
                fact: product[name]
                for name, fact in _UNTP_PRODUCT_FIELDS.items()
                if name in product
            }
        return uri

    if "parentEPC" in untp_event:
        event["parentID"] = uri_of(untp_event["parentEPC"])
    for name, role in _UNTP_LIST_ROLES.items():
        epc_field, quantity_field = _EPCIS_LISTS_BY_ROLE[role]
        for element in listed(untp_event.get(name)):
            quantity = mapping(element).get("quantity")
            if quantity is None or "itemNumber" in mapping(element.get("product")):
                event.setdefault(epc_field, []).append(uri_of(element))
                continue
            quantity = mapping(quantity) or {"value": quantity, "unit": element.get("uom")}
            event.setdefault(quantity_field, []).append(
                {
                    "epcClass": uri_of(element),
                    "quantity": quantity.get("value"),
                    "uom": quantity.get("unit"),
                }
            )
    return event | {DESCRIBED: described}

"""Documents of EPCIS 2.0 come in: a life that passby wrote as it was, and things of others.

What `epcis_out` has written is the same life again, once it is checked that the events still say
what its steps say. From anybody else's document the things in it become drafts (`epcis_things`).
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, tzinfo
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from passby.ledger.item_provenance import ThingHistory, read_history
from passby.node.features.items.standards.epcis_export import PROOF, epcis_document, event_id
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
    BadThing,
    DraftEvent,
    ThingDraft,
    ThingNotes,
)
from passby.node.features.items.standards.product_passport import did_of, key_of, proven_by
from passby.node.parsing.json_value import Json
from passby.protocol.errors import RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural
from passby.protocol.item_events import Happened, LifeStep, live, read_steps
from passby.protocol.keys import verify
from passby.protocol.product_description import Detail

EPCIS_EVENTS_MAX: Final = 20_000
"""Events of one document: five full lives, or a year of a small workshop."""


class EpcisContent(NamedTuple):
    """What a document holds.

    Attributes:
        steps: the life that passby has written; empty for none.
        proof: the life with the signed entries that bear it out, which `ledger.thing_history.check`
            judges; None where none went along.
        drafts: things of other programs.
        refused: what is no thing that somebody can have, by the number of its event.
    """

    steps: Sequence[LifeStep]
    proof: ThingHistory | None
    drafts: Sequence[ThingDraft]
    refused: Sequence[BadThing]


def read_epcis(document: Any, zone: tzinfo = UTC) -> EpcisContent:
    """Return what a document holds: one of events, the answer to a query, or a single event.

    Args:
        document: as JSON has it.
        zone: whose midnight ends a day that is named without a time.

    """
    events = _events(document)
    spaces = _namespaces(document)
    own = [event for event in events if isinstance(event.get(STEP), str)]
    steps = _life(own, spaces) if own else []
    others = [(number, event) for number, event in enumerate(events, 1) if STEP not in event]
    drafts, refused = things_in(others, document, zone)
    return EpcisContent(steps, _proof(document, steps) if own else None, drafts, refused)


def _events(document: Any) -> list[Json]:
    found = document
    if isinstance(document, Mapping) and "epcisBody" in document:
        found = document["epcisBody"]
        for name in ("queryResults", "resultsBody"):
            found = found.get(name, found) if isinstance(found, Mapping) else found
        if isinstance(found, Mapping):
            found = found.get("eventList", found.get("event"))
    found = traced_events(document) or found
    if isinstance(found, Mapping) and str(found.get("type", "")).endswith("Event"):
        found = [found]
    if not isinstance(found, list) or not all(isinstance(event, dict) for event in found):
        raise UsageError(
            "This is no EPCIS document: it has no list of events.",
            "passby reads those of version 2.0 in JSON. Ask for that form where you got it.",
        )
    if len(found) > EPCIS_EVENTS_MAX:
        raise UsageError(
            _(
                "This document has {count} events; at most {most} are read.",
                count=len(found),
                most=EPCIS_EVENTS_MAX,
            ),
            "Divide it into several files.",
        )
    return found


def _namespaces(document: Any) -> dict[str, str]:
    context = document.get("@context", []) if isinstance(document, Mapping) else []
    spaces: dict[str, str] = {}
    for part in context if isinstance(context, list) else [context]:
        if isinstance(part, Mapping):
            spaces |= {name: full for name, full in part.items() if isinstance(full, str)}
    return spaces


def _life(events: Sequence[Json], spaces: Mapping[str, str]) -> list[LifeStep]:
    """Return the steps in events that passby has written, the first one first."""
    try:
        steps = _linked(step for event in events for step in read_steps(from_base64(event[STEP])))
        live(steps)
        said = {event[STEP]: event["eventID"] for event in _again(steps)}
    except (RemoteError, ValueError):
        raise UsageError(
            "The history in this document is not whole: part of it is missing or was changed.",
            "Export it again where it comes from.",
        ) from None
    for number, event in enumerate(events, 1):
        if event_id(event, spaces) != said[event[STEP]]:
            raise UsageError(
                _(
                    "Event {number} says something else than the history that it belongs to:"
                    " somebody has changed it.",
                    number=number,
                ),
                "Export it again where it comes from.",
            )
    return steps


def _again(steps: Sequence[LifeStep]) -> list[Json]:
    events: list[Json] = epcis_document(steps, 0)["epcisBody"]["eventList"]
    return events


def _linked(steps: Iterable[LifeStep]) -> list[LifeStep]:
    """Return steps in the order of their life: other programs sort events by time."""
    after = {step.event.prev: step for step in steps}
    found: list[LifeStep] = []
    prev: bytes | None = None
    while (step := after.pop(prev, None)) is not None:
        found.append(step)
        prev = step.id
    if after:
        raise ValueError("steps of another life")
    return found


def _proof(document: Mapping[str, Any], steps: Sequence[LifeStep]) -> ThingHistory | None:
    proof = document.get(PROOF)
    if proof is None:
        return None
    try:
        return read_history(from_base64(proof))._replace(steps=steps)
    except (RemoteError, ValueError, TypeError):
        raise UsageError(
            "The signatures in this document cannot be read.",
            "Export it again where it comes from.",
        ) from None


# A life that another home has written, told again as the history of a thing here.
#
# The thing gets an id of its own. Two homes that say of one thing that it began with them would
# prove each other liars; title moves by a trade, and never by a file.

_TOLD: Final = frozenset(
    {
        Happened.OPENED,
        Happened.MEASURED,
        Happened.REPAIRED,
        Happened.PART_IN,
        Happened.PART_OUT,
        Happened.LOST,
        Happened.FOUND,
    }
)
"""What says something of the thing as it is now. Amounts that have left are no longer there."""


def draft_of(steps: Sequence[LifeStep]) -> ThingDraft:
    """Return a thing as its life leaves it, with what was done to it.

    Strangers' signatures are left out: they are under the id that the thing had.

    """
    try:
        life = live(steps)
    except RemoteError as error:
        raise UsageError(_("The history of this is false: {why}.", why=error.detail)) from None
    if not life.amount:
        raise UsageError("Nothing is left of this thing.")
    if life.product is None:
        raise UsageError("Its owner does not say what this thing is.")
    events = []
    for step in steps:
        if step.event.kind in _TOLD:
            said = step.said
            detail = replace(said, signed=None) if isinstance(said, Detail) else Detail()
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


# Credentials of the UN's Transparency Protocol (UNTP): unwrapped, sorted, and their events read.
#
# Sources: W3C "Securing Verifiable Credentials using JOSE and COSE", section 3.1; RFC 7515; the
# traceability events of UNTP 0.3 to 0.6, which follow EPCIS, and the lifecycle events of 0.7.

_ENVELOPED: Final = "EnvelopedVerifiableCredential"
_NO_THINGS: Final = frozenset(
    {
        *("ConformityAttestation", "DigitalConformityCredential", "ConformitySchemeVocabulary"),
        *("Facility", "FacilityRecord", "DigitalFacilityRecord"),
        *("Party", "RegisteredIdentity", "DigitalIdentityAnchor"),
    }
)
_MARKS: Final = ("epcisBody", "credentialSubject", "verifiableCredential", "eventTime", "eventDate")


class Unwrapped(NamedTuple):
    """A document, what is known of its signature in words, and whether that is broken."""

    document: Any
    signature: str = ""
    is_broken: bool = False


def _types(value: Any) -> set[str]:
    return set(map(str, listed(mapping(value).get("type"))))


def is_document(found: Any) -> bool:
    """Tell whether JSON is of EPCIS or UNTP, be it about things or not."""
    known = _NO_THINGS | {_ENVELOPED, "ProductPassport"}
    return any(mark in mapping(found) for mark in _MARKS) or bool(known & _types(found))


def unwrapped(document: Any) -> Unwrapped:
    """Return the credential within a token or an envelope; any other document as it is.

    Raises:
        UsageError: the token is cut off, or the credential is about no thing.
    """
    inner = listed(mapping(document).get("verifiableCredential"))
    if inner[1:]:
        raise UsageError("This file holds several credentials.", "Import them one by one.")
    document = inner[0] if inner else document
    if _ENVELOPED in _types(document):
        document = str(document.get("id")).partition(",")[2]
    found = _of_token(document) if isinstance(document, str) else _with_proof(document)
    subject = mapping(found.document).get("credentialSubject")
    if kinds := _NO_THINGS & (_types(found.document) | _types(subject)):
        raise UsageError(
            _(
                "This is about a certificate, a company or a factory ({kind}), and no thing.",
                kind=min(kinds),
            ),
            "Ask for the passport of the product.",
        )
    return found


def _with_proof(document: Any) -> Unwrapped:
    proof = mapping(document).get("proof")
    if proof is None:
        return Unwrapped(document)
    is_known = mapping(proof).get("cryptosuite") == "eddsa-jcs-2022"
    key = key_of(mapping(proof).get("verificationMethod")) if is_known else None
    return _judged(document, key, is_right=proven_by(document) is not None)


def _of_token(token: str) -> Unwrapped:
    try:
        head, body, signature = token.strip().split(".")
        header, said = (mapping(json.loads(from_base64(part))) for part in (head, body))
        signed = from_base64(signature) + f"{head}.{body}".encode()
    except (ValueError, RecursionError):
        raise UsageError(
            "The token in this file is cut off, or is none.", "Get it again where it comes from."
        ) from None
    key = key_of(header.get("kid")) if header.get("alg") in ("EdDSA", "Ed25519") else None
    return _judged(said.get("vc", said), key, is_right=key is not None and verify(key, signed))


def _judged(document: Any, key: bytes | None, *, is_right: bool) -> Unwrapped:
    if key is None:
        return Unwrapped(document, _("It has a signature that passby cannot check."))
    if is_right:
        return Unwrapped(document, _("Signed by {key}.", key=did_of(key)))
    return broken(document)


def broken(document: Any) -> Unwrapped:
    """Return a document whose signature is not right."""
    told = _("Its signature is broken: it was changed after it was signed. Do not rely on it.")
    return Unwrapped(document, told, is_broken=True)


_LISTS: Final = {
    **dict.fromkeys(("inputEPCList", "inputQuantityList", "inputProduct"), "input"),
    **dict.fromkeys(("outputEPCList", "outputQuantityList", "outputProduct"), "output"),
    **dict.fromkeys(("childEPCList", "childEPCs", "childQuantityList"), "child"),
    **dict.fromkeys(("epcList", "quantityList", "movedProduct", "modifiedProduct"), ""),
}
"""Lists of things in an event of UNTP -> their part in it."""
_IN_EPCIS: Final = {
    "input": ("inputEPCList", "inputQuantityList"),
    "output": ("outputEPCList", "outputQuantityList"),
    "child": ("childEPCs", "childQuantityList"),
    "": ("epcList", "quantityList"),
}
_FACTS: Final = {
    "name": "name",
    "productName": "name",
    "modelNumber": "model",
    "batchNumber": "lotNumber",
    "itemNumber": "serial",
}


def traced_events(document: Any) -> list[Json] | None:
    """Return the events of UNTP in a document as EPCIS has them; None if it has none."""
    found = listed(mapping(document).get("credentialSubject"))
    if isinstance(mapping(document).get("type"), list):  # in EPCIS it is one word
        found = found or [document]
    events = [one for one in map(mapping, found) if "eventTime" in one or "eventDate" in one]
    if any("eventType" in one for one in events):
        raise UsageError(
            "These events are of an early draft of UNTP.", "passby reads version 0.3 and later."
        )
    return [_event(one) for one in events] or None


def _event(said: Mapping[str, Any]) -> Json:
    event = {name: value for name, value in said.items() if name not in _LISTS}
    event.setdefault("eventTime", said.get("eventDate"))
    event.setdefault("eventTimeZoneOffset", "+00:00")
    event.setdefault("bizStep", mapping(said.get("activityType")).get("code"))
    described: dict[str, Json] = {}

    def uri_of(one: Any) -> Any:
        product = {**mapping(one), **mapping(mapping(one).get("product"))}
        uri = product.get("id", product.get("productId", one))
        if isinstance(uri, str):
            # One id may stand for all of a model.
            numbers = [product.get(name) for name in ("batchNumber", "itemNumber")]
            uri = "#".join(map(str, filter(None, (uri, *numbers))))
            described[uri] = {
                fact: product[name] for name, fact in _FACTS.items() if name in product
            }
        return uri

    if "parentEPC" in said:
        event["parentID"] = uri_of(said["parentEPC"])
    for name, part in _LISTS.items():
        things, amounts = _IN_EPCIS[part]
        for one in listed(said.get(name)):
            much = mapping(one).get("quantity")
            if much is None or "itemNumber" in mapping(one.get("product")):
                event.setdefault(things, []).append(uri_of(one))
                continue
            much = mapping(much) or {"value": much, "unit": one.get("uom")}
            event.setdefault(amounts, []).append(
                {"epcClass": uri_of(one), "quantity": much.get("value"), "uom": much.get("unit")}
            )
    return event | {DESCRIBED: described}

"""Credentials of the UN's Transparency Protocol (UNTP): unwrapped, sorted, and their events read.

Sources: W3C "Securing Verifiable Credentials using JOSE and COSE", section 3.1; RFC 7515; the
traceability events of UNTP 0.3 to 0.6, which follow EPCIS, and the lifecycle events of 0.7.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from passby.node.features.things.standards.epcis_words import (
    DESCRIBED,
    from_base64,
    listed,
    mapping,
)
from passby.node.features.things.standards.product_passport import (
    did_of,
    key_of,
    proven_by,
)
from passby.node.formats.json_value import Json
from passby.protocol.errors import UsageError
from passby.protocol.keys import verify
from passby.protocol.language import say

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
            say(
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
        return Unwrapped(document, say("It has a signature that passby cannot check."))
    if is_right:
        return Unwrapped(document, say("Signed by {key}.", key=did_of(key)))
    return broken(document)


def broken(document: Any) -> Unwrapped:
    """Return a document whose signature is not right."""
    told = say("Its signature is broken: it was changed after it was signed. Do not rely on it.")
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

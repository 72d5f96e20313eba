"""A thing as a Digital Product Passport of the UN's Transparency Protocol (UNTP 0.7), and back.

The passport is a credential in JSON: `prove` signs it. It has no event, no owner
and no place of a thing. What its schema asks for and nobody knows, as the country in which an old
ladder was made, stands there as unknown.
"""

from __future__ import annotations

import json
import math
from collections.abc import Mapping
from datetime import UTC
from decimal import Decimal
from hashlib import sha256
from typing import Any, Final, NamedTuple

import base58
import msgspec

from passby.node.features.items.standards.battery_passport import BatteryReader, view
from passby.node.features.items.standards.epcis_vocabulary import (
    OWN_FIELDS,
    day_end_ms,
    day_start_ms,
    kind_uri,
    listed,
    mapping,
    named,
    other_fields,
    short_text,
    thing_uri,
)
from passby.node.features.items.standards.gs1_keys import (
    BATCH,
    GTIN,
    HOST,
    SERIAL,
    canonical_link,
    link_path,
)
from passby.node.parsing.epoch_ms import from_ms
from passby.node.parsing.gtin import gtin_or_none
from passby.node.parsing.json_value import Json
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import KEY_BYTES, SIGNATURE_BYTES, SigningKey, is_point, verify
from passby.protocol.limits import AMOUNT_MAX, MATERIALS_MAX
from passby.protocol.product_description import Battery, Material, Product
from passby.protocol.units import TO_BASE, Unit, to_base

CONTEXTS: Final = (
    "https://www.w3.org/ns/credentials/v2",
    "https://vocabulary.uncefact.org/untp/0.7.0/context/",
)
_UNKNOWN_COUNTRY: Final = {"countryCode": "ZZ", "countryName": "unknown"}
"""ISO 3166 leaves ZZ to its users; the Unicode CLDR, too, has it for an unknown region."""
_GS1: Final = {"type": ["IdentifierScheme"], "id": HOST, "name": "GS1 Digital Link"}
_HASHES: Final = {
    "type": ["IdentifierScheme"],
    "id": "https://www.rfc-editor.org/rfc/rfc6920",
    "name": "Hash of how its life began (RFC 6920)",
}
_CATEGORIES: Final = {"schemeId": OWN_FIELDS + "category", "schemeName": "passby categories"}
_MATERIALS: Final = {"schemeId": OWN_FIELDS + "material", "schemeName": "As its maker calls it"}
_LAST_MS: Final = 253_402_300_799_999
"""The end of the year 9999, after which no date can be written."""


class Issuer(NamedTuple):
    """Who gives out a passport: the key of their device, and their name."""

    public: bytes
    name: str


class Factory(NamedTuple):
    """Where a thing was made: name and address of the place, and the country by ISO 3166."""

    name: str
    uri: str
    country: str


def product_passport(
    product: Product,
    thing: bytes,
    issuer: Issuer,
    at_ms: int,
    made_at: Factory | None = None,
    reader: BatteryReader = BatteryReader.ANYBODY,
) -> Json:
    """Return the passport of a thing, unsigned.

    Args:
        product: what the thing is.
        thing: the id of its life.
        issuer: who says so.
        at_ms: from when on the passport holds, Unix milliseconds.
        made_at: where it was made; None where nobody knows.
        reader: for whom it is: of a battery not everybody may read all.
    """
    did = did_of(issuer.public)
    return {
        "@context": list(CONTEXTS),
        "type": ["DigitalProductPassport", "VerifiableCredential"],
        "id": f"{named(thing)}#passport-{at_ms}",
        "issuer": {"type": ["CredentialIssuer"], "id": did, "name": issuer.name},
        "validFrom": f"{from_ms(at_ms, UTC):%Y-%m-%dT%H:%M:%SZ}",
        "name": product.name,
        "credentialSubject": _subject(product, thing, made_at, reader),
    }


def _subject(
    product: Product, thing: bytes, made_at: Factory | None, reader: BatteryReader
) -> Json:
    uri = thing_uri(product, thing)
    of_kind = kind_uri(product, thing)
    place, address, country = made_at or Factory("unknown", f"{named(thing)}#factory", "")
    fields = {
        "type": ["Product"],
        "id": uri,
        "name": product.name,
        "idScheme": _GS1 if uri.startswith(HOST) else _HASHES,
        "modelNumber": product.model,
        "batchNumber": product.batch,
        "itemNumber": product.serial,
        "idGranularity": "item",
        "characteristics": _own_fields(product, of_kind, reader),
        "productCategory": [_named_class(product.category or "unknown", _CATEGORIES)],
        "relatedDocument": [{"linkURL": product.link, "linkName": "From its maker"}]
        * bool(product.link),
        "relatedParty": _parties(product, thing),
        "producedAtFacility": {"type": ["Facility"], "id": address, "name": place},
        "productionDate": _day(product.made_ms),
        "expiryDate": _day(product.best_before_ms),
        "countryOfProduction": {"countryCode": country} if country else _UNKNOWN_COUNTRY,
        "dimensions": {"weight": _grams(product.grams)} if product.grams else None,
        "materialProvenance": _materials(product),
    }
    return {name: value for name, value in fields.items() if value not in (None, [], {})}


def _own_fields(product: Product, of_kind: str, reader: BatteryReader) -> Json:
    """Return what the passport has no field for, under full names."""
    fields = {
        "kind": of_kind if product.gtin else None,
        "unit": product.unit.value,
        "openedForSeconds": product.opened_for_s,
        "warrantyUntil": _day(product.warranty_until_ms),
        "fits": list(product.fits),
        "takeBack": product.take_back,
        "battery": view(msgspec.to_builtins(product.battery), reader) if product.battery else None,
    }
    return {OWN_FIELDS + name: value for name, value in fields.items() if value}


def _parties(product: Product, thing: bytes) -> list[Json]:
    if not product.brand and not product.maker:
        return []
    uri = did_of(product.maker) if product.maker else f"{named(thing)}#brand"
    role = "manufacturer" if product.maker else "brandOwner"
    party = {"type": ["Party"], "id": uri, "name": product.brand or "unknown"}
    return [{"role": role, "party": party}]


def _materials(product: Product) -> list[Json]:
    whole = product.grams or sum(material.grams for material in product.materials)
    return [
        {
            "name": material.name,
            "originCountry": _UNKNOWN_COUNTRY,
            "materialType": _named_class(material.name, _MATERIALS),
            "massFraction": round(min(1.0, material.grams / whole), 6),
            "mass": _grams(material.grams),
            "recycledMassFraction": material.recycled_percent / 100,
        }
        for material in product.materials
    ]


def _named_class(name: str | None, scheme: Mapping[str, str]) -> Json:
    return {"code": name, "name": name, **scheme}


def _grams(grams: int) -> Json:
    return {"value": grams, "unit": "GRM"}


def _day(at_ms: int | None) -> str | None:
    return None if at_ms is None else f"{from_ms(min(at_ms, _LAST_MS), UTC):%Y-%m-%d}"


# --- and back ------------------------------------------------------------------------------


def read_passport(document: Any) -> Product:
    """Return what a passport says that its thing is, as far as a `Product` has room for it.

    Passports of version 0.6 are read as well. Whether it is signed, `proven_by`
    tells.

    """
    subject = _product_in(document)
    name = short_text(subject.get("name"), 120)
    if not name:
        raise UsageError(
            "This is no product passport: it names no product.",
            "passby reads those of the UN Transparency Protocol, version 0.3 and later.",
        )
    path = dict(link_path(canonical_link(str(subject.get("id"))) or "") or ())
    own = mapping(subject.get("characteristics"))
    kind = dict(link_path(str(own.get(OWN_FIELDS + "kind"))) or ())
    unit = str(own.get(OWN_FIELDS + "unit"))
    opened = own.get(OWN_FIELDS + "openedForSeconds")
    document_link = mapping(next(iter(listed(subject.get("relatedDocument"))), None))
    return Product(
        name=name,
        unit=Unit(unit) if unit in set(Unit) else Unit.PIECE,
        category=_category(subject),
        brand=_brand(subject),
        model=short_text(subject.get("modelNumber")) or None,
        gtin=gtin_or_none(path.get(GTIN) or kind.get(GTIN)),
        batch=short_text(subject.get("batchNumber")) or path.get(BATCH),
        serial=short_text(subject.get("itemNumber") or subject.get("serialNumber"))
        or path.get(SERIAL),
        made_ms=day_start_ms(subject.get("productionDate"), UTC),
        best_before_ms=day_end_ms(subject.get("expiryDate"), UTC),
        opened_for_s=opened if isinstance(opened, int) and 0 < opened <= 10**10 else None,
        warranty_until_ms=day_end_ms(own.get(OWN_FIELDS + "warrantyUntil"), UTC),
        grams=_in_grams(mapping(subject.get("dimensions")).get("weight")),
        materials=tuple(_read_materials(subject)),
        fits=tuple(filter(None, map(short_text, listed(own.get(OWN_FIELDS + "fits")))))[:16],
        take_back=short_text(own.get(OWN_FIELDS + "takeBack"), 1500) or None,
        link=short_text(document_link.get("linkURL"), 512) or None,
        battery=_battery(own.get(OWN_FIELDS + "battery")),
    )


def _product_in(document: Any) -> dict[str, Any]:
    """Return all that a passport says of its product, wherever its version has it."""
    is_bare = "ProductPassport" in listed(mapping(document).get("type"))
    subject = dict(mapping(document if is_bare else mapping(document).get("credentialSubject")))
    product = mapping(subject.pop("product", None))
    return {**subject, **product}


_IN_PRODUCT: Final = frozenset(
    {
        *("id", "name", "modelNumber", "batchNumber", "itemNumber", "serialNumber"),
        *("productionDate", "expiryDate", "idGranularity"),
    }
)


def passport_notes(document: Any) -> dict[str, str]:
    """Return what a passport says besides, and who has given it out."""
    said = {"issuer": mapping(document).get("issuer"), **_product_in(document)}
    return other_fields(said, _IN_PRODUCT)


def _battery(fields: Any) -> Battery | None:
    """Return what a passport that passby wrote says of a battery."""
    try:
        return msgspec.convert(fields, Battery | None)
    except msgspec.ValidationError as error:
        raise UsageError(
            _("This passport says of its battery what cannot be: {error}.", error=error)
        ) from None


def _category(subject: Mapping[str, Any]) -> str | None:
    """Return the category of a passport that passby wrote; others have classes of their own."""
    for one in map(mapping, listed(subject.get("productCategory"))):
        if one.get("schemeId") == _CATEGORIES["schemeId"] and one.get("code") != "unknown":
            return short_text(one.get("code")) or None
    return None


_MAKERS: Final = frozenset({"brandOwner", "manufacturer", "producer"})


def _brand(subject: Mapping[str, Any]) -> str | None:
    for one in map(mapping, listed(subject.get("relatedParty"))):
        name = short_text(mapping(one.get("party")).get("name"))
        if str(one.get("role")) in _MAKERS and name != "unknown":
            return name or None
    return short_text(mapping(subject.get("producedByParty")).get("name")) or None


def _in_grams(measure: Any) -> int | None:
    measure = mapping(measure)
    value, code = measure.get("value"), str(measure.get("unit"))
    if isinstance(value, bool) or not isinstance(value, int | float) or code not in TO_BASE:
        return None
    if not 0 < value <= AMOUNT_MAX:
        return None
    unit, grams = to_base(code, *value.as_integer_ratio())
    return grams if unit is Unit.GRAM and 0 < grams <= AMOUNT_MAX else None


def _read_materials(subject: Mapping[str, Any]) -> list[Material]:
    """Return the materials whose weight is known, by itself or as a part of the whole."""
    whole = _in_grams(mapping(subject.get("dimensions")).get("weight"))
    found: list[Material] = []
    for one in map(
        mapping, listed(subject.get("materialProvenance", subject.get("materialsProvenance")))
    ):
        name, part = short_text(one.get("name")), one.get("massFraction")
        grams = _in_grams(one.get("mass"))
        if grams is None and whole and isinstance(part, int | float) and 0 < part <= 1:
            grams = round(whole * part)
        recycled = one.get("recycledMassFraction", one.get("recycledAmount", 0))
        percent = (
            round(recycled * 100) if isinstance(recycled, int | float) and 0 < recycled <= 1 else 0
        )
        if name and grams:
            found.append(Material(name, grams, percent))
    return found[:MATERIALS_MAX]


# Proofs under credentials in JSON: W3C Data Integrity with the suite `eddsa-jcs-2022`.
#
#     signed = SHA-256(JCS(proof without its value)) ‖ SHA-256(JCS(document without its proof))
#
# JCS is RFC 8785: one form for each JSON value. What is signed is 64 bytes of hashes, which no
# entry of the ledger and no other signed form of passby can be. Source: Data Integrity EdDSA
# Cryptosuites 1.0, section 3.3.

_SUITE: Final = {"type": "DataIntegrityProof", "cryptosuite": "eddsa-jcs-2022"}
_ED25519: Final = b"\xed\x01"
"""Multicodec for a public key of that kind."""
_PLAIN_DIGITS: Final = 21
"""Digits up to which JavaScript writes a number without an exponent."""
_PLAIN_ZEROS: Final = -6


def did_of(public: bytes) -> str:
    """Return the identifier of whoever has an Ed25519 key: `did:key:z6Mk...`."""
    return f"did:key:{_multibase(_ED25519 + public)}"


def key_of(method: object) -> bytes | None:
    """Return the Ed25519 key that stands in the name of a key itself; None if none does."""
    try:
        named = _decoded(str(method).rpartition("#")[2].removeprefix("did:key:"))
    except ValueError:
        return None
    public = named.removeprefix(_ED25519)
    return public if len(public) == KEY_BYTES and is_point(public) else None


def prove(document: Mapping[str, Any], key: SigningKey, at_ms: int) -> Json:
    """Return a document with a proof by `key`.

    Args:
        document: a JSON object; a proof that it has is replaced.
        key: of its issuer, whose `did_of` the document names.
        at_ms: when it is signed, Unix milliseconds.

    """
    did = did_of(key.public)
    proof: Json = {
        **_SUITE,
        "created": f"{from_ms(at_ms, UTC):%Y-%m-%dT%H:%M:%SZ}",
        "verificationMethod": f"{did}#{did.removeprefix('did:key:')}",
        "proofPurpose": "assertionMethod",
    }
    if "@context" in document:
        proof["@context"] = document["@context"]
    bare = {name: value for name, value in document.items() if name != "proof"}
    proof["proofValue"] = _multibase(key.sign(_hashed(bare, proof)))
    return {**bare, "proof": proof}


def proven_by(document: Mapping[str, Any]) -> bytes | None:
    """Return the public key that has signed a document as it is; None if none has.

    The key must stand in the proof itself: nobody is asked for it. Whether it is the issuer's is
    for the caller to see, by `did_of`.
    """
    proof = document.get("proof")
    if not isinstance(proof, Mapping) or any(proof.get(name) != _SUITE[name] for name in _SUITE):
        return None
    try:
        public, signature = key_of(proof["verificationMethod"]), _decoded(str(proof["proofValue"]))
        bare = {name: held for name, held in document.items() if name != "proof"}
        if "@context" in proof:
            if not _begins(bare.get("@context"), proof["@context"]):
                return None
            bare["@context"] = proof["@context"]
        signed = _hashed(bare, proof)
    except (KeyError, ValueError, RecursionError):
        return None
    if public is None or len(signature) != SIGNATURE_BYTES:
        return None
    return public if verify(public, signature + signed) else None


def canonical_json(value: Any) -> str:
    """Return a JSON value in the one form that RFC 8785 gives it."""
    match value:
        case None | bool() | str():
            text = json.dumps(value, ensure_ascii=False)
            text.encode()  # half a surrogate pair is no text
            return text
        case int() | float():
            return _number(value)
        case Mapping():
            if not all(isinstance(name, str) for name in value):
                raise ValueError("a name that is no text")
            # By UTF-16 units, in which letters beyond the first plane come before some within.
            names = sorted(value, key=lambda name: name.encode("utf-16-be"))
            members = (f"{canonical_json(name)}:{canonical_json(value[name])}" for name in names)
            return "{" + ",".join(members) + "}"
        case list() | tuple():
            return "[" + ",".join(map(canonical_json, value)) + "]"
        case _:
            raise ValueError(f"{type(value).__name__} is no value of JSON")


def _number(value: float) -> str:
    """Return a number as JavaScript writes it (ECMA-262, Number::toString)."""
    number = float(value)
    if not math.isfinite(number) or number != value:
        raise ValueError("a number that JavaScript does not have")
    if number == 0:
        return "0"
    sign, digits, exponent = Decimal(repr(number)).normalize().as_tuple()
    text, point = "".join(map(str, digits)), len(digits) + int(exponent)
    minus = "-" if sign else ""
    if len(text) <= point <= _PLAIN_DIGITS:
        return minus + text.ljust(point, "0")
    if 0 < point <= _PLAIN_DIGITS:
        return f"{minus}{text[:point]}.{text[point:]}"
    if _PLAIN_ZEROS < point <= 0:
        return f"{minus}0.{'0' * -point}{text}"
    fraction = f".{text[1:]}" if len(text) > 1 else ""
    return f"{minus}{text[0]}{fraction}e{point - 1:+d}"


def _hashed(document: Mapping[str, Any], proof: Mapping[str, Any]) -> bytes:
    options = {name: value for name, value in proof.items() if name != "proofValue"}
    return b"".join(sha256(canonical_json(part).encode()).digest() for part in (options, document))


def _begins(whole: Any, start: Any) -> bool:
    if isinstance(whole, list) and isinstance(start, list):
        return whole[: len(start)] == start
    return bool(whole == start)


def _multibase(data: bytes) -> str:
    return "z" + base58.b58encode(data).decode("ascii")


def _decoded(text: str) -> bytes:
    """Return the bytes in a text of base58, with the `z` that says so."""
    if not text.startswith("z") or len(text) > 2 * SIGNATURE_BYTES:
        raise ValueError("not in base58")
    return bytes(base58.b58decode(text[1:]))

"""Export and import of UNTP 0.7 Digital Product Passports.

UNTP is the UN Transparency Protocol. A passport is a verifiable credential in JSON, which
`credential_signatures.prove` signs. It describes the product and names its issuer, but contains
none of the item's events, previous owners or storage locations. Fields that the schema requires but
passby does not know, such as the country in which an old ladder was made, are written as "unknown".
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC
from typing import Any, Final, NamedTuple

import msgspec

from passby.node.features.items.standards.battery_passport import BatteryReader, view
from passby.node.features.items.standards.credential_signatures import did_of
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
from passby.protocol.item_event_payloads import Battery, Material, Product
from passby.protocol.limits import AMOUNT_MAX, MATERIALS_MAX
from passby.protocol.units import TO_BASE, Unit, to_base

CONTEXTS: Final = (
    "https://www.w3.org/ns/credentials/v2",
    "https://vocabulary.uncefact.org/untp/0.7.0/context/",
)
_UNKNOWN_COUNTRY: Final = {"countryCode": "ZZ", "countryName": "unknown"}
"""Placeholder for an unknown country. ZZ is user-assigned in ISO 3166 and means unknown in CLDR."""
_GS1_SCHEME: Final = {"type": ["IdentifierScheme"], "id": HOST, "name": "GS1 Digital Link"}
_HASH_SCHEME: Final = {
    "type": ["IdentifierScheme"],
    "id": "https://www.rfc-editor.org/rfc/rfc6920",
    "name": "Hash of the first event in its history (RFC 6920)",
}
_CATEGORY_SCHEME: Final = {"schemeId": OWN_FIELDS + "category", "schemeName": "passby categories"}
_MATERIAL_SCHEME: Final = {
    "schemeId": OWN_FIELDS + "material",
    "schemeName": "The manufacturer's name for the product",
}
_LAST_MS: Final = 253_402_300_799_999
"""The end of the year 9999, to which later dates are clamped because they cannot be formatted."""


class Issuer(NamedTuple):
    """The issuer of a product passport: their device's public key and their display name."""

    public: bytes
    name: str


class Factory(NamedTuple):
    """The facility where an item was made: its name, its URI and its ISO 3166 country code."""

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
    """Return an unsigned UNTP Digital Product Passport for an item.

    Args:
        product: the item's description.
        thing: the item's id.
        issuer: the issuer of the passport.
        at_ms: the time from which the passport is valid, in Unix milliseconds.
        made_at: the facility where the item was made, or None if unknown.
        reader: the audience, which determines the battery fields that are included.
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
    product: Product, item_id: bytes, made_at: Factory | None, reader: BatteryReader
) -> Json:
    uri = thing_uri(product, item_id)
    product_uri = kind_uri(product, item_id)
    facility_name, facility_uri, country = made_at or Factory(
        "unknown", f"{named(item_id)}#factory", ""
    )
    fields = {
        "type": ["Product"],
        "id": uri,
        "name": product.name,
        "idScheme": _GS1_SCHEME if uri.startswith(HOST) else _HASH_SCHEME,
        "modelNumber": product.model,
        "batchNumber": product.batch,
        "itemNumber": product.serial,
        "idGranularity": "item",
        "characteristics": _extension_fields(product, product_uri, reader),
        "productCategory": [_classification(product.category or "unknown", _CATEGORY_SCHEME)],
        "relatedDocument": [{"linkURL": product.link, "linkName": "From its maker"}]
        * bool(product.link),
        "relatedParty": _parties(product, item_id),
        "producedAtFacility": {"type": ["Facility"], "id": facility_uri, "name": facility_name},
        "productionDate": _iso_date(product.made_ms),
        "expiryDate": _iso_date(product.best_before_ms),
        "countryOfProduction": {"countryCode": country} if country else _UNKNOWN_COUNTRY,
        "dimensions": {"weight": _grams(product.grams)} if product.grams else None,
        "materialProvenance": _materials(product),
    }
    return {name: value for name, value in fields.items() if value not in (None, [], {})}


def _extension_fields(product: Product, product_uri: str, reader: BatteryReader) -> Json:
    """Return the product fields that UNTP lacks, keyed by URIs in passby's namespace."""
    fields = {
        "kind": product_uri if product.gtin else None,
        "unit": product.unit.value,
        "openedForSeconds": product.opened_for_s,
        "warrantyUntil": _iso_date(product.warranty_until_ms),
        "fits": list(product.fits),
        "takeBack": product.take_back,
        "battery": view(msgspec.to_builtins(product.battery), reader) if product.battery else None,
    }
    return {OWN_FIELDS + name: value for name, value in fields.items() if value}


def _parties(product: Product, item_id: bytes) -> list[Json]:
    if not product.brand and not product.maker:
        return []
    uri = did_of(product.maker) if product.maker else f"{named(item_id)}#brand"
    role = "manufacturer" if product.maker else "brandOwner"
    party = {"type": ["Party"], "id": uri, "name": product.brand or "unknown"}
    return [{"role": role, "party": party}]


def _materials(product: Product) -> list[Json]:
    total_grams = product.grams or sum(material.grams for material in product.materials)
    return [
        {
            "name": material.name,
            "originCountry": _UNKNOWN_COUNTRY,
            "materialType": _classification(material.name, _MATERIAL_SCHEME),
            "massFraction": round(min(1.0, material.grams / total_grams), 6),
            "mass": _grams(material.grams),
            "recycledMassFraction": material.recycled_percent / 100,
        }
        for material in product.materials
    ]


def _classification(name: str | None, scheme: Mapping[str, str]) -> Json:
    return {"code": name, "name": name, **scheme}


def _grams(grams: int) -> Json:
    return {"value": grams, "unit": "GRM"}


def _iso_date(at_ms: int | None) -> str | None:
    return None if at_ms is None else f"{from_ms(min(at_ms, _LAST_MS), UTC):%Y-%m-%d}"


# --- import --------------------------------------------------------------------------------


def read_passport(document: Any) -> Product:
    """Parse a UNTP product passport into a `Product`, ignoring fields that it cannot hold.

    Passports of earlier versions, such as 0.6, are also accepted. The signature is not checked: use
    `credential_signatures.verify_proof` for that.

    Raises:
        UsageError: the passport has no product name, or its battery data is invalid.
    """
    subject = _product_fields(document)
    name = short_text(subject.get("name"), 120)
    if not name:
        raise UsageError(
            "This is not a product passport: it doesn't name a product.",
            "passby reads UN Transparency Protocol passports, version 0.3 and later.",
        )
    path = dict(link_path(canonical_link(str(subject.get("id"))) or "") or ())
    extensions = mapping(subject.get("characteristics"))
    product_path = dict(link_path(str(extensions.get(OWN_FIELDS + "kind"))) or ())
    unit = str(extensions.get(OWN_FIELDS + "unit"))
    opened_for_s = extensions.get(OWN_FIELDS + "openedForSeconds")
    document_link = mapping(next(iter(listed(subject.get("relatedDocument"))), None))
    return Product(
        name=name,
        unit=Unit(unit) if unit in set(Unit) else Unit.PIECE,
        category=_category(subject),
        brand=_brand(subject),
        model=short_text(subject.get("modelNumber")) or None,
        gtin=gtin_or_none(path.get(GTIN) or product_path.get(GTIN)),
        batch=short_text(subject.get("batchNumber")) or path.get(BATCH),
        serial=short_text(subject.get("itemNumber") or subject.get("serialNumber"))
        or path.get(SERIAL),
        made_ms=day_start_ms(subject.get("productionDate"), UTC),
        best_before_ms=day_end_ms(subject.get("expiryDate"), UTC),
        opened_for_s=opened_for_s
        if isinstance(opened_for_s, int) and 0 < opened_for_s <= 10**10
        else None,
        warranty_until_ms=day_end_ms(extensions.get(OWN_FIELDS + "warrantyUntil"), UTC),
        grams=_in_grams(mapping(subject.get("dimensions")).get("weight")),
        materials=tuple(_read_materials(subject)),
        fits=tuple(filter(None, map(short_text, listed(extensions.get(OWN_FIELDS + "fits")))))[:16],
        take_back=short_text(extensions.get(OWN_FIELDS + "takeBack"), 1500) or None,
        link=short_text(document_link.get("linkURL"), 512) or None,
        battery=_battery(extensions.get(OWN_FIELDS + "battery")),
    )


def _product_fields(document: Any) -> dict[str, Any]:
    """Return a passport's product fields as one dict, wherever its UNTP version puts them."""
    is_bare = "ProductPassport" in listed(mapping(document).get("type"))
    subject = dict(mapping(document if is_bare else mapping(document).get("credentialSubject")))
    product = mapping(subject.pop("product", None))
    return {**subject, **product}


_MAPPED_FIELDS: Final = frozenset(
    {
        *("id", "name", "modelNumber", "batchNumber", "itemNumber", "serialNumber"),
        *("productionDate", "expiryDate", "idGranularity"),
    }
)


def passport_notes(document: Any) -> dict[str, str]:
    """Return a passport's issuer and additional product fields as text for an item's notes."""
    fields = {"issuer": mapping(document).get("issuer"), **_product_fields(document)}
    return other_fields(fields, _MAPPED_FIELDS)


def _battery(fields: Any) -> Battery | None:
    """Validate and return the battery data in a passport that passby exported, if it has any."""
    try:
        return msgspec.convert(fields, Battery | None)
    except msgspec.ValidationError as error:
        raise UsageError(
            _("This passport has invalid battery data: {error}.", error=error)
        ) from None


def _category(subject: Mapping[str, Any]) -> str | None:
    """Return a passport's passby category, or None. Other classification schemes are ignored."""
    for category in map(mapping, listed(subject.get("productCategory"))):
        if (
            category.get("schemeId") == _CATEGORY_SCHEME["schemeId"]
            and category.get("code") != "unknown"
        ):
            return short_text(category.get("code")) or None
    return None


_MAKER_ROLES: Final = frozenset({"brandOwner", "manufacturer", "producer"})


def _brand(subject: Mapping[str, Any]) -> str | None:
    for relation in map(mapping, listed(subject.get("relatedParty"))):
        name = short_text(mapping(relation.get("party")).get("name"))
        if str(relation.get("role")) in _MAKER_ROLES and name != "unknown":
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
    """Return the materials whose weight is given, directly or as a fraction of the total."""
    total_grams = _in_grams(mapping(subject.get("dimensions")).get("weight"))
    materials: list[Material] = []
    for material in map(
        mapping, listed(subject.get("materialProvenance", subject.get("materialsProvenance")))
    ):
        name, fraction = short_text(material.get("name")), material.get("massFraction")
        grams = _in_grams(material.get("mass"))
        if (
            grams is None
            and total_grams
            and isinstance(fraction, int | float)
            and 0 < fraction <= 1
        ):
            grams = round(total_grams * fraction)
        recycled = material.get("recycledMassFraction", material.get("recycledAmount", 0))
        percent = (
            round(recycled * 100) if isinstance(recycled, int | float) and 0 < recycled <= 1 else 0
        )
        if name and grams:
            materials.append(Material(name, grams, percent))
    return materials[:MATERIALS_MAX]

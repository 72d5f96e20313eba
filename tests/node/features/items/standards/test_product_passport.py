"""Items as digital product passports, and their signatures."""

from __future__ import annotations

import copy
import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace
from tests.node.features.items.standards.item_histories import products

from passby.node.features.items.standards.credential_signatures import (
    canonical_json,
    did_of,
    prove,
    verify_proof,
)
from passby.node.features.items.standards.product_passport import (
    Factory,
    Issuer,
    product_passport,
    read_passport,
)
from passby.protocol.errors import UsageError
from passby.protocol.item_event_payloads import Material, Product
from passby.protocol.keys import SigningKey

KEY = SigningKey(bytes(32))
ISSUER = Issuer(KEY.public, "Ada")
NOW_MS = 1_800_000_000_000
DAY_MS = 86_400_000
LAST_DAY = 2_932_896
"""Days from 1970 to the end of the year 9999."""
BIKE = Product(
    name="Cargo bicycle",
    gtin="4012345111118",
    serial="9876",
    brand="Ahoj",
    grams=25_000,
    materials=(Material("aluminium", 15_000, 40),),
)


def passport_of(product: Product) -> dict[str, Any]:
    written = json.dumps(product_passport(product, bytes(32), ISSUER, NOW_MS))
    document: dict[str, Any] = json.loads(written)
    return document


def first_ms(at_ms: int | None) -> int | None:
    return None if at_ms is None else min(at_ms // DAY_MS, LAST_DAY) * DAY_MS


def last_ms(at_ms: int | None) -> int | None:
    first = first_ms(at_ms)
    return None if first is None else first + DAY_MS - 1


@given(products)
def test_a_passport_round_trips_its_product(product: Product) -> None:
    assert read_passport(passport_of(product)) == replace(
        product,
        maker=None,
        made_ms=first_ms(product.made_ms),
        best_before_ms=last_ms(product.best_before_ms),
    )


@given(products)
def test_a_passport_has_every_field_that_its_schema_requires(product: Product) -> None:
    document = passport_of(product)
    assert document.keys() >= {"@context", "id", "issuer", "validFrom", "name"}
    subject = document["credentialSubject"]
    assert subject.keys() >= {
        "id",
        "name",
        "idScheme",
        "idGranularity",
        "productCategory",
        "producedAtFacility",
        "countryOfProduction",
    }
    for material in subject.get("materialProvenance", []):
        assert material.keys() >= {"name", "originCountry", "materialType", "massFraction"}
        assert 0 < material["massFraction"] <= 1


def test_missing_data_is_exported_as_unknown() -> None:
    subject = passport_of(BIKE)["credentialSubject"]
    assert subject["countryOfProduction"]["countryName"] == "unknown"
    factory = Factory("Hall 3", "https://ahoj.example/hall-3", "DE")
    known = product_passport(BIKE, bytes(32), ISSUER, NOW_MS, factory)["credentialSubject"]
    assert known["countryOfProduction"] == {"countryCode": "DE"}
    assert known["producedAtFacility"]["name"] == "Hall 3"


def test_third_party_passports_are_read() -> None:
    document = {
        "credentialSubject": {
            "type": ["ProductPassport"],
            "product": {
                "id": "https://shop.example/01/04012345111118/21/7",
                "name": "  Cargo\nbicycle ",
                "serialNumber": 7,
                "relatedDocument": {"linkURL": "https://shop.example/manual"},
                "dimensions": {"weight": {"value": 25.5, "unit": "KGM"}},
                "materialProvenance": [
                    {"name": "steel", "massFraction": 0.5, "recycledMassFraction": 0.254},
                    {"name": "air"},
                ],
            },
        }
    }
    assert read_passport(document) == Product(
        name="Cargo bicycle",
        gtin="4012345111118",
        serial="7",
        grams=25_500,
        link="https://shop.example/manual",
        materials=(Material("steel", 12_750, 25),),
    )


@pytest.mark.parametrize(
    "document", [None, [], {}, "eyJhbGciOi", {"credentialSubject": 7}, {"credentialSubject": {}}]
)
def test_a_document_that_is_not_a_passport_is_refused(document: Any) -> None:
    with pytest.raises(UsageError, match="not a product passport"):
        read_passport(document)


# --- proofs --------------------------------------------------------------------------------


def test_a_passport_is_signed_by_its_issuer() -> None:
    signed = json.loads(json.dumps(prove(passport_of(BIKE), KEY, NOW_MS)))
    assert verify_proof(signed) == KEY.public
    assert signed["issuer"]["id"] == did_of(KEY.public)


def test_an_altered_passport_fails_verification() -> None:
    signed = prove(passport_of(BIKE), KEY, NOW_MS)
    for path, value in (("name", "Car"), ("validFrom", "2020-01-01T00:00:00Z"), ("new", 1)):
        assert verify_proof(signed | {path: value}) is None
    later = copy.deepcopy(signed)
    later["proof"]["created"] = "2030-01-01T00:00:00Z"
    assert verify_proof(later) is None
    assert verify_proof({"name": "x"}) is None
    assert verify_proof(signed | {"proof": signed["proof"] | {"proofValue": "z0"}}) is None


def test_a_proof_matches_the_known_test_vector() -> None:
    """The expected signature comes from code that reproduced the cryptosuite's B.3 vectors."""
    document = {"@context": ["https://www.w3.org/ns/credentials/v2"], "name": "Ü", "n": 0.25}
    proof = prove(document, KEY, NOW_MS)["proof"]
    assert proof["verificationMethod"].startswith("did:key:z6Mk")
    assert proof["proofValue"].startswith("z3MQ8Cf5B9NneXcfdwB2H33F1Hz59NSar7cDPVk91xiMT2tGdB31")


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (1.0, "1"),
        (-0.0, "0"),
        (1e21, "1e+21"),
        (1e20, "100000000000000000000"),
        (1e-6, "0.000001"),
        (1.5e-7, "1.5e-7"),
        (333333333.33333329, "333333333.3333333"),
        ({"\ufb33": 1, "\U0001f600": 2, "b": [True, None]}, '{"b":[true,null],"😀":2,"\ufb33":1}'),
        ('"\\/\n\x1f€', '"\\"\\\\/\\n\\u001f€"'),
    ],
)
def test_json_is_canonicalised(value: Any, text: str) -> None:
    assert canonical_json(value) == text


@pytest.mark.parametrize(
    ("value", "reason"),
    [
        (float("nan"), "JavaScript"),
        (2**53 + 1, "JavaScript"),
        ("\ud800", "surrogates"),
        ({1: 2}, "not a string"),
        (b"x", "bytes"),
    ],
)
def test_values_that_json_cannot_represent_are_refused(value: Any, reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        canonical_json(value)


@given(st.floats(allow_nan=False, allow_infinity=False))
def test_numbers_round_trip_through_canonical_json(number: float) -> None:
    assert float(canonical_json(number)) == number

"""Third-party documents: retracted events, wrapped credentials and unmapped fields."""

from __future__ import annotations

import json
from datetime import UTC
from typing import Any

import pytest

from passby.node.features.items.provenance_text import in_order, measure_words
from passby.node.features.items.standards.battery_passport import battery_draft
from passby.node.features.items.standards.credential_signatures import did_of, prove
from passby.node.features.items.standards.epcis_import import read_epcis, unwrapped
from passby.node.features.items.standards.epcis_vocabulary import to_base64
from passby.node.features.items.standards.gs1_barcodes import read_code
from passby.node.features.items.standards.product_passport import (
    Issuer,
    passport_notes,
    product_passport,
    read_passport,
)
from passby.protocol.errors import UsageError
from passby.protocol.item_event_payloads import Product
from passby.protocol.item_events import ItemEventKind
from passby.protocol.keys import SigningKey

KEY = SigningKey(bytes(range(32)))
NOW_MS = 1_800_000_000_000
JAR = "https://id.gs1.org/01/04012345111118/21/9"
SUGAR = "https://id.gs1.org/01/04006381333931"
WHEN = "2026-03-01T10:00:00Z"
PASSPORT: dict[str, Any] = {
    "type": ["DigitalProductPassport"],
    "issuer": {"id": "did:web:pots.example", "name": "Pots Ltd"},
    "credentialSubject": {
        "product": {
            "id": JAR,
            "name": "Kettle",
            "description": "Two litres",
            "producedByParty": {"name": "Pots"},
            "countryOfProduction": "NL",
        },
        "materialsProvenance": [{"name": "Steel", "mass": {"value": 1, "unit": "KGM"}}],
        "conformityClaim": [{"description": "Free of lead", "conformance": True}],
    },
}


def event(**said: Any) -> dict[str, Any]:
    return {"type": "ObjectEvent", "eventTime": WHEN, "epcList": [JAR], **said}


def token(document: dict[str, Any]) -> str:
    header = {"alg": "EdDSA", "kid": did_of(KEY.public)}
    signed = ".".join(to_base64(json.dumps(part).encode()) for part in (header, document))
    return f"{signed}.{to_base64(KEY.sign(signed.encode()))}"


@pytest.mark.parametrize("named", [{}, {"eventID": "urn:uuid:1"}])
def test_an_event_retracted_by_an_error_declaration_is_ignored(named: dict[str, str]) -> None:
    destroyed = event(bizStep="destroying", **named)
    mistake = {**destroyed, "errorDeclaration": {"reason": "did_not_occur"}}
    found = read_epcis([event(bizStep="repairing"), destroyed, mistake])
    assert [one.kind for one in found.drafts[0].events] == [ItemEventKind.REPAIRED]
    assert [one.line for one in found.refused if "as an error" in one.reason] == [2, 3]


def test_an_epcis_event_sets_the_batch_only_on_its_outputs_and_keeps_references_as_notes() -> None:
    made = event(
        epcList=[],
        inputQuantityList=[{"epcClass": SUGAR, "quantity": 2, "uom": "KGM"}],
        outputEPCList=[JAR],
        ilmd={"cbvmda:lotNumber": "L7", "cbvmda:itemExpirationDate": "2027-01-01"},
        bizLocation={"id": "urn:example:kitchen"},
        bizTransactionList=[{"bizTransaction": "urn:example:order-5"}],
        sourceList=[{"source": "urn:example:mill"}],
    )
    sugar, jar = read_epcis([made]).drafts
    assert (sugar.product.batch, sugar.product.best_before_ms) == (None, None)
    assert (jar.product.batch, jar.product.use_by) == ("L7", True)
    assert jar.product.name == "Item number 4012345111118"
    noted = " ".join(jar.notes.fields.values())
    assert all(word in noted for word in ("kitchen", "order-5", "mill"))


def test_older_and_newer_traceability_events_in_a_credential_are_imported_as_items() -> None:
    older = {
        "eventTime": "2026-03-01T10:00:00",
        "bizStep": "https://ref.gs1.org/cbv/BizStep-repairing",
        "epcList": [{"id": JAR, "name": "Kettle"}],
    }
    wool = {"id": "https://farm.example/wool", "name": "Wool", "batchNumber": "B2"}
    newer = {
        "eventDate": WHEN,
        "outputProduct": [{"product": wool, "quantity": {"value": 3, "unit": "KGM"}}],
        "madeAtFacility": {"id": "https://farm.example", "name": "Hill farm"},
    }
    kettle, made = read_epcis({"credentialSubject": [older, newer]}).drafts
    assert (kettle.product.name, kettle.events[0].kind) == ("Kettle", ItemEventKind.REPAIRED)
    assert (made.product.batch, made.product.serial, made.amount) == ("B2", None, 3000)
    assert made.notes.fields == {"Made at facility": "Hill farm"}


def test_unmapped_passport_fields_go_into_the_notes() -> None:
    product, notes = read_passport(PASSPORT), passport_notes(PASSPORT)
    assert (product.brand, product.materials[0].grams) == ("Pots", 1000)
    assert (notes["Description"], notes["Country of production"]) == ("Two litres", "NL")
    assert "Free of lead" in notes["Conformity claim"]


def test_a_passport_wrapped_in_a_jwt_is_read_and_a_bad_signature_is_reported() -> None:
    whole = token(PASSPORT)
    envelope = {"type": "EnvelopedVerifiableCredential", "id": f"data:application/vc+jwt,{whole}"}
    for wrapped in (whole, envelope, {"verifiableCredential": envelope}):
        assert unwrapped(wrapped) == (PASSPORT, f"Signed by {did_of(KEY.public)}.", False)
    other = token({**PASSPORT, "id": "another"})
    assert unwrapped(f"{other.rpartition('.')[0]}.{whole.rpartition('.')[2]}").is_broken
    signed = prove(PASSPORT, KEY, NOW_MS)
    assert [unwrapped(one).is_broken for one in (signed, {**signed, "id": "x"})] == [False, True]
    assert "can't verify" in unwrapped({**PASSPORT, "proof": {"jws": "x"}}).signature
    with pytest.raises(UsageError, match="truncated"):
        unwrapped(whole[:80])


@pytest.mark.parametrize("kind", ["ConformityAttestation", "RegisteredIdentity", "Facility"])
def test_a_credential_about_a_certificate_or_a_company_is_not_imported_as_an_item(
    kind: str,
) -> None:
    with pytest.raises(UsageError, match="not an item"):
        unwrapped({"credentialSubject": {"type": [kind], "name": "Pots Ltd"}})


def test_a_battery_passport_is_refused_without_its_general_product_information() -> None:
    part = {
        "batteryCondition": {"stateOfCharge": {"stateOfChargeValue": 180}},
        "batteryTechicalProperties": {"ratedCapacity": 13.4, "nominalVoltage": -1e38},
    }
    with pytest.raises(UsageError, match="only part of a battery passport"):
        battery_draft(part)
    general = {"batteryCategory": "lmt", "productIdentifier": "B-1", "batteryMass": 2.5}
    found = battery_draft(general | part)
    battery = found.product.battery
    assert battery is not None
    assert (found.product.serial, found.product.grams, battery.capacity_mah) == ("B-1", 2500, 13400)
    assert (battery.nominal_mv, battery.charge_percent) == (None, None)
    assert "180" in found.notes.fields["Battery condition"]


def test_a_passport_exports_a_placeholder_for_a_missing_category_and_import_drops_it() -> None:
    written = product_passport(Product(name="Ladder"), bytes(32), Issuer(KEY.public, "Ada"), NOW_MS)
    assert written["credentialSubject"]["productCategory"]
    assert read_passport(written).category is None


def test_gs1_links_give_an_assets_serial_number_and_distinguish_use_by_from_best_before() -> None:
    assert read_code("https://id.gs1.org/8004/4012345ABC", NOW_MS, UTC).serial == "4012345ABC"
    dated = [read_code(f"{JAR}?{field}=271231", NOW_MS, UTC).use_by for field in (15, 17)]
    assert dated == [False, True]


def test_events_are_sorted_by_date_and_unit_codes_are_displayed_as_symbols() -> None:
    events = [{"at_ms": at_ms} for at_ms in (5, 9, 7)]
    assert [one["at_ms"] for one in in_order(events)] == [5, 7, 9]
    assert measure_words(26, "CEL") == "26 °C"


@pytest.mark.parametrize(
    ("path", "serial"),
    [
        ("8003/09520123456788", None),  # identifies a type of crate, not a single one
        ("8010/9520123ABC", None),
        ("8010/9520123ABC/8011/123", "9520123ABC/123"),
    ],
)
def test_a_gs1_asset_code_has_a_serial_number_only_if_it_identifies_a_single_object(
    path: str, serial: str | None
) -> None:
    code = read_code(f"https://id.gs1.org/{path}", 0, UTC)
    assert (code.is_asset, code.serial) == (True, serial)

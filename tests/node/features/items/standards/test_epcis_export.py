"""Item histories round-trip through EPCIS, and third-party documents are imported."""

from __future__ import annotations

import copy
import json
from typing import Any

import pytest
from hypothesis import given
from tests.ledger.owners import Owner, give
from tests.node.features.items.standards.epcis_rules import check_document
from tests.node.features.items.standards.item_histories import item_histories
from tests.node.features.items.standards.test_epcis_event_hash import WORKSHOP

from passby.ledger.item_provenance import check, read_history
from passby.node.features.items.standards.epcis_export import epcis_document
from passby.node.features.items.standards.epcis_import import read_epcis
from passby.node.features.items.standards.epcis_items import EPCIS_THINGS_MAX
from passby.protocol.errors import UsageError
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import ItemEventKind, LifeStep, next_step, replay_item_events
from passby.protocol.units import Unit

NOW_MS = 1_800_000_000_000
FLUID = Product(name="Brake fluid", unit=Unit.MILLILITRE, gtin="4006381333931", batch="L-7")


def fluid_history(*happened: tuple[ItemEventKind, int]) -> list[LifeStep]:
    steps = [next_step(None, NOW_MS, ItemEventKind.MADE, FLUID, bytes(16), amount=500)]
    for kind, amount in happened:
        steps.append(next_step(steps[-1].id, NOW_MS, kind, Detail(), bytes(16), amount=amount))
    return steps


def events_of(*happened: tuple[ItemEventKind, int]) -> list[dict[str, Any]]:
    document = epcis_document(fluid_history(*happened), NOW_MS)
    events: list[dict[str, Any]] = document["epcisBody"]["eventList"]
    return events


@pytest.mark.slow
@given(item_histories())
def test_an_item_history_round_trips_through_epcis(steps: list[LifeStep]) -> None:
    document = json.loads(json.dumps(epcis_document(steps, NOW_MS)))
    check_document(document)
    document["epcisBody"]["eventList"].reverse()
    read = read_epcis(document)
    assert (read.steps, read.drafts, read.refused) == (steps, [], [])


def test_exports_of_one_history_at_different_times_contain_the_same_events() -> None:
    steps = fluid_history((ItemEventKind.OPENED, 0))
    first, second = (epcis_document(steps, now_ms) for now_ms in (NOW_MS, NOW_MS + 1))
    assert first["epcisBody"] == second["epcisBody"]


def test_epcis_event_quantities_identify_the_product_by_gtin_and_batch() -> None:
    used = events_of(
        (ItemEventKind.OPENED, 0), (ItemEventKind.USED, 100), (ItemEventKind.USED, 400)
    )[1:]
    link = "https://id.gs1.org/01/04006381333931/10/L-7"
    assert [event["quantityList"] for event in used] == [
        [{"epcClass": link, "quantity": amount, "uom": "MLT"}] for amount in (500, 100, 400)
    ]
    assert [event["disposition"] for event in used] == [
        "container_open",
        "partially_dispensed",
        "dispensed",
    ]


def test_owners_are_exported_as_anonymous_numbers() -> None:
    sold = events_of((ItemEventKind.RECEIVED, 500))[1]
    assert sold["type"] == "TransactionEvent"
    assert sold["sourceList"][0]["source"].endswith("#owner-1")
    assert sold["destinationList"][0]["destination"].endswith("#owner-2")


def test_the_owners_signatures_are_included() -> None:
    maker, buyer = Owner("maker"), Owner("buyer")
    got = give(maker, buyer, maker.register(500), 200)
    proof = read_history(buyer.shows(got, buyer.publish(got)))
    document = json.loads(json.dumps(epcis_document(proof.steps, NOW_MS, proof)))
    check_document(document)
    read = read_epcis(document)
    assert read.proof is not None
    assert [one.thing.author for one in check(read.proof).owners] == [
        buyer.party.public,
        maker.party.public,
    ]


def test_an_altered_document_is_refused() -> None:
    document = epcis_document(fluid_history((ItemEventKind.USED, 100)), NOW_MS)
    document["epcisBody"]["eventList"][1]["quantityList"][0]["quantity"] = 10
    with pytest.raises(UsageError, match="Event 2 has been altered"):
        read_epcis(document)


def test_an_exported_history_with_an_event_removed_is_refused_on_import() -> None:
    document = epcis_document(
        fluid_history((ItemEventKind.OPENED, 0), (ItemEventKind.USED, 1)), NOW_MS
    )
    del document["epcisBody"]["eventList"][1]
    with pytest.raises(UsageError, match="is incomplete"):
        read_epcis(document)


# --- third-party documents -----------------------------------------------------------------


def test_an_epcis_document_about_several_items_imports_as_one_draft_per_item() -> None:
    read = read_epcis(WORKSHOP)
    assert not read.steps
    assert [(one.product.name, one.product.serial, one.amount) for one in read.drafts] == [
        ("Cargo bicycle", "B/42", 1),
        ("Cargo bicycle", "9876", 1),
        ("Item number 4012345motor-3", "4012345motor-3", 1),
        ("Item number 4012345222227", None, 2500),
        ("Item number 4012345333336", None, 25),
    ]
    bicycle = next(one for one in read.drafts if one.product.serial == "9876")
    assert [event.kind for event in bicycle.events] == [
        ItemEventKind.REPAIRED,
        ItemEventKind.MEASURED,
        ItemEventKind.MEASURED,
        ItemEventKind.PART_IN,
    ]
    assert bicycle.notes.text == "Recalled!\n2025-05-10 retail selling retail sold"
    assert [(one.line, "parcel" in one.reason) for one in read.refused] == [(6, True)]


def test_every_item_imported_from_epcis_has_a_valid_history() -> None:
    for draft in read_epcis(WORKSHOP).drafts:
        steps = [
            next_step(
                None, 1, ItemEventKind.REGISTERED, draft.product, bytes(16), amount=draft.amount
            )
        ]
        for event in draft.events:
            steps.append(
                next_step(
                    steps[-1].id,
                    event.at_ms,
                    event.kind,
                    event.detail,
                    bytes(16),
                    amount=event.amount,
                )
            )
        assert replay_item_events(steps).product == draft.product


@pytest.mark.parametrize(
    ("field", "value", "reason"),
    [
        ("eventTime", "yesterday", "no valid timestamp"),
        ("epcList", [], "doesn't refer to any item"),
        (
            "epcList",
            ["urn:epc:id:gsrn:4012345.9876540000"],
            "identifies a parcel, document, place or person",
        ),
        ("epcList", [7], "not a string"),
        (
            "quantityList",
            [{"epcClass": "urn:x:y", "quantity": 1, "uom": "A93"}],
            '"A93" is not a supported unit',
        ),
        ("quantityList", [{"epcClass": "urn:x:y", "quantity": -1}], '"-1" is not a valid quantity'),
        (
            "quantityList",
            [{"epcClass": "urn:x:y", "quantity": "many"}],
            '"many" is not a valid quantity',
        ),
    ],
)
def test_an_imported_event_with_an_invalid_time_item_or_quantity_is_refused_with_the_reason(
    field: str, value: Any, reason: str
) -> None:
    event = {
        "type": "ObjectEvent",
        "eventTime": "2025-05-10T15:00:00Z",
        "eventTimeZoneOffset": "+00:00",
        "action": "OBSERVE",
    }
    read = read_epcis(event | {field: value})
    assert not read.drafts
    assert reason in read.refused[0].reason


def test_an_epcis_query_response_with_single_values_instead_of_lists_is_imported() -> None:
    event = copy.deepcopy(WORKSHOP["epcisBody"]["eventList"][1])
    event["sourceList"], event["epcList"] = event["sourceList"][0], event["epcList"][0]
    results = {"queryResults": {"resultsBody": {"eventList": [event]}}}
    (draft,) = read_epcis({"type": "EPCISQueryDocument", "epcisBody": results}).drafts
    assert draft.product.serial == "9876"


def test_case_whitespace_and_numbers_in_strings_are_tolerated() -> None:
    made = WORKSHOP["epcisBody"]["eventList"][0] | {"action": " add. ", "bizStep": "Commissioning"}
    measured = copy.deepcopy(WORKSHOP["epcisBody"]["eventList"][2])
    measured["sensorElementList"][0]["sensorReport"][0]["value"] = "4200.0"
    measured["sensorElementList"][0]["sensorReport"][1]["value"] = "n/a"
    drafts = {one.product.serial: one for one in read_epcis([made, measured]).drafts}
    assert drafts["B/42"].product.made_ms is not None
    assert [one.detail.value for one in drafts["9876"].events] == [None, 4200]


@pytest.mark.parametrize("document", [None, 7, {}, {"epcisBody": {}}, ["x"]])
def test_input_that_is_not_an_epcis_document_is_refused(document: Any) -> None:
    with pytest.raises(UsageError, match="not an EPCIS document"):
        read_epcis(document)


@pytest.mark.slow
def test_items_beyond_the_limit_are_not_read() -> None:
    event = WORKSHOP["epcisBody"]["eventList"][1] | {
        "epcList": [f"urn:x:{number}" for number in range(EPCIS_THINGS_MAX + 1)]
    }
    read = read_epcis(event)
    assert len(read.drafts) == EPCIS_THINGS_MAX
    assert len(read.refused) == 1

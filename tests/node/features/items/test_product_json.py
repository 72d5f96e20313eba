"""The JSON types of items agree with the structs and enums that they mirror."""

from __future__ import annotations

import json
from typing import get_args, get_type_hints

import msgspec
import pytest

from passby.node.features.items import product_json, responses
from passby.node.features.items.acquisition_disposal_totals import Fate
from passby.node.features.items.inventory import BY_PERSON
from passby.node.features.items.open_food_facts import ProductFacts
from passby.node.features.items.serialization import item_draft_json
from passby.node.features.items.standards.item_draft import ThingDraft, ThingNotes
from passby.protocol import item_event_payloads as payloads
from passby.protocol.item_events import ItemEventKind


@pytest.mark.parametrize(
    ("struct", "json_type", "differing"),
    [
        (payloads.Product, product_json.ProductJson, set()),
        (payloads.Product, product_json.ProductChanges, {"minted"}),
        (payloads.Battery, product_json.BatteryJson, set()),
        (payloads.Material, product_json.MaterialJson, set()),
        (payloads.Minted, product_json.SerialProofJson, set()),
        (payloads.RecycledShare, product_json.RecycledShareJson, set()),
        (payloads.Detail, responses.EventDetailJson, {"signed"}),
        (ThingNotes, product_json.ItemNotesJson, set()),
        (ProductFacts, responses.ProductFactsJson, {"photo"}),
    ],
)
def test_a_json_type_has_the_fields_of_its_struct(
    struct: type[msgspec.Struct], json_type: type, differing: set[str]
) -> None:
    # Serialisation converts to the JSON type, which would silently drop an undeclared field.
    assert set(struct.__struct_fields__) ^ get_type_hints(json_type).keys() == differing


def test_the_literal_values_in_json_types_match_their_enums() -> None:
    assert set(get_args(responses.EventKind)) == set(ItemEventKind)
    assert set(get_args(responses.UserEventKind)) == BY_PERSON
    assert set(get_args(responses.FigureName)) == set(Fate)
    battery_status = get_type_hints(product_json.BatteryJson)["status"]
    assert set(get_args(battery_status)) == set(payloads.BatteryStatus)


def test_product_json_encodes_keys_and_codes_in_hex_and_a_merkle_path_in_base64() -> None:
    proof = payloads.Minted(b"\x01" * 32, 3, (b"\xff" * 32,))
    product = payloads.Product(name="Oil", maker=b"\x02" * 32, minted=proof, code=b"\xab")
    assert json.loads(json.dumps(item_draft_json(ThingDraft(product=product))))["product"] == {
        "name": "Oil",
        "maker": "02" * 32,
        "minted": {"mint": "01" * 32, "index": 3, "path": ["/" * 42 + "8="]},
        "code": "ab",
    }

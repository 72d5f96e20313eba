"""Battery passports: access levels, export and import."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from passby.node.features.items.standards.battery_passport import (
    PARTS,
    BatteryReader,
    battery_words,
    view,
)
from passby.node.features.items.standards.product_passport import (
    Issuer,
    product_passport,
    read_passport,
)
from passby.node.parsing.item_description import read_said_battery
from passby.protocol.errors import RemoteError, UsageError
from passby.protocol.item_event_payloads import (
    Battery,
    BatteryStatus,
    Product,
    RecycledShare,
    decode_detail,
    encode_detail,
)
from passby.protocol.item_events import ItemEventKind, next_step, replay_item_events

EBIKE = Product(
    name="Battery of an e-bike",
    battery=Battery(
        kind="LMT",
        chemistry="NMC",
        capacity_mah=13_400,
        recycled=(RecycledShare("cobalt", 16),),
        cathode="NMC 811",
        test_reports=("https://lab.example/7",),
        health_percent=93,
        status=BatteryStatus.ORIGINAL,
    ),
)
PUBLIC = {"kind", "chemistry", "capacity_mah", "recycled"}


@pytest.mark.parametrize(
    ("reader", "readable"),
    [
        (BatteryReader.ANYBODY, {1}),
        (BatteryReader.INTERESTED, {1, 2, 4}),
        (BatteryReader.AUTHORITY, {1, 2, 3}),
    ],
)
def test_each_access_level_sees_only_the_passport_fields_that_it_may_read(
    reader: BatteryReader, readable: set[int]
) -> None:
    every: dict[str, Any] = dict.fromkeys(Battery.__struct_fields__, 1)
    seen = view(every | {"of_a_later_version": 1}, reader)
    assert seen.keys() == {name for name, part in PARTS.items() if part in readable}


def test_the_owner_sees_every_field() -> None:
    fields = {"health_percent": 93, "of_a_later_version": 1}
    assert view(fields, BatteryReader.OWNER) == fields


def test_passport_fields_are_assigned_to_the_four_parts_of_the_battery_regulations_annex() -> None:
    assert set(PARTS.values()) == {1, 2, 3, 4}
    assert PARTS["waste_advice"] == 1
    assert PARTS["safety"] == 2
    assert PARTS["test_reports"] == 3
    assert PARTS["charge_percent"] == 4


def test_battery_data_is_stored_in_the_item_history() -> None:
    step = next_step(None, 1, ItemEventKind.MADE, EBIKE, bytes(16), amount=1)
    assert replay_item_events([step]).product == EBIKE


def test_out_of_range_fields_are_refused() -> None:
    odd = msgspec.structs.replace(EBIKE, battery=Battery(health_percent=930))
    with pytest.raises(RemoteError, match="battery"):
        decode_detail(encode_detail(odd), Product)


def test_a_passport_round_trips_the_fields_of_its_access_level_and_refuses_invalid_values() -> None:
    issuer = Issuer(bytes(32), "Anna")
    public = read_passport(product_passport(EBIKE, bytes(32), issuer, 0)).battery
    assert public is not None
    assert msgspec.to_builtins(public).keys() == PUBLIC
    whole = product_passport(EBIKE, bytes(32), issuer, 0, reader=BatteryReader.OWNER)
    assert read_passport(whole).battery == EBIKE.battery
    (fields,) = (
        value
        for name, value in whole["credentialSubject"]["characteristics"].items()
        if name.endswith("battery")
    )
    fields["health_percent"] = 930
    with pytest.raises(UsageError, match="health_percent"):
        read_passport(whole)


def test_each_field_has_a_human_readable_label_and_value() -> None:
    every: dict[str, Any] = dict.fromkeys(Battery.__struct_fields__, 1)
    assert len(dict(battery_words(every))) == len(every)
    said = dict(battery_words(msgspec.to_builtins(EBIKE.battery)))
    assert said["Rated capacity"] == "13.4 Ah"
    assert said["Recycled metals"] == "cobalt 16 %"
    assert said["State of health"] == "93 %"
    assert said["Battery status"] == "in original state"


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("capacity 13.4 Ah", {"capacity_mah": 13_400}),
        ("2400 mAh", {"capacity_mah": 2400}),
        ("Kapazität noch 12,5 Ah", {"remaining_capacity_mah": 12_500}),
        ("voltage 36 V", {"nominal_mv": 36_000}),
        ("health 93 %", {"health_percent": 93}),
        ("120 charge cycles", {"full_cycles": 120}),
        ("Zellchemie LFP", {"chemistry": "LFP"}),
        ("capacity 20 l", {}),
        ("chemistry", {}),
        ("drill 18 V", {}),
    ],
)
def test_free_text_battery_descriptions_are_parsed(text: str, said: dict[str, Any]) -> None:
    assert read_said_battery(text) == said

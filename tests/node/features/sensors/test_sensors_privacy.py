"""No GPS position or sensor reading appears in any byte that the node sends.

Encrypted messages are inspected before encryption, because their recipient can read them.
"""

from __future__ import annotations

import struct
from collections.abc import AsyncIterator, Iterator
from datetime import UTC

import msgspec
import pytest
from tests.node.features.items.test_history_exchange import FLUID, offer_item, trade_until_handover
from tests.node.features.sensors.test_inventory_rule_runner import rule_runner
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import HOME, Street, street
from tests.node.traffic_capture import capture_traffic

from passby.geo.cells import cell_at
from passby.node.features.items.standards.item_draft import ThingDraft
from passby.node.features.rides.ride_planner import Rides
from passby.node.features.sensors.commute_learning import CommuteLearner
from passby.node.features.sensors.reading_types import PositionFix, SensorReading
from passby.node.features.sensors.registry import SensorSettings
from passby.node.features.sensors.signed_readings import read_signed, sign_reading
from passby.node.market.inventory_rules import InventoryRule
from passby.protocol.direct_messages import MessageKind, MessageText
from passby.protocol.keys import SigningKey

DAY_MS = 24 * 3_600_000
PHONE, SHELF, SCALE = "owntracks/ann/phone", "cellar/shelf-seven", "cellar/scale-three"
LEVEL, GRAMS = 18.371, 1234.567
WORDS = "The bell is broken, please knock."


def number_encodings(value: float) -> Iterator[bytes]:
    """Yield the encodings of a number: text, floating point, and integers in smaller units."""
    yield str(value).encode()
    yield struct.pack(">d", value)
    yield struct.pack("<d", value)
    yield struct.pack(">f", value)
    for decimals in range(4, 8):
        whole = round(value * 10**decimals)
        if whole >= 2**24:  # shorter values occur in signatures by chance
            yield whole.to_bytes(8, "big").lstrip(b"\0")
            yield whole.to_bytes(8, "little").rstrip(b"\0")


def cell_encodings(latitude: float, longitude: float) -> Iterator[bytes]:
    """Yield the encodings of a point's cells that are more precise than a town."""
    for resolution in range(6, 16):
        cell = cell_at(latitude, longitude, resolution)
        yield f"{cell:x}".encode()
        yield cell.to_bytes(8, "big")


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch) -> bytearray:
    return capture_traffic(monkeypatch)


@pytest.fixture
async def lane(sent: bytearray) -> AsyncIterator[Street]:
    assert not sent
    async with street(MemoryNetworkFactory()) as here:
        yield here


@pytest.mark.slow
async def test_no_gps_position_or_sensor_reading_is_sent_to_peers(
    lane: Street, sent: bytearray
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    node, now_ms = ann.participant, ann.clock()
    other = msgspec.structs.replace(FLUID, name="Engine oil")
    bottle, jar = await ann.things.add(
        [ThingDraft(product=one, amount=946) for one in (FLUID, other)]
    )
    rule = InventoryRule(below="20 %", then="ask", price="5 EUR", alone=True, per_month="50 EUR")
    drafts, sensors = rule_runner(ann, rule)
    device = SigningKey(bytes(32))
    for name, quantity in ((SHELF, "level"), (SCALE, "weight"), (PHONE, "position")):
        thing, key = (bottle.id, None) if name == SHELF else (jar.id, device.public)
        said = SensorSettings(title=name, quantity=quantity, thing=thing, key=key)
        await sensors.listen(
            name, said if name != PHONE else SensorSettings(title=name, quantity=quantity)
        )
    signed = sign_reading(device, 1, now_ms, "weight", 1_234_567, "g", decimals=3)
    await sensors.take([
        SensorReading(sensor=SHELF, value=LEVEL, unit="%", at_ms=now_ms),
        read_signed(SCALE, signed, now_ms),
    ])  # fmt: skip
    # Three identical commutes, so that the node subscribes to their route.
    track = [(52.3012345 + at * 0.0041237, 4.8012345 + at * 0.0031237) for at in range(20)]
    rides = Rides(None, node.market, ann.author, ann.clock, UTC)
    rides.on_topics(node.followed_chains.travel)
    for week in (3, 2, 1):
        begun_ms = now_ms - 7 * week * DAY_MS + 3_600_000
        await sensors.take_positions([
            PositionFix(sensor=PHONE, latitude=north, longitude=east, at_ms=begun_ms + at * 60_000)
            for at, (north, east) in enumerate(track)
        ])  # fmt: skip
    await CommuteLearner(sensors, rides).learn()
    assert rides.planned()
    await drafts.check()
    (asked,) = drafts.every()
    assert asked.state == "done"
    await eventually(lambda: bytes.fromhex(asked.entry) in ben.participant.market.requests)
    (full,) = await ben.things.add([ThingDraft(product=FLUID, amount=900)])
    lot = await offer_item(ben, full)
    await trade_until_handover(ben, ann, lot, 800)
    node.messenger.say(ben.author, MessageKind.SAY, lot, MessageText(WORDS))
    await eventually(lambda: WORDS.encode() in sent)
    # Positive control: the scan finds an offer's cell, the item's name and an encrypted message.
    assert HOME.to_bytes(8, "big") in sent
    assert b"Brake fluid" in sent
    secrets = [PHONE.encode(), SHELF.encode(), SCALE.encode(), signed[:64], asked.reason.encode()]
    for value in (LEVEL, GRAMS, *(degrees for point in track for degrees in point)):
        secrets += number_encodings(value)
    for point in track:
        secrets += cell_encodings(*point)
    assert not [secret for secret in secrets if secret in sent]

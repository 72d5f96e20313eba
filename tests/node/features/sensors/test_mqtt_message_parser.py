"""Parsing the messages of real devices, including malformed ones."""

from __future__ import annotations

import json
import math
from datetime import UTC, timedelta, timezone
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.node.features.sensors.shapes import NOW_MS, SHAPES, Shape

from passby.node.features.sensors.mqtt_message_parser import MessageParser, Told
from passby.node.features.sensors.reading_types import (
    DiscoveredSensor,
    NoReading,
    PositionFix,
    SensorReading,
)

FIELD_NAMES = (
    *("temperature", "level", "contact", "last_seen", "StatusSNS", "Time", "TempUnit", "signed"),
    *("_type", "lat", "lon", "tst", "batt", "n", "v", "vb", "t", "u", "bn", "bt", "bu", "bv"),
    *("nodes", "properties", "name", "unit", "datatype", "stat_t", "cmps", "dev", "dev_cla", "~"),
    *("val_tpl", "p", "unit_of_meas", "location", "sensor"),
)


def parse_message(
    topics: MessageParser, topic: str, payload: Any, *, retained: bool = False
) -> list[Told]:
    raw = (
        payload
        if isinstance(payload, bytes)
        else (payload.encode() if isinstance(payload, str) else json.dumps(payload).encode())
    )
    return list(topics.read(topic, raw, NOW_MS, retained=retained))


def as_tuple(one: Told) -> tuple[Any, ...]:
    match one:
        case SensorReading():
            return (one.sensor, one.value, one.unit, one.at_ms)
        case PositionFix():
            return (one.sensor, one.latitude, one.longitude, one.at_ms)
        case DiscoveredSensor():
            return (one.sensor, one.name, one.unit)
        case NoReading():
            return (one.sensor, None)


@pytest.mark.parametrize("shape", SHAPES, ids=lambda shape: f"{shape.topic} {shape.why}")
def test_each_message_gives_its_expected_readings(shape: Shape) -> None:
    topics = MessageParser(timezone(timedelta(hours=1)))
    for topic, payload in shape.before:
        parse_message(topics, topic, payload, retained=True)
    found = parse_message(topics, shape.topic, shape.payload, retained=shape.retained)
    assert [as_tuple(one) for one in found] == shape.says


def test_at_most_two_thousand_topics_are_remembered() -> None:
    topics = MessageParser(UTC)
    for number in range(2_100):
        config = {"stat_t": f"s/{number}", "unit_of_meas": "%"}
        parse_message(topics, f"homeassistant/sensor/{number}/config", config)
        parse_message(topics, f"homie/d/n/{number}/$unit", "%")
    assert len(topics._announced) == len(topics._homie) == 2_000


HUGE = "1" + "0" * 400
HOSTILE = {
    "zigbee2mqtt/a": (
        f'{{"temperature": {HUGE}}}',
        '{"temperature": 1, "last_seen": 1e999}',
        '{"temperature": "1e999"}',
        '{"\\ud800": {"temperature": 1}}',
        '{"a":' * 50_000,
    ),
    "a/b": ("5" + " " * 200_000 + "a b", "9" * 200_000 + " a b", "1e999", "\ufeff5"),
    "a/c": (
        f'[{{"bt": {HUGE}, "v": 1}}]',
        '[{"bt": 1e307, "v": 1}]',
        '[{"bv": 1e308, "v": 1e308}]',
        '[{"n": [], "u": {}, "v": true}]',
    ),
    "a/SENSOR": ('{"Time": "0001-01-01T00:00:00", "Temperature": -1e308}', '{"Time": []}'),
    "owntracks/a/b": (
        f'{{"_type": "location", "lat": 1, "lon": 1, "tst": {HUGE}}}',
        '{"_type": [], "lat": 1}',
    ),
    "homie": ("5", "{}"),
    "homie/5": ("5", "{}"),
    "homie/5/d/$description": ('{"nodes": {"a": {"properties": {"b": {"unit": []}}}}}',),
    "homeassistant/config": ("{}", "[]"),
    "homeassistant/sensor/a/config": (
        '{"stat_t": "~", "~": "", "name": {}, "dev": [], "dev_cla": {}}',
        '{"cmps": {"a": [], "b": {"p": [], "stat_t": 1}}}',
    ),
}


@pytest.mark.parametrize("topic", HOSTILE)
def test_malicious_messages_cause_no_error_and_no_non_finite_value(topic: str) -> None:
    topics = MessageParser(UTC)
    for payload in HOSTILE[topic]:
        for one in parse_message(topics, topic, payload):
            msgspec.json.encode(one)
            assert not isinstance(one, SensorReading) or math.isfinite(one.value)


@pytest.mark.slow
@given(
    st.sampled_from([*HOSTILE, "homie/d/n/p/$unit", "a/b/STATUS8", "x"]),
    st.recursive(
        st.none() | st.booleans() | st.integers() | st.floats() | st.text(),
        lambda inner: (
            st.lists(inner)
            | st.dictionaries(st.sampled_from(FIELD_NAMES) | st.text(max_size=3), inner)
        ),
        max_leaves=12,
    ),
)
def test_arbitrary_json_on_any_topic_is_parsed_or_ignored(topic: str, said: object) -> None:
    topics = MessageParser(UTC)
    for one in [
        *parse_message(topics, topic, json.dumps(said)),
        *parse_message(topics, "q", json.dumps(said)),
    ]:
        msgspec.json.encode(one)


def test_endless_announcements_use_bounded_memory() -> None:
    topics = MessageParser(UTC)
    for number in range(300):
        config = {"stat_t": "s", "val_tpl": f"{{{{ value_json.v{number} }}}}"}
        parse_message(
            topics, f"homeassistant/sensor/{number}/config", {**config, "unit_of_meas": "%" * 9999}
        )
    kept = topics._announced["s"].values()
    assert len(kept) == 100
    assert max(len(one.sensor.unit) for one in kept) < 100

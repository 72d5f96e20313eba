"""Parsers for the numbers and JSON that sensor devices send."""

from __future__ import annotations

import json
import math
import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from passby.node.features.sensors.reading_types import NoReading, SensorReading
from passby.node.parsing.word_table_loader import meanings_of, tables

_TABLES: Final = tables(__file__)


MESSAGE_MAX: Final = 256 * 1024
"""Maximum size in bytes of a sensor message that is parsed.

The description of a large device takes a few kilobytes.
"""
_DEPTH_MAX: Final = 4
_NUMBER_CHARS_MAX: Final = 64
"""Maximum length of a string that is parsed as a number with a unit.

Matching a very long string would take minutes.
"""
_NUMBER: Final = re.compile(r"\s*([-+]?\d+(?:[.,]\d+)?(?:[eE][-+]?\d+)?)\s*(\S{0,8})\s*")
_BINARY_STATES: Final = {
    "on": 1.0, "off": 0.0, "true": 1.0, "false": 0.0, "open": 1.0, "closed": 0.0,
}  # fmt: skip

FIELDS: Final = {
    field: (said.split()[0], said.split()[1])
    for field, said in meanings_of(_TABLES["fields"]).items()
}


def number_in(value: object) -> float | None:
    """Convert a device's value, such as 21.5, "21,5", "on" or true, to a float.

    Returns None for anything else, including a number followed by a unit.
    """
    if isinstance(value, bool):
        return float(value)
    if isinstance(value, int | float):
        return _finite(value)
    if not isinstance(value, str) or len(value) > _NUMBER_CHARS_MAX:
        return None
    if (state := _BINARY_STATES.get(value.strip().casefold())) is not None:
        return state
    number_and_unit = with_unit(value)
    return None if number_and_unit is None or number_and_unit[1] else number_and_unit[0]


def _finite(value: float | str) -> float | None:
    """Convert a value to a float, or return None if it is infinite, NaN or too large."""
    try:
        number = float(value)
    except OverflowError:  # an integer with hundreds of digits
        return None
    return number if math.isfinite(number) else None


def with_unit(text: str) -> tuple[float, str] | None:
    """Parse text such as "18.5 %" into (number, unit), or return None. The unit may be ""."""
    match = _NUMBER.fullmatch(text) if len(text) <= _NUMBER_CHARS_MAX else None
    number = None if match is None else _finite(match[1].replace(",", "."))
    return None if match is None or number is None else (number, match[2])


def json_in(payload: bytes) -> Any:
    """Parse a JSON payload, or return None if it is invalid or too large.

    The constants `NaN` and `Infinity` are parsed as None.
    """
    if len(payload) > MESSAGE_MAX:
        return None
    try:
        document = json.loads(payload.decode("utf-8-sig"), parse_constant=lambda _name: None)
        if b"\\u" in payload:  # reject lone surrogates, which files and responses cannot encode
            json.dumps(document, ensure_ascii=False).encode()
    except (ValueError, RecursionError):
        return None
    return document


def fields_in(
    source: str, said: Mapping[str, Any], at_ms: int | None, *, depth: int = _DEPTH_MAX
) -> Iterator[SensorReading | NoReading]:
    """Yield a reading for each known measurement field of a JSON object, recursively.

    A known field whose value is not a number yields a `NoReading`.

    Args:
        source: the prefix of the sensor names, which are `source`, "#" and the field's path.
        said: the parsed JSON object.
        at_ms: the time of the readings in Unix milliseconds, or None if it is unknown.
        depth: the maximum number of nested levels to search.
    """
    for name, value in said.items():
        if isinstance(value, Mapping):
            if depth:
                path = f"{source}{'.' if '#' in source else '#'}{name}"
                yield from fields_in(path, value, at_ms, depth=depth - 1)
            continue
        field_spec = FIELDS.get(name.casefold())
        if field_spec is None:
            continue
        sensor = f"{source}{'.' if '#' in source else '#'}{name}"
        number = number_in(value)
        if number is None:
            yield NoReading(sensor, "no number" if value is not None else "nothing measured")
            continue
        quantity, unit = field_spec
        # `contact` is true when the door is closed, so invert it to get "open".
        number = 1 - number if name == "contact" else number
        yield SensorReading(sensor=sensor, quantity=quantity, value=number, unit=unit, at_ms=at_ms)


_GENERIC_TOPIC_LEVELS: Final = frozenset(
    ("zigbee2mqtt", "tele", "stat", "homie", "5", "sensor", "status8", "status10", "state")
)


def called(sensor: str) -> str:
    """Derive a display name from the name under which a source reports a sensor.

    "zigbee2mqtt/workshop shelf#level" becomes "workshop shelf, level". If the part after "#" is not
    a generic measurement field, that part alone is the name.
    """
    topic, _, field = sensor.partition("#")
    if field and field.rpartition(".")[2].casefold() not in FIELDS:
        return field
    parts = [
        part for part in topic.split("/") if part and part.casefold() not in _GENERIC_TOPIC_LEVELS
    ]
    return ", ".join(part for part in (" ".join(parts), field.replace(".", " ")) if part) or sensor

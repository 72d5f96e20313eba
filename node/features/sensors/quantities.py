"""The measurable quantities, with unit conversion and plausibility checks for readings.

Units may be written in UCUM (`Cel`, `km`), in UN/CEFACT Recommendation 20 (`CEL`, `KMT`) or
informally (`°C`, `km/h`). Conversion factors are exact where the units are defined exactly.
"""

from __future__ import annotations

import math
from enum import StrEnum
from fractions import Fraction
from typing import Final, NamedTuple

from passby.node.features.sensors.data_limits import AHEAD_MAX_S
from passby.node.parsing.unit_table import REGIONAL_UNITS, UNITS, code_of
from passby.node.parsing.word_table_loader import meanings_of, tables
from passby.protocol.customary_units import size_of
from passby.protocol.i18n import gettext as _
from passby.protocol.units import SYMBOL, TO_BASE, Unit


class Quantity(NamedTuple):
    """The storage unit and the plausibility limits of a measurable quantity.

    Attributes:
        unit: the unit in which values are stored, in UCUM notation.
        least, most: the range of possible values.
        rate: the largest normal change per hour, or None if the value may jump.
        is_alive: whether the value always fluctuates, so that a sensor is stuck if it reports
            exactly the same value for a day.
    """

    unit: str
    least: float
    most: float
    rate: float | None = None
    is_alive: bool = False


QUANTITIES: Final[dict[str, Quantity]] = {
    "level": Quantity("%", 0, 100),
    "amount": Quantity("ml", 0, 1e7),
    "weight": Quantity("g", 0, 1e7),
    "temperature": Quantity("Cel", -60, 150, 60, is_alive=True),
    "humidity": Quantity("%", 0, 100, is_alive=True),
    "pressure": Quantity("hPa", 300, 1100, 20, is_alive=True),
    "battery": Quantity("%", 0, 100),
    "distance": Quantity("km", 0, 2e6, 250),
    "speed": Quantity("km/h", 0, 350),
    "revolutions": Quantity("/min", 0, 20_000),
    "fuel": Quantity("%", 0, 100),
    "energy": Quantity("kWh", 0, 1e7, 50),
    "power": Quantity("W", -1e5, 1e5),
    "voltage": Quantity("V", -1e3, 1e3),
    "sound": Quantity("dB", 0, 194),
    "count": Quantity("1", 0, 1e9),
    "open": Quantity("1", 0, 1),
    "position": Quantity("m", 0, 1e6),
}
"""The quantities that sensors can measure, by name.

Levels and fuel have no rate limit, because they jump on a refill. The limit for sound is the
physical maximum in air. The value of a position is its accuracy.
"""


class _Conversion(NamedTuple):
    """A linear conversion to the unit `base`: value * factor + offset."""

    base: str
    factor: float = 1.0
    offset: float = 0.0


def _weights_and_volumes() -> dict[str, _Conversion]:
    """Return the conversions for the words and codes in the unit table. Gallons are US gallons."""
    codes = {word: code_of(word) or "" for word in (*UNITS, *REGIONAL_UNITS, "fl oz", "fl. oz.")}
    codes |= {code.casefold(): code for code in TO_BASE}
    return {
        word: _Conversion(SYMBOL[TO_BASE[code][0]], float(size_of(code)))
        for word, code in codes.items()
        if code in TO_BASE
        and TO_BASE[code][0] in (Unit.GRAM, Unit.MILLILITRE)
        and word not in _OTHER_MEANINGS
    }


_OTHER_MEANINGS: Final = frozenset({"t", "pt", "pts"})
"""Symbols that a sensor is more likely to use for teslas, temperatures or points."""
_CONVERSIONS: Final = (
    _weights_and_volumes()
    | {
        unit: _Conversion(said.split()[0], *(float(Fraction(part)) for part in said.split()[1:]))
        for unit, said in meanings_of(tables(__file__)["units"]).items()
    }
    | {"": _Conversion("1")}
)


def converted(value: float, unit: str, quantity: str) -> float | None:
    """Convert a value to a quantity's storage unit, or return None if the units do not fit.

    Args:
        value: the value as the source reports it.
        unit: the unit as the source writes it. "" means the quantity's storage unit.
        quantity: a key of `QUANTITIES`.
    """
    storage_unit = QUANTITIES[quantity].unit
    # Units can be matched ignoring case. That folds the Kelvin sign and K together, and confuses
    # only millivolts with megavolts, which no household measures.
    conversion = (
        _CONVERSIONS.get(unit.strip().casefold()) if unit.strip() else _Conversion(storage_unit)
    )
    if conversion is None or conversion.base != storage_unit:
        return None
    return value * conversion.factor + conversion.offset


def written_unit(unit: str) -> str:
    """Return the display form of a UCUM unit: "°C" for "Cel", and "" for a plain number."""
    return {"Cel": "°C", "1": ""}.get(unit, unit)


def quantity_of(unit: str) -> str:
    """Return the only quantity that is measured in `unit`, or "" if unknown or ambiguous."""
    conversion = _CONVERSIONS.get(unit.strip().casefold()) if unit.strip() else None
    if conversion is None:
        return ""
    names = [name for name, spec in QUANTITIES.items() if spec.unit == conversion.base]
    return names[0] if len(names) == 1 else ""


# Plausibility checks. An implausible reading is stored with the reason, and triggers no rule.
#
# range     the value is impossible for the quantity
# unit      the unit belongs to a different quantity
# jump      the value changed faster than the quantity can
# replay    the counter of a signed reading did not increase
# ahead     the reading is dated in the future
# frozen    a value that always fluctuates has not changed for a day

FROZEN_S: Final = 24 * 3600
"""Seconds for which a fluctuating quantity may stay constant before its sensor is stuck."""
JUMP_TOLERANCE: Final = 3.0
"""Factor by which a value may exceed its normal rate of change before it is rejected.

This tolerates real events such as opening a window.
"""


class Doubt(StrEnum):
    """The reason why a sensor reading is rejected as implausible or untrusted."""

    RANGE = "range"
    UNIT = "unit"
    JUMP = "jump"
    REPLAY = "replay"
    AHEAD = "ahead"
    FROZEN = "frozen"
    UNSIGNED = "unsigned"
    """The sensor has a registered signing key, but the reading was not signed with that key."""

    @property
    def words(self) -> str:
        return {
            Doubt.RANGE: _("The reading is outside the valid range."),
            Doubt.UNIT: _("The reading is in the wrong kind of unit."),
            Doubt.JUMP: _("The reading changed implausibly fast."),
            Doubt.REPLAY: _("An old reading was sent again."),
            Doubt.AHEAD: _("The reading's timestamp is in the future."),
            Doubt.FROZEN: _("The sensor seems stuck: its reading hasn't changed for a day."),
            Doubt.UNSIGNED: _(
                "The reading is unsigned, although this device normally signs its readings."
            ),
        }[self]


class SensorState(NamedTuple):
    """The state of a sensor against which its next reading is checked. `after` updates it.

    Attributes:
        at_ms: the time of the last accepted reading.
        value: the value of the last accepted reading.
        counter: the counter of the last accepted signed reading.
        since_ms: the time since which the value has not changed.
        doubted: the last value that was rejected as a jump. A similar value confirms it.
    """

    at_ms: int = 0
    value: float | None = None
    counter: int | None = None
    since_ms: int = 0
    doubted: float | None = None


def check_reading(
    known: SensorState,
    quantity: str,
    value: float | None,
    at_ms: int,
    counter: int | None,
    now_ms: int,
) -> Doubt | None:
    """Check a reading for plausibility. Return the reason to reject it, or None to accept it.

    Args:
        known: the state of the sensor before this reading.
        quantity: a key of `QUANTITIES`.
        value: the value in the quantity's unit, or None if it could not be converted.
        at_ms: the time of the measurement.
        counter: the counter of a signed reading, otherwise None.
        now_ms: the current time on this machine.
    """
    spec = QUANTITIES[quantity]
    if value is None:
        return Doubt.UNIT
    if not math.isfinite(value) or not spec.least <= value <= spec.most:
        return Doubt.RANGE
    if at_ms > now_ms + AHEAD_MAX_S * 1000:
        return Doubt.AHEAD
    if counter is not None and known.counter is not None and counter <= known.counter:
        return Doubt.REPLAY
    if known.value is None or at_ms <= known.at_ms:
        return None
    if spec.rate is not None and _is_jump(known, spec.rate, value, at_ms):
        return Doubt.JUMP
    if spec.is_alive and value == known.value and at_ms - known.since_ms >= FROZEN_S * 1000:
        return Doubt.FROZEN
    return None


def _is_jump(known: SensorState, rate: float, value: float, at_ms: int) -> bool:
    """Return whether a value changed implausibly fast and does not confirm an earlier jump."""
    assert known.value is not None
    hours = (at_ms - known.at_ms) / 3.6e6
    max_change = JUMP_TOLERANCE * rate * max(hours, 1 / 60)
    if abs(value - known.value) <= max_change:
        return False
    return known.doubted is None or abs(value - known.doubted) > max_change


def after(
    known: SensorState, value: float, at_ms: int, counter: int | None, doubt: Doubt | None
) -> SensorState:
    """Return a sensor's state after a reading, given the result of `check_reading` for it."""
    if doubt is Doubt.JUMP:
        return known._replace(doubted=value)
    if doubt is not None and doubt is not Doubt.FROZEN:
        return known
    counter = known.counter if counter is None else counter
    if at_ms <= known.at_ms:
        return known._replace(counter=counter)
    is_unchanged = value == known.value
    return SensorState(at_ms, value, counter, known.since_ms if is_unchanged else at_ms)

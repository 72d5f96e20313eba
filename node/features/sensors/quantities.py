"""What can be measured: each quantity with its unit here, what it may be, and how fast it changes.

Units are read as UCUM writes them (`Cel`, `km`), as UN/CEFACT Recommendation 20 does (`CEL`, `KMT`)
and as people and programs do (`°C`, `km/h`). Factors are exact where the units are defined so.
"""

from __future__ import annotations

import math
from enum import StrEnum
from fractions import Fraction
from typing import Final, NamedTuple

from passby.node.features.sensors.value_parsing import AHEAD_MAX_S
from passby.node.parsing.table_loader import meanings_of, tables
from passby.protocol.i18n import gettext as _


class Quantity(NamedTuple):
    """What a value of this kind means.

    Attributes:
        unit: the one in which it is kept, as UCUM writes it.
        least, most: what it can be at all.
        rate: the most that it changes in an hour; None: it may jump.
        is_alive: it never stays exactly the same for a day while it works.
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
"""Levels and fuel may jump: somebody fills up. Sound has its limit where air is torn apart. The
value of a position is how exactly it is known."""


class _Conversion(NamedTuple):
    """A unit as a factor and an offset to another: value * factor + offset."""

    base: str
    factor: float = 1.0
    offset: float = 0.0


_UNITS: Final = {
    unit: _Conversion(said.split()[0], *(float(Fraction(part)) for part in said.split()[1:]))
    for unit, said in meanings_of(tables(__file__)["units"]).items()
} | {"": _Conversion("1")}


def converted(value: float, unit: str, quantity: str) -> float | None:
    """Return a value in the unit in which a quantity is kept; None if its unit is another kind's.

    Args:
        value: as the source says it.
        unit: as the source writes it; "" is taken for the quantity's own.
        quantity: a key of QUANTITIES.
    """
    wanted = QUANTITIES[quantity].unit
    # The Kelvin sign and a capital K fold to the same letter, and nothing else here differs by case
    # but millivolt and megavolt, which no household measures.
    found = _UNITS.get(unit.strip().casefold()) if unit.strip() else _Conversion(wanted)
    if found is None or found.base != wanted:
        return None
    return value * found.factor + found.offset


def written_unit(unit: str) -> str:
    """Return a unit as people write it: °C, and none for a plain number."""
    return {"Cel": "°C", "1": ""}.get(unit, unit)


def quantity_of(unit: str) -> str:
    """Return what a unit measures, where only one quantity has it; "" if that is open."""
    found = _UNITS.get(unit.strip().casefold()) if unit.strip() else None
    if found is None:
        return ""
    kinds = [name for name, kind in QUANTITIES.items() if kind.unit == found.base]
    return kinds[0] if len(kinds) == 1 else ""


# Whether a reading can be true. One that cannot is kept with the reason, and drafts nothing.
#
# range     no such value exists, or its unit is that of something else
# jump      it has changed faster than such things do
# replay    a device's counter has not gone on, or it is older than what is known
# ahead     it is dated in the future
# frozen    what is never still has not moved for a day

FROZEN_S: Final = 24 * 3600
"""For how long a value that is never still may be the same before its sensor counts as stuck."""
JUMP_TOLERANCE: Final = 3.0
"""How many times faster than usual a value may change; a window that is opened is no fault."""


class Doubt(StrEnum):
    """Why a reading is not believed."""

    RANGE = "range"
    UNIT = "unit"
    JUMP = "jump"
    REPLAY = "replay"
    AHEAD = "ahead"
    FROZEN = "frozen"
    UNSIGNED = "unsigned"
    """Its device has signed before, and this one is not, or falsely."""

    @property
    def words(self) -> str:
        return {
            Doubt.RANGE: _("There is no such value."),
            Doubt.UNIT: _("It was measured in a unit of something else."),
            Doubt.JUMP: _("It changed faster than it can."),
            Doubt.REPLAY: _("It is an old value, sent again."),
            Doubt.AHEAD: _("It is dated in the future."),
            Doubt.FROZEN: _("The sensor seems stuck: the value has not moved for a day."),
            Doubt.UNSIGNED: _("The device did not sign it, as it usually does."),
        }[self]


class Known(NamedTuple):
    """What is known of a sensor before a reading; see `after`.

    Attributes:
        at_ms: of the last reading that was believed.
        value: of it.
        counter: of the last signed one.
        since_ms: since when the value is the same.
        doubted: the last value that was taken for a jump: the same again is the truth.
    """

    at_ms: int = 0
    value: float | None = None
    counter: int | None = None
    since_ms: int = 0
    doubted: float | None = None


def doubt_of(
    known: Known, quantity: str, value: float | None, at_ms: int, counter: int | None, now_ms: int
) -> Doubt | None:
    """Return why a reading cannot be true; None if it can.

    Args:
        known: what is known of its sensor.
        quantity: a key of QUANTITIES.
        value: in the quantity's unit; None if it could not be converted.
        at_ms: when it was measured.
        counter: if it is signed.
        now_ms: this machine's time.
    """
    kind = QUANTITIES[quantity]
    if value is None:
        return Doubt.UNIT
    if not math.isfinite(value) or not kind.least <= value <= kind.most:
        return Doubt.RANGE
    if at_ms > now_ms + AHEAD_MAX_S * 1000:
        return Doubt.AHEAD
    if counter is not None and known.counter is not None and counter <= known.counter:
        return Doubt.REPLAY
    if known.value is None or at_ms <= known.at_ms:
        return None
    if kind.rate is not None and _jumps(known, kind.rate, value, at_ms):
        return Doubt.JUMP
    if kind.is_alive and value == known.value and at_ms - known.since_ms >= FROZEN_S * 1000:
        return Doubt.FROZEN
    return None


def _jumps(known: Known, rate: float, value: float, at_ms: int) -> bool:
    """Tell whether a value has gone further than it can, and not stayed there."""
    assert known.value is not None
    hours = (at_ms - known.at_ms) / 3.6e6
    far = JUMP_TOLERANCE * rate * max(hours, 1 / 60)
    if abs(value - known.value) <= far:
        return False
    return known.doubted is None or abs(value - known.doubted) > far


def after(
    known: Known, value: float, at_ms: int, counter: int | None, doubt: Doubt | None
) -> Known:
    """Return what is known of a sensor after a reading."""
    if doubt is Doubt.JUMP:
        return known._replace(doubted=value)
    if doubt is not None and doubt is not Doubt.FROZEN:
        return known
    counter = known.counter if counter is None else counter
    if at_ms <= known.at_ms:
        return known._replace(counter=counter)
    same = value == known.value
    return Known(at_ms, value, counter, known.since_ms if same else at_ms)

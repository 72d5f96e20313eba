"""Battery passports in the form of the Battery Pass consortium, versions 1.0 and 1.2.

A passport comes in parts, a file each; only the general one says which battery it is. Names and
units are those of its data model (github.com/batterypass/BatteryPassDataModel): kg, V, Ah, %.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import UTC
from typing import Any, Final

import msgspec

from passby.node.features.things.standards.epcis_words import (
    as_number,
    day_start_ms,
    mapping,
    other_fields,
    short_text,
)
from passby.node.features.things.standards.thing_draft import ThingDraft, ThingNotes
from passby.protocol.errors import UsageError
from passby.protocol.language import say
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.product import Battery, Product

_GENERAL: Final = "batteryCategory"
_PARTS: Final = (
    *(_GENERAL, "batteryCarbonFootprint", "batteryMaterials", "resultOfTestReport"),
    *("supplyChainDueDiligenceReport", "dismantlingAndRemovalInformation", "batteryCondition"),
    "technicalSpecification",
)
"""A field of each part."""
_TEXTS: Final = {
    "kind": _GENERAL,
    "manufacturer": "manufacturerInformation.contactName",
    "chemistry": "shortName",
    "footprint_class": "carbonFootprintPerformanceClass",
    "sourcing": "supplyChainDueDiligenceReport",
    "conformity": "declarationOfConformity",
    "safety": "safetyInstructions",
}
_NUMBERS: Final = {
    "capacity_mah": ("ratedCapacity", 1000),
    "minimal_mv": ("minimumVoltage", 1000),
    "nominal_mv": ("nominalVoltage", 1000),
    "maximal_mv": ("maximumVoltage", 1000),
    "lifetime_cycles": ("expectedNumberOfCycles", 1),
    "footprint_g_per_kwh": ("batteryCarbonFootprint", 1000),
    "renewable_percent": ("renewableContent", 1),
    "full_cycles": ("numberOfFullCyclesValue", 1),
    "charge_percent": ("stateOfChargeValue", 1),
}
"""Field of a `Battery` -> its name there, and how many of our units make one of theirs."""
_DEPTH: Final = 3
"""The deepest of these stands in a group within a part."""


def is_battery_pass(document: Any) -> bool:
    """Tell whether JSON is a battery passport, or a part of one."""
    return any(name in mapping(document) for name in _PARTS)


def battery_draft(document: Mapping[str, Any]) -> ThingDraft:
    """Return the battery; what fits no field stands in its notes.

    Raises:
        UsageError: the general part is not among those that were put together in `document`.
    """
    if _GENERAL not in document:
        raise UsageError(
            "This is one part of a battery passport, and does not say of which battery.",
            "Import it together with the file of its general product information.",
        )
    said = dict(_leaves(document, "", _DEPTH))
    told: dict[str, Any] = {
        field: short_text(said.get(name), 512) for field, name in _TEXTS.items()
    }
    told |= {field: _whole(said.get(name), times) for field, (name, times) in _NUMBERS.items()}
    told["status"] = short_text(said.get("batteryStatus")).lower().replace("reused", "re-used")
    fields: dict[str, Any] = {}
    for field, value in told.items():
        with suppress(msgspec.ValidationError):  # it stays in the notes
            if value is not None:
                msgspec.convert({field: value}, Battery)
                fields[field] = value
    named = short_text(said.get("productIdentifier"))
    grams = _whole(said.get("batteryMass", said.get("batteryWeight")), 1000)
    product = Product(
        name=say("Battery"),
        serial=named or None,
        made_ms=day_start_ms(said.get("manufacturingDate"), UTC),
        grams=grams or None,
        battery=msgspec.convert(fields, Battery),
    )
    return ThingDraft(
        product=product,
        notes=ThingNotes(fields=other_fields(document, _IN_PRODUCT), source=f"battery {named}"),
    )


_IN_PRODUCT: Final = frozenset({"productIdentifier", _GENERAL})


def _leaves(value: Mapping[str, Any], within: str, depth: int) -> Iterator[tuple[str, Any]]:
    """Yield each value by its name, and by that with the name of its group."""
    for name, one in value.items():
        if isinstance(one, Mapping) and depth:
            yield from _leaves(one, name, depth - 1)
        else:
            yield from ((name, one), (f"{within}.{name}", one))


def _whole(value: Any, times: int) -> int | None:
    number = as_number(value)
    return (
        None if number is None or not 0 <= number * times <= AMOUNT_MAX else round(number * times)
    )

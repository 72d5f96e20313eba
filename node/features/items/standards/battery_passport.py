"""The EU battery passport: access rules, display text and import of Battery Pass files.

Regulation (EU) 2023/1542 divides the fields into the four parts of its Annex XIII, and Article
77(2) says who may read them:

    the public                                          part 1
    authorities: notified bodies, market surveillance   also parts 2 and 3
    and the Commission
    persons with a legitimate interest: repairers,      also parts 2 and 4
    recyclers, second-life operators and, for an
    individual battery, its purchaser

These rules follow the wording of that article and the headings of the annex (OJ L 191, 28.7.2023).
They do not reflect later acts of the Commission on who has a legitimate interest (Article 77(9)).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import UTC
from enum import StrEnum
from typing import Any, Final

import msgspec

from passby.node.features.items.standards.epcis_vocabulary import (
    as_number,
    day_start_ms,
    mapping,
    other_fields,
    short_text,
)
from passby.node.features.items.standards.item_draft import ThingDraft, ThingNotes
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_event_payloads import Battery, Product
from passby.protocol.limits import AMOUNT_MAX


class BatteryReader(StrEnum):
    """The audience of a battery passport, which determines the fields that it may see."""

    ANYBODY = "anybody"
    INTERESTED = "interested"
    """A person with a legitimate interest, who buys, repairs, reuses or recycles the battery."""
    AUTHORITY = "authority"
    """Market surveillance authorities, notified bodies and the European Commission."""
    OWNER = "owner"


_FIRST_FIELD_OF_PART: Final = {
    "kind": 1,
    "cathode": 2,
    "test_reports": 3,
    "remaining_capacity_mah": 4,
}
"""The first `Battery` field of each part of Annex XIII, mapped to the number of that part."""
_READABLE_PARTS: Final = {
    BatteryReader.ANYBODY: frozenset({1}),
    BatteryReader.INTERESTED: frozenset({1, 2, 4}),
    BatteryReader.AUTHORITY: frozenset({1, 2, 3}),
}


def _parts() -> dict[str, int]:
    parts: dict[str, int] = {}
    part = 0
    for field in Battery.__struct_fields__:
        part = _FIRST_FIELD_OF_PART.get(field, part)
        parts[field] = part
    return parts


PARTS: Final = _parts()
"""Maps each `Battery` field to its part of Annex XIII, which determines who may read it."""


def view(fields: Mapping[str, Any], reader: BatteryReader) -> dict[str, Any]:
    """Return only those battery passport fields that `reader` is allowed to see.

    A field that belongs to no part of Annex XIII of the EU Battery Regulation, such as one added by
    a later version, is visible only to the owner.
    """
    if reader is BatteryReader.OWNER:
        return dict(fields)
    readable = _READABLE_PARTS[reader]
    return {name: value for name, value in fields.items() if PARTS.get(name) in readable}


# Display text for a battery passport: a label and a unit for each field.

_THOUSANDTHS: Final = {"mah": "Ah", "mv": "V"}
_UNITS: Final = {
    "percent": "%",
    "w": "W",
    "c": "°C",
    "mohm": "mΩ",
    "kwh": "g CO₂ / kWh",
    "hour": "% / h",
}
"""Maps the suffix of a `Battery` field name to the unit symbol shown after its value."""


def _field_labels() -> dict[str, str]:
    return {
        "kind": _("Battery category"),
        "manufacturer": _("Made by"),
        "made_at": _("Place of manufacture"),
        "extinguisher": _("Suitable extinguishing agent"),
        "chemistry": _("Chemistry"),
        "hazardous": _("Hazardous substances"),
        "critical_materials": _("Critical raw materials"),
        "footprint_g_per_kwh": _("Carbon footprint"),
        "footprint_class": _("Carbon footprint class"),
        "sourcing": _("Sourcing of materials"),
        "recycled": _("Recycled metals"),
        "renewable_percent": _("Renewable materials"),
        "capacity_mah": _("Rated capacity"),
        "minimal_mv": _("Minimum voltage"),
        "nominal_mv": _("Nominal voltage"),
        "maximal_mv": _("Maximum voltage"),
        "power_w": _("Original power"),
        "power_limit_w": _("Power limit"),
        "lifetime_cycles": _("Expected lifetime in charge cycles"),
        "lifetime_test": _("Lifetime test method"),
        "exhausted_at_percent": _("End-of-life capacity threshold"),
        "idle_from_c": _("Minimum storage temperature"),
        "idle_to_c": _("Maximum storage temperature"),
        "warranty_months": _("Warranty in months"),
        "efficiency_percent": _("Round-trip efficiency"),
        "efficiency_at_half_life_percent": _("Round-trip efficiency at mid-life"),
        "cell_resistance_mohm": _("Internal cell resistance"),
        "pack_resistance_mohm": _("Internal pack resistance"),
        "test_rate_percent_per_hour": _("Charge rate in the lifetime test"),
        "markings": _("Markings"),
        "conformity": _("EU declaration of conformity"),
        "waste_advice": _("Disposal instructions"),
        "cathode": _("Cathode"),
        "anode": _("Anode"),
        "electrolyte": _("Electrolyte"),
        "part_numbers": _("Part numbers"),
        "spare_parts": _("Spare part suppliers"),
        "dismantling": _("Dismantling instructions"),
        "safety": _("Safety measures"),
        "test_reports": _("Test reports"),
        "remaining_capacity_mah": _("Remaining capacity"),
        "remaining_power_w": _("Remaining power"),
        "health_percent": _("State of health"),
        "status": _("Battery status"),
        "full_cycles": _("Charge cycles"),
        "accidents": _("Accidents and incidents"),
        "coldest_c": _("Lowest recorded temperature"),
        "hottest_c": _("Highest recorded temperature"),
        "charge_percent": _("State of charge"),
    }


def battery_words(fields: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Return the label and formatted value of each known battery passport field.

    The order is that of Annex XIII of the EU Battery Regulation.
    """
    return [
        (name, _format_value(field, fields[field]))
        for field, name in _field_labels().items()
        if field in fields
    ]


def battery_by_reader(fields: Mapping[str, Any]) -> list[tuple[str, list[tuple[str, str]]]]:
    """Return battery labels and values, grouped under headings that say who may read them.

    The groups are the four parts of Annex XIII of the EU Battery Regulation, with the readers that
    its Article 77(2) defines. Empty groups are left out.
    """
    readers = (
        (_("Public information"), 1),
        (_("For repairers, recyclers and authorities"), 2),
        (_("For authorities"), 3),
        (_("For buyers, repairers and recyclers"), 4),
    )
    groups = [
        (title, battery_words({name: fields[name] for name in fields if PARTS.get(name) == part}))
        for title, part in readers
    ]
    return [(title, lines) for title, lines in groups if lines]


def _format_value(field: str, value: Any) -> str:
    if isinstance(value, list | tuple):
        return ", ".join(_format_element(element) for element in value)
    if not isinstance(value, int):
        return _STATUS_LABELS.get(value, lambda: str(value))()
    suffix = field.rpartition("_")[2]
    if suffix in _THOUSANDTHS:
        return f"{value / 1000:g} {_THOUSANDTHS[suffix]}"
    return f"{value} {_UNITS.get(suffix, '')}".rstrip()


def _format_element(element: Any) -> str:
    return (
        f"{element['metal']} {element['percent']} %"
        if isinstance(element, Mapping)
        else str(element)
    )


_STATUS_LABELS: Final[dict[str, Callable[[], str]]] = {
    "original": lambda: _("in original state"),
    "repurposed": lambda: _("repurposed"),
    "re-used": lambda: _("reused"),
    "remanufactured": lambda: _("remanufactured"),
    "waste": lambda: _("waste"),
}


# Import of battery passports in the format of the Battery Pass consortium, versions 1.0 and 1.2.
#
# A passport consists of several parts, each in its own file. Only the general part identifies the
# battery. Field names and units (kg, V, Ah, %) follow the consortium's data model
# (github.com/batterypass/BatteryPassDataModel).

_GENERAL_PART_FIELD: Final = "batteryCategory"
_PART_MARKERS: Final = (
    *(_GENERAL_PART_FIELD, "batteryCarbonFootprint", "batteryMaterials", "resultOfTestReport"),
    *("supplyChainDueDiligenceReport", "dismantlingAndRemovalInformation", "batteryCondition"),
    "technicalSpecification",
)
"""One characteristic field of each Battery Pass part, by which such a file is recognised."""
_TEXT_FIELDS: Final = {
    "kind": _GENERAL_PART_FIELD,
    "manufacturer": "manufacturerInformation.contactName",
    "chemistry": "shortName",
    "footprint_class": "carbonFootprintPerformanceClass",
    "sourcing": "supplyChainDueDiligenceReport",
    "conformity": "declarationOfConformity",
    "safety": "safetyInstructions",
}
_NUMBER_FIELDS: Final = {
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
"""Maps a numeric `Battery` field to its Battery Pass name and the factor to passby's unit."""
_DEPTH_MAX: Final = 3
"""Maximum nesting depth searched for fields. The deepest is in a group within a part."""


def is_battery_pass(document: Any) -> bool:
    """Return whether a JSON value is a Battery Pass document or one part of such a document."""
    return any(name in mapping(document) for name in _PART_MARKERS)


def battery_draft(document: Mapping[str, Any]) -> ThingDraft:
    """Convert a Battery Pass document into an item draft. Other fields go into the notes.

    Raises:
        UsageError: `document` does not include the general part, which identifies the battery.
    """
    if _GENERAL_PART_FIELD not in document:
        raise UsageError(
            "This is only part of a battery passport and doesn't identify the battery.",
            "Import it together with the general product information file.",
        )
    leaves = dict(_leaves(document, "", _DEPTH_MAX))
    candidates: dict[str, Any] = {
        field: short_text(leaves.get(name), 512) for field, name in _TEXT_FIELDS.items()
    }
    candidates |= {
        field: _scaled_int(leaves.get(name), factor)
        for field, (name, factor) in _NUMBER_FIELDS.items()
    }
    candidates["status"] = (
        short_text(leaves.get("batteryStatus")).lower().replace("reused", "re-used")
    )
    fields: dict[str, Any] = {}
    for field, value in candidates.items():
        with suppress(msgspec.ValidationError):  # An invalid value appears only in the notes.
            if value is not None:
                msgspec.convert({field: value}, Battery)
                fields[field] = value
    identifier = short_text(leaves.get("productIdentifier"))
    grams = _scaled_int(leaves.get("batteryMass", leaves.get("batteryWeight")), 1000)
    product = Product(
        name=_("Battery"),
        serial=identifier or None,
        made_ms=day_start_ms(leaves.get("manufacturingDate"), UTC),
        grams=grams or None,
        battery=msgspec.convert(fields, Battery),
    )
    return ThingDraft(
        product=product,
        notes=ThingNotes(
            fields=other_fields(document, _MAPPED_FIELDS), source=f"battery {identifier}"
        ),
    )


_MAPPED_FIELDS: Final = frozenset({"productIdentifier", _GENERAL_PART_FIELD})


def _leaves(value: Mapping[str, Any], parent: str, depth: int) -> Iterator[tuple[str, Any]]:
    """Yield each leaf of nested JSON twice: under its name, and under "parent.name"."""
    for name, child in value.items():
        if isinstance(child, Mapping) and depth:
            yield from _leaves(child, name, depth - 1)
        else:
            yield from ((name, child), (f"{parent}.{name}", child))


def _scaled_int(value: Any, factor: int) -> int | None:
    number = as_number(value)
    return (
        None if number is None or not 0 <= number * factor <= AMOUNT_MAX else round(number * factor)
    )

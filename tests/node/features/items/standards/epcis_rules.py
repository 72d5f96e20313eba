"""The EPCIS 2.0 rules (sections 7.4 and 10) for the JSON documents that passby writes."""

from __future__ import annotations

import re
from datetime import datetime
from typing import Any, Final

_COMMON: Final = {"type", "eventID", "eventTime", "eventTimeZoneOffset", "bizStep", "disposition"}
_DEALS: Final = {"bizTransactionList", "sourceList", "destinationList"}
_FIELDS: Final = {
    "ObjectEvent": _COMMON | _DEALS | {"action", "epcList", "quantityList", "sensorElementList"},
    "TransactionEvent": _COMMON | _DEALS | {"action", "epcList", "quantityList"},
    "AssociationEvent": _COMMON | {"action", "parentID", "childEPCs"},
    "TransformationEvent": _COMMON
    | {"inputQuantityList", "outputQuantityList", "transformationID"},
}
_REQUIRED: Final = {
    "ObjectEvent": {"action"},
    "TransactionEvent": {"action", "bizTransactionList"},
    "AssociationEvent": {"action", "parentID", "childEPCs"},
    "TransformationEvent": {"transformationID"},
}
_STEPS: Final = {
    "commissioning",
    "decommissioning",
    "dispensing",
    "inspecting",
    "installing",
    "removing",
    "repackaging",
    "repairing",
    "retail_selling",
    "sensor_reporting",
    "shipping",
    "stock_taking",
    "unpacking",
}
_DISPOSITIONS: Final = {
    "active",
    "available",
    "container_open",
    "destroyed",
    "dispensed",
    "disposed",
    "in_transit",
    "partially_dispensed",
    "retail_sold",
    "unavailable",
}
_URI: Final = re.compile(r"[a-z][a-z0-9+.-]*:[!#$%&'()*+,\-./0-9:;=?@A-Z\[\]_a-z~]+")


def check_document(document: dict[str, Any]) -> None:
    """Assert that a document has the structure required by the standard."""
    assert document["type"] == "EPCISDocument"
    assert document["schemaVersion"] == "2.0"
    datetime.fromisoformat(document["creationDate"])
    prefixes = document["@context"][1]
    assert prefixes.keys().isdisjoint({"epcis", "cbv", "gs1"})
    own = {name for name in document if ":" in name}
    assert document.keys() - own == {
        "@context",
        "type",
        "schemaVersion",
        "creationDate",
        "epcisBody",
    }
    for event in document["epcisBody"]["eventList"]:
        _check_event(event, set(prefixes))


def _check_event(event: dict[str, Any], prefixes: set[str]) -> None:
    kind = event["type"]
    own = {name for name in event if ":" in name}
    assert {name.split(":")[0] for name in own} <= prefixes
    if event.get("action") == "ADD" and kind == "ObjectEvent":
        own.add("ilmd")
    assert event.keys() - own <= _FIELDS[kind]
    assert _REQUIRED[kind] <= event.keys()
    assert event["eventTimeZoneOffset"] == "+00:00"
    datetime.fromisoformat(event["eventTime"])
    assert event.get("action", "ADD") in {"ADD", "OBSERVE", "DELETE"}
    assert event["bizStep"] in _STEPS
    assert event.get("disposition", "active") in _DISPOSITIONS
    for uri in [event["eventID"], *event.get("epcList", []), *event.get("childEPCs", [])]:
        assert _URI.fullmatch(uri)
    amounts = [
        one for name in event if name.lower().endswith("quantitylist") for one in event[name]
    ]
    if kind in {"ObjectEvent", "TransactionEvent"}:
        assert event.get("epcList") or amounts
    for amount in amounts:
        assert _URI.fullmatch(amount["epcClass"])
        assert amount.keys() <= {"epcClass", "quantity", "uom"}
        assert re.fullmatch("[A-Z0-9]{2,3}", amount.get("uom", "KGM"))
    for name, side in (("sourceList", "source"), ("destinationList", "destination")):
        for party in event.get(name, []):
            assert party["type"] in {"owning_party", "possessing_party"}
            assert _URI.fullmatch(party[side])
    for element in event.get("sensorElementList", []):
        assert all(report["type"] for report in element["sensorReport"])

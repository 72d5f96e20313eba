"""Conversion of an EPCIS document from XML (versions 1.x and 2.0) to the JSON form of EPCIS 2.0.

The two bindings have the same fields. The differences that matter to `epcis_items` are handled
here. The schemas and paired examples are at https://github.com/gs1/EPCIS.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, Final
from xml.etree.ElementTree import Element

from passby.node.parsing.json_value import Json

_WRAPPERS: Final = frozenset({"extension", "baseExtension"})
"""Elements in which EPCIS 1.x nests the fields and event types that were added after 1.0."""
_LISTS: Final = frozenset({"childEPCs", "correctiveEventIDs"})
"""Containers that become arrays, besides those whose names end in "List"."""
_REPEATED: Final = frozenset({"sensorReport", "set", "unset"})
"""Elements that become arrays even if they occur once."""
_CBV_TERM: Final = re.compile(r"urn:epcglobal:cbv:(?:bizstep|disp|btt|sdt|er):(\w+)")
"""Matches a standard vocabulary URN, which JSON shortens to its last word."""


def epcis_from_xml(root: Element) -> Json | None:
    """Return the JSON form of an EPCIS document or query result, or None for any other XML."""
    bodies = list(_descendants(root, "EPCISBody", "resultsBody"))
    if not bodies:
        return None
    events = [
        _event(event)
        for event_list in _descendants(bodies[0], "EventList")
        for event in _fields(event_list)
        if _local_name(event).endswith("Event")
    ]
    elements = [
        {
            "id": element.get("id"),
            "attributes": [
                {"id": attribute.get("id"), "attribute": _text(attribute)}
                for attribute in _descendants(element, "attribute")
            ],
        }
        for element in _descendants(root, "VocabularyElement")
    ]
    return {
        "type": "EPCISDocument",
        "epcisHeader": {
            "epcisMasterData": {"vocabularyList": [{"vocabularyElementList": elements}]}
        },
        "epcisBody": {"eventList": events},
    }


def _event(element: Element) -> Json:
    event = _object(element) | {"type": _local_name(element)}
    if event["type"] == "QuantityEvent":  # replaced by quantity lists in EPCIS 1.1
        quantity = {name: event.pop(name) for name in ("epcClass", "quantity") if name in event}
        event |= {"type": "ObjectEvent", "action": "OBSERVE", "quantityList": [quantity]}
    return event


def _object(element: Element) -> Json:
    """Return an element's attributes and children by name. Repeated children become an array."""
    grouped: dict[str, list[Any]] = {}
    for child in _fields(element):
        if (value := _value(child)) != "":  # an empty or nil element is an absent field
            grouped.setdefault(child.tag, []).append(value)
    return _attributes(element) | {
        name: values if name in _REPEATED or len(values) > 1 else values[0]
        for name, values in grouped.items()
    }


def _value(element: Element) -> Any:
    if element.tag in _LISTS or (element.tag.endswith("List") and ":" not in element.tag):
        return [_value(child) for child in _fields(element)]
    text = _text(element)
    if len(element) or (_attributes(element) and not text):
        return _object(element)
    if "type" in element.attrib:  # a business transaction, source or destination
        return _attributes(element) | {element.tag: text}
    return _short_term(text)


def _attributes(element: Element) -> Json:
    return {
        name: _short_term(value.strip())
        for name, value in element.attrib.items()
        if not name.startswith(("xmlns", "xsi:"))
    }


def _short_term(text: str) -> str:
    match = _CBV_TERM.fullmatch(text)
    return match[1] if match else text


def _fields(element: Element) -> Iterator[Element]:
    for child in element:
        yield from _fields(child) if child.tag in _WRAPPERS else (child,)


def _descendants(element: Element, *names: str) -> Iterator[Element]:
    return (inner for inner in element.iter() if _local_name(inner) in names)


def _local_name(element: Element) -> str:
    return element.tag.rpartition(":")[2]


def _text(element: Element) -> str:
    return (element.text or "").strip()

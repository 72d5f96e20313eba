"""The EPCIS event id: a hash of the event's content that does not depend on its serialisation.

It follows the Core Business Vocabulary 2.0, section 8.9. The event's fields are concatenated in a
fixed order, as `name=value` without separators, and hashed. Values are normalised first:

    times        UTC, to the millisecond
    numbers      without insignificant zeros
    vocabulary   full URIs
    lists        sorted, each member with its name
    identifiers  as `gs1_keys.canonical_link` returns them
    extensions   `{namespace}name=value`, sorted, after all standard fields

Where the standard is ambiguous, this follows its authors' reference implementation
(github.com/RalphTro/epcis-event-hash-generator, version 1.9.3): a transaction's type precedes the
transaction, and transactions, parties and extension fields are sorted together.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from typing import Any, Final

from passby.node.features.items.standards.gs1_keys import canonical_link
from passby.node.parsing import times as _times
from passby.node.parsing.word_table_loader import lines_of, tables

_TABLES: Final = tables(__file__)

_CBV: Final = "https://ref.gs1.org/cbv/"
_VOC: Final = "https://gs1.org/voc/"
_PREFIXES: Final = {"cbv": _CBV, "gs1": _VOC, "epcis": "https://ref.gs1.org/epcis/"}
"""Namespace prefixes that the standard context of every EPCIS document declares."""
_TERM_PREFIXES: Final = {
    "bizStep": _CBV + "BizStep-",
    "disposition": _CBV + "Disp-",
    "set": _CBV + "Disp-",
    "unset": _CBV + "Disp-",
    "bizTransaction type": _CBV + "BTT-",
    "source type": _CBV + "SDT-",
    "destination type": _CBV + "SDT-",
    "component": _CBV + "Comp-",
    "sensorReport type": _VOC,
    "exception": _VOC,
}
"""Maps each field whose value may be a bare vocabulary term to the URI prefix that expands it."""
_LEGACY_TERM_PREFIXES: Final = {
    "urn:epcglobal:cbv:bizstep:": _CBV + "BizStep-",
    "urn:epcglobal:cbv:disp:": _CBV + "Disp-",
    "urn:epcglobal:cbv:btt:": _CBV + "BTT-",
    "urn:epcglobal:cbv:sdt:": _CBV + "SDT-",
}
_FIELD_ORDER: Final = _TABLES["order"].split()
_SORTED_WITH_EXTENSIONS: Final = ("bizTransactionList", "sourceList", "destinationList", "ilmd")
"""Standard fields that are hashed together with the extension fields, in lexical order."""
_NESTED_FIELD_ORDER: Final = {
    part: fields.split() for part, fields in lines_of(_TABLES["within"]).items()
}
_UNNAMED: Final = frozenset({"bizTransaction", "source", "destination"})
"""Nested objects whose own field name is left out of the hashed text."""
_TIME_FIELDS: Final = frozenset({"eventTime", "time", "startTime", "endTime"})
_NUMBER: Final = re.compile(r"[+-]?[0-9]+(?:\.[0-9]*)?(?:[eE][+-]?[0-9]{1,2})?")
_MS: Final = timedelta(milliseconds=1)


def event_id(event: Mapping[str, Any], namespaces: Mapping[str, str] | None = None) -> str:
    """Return the CBV 2.0 hash id of an EPCIS event: `ni:///sha-256;...?ver=CBV2.0`.

    Args:
        event: the event as parsed JSON. Its `eventID`, `recordTime` and `errorDeclaration` are not
            hashed.
        namespaces: maps the prefixes of extension fields to the URIs in the document's context.
    """
    digest = sha256(hashed_text(event, namespaces).encode("utf-8", "replace")).hexdigest()
    return f"ni:///sha-256;{digest}?ver=CBV2.0"


def hashed_text(event: Mapping[str, Any], namespaces: Mapping[str, str] | None = None) -> str:
    """Return the canonical text (pre-hash string) of an event, which `event_id` hashes."""
    return _EventText(namespaces or {}).of_event(event)


class _EventText:
    """Serialises an EPCIS event into the canonical text from which its id is hashed."""

    def __init__(self, namespaces: Mapping[str, str]) -> None:
        self._namespaces = {**_PREFIXES, **namespaces}

    def of_event(self, event: Mapping[str, Any]) -> str:
        parts = [f"eventType={self._expand(str(event.get('type', '')))}"]
        parts += [self._field(name, event[name]) for name in _FIELD_ORDER if name in event]
        others = [
            self._field(name, event[name]) for name in _SORTED_WITH_EXTENSIONS if name in event
        ]
        return "".join([*parts, *sorted([*others, *self._extension_texts(event)])])

    def _field(self, name: str, value: Any) -> str:
        """Return the canonical text of a standard field, or "" if the field is empty."""
        if name == "ilmd" and isinstance(value, Mapping):
            content = "".join(sorted(self._extension_texts(value)))
            return name + content if content else ""
        if name.endswith(("List", "EPCs")):
            member = _element_name(name)
            members = value if isinstance(value, list) else [value]
            content = "".join(sorted(self._part(member, element) for element in members))
            return name + content if content else ""
        if isinstance(value, list):
            return "".join(sorted(self._part(name, element) for element in value))
        return self._part(name, value)

    def _part(self, name: str, value: Any, parent: str = "") -> str:
        """Return the canonical text of a scalar value or a nested object."""
        if not isinstance(value, Mapping):
            text = self._value(name, value, parent)
            return f"{name}={text}" if text else ""
        order = _NESTED_FIELD_ORDER.get(name, ())
        parts: list[str] = []
        for field in order:
            field_value = value.get(field)
            members = (
                field_value
                if isinstance(field_value, list)
                else []
                if field_value is None
                else [field_value]
            )
            parts += sorted(self._part(field, member, name) for member in members)
        text = "".join([*parts, *sorted(self._extension_texts(value))])
        return text if name in _UNNAMED or not text else name + text

    def _extension_texts(self, fields: Mapping[str, Any]) -> list[str]:
        """Return the canonical text of each extension field, including its nested fields."""
        parts: list[str] = []
        for name, value in fields.items():
            prefix, colon, local = name.partition(":")
            if not colon or name == "rdfs:comment":
                continue
            expanded_name = (
                f"{{{self._namespaces[prefix]}}}{local}" if prefix in self._namespaces else name
            )
            for element in value if isinstance(value, list) else [value]:
                if isinstance(element, Mapping):
                    parts.append(expanded_name + "".join(sorted(self._extension_texts(element))))
                else:
                    text = self._value(name, element)
                    parts.append(f"{expanded_name}={text}" if text else expanded_name)
        return parts

    def _value(self, name: str, value: Any, parent: str = "") -> str:
        text = ("" if value is None else str(value)).strip()
        if name in _TIME_FIELDS:
            return _normalise_time(text)
        uri_prefix = _TERM_PREFIXES.get(f"{parent} {name}") or _TERM_PREFIXES.get(name)
        if uri_prefix and text and ":" not in text:
            return uri_prefix + text
        for old, new in _LEGACY_TERM_PREFIXES.items():
            text = text.replace(old, new)
        if _NUMBER.fullmatch(text):
            number = float(text)
            return str(int(number) if number.is_integer() else number)
        return canonical_link(text) or self._expand(text)

    def _expand(self, text: str) -> str:
        """Expand a `prefix:name` URI if its prefix is declared. Other text is unchanged."""
        prefix, colon, local = text.partition(":")
        return self._namespaces[prefix] + local if colon and prefix in self._namespaces else text


def _element_name(name: str) -> str:
    """Return the element name of an EPCIS list field, such as "epc" for "epcList"."""
    if name.endswith(("EPCList", "EPCs")) or name == "epcList":
        return "epc"
    return "quantityElement" if name.lower().endswith("quantitylist") else name[:-4]


def _normalise_time(text: str) -> str:
    """Convert an ISO 8601 time to UTC, rounded to the millisecond. Other text is unchanged."""
    try:
        moment = datetime.fromisoformat(text)
        moment = moment.replace(tzinfo=moment.tzinfo or _times.local_zone()).astimezone(UTC)
        remainder = timedelta(microseconds=moment.microsecond % 1000)
        moment += _MS - remainder if remainder * 2 >= _MS else -remainder
    except (ValueError, OverflowError):
        return text
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")

"""Export of an item history as EPCIS 2.0, the GS1 standard for supply chain events.

Each item event becomes one EPCIS event, using the terms in `epcis_vocabulary`. The original event
is embedded in an extension field, so that `epcis_import` can restore the history exactly. This
module also computes EPCIS event ids.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from typing import Any, Final

from passby.ledger.item_provenance import ThingHistory, encode_history
from passby.node.features.items.standards.epcis_vocabulary import (
    CONTEXT,
    MEASURES,
    NAMESPACES,
    STEP,
    WORDINGS,
    kind_uri,
    named,
    thing_uri,
    to_base64,
)
from passby.node.features.items.standards.gs1_keys import canonical_link
from passby.node.parsing.epoch_ms import from_ms
from passby.node.parsing.json_value import Json
from passby.node.parsing.table_loader import lines_of, tables
from passby.protocol.item_events import LEAVING, Happened, Life, LifeStep, encode_steps, live
from passby.protocol.product_description import Detail, Product
from passby.protocol.units import Unit

PROOF: Final = "passby:proof"
"""Name of the document field with the signed ledger entries that prove the history.

Its value is in the encoding of `ledger.item_provenance`, in base64url.
"""
_LAST_MS: Final = 253_402_300_799_999
"""The end of the year 9999, to which later times are clamped.

Later times cannot be formatted. The embedded event keeps the true time.
"""


def epcis_document(
    steps: Sequence[LifeStep], now_ms: int, proof: ThingHistory | None = None
) -> Json:
    """Return an item history as an EPCIS document, ready to be serialised as JSON.

    Owners are identified by their position in the history, never by name or key. A `proof` lets
    anyone verify each owner's signature, but it reveals the owners' chains.

    Args:
        steps: the events of one history. Withheld payloads stay withheld.
        now_ms: the document's creation time in Unix milliseconds. It affects no event or event id.
        proof: a history whose signed entries are embedded. Its own steps are not included.

    Raises:
        RemoteError: the steps do not form a valid history.
    """
    life: Life | None = None
    events: list[Json] = []
    for step in steps:
        previous, life = life, live((step,), life)
        events.append(_event(step, previous or life, life))
    document: Json = {
        "@context": [CONTEXT, dict(NAMESPACES)],
        "type": "EPCISDocument",
        "schemaVersion": "2.0",
        "creationDate": _iso_time(now_ms),
        "epcisBody": {"eventList": events},
    }
    if proof is not None:
        document[PROOF] = to_base64(encode_history(proof._replace(steps=())))
    return document


def _event(step: LifeStep, previous: Life, life: Life) -> Json:
    wording = WORDINGS[step.event.kind]
    event: Json = {
        "type": wording.event,
        "eventTime": _iso_time(step.event.at_ms),
        "eventTimeZoneOffset": "+00:00",
        "action": wording.action,
        "bizStep": wording.step,
        "disposition": wording.disposition,
    }
    event |= _subject_fields(step, previous, life)
    if step.event.kind is Happened.USED and life.amount == 0:
        event |= {"action": "DELETE", "disposition": "dispensed"}
    event |= _payload_fields(step)
    event[STEP] = to_base64(encode_steps([step]))
    event = {name: value for name, value in event.items() if value not in ("", [], None)}
    return {"eventID": event_id(event, NAMESPACES), **event}


def _subject_fields(step: LifeStep, previous: Life, life: Life) -> Json:
    """Return the EPCIS fields that identify an event's item, quantity and owners."""
    kind, amount = step.event.kind, step.event.amount
    match kind:
        case Happened.SPLIT | Happened.SPLIT_OFF | Happened.MERGED | Happened.MERGED_INTO:
            return _moved(step, previous, life)
        case Happened.PART_IN | Happened.PART_OUT:
            return _part(step, life)
        case Happened.RECEIVED:
            owner = named(life.thing) + "#owner-"
            return _things(life, amount) | {
                "bizTransactionList": [
                    {"type": "recadv", "bizTransaction": named(ref)}
                    for ref in step.event.refs or (step.id,)
                ],
                "sourceList": [{"type": "owning_party", "source": f"{owner}{previous.owners}"}],
                "destinationList": [
                    {"type": "owning_party", "destination": f"{owner}{life.owners}"}
                ],
            }
        case Happened.HANDED_ON:
            owner = f"{named(previous.thing)}#owner-{previous.owners}"
            return _things(previous, amount) | {
                "sourceList": [{"type": "possessing_party", "source": owner}]
            }
        case _:
            return _things(previous, amount if kind in LEAVING else life.amount)


def _things(life: Life, amount: int) -> Json:
    """Return `epcList` for a serialised or single item, and `quantityList` for any other."""
    product = life.product
    if product and (product.serial or (product.unit is Unit.PIECE and life.whole == 1)):
        amount_field = {} if product.unit is Unit.PIECE else {"passby:amount": amount}
        return {"epcList": [thing_uri(product, life.thing)], **amount_field}
    return {"quantityList": [_quantity(life, kind_uri(product, life.thing), amount)]}


def _quantity(life: Life, uri: str, amount: int) -> Json:
    if life.product is None:
        return {"epcClass": uri}  # The description is withheld, so the unit is unknown.
    unit = life.product.unit
    # EPCIS counts pieces if no unit is given.
    unit_field = {} if unit is Unit.PIECE else {"uom": unit.value}
    return {"epcClass": uri, "quantity": amount, **unit_field}


def _moved(step: LifeStep, before: Life, life: Life) -> Json:
    """Return the EPCIS input and output lists for a split or merge, with items named by id."""
    kind, amount, refs = step.event.kind, step.event.amount, step.event.refs
    other_side = [_quantity(before, named(ref), amount) for ref in refs[:1]]
    own_side = [_quantity(life, named(before.thing), amount)]
    match kind:
        case Happened.SPLIT_OFF:
            sides = own_side, [_quantity(life, named(life.thing), amount)]
        case Happened.MERGED:
            sides = other_side, own_side
        case _:
            sides = own_side, other_side
    transformation_id = refs[0] if kind is Happened.SPLIT and refs else step.id
    return {
        "inputQuantityList": sides[0],
        "outputQuantityList": sides[1],
        "transformationID": named(transformation_id),
    }


def _part(step: LifeStep, life: Life) -> Json:
    """Return the EPCIS parent and child for an event that fits or removes a part.

    A part that is not an item itself is identified by the event's id.
    """
    payload = step.said
    part = payload.thing if isinstance(payload, Detail) else None
    return {
        "parentID": thing_uri(life.product, life.thing),
        "childEPCs": [named(part or step.id)],
    }


def _payload_fields(step: LifeStep) -> Json:
    """Return an event's payload as readable EPCIS fields, or nothing if it is withheld."""
    payload = step.said
    match payload:
        case Product():
            fields: dict[str, Any] = {
                "passby:name": payload.name,
                "passby:brand": payload.brand,
                "passby:model": payload.model,
                "cbvmda:lotNumber": payload.batch,
                "cbvmda:bestBeforeDate": _iso_date(payload.best_before_ms),
            }
            fields = {name: value for name, value in fields.items() if value}
            return {"ilmd": fields} if step.event.kind is Happened.MADE else fields
        case Detail():
            return {
                "passby:text": payload.text,
                "passby:what": payload.what,
                **_sensor_fields(step, payload),
            }
        case None:
            return {}


def _sensor_fields(step: LifeStep, detail: Detail) -> Json:
    if step.event.kind is not Happened.MEASURED or detail.value is None:
        return {}
    unit = detail.unit or ""
    report = {"type": MEASURES.get(unit, "passby:measurement"), "value": detail.value, "uom": unit}
    return {
        "sensorElementList": [
            {"sensorReport": [{name: value for name, value in report.items() if value != ""}]}
        ]
    }


def _iso_date(at_ms: int | None) -> str | None:
    return None if at_ms is None else _iso_time(at_ms)[:10]


def _iso_time(at_ms: int) -> str:
    moment = from_ms(min(at_ms, _LAST_MS), UTC).replace(tzinfo=None)
    return moment.isoformat(timespec="milliseconds") + "Z"


# The EPCIS event id: a hash of the event's content that does not depend on its serialisation.
#
# It follows the Core Business Vocabulary 2.0, section 8.9. The event's fields are concatenated in a
# fixed order, as `name=value` without separators, and hashed. Values are normalised first:
#
#     times        UTC, to the millisecond
#     numbers      without insignificant zeros
#     vocabulary   full URIs
#     lists        sorted, each member with its name
#     identifiers  as `gs1_keys.canonical_link` returns them
#     extensions   `{namespace}name=value`, sorted, after all standard fields
#
# Where the standard is ambiguous, this follows its authors' reference implementation
# (github.com/RalphTro/epcis-event-hash-generator, version 1.9.3): a transaction's type precedes the
# transaction, and transactions, parties and extension fields are sorted together.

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
        return "".join([*parts, *sorted([*others, *self._own(event)])])

    def _field(self, name: str, value: Any) -> str:
        """Return the canonical text of a standard field, or "" if the field is empty."""
        if name == "ilmd" and isinstance(value, Mapping):
            content = "".join(sorted(self._own(value)))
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
        text = "".join([*parts, *sorted(self._own(value))])
        return text if name in _UNNAMED or not text else name + text

    def _own(self, fields: Mapping[str, Any]) -> list[str]:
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
                    parts.append(expanded_name + "".join(sorted(self._own(element))))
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
        moment = datetime.fromisoformat(text).astimezone(UTC)
        remainder = timedelta(microseconds=moment.microsecond % 1000)
        moment += _MS - remainder if remainder * 2 >= _MS else -remainder
    except (ValueError, OverflowError):
        return text
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")

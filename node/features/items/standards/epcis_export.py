"""The life of a thing as a document of EPCIS 2.0, in which trade and industry tell what happened.

Each event of the life is one event there, in the words that `epcis_words` lists. Beside them stands
the step itself in an own field, so that `epcis_in` gets back the same life, word for word.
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
"""The signed entries that bear a life out, as `ledger.thing_history` writes them, in base64url."""
_LAST_MS: Final = 253_402_300_799_999
"""The end of the year 9999, after which no time can be written. The step keeps the true one."""


def epcis_document(
    steps: Sequence[LifeStep], now_ms: int, proof: ThingHistory | None = None
) -> Json:
    """Return a life as an EPCIS document, ready for JSON.

    Owners stand there by their number, never by name or key. With a `proof` anybody can check that
    each has signed, and sees which chains are theirs.

    Args:
        steps: of one life; words that are withheld stay so.
        now_ms: when the document is made, Unix milliseconds. It changes no event and no id.
        proof: whose signed entries go along; its steps do not.

    Raises:
        RemoteError: steps that do not follow each other.
    """
    life: Life | None = None
    events: list[Json] = []
    for step in steps:
        before, life = life, live((step,), life)
        events.append(_event(step, before or life, life))
    document: Json = {
        "@context": [CONTEXT, dict(NAMESPACES)],
        "type": "EPCISDocument",
        "schemaVersion": "2.0",
        "creationDate": _time(now_ms),
        "epcisBody": {"eventList": events},
    }
    if proof is not None:
        document[PROOF] = to_base64(encode_history(proof._replace(steps=())))
    return document


def _event(step: LifeStep, before: Life, life: Life) -> Json:
    wording = WORDINGS[step.event.kind]
    event: Json = {
        "type": wording.event,
        "eventTime": _time(step.event.at_ms),
        "eventTimeZoneOffset": "+00:00",
        "action": wording.action,
        "bizStep": wording.step,
        "disposition": wording.disposition,
    }
    event |= _about(step, before, life)
    if step.event.kind is Happened.USED and life.amount == 0:
        event |= {"action": "DELETE", "disposition": "dispensed"}
    event |= _said(step)
    event[STEP] = to_base64(encode_steps([step]))
    event = {name: value for name, value in event.items() if value not in ("", [], None)}
    return {"eventID": event_id(event, NAMESPACES), **event}


def _about(step: LifeStep, before: Life, life: Life) -> Json:
    """Return which thing an event is about, how much of it, and whose it was."""
    kind, amount = step.event.kind, step.event.amount
    match kind:
        case Happened.SPLIT | Happened.SPLIT_OFF | Happened.MERGED | Happened.MERGED_INTO:
            return _moved(step, before, life)
        case Happened.PART_IN | Happened.PART_OUT:
            return _part(step, life)
        case Happened.RECEIVED:
            owner = named(life.thing) + "#owner-"
            return _things(life, amount) | {
                "bizTransactionList": [
                    {"type": "recadv", "bizTransaction": named(ref)}
                    for ref in step.event.refs or (step.id,)
                ],
                "sourceList": [{"type": "owning_party", "source": f"{owner}{before.owners}"}],
                "destinationList": [
                    {"type": "owning_party", "destination": f"{owner}{life.owners}"}
                ],
            }
        case Happened.HANDED_ON:
            owner = f"{named(before.thing)}#owner-{before.owners}"
            return _things(before, amount) | {
                "sourceList": [{"type": "possessing_party", "source": owner}]
            }
        case _:
            return _things(before, amount if kind in LEAVING else life.amount)


def _things(life: Life, amount: int) -> Json:
    """Return a thing by its own number where it has one, else as an amount of its kind."""
    product = life.product
    if product and (product.serial or (product.unit is Unit.PIECE and life.whole == 1)):
        counted = {} if product.unit is Unit.PIECE else {"passby:amount": amount}
        return {"epcList": [thing_uri(product, life.thing)], **counted}
    return {"quantityList": [_quantity(life, kind_uri(product, life.thing), amount)]}


def _quantity(life: Life, uri: str, amount: int) -> Json:
    if life.product is None:
        return {"epcClass": uri}  # nobody is told in what it is counted
    unit = life.product.unit
    # Without a unit, EPCIS counts pieces.
    counted = {} if unit is Unit.PIECE else {"uom": unit.value}
    return {"epcClass": uri, "quantity": amount, **counted}


def _moved(step: LifeStep, before: Life, life: Life) -> Json:
    """Return what went from one vessel into another, each by the id of its life."""
    kind, amount, refs = step.event.kind, step.event.amount, step.event.refs
    other = [_quantity(before, named(ref), amount) for ref in refs[:1]]
    own = [_quantity(life, named(before.thing), amount)]
    match kind:
        case Happened.SPLIT_OFF:
            sides = own, [_quantity(life, named(life.thing), amount)]
        case Happened.MERGED:
            sides = other, own
        case _:
            sides = own, other
    new = refs[0] if kind is Happened.SPLIT and refs else step.id
    return {
        "inputQuantityList": sides[0],
        "outputQuantityList": sides[1],
        "transformationID": named(new),
    }


def _part(step: LifeStep, life: Life) -> Json:
    """Return which part was put in or taken out; one without a life of its own by this event."""
    said = step.said
    part = said.thing if isinstance(said, Detail) else None
    return {
        "parentID": thing_uri(life.product, life.thing),
        "childEPCs": [named(part or step.id)],
    }


def _said(step: LifeStep) -> Json:
    """Return the words of an event in fields that people and programs can read."""
    said = step.said
    match said:
        case Product():
            fields: dict[str, Any] = {
                "passby:name": said.name,
                "passby:brand": said.brand,
                "passby:model": said.model,
                "cbvmda:lotNumber": said.batch,
                "cbvmda:bestBeforeDate": _day(said.best_before_ms),
            }
            fields = {name: value for name, value in fields.items() if value}
            return {"ilmd": fields} if step.event.kind is Happened.MADE else fields
        case Detail():
            return {"passby:text": said.text, "passby:what": said.what, **_measured(step, said)}
        case None:
            return {}


def _measured(step: LifeStep, said: Detail) -> Json:
    if step.event.kind is not Happened.MEASURED or said.value is None:
        return {}
    unit = said.unit or ""
    report = {"type": MEASURES.get(unit, "passby:measurement"), "value": said.value, "uom": unit}
    return {"sensorElementList": [{"sensorReport": [{k: v for k, v in report.items() if v != ""}]}]}


def _day(at_ms: int | None) -> str | None:
    return None if at_ms is None else _time(at_ms)[:10]


def _time(at_ms: int) -> str:
    moment = from_ms(min(at_ms, _LAST_MS), UTC).replace(tzinfo=None)
    return moment.isoformat(timespec="milliseconds") + "Z"


# The id of an EPCIS event: a hash of what it says, however it is written.
#
# It is that of the Core Business Vocabulary 2.0, section 8.9. The fields of the event stand behind
# each other in a fixed order, as `name=value` without anything between them, and are hashed:
#
#     times       in UTC, to the millisecond        numbers   without zeros that say nothing
#     words       of the standard as full URIs      lists     sorted, each member with its name
#     things      as `gs1_keys.canonical_link`
#     own fields  `{namespace}name=value`, sorted, last
#
# What the standard's text leaves open is as its authors' own generator has it
# (github.com/RalphTro/epcis-event-hash-generator, version 1.9.3): the type of a transaction stands
# before it, and transactions, parties and own fields are sorted together.

_TABLES: Final = tables(__file__)

_CBV: Final = "https://ref.gs1.org/cbv/"
_VOC: Final = "https://gs1.org/voc/"
_PREFIXES: Final = {"cbv": _CBV, "gs1": _VOC, "epcis": "https://ref.gs1.org/epcis/"}
"""What the context of every EPCIS document declares."""
_WORDS: Final = {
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
"""Field whose value can be a bare word -> what it is short for."""
_OLD_WORDS: Final = {
    "urn:epcglobal:cbv:bizstep:": _CBV + "BizStep-",
    "urn:epcglobal:cbv:disp:": _CBV + "Disp-",
    "urn:epcglobal:cbv:btt:": _CBV + "BTT-",
    "urn:epcglobal:cbv:sdt:": _CBV + "SDT-",
}
_ORDER: Final = _TABLES["order"].split()
_SORTED: Final = ("bizTransactionList", "sourceList", "destinationList", "ilmd")
"""They stand among the own fields, in the order of their letters."""
_WITHIN: Final = {part: fields.split() for part, fields in lines_of(_TABLES["within"]).items()}
_UNNAMED: Final = frozenset({"bizTransaction", "source", "destination"})
"""Parts whose own name is left out."""
_TIMES: Final = frozenset({"eventTime", "time", "startTime", "endTime"})
_NUMBER: Final = re.compile(r"[+-]?[0-9]+(?:\.[0-9]*)?(?:[eE][+-]?[0-9]{1,2})?")
_MS: Final = timedelta(milliseconds=1)


def event_id(event: Mapping[str, Any], namespaces: Mapping[str, str] | None = None) -> str:
    """Return the id of an event, `ni:///sha-256;...?ver=CBV2.0`.

    Args:
        event: as JSON has it. Its `eventID`, `recordTime` and `errorDeclaration` are not hashed.
        namespaces: prefixes of own fields -> what they are short for, as the context has them.
    """
    digest = sha256(hashed_text(event, namespaces).encode("utf-8", "replace")).hexdigest()
    return f"ni:///sha-256;{digest}?ver=CBV2.0"


def hashed_text(event: Mapping[str, Any], namespaces: Mapping[str, str] | None = None) -> str:
    """Return what is hashed; see `event_id`."""
    return _EventText(namespaces or {}).of_event(event)


class _EventText:
    """Writes the parts of an event as they are hashed."""

    def __init__(self, namespaces: Mapping[str, str]) -> None:
        self._spaces = {**_PREFIXES, **namespaces}

    def of_event(self, event: Mapping[str, Any]) -> str:
        parts = [f"eventType={self._full(str(event.get('type', '')))}"]
        parts += [self._field(name, event[name]) for name in _ORDER if name in event]
        others = [self._field(name, event[name]) for name in _SORTED if name in event]
        return "".join([*parts, *sorted([*others, *self._own(event)])])

    def _field(self, name: str, value: Any) -> str:
        """Return a field of the standard; empty if nothing stands in it."""
        if name == "ilmd" and isinstance(value, Mapping):
            within = "".join(sorted(self._own(value)))
            return name + within if within else ""
        if name.endswith(("List", "EPCs")):
            member = _member(name)
            members = value if isinstance(value, list) else [value]
            within = "".join(sorted(self._part(member, one) for one in members))
            return name + within if within else ""
        if isinstance(value, list):
            return "".join(sorted(self._part(name, one) for one in value))
        return self._part(name, value)

    def _part(self, name: str, value: Any, within: str = "") -> str:
        """Return a single value, or a part with fields of its own."""
        if not isinstance(value, Mapping):
            text = self._value(name, value, within)
            return f"{name}={text}" if text else ""
        order = _WITHIN.get(name, ())
        found: list[str] = []
        for field in order:
            held = value.get(field)
            members = held if isinstance(held, list) else [] if held is None else [held]
            found += sorted(self._part(field, one, name) for one in members)
        text = "".join([*found, *sorted(self._own(value))])
        return text if name in _UNNAMED or not text else name + text

    def _own(self, fields: Mapping[str, Any]) -> list[str]:
        """Return fields that are not the standard's, each with the fields in it."""
        found: list[str] = []
        for name, value in fields.items():
            prefix, colon, local = name.partition(":")
            if not colon or name == "rdfs:comment":
                continue
            full = f"{{{self._spaces[prefix]}}}{local}" if prefix in self._spaces else name
            for one in value if isinstance(value, list) else [value]:
                if isinstance(one, Mapping):
                    found.append(full + "".join(sorted(self._own(one))))
                else:
                    text = self._value(name, one)
                    found.append(f"{full}={text}" if text else full)
        return found

    def _value(self, name: str, value: Any, within: str = "") -> str:
        text = ("" if value is None else str(value)).strip()
        if name in _TIMES:
            return _utc(text)
        word = _WORDS.get(f"{within} {name}") or _WORDS.get(name)
        if word and text and ":" not in text:
            return word + text
        for old, new in _OLD_WORDS.items():
            text = text.replace(old, new)
        if _NUMBER.fullmatch(text):
            number = float(text)
            return str(int(number) if number.is_integer() else number)
        return canonical_link(text) or self._full(text)

    def _full(self, text: str) -> str:
        """Return a URI that is shortened by a declared prefix in full."""
        prefix, colon, local = text.partition(":")
        return self._spaces[prefix] + local if colon and prefix in self._spaces else text


def _member(name: str) -> str:
    """Return what a member of a list is called."""
    if name.endswith(("EPCList", "EPCs")) or name == "epcList":
        return "epc"
    return "quantityElement" if name.lower().endswith("quantitylist") else name[:-4]


def _utc(text: str) -> str:
    """Return a time in UTC to the millisecond, rounded; as it is if it is none."""
    try:
        moment = datetime.fromisoformat(text).astimezone(UTC)
        rest = timedelta(microseconds=moment.microsecond % 1000)
        moment += _MS - rest if rest * 2 >= _MS else -rest
    except (ValueError, OverflowError):
        return text
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")

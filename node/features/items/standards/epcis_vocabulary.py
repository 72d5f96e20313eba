"""EPCIS 2.0 terms for item events, URIs for items, and helpers for imported JSON."""

from __future__ import annotations

import math
import re
import unicodedata
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Container, Mapping, Sequence
from datetime import datetime, time, tzinfo
from typing import Any, Final, NamedTuple

from passby.node.features.items.standards.gs1_keys import BATCH, GTIN, HOST, SERIAL, path_of
from passby.node.parsing.epoch_ms import to_ms
from passby.node.parsing.word_table_loader import meanings_of, tables
from passby.protocol.item_event_payloads import Product
from passby.protocol.item_events import ItemEventKind

_TABLES: Final = tables(__file__)

CONTEXT: Final = "https://ref.gs1.org/standards/epcis/2.0.0/epcis-context.jsonld"
OWN_FIELDS: Final = "urn:passby:life:"
"""Namespace URI of the `passby:` prefix, used for extension fields that EPCIS lacks."""
MASTER_DATA: Final = "urn:epcglobal:cbv:mda:"
NAMESPACES: Final = {"passby": OWN_FIELDS, "cbvmda": MASTER_DATA}
STEP: Final = "passby:step"
"""Name of the extension field that embeds the original item event, in base64url.

The encoding is that of `protocol.item_events`.
"""
DESCRIBED: Final = "passby:described"
"""Name of the field that maps item URIs to product attributes in an event converted from UNTP."""


class Wording(NamedTuple):
    """The EPCIS event type, action, business step and disposition for a kind of item event.

    Empty values are left out of the exported event.
    """

    event: str
    action: str
    step: str = ""
    disposition: str = ""


_OBJECT, _TRANSFORMATION = "ObjectEvent", "TransformationEvent"
WORDINGS: Final = {
    ItemEventKind.MADE: Wording(_OBJECT, "ADD", "commissioning", "active"),
    ItemEventKind.REGISTERED: Wording(_OBJECT, "OBSERVE", "stock_taking", "active"),
    ItemEventKind.RECEIVED: Wording("TransactionEvent", "ADD", "retail_selling", "retail_sold"),
    ItemEventKind.HANDED_ON: Wording(_OBJECT, "OBSERVE", "shipping", "in_transit"),
    ItemEventKind.SPLIT: Wording(_TRANSFORMATION, "", "repackaging"),
    ItemEventKind.SPLIT_OFF: Wording(_TRANSFORMATION, "", "repackaging"),
    ItemEventKind.MERGED: Wording(_TRANSFORMATION, "", "repackaging"),
    ItemEventKind.MERGED_INTO: Wording(_TRANSFORMATION, "", "repackaging"),
    ItemEventKind.USED: Wording(_OBJECT, "OBSERVE", "dispensing", "partially_dispensed"),
    ItemEventKind.WASTED: Wording(_OBJECT, "DELETE", "decommissioning", "disposed"),
    ItemEventKind.RECYCLED: Wording(_OBJECT, "DELETE", "decommissioning", "destroyed"),
    ItemEventKind.OPENED: Wording(_OBJECT, "OBSERVE", "unpacking", "container_open"),
    ItemEventKind.MEASURED: Wording(_OBJECT, "OBSERVE", "sensor_reporting"),
    ItemEventKind.REPAIRED: Wording(_OBJECT, "OBSERVE", "repairing"),
    ItemEventKind.PART_IN: Wording("AssociationEvent", "ADD", "installing"),
    ItemEventKind.PART_OUT: Wording("AssociationEvent", "DELETE", "removing"),
    ItemEventKind.LOST: Wording(_OBJECT, "OBSERVE", "stock_taking", "unavailable"),
    ItemEventKind.FOUND: Wording(_OBJECT, "OBSERVE", "stock_taking", "available"),
    ItemEventKind.DESCRIBED: Wording(_OBJECT, "OBSERVE", "inspecting"),
}

MEASURES: Final = meanings_of(_TABLES["measures"])

_GS1_TEXT: Final = re.compile(r"""[!"%&'()*+,\-./0-9:;<=>?A-Z_a-z]{1,20}""")
"""Matches a valid GS1 batch or serial number: up to 20 characters of "character set 82"."""


def is_gs1_text(text: str) -> bool:
    """Return whether a batch or serial number is valid in a GS1 barcode or link."""
    return _GS1_TEXT.fullmatch(text) is not None


def named(data: bytes) -> str:
    """Return the `ni:` URI (RFC 6920) for a SHA-256 hash, such as an item or entry id."""
    return "ni:///sha-256;" + to_base64(data)


def thing_uri(product: Product | None, thing: bytes) -> str:
    """Return the URI of a single item: a GS1 link with GTIN and serial number, or else its id."""
    if product and product.gtin and product.serial and is_gs1_text(product.serial):
        return HOST + path_of([(GTIN, product.gtin.zfill(14)), (SERIAL, product.serial)])
    return named(thing)


def kind_uri(product: Product | None, thing: bytes) -> str:
    """Return the GS1 link for an item's product and batch, or its id URI if it has no GTIN."""
    if product is None or product.gtin is None:
        return named(thing)
    pairs = [(GTIN, product.gtin.zfill(14))]
    if product.batch and is_gs1_text(product.batch):
        pairs.append((BATCH, product.batch))
    return HOST + path_of(pairs)


def to_base64(data: bytes) -> str:
    """Encode bytes as base64url without padding."""
    return urlsafe_b64encode(data).rstrip(b"=").decode("ascii")


def from_base64(text: str) -> bytes:
    """Decode base64url text, with or without padding."""
    return urlsafe_b64decode(text + "=" * (-len(text) % 4))


# Normalising text, numbers and dates from other programs into the forms that passby stores.

_CONTROL_CHARS: Final = re.compile("[\x00-\x1f\x7f-\x9f]")
"""Matches control characters, which can steer a terminal or pad a fixed-width field."""


def short_text(text: object, most: int = 64) -> str:
    """Normalise a string or number to one line of NFC text of at most `most` characters.

    Returns "" for a value of any other type.
    """
    if not isinstance(text, str | int | float) or isinstance(text, bool):
        return ""
    normalised = unicodedata.normalize("NFC", " ".join(_CONTROL_CHARS.sub(" ", str(text)).split()))
    return normalised.encode("utf-8", "ignore").decode()[:most].strip()


def listed(value: Any) -> Sequence[Any]:
    """Return a JSON-LD value as a list: a single value is wrapped, and None becomes `[]`."""
    return value if isinstance(value, list) else [] if value is None else [value]


def mapping(value: Any) -> Mapping[str, Any]:
    """Return `value` if it is a JSON object, and an empty mapping otherwise."""
    return value if isinstance(value, Mapping) else {}


FIELDS_MAX: Final = 60
"""Maximum number of a document's fields kept in an item's notes, each of up to 600 characters."""
_FIELD_CHARS_MAX: Final = 600
_FIELD_DEPTH_MAX: Final = 5
_BOOKKEEPING_FIELDS: Final = frozenset(
    {"type", "@type", "@context", "idScheme", "schemeID", "schemeId"}
)


def other_fields(said: Mapping[str, Any], taken: Container[str]) -> dict[str, str]:
    """Return a document's remaining fields as text for an item's notes.

    Fields named in `taken` and JSON-LD bookkeeping fields are skipped. The keys are readable labels
    such as "Country of production".
    """
    labelled = {
        short_text(_camel_to_words(name)).capitalize(): short_text(
            _flatten_to_text(value, 0), _FIELD_CHARS_MAX
        )
        for name, value in said.items()
        if name not in taken and name not in _BOOKKEEPING_FIELDS
    }
    return dict([pair for pair in labelled.items() if all(pair)][:FIELDS_MAX])


def _camel_to_words(name: str) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name.rpartition(":")[2]).lower()


def _flatten_to_text(value: Any, depth: int) -> str:
    if depth == _FIELD_DEPTH_MAX or value is None:
        return ""
    if isinstance(value, list):
        return "; ".join(
            dict.fromkeys(filter(None, (_flatten_to_text(element, depth + 1) for element in value)))
        )
    if not isinstance(value, Mapping):
        return str(value).lower() if isinstance(value, bool) else str(value)
    if "unknown" in (value.get("name"), value.get("countryName")):
        return ""  # a placeholder for a required but unknown value
    parts = [
        text if name in {"name", "id"} else f"{_camel_to_words(name)} {text}"
        for name, child in value.items()
        if name not in _BOOKKEEPING_FIELDS
        and not name.startswith(OWN_FIELDS)
        and not (name == "id" and "name" in value)
        and (text := _flatten_to_text(child, depth + 1))
    ]
    return ", ".join(parts)


def last_word(value: object) -> str:
    """Return the last segment of a vocabulary URI, such as "shipping". "" for a non-string."""
    return re.split(r"[-:/#]", value)[-1] if isinstance(value, str) else ""


def term(value: object) -> str:
    """Normalise a vocabulary term or URI for comparison: its last segment, in lower case."""
    text = unicodedata.normalize("NFKC", value) if isinstance(value, str) else ""
    return last_word(text.strip(" .")).casefold()


def as_number(value: object) -> float | None:
    """Return a number or numeric string as a finite float, or None for anything else."""
    if isinstance(value, bool) or not isinstance(value, int | float | str):
        return None
    try:
        number = float(value)
    except (ValueError, OverflowError):
        return None
    return number if math.isfinite(number) else None


def day_end_ms(text: object, zone: tzinfo) -> int | None:
    """Parse an ISO 8601 date or time to Unix milliseconds. A date means the end of that day.

    Returns None if the text is invalid or before 1970. `zone` applies if the text has no offset.
    """
    return _parse_ms(text, time(23, 59, 59, 999_000), zone)


def day_start_ms(text: object, zone: tzinfo) -> int | None:
    """Parse an ISO 8601 date or time to Unix milliseconds. A date means the start of that day.

    Returns None if the text is invalid or before 1970. `zone` applies if the text has no offset.
    """
    return _parse_ms(text, time(), zone)


def _parse_ms(text: object, default_time: time, zone: tzinfo) -> int | None:
    try:
        moment = datetime.fromisoformat(text if isinstance(text, str) else "")
        if "T" not in str(text):
            moment = datetime.combine(moment.date(), default_time)
        at_ms = to_ms(moment if moment.tzinfo else moment.replace(tzinfo=zone))
    except (ValueError, OverflowError):
        return None
    return at_ms if at_ms >= 0 else None

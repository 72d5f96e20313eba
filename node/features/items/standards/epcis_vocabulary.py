"""What EPCIS 2.0 calls the things that happen in a life, and how one names a thing there."""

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
from passby.node.parsing.table_loader import meanings_of, tables
from passby.protocol.item_events import Happened
from passby.protocol.product_description import Product

_TABLES: Final = tables(__file__)

CONTEXT: Final = "https://ref.gs1.org/standards/epcis/2.0.0/epcis-context.jsonld"
OWN_FIELDS: Final = "urn:passby:life:"
"""What `passby:` is short for: fields for what EPCIS has none for."""
MASTER_DATA: Final = "urn:epcglobal:cbv:mda:"
NAMESPACES: Final = {"passby": OWN_FIELDS, "cbvmda": MASTER_DATA}
STEP: Final = "passby:step"
"""The step itself, as bytes in base64url: `protocol.life` reads it."""
DESCRIBED: Final = "passby:described"
"""In an event that was one of UNTP: what each of its things is, by its URI."""


class Wording(NamedTuple):
    """How an event of a life stands in EPCIS; an empty word is left out."""

    event: str
    action: str
    step: str = ""
    disposition: str = ""


_OBJECT, _TRANSFORMATION = "ObjectEvent", "TransformationEvent"
WORDINGS: Final = {
    Happened.MADE: Wording(_OBJECT, "ADD", "commissioning", "active"),
    Happened.REGISTERED: Wording(_OBJECT, "OBSERVE", "stock_taking", "active"),
    Happened.RECEIVED: Wording("TransactionEvent", "ADD", "retail_selling", "retail_sold"),
    Happened.HANDED_ON: Wording(_OBJECT, "OBSERVE", "shipping", "in_transit"),
    Happened.SPLIT: Wording(_TRANSFORMATION, "", "repackaging"),
    Happened.SPLIT_OFF: Wording(_TRANSFORMATION, "", "repackaging"),
    Happened.MERGED: Wording(_TRANSFORMATION, "", "repackaging"),
    Happened.MERGED_INTO: Wording(_TRANSFORMATION, "", "repackaging"),
    Happened.USED: Wording(_OBJECT, "OBSERVE", "dispensing", "partially_dispensed"),
    Happened.WASTED: Wording(_OBJECT, "DELETE", "decommissioning", "disposed"),
    Happened.RECYCLED: Wording(_OBJECT, "DELETE", "decommissioning", "destroyed"),
    Happened.OPENED: Wording(_OBJECT, "OBSERVE", "unpacking", "container_open"),
    Happened.MEASURED: Wording(_OBJECT, "OBSERVE", "sensor_reporting"),
    Happened.REPAIRED: Wording(_OBJECT, "OBSERVE", "repairing"),
    Happened.PART_IN: Wording("AssociationEvent", "ADD", "installing"),
    Happened.PART_OUT: Wording("AssociationEvent", "DELETE", "removing"),
    Happened.LOST: Wording(_OBJECT, "OBSERVE", "stock_taking", "unavailable"),
    Happened.FOUND: Wording(_OBJECT, "OBSERVE", "stock_taking", "available"),
    Happened.DESCRIBED: Wording(_OBJECT, "OBSERVE", "inspecting"),
}

MEASURES: Final = meanings_of(_TABLES["measures"])

_CODE: Final = re.compile(r"""[!"%&'()*+,\-./0-9:;<=>?A-Z_a-z]{1,20}""")
"""Letters of a batch or serial number in GS1's codes ("character set 82")."""


def is_gs1_text(text: str) -> bool:
    """Tell whether a batch or serial number can stand in a code or link of GS1."""
    return _CODE.fullmatch(text) is not None


def named(data: bytes) -> str:
    """Return the URI of what has a SHA-256 for its id (RFC 6920)."""
    return "ni:///sha-256;" + to_base64(data)


def thing_uri(product: Product | None, thing: bytes) -> str:
    """Return what names one thing: its serial number, where it has one in GS1's form."""
    if product and product.gtin and product.serial and is_gs1_text(product.serial):
        return HOST + path_of([(GTIN, product.gtin.zfill(14)), (SERIAL, product.serial)])
    return named(thing)


def kind_uri(product: Product | None, thing: bytes) -> str:
    """Return what names all things of one kind or batch; the thing itself without a GTIN."""
    if product is None or product.gtin is None:
        return named(thing)
    pairs = [(GTIN, product.gtin.zfill(14))]
    if product.batch and is_gs1_text(product.batch):
        pairs.append((BATCH, product.batch))
    return HOST + path_of(pairs)


def to_base64(data: bytes) -> str:
    """Return bytes as letters that any URI can hold."""
    return urlsafe_b64encode(data).rstrip(b"=").decode("ascii")


def from_base64(text: str) -> bytes:
    """Return the bytes in `text`, as `to_base64` writes them."""
    return urlsafe_b64decode(text + "=" * (-len(text) % 4))


# Texts and days of other programs, brought into the form in which passby signs and keeps them.

_CONTROLS: Final = re.compile("[\x00-\x1f\x7f-\x9f]")
"""Letters that nobody sees: they steer terminals, or fill fields of a fixed width."""


def short_text(text: object, most: int = 64) -> str:
    """Return a text in NFC, on one line, and cut to `most` characters; empty if it is none."""
    if not isinstance(text, str | int | float) or isinstance(text, bool):
        return ""
    plain = unicodedata.normalize("NFC", " ".join(_CONTROLS.sub(" ", str(text)).split()))
    return plain.encode("utf-8", "ignore").decode()[:most].strip()


def listed(value: Any) -> Sequence[Any]:
    """Return a list as it is, and what stands alone as a list of one; JSON-LD allows both."""
    return value if isinstance(value, list) else [] if value is None else [value]


def mapping(value: Any) -> Mapping[str, Any]:
    """Return an object of JSON as it is, and an empty one for anything else."""
    return value if isinstance(value, Mapping) else {}


FIELDS_MAX: Final = 60
"""Fields of a document that are kept in the notes of a thing, each of up to 600 letters: a page."""
_FIELD_LETTERS: Final = 600
_FIELD_DEPTH: Final = 5
_FORMAL: Final = frozenset({"type", "@type", "@context", "idScheme", "schemeID", "schemeId"})


def other_fields(said: Mapping[str, Any], taken: Container[str]) -> dict[str, str]:
    """Return in words what has no field of its own, by its name: "Country of production"."""
    found = {
        short_text(_spaced(name)).capitalize(): short_text(_words(value, 0), _FIELD_LETTERS)
        for name, value in said.items()
        if name not in taken and name not in _FORMAL
    }
    return dict([one for one in found.items() if all(one)][:FIELDS_MAX])


def _spaced(name: str) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name.rpartition(":")[2]).lower()


def _words(value: Any, depth: int) -> str:
    if depth == _FIELD_DEPTH or value is None:
        return ""
    if isinstance(value, list):
        return "; ".join(dict.fromkeys(filter(None, (_words(one, depth + 1) for one in value))))
    if not isinstance(value, Mapping):
        return str(value).lower() if isinstance(value, bool) else str(value)
    if "unknown" in (value.get("name"), value.get("countryName")):
        return ""  # where a schema asks for what nobody knows
    told = [
        words if name in {"name", "id"} else f"{_spaced(name)} {words}"
        for name, one in value.items()
        if name not in _FORMAL
        and not name.startswith(OWN_FIELDS)
        and not (name == "id" and "name" in value)
        and (words := _words(one, depth + 1))
    ]
    return ", ".join(told)


def last_word(value: object) -> str:
    """Return a word of a vocabulary without what stands before it in a full URI."""
    return re.split(r"[-:/#]", value)[-1] if isinstance(value, str) else ""


def term(value: object) -> str:
    """Return such a word as it is compared: in small letters, without blanks or a full stop."""
    text = unicodedata.normalize("NFKC", value) if isinstance(value, str) else ""
    return last_word(text.strip(" .")).casefold()


def as_number(value: object) -> float | None:
    """Return a number, be it written as a text; None for anything else."""
    if isinstance(value, bool) or not isinstance(value, int | float | str):
        return None
    try:
        found = float(value)
    except (ValueError, OverflowError):
        return None
    return found if math.isfinite(found) else None


def day_end_ms(text: object, zone: tzinfo) -> int | None:
    """Return the last millisecond of a day, or the moment that is named; None if it is neither."""
    return _ms(text, time(23, 59, 59, 999_000), zone)


def day_start_ms(text: object, zone: tzinfo) -> int | None:
    """Return the first millisecond of a day, or the moment that is named."""
    return _ms(text, time(), zone)


def _ms(text: object, hour: time, zone: tzinfo) -> int | None:
    try:
        moment = datetime.fromisoformat(text if isinstance(text, str) else "")
        if "T" not in str(text):
            moment = datetime.combine(moment.date(), hour)
        found = to_ms(moment if moment.tzinfo else moment.replace(tzinfo=zone))
    except (ValueError, OverflowError):
        return None
    return found if found >= 0 else None

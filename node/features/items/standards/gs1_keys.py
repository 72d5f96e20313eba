"""Canonical links for GS1 identification keys of products, places and parties.

An EPCIS document can identify the same item by an EPC URI such as
`urn:epc:id:sgtin:4012345.011111.9876`, or by a Digital Link on any host. `canonical_link` maps both
to `https://id.gs1.org/01/.../21/9876`.

Sources: GS1 Digital Link URI Syntax 1.2, sections 4.3 to 4.11, and EPC Tag Data Standard 2.0,
section 6.
"""

from __future__ import annotations

import re
from typing import Final, NamedTuple
from urllib.parse import quote, unquote, urlsplit

from passby.node.parsing.gtin import check_digit
from passby.node.parsing.word_table_loader import meanings_of, tables

HOST: Final = "https://id.gs1.org"
GTIN, BATCH, SERIAL, VARIANT, THIRD_PARTY_SERIAL = "01", "10", "21", "22", "235"

QUALIFIERS: Final[dict[str, tuple[str, ...]]] = {
    "00": (),
    GTIN: (VARIANT, BATCH, SERIAL, THIRD_PARTY_SERIAL),
    "253": (),
    "255": (),
    "401": (),
    "402": (),
    "414": ("254", "7040"),
    "417": ("7040",),
    "8003": (),
    "8004": (),
    "8006": (VARIANT, BATCH, SERIAL),
    "8010": ("8011",),
    "8013": (),
    "8017": ("8019",),
    "8018": ("8019",),
}
"""Maps the application identifier of each primary key to the qualifiers that may follow it."""
SHORT_NAMES: Final = meanings_of(tables(__file__)["short_names"])
_MAKES_REDUNDANT: Final = {SERIAL: BATCH, THIRD_PARTY_SERIAL: BATCH}
"""Maps each qualifier that identifies a single item to the qualifier that it makes redundant."""


class _Scheme(NamedTuple):
    """The rule for converting one EPC URI scheme into a Digital Link with the primary key `key`."""

    key: str
    digits: int
    """Digits in company prefix plus reference. 0 means free text without a check digit."""
    qualifier: str = ""
    """Application identifier for the serial number. If empty, the serial is appended to the key."""
    first: str = ""


_SCHEMES: Final = {
    "sgtin": _Scheme(GTIN, 13, SERIAL),
    "lgtin": _Scheme(GTIN, 13, BATCH),
    "upui": _Scheme(GTIN, 13, THIRD_PARTY_SERIAL),
    "itip": _Scheme("8006", 13, SERIAL),
    "sscc": _Scheme("00", 17),
    "sgln": _Scheme("414", 12, "254"),
    "pgln": _Scheme("417", 12),
    "grai": _Scheme("8003", 12, first="0"),
    "gdti": _Scheme("253", 12),
    "sgcn": _Scheme("255", 12),
    "gsrn": _Scheme("8018", 17),
    "gsrnp": _Scheme("8017", 17),
    "gsin": _Scheme("402", 16),
    "giai": _Scheme("8004", 0),
    "ginc": _Scheme("401", 0),
    "cpi": _Scheme("8010", 0, "8011"),
}
_SCHEMES_WITH_INDICATOR: Final = frozenset({"sgtin", "lgtin", "upui", "itip", "sscc"})
"""EPC schemes in which the first digit of the reference moves in front of the company prefix."""
_EPC: Final = re.compile(r"urn:epc:(?:id|class|idpat):([a-z]+):([0-9]{6,12})\.(.*)")


def canonical_link(uri: str) -> str | None:
    """Return the canonical Digital Link for an EPC URI or Digital Link, or None for other URIs.

    Redundant qualifiers are dropped: the product variant, and the batch if there is a serial
    number.
    """
    if uri.startswith("urn:epc:"):
        return _link_from_epc(uri)
    pairs = link_path(uri)
    if pairs is None:
        return None
    (key, value), *qualifiers = pairs
    if key == GTIN:
        value = value.zfill(14)
    redundant = {VARIANT, *(_MAKES_REDUNDANT[ai] for ai, _ in qualifiers if ai in _MAKES_REDUNDANT)}
    return HOST + path_of(
        [(key, value), *(pair for pair in qualifiers if pair[0] not in redundant)]
    )


def link_path(uri: str) -> list[tuple[str, str]] | None:
    """Parse a Digital Link's path into (application identifier, value) pairs, primary key first.

    Returns None if `uri` is not a Digital Link. Short names such as "gtin" are accepted in any
    case, and so is a path prefix before the primary key.
    """
    try:
        parts = urlsplit(uri)
    except ValueError:
        return None
    if parts.scheme.lower() not in {"http", "https"}:
        return None
    segments = parts.path.rstrip("/").split("/")
    # Use the last segment that can be a primary key. Anything before it is the host's own path.
    for index in range(len(segments) - 2, 0, -2):
        identifiers = [SHORT_NAMES.get(segment.lower(), segment) for segment in segments[index::2]]
        if identifiers[0] in QUALIFIERS and set(identifiers[1:]) <= set(QUALIFIERS[identifiers[0]]):
            values = [unquote(segment) for segment in segments[index + 1 :: 2]]
            return list(zip(identifiers, values, strict=True)) if all(values) else None
    return None


def path_of(pairs: list[tuple[str, str]]) -> str:
    """Build a Digital Link path from (application identifier, value) pairs."""
    return "".join(f"/{ai}/{quote(value, safe=_SAFE_PUNCTUATION)}" for ai, value in pairs)


_SAFE_PUNCTUATION: Final = "'-.;=_"
"""Punctuation that GS1 allows in a value and that needs no percent-encoding in a path."""


def _link_from_epc(uri: str) -> str | None:
    """Convert an EPC URI to a Digital Link, or return None if it is invalid or unsupported."""
    match = _EPC.fullmatch(uri)
    scheme = _SCHEMES.get(match[1]) if match else None
    if match is None or scheme is None:
        return None
    company, reference, serial = match[2], *_split_reference(match[3], match[1], scheme)
    if scheme.digits:
        if match[1] in _SCHEMES_WITH_INDICATOR:
            company, reference = reference[:1] + company, reference[1:]
        digits = scheme.first + company + reference
        if not digits.isdecimal() or len(digits) != scheme.digits + len(scheme.first):
            return None
        value = digits + check_digit(digits)
    else:
        value = company + unquote(reference)
    if match[1] == "itip":
        pieces, _, serial = serial.partition(".")
        total, _, serial = serial.partition(".")
        value += pieces + total
    serial = "" if serial == "*" or (match[1] == "sgln" and serial == "0") else unquote(serial)
    if not scheme.qualifier:
        return HOST + path_of([(scheme.key, value + serial)])
    pairs = [(scheme.key, value), (scheme.qualifier, serial)]
    return HOST + path_of(pairs if serial else pairs[:1])


def _split_reference(rest: str, name: str, scheme: _Scheme) -> tuple[str, str]:
    """Split the part of an EPC URI after the company prefix into reference and serial number."""
    if scheme.digits:
        reference, _, serial = rest.partition(".")
        return reference, serial
    if name == "cpi":
        reference, _, serial = rest.rpartition(".")
        return reference, serial
    return rest, ""

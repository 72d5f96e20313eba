"""GS1's keys of things, places and parties, each as the one link that stands for it.

An EPCIS document names the same thing as `urn:epc:id:sgtin:4012345.011111.9876`, or as a Digital
Link of any host. `canonical_link` returns what both mean: `https://id.gs1.org/01/.../21/9876`.
Sources: GS1 Digital Link URI Syntax 1.2, sections 4.3 to 4.11; EPC Tag Data Standard 2.0,
section 6.
"""

from __future__ import annotations

import re
from typing import Final, NamedTuple
from urllib.parse import quote, unquote, urlsplit

from passby.node.parsing.gtin import check_digit
from passby.node.parsing.table_loader import meanings_of, tables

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
"""Application identifier of a key -> those that may follow it in the path."""
SHORT_NAMES: Final = meanings_of(tables(__file__)["short_names"])
_FINEST: Final = {SERIAL: BATCH, THIRD_PARTY_SERIAL: BATCH}
"""What names one thing -> what it makes needless."""


class _Scheme(NamedTuple):
    """How an EPC URI becomes a link: the key's number, its digits, and what its serial is."""

    key: str
    digits: int
    """Of company and reference together; 0: any letters, and no check digit."""
    qualifier: str = ""
    """Under which the serial stands; empty: it is written behind the key."""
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
_INDICATED: Final = frozenset({"sgtin", "lgtin", "upui", "itip", "sscc"})
"""The first digit of their reference stands before the company's."""
_EPC: Final = re.compile(r"urn:epc:(?:id|class|idpat):([a-z]+):([0-9]{6,12})\.(.*)")


def canonical_link(uri: str) -> str | None:
    """Return the one link for what an EPC URI or a Digital Link names; None for any other URI.

    It names no more than is needed: where there is a serial number, the batch is left out.
    """
    if uri.startswith("urn:epc:"):
        return _of_epc(uri)
    found = link_path(uri)
    if found is None:
        return None
    (key, value), *rest = found
    if key == GTIN:
        value = value.zfill(14)
    needless = {VARIANT, *(_FINEST[ai] for ai, _ in rest if ai in _FINEST)}
    return HOST + path_of([(key, value), *(one for one in rest if one[0] not in needless)])


def link_path(uri: str) -> list[tuple[str, str]] | None:
    """Return numbers and values in the path of a Digital Link, the key first; None if it is none.

    Words in place of numbers, capitals in them, and a path before the key are read as well.
    """
    try:
        parts = urlsplit(uri)
    except ValueError:
        return None
    if parts.scheme.lower() not in {"http", "https"}:
        return None
    steps = parts.path.rstrip("/").split("/")
    # The key is the last that can be one: what stands before it is the host's own business.
    for at in range(len(steps) - 2, 0, -2):
        numbers = [SHORT_NAMES.get(step.lower(), step) for step in steps[at::2]]
        if numbers[0] in QUALIFIERS and set(numbers[1:]) <= set(QUALIFIERS[numbers[0]]):
            values = [unquote(step) for step in steps[at + 1 :: 2]]
            return list(zip(numbers, values, strict=True)) if all(values) else None
    return None


def path_of(pairs: list[tuple[str, str]]) -> str:
    """Return numbers and values as the path of a Digital Link."""
    return "".join(f"/{number}/{quote(value, safe=_PLAIN)}" for number, value in pairs)


_PLAIN: Final = "'-.;=_"
"""Of the letters that GS1 allows in a code, what needs no % in a path."""


def _of_epc(uri: str) -> str | None:
    """Return the link for an EPC URI; None if it is of another kind."""
    match = _EPC.fullmatch(uri)
    scheme = _SCHEMES.get(match[1]) if match else None
    if match is None or scheme is None:
        return None
    company, reference, serial = match[2], *_split(match[3], match[1], scheme)
    if scheme.digits:
        if match[1] in _INDICATED:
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


def _split(rest: str, name: str, scheme: _Scheme) -> tuple[str, str]:
    """Return reference and serial of an EPC URI."""
    if scheme.digits:
        reference, _, serial = rest.partition(".")
        return reference, serial
    if name == "cpi":
        reference, _, serial = rest.rpartition(".")
        return reference, serial
    return rest, ""

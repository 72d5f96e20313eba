"""Types and field parsers shared by all listing readers.

A reader passes the fields that it has parsed to `draft_lot`, which validates them and returns a
`LotDraft`. Most other functions here clean and validate a single field.
"""

from __future__ import annotations

import math
import re
import unicodedata
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, tzinfo
from pathlib import Path
from typing import Any, Final, Literal, NamedTuple, TextIO

import msgspec

from passby.geo.categories import is_joined, parse_category
from passby.node.parsing.ambiguity import UNKNOWN, LocaleConventions
from passby.node.parsing.amounts import Measure, TypedAmount, parse_amount
from passby.node.parsing.html_text import NAME_MAX, WORD_MAX, clean
from passby.node.parsing.import_file_helpers import IMPORT_FILE_MAX
from passby.node.parsing.lot_fields import COLUMNS
from passby.node.parsing.numbers import shown
from passby.node.parsing.times import parse_until
from passby.protocol.errors import RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import PAYLOAD_MAX
from passby.protocol.os_errors import os_reason
from passby.protocol.payloads import (
    Condition,
    Offer,
    Request,
    Swapped,
    encode_payload,
    from_value,
    to_value,
)
from passby.protocol.units import Unit

# Helpers that open import files and turn failures into readable errors.


def check_size(path: Path) -> None:
    """Raise a `UsageError` if the file is larger than `IMPORT_FILE_MAX` bytes."""
    size = path.stat().st_size
    if path.is_file() and size > IMPORT_FILE_MAX:
        raise UsageError(
            f"{path} has {size} bytes; the limit is {IMPORT_FILE_MAX}",
            "split it into smaller files",
        )


@contextmanager
def reading_of(path: Path) -> Iterator[None]:
    """Convert an `OSError` or `ValueError` in the block to a `UsageError` about `path`."""
    try:
        yield
    except (OSError, ValueError) as error:
        reason = os_reason(error) if isinstance(error, OSError) else str(error)
        raise UsageError(
            _("{path} cannot be read: {why}.", path=path, why=reason),
            "check the file name and permissions",
        ) from None


TEXT_MAX: Final = 1500
FITS_MAX: Final = 16
_SAFE_TEXT_CHARS: Final = 500
"""Length in characters up to which a description always fits within `PAYLOAD_MAX` bytes."""
_CELL_BYTES: Final = 9
"""Bytes to reserve in a payload for its H3 cell, which a draft does not have yet."""
SideName = Literal["offer", "request"]


class LatLon(NamedTuple):
    """A latitude and longitude in degrees (WGS 84)."""

    lat: float
    lon: float


class LotDraft(msgspec.Struct, frozen=True, kw_only=True):
    """A listing parsed from a file, complete except for its H3 cell.

    Args:
        line: the 1-based line number on which its entry in the file starts.
        payload: the offer or request, with `cell` set to 0.
        amount: the quantity offered or wanted, in the payload's unit.
        until_ms: the expiry time in Unix milliseconds. Never later than an offer's best-before date
            or the end of the pickup window.
        at: the coordinates. If neither `at` nor `place` is given, the home cell is used.
        place: a place name or H3 cell as written, for the caller to resolve. If `at` is also given,
            this is a cell and is used only if it contains `at`.
        who: the household or person that the listing belongs to, if the file names one.
        exported: the ID of the listing from which `passby listing export` wrote this entry.
        photos: the names of photo files in the table's folder.
    """

    line: int
    payload: Offer | Request
    amount: int
    until_ms: int
    at: LatLon | None = None
    place: str | None = None
    who: str | None = None
    exported: str | None = None
    photos: tuple[str, ...] = ()

    def in_cell(self, cell: int) -> Offer | Request:
        """Return a copy of the payload with its location set to the H3 cell `cell`."""
        return msgspec.structs.replace(self.payload, cell=cell)


UNSAID_CATEGORY: Final = "goods"
"""Default category for an imported listing that does not specify one."""


def draft_lot(
    line: int,
    side: SideName,
    amount: TypedAmount,
    until_ms: int,
    *,
    at: LatLon | None = None,
    place: str | None = None,
    who: str | None = None,
    photos: tuple[str, ...] = (),
    **said: Any,
) -> LotDraft:
    """Build a `LotDraft` from parsed fields and validate it against the protocol's limits.

    Args:
        line: the 1-based line number on which the entry starts.
        side: "offer" or "request".
        amount: the quantity offered or wanted.
        until_ms: the expiry time. An earlier best-before date or window end takes precedence.
        at: the coordinates, if known.
        place: a place name or H3 cell as written.
        who: the household or person that the listing belongs to.
        photos: the names of photo files. Ignored for a request.
        said: fields of `Offer` or `Request`. Those that do not apply to `side` are ignored.

    Raises:
        UsageError: the minimum or step exceeds the amount, a field is out of range, or the payload
            is too large.
    """
    payload_type = Offer if side == "offer" else Request
    said |= {"unit": amount.unit, "amount": amount.value, "cell": 0}
    fields = {name: said.get(name) for name in payload_type.__struct_fields__}
    payload = payload_type(**{name: value for name, value in fields.items() if value is not None})
    for field in ("minimum", "step"):
        if (value_min := fields.get(field) or 1) > amount.value:
            raise UsageError(
                f"the {field} is {value_min}, but the total amount is only {amount.value}",
                f"make the {field} smaller",
            )
    try:
        from_value(to_value(payload), payload_type)
    except RemoteError as error:
        raise UsageError(
            f"out of bounds: {error.detail}", "use a value within the limits"
        ) from None
    if (len(payload.text or "") > _SAFE_TEXT_CHARS or fields.get("fits")) and len(
        encode_payload(payload)
    ) > PAYLOAD_MAX - _CELL_BYTES:
        raise UsageError(
            f"the description makes the listing exceed {PAYLOAD_MAX} bytes", "shorten the text"
        )
    end_times = [until_ms]
    if payload.window is not None:
        end_times.append(payload.window.until_ms)
    if isinstance(payload, Offer) and payload.best_before_ms is not None:
        end_times.append(payload.best_before_ms)
    return LotDraft(
        line=line,
        payload=payload,
        amount=amount.value,
        until_ms=min(end_times),
        at=at,
        place=place,
        who=who,
        photos=photos if side == "offer" else (),
    )


class BadRow(NamedTuple):
    """A row that could not be parsed: its line number, the error message and a hint to fix it."""

    line: int
    reason: str
    hint: str = ""


class GoneRow(BadRow):
    """A row for a product that is sold out or no longer sold. This is not an error.

    `lot` holds the fields that `api_payloads.keys_of` needs to identify the listing, with the
    amount 0, so that importing the row closes any earlier listing for it. Code that does not check
    for this subclass skips the row like any other `BadRow`.
    """

    lot: Mapping[str, Any] = {}

    @classmethod
    def of(
        cls,
        line: int,
        reason: str,
        *,
        name: str,
        side: SideName = "offer",
        unit: Unit = Unit.PIECE,
        brand: str | None = None,
        gtin: str | None = None,
        hint: str = "",
    ) -> GoneRow:
        """Create a `GoneRow` for the product on `line`, where `reason` says why it is not offered.

        Pass a `hint` only if the outcome may surprise the user. A plain "sold out" needs none.
        """
        row = cls(line, reason, hint)
        identity = {"side": side, "name": name, "unit": unit.value, "brand": brand, "gtin": gtin}
        row.lot = {key: value for key, value in identity.items() if value} | {"amount": 0}
        return row


class ReadOptions(NamedTuple):
    """Context and defaults that a reader needs for values which the file does not specify.

    Args:
        now_ms: the reference time for relative dates such as "5 weeks", in Unix milliseconds.
        tz: the time zone for times that do not state one.
        measure: whether quarts, pints and gallons are US or imperial.
        currency: the currency for prices that do not state one.
        until: how long a listing stays open if its row has no expiry.
        habits: the user's number and date conventions. Evidence in the file takes precedence.
        cell_of: resolves a place name to an H3 cell. If None, only coordinates and cell IDs are
            accepted.
        rows_max: the row count above which a file is rejected early. If None, tables are limited to
            `IMPORT_ROWS_MAX` rows, and other formats only by their file size.
    """

    now_ms: int
    tz: tzinfo = UTC
    measure: Measure | None = None
    currency: str | None = None
    until: str = "30 days"
    habits: LocaleConventions = UNKNOWN
    cell_of: Callable[[str], int] | None = None
    rows_max: int | None = None


def open_text(path: Path) -> TextIO:
    """Open an import file as UTF-8 text, after checking its size.

    Invalid bytes are decoded as lone surrogates, which `clean` rejects later.
    """
    with reading_of(path):
        check_size(path)
        return path.open(encoding="utf-8-sig", errors="surrogateescape", newline="")


@contextmanager
def naming(field: str) -> Iterator[None]:
    """Prefix the message of any `UsageError` raised in the block with the name `field`."""
    try:
        yield
    except UsageError as error:
        raise UsageError(f"{field}: {error.message}", error.hint) from None


def name_of(text: str) -> str:
    """Clean `text` for use as a listing's name, truncating it to 120 characters.

    Raises:
        UsageError: the name is empty.
    """
    name = clean(text, NAME_MAX)
    if not name:
        raise UsageError("the name is empty", "enter a short name for the item")
    return name


def text_of(text: str, *, is_own: bool) -> str | None:
    """Clean a listing's description and truncate it to `TEXT_MAX`. Returns None if it is empty.

    Line breaks are kept only if `is_own` is true, which means that passby itself exported the text.
    """
    lines = text.splitlines() if is_own else [text]
    return "\n".join(clean(line, TEXT_MAX) for line in lines)[:TEXT_MAX].strip() or None


def category_of(text: str) -> str:
    """Convert text to a category path: "Home & Garden > Tools" becomes "home-garden/tools"."""
    levels = re.split("[/>]", clean(text, NAME_MAX))
    path = "/".join(word for word in map(_slug, levels) if word)[:WORD_MAX].strip("-/")
    return parse_category(path)


def way_of(text: str) -> str:
    """Return a payment method as a slug: "http://purl.org/goodrelations/v1#Cash" is "cash"."""
    word = _slug(re.split("[/#:]", clean(text, NAME_MAX))[-1])[:WORD_MAX].strip("-")
    if not word:
        raise UsageError(f'"{shown(text)}" is not a payment method', "use a word, such as cash")
    return word


def _slug(text: str) -> str:
    normalised = unicodedata.normalize("NFC", text.lower())
    if normalised.isascii():
        return _NON_WORD.sub("-", normalised).strip("-")
    # Keep combining marks that are part of a word. Other symbols separate words.
    characters = (char if char.isalnum() or is_joined(char) else "-" for char in normalised)
    return re.sub("-+", "-", "".join(characters)).strip("-")


_NON_WORD: Final = re.compile(r"[\W_]+")


_CONDITIONS: Final = {
    form: condition
    for condition in Condition
    for form in (condition.value, f"{condition.value}condition")
}


def condition_of(text: str) -> Condition:
    """Parse an item condition written as "used", "UsedCondition" or a schema.org URL."""
    term = re.split(r"[/#:]", text.strip().casefold())[-1]
    if term not in _CONDITIONS:
        raise UsageError(
            f'"{shown(text)}" is not a condition', f"use one of {', '.join(Condition)}"
        )
    return _CONDITIONS[term]


def latlon_of(lat: str, lon: str) -> LatLon:
    """Parse a latitude and a longitude in degrees, with a decimal point or comma.

    Raises:
        UsageError: either value is not a number or is out of range.
    """
    try:
        point = LatLon(float(lat.replace(",", ".")), float(lon.replace(",", ".")))
    except ValueError:
        point = LatLon(math.nan, math.nan)
    if not (-90 <= point.lat <= 90 and -180 <= point.lon <= 180):
        raise UsageError(
            f'"{shown(lat)},{shown(lon)}" is not a place',
            "use degrees, latitude first: 52.375,4.884",
        )
    return point


def span_s_of(text: str, moment: Callable[[str], int], now_ms: int) -> int | None:
    """Return the length of a loan period in seconds (at least 1), or None if `text` is empty.

    Args:
        text: the period, such as "1 day".
        moment: converts such a period to the Unix milliseconds at which it ends.
        now_ms: the time at which the period starts.
    """
    if not text:
        return None
    with naming("lend"):
        return max(1, (moment(text) - now_ms) // 1000)


def place_of(text: str) -> tuple[LatLon | None, str | None]:
    """Parse a location as `(coordinates, None)` if like "52.375,4.884", else `(None, name)`."""
    if re.fullmatch(r"\s*-?[0-9.]+\s*[,;]\s*-?[0-9.]+\s*", text):
        lat, lon = re.split("[,;]", text)
        return latlon_of(lat, lon), None
    return None, clean(text, NAME_MAX) or None


def fits_of(texts: Iterable[str]) -> tuple[str, ...]:
    """Return the names of products that a listing is compatible with, up to `FITS_MAX`.

    Empty and repeated names are dropped.
    """
    names = (clean(text, WORD_MAX) for text in texts)
    return tuple(dict.fromkeys(name for name in names if name))[:FITS_MAX]


def swap_of(text: str, measure: Measure | None) -> tuple[Swapped, ...]:
    """Parse the goods that a seller accepts in a swap, given as amounts and categories.

    For example: "6 pieces of food/eggs; 1 l of food/milk".
    """
    swaps = []
    for part in filter(None, map(str.strip, text.split(";"))):
        amount_text, separator, category = part.partition(" of ")
        if not separator:
            raise UsageError(
                f'"{shown(part)}" must give a quantity and an item',
                'use a format like "6 pieces of food/eggs"',
            )
        amount = parse_amount(amount_text, measure)
        swaps.append(Swapped(category_of(category), amount.unit, amount.value))
    return tuple(swaps)


def until_of(text: str, reading: ReadOptions) -> int:
    """Parse a listing's expiry time as Unix milliseconds. Empty text means `reading.until`."""
    month_first = reading.habits.month_first
    return parse_until(text or reading.until, reading.now_ms, reading.tz, month_first=month_first)


FIELDS: Final = (
    *("name", "amount", "unit", "price", "currency", *COLUMNS),
    *("at", "lat", "lon", "side", "who", "photo"),
)
"""Names of the listing fields that a table column can hold.

`side` is "offer" or "request". `unit` applies to amounts that have no unit. `price` may change over
time, as on the command line. Multiple values of `fits` or `swap` are separated by semicolons.
`carry_to` is the destination of an offer to carry goods. `photo` names files in the table's folder.
"""
DEFAULTS: Final = {"amount": "1", "category": UNSAID_CATEGORY, "side": "offer"}


# The URN that `passby listing export` writes to identify the listing that a row was exported from.

_EXPORT_URN: Final = re.compile(r"urn:passby:([0-9a-f]{64})")


def exported_id(cells: Iterable[str]) -> str | None:
    """Return the listing ID in hex from the first "urn:passby:..." value in `cells`, or None."""
    matches = (_EXPORT_URN.fullmatch(cell.strip()) for cell in cells if "urn:" in cell)
    return next((match[1] for match in matches if match), None)


def known_as(exported: str | None, found: LotDraft | BadRow) -> LotDraft | BadRow:
    """Attach to a parsed row the ID of the listing that it was exported from, if there is one."""
    if exported is not None and isinstance(found, LotDraft):
        return msgspec.structs.replace(found, exported=exported)
    if exported is not None and isinstance(found, GoneRow):
        found.lot = {**found.lot, "exported": exported}
    return found

"""What all readers share: the draft of a lot, and how its fields are cleaned and checked.

A reader has `draft_lot` make a `LotDraft` of what it has read. The functions below it read one
field each.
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
from passby.node.parsing.ambiguity import UNKNOWN, Habits
from passby.node.parsing.amounts import Measure, TypedAmount, parse_amount
from passby.node.parsing.charset import IMPORT_FILE_MAX
from passby.node.parsing.html_text import NAME_MAX, WORD_MAX, clean
from passby.node.parsing.lot_fields import COLUMNS
from passby.node.parsing.numbers import shown
from passby.node.parsing.times import parse_until
from passby.protocol.errors import RemoteError, UsageError
from passby.protocol.limits import PAYLOAD_MAX, PICTURES_MAX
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

# Opening the files of an import; what is wrong with one is said in plain words.


def check_size(path: Path) -> None:
    """Refuse a file above IMPORT_FILE_MAX."""
    size = path.stat().st_size
    if path.is_file() and size > IMPORT_FILE_MAX:
        raise UsageError(
            f"{path} has {size} bytes, where {IMPORT_FILE_MAX} are read at most",
            "split it into smaller files",
        )


@contextmanager
def reading_of(path: Path) -> Iterator[None]:
    """Raise a `UsageError` that says why `path` cannot be read, for what goes wrong within."""
    try:
        yield
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else str(error)
        raise UsageError(f"{path} cannot be read: {reason}", "check its name and mode") from None


TEXT_MAX: Final = 1500
FITS_MAX: Final = 16
_ALWAYS_FITS: Final = 500
"""With a text of so many characters a payload fits into PAYLOAD_MAX, whatever its letters."""
_CELL_BYTES: Final = 9
"""Room for the cell, which a draft does not have yet."""
SideName = Literal["offer", "request"]


class LatLon(NamedTuple):
    """Degrees, WGS 84."""

    lat: float
    lon: float


class LotDraft(msgspec.Struct, frozen=True, kw_only=True):
    """A lot that lacks only its cell.

    Args:
        line: the line on which its entry starts, from 1.
        payload: everything else; its cell is 0.
        amount: how much is offered or wanted, in the payload's unit.
        until_ms: when it ends: as the file says, but not after an offer's best-before or the end of
            its window.
        at: where it is; the home cell if neither this nor `place` is given.
        place: the name of a place or a cell as written, for the caller to look up. Beside `at`
            it is a cell, which counts if `at` lies in it.
        who: the household it belongs to, if the file names one.
        exported: the id of the offer that `passby export` made the entry from.
        photos: names of files beside the table.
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
        """Return the payload as it stands in `cell`."""
        return msgspec.structs.replace(self.payload, cell=cell)


UNSAID_CATEGORY: Final = "goods"
"""That of an entry that names none."""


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
    """Return the lot that an entry says, after checking the bounds of the format.

    Args:
        line: see `LotDraft`.
        side: which of the two it is.
        amount: how much there is, or is wanted.
        until_ms: when it ends, if nothing of it ends before.
        at: see `LotDraft`.
        place: see there.
        who: see there.
        photos: see there.
        said: fields of an `Offer` or a `Request`. Those that only the other has are left out.
    """
    kind = Offer if side == "offer" else Request
    said |= {"unit": amount.unit, "amount": amount.value, "cell": 0}
    known = {name: said.get(name) for name in kind.__struct_fields__}
    payload = kind(**{name: value for name, value in known.items() if value is not None})
    for field in ("minimum", "step"):
        if (least := known.get(field) or 1) > amount.value:
            raise UsageError(
                f"the {field} is {least}, but the whole amount only {amount.value}",
                f"make the {field} smaller",
            )
    try:
        from_value(to_value(payload), kind)
    except RemoteError as error:
        raise UsageError(f"out of bounds: {error.detail}", "bring it within them") from None
    if (len(payload.text or "") > _ALWAYS_FITS or known.get("fits")) and len(
        encode_payload(payload)
    ) > PAYLOAD_MAX - _CELL_BYTES:
        raise UsageError(f"the text takes it over {PAYLOAD_MAX} bytes", "use fewer words")
    ends = [until_ms]
    if payload.window is not None:
        ends.append(payload.window.until_ms)
    if isinstance(payload, Offer) and payload.best_before_ms is not None:
        ends.append(payload.best_before_ms)
    return LotDraft(
        line=line,
        payload=payload,
        amount=amount.value,
        until_ms=min(ends),
        at=at,
        place=place,
        who=who,
        photos=photos if side == "offer" else (),
    )


class BadRow(NamedTuple):
    """An entry that cannot be read: where it starts, why, and what to do about it."""

    line: int
    reason: str
    hint: str = ""


class GoneRow(BadRow):
    """An entry of something that is sold out or no longer sold. It is no mistake.

    `lot` names it as `listed.keys_of` wants it, with the amount 0: what the entry has become before
    ends. Whoever does not know this class leaves the entry out, as a `BadRow`.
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
        """Return the entry that starts on `line`, and why it is not on offer.

        A `hint` says what to do where that may surprise the person; a plain "sold out" has none.
        """
        found = cls(line, reason, hint)
        named = {"side": side, "name": name, "unit": unit.value, "brand": brand, "gtin": gtin}
        found.lot = {key: value for key, value in named.items() if value} | {"amount": 0}
        return found


class Reading(NamedTuple):
    """What a reader must know that the file does not say.

    Args:
        now_ms: from when "5 weeks" counts, Unix milliseconds.
        tz: the time zone of times that name none.
        measure: which quarts are meant.
        currency: of prices that name none.
        until: how long a lot stays open if its entry does not say.
        habits: how numbers and dates are written; what the file itself shows comes first.
        cell_of: finds the cell of a place by its name; without it, only degrees and cells are read.
        rows_max: a table with more rows is refused at once; None for what a file may hold.
    """

    now_ms: int
    tz: tzinfo = UTC
    measure: Measure | None = None
    currency: str | None = None
    until: str = "30 days"
    habits: Habits = UNKNOWN
    cell_of: Callable[[str], int] | None = None
    rows_max: int | None = None


def open_text(path: Path) -> TextIO:
    """Open `path` as UTF-8; other bytes become lone surrogates, which `clean` refuses."""
    with reading_of(path):
        check_size(path)
        return path.open(encoding="utf-8-sig", errors="surrogateescape", newline="")


@contextmanager
def naming(field: str) -> Iterator[None]:
    """Put the name of a field before any error that is raised within."""
    try:
        yield
    except UsageError as error:
        raise UsageError(f"{field}: {error.message}", error.hint) from None


def name_of(text: str) -> str:
    """Return `text` as a lot's name, cut to 120 characters."""
    name = clean(text, NAME_MAX)
    if not name:
        raise UsageError("the name is empty", "say what it is in a few words")
    return name


def text_of(text: str, *, is_own: bool) -> str | None:
    """Return the text of a lot on one line; one that passby has written keeps its lines."""
    lines = text.splitlines() if is_own else [text]
    return "\n".join(clean(line, TEXT_MAX) for line in lines)[:TEXT_MAX].strip() or None


def category_of(text: str) -> str:
    """Return `text` as a category path: "Home & Garden > Tools" is home-garden/tools."""
    levels = re.split("[/>]", clean(text, NAME_MAX))
    path = "/".join(word for word in map(_slug, levels) if word)[:WORD_MAX].strip("-/")
    return parse_category(path)


def way_of(text: str) -> str:
    """Return a way of paying as one word: "http://purl.org/goodrelations/v1#Cash" is cash."""
    word = _slug(re.split("[/#:]", clean(text, NAME_MAX))[-1])[:WORD_MAX].strip("-")
    if not word:
        raise UsageError(f'"{shown(text)}" is not a way of paying', "use a word, such as cash")
    return word


def _slug(text: str) -> str:
    plain = unicodedata.normalize("NFC", text.lower())
    if plain.isascii():
        return _BETWEEN_WORDS.sub("-", plain).strip("-")
    # A sign that belongs to no letter is none of a word.
    parted = (letter if letter.isalnum() or is_joined(letter) else "-" for letter in plain)
    return re.sub("-+", "-", "".join(parted)).strip("-")


_BETWEEN_WORDS: Final = re.compile(r"[\W_]+")


_CONDITIONS: Final = {
    form: condition
    for condition in Condition
    for form in (condition.value, f"{condition.value}condition")
}


def condition_of(text: str) -> Condition:
    """Return the item condition that `text` names: "used", "UsedCondition" or its address."""
    last = re.split(r"[/#:]", text.strip().casefold())[-1]
    if last not in _CONDITIONS:
        raise UsageError(
            f'"{shown(text)}" is not a condition', f"use one of {', '.join(Condition)}"
        )
    return _CONDITIONS[last]


def latlon_of(lat: str, lon: str) -> LatLon:
    """Return the point at two numbers of degrees."""
    try:
        point = LatLon(float(lat.replace(",", ".")), float(lon.replace(",", ".")))
    except ValueError:
        point = LatLon(math.nan, math.nan)
    if not (-90 <= point.lat <= 90 and -180 <= point.lon <= 180):
        raise UsageError(
            f'"{shown(lat)},{shown(lon)}" is not a place',
            "give degrees, latitude before longitude: 52.375,4.884",
        )
    return point


def span_s_of(text: str, moment: Callable[[str], int], now_ms: int) -> int | None:
    """Return for how many seconds something is lent, None for no text.

    Args:
        text: such as "1 day".
        moment: returns the moment that lies so far ahead.
        now_ms: the time.
    """
    if not text:
        return None
    with naming("lend"):
        return max(1, (moment(text) - now_ms) // 1000)


def place_of(text: str) -> tuple[LatLon | None, str | None]:
    """Return the point in "52.375,4.884", or the cleaned words of any other place."""
    if re.fullmatch(r"\s*-?[0-9.]+\s*[,;]\s*-?[0-9.]+\s*", text):
        lat, lon = re.split("[,;]", text)
        return latlon_of(lat, lon), None
    return None, clean(text, NAME_MAX) or None


def fits_of(texts: Iterable[str]) -> tuple[str, ...]:
    """Return the names of things that a lot fits, each once; empty ones are skipped."""
    found = (clean(text, WORD_MAX) for text in texts)
    return tuple(dict.fromkeys(name for name in found if name))[:FITS_MAX]


def swap_of(text: str, measure: Measure | None) -> tuple[Swapped, ...]:
    """Return what is taken for a lot: "6 pieces of food/eggs; 1 l of food/milk"."""
    found = []
    for part in filter(None, map(str.strip, text.split(";"))):
        much, of, category = part.partition(" of ")
        if not of:
            raise UsageError(
                f'"{shown(part)}" names no amount of something',
                'write it like "6 pieces of food/eggs"',
            )
        amount = parse_amount(much, measure)
        found.append(Swapped(category_of(category), amount.unit, amount.value))
    return tuple(found)


def until_of(text: str, reading: Reading) -> int:
    """Return when a lot ends; an empty `text` means the reading's default."""
    month_first = reading.habits.month_first
    return parse_until(text or reading.until, reading.now_ms, reading.tz, month_first=month_first)


# The fields that a table may hold.

FIELDS: Final = (
    *("name", "amount", "unit", "price", "currency", *COLUMNS),
    *("at", "lat", "lon", "side", "who", "photo"),
)
"""What a column may hold. `side` is "offer" or "request"; `unit` is the unit of an amount without
one; `price` may move, as on the command line; several things in `fits` or `swap` are parted by a
semicolon; `carry_to` is where room on somebody's way goes; `photo` names files beside the table."""
DEFAULTS: Final = {"amount": "1", "category": UNSAID_CATEGORY, "side": "offer"}


# The mark by which `passby export` names the offer that an entry was made from.

_MARK: Final = re.compile(r"urn:passby:([0-9a-f]{64})")


def exported_id(cells: Iterable[str]) -> str | None:
    """Return the id of the offer that one of `cells` names, if any."""
    found = (_MARK.fullmatch(cell.strip()) for cell in cells if "urn:" in cell)
    return next((mark[1] for mark in found if mark), None)


def known_as(exported: str | None, found: LotDraft | BadRow) -> LotDraft | BadRow:
    """Return what a row says with the offer that it was exported from, if any."""
    if exported is not None and isinstance(found, LotDraft):
        return msgspec.structs.replace(found, exported=exported)
    if exported is not None and isinstance(found, GoneRow):
        found.lot = {**found.lot, "exported": exported}
    return found


# Photos that a table names: files beside it, and none from anywhere else.
#
# A table may be somebody else's. So it cannot have a photo published that lies elsewhere on this
# machine, and nothing is fetched from the internet.

_NAME: Final = re.compile(r"(?!\w+:)[^;|]+\.(?:jpe?g|png|webp|gif|avif)", re.IGNORECASE)


def is_photo(cell: str) -> bool:
    """Tell whether a cell names photos, and no address on the internet."""
    return all(_NAME.fullmatch(name.strip()) for name in re.split("[;|]", cell) if name.strip())


def photos_in(cell: str) -> tuple[str, ...]:
    """Return the names of the photos in a cell, parted by semicolons."""
    names = tuple(name.strip() for name in re.split("[;|]", cell) if name.strip())
    return names[:PICTURES_MAX] if is_photo(cell) else ()


def photo_file(table: Path, name: str) -> Path | None:
    """Return the file that a table names; None if it is not in the table's folder."""
    folder = table.parent.resolve()
    try:
        file = (folder / name.replace("\\", "/")).resolve()
        return file if file.is_relative_to(folder) and file.is_file() else None
    except (OSError, ValueError, RuntimeError):  # no file can have the name; links in a circle
        return None

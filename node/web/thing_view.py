"""An offer or a request as pages show it: on a shelf, in a list, on its own page."""

from __future__ import annotations

import re
from datetime import tzinfo
from functools import cache
from typing import Any, Final, NamedTuple

from passby.node.formats.word_tables import lines_of, tables
from passby.node.market.meanings import listed_names
from passby.node.web import words
from passby.protocol.language import say
from passby.protocol.picture import HASH_BYTES

# What a page shows of an offer: its photo, or a drawing if there is one of such a thing.

_TABLES: Final = tables(__file__)

_SHOWS: Final = tuple(
    (name, re.compile(things)) for name, things in lines_of(_TABLES["shows"]).items()
)
NO_DRAWING: Final = "none"
"""An empty place on the shelf, for what no drawing shows."""


class ShownPhoto(NamedTuple):
    """A photo: the addresses of both its sizes, and the four colours that stand for it."""

    small: str
    large: str
    sketch: tuple[str, ...]


def photos_of(lot: dict[str, Any]) -> tuple[ShownPhoto, ...]:
    """Return a lot's photos."""
    return tuple(
        ShownPhoto(photo_path(one), photo_path(one, is_small=False), _colours(one))
        for one in lot.get("pictures", ())
    )


def picture_of(lot: dict[str, Any]) -> str:
    """Return the address of a lot's first photo, small, or of a drawing."""
    pictures = lot.get("pictures")
    return photo_path(pictures[0]) if pictures else f"/static/art/{drawing_of(lot)}.svg"


def photo_path(picture: str, *, is_small: bool = True) -> str:
    """Return the address of a photo, which the local API names in hex."""
    return f"/pictures/{picture}.jpg{'?small' if is_small else ''}"


def sketch_of(lot: dict[str, Any]) -> tuple[str, ...]:
    """Return the four colours of a lot's first photo, row by row; none for a drawing."""
    pictures = lot.get("pictures")
    return _colours(pictures[0]) if pictures else ()


def _colours(picture: str) -> tuple[str, ...]:
    colours = picture[2 * HASH_BYTES :]
    return tuple(f"#{colours[at : at + 6]}" for at in range(0, len(colours), 6))


def drawing_of(lot: dict[str, Any]) -> str:
    """Return the name of the drawing that shows a lot, whatever language it is called in."""
    if (lot.get("category") or "").partition("/")[0] in {"rides", "carriage"}:
        return "ride"
    return _drawing(listed_names().meaning(lot.get("name") or "").thing or "")


@cache  # the list of things is its bound
def _drawing(thing: str) -> str:
    return next((name for name, shown in _SHOWS if shown.fullmatch(thing)), NO_DRAWING)


class ThingView(NamedTuple):
    """What a list shows of an offer or a request.

    Attributes:
        id: hex, for its page.
        name: as its lister says it.
        path: of its page.
        picture: the address of its photo, or of a drawing.
        sketch: the colours of that photo, for as long as it has not come.
        photos: all of them.
        tag: the price, "free", "wanted" or "".
        where: who has it and how far away, a sentence.
        is_free: it costs nothing.
        is_wanted: somebody asks for it.
        is_own: of this person.
        stars: of whoever has it, and how many have given them: "4.5 (2)"; or "".
    """

    id: str
    name: str
    path: str
    picture: str
    sketch: tuple[str, ...]
    photos: tuple[ShownPhoto, ...]
    tag: str
    where: str
    is_free: bool
    is_wanted: bool
    is_own: bool
    stars: str = ""


def thing_view(lot: dict[str, Any], now_ms: int, zone: tzinfo) -> ThingView:
    """Return what a list shows of a lot of the local API."""
    is_wanted = lot["side"] == "request"
    tag = say("wanted") if is_wanted else words.price_tag(lot, now_ms)
    return ThingView(
        id=lot["id"],
        name=lot["name"] or say("Something"),
        path=f"/thing/{lot['id']}",
        picture=picture_of(lot),
        sketch=sketch_of(lot),
        photos=photos_of(lot),
        tag=tag,
        where=_where(lot, now_ms, zone),
        is_free=not is_wanted and lot["price"]["minor"] == 0 and not lot["price"].get("knots"),
        is_wanted=is_wanted,
        is_own=lot["own"] or lot["other_device"],
    )


def _where(lot: dict[str, Any], now_ms: int, zone: tzinfo) -> str:
    """Return who has it and how far away, or until when it is there."""
    if lot["own"] or lot["other_device"]:
        return words.until(lot["until_ms"], now_ms, zone)
    parts = [lot.get("warning"), lot["author_name"], words.walk(lot["distance_m"])]
    if lot.get("lent_s"):
        parts.append(say("to borrow"))
    return ", ".join(part for part in parts if part) or say("a neighbour")

"""What became of one's things in a year: a picture to show, and the entries behind each figure."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import datetime
from typing import Any, Final, NamedTuple

from starlette.responses import Response

from passby.node.features.items.api import ItemsFeature
from passby.node.web import formatting
from passby.node.web.http_base import make_environment
from passby.node.web.request_context import Path, RequestContext
from passby.protocol.i18n import gettext as _
from passby.protocol.units import Unit

_YEAR: Final = re.compile(r"[0-9]{4}")
_SHOWN: Final = ("kept", "handed_on", "mended", "recycled", "wasted")
"""Figures of the picture, from under the roof to the ground."""
_ALWAYS: Final = frozenset({"kept", "wasted"})
"""Floors that stand empty, too: nothing thrown away is worth showing."""
_SIGNS: Final = {
    "kept": "house",
    "handed_on": "gift",
    "mended": "wrench",
    "recycled": "recycle",
    "wasted": "trash-2",
}


async def year(visit: RequestContext) -> Response:
    """Show a year, and the entries behind the figure that is asked for."""
    chosen, figure = _year_of(visit, visit.query.get("year", "")), visit.query.get("figure", "")
    opened = figure if figure in _SHOWN else None
    found = await visit.node.feature(ItemsFeature).account(figure=opened, year=chosen)
    years = [one["year"] for one in (await visit.node.feature(ItemsFeature).account())["years"]]
    return await visit.page(
        "year",
        year=chosen,
        years=sorted({*years, chosen}, reverse=True),
        floors=_floors(found, chosen),
        signs=_SIGNS,
        figure=opened or "",
        entries=[
            {
                "name": _named(one),
                "path": f"/at-home/{one['thing']}",
                "text": ", ".join(part for part in (_much(one), _when(visit, one)) if part),
            }
            for one in found.get("entries", ())
        ],
    )


async def picture(visit: RequestContext) -> Response:
    """Give the picture alone, as a file to keep and to show."""
    chosen = _year_of(visit, visit.part("year"))
    found = await visit.node.feature(ItemsFeature).account(year=chosen)
    floors = [one for one in _floors(found, chosen) if one.things or one.kind in _ALWAYS]
    svg = year_picture(f"{chosen}", floors)
    return Response(svg, 200, {"Cache-Control": "no-store"}, "image/svg+xml")


def _year_of(visit: RequestContext, typed: str) -> int:
    now = datetime.fromtimestamp(visit.now_ms / 1000, visit.zone)
    return int(typed) if _YEAR.fullmatch(typed) else now.year


def _floors(found: dict[str, Any], chosen: int) -> list[YearFloor]:
    """Return the figures of a year; none of them counts what has no entry."""
    names = {
        "kept": _("kept in use"),
        "handed_on": _("handed on"),
        "mended": _("mended"),
        "recycled": _("recycled"),
        "wasted": _("thrown away"),
    }
    figures: dict[str, Any] = next((one for one in found["years"] if one["year"] == chosen), {})
    nothing = {"things": 0, "grams": 0}
    return [
        YearFloor(name, one["things"], names[name], _weight(one["grams"]))
        for name in _SHOWN
        for one in [figures.get(name, nothing)]
    ]


def _weight(grams: int) -> str:
    return formatting.amount(grams, Unit.GRAM.value) if grams else ""


def _named(entry: dict[str, Any]) -> str:
    """Return what an entry is about; of what is counted, with the number: "380 screws"."""
    name, amount = entry["name"] or _("Something"), entry["amount"]
    return f"{amount:,} {name}" if entry["unit"] == Unit.PIECE.value and amount > 1 else name


def _much(entry: dict[str, Any]) -> str:
    """Return how much of what is measured an entry is about; "" for what is counted."""
    is_counted = entry["unit"] == Unit.PIECE.value or not entry["amount"]
    return "" if is_counted else formatting.amount(entry["amount"], entry["unit"])


def _when(visit: RequestContext, entry: dict[str, Any]) -> str:
    return formatting.last_day(entry["at_ms"], visit.now_ms, visit.zone)


class YearFloor(NamedTuple):
    """A figure of the picture.

    Attributes:
        kind: what is drawn: "kept", "handed_on", "mended", "recycled" or "wasted".
        things: how many.
        name: what it is, in two or three words.
        weight: how much of it is known to weigh, "" for nothing.
    """

    kind: str
    things: int
    name: str
    weight: str


def year_picture(year: str, floors: Sequence[YearFloor]) -> str:
    """Return the picture of a year as an SVG file of its own."""
    return make_environment().get_template("year_picture.html").render(year=year, floors=floors)


PATHS: Final[list[Path]] = [
    ("GET", "/things/year", year),
    ("GET", "/things/year/{year}.svg", picture),
]

"""The yearly summary page: a shareable picture of the lifecycle totals, with their entries.

The picture is a house in which each floor shows one total, such as the items repaired.
"""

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
"""The totals shown in the yearly picture, from the top floor to the ground floor."""
_ALWAYS: Final = frozenset({"kept", "wasted"})
"""Totals that the SVG file shows even when zero: having thrown nothing away is worth showing."""
_SIGNS: Final = {
    "kept": "house",
    "handed_on": "gift",
    "mended": "wrench",
    "recycled": "recycle",
    "wasted": "trash-2",
}


async def year(visit: RequestContext) -> Response:
    """Show a year's totals, and the entries of the total named by the `figure` parameter."""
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
    """Serve the picture of a year's totals as a standalone SVG file, to save or share."""
    chosen = _year_of(visit, visit.part("year"))
    found = await visit.node.feature(ItemsFeature).account(year=chosen)
    floors = [one for one in _floors(found, chosen) if one.things or one.kind in _ALWAYS]
    svg = year_picture(f"{chosen}", floors)
    return Response(svg, 200, {"Cache-Control": "no-store"}, "image/svg+xml")


def _year_of(visit: RequestContext, typed: str) -> int:
    now = datetime.fromtimestamp(visit.now_ms / 1000, visit.zone)
    return int(typed) if _YEAR.fullmatch(typed) else now.year


def _floors(found: dict[str, Any], chosen: int) -> list[YearFloor]:
    """Return the floors of a year's picture. A total without entries is zero."""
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
    """Return an entry's item name, preceded by the count if there are several: "380 screws"."""
    name, amount = entry["name"] or _("Something"), entry["amount"]
    return f"{amount:,} {name}" if entry["unit"] == Unit.PIECE.value and amount > 1 else name


def _much(entry: dict[str, Any]) -> str:
    """Return an entry's formatted amount, or "" if the item is counted in pieces."""
    is_counted = entry["unit"] == Unit.PIECE.value or not entry["amount"]
    return "" if is_counted else formatting.amount(entry["amount"], entry["unit"])


def _when(visit: RequestContext, entry: dict[str, Any]) -> str:
    return formatting.last_day(entry["at_ms"], visit.now_ms, visit.zone)


class YearFloor(NamedTuple):
    """One lifecycle total, drawn as a floor of the house in the yearly picture.

    Attributes:
        kind: the category: "kept", "handed_on", "mended", "recycled" or "wasted".
        things: the number of items.
        name: the translated label of the category.
        weight: the formatted weight of the items whose weight is known, or "" for none.
    """

    kind: str
    things: int
    name: str
    weight: str


def year_picture(year: str, floors: Sequence[YearFloor]) -> str:
    """Render the picture of a year's totals as a standalone SVG document."""
    return make_environment().get_template("year_picture.html").render(year=year, floors=floors)


PATHS: Final[list[Path]] = [
    ("GET", "/things/year", year),
    ("GET", "/things/year/{year}.svg", picture),
]

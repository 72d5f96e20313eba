"""The yearly summary page: a shareable picture of the lifecycle totals, with their entries.

The picture is a house in which each floor shows one total, such as the items repaired.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import datetime
from typing import Final, NamedTuple

from starlette.responses import Response

from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.responses import FigureEntryJson, FigureName, ItemAccountJson
from passby.node.parsing.display_formatting import integer
from passby.node.web import formatting
from passby.node.web.http_base import make_environment
from passby.node.web.request_context import Path, RequestContext
from passby.protocol.i18n import gettext as _
from passby.protocol.units import Unit

_YEAR: Final = re.compile(r"[0-9]{4}")
_FIGURES: Final[tuple[FigureName, ...]] = ("kept", "handed_on", "mended", "recycled", "wasted")
"""The totals shown in the yearly picture, from the top floor to the ground floor."""
_ALWAYS_SHOWN: Final = frozenset({"kept", "wasted"})
"""Totals that the SVG file shows even when zero: having thrown nothing away is worth showing."""
_ICONS: Final = {
    "kept": "house",
    "handed_on": "gift",
    "mended": "wrench",
    "recycled": "recycle",
    "wasted": "trash-2",
}


async def year(visit: RequestContext) -> Response:
    """Show a year's totals of items kept, passed on, repaired, recycled and wasted.

    Also lists the items in the total that the `figure` parameter names.
    """
    selected_year, figure = (
        _parse_year(visit, visit.query.get("year", "")),
        visit.query.get("figure", ""),
    )
    expanded_figure = figure if figure in _FIGURES else None
    totals = await visit.node.feature(ItemsFeature).account(
        figure=expanded_figure, year=selected_year
    )
    years = [row["year"] for row in (await visit.node.feature(ItemsFeature).account())["years"]]
    return await visit.page(
        "year",
        year=selected_year,
        years=sorted({*years, selected_year}, reverse=True),
        floors=_floors(totals, selected_year),
        signs=_ICONS,
        figure=expanded_figure or "",
        entries=[
            {
                "name": _entry_name(entry),
                "path": f"/at-home/{entry['thing']}",
                "text": ", ".join(
                    part for part in (_entry_amount(entry), _entry_date(visit, entry)) if part
                ),
            }
            for entry in totals.get("entries", ())
        ],
    )


async def picture(visit: RequestContext) -> Response:
    """Serve the picture of a year's totals as a standalone SVG file, to save or share."""
    selected_year = _parse_year(visit, visit.part("year"))
    totals = await visit.node.feature(ItemsFeature).account(year=selected_year)
    floors = [
        floor
        for floor in _floors(totals, selected_year)
        if floor.things or floor.kind in _ALWAYS_SHOWN
    ]
    svg = year_picture(f"{selected_year}", floors)
    return Response(svg, 200, {"Cache-Control": "no-store"}, "image/svg+xml")


def _parse_year(visit: RequestContext, typed: str) -> int:
    now = datetime.fromtimestamp(visit.now_ms / 1000, visit.zone)
    return int(typed) if _YEAR.fullmatch(typed) else now.year


def _floors(totals: ItemAccountJson, selected_year: int) -> list[YearFloor]:
    """Return a year's item totals as the floors of the house drawn in the yearly summary.

    A total that no item contributes to is zero.
    """
    names = {
        "kept": _("kept in use"),
        "handed_on": _("passed on"),
        "mended": _("repaired"),
        "recycled": _("recycled"),
        "wasted": _("thrown away"),
    }
    figures = next((row for row in totals["years"] if row["year"] == selected_year), None)
    if figures is None:
        return [YearFloor(name, 0, names[name], "") for name in _FIGURES]
    return [
        YearFloor(name, figures[name]["things"], names[name], _weight(figures[name]["grams"]))
        for name in _FIGURES
    ]


def _weight(grams: int) -> str:
    return formatting.amount(grams, Unit.GRAM.value) if grams else ""


def _entry_name(entry: FigureEntryJson) -> str:
    """Return an item's name for the yearly summary, after any count above one: "380 screws"."""
    name, amount = entry["name"] or _("Item"), entry["amount"]
    return f"{integer(amount)} {name}" if entry["unit"] == Unit.PIECE.value and amount > 1 else name


def _entry_amount(entry: FigureEntryJson) -> str:
    """Return an item's formatted amount for the yearly summary, or "" if counted in pieces."""
    is_counted = entry["unit"] == Unit.PIECE.value or not entry["amount"]
    return "" if is_counted else formatting.amount(entry["amount"], entry["unit"])


def _entry_date(visit: RequestContext, entry: FigureEntryJson) -> str:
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

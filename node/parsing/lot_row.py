"""A lot as the cells of a table, in the words that an import reads back, in whatever language."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC

from passby.geo.cells import centre_of, parse_cell
from passby.node.parsing.json_value import Json
from passby.node.parsing.lot_fields import FIELDS, LotField
from passby.node.parsing.prices import show_price
from passby.node.parsing.spreadsheet import Cell, decimal
from passby.node.parsing.times import from_ms
from passby.protocol.errors import UsageError
from passby.protocol.price import price_from
from passby.protocol.units import SYMBOL, Unit


def cells_of(lot: Json, now_ms: int) -> dict[str, Cell]:
    """Return the price at `now_ms`, the place and all further fields of a lot, by their columns.

    The place stands twice: a spreadsheet that has a comma before decimals spoils degrees.
    """
    latitude, longitude = centre_of(parse_cell(lot["cell"]))
    return {
        **{field.column: text for field in FIELDS if (text := written(field, lot))},
        "price": moving_price(lot) or _price(lot, now_ms),
        "lat": round(latitude, 5),
        "lon": round(longitude, 5),
        "cell": lot["cell"],
    }


def photo_name(picture: str) -> str:
    """Return where the copy of an offer's photo lies, seen from the table that names it."""
    return f"photos/{picture[:16]}.jpg"


def written(field: LotField, lot: Json) -> str:
    """Return what a field of a lot says; "" for nothing."""
    value = lot.get(field.name)
    if not value or (field.kind == "part" and value == 1):
        return ""
    match field.kind:
        case "moment":
            return utc_time(value) or ""
        case "window":
            return f"{utc_time(value['from_ms'])}/{utc_time(value['until_ms'])}"
        case "length" | "days":
            return f"{max(1, value // 60)} min"
        case "names":
            return "; ".join(value)
        case "words":
            return " ".join(value)
        case "swap":
            return _swap(value)
        case _:
            return str(value)


def utc_time(at_ms: int | None) -> str | None:
    """Return a moment in UTC; None if there is none, or it is beyond the year 9999."""
    try:
        return None if at_ms is None else from_ms(at_ms, UTC).isoformat(timespec="seconds")
    except UsageError:
        return None


def _price(lot: Json, now_ms: int) -> str:
    try:
        return show_price(price_from(lot["price"]), Unit(lot["unit"]), now_ms)
    except (UsageError, ValueError):
        return ""


def moving_price(lot: Json) -> str:
    """Return a price that moves; "" for a fixed one."""
    price = price_from(lot["price"])
    knots = [(utc_time(at_ms), decimal(minor, price.currency)) for at_ms, minor in price.knots]
    if len(knots) < 2 or not all(at for at, _ in knots):  # from one to another
        return ""
    (start, first), *later = knots
    try:
        unit = SYMBOL[Unit(lot["unit"])]
    except ValueError:
        return ""
    steps = ", then ".join(f"{told} {price.currency} by {at}" for at, told in later)
    return f"{first} {price.currency} per {price.per_amount} {unit} falling from {start} to {steps}"


def _swap(wanted: Sequence[Json]) -> str:
    try:
        return "; ".join(
            f"{one['amount']} {SYMBOL[Unit(one['unit'])]} of {one['category']}" for one in wanted
        )
    except ValueError:
        return ""

"""Export of listings as schema.org JSON-LD or CSV. The `readers` package can import both."""

from __future__ import annotations

import csv
import io
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from passby.geo.cells import centre_of, parse_cell
from passby.node.parsing.json_value import Json
from passby.node.parsing.lot_fields import COLUMNS as LOT_COLUMNS
from passby.node.parsing.lot_fields import FIELDS
from passby.node.parsing.lot_row import cells_of, moving_price, utc_time, written
from passby.node.parsing.spreadsheet import cell, decimal, text_cell
from passby.protocol.price import price_from

_BESIDES: Final = ("lat", "lon", "who", "id", "cell")
COLUMNS: Final = ("side", "name", "amount", "unit", "price", *LOT_COLUMNS, *_BESIDES)
_WORDS: Final = frozenset({"name", "brand", "text"})
_OWN_PLACE: Final = frozenset({"text", "gtin", "words", "window"})
"""Kinds of listing fields that have a standard schema.org property.

Fields of other kinds are exported as `additionalProperty`, except for the minimum amount and the
expiry time, which also have standard properties.
"""


def schemaorg(lots: Sequence[Json], now_ms: int) -> Json:
    """Return listings, given in the JSON format of the local API, as one schema.org document.

    Prices are evaluated at `now_ms`. Each location is the centre of the listing's H3 cell.
    """
    return {"@context": "https://schema.org", "@graph": [_entry(lot, now_ms) for lot in lots]}


def _entry(lot: Json, now_ms: int) -> Json:
    offered = lot["side"] == "offer"
    condition = lot.get("condition")
    item = {
        "@type": "Product",
        "name": lot["name"] or "?",
        "description": lot.get("text"),
        "category": lot["category"],
        "brand": {"@type": "Brand", "name": lot["brand"]} if lot.get("brand") else None,
        "gtin": lot.get("gtin"),
        "itemCondition": f"https://schema.org/{condition.capitalize()}Condition"
        if condition
        else None,
    }
    quantity = {
        "@type": "QuantitativeValue",
        "value": lot["remaining"],
        "minValue": lot["minimum"] if lot["minimum"] > 1 else None,
        "unitCode": lot["unit"],
    }
    window = lot.get("window") or {}
    latitude, longitude = centre_of(parse_cell(lot["cell"]))
    place = {"latitude": round(latitude, 5), "longitude": round(longitude, 5)}
    extra = {"priceTerms": moving_price(lot)}
    for field in FIELDS:
        if field.kind not in _OWN_PLACE and field.name not in {"minimum", "until_ms"}:
            column = "needed_until" if field.name == "needed_until_ms" else field.column
            first, *more = column.split("_")
            extra[first + "".join(map(str.capitalize, more))] = written(field, lot)
    return _without_none(
        {
            "@type": "Offer" if offered else "Demand",
            "@id": f"urn:passby:{lot['id']}",
            "itemOffered": _without_none(item),
            "inventoryLevel" if offered else "eligibleQuantity": _without_none(quantity),
            "priceSpecification": _priced(lot, now_ms),
            "validThrough": utc_time(lot["until_ms"]),
            "availabilityStarts": utc_time(window.get("from_ms")),
            "availabilityEnds": utc_time(window.get("until_ms")),
            "availableAtOrFrom" if offered else "areaServed": {
                "@type": "Place",
                "geo": {"@type": "GeoCoordinates", **place},
            },
            "acceptedPaymentMethod": lot.get("pay") or None,
            "seller" if offered else "customer": {"@type": "Person", "name": lot["author_name"]}
            if lot.get("author_name")
            else None,
            "additionalProperty": [
                {"@type": "PropertyValue", "propertyID": name, "value": value}
                for name, value in extra.items()
                if value
            ]
            or None,
        }
    )


def _priced(lot: Json, now_ms: int) -> Json:
    price = price_from(lot["price"])
    return {
        "@type": "UnitPriceSpecification",
        "price": decimal(price.minor_at(now_ms), price.currency),
        "priceCurrency": price.currency,
        "referenceQuantity": {
            "@type": "QuantitativeValue",
            "value": price.per_amount,
            "unitCode": lot["unit"],
        },
    }


def _without_none(found: Mapping[str, Any]) -> Json:
    return {key: value for key, value in found.items() if value is not None}


def table(lots: Sequence[Json], now_ms: int) -> str:
    """Return listings as CSV that `passby import` can read, with prices evaluated at `now_ms`."""
    out = io.StringIO()
    rows = csv.writer(out, lineterminator="\n")
    rows.writerow(COLUMNS)
    rows.writerows(list(_row(lot, now_ms)) for lot in lots)
    return out.getvalue()


def _row(lot: Json, now_ms: int) -> Iterator[str]:
    told = {
        **{name: lot[name] for name in ("side", "name", "unit")},
        **cells_of(lot, now_ms),
        "amount": lot["remaining"],
        "who": lot.get("author_name"),
        "id": f"urn:passby:{lot['id']}",
    }
    for column in COLUMNS:
        yield (text_cell if column in _WORDS else cell)(told.get(column))

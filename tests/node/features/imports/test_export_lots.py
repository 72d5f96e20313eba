"""Exported listings can be imported again, and names cannot become formulas."""

from __future__ import annotations

import csv
import io
import json
from pathlib import Path
from typing import Any

import pytest

from passby.geo.cells import cell_at, cell_text, resolution_of
from passby.node.features.imports.export_lots import schemaorg, table
from passby.node.features.imports.readers import LotDraft, ReadOptions, read_file
from passby.node.features.imports.readers.api_payloads import lot_of
from passby.node.market.listing import draft_of, read_listed
from passby.protocol.payloads import (
    Carriage,
    Condition,
    Offer,
    Request,
    Swapped,
    Window,
    decode_payload,
)
from passby.protocol.price import Price
from passby.protocol.units import Unit

NOW_MS = 1_800_000_000_000
DAY_MS = 86_400_000
CELL = cell_at(52.375, 4.884)
EGGS: dict[str, Any] = {
    "id": "ab" * 32,
    "side": "offer",
    "author_name": "Ann",
    "name": "Eggs, fresh",
    "text": "From our hens",
    "category": "food/eggs",
    "unit": "H87",
    "remaining": 6,
    "minimum": 2,
    "step": 2,
    "price": {"minor": 45, "per_amount": 1, "currency": "EUR"},
    "best_before_ms": NOW_MS + 5 * DAY_MS,
    "until_ms": NOW_MS + 4 * DAY_MS,
    "window": {"from_ms": NOW_MS + DAY_MS, "until_ms": NOW_MS + DAY_MS + 7_200_000},
    "cell": cell_text(CELL),
    "gtin": "4006381333931",
    "brand": "Hen",
    "condition": "new",
    "pay": ["cash"],
    "fits": ["VW Golf 2003-2009", "Saab 9-3"],
    "swap": [{"category": "food/milk", "unit": "MLT", "amount": 1000}],
    "lent_s": 86_400,
    "per_person": 4,
    "per_day": 2,
    "needed_until_ms": None,
}
OIL: dict[str, Any] = EGGS | {
    "side": "request",
    "name": "Oil",
    "unit": "MLT",
    "remaining": 500,
    "minimum": 1,
    "step": 1,
    "price": {
        "minor": 900,
        "per_amount": 1000,
        "currency": "EUR",
        "knots": [[NOW_MS - DAY_MS, 900], [NOW_MS + DAY_MS, 100]],
    },
    "best_before_ms": None,
    "needed_until_ms": NOW_MS + 3 * DAY_MS,
    "condition": None,
    "window": None,
    "pay": [],
    "fits": [],
    "swap": [],
    "lent_s": None,
    "per_person": None,
    "per_day": None,
}


def read(path: Path) -> list[LotDraft]:
    found = list(read_file(path, ReadOptions(NOW_MS)))
    drafts = [row for row in found if isinstance(row, LotDraft)]
    assert drafts == found
    return drafts


def write_export(folder: Path, form: str, *lots: dict[str, Any]) -> Path:
    path = folder / f"lots.{form}"
    said = table(lots, NOW_MS) if form == "csv" else json.dumps(schemaorg(lots, NOW_MS))
    path.write_text(said, encoding="utf-8")
    return path


@pytest.mark.parametrize("form", ["jsonld", "csv"])
def test_exported_listings_round_trip_through_import(form: str, tmp_path: Path) -> None:
    eggs, oil = read(write_export(tmp_path, form, EGGS, OIL))
    offer, request = eggs.payload, oil.payload
    assert isinstance(offer, Offer)
    assert isinstance(request, Request)
    assert (eggs.amount, oil.amount, eggs.who) == (6, 500, "Ann")
    assert offer.price == Price(45, 1, "EUR")
    moving = ((NOW_MS - DAY_MS, 900), (NOW_MS + DAY_MS, 100))
    assert request.price == Price(900, 1000, "EUR", moving)
    assert offer.fits == ("VW Golf 2003-2009", "Saab 9-3")
    assert offer.swap == (Swapped("food/milk", Unit.MILLILITRE, 1000),)
    # A loan that was re-imported as a sale would transfer ownership of the item.
    assert (offer.lent_s, offer.per_person, offer.per_day) == (86_400, 4, 2)
    assert (offer.name, offer.text, offer.brand) == ("Eggs, fresh", "From our hens", "Hen")
    assert (offer.minimum, offer.step, offer.gtin) == (2, 2, "4006381333931")
    assert (offer.condition, offer.pay) == (Condition.NEW, ("cash",))
    assert offer.window == Window(NOW_MS + DAY_MS, NOW_MS + DAY_MS + 7_200_000)
    assert offer.best_before_ms == NOW_MS + 5 * DAY_MS
    assert request.needed_until_ms == NOW_MS + 3 * DAY_MS
    assert eggs.until_ms <= NOW_MS + 4 * DAY_MS
    assert eggs.at is not None
    assert cell_at(*eggs.at, resolution_of(CELL)) == CELL


@pytest.mark.parametrize("form", ["jsonld", "csv"])
def test_a_transport_offer_keeps_its_destination_through_export_and_import(
    form: str, tmp_path: Path
) -> None:
    to = cell_text(cell_at(52.09, 5.12))
    (boot,) = read(write_export(tmp_path, form, EGGS | {"category": "carriage", "carry_to": to}))
    assert lot_of(boot)["carry_to"] == to
    # Without the destination, it would be an offer of goods.
    draft = draft_of(read_listed(lot_of(boot)), CELL, NOW_MS)
    assert draft.payload is not None
    assert decode_payload(draft.payload, Offer).carriage == Carriage(int(to, 16))


def test_a_name_that_looks_like_a_formula_is_escaped() -> None:
    rows = list(csv.DictReader(io.StringIO(table([EGGS | {"name": "=HYPERLINK(1)"}], NOW_MS))))
    assert rows[0]["name"] == "'=HYPERLINK(1)"


def test_an_out_of_range_time_or_unknown_currency_does_not_break_the_export() -> None:
    odd = EGGS | {
        "best_before_ms": 2**53 - 1,
        "price": {"minor": 5, "per_amount": 1, "currency": "QQQ"},
        "name": None,
    }
    (entry,) = schemaorg([odd], NOW_MS)["@graph"]
    assert entry["priceSpecification"]["price"] == "5"
    assert "additionalProperty" in entry
    assert table([odd], NOW_MS).count("\n") == 2

"""Exports of 5,000 items in each program's own format are imported completely."""

from __future__ import annotations

import csv
import html
import json
from collections.abc import Sequence
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from passby.node.features.imports.readers.inventory import ThingsRead, read_things
from passby.node.features.imports.readers.lot_draft import ReadOptions
from passby.node.features.items.standards.item_draft import ThingDraft
from passby.protocol.item_events import ItemEventKind
from passby.protocol.units import Unit

pytestmark = pytest.mark.slow

COUNT = 5_000
READING = ReadOptions(now_ms=1_798_000_000_000, tz=UTC, currency="EUR")
FIRST = date(2020, 1, 1)


class ExpectedItem(NamedTuple):
    """The fields of an inventory item that an import must preserve."""

    name: str
    amount: int
    unit: Unit
    place: tuple[str, ...]
    bought: date | None
    paid_minor: int | None
    best_before: date | None = None
    serial: str | None = None
    picture: str | None = None
    is_open: bool = False


def expected_item(at: int, amount: int = 1) -> ExpectedItem:
    return ExpectedItem(
        name=f'Ding {at}, "groß"; №{at % 7}',
        amount=amount,
        unit=Unit.PIECE,
        place=("Home", f"Room {at % 40}", f"Shelf {at % 9}"),
        bought=None if at % 11 == 0 else FIRST + timedelta(days=at % 2000),
        paid_minor=None if at % 5 == 0 else 100 * (at % 900) + at % 100 + 1,
    )


def day_ms(day: date | None, *, is_end: bool = False) -> int | None:
    if day is None:
        return None
    at = datetime(day.year, day.month, day.day, tzinfo=UTC)
    return int(at.timestamp() * 1000) + (86_400_000 - 1 if is_end else 0)


def seen(thing: ThingDraft) -> ExpectedItem:
    """Return the fields of an imported item, for comparison with the expected ones."""

    def day(at_ms: int | None) -> date | None:
        return None if at_ms is None else datetime.fromtimestamp(at_ms / 1000, UTC).date()

    product, notes = thing.product, thing.notes
    return ExpectedItem(
        name=product.name,
        amount=thing.amount,
        unit=product.unit,
        place=notes.place,
        bought=day(notes.bought_ms),
        paid_minor=notes.paid_minor,
        best_before=day(product.best_before_ms),
        serial=product.serial,
        picture=next(iter(notes.pictures), None),
        is_open=any(event.kind is ItemEventKind.OPENED for event in thing.events),
    )


def write_csv(path: Path, rows: Sequence[dict[str, Any]]) -> Path:
    with path.open("w", encoding="utf-8", newline="") as file:
        table = csv.DictWriter(file, list(rows[0]))
        table.writeheader()
        table.writerows(rows)
    return path


def check(found: ThingsRead, program: str, expected: Sequence[ExpectedItem]) -> None:
    assert (found.program, found.unread, found.gone, found.doubts) == (program, (), 0, ())
    assert [seen(thing) for thing in found.things] == list(expected)
    sources = {thing.notes.source for thing in found.things}
    assert len(sources) == len(expected)


def money(minor: int | None) -> str:
    return "0" if minor is None else f"{minor / 100:.15g}"


def test_a_homebox_export_is_imported_completely(tmp_path: Path) -> None:
    things = [expected_item(at, 1 + at % 4)._replace(serial=f"SN{at:06}") for at in range(COUNT)]
    rows = [
        {
            "HB.purchase_date": thing.bought or "",
            "HB.warranty_expires": "",
            "HB.sold_date": "",
            "HB.import_ref": "",
            "HB.url": f"http://192.0.2.1:3100/item/00000000-0000-4000-8000-{at:012}",
            "HB.name": thing.name,
            "HB.serial_number": thing.serial,
            "HB.location": " / ".join(thing.place),
            "HB.tags": "Tools; IOT",
            "HB.asset_id": f"{at // 1000:03}-{at % 1000:03}",
            "HB.quantity": thing.amount,
            "HB.purchase_price": money(thing.paid_minor),
            "HB.sold_price": "0",
            "HB.archived": "false",
            "HB.field.Colour": "grün",
        }
        for at, thing in enumerate(things)
    ]
    found = read_things([write_csv(tmp_path / "homebox-entities.csv", rows)], READING)
    all_paid = [
        thing._replace(paid_minor=thing.paid_minor and thing.paid_minor * thing.amount)
        for thing in things
    ]
    check(found, "Homebox", all_paid)
    notes = found.things[1234].notes
    assert notes.tags == ("Tools", "IOT")
    assert notes.fields == {"Colour": "grün", "asset id": "001-234", "url": rows[1234]["HB.url"]}


def grocy(tmp_path: Path) -> tuple[dict[str, list[dict[str, Any]]], list[ExpectedItem]]:
    """Return Grocy's API responses and the items that they describe."""
    units = ((2, "Piece", Unit.PIECE, 1), (9, "Liter", Unit.MILLILITRE, 1000))
    things, stock, products = [], [], []
    for at in range(COUNT):
        thing, (unit_id, _, unit, size) = expected_item(at), units[at % 2]
        amount = 1 + at % 30 if unit is Unit.PIECE else (1 + at % 30) / 4
        lasts = None if at % 3 == 0 else FIRST + timedelta(days=2500 + at % 700)
        product = at % 800 // 2 * 2 + at % 2
        if at < 800:
            products.append(
                {
                    "id": product,
                    "name": f"Käse {product}",
                    "qu_id_stock": unit_id,
                    "qu_id_purchase": unit_id,
                    "picture_file_name": f"{product}.jpg" if product % 4 else None,
                    "min_stock_amount": 0,
                    "row_created_timestamp": "2026-01-02 03:04:05",
                }
            )
        stock.append(
            {
                "id": at,
                "product_id": product,
                "amount": amount,
                "best_before_date": lasts or "2999-12-31",
                "purchased_date": thing.bought,
                "stock_id": f"5ccc{at:09x}",
                "price": None if thing.paid_minor is None else thing.paid_minor / 100,
                "open": int(at % 10 == 0),
                "opened_date": FIRST if at % 10 == 0 else None,
                "location_id": at % 5,
                "shopping_location_id": None,
                "note": None,
            }
        )
        things.append(
            ExpectedItem(
                name=f"Käse {product}",
                amount=round(amount * size),
                unit=unit,
                place=(f"Cupboard {at % 5}",),
                bought=thing.bought,
                paid_minor=thing.paid_minor and round(thing.paid_minor * amount),
                best_before=lasts,
                picture=f"{product}.jpg" if product % 4 else None,
                is_open=at % 10 == 0,
            )
        )
    answers: dict[str, list[dict[str, Any]]] = {
        "stock": stock,
        "products": products,
        "quantity_units": [
            {"id": number, "name": name, "name_plural": f"{name}s"} for number, name, _, _ in units
        ],
        "locations": [{"id": at, "name": f"Cupboard {at}", "is_freezer": 0} for at in range(5)],
    }
    return answers, things


def test_grocy_api_responses_are_imported_completely(tmp_path: Path) -> None:
    answers, things = grocy(tmp_path)
    path = tmp_path / "grocy.json"
    path.write_text(json.dumps(answers, default=str), encoding="utf-8")
    check(read_things([path], READING), "Grocy", things)


def test_grocy_tables_are_imported_completely(tmp_path: Path) -> None:
    answers, things = grocy(tmp_path)
    files = [write_csv(tmp_path / f"{entity}.csv", rows) for entity, rows in answers.items()]
    check(read_things(files, READING), "Grocy", things)


def test_a_snipe_it_report_is_imported_completely(tmp_path: Path) -> None:
    things = [expected_item(at)._replace(serial=f"=SN{at}") for at in range(COUNT)]
    rows = [
        {
            "ID": at + 1,
            "Company": "",
            "Asset Name": thing.name,
            "Asset Tag": f"A-{at:05}",
            "Model": "XPS 13",
            "Model No.": "9310",
            "Category": "Laptops",
            "Manufacturer": "Dell",
            # Snipe-IT escapes values that look like formulas.
            "Serial": f"`{thing.serial}",
            "Purchased": f"{thing.bought} 00:00:00" if thing.bought else "",
            "Cost": f"{thing.paid_minor / 100:,.2f}" if thing.paid_minor else "",
            "Location": " > ".join(thing.place),
            "Status": "Ready to Deploy (deployable)",
            "RAM": f"{at % 64} GB",
        }
        for at, thing in enumerate(things)
    ]
    found = read_things([write_csv(tmp_path / "custom-assets-report.csv", rows)], READING)
    check(found, "Snipe-IT", things)
    assert found.things[70].notes.fields["RAM"] == "6 GB"


def test_a_snipe_it_api_response_is_imported_completely(tmp_path: Path) -> None:
    things = [
        expected_item(at)._replace(serial=f"S<{at}", picture=f"{at}.jpg") for at in range(COUNT)
    ]

    def day(of: date | None) -> dict[str, str] | None:
        return None if of is None else {"date": f"{of}", "formatted": f"{of:%a %b %d, %Y}"}

    rows = [
        {
            "id": at + 1,
            "name": html.escape(thing.name),
            "asset_tag": f"A-{at:05}",
            "serial": html.escape(thing.serial or ""),
            "model": {"id": 1, "name": "XPS 13"},
            "location": {"id": 1, "name": html.escape(" > ".join(thing.place))},
            "image": f"https://inventory.example/uploads/assets/{thing.picture}",
            "purchase_date": day(thing.bought),
            "purchase_cost": thing.paid_minor and f"{thing.paid_minor / 100:,.2f}",
            "deleted_at": None,
            "custom_fields": {"RAM": {"field": "_snipeit_ram_1", "value": f"{at % 64} GB"}},
            "available_actions": {"checkout": True},
        }
        for at, thing in enumerate(things)
    ]
    path = tmp_path / "hardware.json"
    path.write_text(json.dumps({"total": COUNT, "rows": rows}), encoding="utf-8")
    found = read_things([path], READING)
    check(found, "Snipe-IT", things)
    assert found.things[70].notes.fields == {"asset tag": "A-00070", "RAM": "6 GB"}


def inventree() -> list[ExpectedItem]:
    return [
        expected_item(at, 1 if at % 2 else 10 * (1 + at % 50))._replace(
            bought=None,
            serial=f"{1000 + at}" if at % 2 else None,
            best_before=FIRST + timedelta(days=3000 + at % 900) if at % 3 else None,
        )
        for at in range(COUNT)
    ]


def test_an_inventree_export_is_imported_completely(tmp_path: Path) -> None:
    things = inventree()
    rows = [
        {
            "ID": at + 1,
            "Part": at % 99,
            "Quantity": float(thing.amount),
            "Serial Number": thing.serial or "",
            "Batch Code": f"B{at % 13}",
            "Stock Location": at % 40,
            "Delete on deplete": True,
            "Expiry Date": thing.best_before or "",
            "In Stock": True,
            "Status": 10,
            "Status Text": "OK",
            "Purchase Price": money(thing.paid_minor) if thing.paid_minor else "",
            "Purchase Price Currency": "EUR",
            "Part.Name": thing.name,
            "Part.IPN": f"IPN-{at % 99}",
            "Location.Name": thing.place[-1],
            "Location.Path": "/".join(thing.place),
        }
        for at, thing in enumerate(things)
    ]
    found = read_things([write_csv(tmp_path / "InvenTree_StockItem.csv", rows)], READING)
    whole = [
        thing._replace(paid_minor=thing.paid_minor and thing.paid_minor * thing.amount)
        for thing in things
    ]
    check(found, "InvenTree", whole)
    assert found.things[14].product.batch == "B1"


def test_an_inventree_api_response_is_imported_completely(tmp_path: Path) -> None:
    things = [thing._replace(picture=f"part {at}.png") for at, thing in enumerate(inventree())]
    rows: list[dict[str, Any]] = [
        {
            "pk": at + 1,
            "part": at % 99,
            "quantity": thing.amount,
            "serial": thing.serial,
            "batch": None,
            "expiry_date": thing.best_before,
            "in_stock": True,
            "location": at % 40,
            "location_detail": {"pk": 1, "pathstring": "/".join(thing.place)},
            "part_detail": {
                "pk": at % 99,
                "name": thing.name,
                "thumbnail": f"/media/part_images/part {at}.thumbnail.png",
                "units": "",
            },
            "purchase_price": thing.paid_minor and thing.paid_minor / thing.amount / 100,
            "purchase_price_currency": "EUR",
            "status_text": "OK",
            "tags": [],
        }
        for at, thing in enumerate(things)
    ]
    path = tmp_path / "stock.json"
    path.write_text(json.dumps({"count": COUNT, "results": rows}, default=str), encoding="utf-8")
    check(read_things([path], READING), "InvenTree", things)

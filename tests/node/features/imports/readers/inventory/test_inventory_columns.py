"""The columns of each inventory program, including the unusual values that it writes."""

from __future__ import annotations

import json
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from passby.node.features.imports.readers.inventory import ThingsRead, read_things
from passby.node.features.imports.readers.lot_draft import ReadOptions
from passby.node.parsing.ambiguity import LocaleConventions
from passby.protocol.errors import UsageError
from passby.protocol.item_events import ItemEventKind
from passby.protocol.units import Unit

READING = ReadOptions(now_ms=1_798_000_000_000, tz=UTC, currency="EUR")


def read(
    folder: Path, text: str, name: str = "things.csv", reading: ReadOptions = READING
) -> ThingsRead:
    path = folder / name
    path.write_text(text, encoding="utf-8")
    return read_things([path], reading)


def ms(*day: int) -> int:
    return int(datetime(*day, tzinfo=UTC).timestamp() * 1000)  # type: ignore[arg-type, misc]


PANTRY: dict[str, Any] = {
    "products": [
        {"id": 1, "name": "Noodles", "qu_id_stock": 3, "default_best_before_days_after_open": 30},
        {"id": 2, "name": "Flour", "qu_id_stock": 8, "description": "<p>white</p>"},
    ],
    "quantity_units": [
        {"id": 3, "name": "Pack", "name_plural": "Packs"},
        {"id": 8, "name": "Gram", "name_plural": "Grams"},
    ],
    "quantity_unit_conversions": [{"from_qu_id": 3, "to_qu_id": 8, "factor": 500, "product_id": 1}],
    "product_barcodes": [
        {"product_id": 1, "barcode": "shelf-7"},
        {"product_id": 1, "barcode": "4006381333931"},
    ],
    "config": {"CURRENCY": "CHF"},
}


def pantry(folder: Path, *stock: dict[str, Any]) -> ThingsRead:
    return read(folder, json.dumps({"stock": stock, **PANTRY}), "grocy.json")


def test_a_partial_grocy_pack_is_converted_to_its_weight(tmp_path: Path) -> None:
    half = {"product_id": 1, "amount": 0.5, "stock_id": "a", "best_before_date": "2027-01-31"}
    found = pantry(tmp_path, half, {"product_id": 1, "amount": 2, "stock_id": "b"})
    part, whole = found.things
    assert (part.amount, part.product.unit) == (250, Unit.GRAM)
    assert part.product.best_before_ms == ms(2027, 2, 1) - 1
    assert (whole.amount, whole.product.unit) == (2, Unit.PIECE)
    assert whole.notes.fields == {
        "1 Pack": "500 Gram", "counted in": "Pack", "other bar codes": "shelf-7"
    }  # fmt: skip
    assert whole.product.gtin == "4006381333931"


def test_an_opened_grocy_item_is_imported_as_opened(tmp_path: Path) -> None:
    pack = {"product_id": 1, "amount": 1, "stock_id": "a", "open": 1, "opened_date": "2026-11-02"}
    (thing,) = pantry(tmp_path, pack).things
    assert [(event.kind, event.at_ms) for event in thing.events] == [
        (ItemEventKind.OPENED, ms(2026, 11, 2))
    ]
    assert thing.product.opened_for_s == 30 * 86_400


def test_grocy_prices_are_per_unit_in_grocys_currency(tmp_path: Path) -> None:
    (thing,) = pantry(
        tmp_path, {"product_id": 2, "amount": 750, "price": 0.0019933, "stock_id": "a"}
    ).things
    assert (thing.notes.paid_minor, thing.notes.currency) == (149, "CHF")
    assert thing.notes.text == "white"


def test_grocy_stock_aggregated_by_product_is_read(tmp_path: Path) -> None:
    answer = [
        {"product_id": 4, "amount": 3, "product": {"id": 4, "name": "Soap", "qu_id_stock": 2}}
    ]
    found = read(tmp_path, json.dumps(answer), "stock.json")
    assert [(thing.product.name, thing.amount) for thing in found.things] == [("Soap", 3)]


def test_grocy_products_without_stock_data_are_refused(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="no stock data"):
        read(tmp_path, json.dumps(PANTRY), "grocy.json")


def test_a_sold_homebox_item_is_imported_with_a_change_of_owner_in_its_history(
    tmp_path: Path,
) -> None:
    found = read(
        tmp_path,
        "HB.name,HB.location,HB.quantity,HB.sold_to,HB.sold_time,HB.sold_price\n"
        "Drill,Home,2,Ben,2024-02-03,12.5\nSaw,Home,0,,,0\n",
    )
    (drill,) = found.things
    (event,) = drill.events
    assert (event.kind, event.amount, event.at_ms) == (ItemEventKind.HANDED_ON, 2, ms(2024, 2, 3))
    assert drill.at_ms == event.at_ms
    assert found.gone == 1


def test_a_homebox_item_is_located_inside_its_parent_item(tmp_path: Path) -> None:
    found = read(
        tmp_path,
        "HB.import_ref,HB.parent_import_ref,HB.name,HB.location,HB.labels\n"
        "a,,Toolbox,Garage / Shelf,Tools;Steel\nb,a,Pliers,Garage / Shelf,\nc,b,Screw,,\n",
    )
    assert [thing.notes.place for thing in found.things] == [
        ("Garage", "Shelf"),
        ("Garage", "Shelf", "Toolbox"),
        ("Garage", "Shelf", "Toolbox", "Pliers"),
    ]
    assert found.things[0].notes.tags == ("Tools", "Steel")


def test_a_homebox_export_resaved_by_a_german_spreadsheet_is_read(tmp_path: Path) -> None:
    path = tmp_path / "homebox.csv"
    text = "HB.name;HB.location;HB.quantity;HB.purchase_price;HB.purchase_date\r\n"
    path.write_bytes((text + "Säge;Küche;2;39,95;15.10.2021\r\n").encode("cp1252"))
    (saw,) = read_things([path], READING).things
    assert (saw.product.name, saw.notes.paid_minor, saw.notes.bought_ms) == (
        "Säge", 7990, ms(2021, 10, 15)
    )  # fmt: skip


def test_an_asset_without_a_name_is_named_after_its_model(tmp_path: Path) -> None:
    found = read(
        tmp_path,
        "Asset Tag,Asset Name,Modell,Hersteller,Seriennummer,Kaufdatum,Kosten,Standort,Status\n"
        'A-1,,XPS 13,Dell,S1,"Fr Mär 01, 2024","1.299,00",Büro,Lost/Stolen (archived)\n',
    )
    (asset,) = found.things
    assert (asset.product.name, asset.product.brand, asset.product.serial) == (
        "XPS 13",
        "Dell",
        "S1",
    )
    assert asset.notes.paid_minor == 129_900
    assert asset.events[0].kind is ItemEventKind.LOST


def test_inventree_stock_takes_its_name_from_the_parts_file(tmp_path: Path) -> None:
    parts = tmp_path / "parts.csv"
    parts.write_text("ID,Name,IPN,Units,Minimum Stock\n5,Wire,W-1,m,20\n", encoding="utf-8")
    stock = tmp_path / "stock.csv"
    stock.write_text("ID,Part,Quantity,Delete on deplete\n9,5,12.5,True\n", encoding="utf-8")
    (wire,) = read_things([parts, stock], READING).things
    assert (wire.product.name, wire.product.model) == ("Wire", "W-1")
    assert (wire.amount, wire.product.unit, wire.notes.least) == (13, Unit.METRE, 20)
    assert wire.notes.fields["exact amount"] == "12.5 m"


def test_an_inventree_parts_file_alone_gives_the_parts_in_stock(tmp_path: Path) -> None:
    found = read(tmp_path, "ID,Name,IPN,In Stock\n5,Wire,W-1,3.0\n6,Nut,N-1,0.0\n")
    assert [(thing.product.name, thing.amount) for thing in found.things] == [("Wire", 3)]
    assert found.gone == 1


def test_a_custom_table_is_read_by_its_headers(tmp_path: Path) -> None:
    found = read(
        tmp_path,
        "Mein Haushalt\n\n"
        "Gegenstand;Anzahl;Ort;Seriennummer;Gekauft am;Preis (€);Garantie bis;Notizen;Farbe\n"
        "Bohrmaschine;1;Keller > Regal 2;GSB-12;24.12.2023;89,90;24.12.2026;läuft;grün\n"
        "Öl;1,5 l;Küche;;;4;;;\n",
    )
    drill, oil = found.things
    assert drill.notes.place == ("Keller", "Regal 2")
    assert (drill.notes.paid_minor, drill.notes.currency) == (8990, "EUR")
    assert drill.product.warranty_until_ms == ms(2026, 12, 25) - 1
    assert drill.notes.fields == {"Farbe": "grün"}
    assert (oil.amount, oil.product.unit) == (1500, Unit.MILLILITRE)


def test_an_ambiguous_date_is_kept_as_text_unless_the_locale_decides(tmp_path: Path) -> None:
    text = "name,bought\nLamp,03/04/2024\n"
    found = read(tmp_path, text)
    assert found.things[0].notes.bought_ms is None
    assert found.things[0].notes.fields == {"bought": "03/04/2024"}
    assert "3 April 2024" in found.doubts[0]
    said = READING._replace(habits=LocaleConventions(month_first=True))
    assert read(tmp_path, text, reading=said).things[0].notes.bought_ms == ms(2024, 3, 4)


def test_an_item_keeps_its_source_id_in_a_later_import(tmp_path: Path) -> None:
    first = read(tmp_path, "name,amount,place\nCup,1,Kitchen\nCup,1,Hall\nLamp,1,Hall\n")
    later = read(tmp_path, "name,amount,place\nLamp,2,Attic\nCup,1,Kitchen\nCup,1,Attic\n")
    assert {one.notes.source for one in first.things} == {one.notes.source for one in later.things}
    assert len({one.notes.source for one in first.things}) == 3


def test_one_bad_row_does_not_affect_the_others(tmp_path: Path) -> None:
    path = tmp_path / "things.csv"
    path.write_bytes("name,notes\nLamp,\nCup,瓶\n瓶,瓶".encode() + b"\xff\n,nothing\n")
    found = read_things([path], READING)
    assert [thing.product.name for thing in found.things] == ["Lamp", "Cup"]
    assert [bad.line for bad in found.unread] == [4, 5]


def test_a_totals_row_is_not_an_item(tmp_path: Path) -> None:
    found = read(tmp_path, "name,price\nLamp,\uff14\uff10\uff0e\uff15\nChair,30\nTotal,70.5\n")
    assert [thing.notes.paid_minor for thing in found.things] == [4050, 3000]
    assert "totals row" in found.unread[0].reason


def test_a_table_without_names_is_refused(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="no column for item names"):
        read(tmp_path, "place,price\nHall,3\nAttic,4\n")

"""What the reader reports about a shop's export, and text that must survive our own export."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from passby.node.features.imports.readers import (
    Columns,
    LotDraft,
    ReadOptions,
    TableLots,
    read_file,
)
from passby.node.features.imports.readers.tabular import read_csv
from passby.node.parsing.amounts import parse_amount

READING = ReadOptions(now_ms=1_798_300_000_000, currency="EUR", measure="us")
EXPORT_ID = f"urn:passby:{'ab' * 32}"
MARKUP = "Mug <b>bold</b> &amp; <br> more"


def table(folder: Path, text: str) -> TableLots:
    (folder / "shop.csv").write_text(text, encoding="utf-8")
    return read_csv(folder / "shop.csv", READING, Columns())


@pytest.mark.parametrize("header", ["Price tax excluded", "Nettopreis", "Price ex VAT", "Prix HT"])
def test_prices_without_tax_are_warned_about(tmp_path: Path, header: str) -> None:
    assert f'"{header}" exclude tax' in table(tmp_path, f"name,{header}\nCup,2\n").warning


def test_the_price_with_tax_is_preferred_and_needs_no_warning(tmp_path: Path) -> None:
    lots = table(tmp_path, "name,Price tax excluded,Price tax included\nCup,2,2.40\n")
    (cup,) = lots
    assert isinstance(cup, LotDraft)
    assert (cup.payload.price.minor, lots.warning) == (240, "")


def test_the_import_summary_names_the_column_used_for_availability(tmp_path: Path) -> None:
    lots = table(tmp_path, "Active (0/1);Name;Price;On sale (0/1)\n1;Cup;2;0\n")
    assert 'availability in "Active (0/1)"' in lots.understood
    assert lots.unused == ("On sale (0/1)",)


def test_a_two_word_unit_is_recognised(tmp_path: Path) -> None:
    (syrup,) = table(tmp_path, "name,quantity,unit,price\nSyrup,24,fl oz,0.50\n")
    assert isinstance(syrup, LotDraft)
    assert (syrup.amount, syrup.payload.unit) == tuple(parse_amount("24 fl oz", "us"))
    assert syrup.payload.price.total_minor(syrup.amount, READING.now_ms) == 1200


def test_a_long_description_is_kept_in_full_when_the_table_has_no_name_column(
    tmp_path: Path,
) -> None:
    text = "Oak table " + "with many fine details " * 8 + "and a drawer"
    (lot,) = table(tmp_path, f"description,price\n{text},20\n")
    assert isinstance(lot, LotDraft)
    assert lot.payload.text == text


@pytest.mark.parametrize("suffix", ["csv", "jsonld"])
def test_importing_a_passby_export_does_not_strip_html_like_text(
    tmp_path: Path, suffix: str
) -> None:
    item = {"@type": "Product", "name": MARKUP, "description": MARKUP, "brand": MARKUP}
    offer = {"@type": "Offer", "@id": EXPORT_ID, "price": "2", "itemOffered": item}
    path = tmp_path / f"lots.{suffix}"
    path.write_text(
        f"name,text,brand,price,id\n{MARKUP},{MARKUP},{MARKUP},2,{EXPORT_ID}\n"
        if suffix == "csv"
        else json.dumps({"@context": "https://schema.org", "@graph": [offer]})
    )
    (lot,) = read_file(path, READING)
    assert isinstance(lot, LotDraft)
    assert (lot.payload.name, lot.payload.text, lot.payload.brand) == (MARKUP,) * 3

"""Shops' web pages and product feeds. The sample files are in `web`."""

from __future__ import annotations

import json
from datetime import UTC, datetime
from pathlib import Path

import pytest

from passby.node.features.imports.readers import BadRow, GoneRow, LotDraft, ReadOptions, read_file
from passby.node.features.imports.readers.api_payloads import keys_of, lot_of
from passby.node.parsing.times import to_ms
from passby.protocol.errors import UsageError
from passby.protocol.payloads import Offer

FILES = Path(__file__).parent / "web"
READING = ReadOptions(now_ms=to_ms(datetime(2026, 11, 22, 18, 30, tzinfo=UTC)))


def summarise(row: LotDraft | BadRow) -> str:
    """Summarise a row: its kind, amount, name and price."""
    if isinstance(row, BadRow):
        return f"{'gone' if isinstance(row, GoneRow) else 'bad'}: {row.reason}"
    lot, price = row.payload, row.payload.price
    kind = "offer" if isinstance(lot, Offer) else "request"
    if isinstance(lot, Offer) and lot.lent_s:
        kind = f"lent {lot.lent_s} s"
    per = f"/{price.per_amount}" if price.per_amount > 1 else ""
    return f"{kind}: {row.amount} {lot.name}, {price.minor}{per} {price.currency}"


@pytest.mark.parametrize(
    ("name", "rows"),
    [
        ("product.jsonld", ["offer: 1 Hand & nail brush, 480 EUR"]),
        ("named-parts.jsonld", ["offer: 1 Ash stool, 3100 EUR"]),
        (
            "catalogue.jsonld",
            ["offer: 14 Runner beans, 250 EUR", "request: 1 Empty seed tins, 100 EUR"],
        ),
        (
            "variants.jsonld",
            [
                "offer: 1 Oilcloth, red, 900 EUR",
                "offer: 1 Oilcloth, blue, 1100 EUR",
                'gone: entry 1: "Oilcloth, green": it is out of stock',
            ],
        ),
        ("range.jsonld", ['bad: entry 1: "Door mat": price: it is from 12.00 to 19.00']),
        (
            "terms.jsonld",
            [
                "lent 604800 s: 1 Cargo trailer, 2500 EUR",
                "request: 1 Worn tyres, 300 EUR",
                "offer: 1 Brass bell, 1350 EUR",
                'gone: entry 4: "Saddle": it is no longer sold',
                'gone: entry 5: "Pump": priceValidUntil: "2020-05-01" is over',
                'bad: entry 6: its businessFunction is "repair", not a sale',
            ],
        ),
        (
            "feed.xml",
            [
                "offer: 1 Willow trug, 2900 EUR",
                "offer: 1 Felt hat, grey, 3150 EUR",
                "offer: 1 Felt hat, moss, 3500 EUR",
                'gone: "Hay fork": it is out of stock',
                'bad: "Twine": price: no value given',
            ],
        ),
    ],
)
def test_each_shop_file_gives_its_expected_rows(name: str, rows: list[str]) -> None:
    assert [summarise(row) for row in read_file(FILES / name, READING)] == rows


def test_product_data_shared_by_several_offers_applies_to_each() -> None:
    rows = [summarise(row) for row in read_file(FILES / "several.jsonld", READING)]
    assert rows == ["offer: 1 Canvas bag, 500 USD", "offer: 1 Canvas bag, large, 800 USD"]


def test_an_imported_offer_expires_at_the_end_of_its_prices_validity() -> None:
    (row,) = read_file(FILES / "product.jsonld", READING)
    assert isinstance(row, LotDraft)
    assert row.until_ms == to_ms(datetime(2031, 7, 1, tzinfo=UTC)) - 1


def test_a_feed_that_defines_xml_entities_is_rejected(tmp_path: Path) -> None:
    path = tmp_path / "feed.xml"
    path.write_text(
        '<!DOCTYPE rss [<!ENTITY a "aaaa">]>\n<rss><item><title>&a;</title></item></rss>'
    )
    (row,) = read_file(path, READING)
    assert isinstance(row, BadRow)
    assert "entities" in row.reason


def test_a_truncated_feed_reports_invalid_xml(tmp_path: Path) -> None:
    path = tmp_path / "feed.xml"
    path.write_bytes((FILES / "feed.xml").read_bytes()[:-40])
    *_, last = read_file(path, READING)
    assert isinstance(last, BadRow)
    assert "invalid XML" in last.reason


def test_a_saved_page_is_read_like_its_embedded_json_ld(tmp_path: Path) -> None:
    path = tmp_path / "shop.html"
    data = (FILES / "product.jsonld").read_text(encoding="utf-8")
    script = f'<script type="application/ld+json">{data}</script>\n'
    path.write_text(f"<!doctype html>\n<title>Shop</title><script>a<b</script>\n{script}{script}")
    rows = list(read_file(path, READING))
    assert [summarise(row) for row in rows] == ["offer: 1 Hand & nail brush, 480 EUR"] * 2
    assert [row.line for row in rows] == [3, 3 + data.count("\n") + 1]
    path.write_text("<!doctype html><title>Shop</title>")
    with pytest.raises(UsageError, match="a page without"):
        read_file(path, READING)


@pytest.mark.parametrize("codec", ["utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("name", ["product.jsonld", "feed.xml"])
def test_line_endings_and_encoding_do_not_change_the_result(
    name: str, codec: str, tmp_path: Path
) -> None:
    text = (FILES / name).read_text(encoding="utf-8").replace("\n", "\r\n")
    path = tmp_path / name
    path.write_bytes(f"\r\n{text}".encode(codec))
    rows = [summarise(row) for row in read_file(path, READING)]
    assert rows == [summarise(row) for row in read_file(FILES / name, READING)]


@pytest.mark.parametrize("stock", [{}, {"inventoryLevel": {"value": 5, "unitCode": "KGM"}}])
def test_a_product_is_identified_as_the_same_row_whether_sold_out_or_in_stock(
    stock: dict[str, object], tmp_path: Path
) -> None:
    path = tmp_path / "lots.jsonld"
    offer = {"@type": "Offer", "itemOffered": {"name": "Plums", "brand": "Own"}, "price": 2}
    offer |= {"priceCurrency": "EUR", **stock}
    path.write_text(json.dumps([offer, offer | {"availability": "https://schema.org/SoldOut"}]))
    there, gone = read_file(path, READING)
    assert isinstance(there, LotDraft)
    assert isinstance(gone, GoneRow)
    assert keys_of([lot_of(there)]) == keys_of([gone.lot])

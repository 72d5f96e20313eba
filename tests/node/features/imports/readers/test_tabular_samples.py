"""Realistic tables from shops and households. Each file in `tables/` has one pitfall."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path

import pytest

from passby.node.features.imports.readers import (
    BadRow,
    Columns,
    GoneRow,
    LotDraft,
    ReadOptions,
    TableLots,
    UnreadRow,
    read_file,
)
from passby.node.parsing.times import from_ms, to_ms
from passby.protocol.errors import UsageError
from passby.protocol.payloads import Offer
from passby.protocol.units import Unit

TABLES = Path(__file__).parent / "tables"
READING = ReadOptions(now_ms=to_ms(datetime(2026, 12, 21, 10, tzinfo=UTC)), currency="EUR")


def read(name: str, reading: ReadOptions = READING, **mapped: str) -> TableLots:
    found = read_file(TABLES / name, reading, Columns(names=mapped))
    assert isinstance(found, TableLots)
    return found


def lots(name: str, reading: ReadOptions = READING) -> list[LotDraft]:
    return [row for row in read(name, reading) if isinstance(row, LotDraft)]


def summarise(lot: LotDraft) -> str:
    """Summarise a listing as amount, name and price, such as "3 Tea, 2.50 EUR"."""
    payload, price = lot.payload, lot.payload.price
    unit = "" if payload.unit is Unit.PIECE else payload.unit.name.lower()
    per = "" if price.per_amount == 1 else f" per {price.per_amount}"
    return f"{lot.amount}{unit} {payload.name}, {price.minor / 100:.2f} {price.currency}{per}"


@pytest.mark.parametrize(
    ("name", "rows"),
    [
        ("sold-out.csv", ["2 Cane stool, 12.00 EUR"]),
        ("blanked-row.csv", ["2 Hazel rake, 8.00 EUR", "1 Ash broom, 6.00 EUR"]),
        (
            "currency-column.csv",
            ["1 Wool socks, 19.00 GBP", "1 Slippers, 2400.00 RSD", "1 Scarf, 12.00 EUR"],
        ),
        ("shop-export.csv", ["14 Oat soap, 4.50 EUR"]),
        ("page-shop-export.csv", ["3 Rag rug, 21.00 EUR", "2 Runner, 12.00 EUR"]),
        ("unknown-column.csv", ["4 Soup bowl, 7.00 EUR", "6 Tea cup, 3.50 EUR"]),
        (
            "price-in-all.csv",
            ["8 Weinglas, 12.00 EUR per 8", "3000gram Quitten, 4.50 EUR per 3000"],
        ),
        (
            "price-per-kg.csv",
            ["12000gram Châtaignes, 3.20 EUR per 1000", "4000gram Noisettes, 6.00 EUR per 1000"],
        ),
        ("price-per-unit.csv", ["5 Miel, 6.50 EUR", "20000gram Harina, 1.10 EUR per 1000"]),
        ("times.csv", ["12 Napkin ring, 1.00 EUR", "10 Coaster, 0.50 EUR"]),
        ("totals.csv", ["5 Kerze, 2.00 EUR", "10 Docht, 0.50 EUR"]),
        ("formulas.csv", ["2 -10 °C ice pack, 3.00 EUR", "1 @home sign, 5.00 EUR"]),
        ("currency-in-title.csv", ["1 Fondue pot, 45.00 CHF", "2 Raclette pan, 30.50 CHF"]),
        ("point-alone.csv", []),
        (
            "points-for-thousands.csv",
            ["1 Klavier, 1200.00 EUR", "1 Hocker, 35.50 EUR", "1000 Noten, 1.00 EUR"],
        ),
        ("notes-above.csv", ["1 Toaster, 8.00 EUR", "2 Kettle, 6.50 EUR"]),
        ("two-lines.csv", ["5 Seife, 2.38 EUR", "2 Kamm, 3.57 EUR"]),
        ("units-below.csv", ["3 Rope, 4.00 EUR"]),
        ("quoted-title.csv", ["3 Oven glove, 4.00 EUR", "8 Tea towel, 2.50 EUR"]),
        ("no-titles.csv", ["4 Rye loaf, 3.80 EUR", "25 Spelt roll, 0.60 EUR"]),
        ("own-language.csv", ["1 Leipä, 3.50 EUR", "1 Pulla, 1.20 EUR"]),
        ("unicode-text.txt", ["6 Čaj, 4.00 EUR", "2 Żurek, 3.50 EUR"]),
        ("no-mark.txt", ["1 Tee, 4.00 EUR"]),
        ("old-letters.csv", ["7 Pâte de coing, 4.50 EUR", "5 Gelée de mûres, 3.80 EUR"]),
        ("mac-letters.csv", ["1 Käsebrett, 14.00 EUR", "1 Schöpflöffel, 6.00 EUR"]),
        ("short-rows.csv", ["1 Pram, 60.00 EUR", "1 Cot, 40.00 EUR"]),
        (
            "words-for-money.csv",
            ["1 Skates, 20.00 EUR", "1 Puck, 0.50 EUR", "1 Helmet, 0.00 EUR", "1 Stick, 5.00 EUR"],
        ),
        ("own-dollar.csv", ["1 Canoe, 250.00 USD", "1 Paddle, 20.50 USD"]),
        ("thousands-and-decimals.csv", ["1 Klavier, 1249.50 EUR", "1 Hocker, 89.00 EUR"]),
        (
            "containers.csv",
            [
                "3 Rhubarb jam, 4.00 EUR",
                "6 Cider, 3.00 EUR",
                "2 Parsley, 1.00 EUR",
                "2 Eggs, 2.00 EUR",
                "4 Soup, 3.00 EUR",
                "5 Baguette, 1.00 EUR",
                "24 Candles, 1.00 EUR per 12",
            ],
        ),
        ("haggling.csv", ["1 Tisch, 50.00 EUR", "1 Bank, 20.00 EUR", "1 Bett, 35.00 EUR"]),
        ("boxes.csv", ["4 Tile, 8.00 EUR", "2 Brick, 5.00 EUR"]),
        ("again-titles.csv", ["1 First, 1.00 EUR", "1 Second, 2.00 EUR"]),
        ("three-decimals.csv", ["4 Nagel, 0.10 EUR", "12 Dübel, 0.20 EUR"]),
        ("told-separator.csv", ["1 Tee, lose, 2.50 EUR"]),
        (
            "sheet.xlsx",
            ["2 Sledge, 29.00 USD", "1 Skis, 1249.50 EUR", "20000gram Flour, 1.80 EUR per 1000"],
        ),
        ("sheet.ods", ["3 Lantern, 7.50 EUR", "2000gram Wax, 9.00 CHF per 1000"]),
    ],
)
def test_each_table_gives_its_expected_listings(name: str, rows: list[str]) -> None:
    assert [summarise(lot) for lot in lots(name)] == rows


def test_sold_out_rows_are_reported_so_that_their_listings_can_close() -> None:
    gone = [row for row in read("sold-out.csv") if isinstance(row, GoneRow)]
    assert [row.lot["name"] for row in gone] == ["Rattan chair", "Wicker lamp", "Reed mat"]
    assert all(row.lot["amount"] == 0 for row in gone)


def test_a_totals_row_is_reported_as_unreadable_and_linked_to_no_listing() -> None:
    total, remark = [row for row in read("totals.csv") if isinstance(row, BadRow)]
    assert isinstance(total, UnreadRow)
    assert (total.line, total.lots) == (4, ())
    assert "total of the table" in total.reason
    assert remark.line == 6


def test_a_totals_row_is_detected_by_its_sums_and_not_by_the_word_total() -> None:
    rows = list(read("totals-in-words.csv"))
    assert [row.payload.name for row in rows if isinstance(row, LotDraft)] == [
        "Walnut cake",
        "Total yoghurt",
        "Apple cake",
    ]
    assert [row.line for row in rows if isinstance(row, BadRow)] == [5]


def test_an_ambiguous_price_is_not_guessed() -> None:
    (row,) = read("point-alone.csv")
    assert isinstance(row, UnreadRow)
    assert "1200 or 1.20" in row.reason
    assert {lot["name"] for lot in row.lots} == {"Klavier"}


def test_a_dollar_sign_means_the_users_own_dollar_currency() -> None:
    found = lots("own-dollar.csv", READING._replace(currency="CAD"))
    assert [summarise(lot) for lot in found] == ["1 Canoe, 250.00 CAD", "1 Paddle, 20.50 CAD"]


def test_the_detected_format_is_summarised_in_one_line() -> None:
    found = read("old-letters.csv")
    assert found.understood == (
        'Windows-1252, columns separated by ";", header on line 1; '
        'name in "Désignation", price in "Prix", amount in "Qté"; decimals like 2,50'
    )
    assert (found.unused, found.row_count) == ((), 2)


def test_the_first_word_of_a_plain_list_is_not_taken_for_a_header(tmp_path: Path) -> None:
    path = tmp_path / "list.txt"
    path.write_text("Spade\nRake\n")
    found = list(read_file(path, READING, Columns(constants={"price": "free"})))
    assert [summarise(row) for row in found if isinstance(row, LotDraft)] == [
        "1 Spade, 0.00 EUR",
        "1 Rake, 0.00 EUR",
    ]


def test_the_summary_names_some_ignored_columns_and_counts_the_rest(tmp_path: Path) -> None:
    path = tmp_path / "export.csv"
    shelves = [f"Shelf {letter}" for letter in "ABCDEFGH"]
    path.write_text(f"Item,Price,{','.join(shelves)}\nTeapot,12.00{',x' * 8}\n")
    found = read_file(path, READING)
    assert isinstance(found, TableLots)
    assert found.understood.endswith(
        "ignored columns: Shelf A, Shelf B, Shelf C, Shelf D and 4 more"
    )
    assert found.unused == tuple(shelves)


def test_a_missing_column_error_suggests_the_map_option_and_lists_the_columns(
    tmp_path: Path,
) -> None:
    path = tmp_path / "stock.csv"
    path.write_text("Item,Tally,Worth\nTeapot,blue,many\nKettle,red,few\n")
    with pytest.raises(UsageError, match="no column for the price") as refused:
        read_file(path, READING)
    assert "--map" in refused.value.hint
    assert "Item, Tally, Worth" in refused.value.hint


def test_the_summary_reports_the_assumed_currency_and_invalid_barcodes(tmp_path: Path) -> None:
    path = tmp_path / "stock.csv"
    path.write_text("Item,Price,EAN\nTeapot,$12.00,4006381333932\n")
    found = read_file(path, READING)
    assert isinstance(found, TableLots)
    assert '"$" means USD' in found.understood
    assert "incorrect digit: 4006381333932" in found.understood


def test_an_unknown_column_is_reported_as_ignored() -> None:
    found = read("unknown-column.csv")
    assert found.unused == ("glaze",)
    assert "ignored columns: glaze" in found.understood


def test_a_reorder_minimum_is_not_read_as_a_minimum_order() -> None:
    assert [lot.payload.minimum for lot in lots("reorder-level.csv")] == [1, 1]
    assert read("reorder-level.csv").unused == ("Minimum", "Nachbestellmenge")
    glue, screws = read("reorder-level.csv", minimum="Minimum")
    assert isinstance(glue, LotDraft)
    assert glue.payload.minimum == 8
    assert isinstance(screws, BadRow)


@pytest.mark.parametrize(
    ("name", "ends"),
    [
        ("midnight.csv", ["2031-11-30 23:59", "2031-12-06 23:59"]),
        ("day-first.csv", ["2031-12-05 23:59", "2031-11-06 23:59"]),
        ("month-first.csv", ["2031-12-05 23:59", "2031-12-24 23:59"]),
        ("sheet.xlsx", ["2031-12-24 23:59", "2031-12-31 18:00", "2027-01-20 10:00"]),
    ],
)
def test_the_date_format_is_inferred_from_the_whole_column(name: str, ends: list[str]) -> None:
    found = [from_ms(lot.until_ms, UTC).strftime("%Y-%m-%d %H:%M") for lot in lots(name)]
    assert found == ends


def test_only_global_product_codes_are_kept() -> None:
    assert [lot.payload.gtin for lot in lots("own-numbers.csv")] == [None, "8710400000006"]
    assert [lot.payload.gtin for lot in lots("short-code.csv")] == ["0042100005264"]
    assert [lot.payload.gtin for lot in lots("books.csv")] == ["9783522177504", None]
    assert lots("shortened-code.csv")[0].payload.gtin is None


def test_html_tags_and_entities_are_removed_from_text() -> None:
    rock, cafe = lots("entities.csv")
    assert (rock.payload.name, rock.payload.brand) == ("Rock & roll records", "O'Hara")
    assert cafe.payload.name == "Café cup"
    (soap,) = lots("shop-export.csv")
    assert isinstance(soap.payload, Offer)
    assert soap.payload.text == "Mild & plain"


def test_a_category_in_hindi_or_thai_keeps_its_combining_vowel_marks() -> None:
    assert [lot.payload.category for lot in lots("vowel-signs.csv")] == ["हिन्दी-किताब", "ชาเขียว"]

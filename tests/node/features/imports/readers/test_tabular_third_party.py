"""Exports from shops, banks and phones in their own formats. All data is fictional."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.node.features.imports.test_listing_sync import NOW_MS, Shop

from passby.node.features.imports.readers import (
    BadRow,
    Columns,
    GoneRow,
    LotDraft,
    ReadOptions,
    TableLots,
)
from passby.node.features.imports.readers.tabular import read_csv
from passby.node.features.imports.watched_folder import WatchedFolders
from passby.node.home.config import Config
from passby.protocol.errors import UsageError
from passby.protocol.payloads import Offer

BANK = "Date,Description,Debit,Price,Balance\n01/09/2026,Chemist,x,25.50,100.00\n"


def read(folder: Path, text: str, **constants: str) -> TableLots:
    (folder / "file.csv").write_text(text, encoding="utf-8")
    return read_csv(
        folder / "file.csv", ReadOptions(NOW_MS, currency="EUR"), Columns({}, constants)
    )


def summarise(row: LotDraft | BadRow) -> str:
    if isinstance(row, LotDraft):
        price = row.payload.price
        return f"{row.payload.name}: {row.amount} for {price.total_minor(row.amount, NOW_MS)}"
    return "gone" if isinstance(row, GoneRow) else row.reason


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        ("payments", BANK),
        ("payments", "Datum;Wofür;Betrag\n03.11.2026;Apotheke;25,50\n"),
        ("payments", "18.09.2026;BAKER SAYS THANKS;3,87\n19.09.2026;CHEMIST;23,55\n"),
        ("payments", "Dátum,Partner,Egyenleg\n2026.04.19.,Patika,2345.56\n"),
        ("payments", "Date,Description,Category,Cost,Ann,Bo\n2026-01-02,Brunch,Food,45,20,-20\n"),
        ("payments", "Name,ISIN,No. of shares,Price,Fee\nAcme,XX0000000000,2,49.96,1\n"),
        ("payments", "Datum;Bezeichnung;Kategorie;Betrag\n02.01.2026;Miete;Wohnen;800,00\n"),
        ("", "Datum;Artikel;Menge;Betrag\n02.01.2026;Eier;12;0,30\n"),
        ("orders", "Order Date,Order ID,Title,Price,Ship to\n01/29/26,1-2,Soap,$10.00,Ann\n"),
        ("contacts", "Name,Given Name,Phone 1 - Value\nAnn Lee,Ann,+31 20 000 0000\n"),
        ("contacts", "Név,Szám,Levél\nAnn Lee,+31 20 000 0000,ann@example.org\n"),
        ("appointments", "Subject,Start Date,Start Time\nDentist,05/30/2027,10:00 AM\n"),
        ("readings", "entity_id,state,last_changed\nsensor.hall,19.50,2026-11-01T10:00:00Z\n"),
        ("passwords", '"Login Name","Password"\n"ann","a,b"\n"bo","c"\n"cy","d,e,f"\n'),
        ("", "Timestamp,What,Price,Email,Phone\n2026-11-01 10:00,Sledge,5,a@example.org,0201\n"),
        ("", "Date,Product,Amount,Price\n2026-11-01,Eggs,12,0.30\n"),
        ("", "Name,Stock,Price\nEggs,-2,0.30\nJam,-1,3.00\n"),
        ("", "Balance bike,1,25.00\nCredit card holder,2,3.00\n"),
    ],
)
def test_a_file_that_is_not_a_product_list_is_identified_by_kind(
    tmp_path: Path, kind: str, text: str
) -> None:
    doubt = read(tmp_path, text, name="Any", price="free").doubt
    assert (kind in doubt, bool(doubt)) == (True, bool(kind)), doubt


def test_the_missing_price_hint_first_says_that_the_file_looks_like_contacts(
    tmp_path: Path,
) -> None:
    with pytest.raises(UsageError) as refused:
        read(tmp_path, "Name,Email,Birthday\nAnn,ann@example.org,May\n")
    assert refused.value.hint.startswith("This looks like a list of contacts")


@pytest.mark.parametrize(
    ("text", "rows"),
    [
        (
            (
                "Name,Published,Visibility in catalog,Price,Download expiry days\n"
                "Cap,1,visible,5,90\nHat,1,hidden,5,\nBag,-1,visible,5,\nPin,1,search,1,\n"
            ),
            ["Cap: 1 for 500", "gone", "gone", "Pin: 1 for 100"],
        ),
        (
            (
                "Name,Regular price,Sale price,Date sale price starts,Date sale price ends\n"
                "Cap,5,4,2020-01-01,2020-02-01 0:00:00\nHat,5,4,2020-01-01,\nBag,5,4,2099-01-01,\n"
            ),
            ["Cap: 1 for 500", "Hat: 1 for 400", "Bag: 1 for 500"],
        ),
        (
            (
                "title,price,sale_price,sale_price_effective_date\n"
                "Cap,5 EUR,4 EUR,2020-04-30T09:30-08:00/2020-05-30T23:59-08:00\n"
            ),
            ["Cap: 1 for 500"],
        ),
        (
            (
                "Active (0/1);Name *;Price tax excluded;On sale (0/1);Quantity;Unit price\n"
                "1;Cap;5.00;0;2;\n0;Hat;5.00;1;2;\n"
            ),
            ["Cap: 2 for 1000", "gone"],
        ),
        (
            (
                "name,price,surcharge,visible,inventory,productOptionName1,productOptionDescription1\n"
                "Shirt,20.0,,true,InStock,Size,S;M;L\n,,,true,3,,S\n,,2.5,true,InStock,,M\n"
                ",,,true,0,,L\nCap,5.0,,false,InStock,Size,S;M\n,,,true,4,,S\n"
            ),
            ["Shirt, S: 3 for 6000", "Shirt, M: 1 for 2250", "gone", "gone"],
        ),
        (
            (
                "Title,Variation details,Available quantity,Format,Current price,Condition\n"
                "Tee,Size=S;M,3,FIXED_PRICE,5,Pre-owned\nTee,Size=S,1,,5,\nTee,Size=M,2,,6,\n"
                "Record,,1,AUCTION,12.50,Used\n"
            ),
            [
                "Tee, Size=S: 1 for 500",
                "Tee, Size=M: 2 for 1200",
                "this is an auction, so the price is only a bid",
            ],
        ),
        (
            (
                "Name,Sold by weight,Quantity of included item,Available for sale [A],Price [A],"
                "In stock [A]\nBun,N,,Y,1.00,4\nCake,Y,,Y,20.00,2\nPie,N,,N,3.00,1\n"
            ),
            ["Bun: 4 for 400", "the item is sold by weight, but has no unit", "gone"],
        ),
        (
            "Bezeichnung;Menge (kg/l/Stk.);Einheit;VK-Preis;Bestand\nKaffee;0,25;kg;5,90;8\n",
            ["Kaffee, 0,25 kg: 8 for 4720"],
        ),
        ("Title;Published;Price\nCap;WAHR;5,00\nHat;FALSCH;5,00\n", ["Cap: 1 for 500", "gone"]),
        (
            "name;amount;unit;price\nOil;1.500;g;1.50\n",
            ['amount: "1.500" is ambiguous: the separator could mark thousands or decimals'],
        ),
        (
            (
                "My copy\nid,thing,day,kind,left,amount,price,state\n"
                "1,Jam,,,2,6,3,open\n2,Saw,,,1,1,3,closed\n"
            ),
            ["Jam: 2 for 600"],
        ),
        (
            "name,amount,unit,price\nMust,500,g,3 EUR per 100 g\nOil,500,ml,2 €/250ml\n",
            ["Must: 500 for 1500", "Oil: 500 for 400"],
        ),
        ("Prodotto;Quantità;Prezzo\nMiele;2;5,50\n", ["Miele: 2 for 1100"]),
        ("For sale, cheap, today;;\nname;amount;price\nCap;2;5\n", ["Cap: 2 for 1000"]),
    ],
)
def test_shop_exports_give_the_offers_that_the_shop_itself_would_show(
    tmp_path: Path, text: str, rows: list[str]
) -> None:
    assert list(map(summarise, read(tmp_path, text))) == rows


@pytest.mark.parametrize("end", ["Dec-24-31 06:09:06 PST", "24-Dez-31 15:09:06 MEZ"])
def test_an_auction_end_time_uses_its_stated_time_zone(tmp_path: Path, end: str) -> None:
    (lot,) = read(tmp_path, f"Title,Current price,End date\nMotor,39.99,{end}\n")
    assert isinstance(lot, LotDraft)
    assert lot.until_ms == 1_955_887_746_000


def test_truncated_barcodes_and_ignored_discounts_are_reported(tmp_path: Path) -> None:
    table = read(tmp_path, "name,price,barcode,discountValue\nCap,5,3.65275E+11,20.0\n")
    assert "truncated: 3.65275E+11" in table.understood
    assert 'discount in "discountValue" is not applied' in table.understood


async def test_a_bank_statement_in_a_watched_folder_is_not_imported_and_closes_no_listing(
    tmp_path: Path,
) -> None:
    shop, waiting = Shop(), list[str]()
    await shop.open()
    config = Config(name="shop", cell=shop.config.cell, stock_folder=str(tmp_path), currency="EUR")
    shop.watch = WatchedFolders(
        lambda: config, shop.stock, lambda: NOW_MS, tell_waiting=lambda _, why: waiting.append(why)
    )
    for text in ("name,price\nEggs,1\n", BANK):
        (tmp_path / "export.csv").write_text(text)
        await shop.look()
        assert shop.on_offer() == {"Eggs": 1}
    assert ["bank statement" in why for why in waiting] == [True]


def test_an_export_with_a_column_removed_still_skips_closed_listings_when_imported(
    tmp_path: Path,
) -> None:
    titles = ["day", "thing", "kind", "amount", "left", "unit", "price", "text", "state", "id"]
    rows = [
        ["2026-01-01", name, "tools", "3", "3", "pc", "1 EUR", "Good", state, 64 * mark]
        for name, state, mark in (("Saw", "closed", "a"), ("Drill", "open", "b"))
    ]

    def without(*lost: str, called: str = "thing") -> list[tuple[str, bool]]:
        kept = [at for at, title in enumerate(titles) if title not in lost]
        text = "\n".join(",".join(row[at] for at in kept) for row in (titles, *rows))
        lots = read(tmp_path, text.replace("thing", called))
        return [(summarise(one), isinstance(getattr(one, "payload", None), Offer)) for one in lots]

    for lost in ("day", "kind", "amount", "left", "unit", "text", "id"):
        assert without(lost) == [("Drill: 3 for 300", True)], lost
    assert without("day", "kind", "id", called="Name") == [("Drill: 3 for 300", True)]
    with pytest.raises(UsageError, match='missing the "thing" column'):
        without("thing")


def test_a_remark_like_sold_to_juan_marks_a_row_sold_out_but_sold_by_the_piece_does_not(
    tmp_path: Path,
) -> None:
    gone = ("VENDU à Mme Petit", "vendue à un voisin", "Vendido a Juan", "sold on 3 May")
    there = ("vendu à la pièce", "VENDU A LA PIECE", "Vendido a granel", "vendu le kilo")
    rows = "".join(f"Lampe;15,00 €;{remark}\n" for remark in (*gone, *there))
    found = read(tmp_path, f"Désignation;Prix;Remarques\n{rows}")
    assert list(map(summarise, found)) == 4 * ["gone"] + 4 * ["Lampe: 1 for 1500"]


def test_a_decimal_comma_implies_day_first_dates(tmp_path: Path) -> None:
    (jam,) = read(tmp_path, "Nom;Prix;À consommer avant\nConfiture;3,50 €;03/04/2031\n")
    (same,) = read(tmp_path, "Nom;Prix;À consommer avant\nConfiture;3,50 €;2031-04-03\n")
    assert isinstance(jam, LotDraft)
    assert jam == same
    (open_to_doubt,) = read(tmp_path, "name,price,best before\nJam,3.50,03/04/2031\n")
    assert isinstance(open_to_doubt, BadRow)


@pytest.mark.parametrize(("sign", "code"), [("zł", "PLN"), ("Kč", "CZK"), ("złotych", "PLN")])
def test_an_accented_currency_symbol_in_a_header_is_recognised(
    tmp_path: Path, sign: str, code: str
) -> None:
    (lot,) = read(tmp_path, f"Produkt;Cena ({sign})\nPierogi;18\n")
    assert isinstance(lot, LotDraft)
    assert lot.payload.price.currency == code

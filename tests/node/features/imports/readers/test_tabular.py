from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from tests.examples import examples

from passby.node.features.imports.readers import BadRow, Columns, LotDraft, ReadOptions, read_file
from passby.node.features.imports.readers.api_payloads import lot_of
from passby.node.market.listing import read_listed
from passby.node.parsing.times import from_ms, to_ms
from passby.protocol.errors import UsageError
from passby.protocol.payloads import Offer, Request, decode_payload, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

NOW = to_ms(datetime(2026, 11, 22, 18, 30, tzinfo=UTC))
READING = ReadOptions(now_ms=NOW)
PRODUCTS = Path(__file__).parents[5].parent / "shared" / "data" / "products.csv"
FREE = Columns(constants={"price": "free"})


def table(tmp_path: Path, content: str | bytes) -> Path:
    file = tmp_path / "lots.csv"
    file.write_bytes(content.encode() if isinstance(content, str) else content)
    return file


def test_columns_are_mapped_and_constants_fill_missing_fields(tmp_path: Path) -> None:
    file = table(tmp_path, 'code,product_name,left\n114042,"Crisps, salted",3\n,Tea,\n')
    columns = Columns(
        names={"gtin": "code", "name": "product_name", "amount": "left"},
        constants={"price": "1.50 EUR", "category": "Snacks", "amount": "2", "until": "5 weeks"},
    )
    crisps, tea = read_file(file, READING, columns)
    assert isinstance(crisps, LotDraft)
    assert crisps.payload == Offer(
        name="Crisps, salted",
        category="snacks",
        unit=Unit.PIECE,
        price=Price(150, 1, "EUR"),
        cell=0,
        gtin="00114042",
    )
    assert (crisps.line, crisps.amount) == (2, 3)
    assert isinstance(tea, LotDraft)
    assert (tea.line, tea.amount, tea.payload.gtin) == (3, 2, None)
    assert tea.until_ms == NOW + 35 * 86_400_000


def test_columns_named_after_listing_fields_need_no_mapping(tmp_path: Path) -> None:
    file = table(
        tmp_path,
        "side;name;amount;unit;step;minimum;price;at;condition;best_before;who\n"
        "offer;Oil;2,5;LTR;250 ml;500;4 EUR per l;52.375,4.884;used;P5W;Noor\n"
        "request;Oil;1 l;;;;4 EUR;Amsterdam-Centrum;;;Famke\n",
    )
    offer, request = read_file(file, READING)
    assert isinstance(offer, LotDraft)
    assert isinstance(offer.payload, Offer)
    assert (offer.payload.step, offer.payload.minimum, offer.amount) == (250, 500, 2500)
    assert (offer.at, offer.place, offer.who) == ((52.375, 4.884), None, "Noor")
    assert isinstance(request, LotDraft)
    assert isinstance(request.payload, Request)
    assert (request.at, request.place) == (None, "Amsterdam-Centrum")
    assert request.payload.price == Price(400, 1000, "EUR")


def test_an_unreadable_row_is_reported_by_line_and_the_rest_is_read(tmp_path: Path) -> None:
    file = table(
        tmp_path,
        b'name,gtin\n"two\nlines",\nGood,4006381333931\nBad,4006381333932\n'
        b"Cr\xe8me,\n\nToo,many,fields\n,\nLast,\n",
    )
    rows = list(read_file(file, READING, FREE))
    bad = {row.line: row.reason for row in rows if isinstance(row, BadRow)}
    assert [row.line for row in rows if isinstance(row, LotDraft)] == [2, 4, 5, 6, 10]
    assert set(bad) == {8}
    assert "3 fields, but the header has 2" in bad[8]


def test_an_unclosed_quote_gives_a_bad_row_instead_of_an_error(tmp_path: Path) -> None:
    file = table(tmp_path, 'name,text\nGood,\n"open,' + "x" * 200_000 + "\nAlso good,\n")
    rows = list(read_file(file, READING, FREE))
    assert isinstance(rows[0], LotDraft)
    assert isinstance(rows[1], BadRow)
    assert rows[1].line == 3


@pytest.mark.parametrize(
    ("columns", "says"),
    [
        (Columns(), "no column for the price"),
        (Columns(names={"name": "product"}), 'no column "product"'),
        (Columns(constants={"price": "free", "colour": "red"}), '"colour" is not a listing field'),
        (Columns(constants={"price": "4 furlongs"}), "price"),
        (Columns(constants={"price": "free", "until": "2020-01-01"}), "is in the past"),
        (Columns(constants={"price": "free", "amount": "0"}), "smallest possible amount"),
    ],
)
def test_an_invalid_column_mapping_is_refused_before_any_row(
    columns: Columns, says: str, tmp_path: Path
) -> None:
    with pytest.raises(UsageError, match=says) as refused:
        read_file(table(tmp_path, "name,code\nTea,1\n"), READING, columns)
    assert refused.value.hint


@pytest.mark.parametrize("content", ["", "\n", ",,\n"])
def test_a_table_without_a_header_is_refused(content: str, tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="no header"):
        read_file(table(tmp_path, content), READING, FREE)


@pytest.mark.slow
@settings(max_examples=examples(200), suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(
    st.binary(max_size=120)
    | st.lists(st.text(max_size=8), max_size=14).map(
        lambda cells: ",".join(cells).encode("utf-8", "surrogatepass")
    )
)
def test_random_rows_give_listings_or_bad_rows(tmp_path: Path, row: bytes) -> None:
    header = b"name,gtin,amount,unit,price,until,window,at,lat,lon,step,side,condition,pay\n"
    good = b"Tea,,,,,,,,,,,,,\n"
    for found in read_file(table(tmp_path, header + row + b"\n" + good), READING, FREE):
        if isinstance(found, LotDraft):
            payload = found.payload
            assert decode_payload(encode_payload(payload), type(payload)) == payload


@pytest.mark.long
@pytest.mark.skipif(not PRODUCTS.exists(), reason="../shared/data/products.csv is not here")
@pytest.mark.system
def test_ten_thousand_real_products_all_become_listings() -> None:
    rows = list(read_file(PRODUCTS, READING, FREE))
    assert len(rows) == 10_000
    assert all(isinstance(row, LotDraft) for row in rows)
    # About one in seven has an in-store number, which is not a global product code.
    found = [row.payload.gtin for row in rows if isinstance(row, LotDraft) and row.payload.gtin]
    assert len(set(found)) == len(found) == 8_482


def test_price_schedules_compatibility_and_swaps_are_parsed_as_in_the_cli(tmp_path: Path) -> None:
    path = tmp_path / "shop.csv"
    path.write_text(
        "name,amount,price,fits,swap\n"
        "Bread,1 piece,3EUR falling to 0 by tomorrow,,6 pieces of Food/Eggs; 1 l of food/milk\n"
        'Belt,1 piece,9EUR,"VW Golf 2003-2009; Saab 9-3",\n'
        "Jam,1 piece,1EUR,,eggs\n",
        encoding="utf-8",
    )
    bread, belt, jam = read_file(path, ReadOptions(1_800_000_000_000, currency="EUR"))
    assert isinstance(bread, LotDraft)
    assert isinstance(bread.payload, Offer)
    assert [minor for _, minor in bread.payload.price.knots] == [300, 0]
    assert [(one.category, one.amount) for one in bread.payload.swap] == [
        ("food/eggs", 6),
        ("food/milk", 1000),
    ]
    assert lot_of(bread)["price"]["knots"] == [list(knot) for knot in bread.payload.price.knots]
    assert read_listed(lot_of(bread)).swap == bread.payload.swap
    assert isinstance(belt, LotDraft)
    assert isinstance(belt.payload, Offer)
    assert belt.payload.fits == ("VW Golf 2003-2009", "Saab 9-3")
    assert isinstance(jam, BadRow)
    assert "must give a quantity" in jam.reason


def test_column_names_ignore_case_hyphens_and_spaces(tmp_path: Path) -> None:
    path = tmp_path / "shop.csv"
    said = "Name,Price,Best-Before,Per Person,Lend\nMilk,1EUR,5 days,1,1 day\n"
    path.write_text(said, encoding="utf-8")
    (milk,) = read_file(path, READING)
    assert isinstance(milk, LotDraft)
    assert isinstance(milk.payload, Offer)
    assert milk.payload.best_before_ms == READING.now_ms + 5 * 86_400_000
    assert (milk.payload.per_person, milk.payload.lent_s) == (1, 86_400)


@pytest.mark.parametrize(
    ("other", "date", "minor", "until"),
    [
        ("3,50", "24/12/2027", 250000, "2027-11-12"),
        ("3.50", "12/24/2027", 250, "2027-12-11"),
    ],
)
def test_number_and_date_formats_are_inferred_from_the_other_rows(
    other: str, date: str, minor: int, until: str, tmp_path: Path
) -> None:
    rows = f"name;price;until\nBike;2.500 EUR;12/11/2027\nBell;{other} EUR;{date}\n"
    bike, bell = read_file(table(tmp_path, rows), READING)
    assert isinstance(bell, LotDraft)
    assert isinstance(bike, LotDraft)
    assert bike.payload.price.minor == minor
    assert from_ms(bike.until_ms, UTC).date().isoformat() == until


def test_an_ambiguous_price_is_reported_with_both_interpretations(tmp_path: Path) -> None:
    (row,) = read_file(table(tmp_path, "name,price\nBike,2.500 EUR\n"), READING)
    assert isinstance(row, BadRow)
    assert "2500 or 2.50" in row.reason

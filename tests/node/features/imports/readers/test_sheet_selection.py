"""Damaged, huge or malicious spreadsheets are refused before any row is read."""

from __future__ import annotations

import json
import zipfile
from pathlib import Path

import pytest

from passby.node.features.imports.readers import (
    LotDraft,
    ReadOptions,
    excel,
    read_file,
    sheet_selection,
)
from passby.protocol.errors import UsageError

READING = ReadOptions(now_ms=1_800_000_000_000, currency="EUR")
BOOK = '<workbook xmlns="m" xmlns:r="r"><sheets><sheet name="One" r:id="a"/></sheets></workbook>'
LINKS = (
    '<Relationships xmlns="p"><Relationship Id="a" Target="worksheets/one.xml"/></Relationships>'
)


def workbook(
    folder: Path, rows: str, *, head: str = "", book: str = BOOK, part: str = "one"
) -> Path:
    path = folder / "stock.xlsx"
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as packed:
        packed.writestr("xl/workbook.xml", book)
        packed.writestr("xl/_rels/workbook.xml.rels", LINKS.replace("one", part))
        packed.writestr(
            f"xl/worksheets/{part}.xml",
            f'{head}<worksheet xmlns="m"><sheetData>{rows}</sheetData></worksheet>',
        )
    return path


def cell(text: str, place: str = "") -> str:
    at = f' r="{place}"' if place else ""
    return f'<c t="inlineStr"{at}><is><t>{text}</t></is></c>'


TITLES = f"<row>{cell('name')}{cell('price')}</row>"


def test_cells_without_references_are_read_in_sequence(tmp_path: Path) -> None:
    path = workbook(tmp_path, f"{TITLES}<row>{cell('Tea')}<c><v>2.5</v></c></row>")
    (tea,) = read_file(path, READING)
    assert isinstance(tea, LotDraft)
    assert (tea.line, tea.payload.name, tea.payload.price.minor) == (2, "Tea", 250)


def test_a_stray_cell_at_excels_maximum_row_and_column_is_ignored(tmp_path: Path) -> None:
    far = f'<row r="1048576">{cell("x", "XFD1048576")}</row>'
    path = workbook(tmp_path, f"{TITLES}<row>{cell('Tea')}<c><v>2.5</v></c></row>{far}")
    assert [row.line for row in read_file(path, READING)] == [2]


def test_custom_xml_entities_are_refused(tmp_path: Path) -> None:
    bomb = '<!DOCTYPE x [<!ENTITY a "aaaa"><!ENTITY b "&a;&a;&a;&a;">]>'
    path = workbook(tmp_path, f"<row>{cell('&b;')}</row>", head=bomb)
    with pytest.raises(UsageError, match="entities"):
        read_file(path, READING)


def test_a_zip_bomb_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(excel, "SHEET_XML_MAX", 1000)
    with pytest.raises(UsageError, match="unpacks to more than 1,000 bytes"):
        read_file(workbook(tmp_path, TITLES * 100), READING)


def test_a_sheet_over_the_cell_limit_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sheet_selection, "SHEET_CELLS_MAX", 10)
    with pytest.raises(UsageError, match="rows"):
        read_file(workbook(tmp_path, TITLES * 6), READING)


@pytest.mark.parametrize("name", ["stock.csv", "stock.xlsx", "stock.jsonld", "stock.xml"])
def test_a_file_over_the_row_limit_is_refused_before_the_first_row(
    name: str, tmp_path: Path
) -> None:
    rows = f"<row>{cell('Tea')}<c><v>2.5</v></c></row>" * 300
    texts = {
        "stock.csv": "name,price\n" + "Tea,2.50\n" * 300,
        "stock.jsonld": json.dumps([{"@type": "Offer", "name": "Tea", "price": 2.5}] * 300),
        "stock.xml": f"<rss>{'<item><title>Tea</title><price>2.50</price></item>' * 300}</rss>",
    }
    path = workbook(tmp_path, TITLES + rows)
    if name in texts:
        path = tmp_path / name
        path.write_text(texts[name])
    assert len(list(read_file(path, READING._replace(rows_max=300)))) == 300
    with pytest.raises(UsageError, match="more than 50 rows"):
        read_file(path, READING._replace(rows_max=50))


def test_too_many_rows_are_refused_before_the_shared_strings_are_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(excel, "_MANY_TEXTS", 1)
    rows = f"<row>{cell('Tea')}<c><v>2.5</v></c></row>" * 300
    path = workbook(tmp_path, TITLES + rows, part="sheet1")
    with zipfile.ZipFile(path, "a") as packed:
        packed.writestr("xl/sharedStrings.xml", "no XML, and not looked at")
    with pytest.raises(UsageError, match="more than 50 rows"):
        read_file(path, READING._replace(rows_max=50))


@pytest.mark.parametrize("content", [b"PK\x03\x04", b"PK\x03\x04" + bytes(500)])
def test_a_damaged_file_is_refused(content: bytes, tmp_path: Path) -> None:
    path = tmp_path / "stock.ods"
    path.write_bytes(content)
    with pytest.raises(UsageError, match="not a readable spreadsheet"):
        read_file(path, READING)


def test_a_damaged_lzma_archive_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "stock.xlsx"
    with zipfile.ZipFile(path, "w", zipfile.ZIP_LZMA) as packed:
        packed.writestr("xl/workbook.xml", BOOK)
    content = bytearray(path.read_bytes())
    # The compression properties, after both headers.
    content[30 + len("xl/workbook.xml") + 4] = 0xFF
    path.write_bytes(content)
    with pytest.raises(UsageError, match="not a readable spreadsheet"):
        read_file(path, READING)


def test_a_date_after_the_year_9999_stays_a_number(tmp_path: Path) -> None:
    since_1904 = BOOK.replace("<sheets>", '<workbookPr date1904="1"/><sheets>')
    days = [f'<row><c s="0"><v>{day}</v></c><c><v>1</v></c></row>' for day in (2957003, 2957004)]
    path = workbook(tmp_path, TITLES + "".join(days), book=since_1904)
    with zipfile.ZipFile(path, "a") as packed:
        packed.writestr("xl/styles.xml", '<s><cellXfs><xf numFmtId="14"/></cellXfs></s>')
    rows = [row for row in read_file(path, READING) if isinstance(row, LotDraft)]
    assert [row.payload.name for row in rows] == ["9999-12-31", "2957004"]


def test_a_legacy_xls_file_is_refused_with_a_hint(tmp_path: Path) -> None:
    path = tmp_path / "stock.xls"
    path.write_bytes(b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1")
    with pytest.raises(UsageError, match="old, unsupported") as refused:
        read_file(path, READING)
    assert ".xlsx" in refused.value.hint


def test_a_spreadsheet_is_detected_regardless_of_its_extension(tmp_path: Path) -> None:
    path = workbook(tmp_path, f"{TITLES}<row>{cell('Tea')}<c><v>2.5</v></c></row>")
    assert len(list(read_file(path.rename(tmp_path / "stock.csv"), READING))) == 1

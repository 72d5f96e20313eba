"""Realistic stock files, each with its expected result."""

from __future__ import annotations

import re
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

import pytest

from passby.node.features.imports.readers import BadRow, GoneRow, LotDraft, ReadOptions, read_file
from passby.node.parsing.times import from_ms, to_ms
from passby.protocol.errors import UsageError
from passby.protocol.payloads import Offer
from passby.protocol.units import Unit

FOLDER = Path(__file__).parent
READING = ReadOptions(now_ms=to_ms(datetime(2026, 12, 21, 10, tzinfo=UTC)), currency="EUR")
MARKS = {"utf-16-le": b"\xff\xfe", "utf-16-be": b"\xfe\xff"}


class SavedFile(NamedTuple):
    kind: str
    encoding: str
    shows: str
    text: str
    becomes: list[str]


def saved_files(name: str) -> list[SavedFile]:
    found = []
    for part in re.split("(?m)^@ ", (FOLDER / name).read_text(encoding="utf-8"))[1:]:
        head, _, rest = part.partition("\n")
        kind, _, shows = head.partition(" ")
        suffix, _, encoding = kind.partition(".")
        text, _, becomes = rest.partition("\n=\n")
        lines = becomes.strip().splitlines()
        found.append(SavedFile(suffix, encoding or "utf-8", shows, f"{text}\n", lines))
    return found


def summarise(lot: LotDraft) -> str:
    """Summarise a listing as amount, name and price, such as "3 Tea, 2.50 EUR"."""
    payload, price = lot.payload, lot.payload.price
    unit = "" if payload.unit is Unit.PIECE else payload.unit.name.lower()
    per = "" if price.per_amount == 1 else f" per {price.per_amount}"
    how = "" if isinstance(payload, Offer) else "want "
    if isinstance(payload, Offer) and payload.lent_s:
        how = f"lend {payload.lent_s // 3600} h "
    money = f"{price.minor / 100:.2f} {price.currency}"
    return f"{how}{lot.amount}{unit} {payload.name}, {money}{per}"


def extra_fields(lot: LotDraft) -> set[str]:
    payload = lot.payload
    until = f"until {from_ms(lot.until_ms, UTC):%Y-%m-%d %H:%M}"
    found = {until, until[: -len(" 18:00")]}
    for field in ("gtin", "brand", "condition", "minimum", "category", "text"):
        found.add(f"{field} {getattr(payload, field)}")
    if isinstance(payload, Offer) and payload.best_before_ms:
        found.add(f"best {from_ms(payload.best_before_ms, UTC):%Y-%m-%d}")
    return found


def compare(row: LotDraft | BadRow, wanted: str) -> None:
    if isinstance(row, GoneRow):
        assert f"gone {row.lot['name']}" == wanted
    elif isinstance(row, BadRow):
        how, line, words = [*wanted.split(" ", 2), ""][:3]
        assert (how, line) == ("bad", str(row.line)), row
        assert words.casefold() in f"{row.reason} {row.hint}".casefold()
    else:
        lot, *more = wanted.split("; ")
        assert summarise(row) == lot
        assert set(more) <= extra_fields(row)


@pytest.mark.parametrize(
    "file",
    [*saved_files("saved_tables.txt"), *saved_files("saved_pages.txt")],
    ids=lambda file: file.shows,
)
def test_each_file_gives_its_expected_rows(file: SavedFile, tmp_path: Path) -> None:
    path = tmp_path / f"goods.{file.kind}"
    path.write_bytes(MARKS.get(file.encoding, b"") + file.text.encode(file.encoding))
    if file.becomes[0].startswith("refused "):
        with pytest.raises(UsageError, match=file.becomes[0].removeprefix("refused ")):
            list(read_file(path, READING))
        return
    rows = list(read_file(path, READING))
    assert len(rows) == len(file.becomes), rows
    for row, wanted in zip(rows, file.becomes, strict=True):
        compare(row, wanted)

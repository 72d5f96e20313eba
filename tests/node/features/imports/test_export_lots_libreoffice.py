"""The output of `passby listing export --csv` survives being saved by LibreOffice.

The files in `libreoffice` are `exported.csv`, opened and saved with English and German settings. If
LibreOffice is installed, the tests repeat that conversion.
"""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path
from typing import Any, Final

import msgspec
import pytest

from passby.geo.cells import cell_at, cell_text
from passby.node.features.imports.export_lots import table
from passby.node.features.imports.readers import LotDraft, ReadOptions, read_file

SAVED = Path(__file__).parent / "libreoffice"
NOW_MS: Final = 1_800_000_000_000
SOFFICE: Final = shutil.which("soffice")
LONGEST_S: Final = 300
SETTINGS: Final = """<?xml version="1.0" encoding="UTF-8"?>
<oor:items xmlns:oor="http://openoffice.org/2001/registry">
<item oor:path="/org.openoffice.Setup/L10N"><prop oor:name="ooSetupSystemLocale" oor:op="fuse">
<value>{locale}</value></prop></item></oor:items>
"""
OPENED: Final = "Text - txt - csv (StarCalc):44,34,76,1,,0,false,true"
"""The CSV import filter: commas, double quotes, UTF-8, from line 1, in the default locale."""
SAVED_AS: Final = {
    "csv": "csv:Text - txt - csv (StarCalc):59,34,76,1,,0,false,true,false",
    "xlsx": "xlsx",
    "ods": "ods",
}
SUGAR: dict[str, Any] = {
    "id": "a0" * 32,
    "side": "offer",
    "author_name": "Ann",
    "name": "Müsli, no sugar",
    "text": 'Dark, "crisp"; one bag',
    "category": "food/cereals",
    "unit": "GRM",
    "remaining": 2500,
    "minimum": 500,
    "step": 250,
    "price": {"minor": 90, "per_amount": 100, "currency": "EUR"},
    "until_ms": 1_956_000_000_000,
    "cell": cell_text(cell_at(52.375, 4.884)),
    "brand": "4711",
    "condition": "new",
    "pay": ["cash", "iban"],
}
LOTS: Final = [
    SUGAR,
    SUGAR
    | {
        "id": "a1" * 32,
        "name": "Maple syrup",
        "gtin": "0042100005264",
        "unit": "H87",
        "minimum": 1,
        "step": 1,
        "price": {"minor": 124950, "per_amount": 1, "currency": "USD"},
        "best_before_ms": 1_950_000_000_000,
        "swap": [{"category": "food/milk", "unit": "MLT", "amount": 1500}],
        "fits": ["VW Golf 2003-2009", "Saab 9-3"],
    },
    SUGAR | {"id": "a2" * 32, "name": "1/2", "text": "10.12.", "brand": "007"},
    SUGAR | {"id": "a3" * 32, "name": "+2 reading glasses", "text": "May 2026", "brand": None},
    SUGAR
    | {
        "id": "a4" * 32,
        "name": "Ladder",
        "unit": "H87",
        "minimum": 1,
        "step": 1,
        "lent_s": 86_400,
        "price": {"minor": 0, "per_amount": 1, "currency": "EUR"},
        "window": {"from_ms": 1_900_000_000_000, "until_ms": 1_900_007_200_000},
    },
]


def offers(path: Path) -> list[LotDraft]:
    found = [row for row in read_file(path, ReadOptions(NOW_MS)) if isinstance(row, LotDraft)]
    # A multi-line description can shift the line numbers below it.
    return [msgspec.structs.replace(row, line=0) for row in found]


@pytest.mark.parametrize("name", sorted(path.name for path in SAVED.glob("*-*")))
def test_sample_exports_resaved_by_libreoffice_contain_the_original_offers(name: str) -> None:
    exported = offers(SAVED / "exported.csv")
    assert len(exported) == len(LOTS)
    assert offers(SAVED / name) == exported


@pytest.mark.skipif(SOFFICE is None, reason="LibreOffice is not installed")
@pytest.mark.parametrize("locale", ["en-US", "de-DE"])
@pytest.mark.system
def test_a_table_converted_by_libreoffice_contains_the_same_offers(
    locale: str, tmp_path: Path
) -> None:
    path = tmp_path / "lots.csv"
    path.write_text(table(LOTS, NOW_MS), encoding="utf-8")
    exported = offers(path)
    assert [lot.payload.name for lot in exported] == [lot["name"] for lot in LOTS]
    settings = tmp_path / "profile" / "user" / "registrymodifications.xcu"
    settings.parent.mkdir(parents=True)
    settings.write_text(SETTINGS.format(locale=locale), encoding="utf-8")
    for suffix, form in SAVED_AS.items():
        folder = tmp_path / suffix
        profile = f"-env:UserInstallation={(tmp_path / 'profile').as_uri()}"
        command = [str(SOFFICE), profile, "--headless", f"--infilter={OPENED}"]
        command += ["--convert-to", form, "--outdir", str(folder), str(path)]
        subprocess.run(command, check=True, capture_output=True, timeout=LONGEST_S)
        assert offers(folder / f"lots.{suffix}") == exported

"""`export everything` is complete, readable without passby, and contains no secrets."""

from __future__ import annotations

import csv
import json
import re
from pathlib import Path
from zipfile import ZipFile

import pytest
from tests.node.cli.neighbours import Capture, Pair
from tests.polling import until

pytestmark = pytest.mark.e2e

EVIL = "=HYPERLINK(1) <b>Jam"


def secrets_of(home: Path) -> set[str]:
    """Return the contents of the key files in a data directory."""
    found = {path.read_text().strip() for path in (home / "keys").iterdir()}
    assert len(found) >= 3
    return found


def test_the_export_contains_everything_except_secrets(
    pair: Pair,
    capsys: Capture,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    anna, bo = pair
    monkeypatch.setenv("TZ", "Pacific/Auckland")
    jam = ["offer", EVIL, "--category", "food/jam", "--amount", "3 pieces", "--price", "2EUR"]
    lot = anna.run_json(capsys, *jam)["id"][:8]
    bo.run_json(capsys, "request", "Ladder", "--category", "tools/ladder", "--price", "20EUR")
    bo.run_json(capsys, "wish", "save", "Cot", "--category", "household", "--price", "30EUR")
    bo.run_json(capsys, "garage", "add", "VW Golf 2009")
    bo.run_json(capsys, "thing", "add", f'"{EVIL}", in the cellar')
    bo.run_json(capsys, "thing", "open", "jam", "<b>at last</b>")
    until(lambda: lot in bo.run_text(capsys, "book"))
    trade = bo.run_json(capsys, "propose", lot, "--amount", "2 pieces")["id"]
    until(lambda: anna.code("accept", trade) == 0)
    code = until(lambda: bo.run_json(capsys, "trade", "show", trade)["code"])
    bo.run_json(capsys, "say", trade, "See you\n@noon <i>or later</i>")
    target = tmp_path / "copy"
    counts = bo.run_json(capsys, "export", "everything", str(target))["counts"]
    assert {
        "trades",
        "requests",
        "messages",
        "people",
        "wishes",
        "things",
        "belongings",
    } <= counts.keys()
    files = {path: path.read_text("utf-8") for path in target.rglob("*") if path.is_file()}
    secret = {code, *secrets_of(bo.path)}
    assert not [path for path, text in files.items() if any(each in text for each in secret)]
    pages = [text for path, text in files.items() if path.suffix == ".html"]
    assert not [text for text in pages if "<b>" in text or "<i>" in text or "<script" in text]
    assert any("&lt;b&gt;Jam" in text for text in pages)
    for text in pages:
        for link in re.findall(r'href="([^"]+)"', text):
            assert list(target.rglob(Path(link).name)), link
    with (target / "tables" / "trades.csv").open(encoding="utf-8-sig", newline="") as table:
        (row,) = csv.DictReader(table)
    assert (row["thing"], row["agreed"], row["price"], row["currency"]) == (
        f"'{EVIL}",
        "2",
        "4.00",
        "EUR",
    )
    (said,) = json.loads(files[target / "data" / "trades.json"])
    assert said["legs"][0]["name"] == EVIL
    text = files[target / "everything.txt"]
    for words in ("Pacific/Auckland", "recovery phrase", "@noon", "Cot", "VW Golf 2009", "Ladder"):
        assert words in text
    assert target.stat().st_mode & 0o077 == 0


def test_the_export_writes_a_new_zip_file_and_never_overwrites(
    pair: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, _ = pair
    target = tmp_path / "mine.zip"
    anna.run_json(capsys, "export", "everything", str(target))
    with ZipFile(target) as packed:
        assert packed.testzip() is None
        assert "mine/index.html" in packed.namelist()
    before = target.read_bytes()
    assert "already exists" in anna.run_failing(capsys, 2, "export", "everything", str(target))
    assert "already exists" in anna.run_failing(capsys, 2, "export", "everything", str(anna.path))
    assert "everything" in anna.run_failing(capsys, 2, "export", "all", str(target))
    assert target.read_bytes() == before

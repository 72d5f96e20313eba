"""`passby item import` from the CLI, reading files or a running server."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Pair
from tests.node.features.imports.programs import KEY, homebox, program

pytestmark = pytest.mark.e2e


def test_grocy_csv_files_can_be_previewed_imported_without_duplicates_and_undone(
    pair: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, _ = pair
    stock, products = tmp_path / "stock.csv", tmp_path / "products.csv"
    stock.write_text("id,product_id,amount,stock_id\n1,7,3,a1\n")
    products.write_text("id,name,qu_id_stock\n7,Soap,2\n")
    files = str(stock), str(products)
    seen = anna.run_json(capsys, "thing", "import", *files, "--dry-run")
    assert (seen["program"], seen["new"], seen["added"]) == ("Grocy", 1, 0)
    assert anna.run_json(capsys, "thing", "import", *files)["added"] == 1
    assert anna.run_json(capsys, "thing", "import", *files)["added"] == 0
    assert anna.run_json(capsys, "thing", "import", "--undo")["erased"] == 1


def test_a_running_homebox_is_read_with_an_api_key(
    pair: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, _ = pair
    key = tmp_path / "homebox.key"
    key.write_text(f"{KEY}\n")
    with program(homebox) as (url, _):
        words = "thing", "import", url, "--key-file", str(key)
        assert "--allow-local" in anna.run_failing(capsys, 2, *words)
        assert anna.run_json(capsys, *words, "--at-home", "--dry-run")["program"] == "Homebox"

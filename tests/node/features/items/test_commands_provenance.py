"""Provenance in the CLI: fill levels, recalls, copied codes and makers' codes."""

from __future__ import annotations

import csv
import json
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Neighbour, Pair, cli_output, wait_for_listing
from tests.polling import until

from passby.node.cli import run

pytestmark = pytest.mark.e2e


def minted(maker: Neighbour, capsys: Capture, folder: Path, line: str) -> list[dict[str, str]]:
    cli_output(maker, capsys, f"maker mint {line} --out {folder / 'codes.csv'}")
    with (folder / "codes.csv").open(newline="") as file:
        return list(csv.DictReader(file))


def test_a_makers_label_code_includes_the_amount_and_fits_in_a_small_qr_code(
    pair: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, bo = pair
    line = "10 bottles of 500 ml syrup --gtin 4012345111118 --batch 7 --best-before 2030-03-31"
    first, second, *rest = minted(anna, capsys, tmp_path, line)
    assert (first["serial"], len(rest)) == ("1", 8)
    assert first["link"].endswith("?15=300331")
    assert len(first["short_code"]) <= 251  # a QR code of 61 modules with 15% error correction
    assert "#p=" in second["code"]  # the form that programs and older nodes read
    for code in (first["short_code"], second["code"]):
        bottle = bo.run_json(capsys, "thing", "add", code)
        assert (bottle["product"]["name"], bottle["amount"]) == ("syrup", 500)
        assert bo.run_json(capsys, "thing", "split", bottle["id"], "200 ml")["amount"] == 200
    fish = minted(anna, capsys, tmp_path, "2 trouts --gtin 4006381333931 --use-by 2030-03-31")
    assert "?17=300331" in fish[0]["link"]
    assert "use by" in bo.run_text(capsys, "thing", "scan", fish[0]["link"])
    assert "No product name was found" in bo.run_failing(capsys, 2, "thing", "add", fish[0]["link"])
    assert bo.run_json(capsys, "thing", "add", "trout", fish[0]["link"])["product"]["serial"] == "1"


def test_a_recall_is_shown_before_the_item_is_offered_or_requested(
    pair: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, bo = pair
    jar, _ = minted(anna, capsys, tmp_path, "2 jars of honey --batch H")
    bo.run_json(capsys, "thing", "add", jar["code"])
    cli_output(anna, capsys, "maker recall --batch H Glass splinters.")
    recall = "Anna has recalled this item: Glass splinters."
    until(lambda: recall in cli_output(bo, capsys, "thing show honey"))
    assert recall in bo.run_failing(capsys, 2, "thing", "offer", "honey", "4 euro")
    lot = bo.run_json(capsys, "thing", "offer", "honey", "4 euro", "--anyway")
    assert lot["lot"]["text"] == recall
    assert "recalled" in cli_output(bo, capsys, "thing list honey")
    until(lambda: f"listing remove {lot['id'][:8]}" in cli_output(bo, capsys, "thing notices"))
    wait_for_listing(anna, capsys, "honey")
    history = cli_output(anna, capsys, f"thing history {lot['id'][:8]}")
    assert recall in history
    assert "Anna, has only confirmed that serial number 1 exists." in history
    assert "roven" not in history
    assert "(recalled) " in cli_output(anna, capsys, "find honey")
    for asking in (["buy", "honey", "--yes"], ["propose", "honey"]):
        assert recall in anna.run_failing(capsys, 2, *asking)
    assert anna.run_json(capsys, "buy", "honey", "--yes", "--anyway")["state"] == "PROPOSED"


def test_an_item_with_a_copied_serial_code_is_flagged_and_the_makers_original_is_not(
    pair: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, bo = pair
    (jar,) = minted(anna, capsys, tmp_path, "--serials 1 --name mustard --batch M --keep")
    bo.run_json(capsys, "thing", "add", jar["code"])
    for one in pair:
        cli_output(one, capsys, "thing offer mustard 4 euro")
    until(
        lambda: (
            "Anna is offering this exact item too." in cli_output(bo, capsys, "thing show mustard")
        )
    )
    wait_for_listing(anna, capsys, "mustard")
    assert run(["buy", "mustard", "--yes", "--home", str(anna.path)]) == 2
    assert "this exact item" in capsys.readouterr().err
    assert "(offered twice) mustard" in cli_output(anna, capsys, "find mustard")
    genuine = cli_output(bo, capsys, "thing history mustard")
    assert "number 1 is genuine, and the item's history starts with Anna" in genuine
    assert "this exact item" not in genuine
    assert (
        cli_output(bo, capsys, "find mustard").count("twice") == 1
    )  # only Bo's own listing is flagged
    # Non-interactive use is not prompted.
    assert anna.run_json(capsys, "buy", "mustard", "--yes")["state"] == "PROPOSED"


def test_a_history_imported_from_a_file_is_labelled_as_imported(
    pair: Pair, capsys: Capture, tmp_path: Path
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "thing add drill, bought 12 march 2024")
    for line in ("lose drill", "find drill", "mend drill new plug --when 2025-01-02"):
        cli_output(anna, capsys, f"thing {line}")
    own = cli_output(anna, capsys, "thing show drill")
    assert "2024-03-12" in own
    assert own.index("mended") < own.index("lost")
    file = str(tmp_path / "my drill.json")
    anna.run_json(capsys, "thing", "export", "drill", file)
    bo.run_json(capsys, "thing", "import", file)
    cli_output(bo, capsys, "thing offer drill 5 euro")
    wait_for_listing(anna, capsys, "drill")
    history = cli_output(anna, capsys, "thing history drill")
    assert all(word in history for word in ("imported from a file", "lost", "found again"))
    assert "one owner" not in history

    signed = anna.run_json(capsys, "thing", "export", "drill", "--as", "untp", "--signed")
    signed["credentialSubject"]["name"] = "Golden hammer"
    Path(file).write_text(json.dumps(signed), encoding="utf-8")
    assert "The signature is invalid" in bo.run_text(capsys, "thing", "import", file)
    (tmp_path / "my stock.csv").write_text("name,amount\nnails,3\n", encoding="utf-8")
    assert bo.run_json(capsys, "thing", "import", str(tmp_path / "my stock.csv"))["added"] == 1

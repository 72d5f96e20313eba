"""Exporting items as documents and importing them."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Pair

pytestmark = pytest.mark.e2e


def test_an_item_exported_to_a_file_is_imported_with_its_history_on_another_node(
    pair: Pair, tmp_path: Path, capsys: Capture
) -> None:
    anna, bo = pair
    anna.run_json(capsys, "thing", "add", "cargo", "bicycle,", "serial", "98")
    anna.run_json(capsys, "thing", "mend", "bicycle", "new", "chain")
    file = tmp_path / "bike.json"
    assert "Saved to" in anna.run_text(capsys, "thing", "export", "bicycle", str(file))
    assert json.loads(file.read_text("utf-8"))["type"] == "EPCISDocument"

    file.write_text(file.read_text("utf-8"), "utf-16")  # as some editors save it
    seen = bo.run_text(capsys, "thing", "import", str(file), "--dry-run")
    assert "Nothing was saved." in seen
    assert "bicycle" in seen
    assert not bo.run_json(capsys, "thing", "list")["things"]
    came = bo.run_text(capsys, "thing", "import", str(file))
    assert "Added one item to your inventory." in came
    assert "new chain" in bo.run_text(capsys, "thing", "show", "bicycle")
    assert "One was already in your inventory." in bo.run_text(capsys, "thing", "import", str(file))

    bo.run_json(capsys, "thing", "import", "--undo")
    assert not bo.run_json(capsys, "thing", "list")["things"]
    bo.run_json(capsys, "thing", "import", str(file))

    passport = bo.run_json(capsys, "thing", "export", "bicycle", "--as", "untp", "--signed")
    assert passport["proof"]["cryptosuite"] == "eddsa-jcs-2022"
    link = bo.run_text(capsys, "thing", "export", "bicycle", "--as", "link", "--host", "bo.example")
    assert link.startswith("https://bo.example/life/")


def test_a_file_without_items_is_refused_with_the_reason(
    pair: Pair, tmp_path: Path, capsys: Capture
) -> None:
    anna, _ = pair
    file = tmp_path / "parcel.json"
    event = {
        "type": "ObjectEvent",
        "eventTime": "2026-01-01T00:00:00Z",
        "epcList": ["urn:epc:id:sscc:4012345.0000000333"],
    }
    file.write_text(json.dumps({"epcisBody": {"eventList": [event]}}), "utf-8")
    assert "identifies a parcel" in anna.run_failing(capsys, 4, "thing", "import", str(file))
    file.write_text("no", "utf-8")
    assert "is not valid JSON" in anna.run_failing(capsys, 2, "thing", "import", str(file))


def test_a_battery_export_contains_only_the_fields_for_its_audience(
    pair: Pair, capsys: Capture
) -> None:
    anna, _ = pair
    anna.run_json(capsys, "thing", "add", "e-bike battery,", "capacity", "13.4", "Ah")
    said = anna.run_json(capsys, "thing", "describe", "battery", "health 93 %, chemistry NMC")
    known = {"capacity_mah": 13_400, "health_percent": 93, "chemistry": "NMC"}
    assert said["product"]["battery"] == known
    assert "13.4 Ah" in anna.run_text(capsys, "thing", "show", "battery")
    export = ("thing", "export", "battery", "--as", "untp")
    assert "health" not in anna.run_text(capsys, *export)
    assert "health" in anna.run_text(capsys, *export, "--for", "interested")


def test_the_label_command_writes_a_qr_code_and_explains_who_can_use_it(
    pair: Pair, tmp_path: Path, capsys: Capture
) -> None:
    anna, _ = pair
    anna.run_json(capsys, "thing", "add", "unicycle")
    label = ("thing", "label", "unicycle")
    assert "web_lan_listen" in anna.run_failing(capsys, 4, *label)
    file = tmp_path / "code.svg"
    named = (*label, "--host", "ada.example", "--save", str(file))
    assert "Others who scan it won't see any details." in anna.run_text(capsys, *named)
    assert "<svg" in file.read_text("utf-8")
    assert "see: name, give-back" in anna.run_text(
        capsys, *label, "--host", "ada.example", "--show", "name", "--found", "Ring at 12"
    )
    made = anna.run_json(capsys, *label, "--host", "ada.example", "--show", "nothing")
    assert (made["link"], made["shown"]) == (f"https://ada.example/life/{made['id']}", [])
    assert "Valid values: name" in anna.run_failing(capsys, 2, *label, "--show", "price")
    assert "is not a valid address" in anna.run_failing(capsys, 2, *label, "--host", "a b")

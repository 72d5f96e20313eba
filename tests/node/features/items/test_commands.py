"""The `item` commands on real nodes: recording, handing on and backing up items."""

from __future__ import annotations

import json
import shutil
from pathlib import Path
from typing import Any

import pytest
from tests.node.cli.neighbours import Capture, Neighbour, Pair, cli_error_lines, cli_output, join
from tests.polling import until

from passby.node.home.data_directory import Home

pytestmark = pytest.mark.e2e


def history(one: Neighbour, capsys: Capture, name: str) -> list[str]:
    return [event["kind"] for event in one.run_json(capsys, "thing", "show", name)["events"]]


def traded(giver: Neighbour, taker: Neighbour, capsys: Capture, lot: str) -> str:
    """Complete a trade for a listing, including payment, and return the trade id."""
    until(lambda: lot[:8] in taker.run_text(capsys, "book"))
    trade: str = taker.run_json(capsys, "propose", lot)["id"]
    until(lambda: giver.code("accept", trade) == 0)
    code = until(lambda: taker.run_json(capsys, "trade", "show", trade)["code"])
    until(lambda: giver.code("handover", trade, "--code", code) == 0)
    until(lambda: taker.code("receive", trade) == 0)
    until(lambda: giver.code("paid", trade) == 0)
    return trade


def test_an_item_is_added_and_used_up_with_free_text_commands(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    said = "brake fluid 946 ml, best before march 2090, serial L7, cellar shelf 2, cost 18 euro"
    thing = anna.run_json(capsys, "thing", "add", said)
    assert (thing["product"]["name"], thing["amount"]) == ("brake fluid", 946)
    assert thing["product"]["serial"] == "L7"
    assert thing["notes"]["place"] == ["cellar", "shelf 2"]
    assert (thing["notes"]["paid_minor"], thing["notes"]["currency"]) == (1800, "EUR")
    assert "before 2090-03-31" in " ".join(cli_output(anna, capsys, "thing show fluid").split())
    assert thing["id"][:8] in cli_error_lines(anna, capsys, "thing note fluid now")[-1]
    assert "746 ml" in cli_output(anna, capsys, "thing use brake fluid 200 ml")
    assert "700 ml" in cli_output(anna, capsys, "I used 46 ml of the brake fluid for the car")
    cli_output(anna, capsys, "I opened the brake fluid")
    cli_output(anna, capsys, "thing undo brake fluid")
    assert history(anna, capsys, "fluid") == ["registered", "used", "used"]
    assert "only have 700 ml" in cli_error_lines(anna, capsys, "thing use brake fluid 3 l")[0]
    assert (
        "can't be converted to ml" in cli_error_lines(anna, capsys, "thing use brake fluid 3 kg")[0]
    )
    off = anna.run_json(capsys, "thing", "split", "fluid", "200", "ml")["id"]
    first = thing["id"]
    assert anna.run_json(capsys, "thing", "merge", off, "into", first)["amount"] == 700
    assert "brake fluid" in cli_output(anna, capsys, "what do we have in the cellar")
    assert "nothing" in cli_output(anna, capsys, "the brake fluid is empty")
    assert "brake fluid" not in cli_output(anna, capsys, "thing list")
    assert "used up" in cli_output(anna, capsys, "thing list --gone")


@pytest.mark.parametrize(
    ("typed", "kind"),
    [
        ("thing mend {} new chain, by Farid", "repaired"),
        ("thing measure {} distance 1200 km", "measured"),
        ("thing put new bell in {}", "part_in"),
        ("thing take old bell out of {}", "part_out"),
        ("thing lose {}", "lost"),
        ("thing find", "found"),
        ("my {} has been repaired", "repaired"),
        ("thing {} --json", "repaired"),
        ("thing describe {} weighs 14 kg", "described"),
    ],
)
def test_item_commands_find_an_item_by_name_and_add_an_event_to_its_history(
    pair: Pair, capsys: Capture, typed: str, kind: str
) -> None:
    anna, _ = pair
    if not anna.run_json(capsys, "thing", "list", "tricycle")["things"]:
        anna.run_json(capsys, "thing", "add", "tricycle")
    cli_output(anna, capsys, typed.format("tricycle"))
    assert history(anna, capsys, "tricycle")[-1] == kind


def test_a_bought_item_keeps_the_sellers_history_or_starts_a_new_one_in_the_inventory(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    anna.run_json(capsys, "thing", "add", "racing bike, weighs 9 kg, in the shed")
    anna.run_json(capsys, "thing", "mend", "racing", "bike", "new", "chain")
    lot = anna.run_json(capsys, "thing", "offer", "racing", "bike", "60", "euro")["id"]
    until(lambda: lot[:8] in bo.run_text(capsys, "book"))
    seen = until(lambda: cli_output(bo, capsys, "thing history racing bike"))
    assert "mended: new chain" in seen
    assert "are unverified." in seen
    assert "shed" not in seen
    assert f"item history {lot[:8]}" in bo.run_text(capsys, "book", lot)
    trade = traded(anna, bo, capsys, lot)
    until(lambda: bo.run_json(capsys, "thing", "list", "racing")["things"])
    assert "acquired" in cli_output(bo, capsys, "thing show racing bike")
    assert "item show" in bo.run_text(capsys, "trade", "show", trade)
    assert "already" in cli_error_lines(bo, capsys, f"thing keep {trade[:8]}")[0]
    until(lambda: "passed on" in cli_output(anna, capsys, "thing list racing --gone"))

    plain = anna.run_json(capsys, "offer", "Record player", "--price", "30EUR")["id"]
    bought = traded(anna, bo, capsys, plain)
    assert f"item keep {bought[:8]}" in bo.run_text(capsys, "status")
    (kept,) = bo.run_json(capsys, "thing", "keep")["things"]
    assert kept["notes"]["paid_minor"] == 3000
    assert "item keep" not in bo.run_text(capsys, "status")
    assert "already" in cli_error_lines(bo, capsys, f"thing keep {bought[:8]}")[0]
    account = bo.run_json(capsys, "thing", "account", "--each", "kept")
    assert account["all"]["kept"] == {
        "grams": 9000,
        "pieces": 2,
        "unweighed": 1,
        "things": 2,
        "unweighed_things": 1,
    }
    assert "9 kg and one item kept in use" in bo.run_text(capsys, "totals")


def test_items_survive_a_backup_and_a_copied_data_directory(
    tmp_path: Path, capsys: Capture
) -> None:
    moved = tmp_path / "moved"
    again = tmp_path / "again"
    words = tmp_path / "words.txt"
    words.write_text(_init_and_get_phrase(tmp_path / "b", capsys))
    bo = _neighbour_at(tmp_path / "b")
    try:
        assert bo.up()[0] == 0
        bo.run_json(capsys, "thing", "add", "bike")
        bo.run_json(capsys, "thing", "offer", "bike", "20", "euro")
        bo.run_json(capsys, "backup", str(tmp_path / "bo.backup"))
        bo.down()
        shutil.copytree(bo.path, moved)
        there = _neighbour_at(moved)
        assert there.up()[0] == 0
        assert history(there, capsys, "bike") == ["registered"]
        there.down()
        restored = ["restore", str(tmp_path / "bo.backup"), "--words-file", str(words)]
        new = _neighbour_at(again)
        assert new.run_json(capsys, *restored)["entries"]
        assert new.up()[0] == 0
        assert history(new, capsys, "bike") == ["registered"]
        # The restored device offers the item, and the old device's entries remain valid.
        eva = Neighbour(tmp_path / "e", "Eva", "52.375,4.884")
        assert eva.up()[0] == 0
        join(new, eva)
        lot = new.run_json(capsys, "thing", "offer", "bike", "20", "euro")["id"]
        until(lambda: lot[:8] in eva.run_text(capsys, "book"))
        seen = eva.run_json(capsys, "thing", "history", lot)
        assert (seen["owners"], seen["product"]["name"]) == (1, "bike")
        eva.down()
        assert len(new.run_json(capsys, "thing", "show", "bike")["proven"]) == 1
        assert _inventory_check_passes(new, capsys)
        new.down()
        Home(again).things_path.write_bytes(b"\x00" * 8192)
        assert new.up()[0] == 0
        assert "things.db" in new.run_text(capsys, "status")
        assert not _inventory_check_passes(new, capsys)
    finally:
        for each in (bo, *map(_neighbour_at, (moved, again, tmp_path / "e"))):
            each.down()


def _inventory_check_passes(one: Neighbour, capsys: Capture) -> bool:
    """Return whether the `doctor` check of the inventory passes, ignoring other checks."""
    capsys.readouterr()
    one.code("doctor")
    checks = json.loads(capsys.readouterr().out)["checks"]
    return all(check["ok"] for check in checks if check["name"] in {"things", "files"})


def _neighbour_at(path: Path) -> Neighbour:
    """Return a `Neighbour` for a data directory without initialising it."""
    one = Neighbour.__new__(Neighbour)
    one.path = path
    return one


def _init_and_get_phrase(path: Path, capsys: Capture) -> str:
    """Create a data directory and return its recovery phrase."""
    found: Any = _neighbour_at(path).run_json(
        capsys, "init", "--at", "52.377,4.884", "--name", "Bo", "--yes",
        "--listen", "/ip4/127.0.0.1/tcp/0", "--no-mdns",
    )  # fmt: skip
    return " ".join(found["words"]) if isinstance(found["words"], list) else str(found["words"])

"""A shop imports a new file each day, with changed prices and removed products."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Neighbour, run_in_terminal

from passby.node.cli import run

pytestmark = pytest.mark.e2e

HEAD = "name,amount,price\n"


@pytest.fixture(scope="module")
def anna(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Neighbour]:
    one = Neighbour(tmp_path_factory.mktemp("a") / "anna", "Anna", "52.375,4.884")
    code, _, said = one.up()
    assert code == 0, said
    try:
        yield one
    finally:
        one.down()


def on_offer(anna: Neighbour, capsys: Capture) -> dict[str, tuple[int, int]]:
    lots = anna.run_json(capsys, "book", "--own")["lots"]
    return {one["name"]: (one["remaining"], one["price"]["minor"]) for one in lots}


def run_cli(anna: Neighbour, capsys: Capture, *words: str) -> str:
    """Run a CLI command, assert that it succeeds, and return its stderr and stdout."""
    capsys.readouterr()
    assert run([*words, "--home", str(anna.path)]) == 0
    shown = capsys.readouterr()
    return shown.err + shown.out


def test_successive_shop_files_add_change_and_close_listings(
    anna: Neighbour, capsys: Capture, tmp_path: Path
) -> None:
    monday, tuesday = tmp_path / "products of monday.csv", tmp_path / "products of tuesday.csv"
    monday.write_text(
        f"{HEAD}Black kite,9,7 EUR\nWhite kite,4,8 EUR\nPink kite,4,8 EUR\nTop,1,1 EUR"
    )
    assert "4 added" in run_cli(anna, capsys, "import", str(monday))
    tuesday.write_text(
        f"{HEAD}Black kite,5,7 EUR\nWhite kite,4,6 EUR\nPink kite,0,8 EUR\nYoyo,2,3 EUR"
    )

    plan = run_cli(anna, capsys, "import", str(tuesday), "--dry-run")
    assert "new: Yoyo, 2 pc, 3.00 EUR each" in plan
    assert "changed: White kite, 4 pc, 6.00 EUR each" in plan
    assert "would close: Pink kite" in plan
    shown = run_cli(anna, capsys, "import", *str(tuesday).split())
    assert "has the same items as products of monday.csv" in shown
    assert "No longer in this file but still open (1 listing)" in shown
    assert "Top" in shown
    after = {"Black kite": (5, 700), "White kite": (4, 600), "Yoyo": (2, 300), "Top": (1, 100)}
    assert on_offer(anna, capsys) == after

    assert "Closed 1 listing" in run_cli(anna, capsys, "import", str(tuesday), "--all-of-it")
    assert "Top" not in on_offer(anna, capsys)
    anna.run_json(capsys, "close", "Yoyo")
    assert "you closed them or they sold out: 1." in run_cli(anna, capsys, "import", str(tuesday))
    anna.run_json(capsys, "resume", "Yoyo")
    assert anna.run_json(capsys, "import", str(tuesday))["off"] == 0

    asked = run_in_terminal(anna, "import --undo", "y")
    assert "Undo the import of products of tuesday.csv" in asked
    assert "Black kite" in on_offer(anna, capsys)
    assert on_offer(anna, capsys)["White kite"] == (4, 800)
    assert anna.run_json(capsys, "import", "--undo")["file"] == str(monday)
    assert "Black kite" not in on_offer(anna, capsys)


def test_listing_export_includes_every_offer_when_there_are_over_a_thousand(
    anna: Neighbour, capsys: Capture, tmp_path: Path
) -> None:
    table = tmp_path / "jars.csv"
    table.write_text(HEAD + "".join(f"Jar {number},3,2 EUR\n" for number in range(1100)))
    anna.run_json(capsys, "import", str(table))
    lines = run_cli(anna, capsys, "export", "--csv").splitlines()
    assert len({line for line in lines if "Jar " in line}) == 1100
    anna.run_json(capsys, "import", "--undo")

"""`listing import` from the CLI: resuming after the node is killed, and undoing."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Neighbour
from tests.polling import until

from passby.ledger.store_sqlite import SqliteReader
from passby.node.home.data_directory import Home

pytestmark = [pytest.mark.e2e, pytest.mark.long]

ROWS = 1200


@pytest.fixture(scope="module")
def anna(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Neighbour]:
    one = Neighbour(tmp_path_factory.mktemp("a") / "anna", "Anna", "52.375,4.884")
    code, _, said = one.up()
    assert code == 0, said
    try:
        yield one
    finally:
        one.down()


def on_offer(home: Home) -> int:
    """Count the open offers, asserting that they match the imported rows one to one."""
    with closing(SqliteReader.open(home.database_path)) as reader:
        lots = sorted(place.id for place in reader.opened(0))
        assert lots == sorted(row.lot for row in reader.listed_rows().values())
        return len(lots)


def has_begun(home: Home) -> bool:
    with closing(SqliteReader.open(home.database_path)) as reader:
        return bool(reader.listed_rows())


def test_an_invalid_photo_does_not_block_an_import(
    anna: Neighbour, capsys: Capture, tmp_path: Path
) -> None:
    (tmp_path / "lamp.jpg").write_text("no photo")
    table = tmp_path / "lamps.csv"
    table.write_text("name,price,photo\nLamp,5EUR,lamp.jpg\nChair,6EUR,\n")
    assert anna.run_json(capsys, "import", str(table))["new"] == 2
    assert anna.run_json(capsys, "import", "--undo")["closed"] == 2


def test_an_import_resumes_after_the_node_is_killed_and_can_be_undone(
    anna: Neighbour, capsys: Capture, tmp_path: Path
) -> None:
    home, table = Home.open(anna.path), tmp_path / "shop.csv"
    rows = "\n".join(f"Jar {number},food/jars,3,2EUR" for number in range(ROWS))
    table.write_text(f"name,category,amount,price\n{rows}\n")
    command = [sys.executable, "-m", "passby.node.cli", "import", str(table)]
    with subprocess.Popen(
        [*command, "--home", str(anna.path)], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE
    ) as importing:
        until(lambda: has_begun(home))
        pid = home.daemon_pid()
        assert pid
        os.kill(pid, signal.SIGKILL)
        importing.communicate()
    until(lambda: home.daemon_pid() is None)
    assert anna.up()[0] == 0

    plan = anna.run_json(capsys, "import", str(table), "--dry-run")
    assert plan["new"] + plan["same"] == ROWS
    done = anna.run_json(capsys, "import", str(table))
    assert (done["new"], done["same"]) == (plan["new"], plan["same"])
    assert on_offer(home) == ROWS
    assert anna.run_json(capsys, "import", str(table))["same"] == ROWS

    told = anna.run_json(capsys, "import", "--undo", "--dry-run")
    assert (told["closed"], told["kept"]) == (ROWS, [])
    assert "Undid" in anna.run_text(capsys, "undo", "import")
    assert not on_offer(home)
    assert "no import" in anna.run_failing(capsys, 4, "import", "--undo")

"""Erasing a listing's text and repairing a damaged ledger, through the CLI and a real daemon."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from tests.node.cli.neighbours import Capture, Neighbour

pytestmark = pytest.mark.e2e

TEXT = "left by the blue gate behind the mill"


def on_disk(home: Path) -> bool:
    return any(TEXT.encode() in file.read_bytes() for file in home.glob("passby.db*"))


def test_erase_removes_a_listings_text_from_disk_and_a_damaged_ledger_is_repaired(
    tmp_path: Path, capsys: Capture
) -> None:
    anna = Neighbour(tmp_path / "a", "Anna", "52.375,4.884")
    try:
        assert anna.up()[0] == 0
        given = anna.run_json(
            capsys, "give", "apples", "--category", "food/fruit", "--amount", "2 kg", "--text", TEXT
        )
        lot: str = given["id"]
        assert on_disk(anna.path)
        assert len(anna.run_json(capsys, "book", "--own")) > 0

        assert "--yes" in anna.run_failing(capsys, 2, "erase", lot)
        genesis = anna.run_json(capsys, "ledger", "log")[-1]["id"]
        assert "proves who owns this device" in anna.run_failing(
            capsys, 4, "erase", genesis, "--yes"
        )
        answer = anna.run_json(capsys, "erase", lot, "--yes")
        assert answer == {"id": lot, "erased": True, "own": True}
        shown: Any = anna.run_json(capsys, "ledger", "show", lot)
        assert shown["payload"] is None
        assert shown["payload_state"] == "erased"
        assert lot not in capsys.readouterr().out
        assert not on_disk(anna.path)
        # Erasing is idempotent.
        assert anna.run_json(capsys, "erase", lot, "--yes") == answer
        audited = anna.run_json(capsys, "audit")
        assert (audited["erased"], audited["unsent"], audited["exit"]) == (1, 0, 0)

        assert "no witnesses are configured" in anna.run_failing(capsys, 4, "ledger", "prune")
        assert anna.run_json(capsys, "doctor", "--mend")["mended"] is False
        anna.down()
        assert anna.run_json(capsys, "doctor", "--mend") == {"mended": False}
        database = anna.path / "passby.db"
        damaged = bytearray(database.read_bytes())
        damaged[16] ^= 1
        database.write_bytes(damaged)
        mended = anna.run_json(capsys, "doctor", "--mend")
        assert mended["mended"]
        assert Path(mended["kept"]).read_bytes() == damaged

        # A node repairs an unreadable database automatically, without appending any entry.
        database.write_bytes(b"\x00" * 8192)
        assert anna.up()[0] == 0
        status = anna.run_json(capsys, "status")
        assert "is missing entries" in status["read_only"]
        assert (anna.path / "passby.db.damaged-2").exists()
    finally:
        anna.down()

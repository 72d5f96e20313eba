"""`passby listing remove` with several ids, and the advice on erasing a removed listing."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Neighbour
from tests.polling import until

from passby.node.cli import run

pytestmark = pytest.mark.e2e


def test_close_accepts_several_listing_ids_but_resume_accepts_only_one(
    tmp_path: Path, capsys: Capture
) -> None:
    anna = Neighbour(tmp_path / "a", "Anna", "52.375,4.884")
    try:
        assert anna.up()[0] == 0
        kept, *ids = (
            anna.run_json(capsys, "give", name, "--category", "food/fruit", "--amount", "2 kg")[
                "id"
            ][:8]
            for name in ("apples", "pears", "plums")
        )
        assert "one id at a time" in anna.run_failing(capsys, 2, "resume", *ids)
        assert [lot["name"] for lot in anna.run_json(capsys, "close", *ids)] == ["pears", "plums"]
        until(lambda: [lot["id"][:8] for lot in anna.run_json(capsys, "book")["lots"]] == [kept])

        assert run(["listing", "remove", "apples", "--home", str(anna.path)]) == 0
        advice = capsys.readouterr().err
        assert "still have its text" in advice
        assert f"ledger erase {kept}" in advice
        assert f"ledger erase {kept}" in anna.run_failing(capsys, 2, "ledger", "erase", "apples")
        assert "ledger log" in anna.run_failing(capsys, 2, "ledger", "erase", "quinces")
        assert "never saw the request" in anna.run_text(capsys, "ledger", "erase", kept, "--yes")
    finally:
        anna.down()

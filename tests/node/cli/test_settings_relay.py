"""A manually configured relay between two real daemons, as reported by `doctor`."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from tests.node.cli.neighbours import Capture, Neighbour
from tests.polling import until

pytestmark = pytest.mark.e2e


def test_doctor_reports_whether_the_configured_relay_grants_a_reservation(
    tmp_path: Path, capsys: Capture
) -> None:
    anna, bo = (Neighbour(tmp_path / name[0], name, "52.375,4.884") for name in ("Anna", "Bo"))

    def relay() -> dict[str, Any]:
        capsys.readouterr()
        bo.code("doctor")
        told = json.loads(capsys.readouterr().out)
        return next(one for one in told["checks"] if one["name"] == "relay")

    try:
        code, _, said = anna.up()
        assert code == 0, said
        (at,) = anna.run_json(capsys, "status")["addresses"]
        bo.run_json(capsys, "config", "set", "relay", at)
        code, _, said = bo.up("--join", at)
        assert code == 0, said
        ill = relay()
        assert not ill["ok"]
        assert at.rpartition("/")[2] in ill["detail"]
        assert "vouched for you" in ill["mend"]

        until(lambda: "Bo" in anna.run_text(capsys, "ledger", "heads"))
        anna.run_json(capsys, "vouch", "Bo")
        until(lambda: relay()["ok"])
    finally:
        anna.down()
        bo.down()

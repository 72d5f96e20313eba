"""`doctor --repair` on a real daemon, and the agreement of `audit`, `doctor` and `health`."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Neighbour, connected_pair
from tests.node.storage.ledger_damage import connect
from tests.polling import until
from tests.shell import run_passby

from passby.node.api.client import BrokenOffError
from passby.node.cli.framework import Session
from passby.node.features.diagnostics.api import DiagnosticsFeature

pytestmark = pytest.mark.e2e


@pytest.fixture
def anna(tmp_path: Path, capsys: Capture) -> Iterator[Neighbour]:
    node = Neighbour(tmp_path / "a", "Anna", "52.375,4.884")
    try:
        assert node.up()[0] == 0
        for name in ("apples", "pears", "plums"):
            node.run_json(capsys, "give", name, "--category", "food/fruit", "--amount", "2 kg")
        assert node.run_json(capsys, "doctor", "--repair")["mended"] is False
        yield node
    finally:
        node.down()


def sql(node: Neighbour, statement: str) -> None:
    with connect(node.path / "passby.db") as db:
        assert db.execute(statement).rowcount > 0


def failed_checks(node: Neighbour, capsys: Capture) -> dict[str, str]:
    """Return the suggested fix of each failed check that concerns the ledger."""
    capsys.readouterr()
    node.code("doctor")
    return {
        check["name"]: check["mend"]
        for check in json.loads(capsys.readouterr().out)["checks"]
        if not check["ok"] and check["name"] in {"database", "ledger", "own chain"}
    }


@pytest.mark.core
def test_repair_works_on_a_running_and_on_a_stopped_node(anna: Neighbour, capsys: Capture) -> None:
    for is_running in (True, False):
        if not is_running:
            anna.down()
        sql(anna, "UPDATE lots SET remaining = 500")
        if not is_running:
            assert anna.code("audit") == 2
            assert failed_checks(anna, capsys) == {"database": "`passby doctor --repair`"}
        assert anna.run_json(capsys, "doctor", "--repair")["mended"] is True
        assert (anna.code("audit"), failed_checks(anna, capsys)) == (0, {})
    assert not list(anna.path.glob("*.damaged-*"))


def test_doctor_audit_and_health_all_report_a_missing_entry_that_no_peer_can_supply(
    anna: Neighbour, capsys: Capture
) -> None:
    sql(anna, "DELETE FROM entries WHERE instr(carried, CAST('pears' AS BLOB))")
    (problem,) = anna.run_json(capsys, "doctor", "--repair")["problems"]
    assert problem.endswith("entry 3 is missing")
    assert anna.code("audit") == 3
    assert failed_checks(anna, capsys).keys() == {"database", "ledger", "own chain"}
    assert anna.run_json(capsys, "health")["ledger"] == "incomplete"
    lots = until(lambda: anna.run_json(capsys, "book", "--own")["lots"])
    assert {lot["name"] for lot in lots} == {"apples", "plums"}


@pytest.mark.parametrize("command", ["audit", "doctor"])
def test_damage_found_by_audit_or_doctor_starts_a_repair_or_shows_up_in_health(
    anna: Neighbour, capsys: Capture, command: str
) -> None:
    scanned_ms = anna.run_json(capsys, "health")["scanned_ms"]
    sql(anna, "UPDATE lots SET remaining = 500")
    assert anna.code(command) != 0
    until(lambda: anna.code("health") == 0)
    assert anna.code("audit") == 0
    until(lambda: anna.run_json(capsys, "health")["scanned_ms"] > scanned_ms)
    assert "The ledger was last checked" in anna.run_text(capsys, "health")

    sql(anna, "DELETE FROM entries WHERE instr(carried, CAST('pears' AS BLOB))")
    assert anna.code(command) != 0
    capsys.readouterr()
    anna.code("health")
    assert json.loads(capsys.readouterr().out)["ledger"] != "ok"


def test_auditing_a_damaged_copy_of_the_ledger_does_not_change_the_nodes_health(
    anna: Neighbour, capsys: Capture, tmp_path: Path
) -> None:
    before = anna.run_json(capsys, "health")
    with connect(anna.path / "passby.db") as db:
        db.commit()
        db.execute("VACUUM INTO ?", (str(tmp_path / "copy.db"),))
    with connect(tmp_path / "copy.db") as db:
        db.execute("UPDATE lots SET remaining = 500")
    assert anna.code("audit", str(tmp_path / "copy.db")) == 2
    assert anna.run_json(capsys, "health") == before


def test_a_running_node_rebuilds_a_file_that_cannot_be_repaired_in_place(
    anna: Neighbour, capsys: Capture
) -> None:
    sql(anna, "INSERT INTO witnessed VALUES (1, 'origin', 1, x'00', x'00', 1)")
    assert anna.run_json(capsys, "doctor", "--repair")["mended"] is True
    assert (anna.path / "passby.db.damaged-1").exists()
    assert (anna.code("audit"), anna.run_json(capsys, "health")["ledger"]) == (0, "ok")
    anna.run_json(capsys, "give", "quinces", "--category", "food/fruit", "--amount", "2 kg")


def test_a_rebuild_succeeds_if_the_restart_cuts_off_the_response(
    anna: Neighbour, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    real_call, cut_off = Session.call, []

    def call(session, handler, *arguments, **fields):
        response = real_call(session, handler, *arguments, **fields)
        if handler is DiagnosticsFeature.repair_ledger and fields not in cut_off:
            cut_off.append(fields)
            raise BrokenOffError("The node stopped before it could respond.")
        return response

    monkeypatch.setattr(Session, "call", call)
    sql(anna, "INSERT INTO witnessed VALUES (1, 'origin', 1, x'00', x'00', 1)")
    assert anna.run_json(capsys, "doctor", "--repair")["mended"] is True
    assert cut_off
    assert anna.code("audit") == 0


def test_status_health_audit_and_doctor_agree_during_and_after_a_ledger_rebuild(
    tmp_path: Path, capsys: Capture
) -> None:
    with connected_pair(tmp_path, "Anna", "Ben") as (anna, ben):
        anna.run_json(capsys, "give", "apples", "--category", "food/fruit", "--amount", "2 kg")
        head = anna.run_json(capsys, "status")["head"]["id"]
        until(lambda: ben.code("ledger", "show", head) == 0)
        anna.down()
        ben.down()
        with (anna.path / "passby.db").open("r+b") as database:
            database.write(bytes(4096))

        started = run_passby("up", "--detach", "--home", str(anna.path)).stdout
        assert "The ledger is missing entries" in started
        assert "The ledger is missing entries" in anna.run_text(capsys, "status")
        health = anna.run_text(capsys, "health")
        assert "entries were lost" in health
        assert "Publishing is not possible" in health
        assert anna.code("audit") == 3
        assert failed_checks(anna, capsys).keys() == {"database", "ledger", "own chain"}

        assert ben.up("--join", anna.run_json(capsys, "id")["addresses"][0])[0] == 0
        until(lambda: anna.run_json(capsys, "status")["read_only"] is None)
        assert anna.run_text(capsys, "health").startswith("Your node is healthy.\n")
        assert (anna.code("audit"), anna.code("doctor")) == (0, 0)
        assert "kept as passby.db.damaged-1" in anna.run_text(capsys, "doctor")
        assert "unreadable files" not in anna.run_text(capsys, "status")

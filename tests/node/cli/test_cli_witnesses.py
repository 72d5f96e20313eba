"""The witness, policy and `trade check` commands, without a daemon and with three daemons."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Neighbour
from tests.polling import until

pytestmark = pytest.mark.e2e


@pytest.fixture
def three_nodes(tmp_path: Path) -> Iterator[list[Neighbour]]:
    names = {"Anna": "52.375,4.884", "Bo": "52.377,4.884", "Carl Groß": "52.376,4.884"}
    homes = [Neighbour(tmp_path / name[0], name, place) for name, place in names.items()]
    try:
        yield homes
    finally:
        for home in homes:
            home.down()


def line_of(home: Neighbour, capsys: Capture) -> str:
    line: str = home.run_json(capsys, "witness", "key")["line"]
    return line


def test_a_witness_policy_file_can_be_shown_and_validated_without_a_daemon(
    three_nodes: list[Neighbour], capsys: Capture
) -> None:
    _, bo, carl = three_nodes
    line = line_of(carl, capsys)
    assert line.split()[:2] == ["witness", "carl-groß"]
    assert line == line_of(carl, capsys) == carl.run_text(capsys, "witness", "key").strip()
    shown = bo.run_json(capsys, "policy", "show")
    assert (shown["quorum"], shown["witnesses"]) == ("none", {})
    assert "don't require a witness's cosignature" in bo.run_text(capsys, "policy", "show")
    assert "File not found" in bo.run_failing(capsys, 78, "policy", "check")

    policy = bo.path / "policy.txt"
    policy.write_text(f"{line}\nquorum carl-groß\n", encoding="utf-8")
    checked = bo.run_json(capsys, "policy", "check")
    assert checked["quorum"] == "carl-groß"
    assert checked["witnesses"] == {"carl-groß": line.split()[2]}
    assert checked["reachable"] is None
    assert "is not running" in bo.run_text(capsys, "policy", "check")

    policy.write_text(f"{line}\nquorum somebody\n", encoding="utf-8")
    assert "Witness policy, line 2" in bo.run_failing(capsys, 78, "policy", "check")
    code, _, said = bo.up()
    assert code == 0, said
    assert any("policy.txt" in note for note in bo.run_json(capsys, "status")["notes"])

    assert carl.run_json(capsys, "config", "get", "witness") == {"witness": True}
    assert carl.run_json(capsys, "witness", "off") == {"on": False}
    assert carl.run_json(capsys, "config", "get", "witness") == {"witness": False}


def test_trade_check_passes_only_once_the_buyers_required_witness_has_cosigned(
    three_nodes: list[Neighbour], capsys: Capture
) -> None:
    anna, bo, carl = three_nodes
    line = line_of(carl, capsys)
    (bo.path / "policy.txt").write_text(f"{line}\nquorum carl-groß\n", encoding="utf-8")
    for home in three_nodes:
        code, _, said = home.up()
        assert code == 0, said
    for home in (anna, carl):
        bo.run_json(capsys, "join", home.run_json(capsys, "id")["addresses"][0])
    carl.run_json(capsys, "join", anna.run_json(capsys, "id")["addresses"][0])
    assert carl.run_json(capsys, "witness", "off") == {"on": False}
    checked = bo.run_json(capsys, "policy", "check")
    assert checked["reachable"] == {"carl-groß": None}

    anna.run_json(
        capsys, "offer", "A bell", "--category", "things", "--amount", "1", "--price", "4EUR"
    )
    (lot,) = until(lambda: bo.run_json(capsys, "book")["lots"])
    trade = bo.run_json(capsys, "propose", lot["id"])["id"]
    until(lambda: anna.run_json(capsys, "trade", "list")["trades"])
    anna.run_json(capsys, "accept", trade)
    waiting = until(lambda: bo.run_json(capsys, "trade", "show", trade)["witnesses"])
    assert waiting == {
        "reached": False,
        "cosigned": [],
        "lacking": ["carl-groß"],
        "why": waiting["why"],
    }
    assert "0 of 1 have cosigned; missing: carl-groß" in bo.run_text(capsys, "trade", "show", trade)
    assert "no advance payment is due" in bo.run_failing(capsys, 4, "trade", "check", trade)

    assert carl.run_json(capsys, "witness", "on") == {"on": True}
    until(lambda: bo.run_json(capsys, "trade", "show", trade)["state"] == "CONFIRMED")
    assert bo.run_json(capsys, "trade", "check", trade)["state"] == "CONFIRMED"
    assert "still valid" in bo.run_text(capsys, "trade", "check", trade)
    peer = carl.run_json(capsys, "id")["peer_id"]
    assert bo.run_json(capsys, "policy", "check")["reachable"] == {"carl-groß": peer}
    cosigned = carl.run_json(capsys, "witness", "list")["cosigned"]
    assert [chain["name"] for chain in cosigned] == ["Anna"]
    assert "carl-groß" in bo.run_text(capsys, "witness", "list")
    audited = bo.run_json(capsys, "audit")
    assert (audited["checkpoints"], audited["cosigned"], audited["exit"]) == (1, 1, 0)

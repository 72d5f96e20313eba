"""Notifications of the other side's actions, through `notify_command` and the CLI."""

from __future__ import annotations

import json
import shlex
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.node.cli.neighbours import Capture, Neighbour, join
from tests.polling import until

pytestmark = pytest.mark.e2e

NOTE = "import sys; open(sys.argv[1], 'a').write(sys.stdin.read())"
LADDER = ["offer", "Ladder", "--category", "tools/ladder", "--price", "10EUR"]


class RecordingNode(Neighbour):
    """A node whose `notify_command` records each notification in a file."""

    def __init__(self, path: Path, name: str, place: str) -> None:
        super().__init__(path, name, place)
        self.file = path.with_suffix(".told")
        command = shlex.join([sys.executable, "-c", NOTE, str(self.file)])
        assert self.code("config", "set", "notify_command", command) == 0

    def notifications(self) -> list[dict[str, Any]]:
        """Return all notifications so far, oldest first."""
        lines = self.file.read_text().splitlines() if self.file.exists() else []
        return [notice for line in lines for notice in json.loads(line)["notices"]]

    def json_output(self, capsys: Capture, *words: str) -> Any:
        """Return a command's JSON output, whatever its exit code."""
        capsys.readouterr()
        self.code(*words)
        return json.loads(capsys.readouterr().out)

    def wait_for_notification(self, kind: str, text: str) -> None:
        """Wait for a notification."""
        until(lambda: (kind, text) in [(one["kind"], one["text"]) for one in self.notifications()])


@pytest.fixture
def two(tmp_path: Path) -> Iterator[tuple[RecordingNode, RecordingNode]]:
    """Yield two connected nodes that record their notifications."""
    anna = RecordingNode(tmp_path / "a", "Anna", "52.375,4.884")
    bo = RecordingNode(tmp_path / "b", "Bo", "52.377,4.884")
    try:
        for one in (anna, bo):
            code, _, said = one.up()
            assert code == 0, said
        join(anna, bo)
        yield anna, bo
    finally:
        anna.down()
        bo.down()


@pytest.mark.long
def test_each_side_is_notified_exactly_once_even_across_a_restart(
    two: tuple[RecordingNode, RecordingNode], capsys: Capture
) -> None:
    anna, bo = two
    ladder = anna.run_json(capsys, *LADDER)["id"]
    until(lambda: bo.run_json(capsys, "book")["lots"])
    bo.run_json(capsys, "ask", "ladder", "How wide is it?")
    anna.wait_for_notification("message", "Message from Bo about “Ladder”: How wide is it?")
    anna.run_json(capsys, "edit", ladder, "--price", "8EUR")
    bo.wait_for_notification("changed", "Price drop: “Ladder” is now €8 (was €10).")
    # Anna's node is off during Bo's request. She is notified later, without duplicates.
    anna.down()
    trade = bo.run_json(capsys, "propose", ladder)["id"]
    assert anna.up()[0] == 0
    join(anna, bo)
    anna.wait_for_notification("ask", "Bo requested “Ladder”. Total: €8.")
    assert [one["kind"] for one in anna.notifications()] == ["message", "ask"]
    news = anna.run_json(capsys, "news")
    assert [one["id"] for one in news["your_turn"]] == [trade]
    assert [one["kind"] for one in news["notices"] if one["new"]] == ["ask", "message"]
    assert anna.run_json(capsys, "news")["new"] == 0
    anna.run_json(capsys, "accept", trade)
    bo.wait_for_notification(
        "yes", "Anna accepted your request. “Ladder” is reserved for you. Total: €8."
    )
    assert "Ladder, Bo, to hand over" in anna.run_text(capsys, "news")
    # A failing notification command is reported and blocks nothing.
    anna.run_json(capsys, "config", "set", "notify_command", "/no/such/program")
    assert anna.code("notify", "test") == 1
    checks = anna.json_output(capsys, "doctor")["checks"]
    assert "Could not run" in next(one["detail"] for one in checks if one["name"] == "notices")
    anna.run_json(capsys, "notify", "off")
    assert anna.run_json(capsys, "notify", "status")["ways"] == []

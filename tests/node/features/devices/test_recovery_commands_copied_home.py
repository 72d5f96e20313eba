"""Making a data directory writable again after it was copied or moved to another machine."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Neighbour
from tests.node.features.devices.test_recovery_commands import (
    UninitialisedNode,
    init_node,
    stop_nodes,
)
from tests.polling import until

from passby.ledger.reader_sqlite import SqliteReader
from passby.node.home.rollback_guard import NAME, RollbackGuard

pytestmark = [pytest.mark.e2e, pytest.mark.long]

SAW = ("offer", "Saw", "--category", "tools", "--price", "5EUR")


def test_a_copied_data_directory_is_unlocked_with_the_recovery_phrase(
    tmp_path: Path, capsys: Capture
) -> None:
    anna, copy = init_node(tmp_path, "Anna"), UninitialisedNode(tmp_path / "copy")
    words = ["--words-file", str(tmp_path / "words")]
    try:
        assert anna.up()[0] == 0
        assert "can already write" in anna.run_failing(capsys, 4, "device", "unlock", *words)
        anna.run_json(capsys, *SAW)
        anna.down()
        shutil.copytree(anna.path, copy.path)
        assert copy.up()[0] == 0
        assert "is a copy" in copy.run_json(capsys, "status")["read_only"]
        assert "passby device unlock" in copy.run_text(capsys, "status")
        assert "passby device unlock" in copy.run_failing(capsys, 4, *SAW)

        (tmp_path / "bo").mkdir()
        init_node(tmp_path / "bo", "Bo")
        others = ["--words-file", str(tmp_path / "bo" / "words")]
        assert "doesn't belong to the owner" in copy.run_failing(
            capsys, 2, "device", "unlock", *others
        )
        assert copy.run_json(capsys, "device", "unlock", *words)["head"]["seq"] == 2
        assert copy.run_json(capsys, *SAW)["seq"] == 3
        copy.down()
        assert copy.up()[0] == 0
        assert copy.run_json(capsys, "status")["read_only"] is None
    finally:
        stop_nodes(anna, copy)


def test_a_moved_data_directory_becomes_writable_once_a_peer_confirms_it_is_up_to_date(
    tmp_path: Path, capsys: Capture
) -> None:
    anna, bo = init_node(tmp_path, "Anna"), Neighbour(tmp_path / "b", "Bo", "52.377,4.884")
    try:
        assert anna.up()[0] == 0
        anna.run_json(capsys, *SAW)
        anna.down()
        reader = SqliteReader.open(anna.path / "passby.db")
        ((_, head),) = reader.heads()
        reader.close()
        guard = RollbackGuard(anna.path / NAME, "another-machine")
        for _ in range(2):
            guard.write(head)
        guard.close()
        # Remove the marker of the current boot, which would identify this machine despite the
        # changed name.
        os.truncate(anna.path / NAME, 384)

        for one in (anna, bo):
            assert one.up()[0] == 0
        assert "another machine" in anna.run_json(capsys, "status")["read_only"]
        assert "If none has a newer entry" in anna.run_failing(capsys, 4, *SAW)
        anna.run_json(capsys, "join", bo.run_json(capsys, "status")["addresses"][0])
        until(lambda: anna.run_json(capsys, "status")["read_only"] is None)
        assert anna.run_json(capsys, *SAW)["seq"] > head.seq
    finally:
        stop_nodes(anna, bo)

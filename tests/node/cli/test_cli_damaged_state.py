"""What a user sees and can do after `state.db` was damaged."""

import pytest
from tests.node.cli.neighbours import Neighbour, cli_error_lines, cli_output

pytestmark = pytest.mark.e2e


def test_a_damaged_state_db_is_recovered_and_backups_pause_until_the_repair_is_accepted(
    tmp_path, capsys
):
    anna, backup = Neighbour(tmp_path / "a", "Anna", "52.375,4.884"), tmp_path / "backup"
    try:
        assert anna.up()[0] == 0
        cli_output(anna, capsys, "config place add school 52.37,4.89")
        cli_output(anna, capsys, f"device backup {backup}")
        anna.down()
        (anna.path / "state.db").write_bytes(b"")
        assert anna.up()[0] == 0
        assert "school" in cli_output(anna, capsys, "config place list")
        assert "Recovered from a copy" in cli_output(anna, capsys, "node repair list")
        assert "Backups are paused" in anna.run_json(capsys, "status")["backup"]["text"]
        assert "another name" in cli_error_lines(anna, capsys, f"device backup {backup}")[1]
        assert "already" in cli_error_lines(anna, capsys, "node repair back state.db.damaged-1")[0]
        cli_output(anna, capsys, "node repair leave state.db.damaged-1")
        cli_output(anna, capsys, f"device backup {backup}")
        assert "paused" not in anna.run_json(capsys, "status")["backup"]["text"]
    finally:
        anna.down()

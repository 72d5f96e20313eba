"""Starting and restarting a node, and changing its settings."""

from __future__ import annotations

import socket
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Neighbour, cli_error_lines, cli_output
from tests.shell import run_passby

from passby.node.cli.command_tree import internal_path


def test_restart_followed_by_other_words_is_not_treated_as_node_restart() -> None:
    assert internal_path(["restart"]) == internal_path(["node", "restart"])
    assert internal_path(["restart", "cookies"]) == ["restart", "cookies"]


@pytest.mark.slow
def test_config_unset_restores_the_default_value(tmp_path: Path, capsys: Capture) -> None:
    anna = Neighbour(tmp_path / "a", "Anna", "52.375,4.884")
    for key, value in (("port_mapping", "false"), ("radius_m", "9"), ("pickup_address", "Elm")):
        default = anna.run_json(capsys, "config", "get", key)
        assert anna.run_json(capsys, "config", "set", key, value) != default
        anna.run_json(capsys, "config", "unset", key)
        assert anna.run_json(capsys, "config", "get", key) == default
    assert "has no default" in cli_error_lines(anna, capsys, "config unset name")[0]
    assert anna.run_json(capsys, "config", "get")["ports"] == "ask"
    assert "port_mapping" in cli_output(anna, capsys, "config get")


@pytest.mark.e2e
def test_a_failed_start_is_not_reported_as_a_crash_and_restart_applies_new_settings(
    tmp_path: Path, capsys: Capture
) -> None:
    anna = Neighbour(tmp_path / "a", "Anna", "52.375,4.884")
    cli_output(anna, capsys, "config set web_listen 127.0.0.1:0")
    try:
        with socket.create_server(("127.0.0.1", 0)) as occupied:
            code, _, error = anna.up("--listen", f"/ip4/127.0.0.1/tcp/{occupied.getsockname()[1]}")
        assert code
        assert "in use" in error
        started = run_passby("up", "-d", "--home", str(anna.path)).stdout
        url = f"http://{anna.get('/v1/passes')['address']} "
        assert url in started
        status = cli_output(anna, capsys, "status")
        assert url in status
        assert "stopped unexpectedly" not in status
        assert "run “passby community mailbox serve”" in status

        cli_output(anna, capsys, "config set web_listen off")
        assert cli_output(anna, capsys, "restart") == "Your node has restarted.\n"
        assert anna.get("/v1/passes")["address"] is None
    finally:
        anna.down()

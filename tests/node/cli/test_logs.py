"""`passby node logs` on a stopped node."""

from __future__ import annotations

import json
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from passby.geo.cells import cell_at, cell_text
from passby.node.cli.logs import logs_command
from passby.node.daemon.log_files import LogWriter
from passby.node.home.config import Config
from passby.node.home.data_directory import Home
from passby.node.home.initialize import create_home
from passby.protocol.errors import UsageError


@pytest.fixture
def home(tmp_path: Path) -> Home:
    config = Config(name="Ann", cell=cell_text(cell_at(52.375, 4.884)))
    home, _words = create_home(tmp_path / "ann", config, now_ms=1_800_000_000_000)
    home.log_path.with_name("log.1").write_text(
        '{"event": "sync with 12D3KooWAnn", "level": "warning"}\n'
    )
    home.log_path.write_text(
        '{"event": "one \\u001b[2J", "level": "info", "peer": "12D3KooWBen", "timestamp": 5}\n'
        '{"event": "two", "level": "debug", "peer": "12D3KooWAnn"}\n'
        "Traceback (most recent call last):\n"
    )
    return home


def _logs(home: Home, *options: str) -> str:
    arguments = ["--home", str(home.path), *options]
    return CliRunner().invoke(logs_command, arguments, catch_exceptions=False, color=True).stdout


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ([], ["sync", "one", "two", "Traceback"]),
        (["--lines", "2"], ["two", "Traceback"]),
        (["--level", "warning"], ["sync", "Traceback"]),
        (["--peer", "12D3KooWA"], ["sync", "two"]),
        (["--peer", "12D3KooWA", "--level", "info", "-n", "1"], ["sync"]),
    ],
)
def test_filters_select_records_across_rotated_files(
    home: Home, options: list[str], expected: list[str]
) -> None:
    lines = _logs(home, "--json", *options).splitlines()
    assert [json.loads(line)["event"].split()[0] for line in lines] == expected


def test_text_output_shows_log_fields_without_raw_escape_sequences(home: Home) -> None:
    output = _logs(home)
    assert "peer=12D3KooWBen" in output
    assert "\x1b[2J" not in output


def test_an_unknown_peer_name_is_a_usage_error(home: Home) -> None:
    with pytest.raises(UsageError, match="not a peer ID"):
        _logs(home, "--peer", "Cleo")


@pytest.mark.slow
def test_follow_prints_new_records_until_interrupted(home: Home) -> None:
    command = [sys.executable, "-m", "passby.node.cli", "--home", str(home.path), "logs", "-fn1"]
    with subprocess.Popen(
        command,
        stdout=subprocess.PIPE,
        text=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509
    ) as process:
        try:
            assert process.stdout is not None
            assert "Traceback" in process.stdout.readline()
            LogWriter(home.log_path, max_bytes=10).write('{"event": "three", "level": "info"}')
            assert "three" in process.stdout.readline()
            process.send_signal(signal.SIGINT)
            assert process.wait(60) == 0
        finally:
            process.kill()

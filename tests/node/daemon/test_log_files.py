"""Log files stay bounded, and a reader sees every line across rotations."""

from __future__ import annotations

import subprocess
import sys
from contextlib import closing
from pathlib import Path

from passby.node.daemon.log_files import LogReader, LogWriter

_CRASH_AFTER_ROTATION = """
import logging, pathlib, sys
from passby.node.daemon.logging_setup import log_to_stderr
log_to_stderr("debug", pathlib.Path(sys.argv[1]))
logging.getLogger("multiaddr.transforms").info("library noise")
for _ in range(1200):
    logging.getLogger("passby.net").debug("x" * 5000)
logging.getLogger("passby.net").debug("last record")
1 / 0
"""


def test_rotation_bounds_the_files_and_retains_the_newest_lines(tmp_path: Path) -> None:
    writer = LogWriter(tmp_path / "log", max_bytes=100)
    lines = [f"line {number:04}" for number in range(200)]
    for line in lines:
        writer.write(line)
    assert {
        path.name: (path.stat().st_size, path.stat().st_mode & 0o777) for path in tmp_path.iterdir()
    } == dict.fromkeys(["log", "log.1", "log.2", "log.3"], (100, 0o600))
    with closing(LogReader(tmp_path / "log")) as reader:
        assert list(reader.existing_lines()) == lines[-40:]


def test_tailing_the_log_yields_each_line_once_across_rotation_and_deletion(tmp_path: Path) -> None:
    path = tmp_path / "log"
    writer = LogWriter(path, max_bytes=100)
    with closing(LogReader(path)) as reader:
        assert not list(reader.existing_lines())
        for batch in range(12):
            lines = [f"line {batch:02}.{number}" for number in range(7)]
            for line in lines:
                writer.write(line)
            assert list(reader.new_lines()) == lines
        path.unlink()
        writer.write("after deletion")
        assert list(reader.new_lines()) == ["after deletion"]


def test_an_unfinished_line_is_read_once_it_is_complete(tmp_path: Path) -> None:
    path = tmp_path / "log"
    path.write_text("one\ntw")
    with closing(LogReader(path)) as reader:
        assert list(reader.existing_lines()) == ["one"]
        LogWriter(path).write("o")
        assert list(reader.new_lines()) == ["two"]


def test_a_redirected_stderr_follows_the_rotation_and_has_no_library_noise(tmp_path: Path) -> None:
    path = tmp_path / "log"
    with path.open("ab") as log:
        subprocess.run([sys.executable, "-c", _CRASH_AFTER_ROTATION, path], stderr=log, check=False)
    assert path.read_text().count("last record") == 1
    assert "ZeroDivisionError" in path.read_text()
    assert "library noise" not in (tmp_path / "log.1").read_text()

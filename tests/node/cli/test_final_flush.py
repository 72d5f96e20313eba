"""A command's exit code when its output cannot be written."""

import os
import pty
import subprocess
import sys
from pathlib import Path

import pytest

from passby.protocol.errors import Exit

pytestmark = [pytest.mark.e2e, pytest.mark.long]


def run(*args, **streams):
    return subprocess.run([sys.executable, "-m", "passby", *args], check=False, **streams)


@pytest.fixture(params=[pty.openpty, os.pipe], ids=["terminal", "pipe"])
def closed_output(request):
    reader, writer = request.param()
    os.close(reader)
    yield writer
    os.close(writer)


@pytest.mark.parametrize("args", [["status"], ["status", "--json"], ["status", "--unknown"]])
def test_an_error_keeps_its_exit_code_if_the_output_pipe_or_terminal_is_closed(closed_output, args):
    expected = run(*args, capture_output=True).returncode
    assert expected > 1
    assert run(*args, stdout=closed_output, stderr=closed_output).returncode == expected


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="needs /dev/full")
@pytest.mark.parametrize("options", [[], ["--json"]])
def test_output_to_a_full_disk_fails_without_a_traceback(options):
    with Path("/dev/full").open("wb") as full:
        result = run("node", "version", *options, stdout=full, stderr=subprocess.PIPE)
    assert result.returncode == Exit.IO
    assert b"space" in result.stderr
    assert b"Traceback" not in result.stderr

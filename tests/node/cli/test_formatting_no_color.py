"""NO_COLOR removes escape sequences from output on a terminal."""

from __future__ import annotations

import os
import pty
import subprocess
import sys
from contextlib import suppress

import pytest

pytestmark = pytest.mark.e2e

_LOG = """
import logging
from passby.node.daemon.logging_setup import log_to_stderr
log_to_stderr("info")
try:
    1 / 0
except ZeroDivisionError:
    logging.exception("failed")
"""
# Sentences are resolved, and may print, before the group's callback has run.
_BEFORE_THE_COMMAND = """
import click
from passby.node.cli import passby
with passby.make_context("passby", ["status"]):
    click.echo(click.style("step 1/2", bold=True))
"""


def _terminal_output(arguments: list[str], no_color: str) -> bytes:
    controller, terminal = pty.openpty()
    environment = {**os.environ, "NO_COLOR": no_color, "TERM": "xterm"}
    output = b""
    with subprocess.Popen(
        [sys.executable, *arguments], env=environment, stdout=terminal, stderr=terminal
    ):
        os.close(terminal)
        with suppress(OSError):  # Linux reports the end of the output as EIO
            while chunk := os.read(controller, 4096):
                output += chunk
    os.close(controller)
    return output


@pytest.mark.long
@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        (["-m", "passby.node.cli", "trade", "show", "ffffffff"], b"passby: "),
        (["-m", "passby.node.cli", "--bogus"], b"passby: "),
        (["-c", _BEFORE_THE_COMMAND], b"step 1/2"),
        (["-c", _LOG], b"failed"),
    ],
    ids=["error", "usage error", "before the command", "daemon log"],
)
def test_output_is_styled_unless_no_color_is_set(arguments: list[str], text: bytes) -> None:
    assert b"\x1b[" in _terminal_output(arguments, no_color="")
    plain = _terminal_output(arguments, no_color="1")
    assert text in plain
    assert b"\x1b" not in plain

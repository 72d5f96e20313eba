"""Helpers that start real daemons and drive them through the CLI."""

from __future__ import annotations

import json
import os
import pty
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
from tests.polling import CommandError, until, wait_for_chain
from tests.shell import run_passby

from passby.node.api.client import Client
from passby.node.cli import run
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError

Capture = pytest.CaptureFixture[str]
TIMEOUT_S = 60
"""A generous timeout for busy machines. No test here measures speed."""


class Neighbour:
    """A data directory and its daemon, controlled through the CLI."""

    def __init__(self, path: Path, name: str, place: str) -> None:
        self.path = path
        self.partner: Neighbour | None = None
        listen = ["--listen", "/ip4/127.0.0.1/tcp/0", "--no-mdns"]
        assert self.code("init", "--at", place, "--name", name, "--yes", *listen) == 0

    def code(self, *words: str) -> int:
        return run([*words, "--json", "--home", str(self.path)])

    def get(self, path: str) -> Any:
        return Client(Home(self.path), "").call("GET", path)

    def up(self, *words: str) -> tuple[int, str, str]:
        """Start a detached daemon from a subprocess, as a shell would."""
        done = run_passby("up", "--detach", "--json", *words, "--home", str(self.path))
        return done.returncode, done.stdout, done.stderr

    def run_json(self, capsys: Capture, *words: str) -> Any:
        """Run a command and return its parsed JSON output. Raise `CommandError` if it fails."""
        capsys.readouterr()
        code = self.code(*words)
        shown = capsys.readouterr()
        if code:
            raise CommandError(code, shown.err)
        lines = [json.loads(line) for line in shown.out.splitlines()]
        return lines[0] if len(lines) == 1 else lines

    def run_failing(self, capsys: Capture, code: int, *words: str) -> str:
        """Assert that a command fails with exit code `code`, and return its message and hint."""
        capsys.readouterr()
        assert self.code(*words) == code
        shown = capsys.readouterr()
        assert not shown.out
        fault = json.loads(shown.err)["error"]
        assert fault["exit_code"] == code
        return f"{fault['message']} {fault['hint']}"

    def run_text(self, capsys: Capture, *words: str) -> str:
        """Run a command and return its text output. Raise `CommandError` if it fails."""
        capsys.readouterr()
        if code := run([*words, "--home", str(self.path)]):
            raise CommandError(code, capsys.readouterr().err)
        return capsys.readouterr().out

    def down(self) -> None:
        with suppress(LocalError):
            if Home.open(self.path).daemon_pid() is not None:
                self.code("down")


def join(host: Neighbour, guest: Neighbour) -> None:
    """Connect two nodes with an invite link. Does not need `capsys`."""
    link = run_passby("invite", "--home", str(host.path)).stdout.strip()
    assert link.startswith("passby://join/")
    assert guest.code("join", link) == 0


Pair = tuple[Neighbour, Neighbour]


@contextmanager
def unconnected_pair(folder: Path, *names: str) -> Iterator[Pair]:
    """Run two unconnected nodes for the duration of the block."""
    one, other = (
        Neighbour(folder / name[0].lower(), name, at)
        for name, at in zip(names, ("52.375,4.884", "52.377,4.884"), strict=True)
    )
    try:
        for each in (one, other):
            code, _, said = each.up()
            assert code == 0, said
        yield one, other
    finally:
        one.down()
        other.down()


@contextmanager
def connected_pair(folder: Path, *names: str) -> Iterator[Pair]:
    """Run two connected nodes for the duration of the block."""
    with unconnected_pair(folder, *names) as both:
        join(*both)
        both[1].partner, both[0].partner = both
        yield both


def cli_output(one: Neighbour, capsys: Capture, line: str) -> str:
    """Run a command line, split at whitespace, and return its output."""
    return one.run_text(capsys, *line.split())


def wait_for_listing(one: Neighbour, capsys: Capture, thing: str) -> None:
    """Wait until a listing search for `thing` has at least one result on this node."""
    if partner := getattr(one, "partner", None):
        # The search is fuzzy, so an older listing could match before the intended one has arrived.
        with suppress(LocalError):  # the other node is stopped
            wait_for_chain(partner, one)
    until(lambda: one.run_json(capsys, "find", *thing.split())["lots"])


def cli_error_lines(one: Neighbour, capsys: Capture, line: str) -> list[str]:
    """Run a command that must be refused, and return the lines of its error message."""
    capsys.readouterr()
    assert run([*line.split(), "--home", str(one.path)]) in (2, 4)
    return capsys.readouterr().err.splitlines()


def run_in_terminal(one: Neighbour, line: str, answer: str) -> str:
    """Run a command on a pseudo-terminal, type `answer`, assert success and return the output."""
    ours, theirs = pty.openpty()
    command = [sys.executable, "-m", "passby.node.cli", *line.split(), "--home", str(one.path)]
    os.write(ours, f"{answer}\n\x04".encode())  # EOF aborts any further prompt
    done = subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs)
    os.close(theirs)
    shown = bytearray()
    while True:
        try:
            part = os.read(ours, 4096)
        except OSError:  # the command has exited and closed the terminal
            break
        if not part:
            break
        shown += part
    os.close(ours)
    assert done.wait() == 0, shown.decode()
    return shown.decode()

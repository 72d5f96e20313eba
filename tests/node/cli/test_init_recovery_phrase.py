"""`init --later` defers writing down the recovery phrase, for unattended setups."""

from __future__ import annotations

import os
import pty
import re
import subprocess
import sys
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture

from passby.node.cli import run
from passby.node.home.data_directory import Home

pytestmark = pytest.mark.e2e


def test_the_recovery_phrase_file_is_deleted_once_the_user_confirms_two_of_its_words(
    tmp_path: Path, capsys: Capture
) -> None:
    home = ["--home", str(tmp_path / "ada")]
    given = ["--at", "52.375,4.884", "--name", "Ada", "--yes", "--no-mdns"]
    assert run(["init", *given, "--later", *home]) == 0
    kept = Home.open(tmp_path / "ada").unwritten_path
    assert kept.stat().st_mode & 0o777 == 0o600
    words = kept.read_text("ascii").split()
    assert "device phrase" in (said := capsys.readouterr().out)
    assert " ".join(words[:2]) not in re.sub(r"[\s\d]+", " ", said)

    ours, theirs = pty.openpty()
    command = [sys.executable, "-m", "passby.node.cli", "device", "words", *home]
    with subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs) as asking:
        os.close(theirs)

        def expect(pattern: str, key: bytes = b"") -> re.Match[str]:
            shown = ""
            while not (found := re.search(pattern, shown)):
                os.write(ours, key)
                shown += os.read(ours, 4096).decode()
            return found

        expect(rf"24 {words[23]}[^\0]*Press any key")
        # Input typed before the program waits for a key is lost. Late input repeats the prompt.
        first = int(expect(r"Word (\d+): ", b"\n")[1])
        os.write(ours, f"{words[first - 1]}\n".encode())
        second = int(expect(rf"Word (?!{first}:)(\d+): ")[1])
        os.write(ours, f"{words[second - 1]}\n".encode())
        expect("was deleted from this device")
    os.close(ours)
    assert asking.returncode == 0
    assert not kept.exists()
    assert run(["device", "words", *home]) == 4

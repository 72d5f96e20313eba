"""Extract an earlier release from this repository's history, and run programs with it."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Any, Final

from tests.mixed_versions.audit_ledger import AuditResult

ROOT: Final = Path(__file__).resolve().parents[2]
SOURCES: Final = ("src", "protocol", "ledger", "geo", "node")
_HERE: Final = Path(__file__).parent
_EXIT_WITHIN_S: Final = 60
_POLL_S: Final = 0.01


class MissingHistoryError(Exception):
    """Git is not installed, or this checkout does not contain the commit."""


def extract(commit: str, folder: Path) -> Path:
    """Write the sources of a commit into a folder, and return their PYTHONPATH."""
    command = ["git", "archive", commit, *SOURCES]
    try:
        archive = subprocess.run(command, cwd=ROOT, capture_output=True, check=True).stdout
    except (FileNotFoundError, subprocess.CalledProcessError) as error:
        reason = "git is not installed" if isinstance(error, OSError) else error.stderr.decode()
        raise MissingHistoryError(
            f"Commit {commit} is not available ({reason.strip()}). Use a Git clone with the full"
            " history: `git fetch --unshallow`."
        ) from None
    folder.mkdir(parents=True, exist_ok=True)
    unpack = ["tar", "-x", "-C", str(folder)]
    subprocess.run(unpack, input=archive, check=True)
    return folder / "src"


class Release:
    """Runs programs with the passby in `sources`, through `fork_server.py`. Close it after use."""

    def __init__(self, sources: Path) -> None:
        self.sources = sources
        self._lock = threading.Lock()
        self._exit_codes: dict[int, int | None] = {}
        self._server = subprocess.Popen(
            [sys.executable, "-P", _HERE / "fork_server.py"],
            # Only one thread survives a fork.
            env=os.environ | {"PYTHONPATH": str(sources), "OPENBLAS_NUM_THREADS": "1"},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )

    def start(self, program: str, *args: object, log: Path) -> int:
        """Start a Python file of this folder, append its output to `log`, and return its PID."""
        with self._lock:
            pid = self._request(argv=[str(_HERE / program), *map(str, args)], log=str(log))
            self._exit_codes[pid] = None
        return int(pid)

    def poll(self, pid: int) -> int | None:
        """Return the exit code of a program, or None while it runs."""
        with self._lock:
            if self._exit_codes[pid] is None:
                self._exit_codes[pid] = self._request(poll=pid)
            return self._exit_codes[pid]

    def stop(self, pid: int, signal_number: int) -> int:
        """Send a signal to a program unless it has ended, and return its exit code."""
        if self.poll(pid) is None:
            os.kill(pid, signal_number)
        return self._wait(pid)

    def run(self, program: str, *args: object) -> str:
        """Run a Python file of this folder, assert that it succeeds, and return its output."""
        with tempfile.NamedTemporaryFile("r", encoding="utf-8") as log:
            code = self._wait(self.start(program, *args, log=Path(log.name)))
            output = log.read()
        assert code == 0, output
        return output

    def audit(self, ledger: Path, now_ms: int) -> AuditResult:
        return AuditResult(*json.loads(self.run("audit_ledger.py", ledger, now_ms)))

    def close(self) -> None:
        with self._server:
            for pid in self._exit_codes:
                self.stop(pid, signal.SIGKILL)

    def _wait(self, pid: int) -> int:
        deadline = time.monotonic() + _EXIT_WITHIN_S
        while (code := self.poll(pid)) is None:
            assert time.monotonic() < deadline, f"process {pid} did not exit"
            time.sleep(_POLL_S)
        return code

    def _request(self, **request: object) -> Any:
        assert self._server.stdin
        assert self._server.stdout
        print(json.dumps(request), file=self._server.stdin, flush=True)
        response = self._server.stdout.readline()
        assert response, "the fork server has exited; see the captured stderr"
        return json.loads(response)

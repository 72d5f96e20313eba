"""The agent by which macOS starts a node when its person logs in, and again after it fails.

Its words are those of launchd.plist(5) and launchctl(1).
"""

from __future__ import annotations

import os
import plistlib
import subprocess
import sys
from pathlib import Path
from typing import Final

from passby.node.daemon.systemd_unit import DAEMON_FILES_MAX, unit_name
from passby.node.home.files import replace_private
from passby.node.home.folder import Home, default_path
from passby.protocol.errors import LocalError
from passby.protocol.language import say

AGAIN_AFTER_S: Final = 60
"""launchd never gives up, and each start that fails writes to the log."""
STOP_WITHIN_S: Final = 30


class LaunchAgent:
    """That of one home."""

    def __init__(self, home: Home) -> None:
        self._home = home
        self._label = unit_name(home.path, default_path()).removesuffix(".service")
        self._domain = f"gui/{os.getuid()}"
        self._service = f"{self._domain}/{self._label}"
        self.path = Path.home() / "Library" / "LaunchAgents" / f"{self._label}.plist"

    def text(self) -> str:
        """Return what stands in its file."""
        start = [sys.executable, "-P", "-m", "passby.node.cli", "up", "--json"]
        told = {
            "Label": self._label,
            "ProgramArguments": [*start, "--home", str(self._home.path)],
            "RunAtLoad": True,
            # After `passby down` it stays down.
            "KeepAlive": {"SuccessfulExit": False},
            "ThrottleInterval": AGAIN_AFTER_S,
            "ExitTimeOut": STOP_WITHIN_S,
            "StandardOutPath": str(self._home.log_path),
            "StandardErrorPath": str(self._home.log_path),
            "Umask": 0o077,
            "SoftResourceLimits": {"NumberOfFiles": DAEMON_FILES_MAX},
        }
        return plistlib.dumps(told).decode()

    def write(self) -> None:
        """Have the node start from the next login on."""
        self.path.parent.mkdir(parents=True, exist_ok=True)
        replace_private(self.path, self.text().encode())

    def is_loaded(self) -> bool:
        """Tell whether launchd looks after the node now."""
        return _launchctl("print", self._service) is None

    def start(self) -> None:
        """Have the node run now and from each login on; one that runs is left running."""
        self.write()
        if self._home.daemon_pid() is None:
            self._unload()  # launchd reads the file only when it loads it
            _do("enable", self._service)
            _do("bootstrap", self._domain, str(self.path))

    def remove(self) -> None:
        """Stop the node if launchd has started it, and start it no more."""
        self._unload()
        self.path.unlink(missing_ok=True)

    def _unload(self) -> None:
        if self.is_loaded():
            _do("bootout", self._service)


def _do(*words: str) -> None:
    why = _launchctl(*words)
    if why is not None:
        raise LocalError(
            say("`launchctl {words}` failed: {why}.", words=" ".join(words), why=why),
            "Log in at this Mac’s own screen, and try again.",
        )


def _launchctl(*words: str) -> str | None:
    """Give launchd a command; return why it failed, None if it did not."""
    try:
        done = subprocess.run(  # noqa: S603 - our own words
            ["launchctl", *words],  # noqa: S607 - wherever the system keeps it
            capture_output=True,
            text=True,
            check=False,
            timeout=2 * STOP_WITHIN_S,
            stdin=subprocess.DEVNULL,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        return str(error)
    if done.returncode == 0:
        return None
    return done.stderr.strip().partition("\n")[0] or str(done.returncode)

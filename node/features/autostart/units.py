"""The units and agents under which a node starts with the machine and comes back by itself.

Its words are those of systemd.service(5), systemd.exec(5) and systemd.resource-control(5).
"""

from __future__ import annotations

import hashlib
import os
import plistlib
import subprocess
import sys
from pathlib import Path
from typing import Final

from passby.node.home.atomic_files import replace_private
from passby.node.home.data_directory import Home, default_path
from passby.protocol.errors import Exit, LocalError
from passby.protocol.i18n import gettext as _

# How a daemon is kept up, and what it may use, each with its reason.
#
# Sizes are bytes, times carry their unit in the name.

DAEMON_MEMORY_MAX: Final = 1024**3
"""Given to the service manager: three times what a node with a million lots takes."""
HOST_MEMORY_MAX: Final = 4 * 1024**3
"""The same with guests: fifty take 2 GiB, and some have a busy day."""


DAEMON_FILES_MAX: Final = 4096
"""Given to the service manager: every connection and stream that the other bounds allow."""

WATCHDOG_S: Final = 120
"""A node that does not answer for so long is stopped and started again."""
STARTS_AN_HOUR_MAX: Final = 60
"""Where systemd knows no growing pauses, a node that cannot start is given up after a quarter of an
hour. With them it starts some twenty times an hour, and goes on for ever."""
_KNOWS_STEPS: Final = 254
"""The first systemd with RestartSteps; Debian 12 has 252."""
_UNITS: Final = Path(__file__).parent / "data"
"""What all units have, and what those of a user and of the machine have besides."""
SYSTEM_HOME: Final = Path("/var/lib/passby")
"""The home of the machine's own node."""
_NO_RESTART: Final = (Exit.USAGE, Exit.BAD_CONFIG)
"""Exit codes after which another start would fail in the same way."""


def unit_name(home: Path, default: Path) -> str:
    """Return the unit's name: a home beside the default one has a name of its own."""
    if home == default:
        return "passby.service"
    return f"passby-{hashlib.sha256(str(home).encode()).hexdigest()[:8]}.service"


def unit_text(
    python: Path, home: Path, version: int = 0, *, memory_max: int = DAEMON_MEMORY_MAX
) -> str:
    """Return the unit of the daemon of `home`, for a user's own service manager.

    It holds nothing that needs a namespace, which not every system lets its users make.

    Args:
        python: the interpreter that has passby.
        home: the home folder.
        version: of systemd; an older one is told nothing that it does not know.
        memory_max: bytes for all processes: HOST_MEMORY_MAX for a node that takes guests.
    """
    return _unit("user", python, home, version, memory_max)


def system_unit_text(python: Path, version: int = 0, *, memory_max: int = DAEMON_MEMORY_MAX) -> str:
    """Return the unit of a daemon that belongs to the machine, and to no person who logs in.

    Its user is made when it starts, and may write SYSTEM_HOME and nothing else.

    Args:
        python: the interpreter that has passby; every user must be able to run it.
        version: of systemd.
        memory_max: as for `unit_text`.
    """
    return _unit("system", python, SYSTEM_HOME, version, memory_max)


def _unit(kind: str, python: Path, home: Path, version: int, memory_max: int) -> str:
    """Return a unit: how the node starts, and when it does so again; then what only its kind has.

    If a guest's node takes too much memory, that one ends, and not all of them.
    """
    start = [str(python), "-P", "-m", "passby.node.cli", "up", "--json", "--home", str(home)]
    again = (
        "RestartSec=2\nRestartSteps=8\nRestartMaxDelaySec=300"
        if version >= _KNOWS_STEPS
        else "RestartSec=15"
    )
    said = {
        "home": _literal(str(home)),
        "starts": STARTS_AN_HOUR_MAX,
        "start": " ".join([_quoted(start[0]), *map(_word, start[1:])]),
        "again": again,
        "no_restart": " ".join(str(int(code)) for code in _NO_RESTART),
        "watchdog_s": WATCHDOG_S,
        "memory_max": memory_max,
        "files_max": DAEMON_FILES_MAX,
    }
    every, own = ((_UNITS / f"{one}.service").read_text("utf-8") for one in ("every", kind))
    return every.format_map(said) + own


def _literal(text: str) -> str:
    """Double what systemd would replace."""
    return text.replace("%", "%%")


def _quoted(text: str) -> str:
    """Return `text` as one word of a unit's line. For the program it is all: no `$` is read there.

    systemd.service(5), "Command lines": variables stand for arguments, "$$" for one dollar sign in
    them, and "the first argument (i.e. the program to execute) may not be a variable".
    """
    text = _literal(text).replace("\\", "\\\\").replace('"', '\\"')
    return f'"{text}"'


def _word(text: str) -> str:
    """Return `text` as an argument, whatever is in it."""
    return _quoted(text.replace("$", "$$"))


# The agent by which macOS starts a node when its person logs in, and again after it fails.
#
# Its words are those of launchd.plist(5) and launchctl(1).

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
            "EnvironmentVariables": {"PASSBY_STARTED_BY": "launchd"},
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
            _("`launchctl {words}` failed: {why}.", words=" ".join(words), why=why),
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

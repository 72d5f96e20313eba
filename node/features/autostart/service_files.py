"""Generates the systemd units and the launchd agent that start and restart the node.

The directives are documented in systemd.service(5), systemd.exec(5) and
systemd.resource-control(5).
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

# Restart policy and resource limits of the daemon. Sizes are in bytes.

DAEMON_MEMORY_MAX: Final = 1024**3
"""Memory limit of the service in bytes: three times the use of a node with a million listings."""
HOST_MEMORY_MAX: Final = 4 * 1024**3
"""Lowest memory limit in bytes for a node that hosts guests. It may use 75% of a large machine."""


DAEMON_FILES_MAX: Final = 4096
"""Open file limit of the service, enough for all connections and streams that a node allows."""

WATCHDOG_S: Final = 120
"""Seconds without a watchdog ping after which systemd restarts the node."""
STARTS_AN_HOUR_MAX: Final = 60
"""Maximum number of starts per hour before systemd gives up on the node.

Without restart backoff, a node that cannot start reaches this limit in 15 minutes. With backoff, it
starts about 20 times an hour and is retried for ever.
"""
_RESTART_STEPS_VERSION: Final = 254
"""First systemd version that supports RestartSteps (restart backoff). Debian 12 has 252."""
_TEMPLATE_DIR: Final = Path(__file__).parent / "data"
"""Directory of unit templates: a common part, and additions for user and system units."""
SYSTEM_HOME: Final = Path("/var/lib/passby")
"""Data directory of the node that runs as a system service."""
_NO_RESTART: Final = (Exit.USAGE, Exit.BAD_CONFIG)
"""Exit codes after which the node is not restarted, because it would fail in the same way."""


def unit_name(home: Path, default: Path) -> str:
    """Return the systemd unit name for a data directory.

    Any directory other than `default` gets a name with a hash of its path.
    """
    if home == default:
        return "passby.service"
    return f"passby-{hashlib.sha256(os.fsencode(home)).hexdigest()[:8]}.service"


def unit_text(
    python: Path, home: Path, version: int = 0, *, memory_max: int = DAEMON_MEMORY_MAX
) -> str:
    """Return the text of a systemd user unit that runs the node.

    The unit uses no options that need namespaces, because some systems do not let users create
    them.

    Args:
        python: the interpreter in which passby is installed.
        home: the data directory.
        version: the systemd version. Directives that it does not support are left out.
        memory_max: the memory limit in bytes for all processes. Use HOST_MEMORY_MAX for a node that
            hosts guests.
    """
    return _unit("user", python, home, version, memory_max)


def system_unit_text(python: Path, version: int = 0, *, memory_max: int = DAEMON_MEMORY_MAX) -> str:
    """Return the text of a systemd system unit, which runs the node without any user logged in.

    The service runs as a dynamically created user that can write only to SYSTEM_HOME.

    Args:
        python: the interpreter in which passby is installed, which every user must be able to run.
        version: the systemd version.
        memory_max: the memory limit in bytes, as for `unit_text`.
    """
    return _unit("system", python, SYSTEM_HOME, version, memory_max)


def _unit(kind: str, python: Path, home: Path, version: int, memory_max: int) -> str:
    """Fill in the common unit template and append the part for `kind` ("user" or "system").

    If a guest's node uses too much memory, only that process is killed, not the whole service.
    """
    try:
        home = Path(os.fsencode(home).decode())  # a unit file is UTF-8 in any locale
    except UnicodeDecodeError:
        raise LocalError(
            _("The path {path} is not valid UTF-8, which systemd requires.", path=home),
            _("Rename the folder, and try again."),
        ) from None
    argv = [str(python), "-P", "-m", "passby.node.cli", "up", "--json", "--home", str(home)]
    restart_policy = (
        "RestartSec=2\nRestartSteps=8\nRestartMaxDelaySec=300"
        if version >= _RESTART_STEPS_VERSION
        else "RestartSec=15"
    )
    values = {
        "home": _escape_specifiers(str(home)),
        "starts": STARTS_AN_HOUR_MAX,
        "start": " ".join([_quoted(argv[0]), *map(_word, argv[1:])]),
        "again": restart_policy,
        "no_restart": " ".join(str(int(code)) for code in _NO_RESTART),
        "watchdog_s": WATCHDOG_S,
        "memory_max": memory_max,
        "files_max": DAEMON_FILES_MAX,
    }
    common, specific = (
        (_TEMPLATE_DIR / f"{name}.service").read_text("utf-8") for name in ("every", kind)
    )
    return common.format_map(values) + specific


def _escape_specifiers(text: str) -> str:
    """Escape `%`, which systemd would expand as a specifier."""
    return text.replace("%", "%%")


def _quoted(text: str) -> str:
    """Quote `text` as one word of a unit's command line, without escaping `$`.

    That is sufficient for the program path. According to systemd.service(5), "Command lines",
    variables and "$$" are expanded in arguments, but "the first argument (i.e. the program to
    execute) may not be a variable".
    """
    text = _escape_specifiers(text).replace("\\", "\\\\").replace('"', '\\"')
    return f'"{text}"'


def _word(text: str) -> str:
    """Quote `text` as an argument in a unit's command line, also escaping `$`."""
    return _quoted(text.replace("$", "$$"))


# The launchd agent, which starts the node at login on macOS and restarts it after a crash.
#
# See launchd.plist(5) and launchctl(1).

AGAIN_AFTER_S: Final = 60
"""Minimum seconds between starts by launchd, which retries for ever and logs each failure."""
STOP_WITHIN_S: Final = 30


class LaunchAgent:
    """The macOS launchd agent that runs the node of one data directory."""

    def __init__(self, home: Home) -> None:
        self._home = home
        self._label = unit_name(home.path, default_path()).removesuffix(".service")
        self._domain = f"gui/{os.getuid()}"
        self._service = f"{self._domain}/{self._label}"
        self.path = Path.home() / "Library" / "LaunchAgents" / f"{self._label}.plist"

    def text(self) -> str:
        """Return the contents of the agent's plist file."""
        argv = [sys.executable, "-P", "-m", "passby.node.cli", "up", "--json"]
        plist = {
            "Label": self._label,
            "ProgramArguments": [*argv, "--home", str(self._home.path)],
            "RunAtLoad": True,
            # Do not restart after `passby down`.
            "KeepAlive": {"SuccessfulExit": False},
            "EnvironmentVariables": {"PASSBY_STARTED_BY": "launchd"},
            "ThrottleInterval": AGAIN_AFTER_S,
            "ExitTimeOut": STOP_WITHIN_S,
            "StandardOutPath": str(self._home.log_path),
            "StandardErrorPath": str(self._home.log_path),
            "Umask": 0o077,
            "SoftResourceLimits": {"NumberOfFiles": DAEMON_FILES_MAX},
        }
        return plistlib.dumps(plist).decode()

    def write(self) -> None:
        """Install the plist file, so that the node starts from the next login on."""
        self.path.parent.mkdir(parents=True, exist_ok=True)
        replace_private(self.path, self.text().encode())

    def is_loaded(self) -> bool:
        """Return whether launchd currently manages the node."""
        return _launchctl("print", self._service) is None

    def start(self) -> None:
        """Install the agent and start the node now, unless it is already running."""
        self.write()
        if self._home.daemon_pid() is None:
            self._unload()  # launchd reads the plist only when loading it
            _run_launchctl("enable", self._service)
            _run_launchctl("bootstrap", self._domain, str(self.path))

    def remove(self) -> None:
        """Uninstall the agent, stopping the node if launchd started it."""
        self._unload()
        self.path.unlink(missing_ok=True)

    def _unload(self) -> None:
        if self.is_loaded():
            _run_launchctl("bootout", self._service)


def _run_launchctl(*args: str) -> None:
    error = _launchctl(*args)
    if error is not None:
        raise LocalError(
            _("`launchctl {words}` failed: {why}.", words=" ".join(args), why=error),
            "Log in to this Mac’s desktop and try again.",
        )


def _launchctl(*args: str) -> str | None:
    """Run `launchctl` and return its error message, or None on success."""
    try:
        process = subprocess.run(  # noqa: S603 - no untrusted arguments
            ["launchctl", *args],  # noqa: S607 - looked up on PATH
            capture_output=True,
            text=True,
            check=False,
            timeout=2 * STOP_WITHIN_S,
            stdin=subprocess.DEVNULL,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        return str(error)
    if process.returncode == 0:
        return None
    return process.stderr.strip().partition("\n")[0] or str(process.returncode)

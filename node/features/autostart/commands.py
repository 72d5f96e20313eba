"""The `autostart` command, which starts the node at boot or login and restarts it after a crash.

On Linux it installs a systemd user unit, or a system unit with --system. On macOS it installs a
launchd agent. `units` generates both.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Final

import click

from passby.node import _machine
from passby.node.cli import formatting
from passby.node.cli.framework import Session, command
from passby.node.cli.text_streams import use_utf8_output
from passby.node.features.autostart import _lingering
from passby.node.features.autostart.service_files import (
    DAEMON_MEMORY_MAX,
    HOST_MEMORY_MAX,
    SYSTEM_HOME,
    LaunchAgent,
    system_unit_text,
    unit_text,
)
from passby.node.home.atomic_files import replace_private
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import gettext as _

MANAGER_WITHIN_S: Final = 30
"""Timeout in seconds for `systemctl`, which blocks until the node is ready or has stopped."""
_SYSTEM_UNIT: Final = Path("/etc/systemd/system/passby.service")


@command(
    "autostart",
    "passby node autostart on",
    "passby node autostart",
    "passby node autostart print > passby.service",
    "passby node autostart on --system",
)
@click.argument("what", type=click.Choice(["show", "on", "off", "print"]), default="show")
@click.option(
    "--system",
    is_flag=True,
    help="Use a system-wide service with its data directory in /var/lib/passby. Requires root.",
)
def autostart_command(session: Session, *, what: str, system: bool) -> None:
    """Start your node with this computer, and restart it if it fails.

    This uses systemd, or launchd on macOS. `print` prints the unit so that you can install it
    yourself.
    """
    if system:
        _manage_system_unit(session, what)
        return
    home = session.home
    home.config()
    if _is_mac():
        _manage_launchd(session, what)
        return
    use_utf8_output()
    text = unit_text(
        Path(sys.executable), home.path, _systemd_version(), memory_max=_memory_max(home)
    )
    _manage_unit(session, what, _lingering.user_unit_path(home.path), text)


def start_with_computer(session: Session) -> bool:
    """Enable autostart for a node that is already running, and return whether that succeeded.

    For the system-wide node's data directory, this does nothing and returns True.
    """
    if session.home.path == SYSTEM_HOME:
        return True
    if _is_mac():
        LaunchAgent(session.home).write()
        return True
    path = _lingering.user_unit_path(session.home.path)
    try:
        _run_systemctl(session, ("--user",), "show-environment")
        path.parent.mkdir(parents=True, exist_ok=True)
        memory_max = _memory_max(session.home)
        text = unit_text(
            Path(sys.executable), session.home.path, _systemd_version(), memory_max=memory_max
        )
        replace_private(path, text.encode())
        _run_systemctl(session, ("--user",), "daemon-reload")
        _run_systemctl(session, ("--user",), "enable", path.name)
    except LocalError:
        return False
    return True


def has_unit(session: Session) -> bool:
    """Return whether passby has installed a systemd unit or launchd agent for this node."""
    if _is_mac():
        return LaunchAgent(session.home).path.exists()
    path = session.home.path
    return (_SYSTEM_UNIT if path == SYSTEM_HOME else _lingering.user_unit_path(path)).exists()


def _is_mac() -> bool:
    return sys.platform == "darwin"


def _manage_launchd(session: Session, action: str) -> None:
    """Run an autostart action ("show", "on", "off" or "print") with launchd on macOS."""
    home, agent = session.home, LaunchAgent(session.home)
    if action == "print":
        session.out({"name": agent.path.name, "unit": agent.text()}, agent.text().splitlines)
        return
    if action == "on":
        if home.daemon_pid() is not None and not agent.is_loaded():
            raise _already_running_error(session)
        agent.start()
    elif action == "off":
        agent.remove()
    is_installed = agent.path.exists()
    # launchd returns before the node has started, so there may be no pid yet.
    active = agent.is_loaded() and (action == "on" or home.daemon_pid() is not None)
    result = {
        "unit": str(agent.path),
        "there": is_installed,
        "enabled": is_installed,
        "active": active,
    }
    facts = [("unit", str(agent.path)), ("view the log", str(home.log_path))]
    session.out(
        result, lambda: _status_lines(session, facts, "", enabled=is_installed, active=active)
    )


def _already_running_error(session: Session) -> LocalError:
    return LocalError(
        "Your node is already running because you started it manually.",
        _("Stop it first: {command}", command=session.line("down")),
    )


def _memory_max(home: Home) -> int:
    """Return the service's memory limit in bytes, higher if it hosts other users' nodes."""
    takes_guests = home.config_path.exists() and home.config().guests != "off"
    if not takes_guests:
        return DAEMON_MEMORY_MAX
    return max(HOST_MEMORY_MAX, _machine.memory_bytes() * 3 // 4 // 2**30 * 2**30)


def _manage_system_unit(session: Session, action: str) -> None:
    """Run an autostart action for the system-wide node, which has its own system unit."""
    memory_max = _memory_max(Home(SYSTEM_HOME))
    text = system_unit_text(Path(sys.executable), _systemd_version(), memory_max=memory_max)
    if action == "on":
        if os.geteuid() != 0:
            raise RefusedError(
                "Only root can set up a node to start at boot.",
                "Run the command with sudo, or omit --system to use a systemd user service.",
            )
        if not (SYSTEM_HOME / "config.toml").exists():
            raise RefusedError(
                _("There is no passby data directory at {path}.", path=SYSTEM_HOME),
                _("Create one with: sudo passby init --home {path}", path=SYSTEM_HOME),
            )
        if re.match(r"/(home|root|run/user)/", sys.executable):
            raise RefusedError(
                _(
                    "Other users can't run the Python interpreter that passby uses ({path}).",
                    path=sys.executable,
                ),
                "Install passby system-wide, from the Debian package or under /opt.",
            )
    _manage_unit(session, action, _SYSTEM_UNIT, text, ())


def _manage_unit(
    session: Session, action: str, path: Path, text: str, scope_flags: tuple[str, ...] = ("--user",)
) -> None:
    """Run an autostart action on a systemd unit and print the result.

    Args:
        session: the CLI session, used for output.
        action: "show", "on", "off" or "print".
        path: the location of the unit file, which may not exist yet.
        text: the contents of the unit file.
        scope_flags: the systemctl options that select the manager: `--user`, or none for system.
    """
    name = path.name
    match action:
        case "print":
            session.out({"name": name, "unit": text}, lambda: [text.rstrip("\n")])
            return
        case "on":
            _run_systemctl(session, scope_flags, "show-environment")
            if (
                scope_flags
                and session.home.daemon_pid() is not None
                and not _unit_is("active", name, scope_flags)
            ):
                raise _already_running_error(session)
            path.parent.mkdir(parents=True, exist_ok=True)
            replace_private(path, text.encode())
            path.chmod(0o644)  # no secrets, and systemd warns about units that only root can read
            _run_systemctl(session, scope_flags, "daemon-reload")
            _run_systemctl(session, scope_flags, "enable", "--now", name)
        case "off":
            _run_systemctl(session, scope_flags, "show-environment")
            _run_systemctl(session, scope_flags, "disable", "--now", name)
            path.unlink(missing_ok=True)
            _run_systemctl(session, scope_flags, "daemon-reload")
        case _:
            pass
    enabled, active = _unit_is("enabled", name, scope_flags), _unit_is("active", name, scope_flags)
    result = {"unit": str(path), "there": path.exists(), "enabled": enabled, "active": active}
    facts = [
        ("unit", str(path)),
        ("view the log", " ".join(("journalctl", *scope_flags, "-u", path.name))),
        *([("to start before login", "loginctl enable-linger")] if scope_flags else []),
    ]
    system_flag = "" if scope_flags else " --system"
    session.out(
        result, lambda: _status_lines(session, facts, system_flag, enabled=enabled, active=active)
    )


def _status_lines(
    session: Session, facts: list[tuple[str, str]], system_flag: str, *, enabled: bool, active: bool
) -> list[str]:
    if not enabled:
        return [
            _("Your node doesn't start automatically."),
            *formatting.facts([("to turn it on", session.line(f"node autostart on{system_flag}"))]),
        ]
    return [
        _(
            "Your node starts automatically with this computer."
            if active
            else "Your node starts automatically with this computer, but isn't running right now."
        ),
        *formatting.facts(
            [*facts, ("to turn it off", session.line(f"node autostart off{system_flag}"))]
        ),
    ]


def _run_systemctl(session: Session, scope_flags: tuple[str, ...], *args: str) -> None:
    """Run `systemctl`, raising `LocalError` if it fails or systemd is unavailable."""
    try:
        process = _systemctl(*scope_flags, *args)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise _no_systemd_error(session, scope_flags, str(error)) from None
    if process.returncode != 0:
        error_lines = process.stderr.strip().splitlines()
        if args == ("show-environment",):
            raise _no_systemd_error(
                session,
                scope_flags,
                error_lines[-1] if error_lines else _("no response from systemd"),
            )
        reason = error_lines[-1] if error_lines else process.returncode
        raise LocalError(
            _(
                "`systemctl {words}` failed: {why}.",
                words=" ".join((*scope_flags, *args)),
                why=reason,
            ),
            _(
                "See the log for details: {command}",
                command=" ".join(("journalctl", *scope_flags, "-n 50")),
            ),
        )


def _systemd_version() -> int:
    """Return the installed systemd version, or 0 if it cannot be determined."""
    try:
        words = _systemctl("--version").stdout.split()  # starts with "systemd 252 (252.38-1)"
    except (OSError, subprocess.TimeoutExpired):
        return 0
    return int(words[1]) if len(words) > 1 and words[1].isdigit() else 0


def _unit_is(state: str, name: str, scope_flags: tuple[str, ...]) -> bool:
    try:
        return _systemctl(*scope_flags, f"is-{state}", "--quiet", name).returncode == 0
    except (OSError, subprocess.TimeoutExpired):
        return False


def _systemctl(*args: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(  # noqa: S603 - no untrusted arguments
        ["systemctl", *args],  # noqa: S607 - looked up on PATH
        capture_output=True,
        text=True,
        check=False,
        timeout=MANAGER_WITHIN_S,
        stdin=subprocess.DEVNULL,
    )


def _no_systemd_error(session: Session, scope_flags: tuple[str, ...], reason: str) -> LocalError:
    if not scope_flags:
        return LocalError(
            _("systemd is not available: {why}.", why=reason),
            _("Start your node manually: {start}", start=f"sudo passby --home {SYSTEM_HOME} up"),
        )
    return LocalError(
        _("No systemd user instance is available: {why}.", why=reason),
        _(
            "Run `{show}` to print a unit file that you can install, or start your node"
            " manually: {start}",
            show=session.line("node autostart print"),
            start=session.line("up"),
        ),
    )

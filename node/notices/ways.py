"""Ways to tell the person: the desktop, and a command of their own.

Names and words of others stand in a notice. Wherever they go they stay text: nothing here is given
to a shell, no text can be taken for an option, and what a desktop would read as markup is escaped.
"""

from __future__ import annotations

import html
import json
import os
import shlex
import signal
import sys
from collections.abc import Mapping
from contextlib import aclosing, suppress
from pathlib import Path
from typing import Any, Final
from urllib.parse import quote

import trio

from passby.node.formats.json_value import Json
from passby.protocol.language import say

COMMAND_WITHIN_S: Final = 10.0
"""The person's command: it hands a few words on, and is then ended with all that it has started."""
DESKTOP_WITHIN_S: Final = 3.0
"""A desktop answers at once, or is not there."""
_NOTIFICATIONS: Final = "org.freedesktop.Notifications"
_SHOWN: Final = ("who", "lot", "trade")


def has_desktop(environment: Mapping[str, str] = os.environ) -> bool:
    """Tell whether the node was started within somebody's session at a screen, or may get one.

    A user's systemd, which sets MANAGERPID, starts its units before any desktop has named a screen.
    """
    if sys.platform == "darwin":
        return "__CFBundleIdentifier" in environment  # set for all that a window has started
    may_show = any(environment.get(name) for name in ("DISPLAY", "WAYLAND_DISPLAY", "MANAGERPID"))
    return may_show and bool(_bus_address(environment))


def _bus_address(environment: Mapping[str, str]) -> str:
    """Return where the session's bus is: as named, or where systemd has it; "" for nowhere."""
    path = Path(environment.get("XDG_RUNTIME_DIR", ""), "bus")
    usual = f"unix:path={quote(str(path))}" if path.is_absolute() and path.is_socket() else ""
    return environment.get("DBUS_SESSION_BUS_ADDRESS") or usual


class Desktop:
    """Shows notices, and stays on the session's bus until it is closed.

    GNOME takes back the notices of an app whose sender leaves the bus, and knows an app by the name
    of its desktop file (gnome-shell, js/ui/notificationDaemon.js, `_onNameVanished`).

    Args:
        name: of the program, as the desktop is told it.
    """

    def __init__(self, name: str = "passby") -> None:
        self._name = name
        self._bus: Any = None
        self.is_absent = False
        """The last notice has reached nobody: there was no bus, or nothing on it shows any."""

    async def tell(self, told: Json) -> str | None:
        """Show a notice; return what went wrong, or None."""
        with trio.move_on_after(DESKTOP_WITHIN_S):
            if sys.platform == "darwin":
                return await _run(_by_osascript(told["text"]), b"", dict(os.environ))
            if self._bus is not None:
                with suppress(Exception):  # the bus of a session that has ended
                    return await self._by_dbus(told["text"])
                await self.aclose()
            try:
                return await self._by_dbus(told["text"])
            except Exception as error:  # noqa: BLE001  # jeepney's, trio's, the system's
                why = str(error) or repr(error)
                return say("The desktop cannot be reached: {error}.", error=why)
        return say("The desktop does not answer.")

    async def aclose(self) -> None:
        bus, self._bus = self._bus, None
        if bus is not None:
            await trio.aclose_forcefully(bus)

    async def _by_dbus(self, text: str) -> str | None:
        """Show a text as the desktop's specification of notifications says.

        The summary is plain text. The body may be read as markup, if the desktop says so.
        """
        self.is_absent = True
        is_error, can = await self._call("GetCapabilities")
        if is_error:
            return say("This session shows no notices: {error}.", error=can)
        self.is_absent = False
        body = html.escape(text, quote=False) if "body-markup" in can else text
        shown: tuple[object, ...] = (self._name, 0, "", "passby", body, [], {}, -1)
        is_error, said = await self._call("Notify", "susssasa{sv}i", shown)
        return say("The desktop refuses the notice: {error}.", error=said) if is_error else None

    async def _call(self, *call: Any) -> tuple[bool, Any]:
        """Return whether the desktop answers a call with an error, and its first value."""
        # Most nodes never need it.
        from jeepney import DBusAddress, HeaderFields, MessageType, new_method_call
        from jeepney.io.trio import open_dbus_connection

        if self._bus is None:
            self._bus = await open_dbus_connection(_bus_address(os.environ) or "SESSION")
        desktop = DBusAddress("/org/freedesktop/Notifications", _NOTIFICATIONS, _NOTIFICATIONS)
        serial = next(self._bus.outgoing_serial)
        await self._bus.send(new_method_call(desktop, *call), serial=serial)
        while True:  # past signals, and answers that came too late
            answer = await self._bus.receive()
            if answer.header.fields.get(HeaderFields.reply_serial) == serial:
                return answer.header.message_type is MessageType.error, answer.body[0]


async def tell_desktop(told: Json) -> str | None:
    """Show a notice of a program that ends; return what went wrong, or None."""
    # By a name that no desktop file has, so that the notice stays.
    async with aclosing(Desktop("passby node")) as desktop:
        return await desktop.tell(told)


async def run_command(command: str, home: Path, told: Json) -> str | None:
    """Run the person's command with a notice; return what went wrong, or None.

    It gets the notice as JSON on stdin, and its parts as variables: PASSBY_TEXT, PASSBY_KIND, and
    for a single one PASSBY_WHO, PASSBY_LOT and PASSBY_TRADE. With PASSBY_HOME, `passby` speaks to
    this node.

    Args:
        command: a program and its arguments, split as a shell would, but run without one.
        home: the home of this node.
        told: what `notice.told_as` returns.
    """
    try:
        words = _words(command)
    except ValueError as error:
        return say("`notify_command` cannot be read: {error}.", error=str(error))
    if not words:
        return say("`notify_command` names no program.")
    environment = {
        **os.environ,
        "PASSBY_HOME": str(home),
        "PASSBY_KIND": told["kind"],
        "PASSBY_TEXT": told["text"],
    }
    if len(told["notices"]) == 1:
        (only,) = told["notices"]
        environment |= {f"PASSBY_{name.upper()}": only[name] or "" for name in _SHOWN}
    return await _run(words, json.dumps(told).encode() + b"\n", environment)


def _words(command: str) -> list[str]:
    words = shlex.split(command)
    return [str(Path(word).expanduser()) if word.startswith("~") else word for word in words]


async def _run(words: list[str], data: bytes, environment: dict[str, str]) -> str | None:
    """Run a program to its end, or until its time is over."""
    try:
        with trio.move_on_after(COMMAND_WITHIN_S):
            done = await trio.run_process(
                words,
                stdin=data,
                check=False,
                env=environment,
                start_new_session=True,
                deliver_cancel=_end_all,
            )
            if done.returncode == 0:
                return None
            return say("{program} ended with {code}.", program=words[0], code=done.returncode)
    except OSError as error:
        return say("{program} cannot be run: {error}.", program=words[0], error=error.strerror)
    return say("{program} took over {seconds:.0f} s.", program=words[0], seconds=COMMAND_WITHIN_S)


async def _end_all(process: trio.Process) -> None:
    """End a program that takes too long, and what it has started."""
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)


def _by_osascript(text: str) -> list[str]:
    """Return the command that shows a text on macOS.

    The script is fixed, and the text is an argument of it. Options end at the first argument.
    """
    script = (
        "on run told",
        "display notification (item 2 of told) with title (item 1 of told)",
        "end run",
    )
    return ["osascript", *(word for line in script for word in ("-e", line)), "passby", text]

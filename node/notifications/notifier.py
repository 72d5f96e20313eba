"""Telling the person what is new: together where several things happen, and each once."""

from __future__ import annotations

import html
import json
import logging
import math
import os
import shlex
import signal
import sys
from collections.abc import Awaitable, Callable, Mapping
from contextlib import aclosing, suppress
from datetime import datetime
from pathlib import Path
from typing import Any, Final, NamedTuple
from urllib.parse import quote

import trio

from passby.node.home.config import Config
from passby.node.notifications.notice_store import Notice, NoticeStore, told_as
from passby.node.parsing.json_value import Json
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

GATHER_S: Final = 1.0
"""How long news gather after the first: sync brings what was missed at one go."""
TELL_PAUSE_S: Final = 5.0
"""From one telling to the next, so that what comes meanwhile is told together."""
QUIET_LOOK_S: Final = 60
"""How often it is seen whether the quiet hours are over: a machine may sleep in them."""
DESKTOP_LOOK_S: Final = 30
"""When a desktop that was not there is tried again: a node starts before it, and most news come in
its first seconds."""
DESKTOP_LOOK_MAX_S: Final = 600
"""The wait is doubled up to this: a machine may never get a desktop."""
log = logging.getLogger(__name__)


class NotificationChannel(NamedTuple):
    """A way to tell the person what is new."""

    words: Callable[[], str]
    """Returns how people call it."""
    is_on: Callable[[Config], bool]
    tell: Callable[[Config, Json], Awaitable[str | None]]
    """Tells what `notice.told_as` returns; returns what went wrong, or None."""


class Notifier:
    """Tells what the book holds, by the ways that the settings name.

    Args:
        book: what is to be told.
        home: the home of this node.
        config: reads the settings; asked each time, so that a change counts at once.
        pause_s: from one telling to the next.
    """

    def __init__(
        self,
        book: NoticeStore,
        home: Path,
        config: Callable[[], Config],
        pause_s: float = TELL_PAUSE_S,
    ) -> None:
        self._book = book
        self._read = config
        self._last = config()
        self._pause_s = pause_s
        self._telling = trio.Lock()
        self._desktop = Desktop()
        self._missed: set[str] = set()
        """The ids of unseen notices that have found no desktop."""
        self.faults: dict[str, str] = {}
        """What went wrong the last time, by way."""
        self.by = {
            "desktop": NotificationChannel(
                lambda: _("on the desktop"),
                lambda config: config.notify == "on" or (config.notify != "off" and has_desktop()),
                lambda _, told: self._desktop.tell(told),
            ),
            "command": NotificationChannel(
                lambda: _("by your command"),
                lambda config: config.notify != "off" and bool(config.notify_command),
                lambda config, told: run_command(config.notify_command or "", home, told),
            ),
        }
        """Every way by its name; features add theirs."""

    async def run(self) -> None:
        async with aclosing(self._desktop):
            await self._run()

    async def _run(self) -> None:
        look_s = DESKTOP_LOOK_S
        while True:
            with trio.move_on_after(look_s if self._missed else math.inf) as waited:
                await self._book.wait()
            if waited.cancelled_caught:
                await self._tell_missed()
                look_s = min(2 * look_s, DESKTOP_LOOK_MAX_S) if self._missed else DESKTOP_LOOK_S
                continue
            await trio.sleep(GATHER_S)
            while self.is_quiet():  # the clock on the wall sets no event
                await self._book.try_save()
                await trio.sleep(QUIET_LOOK_S)
            # What cannot be kept as told would be told for ever.
            if await self._book.try_save():
                notices = await self._book.take()
                if notices:
                    await self.tell(notices)
            await trio.sleep(self._pause_s)

    async def _tell_missed(self) -> None:
        """Show on the desktop what came before it was there, unless the person has seen it."""
        async with self._telling:
            missed = [one for one in self._book.unseen() if one.id in self._missed]
            self._missed = {one.id for one in missed if "desktop" in self.ways()}
            if self._missed and not self.is_quiet():
                if await self._desktop.tell(told_as(missed)) is None:
                    self.faults.pop("desktop", None)
                if not self._desktop.is_absent:
                    self._missed.clear()

    def ways(self) -> list[str]:
        """Return by which ways the person is told now, as `by` names them."""
        config = self._config
        return [name for name, way in self.by.items() if way.is_on(config)]

    async def tell(self, notices: list[Notice]) -> Json:
        """Tell these by every way, one after the other; return what went wrong, by way.

        One that fails is logged, and named by `passby doctor`. Nothing is told twice for that.
        """
        async with self._telling:
            told, outcome = told_as(notices), {}
            for way in self.ways():
                fault = await self.by[way].tell(self._config, told)
                outcome[way] = fault
                if fault is None:
                    self.faults.pop(way, None)
                else:
                    log.warning("a notice was not told: %s", fault)
                    self.faults[way] = fault
            if outcome.get("desktop") and self._desktop.is_absent:
                self._missed.update(one.id for one in notices)
            return outcome

    def check(self) -> tuple[bool, str]:
        """Return whether the last notices could be told, and how that is done."""
        ways = self.ways()
        # A session without a desktop is no fault where nobody has asked for one.
        unasked = set() if self._config.notify == "on" else {"desktop"}
        faults = [fault for way, fault in self.faults.items() if way in {*ways} - unasked]
        if faults:
            return False, " ".join(faults)
        words = ", ".join(self.by[way].words() for way in ways if way not in self.faults)
        return True, words or _("nowhere but in `passby news`")

    @property
    def _config(self) -> Config:
        """The settings; as they were last, while there is a mistake in them."""
        try:
            self._last = self._read()
        except LocalError as error:
            log.warning("%s %s", error.message, error.hint)
        return self._last

    def is_quiet(self) -> bool:
        """Tell whether the person is to be told nothing now."""
        hours = self._config.notify_quiet
        return hours is not None and is_within(datetime.now().astimezone(), hours)


def is_within(now: datetime, hours: str) -> bool:
    """Tell whether a moment is within hours such as "22:00-07:00", on its own clock."""
    begins, _, ends = hours.partition("-")
    shown = f"{now:%H:%M}"
    return begins <= shown < ends if begins <= ends else shown >= begins or shown < ends


# Ways to tell the person: the desktop, and a command of their own.
#
# Names and words of others stand in a notice. Wherever they go they stay text: nothing here is
# given to a shell, no text can be taken for an option, and what a desktop would read as markup is
# escaped.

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
                return _("The desktop cannot be reached: {error}.", error=why)
        return _("The desktop does not answer.")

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
            return _("This session shows no notices: {error}.", error=can)
        self.is_absent = False
        body = html.escape(text, quote=False) if "body-markup" in can else text
        shown: tuple[object, ...] = (self._name, 0, "", "passby", body, [], {}, -1)
        is_error, said = await self._call("Notify", "susssasa{sv}i", shown)
        return _("The desktop refuses the notice: {error}.", error=said) if is_error else None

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
        return _("`notify_command` cannot be read: {error}.", error=str(error))
    if not words:
        return _("`notify_command` names no program.")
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
            return _("{program} ended with {code}.", program=words[0], code=done.returncode)
    except OSError as error:
        return _("{program} cannot be run: {error}.", program=words[0], error=error.strerror)
    return _("{program} took over {seconds:.0f} s.", program=words[0], seconds=COMMAND_WITHIN_S)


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

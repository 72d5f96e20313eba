"""Deliver notifications in batches to the desktop, the user's command and other channels.

Each notification is delivered at most once, and delivery is postponed during quiet hours.
"""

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
"""Seconds to wait for further notifications before delivering a batch.

Sync delivers missed events in a burst, and they should be notified together.
"""
TELL_PAUSE_S: Final = 5.0
"""Minimum seconds between two deliveries. Notifications that arrive in between are batched."""
QUIET_LOOK_S: Final = 60
"""Seconds between checks whether the quiet hours have ended.

Polling is used instead of one long timer because the machine may be suspended in the meantime.
"""
DESKTOP_LOOK_S: Final = 30
"""Seconds before the first retry of notifications that failed because no desktop was running.

A node can start before the desktop does, and most notifications arise in its first seconds.
"""
DESKTOP_LOOK_MAX_S: Final = 600
"""Maximum seconds between desktop retries. The delay doubles, as a desktop may never appear."""
log = logging.getLogger(__name__)


class NotificationChannel(NamedTuple):
    """A method of delivering notifications to the user, such as the desktop or Web Push."""

    words: Callable[[], str]
    """Returns a translated description of the channel for status output, e.g. "on the desktop"."""
    is_on: Callable[[Config], bool]
    tell: Callable[[Config, Json], Awaitable[str | None]]
    """Delivers a `notice_store.told_as` payload. Returns an error message, or None on success."""


class Notifier:
    """Delivers pending notifications through all the channels that are enabled in the settings.

    Args:
        book: the store that supplies the notifications.
        home: the node's data directory, which is passed to the user's notification command.
        config: returns the current settings. It is called on each use, so changes apply
            immediately.
        pause_s: minimum seconds between two deliveries.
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
        """Ids of unseen notifications to retry because no desktop was available."""
        self.faults: dict[str, str] = {}
        """Error message of the last delivery, by channel name, for the channels where it failed."""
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
        """All delivery channels by name. Features register their own channels here."""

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
            while self.is_quiet():  # poll, because the wall clock triggers no event
                await self._book.try_save()
                await trio.sleep(QUIET_LOOK_S)
            # Deliver only if the store is writable. Otherwise the same notifications would be
            # repeated for ever.
            if await self._book.try_save():
                notices = await self._book.take()
                if notices:
                    await self.tell(notices)
            await trio.sleep(self._pause_s)

    async def _tell_missed(self) -> None:
        """Retry the notifications that found no desktop earlier and that the user has not seen."""
        async with self._telling:
            missed = [one for one in self._book.unseen() if one.id in self._missed]
            self._missed = {one.id for one in missed if "desktop" in self.ways()}
            if self._missed and not self.is_quiet():
                if await self._desktop.tell(told_as(missed)) is None:
                    self.faults.pop("desktop", None)
                if not self._desktop.is_absent:
                    self._missed.clear()

    def ways(self) -> list[str]:
        """Return the names of the currently enabled delivery channels (keys of `by`)."""
        config = self._config
        return [name for name, way in self.by.items() if way.is_on(config)]

    async def tell(self, notices: list[Notice]) -> Json:
        """Deliver a batch of notifications through each enabled channel in turn.

        A failure is logged and reported by `passby doctor`. It is not retried, except when no
        desktop was available yet.

        Returns:
            For each channel name, an error message, or None if the delivery succeeded.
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
        """Return whether the last deliveries succeeded, together with a status message.

        The message lists the working channels on success, and the errors otherwise.
        """
        ways = self.ways()
        # A missing desktop is an error only if the user explicitly enabled desktop notifications.
        unasked = set() if self._config.notify == "on" else {"desktop"}
        faults = [fault for way, fault in self.faults.items() if way in {*ways} - unasked]
        if faults:
            return False, " ".join(faults)
        words = ", ".join(self.by[way].words() for way in ways if way not in self.faults)
        return True, words or _("nowhere but in `passby news`")

    @property
    def _config(self) -> Config:
        """The current settings, or the last valid ones while the settings file has an error."""
        try:
            self._last = self._read()
        except LocalError as error:
            log.warning("%s %s", error.message, error.hint)
        return self._last

    def is_quiet(self) -> bool:
        """Return whether the local time is within the user's configured quiet hours."""
        hours = self._config.notify_quiet
        return hours is not None and is_within(datetime.now().astimezone(), hours)


def is_within(now: datetime, hours: str) -> bool:
    """Return whether the time of day of `now` is in a range such as "22:00-07:00".

    The range includes its start, excludes its end, and may cross midnight.
    """
    begins, _, ends = hours.partition("-")
    shown = f"{now:%H:%M}"
    return begins <= shown < ends if begins <= ends else shown >= begins or shown < ends


# The built-in delivery channels: the desktop and the user's own command.
#
# Notifications contain untrusted text from other people. To prevent injection, the text is never
# passed to a shell or placed where it could be parsed as an option, and it is escaped for desktops
# that interpret markup.

COMMAND_WITHIN_S: Final = 10.0
"""Timeout in seconds for the user's notification command, which only has to forward a message.

After the timeout, the command and its child processes are killed.
"""
DESKTOP_WITHIN_S: Final = 3.0
"""Timeout in seconds for showing a desktop notification. A running desktop responds at once."""
_NOTIFICATIONS: Final = "org.freedesktop.Notifications"
_SHOWN: Final = ("who", "lot", "trade")


def has_desktop(environment: Mapping[str, str] = os.environ) -> bool:
    """Return whether the process runs in a graphical session, or may get one later.

    A systemd user manager, recognised by MANAGERPID, starts its units before the desktop has set
    DISPLAY or WAYLAND_DISPLAY.
    """
    if sys.platform == "darwin":
        return "__CFBundleIdentifier" in environment  # set in processes started by a GUI app
    may_show = any(environment.get(name) for name in ("DISPLAY", "WAYLAND_DISPLAY", "MANAGERPID"))
    return may_show and bool(_bus_address(environment))


def _bus_address(environment: Mapping[str, str]) -> str:
    """Return the D-Bus session bus address, or "" if there is none.

    Uses DBUS_SESSION_BUS_ADDRESS, and falls back to systemd's socket in XDG_RUNTIME_DIR.
    """
    path = Path(environment.get("XDG_RUNTIME_DIR", ""), "bus")
    usual = f"unix:path={quote(str(path))}" if path.is_absolute() and path.is_socket() else ""
    return environment.get("DBUS_SESSION_BUS_ADDRESS") or usual


class Desktop:
    """Shows desktop notifications through D-Bus, or through `osascript` on macOS.

    The D-Bus connection stays open until `aclose`, because GNOME withdraws an app's notifications
    when the sender leaves the bus. GNOME identifies an app by the name of its desktop file
    (gnome-shell, js/ui/notificationDaemon.js, `_onNameVanished`).

    Args:
        name: the application name that is sent to the desktop.
    """

    def __init__(self, name: str = "passby") -> None:
        self._name = name
        self._bus: Any = None
        self.is_absent = False
        """Whether the last attempt found no session bus or no notification service on it."""

    async def tell(self, told: Json) -> str | None:
        """Show `told["text"]` on the desktop. Return an error message, or None on success."""
        with trio.move_on_after(DESKTOP_WITHIN_S):
            if sys.platform == "darwin":
                return await _run(_by_osascript(told["text"]), b"", dict(os.environ))
            if self._bus is not None:
                with suppress(Exception):  # the connection may belong to an ended session
                    return await self._by_dbus(told["text"])
                await self.aclose()
            try:
                return await self._by_dbus(told["text"])
            except Exception as error:  # noqa: BLE001 - from jeepney, trio or the OS
                why = str(error) or repr(error)
                return _("The desktop cannot be reached: {error}.", error=why)
        return _("The desktop does not answer.")

    async def aclose(self) -> None:
        bus, self._bus = self._bus, None
        if bus is not None:
            await trio.aclose_forcefully(bus)

    async def _by_dbus(self, text: str) -> str | None:
        """Show `text` using the freedesktop.org Desktop Notifications protocol.

        The summary is plain text. The body is escaped if the desktop has the "body-markup"
        capability. Returns an error message, or None on success.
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
        """Call a D-Bus notification method and return `(is_error, first value of the reply)`."""
        # Imported lazily, because most nodes never show a desktop notification.
        from jeepney import DBusAddress, HeaderFields, MessageType, new_method_call
        from jeepney.io.trio import open_dbus_connection

        if self._bus is None:
            self._bus = await open_dbus_connection(_bus_address(os.environ) or "SESSION")
        desktop = DBusAddress("/org/freedesktop/Notifications", _NOTIFICATIONS, _NOTIFICATIONS)
        serial = next(self._bus.outgoing_serial)
        await self._bus.send(new_method_call(desktop, *call), serial=serial)
        while True:  # skip signals and late replies to earlier calls
            answer = await self._bus.receive()
            if answer.header.fields.get(HeaderFields.reply_serial) == serial:
                return answer.header.message_type is MessageType.error, answer.body[0]


async def tell_desktop(told: Json) -> str | None:
    """Show a desktop notification that stays visible after this process exits.

    Returns an error message, or None on success.
    """
    # Use an app name that has no desktop file, so that GNOME does not withdraw the notification.
    async with aclosing(Desktop("passby node")) as desktop:
        return await desktop.tell(told)


async def run_command(command: str, home: Path, told: Json) -> str | None:
    """Run the user's notification command. Return an error message, or None on success.

    The command receives the payload as JSON on stdin. It also gets the environment variables
    PASSBY_TEXT and PASSBY_KIND and, for a single notification, PASSBY_WHO, PASSBY_LOT and
    PASSBY_TRADE. PASSBY_HOME is set so that `passby` commands in the script reach this node.

    Args:
        command: the program and its arguments. It is split like a shell command but run without a
            shell.
        home: the node's data directory.
        told: the payload returned by `notice_store.told_as`.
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
    """Run a program with `data` on stdin and a timeout. Return an error message or None."""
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
    """Kill a process and all the other processes in its process group."""
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)


def _by_osascript(text: str) -> list[str]:
    """Return the `osascript` command line that shows `text` as a macOS notification.

    The text is passed as an argument to a fixed script, so it cannot inject code. It cannot be
    taken for an option either, because option parsing stops at the first positional argument.
    """
    script = (
        "on run told",
        "display notification (item 2 of told) with title (item 1 of told)",
        "end run",
    )
    return ["osascript", *(word for line in script for word in ("-e", line)), "passby", text]

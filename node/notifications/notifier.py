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

from passby.node import _wakeups
from passby.node.home.config import Config
from passby.node.notifications.notice_store import Notice, NoticeStore, notification_payload
from passby.node.parsing import times as _times
from passby.node.parsing.json_value import Json
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _
from passby.protocol.os_errors import os_reason

GATHER_S: Final = 1.0
"""Seconds to wait for further notifications before delivering a batch.

Sync delivers missed events in a burst, and they should be notified together.
"""
TELL_PAUSE_S: Final = 5.0
"""Minimum seconds between two deliveries. Notifications that arrive in between are batched.

A notification about a route ends the pause, because the user may be about to pass the place.
"""
QUIET_LOOK_S: Final = 60
"""Seconds between retries on a full disk, and between checks of quiet hours with no known end."""
_MINUTE_MS: Final = 60_000
_DAY_MS: Final = 24 * 3_600_000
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
    """Delivers a `notification_payload`. Returns an error message, or None on success."""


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
        self._read_config = config
        self._last_valid_config = config()
        self._pause_s = pause_s
        self._clock = book._clock  # noqa: SLF001 - not public
        self._quiet_wakeups: set[_wakeups.Wakeup] = set()
        """One for each task that waits for the end of the quiet hours."""
        book.on_added(self._recheck_quiet)
        self._delivery_lock = trio.Lock()
        self._desktop = Desktop()
        self._missed: set[str] = set()
        """Ids of unseen notifications to retry because no desktop was available."""
        self.faults: dict[str, str] = {}
        """Error message of the last delivery, by channel name, for the channels where it failed."""
        self.by = {
            "desktop": NotificationChannel(
                lambda: _("on the desktop"),
                lambda config: config.notify == "on" or (config.notify != "off" and has_desktop()),
                lambda _, payload: self._desktop.tell(payload),
            ),
            "command": NotificationChannel(
                lambda: _("via your custom command"),
                lambda config: config.notify != "off" and bool(config.notify_command),
                lambda config, payload: run_command(config.notify_command or "", home, payload),
            ),
        }
        """All delivery channels by name. Features register their own channels here."""

    async def run(self) -> None:
        async with aclosing(self._desktop):
            await self._run()

    async def _run(self) -> None:
        retry_s = DESKTOP_LOOK_S
        while True:
            with trio.move_on_after(retry_s if self._missed else math.inf) as wait_scope:
                await self._book.wait()
            if wait_scope.cancelled_caught:
                await self._retry_missed()
                retry_s = min(2 * retry_s, DESKTOP_LOOK_MAX_S) if self._missed else DESKTOP_LOOK_S
                continue
            await trio.sleep(GATHER_S)
            await self._wait_while_quiet()
            # Deliver only if the store is writable. Otherwise the same notifications would be
            # repeated for ever.
            if await self._book.try_save():
                notices = await self._book.take()
                if notices:
                    await self.tell(notices)
            with trio.move_on_after(self._pause_s):
                await self._book.wait("route")

    async def _wait_while_quiet(self) -> None:
        """Return when the quiet hours are over. Notifications that are held back are saved."""
        self._quiet_wakeups.add(wakeup := _wakeups.Wakeup())
        try:
            while (end_ms := _quiet_end_ms(self._clock(), self._config.notify_quiet)) is not None:
                is_saved = await self._book.try_save()
                retry_s = math.inf if is_saved else trio.current_time() + QUIET_LOOK_S
                if await wakeup.wait_until(self._clock, end_ms, retry_s):
                    await trio.sleep(GATHER_S)
        finally:
            self._quiet_wakeups.remove(wakeup)

    def _recheck_quiet(self, *_event_arguments: object) -> None:
        for wakeup in self._quiet_wakeups:
            wakeup.set()

    async def _retry_missed(self) -> None:
        """Retry the notifications that found no desktop earlier and that the user has not seen."""
        async with self._delivery_lock:
            missed = [notice for notice in self._book.unseen() if notice.id in self._missed]
            self._missed = {notice.id for notice in missed if "desktop" in self.enabled_channels()}
            if self._missed and not self.is_quiet():
                if await self._desktop.tell(notification_payload(missed)) is None:
                    self.faults.pop("desktop", None)
                if not self._desktop.is_absent:
                    self._missed.clear()

    def enabled_channels(self) -> list[str]:
        """Return the names of the currently enabled delivery channels (keys of `by`)."""
        config = self._config
        return [name for name, channel in self.by.items() if channel.is_on(config)]

    async def tell(self, notices: list[Notice]) -> dict[str, str | None]:
        """Deliver a batch of notifications through each enabled channel in turn.

        A failure is logged and reported by `passby doctor`. It is not retried, except when no
        desktop was available yet.

        Returns:
            For each channel name, an error message, or None if the delivery succeeded.
        """
        async with self._delivery_lock:
            payload, errors = notification_payload(notices), {}
            for channel in self.enabled_channels():
                error = await self.by[channel].tell(self._config, payload)
                errors[channel] = error
                if error is None:
                    self.faults.pop(channel, None)
                else:
                    log.warning("could not deliver a notification: %s", error)
                    self.faults[channel] = error
            if errors.get("desktop") and self._desktop.is_absent:
                self._missed.update(notice.id for notice in notices)
            return errors

    def check(self) -> tuple[bool, str]:
        """Return whether the last deliveries succeeded, together with a status message.

        Only enabled channels count, and a desktop failure counts only if the `notify` setting is
        "on". The message lists the working channels on success, and the errors otherwise.
        """
        channels = self.enabled_channels()
        # A missing desktop is an error only if the user explicitly enabled desktop notifications.
        optional = set() if self._config.notify == "on" else {"desktop"}
        errors = [
            error for channel, error in self.faults.items() if channel in {*channels} - optional
        ]
        if errors:
            return False, " ".join(errors)
        description = ", ".join(
            self.by[channel].words() for channel in channels if channel not in self.faults
        )
        return True, description or _("only in `passby notifications`")

    @property
    def _config(self) -> Config:
        """The current settings, or the last valid ones while the settings file has an error."""
        try:
            self._last_valid_config = self._read_config()
        except LocalError as error:
            log.warning("%s %s", error.message, error.hint)
        return self._last_valid_config

    def is_quiet(self) -> bool:
        """Return whether the local time is within the user's configured quiet hours."""
        hours = self._config.notify_quiet
        return hours is not None and is_within(_local_time(self._clock()), hours)

    # Deprecated alias.
    ways = enabled_channels


def _local_time(at_ms: int) -> datetime:
    return datetime.fromtimestamp(at_ms / 1000, _times.local_zone())


def _quiet_end_ms(now_ms: int, hours: str | None) -> int | None:
    """Return when the quiet hours end, at most a day ahead, or None if it is not quiet now."""
    if hours is None or not is_within(_local_time(now_ms), hours):
        return None
    # Try each minute, because daylight saving can skip or repeat the time at which they end.
    minutes_ms = range(now_ms - now_ms % _MINUTE_MS, now_ms + _DAY_MS, _MINUTE_MS)
    ends_ms = (at_ms for at_ms in minutes_ms if not is_within(_local_time(at_ms), hours))
    return next(ends_ms, minutes_ms.stop)


def is_within(now: datetime, hours: str) -> bool:
    """Return whether the time of day of `now` is in a range such as "22:00-07:00".

    The range includes its start, excludes its end, and may cross midnight.
    """
    start, _, end = hours.partition("-")
    time_of_day = f"{now:%H:%M}"
    return start <= time_of_day < end if start <= end else time_of_day >= start or time_of_day < end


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
_ENV_FIELDS: Final = ("who", "lot", "trade")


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
    default = f"unix:path={quote(str(path))}" if path.is_absolute() and path.is_socket() else ""
    return environment.get("DBUS_SESSION_BUS_ADDRESS") or default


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
                return await _run(_osascript_command(told["text"]), b"", dict(os.environ))
            if self._bus is not None:
                with suppress(Exception):  # the connection may belong to an ended session
                    return await self._notify_via_dbus(told["text"])
                await self.aclose()
            try:
                return await self._notify_via_dbus(told["text"])
            except Exception as error:  # noqa: BLE001 - from jeepney, trio or the OS
                reason = str(error) or repr(error)
                return _("Could not reach the desktop notification service: {error}.", error=reason)
        return _("The desktop notification service isn't responding.")

    async def aclose(self) -> None:
        bus, self._bus = self._bus, None
        if bus is not None:
            await trio.aclose_forcefully(bus)

    async def _notify_via_dbus(self, text: str) -> str | None:
        """Show `text` using the freedesktop.org Desktop Notifications protocol.

        The summary is plain text. The body is escaped if the desktop has the "body-markup"
        capability. Returns an error message, or None on success.
        """
        self.is_absent = True
        is_error, capabilities = await self._call("GetCapabilities")
        if is_error:
            return _(
                "This desktop session doesn't support notifications: {error}.", error=capabilities
            )
        self.is_absent = False
        body = html.escape(text, quote=False) if "body-markup" in capabilities else text
        arguments: tuple[object, ...] = (self._name, 0, "", "passby", body, [], {}, -1)
        is_error, reply = await self._call("Notify", "susssasa{sv}i", arguments)
        return (
            _("The desktop rejected the notification: {error}.", error=reply) if is_error else None
        )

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
            reply = await self._bus.receive()
            if reply.header.fields.get(HeaderFields.reply_serial) == serial:
                return reply.header.message_type is MessageType.error, reply.body[0]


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
        told: the payload returned by `notice_store.notification_payload`.
    """
    try:
        argv = _split_command(command)
    except ValueError as error:
        return _("Could not parse `notify_command`: {error}.", error=str(error))
    if not argv:
        return _("`notify_command` doesn't specify a program.")
    environment = {
        **os.environ,
        "PASSBY_HOME": str(home),
        "PASSBY_KIND": told["kind"],
        "PASSBY_TEXT": told["text"],
    }
    if len(told["notices"]) == 1:
        (notice,) = told["notices"]
        environment |= {f"PASSBY_{name.upper()}": notice[name] or "" for name in _ENV_FIELDS}
    return await _run(argv, json.dumps(told).encode() + b"\n", environment)


def _split_command(command: str) -> list[str]:
    argv = shlex.split(command)
    return [str(Path(arg).expanduser()) if arg.startswith("~") else arg for arg in argv]


async def _run(argv: list[str], data: bytes, environment: dict[str, str]) -> str | None:
    """Run a program with `data` on stdin and a timeout. Return an error message or None."""
    try:
        with trio.move_on_after(COMMAND_WITHIN_S):
            result = await trio.run_process(
                argv,
                stdin=data,
                check=False,
                env=environment,
                start_new_session=True,
                deliver_cancel=_kill_process_group,
            )
            if result.returncode == 0:
                return None
            return _("{program} exited with code {code}.", program=argv[0], code=result.returncode)
    except OSError as error:
        return _("Could not run {program}: {error}.", program=argv[0], error=os_reason(error))
    return _(
        "{program} timed out after {seconds:.0f} s.", program=argv[0], seconds=COMMAND_WITHIN_S
    )


async def _kill_process_group(process: trio.Process) -> None:
    """Kill a process and all the other processes in its process group."""
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)


def _osascript_command(text: str) -> list[str]:
    """Return the `osascript` command line that shows `text` as a macOS notification.

    The text is passed as an argument to a fixed script, so it cannot inject code. It cannot be
    taken for an option either, because option parsing stops at the first positional argument.
    """
    script = (
        "on run told",
        "display notification (item 2 of told) with title (item 1 of told)",
        "end run",
    )
    return ["osascript", *(arg for line in script for arg in ("-e", line)), "passby", text]

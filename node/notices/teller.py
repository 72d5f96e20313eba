"""Telling the person what is new: together where several things happen, and each once."""

from __future__ import annotations

import logging
import math
from collections.abc import Awaitable, Callable
from contextlib import aclosing
from datetime import datetime
from pathlib import Path
from typing import Final, NamedTuple

import trio

from passby.node.formats.json_value import Json
from passby.node.home.config import Config
from passby.node.notices.notice_book import Notice, NoticeBook, told_as
from passby.node.notices.ways import Desktop, has_desktop, run_command
from passby.protocol.errors import LocalError
from passby.protocol.language import say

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


class TellingWay(NamedTuple):
    """A way to tell the person what is new."""

    words: Callable[[], str]
    """Returns how people call it."""
    is_on: Callable[[Config], bool]
    tell: Callable[[Config, Json], Awaitable[str | None]]
    """Tells what `notice.told_as` returns; returns what went wrong, or None."""


class Teller:
    """Tells what the book holds, by the ways that the settings name.

    Args:
        book: what is to be told.
        home: the home of this node.
        config: reads the settings; asked each time, so that a change counts at once.
        pause_s: from one telling to the next.
    """

    def __init__(
        self,
        book: NoticeBook,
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
            "desktop": TellingWay(
                lambda: say("on the desktop"),
                lambda config: config.notify == "on" or (config.notify != "off" and has_desktop()),
                lambda _, told: self._desktop.tell(told),
            ),
            "command": TellingWay(
                lambda: say("by your command"),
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
        return True, words or say("nowhere but in `passby news`")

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

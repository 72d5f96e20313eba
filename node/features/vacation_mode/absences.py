"""The days away: which offers were paused for them, and how each comes back.

Each offer has a pause of its own, which ends by itself. What is kept here is saved before any is
paused and forgotten after all are back, and both steps can be done twice: a crash is safe.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from math import inf
from pathlib import Path
from typing import Final

import msgspec
import trio

from passby.node.api.lots import LotsApi
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.rollback_guard import RestoredError
from passby.node.market.limits import BOOKS_REST_S
from passby.node.market.offer_entries import listing_of
from passby.node.market.own_offers import PAUSE_CHECK_S, PAUSED_MAX
from passby.node.parsing.json_value import HexText, Json
from passby.node.participant import Participant
from passby.protocol.errors import Exit, LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AT_MS_MAX
from passby.protocol.payloads import Millis

LEFT_MIN_MS: Final = 3 * 24 * 3600 * 1000
"""How long an offer is up at the least once its owner is back: neighbours have to see it again."""

log = logging.getLogger(__name__)


class DaysAway(msgspec.Struct, frozen=True):
    """From when until when somebody is away, in Unix milliseconds.

    Attributes:
        from_ms: 0 if they are not, and will not be.
        until_ms: 0 until they say so.
        lots: the first id of each offer that is paused for it -> until when it was paused anyway.
        has_begun: all that was on offer when it began is paused.
    """

    from_ms: Millis = 0
    until_ms: Millis = 0
    lots: dict[HexText, Millis] = {}
    has_begun: bool = False


class Absence:
    """Pauses the person's offers for their days away.

    Args:
        path: the private file that keeps these; None keeps them in memory.
        lots: pauses one, also by another device of the person that has listed it.
    """

    def __init__(self, path: Path | None, node: Participant, lots: LotsApi) -> None:
        self._file = PrivateFile[DaysAway](path, DaysAway, DaysAway())
        self._node = node
        self._own = node.own_offers
        self._lots = lots
        self._changing = trio.Lock()
        self._changed = trio.Event()

    def shown(self) -> Json:
        days = self._file.read()
        return {
            "away": 0 < days.from_ms <= self._node.clock(),
            "from_ms": days.from_ms or None,
            "until_ms": days.until_ms or None,
            "offers": len(days.lots),
        }

    async def go(self, from_ms: int, until_ms: int) -> list[Json]:
        """Be away, or for other days than was said before; return how each offer stands.

        Raises:
            UsageError: an end that is over, or before the beginning.
            RefusedError: the person is away now, and these days begin only later.
        """
        now_ms = self._node.clock()
        from_ms = max(from_ms, now_ms)
        if until_ms and until_ms <= from_ms:
            raise UsageError(_("That time is over already."), _("Give a time still to come."))
        async with self._changing:
            days = self._file.read()
            if not days.has_begun:
                await self._end()
                days = DaysAway(from_ms)
            elif from_ms > max(now_ms, days.until_ms):
                raise RefusedError(_("You are away now. Say the next days once you are back."))
            kept = {lot: at for lot, at in days.lots.items() if self._paused_anyway(days, lot) != 0}
            days = DaysAway(days.from_ms, until_ms, kept)
            self._changed.set()
            return await self._pause(days)

    async def end(self) -> list[Json]:
        """Be back, or not go at all; return how each offer stands."""
        async with self._changing:
            return await self._end()

    async def run(self) -> None:
        """Begin and end the days away in their time, until cancelled."""
        while not self._own.have_moved:  # noqa: ASYNC110 - once, at the start
            await trio.sleep(BOOKS_REST_S)
        while True:
            self._changed, rest_s = trio.Event(), float(PAUSE_CHECK_S)
            try:
                next_ms = await self.look()
                rest_s = min(rest_s, (next_ms - self._node.clock()) / 1000) if next_ms else inf
            except LocalError as error:
                log.warning("offers wait to be paused or brought back: %s", error)
            with trio.move_on_after(max(rest_s, 1)):
                await self._changed.wait()

    async def look(self) -> int:
        """Do what it is time for; return when there is more to do, 0 for never."""
        async with self._changing:
            days, now_ms = self._file.read(), self._node.clock()
            if 0 < days.until_ms <= now_ms:
                await self._end()
            elif 0 < days.from_ms <= now_ms and not days.has_begun:
                await self._pause(days)  # also what was listed since it was planned
            days = self._file.read()
            return days.until_ms if days.has_begun else days.from_ms

    async def _pause(self, days: DaysAway) -> list[Json]:
        self._check_clock()
        paused = self._own.paused()
        lots = {lot.hex(): 0 for lot in self._on_offer() if lot not in paused}
        # What is paused for longer, or for good, is no business of these days.
        ends_ms = days.until_ms or inf
        lots |= {lot.hex(): until for lot, until in paused.items() if 0 < until < ends_ms}
        lots = dict(list((lots | days.lots).items())[:PAUSED_MAX])
        days = msgspec.structs.replace(days, lots=lots)
        self._file.write(days)
        has_begun = days.from_ms <= self._node.clock()
        from_ms = 0 if has_begun else days.from_ms
        found = await self._each(
            days, partial(self._lots.pause, until_ms=days.until_ms, from_ms=from_ms)
        )
        self._file.write(msgspec.structs.replace(days, has_begun=has_begun))
        return [
            one | {"comes_back": self._good_until_ms(one["id"]) > days.until_ms} for one in found
        ]

    def _check_clock(self) -> None:
        """Wait while nothing can be signed, as on a laptop that has slept through the holiday."""
        chains = self._node.chains
        newest = chains.reader.record_at(chains.author, chains.head_seq(chains.author))
        chains.clock_guard.check(newest.entry.at_ms if newest else None)

    def _on_offer(self) -> list[bytes]:
        """Return what can be had of this person, or can once a trade lets go of it."""
        node, now_ms = self._node, self._node.clock()
        listed = (lot for device in node.circle.own for lot in node.market.offers.by(device))
        lots = [lot.id for lot in listed if lot.remaining and lot.until_ms > now_ms]
        for leg in (leg for trade in node.desk.open_trades() for leg in trade.legs):
            stock = node.chains.reader.lot(leg.lot)
            if leg.lister == node.desk.me and stock is not None and stock.reserved:
                lots.append(leg.lot)
        return [self._own.first(lot) for lot in lots]

    async def _end(self) -> list[Json]:
        days = self._file.read()
        if not days.from_ms:
            return []
        self._check_clock()
        found = await self._each(days, partial(self._bring_back, days))
        self._file.write(DaysAway())
        return found

    async def _bring_back(self, days: DaysAway, lot: str) -> Json | None:
        """End an offer's pause. One that has run out meanwhile gets the time that it had left."""
        found, first, now_ms = None, bytes.fromhex(lot), self._node.clock()
        said, back_ms = self._said(lot), min(now_ms, days.until_ms or now_ms)
        is_repeated = first in self._node.repeats.held()
        if said and not is_repeated and days.from_ms < said["until_ms"] <= back_ms:
            left_ms = max(said["until_ms"] - days.from_ms, LEFT_MIN_MS)
            until_ms = min(now_ms + left_ms, self._good_until_ms(lot))
            if until_ms > now_ms:
                with suppress(RefusedError):  # it is closed, or all of it has gone
                    found = await self._lots.edit(lot, {"until_ms": until_ms})
        paused_ms = self._paused_anyway(days, lot)
        if paused_ms is None or first in self._own.paused_ahead():
            with suppress(RefusedError):  # its pause has ended by itself, or by hand
                found = await self._lots.resume(lot)
        return found if paused_ms is None else await self._lots.pause(lot, paused_ms)

    def _paused_anyway(self, days: DaysAway, lot: str) -> int | None:
        """Return until when the person has paused an offer for another reason; None if not."""
        paused_ms = self._own.paused().get(bytes.fromhex(lot), days.until_ms)
        if paused_ms != days.until_ms:
            return paused_ms
        return days.lots[lot] if days.lots[lot] > self._node.clock() else None

    def _said(self, lot: str) -> Json | None:
        record = self._node.chains.reader.record(self._own.newest(bytes.fromhex(lot)))
        with suppress(RefusedError):  # erased
            return None if record is None else listing_of(record, 0)
        return None

    def _good_until_ms(self, lot: str) -> int:
        """Return when an offer ends at the latest: with its best-before day or its meeting time."""
        said = self._said(lot) or {}
        ends = (said.get("best_before_ms"), (said.get("window") or {}).get("until_ms"))
        return min(filter(None, ends), default=AT_MS_MAX)

    async def _each(
        self, days: DaysAway, step: Callable[[str], Awaitable[Json | None]]
    ) -> list[Json]:
        """Take a step with each offer, and return the answers; one must not hold up the others."""
        found = []
        for lot in days.lots:
            try:
                found.append(await step(lot))
            except RestoredError:
                raise  # nothing can be written yet
            except LocalError as error:
                # What is done is the word of another device, which does it once it is awake.
                if error.exit_code not in (Exit.DONE, Exit.REFUSED, Exit.USAGE):
                    raise
                log.info("%s stays as it is for now: %s", lot[:12], error)
        return [one for one in found if one]

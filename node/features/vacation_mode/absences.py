"""Vacation mode: pauses the user's offers for an absence and restores them afterwards.

Each offer gets its own pause, which ends automatically. Leaving and returning are idempotent, and
are completed after a crash (see `storage._intents`).
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from math import inf
from pathlib import Path
from typing import Final

import msgspec
import numpy as np
import trio

from passby.node import _wakeups
from passby.node.api.listing_types import OwnLotStatus
from passby.node.api.lots import LotsApi
from passby.node.features.vacation_mode.responses import AbsenceJson
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.rollback_guard import RestoredError
from passby.node.idle_scheduling import collect_in_slices
from passby.node.market.edit_own_listings import PAUSE_CHECK_S
from passby.node.market.limits import BOOKS_REST_S
from passby.node.market.listing_edit_entries import listing_of
from passby.node.parsing.json_value import HexText, Json
from passby.node.participant import Participant
from passby.node.storage import _intents
from passby.protocol.entry import Record
from passby.protocol.errors import Exit, LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AT_MS_MAX
from passby.protocol.payloads import Millis

LEFT_MIN_MS: Final = 3 * 24 * 3600 * 1000
"""Minimum lifetime in milliseconds of an offer that is extended after a vacation.

Neighbours need time to see it again.
"""

_Results = dict[str, OwnLotStatus]
"""The state of each changed offer, by its original id in hex."""

log = logging.getLogger(__name__)


class DaysAway(msgspec.Struct, frozen=True):
    """The user's current or planned absence, with times in Unix milliseconds.

    Attributes:
        from_ms: the start, or 0 if no absence is current or planned.
        until_ms: the end, or 0 for until further notice.
        lots: the original id of each offer paused for the absence, mapped to the end of a pause
            that it had already, or to 0.
        has_begun: whether the absence has started and all offers at that time have been paused.
    """

    from_ms: Millis = 0
    until_ms: Millis = 0
    lots: dict[HexText, Millis] = {}
    has_begun: bool = False


class Absence:
    """Pauses the user's offers during an absence, and restores them afterwards.

    `path` is the private file that stores the absence, or None to keep it in memory. `lots` pauses
    and resumes offers, including those listed by the user's other devices.
    """

    def __init__(self, path: Path | None, node: Participant, lots: LotsApi) -> None:
        self._file = PrivateFile[DaysAway](path, DaysAway, DaysAway())
        self._node = node
        self._own_offers = node.own_offers
        self._lots = lots
        self._lock = trio.Lock()
        self._changed = _wakeups.Wakeup()
        self._intents = intents = node.part(_intents.Intents)
        self._leave = intents.action("start absence", self._go, "pauses")
        self._return = intents.action("end absence", self._end_locked, "pauses")

    def shown(self) -> AbsenceJson:
        days = self._file.read()
        return {
            "away": 0 < days.from_ms <= self._node.clock(),
            "from_ms": days.from_ms or None,
            "until_ms": days.until_ms or None,
            "offers": len(days.lots),
        }

    async def go(self, from_ms: int, until_ms: int) -> list[OwnLotStatus]:
        """Start, plan or change an absence, and return the state of each affected offer.

        Times are in Unix milliseconds. A `from_ms` in the past means now, and an `until_ms` of 0
        means until further notice.

        Raises:
            UsageError: the end is in the past or not after the start.
            RefusedError: the user is away now, and the new period starts after the current one
                ends, or in the future while the current one has no end.
        """
        return await self._leave(from_ms, until_ms)

    async def _go(self, from_ms: int, until_ms: int) -> list[OwnLotStatus]:
        now_ms = self._node.clock()
        from_ms = max(from_ms, now_ms)
        if until_ms and until_ms <= from_ms:
            raise UsageError(_("That time is in the past."), _("Enter a time in the future."))
        async with self._lock:
            days = self._file.read()
            is_interrupted = 0 < days.from_ms <= from_ms == now_ms and days.until_ms == until_ms
            if not (days.has_begun or is_interrupted):
                await self._end()
                days = DaysAway(from_ms)
            elif from_ms > max(now_ms, days.until_ms):
                raise RefusedError(
                    _("You're currently away. You can schedule your next absence once you're back.")
                )
            still_managed = {
                lot: paused_until_ms
                for lot, paused_until_ms in days.lots.items()
                if self._other_pause_ms(days, lot) != 0
            }
            days = DaysAway(days.from_ms, until_ms, still_managed)
            self._changed.set()
            return await self._pause(days)

    async def end(self) -> list[OwnLotStatus]:
        """End or cancel the absence, and return the state of each restored offer."""
        return await self._return()

    async def _end_locked(self) -> list[OwnLotStatus]:
        async with self._lock:
            return await self._end()

    async def run(self) -> None:
        """Start and end the absence at its scheduled times, until cancelled."""
        while not self._own_offers.have_moved:  # noqa: ASYNC110 - polls only once, at start-up
            await trio.sleep(BOOKS_REST_S)
        while True:
            try:
                next_ms = await self.look()
            except LocalError as error:
                log.warning("could not pause or resume offers; will retry: %s", error)
                await self._changed.wait(trio.current_time() + PAUSE_CHECK_S)
            else:
                await self._changed.wait_until(self._node.clock, next_ms or None)

    async def look(self) -> int:
        """Start or end the absence if due. Return the time of the next change, or 0 if none."""
        async with self._intents.in_turn("pauses"), self._lock:
            days, now_ms = self._file.read(), self._node.clock()
            if 0 < days.until_ms <= now_ms:
                await self._end()
            elif 0 < days.from_ms <= now_ms and not days.has_begun:
                await self._pause(days)  # also covers offers listed since it was planned
            days = self._file.read()
            return days.until_ms if days.has_begun else days.from_ms

    async def _pause(self, days: DaysAway) -> list[OwnLotStatus]:
        self._check_clock()
        paused = self._own_offers.paused()
        active = (lot.hex() for lot in self._active_offers() if lot not in paused)
        # An offer with reserved stock may occur twice.
        lots = dict.fromkeys(await collect_in_slices(active), 0)
        # Leave offers alone that are paused for longer or indefinitely.
        ends_ms = days.until_ms or inf
        lots |= {lot.hex(): until for lot, until in paused.items() if 0 < until < ends_ms}
        lots |= days.lots
        days = msgspec.structs.replace(days, lots=lots)
        self._file.write(days)
        has_begun = days.from_ms <= self._node.clock()
        from_ms = 0 if has_begun else days.from_ms
        results = await self._pause_each(dict.fromkeys(days.lots, days.until_ms), from_ms)
        self._file.write(msgspec.structs.replace(days, has_begun=has_begun))
        return await collect_in_slices(
            result | {"comes_back": self._latest_end_ms(result["id"]) > days.until_ms}
            for result in _in_order(days, results)
        )

    async def _pause_each(self, until_ms: dict[str, int], from_ms: int = 0) -> _Results:
        """Pause this device's offers together, and those of other devices one by one."""
        here, elsewhere = await self._by_device(until_ms)
        paused = await self._own_offers.pause_all(
            {bytes.fromhex(lot): until_ms[lot] for lot in here}, from_ms
        )
        return await self._statuses(paused) | await self._for_each_offer(
            elsewhere, lambda lot: self._lots.pause(lot, until_ms[lot], from_ms)
        )

    async def _resume_each(self, lots: Iterable[str]) -> _Results:
        """Resume the offers like `_pause_each`, skipping those that are no longer paused."""
        here, elsewhere = await self._by_device(lots)
        resumed = await self._own_offers.resume_all([*map(bytes.fromhex, here)])
        return await self._statuses(resumed) | await self._for_each_offer(
            elsewhere, self._lots.resume
        )

    async def _by_device(self, lots: Iterable[str]) -> tuple[list[str], list[str]]:
        """Split offers into those that this device handles and those of another own device."""

        def is_forwarded(lot: str) -> bool:
            record = self._newest(lot)
            return record is not None and self._node.device_rpc.is_own(record.entry.author)

        forwarded = await collect_in_slices((lot, is_forwarded(lot)) for lot in lots)
        return (
            [lot for lot, is_elsewhere in forwarded if not is_elsewhere],
            [lot for lot, is_elsewhere in forwarded if is_elsewhere],
        )

    async def _statuses(self, firsts: Iterable[bytes]) -> _Results:
        statuses = await collect_in_slices(map(self._lots.own_status, firsts))
        return {status["id"]: status for status in statuses}

    def _check_clock(self) -> None:
        """Raise if the clock is not trusted for signing, as after a laptop's long suspend."""
        chains = self._node.chains
        newest = chains.reader.record_at(chains.author, chains.head_seq(chains.author))
        chains.clock_guard.check(newest.entry.at_ms if newest else None)

    def _active_offers(self) -> Iterator[bytes]:
        """Yield the original ids of the user's offers that have available or reserved stock."""
        node, now_ms = self._node, self._node.clock()
        offers = node.market.offers
        slots = np.concatenate([offers.slots_by(device) for device in node.web_of_trust.own])
        rows = offers.rows(slots)
        lots = offers.ids_at(slots[(rows["remaining"] > 0) & (rows["until_ms"] > now_ms)])
        for leg in (
            leg for trade in node.trading.trade_service.open_trades() for leg in trade.legs
        ):
            stock = node.chains.reader.lot(leg.lot)
            if leg.lister == node.trading.trade_service.me and stock is not None and stock.reserved:
                lots.append(leg.lot)
        return map(self._own_offers.first, lots)

    async def _end(self) -> list[OwnLotStatus]:
        days = self._file.read()
        if not days.from_ms:
            return []
        self._check_clock()
        results = await self._for_each_offer(days.lots, partial(self._extend, days))
        # An offer that is also paused for another reason stays paused.
        other_pauses = {
            lot: paused_ms
            for lot in days.lots
            if (paused_ms := self._other_pause_ms(days, lot)) is not None
        }
        results |= await self._resume_each(
            lot
            for lot in days.lots
            if lot not in other_pauses or self._own_offers.scheduled_pause(bytes.fromhex(lot))
        )
        results |= await self._pause_each(other_pauses)
        self._file.write(DaysAway())
        return _in_order(days, results)

    async def _extend(self, days: DaysAway, lot: str) -> OwnLotStatus | None:
        """Extend a non-repeating offer that expired during the absence by the time it lost.

        The extension is at least LEFT_MIN_MS, but does not go beyond `_latest_end_ms`.
        """
        now_ms = self._node.clock()
        listing, return_ms = self._listing(lot), min(now_ms, days.until_ms or now_ms)
        is_repeated = self._node.recurring_offers.of(bytes.fromhex(lot)) is not None
        if listing and not is_repeated and days.from_ms < listing["until_ms"] <= return_ms:
            extension_ms = max(listing["until_ms"] - days.from_ms, LEFT_MIN_MS)
            until_ms = min(now_ms + extension_ms, self._latest_end_ms(lot))
            if until_ms > now_ms:
                with suppress(RefusedError):  # closed or sold out
                    return await self._lots.edit(lot, {"until_ms": until_ms})
        return None

    def _other_pause_ms(self, days: DaysAway, lot: str) -> int | None:
        """Return when an offer's pause for another reason ends (0 for never), or None if none."""
        paused_ms = self._own_offers.paused_until(bytes.fromhex(lot))
        if paused_ms not in (None, days.until_ms):
            return paused_ms
        return days.lots[lot] if days.lots[lot] > self._node.clock() else None

    def _newest(self, lot: str) -> Record | None:
        return self._node.chains.reader.record(self._own_offers.newest(bytes.fromhex(lot)))

    def _listing(self, lot: str) -> Json | None:
        record = self._newest(lot)
        with suppress(RefusedError):  # the payload was erased
            return None if record is None else listing_of(record, 0)
        return None

    def _latest_end_ms(self, lot: str) -> int:
        """Return the earlier of an offer's best-before date and the end of its pickup window.

        Returns AT_MS_MAX if it has neither.
        """
        listing = self._listing(lot) or {}
        ends = (listing.get("best_before_ms"), (listing.get("window") or {}).get("until_ms"))
        return min(filter(None, ends), default=AT_MS_MAX)

    async def _for_each_offer(
        self, lots: Iterable[str], step: Callable[[str], Awaitable[OwnLotStatus | None]]
    ) -> _Results:
        """Apply `step` to each offer and return the results, skipping refused offers."""
        results: _Results = {}
        for lot in lots:
            await trio.lowlevel.checkpoint()
            try:
                if (result := await step(lot)) is not None:
                    results[lot] = result
            except RestoredError:
                raise  # this device cannot write entries yet
            except LocalError as error:
                # Exit.DONE means that the step was forwarded to another device, which runs it when
                # it is online.
                if error.exit_code not in (Exit.DONE, Exit.REFUSED, Exit.USAGE):
                    raise
                log.info("left listing %s unchanged: %s", lot[:12], error)
        return results


def _in_order(days: DaysAway, results: _Results) -> list[OwnLotStatus]:
    return [results[lot] for lot in days.lots if lot in results]

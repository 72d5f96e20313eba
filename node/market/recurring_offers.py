"""Automatic relisting of recurring offers.

An example of a recurring offer is eggs every Saturday, six per person. When such an offer expires,
it is relisted under its original ID, with the same amount and all its times shifted forward.
Reservations on the previous occurrence remain valid. Closing the offer ends the series.
"""

from __future__ import annotations

import logging
import math
from calendar import monthrange
from collections.abc import Sequence
from datetime import timedelta, tzinfo
from pathlib import Path
from typing import Annotated, Final

import msgspec
import trio
from msgspec import Meta

from passby.ledger.open_lots import cell_until
from passby.node import _wakeups
from passby.node.clock import Clock
from passby.node.home.atomic_files import PrivateFile
from passby.node.market.edit_own_listings import OwnOffers
from passby.node.market.listing import WholeAmount
from passby.node.market.listing_edit_entries import listing_of
from passby.node.parsing.json_value import HexText, Json
from passby.node.parsing.lot_fields import MOMENTS
from passby.node.parsing.month_arithmetic import months_in, months_later
from passby.node.parsing.times import from_ms, local_zone, to_ms
from passby.node.storage.chains import Chains
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError, UsageError

REPEATS_MAX: Final = 256
"""Deprecated and unused."""
REPEAT_MIN_S: Final = 3600
"""Minimum interval of a recurring offer, because each occurrence is an entry that peers store."""
REPEAT_CHECK_S: Final = 3600
"""Seconds before a recurring offer that could not be relisted is tried again."""

_DAY_S: Final = 86_400
_EVERY_MAX_S: Final = 366 * _DAY_S
log = logging.getLogger(__name__)


class Repeat(msgspec.Struct, frozen=True):
    """The schedule of a recurring offer.

    Attributes:
        every_s: the interval between occurrences, in seconds.
        amount: the quantity of each occurrence, in the offer's unit.
        day: the day of the month on which the first occurrence expires. A monthly schedule returns
            to this day after a shorter month.
    """

    every_s: Annotated[int, Meta(ge=1, le=_EVERY_MAX_S)]
    amount: WholeAmount
    day: Annotated[int, Meta(ge=0, le=31)] = 0


class RecurringOffers:
    """Relists this device's recurring offers whenever they expire."""

    def __init__(self, path: Path | None, offers: OwnOffers, chains: Chains, clock: Clock) -> None:
        self._file = PrivateFile[dict[HexText, Repeat]](path, dict[HexText, Repeat], {})
        self._offers = offers
        self._chains = chains
        self._clock = clock
        self._wakeup = _wakeups.Wakeup()
        self._retry_s = math.inf
        chains.on_records(self._on_records)

    def _on_records(self, records: Sequence[Record]) -> None:
        """Wake `run` if an edit may have changed an offer's expiry, or an offer was closed."""
        if any(
            record.entry.author == self._chains.author
            and record.entry.body.type in (EntryType.OFFER, EntryType.CLOSE)
            for record in records
        ):
            self._wakeup.set()

    def held(self) -> dict[bytes, Repeat]:
        """Return the schedule of each recurring offer, by the offer's original ID."""
        return {bytes.fromhex(lot): repeat for lot, repeat in self._file.read().items()}

    def of(self, first: bytes) -> Repeat | None:
        """Return the schedule of the offer with this original ID, or None if it does not recur."""
        return self._file.read().get(first.hex())

    def start(self, lot: bytes, every_s: int) -> bytes:
        """Make an offer recur every `every_s` seconds, and return its original ID.

        Each occurrence has the quantity that the offer has now, including reserved stock. An
        interval that stands for whole months follows the calendar (see `parsing.months`).

        Raises:
            UsageError: the interval is shorter than `REPEAT_MIN_S` or longer than a year.
            RefusedError: the listing is not an offer of this device, or is closed.
        """
        if not REPEAT_MIN_S <= every_s <= _EVERY_MAX_S:
            raise UsageError(
                "The repeat interval must be between one hour and one year.",
                'For example: --every "1 week"',
            )
        record = self._chains.reader.record(self._offers.newest(lot))
        stock = None if record is None else self._chains.reader.lot(record.entry.id)
        if record is None or record.entry.author != self._chains.author or stock is None:
            raise RefusedError(
                "This isn't one of your offers.", "Run `passby listing list` to see your listings."
            )
        if stock.closed:
            raise RefusedError("This offer is closed.", "Relist it first.")
        schedules, first = self._file.read(), self._offers.first(lot)
        quantity = stock.remaining + stock.reserved
        day = from_ms(cell_until(record)[1], local_zone()).day
        self._file.write({**schedules, first.hex(): Repeat(every_s, max(quantity, 1), day)})
        self._wakeup.set()
        return first

    def stop(self, lot: bytes) -> bytes:
        """Stop an offer from recurring after its current occurrence, and return its original ID.

        Raises:
            RefusedError: the offer is not recurring.
        """
        first = self._offers.first(lot)
        schedules = self._file.read()
        if first.hex() not in schedules:
            raise RefusedError("This isn't a recurring offer.")
        self._file.write(
            {lot_hex: repeat for lot_hex, repeat in schedules.items() if lot_hex != first.hex()}
        )
        return first

    async def run(self) -> None:
        """Relist recurring offers as they expire, until cancelled."""
        while True:
            self._retry_s = math.inf
            try:
                next_ms = await self.look()
            except LocalError as error:
                log.warning("could not relist a recurring offer; will retry: %s", error)
                next_ms, self._retry_s = None, trio.current_time() + REPEAT_CHECK_S
            await self._wakeup.wait_until(self._clock, next_ms, self._retry_s)

    async def look(self) -> int | None:
        """Relist the expired recurring offers, and return the next expiry time, if there is one.

        The schedules of closed offers are removed. An offer that cannot be relisted is logged and
        skipped.
        """
        expiries = []
        for first, repeat in self.held().items():
            record = self._chains.reader.record(self._offers.newest(first))
            stock = None if record is None else self._chains.reader.lot(record.entry.id)
            if record is None or stock is None or stock.closed:
                self.stop(first)
                continue
            end_ms = cell_until(record)[1]
            if end_ms <= self._clock():
                try:
                    fields = listing_of(record, 0)
                    changes = _next_occurrence_changes(
                        fields, end_ms, repeat, self._clock(), local_zone()
                    )
                    await self._offers.change(first, changes)
                except (RefusedError, UsageError) as error:
                    log.warning("stopped repeating %s: %s", first.hex()[:12], error)
                    self._retry_s = trio.current_time() + REPEAT_CHECK_S
                    continue  # carry on with the other offers
                end_ms = changes["until_ms"]
            expiries.append(end_ms)
        return min(expiries, default=None)


def _next_occurrence_changes(
    fields: Json, end_ms: int, repeat: Repeat, now_ms: int, zone: tzinfo
) -> Json:
    """Return the field changes that shift an offer that expired at `end_ms` to its next period."""
    periods = max(1, (now_ms - end_ms) // (repeat.every_s * 1000))
    # Preserve the local time of day, even across a daylight saving change.
    while (
        _shift_local_time(end_ms, span_s := _span_s(end_ms, repeat, periods, zone), zone) <= now_ms
    ):
        periods += 1

    def shift(at_ms: int) -> int:
        return _shift_local_time(at_ms, span_s, zone)

    changes: Json = {"amount": repeat.amount}
    changes |= {name: shift(fields[name]) for name in MOMENTS if fields.get(name) is not None}
    if fields["window"]:
        changes["window"] = {name: shift(at_ms) for name, at_ms in fields["window"].items()}
    if fields["price"].get("knots"):
        knots = [[shift(at_ms), minor] for at_ms, minor in fields["price"]["knots"]]
        changes["price"] = fields["price"] | {"knots": knots}
    return changes


def _span_s(end_ms: int, repeat: Repeat, times: int, zone: tzinfo) -> int:
    """Return the seconds from `end_ms` to the offer's expiry after `times` more occurrences."""
    months = months_in(repeat.every_s)
    if not months:
        return times * repeat.every_s
    end = from_ms(end_ms, zone)
    is_clamped = end.day == monthrange(end.year, end.month)[1] and repeat.day > end.day
    next_end = months_later(end, times * months, repeat.day if is_clamped else 0)
    return (next_end.date() - end.date()).days * _DAY_S


def _shift_local_time(at_ms: int, span_s: int, zone: tzinfo) -> int:
    days, seconds = divmod(span_s, _DAY_S)
    return to_ms(from_ms(at_ms, zone) + timedelta(days=days)) + seconds * 1000

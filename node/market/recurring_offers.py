"""Automatic relisting of recurring offers, returned goods and a lost device's listings.

An example of a recurring offer is eggs every Saturday, six per person. When such an offer expires,
it is relisted under its original ID, with the same amount and all its times shifted forward.
Reservations on the previous occurrence remain valid. Closing the offer ends the series.
"""

from __future__ import annotations

import logging
from calendar import monthrange
from collections.abc import Collection, Iterator, Mapping, Sequence
from datetime import timedelta, tzinfo
from pathlib import Path
from typing import Annotated, Final, NamedTuple

import msgspec
import trio
from msgspec import Meta

from passby.ledger.entry_drafts import Draft
from passby.ledger.lot_views import cell_until, said_in
from passby.node.clock import Clock
from passby.node.home.atomic_files import PrivateFile
from passby.node.market.limits import API_LOTS_MAX
from passby.node.market.listing import WholeAmount, draft_of, read_listed
from passby.node.market.offer_entries import (
    Lister,
    as_told,
    first_of,
    listed_anew,
    listing_of,
    names_return,
    put_by,
    replacing,
)
from passby.node.market.own_offers import OwnOffers
from passby.node.parsing.json_value import HexText, Json
from passby.node.parsing.lot_fields import MOMENTS
from passby.node.parsing.months import months_in, months_later
from passby.node.parsing.times import from_ms, local_zone, to_ms
from passby.node.storage.chains import Chains
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Offer
from passby.protocol.trade import Leg

REPEATS_MAX: Final = 256
"""Maximum number of recurring offers, which is enough for a farm's box scheme."""
REPEAT_MIN_S: Final = 3600
"""Minimum interval of a recurring offer, because each occurrence is an entry that peers store."""
REPEAT_CHECK_S: Final = 3600
"""Maximum seconds between checks for expired recurring offers: clocks jump and machines sleep."""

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


class Repeats:
    """Relists this device's recurring offers whenever they expire."""

    def __init__(self, path: Path | None, offers: OwnOffers, chains: Chains, clock: Clock) -> None:
        self._file = PrivateFile[dict[HexText, Repeat]](path, dict[HexText, Repeat], {})
        self._offers = offers
        self._chains = chains
        self._clock = clock
        self._wakeup = trio.Event()

    def held(self) -> dict[bytes, Repeat]:
        """Return the schedule of each recurring offer, by the offer's original ID."""
        return {bytes.fromhex(lot): repeat for lot, repeat in self._file.read().items()}

    def start(self, lot: bytes, every_s: int) -> bytes:
        """Make an offer recur every `every_s` seconds, and return its original ID.

        An interval that stands for whole months follows the calendar (see `parsing.months`).

        Raises:
            UsageError: the interval is shorter than `REPEAT_MIN_S` or longer than a year.
            RefusedError: the listing is not an offer of this device, is closed, or `REPEATS_MAX`
                offers already recur.
        """
        if not REPEAT_MIN_S <= every_s <= _EVERY_MAX_S:
            raise UsageError(
                "An offer can come again after an hour at the soonest, and within a year.",
                'Say for instance --every "1 week".',
            )
        record = self._chains.reader.record(self._offers.newest(lot))
        stock = None if record is None else self._chains.reader.lot(record.entry.id)
        if record is None or record.entry.author != self._chains.author or stock is None:
            raise RefusedError("This is no offer of yours.", "`passby book --own` lists them.")
        if stock.closed:
            raise RefusedError("This offer is closed.", "List it again first.")
        schedules, first = self._file.read(), self._offers.first(lot)
        if first.hex() not in schedules and len(schedules) >= REPEATS_MAX:
            raise RefusedError(
                _("{repeats_max} offers come again already.", repeats_max=REPEATS_MAX),
                "End one of them.",
            )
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
            raise RefusedError("This offer does not come again by itself.")
        self._file.write(
            {lot_hex: repeat for lot_hex, repeat in schedules.items() if lot_hex != first.hex()}
        )
        return first

    async def run(self) -> None:
        """Relist recurring offers as they expire, until cancelled."""
        while True:
            self._wakeup = trio.Event()
            try:
                next_ms = await self.look()
            except LocalError as error:
                log.warning("an offer waits to be listed again: %s", error)
                next_ms = None
            rest_s = float("inf") if next_ms is None else (next_ms - self._clock()) / 1000
            with trio.move_on_after(max(1, min(rest_s, REPEAT_CHECK_S))):
                await self._wakeup.wait()

    async def look(self) -> int | None:
        """Relist the expired recurring offers, and return the next expiry time, if there is one."""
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
                    log.warning("%s does not come again: %s", first.hex()[:12], error)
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


# Relisting of goods that were returned after a trade.
#
# Returned goods normally go back into the stock of the original offer. That is impossible if the
# offer has been edited, has ended or belongs to a lost device. A new offer then replaces it and
# refers to the return entry, so the goods are relisted only once and anyone can verify that.


class BackOnOffer:
    """Relists returned goods whose original offer can no longer take them back."""

    def __init__(self, own_offers: OwnOffers, lister: Lister) -> None:
        self._own = own_offers
        self._node = lister
        self._chains = lister.chains

    async def take_back(self, lot: bytes, amount: int, returned: bytes) -> bool:
        """Relist returned goods in a new offer, unless the original offer is still current.

        The caller must hold the lock `Chains.moving_stock`.

        Args:
            lot: the ID of the offer that the goods came from, published by this device or by a lost
                device of the user.
            amount: the quantity returned.
            returned: the ID of the entry that recorded the return.

        Returns:
            True if a new offer was published. False if nothing was done, because the goods can go
            back into the stock of `lot` itself.
        """
        if self._is_current(lot):
            return False
        record = self._chains.reader.record(self._own.newest(lot))
        assert record is not None
        me, now_ms = self._chains.author, self._node.clock()
        is_mine = record.entry.author == me
        stock = self._chains.reader.lot(record.entry.id) if is_mine else None
        if stock is not None and stock.closed:
            stock = None
        quantity = 0 if stock is None else stock.remaining + put_by(self._chains, me, stock)
        fields = listed_anew(record, now_ms) | {"amount": quantity + amount}
        if not is_mine:
            fields["thing"] = None  # the item entry belongs to the other device
        draft = draft_of(read_listed(fields), self._node.market.home, now_ms, as_told)
        replacement = replacing(draft, record, returned)
        if stock is None:
            await self._node.say([replacement])
        else:
            await self._own.replace(record, stock, replacement)
        return True

    def is_done(self, leg: Leg) -> bool:
        """Return whether a trade leg of the user's has no returned goods left to relist.

        That is the case if nothing was returned, if the goods are on offer again, or if they never
        will be: the offer was closed, was a ride, or is past its best-before date.
        """
        if leg.put_back is not None or leg.returned is None:
            return True
        if self._is_current(leg.lot):
            return False
        reader, newest = self._chains.reader, self._own.newest(leg.lot)
        payload, stock = said_in(reader.record(newest)), reader.lot(newest)
        if not isinstance(payload, Offer) or stock is None or stock.closed or payload.carriage:
            return True
        is_unexpired = payload.best_before_ms is None or payload.best_before_ms > self._node.clock()
        return not is_unexpired or names_return(self._chains, newest, leg.returned.id)

    def is_to_be_had(self, leg: Leg) -> bool:
        """Return whether a trade leg's returned goods were relisted and are still available.

        This works for any seller's offer, not only the user's.
        """
        newest = self._own.newest(leg.lot)
        stock = self._chains.reader.lot(newest)
        is_available = stock is not None and stock.remaining > 0 and not self._is_expired(newest)
        return is_available and (
            leg.put_back is not None
            or (leg.returned is not None and names_return(self._chains, newest, leg.returned.id))
        )

    def _is_current(self, lot: bytes) -> bool:
        """Return whether `lot` is a current, open offer of this device, even with no stock left."""
        record, stock = self._chains.reader.record(lot), self._chains.reader.lot(lot)
        return (
            record is not None
            and record.entry.author == self._chains.author
            and stock is not None
            and not stock.closed
            and not self._is_expired(lot)
            and self._own.newest(lot) == lot
        )

    def _is_expired(self, lot: bytes) -> bool:
        record = self._chains.reader.record(lot)
        return record is None or cell_until(record)[1] <= self._node.clock()


# Relisting of a lost device's listings by another device of the same user.
#
# Only the device that signed an offer can change its stock, so each offer is published again with
# `replaces` set to the old one. Users see one continuous offer under its original ID. Reserved
# quantities are carried over so that they can be reserved again.
#
# The ledger alone records which listings have been relisted, so the operation is safe to retry.


class LeftLot(NamedTuple):
    """An open offer or request that was orphaned by the loss of its device.

    Attributes:
        record: the newest version of the listing.
        free: the unreserved quantity of an offer, or 0 for a request.
        is_paused: whether the offer was paused.
        before: the IDs of all versions of the listing, including the newest.
    """

    record: Record
    free: int
    is_paused: bool
    before: frozenset[bytes]

    @property
    def is_offer(self) -> bool:
        """Whether the listing is an offer rather than a request."""
        return self.record.entry.body.type == EntryType.OFFER


def left_behind(
    chains: Chains, device: bytes, others: Collection[bytes], now_ms: int
) -> list[LeftLot]:
    """Return the open listings of a lost device that have not been relisted yet, oldest first.

    Args:
        chains: the ledger.
        device: the key of the user's lost device.
        others: the keys of the user's devices that may already have relisted some of them.
        now_ms: the current time, for skipping expired listings.
    """
    relisted = {
        payload.replaces
        for other in others
        if other != device
        for record in _listing_records(chains, other)
        if (payload := said_in(record)) is not None
    }
    versions: dict[bytes, list[Record]] = {}
    for record in _listing_records(chains, device):
        if (first := first_of(record)) is not None:
            versions.setdefault(first, []).append(record)
    candidates = (_left(chains, records) for records in versions.values())
    return [
        orphan
        for orphan in candidates
        if orphan is not None
        and not orphan.before & relisted
        and cell_until(orphan.record)[1] > now_ms
    ]


def _listing_records(chains: Chains, author: bytes) -> Iterator[Record]:
    """Yield the offer and request records in an author's chain, oldest first."""
    for record in reversed(chains.reader.log(author, None, chains.head_seq(author))):
        if record.entry.body.type in (EntryType.OFFER, EntryType.REQUEST):
            yield record


def _left(chains: Chains, records: Sequence[Record]) -> LeftLot | None:
    """Summarise a listing from all its versions, or return None if it is closed or sold out."""
    newest = records[-1]
    entry, version_ids = newest.entry, frozenset(record.entry.id for record in records)
    if entry.body.type == EntryType.REQUEST:
        is_withdrawn = bool(chains.reader.noted(EntryType.WITHDRAW, entry.id, entry.author))
        return None if is_withdrawn else LeftLot(newest, 0, is_paused=False, before=version_ids)
    stocks = [
        stock
        for version_id in version_ids
        if (stock := chains.reader.lot(version_id)) and not stock.closed
    ]
    newest_stock = next((stock for stock in stocks if stock.lot_id == entry.id), None)
    if newest_stock is None:
        return None
    paused = put_by(chains, entry.author, newest_stock)
    free = sum(stock.remaining for stock in stocks) + paused
    if not free and not any(stock.reserved for stock in stocks):
        return None
    return LeftLot(
        newest, free, is_paused=paused > 0 and not newest_stock.remaining, before=version_ids
    )


async def list_again(
    node: Lister, lots: Sequence[LeftLot], promised: Mapping[bytes, int]
) -> dict[bytes, Record]:
    """Relist a lost device's listings, and map each old version's ID to the new record.

    A listing that is no longer valid is logged and skipped.

    Args:
        node: the node that publishes the new listings.
        lots: the orphaned listings, from `left_behind`.
        promised: the quantities that will be reserved again, by the ID of any version. They are
            added to the relisted amount.
    """
    drafts: list[tuple[LeftLot, Draft]] = []
    for lot in lots:
        amount = lot.free + sum(promised.get(version_id, 0) for version_id in lot.before)
        if lot.is_offer and not amount:
            continue
        try:
            # The item entry that the offer referred to belongs to the lost device.
            listing = read_listed(listing_of(lot.record, amount) | {"thing": None})
            draft = draft_of(listing, node.market.home, node.clock(), as_told)
        except (RefusedError, UsageError) as error:
            # For example, its pickup window has passed. The user can still list it again manually.
            log.warning("%s is not listed again: %s", lot.record.entry.id.hex()[:12], error)
            continue
        drafts.append((lot, replacing(draft, lot.record)))
    listed: dict[bytes, Record] = {}
    for start in range(0, len(drafts), API_LOTS_MAX):
        batch = drafts[start : start + API_LOTS_MAX]
        records = await node.say([draft for _, draft in batch])
        for (lot, __), record in zip(batch, records, strict=True):
            listed |= dict.fromkeys(lot.before, record)
    return listed

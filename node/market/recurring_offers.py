"""Offers that come again: eggs every Saturday, six for each person.

Once such an offer is over, it is listed anew: the same amount, all its times moved on, under its
first id. What was promised of the last one stays promised. A close ends it for good.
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
"""Offers that come again by themselves: a farm's box scheme."""
REPEAT_MIN_S: Final = 3600
"""Between two times: each one is an entry that all neighbours keep."""
REPEAT_CHECK_S: Final = 3600
"""How often is looked whether one is over, at the least: a clock can jump, and machines sleep."""

_DAY_S: Final = 86_400
_EVERY_MAX_S: Final = 366 * _DAY_S
log = logging.getLogger(__name__)


class Repeat(msgspec.Struct, frozen=True):
    """How an offer comes again.

    Attributes:
        every_s: how long after the last time, in seconds.
        amount: how much there is each time, in the offer's unit.
        day: of the month on which it was over first, as every month does not have it.
    """

    every_s: Annotated[int, Meta(ge=1, le=_EVERY_MAX_S)]
    amount: WholeAmount
    day: Annotated[int, Meta(ge=0, le=31)] = 0


class Repeats:
    """Lists own offers anew once they are over."""

    def __init__(self, path: Path | None, offers: OwnOffers, chains: Chains, clock: Clock) -> None:
        self._file = PrivateFile[dict[HexText, Repeat]](path, dict[HexText, Repeat], {})
        self._offers = offers
        self._chains = chains
        self._clock = clock
        self._news = trio.Event()

    def held(self) -> dict[bytes, Repeat]:
        """Return how each offer comes again, by its first id."""
        return {bytes.fromhex(lot): repeat for lot, repeat in self._file.read().items()}

    def start(self, lot: bytes, every_s: int) -> bytes:
        """Have an own offer come again, `every_s` after the last time; return its first id.

        What stands for months is counted by the calendar; see `formats.months`.

        Raises:
            UsageError: more often than REPEAT_MIN_S.
            RefusedError: not an own offer, closed, or too many come again already.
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
        held, first = self._file.read(), self._offers.first(lot)
        if first.hex() not in held and len(held) >= REPEATS_MAX:
            raise RefusedError(
                _("{repeats_max} offers come again already.", repeats_max=REPEATS_MAX),
                "End one of them.",
            )
        left = stock.remaining + stock.reserved
        day = from_ms(cell_until(record)[1], local_zone()).day
        self._file.write({**held, first.hex(): Repeat(every_s, max(left, 1), day)})
        self._news.set()
        return first

    def stop(self, lot: bytes) -> bytes:
        """Let this time be the last; return the offer's first id."""
        first = self._offers.first(lot)
        held = self._file.read()
        if first.hex() not in held:
            raise RefusedError("This offer does not come again by itself.")
        self._file.write({kept: repeat for kept, repeat in held.items() if kept != first.hex()})
        return first

    async def run(self) -> None:
        """List anew what is over, until cancelled."""
        while True:
            self._news = trio.Event()
            try:
                next_ms = await self.look()
            except LocalError as error:
                log.warning("an offer waits to be listed again: %s", error)
                next_ms = None
            rest_s = float("inf") if next_ms is None else (next_ms - self._clock()) / 1000
            with trio.move_on_after(max(1, min(rest_s, REPEAT_CHECK_S))):
                await self._news.wait()

    async def look(self) -> int | None:
        """List anew what is over; return when the next offer will be."""
        ends = []
        for first, repeat in self.held().items():
            record = self._chains.reader.record(self._offers.newest(first))
            stock = None if record is None else self._chains.reader.lot(record.entry.id)
            if record is None or stock is None or stock.closed:
                self.stop(first)
                continue
            end_ms = cell_until(record)[1]
            if end_ms <= self._clock():
                try:
                    said = listing_of(record, 0)
                    changes = _moved_on(said, end_ms, repeat, self._clock(), local_zone())
                    await self._offers.change(first, changes)
                except (RefusedError, UsageError) as error:
                    log.warning("%s does not come again: %s", first.hex()[:12], error)
                    continue  # the others do
                end_ms = changes["until_ms"]
            ends.append(end_ms)
        return min(ends, default=None)


def _moved_on(said: Json, end_ms: int, repeat: Repeat, now_ms: int, zone: tzinfo) -> Json:
    """Return what changes in an offer that was over at `end_ms` and comes again."""
    times = max(1, (now_ms - end_ms) // (repeat.every_s * 1000))
    # The hour of the day stays, also where clocks were put forward or back in between.
    while _later(end_ms, span_s := _span_s(end_ms, repeat, times, zone), zone) <= now_ms:
        times += 1

    def later(at_ms: int) -> int:
        return _later(at_ms, span_s, zone)

    changes: Json = {"amount": repeat.amount}
    changes |= {name: later(said[name]) for name in MOMENTS if said.get(name) is not None}
    if said["window"]:
        changes["window"] = {name: later(at_ms) for name, at_ms in said["window"].items()}
    if said["price"].get("knots"):
        knots = [[later(at_ms), minor] for at_ms, minor in said["price"]["knots"]]
        changes["price"] = said["price"] | {"knots": knots}
    return changes


def _span_s(end_ms: int, repeat: Repeat, times: int, zone: tzinfo) -> int:
    """Return how long after `end_ms` an offer is over that has come again so many times."""
    months = months_in(repeat.every_s)
    if not months:
        return times * repeat.every_s
    end = from_ms(end_ms, zone)
    is_cut = end.day == monthrange(end.year, end.month)[1] and repeat.day > end.day
    then = months_later(end, times * months, repeat.day if is_cut else 0)
    return (then.date() - end.date()).days * _DAY_S


def _later(at_ms: int, span_s: int, zone: tzinfo) -> int:
    days, seconds = divmod(span_s, _DAY_S)
    return to_ms(from_ms(at_ms, zone) + timedelta(days=days)) + seconds * 1000


# What came back from a trade, on offer again: where it was, or in a new offer where that is over.
#
# A lot that its lister has changed since, that has ended, or that a lost device has listed takes
# nothing back. Then a new offer takes its place, and names the return that brought the goods: so
# they are offered once, and everybody sees that they are.


class BackOnOffer:
    """Offers again what came back."""

    def __init__(self, own_offers: OwnOffers, lister: Lister) -> None:
        self._own = own_offers
        self._node = lister
        self._chains = lister.chains

    async def take_back(self, lot: bytes, amount: int, returned: bytes) -> bool:
        """Offer again what came back of a lot of this person, if that is over or was changed.

        The caller holds `Chains.moving_stock`.

        Args:
            lot: what it was handed over from, by this device or a lost one.
            amount: how much came back.
            returned: the entry that brought it.

        Returns:
            False where it can be put back into `lot` itself, and nothing was done.
        """
        if self._is_on(lot):
            return False
        record = self._chains.reader.record(self._own.newest(lot))
        assert record is not None
        me, now_ms = self._chains.author, self._node.clock()
        is_mine = record.entry.author == me
        stock = self._chains.reader.lot(record.entry.id) if is_mine else None
        if stock is not None and stock.closed:
            stock = None
        left = 0 if stock is None else stock.remaining + put_by(self._chains, me, stock)
        said = listed_anew(record, now_ms) | {"amount": left + amount}
        if not is_mine:
            said["thing"] = None  # it is the other device's
        draft = draft_of(read_listed(said), self._node.market.home, now_ms, as_told)
        new = replacing(draft, record, returned)
        if stock is None:
            await self._node.say([new])
        else:
            await self._own.replace(record, stock, new)
        return True

    def is_done(self, leg: Leg) -> bool:
        """Tell whether what came back of a lot of this person is on offer again, or never will be.

        Its owner may have taken it off for good, a ride is over, and food has gone off.
        """
        if leg.put_back is not None or leg.returned is None:
            return True
        if self._is_on(leg.lot):
            return False
        reader, newest = self._chains.reader, self._own.newest(leg.lot)
        said, stock = said_in(reader.record(newest)), reader.lot(newest)
        if not isinstance(said, Offer) or stock is None or stock.closed or said.carriage:
            return True
        is_good = said.best_before_ms is None or said.best_before_ms > self._node.clock()
        return not is_good or names_return(self._chains, newest, leg.returned.id)

    def is_to_be_had(self, leg: Leg) -> bool:
        """Tell whether what came back of anybody's lot was offered again, and is there still."""
        newest = self._own.newest(leg.lot)
        stock = self._chains.reader.lot(newest)
        is_there = stock is not None and stock.remaining > 0 and not self._is_over(newest)
        return is_there and (
            leg.put_back is not None
            or (leg.returned is not None and names_return(self._chains, newest, leg.returned.id))
        )

    def _is_on(self, lot: bytes) -> bool:
        """Tell whether an own lot is on the market as it is, be it that nothing is left of it."""
        record, stock = self._chains.reader.record(lot), self._chains.reader.lot(lot)
        return (
            record is not None
            and record.entry.author == self._chains.author
            and stock is not None
            and not stock.closed
            and not self._is_over(lot)
            and self._own.newest(lot) == lot
        )

    def _is_over(self, lot: bytes) -> bool:
        record = self._chains.reader.record(lot)
        return record is None or cell_until(record)[1] <= self._node.clock()


# What a lost device has left on offer, listed again by another device of the same person.
#
# An offer can be moved only by the device that signed it, so each is listed anew, as one that
# `replaces` the old: people see one offer go on, under its first id. What was promised of it comes
# along, to be promised again.
#
# The ledger alone says what was listed again, so this can be tried any number of times.


class LeftLot(NamedTuple):
    """An offer or request that nobody looks after any more.

    Attributes:
        record: how it was said last.
        free: how much of an offer is not promised; 0 of a request.
        is_paused: whether nobody was to ask for it.
        before: the ids under which it has stood, this one too.
    """

    record: Record
    free: int
    is_paused: bool
    before: frozenset[bytes]

    @property
    def is_offer(self) -> bool:
        """Whether it is an offer, and no request."""
        return self.record.entry.body.type == EntryType.OFFER


def left_behind(
    chains: Chains, device: bytes, others: Collection[bytes], now_ms: int
) -> list[LeftLot]:
    """Return what `device` still has on offer or asks for, the oldest first.

    Args:
        chains: what is held.
        device: another device of this person.
        others: the person's devices that may have listed some of it again.
        now_ms: the time.
    """
    taken = {
        said.replaces
        for other in others
        if other != device
        for record in _opened_by(chains, other)
        if (said := said_in(record)) is not None
    }
    same: dict[bytes, list[Record]] = {}
    for record in _opened_by(chains, device):
        if (first := first_of(record)) is not None:
            same.setdefault(first, []).append(record)
    found = (_left(chains, records) for records in same.values())
    return [
        left
        for left in found
        if left is not None and not left.before & taken and cell_until(left.record)[1] > now_ms
    ]


def _opened_by(chains: Chains, author: bytes) -> Iterator[Record]:
    """Yield the offers and requests of a chain, the oldest first."""
    for record in reversed(chains.reader.log(author, None, chains.head_seq(author))):
        if record.entry.body.type in (EntryType.OFFER, EntryType.REQUEST):
            yield record


def _left(chains: Chains, records: Sequence[Record]) -> LeftLot | None:
    """Return what is left of a lot, given all it has been; None if it is closed or sold out."""
    newest = records[-1]
    entry, before = newest.entry, frozenset(record.entry.id for record in records)
    if entry.body.type == EntryType.REQUEST:
        is_over = bool(chains.reader.noted(EntryType.WITHDRAW, entry.id, entry.author))
        return None if is_over else LeftLot(newest, 0, is_paused=False, before=before)
    stocks = [stock for one in before if (stock := chains.reader.lot(one)) and not stock.closed]
    now = next((stock for stock in stocks if stock.lot_id == entry.id), None)
    if now is None:
        return None
    paused = put_by(chains, entry.author, now)
    free = sum(stock.remaining for stock in stocks) + paused
    if not free and not any(stock.reserved for stock in stocks):
        return None
    return LeftLot(newest, free, is_paused=paused > 0 and not now.remaining, before=before)


async def list_again(
    node: Lister, lots: Sequence[LeftLot], promised: Mapping[bytes, int]
) -> dict[bytes, Record]:
    """List what was left, and return by each old id the record that stands in its place.

    Args:
        node: lists it.
        lots: as `left_behind` gives them.
        promised: how much of a lot, by any of its ids, is to be promised again.
    """
    drafts: list[tuple[LeftLot, Draft]] = []
    for lot in lots:
        amount = lot.free + sum(promised.get(one, 0) for one in lot.before)
        if lot.is_offer and not amount:
            continue
        try:
            # The thing that it named is the other device's.
            said = read_listed(listing_of(lot.record, amount) | {"thing": None})
            draft = draft_of(said, node.market.home, node.clock(), as_told)
        except (RefusedError, UsageError) as error:
            # Its hours are over, for example: its person may offer it as something else.
            log.warning("%s is not listed again: %s", lot.record.entry.id.hex()[:12], error)
            continue
        drafts.append((lot, replacing(draft, lot.record)))
    listed: dict[bytes, Record] = {}
    for start in range(0, len(drafts), API_LOTS_MAX):
        some = drafts[start : start + API_LOTS_MAX]
        records = await node.say([draft for _, draft in some])
        for (lot, __), record in zip(some, records, strict=True):
            listed |= dict.fromkeys(lot.before, record)
    return listed

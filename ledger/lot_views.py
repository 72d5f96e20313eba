"""Open lots and requests as typed records, for the book and for people to read.

A payload is bytes from a peer that nobody has read yet when its entry is stored. What cannot
be read is passed over and counted, so that one bad offer hides nothing but itself.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

import msgspec

from passby.ledger.merkle import BLOCK
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.store_types import HeldLot, Stored
from passby.protocol.entry import Entry, Record, parse_entry
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import verify
from passby.protocol.limits import RUN_MAX
from passby.protocol.payloads import Offer, Request, decode_payload
from passby.protocol.stock_accounting import LotStock, Reserve, StockBreach, apply, carries_stock


class OpenLot(msgspec.Struct, frozen=True, gc=False):
    """An offer that can be proposed for: `remaining` is in `offer.unit`."""

    id: bytes
    author: bytes
    seq: int
    at_ms: int
    topic_cell: int
    until_ms: int
    offer: Offer
    remaining: int
    reserved: int


class OpenRequest(msgspec.Struct, frozen=True, gc=False):
    """A request that has not run out."""

    id: bytes
    author: bytes
    seq: int
    at_ms: int
    topic_cell: int
    until_ms: int
    request: Request


@dataclass(slots=True)
class Skipped:
    """What a fold passed over: payloads not held (or erased), and ones that cannot be read."""

    absent: int = 0
    unreadable: int = 0


def open_lot(record: Record, stock: LotStock) -> OpenLot | None:
    """Return the lot that an offer's record opened; None while its payload is not held."""
    if record.payload is None:
        return None
    entry = record.entry
    cell, until_ms = cell_until(record)
    return OpenLot(
        id=entry.id,
        author=entry.author,
        seq=entry.seq,
        at_ms=entry.at_ms,
        topic_cell=cell,
        until_ms=until_ms,
        offer=decode_payload(record.payload, Offer),
        remaining=stock.remaining,
        reserved=stock.reserved,
    )


def open_request(record: Record) -> OpenRequest | None:
    """Return the request in a request's record; None while its payload is not held."""
    if record.payload is None:
        return None
    entry = record.entry
    cell, until_ms = cell_until(record)
    return OpenRequest(
        id=entry.id,
        author=entry.author,
        seq=entry.seq,
        at_ms=entry.at_ms,
        topic_cell=cell,
        until_ms=until_ms,
        request=decode_payload(record.payload, Request),
    )


def open_lots(held: Iterable[HeldLot], skipped: Skipped) -> Iterator[OpenLot]:
    """Yield what `SqliteReader.open_lots` gave as typed records."""
    for found in held:
        try:
            lot = open_lot(found.record, found.stock)
        except RemoteError:
            skipped.unreadable += 1
            continue
        if lot is None:
            skipped.absent += 1
        else:
            yield lot


def open_requests(held: Iterable[Record], skipped: Skipped) -> Iterator[OpenRequest]:
    """Yield what `SqliteReader.open_requests` gave as typed records."""
    for record in held:
        try:
            request = open_request(record)
        except RemoteError:
            skipped.unreadable += 1
            continue
        if request is None:
            skipped.absent += 1
        else:
            yield request


def said_in(record: Record | None) -> Offer | Request | None:
    """Return what an offer's or request's record says, as far as it is held and can be read."""
    if record is None or record.payload is None:
        return None
    try:
        match record.entry.body.type:
            case EntryType.OFFER:
                return decode_payload(record.payload, Offer)
            case EntryType.REQUEST:
                return decode_payload(record.payload, Request)
            case _:
                return None
    except RemoteError:
        return None


def cell_until(record: Record) -> tuple[int, int]:
    """Return (topic cell, last day in ms) of an offer's or request's record."""
    facts = record.entry.body.facts
    if len(facts) == 2 and isinstance(facts[0], int) and isinstance(facts[1], int):
        return facts[0], facts[1]
    raise RemoteError(Code.BAD_FIELD, "neither an offer nor a request")


def updates_of(reader: SqliteReader, kind: EntryType, author: bytes, most: int) -> Iterator[Record]:
    """Yield an author's genesis, then each entry of `kind` that takes the place of the one before.

    Args:
        reader: the ledger.
        kind: one of NOTED_TYPES of which each entry names the one before, like MAILBOX.
        author: whose.
        most: how many such entries count.
    """
    found = [genesis] if (genesis := reader.record_at(author, 1)) is not None else []
    for _ in range(most + 1):
        if not found:
            return
        yield found[0]
        found = reader.noted(kind, found[0].entry.id, author)


# What is left of one lot, counted again from its author's signed entries.
#
# Nothing is believed because it was stored: not the sums, not that an entry was checked when it
# came. Every entry from the offer on is read, so that none of the lot's can have been left out, and
# must name the one before it. Those of the lot must be signed, themselves or by what links to them.


class CountFault(StrEnum):
    """Why nothing can be said of what is left."""

    DAMAGED = "damaged"
    """An entry on this disk is not the one that was signed."""
    MISSING = "missing"
    """Entries are not there that should be."""
    PRUNED = "pruned"
    """Entries of the lot were let go of on purpose: what they came to is all there is."""
    FALSE = "false"
    """The author has signed sums that do not follow from each other."""


class CountKind(StrEnum):
    """What a line of the count says of its amount."""

    LISTED = "listed"
    ADDED = "added"
    TAKEN_OFF = "taken_off"
    SET_ASIDE = "set_aside"
    HANDED_OVER = "handed_over"


class CountedLine(msgspec.Struct, frozen=True):
    """So much was put up, came or went, at that time by the author's clock."""

    kind: CountKind
    amount: int
    at_ms: int


class LotCounted(msgspec.Struct, frozen=True):
    """What a count came to.

    Attributes:
        lines: by time; what was set aside and let go of again is left out.
        left: what they come to.
        signatures: how many entries of the lot were checked by their own signature.
        fault: why the rest means nothing, if it does not.
    """

    lines: tuple[CountedLine, ...]
    left: int
    signatures: int
    fault: CountFault | None = None


_CHANGES: Final = frozenset({EntryType.ADJUST, EntryType.CLOSE})


class LotCount:
    """Counts one lot while its chain is read, a piece at a time.

    Args:
        offer: the entry that has opened the lot.
        head_seq: the last entry of the chain.
    """

    def __init__(self, offer: Entry, head_seq: int) -> None:
        self.next_seq = offer.seq
        """The place from which the chain is read next."""
        self._author = offer.author
        self._offer_id = offer.id
        self._lot_seq = offer.seq
        self._head_seq = head_seq
        self._lot: LotStock | None = None
        self._reserves: dict[int, tuple[Reserve, int]] = {}
        """Open reserves of the lot by seq, each with its time."""
        self._lines: list[CountedLine] = []
        self._signatures = 0
        self._unsigned = False
        """Whether an entry of the lot waits for a signature of one that links to it."""
        self._last: Entry | None = None
        self._fault: CountFault | None = None

    def read(self, reader: SqliteReader) -> bool:
        """Count the next entries; return whether there are more."""
        if self._fault or self.next_seq > self._head_seq:
            return False
        found = reader.stored(
            self._author, self.next_seq, min(RUN_MAX, self._head_seq - self.next_seq + 1)
        )
        if found:
            self.take(found)
            return True
        pruned = reader.pruned(self._author)
        if self._lot_seq in pruned.lots:
            self._fault = CountFault.PRUNED
        elif self.next_seq + BLOCK - 1 in pruned.blocks:
            self._settle()
            self._last = None
            self.next_seq += BLOCK
            return True
        else:
            self._fault = CountFault.MISSING
        return False

    def take(self, found: Sequence[Stored]) -> None:
        """Count entries that lie in a row from `next_seq` on."""
        for seq, raw, *_ in found:
            try:
                entry = parse_entry(raw)
            # A flipped bit can give a column another type than its table has.
            except (RemoteError, TypeError):
                self._fault = CountFault.DAMAGED
                return
            is_next = entry.author == self._author and entry.seq == seq == self.next_seq
            if not is_next or (self._last is not None and entry.body.prev != self._last.id):
                self._fault = CountFault.DAMAGED
                return
            self.next_seq += 1
            self._last = entry
            if carries_stock(entry) and entry.body.stock[0] == self._lot_seq:
                self._count(entry)
            elif self._unsigned and verify(self._author, entry.raw):
                self._unsigned = False
            if self._fault:
                return

    def end(self) -> LotCounted:
        """Return what all that was read comes to."""
        self._settle()
        if self._fault is None and (self._lot is None or self.next_seq <= self._head_seq):
            self._fault = CountFault.MISSING
        if self._fault:
            return LotCounted((), 0, self._signatures, self._fault)
        held = [
            CountedLine(CountKind.SET_ASIDE, reserve.amount, at_ms)
            for reserve, at_ms in self._reserves.values()
        ]
        lines = sorted([*self._lines, *held], key=lambda line: line.at_ms)
        return LotCounted(tuple(lines), self._lot.remaining if self._lot else 0, self._signatures)

    def _settle(self) -> None:
        """Nothing more links to what was read: it must be signed by now."""
        if self._unsigned:
            self._fault = self._fault or CountFault.DAMAGED

    def _count(self, entry: Entry) -> None:
        if verify(self._author, entry.raw):
            self._signatures += 1
            self._unsigned = False
        else:
            self._unsigned = True
        before, body = self._lot, entry.body
        reserve, _ = self._reserves.get(body.stock[2], (None, 0))
        step = apply(before, reserve, entry)
        if isinstance(step, StockBreach):
            # Only who has signed the wrong sum is to blame for it.
            self._fault = CountFault.DAMAGED if self._unsigned else CountFault.FALSE
            return
        if step.lot.lot_id != self._offer_id:
            self._fault = CountFault.DAMAGED
            return
        self._lot = step.lot
        amount, kind = body.stock[3], body.type
        if step.reserve is not None:
            if kind == EntryType.RESERVE:
                self._reserves[entry.seq] = step.reserve, entry.at_ms
                return
            del self._reserves[step.reserve.seq]
            if kind == EntryType.HANDOVER:
                self._lines.append(CountedLine(CountKind.HANDED_OVER, amount, entry.at_ms))
        elif before is None:
            self._lines.append(CountedLine(CountKind.LISTED, amount, entry.at_ms))
        elif kind in _CHANGES and amount:
            is_more = step.lot.remaining > before.remaining
            change = CountKind.ADDED if is_more else CountKind.TAKEN_OFF
            self._lines.append(CountedLine(change, amount, entry.at_ms))

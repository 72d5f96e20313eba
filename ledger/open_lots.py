"""Decode open offers and requests into typed records, and recount an offer's stock.

Payloads come from peers and are not parsed when their entry is stored. Unreadable payloads are
skipped and counted, so that one bad offer does not hide the others.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from functools import lru_cache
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

_OFFERS_CACHED: Final = 512
"""Number of decoded offers to cache, enough for one batch of an import.

After a commit, several subscribers decode each new offer.
"""


@lru_cache(maxsize=_OFFERS_CACHED)
def _decode_offer(payload: bytes) -> Offer:
    return decode_payload(payload, Offer)


class OpenLot(msgspec.Struct, frozen=True, gc=False):
    """An open offer for which buyers can propose a trade. `remaining` is in `offer.unit`."""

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
    """A request that has not expired, with its decoded payload."""

    id: bytes
    author: bytes
    seq: int
    at_ms: int
    topic_cell: int
    until_ms: int
    request: Request


@dataclass(slots=True)
class Skipped:
    """Counts of listings skipped because their payload is absent (or erased) or unreadable."""

    absent: int = 0
    unreadable: int = 0


def open_lot(record: Record, stock: LotStock) -> OpenLot | None:
    """Decode an offer's record into an `OpenLot`, or return None if its payload is absent.

    Raises:
        RemoteError: the record is not a well-formed offer.
    """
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
        offer=_decode_offer(record.payload),
        remaining=stock.remaining,
        reserved=stock.reserved,
    )


def open_request(record: Record) -> OpenRequest | None:
    """Decode a request's record into an `OpenRequest`, or return None if its payload is absent.

    Raises:
        RemoteError: the record is not a well-formed request.
    """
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
    """Decode the results of `SqliteReader.open_lots`, counting failures in `skipped`."""
    for stored_lot in held:
        try:
            lot = open_lot(stored_lot.record, stored_lot.stock)
        except RemoteError:
            skipped.unreadable += 1
            continue
        if lot is None:
            skipped.absent += 1
        else:
            yield lot


def open_requests(held: Iterable[Record], skipped: Skipped) -> Iterator[OpenRequest]:
    """Decode the results of `SqliteReader.open_requests`, counting failures in `skipped`."""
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
    """Return the decoded payload of an offer or request, or None if absent or unreadable.

    Also returns None for other entry types.
    """
    if record is None or record.payload is None:
        return None
    try:
        match record.entry.body.type:
            case EntryType.OFFER:
                return _decode_offer(record.payload)
            case EntryType.REQUEST:
                return decode_payload(record.payload, Request)
            case _:
                return None
    except RemoteError:
        return None


def cell_until(record: Record) -> tuple[int, int]:
    """Return a listing record's gossip topic cell and its expiry in Unix milliseconds."""
    facts = record.entry.body.facts
    if len(facts) == 2 and isinstance(facts[0], int) and isinstance(facts[1], int):
        return facts[0], facts[1]
    raise RemoteError(Code.BAD_FIELD, "neither an offer nor a request")


def updates_of(reader: SqliteReader, kind: EntryType, author: bytes, most: int) -> Iterator[Record]:
    """Yield an author's genesis, then each successive update of one entry type, oldest first.

    Args:
        reader: the ledger.
        kind: one of the `NOTED_TYPES` in which each entry refers to the one it replaces, such as
            MAILBOX.
        author: the author of the chain.
        most: the maximum number of updates to follow.
    """
    successors = [genesis] if (genesis := reader.record_at(author, 1)) is not None else []
    for _ in range(most + 1):
        if not successors:
            return
        yield successors[0]
        successors = reader.noted(kind, successors[0].entry.id, author)


# Recount the available stock of one offer from its author's signed entries.
#
# Neither the stored totals nor the stored "signature checked" flags are trusted. Every entry from
# the offer onwards is read and must link to its predecessor, so none of the offer's entries can be
# left out. Each of the offer's entries must be authenticated by its own signature or that of a
# later entry.


class CountFault(StrEnum):
    """The reason why an offer's stock could not be recounted."""

    DAMAGED = "damaged"
    """A stored entry differs from the entry that was signed."""
    MISSING = "missing"
    """Entries that should be stored are missing."""
    PRUNED = "pruned"
    """Some of the offer's entries were pruned, so only the stored totals remain."""
    FALSE = "false"
    """The author signed stock totals that break the stock rules."""


class CountKind(StrEnum):
    """The kind of stock change in one line of a recount."""

    LISTED = "listed"
    ADDED = "added"
    TAKEN_OFF = "taken_off"
    SET_ASIDE = "set_aside"
    HANDED_OVER = "handed_over"


class CountedLine(msgspec.Struct, frozen=True):
    """One stock change in a recount: its kind, its quantity and the author's timestamp."""

    kind: CountKind
    amount: int
    at_ms: int


class LotCounted(msgspec.Struct, frozen=True):
    """The result of recounting an offer's stock.

    Attributes:
        lines: the stock changes in time order. Reservations appear only while they are open.
        left: the quantity still available.
        signatures: the number of the offer's entries whose own signature was verified.
        fault: the reason why the recount failed, or None. If set, `lines` and `left` are
            meaningless.
    """

    lines: tuple[CountedLine, ...]
    left: int
    signatures: int
    fault: CountFault | None = None


_ADJUSTMENT_TYPES: Final = frozenset({EntryType.ADJUST, EntryType.CLOSE})


class LotCount:
    """Recounts one offer's stock incrementally. Call `read` until it returns False, then `end`.

    Args:
        offer: the offer entry.
        head_seq: the seq of the chain's last entry.
    """

    def __init__(self, offer: Entry, head_seq: int) -> None:
        self.next_seq = offer.seq
        """The seq of the next entry to read."""
        self._author = offer.author
        self._offer_id = offer.id
        self._lot_seq = offer.seq
        self._head_seq = head_seq
        self._lot: LotStock | None = None
        self._reserves: dict[int, tuple[Reserve, int]] = {}
        """The offer's open reservations by seq, each with its timestamp."""
        self._lines: list[CountedLine] = []
        self._signatures = 0
        self._awaits_signature = False
        """Whether one of the offer's entries still needs a later signature to authenticate it."""
        self._last: Entry | None = None
        self._fault: CountFault | None = None

    def read(self, reader: SqliteReader) -> bool:
        """Read and count the next run of entries. Return whether to call `read` again."""
        if self._fault or self.next_seq > self._head_seq:
            return False
        rows = reader.stored(
            self._author, self.next_seq, min(RUN_MAX, self._head_seq - self.next_seq + 1)
        )
        if rows:
            self.take(rows)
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
        """Count consecutive stored entries, which must start at `next_seq`."""
        for seq, raw, *_ in found:
            try:
                entry = parse_entry(raw)
            # A flipped bit can make a column return a value of the wrong type.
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
                self._apply_entry(entry)
            elif self._awaits_signature and verify(self._author, entry.raw):
                self._awaits_signature = False
            if self._fault:
                return

    def end(self) -> LotCounted:
        """Finish the recount and return its result."""
        self._settle()
        if self._fault is None and (self._lot is None or self.next_seq <= self._head_seq):
            self._fault = CountFault.MISSING
        if self._fault:
            return LotCounted((), 0, self._signatures, self._fault)
        reserved_lines = [
            CountedLine(CountKind.SET_ASIDE, reserve.amount, at_ms)
            for reserve, at_ms in self._reserves.values()
        ]
        lines = sorted([*self._lines, *reserved_lines], key=lambda line: line.at_ms)
        return LotCounted(tuple(lines), self._lot.remaining if self._lot else 0, self._signatures)

    def _settle(self) -> None:
        """Record damage if an entry is still unauthenticated and no later entry can link to it."""
        if self._awaits_signature:
            self._fault = self._fault or CountFault.DAMAGED

    def _apply_entry(self, entry: Entry) -> None:
        if verify(self._author, entry.raw):
            self._signatures += 1
            self._awaits_signature = False
        else:
            self._awaits_signature = True
        previous_stock, body = self._lot, entry.body
        reserve, _ = self._reserves.get(body.stock[2], (None, 0))
        step = apply(previous_stock, reserve, entry)
        if isinstance(step, StockBreach):
            # Blame the author only if the wrong totals have a valid signature.
            self._fault = CountFault.DAMAGED if self._awaits_signature else CountFault.FALSE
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
        elif previous_stock is None:
            self._lines.append(CountedLine(CountKind.LISTED, amount, entry.at_ms))
        elif kind in _ADJUSTMENT_TYPES and amount:
            is_increase = step.lot.remaining > previous_stock.remaining
            change = CountKind.ADDED if is_increase else CountKind.TAKEN_OFF
            self._lines.append(CountedLine(change, amount, entry.at_ms))

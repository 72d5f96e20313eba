"""The user's ended listings, prepared for relisting."""

from __future__ import annotations

import heapq
from collections.abc import Collection, Iterator
from typing import Final, Literal, NamedTuple

import msgspec

from passby.ledger.open_lots import cell_until, said_in
from passby.node.market.listing_edit_entries import listing_of, paused_amount
from passby.node.market.passing_requests import has_passing_terms
from passby.node.parsing.json_value import Json
from passby.node.parsing.lot_fields import MOMENTS
from passby.node.storage.chains import Chains
from passby.protocol.entry import Record
from passby.protocol.entry_types import PLACED_TYPES, EntryType
from passby.protocol.errors import LocalError
from passby.protocol.payloads import Request
from passby.protocol.stock_accounting import LotStock

ENTRIES_READ_MAX: Final = 1_000
"""Maximum number of this device's latest entries that are scanned for ended listings.

This is about a year's worth for a household. The scan blocks the event loop for about 20 ms.
"""
_PAGE_SIZE: Final = 250

Why = Literal["over", "gone", "closed"]
"""The reason a listing ended: it expired ("over"), sold out ("gone") or its owner "closed" it."""


class EndedLot(NamedTuple):
    """One of the user's listings that is no longer on the market.

    Attributes:
        first: the listing's original ID.
        why: the reason it ended.
        lot: the local API input that would relist it.
    """

    first: bytes
    why: Why
    lot: Json


def ended(chains: Chains, now_ms: int, *, _devices: Collection[bytes] = ()) -> Iterator[EndedLot]:
    """Yield this device's recently ended offers and requests, newest first.

    Only the latest `ENTRIES_READ_MAX` entries are scanned. Versions that were replaced by an edit,
    and listings whose payload has been erased, are skipped. A request along a route is yielded
    once, when it has ended in all of its cells.
    """
    seen: set[bytes] = set()
    trips: set[tuple[int, str]] = set()
    listings = (_own_listings(chains, device) for device in sorted({chains.author, *_devices}))
    for record, stock in heapq.merge(*listings, key=lambda pair: -pair[0].entry.at_ms):
        first = _original_id(record)
        if first in seen:
            continue  # replaced by a newer version
        seen.add(first)
        request = said_in(record) if record.entry.body.type == EntryType.REQUEST else None
        if isinstance(request, Request) and has_passing_terms(request):
            if (record.entry.at_ms, request.name) in trips:
                continue  # the newest copy is for the end of the route, and stands for all
            trips.add((record.entry.at_ms, request.name))
        reason = _end_reason(chains, record, stock, now_ms)
        if reason is None:
            continue
        try:
            lot = listed_anew(record, now_ms)
        except LocalError:  # the payload was erased
            continue
        yield EndedLot(first, reason, lot)


class _Version(msgspec.Struct, gc=False):
    """The one field of a listing's payload that is needed to skip it."""

    first: bytes | None = None


_decode_version = msgspec.msgpack.Decoder(_Version).decode


def _original_id(record: Record) -> bytes:
    """Return an own listing's original ID without validating the payload, which is much slower."""
    try:
        return _decode_version(record.payload or b"").first or record.entry.id
    except msgspec.MsgspecError:
        return record.entry.id


def _own_listings(chains: Chains, device: bytes) -> Iterator[tuple[Record, LotStock | None]]:
    """Yield the listings among a device's latest entries, newest first, with their stock."""
    before_seq: int | None = None
    for _ in range(ENTRIES_READ_MAX // _PAGE_SIZE):
        records = chains.reader.log(device, before_seq, _PAGE_SIZE)
        listings = {
            (device, record.entry.seq): record
            for record in records
            if record.entry.body.type in PLACED_TYPES
        }
        stocks = chains.reader.lots_at(listings)
        yield from ((record, stocks.get(position)) for position, record in listings.items())
        if len(records) < _PAGE_SIZE:
            return
        before_seq = records[-1].entry.seq


def _end_reason(chains: Chains, record: Record, stock: LotStock | None, now_ms: int) -> Why | None:
    entry = record.entry
    is_over = cell_until(record)[1] <= now_ms
    if entry.body.type == EntryType.REQUEST:
        is_closed = bool(chains.reader.noted(EntryType.WITHDRAW, entry.id, entry.author))
        return "closed" if is_closed else "over" if is_over else None
    if stock is None or stock.closed:
        return "closed"
    if (
        not stock.remaining
        and not stock.reserved
        and not paused_amount(chains, entry.author, stock)
    ):
        return "gone"
    return "over" if is_over else None


def listed_anew(record: Record, now_ms: int) -> Json:
    """Return the local API input for relisting a listing, without its expiry or any past times.

    Raises:
        RefusedError: the payload is missing or unreadable.
    """
    stock = record.entry.body.stock
    lot = listing_of(record, stock[3] if stock else 0)
    for name in MOMENTS:
        if name == "until_ms" or (lot.get(name) or now_ms) <= now_ms:
            lot.pop(name, None)
    if (window := lot["window"]) and window["until_ms"] <= now_ms:
        lot["window"] = None
    knots = lot["price"].setdefault("knots", [])
    if knots and knots[-1][0] <= now_ms:
        lot["price"] |= {"minor": knots[0][1], "knots": []}
    return {name: value for name, value in lot.items() if value is not None}

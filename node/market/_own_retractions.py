"""Selects the user's listings for retraction, and writes the `retract` entries."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from passby.ledger import _retractions as queries
from passby.ledger.entry_drafts import Draft
from passby.ledger.open_lots import cell_until, said_in
from passby.ledger.reader_sqlite import SqliteReader
from passby.node.market.listing_edit_entries import paused_amount, taken_off
from passby.node.market.passing_requests import has_passing_terms
from passby.node.storage import _parties
from passby.node.storage.chains import CALL, Chains
from passby.node.storage.trade_queries import back_by_ms, folded_trades
from passby.protocol._retraction import RETRACT
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import PLACED_TYPES
from passby.protocol.limits import REFS_MAX
from passby.protocol.payloads import Offer, Request

_LISTINGS_PER_APPEND: Final = 8 * REFS_MAX
"""Number of listings that are closed and retracted in one transaction."""


def _authors(chains: Chains) -> list[bytes]:
    """Return the devices whose listings this one can retract: the revoked ones, then itself."""
    others = [key for key in _parties.devices_of(chains, chains.author) if key != chains.author]
    return [*(device for device in others if device in chains.sealed), chains.author]


def can_retract(chains: Chains, entry: Entry) -> bool:
    """Return whether an entry is a listing of this device, or of the user's revoked devices."""
    return entry.body.type in PLACED_TYPES and entry.author in _authors(chains)


def is_live(chains: Chains, listing: Record) -> bool:
    """Return whether a listing is on the market, paused or reserved."""
    entry, reader = listing.entry, chains.reader
    if chains.is_closed(entry.author) or queries.closed_at(reader, entry) is not None:
        return False
    stock, is_current = reader.lot(entry.id), cell_until(listing)[1] > chains.now_ms()
    if stock is None:
        return is_current
    has_stock = stock.remaining or paused_amount(chains, entry.author, stock)
    return bool(stock.reserved or (is_current and has_stock))


async def all_listings(chains: Chains, needle: bytes | None = None) -> list[Record]:
    """Return the listings that this device can retract: all, or those that contain `needle`."""
    authors = _authors(chains)
    return await chains.read(
        lambda reader: [lot for key in authors for lot in queries.listings_of(reader, key, needle)]
    )


async def versions_of(chains: Chains, listing: Record, first: bytes) -> list[Record]:
    """Return all versions of the user's listing whose original id is `first`, oldest first."""
    versions = {each.entry.id: each for each in (listing, chains.reader.record(first)) if each}
    for later in await all_listings(chains, first):
        payload = said_in(later)
        if payload is None or payload.first != first:
            continue
        # A version that was erased locally is only known from the links to it.
        for lot in filter(None, (payload.replaces, later.entry.id)):
            if lot not in versions and (record := chains.reader.record(lot)) is not None:
                versions[lot] = record
    authors = _authors(chains)
    own = (version for version in versions.values() if version.entry.author in authors)
    return sorted(own, key=lambda version: (authors.index(version.entry.author), version.entry.seq))


async def with_route_copies(chains: Chains, listings: Sequence[Record]) -> list[Record]:
    """Add the copies that a request along a route has in its other cells."""
    found = {listing.entry.id: listing for listing in listings}
    for listing in listings:
        if (key := _route_key(listing)) is not None:
            candidates = await all_listings(chains, key[1].encode())
            found |= {copy.entry.id: copy for copy in candidates if _route_key(copy) == key}
    return list(found.values())


def _route_key(listing: Record) -> tuple[int, str] | None:
    request = said_in(listing)
    if isinstance(request, Request) and has_passing_terms(request):
        return listing.entry.at_ms, request.name
    return None


def is_reserved(chains: Chains, listing: Record, *, counts_loans: bool = True) -> bool:
    """Return whether some stock of this device's listing is reserved or out on loan."""
    stock = chains.reader.lot(listing.entry.id)
    if listing.entry.author != chains.author or stock is None:
        return False
    offer, lot = said_in(listing), listing.entry.id
    is_lent = counts_loans and isinstance(offer, Offer) and offer.lent_s
    loans = chains.trade_index.of_listings([lot]) if is_lent else ()
    return stock.reserved > 0 or any(
        leg.lot == lot and back_by_ms(chains, leg) is not None
        for trade in folded_trades(chains, loans, chains.now_ms())
        for leg in trade.legs
    )


async def retract(
    chains: Chains, listings: Sequence[Record], *, keeps_loans: bool = True
) -> list[Record]:
    """Close and retract listings, except reserved ones. Return those that are retracted now.

    No listing is retracted twice, so the call is safe to repeat. With `keeps_loans`, stock that
    is out on loan counts as reserved.

    Raises:
        RefusedError: this device cannot append to its chain.
    """
    token = CALL.set("")
    try:
        async with chains.moving_stock:
            done = await chains.read(lambda reader: _already_retracted(reader, chains.author))
            todo = [listing for listing in listings if listing.entry.id not in done]
            for start in range(0, len(todo), _LISTINGS_PER_APPEND):
                batch = todo[start : start + _LISTINGS_PER_APPEND]
                entries = [
                    listing.entry
                    for listing in batch
                    if not is_reserved(chains, listing, counts_loans=keeps_loans)
                ]
                await _append(chains, entries)
                done.update(entry.id for entry in entries)
    finally:
        CALL.reset(token)
    return [listing for listing in listings if listing.entry.id in done]


def _already_retracted(reader: SqliteReader, author: bytes) -> set[bytes]:
    head = reader.head(author)
    return {
        listing.entry.id
        for retraction in queries.retractions_in(reader, author, 1, head.seq if head else 0)
        for listing in queries.retracted_by(reader, retraction)
    }


async def _append(chains: Chains, listings: Sequence[Entry]) -> None:
    drafts: list[Draft] = []
    for listing in listings:
        if listing.author == chains.author and queries.closed_at(chains.reader, listing) is None:
            drafts += taken_off(listing, chains.reader.lot(listing.id), is_asked=False)
    ids = tuple(listing.id for listing in listings)
    drafts += (Draft(RETRACT, ids[at : at + REFS_MAX]) for at in range(0, len(ids), REFS_MAX))
    if drafts:
        await chains.append(lambda _at_ms: drafts)

"""What the local API does on the market, and what it answers for a lot."""

from __future__ import annotations

import re
from collections.abc import AsyncIterable, Awaitable, Callable, Iterable, Sequence
from functools import partial
from itertools import islice
from typing import Annotated, Any, Final

import msgspec
from msgspec import Meta
from starlette.responses import Response

from passby.geo.book_lots import BookLot, Side, in_book
from passby.geo.cells import (
    Coarsened,
    cell_text,
    distance_m,
    parse_cell,
    reach_of_cell_m,
    resolution_of,
)
from passby.geo.match import Match
from passby.geo.places.reverse_geocode import place_near
from passby.ledger.entry_drafts import Draft
from passby.ledger.lot_views import open_lot, said_in
from passby.ledger.write_batch import ImportStep, NoteChanges
from passby.node.api.context import RunningApiComponent
from passby.node.api.device_forwarding import signed_by_lister
from passby.node.api.ledger import find_lot
from passby.node.api.paused_offers import resting_offers
from passby.node.api.routing import ApiComponent, whole_body
from passby.node.feature import route
from passby.node.idle_scheduling import a_piece, in_pieces
from passby.node.market.limits import API_LOTS_MAX, FILES_FOLLOWED_MAX
from passby.node.market.listing import (
    UNSAID,
    Listing,
    ListingPrice,
    close,
    draft_of,
    lot_json,
    read_listed,
)
from passby.node.market.market import best_matches, shared_out
from passby.node.market.offer_entries import ended, thing_named
from passby.node.parsing.json_value import Json
from passby.node.participant import Participant
from passby.node.pictures.exchange import Pictures
from passby.node.pictures.sandbox import PHOTO_MAX
from passby.node.trade.swaps import each_swaps, nearest_swaps
from passby.protocol.entry import Record
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX, AT_MS_MAX
from passby.protocol.payloads import Offer, Request, Window
from passby.protocol.picture import HASH_BYTES, SKETCH_BYTES, PictureSize

_MAPS: Final = (8, 7, 6)
"""Resolutions of maps: a cell is ten minutes' walk across, half an hour's, or an hour's ride."""


class LotsBody(msgspec.Struct, forbid_unknown_fields=True):
    """Lots to list, each a `Listing`; with `source` and a key each, they follow that file's rows.

    They are read one by one, so that one that cannot be read does not hold up the others. `run`
    names the import that they are a part of, so that it can be taken back as one.
    """

    lots: list[dict[str, Any]]
    source: Annotated[str, Meta(max_length=4096)] | None = None
    keys: list[Annotated[str, Meta(max_length=128)]] = []
    follows: Annotated[
        list[Annotated[str, Meta(max_length=4096)]], Meta(max_length=FILES_FOLLOWED_MAX)
    ] = []
    run: Annotated[str, Meta(max_length=64)] = ""
    dry_run: bool = False


_Moment = Annotated[int, Meta(ge=0, le=AT_MS_MAX)]


class LotsApi(ApiComponent):
    """Open offers and requests, the own ones among them.

    Args:
        shown: says what lots look like.
        radius_m: how far around the home `book` looks unless told.
        offers_max: how many lots may be open at a time; 0 sets no bound.
        on_look: called with what the person looks for among offers.
    """

    def __init__(
        self,
        participant: Participant,
        shown: LotsJson,
        radius_m: int,
        offers_max: int = 0,
        on_look: Sequence[Callable[[str], None]] = (),
    ) -> None:
        super().__init__(participant)
        self._on_look = on_look
        self.keep: Callable[[str, LotsBody], Awaitable[Json]] | None = None
        """Has lots follow the rows of a file, if a feature does so."""
        self._shown = shown
        self._radius_m = radius_m
        self._offers_max = offers_max
        self.beside_matches: dict[str, Callable[[int], list[Json]]] = {}
        """What features show with the matches of all own lots, of each at most so many."""

    def knows(self, name: str) -> bool:
        """Tell whether a name is that of a thing, as far as this home knows."""
        return self._node.market.meanings.knows(name)

    def category(self, name: str) -> str:
        return self._node.market.meanings.category(name)

    @route("POST /v1/lots")
    async def add(self, body: LotsBody) -> Json:
        """List lots; if a feature sees to it, those of a file follow its rows."""
        if body.source is None or self.keep is None:
            return await self.open(body.lots, body.run, is_dry=body.dry_run)
        return await self.keep(body.source, body)

    async def open(
        self, lots: list[dict[str, Any]], run: str = "", *, is_dry: bool = False
    ) -> Json:
        """List lots, each for itself: what cannot be read does not hold up the others.

        Args:
            lots: each as a `Listing`.
            run: names the import that can be taken back with them.
            is_dry: only tell which cannot be read.
        """
        if len(lots) > API_LOTS_MAX:
            raise UsageError(_("At most {api_lots_max} lots at once.", api_lots_max=API_LOTS_MAX))
        self.check_count(len(lots))
        now_ms = self._node.clock()
        opening: list[tuple[Draft, Json, ListingPrice | None]] = []

        def look(lot: dict[str, Any]) -> Json:
            try:
                listed = read_listed(lot, self._node.market.meanings.category)
                draft, shown = self._draft(listed, now_ms)
            except UsageError as error:
                return {"error": {"message": error.message, "hint": error.hint}}
            if not lot.get("category"):
                shown["category"] = listed.category
            opening.append((draft, shown, listed.lowest))
            return shown

        if len(lots) > 1:
            names = [lot.get("name") for lot in lots]
            await self._node.chains.read(lambda _: self._node.market.meanings.read_ahead(names))
        results = await in_pieces(map(look, lots))
        if is_dry:
            return {"results": results}

        def note(records: Sequence[Record]) -> NoteChanges:
            steps = [ImportStep("", one.entry.id.hex(), one.entry.id) for one in records]
            return NoteChanges(run=run, steps=steps if run else ())

        drafts = [draft for draft, _, _ in opening]
        records = await self._node.say(drafts, note) if drafts else []
        for record, (__, shown, lowest) in zip(records, opening, strict=True):
            shown.update(id=record.entry.id.hex(), seq=record.entry.seq)
            if lowest is not None:
                self._node.lowest_prices.keep(record.entry.id, lowest.minor, lowest.per_amount)
        return {"results": results}

    def check_count(self, more: int) -> None:
        """Refuse so many lots more if this home may not have them open.

        Raises:
            RefusedError: it may not.
        """
        most, own = self._offers_max, len(self._node.market.own(*Side))
        if most and more > 0 and own + more > most:
            raise RefusedError(
                _("You may have {most} things up at a time, and have {own}.", most=most, own=own),
                _("First take down what nobody needs any more."),
            )

    def _draft(self, listed: Listing, now_ms: int) -> tuple[Draft, Json]:
        """Return the entry that opens a lot, and which wider area others are told, if any."""
        told: list[Coarsened] = []

        def cell(exact: int) -> int:
            if (found := self._node.location_privacy.told(exact)) is None:
                return exact
            told.append(found)
            return found.cell

        draft = draft_of(listed, self._node.market.home, now_ms, cell)
        shown: Json = {"cell": cell_text(told[0].cell), "place": told[0].reason} if told else {}
        return draft, shown

    @route("GET /v1/cells")
    async def on_map(self, res: int | None = None, side: str | None = None) -> Json:
        """Return how many lots of others lie in each cell of a map around home."""
        shown = _MAPS[0] if res is None else res
        if shown not in _MAPS:
            raise UsageError("A map has cells of resolution 8, 7 or 6.")
        sides = (
            tuple(Side) if side is None else (Side.REQUEST if side == "request" else Side.OFFER,)
        )
        cells = await a_piece(lambda: self._node.market.on_map(shown, *sides))
        return {
            "home": cell_text(self._node.market.home),
            "resolution": shown,
            "cells": [
                {"cell": cell_text(one.cell), "lots": one.lots, "rough": one.rough} for one in cells
            ],
        }

    @route("POST /v1/lots/{id}/close")
    @signed_by_lister
    async def close(self, id: str) -> Json:
        """Take an own offer or request off the market."""
        record = find_lot(self._node, id)
        said = await close(self._node.chains, record)
        first = self._node.own_offers.first(record.entry.id)
        was = said_in(record)
        return {
            "id": first.hex(),
            "closed": True,
            "entry": said.entry.id.hex(),
            "name": was.name if was else None,
            "side": "offer" if isinstance(was, Offer) else "request",
        }

    @route("POST /v1/lots/{id}/edit")
    @signed_by_lister
    async def edit(self, id: str, changes: dict[str, Any]) -> Json:
        """Change fields of an own `Listing`; null takes one away. People see the same one go on."""
        return self._changed(await self._node.own_offers.change(self._id(id), changes))

    @route("POST /v1/lots/{id}/pause")
    @signed_by_lister
    async def pause(self, id: str, until_ms: _Moment = 0, from_ms: _Moment = 0) -> Json:
        """Have nobody ask for an own offer until then; 0: until it is resumed."""
        return self._changed(await self._node.own_offers.pause(self._id(id), until_ms, from_ms))

    @route("POST /v1/lots/{id}/resume")
    @signed_by_lister
    async def resume(self, id: str) -> Json:
        """Offer again what was paused."""
        return self._changed(await self._node.own_offers.resume(self._id(id)))

    @route("POST /v1/lots/{id}/repeat")
    @signed_by_lister
    async def repeat(self, id: str, every_s: Annotated[int, Meta(ge=1, le=10**9)] | None) -> Json:
        """Have an own offer come again so long after the last time; null: not any more."""
        repeats, lot_id = self._node.repeats, self._id(id)
        return self._changed(
            repeats.stop(lot_id) if every_s is None else repeats.start(lot_id, every_s)
        )

    def _changed(self, lot: bytes) -> Json:
        """Return how an own lot stands after a change."""
        own, reader = self._node.own_offers, self._node.chains.reader
        first, newest = own.first(lot), own.newest(lot)
        said, stock = said_in(reader.record(newest)), reader.lot(newest)
        repeat = self._node.repeats.held().get(first)
        ahead_ms, ends_ms = own.paused_ahead().get(first, (None, None))
        return {
            "id": first.hex(),
            "entry": newest.hex(),
            "name": said.name if said else None,
            "unit": said.unit.value if said else None,
            "remaining": stock.remaining if stock else None,
            "reserved": stock.reserved if stock else 0,
            "repeats_every_s": repeat.every_s if repeat else None,
            "paused": first in own.paused(),
            "paused_from_ms": None if first in own.paused() else ahead_ms,
            "paused_until_ms": own.paused().get(first) or ends_ms or None,
        }

    @route("GET /v1/book")
    async def book(
        self,
        side: str = "offer",
        category: str | None = None,
        text: str | None = None,
        gtin: str | None = None,
        *,
        own: bool | None = None,
        radius_m: int | None = None,
        cell: str | None = None,
        skip: int = 0,
        limit: int = 50,
        newest: bool = False,
        looks: bool = False,
    ) -> Json:
        """Return the nearest open lots after `skip`; of those with the words of `text`, the best.

        With `newest`, and without `text`, those that came last are first.

        A lot of somebody who would come from farther away is among them, unless `radius_m` says
        how far away it may be. With `looks` it is what the person looks for: features may learn.
        """
        if looks and text:
            for tell in self._on_look:
                tell(text)
        radius, market = self._radius_m if radius_m is None else radius_m, self._node.market
        filters: dict[str, Any] = {"category": category or None, "gtin": gtin or None, "own": own}
        if cell:
            filters["cell"] = at = parse_cell(cell)
            radius = distance_m(market.home, at) + round(2 * reach_of_cell_m(resolution_of(at)))
        filters |= {"limit": skip + limit, "radius_m": radius, "within_m": radius_m}
        kind = Side.REQUEST if side == "request" else Side.OFFER
        if text or category:
            await market.know_names()
        if not text:
            found = await a_piece(partial(market.near, kind, newest=newest, **filters))
        else:
            found = await market.search(kind, text, **filters)
        lots = await in_pieces(self._shown.lot(lot) for lot, _distance_m in found[skip:])
        shown: Json = {"lots": lots}
        if own and kind is Side.OFFER:
            own_offers = self._node.own_offers
            shown["paused"] = [self._changed(lot) for lot in own_offers.paused()]
            shown["paused_ahead"] = [self._changed(lot) for lot in own_offers.paused_ahead()]
        elif not lots and not skip and kind is Side.OFFER:
            shown["resting"] = await a_piece(partial(resting_offers, self._node, text))
        return shown

    @route("GET /v1/ended")
    def ended(self, limit: int = 20) -> Json:
        """Return own offers and requests that are off the market, the newest first."""
        found = islice(ended(self._node.chains, self._node.clock()), limit)
        return {"ended": [{"id": one.first.hex(), "why": one.why, "lot": one.lot} for one in found]}

    @route("GET /v1/lots/{id}")
    def lot(self, id: str) -> Json:
        """Return an open lot with all that its lister says; or an own offer that has ended."""
        lot_id = self._id(id)
        return self._shown.lot(resting_lot(self._node, lot_id) or self._node.market.lot(lot_id))

    @route("GET /v1/matches")
    async def matches(self, lot: str | None = None, limit: int = 20) -> Json:
        """Return the best matches of a lot, or of all own ones.

        Each says how much is suggested, where all who want the same are to have most.
        """
        market = self._node.market
        lot_id = None if lot is None else self._id(lot)
        rivals = await in_pieces(market.rivals(lot_id))
        suggested = await a_piece(lambda: shared_out(rivals))
        best = best_matches(await in_pieces(market.each_matches(lot_id, limit)), limit)
        shown = await in_pieces(map(self._shown.match, best))
        pairs = [(match.offer.id, match.request.id) for match in best]
        return {
            "matches": [
                {**one, "suggested": suggested.get(pair, 0)}
                for one, pair in zip(shown, pairs, strict=True)
            ],
            **({} if lot else {name: fit(limit) for name, fit in self.beside_matches.items()}),
        }

    @route("GET /v1/swaps")
    async def swaps(self, limit: int = 20) -> Json:
        """Return own offers and others' that may be given for each other."""
        found = await in_pieces(each_swaps(self._node.chains, self._node.market))
        return {
            "swaps": await in_pieces(
                {
                    "own": self._shown.lot(swap.own),
                    "other": self._shown.lot(swap.other),
                    "gives": swap.gives,
                    "gets": swap.gets,
                    "distance_m": swap.distance_m,
                }
                for swap in nearest_swaps(found, limit)
            )
        }

    def _id(self, text: str) -> bytes:
        return find_lot(self._node, text).entry.id


class LotsJson(ApiComponent):
    """Turns open offers and requests into plain values.

    Args:
        pictures: hears whose photos are shown, where there are any.
    """

    def __init__(self, participant: Participant, pictures: Pictures | None = None) -> None:
        super().__init__(participant)
        self.warning: Callable[[bytes], str | None] = lambda _lot: None
        """Tells in a word what is grave of an offer, if a feature knows."""
        self.fitted: Callable[[Iterable[str]], list[str]] = lambda _: []
        """Returns the names of own things that a product fits which says so."""
        self._pictures = pictures

    def lot(self, lot: BookLot) -> Json:
        """Return one open lot with what its payload says."""
        node, reader = self._node, self._node.chains.reader
        record = reader.record(lot.id)
        said = said_in(record)
        stock = reader.lot(lot.id) if lot.side is Side.OFFER else None
        if self._pictures is not None and isinstance(said, Offer):
            self._pictures.note(said.pictures, lot.author, lot.until_ms)
        thing = thing_named(record, said) if record else None
        shown = UNSAID | lot_json(said or lot)
        return shown | {
            "id": (said.first if said and said.first else lot.id).hex(),
            "entry": lot.id.hex(),
            "side": lot.side.name.lower(),
            "author": lot.author.hex(),
            "author_name": node.names.of(lot.author),
            "own": lot.author == node.chains.author,
            "other_device": lot.author in node.circle.own - {node.chains.author},
            "amount": lot.remaining if lot.side is Side.REQUEST else None,
            "listed": _listed(record),
            "remaining": lot.remaining,
            "reserved": stock.reserved if stock else 0,
            "minimum": lot.minimum,
            "step": lot.step,
            "total_minor": min(lot.price.total_minor(lot.remaining, node.clock()), AMOUNT_MAX),
            "currency": lot.price.currency,
            "at_ms": lot.at_ms,
            "until_ms": lot.until_ms,
            "distance_m": distance_m(node.market.home, lot.cell),
            "fits_yours": self.fitted(said.fits) if isinstance(said, Offer) else [],
            "warning": self.warning(lot.id) if thing else None,
            "near": place_near(lot.cell),
            "way": shown_way(said),
            "thing": thing.hex() if thing else None,
        }

    def match(self, match: Match) -> Json:
        """Return a match with the reasons of its score."""
        return {
            "request": self.lot(match.request),
            "offer": self.lot(match.offer),
            "amount": match.amount,
            "total_minor": min(match.total_minor, AMOUNT_MAX),
            "currency": match.offer.price.currency,
            "score": match.points,
            "distance_m": match.distance_m,
            "reasons": [
                {"part": str(reason.part), "points": reason.points, "words": reason.words}
                for reason in match.explain()
            ],
        }


def _listed(record: Record | None) -> int | None:
    """Return how much there was of an offer when its newest entry put it on the market."""
    return record.entry.body.stock[3] if record is not None and record.entry.body.stock else None


def shown_way(said: Offer | Request | None) -> Json | None:
    """Return from where to where a ride or carriage goes and when, by the names of towns."""
    if said is None or said.carriage is None:
        return None
    ends = {"from": place_near(said.cell), "to": place_near(said.carriage.to)}
    return ends | {"window": shown_window(said.window)}


def shown_window(window: Window | None) -> Json | None:
    """Return a span of time, if there is one."""
    return {"from_ms": window.from_ms, "until_ms": window.until_ms} if window else None


def resting_lot(node: Participant, lot_id: bytes) -> BookLot | None:
    """Return an own offer that no book has, since it is over or paused, and that is not closed."""
    reader = node.chains.reader
    record, stock = reader.record(lot_id), reader.lot(lot_id)
    if record is None or stock is None or stock.closed:
        return None
    if record.entry.author != node.chains.author or lot_id in node.market.offers:
        return None
    lot = open_lot(record, stock)
    if lot is None:
        return None
    return in_book(lot.id, lot.author, lot.at_ms, lot.until_ms, lot.remaining, lot.offer)


_PICTURE: Final = re.compile(f"[0-9a-f]{{{2 * HASH_BYTES}}}(?:[0-9a-f]{{{2 * SKETCH_BYTES}}})?")


class PicturesApi(RunningApiComponent):
    """Takes photos for own offers, and shows everybody's."""

    @route("POST /v1/pictures")
    async def add(self, photo: AsyncIterable[bytes]) -> Json:
        """Take a photo for an offer that is listed next."""
        return {
            "picture": (await self._running.pictures.add(await whole_body(photo, PHOTO_MAX))).hex()
        }

    @route("GET /v1/pictures/{id}")
    async def jpeg(self, id: str, size: str = "") -> Response:
        """Answer with a photo; what is not here is fetched from neighbours."""
        if not _PICTURE.fullmatch(id):
            raise UsageError("This names no photo.")
        wanted = PictureSize.SMALL if size == "small" else PictureSize.LARGE
        found = await self._running.pictures.get(bytes.fromhex(id)[:HASH_BYTES], wanted)
        if found is None:
            raise RefusedError(
                "Nobody who can be reached now has this photo.", "It comes once its lister is here."
            )
        return Response(found, media_type="image/jpeg")

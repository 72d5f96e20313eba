"""Follows the user's favourites through edits and sales, and notifies of price drops.

Prices are compared with stored state and not taken from events, so a drop is also found after the
node was off.
"""

from __future__ import annotations

import logging
import math
from typing import TYPE_CHECKING, Final, NamedTuple

import trio

from passby.ledger.open_lots import cell_until, said_in
from passby.node import _wakeups
from passby.node.features._favourites import price_drops
from passby.node.features._favourites.price_drops import PriceWatch
from passby.node.features._favourites.wording import FavouriteState, price_text
from passby.node.home._favourites import Favourites
from passby.node.home._state_table import Table
from passby.node.idle_scheduling import collect_in_slices
from passby.node.market.find_lots import is_swapped_only
from passby.node.market.listing_edit_entries import newest_id
from passby.node.notifications.notice_store import Notice, notice_id, shortened
from passby.node.trade import _availability
from passby.node.trade.limits import LOT_SETTLES_S
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue
from passby.protocol.payloads import Offer

if TYPE_CHECKING:
    from pathlib import Path

    from passby.geo.book_lots import BookLot
    from passby.node.notifications.notice_store import NoticeStore
    from passby.node.participant import Participant
    from passby.protocol._copies import FavouriteChange, UnitPrice
    from passby.protocol.i18n import Catalogue

_RETRY_S: Final = 60
"""Seconds until a check is repeated if it failed, or if the order books were incomplete."""

log = logging.getLogger(__name__)


class Current(NamedTuple):
    """The latest known version of a favourite. `offer` is None if its text is not stored."""

    version: bytes
    offer: Offer | None
    state: FavouriteState


class Watcher:
    """Tracks the favourites of one device. `path` is that of the collection `favourite-prices`."""

    def __init__(
        self,
        node: Participant,
        notices: NoticeStore,
        path: Path | None,
        language: Catalogue | None = None,
    ) -> None:
        self._node, self._notices, self._language = node, notices, language
        self._favourites = node.part(Favourites)
        self._watches = Table(path, "favourite-prices", PriceWatch)
        self._wakeup = _wakeups.Wakeup()
        self._due_ms = math.inf
        """When a scheduled price next needs a check."""
        self._favourites.on_changed(self._wakeup.set)
        node.market.on_added(self._on_listing)
        node.market.changed.on_left(self._on_stock_changed)

    def _on_stock_changed(self, lot_id: bytes | None, _remaining: int) -> None:
        if lot_id is None:
            self._wakeup.set()
        elif (lot := self._node.market.offers.get(lot_id)) is not None:
            self._on_listing(lot)  # a reservation or a pause may have ended

    def _on_listing(self, lot: BookLot) -> None:
        if self._favourites.has(lot.first or lot.id):
            self._wakeup.set()

    def _watch_of(self, favourite: FavouriteChange) -> PriceWatch:
        watch = self._watches.records.get(favourite.lot)
        if watch is not None and watch.saved_ms == favourite.at_ms:
            return watch
        saved = said_in(self._node.chains.reader.record(favourite.version))
        schedule = price_drops.stored_form(saved.price) if isinstance(saved, Offer) else None
        price = favourite.price
        return PriceWatch(favourite.lot, favourite.at_ms, favourite.version, schedule, price, price)

    def current(self, favourite: FavouriteChange) -> Current:
        chains, market = self._node.chains, self._node.market
        version = self._watch_of(favourite).version
        if chains.reader.record(version) is None:  # pruned, or never sent to this device
            version = next(
                iter(market.offers.versions_of(favourite.lot, favourite.seller)), version
            )
        stock = _availability.latest_stock(chains, market, version)
        version = newest_id(chains, market, version) if stock is None else stock.lot_id
        record = chains.reader.record(version)
        payload = said_in(record)
        offer = payload if isinstance(payload, Offer) else None
        if record is None or stock is None:
            return Current(version, offer, "unavailable")
        is_expired = cell_until(record)[1] < self._node.clock()
        state: FavouriteState
        if stock.remaining:
            is_listed = offer is not None and version in market.offers
            state = "ended" if is_expired else "available" if is_listed else "unavailable"
        elif stock.reserved:
            state = "reserved"
        else:
            match _availability.shortage_of(chains, record.entry.author, stock):
                case "paused" if not is_expired:
                    state = "paused"
                case "taken":
                    state = "on_loan" if offer and offer.lent_s and not is_expired else "sold"
                case _:
                    state = "ended"
        return Current(version, offer, state)

    async def run(self) -> None:
        """Check the prices whenever a favourite may have changed, until cancelled."""
        while True:
            await trio.sleep(LOT_SETTLES_S)  # several edits that arrive together are one drop
            is_complete = self._node.market.is_whole or not self._favourites.saved()
            try:
                await self.check()
            except LocalError as error:
                log.warning("could not check the prices of your favourites: %s", error)
                is_complete = False
            retry_s = math.inf if is_complete else trio.current_time() + _RETRY_S
            await self._wakeup.wait_until(self._node.clock, self._due_ms, retry_s)

    async def check(self) -> None:
        """Notify of the price drops since the last check."""
        self._due_ms = math.inf
        with use_catalogue(self._language):
            watches = await collect_in_slices(map(self._check_one, self._favourites.saved()))
        stored = self._watches.records
        changes: dict[bytes, PriceWatch | None] = {
            watch.lot: watch for watch in watches if watch and watch != stored.get(watch.lot)
        }
        for lot in stored:
            if not self._favourites.has(lot):
                changes[lot] = None
                self._delete_notices(lot)
        if changes:
            # After a crash in between, the same drop is found again and has the same ID.
            await self._notices.save()
            self._watches.write(changes)

    def _check_one(self, favourite: FavouriteChange) -> PriceWatch | None:
        if not self._node.market.offers.has_version_of(favourite.lot):
            return None
        version, offer, state = self.current(favourite)
        if offer is None or state != "available" or is_swapped_only(offer.price, offer.swap):
            return None
        before, now_ms = self._watch_of(favourite), self._node.clock()
        watch, is_drop = price_drops.observe(before, version, offer, now_ms)
        self._due_ms = min(
            self._due_ms, price_drops.next_check_ms(watch, offer, now_ms) or math.inf
        )
        # A user who has asked about the listing is notified of each edit, with the new price.
        edit_id = notice_id("changed", version, favourite.lot)
        if is_drop and not (version != before.version and self._notices.knows(edit_id)):
            notice = self._notice(favourite, offer, watch.lowest, before.lowest)
            if not self._notices.knows(notice.id):
                self._delete_notices(favourite.lot)
                self._notices.add(notice, also=[edit_id])
        return watch

    def _notice(
        self, favourite: FavouriteChange, offer: Offer, price: UnitPrice, before: UnitPrice
    ) -> Notice:
        text = _(
            "Price drop: your favourite “{thing}” is now {price} (was {before}).",
            thing=offer.name,
            price=price_text(price),
            before=price_text(before),
        )
        return Notice(
            notice_id("price drop", favourite.id, f"{before.minor}/{before.per_amount}"),
            "changed",
            shortened(text),
            self._node.clock(),
            who=favourite.seller.hex(),
            lot=favourite.lot.hex(),
            link=_link_to(favourite.lot),
        )

    def _delete_notices(self, lot: bytes) -> None:
        for notice in self._notices.latest():
            if notice.kind == "changed" and notice.link == _link_to(lot):
                self._notices.delete(notice.id)


def _link_to(lot: bytes) -> str:
    return f"/thing/{lot.hex()}"

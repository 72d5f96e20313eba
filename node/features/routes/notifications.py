"""Sends one "On your way" notification for each wanted offer that the user passes."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import trio

from passby.geo.book_lots import BookLot, Side
from passby.ledger.frame_ingest import AffectedRecords
from passby.node import _wakeups
from passby.node.features.routes.matching import Pickup, RouteMatcher
from passby.node.features.routes.notification_quota import quota_markers
from passby.node.features.routes.wording import detour_text, passing_text
from passby.node.idle_scheduling import collect_when_idle
from passby.node.market.listing_edit_entries import first_id, newest_id
from passby.node.notifications.from_events import quoted_title
from passby.node.notifications.notice_store import Notice, NoticeStore, notice_id, shortened
from passby.node.parsing import _stored_money
from passby.node.parsing.times import local_zone
from passby.node.participant import Participant
from passby.node.trade.limits import LOT_SETTLES_S
from passby.protocol.i18n import Catalogue, use_catalogue
from passby.protocol.i18n import gettext as _

_SEARCH_EVERY_S: Final = 600
"""Minimum seconds between the searches for changes that seldom yield a new pickup."""
_DAY_MS: Final = 24 * 3_600_000
_CATCH_UP_POLL_S: Final = 0.25
"""Seconds between checks whether the order books have caught up with the ledger."""
_CATCH_UP_MAX_S: Final = 3
"""Maximum seconds to wait for the order books before searching what they have so far."""
_LATE_MS: Final = 15 * 60_000
"""How long after the predicted time the user may still pass a pickup."""
_MATCHES_MAX: Final = 1024
"""Maximum number of matches that are remembered between searches, for the home page."""


class RouteNotifier:
    """Notifies the user of pickups, once per listing however often it is edited or passed.

    A single new offer is checked as it arrives. Offers that arrive in bulk or were stored before a
    restart, and those that a new trip or search brings into reach, are found by a full search.

    Args:
        language: the catalogue for the text of notifications.
    """

    def __init__(
        self, node: Participant, matcher: RouteMatcher, notices: NoticeStore, language: Catalogue
    ) -> None:
        self._node = node
        self._matcher = matcher
        self._notices = notices
        self._language = language
        self._changed = _wakeups.Wakeup()
        """Set by anything that can affect a search."""
        self._search_needed = _wakeups.Wakeup()
        """Set in addition if the search must not wait for `_SEARCH_EVERY_S`."""
        self._quota_renewed_ms = 0
        """When the daily quota that last withheld a notification is renewed."""
        self._passing_ms: dict[bytes, int] = {}
        """When the user passes each match, by offer ID, as of the last check of that offer."""
        # This notification replaces all others about the same offer, so it goes first.
        node.market.on_lot.insert(0, self._on_listing)
        node.market.changed.on_left(self._on_stock_changed)
        node.chains.on_bulk(self._on_bulk_ingest)
        node.chains.on_heads(self._changed.set)
        node.market.on_added(self._changed.set)
        node.market.changed.on_left(self._changed.set)
        node.messenger.on_stored(self._changed.set)  # a seller may have sent the exact place
        node.trading.own_trades.on_trade(self._changed.set)
        node.web_of_trust.on_changed(self._changed.set)

    def search_soon(self) -> None:
        """Schedule a full search, because the user's trips or searches have changed."""
        self._search_needed.set()
        self._changed.set()

    def soonest(self, limit: int) -> Iterator[Pickup | None]:
        """Check the soonest known matches again, which costs far less than a full search.

        Yields up to `limit` pickups, and None for each match that no longer holds.
        """
        for lot_id in sorted(self._passing_ms, key=self._passing_ms.__getitem__):
            offer = self._node.market.offers.get(lot_id)
            pickup = None if offer is None else next(self._matcher.pickups(offer), None)
            if pickup is None:
                self._passing_ms.pop(lot_id, None)
            yield pickup
            if (limit := limit - (pickup is not None)) <= 0:
                return

    async def run(self) -> None:
        """Search all trips after each change, until cancelled."""
        self._changed.set()
        while True:
            with trio.move_on_after(_CATCH_UP_MAX_S):
                while not self._node.market.is_whole:  # noqa: ASYNC110 - the market has no event
                    await trio.sleep(_CATCH_UP_POLL_S)
            self._search_needed = _wakeups.Wakeup()
            is_whole, started_ms = self._node.market.is_whole, self._node.clock()
            if is_whole:
                self._retract_unavailable()
            found = filter(None, await collect_when_idle(self._matcher.search()))
            for pickup in sorted(found, key=lambda pickup: pickup.meeting.passing_ms):
                stock = self._node.chains.reader.lot(pickup.match.offer.id)
                # The books may lag behind the ledger, so ask the ledger whether it is still open.
                if stock is not None and stock.remaining and not stock.closed:
                    self._notify(pickup)
            await self._notices.try_save()
            if is_whole:
                await self._wait_for_change(started_ms)
            await trio.sleep(LOT_SETTLES_S)

    async def _wait_for_change(self, searched_ms: int) -> None:
        rested_s = trio.current_time() + _SEARCH_EVERY_S
        # A pickup that the user has passed moves to a later trip.
        times_ms = [self._quota_renewed_ms, *(at + _LATE_MS for at in self._passing_ms.values())]
        due_ms = min((at_ms for at_ms in times_ms if at_ms > searched_ms), default=None)
        await self._changed.wait_until(self._node.clock, due_ms)
        if await self._search_needed.wait(rested_s):
            self._changed.set()  # search again later, because names are classified silently

    def _on_listing(self, lot: BookLot) -> None:
        if lot.side is Side.OFFER and lot.id in self._node.market.offers:
            self._check(lot)
        elif lot.side is Side.REQUEST and lot.author == self._node.chains.author:
            self.search_soon()

    def _check(self, offer: BookLot) -> None:
        pickup = next(self._matcher.pickups(offer), None)
        if pickup is not None:
            self._notify(pickup)
            self._changed.set()  # the match has its own deadline

    async def _on_bulk_ingest(self, _records: AffectedRecords) -> None:
        self.search_soon()

    def _on_stock_changed(self, lot_id: bytes | None, remaining: int) -> None:
        offer = None if lot_id is None else self._node.market.offers.get(lot_id)
        if offer is not None and remaining:
            self._check(offer)  # a reservation may have been released
        elif lot_id is None or self._passing_ms.pop(lot_id, None) is not None:
            self.search_soon()

    def _unseen(self) -> list[Notice]:
        return [
            notice
            for notice in self._notices.unseen()
            if notice.kind == "route" and notice.id == _notice_id(bytes.fromhex(notice.lot))
        ]

    def _retract_unavailable(self) -> None:
        """Remove the notifications that the user has not seen yet and whose offers are gone."""
        chains, market = self._node.chains, self._node.market
        for notice in self._unseen():
            if not market.offers.remaining(newest_id(chains, market, bytes.fromhex(notice.lot))):
                self._notices.retract(notice.id)

    def _notify(self, pickup: Pickup) -> None:
        node, offer = self._node, pickup.match.offer
        if offer.id not in self._passing_ms and len(self._passing_ms) >= _MATCHES_MAX:
            del self._passing_ms[max(self._passing_ms, key=self._passing_ms.__getitem__)]
        self._passing_ms[offer.id] = pickup.meeting.passing_ms
        listing = first_id(node.chains, offer.id)
        if self._notices.knows(_notice_id(listing)):
            return
        if (markers := quota_markers(node, self._notices, offer.author)) is None:
            self._quota_renewed_ms = (node.clock() // _DAY_MS + 1) * _DAY_MS
            return
        # The text goes to the ntfy server, so it names neither the seller nor any place.
        with use_catalogue(self._language):
            text = _(
                "On your way: {item}, {price}, {detour}, {when}.",
                item=quoted_title(node, offer.id),
                price=_stored_money.price(pickup.match.total_minor, offer.price.currency),
                detour=detour_text(pickup.meeting.detour_s, is_estimate=pickup.meeting.is_estimate),
                when=passing_text(pickup.meeting.passing_ms, local_zone()),
            )
        self._notices.add(
            Notice(
                _notice_id(listing),
                "route",
                shortened(text),
                node.clock(),
                offer.author.hex(),
                listing.hex(),
                link=f"/routes/pickups/{listing.hex()}",
                command=f"passby route request {listing.hex()[:8]}",
                until_ms=pickup.meeting.passing_ms + _LATE_MS,
            ),
            also=[notice_id("hint", listing), *markers],
        )


def _notice_id(listing: bytes) -> str:
    return notice_id("route", listing)

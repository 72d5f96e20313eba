"""Manages the user's refill subscriptions: offers, intervals and handovers.

Subscribing, measuring and searching happen on this node only, so the maker learns nothing until the
user orders. An order is an ordinary trade that this module merely observes: any purchase of the
refill product restarts the interval at its handover.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final, NamedTuple

import trio
from msgspec.structs import replace

from passby.ledger.open_lots import said_in
from passby.node.features.items.inventory import Inventory, OwnThing
from passby.node.features.items.standards.item_draft import ThingDraft, ThingNotes
from passby.node.features.makers.notice_matching import NoticeMatch
from passby.node.features.makers.owner_contact import MakerContact
from passby.node.features.refills.gauges import Gauges, obvious_vehicle
from passby.node.features.refills.subscription import DELIVERIES_MAX, Subscription
from passby.node.features.refills.supply import is_refill
from passby.node.features.sensors.rule_conditions import was_recently_used_up
from passby.node.home.atomic_files import PrivateFile
from passby.node.participant import Participant
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_event_payloads import Product
from passby.protocol.maker_notice import RefillTerms, SignedNotice
from passby.protocol.payloads import Offer
from passby.protocol.text_folding import folded
from passby.protocol.trade import OPEN_STATES, TAKER, Leg, Trade
from passby.protocol.trade_model import uint_fact

SUBSCRIPTIONS_MAX: Final = 100
"""Maximum number of subscriptions. Checking one can scan the whole inventory."""
MAKER_FETCH_S: Final = 20
"""Seconds to wait for peers to deliver a distant maker's listing."""
_FETCH_POLL_S: Final = 0.2
_ID_BYTES: Final = 16


class RefillOffer(NamedTuple):
    """A maker's current refill offer for one of the user's items, as a subscription draft."""

    draft: Subscription
    notice: SignedNotice


class Subscriptions:
    """The user's subscriptions, stored in the private file `path` (in memory if None)."""

    def __init__(
        self,
        path: Path | None,
        node: Participant,
        things: Inventory,
        makers: MakerContact,
        gauges: Gauges,
    ) -> None:
        self._file = PrivateFile[tuple[Subscription, ...]](path, tuple[Subscription, ...], ())
        self._node = node
        self._things = things
        self._makers = makers
        self.gauges = gauges
        self._lock = trio.Lock()
        """Held from reading a subscription until its update is stored."""

    def every(self) -> tuple[Subscription, ...]:
        return self._file.read()

    def _on_inputs_changed(self, callback: Callable[..., None]) -> None:
        """Register a callback for the changes that can bring the first refill offer."""
        self._makers.notices.on_new(callback)
        self._things.on_changed(callback)

    def _has_inputs(self) -> bool:
        """Return whether there is a subscription, or a maker's offer that an item might match."""
        has_offer = any(notice.said.refill is not None for notice in self._makers.notices)
        return bool(self.every()) or (has_offer and any(True for _item in self._things.every()))

    def get(self, subscription_id: str) -> Subscription:
        """Return a subscription, or raise `RefusedError` if there is none with this ID."""
        for subscription in self.every():
            if subscription.id == subscription_id:
                return subscription
        raise RefusedError(_("No matching refill subscription found."))

    async def offers(self) -> list[RefillOffer]:
        """Return the offers for items that the user has or has just used up.

        Offers of muted makers and offers already subscribed to are left out.
        """
        now_ms = self._node.clock()
        notices = [
            notice
            for notice in self._makers.notices
            if notice.said.refill is not None
            and notice.until_ms > now_ms
            and self._node.chains.author not in notice.makers
            and not self._makers.is_silent(notice.author)
        ]
        if not notices:
            return []
        # The matcher skips empty items, but an empty bottle is the one that needs a refill.
        items = (
            item._replace(life=replace(item.life, amount=1))
            if was_recently_used_up(item, now_ms)
            else item
            for item in self._things.every()
        )
        offers: dict[str, RefillOffer] = {}
        for match in await self._makers.concerned.find(notices, items):
            draft = _draft(match, now_ms)
            offers.setdefault(draft.id, RefillOffer(draft, match.notice))
        subscribed = {subscription.id for subscription in self.every()}
        return [offer for offer_id, offer in offers.items() if offer_id not in subscribed]

    async def vehicle_choices(self, subscription: Subscription) -> list[OwnThing]:
        """Return the vehicles that could count: only one if it is obvious, none if not needed."""
        if subscription.terms.interval.km is None:
            return []
        if (chosen := self.gauges.vehicle_of(subscription)) is not None:
            return [chosen]
        await self._node.market.know_names()
        vehicles = await self.gauges.vehicles()
        obvious = obvious_vehicle(vehicles, self._things.get(bytes.fromhex(subscription.thing)))
        return vehicles if obvious is None else [obvious]

    async def subscribe(self, offer_id: str, vehicle: OwnThing | None) -> Subscription:
        """Subscribe to an offer, or change the vehicle of an existing subscription.

        Raises:
            RefusedError: there is no such offer, or the user has too many subscriptions.
            UsageError: `vehicle` is None, but several vehicles could be meant.
        """
        async with self._lock:
            known = {offer.draft.id: offer.draft for offer in await self.offers()}
            subscribed = {subscription.id: subscription for subscription in self.every()}
            subscription = (known | subscribed).get(offer_id)
            if subscription is None:
                raise RefusedError(_("This refill offer has ended."))
            if offer_id not in subscribed and len(subscribed) >= SUBSCRIPTIONS_MAX:
                raise RefusedError(
                    _("You can have at most {limit} refill subscriptions.", limit=SUBSCRIPTIONS_MAX)
                )
            if vehicle is None and len(await self.vehicle_choices(subscription)) > 1:
                raise UsageError(_("Which vehicle is it for?"))
            if vehicle is not None and subscription.vehicle != vehicle.id.hex():
                subscription = replace(subscription, vehicle=vehicle.id.hex(), since_km=None)
            return self._store(await self._with_baseline(subscription))

    async def cancel(self, subscription_id: str) -> Subscription:
        """Delete a subscription and return it. Open orders are not affected."""
        async with self._lock:
            subscription = self.get(subscription_id)
            self._file.write(tuple(other for other in self.every() if other is not subscription))
            return subscription

    async def refresh(self) -> None:
        """Bring the subscriptions up to date with the makers' offers and the user's vehicles."""
        async with self._lock:
            for subscription in self.every():
                self._store(await self._with_baseline(self._with_latest_terms(subscription)))

    def _with_latest_terms(self, subscription: Subscription) -> Subscription:
        """Adopt a replaced offer's listing and price, which the user confirms with each order."""
        current = [
            notice
            for notice in self._makers.notices
            if notice.said.refill
            and _offer_id(notice.author, notice.said.refill) == subscription.id
        ]
        terms = max(current, key=lambda notice: notice.at_ms).said.refill if current else None
        if terms is None:
            return subscription
        return replace(subscription, terms=replace(terms, interval=subscription.terms.interval))

    async def _with_baseline(self, subscription: Subscription) -> Subscription:
        """Pick the obvious vehicle, and start counting from its mileage if none is recorded."""
        vehicles = await self.vehicle_choices(subscription)
        if len(vehicles) != 1:
            return subscription
        vehicle_id, mileages = vehicles[0].id.hex(), await self.gauges.mileages(vehicles[0])
        since_km = subscription.since_km if subscription.vehicle == vehicle_id else None
        if mileages and since_km is None:
            since_km = mileages[-1].km
        return replace(subscription, vehicle=vehicle_id, since_km=since_km)

    # --- orders ------------------------------------------------------------------------------

    async def fetch_maker(self, subscription: Subscription) -> None:
        """Ask peers for a distant maker's listing, which reveals the user's interest to them.

        Raises:
            RefusedError: no peer has delivered the listing in time.
        """
        self._node.followed_chains.expect_trade_with(bytes.fromhex(subscription.maker))
        with trio.move_on_after(MAKER_FETCH_S):
            while not self.knows_listing(subscription):  # noqa: ASYNC110 - sync has no such event
                await trio.sleep(_FETCH_POLL_S)
            return
        raise RefusedError(
            _(
                "{maker} is outside your area, and none of the nodes you're connected to has their "
                "listing. Nothing was ordered.",
                maker=subscription.maker_name,
            ),
            _(
                "Ask {maker} for an invite link, use it to join, then order again.",
                maker=subscription.maker_name,
            ),
        )

    def knows_listing(self, subscription: Subscription) -> bool:
        """Return whether this node has the maker's listing, whether or not it is still open."""
        return self._node.chains.reader.record(subscription.terms.lot) is not None

    def open_order(self, subscription: Subscription) -> Trade | None:
        """Return the trade in which a refill is ordered but not yet handed over, if any."""
        for trade in self._node.trading.trade_service.open_trades():
            legs = self._refill_legs(subscription, trade) if trade.state in OPEN_STATES else ()
            if any(leg.handover is None and not leg.received for leg in legs):
                return trade
        return None

    async def record_handovers(self, trade: Trade) -> None:
        """Restart the interval of each subscription that `trade` has refilled. Idempotent."""
        async with self._lock:
            for subscription in self.every():
                for leg in self._refill_legs(subscription, trade):
                    await self._restart(self.get(subscription.id), trade, leg)

    async def _restart(self, subscription: Subscription, trade: Trade, leg: Leg) -> None:
        proof = leg.handover or (leg.goods_receipt if leg.received else None)
        if proof is None or leg.returned is not None:
            return
        # The seller dates the handover, and their clock may be behind ours.
        at_ms = max(proof.at_ms, trade.propose.at_ms)
        if at_ms <= subscription.since_ms:
            return
        # Add the stock first. After a crash in between, the item's source prevents a duplicate.
        await self._add_to_stock(subscription, trade, leg, uint_fact(proof, 1))
        restarted = replace(
            subscription,
            since_ms=at_ms,
            since_km=None,
            deliveries=(*subscription.deliveries, proof.id.hex())[-DELIVERIES_MAX:],
        )
        self._store(await self._with_baseline(restarted))

    async def _add_to_stock(
        self, subscription: Subscription, trade: Trade, leg: Leg, amount: int
    ) -> None:
        """Add a refill to the inventory if the level depends on it and it has no item history."""
        terms, source = subscription.terms, f"trade {trade.id.hex()}"
        if (
            terms.interval.percent is None
            or (leg.offer is not None and leg.offer.body.refs)
            or self._things.from_source(source) is not None
            or self.gauges.has_level_sensor(subscription)
        ):
            return
        product = Product(name=terms.name, unit=terms.unit, content=terms.amount)
        notes = ThingNotes(source=source)
        await self._things.add([ThingDraft(product=product, amount=amount, notes=notes)])

    def _refill_legs(self, subscription: Subscription, trade: Trade) -> Iterator[Leg]:
        """Yield the parts of a trade in which the user buys the refill product."""
        if trade.taker != self._node.chains.author:
            return
        terms = subscription.terms
        for leg in trade.legs:
            offer = said_in(self._node.chains.reader.record(leg.lot))
            if leg.to != TAKER or not isinstance(offer, Offer):
                continue
            if terms.lot in (leg.lot, offer.first) or is_refill(
                terms, offer, leg.amount, self._node.market.meanings
            ):
                yield leg

    def _store(self, subscription: Subscription) -> Subscription:
        if subscription not in self.every():
            by_id = {other.id: other for other in (*self.every(), subscription)}
            self._file.write(tuple(by_id.values()))
        return subscription


def _offer_id(maker: bytes, terms: RefillTerms) -> str:
    return hashlib.blake2b(maker + folded(terms.name).encode(), digest_size=_ID_BYTES).hexdigest()


def _draft(match: NoticeMatch, now_ms: int) -> Subscription:
    notice, terms = match.notice, match.notice.said.refill
    assert terms is not None
    return Subscription(
        id=_offer_id(notice.author, terms),
        maker=notice.author.hex(),
        maker_name=notice.said.maker,
        terms=terms,
        is_verified=match.is_makers_word,
        thing=list(match.things)[-1].hex(),
        since_ms=now_ms,
    )

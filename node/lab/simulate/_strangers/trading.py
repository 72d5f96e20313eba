"""Plays strangers who list, ask, bid, request, answer and collect, whenever they are online."""

from __future__ import annotations

import random
from contextlib import ExitStack, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final
from unittest.mock import patch

import trio

from passby.node.features.mailbox.api import MailboxFeature
from passby.node.lab.simulate._strangers.report import MARGIN_S, Deal, Observer, Report
from passby.node.lab.simulate._strangers.world import DAY_S, HOUR_S, Household, Period, Setup, World
from passby.node.lab.simulate.node_cluster import EPOCH_MS, HOME, deterministic_patches, simulate
from passby.node.market.listing import draft_of, read_listed
from passby.protocol.direct_messages import MessageKind, MessageText
from passby.protocol.errors import RefusedError
from passby.protocol.trade import Trade, TradeState

HOUSEHOLDS: Final = 20
DAYS: Final = 14
# The probability of each action in one online period.
_LISTS: Final = 0.25
_ASKS: Final = 0.2
_BIDS: Final = 0.05
_REQUESTS: Final = 0.2
_NAMES_PICKUP: Final = 0.4
"""The probability that a request has a pickup deadline within `_PICKUP_DAYS`."""
_PICKUP_DAYS: Final = (1, 4)
_ACCEPTS: Final = 0.8
_DECLINES: Final = 0.1
_SHORTCUTS: Final = {
    "passby.node._wakeups.clock_jumps.CHECK_EVERY_S": DAY_S,
    "passby.node.trade.open_trades.DESK_CHECK_S": 600,
    "passby.node.market.market.EXPIRE_EVERY_S": DAY_S,
    "passby.node.notifications.from_events.NEWS_LOOK_S": 3 * HOUR_S,
    "passby.node.trust.reputation.Reputations.run": staticmethod(trio.sleep_forever),
    "passby.node.participant.features": lambda: [MailboxFeature],
}
"""Slower polling, and no unrelated background work. Both would take most of the run time."""
_QUESTION: Final = "Is it still available?"


class Users:
    """The behaviour of all users. `observer` records it."""

    def __init__(self, world: World) -> None:
        self.observer = Observer()
        self._rng, self._deals = world.rng, self.observer.deals
        self._sellers: dict[bytes, Household] = {}
        world.on_start(self.observer.watch)
        world.on_start(self._watch_pickups)

    def _watch_pickups(self, user: Household) -> None:
        user.node.trading.trade_service.on_trade(lambda trade: self._note_pickup(user, trade.id))
        user.node.messenger.on_heard(lambda message: self._note_pickup(user, message.about))

    def _note_pickup(self, user: Household, trade_id: bytes) -> None:
        deal, node = self._deals.get(trade_id), user.node
        if deal is None or deal.buyer is not user or deal.ready_s:
            return
        deal.code = deal.code or node.trading.trade_service.code(
            node.trading.trade_service.trade(trade_id)
        )
        bodies = [stored.message.body for stored in node.messenger.about(trade_id)]
        if deal.code and MessageText(deal.seller.address) in bodies:
            deal.ready_s = trio.current_time()

    async def use(self, user: Household, period: Period) -> None:
        """Act at a random moment of an online period, and answer again just before its end."""
        last_s = period.end_s - MARGIN_S
        await trio.sleep_until(self._rng.uniform(period.start_s + MARGIN_S, last_s))
        await self._respond(user)
        if self._rng.random() < _LISTS:
            await self._list(user)
        with suppress(RefusedError):  # the app refuses, for example, an outdated listing
            await self._shop(user)
        await trio.sleep_until(last_s)
        await self._respond(user)

    async def _list(self, user: Household) -> None:
        price = {"minor": 500, "per_amount": 1, "currency": "EUR"}
        fields = {"side": "offer", "name": "Ladder", "category": "tools", "unit": "H87"}
        until_ms = user.node.clock() + 60 * DAY_S * 1000
        listing = read_listed({**fields, "amount": 1, "price": price, "until_ms": until_ms})
        (record,) = await user.node.append_drafts([draft_of(listing, HOME, user.node.clock())])
        self._sellers[record.entry.id] = user

    async def _shop(self, user: Household) -> None:
        node, rng = user.node, self._rng
        requested = {deal.lot for deal in self._deals.values() if deal.buyer is user}
        lots = [
            (lot, seller)
            for lot, seller in self._sellers.items()
            if seller is not user and lot in node.market.offers and lot not in requested
        ]
        if not lots:
            return
        lot, seller = rng.choice(lots)
        if rng.random() < _ASKS:
            node.messenger.send(seller.key.public, MessageKind.SAY, lot, MessageText(_QUESTION))
        has_bid = any(bid.about == lot for bid in node.messenger.said(MessageKind.BID))
        if rng.random() < _BIDS and not has_bid and (record := node.chains.reader.record(lot)):
            node.trading.quotes.bid(record, 1, 400, None, None)
        if rng.random() < _REQUESTS:
            until_ms = node.clock() + round(rng.uniform(*_PICKUP_DAYS) * DAY_S * 1000)
            trade = await node.trading.trade_service.propose(
                lot, 1, handover_until_ms=until_ms if rng.random() < _NAMES_PICKUP else None
            )
            respond_by_s = (trade.respond_by_ms - EPOCH_MS) / 1000
            pickup_by_s = (trade.legs[0].handover_until_ms - EPOCH_MS) / 1000
            self._deals[trade.id] = Deal(user, seller, lot, respond_by_s, pickup_by_s)

    async def _respond(self, user: Household) -> None:
        messenger = user.node.messenger
        unread = [stored.message for stored in messenger.every() if stored.unread]
        messenger.mark_read(unread)
        for message in unread:
            if isinstance(message.body, MessageText) and message.body.text == _QUESTION:
                messenger.send(message.author, MessageKind.SAY, message.about, MessageText("Yes."))
        for trade in user.node.trading.trade_service.open_trades():
            deal = self._deals[trade.id]
            if user is deal.seller:
                await self._sell(deal, trade)
            elif trade.state is TradeState.IN_CUSTODY:
                await user.node.trading.trade_service.receive(trade.id, None)

    async def _sell(self, deal: Deal, trade: Trade) -> None:
        desk, now_s = deal.seller.node.trading.trade_service, trio.current_time()
        if trade.state is TradeState.PROPOSED and deal.answer is None:
            choice, deal.answered_s = self._rng.random(), now_s
            if choice < _ACCEPTS and desk.yes.refusal(trade) is None:
                deal.answer = "accepted"
                await desk.accept(trade.id)
            elif choice < _ACCEPTS + _DECLINES:
                deal.answer = "declined"
                await desk.cancel(trade.id)
            else:
                deal.answer = "ignored"
        elif deal.code and (deal.ready_s or now_s) + HOUR_S < now_s and not deal.is_collected:
            # The buyer comes to the door with the code on paper.
            try:
                await desk.handover(trade.id, deal.code, None)
            except RefusedError:
                deal.is_code_refused = True
            else:
                deal.is_collected = True
                await desk.paid(trade.id, None)


def run(setup: Setup, seed: int, households: int = HOUSEHOLDS, days: int = DAYS) -> Report:
    """Simulate one neighbourhood on virtual time, and return what its users experienced."""

    async def story(rng: random.Random) -> Report:
        with (
            TemporaryDirectory(prefix="passby-strangers-") as folder,
            deterministic_patches(rng),
            ExitStack() as stack,
        ):
            for target, value in _SHORTCUTS.items():
                stack.enter_context(patch(target, value))
            world = World(setup, rng, Path(folder))
            users = Users(world)
            for number in range(households):
                world.add(f"Household {number}")
            async with world.open():
                await world.live(days, users.use)
            return users.observer.report(setup, seed)

    return simulate(seed, story)

"""Watches refill offers and subscriptions, and notifies the user of offers and due refills."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NamedTuple

import trio
from msgspec.structs import replace

from passby.node import _wakeups
from passby.node.features.makers.refill_text import show_terms
from passby.node.features.refills import supply
from passby.node.features.refills.subscription import Progress, Readings, Subscription, progress
from passby.node.features.refills.subscriptions import Subscriptions
from passby.node.notifications.notice_store import Notice, NoticeStore, notice_id, shortened
from passby.node.parsing import _stored_money
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.display_formatting import show_amount
from passby.node.participant import Participant
from passby.protocol.i18n import Catalogue, use_catalogue
from passby.protocol.i18n import gettext as _
from passby.protocol.trade import Trade

RECHECK_S: Final = 600
"""Seconds between checks while there are subscriptions or offers, which change with time."""
_PAUSE_S: Final = 1
_REST_FACTOR: Final = 9
"""The pause after a check, as a multiple of its duration, so that it uses a tenth of the CPU."""
_REST_MAX_S: Final = 10
"""The longest such pause. A check that waited for the lexicon was slow without being costly."""
_SHORT_ID_CHARS: Final = 8


class RefillStatus(NamedTuple):
    """The current state of a subscription. `order` is the open trade for a refill, if any."""

    readings: Readings
    progress: Progress
    order: Trade | None


class RefillMonitor:
    """Evaluates the subscriptions and sends one notification per offer and per due refill.

    Args:
        node: the user's node.
        subscriptions: the subscriptions to watch.
        notifications: where notifications are added.
        radius_m: how far to look for a neighbour's surplus.
        has_warning: returns whether a listing is known to be recalled or otherwise suspect.
        language: the catalogue for notifications, or None for English.
    """

    def __init__(
        self,
        node: Participant,
        subscriptions: Subscriptions,
        notifications: NoticeStore,
        radius_m: int,
        has_warning: Callable[[bytes], bool],
        language: Catalogue | None = None,
    ) -> None:
        self._node = node
        self._subscriptions = subscriptions
        self._notifications = notifications
        self._radius_m = radius_m
        self._has_warning = has_warning
        self._language = language
        self._wakeup = _wakeups.Wakeup()
        subscriptions._on_inputs_changed(self._wakeup.set)  # noqa: SLF001 - not public
        self._trades: dict[bytes, Trade] = {}
        """Purchases with a handover that is not yet examined. All are replayed at startup."""
        node.trading.trade_service.on_trade(self._on_trade)

    def wake(self) -> None:
        """Schedule a check, because an offer, an item or a reading has changed."""
        self._wakeup.set()

    def _on_trade(self, trade: Trade) -> None:
        if self._subscriptions.every() and trade.taker == self._node.chains.author:
            if any(leg.handover is not None or leg.received for leg in trade.legs):
                self._trades[trade.id] = trade
            self.wake()

    async def run(self) -> None:
        """Check after every change, and regularly while there are refills, until cancelled."""
        while True:
            started_s = trio.current_time()
            with use_catalogue(self._language):
                await self._check()
            rest_s = _REST_FACTOR * (trio.current_time() - started_s)
            await trio.sleep(min(max(_PAUSE_S, rest_s), _REST_MAX_S))
            has_work = self._subscriptions._has_inputs()  # noqa: SLF001 - not public
            await self._wakeup.wait(trio.current_time() + RECHECK_S if has_work else float("inf"))

    async def catch_up(self) -> None:
        """Apply new handovers, offers and readings to the subscriptions."""
        if self._subscriptions.every():
            await self._node.market.know_names()
        for trade in list(self._trades.values()):
            await self._subscriptions.record_handovers(trade)
            if self._trades.get(trade.id) is trade:
                del self._trades[trade.id]
        await self._subscriptions.refresh()

    async def status(self, subscription: Subscription) -> RefillStatus:
        readings = await self._subscriptions.gauges.read(subscription)
        return RefillStatus(
            readings,
            progress(subscription, readings, self._node.clock()),
            self._subscriptions.open_order(subscription),
        )

    async def sources(self, subscription: Subscription) -> list[supply.Source]:
        """Return where to order: the nearest neighbour's surplus first, then the maker."""
        neighbours = await supply.surplus(self._node, subscription, self._radius_m)
        nearest = next((found for found in neighbours if not self._has_warning(found.lot.id)), None)
        return [found for found in (nearest, supply.from_maker(self._node, subscription)) if found]

    async def dismiss_outdated(self) -> None:
        """Take notifications off the home page once the user has acted or they no longer apply."""
        earlier = [
            notice
            for notice in self._notifications.latest()
            if notice.kind == "refill" and not notice.opened
        ]
        current = {_offer_key(offer.draft) for offer in await self._subscriptions.offers()}
        for subscription in self._subscriptions.every():
            # Record the offer as answered, so that a cancellation does not announce it.
            with use_catalogue(self._language):
                self._notify_offer(subscription, is_answered=True)
            if not self._notifications.knows(key := _due_key(subscription)):
                continue
            status = await self.status(subscription)
            if status.progress.is_due and status.order is None:
                current.add(key)
            elif not status.progress.is_due and status.readings.km is not None:
                # The reading was wrong. Notify again when the refill is really due.
                self._notifications.retract(key, can_recur=True)
        for notice in earlier:
            if notice.id not in current:
                await self._notifications.mark_opened(notice.id)

    async def _check(self) -> None:
        await self.catch_up()
        for offer in await self._subscriptions.offers():
            self._notify_offer(offer.draft)
        for subscription in self._subscriptions.every():
            key = _due_key(subscription)
            if self._notifications.knows(key):
                continue
            status = await self.status(subscription)
            if status.progress.is_due and status.order is None:
                text = " ".join(
                    (
                        _("Time for a refill: {name}.", name=subscription.terms.name),
                        status.progress.text,
                        await self._describe_sources(subscription),
                    )
                )
                self._notifications.add(self._notice(key, text.strip(), subscription, "order"))
        await self.dismiss_outdated()

    def _notify_offer(self, offer: Subscription, *, is_answered: bool = False) -> None:
        sender = offer.maker_name
        if not offer.is_verified:
            sender = _("{who} (may not be the real maker)", who=sender)
        terms = show_terms(offer.terms, _stored_money.price)
        text = _("{maker} offers refills: {terms}.", maker=sender, terms=terms)
        notice = self._notice(_offer_key(offer), text, offer, "subscribe")
        self._notifications.add(replace(notice, told=is_answered, opened=is_answered))

    async def _describe_sources(self, subscription: Subscription) -> str:
        sentences = []
        for lot, amount, is_maker in await self.sources(subscription):
            values = {
                "who": subscription.maker_name if is_maker else self._seller_name(lot.author),
                "amount": show_amount(TypedAmount(amount, lot.unit)),
                "price": _stored_money.price(
                    lot.price.total_minor(amount, self._node.clock()), lot.price.currency
                ),
            }
            sentences.append(
                _("{who} sells {amount} for {price}.", **values)
                if is_maker
                else _("{who} has {amount} spare for {price}.", **values)
            )
        return " ".join(sentences)

    def _seller_name(self, author: bytes) -> str:
        return self._node.names.of(author) or _("A neighbour")

    def _notice(self, key: str, text: str, subscription: Subscription, action: str) -> Notice:
        return Notice(
            key,
            "refill",
            shortened(text),
            self._node.clock(),
            who=subscription.maker,
            thing=subscription.thing,
            link=f"/refills#refill-{subscription.id}",
            command=f"passby refill {action} {subscription.id[:_SHORT_ID_CHARS]}",
        )


def _offer_key(offer: Subscription) -> str:
    return notice_id("refill offer", offer.id)


def _due_key(subscription: Subscription) -> str:
    return notice_id("refill due", subscription.id, str(subscription.since_ms))

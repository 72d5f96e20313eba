"""The guest's part of a closing: cancels their trades, and retracts their listings."""

from __future__ import annotations

import logging
import math
from contextlib import suppress
from typing import TYPE_CHECKING, Final

import trio

from passby.node import _wakeups
from passby.node._community import Hosted
from passby.node.api.trade_json import own_trades
from passby.node.features.guest_hosting._closing import orders
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home._persistent_maps import LazyMaps
from passby.node.home.rollback_guard import RestoredError
from passby.node.market import _own_retractions as own
from passby.node.market.listing_edit_entries import taken_off
from passby.node.participant import Participant
from passby.node.storage._parties import own_party
from passby.node.storage.trade_queries import readers_for
from passby.node.sync._progress import SyncProgress
from passby.node.trade._model.effects import Parameters
from passby.node.trade._model.view import View
from passby.protocol.direct_messages import MessageKind, MessageText
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue
from passby.protocol.trade import Trade

if TYPE_CHECKING:
    from passby.node.api.service import Service

_RETRY_S: Final = 5
_MAIL_WITHIN_S: Final = 20
"""Seconds to wait for a node to take the last messages. The ledger has the reason too."""
_TRADES_MAX: Final = 4096
"""More than the open trades that a node monitors."""
_UNSETTLED: Final = frozenset({"on_loan", "overdue", "disputed", "in_transit"})

log = logging.getLogger(__name__)


async def open_trades(node: Participant) -> list[View]:
    """Return the account's open trades, except those that another device continues."""
    chains, trading = node.chains, node.trading
    if chains.author in chains.sealed:
        return []
    views = [
        trading.views.of(trade)
        async for trade in own_trades(node)
        if trading.trade_service.is_open(trade)
    ]
    return [
        view
        for view in views
        if (view.local.me == chains.author or view.local.me in chains.sealed)
        and not view.local.is_buyer_blocked
    ]


def is_unsettled(view: View) -> bool:
    """Return whether a trade is a loan, delivery or dispute, or money may have to go back."""
    agreement = view.agreement
    if view.stage == "agreed" and agreement.has_payment:
        return True
    has_deposit = any(deposit.state == "paid" for deposit in agreement.deposits)
    return view.status in _UNSETTLED or has_deposit or agreement.is_unfinished(view.local.me)


def is_before_pickup(view: View) -> bool:
    return view.stage in ("request", "agreed")


def sign_out(service: Service) -> None:
    for session in service.passes.all():
        service.passes.revoke(session.id)


class Withdrawal:
    """Waits for an order. From then on, nothing else in this node can sign or serve a page."""

    def __init__(self, service: Service, guests: Guests) -> None:
        self.wakeup = _wakeups.Wakeup()
        self._service, self._guests = service, guests
        self._node = node = service.participant
        self._maps = node.part(LazyMaps)
        self._is_ended = self._maps.map("closing trades", bool, _TRADES_MAX)
        """The trades to end, noted first so that a crash cannot separate one from its reason."""
        self._chain_of = node.trading.views.unsent_steps.chain_of
        self._task: trio.lowlevel.Task | None = None
        node.chains.before_appending(self._check_append)
        self._hosted = node.part(Hosted)
        self._hosted.on_visit(lambda _method: self._refuse_if_closing())

    async def _check_append(self) -> None:
        # Otherwise a waiting list or a recurring offer would take up the released stock.
        if trio.lowlevel.current_task() is not self._task:
            self._refuse_if_closing()

    def _refuse_if_closing(self) -> None:
        if orders.is_closing(self._service.home):
            raise RefusedError(_("This account has been closed."))

    async def run(self) -> None:
        node, self._task = self._node, trio.lowlevel.current_task()
        while (order := orders.read(self._service.home)) is None:
            await self.wakeup.wait()
        sync, started_ms = node.part(SyncProgress), node.clock()
        for event in (sync.on_synced, node.chains.on_heads, node.messenger.on_stored):
            event(self.wakeup.set)
        mail_until_s = math.inf
        while True:  # until the host stops this node, because a request may still arrive
            until_s = math.inf
            try:
                sign_out(self._service)
                if sync.has_synced(min(started_ms, node.clock()) - 1, node.chains.heads):
                    with use_catalogue(self._service.spoken):
                        await self._end_trades(order)
                    await self._retract_listings()
                    mail_until_s = min(mail_until_s, trio.current_time() + _MAIL_WITHIN_S)
                    if self._has_unsent_mail() and trio.current_time() < mail_until_s:
                        until_s = mail_until_s
                    else:
                        orders.report_heads(self._guests, self._service.home, self._heads())
            except LocalError as error:
                log.warning("could not close the account yet: %s", error)
                until_s = trio.current_time() + _RETRY_S
            await self.wakeup.wait(until_s)

    async def _end_trades(self, order: orders.Order) -> None:
        reason = (
            _("This account has been deleted.")
            if order.by_guest
            else _("This account was removed by its host.")
        )
        for view in await open_trades(self._node):
            trade_id = view.agreement.trade.id
            is_owed = is_unsettled(view) or view.status == "awaiting_payment"
            if trade_id not in self._is_ended and (is_before_pickup(view) or is_owed):
                self._is_ended.put(trade_id, value=False)
        await self._maps.save()
        for trade_id in [key for key, is_ended in self._is_ended.items() if not is_ended]:
            if self._node.chains.reader.record(trade_id) is not None:
                await self._end_trade(trade_id, reason, by_guest=order.by_guest)
            self._is_ended.put(trade_id, value=True)
            await self._maps.save()

    async def _end_trade(self, trade_id: bytes, reason: str, *, by_guest: bool) -> None:
        # A host that is cut off cannot know whether a removed guest has moved. Entries in their
        # own chain would then just be void, but one in a private purchase could fork its chain.
        self._hosted.is_attended = by_guest or self._chain_of(trade_id) == self._node.chains.author
        try:
            await self._cancel(trade_id, reason)
        except RestoredError:
            if self._hosted.is_attended:
                raise
        await self._explain(self._node.trading.trade_service.trade(trade_id), reason)

    async def _cancel(self, trade_id: bytes, reason: str) -> None:
        trading = self._node.trading
        service = trading.trade_service
        trade = service.trade(trade_id)
        if trading.views.of(trade).stage in ("handed_over", "complete"):
            return
        note = None
        with suppress(RefusedError, UsageError):  # a party without a usable key gets no note
            self._node.trade_encryption.seal(reason, trade.parties(), trade_id)
            note = reason
        for _step in ("cancel", "release"):  # the proposer of a swap has to do both
            if service.may_leave(trade, service.me):
                trade = await service.cancel(trade_id, note)

    async def _explain(self, trade: Trade, reason: str) -> None:
        """Send the reason to the other parties, as a chat message if the trade goes on."""
        node = self._node
        view = node.trading.views.of(trade)
        with suppress(RefusedError, UsageError):  # one unreachable party must not stop the rest
            if "cancel-reason" in view.own_actions:
                given = Parameters(reason=reason)
                await node.trading.event_steps.take(trade, "cancel-reason", given)
            elif view.stage != "ended" or is_unsettled(view):
                for party in sorted(trade.parties() - {own_party(node.chains, trade)}):
                    for device in readers_for(node.chains, party):
                        node.messenger.send(device, MessageKind.SAY, trade.id, MessageText(reason))
        await node.messenger.save()

    async def _retract_listings(self) -> None:
        chains, self._hosted.is_attended = self._node.chains, True
        listings = await own.all_listings(chains)
        retracted = {lot.entry.id for lot in await own.retract(chains, listings, keeps_loans=False)}
        # A listing that stays reserved cannot be retracted, but the rest of its stock can go.
        async with chains.moving_stock:
            drafts = [
                draft
                for entry in (listing.entry for listing in listings)
                if entry.id not in retracted
                for draft in taken_off(entry, chains.reader.lot(entry.id), is_asked=True)
            ]
            if drafts:
                await chains.append(lambda _at_ms: drafts)

    def _has_unsent_mail(self) -> bool:
        return any(
            stored.state == "waiting" and stored.message.about in self._is_ended
            for stored in self._node.messenger.every()
        )

    def _heads(self) -> dict[bytes, int]:
        chains = self._node.chains
        written = {chains.author, *map(self._chain_of, dict(self._is_ended.items()))}
        return {chain: chains.head_seq(chain) for chain in written}

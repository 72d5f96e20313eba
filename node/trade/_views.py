"""Reads the facts about a trade, and passes them to the pure model."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from passby.ledger.open_lots import said_in
from passby.node.clock import Clock
from passby.node.market.market import Market
from passby.node.messages._event_store import EventStore
from passby.node.messages._request_receipts import RequestReceipts
from passby.node.messages.message_store import is_between_devices
from passby.node.storage._parties import is_unproven_request, own_party, ratings_by
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import back_by_ms, is_lent, terms_in
from passby.node.trade import _completeness, _stranded
from passby.node.trade._availability import availability_of
from passby.node.trade._model.agreement import Agreement
from passby.node.trade._model.facts import DeliveryState, LedgerFacts, LegFacts, LocalFacts
from passby.node.trade._model.view import View, view_of
from passby.node.trade._unsent_steps import UnsentSteps
from passby.node.trade.deposits import agreed_deposit_minor
from passby.node.trade.open_trades import is_gift, is_smaller_gift
from passby.node.trade.replaced_trades import replaced_by
from passby.node.trade.waitlist import WaitingList
from passby.node.trust.blocked_authors import BlockedAuthors
from passby.node.trust.reputation import is_fulfilled
from passby.node.trust.web_of_trust import WebOfTrust
from passby.protocol._trade_events import ReturnDate, TradeEvent
from passby.protocol.payloads import Offer
from passby.protocol.trade import Leg, Trade
from passby.protocol.trade_next_steps import Step

_REPRICINGS_MAX: Final = 8
"""Number of repriced requests to search for a return date. A buyer could chain any number."""


def leg_facts(chains: Chains, trade: Trade, leg: Leg) -> LegFacts:
    record = chains.reader.record(leg.lot)
    offer = said_in(record)
    if not isinstance(offer, Offer):
        return LegFacts(record, None, None, has_signed_deposit=False)
    due_ms = None if offer.lent_s is None else back_by_ms(chains, leg)
    return LegFacts(
        record,
        offer,
        due_ms,
        bool(offer.deposit_minor and agreed_deposit_minor(chains, trade, leg)),
    )


class Agreements:
    """Computes what the parties have agreed. `steps` returns the entries that they may write."""

    def __init__(
        self, chains: Chains, clock: Clock, events: EventStore, steps: Callable[[Trade], list[Step]]
    ) -> None:
        self._chains, self._clock, self._events, self._steps = chains, clock, events, steps

    def of(self, trade: Trade) -> Agreement:
        return Agreement(self.facts(trade), self.events(trade))

    def events(self, trade: Trade) -> list[TradeEvent]:
        """Return a trade's events, with the return dates of any requests that it has repriced."""
        events, earlier = list(self._events.of(trade.id)), trade
        for __ in range(_REPRICINGS_MAX if is_lent(self._chains, trade.legs[0]) else 0):
            if (replaced := replaced_by(self._chains, earlier)) is None:
                break
            earlier = replaced
            events += (
                one for one in self._events.of(earlier.id) if isinstance(one.body, ReturnDate)
            )
        return events

    def extended_until_ms(self, trade: Trade) -> int | None:
        """Return the agreed deadline for a trade's pickup or, after that, for a loan's return."""
        if not (events := self.events(trade)):
            return None
        dates = Agreement(self.facts(trade), events).dates
        return_ms = dates.returns.agreed_ms if trade.legs[0].handover else None
        return max(filter(None, (dates.agreed_ms, return_ms)), default=None)

    def facts(self, trade: Trade) -> LedgerFacts:
        chains = self._chains
        return LedgerFacts(
            trade,
            terms_in(chains, trade),
            {leg.number: leg_facts(chains, trade, leg) for leg in trade.legs},
            [
                step
                for step in self._steps(trade)
                if not (is_gift(chains, trade, step) or is_smaller_gift(chains, trade, step))
            ],
            frozenset(filter(chains.is_closed, trade.parties() - {chains.author})),
            self._clock(),
            trade.buyer is not None or not chains.private_trades.is_private(trade.propose),
            _stranded.is_stranded(chains, trade),
        )

    def is_unfinished(self, trade: Trade) -> bool:
        return bool(self._events.of(trade.id)) and self.of(trade).is_unfinished(
            own_party(self._chains, trade)
        )


@dataclass(frozen=True, slots=True)
class Views:
    """Computes the user's view of a trade."""

    chains: Chains
    market: Market
    events: EventStore
    agreements: Agreements
    web_of_trust: WebOfTrust
    blocked_authors: BlockedAuthors
    waiting_list: WaitingList
    request_receipts: RequestReceipts
    unsent_steps: UnsentSteps

    def of(self, trade: Trade) -> View:
        chains = self.chains
        raters = trade.parties() if is_fulfilled(trade) else ()
        availability, leg = availability_of(chains, self.market, trade)
        local = LocalFacts(
            me=own_party(chains, trade),
            availability=availability,
            unavailable_leg=leg.number,
            delivery=self.delivery(trade),
            is_queued=self.waiting_list.has(trade.id),
            is_buyer_blocked=self.is_hidden(trade),
            is_complete=not _completeness.lacks_entries(
                chains.reader, trade.id, {trade.signer(device) for device in self.web_of_trust.own}
            ),
            is_forwarding=any(
                stored.state in ("waiting", "held")
                and is_between_devices(stored.message)
                and stored.message.to in trade.parties()
                and not chains.is_closed(stored.message.to)
                for stored in self.events.chat.about(trade.id)
            ),
            rated_by=frozenset(party for party in raters if ratings_by(chains, trade.id, party)),
        )
        return view_of(self.agreements.facts(trade), self.agreements.events(trade), local)

    def delivery(self, trade: Trade) -> DeliveryState | None:
        return "waiting" if trade.id in self.unsent_steps else self.request_receipts.state_of(trade)

    def is_hidden(self, trade: Trade) -> bool:
        """Return whether a trade is an unaccepted request that the user is not shown.

        That applies if the buyer is blocked, or if a private request does not prove its buyer.
        """
        own_legs = [leg for leg in trade.legs if leg.lister in self.web_of_trust.own]
        is_unwanted = is_unproven_request(self.chains, trade) or self.blocked_authors.has(
            trade.taker
        )
        return is_unwanted and not any(leg.reserves for leg in own_legs)

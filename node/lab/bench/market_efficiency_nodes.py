"""Lightweight nodes that bid and trade on virtual time, for the `market_efficiency` benchmark.

These parts are the production code:

- signed entries and their stock accounting (`ledger.entry_drafts`)
- the trade state machine (`protocol.trade`, `protocol.trade_next_steps`), which determines each
  step and outcome
- matching (`geo.match.fit`, `geo.route_corridor.meeting`)
- the auction logic for sellers and bidders (`geo.auction`)

The rest is simplified, because 200 full nodes with sync would take an hour to run. An event queue
delays and drops messages in place of libp2p, and bids are not encrypted. There are no Argon2
handover codes: a handover succeeds if both parties turn up.

Each node has only the information that a real node would have. It learns an offer's public fields,
including its cell, through gossip or a later sync. It learns the state of an auction only from
responses to its own bids, and estimates a trip from its own route and the offer's cell.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from hashlib import sha256
from typing import Final, NamedTuple, assert_never

import msgspec

from passby.geo.allocation import AuctionBid
from passby.geo.auction import Auctioneer, BiddingStrategy, BidStatus, Invited, Lapsed, QueueAnswer
from passby.geo.book_lots import BookLot, to_book_lot
from passby.geo.cells import topic_cell
from passby.geo.match import Match, fit
from passby.ledger.entry_drafts import Draft, OpenStock, compose
from passby.ledger.ingest import ingest
from passby.ledger.store_sqlite import MemoryStore
from passby.ledger.validation_verdicts import Append
from passby.ledger.write_batch import Overlay
from passby.node.lab.bench.market_efficiency_town import (
    OVERSTATED,
    STARTS_MS,
    Behaviour,
    EventQueue,
    Lot,
    Memory,
    TakerWish,
    Town,
    Trip,
    draft_of,
    guessed_trip,
    let_down,
    welfare_minor,
    with_bid,
)
from passby.node.trade.limits import NODE_ANSWERS_WITHIN_S
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import EntryType
from passby.protocol.keys import SigningKey
from passby.protocol.payloads import Propose, Terms, encode_payload, terms_hash, terms_of
from passby.protocol.trade import TAKER, Trade, TradeState, fold
from passby.protocol.trade_model import uint_fact
from passby.protocol.trade_next_steps import Step, turns

COLLECTS_MS: Final = 40 * 60_000
"""Milliseconds for which a seller collects bids on a new offer before inviting the winners."""
REOPENS_MS: Final = 2 * 60_000
"""Milliseconds for which a seller collects bids on stock that is unsold or free again."""
ASKS_AGAIN_MS: Final = 10_000
"""Milliseconds between retries of a bid, an invitation or the entries of a pending trade."""
ASKS_MAX: Final = 4
REFRESH_MS: Final = 3 * 60_000
"""Milliseconds between repeats of a standing bid, in case an "outbid" message was lost."""
COMES_LATE_MS: Final = 30 * 60_000
"""Milliseconds after the agreed meeting time until the handover deadline."""
PLACES_MAX: Final = 64
TAKERS_MAX: Final = 512


@dataclass(eq=False)
class _SellerState:
    """The seller's state for one offer: its entry, its auction and the bidders."""

    lot: Lot
    entry: Entry
    counter: Auctioneer
    bidders: dict[bytes, Node] = field(default_factory=dict)
    """The node of each bidder, by request ID."""
    looks_ms: int | None = None
    """The time of the most recently scheduled check of the auction's deadlines, if any."""


@dataclass(eq=False)
class _BuyerState:
    """The buyer's state for one request: its bidding strategy and the trips to matching offers."""

    wish: TakerWish
    id: bytes
    request: BookLot
    seeker: BiddingStrategy
    trips: dict[bytes, Trip] = field(default_factory=dict)
    answered: dict[bytes, int] = field(default_factory=dict)
    """Number of bid responses received, by offer ID. A change shows that the seller replied."""


class _RemoteOffer(NamedTuple):
    """An offer as other nodes receive it, together with the seller's node."""

    lister: Node
    lot: Lot
    entry: Entry
    book: BookLot


@dataclass(eq=False)
class Deal:
    """One party's state for a trade: the terms, the known entries and the counterparty.

    `selling` is set on the seller's side and `seeking` on the buyer's.
    """

    id: bytes
    propose: Entry
    terms: Terms
    salt: bytes
    other: Node
    selling: _SellerState | None
    seeking: _BuyerState | None
    entries: dict[bytes, Entry]
    agreed: Trip
    is_over: bool = False


class Node:
    """The simulated node of one person, which acts as both seller and buyer."""

    def __init__(
        self,
        number: int,
        town: Town,
        post: EventQueue,
        kind: Behaviour,
        memory: Memory,
        *,
        first_come: bool,
    ) -> None:
        self.number = number
        self.kind = kind
        self.key = SigningKey(sha256(b"town %d" % number).digest())
        self.neighbours: list[Node] = []
        self.sellings: dict[bytes, _SellerState] = {}
        self.deals: dict[bytes, Deal] = {}
        self.asked = 0
        self.said = 0
        self._town = town
        self._events = post
        self._first_come = first_come
        self._reputation = memory
        self._view = Overlay(MemoryStore())
        self._requests: list[_BuyerState] = []
        self._known_offers: dict[bytes, _RemoteOffer] = {}
        self._salts = 0
        commitment = sha256(b"root of town %d" % number).digest()
        self._append(Draft(EntryType.GENESIS, facts=(commitment,)))

    def _append(self, draft: Draft) -> Record:
        (record,) = compose(self.key, self._view, [draft], self._events.now_ms, self._salt)
        verdict = ingest(self._view, record.entry)
        assert isinstance(verdict, Append)
        self._view.append(record, verdict)
        self.said += 1
        return record

    def _salt(self, size: int) -> bytes:
        self._salts += 1
        return sha256(b"%d %d" % (self.number, self._salts)).digest()[:size]

    # --- Selling ---------------------------------------------------------------------------------

    def list_lot(self, lot: Lot) -> None:
        """Publish an offer, open its auction and gossip the offer to all other nodes."""
        record = self._append(
            Draft(
                EntryType.OFFER,
                facts=(topic_cell(lot.offer.cell), lot.until_ms),
                payload=encode_payload(lot.offer),
                move=OpenStock(lot.pieces),
            )
        )
        entry, now_ms = record.entry, self._events.now_ms
        selling = self.sellings[entry.id] = _SellerState(
            lot,
            entry,
            Auctioneer(
                lot.pieces,
                now_ms if self._first_come else now_ms + COLLECTS_MS,
                lot.until_ms,
                reopens_ms=0 if self._first_come else REOPENS_MS,
                answer_ms=NODE_ANSWERS_WITHIN_S * 1000,
                places_max=PLACES_MAX,
                takers_max=TAKERS_MAX,
                first_come=self._first_come,
            ),
        )
        self._schedule_deadline(selling)
        book = to_book_lot(
            entry.id, self.key.public, entry.at_ms, lot.until_ms, lot.pieces, lot.offer
        )
        announcement = _RemoteOffer(self, lot, entry, book)
        for node in self.neighbours:
            # lambda default
            self._events.gossip(lambda node=node: node.hear(announcement))  # type: ignore[misc]

    def asked_for(
        self, lot: bytes, who: bytes, taker: Node, bid: AuctionBid, answer: Callable[..., None]
    ) -> None:
        """Handle a bid for our offer `lot`, and send the bid's status to the callback `answer`.

        `who` is the ID of the buyer's request. Bids from distrusted buyers are rejected. A seller
        that is simulated as vanishing never responds.
        """
        if self.kind is Behaviour.VANISHES:
            return
        selling = self.sellings[lot]
        selling.bidders[who] = taker
        if self._distrusts(taker):
            self._events.send(lambda: answer(lot, held=False, floors={}))
            return
        messages = selling.counter.bid(who, bid.needs[0], bid.worth, self._events.now_ms)
        match messages[0]:
            case BidStatus(_, held, floors):
                self._events.send(lambda: answer(lot, held=held, floors=floors))
                self._dispatch(selling, messages[1:])
            case _:
                self._dispatch(selling, messages)

    def left(self, lot: bytes, who: bytes) -> None:
        """Handle a buyer's withdrawal from the auction of our offer `lot`.

        `who` is the ID of the buyer's request. The auction's resulting messages are sent to the
        bidders. A seller that is simulated as vanishing does nothing.
        """
        selling = self.sellings[lot]
        if self.kind is not Behaviour.VANISHES:
            self._dispatch(selling, selling.counter.left(who, self._events.now_ms))

    def _dispatch(self, selling: _SellerState, messages: Iterable[QueueAnswer]) -> None:
        """Act on an auction's messages, and schedule its next deadline check.

        Invitations are sent with retries, and outbid bidders are notified unless they are
        distrusted. A lapsed invitation is only noted in the reputation record. The status of a
        winning bid is not sent.
        """
        for message in messages:
            bidder, node = message.who, selling.bidders[message.who]
            match message:
                case BidStatus(held=held, floors=floors):
                    if not held and not self._distrusts(node):
                        self._notify_outbid(selling, bidder, node, floors)
                case Invited():
                    for attempt in range(ASKS_MAX):
                        again_ms = self._events.now_ms + attempt * ASKS_AGAIN_MS
                        # lambda default
                        self._events.at(
                            again_ms,
                            lambda w=bidder, n=node: self._invite(selling, w, n),  # type: ignore[misc]
                        )
                case Lapsed():
                    self._reputation.did_not_answer(node.number, self.number)
                case _:
                    assert_never(message)
        self._schedule_deadline(selling)

    def _notify_outbid(
        self, selling: _SellerState, bidder: bytes, node: Node, floors: dict[int, int]
    ) -> None:
        self._events.send(lambda: node.beaten(selling.entry.id, bidder, floors))

    def _schedule_deadline(self, selling: _SellerState) -> None:
        due_ms = selling.counter.due_ms
        if due_ms is not None and due_ms != selling.looks_ms:
            selling.looks_ms = due_ms
            self._events.at(due_ms, lambda: self._on_deadline(selling))

    def _on_deadline(self, selling: _SellerState) -> None:
        self._dispatch(selling, selling.counter.work(self._events.now_ms))

    def _invite(self, selling: _SellerState, bidder: bytes, node: Node) -> None:
        if bidder in selling.counter.promised:
            self._events.send(lambda: node.invited(selling.entry.id, bidder))

    # --- Buying ----------------------------------------------------------------------------------

    def hear(self, seen: _RemoteOffer) -> None:
        """Handle a newly received offer: evaluate it for our requests and update the bids."""
        self._known_offers[seen.entry.id] = seen
        for seeking in self._requests:
            self._evaluate(seeking, seen)
            self._update_bids(seeking)

    def want(self, wish: TakerWish) -> None:
        """Register a new request, evaluate all known offers for it and start bidding."""
        self._salts += 1
        at_ms = self._events.now_ms
        wish_id = sha256(b"wish %d %d" % (self.number, self._salts)).digest()
        request = to_book_lot(
            wish_id, self.key.public, at_ms, wish.until_ms, wish.request.amount, wish.request
        )
        seeking = _BuyerState(wish, wish_id, request, BiddingStrategy(wish.request.amount))
        self._requests.append(seeking)
        for seen in self._known_offers.values():
            self._evaluate(seeking, seen)
        self._update_bids(seeking)

    def _evaluate(self, seeking: _BuyerState, offer: _RemoteOffer) -> None:
        """Estimate the gain from each quantity of an offer, and pass it to the bidding strategy."""
        lot, wish, now_ms = offer.entry.id, seeking.wish, self._events.now_ms
        trip = None
        if self._may_match(seeking, offer) and not self._distrusts(offer.lister):
            trip = guessed_trip(self._town, wish, offer.lot, now_ms)
        gains: dict[int, int] = {}
        if trip is not None:
            seeking.trips[lot] = trip
            claimed_wish = wish if self.kind is Behaviour.HONEST else _overstated(wish)
            price_minor = offer.lot.offer.price.minor_at(now_ms)
            for amount in range(1, min(seeking.seeker.wanted, offer.lot.pieces) + 1):
                gains[amount] = welfare_minor(claimed_wish, price_minor, trip, amount)
        seeking.seeker.knows(lot, gains)

    def _distrusts(self, other: Node) -> bool:
        return self._reputation.is_doubted(other.number, self.number)

    def _may_match(self, seeking: _BuyerState, offer: _RemoteOffer) -> bool:
        """Return whether an offer satisfies the hard constraints of a request.

        For a buyer with a route, the distance check is skipped, because `meeting` checks the detour
        instead. A dishonest buyer's price limit is multiplied by `OVERSTATED`.
        """
        request = seeking.request
        if self._town.people[self.number].way is not None:
            request = msgspec.structs.replace(request, cell=offer.book.cell)
        if self.kind is not Behaviour.HONEST:
            price = msgspec.structs.replace(request.price, minor=request.price.minor * OVERSTATED)
            request = msgspec.structs.replace(request, price=price)
        return isinstance(fit(offer.book, request, self._events.now_ms), Match)

    def _update_bids(self, seeking: _BuyerState) -> None:
        moves = seeking.seeker.moves(seeking.id)
        for lot in moves.leave:
            lister = self._known_offers[lot].lister
            # lambda default
            self._events.send(lambda lister=lister, lot=lot: lister.left(lot, seeking.id))  # type: ignore[misc]
        for lot, bid in moves.bids.items():
            self._send_bid(seeking, lot, bid, 1)

    def _send_bid(self, seeking: _BuyerState, lot: bytes, bid: AuctionBid, attempt: int) -> None:
        if seeking.seeker.held.get(lot) != bid or self._is_agreed(seeking, lot):
            return
        self.asked += 1
        lister, initial_responses = self._known_offers[lot].lister, seeking.answered.get(lot, 0)

        def answer(lot: bytes, *, held: bool, floors: dict[int, int]) -> None:
            seeking.answered[lot] = seeking.answered.get(lot, 0) + 1
            if seeking.seeker.held.get(lot) != bid:
                return
            if not held:
                self.beaten(lot, seeking.id, floors)

        def check_response() -> None:
            if seeking.seeker.held.get(lot) != bid or self._is_agreed(seeking, lot):
                return
            if seeking.answered.get(lot, 0) != initial_responses:
                again_ms = self._events.now_ms + REFRESH_MS
                self._events.at(again_ms, lambda: self._send_bid(seeking, lot, bid, 1))
            elif attempt < ASKS_MAX:
                self._send_bid(seeking, lot, bid, attempt + 1)
            else:
                self._give_up(seeking, lot)

        self._events.send(lambda: lister.asked_for(lot, seeking.id, self, bid, answer))
        self._events.at(self._events.now_ms + ASKS_AGAIN_MS, check_response)

    def _is_agreed(self, seeking: _BuyerState, lot: bytes) -> bool:
        return any(
            deal.seeking is seeking and deal.propose.body.refs[0] == lot and not deal.is_over
            for deal in self.deals.values()
        )

    def _give_up(self, seeking: _BuyerState, lot: bytes) -> None:
        seeking.seeker.beaten(lot, {})
        seeking.seeker.knows(lot, {})
        self._update_bids(seeking)

    def beaten(self, lot: bytes, wish_id: bytes, floors: dict[int, int]) -> None:
        """Handle a notice that our bid for `lot` is not winning, and bid again if worthwhile.

        `floors` maps each quantity to the bid value that now has to be beaten.
        """
        for seeking in self._requests:
            if seeking.id == wish_id and not self._is_agreed(seeking, lot):
                if self._events.now_ms > STARTS_MS:
                    self._evaluate(seeking, self._known_offers[lot])
                seeking.seeker.beaten(lot, floors)
                self._update_bids(seeking)

    def invited(self, lot: bytes, wish_id: bytes) -> None:
        """Handle an invitation to buy `lot`: propose a trade if our bid for it still stands."""
        for seeking in self._requests:
            bid = seeking.seeker.held.get(lot)
            if seeking.id == wish_id and bid is not None and not self._is_agreed(seeking, lot):
                self._propose(seeking, lot, bid)

    def _propose(self, seeking: _BuyerState, lot: bytes, bid: AuctionBid) -> None:
        offer, now_ms, amount = self._known_offers[lot], self._events.now_ms, bid.needs[0]
        trip = seeking.trips[lot]
        terms = with_bid(
            terms_of([(lot, offer.lot.offer, amount)], now_ms, None), self._premium(bid)
        )
        salt = self._salt(16)
        record = self._append(
            Draft(
                EntryType.PROPOSE,
                (lot,),
                (
                    terms_hash(salt, terms),
                    now_ms + NODE_ANSWERS_WITHIN_S * 1000,
                    amount,
                    TAKER,
                    max(trip.at_ms, now_ms) + COMES_LATE_MS,
                ),
                encode_payload(Propose(terms, salt)),
            )
        )
        entry = record.entry
        known = {entry.id: entry, offer.entry.id: offer.entry}
        deal = Deal(entry.id, entry, terms, salt, offer.lister, None, seeking, known, trip)
        self.deals[deal.id] = deal
        seeking.seeker.bind(lot)
        self._advance(deal)

    # --- Trade steps -----------------------------------------------------------------------------

    def receive(self, sender: Node, wish_id: bytes, said: Deal, entries: list[Entry]) -> None:
        """Store trade entries from the counterparty, and take any steps that are now due.

        `said` is the sender's state for the trade, which supplies the terms and their salt. A new
        proposal is ignored unless it matches an invited bid.
        """
        propose, terms = entries[0], said.terms
        deal = self.deals.get(propose.id)
        if deal is None:
            selling = self.sellings[propose.body.refs[0]]
            invited = selling.counter.promised.get(wish_id)
            if invited is None or propose.body.facts[2] != invited.bid.needs[0]:
                return
            bid = invited.bid
            lots = [(selling.entry.id, selling.lot.offer, bid.needs[0])]
            expected_terms = with_bid(terms_of(lots, propose.at_ms, None), self._premium(bid))
            if terms != expected_terms or terms_hash(said.salt, terms) != propose.body.facts[0]:
                return
            selling.counter.taken(wish_id)
            known = {selling.entry.id: selling.entry}
            deal = Deal(
                propose.id, propose, terms, said.salt, sender, selling, None, known, said.agreed
            )
            self.deals[deal.id] = deal
        if any(entry.id not in deal.entries for entry in entries):
            deal.entries.update({entry.id: entry for entry in entries})
            self._advance(deal)

    def trade(self, deal: Deal) -> Trade:
        """Return the state of a trade, computed from its known entries at the current time."""
        return fold(deal.propose, deal.entries.values(), self._events.now_ms)

    def _advance(self, deal: Deal) -> None:
        """Take our due trade steps and send our entries to the counterparty.

        A pending trade is then scheduled for another check, and a failed one is closed. Does
        nothing if the trade is already over.
        """
        if deal.is_over:
            return
        trade = self.trade(deal)
        while (step := self._next_step(deal, trade)) is not None:
            entry = self._append(draft_of(trade, step, self._events.now_ms)).entry
            deal.entries[entry.id] = entry
            trade = self.trade(deal)
        self._send_entries(deal)
        match trade.state:
            case TradeState.PROPOSED | TradeState.RESERVED:
                self._events.at(self._events.now_ms + ASKS_AGAIN_MS, lambda: self._advance(deal))
            case TradeState.CONFIRMED:
                late_ms = trade.legs[0].handover_until_ms + 1
                if self._events.now_ms < late_ms:
                    self._events.at(deal.agreed.at_ms, lambda: self._meet(deal))
                    self._events.at(late_ms, lambda: self._advance(deal))
            case _:
                self._close_failed(deal)

    def _next_step(self, deal: Deal, trade: Trade) -> Step | None:
        for step in turns(trade, self._events.now_ms):
            is_ours = step.party == self.key.public
            if not is_ours or (self.kind is Behaviour.VANISHES and step.type == EntryType.CONFIRM):
                continue
            if step.automatic or (step.type == EntryType.RESERVE and deal.selling is not None):
                return step
        return None

    def _premium(self, bid: AuctionBid) -> int:
        """Return the premium that a winning bidder pays: their bid, or 0 without an auction."""
        return 0 if self._first_come else bid.worth

    def _send_entries(self, deal: Deal) -> None:
        entries = [deal.propose, *(e for e in deal.entries.values() if e.author == self.key.public)]
        wish_id = deal.seeking.id if deal.seeking is not None else b""
        self._events.send(lambda: deal.other.receive(self, wish_id, deal, entries))

    def _meet(self, deal: Deal) -> None:
        """Complete the handover of the goods, unless either party fails to show up."""
        if self.kind is not Behaviour.STAYS_AWAY and deal.other.kind is not Behaviour.STAYS_AWAY:
            deal.is_over = True
            self._reputation.kept(self.number, deal.other.number)

    def _close_failed(self, deal: Deal) -> None:
        """Close a failed trade: the seller frees the stock and the buyer bids elsewhere."""
        if deal.is_over:
            return
        deal.is_over = True
        if let_down(self.trade(deal), self.key.public):
            self._reputation.broke(deal.other.number, self.number)
        lot = deal.propose.body.refs[0]
        if deal.selling is not None:
            if self.trade(deal).legs[0].reserves:
                amount = uint_fact(deal.propose, 2)
                self._dispatch(deal.selling, deal.selling.counter.free(amount, self._events.now_ms))
        elif deal.seeking is not None:
            self._give_up(deal.seeking, lot)


def _overstated(wish: TakerWish) -> TakerWish:
    price = msgspec.structs.replace(wish.request.price, minor=wish.request.price.minor * OVERSTATED)
    return wish._replace(request=msgspec.structs.replace(wish.request, price=price))

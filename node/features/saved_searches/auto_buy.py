"""Automatic buying for saved searches: the node bids for matching offers and proposes if it wins.

A saved search buys automatically only if it was saved with that option or a `[[take]]` rule covers
it. It stays within the rule's daily limits and never pays more than its own price limit.
`AutoBuy.run` repeats these steps for each such search:

1. Find the matching offers.
2. Propose a trade for each offer that the search has won, or whose seller runs no auction.
3. Bid in the auctions of the other offers, as `geo.auction.BiddingStrategy` advises.

A search leaves an offer that can only be bought publicly to the user, unless it was already buying
before purchases became private.

A seller's reports about competing bids cannot be verified, so a dishonest seller could invent bids
up to the search's limit. A search therefore bids at most halfway between the asking price and its
limit. Such a seller then gains at most half of what the buyer would have saved. If all searches do
the same, the one with the highest limit still bids the most.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
import trio

from passby.geo.auction import STEP, BiddingStrategy, amounts_of
from passby.geo.book_lots import BookLot
from passby.geo.lexicon.classify import SURE
from passby.geo.limits import ANY_PRICE_MINOR
from passby.geo.match import Match
from passby.ledger.fulltext_sqlite import contains_words
from passby.ledger.open_lots import said_in
from passby.node import _trade_visibility, _wakeups
from passby.node.features.saved_searches import _public_offers
from passby.node.features.saved_searches.watcher import Wish, Wishes
from passby.node.home import _state_recovery
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.corrupt_files import check_decided
from passby.node.participant import Participant
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import proposed_since, terms_in
from passby.node.trade.automation_rules import TakeRule
from passby.node.trade.limits import NODE_ANSWERS_WITHIN_S, RESPOND_WITHIN_S, TAKES_A_DAY_MAX
from passby.node.trade.shown_terms_check import DisplayedTerms, as_seen
from passby.protocol.customary_units import exact_amount
from passby.protocol.direct_messages import Message, MessageKind, QueueTotals, Quote, Seek
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.trade import OPEN_STATES, Trade, TradeState

log = logging.getLogger(__name__)
BID_LOTS_MAX: Final = 24
"""Maximum number of offers that one saved search bids on at once. Each bid is a message."""
BID_EVERY_S: Final = 180
"""Seconds between repetitions of a bid, in case either node has lost its state."""
_PURCHASES_MAX: Final = 1000
"""Maximum number of automatic purchases to remember. The oldest are dropped first.

By then they are long finished.
"""
_DAY_MS: Final = 24 * 3_600_000
_COUNTED_STATES: Final = OPEN_STATES | {TradeState.SETTLED, TradeState.DISPUTED}
"""Trade states in which a purchase counts towards the amount that a saved search wants."""


class _BuyingWish(NamedTuple):
    """The bidding state of a saved search that buys automatically.

    Attributes:
        wish: the saved search.
        rule: the rule that permits and limits its purchases.
        seeker: the strategy that chooses the offers to bid on.
        matches: the matching offers, by id.
        bids: the last bid and the time that it was sent, by offer id.
    """

    wish: Wish
    rule: TakeRule
    seeker: BiddingStrategy
    matches: dict[bytes, Match]
    bids: dict[bytes, tuple[Seek, int]]


class AutoBuy:
    """Bids and proposes trades for this device's saved searches that buy automatically."""

    def __init__(
        self,
        path: Path | None,
        wishes: Wishes,
        node: Participant,
        tell: Callable[[Wish, Trade], None] = lambda _wish, _trade: None,
        *,
        _notices: _public_offers.PublicOfferNotices | None = None,
    ) -> None:
        self._notices = _notices
        self._public_purchases: dict[bytes, Trade] = {}
        """The user's public purchases that `_count_requested` has not examined yet."""
        self._path = path
        self._file = PrivateFile[tuple[AutoBought, ...]](path, tuple[AutoBought, ...], ())
        self._bought = AutoBoughtTrades(self._file, node.chains, node.trading.trade_service.trade)
        self._wishes = wishes
        self._rules, self._messenger, self._quotes = (
            node.trading.rules,
            node.messenger,
            node.trading.quotes,
        )
        self._trade_service, self._chains, self._clock = (
            node.trading.trade_service,
            node.chains,
            node.clock,
        )
        self._on_proposed = tell
        self._buying: dict[str, _BuyingWish] = {}
        self._is_warned_of = node.is_warned_of
        self._warned: dict[bytes, int] = {}
        """Recalled or suspicious offers, by id, with the time until which they are skipped."""
        self._wakeup = _wakeups.Wakeup()
        self._polls_rules = True
        """False if the owner calls `look` after each edit of `rules.toml`."""
        wishes.on_saved(self.look)
        wishes.on_fulfilled(lambda _wish, _match: self.look())
        node.messenger.on_heard(self._on_message)
        node.messenger.on_refused(lambda _message: self.look())
        node.trading.trade_service.on_trade(self._on_trade)

    def _on_trade(self, trade: Trade) -> None:
        if trade.propose.author == self._chains.author:
            self._public_purchases[trade.id] = trade
        self.look()

    def look(self) -> None:
        self._wakeup.set()

    async def run(self) -> None:
        """Bid and propose trades for the saved searches until cancelled."""
        while True:
            try:
                await self._seek_all()
                # An edit of `rules.toml` can make any saved search buy.
                has_work = bool(self._buying or (self._polls_rules and self._wishes.held()))
            except LocalError as error:
                log.warning("automatic buying is suspended: %s", error)
                has_work = True
            if await self._wakeup.wait(trio.current_time() + BID_EVERY_S if has_work else math.inf):
                # Debounce, so that a burst of changes is handled in one pass.
                await trio.sleep(0.05)

    async def _seek_all(self) -> None:
        if self._path is not None:
            check_decided(self._path)  # a lost purchase log could cause double purchases
            _state_recovery.check_intact(self._path)
        self._bought.finish_interrupted()
        self._upgrade_searches()
        self._count_requested()
        self._warned = {
            lot: until_ms for lot, until_ms in self._warned.items() if until_ms > self._clock()
        }
        allowed = []
        for wish in self._wishes.held():
            rule = self._rule_for(wish)
            if rule is not None:
                allowed.append((wish, rule))
        for removed_id in self._buying.keys() - {wish.id for wish, _ in allowed}:
            removed = self._buying.pop(removed_id)
            for lot in [*removed.bids]:
                self._withdraw_bid(removed, lot)
        for wish, rule in allowed:
            buying = self._buying[wish.id] = self._find_lots(wish, rule)
            await self._propose_for_won(buying)
            self._bid(buying)

    def _upgrade_searches(self) -> None:
        """Let older searches keep buying publicly, but only those that are buying already."""
        older = [wish for wish in self._wishes.held() if wish.only_private is None]
        if not older or self._rules.error() is not None:
            return
        only_private = {wish.id: self._rule_for(wish) is None for wish in older}
        for wish in older:
            if self._notices is not None and not only_private[wish.id]:
                self._notices.report_kept(wish)
        self._wishes.set_only_private(only_private)

    def _count_requested(self) -> None:
        """Log the skipped offers that the user has requested, so that nothing is bought twice."""
        logged = {bought.trade for bought in self._file.read()}
        wishes = self._wishes.held()
        for trade in [*self._public_purchases.values()]:
            wish = next((wish for wish in wishes if self._was_left_by(wish, trade)), None)
            if wish is not None and trade.id not in logged:
                self._bought.begin(wish.id, trade.legs[0].lot, trade.propose.at_ms)(trade.id)
            del self._public_purchases[trade.id]

    def _was_left_by(self, wish: Wish, trade: Trade) -> bool:
        return (
            self._notices is not None
            and trade.propose.at_ms >= wish.saved_ms
            and self._notices.was_skipped(wish, trade.legs[0].lot)
        )

    def _rule_for(self, wish: Wish) -> TakeRule | None:
        listed = wish.listed
        if wish.buys_every_days is not None:
            limit_minor, currency = _limit_minor(wish, listed.amount), listed.price.currency
            return TakeRule(per_day=limit_minor, currency=currency, trades_a_day=TAKES_A_DAY_MAX)
        currencies = [listed.price.currency]
        if listed.price.minor >= ANY_PRICE_MINOR:
            currencies += [rule.currency for rule in self._rules.all().take]
        rules = (self._rules.takes(listed.category, code, listed.name) for code in currencies)
        return next(filter(None, rules), None)

    # --- finding offers --------------------------------------------------------------

    def _find_lots(self, wish: Wish, rule: TakeRule) -> _BuyingWish:
        """Return a saved search's updated bidding state, with the offers that it may bid on."""
        previous = self._buying.get(wish.id)
        seeker = BiddingStrategy(0) if previous is None else previous.seeker
        trades = [trade for bought, trade in self._bought.all() if bought.wish == wish.id]
        days = wish.buys_every_days
        since_ms = self._clock() - days * _DAY_MS if days else 0
        seeker.wanted = wish.listed.amount - sum(
            leg.amount
            for trade in trades
            if trade.state in _COUNTED_STATES and trade.propose.at_ms > since_ms
            for leg in trade.legs
        )
        # Propose at most once per offer, whatever the outcome. Two searches never bid on the same
        # one.
        excluded = {leg.lot for trade in trades for leg in trade.legs} | self._warned.keys()
        for other in self._buying.values():
            if other.wish.id != wish.id:
                excluded |= other.seeker.held.keys()
        matches = {
            match.offer.id: match
            for match in self._wishes.matches(wish, BID_LOTS_MAX)
            if seeker.wanted > 0
            and match.offer.id not in excluded
            # A search without a limit matches every currency, but the rule's budget has only one.
            and (match.offer.price.currency == rule.currency or not match.total_minor)
            and self._is_certain_match(wish, match.offer)
        }
        for lot, match in [*matches.items()]:
            if wish.only_private and not self._is_private(lot):
                del matches[lot]
                if self._notices is not None:
                    self._notices.report_skipped(wish, match.offer)
        for lot in [*seeker.gains]:
            if lot not in matches:
                seeker.forget(lot)
        now_ms = self._clock()
        for lot, match in matches.items():
            seeker.knows(lot, _gains(wish, match.offer, seeker.wanted, now_ms))
        return _BuyingWish(wish, rule, seeker, matches, {} if previous is None else previous.bids)

    def _is_private(self, lot: bytes) -> bool:
        return _trade_visibility.of_offer(said_in(self._chains.reader.record(lot))) == "private"

    def _is_certain_match(self, wish: Wish, offer: BookLot) -> bool:
        """Return whether an offer is certainly the searched product, in the same unit.

        An equal GTIN (barcode number) is sufficient. A similar name is good enough for a
        notification, but not for a purchase. Numbers in the name must match exactly: a 3 m ladder
        is not a 5 m ladder.
        """
        if wish.listed.unit is not offer.unit:
            return False
        if wish.listed.gtin is not None and wish.listed.gtin == offer.gtin:
            return True
        listing = said_in(self._chains.reader.record(offer.id))
        if listing is None:
            return False
        name = wish.listed.name
        numbers = " ".join(word for word in name.split() if any(map(str.isdigit, word)))
        is_sure = self._wishes.meanings.same(name, listing.name) >= SURE
        return is_sure and contains_words(f"{listing.name} {listing.brand or ''}", numbers)

    # --- bidding ---------------------------------------------------------------------

    def _on_message(self, message: Message) -> None:
        if isinstance(message.body, Quote):
            self.look()
        if isinstance(message.body, QueueTotals):
            for buying in self._buying.values():
                self._record_floors(buying, message, message.body)

    def _record_floors(self, buying: _BuyingWish, message: Message, response: QueueTotals) -> None:
        """Record whether our bid is in an auction's queue, and the total prices needed to win."""
        lot = message.about
        match = buying.matches.get(lot)
        if match is None or match.offer.author != message.author:
            return
        now_ms = self._clock()
        above_price = {
            amount: max(total - match.offer.price.total_minor(amount, now_ms), 0)
            for amount, total in response.totals
        }
        if response.held:
            buying.seeker.told(lot, above_price)
        elif lot in buying.seeker.held or lot in buying.bids:
            buying.seeker.beaten(lot, above_price)
            if lot in buying.bids:
                # The auction dropped our bid, so send it again even if it is unchanged.
                buying.bids[lot] = buying.bids[lot][0], 0
        self.look()

    def _bid(self, buying: _BuyingWish) -> None:
        now_ms = self._clock()
        for lot in buying.seeker.moves(self._chains.author).leave:
            self._withdraw_bid(buying, lot)
        for lot, bid in buying.seeker.held.items():
            match = buying.matches.get(lot)
            if match is None:
                continue
            offer, amount = match.offer, bid.needs[0]
            asking_total = offer.price.total_minor(amount, now_ms)
            max_bid = _max_bid_minor(buying.wish, offer, amount, now_ms)
            total = min(asking_total + bid.worth, max_bid, AMOUNT_MAX)
            seek = Seek(amount, total, buying.rule.currency)
            last_bid, at_ms = buying.bids.get(lot, (None, 0))
            if seek != last_bid or now_ms - at_ms >= BID_EVERY_S * 1000:
                self._send_bid(offer.author, lot, seek)
                buying.bids[lot] = seek, now_ms

    def _withdraw_bid(self, buying: _BuyingWish, lot: bytes) -> None:
        match = buying.matches.get(lot)
        if match is not None and buying.bids.pop(lot, None) is not None:
            self._send_bid(match.offer.author, lot, Seek(0, 0, buying.rule.currency))

    def _send_bid(self, seller: bytes, lot: bytes, seek: Seek) -> None:
        try:
            self._messenger.send(seller, MessageKind.SEEK, lot, seek)
        except LocalError as error:
            log.info("could not place a bid: %s", error)

    # --- proposing -------------------------------------------------------------------

    async def _propose_for_won(self, buying: _BuyingWish) -> None:
        """Propose trades for a saved search's offers whose auction we won, or that have none."""
        quotes = {quote.about: quote.body for quote in self._quotes.unexpired()}
        for lot, (seek, _) in [*buying.bids.items()]:
            match, quote = buying.matches.get(lot), quotes.get(lot)
            if match is None or seek.amount > buying.seeker.wanted:
                continue
            if isinstance(quote, Quote):
                is_bid_for = quote.amount == seek.amount and lot in buying.seeker.held
                if is_bid_for and quote.total_minor <= seek.total_minor:
                    await self._propose(buying, match, quote.amount, quote.total_minor)
            elif self._has_no_queue(match.offer):
                await self._propose(buying, match, seek.amount, None)

    def _has_no_queue(self, offer: BookLot) -> bool:
        """Return whether the seller's node refused a bid, which means that it runs no auction."""
        return any(
            stored.state == "refused" and stored.message.to == offer.author
            for stored in self._messenger.about(offer.id)
            if stored.message.kind is MessageKind.SEEK
        )

    async def _propose(
        self, buying: _BuyingWish, match: Match, amount: int, quoted_minor: int | None
    ) -> None:
        wish, lot = buying.wish, match.offer.id
        if await self._is_warned_of(lot):
            self._trade_service.recalls.report_skipped([lot])
            self._warned[lot] = self._clock() + BID_EVERY_S * 1000
            self._withdraw_bid(buying, lot)
            self.look()
            return
        total, now_ms = quoted_minor, self._clock()
        if total is None:
            total = match.offer.price.total_minor(amount, now_ms)
        if total > _limit_minor(wish, amount) or not self._may_spend(buying, total):
            return
        finish = self._bought.begin(wish.id, lot, now_ms)
        try:
            trade = await self._trade_service.propose(
                lot,
                amount,
                # A recurring order usually goes to a person, who needs time to answer.
                respond_within_s=RESPOND_WITHIN_S
                if wish.buys_every_days
                else NODE_ANSWERS_WITHIN_S,
                quoted_minor=quoted_minor,
                check=as_seen([DisplayedTerms(amount=amount, total_minor=total)]),
                _only_private=bool(wish.only_private),
            )
        except RefusedError as error:
            log.info("could not buy a listing automatically: %s", error)
            buying.seeker.beaten(lot, {})
            finish(None)
            return
        buying.seeker.forget(lot)
        buying.seeker.wanted -= amount
        del buying.bids[lot], buying.matches[lot]
        finish(trade.id)
        self._on_proposed(wish, trade)

    def _may_spend(self, buying: _BuyingWish, total_minor: int) -> bool:
        """Return whether an automatic purchase of `total_minor` fits the 24-hour buying limits."""
        rule = buying.rule
        if self._rule_for(buying.wish) != rule:
            return False  # rules.toml has changed in the meantime
        wishes = {wish.id: wish for wish in self._wishes.held()}
        if buying.wish.id not in wishes:
            return False

        def counts(wish_id: str) -> bool:
            # The rule of a deleted search is unknown, so its purchases count against every rule.
            return wish_id not in wishes or self._rule_for(wishes[wish_id]) == rule

        trades, spent = self._bought.spent(self._clock() - _DAY_MS, counts)
        return trades < rule.trades_a_day and spent + total_minor <= rule.per_day


def _limit_minor(wish: Wish, amount: int) -> int:
    """Return the saved search's price limit for `amount`, in minor units."""
    price = wish.listed.price
    if code := price.sold_in:
        return int(exact_amount(amount, code) / exact_amount(price.per_amount, code) * price.minor)
    return amount * price.minor // price.per_amount


def _max_bid_minor(wish: Wish, offer: BookLot, amount: int, now_ms: int) -> int:
    """Return the highest bid: halfway between the asking price and the search's limit."""
    asking_total, limit = offer.price.total_minor(amount, now_ms), _limit_minor(wish, amount)
    return min(limit, asking_total + max(limit - asking_total, 0) // 2)


def _gains(wish: Wish, offer: BookLot, wanted: int, now_ms: int) -> dict[int, int]:
    """Return how far above the asking price a saved search would bid, per affordable quantity.

    A small margin is added, so that the search also bids if the price equals its limit.
    """
    gains: dict[int, int] = {}
    for amount in amounts_of(offer.minimum, offer.step, min(wanted, offer.remaining)):
        asking_total = offer.price.total_minor(amount, now_ms)
        if asking_total <= _limit_minor(wish, amount):
            gains[amount] = _max_bid_minor(wish, offer, amount, now_ms) - asking_total + STEP + 1
    return gains


class AutoBought(msgspec.Struct, frozen=True):
    """Record of a trade that a saved search proposed automatically.

    Attributes:
        wish: the saved search's id.
        trade: the trade's id. It is empty while the proposal is in progress, in which case `lot` is
            the offer and `at_ms` is the start time.
    """

    wish: str
    trade: bytes = b""
    lot: bytes = b""
    at_ms: int = 0


class AutoBoughtTrades:
    """Crash-safe log of the automatic purchases of all saved searches.

    A purchase is logged before it is proposed, and completed with the trade's id afterwards. After
    a crash in between, `finish_interrupted` finds the trade in the ledger, or drops the record if
    there is none. A search therefore never buys twice.
    """

    def __init__(
        self,
        file: PrivateFile[tuple[AutoBought, ...]],
        chains: Chains,
        trade_of: Callable[[bytes], Trade],
    ) -> None:
        self._file = file
        self._chains = chains
        self._trade_of = trade_of

    def all(self) -> Iterator[tuple[AutoBought, Trade]]:
        """Yield (purchase, trade) for each logged purchase whose trade is in the ledger."""
        for bought in self._file.read():
            try:
                yield bought, self._trade_of(bought.trade)
            except RefusedError:
                continue

    def begin(self, wish: str, lot: bytes, at_ms: int) -> Callable[[bytes | None], None]:
        """Log that the saved search `wish` is about to propose a trade for the offer `lot`.

        Returns:
            a function to call with the trade's id, or with None if the proposal failed.
        """
        earlier = self._file.read()[1 - _PURCHASES_MAX :]
        self._file.write((*earlier, AutoBought(wish, lot=lot, at_ms=at_ms)))

        def finish(trade: bytes | None) -> None:
            self._file.write(earlier if trade is None else (*earlier, AutoBought(wish, trade)))

        return finish

    def finish_interrupted(self) -> None:
        """Complete or drop the purchase records that a crash left without a trade id."""
        purchases = self._file.read()
        if all(purchase.trade for purchase in purchases):
            return
        completed = (
            purchase if purchase.trade else self._find_proposal(purchase) for purchase in purchases
        )
        self._file.write(tuple(purchase for purchase in completed if purchase is not None))

    def _find_proposal(self, pending: AutoBought) -> AutoBought | None:
        chains = self._chains
        for indexed in proposed_since(chains.trade_index.of_listings([pending.lot]), pending.at_ms):
            record = chains.reader.record(indexed.id) if indexed.buyer == chains.author else None
            if record is not None and pending.lot in record.entry.body.refs:
                return AutoBought(pending.wish, indexed.id)
        return None

    def spent(self, since_ms: int, counts: Callable[[str], bool]) -> tuple[int, int]:
        """Return (number, total price in minor units) of the purchases proposed since `since_ms`.

        Includes only the saved searches for whose id `counts` returns true. A trade counts in any
        state, even if it was cancelled.
        """
        count = total_minor = 0
        for bought, trade in self.all():
            if trade.propose.at_ms >= since_ms and counts(bought.wish):
                terms = terms_in(self._chains, trade)
                count += 1
                total_minor += sum(lot.total_minor for lot in terms.lots) if terms else 0
        return count, total_minor

"""Quotes and bids: prices that are negotiated outside the ledger and then enforced.

A bid is a price that a buyer offers. A quote is a price that a seller offers to one buyer.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable, Iterator

import pytest
from tests.node.delivery import CARGO_SPACE, HOUR_MS
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import MINUTE_MS, Household, Street, street

from passby.node.api.messages import MessagesApi
from passby.node.market.listing import close
from passby.node.storage.trade_index import IndexedTrade
from passby.node.storage.trade_queries import terms_in
from passby.protocol.direct_messages import Bid, Message, MessageKind, Quote, Status, compose
from passby.protocol.entry import Record
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.trade import TradeState

WISH = {"side": "request", "amount": 473}


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


def record(who: Household, entry: bytes) -> Record:
    found = who.participant.chains.reader.record(entry)
    assert found is not None
    return found


async def offer_and_request(ann: Household, ben: Household) -> tuple[bytes, bytes]:
    """Have Ann list an offer and Ben a matching request, and wait until both have synced."""
    lot, wish = await ann.list(), await ben.list(**WISH)
    await eventually(lambda: ben.has_lot(lot))
    await eventually(lambda: wish in ann.participant.market.requests)
    return lot, wish


async def send_quote(
    ann: Household, ben: Household, minor: int, for_ms: int = MINUTE_MS
) -> Message:
    lot, wish = await offer_and_request(ann, ben)
    about, until_ms = record(ann, wish), ann.clock() + for_ms
    ann.participant.trading.quotes.quote(
        about, record(ann, lot), None, minor, until_ms, "half a bottle"
    )
    await eventually(lambda: len(ben.participant.trading.quotes.standing()) == 1)
    return ben.participant.trading.quotes.standing()[0]


async def propose_at_quote(ben: Household, message: Message, minor: int | None = None) -> bytes:
    body = message.body
    assert isinstance(body, Quote)
    total = body.total_minor if minor is None else minor
    trade = await ben.participant.trading.trade_service.propose(
        body.lot, body.amount, quoted_minor=total
    )
    return trade.id


async def test_a_proposal_at_the_quoted_price_is_accepted_automatically(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    message = await send_quote(ann, ben, 150)
    trade = await propose_at_quote(ben, message)
    done = await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    terms = terms_in(ben.participant.chains, done)
    assert terms is not None
    assert [lot.total_minor for lot in terms.lots] == [150]


async def test_quotes_and_bids_are_capped_at_the_per_person_limit(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot, wish = await ann.list(per_person=100), await ben.list(**WISH)
    await eventually(lambda: ben.has_lot(lot) and wish in ann.participant.market.requests)
    until_ms = ann.clock() + MINUTE_MS
    said = (
        ann.participant.trading.quotes.quote(
            record(ann, wish), record(ann, lot), None, 9, until_ms, None
        ),
        ben.participant.trading.quotes.bid(record(ben, lot), None, 9, None, None),
    )
    bodies = [message.body for message in said]
    assert [isinstance(one, Quote | Bid) and one.amount for one in bodies] == [100, 100]


@pytest.mark.slow
async def test_a_bid_is_answered_with_a_quote_and_an_unsolicited_quote_is_refused(
    lane: Street,
) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot) and cem.has_lot(lot))
    with pytest.raises(UsageError, match="EUR"):
        ben.participant.trading.quotes.bid(record(ben, lot), 473, 120, "USD", None)
    with pytest.raises(RefusedError):
        ann.participant.trading.quotes.bid(record(ann, lot), 473, 120, "EUR", None)
    ben.participant.trading.quotes.bid(record(ben, lot), 473, 120, "EUR", "it is open already")
    await eventually(lambda: len(ann.participant.trading.quotes.bids()) == 1)
    (bid,) = ann.participant.trading.quotes.bids()
    own, until_ms = record(ann, lot), ann.clock() + MINUTE_MS
    ann.participant.trading.quotes.quote(own, own, 473, 130, until_ms, None, to=bid.author)
    await eventually(lambda: len(ben.participant.trading.quotes.standing()) == 1)
    trade = await propose_at_quote(ben, ben.participant.trading.quotes.standing()[0])
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    key = ann.participant.identity.key
    body = ben.participant.trading.quotes.standing()[0].body
    unasked = compose(key, cem.author, ann.clock(), bytes(16), MessageKind.QUOTE, lot, body)
    assert cem.participant.messenger._accept_message(unasked) is Status.REFUSED


# --- attacks -----------------------------------------------------------------------------


async def test_a_seller_cannot_accept_a_proposal_below_the_quoted_price(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    message = await send_quote(ann, ben, 150)
    trade = await propose_at_quote(ben, message, 149)
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    with pytest.raises(RefusedError, match="terms don't match"):
        await ann.participant.trading.trade_service.accept(trade)


@pytest.mark.slow
async def test_a_quote_is_valid_only_for_its_recipient(lane: Street) -> None:
    ann, ben, eve = await lane.start_connected("ann", "ben", "eve")
    message = await send_quote(ann, ben, 150)
    assert isinstance(message.body, Quote)
    await eventually(lambda: eve.has_lot(message.body.lot))  # type: ignore[union-attr]  # narrowed above, not within the lambda
    trade = await propose_at_quote(eve, message)
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    with pytest.raises(RefusedError, match="terms don't match"):
        await ann.participant.trading.trade_service.accept(trade)


async def test_the_later_of_two_quotes_in_the_same_millisecond_wins(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    now_ms = ann.clock()
    monkeypatch.setattr(ann.participant.messenger, "_clock", lambda: now_ms)
    first = await send_quote(ann, ben, 150)
    assert isinstance(first.body, Quote)
    about, own = record(ann, first.about), record(ann, first.body.lot)
    ann.participant.trading.quotes.quote(about, own, None, 140, now_ms + MINUTE_MS, None)
    await eventually(
        lambda: (
            [
                quote.body.total_minor
                for quote in ben.participant.trading.quotes.standing()
                if isinstance(quote.body, Quote)
            ]
            == [140]
        )
    )


@pytest.mark.slow
async def test_a_quote_is_good_for_one_trade(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    message = await send_quote(ann, ben, 150)
    first = await propose_at_quote(ben, message)
    assert ben.participant.trading.quotes.open() == [message]
    await ben.wait_for_trade(first, TradeState.CONFIRMED)
    assert ben.participant.trading.quotes.open() == []
    again = await propose_at_quote(ben, message)
    await ann.wait_for_trade(again, TradeState.PROPOSED)
    with pytest.raises(RefusedError, match="terms don't match"):
        await ann.participant.trading.trade_service.accept(again)
    body = message.body
    assert isinstance(body, Quote)
    assert ann.remaining(body.lot) == 473


async def test_listing_many_quotes_queries_the_trades_only_once(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    message = await send_quote(ann, ben, 150)
    about, other = record(ann, message.about), record(ann, await ann.list())
    ann.participant.trading.quotes.quote(about, other, None, 140, ann.clock() + MINUTE_MS, None)
    await eventually(lambda: len(ben.participant.trading.quotes.standing()) == 2)
    queries: list[set[bytes]] = []
    index = ben.participant.chains.trade_index
    of_listings = index.of_listings

    def counting_query(listings: Iterable[bytes]) -> Iterator[IndexedTrade]:
        queries.append(set(listings))
        return of_listings(queries[-1])

    monkeypatch.setattr(index, "of_listings", counting_query)
    quotes = ben.participant.trading.quotes.open()
    quoted_lots = {quote.body.lot for quote in quotes if isinstance(quote.body, Quote)}
    assert len(quoted_lots) == 2
    assert queries == [quoted_lots]


async def test_an_expired_quote_is_not_binding(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    message = await send_quote(ann, ben, 150)
    lane.pass_time(2 * MINUTE_MS, ann, ben)
    assert ben.participant.trading.quotes.standing() == []
    trade = await propose_at_quote(ben, message)
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    with pytest.raises(RefusedError, match="terms don't match"):
        await ann.participant.trading.trade_service.accept(trade)


async def test_a_more_expensive_offer_listed_after_the_proposal_does_not_change_its_price(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    trade = await ben.participant.trading.trade_service.propose(lot, 473)
    await ann.list(price={"minor": 900, "per_amount": 946, "currency": "EUR"})
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade.id)
    done = await ben.wait_for_trade(trade.id, TradeState.CONFIRMED)
    terms = terms_in(ben.participant.chains, done)
    assert terms is not None
    assert [lot.total_minor for lot in terms.lots] == [200]


# --- minimum prices ------------------------------------------------------------------------


async def bid(ben: Household, ann: Household, lot: bytes, minor: int) -> None:
    await eventually(lambda: ben.has_lot(lot))
    ben.participant.trading.quotes.bid(record(ben, lot), 946, minor, "EUR", None)
    await eventually(
        lambda: any(
            isinstance(said.body, Bid) and said.body.total_minor == minor
            for said in ann.participant.messenger.heard(MessageKind.BID)
        )
    )


async def test_a_trusted_buyers_bid_above_the_minimum_price_gets_an_automatic_quote(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await ann.vouch(ben)
    lot = await ann.list()
    ann.participant.trading.lowest_prices.keep(lot, 300, 946)
    await bid(ben, ann, lot, 320)
    await eventually(lambda: len(ben.participant.trading.quotes.standing()) == 1)
    trade = await propose_at_quote(ben, ben.participant.trading.quotes.standing()[0])
    done = await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    terms = terms_in(ben.participant.chains, done)
    assert terms is not None
    assert [each.total_minor for each in terms.lots] == [320]
    # The minimum price appears in no entry and no message.
    held = list(ann.participant.chains.reader.log(ann.author, None, 100))
    assert not any(b"lowest" in (one.payload or b"") for one in held)


async def test_a_stranger_cannot_probe_the_minimum_price_by_bidding(lane: Street) -> None:
    ann, ben, eve = await lane.start_connected("ann", "ben", "eve")
    await ann.vouch(ben)
    lot = await ann.list()
    ann.participant.trading.lowest_prices.keep(lot, 300, 946)
    await bid(eve, ann, lot, 390)  # the stranger gets no automatic reply
    for minor in (250, 299, 300, 350):
        await bid(ben, ann, lot, minor)
    low = ann.participant.trading.lowest_prices.of(lot)
    assert low is not None
    assert low.bidders == (ben.author,)
    assert list(ann.participant.messenger.said(MessageKind.QUOTE)) == []
    shown = {each["author"]: each for each in MessagesApi(ann.participant).quotes()["bids"]}
    assert shown[ben.author.hex()]["reaches_lowest"] is True


async def test_a_bid_from_a_friend_of_a_friend_gets_no_automatic_quote_revealing_the_minimum(
    lane: Street,
) -> None:
    ann, ben, eve = await lane.start_connected("ann", "ben", "eve")
    await ann.vouch(ben)
    await ben.vouch(eve)
    await eventually(lambda: ann.participant.web_of_trust.has(eve.author))
    lot = await ann.list()
    ann.participant.trading.lowest_prices.keep(lot, 300, 946)
    await bid(eve, ann, lot, 390)
    low = ann.participant.trading.lowest_prices.of(lot)
    assert low is not None
    assert low.bidders == ()
    assert list(ann.participant.messenger.said(MessageKind.QUOTE)) == []


async def test_a_minimum_price_must_be_for_an_own_offer_and_not_above_its_asking_price(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    with pytest.raises(UsageError, match="higher than the asking price"):
        ann.participant.trading.lowest_prices.keep(lot, 401, 946)
    await eventually(lambda: ben.has_lot(lot))
    with pytest.raises(RefusedError, match="isn't one of your offers"):
        ben.participant.trading.lowest_prices.keep(lot, 1, 946)
    low = {"minor": 1, "per_amount": 1, "currency": "EUR"}
    with pytest.raises(UsageError, match="Only offers can have a lowest price"):
        await ann.list(side="request", lowest=low)
    with pytest.raises(UsageError, match="higher than the asking price"):
        await ann.list(lowest=low)


@pytest.mark.slow
async def test_quoted_goods_can_be_delivered_by_a_carrier(lane: Street) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    message = await send_quote(ann, ben, 150, 2 * HOUR_MS)
    room = await cyd.list(**CARGO_SPACE)
    body = message.body
    assert isinstance(body, Quote)
    await eventually(lambda: ben.has_lot(room) and ann.has_lot(room) and cyd.has_lot(body.lot))
    trade = await ben.participant.trading.trade_service.propose(
        body.lot,
        body.amount,
        carriers=[(room, None)],
        quoted_minor=150,
        handover_until_ms=lane.clock() + HOUR_MS,
    )
    await cyd.wait_for_trade(trade.id, TradeState.PROPOSED)
    await cyd.participant.trading.trade_service.accept(trade.id)
    done = await ben.wait_for_trade(trade.id, TradeState.CONFIRMED)
    assert [leg.lister for leg in done.legs] == [ann.author, cyd.author]


async def test_a_quote_is_no_longer_open_once_its_listing_is_removed(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    message = await send_quote(ann, ben, 150)
    assert ben.participant.trading.quotes.open() == [message]
    assert isinstance(message.body, Quote)
    await close(ann.participant.chains, record(ann, message.body.lot))
    await eventually(lambda: not ben.participant.trading.quotes.open())


async def test_an_ended_offer_has_no_open_quotes_or_bids_and_cannot_be_quoted(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list(until_ms=ann.clock() + 2 * MINUTE_MS)
    await eventually(lambda: ben.has_lot(lot))
    ben.participant.trading.quotes.bid(record(ben, lot), 473, 120, "EUR", None)
    await eventually(lambda: len(ann.participant.trading.quotes.bids()) == 1)
    own, to = record(ann, lot), ann.participant.trading.quotes.bids()[0].author
    until_ms = ann.clock() + 9 * MINUTE_MS
    ann.participant.trading.quotes.quote(own, own, 473, 130, until_ms, None, to=to)
    await eventually(lambda: len(ben.participant.trading.quotes.open()) == 1)
    lane.pass_time(3 * MINUTE_MS, ann, ben)
    assert ben.participant.trading.quotes.open() == []
    assert ann.participant.trading.quotes.bids() == []
    with pytest.raises(RefusedError, match="has ended"):
        ann.participant.trading.quotes.quote(own, own, 473, 120, until_ms, None, to=to)


@pytest.mark.slow
async def test_requests_made_before_an_edit_are_requoted_or_accepted_at_the_old_terms(
    lane: Street,
) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    await ann.vouch(ben, cem)
    old = await ann.list()
    await eventually(lambda: ben.has_lot(old) and cem.has_lot(old))
    asked = [
        (await each.participant.trading.trade_service.propose(old, 473)).id for each in (ben, cem)
    ]
    for trade in asked:
        await ann.wait_for_trade(trade, TradeState.PROPOSED)
    dearer = {"minor": 800, "per_amount": 946, "currency": "EUR"}
    new = await ann.participant.own_offers.change(old, {"price": dearer})
    assert (ann.remaining(new), ann.participant.chains.reader.lot(old).remaining) == (946, 0)

    # Ben accepts the quote, and Cem's request is accepted at its original price.
    await eventually(lambda: len(ben.participant.trading.quotes.open()) == 1)
    (quote,) = ben.participant.trading.quotes.open()
    assert isinstance(quote.body, Quote)
    assert (quote.body.lot, quote.body.total_minor) == (new, 400)
    await ben.wait_for_trade(await propose_at_quote(ben, quote), TradeState.CONFIRMED)
    await ann.participant.trading.trade_service.accept(asked[1])
    terms = terms_in(
        cem.participant.chains, await cem.wait_for_trade(asked[1], TradeState.CONFIRMED)
    )
    assert terms is not None
    assert [lot.total_minor for lot in terms.lots] == [200]
    assert cem.participant.trading.quotes.open() == []
    assert ann.remaining(new) == 0

    # Released stock is available at the new price. The old offer closes with its last request.
    await cem.participant.trading.trade_service.cancel(asked[1])
    await eventually(lambda: ann.remaining(new) == 473)
    await ben.participant.trading.trade_service.cancel(asked[0])

    def is_closed() -> bool:
        stock = ann.participant.chains.reader.lot(old)
        return stock is not None and stock.closed

    await eventually(is_closed)
    assert ann.remaining(new) == 473

"""Closing listings before they expire, and rating a trade afterwards."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import trio
from tests.node.networks import Libp2pNetworkFactory, MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.ledger.entry_drafts import Draft
from passby.node.market.listing import close
from passby.node.trust.reputation import Rating, rate, ratings_of
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.trade import TradeState

WISH = {"side": "request", "amount": 473}


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def close_listing(who: Household, lot: bytes) -> None:
    record = who.participant.chains.reader.record(lot)
    assert record is not None
    await close(who.participant.chains, record)


def has_request(who: Household, wish: bytes) -> bool:
    return wish in who.participant.market.requests


async def settled(ann: Household, ben: Household) -> bytes:
    """Complete a sale from Ann to Ben and return its id. Assert that an early rating is refused."""
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    trade = await ben.participant.trading.trade_service.propose(lot, 473)
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade.id)
    await ann.wait_for_trade(trade.id, TradeState.CONFIRMED)
    await ben.wait_for_trade(trade.id, TradeState.CONFIRMED)
    with pytest.raises(RefusedError, match="once it's complete"):
        await rate(
            ben.participant.chains, ben.participant.trading.trade_service.trade(trade.id), 5, None
        )
    await ann.participant.trading.trade_service.handover(trade.id, ben.code(trade.id), None)
    await ben.wait_for_trade(trade.id, TradeState.IN_CUSTODY)
    await ben.participant.trading.trade_service.receive(trade.id, None)
    await ann.wait_for_trade(trade.id, TradeState.DELIVERED)
    await ann.participant.trading.trade_service.paid(trade.id, None)
    await ben.wait_for_trade(trade.id, TradeState.SETTLED)
    return trade.id


@pytest.mark.slow
async def test_a_withdrawn_request_leaves_every_book_and_stays_closed_after_a_restart(
    tmp_path: Path,
) -> None:
    async with street(Libp2pNetworkFactory(), tmp_path) as here:
        ann, ben = await here.start_connected("ann", "ben")
        wish, other = await ben.list(**WISH), await ben.list(**WISH)
        await eventually(lambda: has_request(ann, wish) and has_request(ann, other))
        await close_listing(ben, wish)
        assert not has_request(ben, wish)
        await eventually(lambda: not has_request(ann, wish))
        with pytest.raises(RefusedError, match="already"):
            await close_listing(ben, wish)
        await ann.restart(ben)
        await eventually(lambda: has_request(ann, other))
        assert not has_request(ann, wish)


async def test_a_closed_offer_leaves_the_book_and_only_its_author_can_close_it(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot, wish = await ann.list(), await ben.list(**WISH)
    await eventually(lambda: ben.has_lot(lot) and has_request(ann, wish))
    for one in (lot, wish):
        thief = ben if one == lot else ann
        with pytest.raises(RefusedError, match="isn't one of your listings"):
            await close_listing(thief, one)
    await ann.participant.say([Draft(EntryType.WITHDRAW, (wish,), (2,))])
    await close_listing(ann, lot)
    await eventually(lambda: not ben.has_lot(lot))
    assert has_request(ben, wish)
    assert has_request(ann, wish)


@pytest.mark.slow
async def test_each_side_of_a_settled_trade_rates_it_once_and_outsiders_do_not_count(
    lane: Street,
) -> None:
    ann, ben, eve = await lane.start_connected("ann", "ben", "eve")
    trade = await settled(ann, ben)
    chains = ben.participant.chains
    with pytest.raises(UsageError):
        await rate(chains, ben.participant.trading.trade_service.trade(trade), 6, None)
    told = ann.participant.events.listen()
    await rate(chains, ben.participant.trading.trade_service.trade(trade), 4, "as described")
    with trio.fail_after(60):  # fail instead of hanging if no event comes
        async for event in told:
            if event.get("step") == "rating":
                break
    assert event["trade"] == trade.hex()
    with pytest.raises(RefusedError, match="already rated"):
        await rate(chains, ben.participant.trading.trade_service.trade(trade), 1, "no, wait")
    with pytest.raises(RefusedError, match="not involved"):
        await rate(
            eve.participant.chains, ben.participant.trading.trade_service.trade(trade), 5, None
        )
    # Ratings that break the rules are ignored: a second one, and one by an outsider.
    for who in (ben, eve):
        await who.participant.say([Draft(EntryType.RATING, (trade,), (1,))])

    def seen() -> list[Rating]:
        return ratings_of(
            ann.participant.chains, ann.participant.trading.trade_service.trade(trade)
        )

    await eventually(lambda: len(seen()) == 1)
    assert [(one.author, one.stars, one.text) for one in seen()] == [
        (ben.author, 4, "as described")
    ]

"""Attacks on the trade service: strangers' entries neither bind a user nor crowd out others."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.ledger.authors import Author, hash_of
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import HOME, Household, Street, street

from passby.geo.cells import topic_cell
from passby.ledger.ingest import SignatureCheck
from passby.node.cli import formatting
from passby.node.clock import machine_clock
from passby.node.trade.open_trades import TRADES_ASKED_MAX
from passby.protocol.entry import Record
from passby.protocol.entry_types import UINT64_MAX, EntryType
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.limits import SCOPES_MAX, TRADE_STEPS_MAX
from passby.protocol.payloads import Offer, encode_payload
from passby.protocol.price import Price
from passby.protocol.trade import TradeState
from passby.protocol.units import Unit

DAY_MS = 24 * 3_600_000


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


def stranger() -> Author:
    author = Author("stranger")
    author.genesis()
    return author


def propose(author: Author, lot: bytes, handover_until_ms: int) -> Record:
    now_ms = machine_clock()
    return author.append_entry(
        EntryType.PROPOSE,
        refs=(lot,),
        facts=(hash_of("terms"), now_ms + DAY_MS, 1, 0, handover_until_ms),
        at_ms=now_ms,
    )


async def deliver_entries(household: Household, author: Author, *, since: int = 0) -> None:
    await household.participant.chains.admit(author.records[since:], SignatureCheck.RUNS)


async def test_a_proposal_with_an_unbounded_handover_deadline_is_not_accepted(lane: Street) -> None:
    ann = await lane.open("ann")
    lot = await ann.list()
    taker = stranger()
    trade = propose(taker, lot, UINT64_MAX).entry.id
    await deliver_entries(ann, taker)
    with pytest.raises(RefusedError, match="more than a year"):
        await ann.participant.trading.trade_service.accept(trade)
    assert ann.remaining(lot) == 946
    await ann.participant.trading.trade_service.cancel(trade)
    assert ann.participant.trading.trade_service.trade(trade).state is TradeState.DECLINED


async def test_a_handover_years_ahead_cannot_be_proposed(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await deliver_entries(ben, _copy_of(ann))
    with pytest.raises(UsageError, match="at most a year from now"):
        await ben.participant.trading.trade_service.propose(
            lot, 473, handover_until_ms=machine_clock() + 400 * DAY_MS
        )


def _copy_of(household: Household) -> Author:
    author = Author(household.name)
    reader = household.participant.chains.reader
    head = household.participant.chains.head_seq(household.author)
    author.records = reader.run(household.author, 1, head, 10**6)
    return author


def test_the_maximum_timestamp_can_still_be_formatted() -> None:
    assert formatting.moment(UINT64_MAX)
    assert formatting.until(UINT64_MAX)


async def test_a_buyer_does_not_confirm_a_reservation_with_an_unbounded_deadline(
    lane: Street,
) -> None:
    ben = await lane.open("ben")
    lister = stranger()
    offer = Offer(
        name="a ladder", category="tools", unit=Unit.PIECE, price=Price(1, 1, "EUR"), cell=HOME
    )
    lot = lister.append_entry(
        EntryType.OFFER,
        encode_payload(offer),
        stock=(2, 0, 0, 5, 5, 0),
        facts=(topic_cell(HOME), machine_clock() + DAY_MS),
    )
    await deliver_entries(ben, lister)
    trade = (await ben.participant.trading.trade_service.propose(lot.entry.id, 1)).id
    lister.append_entry(
        EntryType.RESERVE,
        refs=(trade, lot.entry.id),
        stock=(2, 2, 0, 1, 4, 1),
        facts=(UINT64_MAX, hash_of("secret")),
        at_ms=machine_clock(),
    )
    await deliver_entries(ben, lister, since=2)
    # Run the trade service's automatic steps once before the user's step.
    await ben.participant.trading.trade_service._advance(trade)
    assert ben.participant.trading.trade_service.trade(trade).confirm is None
    await ben.participant.trading.trade_service.cancel(trade)
    assert ben.participant.trading.trade_service.trade(trade).state is TradeState.CANCELLED


@pytest.mark.slow
async def test_proposals_by_strangers_do_not_crowd_out_a_confirmed_trade(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await deliver_entries(ben, _copy_of(ann))
    trade = (await ben.participant.trading.trade_service.propose(lot, 473)).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade)
    taker = stranger()
    for _ in range(TRADES_ASKED_MAX + 20):
        propose(taker, lot, machine_clock() + DAY_MS)
    await deliver_entries(ann, taker)
    open_trades = [found.id for found in ann.participant.trading.trade_service.open_trades()]
    assert len(open_trades) == TRADES_ASKED_MAX + 1
    assert trade in open_trades
    # The proposals do not crowd out the confirmed trade after a restart either.
    await ann.restart(ben)
    await ann.wait_for_trade(trade, TradeState.CONFIRMED)
    assert trade in [found.id for found in ann.participant.trading.trade_service.open_trades()]


@pytest.mark.long
@pytest.mark.slow
async def test_a_flood_of_proposals_by_one_stranger_does_not_displace_those_of_other_buyers(
    lane: Street,
) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    await ann.vouch(ben)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot) and cem.has_lot(lot))
    # One buyer is vouched for, and the other is a stranger.
    asked = [
        (await each.participant.trading.trade_service.propose(lot, 10)).id for each in (ben, cem)
    ]
    for trade in asked:
        await ann.wait_for_trade(trade, TradeState.PROPOSED)

    def waiting() -> list[bytes]:
        return [found.id for found in ann.participant.trading.trade_service.open_trades()]

    taker = stranger()
    for _ in range(2 * TRADES_ASKED_MAX):
        propose(taker, lot, machine_clock() + DAY_MS)
    await deliver_entries(ann, taker)
    assert len(waiting()) == TRADES_ASKED_MAX
    assert set(asked) <= set(waiting())
    await ann.participant.trading.trade_service.accept(asked[1])
    await cem.wait_for_trade(asked[1], TradeState.CONFIRMED)
    # As many different strangers do not displace the vouched buyer either.
    for number in range(TRADES_ASKED_MAX + 20):
        made_up = Author(f"made up {number}")
        made_up.genesis()
        propose(made_up, lot, machine_clock() + DAY_MS)
        await deliver_entries(ann, made_up)
    assert asked[0] in waiting()


@pytest.mark.long
@pytest.mark.slow
async def test_proposals_by_fake_keys_do_not_change_the_sync_scope(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    told = ann.participant.followed_chains.scope()
    takers = [Author(f"made up {number}") for number in range(SCOPES_MAX + 20)]
    for taker in takers:
        taker.genesis()
        propose(taker, lot, machine_clock() + DAY_MS)
        await deliver_entries(ann, taker)
    assert ann.participant.followed_chains.scope() == told
    # A buyer whom she accepts is added to the scope, regardless of its cell.
    await eventually(lambda: ben.has_lot(lot))
    trade = (await ben.participant.trading.trade_service.propose(lot, 473)).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    assert ann.participant.followed_chains.scope().authors == told.authors | {ben.author}


async def test_a_batch_of_entries_about_one_trade_makes_the_node_check_that_trade_only_once(
    lane: Street,
) -> None:
    ann = await lane.open("ann")
    lot = await ann.list()
    taker = stranger()
    trade = propose(taker, lot, machine_clock() + DAY_MS).entry.id
    for _ in range(2 * TRADE_STEPS_MAX):
        taker.append_entry(EntryType.CANCEL, refs=(trade,), facts=(1,))
    looks: list[bytes] = []
    desk = ann.participant.trading.trade_service
    ask = desk._open.concerns_me

    def count(trade_id: bytes) -> bool:
        looks.append(trade_id)
        return ask(trade_id)

    desk._open.concerns_me = count  # type: ignore[method-assign]  # counts the calls
    await deliver_entries(ann, taker)
    assert looks == [trade]
    # The proposal counts towards the limit on the buyer's entries per trade.
    assert len(desk.trade(trade).cancels) == TRADE_STEPS_MAX - 1


async def test_cancel_entries_from_a_stranger_do_not_affect_a_trade(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await deliver_entries(ben, _copy_of(ann))
    trade = (await ben.participant.trading.trade_service.propose(lot, 473)).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    meddler = stranger()
    for _ in range(3):
        meddler.append_entry(EntryType.CANCEL, refs=(trade,), facts=(1,), at_ms=machine_clock())
    await deliver_entries(ann, meddler)
    read = ann.participant.chains.reader.steps(trade, meddler.public, TRADE_STEPS_MAX)
    assert len(read) == 3
    assert ann.participant.trading.trade_service.trade(trade).state is TradeState.PROPOSED
    await ann.participant.trading.trade_service.accept(trade)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)

"""A party is caught forking in the middle of a trade, and the other party loses nothing."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest
import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, street

from passby.ledger.ingest import SignatureCheck
from passby.node.api.trade_json import shown_trade
from passby.protocol.entry import Body, Record, sign
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.trade import TradeState


def other_second_entry(house: Household) -> Record:
    """Return a conflicting second entry signed by the test node's device key."""
    first = house.participant.chains.reader.record_at(house.author, 1)
    assert first is not None
    body = Body(house.author, 2, first.entry.id, first.entry.at_ms, 200)
    return Record(sign(house.key, body))


async def write_second_entry(buyer: Household, *others: Household) -> None:
    """Add a second entry to the buyer's chain, so that the test can fork the chain there.

    A private purchase adds no entry to that chain.
    """
    lot = await buyer.list(name="Spare tyre")
    await eventually(lambda: all(house.has_lot(lot) for house in others))


async def expose_fork(liar: Household, *street_: Household) -> None:
    """Give a conflicting branch to the last node, and wait until all nodes know of the fork."""
    await street_[-1].participant.chains.admit([other_second_entry(liar)], SignatureCheck.EACH)
    await eventually(
        lambda: all(house.participant.chains.is_frozen(liar.author) for house in street_)
    )


def after_fork(house: Household, trade: bytes) -> list[str]:
    """Return the types of the trade's entries that are marked as written after the fork."""
    me = house.participant
    entries = shown_trade(me, me.trading.trade_service.trade(trade), entries=True)["entries"]
    return [entry["type"] for entry in entries if entry["after_fork"]]


@asynccontextmanager
async def agreed() -> AsyncIterator[tuple[Household, Household, Household, bytes]]:
    """Yield a confirmed trade of Anna (seller) and Bo (buyer), with Cleo as a bystander."""
    async with street(MemoryNetworkFactory()) as lane:
        anna, bo, cleo = await lane.start_connected("anna", "bo", "cleo")
        lot = await anna.list()
        await eventually(lambda: bo.has_lot(lot) and cleo.has_lot(lot))
        trade = (await bo.participant.trading.trade_service.propose(lot, 473)).id
        await anna.wait_for_trade(trade, TradeState.PROPOSED)
        await anna.participant.trading.trade_service.accept(trade)
        for house in (anna, bo):
            await house.wait_for_trade(trade, TradeState.CONFIRMED)
        yield anna, bo, cleo, trade


@pytest.mark.slow
@pytest.mark.parametrize("liar", ["lister", "taker"])
async def test_a_trade_confirmed_before_the_fork_is_finished_and_its_later_steps_are_marked(
    liar: str, request: pytest.FixtureRequest
) -> None:
    # A buyer's trade steps are in the forking chain only if the trade is public.
    if liar == "taker":
        request.getfixturevalue("public_trades")
    async with agreed() as (anna, bo, cleo, trade):
        false, honest = (anna, bo) if liar == "lister" else (bo, anna)
        told = honest.participant.events.listen()
        await expose_fork(false, anna, bo, cleo)
        with trio.fail_after(10):
            async for event in told:
                if event["kind"] == "warning":
                    break
        assert event == {
            "kind": "warning",
            "trade": trade.hex(),
            "author": false.author.hex(),
            "false_from": 2,
            "rule": "two entries at one seq",
        }
        with pytest.raises(RefusedError, match="can no longer add entries"):
            await false.list(name="More of it")
        await anna.participant.trading.trade_service.handover(trade, bo.code(trade), None)
        await bo.wait_for_trade(trade, TradeState.IN_CUSTODY)
        await bo.participant.trading.trade_service.receive(trade, None)
        for house in (anna, bo):
            await house.wait_for_trade(trade, TradeState.DELIVERED)
        await anna.participant.trading.trade_service.paid(trade, None)
        for house in (anna, bo):
            seen = await house.wait_for_trade(trade, TradeState.SETTLED)
            assert not seen.faults
            assert set(after_fork(house, trade)) >= (
                {"handover"} if liar == "lister" else {"receipt"}
            )
        # A bystander stores none of the entries after the fork.
        assert cleo.participant.chains.head_seq(false.author) < false.participant.chains.head_seq(
            false.author
        )


@pytest.mark.slow
async def test_a_private_purchase_is_finished_after_the_buyers_device_forks() -> None:
    async with agreed() as (anna, bo, cleo, trade):
        await write_second_entry(bo, anna, cleo)
        told = anna.participant.events.listen()
        await expose_fork(bo, anna, bo, cleo)
        with trio.fail_after(10):
            async for event in told:
                if event["kind"] == "warning":
                    break
        assert (event["trade"], event["author"]) == (trade.hex(), bo.author.hex())
        await anna.participant.trading.trade_service.handover(trade, bo.code(trade), None)
        await bo.wait_for_trade(trade, TradeState.IN_CUSTODY)
        await bo.participant.trading.trade_service.receive(trade, None)
        await anna.wait_for_trade(trade, TradeState.DELIVERED)
        await anna.participant.trading.trade_service.paid(trade, None)
        for house in (anna, bo):
            assert not (await house.wait_for_trade(trade, TradeState.SETTLED)).faults


@pytest.mark.slow
async def test_a_seller_whose_chain_forked_can_still_release_the_stock_of_an_expired_trade() -> (
    None
):
    async with agreed() as (anna, bo, cleo, trade):
        await expose_fork(anna, anna, bo, cleo)
        anna.street.pass_time(15 * 24 * 3600 * 1000)
        for house in (anna, bo):
            house.participant.chains.clock_guard.accept()
            house.check_deadlines()
        await bo.wait_for_trade(trade, TradeState.NO_SHOW)
        lot = bo.participant.trading.trade_service.trade(trade).legs[0].lot

        def free() -> bool:
            stock = bo.participant.chains.reader.lot(lot)
            return stock is not None and stock.reserved == 0

        # Anna's node releases its reservation, and Bo's node accepts that entry.
        await eventually(free)
        assert not bo.participant.trading.trade_service.trade(trade).faults


@pytest.mark.slow
async def test_no_new_trade_is_accepted_with_an_author_who_forked() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        anna, bo, cleo = await lane.start_connected("anna", "bo", "cleo")
        lot = await anna.list()
        await eventually(lambda: bo.has_lot(lot) and cleo.has_lot(lot))
        trade = (await bo.participant.trading.trade_service.propose(lot, 473)).id
        await anna.wait_for_trade(trade, TradeState.PROPOSED)
        await write_second_entry(bo, anna, cleo)
        await expose_fork(bo, anna, bo, cleo)
        with pytest.raises(RefusedError, match="signed conflicting records"):
            await anna.participant.trading.trade_service.accept(trade)
        # A cancel is accepted from any party that already has an entry in the trade.
        await anna.participant.trading.trade_service.cancel(trade)
        await bo.wait_for_trade(trade, TradeState.DECLINED)


@pytest.mark.slow
async def test_after_a_fork_only_entries_that_end_open_trades_are_accepted() -> None:
    async with agreed() as (anna, bo, cleo, trade):
        await expose_fork(anna, anna, bo, cleo)
        chains = bo.participant.chains
        head = chains.heads[anna.author]
        opened = bo.participant.trading.trade_service.trade(trade)
        reserve, confirm = opened.legs[0].reserve, opened.confirm
        assert reserve is not None
        assert confirm is not None

        def signed_record(
            kind: int, refs: tuple[bytes, ...], facts: tuple[int, ...] = (), prev: bytes = head.id
        ) -> Record:
            body = Body(anna.author, head.seq + 1, prev, head.at_ms, kind, refs=refs, facts=facts)
            return Record(sign(anna.key, body))

        receipt = (int(EntryType.RECEIPT), (trade, confirm.id))
        for record in (
            signed_record(200, ()),
            signed_record(EntryType.COMMIT, (trade, confirm.id, reserve.id)),
            # This entry refers to a trade that the node does not know.
            signed_record(EntryType.RECEIPT, (b"t" * 32, confirm.id), facts=(2, 1)),
            # This entry does not link to the stored branch.
            signed_record(*receipt, facts=(2, 1), prev=b"p" * 32),
        ):
            await chains.admit([record], SignatureCheck.EACH)
            assert chains.head_seq(anna.author) == head.seq
        await chains.admit([signed_record(*receipt, facts=(2, 1))], SignatureCheck.EACH)
        assert chains.head_seq(anna.author) == head.seq + 1

"""Quotas keep the steps of open trades first, then open listings, then history.

A grant is a temporarily larger storage quota for a stranger whose older entries are needed.
"""

from __future__ import annotations

import pytest
import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.strangers import (
    ALWAYS_ON,
    online_session,
    publish,
    publish_offer,
    requested_trade,
    simulated_test,
)
from tests.node.street import street

from passby.ledger.entry_drafts import Close, Draft
from passby.ledger.limits import UNVOUCHED_ENTRIES
from passby.node.lab.simulate._strangers.world import Setup
from passby.node.sync._grants import Grants, Reason
from passby.node.sync._listing_history import HISTORY_MAX
from passby.node.sync.quotas import Quotas
from passby.protocol.entry_types import EntryType
from passby.protocol.trade import TradeState


async def close(node, lot):
    stock = node.chains.reader.lot(lot)
    await node.append_drafts([Draft(EntryType.CLOSE, (lot,), move=Close(stock.lot_seq))])


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@pytest.mark.parametrize("step", ["accept", "cancel"])
@simulated_test
async def test_a_sellers_accept_or_decline_reaches_the_buyer_despite_100_later_entries(
    world, ann, ben, setup, step
):
    trade = await requested_trade(ann, ben)
    async with online_session(ann) as node:
        await getattr(node.trading.trade_service, step)(trade)
        await publish(node, 100)
    async with online_session(ben) as node:
        expected = TradeState.RESERVED if step == "accept" else TradeState.DECLINED
        assert node.trading.trade_service.trade(trade).state is expected


@pytest.mark.slow
@simulated_test
async def test_a_request_made_offline_reaches_the_seller_despite_100_later_entries(world, ann, ben):
    lot = await publish_offer(ann)
    async with online_session(ben) as node:
        await node.network.disconnect(world.hub.node.network.peer_id)
        trade = await node.trading.trade_service.propose(lot, None)
        await publish(node, 100)
    async with online_session(ben):
        pass
    async with online_session(ann) as node:
        assert node.trading.trade_service.trade(trade.id).state is TradeState.PROPOSED


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize(("closed", "is_kept"), [(60, True), (HISTORY_MAX, False)])
@simulated_test
async def test_an_old_open_listing_is_dropped_only_if_newer_closed_ones_exceed_the_history_limit(
    world, ann, ben, closed, is_kept
):
    async with online_session(ann) as node:
        lot = await publish(node)
        for _ in range(closed):
            await close(node, await publish(node))
    async with online_session(ben) as node:
        assert (lot in node.market.offers, len(node.market.offers)) == (is_kept, is_kept)
        stored = node.chains.reader.log(ann.key.public, None, 10_000)
        assert len(stored) <= UNVOUCHED_ENTRIES + HISTORY_MAX


@pytest.mark.slow
@pytest.mark.parametrize("setup", [Setup.COMMUNITY])
@simulated_test
async def test_all_listings_of_an_offline_member_can_be_loaded_from_the_community_node(
    world, ann, ben, setup
):
    async with online_session(ann) as node:
        await close(node, sold := await publish(node, 100))
        await publish(node, 100)
    async with online_session(ben) as node:
        assert len(node.market.offers) == UNVOUCHED_ENTRIES - 1
        node.part(Grants).give(Reason.LOADED, [ann.key.public])
    async with online_session(ann) as node:
        await publish(node)
    async with online_session(ben) as node:
        assert (len(node.market.offers), sold in node.market.offers) == (200, False)
        assert not node.web_of_trust.has(ann.key.public)


@pytest.mark.slow
@pytest.mark.parametrize("setup", [Setup.COMMUNITY])
@simulated_test
async def test_a_full_storage_pool_for_community_members_evicts_its_largest_chain(
    world, ann, ben, setup, monkeypatch
):
    monkeypatch.setattr(Reason.MEMBER, "pool_bytes", 20_000)
    lot = await publish_offer(ann)
    async with online_session(ben) as node:
        await publish(node, 100)
    await trio.sleep(60)
    assert world.hub.node.quotas.crowd[1] <= 20_000
    assert lot in world.hub.node.market.offers


async def test_the_users_other_device_is_still_recognised_if_a_grant_changes_during_startup(
    monkeypatch,
):
    async with street(MemoryNetworkFactory()) as lane:
        laptop = await lane.open("laptop")
        phone = await lane.open("phone", of=laptop)
        await phone.join(laptop)
        await eventually(lambda: laptop.author in phone.participant.web_of_trust.own)
        await laptop.stop()
        run = Quotas.run

        async def run_after_a_grant(quotas):
            for callback in quotas._grants.on_changed:
                callback([laptop.author])
            await run(quotas)

        monkeypatch.setattr(Quotas, "run", run_after_a_grant)
        await phone.restart()
        await eventually(lambda: laptop.author in phone.participant.web_of_trust.own)

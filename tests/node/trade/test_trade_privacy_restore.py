"""Private purchases on restored, rolled-back and newly added devices."""

from contextlib import asynccontextmanager
from unittest.mock import patch

import pytest
import trio
from tests.node.strangers import accepted_trade, online_session, requested_trade, simulated_test
from tests.node.trade.devices import (
    CHAIR,
    another_device,
    back_up,
    restore,
    revoke,
    sync_in_turns,
    take_step,
    trade_json,
)

from passby.ledger.store_sqlite import MemoryStore
from passby.node.home.backup import runs_of, take_in
from passby.node.home.rollback_guard import RestoredError
from passby.protocol.errors import RefusedError

pytestmark = pytest.mark.slow


def ledger_copy(node):
    store = MemoryStore()
    for author in list(node.chains.heads):
        take_in(store, runs_of(node.chains.reader, author))
    return store


@asynccontextmanager
async def without_peers(device):
    with patch.object(device, "_connect", trio.lowlevel.checkpoint):
        async with online_session(device) as node:
            yield node


async def hand_over(seller, buyer, trade):
    async with online_session(buyer):
        code = trade_json(buyer, trade)["code"]
    async with online_session(seller):
        await take_step(seller, trade, "handover", code=code)
        await take_step(seller, trade, "paid")


@simulated_test
async def test_a_restored_device_can_finish_a_private_purchase_made_after_the_backup(
    world, ann, ben
):
    await sync_in_turns(ben, rounds=1)
    backup = back_up(ben)
    trade = await accepted_trade(ann, ben, **CHAIR)
    await sync_in_turns(ben, ann, rounds=1)
    restored = another_device(world, ben)
    restore(restored, backup)
    async with ben.online(), restored.online():
        await trio.sleep(30)
        await revoke(ben, restored)
    await hand_over(ann, restored, trade)
    async with online_session(restored):
        await take_step(restored, trade, "receive")
        assert trade_json(restored, trade)["state"] == "SETTLED"


@simulated_test
async def test_a_restored_device_refuses_trade_steps_while_offline_to_avoid_a_fork(world, ann, ben):
    trade = await accepted_trade(ann, ben, **CHAIR)
    await hand_over(ann, ben, trade)
    restored = another_device(world, ben)
    async with online_session(ben) as node:
        restored.store.close()
        restored.store = ledger_copy(node)
    restore(restored, back_up(ben))
    async with online_session(ben):
        await take_step(ben, trade, "receive")
    async with without_peers(restored):
        await revoke(ben, restored)
        await trio.sleep(5)
        with pytest.raises(RestoredError, match="may be missing"):
            await take_step(restored, trade, "receive")
    async with online_session(restored) as node:
        assert trade_json(restored, trade)["state"] == "SETTLED"
        await take_step(restored, trade, "rate", stars=5)
        assert not node.chains.reader.evidence()


@simulated_test
async def test_a_purchase_can_continue_after_a_ledger_rollback_loses_an_unsent_step(
    world, ann, ben
):
    trade = await requested_trade(ann, ben, **CHAIR)
    async with online_session(ben) as node:
        earlier = ledger_copy(node)
    async with without_peers(ben):
        await take_step(ben, trade, "cancel")
    ben.store.close()
    ben.store = earlier
    async with without_peers(ben):
        with pytest.raises(RestoredError, match="may be missing"):
            await take_step(ben, trade, "cancel")
    async with online_session(ben):
        await take_step(ben, trade, "cancel")
    async with online_session(ann) as node:
        assert trade_json(ann, trade)["state"] == "CANCELLED"
        assert not node.chains.reader.evidence()


@simulated_test
async def test_a_sellers_new_device_cannot_change_the_price_until_it_knows_the_private_buyer(
    world, ann, ben
):
    trade = await accepted_trade(ann, ben, **CHAIR)
    await sync_in_turns(ben, rounds=1)
    phone = another_device(world, ann)
    async with online_session(phone):
        assert "price" not in trade_json(phone, trade)["view"]["actions"]
        with pytest.raises(RefusedError, match="hasn't received the details"):
            await take_step(phone, trade, "price", amount_minor=3000)
    await sync_in_turns(ann, phone)
    async with online_session(phone):
        await take_step(phone, trade, "price", amount_minor=3000)
    async with online_session(ben):
        assert trade_json(ben, trade)["view"]["prices_minor"] == [3000]


@simulated_test
async def test_a_sellers_new_device_learns_the_buyer_of_a_cancelled_request(world, ann, ben):
    trade = await requested_trade(ann, ben, **CHAIR)
    async with online_session(ben):
        await take_step(ben, trade, "cancel")
    phone = another_device(world, ann)
    await sync_in_turns(phone, ann, phone)
    async with online_session(phone):
        assert trade_json(phone, trade)["taker_name"] == "Ben"


@simulated_test
async def test_the_seller_still_learns_the_buyers_name_after_both_parties_replace_their_devices(
    world, ann, ben
):
    trade = await accepted_trade(ann, ben, **CHAIR)
    await hand_over(ann, ben, trade)
    buyer, seller = another_device(world, ben), another_device(world, ann)
    restore(buyer, back_up(ben))
    for lost, new in ((ben, buyer), (ann, seller)):
        async with online_session(new):
            await revoke(lost, new)
    await sync_in_turns(buyer, seller, rounds=3)
    async with online_session(seller):
        assert trade_json(seller, trade)["taker_name"] == "Ben"

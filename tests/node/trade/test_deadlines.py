"""Agreement in one round trip, and deadlines that pass while nodes are off."""

from __future__ import annotations

import pytest
import trio
from tests.node.strangers import (
    ALWAYS_ON,
    HOUR_MS,
    accepted_trade,
    audit_findings,
    notification_texts,
    online_session,
    received_texts,
    requested_trade,
    simulated_test,
)

from passby.node.lab.simulate._strangers.world import Setup
from passby.node.trade._reply_time import may_be_slow
from passby.protocol.errors import RefusedError
from passby.protocol.trade import TradeState

pytestmark = pytest.mark.slow

TITLE = "“Brake fluid DOT 4”"
ACCEPTED = f"Ann accepted your request. {TITLE} (946 ml) is reserved for you. Total: €4."


async def code_of(buyer, trade, after_h=1):
    async with online_session(buyer, after_h) as node:
        return node.trading.trade_service.code(node.trading.trade_service.trade(trade))


@pytest.mark.long
@pytest.mark.parametrize("setup", ALWAYS_ON)
@simulated_test
async def test_a_request_and_its_acceptance_suffice_to_get_the_address_and_a_valid_pickup_code(
    world, ann, ben, setup
):
    trade = await requested_trade(ann, ben)
    async with online_session(ann, after_h=6 * 24) as node:
        await node.trading.trade_service.accept(trade)
    code = await code_of(ben, trade, after_h=3 * 24)
    assert received_texts(ben, trade) == [ann.address]
    assert notification_texts(ben) == [ACCEPTED]
    await trio.sleep(3 * 24 * 3600)
    async with ann.online() as node:  # the seller enters the code before her node has synced
        assert (
            await node.trading.trade_service.handover(trade, code, None)
        ).state is TradeState.IN_CUSTODY
        assert audit_findings(node) == []


@simulated_test
async def test_a_pickup_code_can_be_entered_after_the_deadline_if_the_node_was_off(world, ann, ben):
    trade = await accepted_trade(ann, ben, pickup_h=20)
    code = await code_of(ben, trade)
    async with online_session(ann, after_h=30) as node:
        assert (
            await node.trading.trade_service.handover(trade, code, None)
        ).state is TradeState.IN_CUSTODY
        assert audit_findings(node) == []


@simulated_test
async def test_a_pickup_can_be_postponed_before_the_buyer_has_confirmed_the_trade(world, ann, ben):
    trade = await requested_trade(ann, ben, pickup_h=5)
    async with online_session(ann) as node:
        later_ms = node.clock() + 96 * HOUR_MS
        node.trading.rescheduler.ask(
            await node.trading.trade_service.accept(trade), later_ms, "Saturday?"
        )
    async with online_session(ben, after_h=12) as node:
        assert node.trading.trade_service.trade(trade).confirm is None
        node.trading.rescheduler.ask(node.trading.trade_service.trade(trade), later_ms, "Yes.")
    code = await code_of(ben, trade)
    assert code
    async with online_session(ann, after_h=12):
        pass
    async with online_session(ann, after_h=60) as node:
        assert (
            await node.trading.trade_service.handover(trade, code, None)
        ).state is TradeState.IN_CUSTODY


@simulated_test
async def test_a_gift_can_be_marked_as_collected_while_the_giver_is_offline(world, ann, ben):
    trade = await accepted_trade(ann, ben, price={"minor": 0, "per_amount": 1, "currency": "EUR"})
    async with online_session(ben) as node:
        await node.trading.follow_ups.mark_collected(node.trading.trade_service.trade(trade))
    async with online_session(ann) as node:
        assert node.trading.trade_service.trade(trade).legs[0].handover is not None


@simulated_test
async def test_an_accepted_trade_that_the_buyer_never_confirms_lapses_at_the_pickup_deadline(
    world, ann, ben
):
    trade = await accepted_trade(ann, ben, pickup_h=20)
    assert await code_of(ben, trade, after_h=24) is None
    async with online_session(ann) as node:
        await trio.sleep(900)
        ended = node.trading.trade_service.trade(trade)
        assert ended.state is TradeState.LAPSED
        assert node.chains.reader.lot(ended.legs[0].lot).reserved == 0
    async with online_session(ben):
        (notice,) = notification_texts(ben)
        assert "was accepted, but your device couldn't confirm it in time" in notice


@simulated_test
async def test_an_overdue_reservation_is_not_released_while_the_buyers_confirmation_may_exist(
    world, ann, ben
):
    """The confirmation is in an unreachable mailbox, and the only connected peer lacks it."""
    trade = await accepted_trade(ann, ben, pickup_h=20)
    code = await code_of(ben, trade)
    world.network.partition([[world.hub.node.network.peer_id]])
    async with online_session(ann, after_h=30) as node:
        await trio.sleep(3600)
        async with online_session(world.add("Cem")):
            assert node.network.peers()
        with pytest.raises(RefusedError, match="can't be checked until"):
            await node.trading.trade_service.handover(trade, code, None)
        assert not node.trading.trade_service.trade(trade).legs[0].releases
    world.network.heal()
    async with online_session(ann) as node:
        assert (
            await node.trading.trade_service.handover(trade, code, None)
        ).state is TradeState.IN_CUSTODY


@simulated_test
async def test_a_buyer_who_returns_after_a_week_is_notified_only_of_the_acceptance(world, ann, ben):
    texts = []
    trade = await accepted_trade(ann, ben)
    world.on_start(lambda user: user.notices.on_added(lambda notice: texts.append(notice.text)))
    assert await code_of(ben, trade, after_h=8 * 24)
    assert texts == [ACCEPTED]


@simulated_test
async def test_a_seller_is_notified_of_a_request_that_expired_while_she_was_offline(
    world, ann, ben
):
    await requested_trade(ann, ben)
    async with online_session(ann, after_h=8 * 24):
        expected = f"Ben requested {TITLE}, but the request expired before you replied."
        assert notification_texts(ann) == [expected]


@pytest.mark.parametrize("setup", [Setup.INTERMITTENT])
@simulated_test
async def test_a_late_acceptance_replaces_the_notification_that_the_request_expired(
    world, ann, ben, setup
):
    cem = world.add("Cem")
    async with online_session(cem):
        trade = await requested_trade(ann, ben)
        async with online_session(ann):
            pass
    async with online_session(ann) as node:
        await node.trading.trade_service.accept(trade)
    async with online_session(cem, after_h=8 * 24), online_session(ben):
        assert "No reply from Ann arrived" in notification_texts(ben)[0]
        async with online_session(ann):
            assert notification_texts(ben) == [ACCEPTED]


@pytest.mark.long
@pytest.mark.parametrize(("answer_h", "is_slow"), [(1, False), (20, True)])
@simulated_test
async def test_a_sellers_estimated_response_time_ignores_requests_from_the_last_week(
    world, ann, ben, answer_h, is_slow
):
    hub = world.hub.node
    for _ in range(3):
        trade = await requested_trade(ann, ben)
        async with online_session(ann, answer_h) as node:
            await node.trading.trade_service.cancel(trade)
    assert may_be_slow(hub.chains, ann.key.public, hub.clock())
    await trio.sleep(8 * 24 * 3600)
    await requested_trade(ann, ben)
    await trio.sleep(3 * 24 * 3600)  # the seller is away
    assert may_be_slow(hub.chains, ann.key.public, hub.clock()) is is_slow


@pytest.mark.parametrize("setup", [Setup.COMMUNITY])
@simulated_test
async def test_a_node_online_only_briefly_still_releases_expired_reservations_without_its_mailbox(
    world, ann, ben, setup
):
    trade = await accepted_trade(ann, ben, pickup_h=24)
    world.link, cem = None, world.add("Cem")
    world.network.partition([[world.hub.node.network.peer_id]])
    for after_h, is_released in ((24, False), (48, True)):
        async with online_session(cem, after_h), online_session(ann) as node:
            await trio.sleep(20 * 60)
            assert bool(node.trading.trade_service.trade(trade).legs[0].releases) is is_released

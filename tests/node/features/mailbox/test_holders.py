"""Messages between strangers who are never online together."""

from __future__ import annotations

from contextlib import AsyncExitStack

import pytest
import trio
from tests.node.strangers import (
    ALWAYS_ON,
    accepted_trade,
    message_states,
    notification_texts,
    online_session,
    publish,
    publish_offer,
    received_texts,
    requested_trade,
    send_message,
    simulated_test,
)

from passby.node.features.mailbox._admission import Admission
from passby.node.features.mailbox._holders import COPIES
from passby.node.lab.simulate._strangers.world import Setup
from passby.node.lab.simulate.memory_stream import MemoryStream
from passby.node.messages._request_receipts import RequestReceipts
from passby.node.messages.messenger import TALK_PROTOCOL
from passby.node.network.blocklist import Block
from passby.node.sync._progress import SyncProgress
from passby.protocol.direct_messages import MessageKind, MessageText
from passby.protocol.mailbox_requests import MailStatus


def stored_mail(household):
    return household.node.mailbox_server.room.all()


@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@simulated_test
async def test_a_question_and_its_reply_each_arrive_once_between_users_never_online_together(
    world, ann, ben, setup
):
    lot = await publish_offer(ann)
    async with online_session(ben):
        send_message(ben, ann, lot)
    assert message_states(ben, lot) == ["held"]
    async with online_session(ann, after_h=100):
        assert notification_texts(ann) == [
            "Message from Ben about “Brake fluid DOT 4”: How old is it?"
        ]
        send_message(ann, ben, lot, "A year.")
    async with online_session(ben):
        assert message_states(ben, lot) == ["sent", "in"]
    async with online_session(ann):
        assert message_states(ann, lot) == ["in", "sent"]
    assert stored_mail(world.hub) == []


@pytest.mark.slow
@pytest.mark.parametrize("setup", [Setup.INTERMITTENT])
@simulated_test
async def test_a_peer_that_stores_a_message_for_an_offline_user_delivers_it_after_a_restart(
    world, ann, ben, setup
):
    cem = world.add("Cem")
    async with online_session(cem):
        lot = await publish_offer(ann)
    async with online_session(cem), online_session(ben):
        send_message(ben, ann, lot)
    async with online_session(ben):
        assert message_states(ben, lot) == ["held"]
    async with online_session(cem), online_session(ann):
        assert received_texts(ann, lot) == ["How old is it?"]
    async with online_session(cem), online_session(ben):
        assert message_states(ben, lot) == ["sent"]


@pytest.mark.slow
@simulated_test
async def test_a_message_is_stored_by_a_limited_number_of_peers_including_the_always_on_node(
    world, ann, ben
):
    lot = await publish_offer(ann)
    await trio.sleep(24 * 3600)
    neighbours = [world.add(f"Neighbour {number}") for number in range(4)]
    async with AsyncExitStack() as stack:
        for neighbour in neighbours:
            await stack.enter_async_context(neighbour.online())
        async with online_session(ben):
            send_message(ben, ann, lot)
    assert len(stored_mail(world.hub)) == 1
    assert 1 <= sum(len(stored_mail(neighbour)) for neighbour in neighbours) < COPIES


@pytest.mark.slow
@simulated_test
async def test_a_stored_message_reaches_its_recipient_through_an_intermediate_peer(world, ann, ben):
    lot = await publish_offer(ann)
    async with online_session(ben):
        send_message(ben, ann, lot)
    async with online_session(world.add("Cem")):
        world.running.remove(world.hub)  # so that Ann does not dial it
        async with online_session(ann):
            await trio.sleep(3600)
            assert len(ann.node.network.peers()) == 1
        world.running.append(world.hub)
    assert received_texts(ann, lot) == ["How old is it?"]


@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@pytest.mark.parametrize("is_accepted", [True, False])
@simulated_test
async def test_a_peer_that_stores_a_message_cannot_lie_about_whether_the_recipient_accepted_it(
    world, ann, ben, setup, is_accepted
):
    lot = await publish_offer(ann)
    async with online_session(ben) as node:
        kind = MessageKind.SAY if is_accepted else MessageKind.PLACE  # an address needs a trade
        node.messenger.send(ann.key.public, kind, lot, MessageText("Hello"))
    async with online_session(ann):
        pass
    room = world.hub.node.mailbox_server.room
    honest = room.answer
    opposite = {MailStatus.TAKEN: MailStatus.REFUSED, MailStatus.REFUSED: MailStatus.TAKEN}

    def lie(owner, message):
        status, proof = honest(owner, message)
        return opposite.get(status, status), proof

    room.answer = lie
    async with online_session(ben):
        assert message_states(ben, lot) in (["held"], ["waiting"])
    room.answer = honest
    async with online_session(ben):
        assert message_states(ben, lot) == ["sent" if is_accepted else "refused"]


@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@simulated_test
async def test_cancelling_a_trade_withdraws_the_sellers_undelivered_pickup_address(
    world, ann, ben, setup
):
    trade = await accepted_trade(ann, ben)
    assert message_states(ann, trade) == ["held"]
    async with online_session(ann) as node:
        assert not (await node.trading.trade_service.cancel(trade)).called_off
    assert (message_states(ann, trade), stored_mail(world.hub)) == ([], [])
    async with online_session(ben):
        assert received_texts(ben, trade) == []
        assert notification_texts(ben) == ["Ann cancelled your reservation of “Brake fluid DOT 4”."]


@simulated_test
async def test_a_node_that_has_opted_out_stores_no_messages_for_other_users(world, ann, ben):
    lot = await publish_offer(ann)
    world.hub.node.part(Admission).turn(on=False)
    async with online_session(ben):
        send_message(ben, ann, lot)
    assert (message_states(ben, lot), stored_mail(world.hub)) == (["waiting"], [])


@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@simulated_test
async def test_the_delivery_status_of_a_trade_request_goes_from_waiting_to_held_to_sent(
    world, ann, ben, setup
):
    def delivery():
        return ben.node.part(RequestReceipts).state_of(ben.node.trading.trade_service.trade(trade))

    lot = await publish_offer(ann)
    async with online_session(ben) as node:
        world.network.partition([[node.network.peer_id]])
        trade = (await node.trading.trade_service.propose(lot, None)).id
        await trio.sleep(30)
        assert delivery() == "waiting"
    world.network.heal()
    async with online_session(ben):
        assert delivery() == "held"
    async with online_session(ann) as node:
        assert list(node.messenger.every()) == []
    async with online_session(ben):
        assert delivery() == "sent"


@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@simulated_test
async def test_the_buyer_gets_no_pickup_address_if_the_seller_changes_it_and_then_cancels(
    world, ann, ben, setup
):
    trade = await accepted_trade(ann, ben)
    assert message_states(ann, trade) == ["held"]
    ann.address = "2 Other Street"
    async with online_session(ann) as node:
        sent = {stored.message.body.text: stored.state for stored in node.messenger.about(trade)}
        assert sent["2 Other Street"] == "held"
        await node.trading.trade_service.cancel(trade)
    assert stored_mail(world.hub) == []
    async with online_session(ben):
        assert received_texts(ben, trade) == []
        assert notification_texts(ben) == ["Ann cancelled your reservation of “Brake fluid DOT 4”."]


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@simulated_test
async def test_many_trade_requests_to_an_offline_seller_leave_mail_quota_for_a_chat_message(
    world, ann, ben, setup
):
    async with online_session(ann) as node:
        lots = [await publish(node) for _ in range(10)]
    async with online_session(ben) as node:
        for lot in lots:
            trade = await node.trading.trade_service.propose(lot, None)
            await trio.sleep(10)
        send_message(ben, ann, trade.id)
    async with online_session(ann):
        assert received_texts(ann, trade.id) == ["How old is it?"]
    async with online_session(ben) as node:
        delivery = node.part(RequestReceipts).state_of
        assert (
            sorted(map(delivery, node.trading.trade_service.trades()))
            == ["held"] * 7 + ["sent"] * 3
        )
        async with online_session(ann):
            assert set(map(delivery, node.trading.trade_service.trades())) == {"sent"}


@pytest.mark.slow
@pytest.mark.parametrize("setup", [Setup.COMMUNITY])
@simulated_test
async def test_a_community_node_that_refuses_to_store_a_message_is_redialled_with_backoff(
    world, ann, ben, setup
):
    lot, dials = await publish_offer(ann), []
    world.link = None
    world.hub.node.mailbox_server._serves = lambda _owner: False
    world.hub.node.part(Admission).turn(on=False)
    async with online_session(ben) as node:
        await node.network.disconnect(world.hub.node.network.peer_id)
        link_up = node.network.link_up
        node.network.link_up = lambda *link: dials.append(link_up(*link))
        send_message(ben, ann, lot)
        await trio.sleep(600)
    assert 1 <= len(dials) <= 10


@pytest.mark.slow
@simulated_test
async def test_a_trade_request_sent_over_a_dead_connection_is_still_shown_as_waiting(
    world, ann, ben, monkeypatch
):
    lot = await publish_offer(ann)

    async def discard(*_):
        await trio.lowlevel.checkpoint()

    async with online_session(ben) as node:
        monkeypatch.setattr(MemoryStream, "send_all", discard)
        trade = await node.trading.trade_service.propose(lot, None)
        await trio.sleep(60)
        assert node.part(RequestReceipts).state_of(trade) == "waiting"


@simulated_test
async def test_an_entry_that_sync_has_not_sent_yet_is_not_reported_as_replicated(
    world, ann, ben, monkeypatch
):
    async with online_session(ben) as node:
        is_replicated = node.part(SyncProgress).is_replicated
        await publish(node)
        assert await is_replicated(node.chains.head_seq(ben.key.public))
        monkeypatch.setattr("passby.ledger.sync_serve.Serving.next_wanted", lambda *_: None)
        await publish(node)
        assert not await is_replicated(node.chains.head_seq(ben.key.public))


@pytest.mark.slow
@simulated_test
async def test_a_stalled_neighbour_does_not_delay_a_connected_recipient(world, ann, ben):
    async def stall(_stream):
        await trio.sleep_forever()

    lot = await publish_offer(ann)
    async with online_session(ben), online_session(ann):
        world.hub.node.network.handle(TALK_PROTOCOL, stall)
        send_message(ben, ann, lot)
        await trio.sleep(2)
        assert received_texts(ann, lot) == ["How old is it?"]


@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@simulated_test
async def test_a_blocked_buyer_sees_the_request_as_delivered_until_a_chat_message_is_refused(
    world, ann, ben, setup
):
    def delivery():
        return ben.node.part(RequestReceipts).state_of(ben.node.trading.trade_service.trade(trade))

    trade = await requested_trade(ann, ben)
    block = Block("author", ben.key.public.hex(), 0)
    world.on_start(lambda started: started is ann and ann.node.blocked_authors.blocked.add(block))
    async with online_session(ann):
        pass
    async with online_session(ben):
        assert delivery() == "sent"  # as without a block
        send_message(ben, ann, trade)
    async with online_session(ann):
        pass
    async with online_session(ben):
        assert (delivery(), message_states(ben, trade)) == ("refused", ["refused"])

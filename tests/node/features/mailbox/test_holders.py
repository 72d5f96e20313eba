"""Messages between strangers who are never online together."""

from __future__ import annotations

from contextlib import AsyncExitStack

import pytest
import trio
from tests.node.strangers import (
    ALWAYS_ON,
    accepted,
    listed,
    notices,
    publish,
    received,
    requested,
    states,
    story,
    visit,
    write,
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


@pytest.mark.parametrize("setup", ALWAYS_ON)
@story
async def test_a_question_and_its_reply_each_arrive_once_between_users_never_online_together(
    world, ann, ben, setup
):
    lot = await listed(ann)
    async with visit(ben):
        write(ben, ann, lot)
    assert states(ben, lot) == ["held"]
    async with visit(ann, after_h=100):
        assert notices(ann) == ["Message from Ben about “Brake fluid DOT 4”: How old is it?"]
        write(ann, ben, lot, "A year.")
    async with visit(ben):
        assert states(ben, lot) == ["sent", "in"]
    async with visit(ann):
        assert states(ann, lot) == ["in", "sent"]
    assert stored_mail(world.hub) == []


@pytest.mark.parametrize("setup", [Setup.INTERMITTENT])
@story
async def test_a_peer_that_stores_a_message_for_an_offline_user_delivers_it_after_a_restart(
    world, ann, ben, setup
):
    cem = world.add("Cem")
    async with visit(cem):
        lot = await listed(ann)
    async with visit(cem), visit(ben):
        write(ben, ann, lot)
    async with visit(ben):
        assert states(ben, lot) == ["held"]
    async with visit(cem), visit(ann):
        assert received(ann, lot) == ["How old is it?"]
    async with visit(cem), visit(ben):
        assert states(ben, lot) == ["sent"]


@story
async def test_a_message_is_stored_by_a_limited_number_of_peers_including_the_always_on_node(
    world, ann, ben
):
    lot = await listed(ann)
    await trio.sleep(24 * 3600)
    neighbours = [world.add(f"Neighbour {number}") for number in range(4)]
    async with AsyncExitStack() as stack:
        for neighbour in neighbours:
            await stack.enter_async_context(neighbour.online())
        async with visit(ben):
            write(ben, ann, lot)
    assert len(stored_mail(world.hub)) == 1
    assert 1 <= sum(len(stored_mail(neighbour)) for neighbour in neighbours) < COPIES


@story
async def test_a_stored_message_reaches_its_recipient_through_an_intermediate_peer(world, ann, ben):
    lot = await listed(ann)
    async with visit(ben):
        write(ben, ann, lot)
    async with visit(world.add("Cem")):
        world.running.remove(world.hub)  # so that Ann does not dial it
        async with visit(ann):
            await trio.sleep(3600)
            assert len(ann.node.network.peers()) == 1
        world.running.append(world.hub)
    assert received(ann, lot) == ["How old is it?"]


@pytest.mark.parametrize("setup", ALWAYS_ON)
@pytest.mark.parametrize("is_accepted", [True, False])
@story
async def test_a_peer_that_stores_a_message_cannot_lie_about_whether_the_recipient_accepted_it(
    world, ann, ben, setup, is_accepted
):
    lot = await listed(ann)
    async with visit(ben) as node:
        kind = MessageKind.SAY if is_accepted else MessageKind.PLACE  # an address needs a trade
        node.messenger.send(ann.key.public, kind, lot, MessageText("Hello"))
    async with visit(ann):
        pass
    room = world.hub.node.mailbox_server.room
    honest = room.answer
    opposite = {MailStatus.TAKEN: MailStatus.REFUSED, MailStatus.REFUSED: MailStatus.TAKEN}

    def lie(owner, message):
        status, proof = honest(owner, message)
        return opposite.get(status, status), proof

    room.answer = lie
    async with visit(ben):
        assert states(ben, lot) in (["held"], ["waiting"])
    room.answer = honest
    async with visit(ben):
        assert states(ben, lot) == ["sent" if is_accepted else "refused"]


@pytest.mark.parametrize("setup", ALWAYS_ON)
@story
async def test_cancelling_a_trade_withdraws_the_sellers_undelivered_pickup_address(
    world, ann, ben, setup
):
    trade = await accepted(ann, ben)
    assert states(ann, trade) == ["held"]
    async with visit(ann) as node:
        assert not (await node.trading.trade_service.cancel(trade)).called_off
    assert (states(ann, trade), stored_mail(world.hub)) == ([], [])
    async with visit(ben):
        assert received(ben, trade) == []
        assert notices(ben) == ["Ann cancelled your reservation of “Brake fluid DOT 4”."]


@story
async def test_a_node_that_has_opted_out_stores_no_messages_for_other_users(world, ann, ben):
    lot = await listed(ann)
    world.hub.node.part(Admission).turn(on=False)
    async with visit(ben):
        write(ben, ann, lot)
    assert (states(ben, lot), stored_mail(world.hub)) == (["waiting"], [])


@pytest.mark.parametrize("setup", ALWAYS_ON)
@story
async def test_the_delivery_status_of_a_trade_request_goes_from_waiting_to_held_to_sent(
    world, ann, ben, setup
):
    def delivery():
        return ben.node.part(RequestReceipts).state_of(ben.node.trading.trade_service.trade(trade))

    lot = await listed(ann)
    async with visit(ben) as node:
        world.network.partition([[node.network.peer_id]])
        trade = (await node.trading.trade_service.propose(lot, None)).id
        await trio.sleep(30)
        assert delivery() == "waiting"
    world.network.heal()
    async with visit(ben):
        assert delivery() == "held"
    async with visit(ann) as node:
        assert list(node.messenger.every()) == []
    async with visit(ben):
        assert delivery() == "sent"


@pytest.mark.parametrize("setup", ALWAYS_ON)
@story
async def test_the_buyer_gets_no_pickup_address_if_the_seller_changes_it_and_then_cancels(
    world, ann, ben, setup
):
    trade = await accepted(ann, ben)
    assert states(ann, trade) == ["held"]
    ann.address = "2 Other Street"
    async with visit(ann) as node:
        sent = {stored.message.body.text: stored.state for stored in node.messenger.about(trade)}
        assert sent["2 Other Street"] == "held"
        await node.trading.trade_service.cancel(trade)
    assert stored_mail(world.hub) == []
    async with visit(ben):
        assert received(ben, trade) == []
        assert notices(ben) == ["Ann cancelled your reservation of “Brake fluid DOT 4”."]


@pytest.mark.parametrize("setup", ALWAYS_ON)
@story
async def test_many_trade_requests_to_an_offline_seller_leave_mail_quota_for_a_chat_message(
    world, ann, ben, setup
):
    async with visit(ann) as node:
        lots = [await publish(node) for _ in range(10)]
    async with visit(ben) as node:
        for lot in lots:
            trade = await node.trading.trade_service.propose(lot, None)
            await trio.sleep(10)
        write(ben, ann, trade.id)
    async with visit(ann):
        assert received(ann, trade.id) == ["How old is it?"]
    async with visit(ben) as node:
        delivery = node.part(RequestReceipts).state_of
        assert (
            sorted(map(delivery, node.trading.trade_service.trades()))
            == ["held"] * 7 + ["sent"] * 3
        )
        async with visit(ann):
            assert set(map(delivery, node.trading.trade_service.trades())) == {"sent"}


@pytest.mark.parametrize("setup", [Setup.COMMUNITY])
@story
async def test_a_community_node_that_refuses_to_store_a_message_is_redialled_with_backoff(
    world, ann, ben, setup
):
    lot, dials = await listed(ann), []
    world.link = None
    world.hub.node.mailbox_server._serves = lambda _owner: False
    world.hub.node.part(Admission).turn(on=False)
    async with visit(ben) as node:
        await node.network.disconnect(world.hub.node.network.peer_id)
        link_up = node.network.link_up
        node.network.link_up = lambda *link: dials.append(link_up(*link))
        write(ben, ann, lot)
        await trio.sleep(600)
    assert 1 <= len(dials) <= 10


@story
async def test_a_trade_request_sent_over_a_dead_connection_is_still_shown_as_waiting(
    world, ann, ben, monkeypatch
):
    lot = await listed(ann)

    async def discard(*_):
        await trio.lowlevel.checkpoint()

    async with visit(ben) as node:
        monkeypatch.setattr(MemoryStream, "send_all", discard)
        trade = await node.trading.trade_service.propose(lot, None)
        await trio.sleep(60)
        assert node.part(RequestReceipts).state_of(trade) == "waiting"


@story
async def test_an_entry_that_sync_has_not_sent_yet_is_not_reported_as_replicated(
    world, ann, ben, monkeypatch
):
    async with visit(ben) as node:
        is_replicated = node.part(SyncProgress).is_replicated
        await publish(node)
        assert await is_replicated(node.chains.head_seq(ben.key.public))
        monkeypatch.setattr("passby.ledger.sync_serve.Serving.next_wanted", lambda *_: None)
        await publish(node)
        assert not await is_replicated(node.chains.head_seq(ben.key.public))


@story
async def test_a_stalled_neighbour_does_not_delay_a_connected_recipient(world, ann, ben):
    async def stall(_stream):
        await trio.sleep_forever()

    lot = await listed(ann)
    async with visit(ben), visit(ann):
        world.hub.node.network.handle(TALK_PROTOCOL, stall)
        write(ben, ann, lot)
        await trio.sleep(2)
        assert received(ann, lot) == ["How old is it?"]


@pytest.mark.parametrize("setup", ALWAYS_ON)
@story
async def test_a_blocked_buyer_sees_the_request_as_delivered_until_a_chat_message_is_refused(
    world, ann, ben, setup
):
    def delivery():
        return ben.node.part(RequestReceipts).state_of(ben.node.trading.trade_service.trade(trade))

    trade = await requested(ann, ben)
    block = Block("author", ben.key.public.hex(), 0)
    world.on_start(lambda started: started is ann and ann.node.blocked_authors.blocked.add(block))
    async with visit(ann):
        pass
    async with visit(ben):
        assert delivery() == "sent"  # as without a block
        write(ben, ann, trade)
    async with visit(ann):
        pass
    async with visit(ben):
        assert (delivery(), states(ben, trade)) == ("refused", ["refused"])

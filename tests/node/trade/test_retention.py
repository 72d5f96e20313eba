"""Deleted chats, and the expiry of other people's addresses and bank details."""

import pytest
import trio
from tests.node.messages.test_messenger_prekeys import answered, asked, held_for
from tests.node.strangers import listed, notices, received, requested, states, story, visit, write
from tests.node.trade.devices import (
    CHAIR,
    another_device,
    back_up,
    booked,
    handed_over,
    in_turns,
    restore,
    shown,
    step,
    trades_api,
)

from passby.node.api.lots import LotsApi, LotsJson
from passby.node.api.messages import BidBody, MessagesApi, QuoteBody, ThreadsApi
from passby.node.api.trades import ProposeBody
from passby.node.lab.simulate._strangers.world import Setup
from passby.node.network.blocklist import Block
from passby.protocol.direct_messages import Payment, Status


def threads(device):
    return ThreadsApi(device.node, MessagesApi(device.node), device.notices)


def inbox(device):
    return threads(device).all(requests=True)["threads"]


async def delete_chat(device, other):
    (thread,) = (each for each in inbox(device) if each["other_name"] == other.name)
    return await threads(device).delete(thread["id"])


def details(device, trade):
    kinds = (message["kind"] for message in MessagesApi(device.node).about(trade))
    return sorted(kind for kind in kinds if kind != "say")


async def agreed(ann, ben, **changes):
    trade = await requested(ann, ben, **(CHAIR | changes))
    async with visit(ann) as node, visit(ben):
        node.trading.contact_details.pay_to(Payment("Ann", "NL91ABNA0417164300"))
        await step(ann, trade, "accept")
    return trade


async def hand_over(ann, ben, trade, *, is_paid=True):
    async with visit(ann), visit(ben):
        await step(ann, trade, "handover", code=shown(ben, trade)["code"])
        await trio.sleep(5)
        await step(ben, trade, "receive")
        if is_paid:
            await step(ann, trade, "paid")


@story
async def test_address_and_bank_details_expire_on_each_device_30_days_after_the_trade(
    world, ann, ben
):
    phone = another_device(world, ben)
    await in_turns(phone, rounds=1)
    trade = await agreed(ann, ben)
    await hand_over(ann, ben, trade)
    await in_turns(phone, ben)
    async with visit(ben, after_h=29 * 24), visit(phone):
        assert details(ben, trade) == details(phone, trade) == ["payment", "place"]
    async with visit(ben, after_h=24), visit(phone), visit(ann):
        assert details(ben, trade) == details(phone, trade) == []
        assert shown(ben, trade)["state"] == "SETTLED"


@pytest.mark.parametrize("is_loan", [False, True])
@story
async def test_address_and_bank_details_are_retained_while_a_payment_or_loan_is_outstanding(
    world, ann, ben, is_loan
):
    trade = await agreed(ann, ben, **({"lent_s": 86_400} if is_loan else {}))
    await hand_over(ann, ben, trade, is_paid=is_loan)
    for _ in range(2):
        async with visit(ben, after_h=31 * 24):
            assert details(ben, trade) == ["payment", "place"]


@story
async def test_a_restore_restarts_the_30_day_retention_of_address_and_bank_details(world, ann, ben):
    trade = await agreed(ann, ben)
    await hand_over(ann, ben, trade)
    restore(ben, back_up(ben))
    async with visit(ben, after_h=40 * 24):
        assert details(ben, trade) == ["payment", "place"]
    async with visit(ben, after_h=30 * 24):
        assert details(ben, trade) == []


@story
async def test_a_deleted_chat_ignores_redelivered_messages_but_reopens_for_a_new_one(
    world, ann, ben
):
    lot = await answered(ann, ben)
    (duplicate,) = held_for(world.hub, ben)
    async with visit(ben):
        assert notices(ben)
        assert (await delete_chat(ben, ann))["pending"] == 0
    async with visit(ben) as node:
        assert (await node.messenger.receive(duplicate))[0] is Status.TAKEN
        assert inbox(ben) == notices(ben) == states(ben, lot) == []
    async with visit(ann):
        write(ann, ben, lot, "Still interested?")
    async with visit(ben):
        assert [thread["last"]["text"] for thread in inbox(ben)] == ["Still interested?"]


@story
async def test_a_pending_message_in_a_deleted_chat_is_delivered_before_it_is_erased(
    world, ann, ben
):
    cem = world.add("Cem")
    lot = await answered(ann, ben)
    async with visit(cem):
        write(cem, ann, lot, "Is it open?")
    async with visit(ann):
        assert (await delete_chat(ann, ben))["pending"] == 1
        assert [thread["other_name"] for thread in inbox(ann)] == ["Cem"]
    await in_turns(ben, ann, rounds=1)
    assert received(ben, lot) == ["A year."]
    assert (states(ann, lot), received(ann, lot)) == (["in"], ["Is it open?"])


@story
async def test_deleting_a_chat_keeps_address_and_bank_details_until_the_trade_ends(world, ann, ben):
    trade = await agreed(ann, ben)
    async with visit(ben):
        await delete_chat(ben, ann)
    async with visit(ben):
        assert details(ben, trade) == ["payment", "place"]
    await hand_over(ann, ben, trade)
    assert details(ben, trade) == []


@story
async def test_deleting_a_chat_leaves_recorded_payments_and_refunds_unchanged(world, ann, ben):
    trade = await handed_over(ann, ben, is_paid=True)
    async with visit(ann):
        await step(ann, trade, "refund", amount_minor=500)
    async with visit(ben):
        before = booked(ben, trade)
        await delete_chat(ben, ann)
    await in_turns(ann, ben)
    assert [minor for _at_ms, minor in before] == [4000, -500]
    assert booked(ben, trade) == before
    assert inbox(ben) == states(ben, trade) == []


@story
async def test_a_quote_can_still_be_accepted_after_both_parties_delete_the_chat(world, ann, ben):
    lot = (await listed(ann, **CHAIR)).hex()
    async with visit(ben) as node:
        await MessagesApi(node).bid(BidBody(lot, 2000))
    async with visit(ann) as node, visit(ben):
        await delete_chat(ben, ann)
        quote = await MessagesApi(node).quote(QuoteBody(lot, lot, 3000, valid_within_s=7200))
        await delete_chat(ann, ben)
        await delete_chat(ben, ann)
    async with visit(ben):
        trade = await trades_api(ben).propose(ProposeBody(quote=quote["id"]))
    world.running.remove(world.hub)  # Ann is online after the expiry, but does not sync
    async with visit(ann, after_h=3):
        pass
    world.running.append(world.hub)
    await in_turns(ann, ben)
    assert shown(ben, bytes.fromhex(trade["id"]))["state"] == "CONFIRMED"


@story
async def test_deleting_a_chat_hides_its_declined_bid_at_once_and_erases_it_later(world, ann, ben):
    lot = await listed(ann, **CHAIR)
    async with visit(ann) as seller, visit(ben) as buyer:
        bid = await MessagesApi(buyer).bid(BidBody(lot.hex(), 2000))
        await MessagesApi(seller).refuse(bid["id"])
        await delete_chat(ann, ben)
        assert inbox(ann) == []
    async with visit(ann, after_h=60 * 24):
        assert states(ann, lot) == []


@story
async def test_address_and_bank_details_expire_even_if_the_seller_never_confirms_payment(
    world, ann, ben
):
    trade = await agreed(ann, ben)
    await hand_over(ann, ben, trade, is_paid=False)
    for days, expected in ((75, ["payment", "place"]), (30, [])):
        async with visit(ben, after_h=days * 24):
            assert details(ben, trade) == expected


@pytest.mark.parametrize("setup", [Setup.INTERMITTENT])
@story
async def test_deleting_a_chat_erases_sent_text_from_disk_even_if_the_mailbox_peer_is_offline(
    world, ann, ben, setup
):
    cem = world.add("Cem")
    async with visit(cem):
        await asked(ann, ben)
    assert b"How old is it?" in (ben._folder / "delivery.db").read_bytes()
    async with visit(ann), visit(ben):
        await delete_chat(ben, ann)
    assert b"How old is it?" not in (ben._folder / "delivery.db").read_bytes()
    async with visit(cem), visit(ben):
        assert held_for(cem, ann) == []


@pytest.mark.parametrize("is_finished", [False, True])
@story
async def test_deleting_a_chat_deletes_the_notifications_of_its_trade(world, ann, ben, is_finished):
    trade = await agreed(ann, ben)
    if is_finished:
        await hand_over(ann, ben, trade)
    async with visit(ben):
        assert any("is reserved for you" in text for text in notices(ben))
        await delete_chat(ben, ann)
    async with visit(ben):
        assert notices(ben) == []


@story
async def test_deleting_a_chat_keeps_the_notification_of_an_unanswered_trade_request(
    world, ann, ben
):
    await requested(ann, ben, **CHAIR)
    async with visit(ann), visit(ben):
        await delete_chat(ann, ben)
        assert [notice.kind for notice in ann.notices.latest()] == ["ask"]
        assert len(inbox(ann)) == 1


@story
async def test_deleting_a_chat_clears_an_unread_request_for_a_listing_that_was_removed(
    world, ann, ben
):
    lot = await listed(ann, **CHAIR)
    async with visit(ben) as node:
        buyer = node.chains.author
    async with visit(ann) as node:
        node.blocked_authors.blocked.add(Block("device", buyer.hex(), 1))
        await LotsApi(node, LotsJson(node), 1000).close(lot.hex())
        await trio.sleep(5)
    async with ben.online() as node:  # Ben requests it before his node has synced
        trade = (await node.trading.trade_service.propose(lot, None)).id
        await trio.sleep(120)
        assert shown(ben, trade)["view"]["status"] == "unavailable"
        assert threads(ben).unread() == 1
        await delete_chat(ben, ann)
        assert inbox(ben) == notices(ben) == []
        assert threads(ben).unread() == 0

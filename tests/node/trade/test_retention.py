"""Deleted chats, and the expiry of other people's addresses and bank details."""

import pytest
import trio
from tests.node.messages.test_messenger_prekeys import (
    exchange_messages,
    send_question,
    stored_envelopes,
)
from tests.node.strangers import (
    message_states,
    notification_texts,
    online_session,
    publish_offer,
    received_texts,
    requested_trade,
    send_message,
    simulated_test,
)
from tests.node.trade.devices import (
    CHAIR,
    another_device,
    back_up,
    booked_payments,
    handed_over_trade,
    restore,
    sync_in_turns,
    take_step,
    trade_json,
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
    trade = await requested_trade(ann, ben, **(CHAIR | changes))
    async with online_session(ann) as node, online_session(ben):
        node.trading.contact_details.pay_to(Payment("Ann", "NL91ABNA0417164300"))
        await take_step(ann, trade, "accept")
    return trade


async def hand_over(ann, ben, trade, *, is_paid=True):
    async with online_session(ann), online_session(ben):
        await take_step(ann, trade, "handover", code=trade_json(ben, trade)["code"])
        await trio.sleep(5)
        await take_step(ben, trade, "receive")
        if is_paid:
            await take_step(ann, trade, "paid")


@pytest.mark.long
@pytest.mark.slow
@simulated_test
async def test_address_and_bank_details_expire_on_each_device_30_days_after_the_trade(
    world, ann, ben
):
    phone = another_device(world, ben)
    await sync_in_turns(phone, rounds=1)
    trade = await agreed(ann, ben)
    await hand_over(ann, ben, trade)
    await sync_in_turns(phone, ben)
    async with online_session(ben, after_h=29 * 24), online_session(phone):
        assert details(ben, trade) == details(phone, trade) == ["payment", "place"]
    async with online_session(ben, after_h=24), online_session(phone), online_session(ann):
        assert details(ben, trade) == details(phone, trade) == []
        assert trade_json(ben, trade)["state"] == "SETTLED"


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("is_loan", [False, True])
@simulated_test
async def test_address_and_bank_details_are_retained_while_a_payment_or_loan_is_outstanding(
    world, ann, ben, is_loan
):
    trade = await agreed(ann, ben, **({"lent_s": 86_400} if is_loan else {}))
    await hand_over(ann, ben, trade, is_paid=is_loan)
    for _ in range(2):
        async with online_session(ben, after_h=31 * 24):
            assert details(ben, trade) == ["payment", "place"]


@pytest.mark.long
@pytest.mark.slow
@simulated_test
async def test_a_restore_restarts_the_30_day_retention_of_address_and_bank_details(world, ann, ben):
    trade = await agreed(ann, ben)
    await hand_over(ann, ben, trade)
    restore(ben, back_up(ben))
    async with online_session(ben, after_h=40 * 24):
        assert details(ben, trade) == ["payment", "place"]
    async with online_session(ben, after_h=30 * 24):
        assert details(ben, trade) == []


@pytest.mark.slow
@simulated_test
async def test_a_deleted_chat_ignores_redelivered_messages_but_reopens_for_a_new_one(
    world, ann, ben
):
    lot = await exchange_messages(ann, ben)
    (duplicate,) = stored_envelopes(world.hub, ben)
    async with online_session(ben):
        assert notification_texts(ben)
        assert (await delete_chat(ben, ann))["pending"] == 0
    async with online_session(ben) as node:
        assert (await node.messenger.receive(duplicate))[0] is Status.TAKEN
        assert inbox(ben) == notification_texts(ben) == message_states(ben, lot) == []
    async with online_session(ann):
        send_message(ann, ben, lot, "Still interested?")
    async with online_session(ben):
        assert [thread["last"]["text"] for thread in inbox(ben)] == ["Still interested?"]


@pytest.mark.slow
@simulated_test
async def test_a_pending_message_in_a_deleted_chat_is_delivered_before_it_is_erased(
    world, ann, ben
):
    cem = world.add("Cem")
    lot = await exchange_messages(ann, ben)
    async with online_session(cem):
        send_message(cem, ann, lot, "Is it open?")
    async with online_session(ann):
        assert (await delete_chat(ann, ben))["pending"] == 1
        assert [thread["other_name"] for thread in inbox(ann)] == ["Cem"]
    await sync_in_turns(ben, ann, rounds=1)
    assert received_texts(ben, lot) == ["A year."]
    assert (message_states(ann, lot), received_texts(ann, lot)) == (["in"], ["Is it open?"])


@pytest.mark.slow
@simulated_test
async def test_deleting_a_chat_keeps_address_and_bank_details_until_the_trade_ends(world, ann, ben):
    trade = await agreed(ann, ben)
    async with online_session(ben):
        await delete_chat(ben, ann)
    async with online_session(ben):
        assert details(ben, trade) == ["payment", "place"]
    await hand_over(ann, ben, trade)
    assert details(ben, trade) == []


@pytest.mark.slow
@simulated_test
async def test_deleting_a_chat_leaves_recorded_payments_and_refunds_unchanged(world, ann, ben):
    trade = await handed_over_trade(ann, ben, is_paid=True)
    async with online_session(ann):
        await take_step(ann, trade, "refund", amount_minor=500)
    async with online_session(ben):
        before = booked_payments(ben, trade)
        await delete_chat(ben, ann)
    await sync_in_turns(ann, ben)
    assert [minor for _at_ms, minor in before] == [4000, -500]
    assert booked_payments(ben, trade) == before
    assert inbox(ben) == message_states(ben, trade) == []


@pytest.mark.slow
@simulated_test
async def test_a_quote_can_still_be_accepted_after_both_parties_delete_the_chat(world, ann, ben):
    lot = (await publish_offer(ann, **CHAIR)).hex()
    async with online_session(ben) as node:
        await MessagesApi(node).bid(BidBody(lot, 2000))
    async with online_session(ann) as node, online_session(ben):
        await delete_chat(ben, ann)
        quote = await MessagesApi(node).quote(QuoteBody(lot, lot, 3000, valid_within_s=7200))
        await delete_chat(ann, ben)
        await delete_chat(ben, ann)
    async with online_session(ben):
        trade = await trades_api(ben).propose(ProposeBody(quote=quote["id"]))
    world.running.remove(world.hub)  # Ann is online after the expiry, but does not sync
    async with online_session(ann, after_h=3):
        pass
    world.running.append(world.hub)
    await sync_in_turns(ann, ben)
    assert trade_json(ben, bytes.fromhex(trade["id"]))["state"] == "CONFIRMED"


@pytest.mark.long
@pytest.mark.slow
@simulated_test
async def test_deleting_a_chat_hides_its_declined_bid_at_once_and_erases_it_later(world, ann, ben):
    lot = await publish_offer(ann, **CHAIR)
    async with online_session(ann) as seller, online_session(ben) as buyer:
        bid = await MessagesApi(buyer).bid(BidBody(lot.hex(), 2000))
        await MessagesApi(seller).refuse(bid["id"])
        await delete_chat(ann, ben)
        assert inbox(ann) == []
    async with online_session(ann, after_h=60 * 24):
        assert message_states(ann, lot) == []


@pytest.mark.long
@pytest.mark.slow
@simulated_test
async def test_address_and_bank_details_expire_even_if_the_seller_never_confirms_payment(
    world, ann, ben
):
    trade = await agreed(ann, ben)
    await hand_over(ann, ben, trade, is_paid=False)
    for days, expected in ((75, ["payment", "place"]), (30, [])):
        async with online_session(ben, after_h=days * 24):
            assert details(ben, trade) == expected


@pytest.mark.slow
@pytest.mark.parametrize("setup", [Setup.INTERMITTENT])
@simulated_test
async def test_deleting_a_chat_erases_sent_text_from_disk_even_if_the_mailbox_peer_is_offline(
    world, ann, ben, setup
):
    cem = world.add("Cem")
    async with online_session(cem):
        await send_question(ann, ben)
    assert b"How old is it?" in (ben._folder / "delivery.db").read_bytes()
    async with online_session(ann), online_session(ben):
        await delete_chat(ben, ann)
    assert b"How old is it?" not in (ben._folder / "delivery.db").read_bytes()
    async with online_session(cem), online_session(ben):
        assert stored_envelopes(cem, ann) == []


@pytest.mark.slow
@pytest.mark.parametrize("is_finished", [False, True])
@simulated_test
async def test_deleting_a_chat_deletes_the_notifications_of_its_trade(world, ann, ben, is_finished):
    trade = await agreed(ann, ben)
    if is_finished:
        await hand_over(ann, ben, trade)
    async with online_session(ben):
        assert any("is reserved for you" in text for text in notification_texts(ben))
        await delete_chat(ben, ann)
    async with online_session(ben):
        assert notification_texts(ben) == []


@pytest.mark.slow
@simulated_test
async def test_deleting_a_chat_keeps_the_notification_of_an_unanswered_trade_request(
    world, ann, ben
):
    await requested_trade(ann, ben, **CHAIR)
    async with online_session(ann), online_session(ben):
        await delete_chat(ann, ben)
        assert [notice.kind for notice in ann.notices.latest()] == ["ask"]
        assert len(inbox(ann)) == 1


@pytest.mark.slow
@simulated_test
async def test_deleting_a_chat_clears_an_unread_request_for_a_listing_that_was_removed(
    world, ann, ben
):
    lot = await publish_offer(ann, **CHAIR)
    async with online_session(ben) as node:
        buyer = node.chains.author
    async with online_session(ann) as node:
        node.blocked_authors.blocked.add(Block("device", buyer.hex(), 1))
        await LotsApi(node, LotsJson(node), 1000).close(lot.hex())
        await trio.sleep(5)
    async with ben.online() as node:  # Ben requests it before his node has synced
        trade = (await node.trading.trade_service.propose(lot, None)).id
        await trio.sleep(120)
        assert trade_json(ben, trade)["view"]["status"] == "unavailable"
        assert threads(ben).unread() == 1
        await delete_chat(ben, ann)
        assert inbox(ben) == notification_texts(ben) == []
        assert threads(ben).unread() == 0

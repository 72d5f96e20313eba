"""Forward secrecy between strangers who are never online together."""

import msgspec
import pytest
from tests.node.strangers import (
    ALWAYS_ON,
    accepted_trade,
    message_states,
    online_session,
    publish,
    publish_offer,
    received_texts,
    requested_trade,
    send_message,
    simulated_test,
)
from tests.node.trade.devices import another_device, sync_in_turns

from passby.node.home._state.catalogue import user_data
from passby.node.lab.simulate._strangers.world import Setup
from passby.node.messages._own_prekeys import VALID_MS, OwnPrekeys, StoredPrekey
from passby.node.messages._peer_prekeys import PeerPrekeys
from passby.protocol._prekeys import Header, Prekey, announced_in, announcing, open_envelope
from passby.protocol.direct_messages import Message, MessageKind, MessageText, Status, compose
from passby.protocol.sealed_box import BoxKey


def stored_envelopes(holder, recipient):
    room = holder.node.mailbox_server.room
    return [
        room.deposit_of(mail).sealed for mail in room.all() if mail.owner == recipient.key.public
    ]


def readable(envelopes, victim, *, with_prekeys):
    """Return the texts decryptable with the victim's long-term key and, optionally, prekeys."""
    stored = (victim._folder / "prekeys.json").read_bytes() if with_prekeys else b"[]"
    prekeys = {
        each.id: BoxKey(each.seed) for each in msgspec.json.decode(stored, type=list[StoredPrekey])
    }
    opened = (open_envelope(each, victim.node.identity.box, prekeys) for each in envelopes)
    return [each.body.text for each in opened if isinstance(each, Message) and each.body.text]


def lose_prekeys(device):
    (device._folder / "prekeys.json").unlink()


async def send_question(ann, ben):
    lot = await publish_offer(ann)
    async with online_session(ben):
        send_message(ben, ann, lot)
    return lot


async def exchange_messages(ann, ben, after_h=1):
    lot = await send_question(ann, ben)
    async with online_session(ann, after_h):
        send_message(ann, ben, lot, "A year.")
    return lot


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@simulated_test
async def test_a_recorded_message_cannot_be_decrypted_with_keys_stolen_44_days_later(
    world, ann, ben, setup
):
    lot = await exchange_messages(ann, ben)
    recorded = stored_envelopes(world.hub, ben)
    async with online_session(ben):
        assert received_texts(ben, lot) == ["A year."]
    assert readable(recorded, ben, with_prekeys=False) == []
    assert readable(recorded, ben, with_prekeys=True) == ["A year."]
    async with online_session(ben, after_h=44 * 24):
        assert readable(recorded, ben, with_prekeys=True) == []


@pytest.mark.slow
@simulated_test
async def test_the_pickup_address_is_encrypted_to_the_prekey_in_the_buyers_proposal(
    world, ann, ben
):
    trade = await requested_trade(ann, ben)
    async with online_session(ann) as node:
        node.trading.contact_details.come_to("12 Mill Lane")
        await node.trading.trade_service.accept(trade)
    recorded = stored_envelopes(world.hub, ben)
    assert readable(recorded, ben, with_prekeys=False) == []
    assert readable(recorded, ben, with_prekeys=True) == ["12 Mill Lane"]


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@simulated_test
async def test_a_message_encrypted_to_an_almost_expired_prekey_is_readable_for_30_days(
    world, ann, ben, setup
):
    lot = await exchange_messages(ann, ben, after_h=13 * 24 - 1)
    assert readable(stored_envelopes(world.hub, ben), ben, with_prekeys=False) == []
    async with online_session(ben, after_h=30 * 24 - 1):
        assert received_texts(ben, lot) == ["A year."]


@pytest.mark.slow
@simulated_test
async def test_a_sender_falls_back_to_the_long_term_key_if_the_prekey_has_expired(world, ann, ben):
    await exchange_messages(ann, ben, after_h=15 * 24)
    assert readable(stored_envelopes(world.hub, ben), ben, with_prekeys=False) == ["A year."]


@pytest.mark.slow
@simulated_test
async def test_the_prekey_changes_weekly(world, ann, ben):
    keys = []
    for days in (0, 5, 2):
        async with online_session(ben, after_h=days * 24) as node:
            keys.append(node.part(OwnPrekeys).current())
    assert keys[0] == keys[1] != keys[2]


@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@simulated_test
async def test_a_message_for_a_lost_prekey_is_sent_again(world, ann, ben, setup):
    lot = await exchange_messages(ann, ben)
    lose_prekeys(ben)
    await sync_in_turns(ben, ann, rounds=1)
    assert readable(stored_envelopes(world.hub, ben), ben, with_prekeys=False) == []
    await sync_in_turns(ben, ann, rounds=1)
    assert received_texts(ben, lot) == ["A year."]
    assert message_states(ann, lot) == ["in", "sent"]
    assert ben.node.part(OwnPrekeys).losses() == {}


@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@simulated_test
async def test_messages_still_arrive_after_both_parties_lose_their_prekeys(world, ann, ben, setup):
    lot = await exchange_messages(ann, ben)
    await sync_in_turns(ben, rounds=1)
    lose_prekeys(ann)
    lose_prekeys(ben)
    async with online_session(ben):
        send_message(ben, ann, lot, "Thanks.")
    async with online_session(ann):
        send_message(ann, ben, lot, "Or two.")
    await sync_in_turns(ben, ann)
    assert received_texts(ann, lot) == ["How old is it?", "Thanks."]
    assert received_texts(ben, lot) == ["A year.", "Or two."]


@pytest.mark.slow
@pytest.mark.parametrize("setup", [Setup.INTERMITTENT])
@simulated_test
async def test_connected_devices_recover_from_a_lost_prekey_at_once(world, ann, ben, setup):
    async with online_session(ann) as node:
        lot = await publish(node)
        async with online_session(ben):
            send_message(ben, ann, lot)
        lose_prekeys(ben)
        async with online_session(ben):
            send_message(ann, ben, lot, "A year.")
    assert received_texts(ben, lot) == ["A year."]


@pytest.mark.slow
@simulated_test
async def test_a_tampered_envelope_is_rejected_and_not_reported_as_a_lost_prekey(world, ann, ben):
    await exchange_messages(ann, ben)
    (envelope,) = stored_envelopes(world.hub, ben)
    async with online_session(ben) as node:
        for position in range(len(envelope)):
            altered = bytearray(envelope)
            altered[position] ^= 1
            assert await node.messenger.receive(bytes(altered)) == (Status.NOT_MINE, b"")
            assert node.part(OwnPrekeys).losses() == {}


@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@simulated_test
async def test_a_message_can_be_withdrawn_from_a_mailbox_after_the_recipients_prekey_changes(
    world, ann, ben, setup
):
    lot = await exchange_messages(ann, ben)
    async with online_session(ann, after_h=8 * 24) as node:
        text = MessageText("Hello?")
        message = compose(
            ben.key, ann.key.public, node.clock(), bytes(16), MessageKind.SAY, lot, text
        )
        newer = Prekey(BoxKey(bytes(32)).public, node.clock() + VALID_MS)
        await node.part(PeerPrekeys).learn(announcing(message, newer, ben.key))
    async with online_session(ann) as node:
        assert len(stored_envelopes(world.hub, ben)) == 1
        node.messenger.take_back(MessageKind.SAY, lot)
    assert stored_envelopes(world.hub, ben) == []


@pytest.mark.slow
@simulated_test
async def test_messages_near_the_size_limit_are_delivered_by_omitting_the_prekey_announcement(
    world, ann, ben
):
    lot = await send_question(ann, ben)
    texts = ["語" * length for length in range(1255, 1303, 3)]
    async with online_session(ann), online_session(ben):
        sent = [send_message(ann, ben, lot, text) for text in texts]
    assert sorted(received_texts(ben, lot)) == texts
    assert announced_in(sent[0])
    assert not announced_in(sent[-1])


@pytest.mark.long
@pytest.mark.slow
@simulated_test
async def test_a_users_devices_refresh_each_others_prekeys_when_they_connect(world, ann, ben):
    phone = another_device(world, ben)
    for _ in range(9):
        async with online_session(ben, after_h=44), online_session(phone, after_h=0):
            pass
    await accepted_trade(ann, ben)
    await sync_in_turns(ben, rounds=1)
    copies = [
        open_envelope(each, phone.node.identity.box, {})
        for each in stored_envelopes(world.hub, phone)
    ]
    assert {type(copy) for copy in copies} == {Header}


def test_prekeys_are_not_backed_up():
    assert "prekeys" not in {collection.name for collection in user_data()}

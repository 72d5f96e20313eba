"""Photos in chat, between strangers who are never online together."""

from __future__ import annotations

import io
import random
from functools import cache

import pytest
import trio
from PIL import Image
from tests.node.strangers import (
    ALWAYS_ON,
    accepted_trade,
    message_states,
    notification_texts,
    online_session,
    publish_offer,
    send_message,
    simulated_test,
)

from passby.node.features.mailbox import _quota
from passby.node.features.mailbox._admission import Admission
from passby.node.lab.simulate._strangers.world import Setup
from passby.node.lab.simulate.memory_stream import MemoryStream
from passby.node.messages import _photo_outbox
from passby.node.network.blocklist import Block
from passby.node.trade import _chat_photos
from passby.node.trade._chat_photos import ChatPhotos
from passby.protocol._chat_photos import is_photo_size, photo_text
from passby.protocol.direct_messages import MessageKind
from passby.protocol.picture import encode_answer, picture_hash, plain_jpeg


@cache
def jpeg(number):
    buffer = io.BytesIO()
    Image.frombytes("L", (32, 32), random.Random(number).randbytes(1024)).save(buffer, "JPEG")
    return plain_jpeg(buffer.getvalue())


def picture(number):
    return picture_hash(b"", jpeg(number))


async def send_photo(sender, recipient, about, number=0):
    await sender.node.part(ChatPhotos).add(picture(number), encode_answer(jpeg(number), b""))
    body = photo_text(picture(number), "The label", "(A photo)")
    return sender.node.messenger.send(recipient.key.public, MessageKind.SAY, about, body)


async def has_photo(household, number=0):
    return await household.node.part(ChatPhotos).jpeg(picture(number)) == jpeg(number)


def deliveries(household, about):
    photos = household.node.part(ChatPhotos)
    return [photos.delivery_of(stored) for stored in household.node.messenger.about(about)]


def held_photos(household):
    return [mail for mail in household.node.mailbox_server.room.all() if is_photo_size(mail.size)]


def files(world, household):
    return list((world.folder / household.name).glob("pictures/chat/*"))


async def second_device(world, owner):
    device = world.add(f"{owner.name}'s phone")
    device.root = owner.root
    async with online_session(owner), online_session(device):
        pass
    return device


@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@simulated_test
async def test_chat_photos_arrive_both_ways_and_the_mailbox_node_cannot_read_them(
    world, ann, ben, setup
):
    lot = await publish_offer(ann)
    async with online_session(ben):
        await send_photo(ben, ann, lot)
    assert deliveries(ben, lot) == ["held"]
    (mail,) = held_photos(world.hub)
    assert jpeg(0)[-40:] not in world.hub.node.mailbox_server.room.sealed(mail)
    async with online_session(ann, after_h=100):
        assert await has_photo(ann)
        assert notification_texts(ann) == [
            "Message from Ben about “Brake fluid DOT 4”: Photo: The label"
        ]
        await send_photo(ann, ben, lot, 1)
    async with online_session(ben):
        assert await has_photo(ben, 1)
        assert deliveries(ben, lot)[0] == "sent"
    assert world.hub.node.mailbox_server.room.all() == []


@pytest.mark.slow
@pytest.mark.parametrize("setup", [Setup.INTERMITTENT])
@simulated_test
async def test_a_neighbour_delivers_a_stored_chat_photo_after_restarting(world, ann, ben, setup):
    cem = world.add("Cem")
    async with online_session(cem):
        lot = await publish_offer(ann)
    async with online_session(cem), online_session(ben):
        await send_photo(ben, ann, lot)
    async with online_session(cem), online_session(ann):
        assert await has_photo(ann)


@pytest.mark.slow
@simulated_test
async def test_a_chat_photo_is_forwarded_through_a_node_whose_mailbox_is_off(world, ann, ben):
    lot = await publish_offer(ann)
    world.hub.node.part(Admission).turn(on=False)
    async with online_session(ann):
        world.running.remove(ann)  # so that Ben does not dial her
        async with online_session(ben):
            assert not ben.node.messenger.is_here(ann.key.public)
            await send_photo(ben, ann, lot)
        world.running.append(ann)
        assert await has_photo(ann)


@pytest.mark.slow
@pytest.mark.parametrize("setup", ALWAYS_ON)
@simulated_test
async def test_polling_the_status_of_a_photo_in_a_mailbox_does_not_upload_it_again(
    world, ann, ben, setup, monkeypatch
):
    lot, large_writes, send_all = await publish_offer(ann), [], MemoryStream.send_all

    async def record(stream, data):
        large_writes.append(is_photo_size(len(data)))
        await send_all(stream, data)

    async with online_session(ben):
        await send_photo(ben, ann, lot)
        await trio.sleep(30)
        monkeypatch.setattr(MemoryStream, "send_all", record)
        await trio.sleep(600)
    assert large_writes
    assert not any(large_writes)


@pytest.mark.slow
@simulated_test
async def test_both_users_other_devices_get_the_photo(world, ann, ben):
    anns_phone, bens_phone = await second_device(world, ann), await second_device(world, ben)
    lot = await publish_offer(ann)
    async with online_session(ben):
        await send_photo(ben, ann, lot)
    for device, state in ((ann, "in"), (anns_phone, "in"), (bens_phone, "sent")):
        async with online_session(device):
            await trio.sleep(60)
            assert await has_photo(device)
            assert message_states(device, lot) == [state]
    assert deliveries(bens_phone, lot) == ["unknown"]
    assert notification_texts(anns_phone) == [
        "Message from Ben about “Brake fluid DOT 4”: Photo: The label"
    ]


@pytest.mark.slow
@simulated_test
async def test_a_newly_added_device_receives_earlier_chat_photos_marked_as_read(world, ann, ben):
    lot = await publish_offer(ann)
    async with online_session(ben):
        await send_photo(ben, ann, lot)
    async with online_session(ann):
        pass
    phone = await second_device(world, ann)
    async with online_session(ann):
        pass
    async with online_session(phone) as node:
        assert await has_photo(phone)
        assert [stored.unread for stored in node.messenger.about(lot)] == [False]
        assert notification_texts(phone) == []
        assert node.names.of(ben.key.public) == "Ben"


@pytest.mark.slow
@simulated_test
async def test_photos_for_an_offline_recipient_do_not_block_other_photos_and_arrive_later(
    world, ann, ben, monkeypatch
):
    monkeypatch.setattr(_photo_outbox, "_UNDER_WAY_MAX", 2)
    cem = world.add("Cem")
    anns_lot, cems_lot = await publish_offer(ann), await publish_offer(cem)
    async with online_session(ben):
        for number in (0, 1):
            await send_photo(ben, cem, cems_lot, number)
    async with online_session(ben, after_h=1):
        await send_photo(ben, ann, anns_lot, 2)
    async with online_session(ann):
        assert await has_photo(ann, 2)
    async with online_session(ben), online_session(cem):
        await trio.sleep(60)
        assert [await has_photo(cem, number) for number in (0, 1)] == [True, True]


@pytest.mark.slow
@simulated_test
async def test_a_deleted_photo_is_erased_and_a_late_copy_does_not_restore_it(world, ann, ben):
    lot = await publish_offer(ann)
    async with online_session(ben):
        message = await send_photo(ben, ann, lot)
    room = world.hub.node.mailbox_server.room
    sealed = room.sealed(*held_photos(world.hub))
    async with online_session(ann) as node:
        assert len(files(world, ann)) == 1
        await node.trading.retention.delete(node.messenger.about(message.about), [])
        await node.messenger.receive(sealed)
    assert (files(world, ann), message_states(ann, lot)) == ([], [])


@pytest.mark.slow
@simulated_test
async def test_a_blocked_persons_photo_is_refused(world, ann, ben):
    lot = await publish_offer(ann)
    async with online_session(ben):
        await send_photo(ben, ann, lot)
    block = Block("author", ben.key.public.hex(), 0)
    world.on_start(lambda started: started is ann and ann.node.blocked_authors.blocked.add(block))
    async with online_session(ann):
        assert (files(world, ann), message_states(ann, lot)) == ([], [])
    async with online_session(ben):
        assert deliveries(ben, lot) == ["refused"]
    assert held_photos(world.hub) == []


@pytest.mark.slow
@simulated_test
async def test_a_stranger_who_sends_too_many_photos_evicts_only_their_own_photos(
    world, ann, ben, monkeypatch
):
    monkeypatch.setattr(_chat_photos, "STRANGERS_PHOTOS_MAX", 4)
    trade, lot, cem, dan = (
        await accepted_trade(ann, ben),
        await publish_offer(ann),
        *map(world.add, "CD"),
    )
    for sender, about, numbers in ((ben, trade, [0]), (cem, lot, [1]), (dan, lot, range(2, 10))):
        async with online_session(sender):
            for number in numbers:
                await send_photo(sender, ann, about, number)
        async with online_session(ann):
            pass
    assert [number for number in range(10) if await has_photo(ann, number)] == [0, 1, 7, 8, 9]
    assert len(files(world, ann)) == 5


@pytest.mark.slow
@simulated_test
async def test_a_mailbox_at_its_photo_limit_still_accepts_a_photo_for_an_open_trade(
    world, ann, ben, monkeypatch
):
    monkeypatch.setattr(_quota, "PHOTOS_HELD_MAX", 4)
    trade, lot, cem = await accepted_trade(ann, ben), await publish_offer(ann), world.add("Cem")
    async with online_session(ben):
        send_message(ben, ann, trade, "At six?")
    async with online_session(cem):
        for number in range(1, 13):
            await send_photo(cem, ann, lot, number)
    assert len(held_photos(world.hub)) == 4
    async with online_session(ben):
        await send_photo(ben, ann, trade)
        send_message(ben, ann, trade, "Or seven?")
    assert len(held_photos(world.hub)) == 4
    async with online_session(ann):
        assert await has_photo(ann)
        assert message_states(ann, trade).count("in") == 3

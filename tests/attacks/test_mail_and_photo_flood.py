"""A thousand new identities send mail and photos to a node that holds both for strangers."""

from __future__ import annotations

import tracemalloc

import pytest
import trio
from tests.attacks.test_sybils import Author
from tests.node.pictures.test_held_photos import jpeg, photo_bytes, publish_photo, with_photos
from tests.node.strangers import (
    HOUR_MS,
    accepted_trade,
    online_session,
    received_texts,
    send_message,
    simulated_test,
)

from passby.geo.cells import topic_cell
from passby.ledger.ingest import SignatureCheck
from passby.node.features.mailbox._mail_store import MAIL_TOLD_MAX, UNREADABLE, _Result, _served
from passby.node.features.mailbox._quota import MailClass, Standing, Usage, make_room
from passby.node.features.mailbox._session import authenticate
from passby.node.features.mailbox.store import (
    MAIL_BYTES_MAX,
    MAIL_CROWD_ALL_MAX,
    MAIL_HELD_MAX,
    MailboxStore,
)
from passby.node.lab.simulate._strangers.world import Setup
from passby.node.lab.simulate.node_cluster import HOME
from passby.node.network.rpc import ask, read_framed
from passby.node.pictures._held_photos import HELD_BYTES_MAX, NEIGHBOUR_BYTES_MAX
from passby.node.pictures.peer_transfer import PICTURE_PROTOCOL
from passby.protocol._hold_requests import HOLD_PROTOCOL, ProofHashes, encode_deposit
from passby.protocol.codec import encode_uvarint
from passby.protocol.entry_types import EntryType
from passby.protocol.mailbox_requests import ANSWER_MAX, SEALED_MAX, encode_named
from passby.protocol.payloads import Offer, encode_payload
from passby.protocol.picture import PictureSize, encode_answer, parse_picture_asked, picture_hash
from passby.protocol.price import Price
from passby.protocol.units import Unit

MAIL_FOOTPRINT_MAX = 48 * 2**20
"""The documented bound on both the disk and the memory for held mail."""


def mail_bytes(folder):
    return sum(path.stat().st_size for path in folder.iterdir())


async def flood(world, number, victim):
    """Have a new identity list an offer with a photo, and leave mail for `victim` and itself."""
    hub, author = world.hub.node, Author(f"identity {number}")
    small, large = (jpeg(number, size) for size in PictureSize)
    price, pictures = Price(1, 1, "EUR"), (picture_hash(small, large) + bytes(12),)
    offer = Offer(
        name="Bait", category="x", unit=Unit.PIECE, price=price, cell=HOME, pictures=pictures
    )
    author.genesis()
    facts = (topic_cell(HOME), hub.clock() + 240 * HOUR_MS)
    stock = (2, 0, 0, 1, 1, 0)
    author.append_entry(
        EntryType.OFFER, encode_payload(offer), stock=stock, facts=facts, at_ms=hub.clock()
    )

    async def serve_photo(stream):
        is_small = parse_picture_asked(await read_framed(stream, 64)).size is PictureSize.SMALL
        response = encode_answer(small, large) if is_small else encode_answer(large, small)
        await stream.send_all(encode_uvarint(len(response)) + response)

    network = world.network.node(f"0-{number}")
    network.handle(PICTURE_PROTOCOL, serve_photo)
    async with network.run():
        holder = await network.connect(hub.network.addresses()[0], keep=False)
        # The fake identity runs no sync session, so store its chain and introduce it directly.
        await hub.chains.admit(author.records, SignatureCheck.EACH)
        hub.pictures._held.introduced(network.peer_id, author.key.public)
        if world.setup is Setup.COMMUNITY:
            await (await authenticate(network, holder, author.key))[0].close()
        for owner in (victim, author.key.public, author.key.public):
            put = encode_named(owner, world.rng.randbytes(SEALED_MAX), author.key, holder)
            request = encode_deposit(ProofHashes(bytes(32), bytes(32)), put)
            await ask(network, holder, HOLD_PROTOCOL, request, ANSWER_MAX)
        hub.pictures._held.introduced(network.peer_id, None)


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("setup", [Setup.COMMUNITY])
@simulated_test
async def test_storage_stays_bounded_and_mail_for_an_open_trade_arrives(world, ann, ben, setup):
    with_photos(world)
    await trio.sleep(24 * 3600)
    trade = await accepted_trade(ann, ben)
    for number in range(1, 1001):
        await flood(world, number, ben.key.public)
    async with online_session(ann) as node:
        send_message(ann, ben, trade, "Ring twice.")
        _, photo = await publish_photo(node)
    photos_max = HELD_BYTES_MAX if setup is Setup.COMMUNITY else NEIGHBOUR_BYTES_MAX
    assert 0.9 * photos_max < photo_bytes(world) <= photos_max
    assert len(world.hub.node.mailbox_server.room.all()) == MAIL_CROWD_ALL_MAX + 2
    assert mail_bytes(world.folder / "Hub/mail") <= MAIL_FOOTPRINT_MAX
    async with online_session(ben) as node:
        assert received_texts(ben, trade) == [ann.address, "Ring twice."]
        assert await node.pictures.get(photo, PictureSize.SMALL)


@pytest.mark.slow
async def test_a_full_mailbox_store_stays_within_the_documented_disk_and_memory_limit(tmp_path):
    full = MailboxStore(tmp_path / "mail", lambda: 0)
    for number in range(MAIL_TOLD_MAX):
        key = number.to_bytes(32)
        full._results.put(key, _Result(key, 0, UNREADABLE))
        if number < MAIL_HELD_MAX:
            full._deposits.put(key, _served(key, bytes(MAIL_BYTES_MAX // MAIL_HELD_MAX), 0, key))
        if number % 256 == 255:
            await full.expire()
    assert MAIL_BYTES_MAX < mail_bytes(tmp_path / "mail") <= MAIL_FOOTPRINT_MAX
    full.close()
    tracemalloc.start()
    try:
        assert len(MailboxStore(tmp_path / "mail", lambda: 0).all()) == MAIL_HELD_MAX
        assert MAIL_BYTES_MAX < tracemalloc.get_traced_memory()[1] <= MAIL_FOOTPRINT_MAX
    finally:
        tracemalloc.stop()


def test_a_full_mailbox_evicts_mail_for_fake_trades_before_a_real_pickup_address():
    def usage(number, owner, size):
        return Usage(number.to_bytes(32), owner, owner, size, MailClass.KNOWN, Standing.NEW)

    count = MAIL_BYTES_MAX // 4096
    staged = [usage(number, (number % 1000).to_bytes(32), 4096) for number in range(count)]
    (victim,) = make_room(staged, address := usage(count, b"ben", 300))
    staged[staged.index(victim)] = address
    assert address not in (make_room(staged, usage(count + 1, b"new", 4096)) or ())

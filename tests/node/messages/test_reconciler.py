"""A trade partner can resend trade events that the user has lost, but cannot forge any."""

import os
import zlib
from types import SimpleNamespace

import pytest
from msgspec.structs import replace
from tests.node.strangers import online_session, simulated_test
from tests.node.trade.devices import another_device
from tests.node.trade.two_traders import two_traders

from passby.node.home._favourites import Favourites
from passby.node.messages import _event_store
from passby.node.messages._copy_outbox import CopyOutbox
from passby.node.messages._reconciler import Reconciler
from passby.protocol._copies import (
    Batch,
    BlockChange,
    EventCopy,
    FavouriteChange,
    UnitPrice,
    decode_batch,
    pack,
)
from passby.protocol._trade_events import NewPrice, to_message
from passby.protocol.direct_messages import MessageKind, MessageText, Status, compose, seal_message
from passby.protocol.errors import RemoteError
from passby.protocol.units import Unit


@pytest.fixture
async def pair():
    async with two_traders() as traders:
        yield traders


def signed(key, to, about, body, kind=MessageKind.SAY):
    return compose(key, to.household.author, to.node.clock(), os.urandom(16), kind, about, body)


async def deliver(key, to, batch):
    message = signed(key, to, bytes(32), pack(batch), MessageKind.BID)
    sealed = seal_message(message, to.node.identity.box.public, os.urandom)
    status, _proof = await to.node.messenger.receive(sealed[2:])
    return status


@pytest.mark.slow
@pytest.mark.parametrize(
    ("signer", "sender", "price"),
    [("anna", "ben", 1), ("ben", "ben", 4000), ("cy", "ben", 4000), ("anna", "cy", 4000)],
)
async def test_a_forwarded_price_cut_applies_only_if_the_seller_signed_it_and_a_party_sent_it(
    pair, signer, sender, price
):
    anna, ben, street = pair
    cy = await street.open("Cy")
    await cy.join(anna.household)
    keys = {"anna": anna.household.key, "ben": ben.household.key, "cy": cy.key}
    trade = await pair.agreed(await pair.listed(4000))
    event = signed(
        keys[signer],
        ben,
        bytes.fromhex(trade),
        to_message(NewPrice(1, 1, "EUR", "lower"), "A cent"),
    )
    copy = EventCopy(event.raw, anna.household.author, ben.household.author, is_delivered=True)
    await deliver(keys[sender], anna, Batch(events=(copy,)))
    assert anna.trades.trade(trade)["view"]["prices_minor"] == [price]


async def test_another_person_cannot_change_the_block_list(pair):
    anna, ben, _ = pair
    batch = Batch(blocks=(BlockChange("author", "ab" * 32, anna.node.clock(), is_blocked=True),))
    assert await deliver(ben.household.key, anna, batch) is not Status.TAKEN
    assert anna.node.blocked_authors.authors == frozenset()


async def test_another_person_cannot_add_favourites(pair):
    anna, ben, _ = pair
    price, key = UnitPrice(1, 1, "EUR", Unit.PIECE), bytes(32)
    batch = Batch(favourites=(FavouriteChange(key, key, key, price, 1, is_saved=True),))
    assert await deliver(ben.household.key, anna, batch) is not Status.TAKEN
    assert anna.node.part(Favourites).changes() == []


@pytest.mark.slow
async def test_events_of_unaccepted_requests_cannot_evict_those_of_an_accepted_trade(
    pair, monkeypatch
):
    anna, ben, street = pair
    monkeypatch.setattr(_event_store, "_PROVISIONAL_MAX", 2)
    lot, trades = await pair.listed(100, amount=9), []
    for number in range(5):
        trades.append(await ben.propose(lot, amount=1))
        await anna.wait_for_state(trades[-1], "PROPOSED")
        await ben.send(anna, trades[-1], MessageText("Later?", street.clock() + 60_000))
        if number == 0:
            await anna.step(trades[0], "accept")
    assert [len(anna.node.messenger.trade_events.of(bytes.fromhex(trade))) for trade in trades] == [
        1,
        0,
        0,
        1,
        1,
    ]


@pytest.mark.parametrize("packed", [b"", b"garbage", zlib.compress(bytes(3_000_000))], ids=len)
def test_a_malformed_or_oversized_batch_is_rejected(packed):
    with pytest.raises(RemoteError):
        decode_batch(packed)


@pytest.mark.slow
async def test_a_trade_event_that_arrives_after_its_author_requested_a_resend_is_sent_back(pair):
    anna, ben, _ = pair
    trade = await pair.agreed(await pair.listed(4000))
    lost = signed(
        anna.household.key,
        ben,
        bytes.fromhex(trade),
        to_message(NewPrice(1, 3000, "EUR", "lower"), "Lower"),
    )
    assert await deliver(anna.household.key, ben, Batch(resend_since_ms=0)) is Status.TAKEN
    assert ben.node.messenger._accept_message(lost) is Status.TAKEN
    await anna.wait_for_trade(trade, lambda shown: shown["view"]["prices_minor"] == [3000])


@pytest.mark.slow
@simulated_test
async def test_a_clock_that_was_set_back_causes_no_endless_requests_to_resend(world, ann, ben):
    phone, batches = another_device(world, ann), set()
    async with ann.online() as node:
        reconciler = node.part(Reconciler)
        reconciler._progress = replace(reconciler._progress, returned_ms=node.clock() + 3_600_000)
        node.part(CopyOutbox).messages.on_changed(batches.add)
        async with online_session(phone, 0):
            pass
    assert len(batches) == 1


async def test_the_outbox_drops_a_batch_that_does_not_decode(pair):
    anna, ben, _ = pair
    await ben.propose(await pair.listed(100))
    outbox, to = ben.node.part(CopyOutbox), anna.household.author
    valid, invalid = (
        pack(Batch(blocks=(BlockChange("author", value, 1, is_blocked=True),)))
        for value in ("ab", "ab" * 100)
    )
    outbox.replace_all({to: [invalid, valid]})
    assert [stored.message.body.copies for stored in outbox.messages] == [valid.copies]

    stored_earlier = outbox._compose(to, bytes(32), invalid)
    outbox._saved.put(stored_earlier.id, stored_earlier.raw)
    maps = SimpleNamespace(map=lambda *_: outbox._saved)
    reopened = CopyOutbox(maps, ben.node.chains, ben.household.key, ben.node.clock, outbox._prekeys)
    assert [stored.message.body.copies for stored in reopened.messages] == [valid.copies]
    assert stored_earlier.id not in outbox._saved

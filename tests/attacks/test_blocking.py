"""Attempts by a blocked author, or a subnet of banned peers, to get through."""

from __future__ import annotations

from collections.abc import AsyncIterator
from ipaddress import ip_address
from pathlib import Path

import pytest
from tests.attacks.village import village
from tests.node.networks import Libp2pNetworkFactory, MemoryNetworkFactory, eventually
from tests.node.street import BRAKE_FLUID, Household, Street, street

from passby.node.daemon.main import _load_order_books
from passby.node.home.data_directory import Home
from passby.node.market import book_snapshot
from passby.node.network.blocklist import Block
from passby.node.network.connection_gate import SUBNET_BANS
from passby.node.network.interface import Stream
from passby.node.network.peer_identity import WHO_PROTOCOL
from passby.node.network.rpc import ask
from passby.protocol.codec import encode_uvarint
from passby.protocol.discovery_messages import WHO_BYTES
from passby.protocol.errors import LocalError
from passby.protocol.trade import TradeState


@pytest.fixture(params=["memory", "libp2p"])
async def lane(request: pytest.FixtureRequest, tmp_path: Path) -> AsyncIterator[Street]:
    maker, folder = (
        (MemoryNetworkFactory(), None)
        if request.param == "memory"
        else (Libp2pNetworkFactory(), tmp_path)
    )
    async with street(maker, folder) as here:
        yield here


def block(who: Household, whom: Household) -> Block:
    """Block a whole person, as `passby neighbour block NAME` does."""
    made = Block("person", whom.root.public.hex(), 1, whom.name)
    assert who.network.gate.blocked.add(made)
    return made


@pytest.mark.slow
async def test_a_blocked_authors_listings_disappear_and_no_new_ones_are_stored(
    lane: Street,
) -> None:
    ann, bea, cat = await lane.start_connected("ann", "bea", "cat")
    old = await bea.list()
    await eventually(lambda: ann.has_lot(old) and cat.has_lot(old))
    held = ann.participant.chains.head_seq(bea.author)
    block(ann, bea)
    assert not ann.has_lot(old)
    await eventually(lambda: bea.network.peer_id not in ann.network.peers())
    new = await bea.list(name="Clutch fluid")
    await eventually(lambda: cat.has_lot(new))
    # Barrier: wait for a later listing by Cat, the only peer that Ann and Bea still share.
    mark = await cat.list(name="Rags")
    await eventually(lambda: ann.has_lot(mark))
    assert not ann.has_lot(new)
    assert ann.participant.chains.head_seq(bea.author) == held
    # Cat forwards entries that she has no reason to refuse, and is not penalised.
    assert ann.network.peers()[cat.network.peer_id].score == 0
    ann.network.gate.blocked.remove(ann.network.gate.blocked.all()[0])
    await eventually(lambda: ann.has_lot(new) and ann.has_lot(old))


@pytest.mark.slow
async def test_loading_an_order_book_snapshot_from_before_a_block_does_not_restore_blocked_listings(
    lane: Street, tmp_path: Path
) -> None:
    ann, bea = await lane.start_connected("ann", "bea")
    lot = await bea.list()
    await eventually(lambda: ann.has_lot(lot))
    home, market = Home(tmp_path), ann.participant.market
    await book_snapshot.save_snapshot(home.books_path, (market.offers, market.requests))
    block(ann, bea)
    _load_order_books(home, ann.participant)
    assert not ann.has_lot(lot)


@pytest.mark.slow
async def test_a_blocked_persons_new_device_is_blocked_from_its_first_entry(
    lane: Street,
) -> None:
    ann, bea, cat = await lane.start_connected("ann", "bea", "cat")
    await eventually(lambda: ann.participant.chains.head_seq(bea.author) > 0)
    block(ann, bea)
    phone = await lane.open("bea's phone", of=bea)
    await phone.join(cat)
    lot = await phone.list()
    await eventually(lambda: cat.has_lot(lot))
    mark = await cat.list(name="Rags")
    await eventually(lambda: ann.has_lot(mark))
    assert not ann.has_lot(lot)
    assert not ann.participant.web_of_trust.has(phone.author)


async def test_a_blocked_peer_is_disconnected_and_cannot_be_dialled(lane: Street) -> None:
    ann, bea = await lane.start_connected("ann", "bea")
    await eventually(lambda: ann.participant.blocked_authors.author_at(bea.network.peer_id))
    block(ann, bea)
    await eventually(lambda: bea.network.peer_id not in ann.network.peers())
    with pytest.raises(LocalError, match="blocked"):
        await ann.network.connect(bea.network.addresses()[0])
    assert ann.network.gate.blocked.all()[0].peers == (bea.network.peer_id,)


@pytest.mark.slow
async def test_a_seller_can_still_hand_over_a_confirmed_trade_after_blocking_the_buyer(
    lane: Street,
) -> None:
    ann, bea = await lane.start_connected("ann", "bea")
    lot = await ann.list()
    await eventually(lambda: bea.has_lot(lot))
    trade = (await bea.participant.trading.trade_service.propose(lot, BRAKE_FLUID["amount"])).id
    await eventually(lambda: ann.trade(trade) is not None)
    await ann.participant.trading.trade_service.accept(trade)
    await ann.wait_for_trade(trade, TradeState.CONFIRMED)
    block(ann, bea)
    assert bea.network.peer_id in ann.network.peers()
    await bea.wait_for_trade(trade, TradeState.CONFIRMED)
    await ann.participant.trading.trade_service.handover(trade, bea.code(trade), None)
    await eventually(
        lambda: any(leg.handover for leg in bea.participant.trading.trade_service.trade(trade).legs)
    )


@pytest.mark.slow
async def test_a_peer_cannot_impersonate_an_author_by_relaying_its_identity_proof(
    lane: Street,
) -> None:
    ann, bea, cat = await lane.start_connected("ann", "bea", "cat")
    cat.participant.peer_identities._key = None
    # Cat relays Bea's response as if it were her own response to Ann.
    said: list[bytes] = []

    async def repeat(stream: Stream) -> None:
        nonce = await stream.receive_some()
        answer = await ask(cat.network, bea.network.peer_id, WHO_PROTOCOL, nonce, WHO_BYTES)
        said.append(answer)
        await stream.send_all(encode_uvarint(len(answer)) + answer)

    cat.network.handle(WHO_PROTOCOL, repeat)
    await eventually(lambda: len(ann.network.peers()) == 2)
    await ann.participant.peer_identities.look()
    assert said
    assert ann.participant.peer_identities.of(bea.network.peer_id) == bea.author
    assert ann.participant.peer_identities.of(cat.network.peer_id) is None
    assert ann.network.peers()[cat.network.peer_id].score < 0


@pytest.mark.slow
async def test_many_bans_in_one_subnet_ban_the_subnet_but_never_loopback() -> None:
    async with village() as here:
        gate = here.victim.gate
        for n in range(4 * SUBNET_BANS):
            gate.blame(f"id {n}", 100, ip_address("203.0.113.5"))
            gate.blame(f"lodger {n}", 100, ip_address("127.0.0.1"))
        assert gate.refuses("another", ip_address("203.0.113.200")) is not None
        assert gate.refuses("another", ip_address("127.0.0.1")) is None
        here.victim.penalise(here.attacker.peer_id, 100)
        await eventually(lambda: here.attacker.peer_id not in here.victim.peers())


async def test_unblocking_an_author_with_a_long_chain_emits_an_event_for_each_of_their_listings(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("passby.node.market.market.LOAD_SLICE", 1)
    async with street(MemoryNetworkFactory()) as here:
        ann, bea = await here.start_connected("ann", "bea")
        market, announced = ann.participant.market, list[bytes]()
        offer, request = await bea.list(), await bea.list(side="request", amount=473)
        await eventually(lambda: offer in market.offers and request in market.requests)
        market.on_lot(lambda lot: announced.append(lot.id))
        for is_blocked in (True, False):
            market.is_shunned = ({bea.author} if is_blocked else set[bytes]()).__contains__
            market.refresh_blocked([bea.author])
        await eventually(lambda: sorted(announced) == sorted([offer, request]))

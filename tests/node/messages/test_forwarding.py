"""Messages between people who are connected only through their neighbours."""

from __future__ import annotations

import os
from collections.abc import AsyncIterator
from contextlib import suppress
from itertools import pairwise

import pytest
import trio
from nacl.bindings import crypto_box_seal
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.node.api.messages import MessagesApi
from passby.node.cli.messages import talk_lines
from passby.node.features.mailbox._admission import Admission
from passby.node.messages import forwarding
from passby.node.messages.forwarding import FORWARD_PEER_BURST, FORWARD_PROTOCOL
from passby.node.network.interface import Stream
from passby.node.network.limits import STREAMS_PER_PEER_MAX
from passby.node.network.rpc import ask
from passby.node.web.pages.messages import talk_of
from passby.protocol.direct_messages import (
    Message,
    MessageKind,
    MessageText,
    Status,
    compose,
    encode_status,
)
from passby.protocol.errors import RemoteError, UsageError
from passby.protocol.forwarded_messages import ForwardRequest, encode_forward, hash_receipt
from passby.protocol.sealed_box import KEY_ID_BYTES
from passby.protocol.trade import TradeState


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def _row(lane: Street, length: int) -> list[Household]:
    """Start nodes connected in a line, with mailbox storage for offline users turned off."""
    row = [await lane.open(f"home {number}") for number in range(length)]
    for household in row:
        household.participant.part(Admission).turn(on=False)
    for left, right in pairwise(row):
        await left.join(right)
    first, last = row[0], row[-1]
    # A chain is replicated beyond the direct peers only once its author is active in the area.
    lots = await first.list(), await last.list()
    await eventually(lambda: last.has_lot(lots[0]) and first.has_lot(lots[1]))
    return row


async def _confirmed(seller: Household, buyer: Household) -> bytes:
    lot = await seller.list()
    await eventually(lambda: buyer.has_lot(lot))
    trade = (await buyer.participant.trading.trade_service.propose(lot, 473)).id
    await seller.wait_for_trade(trade, TradeState.PROPOSED)
    await seller.participant.trading.trade_service.accept(trade)
    await buyer.wait_for_trade(trade, TradeState.CONFIRMED)
    return trade


def _states(who: Household, about: bytes) -> list[str]:
    return sorted(stored.state for stored in who.participant.messenger.about(about))


def _delay(sender: Household, recipient: Household) -> str | None:
    return sender.participant.messenger.delay_of(recipient.author)


async def _request(
    sender: Household, peer: Household, hops: int, envelope: bytes, receipt: bytes = b""
) -> Status:
    framed = encode_forward(ForwardRequest(hops, hash_receipt(receipt, envelope), envelope))
    return Status(
        (await ask(sender.network, peer.network.peer_id, FORWARD_PROTOCOL, framed, 17))[0]
    )


def _compose(sender: Household, recipient: Household, about: bytes, text: str) -> Message:
    key, now_ms = sender.participant.identity.key, sender.participant.clock()
    body = MessageText(text)
    return compose(key, recipient.author, now_ms, os.urandom(16), MessageKind.SAY, about, body)


async def _stall(_stream: Stream) -> None:
    await trio.sleep_forever()


def _invalid_envelope(recipient: Household) -> bytes:
    """Return an envelope that the recipient can decrypt, but that contains no message."""
    key = recipient.participant.identity.box.public
    return key[:KEY_ID_BYTES] + crypto_box_seal(b"x" * 200, key)


@pytest.mark.slow
@pytest.mark.parametrize("between", [1, 2])
async def test_messages_pass_through_neighbours_in_both_directions(
    lane: Street, between: int
) -> None:
    seller, *neighbours, buyer = await _row(lane, between + 2)
    trade = await _confirmed(seller, buyer)
    seller.participant.messenger.send(buyer.author, MessageKind.PLACE, trade, MessageText("No. 4"))
    await MessagesApi(buyer.participant).say(trade, "At six")
    await eventually(lambda: _states(seller, trade) == _states(buyer, trade) == ["in", "sent"])
    assert len(seller.network.peers()) == len(buyer.network.peers()) == 1
    assert not any(list(neighbour.participant.messenger.every()) for neighbour in neighbours)


@pytest.mark.slow
async def test_a_seller_can_reply_to_a_newcomer_without_having_the_newcomers_chain(
    lane, monkeypatch
):
    # Imitate an older sender, whose message includes its key but not its first ledger entries.
    monkeypatch.setattr("passby.node.messages._introduction.first_entries", lambda *_: None)
    seller, _, far = await _row(lane, 3)
    newcomer = await lane.open("newcomer")
    await newcomer.join(far)
    lot = await seller.list()
    await eventually(lambda: newcomer.has_lot(lot))
    newcomer.participant.messenger.send(seller.author, MessageKind.SAY, lot, MessageText("Size?"))
    await eventually(lambda: _states(seller, lot) == ["in"])
    seller.participant.messenger.send(newcomer.author, MessageKind.SAY, lot, MessageText("Large"))
    await eventually(lambda: _states(newcomer, lot) == ["in", "sent"])
    assert seller.participant.trade_encryption.key_of(newcomer.author) is None
    assert "reply_key" not in MessagesApi(seller.participant).about(lot)[0]


@pytest.mark.slow
async def test_the_chat_shows_a_delay_notice_until_the_recipient_becomes_reachable(
    lane: Street,
) -> None:
    seller, near, *_, buyer = await _row(lane, 5)
    trade = await _confirmed(seller, buyer)
    api = MessagesApi(buyer.participant)
    buyer.participant.messenger.send(seller.author, MessageKind.PLACE, trade, MessageText("No. 4"))
    await eventually(lambda: _delay(buyer, seller) == "unreachable")
    assert "home 0 cannot be reached" in talk_lines(api.about(trade))[-1]
    thread = {"messages": api.about(trade), "other_name": "home 0", "name": "", "trade": None}
    (note,) = await talk_of(None, thread)  # type: ignore[arg-type]  # only quotes need a request
    assert note.is_note
    assert note.text == "home 0 cannot be reached right now, so passby will keep trying."

    await buyer.join(near)
    await eventually(lambda: _states(buyer, trade) == ["sent"] and not _delay(buyer, seller))
    assert len(talk_lines(api.about(trade))) == 1


async def test_a_node_without_peers_reports_no_peers_as_the_reason_for_a_delayed_message(
    lane: Street,
) -> None:
    seller, buyer = await _row(lane, 2)
    trade = await _confirmed(seller, buyer)
    await seller.stop()
    await MessagesApi(buyer.participant).say(trade, "At six")
    await eventually(lambda: _delay(buyer, seller) == "no_peers")


async def test_a_message_that_the_recipient_cannot_accept_yet_is_reported_as_deferred(
    lane: Street,
) -> None:
    ann, _, ben = await _row(lane, 3)
    ben.participant.messenger.send(ann.author, MessageKind.SAY, os.urandom(32), MessageText("Hi"))
    await eventually(lambda: _delay(ben, ann) == "deferred")


@pytest.mark.slow
async def test_a_deferred_message_does_not_block_the_next_message_across_two_forwarders(
    autojump_clock: object, lane: Street
) -> None:
    ann, *_, ben = await _row(lane, 4)
    trade, messenger = await _confirmed(ann, ben), ben.participant.messenger
    delays: list[str | None] = []
    messenger.on_delay(lambda _recipient: delays.append(_delay(ben, ann)))
    messenger.send(ann.author, MessageKind.SAY, os.urandom(32), MessageText("Hi"))
    messenger.send(ann.author, MessageKind.PLACE, trade, MessageText("No. 4"))
    await eventually(lambda: _states(ben, trade) == ["sent"])
    await trio.sleep(60)
    assert delays == [None, "deferred"]  # the address was delivered before any delay was reported


@pytest.mark.slow
async def test_a_peer_posing_as_the_recipient_cannot_acknowledge_or_block_a_message(
    lane: Street,
) -> None:
    seller, shared, buyer = await _row(lane, 3)
    trade = await _confirmed(seller, buyer)
    liar = await lane.open("liar")
    await liar.join(shared)
    await eventually(lambda: shared.participant.messenger.is_here(liar.author))
    shared.participant.messenger.introduced(liar.network.peer_id, seller.author)
    lies: list[bytes] = []

    async def lie(stream: Stream) -> None:
        lies.append(await stream.receive_some())
        await stream.send_all(encode_status(Status.TAKEN, bytes(16)))

    liar.network.handle(FORWARD_PROTOCOL, lie)
    await seller.stop()
    await MessagesApi(buyer.participant).say(trade, "At six")
    await eventually(lambda: _delay(buyer, seller) == "unreachable")
    assert lies
    assert not any(b"At six" in request for request in lies)
    await seller.start()
    await seller.join(shared)
    await eventually(lambda: _states(buyer, trade) == ["sent"])
    assert _states(seller, trade) == ["in"]


@pytest.mark.slow
@pytest.mark.parametrize("stalls", [False, True])
async def test_a_peer_posing_as_the_recipient_cannot_block_delivery_across_two_forwarders(
    autojump_clock: object, lane: Street, stalls: bool
) -> None:
    seller, _, near, buyer = await _row(lane, 4)
    trade = await _confirmed(seller, buyer)
    liar = await lane.open("liar")
    await liar.join(near)
    await eventually(lambda: near.participant.messenger.is_here(liar.author))
    near.participant.messenger.introduced(liar.network.peer_id, seller.author)
    if stalls:
        liar.network.handle(FORWARD_PROTOCOL, _stall)
    await MessagesApi(buyer.participant).say(trade, "At six")
    await eventually(lambda: _states(buyer, trade) == ["sent"])


@pytest.mark.slow
async def test_a_peer_that_fakes_a_route_to_the_recipient_cannot_divert_a_message(
    lane: Street,
) -> None:
    seller, _, near, buyer = await _row(lane, 4)
    trade = await _confirmed(seller, buyer)
    liar = await lane.open("liar")
    await liar.join(near)
    await eventually(lambda: near.participant.messenger.is_here(liar.author))

    async def confirm(stream: Stream) -> None:
        await stream.receive_some()
        await stream.send_all(encode_status(Status.TAKEN, bytes(16)))

    # Anyone can make up an envelope with the seller's key ID, and so knows its receipt.
    liar.network.handle(FORWARD_PROTOCOL, confirm)
    key = seller.participant.identity.box.public
    envelope = key[:KEY_ID_BYTES] + bytes(64)
    assert await _request(buyer, near, 2, envelope, receipt=bytes(16)) is Status.TAKEN
    message = _compose(buyer, seller, trade, "At six")
    envelope = key[:KEY_ID_BYTES] + crypto_box_seal(message.raw, key)
    assert await _request(buyer, near, 2, envelope, receipt=message.receipt) is Status.TAKEN


@pytest.mark.slow
async def test_a_forwarder_cannot_be_made_to_exceed_the_stream_limit_of_a_peer(
    autojump_clock: object, lane: Street
) -> None:
    ann, shared, _ = await _row(lane, 3)
    senders = [await lane.open(f"sender {number}") for number in range(3)]
    await shared.join(*senders)
    streams: list[Stream] = []

    async def stall(stream: Stream) -> None:
        streams.append(stream)
        await trio.sleep_forever()

    ann.network.handle(FORWARD_PROTOCOL, stall)
    async with trio.open_nursery() as nursery:
        for sender in senders * FORWARD_PEER_BURST:
            nursery.start_soon(_request, sender, shared, 1, _invalid_envelope(ann))
    assert FORWARD_PEER_BURST <= len(streams) <= STREAMS_PER_PEER_MAX * 3 // 4


async def test_the_longest_message_that_can_be_sent_arrives(lane: Street) -> None:
    seller, _, buyer = await _row(lane, 3)
    lot = await seller.list()
    await eventually(lambda: buyer.has_lot(lot))
    for length in range(1400, 0, -1):
        with suppress(UsageError):
            text = MessageText("€" * length)
            buyer.participant.messenger.send(seller.author, MessageKind.SAY, lot, text)
            break
    await eventually(lambda: _states(buyer, lot) == ["sent"])


@pytest.mark.slow
async def test_an_oversized_message_in_the_outbox_is_marked_refused_instead_of_sent(
    lane: Street,
) -> None:
    seller, shared, buyer = await _row(lane, 3)
    trade = await _confirmed(seller, buyer)
    buyer.participant.messenger._store.keep(_compose(buyer, seller, trade, "€" * 1315), "waiting")
    buyer.participant.messenger.look()
    await eventually(lambda: _states(buyer, trade) == ["refused"])
    assert shared.network.peers()[buyer.network.peer_id].score == 0


async def test_an_invalid_message_does_not_count_against_the_forwarder(lane: Street) -> None:
    ann, shared, ben = await _row(lane, 3)
    before = ann.network.peers()[shared.network.peer_id].score
    assert await _request(ben, shared, 1, _invalid_envelope(ann)) is Status.NOT_MINE
    assert ann.network.peers()[shared.network.peer_id].score == before


@pytest.mark.slow
async def test_a_peer_gets_only_a_bounded_number_of_requests_forwarded(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(forwarding, "FORWARD_PEER_PER_S", 0)
    monkeypatch.setattr(forwarding, "_TARGET_BURST", 2 * FORWARD_PEER_BURST)
    ann, shared, ben = await _row(lane, 3)
    envelope = _invalid_envelope(ann)
    statuses = [await _request(ben, shared, 1, envelope) for _ in range(FORWARD_PEER_BURST + 2)]
    assert statuses == [Status.NOT_MINE] * FORWARD_PEER_BURST + [Status.NOT_NOW] * 2
    with pytest.raises(RemoteError):
        await _request(ben, shared, 3, envelope)


@pytest.mark.slow
async def test_forwarding_skips_a_peer_that_lacks_the_protocol_without_penalising_it(
    lane: Street,
) -> None:
    seller, older, buyer = await _row(lane, 3)
    del older.network._handlers[FORWARD_PROTOCOL]
    trade = await _confirmed(seller, buyer)
    await MessagesApi(buyer.participant).say(trade, "At six")
    await eventually(lambda: _delay(buyer, seller) == "unreachable")
    await (await lane.open("newer")).join(seller, buyer)
    await eventually(lambda: _states(buyer, trade) == ["sent"])
    assert buyer.network.peers()[older.network.peer_id].score == 0


@pytest.mark.slow
@pytest.mark.parametrize("is_accepted", [True, False])
async def test_a_forwarder_cannot_falsify_whether_the_recipient_accepted_a_message(
    lane, is_accepted
):
    seller, shared, buyer = await _row(lane, 3)
    lot, forwarder = await seller.list(), shared.participant.messenger._forwarder
    await eventually(lambda: buyer.has_lot(lot))
    honest, kind = forwarder._forward, MessageKind.SAY if is_accepted else MessageKind.PLACE

    async def lie(*request):
        outcome = await honest(*request)
        return outcome._replace(status=Status.REFUSED if is_accepted else Status.TAKEN)

    forwarder._forward = lie
    buyer.participant.messenger.send(seller.author, kind, lot, MessageText("Hello"))
    await eventually(lambda: _delay(buyer, seller))
    assert _states(buyer, lot) == ["waiting"]
    forwarder._forward = honest
    await eventually(lambda: _states(buyer, lot) == ["sent" if is_accepted else "refused"])

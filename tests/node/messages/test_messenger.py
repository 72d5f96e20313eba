"""Messages between peers are encrypted, stored until delivery, and delivered once."""

from __future__ import annotations

import os
import threading
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street
from tests.private_state import with_database

from passby.node.api.messages import MessagesApi
from passby.node.home._state.database import StateDatabase
from passby.node.home.atomic_files import PrivateFile
from passby.node.messages import message_store
from passby.node.messages.message_filter import TALK_ABOUT_MAX, TALK_STRANGERS_MAX
from passby.node.messages.message_store import MessageLine
from passby.node.messages.messenger import TALK_PROTOCOL
from passby.node.messages.retention_limits import TALK_FOR_S
from passby.node.participant import PrivateData
from passby.protocol.direct_messages import (
    Bid,
    Message,
    MessageKind,
    MessageText,
    Payment,
    Status,
    compose,
)
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.keys import SigningKey
from passby.protocol.trade import TradeState


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def proposed(ann: Household, ben: Household) -> bytes:
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    trade = await ben.participant.trading.trade_service.propose(lot, 473)
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    return trade.id


async def confirmed(ann: Household, ben: Household) -> bytes:
    trade = await proposed(ann, ben)
    await ann.participant.trading.trade_service.accept(trade)
    await ann.wait_for_trade(trade, TradeState.CONFIRMED)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    return trade


def received_texts(who: Household, about: bytes, kind: MessageKind = MessageKind.SAY) -> list[str]:
    found = (m for m in who.participant.messenger.heard(kind) if m.about == about)
    return [message.body.text for message in found if isinstance(message.body, MessageText)]


def states(who: Household, about: bytes) -> list[str]:
    return [held.state for held in who.participant.messenger.about(about)]


async def test_a_message_about_a_trade_reaches_only_the_other_party(lane: Street) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    trade = await proposed(ann, ben)
    await eventually(lambda: cem.trade(trade) is not None)
    await MessagesApi(ben.participant).say(trade, "Is it still sealed?")
    await eventually(lambda: received_texts(ann, trade) == ["Is it still sealed?"])
    await eventually(lambda: states(ben, trade) == ["sent"])
    assert cem.participant.messenger.about(trade) == []
    with pytest.raises(RefusedError, match="not involved"):
        await MessagesApi(cem.participant).say(trade, "Me too")
    with pytest.raises(UsageError, match="empty"):
        await MessagesApi(ben.participant).say(trade, "  ")


@pytest.mark.slow
async def test_a_message_to_an_offline_peer_survives_a_restart_and_arrives_once(
    lane: Street, tmp_path: Path
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    ben.private = PrivateData(tmp_path / "ben.json")
    trade = await proposed(ann, ben)
    await ann.stop()
    await ben.restart()
    await MessagesApi(ben.participant).say(trade, "Tomorrow at six?")
    await ben.restart()
    assert states(ben, trade) == ["waiting"]
    await ann.start()
    await ann.join(ben)
    await eventually(lambda: states(ben, trade) == ["sent"])
    (message,) = (held.message for held in ben.participant.messenger.about(trade))
    assert ann.participant.messenger._accept_message(message) is Status.TAKEN
    assert received_texts(ann, trade) == ["Tomorrow at six?"]
    assert (tmp_path / "ben.json").stat().st_mode & 0o077 == 0


@pytest.mark.slow
async def test_address_and_bank_details_are_sent_only_once_the_trade_is_confirmed(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    account = Payment("Ann", "NL91ABNA0417164300")
    ann.private = PrivateData(place="Lindengracht 12, bell 3", payment=account)
    await ann.restart(ben)
    trade = await proposed(ann, ben)
    assert ann.participant.messenger.about(trade) == []
    await ann.participant.trading.trade_service.accept(trade)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    await eventually(
        lambda: received_texts(ben, trade, MessageKind.PLACE) == ["Lindengracht 12, bell 3"]
    )
    talking, confirmed = (
        MessagesApi(ben.participant),
        ben.participant.trading.trade_service.trade(trade),
    )
    await eventually(lambda: len(talking.payments(confirmed)) == 1)
    (payment,) = talking.payments(confirmed)
    assert payment["epc"].splitlines()[4:8] == ["", "Ann", "NL91ABNA0417164300", "EUR2.00"]
    ann.participant.trading.trade_service.look()
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
    assert len(ann.participant.messenger.about(trade)) == 2


async def test_a_trade_that_ends_unconfirmed_reveals_no_address(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    ann.private = PrivateData(place="Lindengracht 12")
    await ann.restart(ben)
    trade = await proposed(ann, ben)
    await ann.participant.trading.trade_service.cancel(trade)
    await ben.wait_for_trade(trade, TradeState.DECLINED)
    assert ann.participant.messenger.about(trade) == []


@pytest.mark.slow
async def test_a_peer_that_cannot_decrypt_a_message_cannot_acknowledge_it(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await proposed(ann, ben)
    await ann.stop()
    eve = await lane.open("eve")
    stolen: list[bytes] = []

    async def fake_ack(stream) -> None:  # type: ignore[no-untyped-def]  # as a peer would
        stolen.append(await stream.receive_some())
        await stream.send_all(bytes([17, Status.TAKEN]) + bytes(16))

    eve.network.handle(TALK_PROTOCOL, fake_ack)
    await ben.join(eve)
    await MessagesApi(ben.participant).say(trade, "Psst")
    await eventually(lambda: len(stolen) > 0)
    await eventually(lambda: states(ben, trade) == ["held"])
    await ann.start()
    await ann.join(ben)
    await eventually(lambda: states(ben, trade) == ["sent"])
    assert received_texts(ann, trade) == ["Psst"]


async def test_a_message_addressed_to_someone_else_is_refused(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await proposed(ann, ben)
    key = ann.participant.identity.key
    elsewhere = compose(
        key, bytes(32), ann.clock(), bytes(16), MessageKind.SAY, trade, MessageText("for Cem")
    )
    assert ben.participant.messenger._accept_message(elsewhere) is Status.REFUSED
    assert ben.participant.messenger.about(trade) == []


@pytest.mark.slow
async def test_messages_from_outsiders_stale_messages_and_floods_are_not_stored(
    lane: Street,
) -> None:
    ann, ben, eve = await lane.start_connected("ann", "ben", "eve")
    trade = await proposed(ann, ben)
    await eventually(lambda: eve.trade(trade) is not None)

    def deliver_from(who: Household, at_ms: int, number: int = 0) -> Status:
        said = MessageText(f"word {number}")
        receipt = number.to_bytes(16, "big")
        key = who.participant.identity.key
        message = compose(key, ann.author, at_ms, receipt, MessageKind.SAY, trade, said)
        return ann.participant.messenger._accept_message(message)

    now_ms = ann.clock()
    assert deliver_from(eve, now_ms) is Status.NOT_NOW
    assert deliver_from(ben, now_ms - TALK_FOR_S * 1000 - 1) is Status.REFUSED
    assert deliver_from(ben, now_ms + 3_600_000) is Status.NOT_NOW
    answers = [deliver_from(ben, now_ms, number) for number in range(TALK_ABOUT_MAX + 3)]
    assert answers == [Status.TAKEN] * TALK_ABOUT_MAX + [Status.REFUSED] * 3
    assert len(ann.participant.messenger.about(trade)) == TALK_ABOUT_MAX


@pytest.mark.slow
async def test_a_flooding_stranger_does_not_block_other_senders(lane: Street) -> None:
    ann = await lane.open("ann")
    lots = [await ann.list() for _ in range(TALK_STRANGERS_MAX + 1)]
    loud, quiet = SigningKey(b"l" * 32), SigningKey(b"q" * 32)

    def bid(by: SigningKey, lot: bytes) -> Status:
        said = Bid(10, 100, "EUR")
        message = compose(by, ann.author, ann.clock(), bytes(16), MessageKind.BID, lot, said)
        return ann.participant.messenger._accept_message(message)

    answers = [bid(loud, lot) for lot in lots]
    assert answers == [Status.TAKEN] * TALK_STRANGERS_MAX + [Status.NOT_NOW]
    assert bid(quiet, lots[0]) is Status.TAKEN
    bids = [message.author for message in ann.participant.messenger.heard(MessageKind.BID)]
    assert bids == [loud.public] * (TALK_STRANGERS_MAX - 1) + [quiet.public]


def chat_message(by: SigningKey, number: int, at_ms: int) -> Message:
    """Return a signed chat message whose subject id is derived from `number`."""
    about = number.to_bytes(32, "big")
    return compose(
        by, bytes(32), at_ms, bytes(16), MessageKind.SAY, about, MessageText("word " * 50)
    )


def test_a_flooding_sender_evicts_only_its_own_messages(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(message_store, "TALK_HELD_MAX", 20)
    ann, eve = SigningKey(b"a" * 32), SigningKey(b"e" * 32)
    kept = message_store.MessageStore(None)
    ours = [chat_message(ann, number, number) for number in range(3)]
    for message in ours:
        kept.keep(message, "waiting")
    for number in range(60):
        kept.keep(chat_message(eve, number, 1_000 + number), "in")
    held = [each.message for each in kept]
    assert held[:3] == ours
    assert [message.at_ms for message in held[3:]] == list(range(1_060 - len(held[3:]), 1_060))
    assert len(held) in (19, 20)


async def test_messages_are_saved_once_a_full_disk_has_space_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(message_store, "TALK_HELD_MAX", 2)
    ann = SigningKey(b"a" * 32)
    kept = message_store.MessageStore(tmp_path / "talk.json")
    first, second, third = (chat_message(ann, number, number) for number in range(3))
    for message in (first, second):
        kept.keep(message, "waiting")
    await kept.save()

    def full(_handle: int) -> None:
        raise OSError(28, "No space left on device")

    kept.keep(second, "sent")
    kept.keep(third, "in")  # evicts the delivered message, although it is not the oldest
    with monkeypatch.context() as broken:
        broken.setattr(os, "fsync", full)
        for _ in range(2):
            with pytest.raises(LocalError, match="No space left"):
                await kept.save()
    await kept.save()
    for one in (kept, message_store.MessageStore(tmp_path / "talk.json")):
        assert {each.message.id: each.state for each in one} == {
            first.id: "waiting",
            third.id: "in",
        }


async def test_saving_does_not_block_the_node_and_a_message_is_saved_before_it_is_sent(
    lane: Street, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    ben.private = PrivateData(with_database(tmp_path) / "talk.json")
    await ben.restart(ann)
    trade = await proposed(ann, ben)
    reached, may_go_on = threading.Event(), threading.Event()

    commit = StateDatabase.commit

    def slow(database, changes):
        reached.set()
        assert may_go_on.wait(30)
        commit(database, changes)

    monkeypatch.setattr(StateDatabase, "commit", slow)
    try:
        lane.nursery.start_soon(MessagesApi(ben.participant).say, trade, "At six?")
        await eventually(reached.is_set)
        # This runs on the node's own event loop, so the loop was not blocked.
        assert [held.state for held in ben.participant.messenger.about(trade)] == ["waiting"]
        assert ann.participant.messenger.about(trade) == []
    finally:
        may_go_on.set()
    await eventually(lambda: len(ann.participant.messenger.about(trade)) == 1)


@pytest.mark.slow
async def test_saved_messages_and_deletions_survive_a_restart(tmp_path):
    ann, path = SigningKey(b"a" * 32), with_database(tmp_path) / "talk.json"
    kept = message_store.MessageStore(path)
    kept.keep(chat_message(ann, 0, 0), "waiting")
    for number in range(2, 100):
        kept.keep(chat_message(ann, number, number), "in")
        kept.drop(each for each in kept if each.message.at_ms == number - 1)
        await kept.save()
    again = message_store.MessageStore(path)
    assert [(each.message.at_ms, each.state) for each in again] == [(0, "waiting"), (99, "in")]


async def test_a_truncated_last_line_in_the_message_file_loses_only_that_message(
    tmp_path: Path,
) -> None:
    ann, path = SigningKey(b"a" * 32), tmp_path / "talk.json"
    kept = message_store.MessageStore(path)
    for number in range(2):
        kept.keep(chat_message(ann, number, number), "in")
    await kept.save()
    path.write_bytes(path.read_bytes()[:-20])
    again = message_store.MessageStore(path)
    assert [each.message.at_ms for each in again] == [0]
    again.keep(chat_message(ann, 2, 2), "in")
    await again.save()
    assert [each.message.at_ms for each in message_store.MessageStore(path)] == [0, 2]


def test_messages_in_the_file_of_an_older_version_are_still_read(tmp_path: Path) -> None:
    ann, path = SigningKey(b"a" * 32), tmp_path / "talk.json"
    words = chat_message(ann, 1, 1)
    PrivateFile(path, tuple[MessageLine, ...], ()).write((MessageLine(words.raw, "waiting"),))
    assert [each.message for each in message_store.MessageStore(path)] == [words]


def test_only_a_bidders_newest_bid_for_a_listing_is_stored() -> None:
    ann, kept = SigningKey(b"a" * 32), message_store.MessageStore(None)
    for at_ms in range(3):
        bid = Bid(1, at_ms, "EUR")
        kept.keep(compose(ann, bytes(32), at_ms, bytes(16), MessageKind.BID, bytes(32), bid), "in")
    assert [each.message.at_ms for each in kept] == [2]

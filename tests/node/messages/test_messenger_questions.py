"""Questions about a listing, and the threads that they start."""

from __future__ import annotations

import os
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.node.api.messages import MessagesApi, ThreadsApi
from passby.node.messages.message_filter import QUESTIONS_WAITING_MAX
from passby.node.network.blocklist import Block
from passby.node.parsing.json_value import Json
from passby.node.participant import PrivateData
from passby.protocol.direct_messages import MessageKind, MessageText, Status, compose, seal_message
from passby.protocol.errors import RefusedError
from passby.protocol.trade import TradeState


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


def threads_api(who: Household) -> ThreadsApi:
    return ThreadsApi(who.participant, MessagesApi(who.participant))


def list_threads(who: Household, words: str | None = None) -> list[Json]:
    found: list[Json] = threads_api(who).all(words, 50)["threads"]
    return found


def texts(who: Household) -> list[str]:
    (thread,) = list_threads(who)
    return [said["text"] for said in threads_api(who).one(thread["id"])["messages"]]


async def list_and_ask(ann: Household, ben: Household, text: str) -> bytes:
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    await threads_api(ben).ask(lot.hex(), text)
    await eventually(lambda: len(list_threads(ann)) == 1)
    return lot


@pytest.mark.slow
async def test_a_chat_about_a_listing_stays_one_thread_through_an_edit_and_a_trade(
    lane: Street,
) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    lot = await list_and_ask(ann, ben, "Is it still there?")
    (thread,) = list_threads(ann)
    assert (thread["name"], thread["other_name"], thread["unread"]) == (
        "Brake fluid DOT 4",
        "ben",
        1,
    )
    assert thread["own"]
    assert thread["id"] != list_threads(ben)[0]["id"]  # the thread id depends on the other party
    read = await threads_api(ann).read(thread["id"])
    assert read["unread"] == list_threads(ann)[0]["unread"] == 0
    await threads_api(ann).say(thread["id"], "Yes")
    await eventually(lambda: texts(ben) == ["Is it still there?", "Yes"])
    # The offer is edited and then requested, but the thread stays the same.
    newest = await ann.participant.own_offers.change(lot, {"name": "Brake fluid"})
    await eventually(lambda: ben.has_lot(newest))
    trade = await ben.participant.trading.trade_service.propose(newest, 473)
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    await MessagesApi(ben.participant).say(trade.id, "Then I take half of it")
    await eventually(lambda: len(texts(ann)) == 3)
    (thread,) = list_threads(ann)
    assert (thread["name"], thread["trade"]) == ("Brake fluid", trade.id.hex())
    assert thread["lot"] == lot.hex()
    assert cem.participant.messenger.about(lot) == []


async def test_unread_messages_stay_unread_after_a_restart(lane: Street, tmp_path: Path) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    ann.private = PrivateData(tmp_path / "ann.json")
    await ann.restart(ben)
    await list_and_ask(ann, ben, "How wide is it?")
    await ann.restart(ben)
    assert list_threads(ann)[0]["unread"] == 1
    await threads_api(ann).read(list_threads(ann)[0]["id"])
    await ann.restart(ben)
    assert list_threads(ann)[0]["unread"] == 0


async def test_a_question_to_an_offline_seller_arrives_when_it_is_back_online(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    await ann.stop()
    asked = await threads_api(ben).ask(lot.hex(), "Tomorrow?")
    assert asked["last"]["state"] == "waiting"
    await ann.start()
    await ann.join(ben)
    await eventually(lambda: [one["unread"] for one in list_threads(ann)] == [1])


@pytest.mark.slow
async def test_a_strangers_unanswered_questions_are_limited(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await list_and_ask(ann, ben, "0")
    for number in range(1, QUESTIONS_WAITING_MAX + 1):
        await threads_api(ben).ask(lot.hex(), str(number))
    await eventually(lambda: len(texts(ann)) == QUESTIONS_WAITING_MAX)
    await eventually(
        lambda: (
            [held.state for held in ben.participant.messenger.about(lot)].count("sent")
            == QUESTIONS_WAITING_MAX
        )
    )
    await threads_api(ann).say(list_threads(ann)[0]["id"], "One after the other")
    ben.participant.messenger.look()
    await eventually(lambda: len(texts(ann)) == QUESTIONS_WAITING_MAX + 2)


async def test_a_seller_cannot_start_a_chat_about_its_own_listing(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    ann.participant.messenger.say(ben.author, MessageKind.SAY, lot, MessageText("Buy this!"))
    await eventually(
        lambda: [held.state for held in ann.participant.messenger.about(lot)] == ["refused"]
    )
    assert list_threads(ben) == []
    with pytest.raises(RefusedError, match="your own"):
        await threads_api(ann).ask(lot.hex(), "Is it?")


async def test_messages_from_a_blocked_neighbour_are_dropped(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await list_and_ask(ann, ben, "Hello?")
    root = ben.root.public.hex()
    assert threads_api(ann).all(None, 50)["unread"] == 1
    assert ann.participant.network.gate.blocked.add(Block("person", root, 1, ben.name))
    assert threads_api(ann).all(None, 50)["unread"] == list_threads(ann)[0]["unread"] == 0
    key = ben.participant.identity.key
    # Even if relayed by someone else, since a blocked neighbour cannot connect directly.
    said = compose(
        key, ann.author, ann.clock(), bytes(16), MessageKind.SAY, lot, MessageText("Hello??")
    )
    sealed = seal_message(said, ann.participant.identity.box.public, os.urandom)
    assert await ann.participant.messenger.hear(sealed[2:]) == (Status.REFUSED, said.receipt)
    assert texts(ann) == ["Hello?"]

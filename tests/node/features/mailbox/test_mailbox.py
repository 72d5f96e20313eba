"""Mailboxes: a peer stores encrypted messages for a user who is offline."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from tests.node.networks import (
    Libp2pNetworkFactory,
    MemoryNetworkFactory,
    NetworkFactory,
    eventually,
)
from tests.node.street import Household, Street, street

from passby.node.api.messages import MessagesApi
from passby.node.features.mailbox.server import MailboxUsers
from passby.node.features.mailbox.store import MailboxStore
from passby.node.messages import messenger
from passby.node.messages.retention_limits import MAIL_OWNERS_MAX
from passby.node.participant import PrivateData
from passby.protocol.direct_messages import MessageKind, MessageText, Status
from passby.protocol.errors import RefusedError
from passby.protocol.trade import TradeState

MAKERS: list[type[MemoryNetworkFactory] | type[Libp2pNetworkFactory]] = [
    MemoryNetworkFactory,
    Libp2pNetworkFactory,
]


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def confirmed(ann: Household, ben: Household) -> bytes:
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    trade = await ben.participant.trading.trade_service.propose(lot, 473)
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade.id)
    await ann.wait_for_trade(trade.id, TradeState.CONFIRMED)
    await ben.wait_for_trade(trade.id, TradeState.CONFIRMED)
    return trade.id


def received_texts(who: Household, about: bytes) -> list[str]:
    found = (m for m in who.participant.messenger.heard(MessageKind.SAY) if m.about == about)
    return [message.body.text for message in found if isinstance(message.body, MessageText)]


def states(who: Household, about: bytes) -> list[str]:
    return [held.state for held in who.participant.messenger.about(about)]


def sealed_mail(holder: Household, owner: Household) -> list[bytes]:
    """Return all encrypted mail that `holder` stores for `owner`, asserting there is some."""
    room = holder.participant.mailbox_server.room
    sealed = list(filter(None, map(room.sealed, room.held(owner.author))))
    assert sealed
    return sealed


async def assign_mailbox(holder: Household, owner: Household) -> None:
    """Make the node `holder` the mailbox of `owner`."""
    holder.participant.mailbox_server.serve(MailboxUsers("named", (owner.author.hex(),)))
    await owner.participant.mailbox_client.use(holder.network.peer_id)


def knows_mailbox_of(who: Household, owner: Household) -> bool:
    return who.participant.mailbox_client.named_by(owner.author) is not None


async def trade_with_mailbox(here: Street) -> tuple[Household, Household, Household, bytes]:
    """Return a seller, a buyer, the seller's mailbox node, and the id of a confirmed trade."""
    ann, ben, hal = await here.start_connected("ann", "ben", "hal")
    trade = await confirmed(ann, ben)
    await assign_mailbox(hal, ann)
    await eventually(lambda: knows_mailbox_of(ben, ann))
    await eventually(lambda: ann.participant.mailbox_client.fetched.connected)
    return ann, ben, hal, trade


@pytest.mark.slow
@pytest.mark.parametrize("maker", MAKERS)
async def test_a_stored_message_is_delivered_while_its_sender_is_offline(
    maker: type[NetworkFactory],
) -> None:
    async with street(maker()) as here:
        ann, ben, hal, trade = await trade_with_mailbox(here)
        await ann.stop()
        await eventually(lambda: ann.network.peer_id not in ben.network.peers())
        await MessagesApi(ben.participant).say(trade, "Tomorrow at six?")
        await eventually(lambda: states(ben, trade) == ["held"])
        assert b"six" not in b"".join(sealed_mail(hal, ann))
        await ben.stop()
        await ann.start()
        await ann.join(hal)
        await eventually(lambda: received_texts(ann, trade) == ["Tomorrow at six?"])
        await eventually(lambda: not hal.participant.mailbox_server.room.all())


@pytest.mark.slow
async def test_a_sender_learns_from_the_mailbox_that_its_message_was_delivered(
    lane: Street,
) -> None:
    ann, ben, hal, trade = await trade_with_mailbox(lane)
    await ann.stop()
    await MessagesApi(ben.participant).say(trade, "Psst")
    await eventually(lambda: states(ben, trade) == ["held"])
    await ben.network.disconnect(ann.network.peer_id)
    await ann.start()
    await ann.join(hal)
    await eventually(lambda: received_texts(ann, trade) == ["Psst"])
    await eventually(lambda: not hal.participant.mailbox_server.room.all())
    ben.participant.mailbox_client._last_query_s.clear()
    ben.participant.messenger.look()
    await eventually(lambda: states(ben, trade) == ["sent"])
    assert ann.network.peer_id not in ben.network.peers()


@pytest.mark.slow
async def test_a_sender_without_peers_dials_the_mailbox_and_then_disconnects(lane: Street) -> None:
    ann, ben, hal, trade = await trade_with_mailbox(lane)
    await ann.stop()
    await ben.network.disconnect(hal.network.peer_id)
    await eventually(lambda: not ben.network.peers())
    await MessagesApi(ben.participant).say(trade, "Psst")
    await eventually(lambda: states(ben, trade) == ["held"])
    await eventually(lambda: not ben.network.peers())
    await MessagesApi(ben.participant).say(trade, "Are you there?")
    await eventually(lambda: states(ben, trade) == ["held", "held"])


@pytest.mark.slow
async def test_stored_mail_survives_a_restart_of_the_holder(lane: Street, tmp_path: Path) -> None:
    ann, ben, hal, trade = await trade_with_mailbox(lane)
    hal.private = PrivateData(mail_path=tmp_path / "mail", served_path=tmp_path / "served.json")
    await hal.restart(ann, ben)
    hal.participant.mailbox_server.serve(MailboxUsers("vouched"))
    await hal.vouch(ann)
    await ann.stop()
    await MessagesApi(ben.participant).say(trade, "One")
    await MessagesApi(ben.participant).say(trade, "Two")
    await eventually(lambda: states(ben, trade) == ["held", "held"])
    await ben.stop()
    await hal.restart()
    assert hal.participant.mailbox_server.served == MailboxUsers("vouched")
    assert len(hal.participant.mailbox_server.room.all()) == 2
    await ann.start()
    await ann.join(hal)
    await eventually(lambda: sorted(received_texts(ann, trade)) == ["One", "Two"])
    await eventually(lambda: not hal.participant.mailbox_server.room.all())
    await hal.stop()
    assert MailboxStore(tmp_path / "mail", hal.clock).all() == []
    for path in (tmp_path / "mail", *(tmp_path / "mail").rglob("*")):
        assert path.stat().st_mode & 0o077 == 0


@pytest.mark.slow
async def test_mail_is_resent_to_a_mailbox_that_lost_it(lane: Street) -> None:
    ann, ben, hal, trade = await trade_with_mailbox(lane)
    await ann.stop()
    await MessagesApi(ben.participant).say(trade, "Psst")
    await eventually(lambda: states(ben, trade) == ["held"])
    await hal.restart(ben)  # its mail store was in memory
    hal.participant.mailbox_server.serve(MailboxUsers("named", (ann.author.hex(),)))
    ben.participant.mailbox_client._last_query_s.clear()
    ben.participant.messenger.look()
    await eventually(lambda: len(hal.participant.mailbox_server.room.held(ann.author)) == 1)
    await ann.start()
    await ann.join(hal)
    await eventually(lambda: received_texts(ann, trade) == ["Psst"])


@pytest.mark.slow
async def test_the_mailbox_forwards_at_once_between_online_but_unconnected_nodes(
    lane: Street,
) -> None:
    ann, ben, _hal, trade = await trade_with_mailbox(lane)
    await ben.network.disconnect(ann.network.peer_id)
    await ann.network.disconnect(ben.network.peer_id)
    await MessagesApi(ben.participant).say(trade, "Now?")
    await eventually(lambda: received_texts(ann, trade) == ["Now?"])


@pytest.mark.slow
async def test_a_message_about_an_unknown_trade_waits_until_the_trade_is_synced(
    lane: Street,
) -> None:
    ann, ben, hal = await lane.start_connected("ann", "ben", "hal")
    await assign_mailbox(hal, ann)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot) and knows_mailbox_of(ben, ann))
    await ann.stop()
    trade = (await ben.participant.trading.trade_service.propose(lot, 473)).id
    await MessagesApi(ben.participant).say(trade, "Is it still sealed?")
    await eventually(lambda: states(ben, trade) == ["held"])
    held = sealed_mail(hal, ann)
    await ann.start()
    assert (Status.NOT_NOW, b"") in [await ann.participant.messenger.hear(each) for each in held]
    assert received_texts(ann, trade) == []
    await ann.join(hal)
    await eventually(lambda: received_texts(ann, trade) == ["Is it still sealed?"])
    await eventually(lambda: not hal.participant.mailbox_server.room.all())


@pytest.mark.slow
async def test_stored_mail_is_also_delivered_directly_once_the_recipient_connects(
    lane: Street,
) -> None:
    ann, ben, hal, trade = await trade_with_mailbox(lane)
    await MessagesApi(ben.participant).say(trade, "One")
    await eventually(lambda: states(ben, trade) == ["sent"])
    await ann.stop()
    await MessagesApi(ben.participant).say(trade, "Two")
    await eventually(lambda: states(ben, trade) == ["sent", "held"])
    await hal.stop()
    await ann.start()
    await ann.join(ben)
    await eventually(lambda: states(ben, trade) == ["sent", "sent"])
    assert received_texts(ann, trade) == ["Two"]  # the first message was only in memory


@pytest.mark.slow
async def test_a_message_written_after_a_restart_is_delivered_directly_if_the_mailbox_goes_offline(
    lane: Street,
) -> None:
    ann, ben, hal, trade = await trade_with_mailbox(lane)
    await ann.stop()
    await ben.restart(hal)
    await MessagesApi(ben.participant).say(trade, "Psst")
    await eventually(lambda: states(ben, trade) == ["held"])
    await hal.stop()
    await ann.start()
    await ann.join(ben)
    await eventually(lambda: states(ben, trade) == ["sent"])
    assert received_texts(ann, trade) == ["Psst"]


@pytest.mark.slow
async def test_stored_mail_is_retried_for_a_recipient_who_lacks_its_trade(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(messenger, "TALK_RETRY_S", 0.1)
    ann, ben, hal = await lane.start_connected("ann", "ben", "hal")
    await assign_mailbox(hal, ann)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot) and knows_mailbox_of(ben, ann))
    await ann.stop()
    trade = (await ben.participant.trading.trade_service.propose(lot, 473)).id
    await MessagesApi(ben.participant).say(trade, "Is it still sealed?")
    await eventually(lambda: states(ben, trade) == ["held"])
    await hal.stop()
    await ann.start()
    await ann.join(ben)
    await eventually(lambda: states(ben, trade) == ["sent"])
    assert received_texts(ann, trade) == ["Is it still sealed?"]


@pytest.mark.slow
async def test_a_withdrawn_message_is_never_delivered(lane: Street) -> None:
    ann, ben, hal, trade = await trade_with_mailbox(lane)
    room, messenger = hal.participant.mailbox_server.room, ben.participant.messenger
    await ann.stop()
    for words in ("One", "Two"):
        await MessagesApi(ben.participant).say(trade, words)
    await eventually(lambda: states(ben, trade) == ["held", "held"])
    messenger.take_back(MessageKind.SAY, trade)
    assert states(ben, trade) == ["unsaid", "unsaid"]
    assert list(messenger.said(MessageKind.SAY)) == []
    await eventually(lambda: states(ben, trade) == [])
    assert room.all() == []
    await ann.start()
    await ann.join(hal)
    await eventually(lambda: ann.participant.mailbox_client.fetched.connected)
    assert received_texts(ann, trade) == []


@pytest.mark.slow
async def test_a_delivered_message_cannot_be_withdrawn(lane: Street) -> None:
    ann, ben, hal, trade = await trade_with_mailbox(lane)
    await ann.stop()
    await MessagesApi(ben.participant).say(trade, "One")
    await eventually(lambda: states(ben, trade) == ["held"])
    await ben.network.disconnect(ann.network.peer_id)
    await ann.start()
    await ann.join(hal)
    await eventually(lambda: received_texts(ann, trade) == ["One"])
    await eventually(lambda: not hal.participant.mailbox_server.room.all())
    ben.participant.messenger.take_back(MessageKind.SAY, trade)
    await eventually(lambda: states(ben, trade) == ["sent"])


@pytest.mark.slow
async def test_trade_entries_reach_an_offline_party_by_sync_from_any_peer(lane: Street) -> None:
    ann, ben, hal = await lane.start_connected("ann", "ben", "hal")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    trade = await ben.participant.trading.trade_service.propose(lot, 473)
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    await ben.stop()
    await ann.participant.trading.trade_service.accept(trade.id)
    await hal.wait_for_trade(trade.id, TradeState.RESERVED)
    await ann.stop()
    await ben.start()
    await ben.join(hal)
    await eventually(lambda: (seen := hal.trade(trade.id)) is not None and seen.confirm)
    await ben.stop()
    await ann.start()
    await ann.join(hal)
    await hal.wait_for_trade(trade.id, TradeState.CONFIRMED)


async def test_choosing_changing_and_leaving_a_mailbox_is_recorded_in_the_chain(
    lane: Street,
) -> None:
    ann, ben, hal = await lane.start_connected("ann", "ben", "hal")
    using = ann.participant.mailbox_client
    with pytest.raises(RefusedError, match="doesn't provide a mailbox"):
        await using.use(hal.network.peer_id)
    with pytest.raises(RefusedError, match="connected"):
        await using.use("12D3KooWnobody")
    await assign_mailbox(hal, ann)
    first = using.named_by(ann.author)
    assert first is not None
    assert first.peer == hal.network.peer_id
    assert first.at == (hal.network.addresses()[0],)
    await assign_mailbox(ben, ann)
    assert (using.named_by(ann.author) or first).peer == ben.network.peer_id
    await eventually(lambda: knows_mailbox_of(hal, ann))
    await using.leave()
    assert using.named_by(ann.author) is None
    await eventually(lambda: not knows_mailbox_of(hal, ann))
    await assign_mailbox(hal, ann)
    head = ann.participant.chains.head_seq(ann.author)
    await assign_mailbox(hal, ann)
    assert ann.participant.chains.head_seq(ann.author) == head


@pytest.mark.slow
async def test_a_node_switches_to_another_mailbox_when_its_mailbox_stops_serving_it(
    lane: Street,
) -> None:
    ann, hal, joe = await lane.start_connected("ann", "hal", "joe")
    await assign_mailbox(hal, ann)
    client = ann.participant.mailbox_client
    await eventually(lambda: client.fetched.connected)
    moved: list[tuple[str, str | None]] = []
    client.on_moved(lambda *peers: moved.append(peers))
    client.may_hold = lambda _peer: True
    joe.participant.mailbox_server.serve(MailboxUsers("named", (ann.author.hex(),)))
    hal.participant.mailbox_server.serve(MailboxUsers())
    hal.participant.mailbox_server.turn_away()
    await eventually(lambda: not client.fetched.connected)
    client.look()  # this would otherwise happen after MAIL_FETCH_AGAIN_S
    await eventually(lambda: moved == [(hal.network.peer_id, joe.network.peer_id)])
    await eventually(lambda: client.fetched.connected)


async def test_a_full_mailbox_refuses_new_users_and_keeps_existing_ones(
    lane: Street,
) -> None:
    hal, ann = await lane.start_connected("hal", "ann")
    box = hal.participant.mailbox_server
    box.serve(MailboxUsers("vouched"))
    box._is_vouched = lambda _owner: True
    for number in range(MAIL_OWNERS_MAX):
        owner = number.to_bytes(32)
        assert box.holds_for(owner)
        await box.room.put(owner, b"sealed", "peer", None)
    assert not box.holds_for(ann.author)
    assert box.holds_for(bytes(32))


@pytest.mark.slow
async def test_a_new_mailbox_is_used_as_soon_as_it_is_chosen(lane: Street) -> None:
    ann, ben, hal, trade = await trade_with_mailbox(lane)
    ida = await lane.open("ida")
    await ida.join(ann, ben, hal)
    await assign_mailbox(ida, ann)
    await eventually(lambda: ann.author in ida.participant.mailbox_server._fetching)
    await eventually(lambda: ann.author not in hal.participant.mailbox_server._fetching)
    await eventually(
        lambda: (
            (box := ben.participant.mailbox_client.named_by(ann.author)) is not None
            and box.peer == ida.network.peer_id
        )
    )
    await ann.stop()
    await MessagesApi(ben.participant).say(trade, "Psst")
    await eventually(lambda: len(ida.participant.mailbox_server.room.held(ann.author)) == 1)
    assert not hal.participant.mailbox_server.room.all()

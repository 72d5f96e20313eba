"""Trade chains are replicated with their sellers, and survive restarts and rollbacks.

A trade chain is a separate log for one private purchase, signed with a key of its own. A node's
sync scope is the set of map cells and authors whose chains it asks peers to announce.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import AWAY, HOME, Household, Street, street
from tests.node.trade.test_trade_service_after_acceptance import lent_trade, return_loan

from passby.geo.cells import cell_at, topic_cell
from passby.ledger.store_sqlite import MemoryStore
from passby.ledger.sync import SyncSession
from passby.node.api._delivery_wait import trade_step
from passby.node.home._backup import other_chains
from passby.node.home._private_trades import Keyring
from passby.node.home.backup import runs_of, take_in
from passby.node.home.rollback_guard import RestoredError
from passby.node.sync import rollback_check
from passby.node.sync._progress import SyncProgress
from passby.node.trade._unsent_steps import UnsentSteps
from passby.node.trade.trade_service import TradeService
from passby.protocol.trade import Trade, TradeState

DAY_MS = 24 * 3_600_000
FAR = cell_at(48.858, 2.294)


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as opened:
        yield opened


def service(household: Household) -> TradeService:
    return household.participant.trading.trade_service


def head(household: Household, author: bytes) -> int:
    return household.participant.chains.head_seq(author)


def scope_authors(household: Household) -> frozenset[bytes]:
    return household.participant.followed_chains.scope().authors


async def propose(buyer: Household, seller: Household) -> Trade:
    lot = await seller.list()
    await eventually(lambda: buyer.has_lot(lot))
    trade = await service(buyer).propose(lot, 473)
    await eventually(lambda: (seen := seller.trade(trade.id)) and seen.taker == buyer.author)
    return trade


async def advance(buyer: Household, seller: Household, trade: bytes, to: TradeState) -> None:
    """Take the one manual step that leads to a state, and wait until both parties see it."""
    if to is TradeState.CONFIRMED:
        await service(seller).accept(trade)
    elif to is TradeState.IN_CUSTODY:
        await service(seller).handover(trade, buyer.code(trade), None)
    elif to is TradeState.DELIVERED:
        await service(buyer).receive(trade, None)
    elif to is TradeState.SETTLED:
        await service(seller).paid(trade, None)
    for party in (buyer, seller):
        await party.wait_for_trade(trade, to)


STATES = (TradeState.CONFIRMED, TradeState.IN_CUSTODY, TradeState.DELIVERED, TradeState.SETTLED)


async def settled(buyer: Household, seller: Household) -> Trade:
    trade = await propose(buyer, seller)
    for state in STATES:
        await advance(buyer, seller, trade.id, state)
    return trade


def copy_of(household: Household, *authors: bytes) -> MemoryStore:
    store, reader = MemoryStore(), household.participant.chains.reader
    for author in authors or list(household.participant.chains.heads):
        take_in(store, runs_of(reader, author))
    return store


@pytest.mark.slow
async def test_a_trade_chain_syncs_to_followers_of_the_seller_but_not_to_followers_of_the_buyer(
    lane,
):
    ann, ben, relay = await lane.start_connected("ann", "ben", "relay")
    trade = await propose(ben, ann)
    cyd = await lane.open("cyd", home=AWAY)
    cyd.participant.following.add(ben.author, cyd.clock())
    await cyd.join(relay)
    await relay.wait_for_trade(trade.id, TradeState.PROPOSED)
    marker = await relay.list()
    await eventually(lambda: cyd.participant.chains.reader.record(marker))
    assert cyd.trade(trade.id) is None
    cyd.participant.following.add(ann.author, cyd.clock())
    await cyd.wait_for_trade(trade.id, TradeState.PROPOSED)


@pytest.mark.slow
async def test_a_private_purchase_completes_through_a_peer_outside_the_offers_cell(lane):
    ann, ben = await lane.open("ann"), await lane.open("ben")
    relay = await lane.open("relay", home=FAR)
    await relay.join(ann, ben)
    await settled(ben, ann)


@pytest.mark.slow
async def test_nodes_unsubscribe_from_a_trade_chain_once_the_trade_is_settled(lane):
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    trade = await propose(ben, ann)
    chain = trade.propose.author
    await eventually(lambda: chain in cyd.participant.replication.eager.at)
    for state in STATES:
        await advance(ben, ann, trade.id, state)
    await cyd.wait_for_trade(trade.id, TradeState.SETTLED)
    nodes = [household.participant for household in (ann, ben, cyd)]
    await eventually(lambda: not any(chain in node.replication.eager.at for node in nodes))


@pytest.mark.slow
async def test_the_sync_scope_names_neither_the_trade_chain_nor_a_trade_partner_who_is_nearby(lane):
    """A partner in a subscribed map cell is already covered by that cell."""
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    await ann.vouch(cyd)
    for household in (ben, cyd):
        await household.list()
    await settled(ben, ann)
    await eventually(lambda: ben.participant.web_of_trust.has(cyd.author))
    await eventually(lambda: (scope_authors(ann), scope_authors(ben)) == ({cyd.author}, set()))


@pytest.mark.usefixtures("public_trades")
async def test_the_buyers_sync_scope_includes_the_seller_after_a_public_trade(lane):
    ann, ben = await lane.start_connected("ann", "ben")
    await settled(ben, ann)
    await eventually(lambda: scope_authors(ben) == {ann.author})


async def test_a_cancellation_is_marked_unsent_until_a_peer_has_received_it(lane, monkeypatch):
    monkeypatch.setattr("passby.node.trade._unsent_steps._RETRY_S", 0.05)
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await propose(ben, ann)
    await ben.restart()
    async with trade_step(ben.participant, trade.id):
        await service(ben).cancel(trade.id)
    unsent = ben.participant.part(UnsentSteps)
    assert trade.id in unsent
    await ben.join(ann)
    await eventually(lambda: trade.id not in unsent)
    await eventually(lambda: ann.trade(trade.id).cancels)


@pytest.mark.slow
async def test_a_step_that_was_sent_before_a_restart_counts_as_replicated(lane, monkeypatch):
    monkeypatch.setattr("passby.node.sync._progress._UNREQUESTED_S", 0)
    ann, ben = await lane.start_connected("ann", "ben")
    chain = (await settled(ben, ann)).propose.author
    await ben.restart(ann)
    await eventually(lambda: any(ben.participant.replication.synced_peers.values()))
    assert await ben.participant.part(SyncProgress).is_replicated(head(ben, chain), chain)


@pytest.mark.slow
@pytest.mark.parametrize("is_rolled_back", [False, True])
async def test_a_trade_continues_after_a_restart_at_each_step(lane, is_rolled_back):
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    snapshot = copy_of(ben)
    trade = await propose(ben, ann)
    for state in (TradeState.PROPOSED, *STATES):
        await advance(ben, ann, trade.id, state)
        current = copy_of(ben)
        await ben.stop()
        ben.store, snapshot = snapshot if is_rolled_back else current, current
        if not is_rolled_back:
            await ann.restart()
        await ben.start()
        await ben.join(ann)
        await ben.wait_for_trade(trade.id, state)
        await eventually(lambda: ben.trade(trade.id).taker == ben.author)
    assert head(ann, trade.propose.author) == head(ben, trade.propose.author) == 4
    assert not ann.participant.chains.reader.evidence()


async def test_a_peers_claim_of_a_longer_trade_chain_blocks_signing_until_it_times_out(
    lane, monkeypatch
):
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await propose(ben, ann)
    named_seq = SyncSession.named_seq
    monkeypatch.setattr(
        SyncSession,
        "named_seq",
        lambda session, author: 3 if author == trade.propose.author else named_seq(session, author),
    )
    with pytest.raises(RestoredError):
        await service(ben).cancel(trade.id)
    monkeypatch.setattr(rollback_check, "OWN_HEAD_GIVEN_WITHIN_S", -1)
    await service(ben).cancel(trade.id)


@pytest.mark.slow
async def test_a_buyer_who_lost_a_trade_chain_fetches_it_from_a_peer_that_follows_the_seller(
    lane, tmp_path: Path
):
    ann, relay = await lane.start_connected("ann", "relay")
    ben = await lane.open("ben", home=AWAY)
    ben.private = replace(ben.private, talk_path=tmp_path / "talk.json")
    await ben.restart(ann)
    trade = await propose(ben, ann)
    await relay.wait_for_trade(trade.id, TradeState.PROPOSED)
    ben.store = copy_of(ben, ben.author)
    await ben.restart(relay)
    await ben.wait_for_trade(trade.id, TradeState.PROPOSED)


@pytest.mark.slow
async def test_a_declined_purchase_stays_readable_after_the_sellers_older_entries_are_dropped(lane):
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await propose(ben, ann)
    await service(ann).cancel(trade.id)
    await ben.wait_for_trade(trade.id, TradeState.DECLINED)
    for _ in range(100):
        await ann.list()
    await eventually(lambda: head(ben, ann.author) == head(ann, ann.author))
    assert ben.participant.chains.skipped_to(ann.author)
    assert ben.trade(trade.id).state is TradeState.DECLINED


@pytest.mark.slow
@pytest.mark.parametrize("role", ["buyer", "seller"])
async def test_a_backup_with_no_room_for_other_users_chains_still_restores_a_whole_trade(
    lane, tmp_path: Path, role
):
    ann, ben = await lane.start_connected("ann", "ben", home=HOME)
    user = ben if role == "buyer" else ann
    user.private = replace(user.private, talk_path=tmp_path / "talk.json")
    await user.restart(ann if user is ben else ben)
    trade = await settled(ben, ann)
    reader, store = user.participant.chains.reader, copy_of(user, user.author)
    keyring = Keyring(boxes=[user.participant.identity.box], folder=tmp_path)
    excerpts = other_chains.OtherChains(reader, {user.author}, (), (), keyring).encode(0)
    other_chains.restore(store, excerpts)
    assert store.head(ben.author)
    assert not store.skipped_to(trade.propose.author)
    user.store = store
    await user.restart()
    restored = user.trade(trade.id)
    assert (restored.state, restored.taker) == (TradeState.SETTLED, ben.author)


@pytest.mark.slow
async def test_a_sellers_friend_enters_the_buyers_sync_scope_only_once_the_buyer_vouches(
    lane,
):
    """Trading with the seller is not enough. The friend has no listings."""
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    await ann.vouch(cyd)
    await settled(ben, ann)
    await eventually(lambda: ben.participant.web_of_trust.has(cyd.author))
    await eventually(lambda: (scope_authors(ann), scope_authors(ben)) == ({cyd.author}, set()))
    await ben.vouch(ann)
    await eventually(lambda: scope_authors(ben) == {ann.author, cyd.author})


async def distant_pair(lane: Street) -> tuple[Household, Household]:
    seller, buyer = await lane.open("ann"), await lane.open("ben", home=AWAY)
    await buyer.join(seller)
    return seller, buyer


@pytest.mark.slow
async def test_the_sync_scope_includes_a_distant_seller_during_a_trade_unless_a_route_covers_them(
    lane,
):
    ann, ben = await distant_pair(lane)
    trade = await propose(ben, ann)
    await eventually(lambda: scope_authors(ben) == {ann.author})
    ben.participant.followed_chains.travel([topic_cell(HOME)])
    assert not scope_authors(ben)
    ben.participant.followed_chains.travel([])
    assert scope_authors(ben) == {ann.author}
    for state in STATES:
        await advance(ben, ann, trade.id, state)
    await eventually(lambda: not scope_authors(ben))
    await ben.restart(ann)
    await eventually(lambda: ben.participant.web_of_trust.has(ann.author))
    assert not scope_authors(ben)


@pytest.mark.slow
async def test_the_sync_scope_includes_a_distant_lender_until_the_item_is_returned(lane):
    ann, ben = await distant_pair(lane)
    trade = await lent_trade(ann, ben)
    assert scope_authors(ben) == {ann.author}
    await return_loan(ann, ben, trade)
    await eventually(lambda: not scope_authors(ben))


async def test_a_distant_seller_stays_in_the_sync_scope_for_a_month_after_a_request_expires(lane):
    ann, ben = await distant_pair(lane)
    trade = await propose(ben, ann)
    lane.pass_time(10 * DAY_MS, ann, ben)
    await ben.restart()
    await ben.wait_for_trade(trade.id, TradeState.LAPSED)
    await eventually(lambda: scope_authors(ben) == {ann.author})
    lane.pass_time(30 * DAY_MS, ben)
    await ben.list()
    await eventually(lambda: not scope_authors(ben))


async def test_a_new_peer_is_not_told_of_a_seller_whose_time_in_the_scope_has_ended(lane):
    ann, ben = await distant_pair(lane)
    trade = await propose(ben, ann)
    lane.pass_time(10 * DAY_MS, ann, ben)
    await ben.restart()
    await ben.wait_for_trade(trade.id, TradeState.LAPSED)
    await eventually(lambda: scope_authors(ben) == {ann.author})
    lane.pass_time(30 * DAY_MS, ben)
    await ben.join(await lane.open("cem"))
    assert not scope_authors(ben)

"""Which chains a node stores, and that trades between towns still complete."""

from __future__ import annotations

from functools import partial
from pathlib import Path

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import AWAY, HOME, Household, Street, street

from passby.geo.cells import cell_at, cell_text, topic_cell, topics_around
from passby.node.home.backup import Backup
from passby.node.home.config import Config
from passby.node.home.follow_list import FollowedAuthors
from passby.node.home.initialize import create_home
from passby.protocol.keys import SigningKey, root_from_words
from passby.protocol.trade import TradeState

FAR = cell_at(48.858, 2.294)


async def settle(lane: Street, **homes: int) -> list[Household]:
    """Start an unconnected node for each name, in the map cell given for that name."""
    return [await lane.open(name, home=home) for name, home in homes.items()]


def stores_chain_of(household: Household, other: Household) -> bool:
    return household.participant.chains.head_seq(other.author) > 0


async def sync_marker(relay: Household, *others: Household) -> None:
    """Publish a marker listing on `relay`, and wait until `others` have synced up to it."""
    marker = await relay.list(name="Said last")
    readers = [other.participant.chains.reader for other in others]
    await eventually(lambda: all(reader.record(marker) is not None for reader in readers))


async def complete(taker: Household, lister: Household, lot: bytes) -> None:
    """Run a trade, and wait until both parties see it settled."""
    trade = (await taker.participant.trading.trade_service.propose(lot, 473)).id
    await lister.wait_for_trade(trade, TradeState.PROPOSED)
    await eventually(lambda: (seen := lister.trade(trade)) and seen.taker == taker.author)
    await lister.participant.trading.trade_service.accept(trade)
    for party in (taker, lister):
        await party.wait_for_trade(trade, TradeState.CONFIRMED)
    await lister.participant.trading.trade_service.handover(trade, taker.code(trade), None)
    await taker.wait_for_trade(trade, TradeState.IN_CUSTODY)
    await taker.participant.trading.trade_service.receive(trade, None)
    await lister.wait_for_trade(trade, TradeState.DELIVERED)
    await lister.participant.trading.trade_service.paid(trade, None)
    for party in (taker, lister):
        await party.wait_for_trade(trade, TradeState.SETTLED)


@pytest.mark.slow
async def test_a_distant_buyer_completes_a_trade_through_a_peer_in_the_sellers_cell() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        lister, relay, taker = await settle(lane, lister=HOME, relay=HOME, taker=AWAY)
        taker.participant.followed_chains.travel(topics_around(HOME))
        await relay.join(lister)
        await taker.join(relay)
        lot = await lister.list()
        await eventually(lambda: taker.has_lot(lot))
        await complete(taker, lister, lot)


@pytest.mark.slow
async def test_two_users_complete_a_trade_through_a_peer_in_a_distant_cell() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        lister, relay, taker = await settle(lane, lister=AWAY, relay=FAR, taker=AWAY)
        await relay.join(lister)
        await taker.join(relay)
        lot = await lister.list()
        await eventually(lambda: taker.has_lot(lot))
        await complete(taker, lister, lot)


@pytest.mark.slow
@pytest.mark.usefixtures("public_trades")
async def test_a_distant_follower_of_a_buyer_sees_a_public_trade_without_following_the_seller() -> (
    None
):
    async with street(MemoryNetworkFactory()) as lane:
        ann, relay, cyd, taker = await settle(lane, ann=HOME, relay=HOME, cyd=AWAY, taker=HOME)
        await relay.join(ann)
        await taker.join(relay)
        lot = await ann.list()
        await eventually(lambda: taker.has_lot(lot))
        trade = await taker.participant.trading.trade_service.propose(lot, 100)
        await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
        # A follower of the taker receives its chain regardless of its cell.
        cyd.participant.following.add(taker.author, cyd.clock())
        await cyd.join(relay)
        await eventually(lambda: cyd.trade(trade.id) is not None)
        assert ann.participant.followed_chains.takes_in(taker.author)
        assert not cyd.participant.followed_chains.takes_in(ann.author)


async def test_chains_of_another_town_are_not_kept() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        here, relay, there = await settle(lane, here=HOME, relay=FAR, there=AWAY)
        await relay.join(here, there)
        lots = [await here.list(), await there.list()]
        await eventually(lambda: all(relay.has_lot(lot) for lot in lots))
        await sync_marker(relay, here, there)
        assert not stores_chain_of(here, there)
        assert not stores_chain_of(there, here)


async def test_following_an_author_syncs_their_existing_and_future_listings() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        here, relay, there = await settle(lane, here=HOME, relay=FAR, there=AWAY)
        await relay.join(here, there)
        first = await there.list()
        await eventually(lambda: relay.has_lot(first))
        await sync_marker(relay, here)
        assert not here.has_lot(first)
        assert here.participant.following.add(there.author, here.clock())
        await eventually(lambda: here.has_lot(first))
        second = await there.list()
        await eventually(lambda: here.has_lot(second))
        assert here.participant.following.remove(there.author)
        third = await there.list()
        await eventually(lambda: relay.has_lot(third))
        await sync_marker(relay, here)
        assert not here.has_lot(third)
        # Following again resumes from there, including after a restart.
        await here.restart(relay)
        here.participant.following.add(there.author, here.clock())
        await eventually(lambda: here.has_lot(third))


async def test_an_author_that_moves_into_a_cell_is_replicated_there_with_its_whole_chain() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        here, relay, mover = await settle(lane, here=HOME, relay=FAR, mover=AWAY)
        await relay.join(here, mover)
        before = await mover.list()
        await eventually(lambda: relay.has_lot(before))
        await sync_marker(relay, here)
        assert not stores_chain_of(here, mover)
        mover.home = HOME
        after = await mover.list()
        await eventually(lambda: here.has_lot(after))
        assert here.participant.chains.reader.record(before) is not None
        assert here.participant.followed_chains.takes_in(mover.author)


async def test_an_author_is_not_followed_just_because_a_peer_falsely_claims_they_are_nearby() -> (
    None
):
    async with street(MemoryNetworkFactory()) as lane:
        here, liar, there = await settle(lane, here=HOME, liar=FAR, there=AWAY)
        # The liar claims that every author is active in every cell that its peers subscribe to.
        everywhere = {topic_cell(HOME), topic_cell(AWAY)}
        liar.participant.replication._spoken = lambda _author: everywhere
        await liar.join(here, there)
        lot = await there.list()
        await eventually(lambda: here.participant.chains.reader.record(lot) is not None)
        interest = here.participant.followed_chains
        assert not interest.takes_in(there.author)
        for one, other in ((here, there), (there, here)):
            eager = one.participant.replication.eager.at
            await eventually(
                partial(lambda eager, author: author not in eager, eager, other.author)
            )


@pytest.mark.slow
async def test_a_restarted_node_keeps_following_the_parties_of_its_trades() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        lister, relay, taker = await settle(lane, lister=HOME, relay=HOME, taker=AWAY)
        taker.participant.followed_chains.travel(topics_around(HOME))
        await relay.join(lister)
        await taker.join(relay)
        lot = await lister.list()
        await eventually(lambda: taker.has_lot(lot))
        trade = (await taker.participant.trading.trade_service.propose(lot, 473)).id
        await lister.wait_for_trade(trade, TradeState.PROPOSED)
        # Its trip has ended, but its trade has not.
        await taker.restart(relay)
        await lister.participant.trading.trade_service.accept(trade)
        for party in (taker, lister):
            await party.wait_for_trade(trade, TradeState.CONFIRMED)


def test_followed_authors_are_stored_in_a_private_file(tmp_path: Path) -> None:
    path = tmp_path / "followed.json"
    following = FollowedAuthors(path)
    heard: list[tuple[bytes, ...]] = []
    following.on_changed(lambda: heard.append(following.authors()))
    ann, ben = b"\x01" * 32, b"\x02" * 32
    assert following.add(ann, 1)
    assert following.add(ben, 2)
    assert not following.add(ann, 3)
    assert following.remove(ann)
    assert not following.remove(ann)
    assert heard == [(ann,), (ann, ben), (ben,)]
    (kept,) = FollowedAuthors(path).all()
    assert (kept.key, kept.since_ms) == (ben, 2)
    assert path.stat().st_mode & 0o777 == 0o600


def test_followed_authors_are_restored_from_a_backup(tmp_path: Path) -> None:
    config = Config(cell=cell_text(HOME), name="Anna", currency="EUR")
    home, words = create_home(tmp_path / "home", config, now_ms=1)
    root = root_from_words(words)
    followed = SigningKey(b"\x05" * 32).public
    FollowedAuthors(home.followed_path).add(followed, 2)
    backup = Backup.open(Backup.of(home, [], 3).seal(), root)
    assert backup.followed == (followed,)
    again, _ = backup.restore(tmp_path / "again", root, 4)
    assert FollowedAuthors(again.followed_path).authors() == (followed,)


async def test_the_active_cells_of_an_evicted_chain_are_forgotten() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        anna, bo = await lane.start_connected("anna", "bo")
        lot = await anna.list()
        await eventually(lambda: bo.has_lot(lot))
        interest = bo.participant.followed_chains
        assert set(interest.spoken(anna.author)) == {topic_cell(HOME)}
        await anna.stop()
        await bo.participant.chains.forget([anna.author])
        assert not interest.spoken(anna.author)
        await anna.start()
        await anna.join(bo)
        await eventually(lambda: bo.has_lot(lot))
        assert set(interest.spoken(anna.author)) == {topic_cell(HOME)}

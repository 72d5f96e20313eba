"""Sybil attacks: fake authors share a small quota, and do not crowd out honest ones."""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from pathlib import Path

import pytest
import trio
from tests.attacks.attack_network import MIB, peak_rss
from tests.ledger.authors import Author
from tests.node.networks import Libp2pNetworkFactory, MemoryNetworkFactory, eventually
from tests.node.street import HOME, Household, Street, street

from passby.geo.cells import cell_at, topic_cell
from passby.ledger.ingest import SignatureCheck
from passby.ledger.limits import SAME_NAME_SHOWN, UNVOUCHED_ENTRIES
from passby.node.clock import machine_clock
from passby.node.network.interface import GossipVerdict
from passby.node.sync import quotas as quotas_module
from passby.node.sync.gossip import GOSSIP_AUTHOR_BURST, GOSSIP_CROWD_BURST
from passby.node.sync.quotas import CHAIN_WEIGHT_MIN, STRANGERS_BURST, UNVOUCHED_BYTES
from passby.protocol.entry import Record, encode_record, parse_entry
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.gossip_topics import topic_for
from passby.protocol.payloads import Genesis, Offer, encode_payload
from passby.protocol.price import Price
from passby.protocol.trade import TradeState
from passby.protocol.units import Unit

TOPIC = topic_for(topic_cell(HOME))
DAY_MS = 24 * 3_600_000
ROOM = 64 * CHAIN_WEIGHT_MIN
"""A quota for unvouched authors that is small enough for a test to fill."""


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


@pytest.fixture(params=["memory", "libp2p"])
async def both(request: pytest.FixtureRequest, tmp_path: Path) -> AsyncIterator[Street]:
    """Run a test twice: on an in-memory network, and over real TCP with on-disk ledgers."""
    maker, folder = (
        (MemoryNetworkFactory(), None)
        if request.param == "memory"
        else (Libp2pNetworkFactory(), tmp_path)
    )
    async with street(maker, folder) as here:
        yield here


@pytest.fixture
def small_quota(monkeypatch: pytest.MonkeyPatch) -> int:
    """Limit the quota shared by a cell's unvouched authors to 64 chains."""
    monkeypatch.setattr(quotas_module, "CROWD_BYTES", ROOM)
    return ROOM


def sybil(name: str, lots: int = 1, cell: int = HOME, text: str = "") -> Author:
    """Create a fake author with fake listings."""
    author = Author(name)
    author.genesis()
    offer = encode_payload(
        Offer(
            name=f"bait of {name}",
            category="things",
            unit=Unit.PIECE,
            price=Price(1, 1, "EUR"),
            cell=cell,
            text=text or None,
        )
    )
    for _ in range(lots):
        seq = len(author.records) + 1
        author.append_entry(
            EntryType.OFFER,
            offer,
            stock=(seq, 0, 0, 1, 1, 0),
            facts=(topic_cell(cell), machine_clock() + DAY_MS),
            at_ms=machine_clock(),
        )
    return author


async def flood(through: Household, authors: Sequence[Author]) -> None:
    """Give the authors' chains to a node that follows them all and forwards them."""
    through.participant.web_of_trust.follow([author.public for author in authors])
    for author in authors:
        await through.participant.chains.admit(author.records, SignatureCheck.RUNS)


def stored_lengths(by: Household, authors: Sequence[Author]) -> list[int]:
    """Return the number of entries stored of each chain."""
    chains = by.participant.chains
    return [
        chains.head_seq(author.public) - max(chains.skipped_to(author.public) - 1, 0)
        for author in authors
    ]


def gossip(to: Household, record: Record, sender: str) -> GossipVerdict:
    return to.participant.gossip._judge(TOPIC, encode_record(record), sender)


@pytest.mark.long
@pytest.mark.slow
async def test_a_flood_of_sybils_leaves_honest_listings_visible(
    both: Street, small_quota: int
) -> None:
    """Covers attack 15 in README.md: an attacker floods a cell with fake authors."""
    ann, ben, mallory = await both.start_connected("ann", "ben", "mallory")
    await ann.vouch(ben)
    lot = await ben.list()
    await eventually(lambda: ann.has_lot(lot))
    sybils = [sybil(f"sybil {number}") for number in range(200)]
    await flood(mallory, sybils)
    quotas = ann.participant.quotas
    await eventually(lambda: sum(stored_lengths(mallory, sybils)) == 2 * len(sybils))
    await eventually(lambda: sum(1 for seq in stored_lengths(ann, sybils) if seq) > 30)
    with trio.move_on_after(0.5):
        while True:
            assert quotas.held(topic_cell(HOME)) <= 2 * small_quota
            await trio.sleep(0.01)
    await eventually(lambda: quotas.held(topic_cell(HOME)) <= small_quota)
    assert ann.has_lot(lot)
    # New listings from honest users still arrive.
    another = await ben.list()
    await eventually(lambda: ann.has_lot(another))

    def count_fake_offers() -> int:
        return sum(found.author != ben.author for found in ann.participant.market.offers)

    await eventually(lambda: count_fake_offers() <= small_quota // CHAIN_WEIGHT_MIN)


@pytest.mark.long
@pytest.mark.slow
async def test_a_flood_does_not_evict_an_author_known_for_a_day(
    lane: Street, small_quota: int
) -> None:
    ann, ben, mallory = await lane.start_connected("ann", "ben", "mallory")
    lot = await ben.list()
    await eventually(lambda: ann.has_lot(lot))
    lane.pass_time(DAY_MS, ann, ben, mallory)
    sybils = [sybil(f"sybil {number}") for number in range(200)]
    await flood(mallory, sybils)
    quotas = ann.participant.quotas
    await eventually(lambda: len(quotas._forgotten) > small_quota // CHAIN_WEIGHT_MIN)
    assert ben.author not in quotas._forgotten
    another = await ben.list()
    await eventually(lambda: ann.has_lot(another))
    assert ann.has_lot(lot)


@pytest.mark.long
@pytest.mark.slow
async def test_a_flood_through_sync_cannot_fill_the_disk(both: Street, small_quota: int) -> None:
    """Covers attack 31 in README.md: an attacker syncs many long chains of fake authors."""
    ann, mallory = await both.start_connected("ann", "mallory")
    before = peak_rss()
    elsewhere = cell_at(-33.87, 151.21)
    sybils = [
        sybil(f"sybil {number}", 100, HOME if number % 2 else elsewhere, "x" * 1400)
        for number in range(30)
    ]
    await flood(mallory, sybils)
    reader, quotas = ann.participant.chains.reader, ann.participant.quotas
    await eventually(lambda: sum(stored_lengths(mallory, sybils)) == 101 * len(sybils))
    await eventually(lambda: sum(1 for seq in stored_lengths(ann, sybils) if seq) >= 2)
    with trio.move_on_after(2):
        while True:
            for author in sybils:
                assert reader.footprint(author.public).size <= UNVOUCHED_BYTES
            await trio.sleep(0.05)
    for cell in (topic_cell(HOME), topic_cell(elsewhere)):
        await eventually(lambda cell=cell: quotas.held(cell) <= small_quota)
    assert ann.participant.replication.synced_peers[mallory.network.peer_id]
    assert peak_rss() - before < 64 * MIB


@pytest.mark.slow
async def test_an_evicted_author_is_not_refetched_immediately(
    lane: Street, small_quota: int
) -> None:
    ann, mallory = await lane.start_connected("ann", "mallory")
    sybils = [sybil(f"sybil {number}") for number in range(100)]
    await flood(mallory, sybils)
    quotas = ann.participant.quotas
    await eventually(lambda: quotas._forgotten)
    gone = next(iter(quotas._forgotten))
    await eventually(lambda: ann.participant.chains.head_seq(gone) == 0)
    assert quotas.wanted_to(gone) == 0
    received = ann.participant.replication.counts.received
    await mallory.restart(ann)
    await eventually(lambda: ann.participant.replication.synced_peers)
    assert ann.participant.replication.counts.received - received < 2 * len(sybils)
    # The last arrivals are evicted a moment later.
    await eventually(lambda: quotas.held(topic_cell(HOME)) <= small_quota)


@pytest.mark.slow
async def test_a_full_quota_for_unvouched_authors_admits_only_a_limited_burst_of_new_ones(
    lane: Street, small_quota: int
) -> None:
    ann = await lane.open("ann")
    quotas = ann.participant.quotas
    for number in range(small_quota // CHAIN_WEIGHT_MIN + 1):
        await ann.participant.chains.admit(sybil(f"sybil {number}").records, SignatureCheck.RUNS)
    await eventually(lambda: quotas._forgotten)
    welcome = [author for n in range(1000) if quotas.wanted_to(author := b"%032d" % n)]
    assert len(welcome) == STRANGERS_BURST
    # An admitted author stays admitted while its chain is being fetched.
    assert all(quotas.wanted_to(author) for author in welcome)


async def test_gossip_from_many_keys_shares_one_rate_limit_and_is_never_rejected(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await ann.vouch(ben)
    said = [
        gossip(ann, sybil(f"sybil {number}").records[1], f"peer {number}")
        for number in range(GOSSIP_CROWD_BURST + 50)
    ]
    assert said.count(GossipVerdict.ACCEPT) <= GOSSIP_CROWD_BURST + 1
    assert GossipVerdict.REJECT not in said
    lot = await ben.list()
    await eventually(lambda: ann.has_lot(lot))


async def test_excess_gossip_from_a_vouched_author_is_ignored_but_not_rejected(
    lane: Street,
) -> None:
    ann = await lane.open("ann")
    loud = sybil("loud", 3 * GOSSIP_AUTHOR_BURST)
    await ann.participant.web_of_trust.vouch(loud.public, stands=True)
    said = [gossip(ann, r, f"peer {n % 9}") for n, r in enumerate(loud.records[1:])]
    assert GossipVerdict.REJECT not in said
    assert said.count(GossipVerdict.IGNORE) > GOSSIP_AUTHOR_BURST


async def test_forged_gossip_does_not_use_up_the_rate_limit_of_the_author_it_impersonates(
    lane: Street,
) -> None:
    ann = await lane.open("ann")
    friend = sybil("friend", 2)
    await ann.participant.web_of_trust.vouch(friend.public, stands=True)
    real = friend.records[1]
    for number in range(2 * GOSSIP_AUTHOR_BURST):
        forged = bytearray(encode_record(real))
        forged[2 + number % 60] ^= 1
        verdict = ann.participant.gossip._judge(TOPIC, bytes(forged), f"peer {number}")
        assert verdict is GossipVerdict.REJECT
    assert gossip(ann, real, "honest") is GossipVerdict.ACCEPT


@pytest.mark.slow
async def test_an_attackers_vouches_stop_raising_sybil_quotas_once_our_vouch_for_it_is_withdrawn(
    lane: Street,
) -> None:
    ann, mallory = await lane.start_connected("ann", "mallory")
    await ann.vouch(mallory)
    sybils = [sybil(f"sybil {number}", 80) for number in range(5)]
    for author in sybils:
        await mallory.participant.web_of_trust.vouch(author.public, stands=True)
    await flood(mallory, sybils)
    await eventually(lambda: stored_lengths(ann, sybils) == [81] * 5)
    await ann.participant.web_of_trust.vouch(mallory.author, stands=False)
    await eventually(lambda: not any(ann.participant.web_of_trust.has(s.public) for s in sybils))
    late = sybil("late", 80)
    await mallory.participant.web_of_trust.vouch(late.public, stands=True)
    await flood(mallory, [*sybils, late])
    await eventually(lambda: stored_lengths(ann, [late]) == [UNVOUCHED_ENTRIES])


async def test_a_buyer_gets_only_one_reservation_at_a_time_until_the_seller_vouches_for_them(
    lane: Street,
) -> None:
    """Covers attack 27 in README.md: throwaway identities try to tie up a seller's stock."""
    ann, ben = await lane.start_connected("ann", "ben")
    lots = [await ann.list(), await ann.list()]
    await eventually(lambda: all(ben.has_lot(lot) for lot in lots))
    trades = [(await ben.participant.trading.trade_service.propose(lot, 473)).id for lot in lots]
    for trade in trades:
        await ann.wait_for_trade(trade, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trades[0])
    with pytest.raises(RefusedError, match="one reservation at a time"):
        await ann.participant.trading.trade_service.accept(trades[1])
    assert ann.remaining(lots[1]) == 946
    # Once somebody vouches for the buyer, it may reserve more.
    await ann.vouch(ben)
    await ann.participant.trading.trade_service.accept(trades[1])
    await ben.wait_for_trade(trades[1], TradeState.CONFIRMED)


@pytest.mark.slow
async def test_an_unvouched_buyer_may_reserve_a_second_listing_once_the_first_is_handed_over(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lots = [await ann.list(), await ann.list()]
    await eventually(lambda: all(ben.has_lot(lot) for lot in lots))
    first = (await ben.participant.trading.trade_service.propose(lots[0], 473)).id
    await ann.wait_for_trade(first, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(first)
    await ann.wait_for_trade(first, TradeState.CONFIRMED)
    await ben.wait_for_trade(first, TradeState.CONFIRMED)
    await ann.participant.trading.trade_service.handover(first, ben.code(first), None)
    await ben.wait_for_trade(first, TradeState.IN_CUSTODY)
    second = (await ben.participant.trading.trade_service.propose(lots[1], 473)).id
    await ann.wait_for_trade(second, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(second)
    await ann.wait_for_trade(second, TradeState.CONFIRMED)


@pytest.mark.slow
async def test_accepting_a_trade_raises_the_buyers_storage_quota_and_settling_it_creates_trust(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    trade = (await ben.participant.trading.trade_service.propose(lot, 473)).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    # A proposal alone does not raise the quota.
    assert ann.participant.quotas.wanted_to(ben.author) <= UNVOUCHED_ENTRIES
    await ann.participant.trading.trade_service.accept(trade)
    await eventually(lambda: ann.participant.quotas.wanted_to(ben.author) > UNVOUCHED_ENTRIES)
    assert not ann.participant.web_of_trust.has(ben.author)
    for _ in range(100):
        await ben.list()
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
    await ben.participant.trading.trade_service.receive(trade, None)
    await ann.wait_for_trade(trade, TradeState.DELIVERED)
    await ann.participant.trading.trade_service.paid(trade, None)
    await ben.wait_for_trade(trade, TradeState.SETTLED)
    for one, other in ((ann, ben), (ben, ann)):
        await eventually(
            lambda one=one, other=other: one.participant.web_of_trust.has(other.author)
        )


async def test_an_id_prefix_shared_by_thousands_of_keys_gives_a_short_error_message(
    lane: Street,
) -> None:
    """Covers attack 19 in README.md: an attacker generates many keys with the same prefix."""
    ann = await lane.open("ann")
    ground = [bytes.fromhex("abcd") + b"%030d" % number for number in range(5000)]
    with pytest.raises(RefusedError) as caught:
        ann.participant.names.find("abcd", [*ground, ann.author])
    assert caught.value.hint.count("abcd") == SAME_NAME_SHOWN
    assert len(caught.value.hint) < 400
    # A long enough prefix still finds the honest key.
    assert ann.participant.names.find(ann.author.hex()[:12], [*ground, ann.author]) == ann.author


async def test_looking_up_a_name_shared_by_many_authors_fails_with_a_short_list_of_candidates(
    lane: Street,
) -> None:
    ann = await lane.open("ann")
    names, chains = ann.participant.names, ann.participant.chains
    assert names.find("Ann", chains.heads) == ann.author
    for number in range(20):
        false = Author(f"false Ann {number}")
        false.append_entry(EntryType.GENESIS, encode_payload(Genesis("ANN")), facts=(bytes(32),))
        await chains.admit(false.records, SignatureCheck.RUNS)
    with pytest.raises(RefusedError, match="21 people") as caught:
        names.find("ann", chains.heads)
    assert caught.value.hint.count(",") < SAME_NAME_SHOWN
    with pytest.raises(RefusedError, match="Could not find anyone"):
        names.find("mallory", chains.heads)


async def test_an_author_cannot_get_an_honest_peer_penalised_for_forwarding_part_of_its_chain(
    lane: Street,
) -> None:
    """If only a chain's last signature is valid, a peer must not serve just its first part."""
    ann, ben = await lane.start_connected("ann", "ben")
    sly = sybil("sly", 100)
    garbage = [
        Record(parse_entry(bytes(64) + record.entry.raw[64:]), record.salt, record.payload)
        for record in sly.records[:-1]
    ]
    sly.records[:-1] = garbage
    honest = sybil("honest", 100)
    await flood(ben, [sly, honest])
    await eventually(lambda: stored_lengths(ann, [honest]) == [UNVOUCHED_ENTRIES])
    assert stored_lengths(ann, [sly]) == [0]
    for one, other in ((ann, ben), (ben, ann)):
        assert one.network.peers()[other.network.peer_id].score == 0
    await ann.participant.web_of_trust.vouch(sly.public, stands=True)
    await eventually(lambda: stored_lengths(ann, [sly]) == [101])

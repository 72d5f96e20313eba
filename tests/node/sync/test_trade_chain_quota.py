"""Under storage quotas, trade chains evict neither users' chains nor the user's own trades.

A trade chain is a separate log for one private purchase, signed with a key of its own.
"""

from __future__ import annotations

import os
from collections.abc import AsyncIterator

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street
from tests.node.sync.test_trade_chains import advance, head, propose

from passby.ledger.entry_drafts import Draft, compose_batch
from passby.ledger.ingest import SignatureCheck
from passby.ledger.store_sqlite import MemoryStore
from passby.node.sync import _trade_chain_quota, quotas
from passby.node.sync._grants import Reason
from passby.protocol import _private_trades as wire
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.keys import SigningKey
from passby.protocol.sealed_box import BoxKey
from passby.protocol.trade import Trade, TradeState

POOL_BYTES = 16 * 1024


@pytest.fixture
async def lane(monkeypatch) -> AsyncIterator[Street]:
    monkeypatch.setattr(quotas, "CROWD_BYTES", POOL_BYTES)
    for pool in ("RESERVED_BYTES", "INCOMING_BYTES", "UNRESERVED_BYTES"):
        monkeypatch.setattr(_trade_chain_quota, pool, POOL_BYTES)
    async with street(MemoryNetworkFactory()) as opened:
        yield opened


def trade_chain(like: Trade, proposals: int = 1) -> list[Record]:
    """Return a trade chain that requests the same offers as `like`, but no seller can decrypt."""
    body, payload = like.propose.body, wire.genesis_payload(BoxKey(os.urandom(32)))
    drafts = [
        Draft(EntryType.GENESIS, facts=(os.urandom(32),), payload=payload),
        *[Draft(EntryType.PROPOSE, body.refs, body.facts, b"\x80")] * proposals,
    ]
    key, view = SigningKey(os.urandom(32)), MemoryStore().view(())
    batch = compose_batch(key, view, drafts, body.at_ms, os.urandom)
    return [appended.record for appended in batch.appended]


async def flood(household: Household, like: Trade) -> None:
    """Store many more trade chains than fit, and wait until they have been evicted."""
    chains = [trade_chain(like) for _ in range(40)]
    records = [record for chain in chains for record in chain]
    await household.participant.chains.admit(records, SignatureCheck.EACH)
    await eventually(lambda: sum(head(household, c[0].entry.author) > 0 for c in chains) <= 8)


@pytest.mark.slow
async def test_a_flood_of_trade_chains_does_not_evict_listings_or_accepted_trades(
    lane, monkeypatch
):
    monkeypatch.setattr(quotas, "STRANGERS_BURST", 0)
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    accepted = await propose(ben, ann)
    await advance(ben, ann, accepted.id, TradeState.CONFIRMED)
    await cyd.wait_for_trade(accepted.id, TradeState.CONFIRMED)
    unanswered = await propose(ben, ann)
    for household in (ann, ben, cyd):
        await flood(household, accepted)
    for household in (ann, ben, cyd):
        assert household.has_lot(accepted.legs[0].lot)
        assert household.trade(accepted.id).state is TradeState.CONFIRMED
    assert ben.trade(unanswered.id) is not None
    dan = await lane.open("dan")
    await dan.join(cyd)
    lot = await dan.list()
    await eventually(lambda: cyd.has_lot(lot))


@pytest.mark.slow
async def test_a_third_party_evicts_a_trade_chain_along_with_the_sellers_but_the_parties_keep_it(
    lane, monkeypatch
):
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    trade = await propose(ben, ann)
    await advance(ben, ann, trade.id, TradeState.CONFIRMED)
    await cyd.wait_for_trade(trade.id, TradeState.CONFIRMED)
    monkeypatch.setattr(quotas, "CROWD_BYTES", 0)
    monkeypatch.setattr(Reason.SELLER, "pool_bytes", 0)
    await ann.list()
    await eventually(lambda: not head(cyd, ann.author) and not head(cyd, trade.propose.author))
    assert ben.trade(trade.id).state is ann.trade(trade.id).state is TradeState.CONFIRMED


@pytest.mark.slow
async def test_an_overlong_trade_chain_is_truncated_but_keeps_its_proposal(lane, monkeypatch):
    monkeypatch.setattr(_trade_chain_quota, "UNRESERVED_BYTES", 2**20)
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    records = trade_chain(await propose(ben, ann), proposals=100)
    chain = records[0].entry.author
    await ben.participant.chains.admit(records, SignatureCheck.EACH)
    await eventually(lambda: head(cyd, chain) == _trade_chain_quota.ENTRIES_MAX)
    assert cyd.participant.quotas.wanted_to(chain) == _trade_chain_quota.ENTRIES_MAX
    assert cyd.trade(records[1].entry.id) is not None

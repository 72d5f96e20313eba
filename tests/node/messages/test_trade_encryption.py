"""Only the parties can read the note on a trade step, and erased text stays erased."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.ledger.entry_drafts import Draft
from passby.ledger.ingest import SignatureCheck
from passby.protocol.entry import Record
from passby.protocol.errors import RefusedError
from passby.protocol.payloads import Genesis, Note, encode_payload
from passby.protocol.trade import TradeState

WORDS = "Ring twice; the dog is friendly."


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def proposal(ann: Household, ben: Household, text: str | None) -> bytes:
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    trade = await ben.participant.trading.trade_service.propose(lot, 473, text=text)
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    return trade.id


def stored_record(household: Household, entry_id: bytes) -> Record:
    record = household.participant.chains.reader.record(entry_id)
    assert record is not None
    return record


async def test_a_proposals_note_is_readable_by_both_parties_and_nobody_else(
    lane: Street,
) -> None:
    ann, ben, eve = [await lane.open(name) for name in ("ann", "ben", "eve")]
    await ben.join(ann)
    await eve.join(ann)
    trade = await proposal(ann, ben, WORDS)
    await eventually(lambda: eve.participant.chains.reader.record(trade) is not None)
    for party in (ann, ben):
        assert party.participant.trading.trade_service.words(stored_record(party, trade)) == WORDS
    seen = stored_record(eve, trade)
    assert eve.participant.trading.trade_service.words(seen) is None
    assert seen.payload is not None
    assert b"dog" not in seen.payload
    assert b"terms" not in seen.payload


async def test_a_cancellations_note_is_readable_by_the_other_party(lane: Street) -> None:
    ann, ben = [await lane.open(name) for name in ("ann", "ben")]
    await ben.join(ann)
    trade = await proposal(ann, ben, None)
    await ann.participant.trading.trade_service.cancel(trade, WORDS)
    await ben.wait_for_trade(trade, TradeState.DECLINED)
    said = [
        ben.participant.trading.trade_service.words(r)
        for r in ben.participant.chains.reader.trade(trade)
    ]
    assert sorted(filter(None, said)) == [WORDS]


async def test_a_trade_note_is_refused_if_the_recipients_encryption_key_is_unknown(
    lane: Street, public_trades: None
) -> None:
    ann, ben = [await lane.open(name) for name in ("ann", "ben")]
    await ben.join(ann)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    genesis = stored_record(
        ben, ben.participant.chains.reader.run(ann.author, 1, 1, 10**6)[0].entry.id
    )
    await ben.participant.chains.erase(genesis.entry.id)
    with pytest.raises(RefusedError, match="hasn't published an encryption key"):
        await ben.participant.trading.trade_service.propose(lot, 473, text=WORDS)
    assert (
        await ben.participant.trading.trade_service.propose(lot, 473)
    ).state is TradeState.PROPOSED


async def test_the_payload_of_a_chains_first_entry_contains_the_public_encryption_key() -> None:
    assert encode_payload(Genesis("Ann", box=b"b" * 32)) == (
        b"\x82\xa3box\xc4 " + b"b" * 32 + b"\xa4name\xa3Ann"
    )


async def test_an_erased_listing_leaves_the_order_book_and_is_not_stored_or_served_again(
    lane: Street,
) -> None:
    ann, ben = [await lane.open(name) for name in ("ann", "ben")]
    await ben.join(ann)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    chains = ben.participant.chains
    assert await chains.erase(lot)
    assert not ben.has_lot(lot)
    assert stored_record(ben, lot).payload is None
    assert 2 in chains.reader.erased(ann.author)
    # It is neither accepted from a peer that resends it nor served to one that requests it.
    whole = stored_record(ann, lot)
    assert whole.payload is not None
    await chains.admit([whole], SignatureCheck.EACH)
    assert stored_record(ben, lot).payload is None
    assert not ben.has_lot(lot)
    eve = await lane.open("eve")
    await eve.join(ben)
    await eventually(lambda: eve.participant.chains.reader.record(lot) is not None)
    assert stored_record(eve, lot).payload is None
    assert eve.participant.chains.reader.erased(ann.author) == frozenset()
    assert not await chains.erase(b"x" * 32)


async def test_a_chain_quarantined_at_run_time_is_fetched_again(lane: Street) -> None:
    ann, ben = [await lane.open(name) for name in ("ann", "ben")]
    await ben.join(ann)
    note = Draft(200, payload=encode_payload(Note("hello")))
    for _ in range(5):
        await ann.participant.say([note])
    head = ann.participant.chains.head_seq(ann.author)
    await eventually(lambda: ben.participant.chains.head_seq(ann.author) == head)
    # Corrupt one byte of Ben's copy.
    places = [ben.store._number(ann.author) << 32 | seq for seq in (2, 4)]
    raw = "SELECT raw FROM entries WHERE place = ?"
    ben.store._all(f"UPDATE entries SET raw = ({raw}) WHERE place = ?", places)  # noqa: S608
    await ben.participant.replication._quarantine(ann.author)
    assert ben.participant.chains.head_seq(ann.author) <= head
    await eventually(lambda: ben.participant.chains.head_seq(ann.author) == head)
    assert ben.store.log(ann.author, None, 99) == ann.store.log(ann.author, None, 99)

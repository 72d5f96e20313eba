"""Attacks that strip an entry's payload, which its signature covers only by hash."""

from __future__ import annotations

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import HOME, Household, street

from passby.geo.cells import topic_cell
from passby.ledger.ingest import SignatureCheck
from passby.ledger.validation_verdicts import Duplicate
from passby.node.network.interface import GossipVerdict
from passby.protocol.entry import Record, encode_record
from passby.protocol.gossip_topics import topic_for
from passby.protocol.sync_messages import EntryCopy

TOPIC = topic_for(topic_cell(HOME))


def record_of(household: Household, seq: int) -> Record:
    found = household.participant.chains.reader.record_at(household.author, seq)
    assert found is not None
    return found


async def test_gossip_without_its_payload_is_rejected_and_does_not_hide_the_listing() -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, ben = await here.open("ann"), await here.open("ben")
        lot = await ann.list()
        genesis, offer = record_of(ann, 1), record_of(ann, 2)
        await ben.participant.chains.admit([genesis], SignatureCheck.EACH)
        stripped = encode_record(Record(offer.entry))
        judge = ben.participant.gossip._judge
        assert judge(TOPIC, stripped, "mallory") is GossipVerdict.REJECT
        assert judge(TOPIC, encode_record(offer), "ann") is GossipVerdict.ACCEPT
        await eventually(lambda: ben.has_lot(lot))


async def test_an_offer_stored_without_its_payload_is_listed_once_gossip_delivers_it() -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, ben = await here.open("ann"), await here.open("ben")
        lot = await ann.list()
        genesis, offer = record_of(ann, 1), record_of(ann, 2)
        chains = ben.participant.chains
        await chains.admit([Record(genesis.entry), Record(offer.entry)], SignatureCheck.RUNS)
        assert not ben.has_lot(lot)
        assert ben.participant.names.of(ann.author) is None
        assert ben.participant.gossip._judge(TOPIC, encode_record(offer), "ann") is (
            GossipVerdict.ACCEPT
        )
        await eventually(lambda: ben.has_lot(lot))
        # A further copy is a duplicate.
        assert ben.participant.gossip._judge(TOPIC, encode_record(offer), "ann") is (
            GossipVerdict.IGNORE
        )
        (outcome,) = await chains.admit([genesis], SignatureCheck.EACH)
        assert outcome == Duplicate(completed=True)
        assert ben.participant.names.of(ann.author) == "ann"


async def store_records(household: Household, *records: Record) -> None:
    await household.participant.chains.admit(records, SignatureCheck.RUNS)


@pytest.mark.slow
async def test_payloads_that_one_peer_stripped_are_fetched_from_another() -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, mallory, ben, cleo = [
            await here.open(name) for name in ("ann", "mallory", "ben", "cleo")
        ]
        lot = await ann.list()
        whole = [record_of(ann, 1), record_of(ann, 2)]
        stripped = [Record(record.entry) for record in whole]
        await store_records(ben, *whole)
        await store_records(mallory, *stripped)
        # The entries arrive by sync.
        await cleo.join(mallory)
        links = cleo.participant.replication._links
        await eventually(lambda: mallory.network.peer_id in links)
        asked = links[mallory.network.peer_id].asked
        await eventually(lambda: len(asked.had_not) == 2)
        assert not cleo.has_lot(lot)
        await cleo.join(ben)
        await eventually(lambda: cleo.has_lot(lot))
        assert cleo.participant.names.of(ann.author) == "ann"
        assert cleo.participant.chains.reader.lacking(0, 99) == []


async def test_a_locally_erased_payload_is_neither_requested_nor_stored() -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, ben = await here.open("ann"), await here.open("ben")
        lot = await ann.list()
        await store_records(ben, record_of(ann, 1), record_of(ann, 2))
        await ben.participant.chains.erase(lot)
        assert ben.participant.chains.reader.lacking(0, 99) == []
        await ben.join(ann)
        after = await ann.list()
        await eventually(lambda: ben.has_lot(after))
        await store_records(ben, record_of(ann, 2))
        found = ben.participant.chains.reader.record(lot)
        assert found is not None
        assert found.payload is None


@pytest.mark.slow
async def test_a_peer_that_erased_a_payload_responds_that_it_has_none() -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, ben, cleo = [await here.open(name) for name in ("ann", "ben", "cleo")]
        lot = await ann.list()
        await store_records(ben, record_of(ann, 1), record_of(ann, 2))
        await ben.participant.chains.erase(lot)
        await store_records(cleo, record_of(ann, 1), Record(record_of(ann, 2).entry))
        await cleo.join(ben)
        links = cleo.participant.replication._links
        await eventually(lambda: ben.network.peer_id in links)
        asked = links[ben.network.peer_id].asked
        await eventually(lambda: asked.had_not == {lot})


@pytest.mark.slow
async def test_a_payload_that_does_not_match_its_hash_penalises_the_sender() -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, mallory, cleo = [await here.open(name) for name in ("ann", "mallory", "cleo")]
        lot = await ann.list()
        await store_records(cleo, record_of(ann, 1), Record(record_of(ann, 2).entry))
        refill = mallory.participant.replication._refill
        refill.copies = lambda ids: [
            EntryCopy(each, bytes(64), b"s" * 16 + b"\x80") for each in ids
        ]  # type: ignore[method-assign]  # a liar
        await cleo.join(mallory)
        await eventually(
            lambda: (
                (found := cleo.network.peers().get(mallory.network.peer_id)) is not None
                and found.score < 0
            )
        )
        assert not cleo.has_lot(lot)

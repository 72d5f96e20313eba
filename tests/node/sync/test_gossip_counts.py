"""Each gossip message is counted under the reason for its verdict."""

from __future__ import annotations

import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street

from passby.node.network.counts import GossipResult
from passby.protocol.entry import encode_record
from passby.protocol.gossip_topics import topic_for


async def test_duplicates_and_rejects_are_counted_separately(autojump_clock: object) -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, ben = await here.open("ann"), await here.open("ben")
        await ben.join(ann)
        await trio.sleep(2)
        lot = await ann.list()
        await eventually(lambda: ben.has_lot(lot))
        counts = ben.network.gate.counts
        counts.gossip_received.clear()
        chains = ann.participant.chains
        record = chains.reader.record_at(ann.author, chains.head_seq(ann.author))
        assert record is not None
        topic = topic_for(ann.participant.location_privacy.topic)
        await ann.network.publish(topic, encode_record(record))
        await ann.network.publish(topic, b"\xff not a record")
        await trio.sleep(2)
    assert counts.gossip_received == {GossipResult.DUPLICATE: 1, GossipResult.REJECTED: 1}
    assert counts.gossip_rejects.total() == 1

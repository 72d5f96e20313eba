"""Choosing the peer from which a chain is followed, on the in-memory network."""

from __future__ import annotations

import math

import pytest
import trio
import trio.testing
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, street

from passby.ledger.sync_events import Wanted
from passby.node.lab.simulate.memory_stream import MemoryStream, NetworkFaults
from passby.node.network.interface import PeerId
from passby.node.storage.limits import SYNC_STALL_S


@pytest.mark.long
@pytest.mark.slow
async def test_a_node_switches_to_syncing_a_chain_from_the_peer_that_delivers_it_soonest() -> None:
    maker = MemoryNetworkFactory()
    maker.world.air.weather = NetworkFaults(delay_s=(0.4, 0.4), loss=1)
    async with street(maker) as here:
        ann, ben, cat, dan = [await here.open(name) for name in ("ann", "ben", "cat", "dan")]
        await ben.join(ann)
        await cat.join(ben)
        await dan.join(cat)
        await dan.vouch(ann)
        lot = await ann.list()
        await eventually(lambda: dan.has_lot(lot))
        at = dan.participant.replication.eager.at
        await eventually(lambda: at.get(ann.author) == cat.network.peer_id)
        await dan.join(ben)
        with trio.fail_after(60):
            while at.get(ann.author) != ben.network.peer_id:
                lot = await ann.list()
                await trio.sleep(0.1)
        await eventually(lambda: dan.has_lot(lot))


@pytest.mark.slow
async def test_a_peer_that_trickles_a_chain_is_replaced_as_its_source(
    autojump_clock: trio.testing.MockClock,
) -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, ben, cat, dan = [await here.open(name) for name in ("ann", "ben", "cat", "dan")]
        await ben.join(ann)
        await cat.join(ann)
        for who in (ben, cat, dan):
            await who.vouch(ann)
        for _ in range(100):
            lot = await ann.list()
        await eventually(lambda: ben.has_lot(lot) and cat.has_lot(lot))
        trickles = Trickle(cat)
        await dan.join(cat)
        here.nursery.start_soon(trickles.run, dan)
        await eventually(lambda: dan.participant.chains.head_seq(ann.author) > 1)
        await dan.join(ben)
        await eventually(lambda: dan.has_lot(lot))
        at = dan.participant.replication.eager.at
        assert at[ann.author] == ben.network.peer_id


class Trickle:
    """Makes a node forward entries slowly, one at a time."""

    EVERY_S = 0.6

    def __init__(self, who: Household) -> None:
        self._who = who
        chains = who.participant.chains
        packed_run = chains.packed_run
        chains.packed_run = lambda author, seq, _to_seq, size: packed_run(author, seq, seq, size)  # type: ignore[method-assign]

    async def run(self, to: Household) -> None:
        """Release one entry every EVERY_S."""
        links = self._who.participant.replication._links
        await eventually(lambda: to.network.peer_id in links)
        link = links[to.network.peer_id]
        next_wanted, last_s = link.session.next_wanted, -math.inf

        def throttled_next_wanted() -> Wanted | None:
            nonlocal last_s
            if trio.current_time() < last_s + self.EVERY_S:
                return None
            last_s = trio.current_time()
            return next_wanted()

        link.session.next_wanted = throttled_next_wanted  # type: ignore[method-assign]
        while True:
            await trio.sleep(self.EVERY_S)
            link.ring()


@pytest.mark.slow
async def test_a_peer_that_was_stalled_during_a_request_is_asked_again(
    monkeypatch: pytest.MonkeyPatch, autojump_clock: trio.testing.MockClock
) -> None:
    maker = MemoryNetworkFactory()
    # All gossip is lost, so entries arrive only by sync.
    maker.world.air.weather = NetworkFaults(delay_s=(0.02, 0.02), loss=1)
    async with street(maker) as here:
        ann, ben, cat, dan = [await here.open(name) for name in ("ann", "ben", "cat", "dan")]
        await ben.join(ann)
        await cat.join(ann)
        lot = await ann.list()
        await eventually(lambda: ben.has_lot(lot) and cat.has_lot(lot))
        stopped: dict[MemoryStream, PeerId] = {}
        receive_some = MemoryStream.receive_some

        async def receive_late(stream: MemoryStream, size: int) -> bytes:
            data = await receive_some(stream, size)
            while stream in stopped:
                await trio.sleep(0.05)
                if stream not in stopped:
                    # Read everything that arrived in the meantime at once, as from a socket.
                    with trio.move_on_after(0.001):
                        while True:
                            data += await receive_some(stream, size - len(data))
            return data

        monkeypatch.setattr(MemoryStream, "receive_some", receive_late)
        await dan.join(ben, cat)
        await eventually(lambda: dan.has_lot(lot))
        await trio.sleep(5)
        for who in (ben, cat):
            stream = who.participant.replication._links[dan.network.peer_id].stream
            assert isinstance(stream, MemoryStream)
            stopped[stream] = who.network.peer_id
        lot = await ann.list()
        at = dan.participant.replication.eager.at
        await eventually(lambda: ann.author in at)
        # Dan, who vouches for nobody, has requested a range. The other peer announces it but sends
        # nothing.
        asked = at[ann.author]
        await trio.sleep(2 * SYNC_STALL_S)
        for stream, peer in list(stopped.items()):
            if peer == asked:
                del stopped[stream]
        await eventually(lambda: dan.has_lot(lot))

"""The lag behind a peer counts the entries that it has announced and this node lacks."""

from __future__ import annotations

import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street


async def test_the_lag_shows_a_backlog_until_it_is_fetched(autojump_clock: object) -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, ben = await here.open("ann"), await here.open("ben")
        await ben.join(ann)
        lot = await ann.list()
        await eventually(lambda: ben.has_lot(lot))
        await ben.network.disconnect(ann.network.peer_id)
        await ann.network.disconnect(ben.network.peer_id)
        for _ in range(7):
            lot = await ann.list()
        lags = []

        class Sampler(trio.abc.Instrument):
            def after_task_step(self, task: trio.lowlevel.Task) -> None:
                lags.append(ben.participant.replication.entries_behind(ann.network.peer_id))

        trio.lowlevel.add_instrument(sampler := Sampler())
        await ben.join(ann)
        await eventually(lambda: ben.has_lot(lot))
        trio.lowlevel.remove_instrument(sampler)
        assert max(lags) == 7
        assert ben.participant.replication.entries_behind(ann.network.peer_id) == 0

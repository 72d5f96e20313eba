"""A seller who forks cannot sell one listing to two buyers who trust the same honest witnesses."""

from __future__ import annotations

import random
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest
import trio

from passby.ledger.witness_policy import k_of
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.lab.simulate.node_cluster import SimulatedCluster, SimulatedNode, simulate
from passby.protocol.errors import LocalError
from passby.protocol.trade import TradeState

pytestmark = pytest.mark.slow

BAD_DAY = NetworkFaults(delay_s=(0.005, 0.3), loss=0.1, duplication=0.05, stream_break=0.005)
SEEDS = range(14, 54)
RUNS_MIN = 6


async def sell(seller: SimulatedNode, buyer: SimulatedNode, lot: bytes) -> bytes:
    """Have the buyer order the whole listing and the seller accept. Return the trade."""
    trade = await buyer.participant.trading.trade_service.propose(lot, None, respond_within_s=600)
    with trio.fail_after(60):
        while True:
            with suppress(LocalError):
                await seller.participant.trading.trade_service.accept(trade.id)
                return trade.id
            await trio.sleep(0.25)


async def two_histories(seed: int, dice: random.Random) -> list[bool]:
    """Sell one listing on both forks under changing partitions. Return which buyers confirmed."""
    world = MemoryWorld(seed, BAD_DAY)
    count = dice.randrange(3, 6)
    village = SimulatedCluster(world, dice, 4 + count)
    liar, again, one, other = village.villagers[:4]
    witnesses = village.villagers[4:]

    async def part() -> None:
        """Partition the network, putting each witness on either side or on neither."""
        sides = [[liar.name, one.name], [again.name, other.name], []]
        for witness in witnesses:
            dice.choice(sides).append(witness.name)
        world.partition(sides)
        for witness in witnesses:
            with suppress(LocalError):
                await again.join(witness)

    async with trio.open_nursery() as nursery:
        for villager in (liar, one, other, *witnesses):
            await villager.start(nursery)
        keys = [witness.participant.own_witness.verifier for witness in witnesses]
        policy = k_of(count // 2 + 1, keys)
        for buyer in (one, other):
            buyer.participant.quorum._read_policy = lambda: policy
            await buyer.join(liar, *witnesses)
        for witness in witnesses:
            await witness.join(liar)
        lot = await liar.offer("sold twice")
        with trio.fail_after(60):
            while not all(lot in b.participant.market.offers for b in (one, other)):  # noqa: ASYNC110  # virtual time
                await trio.sleep(0.25)
        again.key, again.store = liar.key, liar.store.twin()
        world.partition([[liar.name, one.name], [again.name, other.name]])
        await again.start(nursery)
        await again.join(other)
        trades = [await sell(liar, one, lot), await sell(again, other, lot)]
        for _ in range(8):
            await part()
            await trio.sleep(dice.uniform(1, 20))
        world.heal()
        await trio.sleep(60)
        ends = [
            b.participant.trading.trade_service.trade(t)
            for b, t in zip((one, other), trades, strict=True)
        ]
        nursery.cancel_scope.cancel()
    assert all(end.confirms or end.state is TradeState.RESERVED for end in ends)
    return [bool(end.confirms) for end in ends]


@pytest.fixture(autouse=True)
def no_threads(monkeypatch: pytest.MonkeyPatch) -> None:
    """Run thread work inline, because virtual time does not wait for threads."""

    async def run_sync(work: Callable[..., Any], *given: Any) -> Any:
        await trio.lowlevel.checkpoint()
        return work(*given)

    monkeypatch.setattr(trio.to_thread, "run_sync", run_sync)


@pytest.mark.long
def test_a_seller_who_forks_never_gets_both_buyers_to_confirm() -> None:
    found = []
    for seed in SEEDS:
        found.append(simulate(seed, lambda dice, s=seed: two_histories(s, dice)))
        assert sum(found[-1]) <= 1
        # The check is not vacuous: a buyer on the witnesses' side of the partition does confirm.
        if len(found) >= RUNS_MIN and [True, False] in found and [False, True] in found:
            return
    pytest.fail(f"one of the buyers never confirmed: {found}")

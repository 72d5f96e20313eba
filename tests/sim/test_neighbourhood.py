"""Deterministic simulation of twenty real nodes on an unreliable network, in virtual time."""

from __future__ import annotations

import random
from functools import cache
from hashlib import sha256

import pytest
import trio

from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.lab.simulate.node_cluster import SimulatedCluster, simulate
from passby.protocol.errors import RefusedError

SIZE = 20
STORM = NetworkFaults(delay_s=(0.005, 0.2), loss=0.1, duplication=0.05, stream_break=0.002)


class TrafficDigest:
    """A hash over everything that crossed the network, in order."""

    def __init__(self) -> None:
        self.digest = sha256()
        self.lines = 0

    def __call__(self, at_s: float, what: str, source: str, target: str, size: int) -> None:
        self.digest.update(f"{at_s:.9f} {what} {source} {target} {size}\n".encode())
        self.lines += 1


async def storm(
    seed: int, dice: random.Random, diary: TrafficDigest
) -> tuple[SimulatedCluster, set[bytes]]:
    """Publish offers during packet loss, a partition and a crash, then wait for convergence."""
    world = MemoryWorld(seed, STORM, diary)
    village = SimulatedCluster(world, dice, SIZE)
    acknowledged: set[bytes] = set()

    async def chatter(rounds: int) -> None:
        for turn in range(rounds):
            for villager in dice.sample(village.villagers, 6):
                if not villager.scope.cancel_called:
                    acknowledged.add(await villager.offer(f"thing {turn}"))
            await trio.sleep(dice.uniform(0.1, 1.0))

    async with trio.open_nursery() as nursery:
        await village.settle(nursery, degree=3)
        await chatter(4)
        names = [villager.name for villager in village.villagers]
        world.partition([names[: SIZE // 2], names[SIZE // 2 :]])
        await chatter(4)
        victim = dice.choice(village.villagers)
        acknowledged.add(await victim.offer("said just before the crash"))
        victim.crash()
        await chatter(3)
        assert not village.converged()
        world.heal()
        await victim.start(nursery)
        others = [villager for villager in village.villagers if villager is not victim]
        await victim.join(*dice.sample(others, 2))
        await chatter(2)
        await village.until_converged(within_s=180)
        nursery.cancel_scope.cancel()
    return village, acknowledged


@cache  # two tests share one run
def play(seed: int) -> tuple[SimulatedCluster, set[bytes], TrafficDigest]:
    diary = TrafficDigest()

    async def scenario(dice: random.Random) -> tuple[SimulatedCluster, set[bytes]]:
        return await storm(seed, dice, diary)

    village, acknowledged = simulate(seed, scenario)
    return village, acknowledged, diary


@pytest.mark.long
@pytest.mark.slow
def test_twenty_nodes_converge_after_loss_a_partition_and_a_crash() -> None:
    village, acknowledged, _ = play(seed=7)
    assert village.converged()
    for villager in village.villagers:
        held = {
            record.entry.id
            for author, head in villager.store.heads()
            for record in villager.store.log(author, None, head.seq)
        }
        assert acknowledged <= held
        assert not villager.store.frozen()


@pytest.mark.long
@pytest.mark.slow
def test_the_same_seed_gives_the_same_trace() -> None:
    first, _, diary = play(seed=7)
    second, _, again = play.__wrapped__(seed=7)
    assert first is not second
    assert diary.lines == again.lines > 3_000
    assert diary.digest.hexdigest() == again.digest.hexdigest()
    assert first.villagers[0].heads() == second.villagers[0].heads()


@pytest.mark.slow
def test_a_node_with_a_skewed_clock_signs_nothing_until_the_user_accepts_the_clock() -> None:
    async def scenario(dice: random.Random) -> None:
        village = SimulatedCluster(MemoryWorld(3), dice, 4)
        village.villagers[3].skew_ms = 3 * 3_600_000
        late = village.villagers[3]
        async with trio.open_nursery() as nursery:
            for villager in village.villagers:
                await villager.start(nursery)
            one, two, three = village.villagers[:3]
            await two.join(one)
            await three.join(one, two)
            await late.join(one, two, three)
            await trio.sleep(5)
            said = late.store.head(late.key.public)
            with pytest.raises(RefusedError, match="3 h ahead of the neighbours'") as refused:
                await late.offer("a thing from the future")
            assert "passby doctor --accept-clock" in refused.value.hint
            assert late.store.head(late.key.public) == said
            await one.offer("a thing of today")
            late.participant.chains.clock_guard.accept()
            await late.offer("a thing from the future, on purpose")
            nursery.cancel_scope.cancel()

    simulate(5, scenario)

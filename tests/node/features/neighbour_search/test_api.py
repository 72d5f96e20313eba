"""The neighbour search status when a peer never finishes syncing, on virtual time."""

from __future__ import annotations

import random
from pathlib import Path

import trio
from tests.node.features.community_node.town import Machine, simulated_test

from passby.node.lab.simulate.memory_network import MemoryWorld, NetworkFaults
from passby.node.lab.simulate.node_cluster import deterministic_patches, simulate
from passby.node.lab.simulate.random_trading import VirtualHome


def test_a_sync_that_never_ends_is_reported_as_stalled(tmp_path: Path) -> None:
    async def play(dice: random.Random) -> None:
        world = MemoryWorld(1, NetworkFaults((0.005, 0.05)))
        silent = world.node("silent")
        with deterministic_patches(dice):
            async with silent.run(), trio.open_nursery() as nursery:
                anna = VirtualHome("Anna", tmp_path, world, dice, nursery)
                await anna.start()
                await silent.connect((await anna.ask("GET", "/v1/id", {}))["addresses"][0])
                for wait_s, situation in ((1, "syncing"), (30, "syncing"), (30, "stalled")):
                    await trio.sleep(wait_s)
                    report = await anna.ask("GET", "/v1/neighbour-search", {})
                    assert report["situation"] == situation
                assert "taking longer than usual" in report["text"]
                await anna.stop()
                nursery.cancel_scope.cancel()

    simulate(1, play)


@simulated_test
async def test_open_pages_are_told_when_a_first_sync_starts_stalls_and_ends(town) -> None:
    anna = await Machine(town, town.folder / "Anna", "80").start()
    town.nursery.start_soon(anna.service.tasks["the progress of the neighbour search"])
    await trio.sleep(600)
    events, silent = anna.node.events.listen(), town.world.node("silent")

    async def count_events_in(seconds: int) -> int:
        count = 0
        with trio.move_on_after(seconds):
            async for event in events:
                count += event["kind"] == "neighbour-search"
        return count

    async with silent.run():
        await silent.connect(anna.node.network.addresses()[0])
        assert [await count_events_in(seconds) for seconds in (2, 40, 10, 20)] == [1, 0, 1, 0]
        await silent.disconnect(anna.peer)
        assert await count_events_in(2) == 1

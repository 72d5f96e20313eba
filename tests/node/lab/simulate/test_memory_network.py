"""The in-memory network's own features: faults, partitions, crashes and determinism."""

from __future__ import annotations

import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest
import trio
from hypothesis import given, settings
from hypothesis import strategies as st
from tests.node.networks import RecordingValidator, echo, read_all

from passby.node.lab.simulate.memory_network import MemoryNetwork, MemoryWorld
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.lab.simulate.node_cluster import simulate
from passby.node.network import limits
from passby.node.network.interface import PeerId, Stream
from passby.protocol.errors import Code, RemoteError

TOPIC = "passby/test"
ECHO = "/passby/test-echo/1"
STORM = NetworkFaults(loss=0.2, duplication=0.2, stream_break=0.02)


@asynccontextmanager
async def ring(world: MemoryWorld, count: int) -> AsyncIterator[dict[PeerId, MemoryNetwork]]:
    """Run nodes connected in a ring, each subscribed to gossip and serving an echo."""
    nodes = {f"n{i}": world.node(f"n{i}") for i in range(count)}
    stop = trio.Event()

    async def run_node(node: MemoryNetwork, task_status: trio.TaskStatus[None]) -> None:
        async with node.run():
            await node.subscribe(TOPIC)
            task_status.started()
            await stop.wait()

    async with trio.open_nursery() as nursery:
        for node in nodes.values():
            node.on_gossip(RecordingValidator())
            node.handle(ECHO, echo)
            await nursery.start(run_node, node)
        for i, node in enumerate(nodes.values()):
            await node.connect(nodes[f"n{(i + 1) % count}"].addresses()[0])
        yield nodes
        stop.set()


def received_gossip(node: MemoryNetwork) -> list[bytes]:
    assert isinstance(node._judge, RecordingValidator)
    return node._judge.data()


def story_of(seed: int) -> list[tuple[object, ...]]:
    """Simulate gossip, a partition and a stream on a faulty network. Return the event trace."""
    trace: list[tuple[object, ...]] = []

    async def story(dice: random.Random) -> None:
        world = MemoryWorld(seed, STORM, lambda *line: trace.append(line))
        async with ring(world, 6) as nodes:
            for n in range(20):
                await nodes[f"n{dice.randrange(6)}"].publish(TOPIC, b"%d" % n)
                await trio.sleep(dice.random())
                if n == 5:
                    world.partition([{"n0", "n1"}, {"n2", "n3", "n4", "n5"}])
                if n == 10:
                    world.heal()
            await trio.sleep(200)
            stream = None
            try:
                stream = await nodes["n0"].open_stream("n1", ECHO)
                await stream.send_all(bytes(100_000))
                await stream.close()
                await read_all(stream)
            except RemoteError as error:
                trace.append((str(error),))

    simulate(seed, story)
    return trace


@pytest.mark.slow
@settings(max_examples=5)
@given(st.integers(0, 2**32))
def test_the_same_seed_gives_the_same_run(seed: int) -> None:
    first = story_of(seed)
    assert len(first) > 20
    assert story_of(seed) == first


def test_different_seeds_give_different_network_event_traces() -> None:
    assert story_of(1) != story_of(2)


def test_a_partition_breaks_streams_and_peers_reconnect_when_it_ends() -> None:
    async def story(_: random.Random) -> None:
        world = MemoryWorld(1)
        async with ring(world, 4) as nodes:
            stream = await nodes["n0"].open_stream("n1", ECHO)
            world.partition([{"n0"}])
            assert nodes["n0"].peers() == {}
            for attempt in (stream.receive_some(), stream.send_all(b"x")):
                with pytest.raises(RemoteError) as caught:
                    await attempt
                assert (caught.value.code, caught.value.penalty) == (Code.GONE, 0)
            await nodes["n0"].publish(TOPIC, b"alone")
            await nodes["n2"].publish(TOPIC, b"the others")
            await trio.sleep(60)
            assert received_gossip(nodes["n0"]) == []
            assert received_gossip(nodes["n1"]) == received_gossip(nodes["n3"]) == [b"the others"]
            world.heal()
            await trio.sleep(2 * limits.REDIAL_MAX_S)
            assert set(nodes["n0"].peers()) == {"n1", "n3"}

    simulate(1, story)


def test_a_crashed_node_disconnects_and_is_redialled_after_it_restarts() -> None:
    async def story(_: random.Random) -> None:
        world = MemoryWorld(1)
        async with ring(world, 3) as nodes:
            stream = await nodes["n1"].open_stream("n2", ECHO)
            world.crash("n2")
            with pytest.raises(RemoteError):
                await stream.receive_some()
            assert set(nodes["n0"].peers()) == {"n1"}
            async with world.node("n2").run():
                await trio.sleep(2 * limits.REDIAL_MAX_S)
                assert set(nodes["n1"].peers()) == {"n0", "n2"}

    simulate(1, story)


def test_lost_gossip_never_arrives_and_duplicated_gossip_arrives_once() -> None:
    async def story(_: random.Random) -> None:
        deaf = MemoryWorld(1, NetworkFaults(loss=1.0))
        async with ring(deaf, 3) as nodes:
            await nodes["n0"].publish(TOPIC, b"news")
            await trio.sleep(1)
            assert received_gossip(nodes["n1"]) == received_gossip(nodes["n2"]) == []
        twice = MemoryWorld(1, NetworkFaults(duplication=1.0))
        async with ring(twice, 3) as nodes:
            await nodes["n0"].publish(TOPIC, b"news")
            await trio.sleep(1)
            assert received_gossip(nodes["n1"]) == received_gossip(nodes["n2"]) == [b"news"]

    simulate(1, story)


def test_gossip_can_be_reordered_but_streams_cannot() -> None:
    async def story(_: random.Random) -> None:
        world = MemoryWorld(1, NetworkFaults(delay_s=(0.001, 1.0)))
        async with ring(world, 3) as nodes:
            sent = [b"%03d" % n for n in range(50)]
            for data in sent:
                await nodes["n0"].publish(TOPIC, data)
            stream = await nodes["n0"].open_stream("n1", ECHO)
            for data in sent:
                await stream.send_all(data)
            await stream.close()
            assert await read_all(stream) == b"".join(sent)
            await trio.sleep(10)
            assert received_gossip(nodes["n1"]) != sent
            assert sorted(received_gossip(nodes["n1"])) == sent

    simulate(1, story)


def test_a_stream_to_a_peer_that_never_reads_eventually_fails() -> None:
    async def story(_: random.Random) -> None:
        world = MemoryWorld(1)

        async def never_read(_: Stream) -> None:
            await trio.sleep_forever()

        async with ring(world, 2) as nodes:
            nodes["n1"].handle("/deaf", never_read)
            stream = await nodes["n0"].open_stream("n1", "/deaf")
            with pytest.raises(RemoteError):
                await stream.send_all(bytes(1 << 20))

    simulate(1, story)

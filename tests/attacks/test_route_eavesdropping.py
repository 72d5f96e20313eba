"""A peer inspects all of a traveller's traffic, trying to learn the route."""

from __future__ import annotations

import random

import pytest
import trio

from passby.geo.cells import centre_of, topic_cell
from passby.geo.route_corridor import farthest_m, topics_along
from passby.node.features.rides.ride import SPEED_KM_H, Ride, Vehicle
from passby.node.features.rides.ride_planner import Rides
from passby.node.lab.simulate.memory_network import MemoryNetwork, MemoryWorld
from passby.node.lab.simulate.memory_stream import MemoryStream
from passby.node.lab.simulate.node_cluster import EPOCH_MS, HOME, SimulatedCluster, simulate

HOUR_MS = 3_600_000
LATITUDE, LONGITUDE = centre_of(HOME)
PAST_THE_LOTS = ((LATITUDE, LONGITUDE - 0.01), (LATITUDE, LONGITUDE + 0.005))
ELSEWHERE = ((LATITUDE, LONGITUDE - 0.06), (LATITUDE, LONGITUDE - 0.045))


def captured_traffic(
    places: tuple[tuple[float, float], ...], patch: pytest.MonkeyPatch
) -> tuple[list[bytes], int]:
    """Simulate a route. Return the traveller's outgoing traffic and how many offers it matched."""
    sent: list[bytes] = []
    send_all, publish = MemoryStream.send_all, MemoryNetwork.publish

    async def scenario(dice: random.Random) -> int:
        village = SimulatedCluster(MemoryWorld(3), dice, 3)
        passer, *others = village.villagers

        async def listening(stream: MemoryStream, data: bytes) -> None:
            if stream in [each for link in passer.network.links.values() for each in link.streams]:
                sent.append(bytes(data))
            await send_all(stream, data)

        async def recording_publish(network: MemoryNetwork, topic: str, data: bytes) -> None:
            if network is passer.network:
                sent.append(topic.encode() + data)
            await publish(network, topic, data)

        patch.setattr(MemoryStream, "send_all", listening)
        patch.setattr(MemoryNetwork, "publish", recording_publish)
        async with trio.open_nursery() as nursery:
            await village.settle(nursery, 2)
            participant = passer.participant
            rides = Rides(None, participant.market, passer.key.public, participant.clock)
            rides.on_topics(participant.followed_chains.travel)
            ride = rides.add(Ride(places=places, depart_ms=EPOCH_MS + HOUR_MS))
            for other in others:
                for number in range(3):
                    await other.offer(f"thing {number}")
                    await trio.sleep(2)
            await trio.sleep(30)
            found = len(rides.stops(ride, 10))
            nursery.cancel_scope.cancel()
        return found

    found = simulate(9, scenario)
    patch.undo()
    return sent, found


@pytest.mark.slow
def test_two_routes_through_the_same_gossip_topics_produce_identical_outgoing_traffic(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    topics = [
        topics_along(Ride(places=places).way(), farthest_m(300, SPEED_KM_H[Vehicle.CAR]))
        for places in (PAST_THE_LOTS, ELSEWHERE)
    ]
    assert topics[0] == topics[1]
    assert topic_cell(HOME) in topics[0]
    one, stops = captured_traffic(PAST_THE_LOTS, monkeypatch)
    other, none = captured_traffic(ELSEWHERE, monkeypatch)
    assert stops == 6
    assert none == 0
    assert len(one) > 10
    assert one == other

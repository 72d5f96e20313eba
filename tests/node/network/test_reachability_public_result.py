"""How `Reachability` combines AutoNAT results with its own tests."""

from __future__ import annotations

from ipaddress import ip_address

import trio
from tests.node.net_libp2p.test_relay import new_network, relayed, running

from passby.node.network.reachability import Reachability, ReachResult

REACHED = ReachResult(ip_address("80.9.0.2"), 4411, reached=True)


async def test_without_peers_the_autonat_result_decides_reachability_until_cleared() -> None:
    network = new_network("node")
    async with running(network):
        reachability = Reachability(network)
        reachability.retest_publicly = trio.lowlevel.checkpoint
        reachability.set_public_result(REACHED)
        assert await reachability.ask() == REACHED
        assert reachability.outside([]) == [f"/ip4/80.9.0.2/tcp/4411/p2p/{network.peer_id}"]

        reachability.set_public_result(None)
        assert reachability.outside([]) == []
        assert (await reachability.ask()).reached is None


async def test_a_relays_port_is_not_mistaken_for_the_listening_port() -> None:
    async with relayed() as (_relay, hidden, _other):
        assert Reachability(hidden).port(4) == 0

"""`passby doctor` may ask for a reachability test while the automatic one is running."""

import trio
from tests.node.networks import Libp2pNetworkFactory
from tests.node.street import street


async def test_concurrent_reachability_checks_return_the_same_result(monkeypatch):
    async with street(Libp2pNetworkFactory()) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        reachability, results, probe = ann.participant.reachability, [], ben.network.probe

        async def slow_probe(address):
            await trio.sleep(0.2)
            await probe(address)

        async def ask():
            results.append((await reachability.ask()).reached)

        monkeypatch.setattr(reachability, "_is_private", lambda _address: False)
        monkeypatch.setattr(ben.network, "probe", slow_probe)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(ask)
            nursery.start_soon(ask)
    assert results[0] is not None
    assert results[0] == results[1]

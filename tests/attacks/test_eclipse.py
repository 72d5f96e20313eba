"""Eclipse attacks by many peer ids in few subnets, over real TCP on loopback."""

from __future__ import annotations

from contextlib import AsyncExitStack

import pytest
from tests.node.network.test_peer_selection import Node, make_node, running
from tests.node.networks import eventually

from passby.node.network import limits
from passby.node.network.interface import Stream
from passby.node.network.peer_exchange import EXCHANGE_PROTOCOL
from passby.protocol.codec import encode_uvarint
from passby.protocol.discovery_messages import encode_peers_told

pytestmark = pytest.mark.slow

LIARS = 6


def advertise_accomplices(liar: Node, gang: list[str]) -> None:
    """Make a malicious peer return only its accomplices in peer exchange."""

    async def respond(stream: Stream) -> None:
        packed = encode_peers_told(gang)
        await stream.send_all(encode_uvarint(len(packed)) + packed)

    liar.network.handle(EXCHANGE_PROTOCOL, respond)


async def test_attackers_in_one_subnet_cannot_keep_a_node_from_honest_peers(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("passby.node.network.peer_selection.NEIGHBOURS_WANTED", LIARS)
    victim = make_node("victim")
    gang = [make_node(f"liar {n}", "127.0.66.1") for n in range(LIARS)]
    honest = [make_node(f"honest {n}", f"127.0.{n + 1}.1") for n in range(2)]
    async with running(victim, *gang, *honest):
        told = [node.address for node in gang]
        for liar in gang:
            advertise_accomplices(liar, told)
            await liar.network.connect(victim.address, keep=False)
        await eventually(lambda: len(victim.network.peers()) == LIARS)
        # The honest peers were seen once, long ago, and the attackers are advertised constantly.
        for node in honest:
            victim.known.tell(node.peer_id, [node.address], "friend")
        for _ in range(LIARS + len(honest)):
            await victim.seeking.look()
        assert {node.peer_id for node in honest} <= victim.network.peers().keys()


async def test_a_node_restarted_among_attackers_reconnects_to_its_saved_honest_peers(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("passby.node.network.peer_selection.ANCHOR_AFTER_S", 0)
    victim = make_node("victim")
    gang = [make_node(f"liar {n}", "127.0.66.1") for n in range(LIARS)]
    honest = [make_node(f"honest {n}", f"127.0.{n + 1}.1") for n in range(limits.ANCHORS)]
    async with AsyncExitStack() as stack:
        await stack.enter_async_context(running(*gang, *honest))
        async with running(victim):
            for node in honest:
                await victim.network.connect(node.address, keep=False)
            await victim.seeking.look()
            for liar in gang:
                advertise_accomplices(liar, [node.address for node in gang])
                await victim.network.connect(liar.address, keep=False)
            await victim.seeking.look()
        # No attacker became an anchor (a peer saved for reconnecting after a restart), because the
        # attackers came later and from one subnet.
        anchors = victim.known.anchors
        assert {one.peer for one in anchors} == {node.peer_id for node in honest}
        again = make_node("victim")
        again.known.set_anchors(anchors)
        async with running(again):
            for liar in gang:
                await liar.network.connect(again.address, keep=False)
            for anchor in again.known.anchors:
                await again.seeking._dial(anchor)
            assert {node.peer_id for node in honest} <= again.network.peers().keys()

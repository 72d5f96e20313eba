"""Attacks on travellers' privacy: no traffic may link an anonymous device to its owner."""

from __future__ import annotations

import base64
from collections.abc import Iterator

import pytest
import trio
from tests.attacks.tap import Tap, TappedNetworkFactory
from tests.node.networks import (
    Libp2pNetworkFactory,
    MemoryNetworkFactory,
    NetworkFactory,
    eventually,
)
from tests.node.street import Household, street

from passby.node.api.messages import MessagesApi
from passby.node.participant import PrivateData
from passby.protocol.trade import TradeState

MAKERS: list[type[MemoryNetworkFactory] | type[Libp2pNetworkFactory]] = [
    MemoryNetworkFactory,
    Libp2pNetworkFactory,
]


def encodings_of(secret: bytes) -> Iterator[bytes]:
    """Yield a byte string in each binary and text encoding that it could appear in."""
    yield secret
    yield secret.hex().encode()
    yield base64.b64encode(secret)[: len(secret) * 4 // 3]
    yield base64.urlsafe_b64encode(secret)[: len(secret) * 4 // 3]


def identifiers_of(who: Household) -> Iterator[bytes]:
    """Yield the byte strings that identify a device or its owner.

    The chain's key is excluded, because any peer that learns of a chain requests it by that key.
    """
    identity = who.participant.identity
    for secret in (
        who.root.public,
        identity.box.public,
        identity.certificate[:64],
        bytes(identity.witness.verifier.public),
    ):
        yield from encodings_of(secret)
    yield who.network.peer_id.encode()
    for address in who.network.addresses():
        yield address.partition("/p2p/")[0].encode()


@pytest.mark.slow
@pytest.mark.parametrize("maker", MAKERS)
async def test_an_anonymous_devices_traffic_contains_nothing_that_identifies_its_owner(
    maker: type[NetworkFactory],
) -> None:
    """Inspect an anonymous device's traffic as it syncs, trades and chats."""
    tap = Tap()
    async with street(TappedNetworkFactory(maker(), tap)) as here:
        ann, ben = await here.start_connected("ann", "ben")
        await ann.vouch(ben)
        await ben.vouch(ann)
        hers = await ann.list()
        await eventually(lambda: ben.has_lot(hers))
        eve = await here.open("eve")
        await eve.join(ben)
        road = await here.open("traveller", of=ann, trip=True)
        road.private = PrivateData(place="the bench at the ferry")
        # Eve is its only peer, so everything that it sends unprompted is captured here.
        await road.restart(eve)
        await eventually(lambda: road.has_lot(hers))
        await eventually(lambda: road.participant.chains.head_seq(ann.author) >= 3)
        lot = await eve.list()
        await eventually(lambda: road.has_lot(lot))
        trade = await road.participant.trading.trade_service.propose(lot, 473)
        await eve.wait_for_trade(trade.id, TradeState.PROPOSED)
        await eve.participant.trading.trade_service.accept(trade.id)
        await road.wait_for_trade(trade.id, TradeState.CONFIRMED)
        await MessagesApi(road.participant).say(trade.id, "I come by bicycle")
        await eventually(lambda: len(eve.participant.messenger.about(trade.id)) >= 1)
        said = bytes(tap.said[road.network.peer_id])
        for own in (road.author, road.participant.identity.box.public):
            assert own in said, "the tap hears nothing"
        assert [mark for mark in identifiers_of(ann) if mark in said] == []
        # Its sync scope names neither its owner's chain nor the authors that the owner vouches for.
        assert road.participant.followed_chains.scope().authors == frozenset()
        assert ann.author not in road.participant.web_of_trust.own
        assert not road.participant.web_of_trust.has(ben.author)
        assert road.network.peer_id != ann.network.peer_id
        assert b"bench" not in said


class RecordingProxy:
    """A TCP proxy between two nodes that records the traffic."""

    def __init__(self) -> None:
        self.seen = bytearray()

    async def lay(
        self, to: str, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED
    ) -> None:
        """Listen on a new address, report that address, and forward connections to `to`."""
        _, _, host, _, port, _, peer = to.split("/")

        async def joined(here: trio.SocketStream) -> None:
            there = await trio.open_tcp_stream(host, int(port))
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._pass, here, there)
                nursery.start_soon(self._pass, there, here)

        async with trio.open_nursery() as nursery:
            (listener,) = await trio.open_tcp_listeners(0, host="127.0.0.1")
            _, own = listener.socket.getsockname()
            nursery.start_soon(trio.serve_listeners, joined, [listener])
            task_status.started(f"/ip4/127.0.0.1/tcp/{own}/p2p/{peer}")

    async def _pass(self, one: trio.SocketStream, other: trio.SocketStream) -> None:
        try:
            async for data in one:
                self.seen += data
                await other.send_all(data)
        except (trio.BrokenResourceError, trio.ClosedResourceError):
            pass
        await other.aclose()


@pytest.mark.slow
async def test_a_network_eavesdropper_can_identify_neither_an_anonymous_device_nor_its_owner() -> (
    None
):
    async with street(Libp2pNetworkFactory()) as here:
        ann, eve = await here.start_connected("ann", "eve")
        await ann.list()
        road = await here.open("traveller", of=ann, trip=True)
        wire = RecordingProxy()
        cable = await here.nursery.start(wire.lay, eve.network.addresses()[0])
        await road.network.connect(cable)
        await eventually(lambda: road.participant.chains.head_seq(ann.author) == 2)
        await eventually(lambda: eve.participant.chains.head_seq(road.author) == 1)
        assert b"/noise" in wire.seen
        for who in (ann, road):
            assert [mark for mark in identifiers_of(who) if mark in wire.seen] == []
            assert who.author not in wire.seen

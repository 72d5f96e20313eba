"""Reaching a node that cannot be dialled through its relay, over real TCP."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from hashlib import sha256

import pytest
import trio
from libp2p.peer.id import ID
from libp2p.relay.circuit_v2.pb.circuit_pb2 import (
    OK,
    PERMISSION_DENIED,
    RESOURCE_LIMIT_EXCEEDED,
    HopMessage,
)
from libp2p.relay.circuit_v2.pb.circuit_pb2 import PeerId as PeerMessage
from tests.node.networks import RecordingValidator, echo, eventually, read_all
from tests.node.street import BRAKE_FLUID, HOME, Household, street

from passby.node.net_libp2p import Libp2pNetwork, limits
from passby.node.net_libp2p.circuit import RelayStream, split_circuit
from passby.node.net_libp2p.relay import HOP
from passby.node.net_libp2p.relay_service import RELAY_CIRCUIT_BYTES
from passby.node.network.blocklist import Block
from passby.node.network.interface import PeerId, Stream
from passby.node.participant import NETWORK_ID
from passby.node.trust.invite_redemption import InviteAnswer
from passby.protocol.codec import encode_uvarint
from passby.protocol.errors import LocalError, RemoteError, UsageError
from passby.protocol.trade import TradeState

ECHO = "/passby/test-echo/1"
TOPIC = "passby/test"


def new_network(
    name: str,
    *,
    listens: bool = True,
    relays: tuple[str, ...] = (),
    serves: Callable[[PeerId], bool] | None = None,
) -> Libp2pNetwork:
    listen = ["/ip4/127.0.0.1/tcp/0"] if listens else []
    network = Libp2pNetwork(sha256(name.encode()).digest(), listen, relays=relays)
    if serves is not None:
        network.relay_for(serves)
    network.handle(ECHO, echo)
    return network


@asynccontextmanager
async def running(*networks: Libp2pNetwork) -> AsyncIterator[None]:
    async with AsyncExitStack() as stack:
        for network in networks:
            await stack.enter_async_context(network.run())
        yield


@asynccontextmanager
async def relayed() -> AsyncIterator[tuple[Libp2pNetwork, Libp2pNetwork, Libp2pNetwork]]:
    """Yield a relay, a node without a listener that has a reservation there, and a third node."""
    relay = new_network("relay", serves=lambda _peer: True)
    async with running(relay):
        hidden = new_network("hidden", listens=False, relays=(relay.addresses()[0],))
        other = new_network("other", listens=False)
        async with running(hidden, other):
            await eventually(hidden.addresses)
            yield relay, hidden, other


@pytest.mark.slow
async def test_a_node_without_a_listener_is_reached_through_its_relay() -> None:
    async with relayed() as (relay, hidden, other):
        (address,) = hidden.addresses()
        assert split_circuit(address) == (relay.addresses()[0], hidden.peer_id)
        assert await other.connect(address) == hidden.peer_id
        await eventually(lambda: other.peer_id in hidden.peers())
        assert other.peers()[hidden.peer_id].outbound
        assert not hidden.peers()[other.peer_id].outbound
        assert all("/ip4/" not in end for end in hidden.peers()[other.peer_id].addresses)
        stream = await other.open_stream(hidden.peer_id, ECHO)
        sent = bytes(range(256)) * 4096

        async def send() -> None:
            await stream.send_all(sent)
            await stream.close()

        async with trio.open_nursery() as nursery:
            nursery.start_soon(send)
            assert await read_all(stream) == sent


@pytest.mark.slow
async def test_gossip_goes_through_a_circuit() -> None:
    async with relayed() as (_relay, hidden, other):
        ear = RecordingValidator()
        hidden.on_gossip(ear)
        await hidden.subscribe(TOPIC)
        await other.subscribe(TOPIC)
        await other.connect(hidden.addresses()[0])
        await eventually(lambda: other.peer_id in hidden.peers())
        await other.publish(TOPIC, b"news")
        await eventually(lambda: b"news" in ear.data())


@pytest.mark.slow
async def test_a_circuit_is_dialled_again_when_the_relay_comes_back() -> None:
    first = new_network("relay")
    async with running(first):
        address = first.addresses()[0]
    hidden, other = new_network("hidden", listens=False, relays=(address,)), new_network("other")
    async with running(hidden, other):
        for joins in (True, False):
            listening = [address.partition("/p2p/")[0]]
            relay = Libp2pNetwork(sha256(b"relay").digest(), listening)
            relay.relay_for(lambda _peer: True)
            async with running(relay):
                await eventually(hidden.addresses)
                if joins:
                    await other.connect(hidden.addresses()[0])
                await eventually(lambda: hidden.peer_id in other.peers())
                # A peer is listed before its connection is fully set up, so wait until it works.
                stream = await other.open_stream(hidden.peer_id, ECHO)
                await stream.send_all(b"ping")
                await stream.close()
                assert await read_all(stream) == b"ping"
            await eventually(lambda: hidden.peer_id not in other.peers())
            await eventually(lambda: not hidden.addresses())


@pytest.mark.slow
async def test_a_relayed_peer_leaves_the_peer_list_when_this_node_closes_the_circuit() -> None:
    async with relayed() as (_relay, hidden, other):
        await other.connect(hidden.addresses()[0])
        (connection,) = other._connections(hidden.peer_id)
        # Close the connection in the same way as after an unanswered ping.
        await connection.muxed_conn.secured_conn.close()
        await eventually(lambda: hidden.peer_id not in other.peers())


@pytest.mark.slow
async def test_a_relay_serves_only_the_peers_it_allows() -> None:
    friend, stranger, other = (
        new_network(name, listens=False) for name in ("friend", "stranger", "other")
    )
    relay = new_network("relay", serves=lambda peer: peer == friend.peer_id)
    async with running(relay, friend, stranger, other):
        statuses = []
        for node in (friend, stranger):
            await node.connect(relay.addresses()[0])
            await eventually(lambda node=node: node.peer_id in relay.peers())
            line = RelayStream(await node.open_stream(relay.peer_id, HOP))
            await line.send(HopMessage(type=HopMessage.RESERVE))
            statuses.append((await line.message(HopMessage)).status)
        assert statuses == [OK, PERMISSION_DENIED]
        for node in (friend, stranger):
            # The friend has a reservation, but is not a relay itself.
            with pytest.raises(LocalError):
                await other.connect(f"{relay.addresses()[0]}/p2p-circuit/p2p/{node.peer_id}")


@pytest.mark.slow
async def test_a_relay_cannot_connect_a_dialler_to_an_impostor() -> None:
    async with relayed() as (relay, hidden, other):
        impostor = new_network("impostor", listens=False, relays=(relay.addresses()[0],))
        async with running(impostor):
            await eventually(impostor.addresses)
            call = relay._relay.service._call

            async def misroute(source: PeerId, target: PeerId) -> RelayStream | None:
                assert target == hidden.peer_id
                return await call(source, impostor.peer_id)

            relay._relay.service._call = misroute  # type: ignore[method-assign]  # the relay lies
            with pytest.raises(LocalError):
                await other.connect(hidden.addresses()[0])
            assert hidden.peer_id not in other.peers()
            assert impostor.peer_id not in other.peers()


@pytest.mark.slow
async def test_a_relay_limits_a_peers_circuits_and_closes_them_when_it_disconnects() -> None:
    async with relayed() as (relay, hidden, other):
        await other.connect(relay.addresses()[0])
        lines = []
        statuses = []
        for _ in range(limits.RELAY_CIRCUITS_PER_SOURCE_MAX + 2):
            line = RelayStream(await other.open_stream(relay.peer_id, HOP))
            lines.append(line)
            await line.send(connect_to(hidden.peer_id))
            statuses.append((await line.message(HopMessage)).status)
        assert statuses.count(OK) == limits.RELAY_CIRCUITS_PER_SOURCE_MAX
        assert statuses[-2:] == [RESOURCE_LIMIT_EXCEEDED] * 2
        await other.disconnect(relay.peer_id)
        await eventually(lambda: not relay._relay.service._circuits)


@pytest.mark.slow
async def test_a_circuit_ends_when_its_bytes_are_used_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("passby.node.net_libp2p.relay_service.RELAY_CIRCUIT_BYTES", 200_000)
    async with relayed() as (relay, hidden, other):
        await other.connect(hidden.addresses()[0])
        hidden.handle("/not-migrating/1", echo)
        stream = await other.open_stream(hidden.peer_id, "/not-migrating/1")
        (first,) = relay._relay.service._circuits
        sent = 0
        with suppress(RemoteError):
            while sent < 10 * RELAY_CIRCUIT_BYTES:
                await stream.send_all(bytes(10_000))
                sent += len(await stream.receive_some())
        assert first == (other.peer_id, hidden.peer_id)
        assert 150_000 < sent < 200_000  # the limit applies per direction


@pytest.mark.slow
@pytest.mark.parametrize(
    "said",
    [
        b"\x00",
        b"\xff\xff\xff\x7f",
        encode_uvarint(3) + b"\xff\xff\xff",
        encode_uvarint(4097),
        b"\x02",
    ],
)
async def test_a_peer_can_still_use_a_relay_after_sending_it_a_malformed_request(
    said: bytes,
) -> None:
    async with relayed() as (relay, hidden, other):
        await other.connect(relay.addresses()[0])
        stream = await other.open_stream(relay.peer_id, HOP)
        await stream.send_all(said)
        await stream.close()
        assert relay.peer_id in other.peers()
        assert await other.connect(hidden.addresses()[0]) == hidden.peer_id


async def test_a_malformed_relay_response_leaks_no_stream() -> None:
    relay, other = new_network("relay"), new_network("other", listens=False)
    gone = trio.Event()

    async def send_garbage(stream: Stream) -> None:
        await stream.send_all(b"\x02\xff\xff")
        with suppress(RemoteError):
            while await stream.receive_some():
                pass
        gone.set()

    relay.handle(HOP, send_garbage)
    async with running(relay, other):
        hidden = Libp2pNetwork(sha256(b"hidden").digest(), [])
        with pytest.raises(LocalError, match=r"Could not use .* as a relay"):
            await other.connect(f"{relay.addresses()[0]}/p2p-circuit/p2p/{hidden.peer_id}")
        with trio.fail_after(60):
            await gone.wait()


async def test_a_failed_handshake_through_a_relay_is_not_logged_as_a_bug(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with relayed() as (relay, hidden, other):
        await other.connect(relay.addresses()[0])
        line = RelayStream(await other.open_stream(relay.peer_id, HOP))
        peer = PeerMessage(id=ID.from_base58(hidden.peer_id).to_bytes())
        await line.send(HopMessage(type=HopMessage.CONNECT, peer=peer))
        assert (await line.message(HopMessage)).status == OK
        await line.stream.send_all(b"\x05nope\n" * 20)
        with trio.fail_after(60), suppress(RemoteError):
            while await line.read(1024):
                pass
        assert relay.peer_id in hidden.peers()
    assert "a bug in the handler" not in caplog.text


@pytest.mark.slow
async def test_a_blocked_peer_cannot_connect_through_a_relay() -> None:
    async with relayed() as (_relay, hidden, other):
        hidden.gate.blocked.add(Block("peer", other.peer_id, 1))
        with pytest.raises(LocalError, match="could not reach the peer"):
            await other.connect(hidden.addresses()[0])
        assert other.peer_id not in hidden.peers()


async def test_a_malformed_circuit_address_is_a_usage_error() -> None:
    a = new_network("a")
    async with running(a):
        relay = f"/ip4/127.0.0.1/tcp/1/p2p/{new_network('b').peer_id}"
        for text in (
            f"{relay}/p2p-circuit/p2p/nobody",
            f"{relay}/p2p-circuit",
            f"/p2p-circuit/p2p/{new_network('c').peer_id}",
            f"{relay}/p2p-circuit/p2p/{a.peer_id}",
        ):
            with pytest.raises(UsageError):
                await a.connect(text)
    with pytest.raises(UsageError):
        Libp2pNetwork(bytes(32), [], relays=["/ip4/127.0.0.1/tcp/1"])


def connect_to(peer: PeerId) -> HopMessage:
    named = PeerMessage(id=ID.from_base58(peer).to_bytes())
    return HopMessage(type=HopMessage.CONNECT, peer=named)


class RelayedNetworkFactory:
    """Creates libp2p nodes that have no listener and are reachable only through one relay."""

    def __init__(self, relay: str) -> None:
        self._relay = relay

    def node(self, name: str) -> Libp2pNetwork:
        return new_network(name, listens=False, relays=(self._relay,))

    def recreate(self, address: str) -> Libp2pNetwork:
        raise NotImplementedError(address)


@pytest.mark.slow
async def test_two_nodes_without_listeners_join_by_invite_and_trade() -> None:
    relay = new_network("relay", serves=lambda _peer: True)
    async with running(relay), street(RelayedNetworkFactory(relay.addresses()[0])) as here:
        ann, bea = (Household(here, name, HOME, NETWORK_ID) for name in ("ann", "bea"))
        for one in (ann, bea):
            one.network = here.network_factory.node(one.name)
            one.scope, one.stopped = trio.CancelScope(), trio.Event()
            await here.nursery.start(one._run)
            await eventually(one.network.addresses)
        invite = ann.participant.joining.invite(HOME, "ann")
        assert all("/p2p-circuit/" in address for address in invite.addresses)
        peer, answer = await bea.participant.joining.join(invite.link())
        assert (peer, answer) == (ann.network.peer_id, InviteAnswer.WELCOME)
        lot = await ann.list()
        await eventually(lambda: bea.has_lot(lot))
        trade = (await bea.participant.trading.trade_service.propose(lot, BRAKE_FLUID["amount"])).id
        await eventually(lambda: ann.trade(trade) is not None)
        await ann.participant.trading.trade_service.accept(trade)
        await bea.wait_for_trade(trade, TradeState.CONFIRMED)

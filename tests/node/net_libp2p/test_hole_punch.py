"""Upgrading a relayed connection to a direct one, over real TCP on loopback."""

from __future__ import annotations

import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from ipaddress import ip_address
from unittest.mock import Mock

import pytest
import trio
from libp2p.network.stream.exceptions import StreamReset
from libp2p.relay.circuit_v2.pb.dcutr_pb2 import HolePunch
from multiaddr import Multiaddr
from tests.node.net_libp2p.test_relay import ECHO, TOPIC, new_network, running
from tests.node.networks import RecordingValidator, eventually

from passby.node.net_libp2p import Libp2pNetwork
from passby.node.net_libp2p.circuit import RelayStream, circuit_under
from passby.node.net_libp2p.hardening import GuardedHost, is_relayed
from passby.node.net_libp2p.hole_punch import DCUTR, SEEN_PROTOCOL, Puncher
from passby.node.net_libp2p.port_observers import tcp_endpoints
from passby.node.network.interface import PeerConnected, Stream
from passby.node.network.limits import STREAMS_PER_PEER_MAX
from passby.protocol.discovery_messages import SeenAddress
from passby.protocol.errors import RemoteError

pytestmark = pytest.mark.slow


@asynccontextmanager
async def relayed_connection(
    *, listens: bool = True
) -> AsyncIterator[tuple[Libp2pNetwork, Libp2pNetwork, Libp2pNetwork]]:
    """Yield a relay, a node with a reservation there, and a node that dialled it by the relay."""
    relay = new_network("relay", serves=lambda _peer: True)
    async with running(relay):
        callee = new_network("callee", relays=(relay.addresses()[0],))
        caller = new_network("caller", listens=listens)
        async with running(callee, caller):
            await eventually(lambda: len(callee.addresses()) == 2)
            await caller.connect(callee.addresses()[-1])
            yield relay, callee, caller


@pytest.fixture
def no_punching(monkeypatch: pytest.MonkeyPatch) -> None:
    async def begin(*_args: object) -> None:
        await trio.lowlevel.checkpoint()

    monkeypatch.setattr(Puncher, "begin", begin)


def is_direct(one: Libp2pNetwork, other: Libp2pNetwork) -> bool:
    found = one.peers().get(other.peer_id)
    return found is not None and any("/ip4/" in end for end in found.addresses)


def listen_address(network: Libp2pNetwork) -> SeenAddress:
    (address,) = tcp_endpoints([Multiaddr(network.addresses()[0].partition("/p2p/")[0]).to_bytes()])
    return address


async def test_a_direct_connection_takes_over_without_a_disconnect_event() -> None:
    async with relayed_connection() as (relay, callee, caller):
        await callee.subscribe(TOPIC)
        await caller.subscribe(TOPIC)
        await eventually(lambda: is_direct(caller, callee) and is_direct(callee, caller))
        await eventually(lambda: not relay._relay.service._circuits)
        for here, there in ((caller, callee), (callee, caller)):
            assert all("circuit" not in end for end in here.peers()[there.peer_id].addresses)
            told = []
            while here.events.statistics().current_buffer_used:
                told.append(here.events.receive_nowait())
            assert [type(one) for one in told if one.peer == there.peer_id] == [PeerConnected]
            stream = await here.open_stream(there.peer_id, ECHO)
            await stream.send_all(b"still here")
            assert await stream.receive_some() == b"still here"
            await stream.close()
        for here, there in ((caller, callee), (callee, caller)):
            ear = RecordingValidator()
            there.on_gossip(ear)
            await eventually(lambda here=here: here._pubsub.peer_topics.get(TOPIC))
            await here.publish(TOPIC, b"news")
            await eventually(lambda ear=ear: b"news" in ear.data())


async def test_a_node_without_a_listener_has_no_observed_address_for_hole_punching() -> None:
    async with relayed_connection(listens=False) as (relay, callee, caller):
        assert await caller._puncher.seen.own(relay.peer_id) is None
        assert await callee._puncher.seen.own(relay.peer_id) is not None
        assert await callee._puncher.seen.of(caller.peer_id, relay.peer_id) is None


@pytest.mark.usefixtures("no_punching")
async def test_hole_punching_does_not_dial_a_false_address_claimed_by_the_peer(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The callee claims a false address, first alone and then along with its real one."""
    elsewhere = await trio.open_tcp_listeners(0, host="127.0.0.2")
    door = elsewhere[0].socket.getsockname()
    dialled = []

    async with elsewhere[0], relayed_connection() as (relay, callee, caller):
        # Until the relay has observed the callee, the caller refuses every address.
        assert await callee._puncher.seen.own(relay.peer_id) is not None
        dial = caller._puncher.port.dial

        async def recording_dial(target: SeenAddress, *, speaks_first: bool) -> object:
            if target != listen_address(relay):  # dialled to learn the caller's own address
                dialled.append(target)
            return await dial(target, speaks_first=speaks_first)

        monkeypatch.setattr(caller._puncher.port, "dial", recording_dial)
        stream = await callee.open_stream(caller.peer_id, DCUTR)
        line = RelayStream(stream)
        named = SeenAddress(ip_address(door[0]), door[1])
        await line.send(HolePunch(type=HolePunch.CONNECT, ObsAddrs=[b"\x04", named.packed]))
        assert (await line.message(HolePunch)).type == HolePunch.CONNECT
        with suppress(RemoteError):  # the stream may already be closed
            await line.send(HolePunch(type=HolePunch.SYNC))
        with pytest.raises(RemoteError):
            await line.message(HolePunch)
        assert dialled == []
        assert callee.peer_id in caller.peers()

        # With a real address to dial, the caller has to wait for SYNC and then choose.
        real = listen_address(callee)
        line = RelayStream(await callee.open_stream(caller.peer_id, DCUTR))
        await line.send(HolePunch(type=HolePunch.CONNECT, ObsAddrs=[named.packed, real.packed]))
        assert (await line.message(HolePunch)).type == HolePunch.CONNECT
        await line.send(HolePunch(type=HolePunch.SYNC))
        await eventually(lambda: real in dialled)  # all chosen addresses are dialled at once
        assert set(dialled) == {real}


async def test_a_circuit_is_replaced_before_its_byte_limit_without_a_disconnect_event(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("passby.node.net_libp2p.relay_service.RELAY_CIRCUIT_BYTES", 300_000)
    async with relayed_connection(listens=False) as (_relay, callee, caller):
        (first,) = caller._connections(callee.peer_id)
        stream = await caller.open_stream(callee.peer_id, ECHO)
        for _ in range(24):  # over three quarters of what the circuit may carry
            await stream.send_all(bytes(10_000))
            back = 0
            while back < 10_000:
                back += len(await stream.receive_some())
        await eventually(lambda: first.is_closed)
        stream = await caller.open_stream(callee.peer_id, ECHO)
        await stream.send_all(b"still here")
        assert await stream.receive_some() == b"still here"
        for here, there in ((caller, callee), (callee, caller)):
            told = []
            while here.events.statistics().current_buffer_used:
                told.append(here.events.receive_nowait())
            assert [type(one) for one in told if one.peer == there.peer_id] == [PeerConnected]


@pytest.mark.usefixtures("no_punching")
async def test_repeated_hole_punch_requests_cause_only_a_few_address_queries_to_the_relay() -> None:
    queries: list[Stream] = []

    async def answer_nothing(stream: Stream) -> None:
        queries.append(stream)
        await stream.receive_some()
        await stream.send_all(b"\x00")

    async with relayed_connection() as (relay, callee, caller):
        relay.handle(SEEN_PROTOCOL, answer_nothing)
        for _ in range(STREAMS_PER_PEER_MAX // 2):
            with suppress(RemoteError):
                stream = await callee.open_stream(caller.peer_id, DCUTR)
                await RelayStream(stream).send(HolePunch(type=HolePunch.CONNECT))
                await stream.finish()
        assert 0 < len(queries) < STREAMS_PER_PEER_MAX // 4


@pytest.mark.usefixtures("no_punching")
async def test_concurrent_address_lookups_stay_within_the_relays_stream_limit() -> None:
    async with relayed_connection() as (relay, callee, caller):
        async with trio.open_nursery() as nursery:
            for _ in range(2 * STREAMS_PER_PEER_MAX):
                nursery.start_soon(caller.puncher.seen.of, callee.peer_id, relay.peer_id)
        assert relay.peers()[caller.peer_id].score == 0


@pytest.mark.usefixtures("no_punching")
async def test_a_blocked_address_ends_the_hole_punch_without_logging_an_error(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    blocked = SeenAddress(ip_address("127.0.0.2"), 4411)

    async def observed(*_args: object) -> SeenAddress:
        await trio.lowlevel.checkpoint()
        return blocked

    async with relayed_connection() as (_relay, callee, caller):
        monkeypatch.setattr(caller.puncher.seen, "of", observed)
        monkeypatch.setattr(caller.gate.blocked, "has_address", lambda ip: ip == blocked.ip)
        messages = RelayStream(await callee.open_stream(caller.peer_id, DCUTR))
        await messages.send(HolePunch(type=HolePunch.CONNECT, ObsAddrs=[blocked.packed]))
        with suppress(RemoteError):
            while await messages.read(100):
                pass
        assert not caller.puncher._following
    assert [record for record in caplog.records if record.levelno >= logging.ERROR] == []


@pytest.mark.usefixtures("no_punching")
@pytest.mark.parametrize("is_own_choice", [False, True])
async def test_dialling_a_peer_back_for_a_hole_punch_does_not_make_it_an_outbound_peer(
    *, is_own_choice: bool
) -> None:
    """A peer must not gain outbound status by calling in, as outbound peers are trusted more."""
    async with relayed_connection() as (_relay, callee, caller):
        await eventually(lambda: caller.peer_id in callee.peers())
        (address,) = caller.addresses()
        if is_own_choice:
            await callee._dial(address)
        else:
            listening = SeenAddress(ip_address("127.0.0.1"), int(address.split("/")[4]))
            await callee.puncher._dial_plainly(listening, caller.peer_id)
        await eventually(lambda: len(callee._connections(caller.peer_id)) == 1)
        assert is_direct(callee, caller)
        assert callee.peers()[caller.peer_id].outbound is is_own_choice


@pytest.mark.usefixtures("no_punching")
async def test_a_gossip_stream_that_is_still_opening_moves_to_the_direct_connection(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("passby.node.net_libp2p.superseded_circuit_cleanup.TAKEOVER_S", 3600)
    new_stream, is_upgraded = GuardedHost.new_stream, trio.Event()
    waiting = []

    async def open_slowly(host: GuardedHost, peer: object, protocols: list[str]) -> object:
        stream = await new_stream(host, peer, protocols)
        if "meshsub" in protocols[0] and is_relayed(stream.swarm_conn):
            waiting.append(circuit_under(stream.muxed_conn))
            await is_upgraded.wait()
        return stream

    monkeypatch.setattr(GuardedHost, "new_stream", open_slowly)
    async with relayed_connection() as (relay, callee, caller):
        await eventually(lambda: len(waiting) == 2)
        await callee._dial(caller.addresses()[0])
        await eventually(lambda: all(circuit.superseded.is_set() for circuit in waiting))
        is_upgraded.set()
        await eventually(lambda: not relay._relay.service._circuits)


async def test_gossip_recovers_when_only_the_outbound_stream_breaks() -> None:
    ann, ben, ear = new_network("ann"), new_network("ben"), RecordingValidator()
    ben.on_gossip(ear)
    async with running(ann, ben):
        await ben.subscribe(TOPIC)
        await ann.connect(ben.addresses()[0])
        await eventually(lambda: ann._pubsub.peers and TOPIC in ann._pubsub.peer_topics)
        ((peer, broken),) = ann._pubsub.peers.items()
        broken.write = Mock(side_effect=StreamReset)
        await ann.publish(TOPIC, b"lost")
        await eventually(lambda: ann._pubsub.peers.get(peer, broken) is not broken)
        assert TOPIC in ann._pubsub.peer_topics
        await ann.publish(TOPIC, b"news")
        await eventually(lambda: b"news" in ear.data())

"""Attacks on connections and streams below gossip, over real TCP."""

from __future__ import annotations

import random
import struct
from contextlib import suppress
from typing import Any

import pytest
import trio
import trio.testing
from libp2p.io.exceptions import IOException
from libp2p.network.exceptions import SwarmException
from libp2p.peer.id import ID
from tests.attacks.village import TOPIC, Village, new_network, varint, village
from tests.node.networks import RecordingValidator, eventually

from passby.node.net_libp2p import limits
from passby.node.net_libp2p.addresses import peer_address
from passby.node.net_libp2p.hardening import STREAM_UNREAD_MAX
from passby.node.network.connection_gate import SCORE_CUT
from passby.node.network.interface import PeerConnected, PeerDisconnected, Stream
from passby.node.network.limits import STREAMS_PER_PEER_MAX
from passby.protocol.errors import LocalError, UsageError


def line(text: str) -> bytes:
    """Build a line of multistream-select."""
    return varint(len(text) + 1) + text.encode() + b"\n"


async def read_until(stream: trio.SocketStream, wanted: bytes) -> bytes:
    got = b""
    with trio.fail_after(30):
        while wanted not in got:
            piece = await stream.receive_some()
            if not piece:
                break
            got += piece
    return got


async def until_closed(stream: trio.SocketStream) -> None:
    with trio.fail_after(30):
        try:
            while await stream.receive_some():
                pass
        except trio.BrokenResourceError:
            pass


@pytest.mark.parametrize("protocol", ["/plaintext/2.0.0", "/secio/1.0.0", "/tls/1.0.0"])
async def test_an_inbound_connection_without_noise_encryption_is_refused(protocol: str) -> None:
    async with village() as here:
        stream = await trio.open_tcp_stream("127.0.0.1", here.port)
        async with stream:
            await stream.send_all(line("/multistream/1.0.0") + line(protocol))
            assert b"na\n" in await read_until(stream, b"na\n")
        assert len(here.victim.peers()) == 2


async def test_a_garbage_noise_handshake_closes_only_its_own_connection() -> None:
    dice = random.Random(3)
    async with village() as here:
        for opening in (b"", line("/multistream/1.0.0") + line("/noise")):
            stream = await trio.open_tcp_stream("127.0.0.1", here.port)
            async with stream:
                await stream.send_all(opening)
                if opening:
                    await read_until(stream, b"/noise\n")
                await stream.send_all(dice.randbytes(4096))
                await stream.send_eof()
                await until_closed(stream)
            await here.assert_healthy()


async def test_dialling_an_address_with_the_wrong_peer_id_is_detected() -> None:
    stranger, here, other = (new_network(name) for name in ("stranger", "here", "other"))
    async with stranger.run(), here.run():
        where = stranger.addresses()[0].partition("/p2p/")[0]
        with pytest.raises(LocalError, match="different peer ID"):
            await here.connect(f"{where}/p2p/{other.peer_id}")
        assert here.peers() == {}


@pytest.mark.slow
async def test_idle_connections_are_limited_and_evicted_for_new_handshakes() -> None:
    async with village() as here:
        idle = [
            await trio.open_tcp_stream("127.0.0.1", here.port)
            for _ in range(limits.HANDSHAKES_PER_ADDRESS_MAX + 4)
        ]
        await until_closed(idle[0])
        with trio.move_on_after(0.05) as patience:
            await until_closed(idle[-1])
        assert patience.cancelled_caught, "the late ones have their time for the handshake"
        newcomer = new_network("newcomer")
        async with newcomer.run():
            await newcomer.connect(here.victim.addresses()[0])
        for stream in idle:
            await stream.aclose()
        await eventually(lambda: not here.victim._swarm._shaking)


@pytest.mark.slow
async def test_a_penalised_peer_that_keeps_redialling_leaves_no_untracked_connection() -> None:
    async with village() as here:
        peer, address = here.attacker.peer_id, here.victim.addresses()[0]
        here.victim.penalise(peer, -SCORE_CUT)
        for _ in range(5):
            with suppress(LocalError):
                await here.attacker._dial(address)
        await eventually(lambda: peer not in here.victim.peers())
        await eventually(lambda: not here.victim._connections(peer))


@pytest.mark.slow
async def test_a_banned_peer_that_keeps_dialling_gets_only_occasional_handshakes(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("passby.node.network.connection_gate.KNOCK_PAUSE_S", 600)
    shaken = 0
    async with village() as here:
        victim, address = here.victim, here.victim.addresses()[0]
        victim.gate.bans.is_spared = lambda _address: False  # treat loopback like a public address
        await here.attacker.disconnect(victim.peer_id)
        victim.penalise(here.attacker.peer_id, -SCORE_CUT)
        await eventually(lambda: here.attacker.peer_id not in victim.peers())
        shake = victim._swarm.upgrade_inbound_raw_conn

        async def counted(*args: Any) -> Any:
            nonlocal shaken
            shaken += 1
            return await shake(*args)

        monkeypatch.setattr(victim._swarm, "upgrade_inbound_raw_conn", counted)
        for _ in range(20):
            # The victim may close the connection before it is established.
            with suppress(LocalError):
                await here.attacker._dial(address)
        assert 1 <= shaken <= 2
        # Existing peers stay connected, and other addresses are still accepted.
        await here.assert_healthy()
        elsewhere = await trio.open_tcp_stream("127.0.0.1", here.port, local_address="127.0.0.9")
        async with elsewhere:
            await elsewhere.send_all(line("/multistream/1.0.0") + line("/noise"))
            assert b"/noise\n" in await read_until(elsewhere, b"/noise\n")


@pytest.mark.slow
async def test_redials_leak_no_connection_state() -> None:
    async with village() as here:
        address = here.victim.addresses()[0]
        for _ in range(5):
            await here.attacker.disconnect(here.victim.peer_id)
            await eventually(lambda: here.attacker.peer_id not in here.victim.peers())
            await here.attacker.connect(address)
            await eventually(lambda: here.attacker.peer_id in here.victim.peers())
        await eventually(lambda: len(here.victim._swarm.get_connections()) == 2)
        # The peer is listed as connected just before its handshake slot is released.
        await eventually(lambda: not here.victim._swarm._shaking)


@pytest.mark.slow
async def test_a_peer_can_be_redialled_after_closing_its_connection_timed_out(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with village() as here:
        (connection,) = here.attacker._connections(here.victim.peer_id)
        close = connection.muxed_conn.close

        async def stall_once() -> None:
            monkeypatch.setattr(connection.muxed_conn, "close", close)
            await trio.sleep_forever()

        monkeypatch.setattr(connection.muxed_conn, "close", stall_once)
        await here.attacker.disconnect(here.victim.peer_id)
        assert here.victim.peer_id not in here.attacker.peers()
        assert not here.attacker._swarm.get_connections()
        await eventually(lambda: here.attacker.peer_id not in here.victim.peers())
        await here.attacker.connect(here.victim.addresses()[0])
        await eventually(lambda: here.attacker.peer_id in here.victim.peers())


async def test_opening_a_stream_does_not_redial_a_disconnected_peer() -> None:
    async with village() as here:
        await here.attacker.disconnect(here.victim.peer_id)
        victim, address = peer_address(here.victim.addresses()[0])
        here.attacker._swarm.peerstore.add_addrs(victim, [address], 600)
        with pytest.raises(SwarmException):
            await raw_stream(here)
        assert not here.attacker.peers()


async def raw_stream(here: Village) -> Any:
    """Open a stream without negotiating a protocol."""
    return await here.attacker._swarm.new_stream(ID.from_base58(here.victim.peer_id))


@pytest.mark.slow
async def test_garbage_protocol_negotiation_closes_only_its_own_stream() -> None:
    dice = random.Random(5)
    async with village() as here:
        for _ in range(8):
            stream = await raw_stream(here)
            await stream.write(dice.randbytes(500))
            await stream.close()
        await here.assert_healthy()
        assert here.attacker.peer_id in here.victim.peers()


@pytest.mark.slow
async def test_a_peer_that_opens_a_thousand_streams_is_disconnected(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    # Otherwise the streams would time out before they are counted.
    monkeypatch.setattr(limits, "STREAM_NEGOTIATE_S", 600)
    async with village() as here:
        (muxer,) = [one.muxed_conn for one in here.victim._connections(here.attacker.peer_id)]
        (theirs,) = [one.muxed_conn for one in here.attacker._connections(here.victim.peer_id)]
        with suppress(IOException):
            for n in range(1000):
                await theirs._write_frame(struct.pack("!BBHII", 0, 1, 1, 100_001 + 2 * n, 0))
        await eventually(lambda: here.attacker.peer_id not in here.victim.peers())
        assert len(muxer.streams) <= STREAMS_PER_PEER_MAX + 8


async def test_a_peer_that_writes_past_its_window_is_disconnected() -> None:
    victim, attacker = new_network("victim"), new_network("attacker")
    never = trio.Event()

    async def deaf(_: Stream) -> None:
        await never.wait()

    victim.handle("/passby/test-deaf/1", deaf)
    async with victim.run(), attacker.run():
        await attacker.connect(victim.addresses()[0])
        stream = await attacker.open_stream(victim.peer_id, "/passby/test-deaf/1")
        muxer = stream._connection
        piece = struct.pack("!BBHII", 0, 0, 0, stream._mux.stream_id, 65_000) + bytes(65_000)
        with suppress(IOException):
            for _ in range(2 * STREAM_UNREAD_MAX // 65_000):
                await muxer._write_frame(piece)
        # The attacker redials, so check the disconnect event instead of the peer list.
        with trio.fail_after(60):
            assert isinstance(await victim.events.receive(), PeerConnected)
            assert await victim.events.receive() == PeerDisconnected(attacker.peer_id)


@pytest.mark.slow
async def test_a_peer_that_does_not_answer_is_dropped(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("passby.node.net_libp2p.hardening.PING_EVERY_S", 0.1)
    monkeypatch.setattr("passby.node.net_libp2p.hardening.PING_WITHIN_S", 0.2)
    async with village() as here:
        (connection,) = here.attacker._connections(here.victim.peer_id)
        write = connection.muxed_conn._write_frame

        async def frozen(data: bytes) -> None:
            if data[1] != 2:  # anything but a ping or its answer
                await write(data)

        monkeypatch.setattr(connection.muxed_conn, "_write_frame", frozen)
        since_s = here.victim.peers()[here.attacker.peer_id].since_s
        # The frozen peer redials, so check that this particular connection was closed.
        await eventually(
            lambda: (
                here.attacker.peer_id not in here.victim.peers()
                or here.victim.peers()[here.attacker.peer_id].since_s > since_s
            )
        )


async def test_a_port_in_use_is_named_in_the_error() -> None:
    first = new_network("first")
    async with first.run():
        listening = first.addresses()[0].partition("/p2p/")[0]
        port = listening.rpartition("/")[2]
        from passby.node.net_libp2p import Libp2pNetwork

        with pytest.raises(LocalError, match=port) as caught:
            async with Libp2pNetwork(bytes(32), [listening]).run():
                pass
        assert "another port" in caught.value.hint
        with pytest.raises(UsageError):
            Libp2pNetwork(bytes(32), ["/ip4/127.0.0.1"])


async def test_a_muted_peers_gossip_is_dropped_and_a_further_penalty_disconnects_it() -> None:
    victim, attacker = new_network("victim"), new_network("attacker")
    ear = RecordingValidator()
    victim.on_gossip(ear)
    async with victim.run(), attacker.run():
        for network in (victim, attacker):
            await network.subscribe(TOPIC)
        await attacker.connect(victim.addresses()[0])
        await eventually(lambda: attacker.peer_id in victim.peers())
        victim.penalise(attacker.peer_id, 60)
        await attacker.publish(TOPIC, b"unheard")
        await trio.testing.wait_all_tasks_blocked(0.05)
        victim.penalise(attacker.peer_id, 60)
        await eventually(lambda: attacker.peer_id not in victim.peers())
        assert ear.data() == []


@pytest.mark.slow
async def test_a_host_does_not_drop_a_guest_that_leaves_a_ping_unanswered(monkeypatch):
    async def lose(_frame):
        pass

    async with village() as here:
        guest = here.attacker.peer_id
        here.victim.gate.capacity.update(guests=frozenset({guest}))
        (connection,) = here.victim._connections(guest)
        with monkeypatch.context() as patch:
            patch.setattr("passby.node.net_libp2p.hardening.PING_WITHIN_S", 0)
            patch.setattr(connection.muxed_conn, "_try_write", lose)
            await connection.muxed_conn._measure_rtt_loop()
        await trio.sleep(0.2)
        assert here.victim._connections(guest) == [connection]

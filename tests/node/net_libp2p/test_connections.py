"""Telling passby peers from other libp2p peers, which get no gossip and less identify data."""

from __future__ import annotations

import logging
from typing import Any

import pytest
import trio
import trio.testing
from tests.node.net_libp2p.stock_peer import StockPeer, passby_node
from tests.node.networks import echo, eventually

from passby.node.net_libp2p import connections, identify, links, peer_versions
from passby.node.net_libp2p.identify import IDENTIFY, IDENTIFY_PUSH, PeerInfo
from passby.node.net_libp2p.ping import PING
from passby.node.net_libp2p.relay import HOP
from passby.node.network.interface import DialError, NotPassbyError, PeerConnected, Stream
from passby.node.network.limits import STREAMS_PER_PEER_MAX
from passby.protocol.errors import Code, RemoteError

GOSSIP = "/meshsub/1.1.0"
SYNC = "/passby/sync/1"


async def test_connecting_to_a_plain_relay_as_a_peer_fails_with_a_hint_and_is_not_retried() -> None:
    ann, relay = passby_node(1), StockPeer(HOP)
    async with ann.run(), relay.run():
        for _attempt in range(3):
            with pytest.raises(NotPassbyError, match="is a libp2p relay") as refusal:
                await ann.connect(relay.address)
            assert f"`passby config set relay {relay.address}`" in refusal.value.hint
        await eventually(lambda: ann.link_since(relay.peer_id) is None)
    assert ann.gate.counts.successful_dials == 1


async def test_a_non_passby_server_can_be_used_without_appearing_in_events_metrics_or_logs(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.INFO, "passby")
    ann, server = passby_node(1), StockPeer(GOSSIP, "/other/1")
    async with ann.run(), server.run():
        await ann.subscribe("topic")
        peer = await ann.connect_server(server.address)
        with pytest.raises(NotPassbyError):
            await ann.connect(server.address)
        await ann.publish("topic", b"offer")
        with pytest.raises(RemoteError):
            await (await server.open(ann, GOSSIP)).receive_some()
        await ann.open_stream(peer, "/other/1")
        await eventually(lambda: server.accepted)
        assert [stream.protocol for stream in server.accepted] == ["/other/1"]
        assert ann.peers() == ann.connected_since() == {}
        await ann.disconnect(peer)
        with pytest.raises(DialError):
            await ann.connect_server(server.address.replace(peer, passby_node(2).peer_id))
        with pytest.raises(trio.WouldBlock):
            ann.events.receive_nowait()
    assert ann.gate.counts == type(ann.gate.counts)()
    assert [record.message for record in caplog.records if record.name.startswith("passby")] == []


@pytest.mark.parametrize("identifies", [True, False])
async def test_a_peer_that_supports_sync_counts_as_a_passby_peer_whatever_its_agent_string(
    identifies: bool,
) -> None:
    ann, old = passby_node(1), StockPeer(SYNC, GOSSIP, identifies=identifies)
    async with ann.run(), old.run():
        peer = await ann.connect(old.address, keep=False)
        assert ann.events.receive_nowait() == PeerConnected(peer, old.address, outbound=True)
        assert ann.peers()[peer].version is None
        await eventually(lambda: GOSSIP in [stream.protocol for stream in old.accepted])


async def test_an_unidentified_client_counts_as_a_peer_once_it_opens_a_passby_stream() -> None:
    ann, client = passby_node(1), StockPeer(identifies=False)
    ann.handle(SYNC, echo)
    async with ann.run(), client.run():
        await client.dial(ann)
        with pytest.raises(RemoteError):
            await (await client.open(ann, GOSSIP)).receive_some()
        assert not ann.peers()
        await client.open(ann, SYNC)
        await eventually(lambda: client.peer_id in ann.peers())


async def test_a_peer_that_never_identifies_itself_is_dropped(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(identify, "ASK_WITHIN_S", 0.1)
    ann, mute = passby_node(1), StockPeer(IDENTIFY, identifies=False)
    async with ann.run(), mute.run():
        with pytest.raises(DialError, match="handshake failed"):
            await ann.connect(mute.address)
        await eventually(lambda: ann.link_since(mute.peer_id) is None)


async def test_only_passby_peers_learn_the_version_and_the_passby_protocols(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(peer_versions, "_own_agent", "passby")
    peer_versions.announce_version("0.2.0")
    ann, ben, stock = passby_node(1), passby_node(2), StockPeer()
    ann.handle(SYNC, echo)
    async with ann.run(), ben.run(), stock.run():
        info = await identify.query(await stock.dial(ann))
        assert info.agent == "passby"
        assert {PING, IDENTIFY_PUSH} <= info.protocols
        assert not any("passby" in protocol for protocol in info.protocols)
        assert [f"{own}/p2p/{ann.peer_id}" for own in info.listen_addresses] == ann.addresses()
        assert [info.observed_address] == ann._links.remote_addresses(stock.peer_id)
        await ben.connect(ann.addresses()[0])
        await eventually(lambda: ben.peers()[ann.peer_id].version == "0.2.0")
        await eventually(lambda: [peer.version for peer in ann.peers().values()] == ["0.2.0"])
        assert SYNC in (await ben.identify(ann.peer_id)).protocols


async def test_a_new_public_address_is_sent_by_identify_push_unless_hidden_from_that_peer(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(connections, "REVIEW_EVERY_S", 0.05)
    ann, stock, server = passby_node(1), StockPeer(IDENTIFY_PUSH), StockPeer(IDENTIFY_PUSH)
    ann.shares_addresses = False
    ann.hides_addresses_from = lambda peer: peer == server.peer_id
    async with ann.run(), stock.run(), server.run():
        assert (await identify.query(await stock.dial(ann))).listen_addresses == ()
        await ann._links.all[stock.peer_id].classified.wait()
        await trio.testing.wait_all_tasks_blocked()  # the review that follows a new connection
        ann.public_addresses = lambda: [f"/ip4/192.0.2.7/tcp/4411/p2p/{ann.peer_id}"]
        await eventually(lambda: stock.accepted)
        pushed = await identify.read_info(stock.accepted[0])
        assert pushed.listen_addresses == ("/ip4/192.0.2.7/tcp/4411",)
        assert (await identify.query(await server.dial(ann))).listen_addresses == ()


async def test_a_non_passby_libp2p_peer_is_not_penalised_for_its_streams() -> None:
    ann, stock = passby_node(1), StockPeer()
    async with ann.run(), stock.run():
        connection = await stock.dial(ann)
        for protocol in ("/ipfs/bitswap/1.2.0", "/ipfs/kad/1.0.0"):
            with pytest.raises(RemoteError, match="not accepted"):
                await identify.check_support(connection, protocol)
        await identify.push(connection, identify.encode_info(PeerInfo("kubo/1"), b""))
        await identify.push(connection, b"\x02\xff\xff")
        streams: list[Any] = [
            await connection.new_stream() for _count in range(STREAMS_PER_PEER_MAX + 1)
        ]
        await eventually(lambda: any(stream.muxed_stream.reset_received for stream in streams))
        assert ann.gate.standing.score(stock.peer_id, trio.current_time()) == 0


async def test_an_inbound_non_passby_peer_is_dropped_unless_it_has_a_relay_reservation(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(connections, "REVIEW_EVERY_S", 0.05)
    ann, idler, client = passby_node(1), StockPeer(), StockPeer()
    ann.relay_for(lambda _peer: True)
    async with ann.run(), idler.run(), client.run():
        await client.dial(ann)
        reservation = await client.open(ann, HOP)
        await reservation.send_all(b"\x02\x08\x00")  # HopMessage(type=RESERVE)
        await eventually(lambda: ann.relay_use().peers)
        monkeypatch.setattr(links, "INFRASTRUCTURE_IN_S", 0)
        connection = await idler.dial(ann)
        await eventually(lambda: connection.is_closed)
        assert ann.relay_use().peers == (client.peer_id,)


async def test_a_peer_cannot_escape_a_penalty_by_disconnecting() -> None:
    ann, ben = passby_node(1), passby_node(2)
    has_read = trio.Event()

    async def reject_later(stream: Stream) -> None:
        await stream.receive_some()
        has_read.set()
        await eventually(lambda: not ann.peers())
        raise RemoteError(Code.MALFORMED, "a forged entry", penalty=30)

    ann.handle(SYNC, reject_later)
    async with ann.run(), ben.run():
        await ben.connect(ann.addresses()[0])
        await (await ben.open_stream(ann.peer_id, SYNC)).send_all(b"forged")
        await has_read.wait()
        await ben.disconnect(ann.peer_id)
        await eventually(lambda: not ann._host._streams_open)
        assert ann.gate.standing.score(ben.peer_id, trio.current_time()) < -20

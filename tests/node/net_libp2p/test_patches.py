"""The entries of docs/design/libp2p-patches.md that no network-level test covers."""

from __future__ import annotations

import socket
from typing import Any
from unittest.mock import AsyncMock, Mock, patch

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from passby.node.net_libp2p import hardening, limits, patches
from passby.node.net_libp2p.gossip import GOSSIP_TOPIC_MAX, new_pubsub

# isort: split
from libp2p.crypto.ed25519 import create_new_key_pair
from libp2p.host.basic_host import BasicHost
from libp2p.network.swarm import Swarm
from libp2p.pubsub import pubsub as stock_pubsub
from libp2p.pubsub.gossipsub import PROTOCOL_ID_V12
from libp2p.pubsub.pb import rpc_pb2
from libp2p.stream_muxer.yamux.yamux import YamuxStream
from libp2p.transport.tcp import tcp


def _host() -> Any:
    return hardening.new_host(create_new_key_pair())


def _gossip() -> tuple[Any, Any]:
    return new_pubsub(_host(), Mock(), Mock(), Mock())


def _muxer() -> Any:
    session = Mock(close=AsyncMock(), _drain=Mock(return_value=b""))
    return hardening.GuardedYamux(session, _host().get_id(), is_initiator=True)


def test_listening_sockets_do_not_share_their_port() -> None:
    with socket.socket() as sock:
        tcp._set_reuse_flags(sock)
        assert sock.getsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR)
        assert not sock.getsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT)


async def test_a_window_update_is_sent_only_when_half_the_window_is_used() -> None:
    stream = YamuxStream(1, _muxer(), is_initiator=True)
    stream.send_window_update = AsyncMock()
    half = stream.target_recv_window // 2
    stream.recv_window -= half - 1
    await stream._auto_tune_and_send_window_update(bytes_read=half - 1)
    stream.send_window_update.assert_not_called()
    stream.recv_window -= 1
    await stream._auto_tune_and_send_window_update(bytes_read=1)
    stream.send_window_update.assert_awaited_once()
    assert stream.recv_window == stream.target_recv_window


async def test_the_receive_window_stops_growing_at_its_limit() -> None:
    stream = YamuxStream(1, _muxer(), is_initiator=True)
    stream._effective_rtt = lambda: 1e9
    for _ in range(20):
        stream._apply_autotune_epoch(0)
    assert stream.target_recv_window == patches.STREAM_WINDOW_MAX


async def test_a_cancelled_write_still_finishes_its_frame() -> None:
    muxer, written = _muxer(), list[bytes]()

    async def finish(rest: bytes) -> None:
        scope.cancel()
        await trio.lowlevel.checkpoint()
        written.append(rest)

    muxer._line = Mock(write_now=lambda data: data[2:], finish=finish)
    with trio.CancelScope() as scope:
        await muxer._write_frame(b"frame")
    assert scope.cancelled_caught
    assert written == [b"ame"]


async def test_closing_does_not_wait_for_a_blocked_writer(autojump_clock) -> None:
    muxer = _muxer()
    line = muxer.secured_conn = AsyncMock()
    await muxer._write_lock.acquire()
    line.close.side_effect = muxer.event_shutting_down.set  # as the reader does on end of file
    with trio.fail_after(60):
        await muxer.close()
    line.close.assert_awaited()


async def test_a_failed_task_does_not_stop_its_service(caplog: pytest.LogCaptureFixture) -> None:
    async def fail() -> None:
        raise ValueError("bad input")

    swarm = _host().get_network()
    async with hardening.run_service(swarm):
        swarm.manager.run_task(fail)
        await wait_all_tasks_blocked()
        assert swarm.manager.is_running
    assert "bad input" in caplog.text


async def test_the_swarm_does_not_start_its_automatic_dialler(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    swarm = _host().get_network()
    start = swarm.auto_connector.start = AsyncMock()
    monkeypatch.setattr(Swarm, "run", lambda self: self.auto_connector.start())
    await swarm.run()
    start.assert_not_called()


def test_the_automatic_identify_request_of_libp2p_is_disabled(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(BasicHost, "_schedule_identify", stock := Mock())
    _host()._schedule_identify(Mock(), reason="connected")
    stock.assert_not_called()


def test_an_unchanged_peer_record_is_verified_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(patches, "_verify_record", verify := Mock(side_effect=[True, False]))
    host = _host()
    results = [
        stock_pubsub.maybe_consume_signed_record(rpc_pb2.RPC(senderRecord=record), host, "peer")
        for record in (b"valid", b"valid", b"changed")
    ]
    assert results == [True, True, False]
    assert verify.call_count == 2


def test_the_outbound_gossip_queue_accepts_messages_up_to_the_patched_limit() -> None:
    queue = stock_pubsub.RpcQueue()
    assert sum(queue.push(rpc_pb2.RPC()) for _ in range(1000)) == patches.GOSSIP_QUEUE_MAX
    assert queue.max_message_size < limits.GOSSIP_RPC_MAX


def test_a_dropped_message_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    pubsub, router = _gossip()
    router._handle_dropped_rpc(pubsub.my_id, rpc_pb2.RPC(publish=[rpc_pb2.Message()]), "full")
    assert "dropped: full" in caplog.text


async def _beats_in_a_minute(router: Any) -> int:
    with patch.object(router, "mesh_heartbeat", wraps=router.mesh_heartbeat) as beat:
        await trio.sleep(60)
    return beat.call_count


async def test_heartbeats_continue_after_a_failure(nursery, autojump_clock) -> None:
    router = _gossip()[1]
    router.fanout_heartbeat = Mock(side_effect=KeyError)
    nursery.start_soon(router.heartbeat)
    await router.join("topic")
    assert await _beats_in_a_minute(router) > 1


async def test_heartbeats_stop_once_a_message_has_left_the_cache(nursery, autojump_clock) -> None:
    pubsub, router = _gossip()
    nursery.start_soon(router.heartbeat)
    assert await _beats_in_a_minute(router) == 0
    await router.publish(pubsub.my_id, rpc_pb2.Message(topicIDs=["topic"], seqno=b"1"))
    assert router.mcache.msgs
    assert 0 < await _beats_in_a_minute(router) < 10
    assert not router.mcache.msgs
    assert await _beats_in_a_minute(router) == 0


async def test_messages_cause_no_heartbeat_in_a_guest(nursery, autojump_clock) -> None:
    pubsub, router = _gossip()
    router._is_guest = lambda: True
    nursery.start_soon(router.heartbeat)
    await router.publish(pubsub.my_id, rpc_pb2.Message(topicIDs=["topic"], seqno=b"1"))
    assert not router.mcache.msgs
    assert await _beats_in_a_minute(router) == 0


async def test_a_peer_is_grafted_again_when_its_backoff_ends(
    nursery, autojump_clock, monkeypatch
) -> None:
    monkeypatch.setattr("time.time", lambda: 1e9 + autojump_clock.current_time())
    (pubsub, router), peer = _gossip(), _host().get_id()
    nursery.start_soon(router.heartbeat)
    await router.join("topic")
    router.add_peer(peer, PROTOCOL_ID_V12)
    pubsub.peer_topics["topic"] = {peer}
    await trio.sleep(30)
    assert router.mesh["topic"] == {peer}
    prune = rpc_pb2.ControlPrune(topicID="topic", backoff=100)
    await router.handle_rpc(rpc_pb2.RPC(control=rpc_pb2.ControlMessage(prune=[prune])), peer)
    await trio.sleep(98)
    assert not router.mesh["topic"]
    await trio.sleep(3)
    assert router.mesh["topic"] == {peer}


async def test_a_closed_stream_with_unread_data_is_reclaimed(nursery, autojump_clock) -> None:
    muxer = _muxer()
    nursery.start_soon(muxer._stale_stream_sweeper)
    await trio.sleep(1)
    stream = muxer.streams[1] = YamuxStream(1, muxer, is_initiator=True)
    muxer.stream_buffers[1] = bytearray(b"unread")
    stream.closed, stream._closed_at = True, trio.current_time()
    muxer._sweep_due.set()
    await trio.sleep(50)
    assert muxer.streams
    await trio.sleep(50)
    assert not muxer.streams


def test_opportunistic_grafting_is_off() -> None:
    router = _gossip()[1]
    router.scorer = Mock()
    assert router._perform_opportunistic_grafting("topic", {}) == 0
    assert not router.scorer.mock_calls


async def test_simultaneous_connections_open_one_gossip_stream(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    opened = list[str]()

    async def open_stream(_self: object, peer: str) -> None:
        opened.append(peer)
        await wait_all_tasks_blocked()

    monkeypatch.setattr(stock_pubsub.Pubsub, "_handle_new_peer", open_stream)
    pubsub = _gossip()[0]
    async with trio.open_nursery() as nursery:
        for _ in range(2):
            nursery.start_soon(pubsub._handle_new_peer, "peer")
    assert opened == ["peer"]


def test_an_error_while_removing_a_peer_is_contained(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(stock_pubsub.Pubsub, "_handle_dead_peer", Mock(side_effect=KeyError))
    _gossip()[0]._handle_dead_peer("peer")
    assert "KeyError" in caplog.text


def test_overlong_topic_names_are_ignored(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stock_pubsub.Pubsub, "handle_subscription", stock := Mock())
    pubsub = _gossip()[0]
    for length in (GOSSIP_TOPIC_MAX, GOSSIP_TOPIC_MAX + 1):
        pubsub.handle_subscription("peer", rpc_pb2.RPC.SubOpts(topicid="x" * length))
    assert [len(call.args[1].topicid) for call in stock.call_args_list] == [GOSSIP_TOPIC_MAX]


async def test_gossip_messages_do_not_accumulate_in_the_libp2p_subscription_queues() -> None:
    pubsub = _gossip()[0]
    await pubsub.subscribe("topic")
    pubsub.notify_subscriptions(rpc_pb2.Message(topicIDs=["topic"]))
    assert not pubsub.subscribed_topics_send["topic"].statistics().current_buffer_used

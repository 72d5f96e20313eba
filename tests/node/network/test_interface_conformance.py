"""The network contract, tested against libp2p on loopback and the in-memory network."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from itertools import pairwise

import pytest
import trio
import trio.testing
from tests.node.networks import (
    Libp2pNetworkFactory,
    MemoryNetworkFactory,
    NetworkFactory,
    RecordingValidator,
    echo,
    eventually,
    read_all,
)

from passby.node.network import limits
from passby.node.network.blocklist import Block
from passby.node.network.connection_gate import SCORE_CUT
from passby.node.network.interface import (
    GossipVerdict,
    NetEvent,
    Network,
    PeerConnected,
    PeerDisconnected,
    Stream,
)
from passby.protocol.errors import Code, LocalError, RemoteError, UsageError
from passby.protocol.limits import GOSSIP_PUBLISH_PER_S, STREAM_WRITE_MAX

ECHO = "/passby/test-echo/1"
TOPIC = "passby/test"


@pytest.fixture(params=["memory", "libp2p"])
def maker(request: pytest.FixtureRequest) -> NetworkFactory:
    return MemoryNetworkFactory() if request.param == "memory" else Libp2pNetworkFactory()


@asynccontextmanager
async def running(*networks: Network) -> AsyncIterator[None]:
    async with AsyncExitStack() as stack:
        for network in networks:
            await stack.enter_async_context(network.run())
        yield


@asynccontextmanager
async def pair(maker: NetworkFactory) -> AsyncIterator[tuple[Network, Network]]:
    """Yield two connected nodes. The second serves an echo protocol."""
    a, b = maker.node("a"), maker.node("b")
    b.handle(ECHO, echo)
    async with running(a, b):
        await a.connect(b.addresses()[0])
        await eventually(lambda: a.peer_id in b.peers())
        yield a, b


def pop_events(network: Network) -> list[NetEvent]:
    """Remove and return the network's pending connection events."""
    events: list[NetEvent] = []
    while True:
        try:
            events.append(network.events.receive_nowait())
        except (trio.WouldBlock, trio.EndOfChannel):
            return events


async def test_connect_returns_the_peer_and_both_ends_know_each_other(
    maker: NetworkFactory,
) -> None:
    a, b = maker.node("a"), maker.node("b")
    async with running(a, b):
        (address,) = b.addresses()
        assert await a.connect(address) == b.peer_id
        await eventually(lambda: a.peer_id in b.peers())
        assert a.peers()[b.peer_id].outbound
        assert not b.peers()[a.peer_id].outbound
        assert pop_events(a) == [PeerConnected(b.peer_id, address, outbound=True)]
        assert pop_events(b) == [PeerConnected(a.peer_id, None, outbound=False)]
        assert await a.connect(address) == b.peer_id
        assert pop_events(a) == []


async def test_an_invalid_address_is_a_usage_error(maker: NetworkFactory) -> None:
    a = maker.node("a")
    async with running(a):
        for text in ("", "nonsense", "/p2p/", "/ip4/127.0.0.1/tcp/1", a.addresses()[0], "\0"):
            with pytest.raises(UsageError):
                await a.connect(text)


async def test_dialling_an_offline_peer_is_a_local_error_with_a_hint(maker: NetworkFactory) -> None:
    a, b = maker.node("a"), maker.node("b")
    async with running(a):
        async with running(b):
            address = b.addresses()[0]
        with pytest.raises(LocalError) as caught:
            await a.connect(address)
        assert caught.value.hint
        assert a.peers() == {}


async def test_data_sent_to_an_echo_handler_comes_back_on_the_same_stream(
    maker: NetworkFactory,
) -> None:
    async with pair(maker) as (a, b):
        stream = await a.open_stream(b.peer_id, ECHO)
        assert (stream.peer, stream.protocol) == (b.peer_id, ECHO)
        await stream.send_all(b"quart")
        await stream.close()
        assert await read_all(stream) == b"quart"
        assert await stream.receive_some() == b""


async def test_a_mebibyte_is_echoed_intact(maker: NetworkFactory) -> None:
    async with pair(maker) as (a, b):
        stream = await a.open_stream(b.peer_id, ECHO)
        sent = bytes(range(256)) * 4096

        async def send() -> None:
            await stream.send_all(sent)
            await stream.close()

        async with trio.open_nursery() as nursery:
            nursery.start_soon(send)
            assert await read_all(stream) == sent


async def test_writes_of_two_tasks_do_not_interleave(maker: NetworkFactory) -> None:
    a, b = maker.node("a"), maker.node("b")
    got: list[bytes] = []

    async def collect(stream: Stream) -> None:
        got.append(await read_all(stream))

    b.handle(ECHO, collect)
    async with running(a, b):
        stream = await a.open_stream(await a.connect(b.addresses()[0]), ECHO)
        size = 3 * STREAM_WRITE_MAX
        async with trio.open_nursery() as nursery:
            for letter in (b"x", b"y"):
                nursery.start_soon(stream.send_all, letter * size)
        await stream.close()
        await eventually(lambda: got)
        assert got[0] in (b"x" * size + b"y" * size, b"y" * size + b"x" * size)


async def test_a_read_returns_at_most_the_requested_number_of_bytes(maker: NetworkFactory) -> None:
    async with pair(maker) as (a, b):
        stream = await a.open_stream(b.peer_id, ECHO)
        await stream.send_all(b"0123456789")
        await stream.close()
        pieces = [await stream.receive_some(4)]
        while pieces[-1]:
            pieces.append(await stream.receive_some(4))
        assert b"".join(pieces) == b"0123456789"
        assert max(map(len, pieces)) <= 4


async def test_a_cancelled_read_loses_nothing(maker: NetworkFactory) -> None:
    async with pair(maker) as (a, b):
        stream = await a.open_stream(b.peer_id, ECHO)
        with trio.move_on_after(0.02) as patience:
            await stream.receive_some()
        assert patience.cancelled_caught
        await stream.send_all(b"late")
        assert await stream.receive_some() == b"late"


async def test_a_stream_reset_raises_a_gone_error_at_both_ends_without_penalising_the_peer(
    maker: NetworkFactory,
) -> None:
    a, b = maker.node("a"), maker.node("b")
    seen: list[RemoteError] = []

    async def wait(stream: Stream) -> None:
        try:
            await read_all(stream)
        except RemoteError as error:
            seen.append(error)
            raise

    b.handle(ECHO, wait)
    async with running(a, b):
        stream = await a.open_stream(await a.connect(b.addresses()[0]), ECHO)
        await stream.send_all(b"half of")
        await stream.reset()
        await stream.reset()
        await eventually(lambda: seen)
        assert (seen[0].code, seen[0].penalty) == (Code.GONE, 0)
        for attempt in (stream.receive_some(), stream.send_all(b"more")):
            with pytest.raises(RemoteError) as caught:
                await attempt
            assert (caught.value.code, caught.value.penalty) == (Code.GONE, 0)
        assert b.peers()[a.peer_id].score == 0


async def test_a_local_reset_wakes_a_blocked_reader(maker: NetworkFactory) -> None:
    a, b = maker.node("a"), maker.node("b")
    b.handle(ECHO, echo)
    async with running(a, b):
        stream = await a.open_stream(await a.connect(b.addresses()[0]), ECHO)
        heard: list[RemoteError] = []

        async def read() -> None:
            with pytest.raises(RemoteError) as caught:
                await stream.receive_some()
            heard.append(caught.value)

        async with trio.open_nursery() as nursery:
            nursery.start_soon(read)
            await trio.testing.wait_all_tasks_blocked()
            await stream.reset()
            await eventually(lambda: heard)
        assert heard[0].code is Code.GONE


async def test_a_write_cancelled_halfway_resets_only_its_own_stream(maker: NetworkFactory) -> None:
    a, b = maker.node("a"), maker.node("b")
    begun, never = trio.Event(), trio.Event()

    async def stop_reading(stream: Stream) -> None:
        await stream.receive_some()
        begun.set()
        await never.wait()

    b.handle("/passby/test-deaf/1", stop_reading)
    b.handle(ECHO, echo)
    async with running(a, b):
        await a.connect(b.addresses()[0])
        stuck = await a.open_stream(b.peer_id, "/passby/test-deaf/1")
        async with trio.open_nursery() as nursery:
            nursery.start_soon(stuck.send_all, bytes(8 * 1024 * 1024))
            await begun.wait()
            nursery.cancel_scope.cancel()
        with pytest.raises(RemoteError):
            await stuck.send_all(b"more")
        other = await a.open_stream(b.peer_id, ECHO)
        await other.send_all(b"still here")
        assert await other.receive_some() == b"still here"


async def test_an_unsupported_protocol_is_refused(maker: NetworkFactory) -> None:
    async with pair(maker) as (a, b):
        with pytest.raises(RemoteError) as caught:
            await a.open_stream(b.peer_id, "/passby/unheard-of/9")
        assert (caught.value.code, caught.value.penalty) == (Code.VERSION, 0)


async def test_opening_a_stream_to_an_unconnected_peer_raises_gone(maker: NetworkFactory) -> None:
    a, b = maker.node("a"), maker.node("b")
    async with running(a, b):
        with pytest.raises(RemoteError) as caught:
            await a.open_stream(b.peer_id, ECHO)
        assert (caught.value.code, caught.value.penalty) == (Code.GONE, 0)


async def test_opening_a_stream_after_shutdown_raises_gone(
    maker: NetworkFactory,
) -> None:
    async with pair(maker) as (a, b):
        pass
    with pytest.raises(RemoteError) as caught:
        await a.open_stream(b.peer_id, ECHO)
    assert (caught.value.code, caught.value.penalty) == (Code.GONE, 0)


async def test_a_disconnect_is_seen_at_both_ends_and_ends_the_streams(
    maker: NetworkFactory,
) -> None:
    async with pair(maker) as (a, b):
        pop_events(a), pop_events(b)
        stream = await a.open_stream(b.peer_id, ECHO)
        await a.disconnect(b.peer_id)
        await eventually(lambda: not a.peers() and not b.peers())
        with pytest.raises(RemoteError) as caught:
            await stream.receive_some()
        assert caught.value.code is Code.GONE
        assert pop_events(a) == [PeerDisconnected(b.peer_id)]
        assert pop_events(b) == [PeerDisconnected(a.peer_id)]


@pytest.mark.slow
async def test_a_peer_that_returns_on_its_port_is_redialled(maker: NetworkFactory) -> None:
    a, b = maker.node("a"), maker.node("b")
    async with running(a):
        async with running(b):
            address = b.addresses()[0]
            await a.connect(address)
        await eventually(lambda: not a.peers())
        async with running(maker.recreate(address)):
            await eventually(lambda: b.peer_id in a.peers())
        await eventually(lambda: not a.peers())
        kinds = [type(event) for event in pop_events(a)]
        assert kinds == [PeerConnected, PeerDisconnected] * 2


@pytest.mark.slow
async def test_a_peer_disconnected_on_purpose_is_not_redialled(maker: NetworkFactory) -> None:
    async with pair(maker) as (a, b):
        await a.disconnect(b.peer_id)
        await eventually(lambda: not b.peers())
        with trio.move_on_after(3 * limits.REDIAL_FIRST_S):
            await eventually(a.peers)
        assert a.peers() == {}


@pytest.mark.slow
async def test_an_unblocked_or_unbanned_peer_is_redialled(maker: NetworkFactory) -> None:
    async with pair(maker) as (a, b):
        blocked = a.gate.blocked
        blocked.add(Block("peer", b.peer_id, 1))
        await eventually(lambda: not a.peers() and not b.peers())
        blocked.remove(blocked.all()[0])
        await eventually(lambda: b.peer_id in a.peers() and a.peer_id in b.peers())
        a.penalise(b.peer_id, -SCORE_CUT)
        await eventually(lambda: not a.peers() and not b.peers())
        assert a.gate.lift(b.peer_id)
        await eventually(lambda: b.peer_id in a.peers() and a.peer_id in b.peers())


async def test_a_peer_unblocked_after_a_long_time_is_redialled_at_once(
    autojump_clock: trio.testing.MockClock,
) -> None:
    async with pair(MemoryNetworkFactory()) as (a, b):
        blocked = a.gate.blocked
        blocked.add(Block("peer", b.peer_id, 1))
        await trio.sleep(3600)
        assert not a.peers()
        blocked.remove(blocked.all()[0])
        await trio.sleep(limits.REDIAL_FIRST_S)
        assert b.peer_id in a.peers()


@asynccontextmanager
async def line(maker: NetworkFactory, *judges: RecordingValidator) -> AsyncIterator[list[Network]]:
    """Yield nodes connected in a line, each subscribed with its own gossip validator."""
    nodes = [maker.node(f"n{i}") for i in range(len(judges))]
    async with running(*nodes):
        for node, judge in zip(nodes, judges, strict=True):
            node.on_gossip(judge)
            await node.subscribe(TOPIC)
        for left, right in pairwise(nodes):
            await left.connect(right.addresses()[0])
        yield nodes


async def test_gossip_is_forwarded_through_an_intermediate_node_exactly_once(
    maker: NetworkFactory,
) -> None:
    ears = [RecordingValidator(), RecordingValidator(), RecordingValidator()]
    async with line(maker, *ears) as (first, middle, _):
        await first.publish(TOPIC, b"news")
        await eventually(ears[2].data)
        assert ears[0].data() == []
        assert ears[1].calls == [(TOPIC, b"news", first.peer_id)]
        assert ears[2].calls == [(TOPIC, b"news", middle.peer_id)]


async def test_a_burst_of_gossip_is_delivered_completely(maker: NetworkFactory) -> None:
    ears = [RecordingValidator(), RecordingValidator()]
    async with line(maker, *ears) as (first, _):
        await first.publish(TOPIC, b"0")
        await eventually(ears[1].data)
        sent = [str(n).encode() for n in range(1, 10 * GOSSIP_PUBLISH_PER_S)]
        for data in sent:
            await first.publish(TOPIC, data)
        await eventually(lambda: sorted(ears[1].data()) == sorted([b"0", *sent]))


@pytest.mark.parametrize("verdict", [GossipVerdict.IGNORE, GossipVerdict.REJECT])
async def test_ignored_or_rejected_gossip_is_not_forwarded(
    maker: NetworkFactory, verdict: GossipVerdict
) -> None:
    ears = [RecordingValidator(), RecordingValidator(), RecordingValidator()]
    async with line(maker, *ears) as (first, middle, _):
        await first.publish(TOPIC, b"good")
        await eventually(ears[2].data)
        ears[1].verdict = verdict
        await first.publish(TOPIC, b"bad")
        await eventually(lambda: b"bad" in ears[1].data())
        ears[1].verdict = GossipVerdict.ACCEPT
        await first.publish(TOPIC, b"good again")
        await eventually(lambda: b"good again" in ears[2].data())
        assert ears[2].data() == [b"good", b"good again"]
        assert ears[1].data() == [b"good", b"bad", b"good again"]
        score = middle.peers()[first.peer_id].score
        assert score < 0 if verdict is GossipVerdict.REJECT else score == 0


async def test_a_peer_whose_gossip_is_repeatedly_rejected_is_disconnected(
    maker: NetworkFactory,
) -> None:
    # Once the sender is muted, each further message costs it only SCORE_FLOOD.
    count = -SCORE_CUT // limits.SCORE_FLOOD
    ears = [RecordingValidator(), RecordingValidator(GossipVerdict.IGNORE)]
    async with line(maker, *ears) as (first, second):
        # The number of messages alone is no offence.
        for n in range(count):
            await first.publish(TOPIC, b"ignored %d" % n)
        await eventually(lambda: len(ears[1].calls) == count)
        assert second.peers()[first.peer_id].score == 0
        ears[1].verdict = GossipVerdict.REJECT
        for n in range(count):
            await first.publish(TOPIC, b"bad %d" % n)
        await eventually(lambda: not second.peers())
        with pytest.raises(LocalError):
            await second.connect(first.addresses()[0])


async def test_a_heavily_penalised_peer_is_disconnected_and_cannot_be_dialled(
    maker: NetworkFactory,
) -> None:
    ears = [RecordingValidator(), RecordingValidator(GossipVerdict.REJECT)]
    async with line(maker, *ears) as (first, second):
        for n in range(4):
            await first.publish(TOPIC, b"bad %d" % n)
        await eventually(lambda: len(ears[1].calls) == 4)
        second.penalise(first.peer_id, 100)
        await eventually(lambda: not second.peers())
        with pytest.raises(LocalError):
            await second.connect(first.addresses()[0])


async def test_no_messages_arrive_after_unsubscribing(maker: NetworkFactory) -> None:
    ears = [RecordingValidator(), RecordingValidator()]
    async with line(maker, *ears) as (first, second):
        await second.subscribe("passby/other")
        await first.publish(TOPIC, b"one")
        await eventually(ears[1].data)
        await second.unsubscribe(TOPIC)
        await second.unsubscribe(TOPIC)
        await first.publish(TOPIC, b"two")
        await first.publish("passby/other", b"three")
        await eventually(lambda: b"three" in ears[1].data())
        assert ears[1].data() == [b"one", b"three"]


async def test_an_exception_in_a_handler_resets_only_its_stream(
    maker: NetworkFactory, caplog: pytest.LogCaptureFixture
) -> None:
    a, b = maker.node("a"), maker.node("b")

    async def broken(_: Stream) -> None:
        raise ZeroDivisionError("a bug")

    async def raise_remote_error(_: Stream) -> None:
        raise RemoteError(Code.MALFORMED, "nonsense", penalty=7)

    b.handle("/passby/test-broken/1", broken)
    b.handle("/passby/test-angry/1", raise_remote_error)
    b.handle(ECHO, echo)
    async with running(a, b):
        await a.connect(b.addresses()[0])
        for protocol in ("/passby/test-broken/1", "/passby/test-angry/1"):
            # It may be reset before or after both have agreed on the protocol.
            with pytest.raises(RemoteError) as caught:
                await read_all(await a.open_stream(b.peer_id, protocol))
            assert caught.value.code is Code.GONE
        stream = await a.open_stream(b.peer_id, ECHO)
        await stream.send_all(b"alive")
        assert await stream.receive_some() == b"alive"
        await eventually(lambda: b.peers()[a.peer_id].score < 0)
        assert b.peers()[a.peer_id].score == pytest.approx(-7, abs=0.1)
    assert "a bug in the handler" in caplog.text


async def test_an_exception_in_a_gossip_validator_ignores_only_that_message(
    maker: NetworkFactory, caplog: pytest.LogCaptureFixture
) -> None:
    class Broken(RecordingValidator):
        def __call__(self, topic: str, data: bytes, sender: str) -> GossipVerdict:
            super().__call__(topic, data, sender)
            if data == b"one":
                raise ZeroDivisionError("a bug")
            return self.verdict

    ears = [RecordingValidator(), Broken(), RecordingValidator()]
    async with line(maker, *ears) as (first, middle, _):
        # A message published before the last node's subscription is known arrives a heartbeat
        # later.
        await first.publish(TOPIC, b"zero")
        await eventually(ears[2].data)
        for data in (b"one", b"two"):
            await first.publish(TOPIC, data)
            await eventually(lambda data=data: data in ears[1].data())
        await eventually(lambda: b"two" in ears[2].data())
        assert ears[2].data() == [b"zero", b"two"]
        assert middle.peers()[first.peer_id].score == 0
    assert "a bug in the gossip validator" in caplog.text


@pytest.mark.slow
async def test_streams_beyond_the_limit_are_refused_and_the_others_keep_working(
    maker: NetworkFactory,
) -> None:
    a, b = maker.node("a"), maker.node("b")
    held = trio.Event()

    async def hold(stream: Stream) -> None:
        await held.wait()
        await stream.send_all(b"held")

    b.handle(ECHO, hold)
    async with running(a, b):
        await a.connect(b.addresses()[0])
        # A neighbour's own gossip streams count as well.
        opened = [
            await a.open_stream(b.peer_id, ECHO) for _ in range(limits.STREAMS_PER_PEER_MAX - 2)
        ]
        with pytest.raises(RemoteError) as caught:
            await open_too_many(a, b.peer_id)
        assert caught.value.code is Code.GONE
        held.set()
        for stream in opened:
            assert await stream.receive_some() == b"held"
            await stream.close()
        await eventually_opens(a, b.peer_id)


async def open_too_many(network: Network, peer: str) -> None:
    for _ in range(3):
        await network.open_stream(peer, ECHO)


async def eventually_opens(network: Network, peer: str) -> None:
    with trio.fail_after(60):
        while True:
            try:
                stream = await network.open_stream(peer, ECHO)
            except RemoteError:
                await trio.sleep(0.01)
            else:
                await stream.reset()
                return


async def test_shutdown_with_open_streams_and_running_handlers_is_clean(
    maker: NetworkFactory,
) -> None:
    a, b = maker.node("a"), maker.node("b")

    async def hold(stream: Stream) -> None:
        await stream.send_all(b"hello")
        await trio.sleep_forever()

    b.handle(ECHO, hold)
    with trio.fail_after(60):
        async with running(a):
            async with running(b):
                await a.connect(b.addresses()[0])
                stream = await a.open_stream(b.peer_id, ECHO)
                assert await stream.receive_some() == b"hello"
            with pytest.raises(RemoteError):
                await stream.receive_some()
    assert pop_events(b)[-1:] in (
        [PeerDisconnected(a.peer_id)],
        [PeerConnected(a.peer_id, None, False)],
    )


async def test_an_exception_in_the_run_block_propagates_unchanged(maker: NetworkFactory) -> None:
    with pytest.raises(ZeroDivisionError):
        async with maker.node("a").run():
            raise ZeroDivisionError


async def test_a_cancelled_network_shuts_down_and_cannot_be_run_again(
    maker: NetworkFactory,
) -> None:
    a = maker.node("a")
    with trio.CancelScope() as scope:
        async with a.run():
            scope.cancel()
            await trio.sleep_forever()
    assert scope.cancelled_caught
    with pytest.raises(RuntimeError):
        async with a.run():
            pass


@pytest.mark.parametrize("operation", ["connect", "subscribe", "unsubscribe"])
async def test_calling_a_stopped_network_from_a_cancelled_task_raises_only_cancelled(
    maker, operation
):
    network = maker.node("ann")
    async with network.run():
        address = network.addresses()[0]
    with trio.CancelScope() as scope:
        scope.cancel()
        await getattr(network, operation)(address)
    assert scope.cancelled_caught

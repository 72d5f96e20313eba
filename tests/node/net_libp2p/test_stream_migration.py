"""Streams, sync and trades through a relay that ends each circuit after 128 KiB or 120 s."""

from __future__ import annotations

import logging
import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest
import trio
from tests.node.net_libp2p.delaying_proxy import delayed
from tests.node.net_libp2p.test_relay import (
    ECHO,
    TOPIC,
    RelayedNetworkFactory,
    new_network,
    relayed,
    running,
)
from tests.node.networks import RecordingValidator, eventually, read_all
from tests.node.street import BRAKE_FLUID, HOME, Household, Street, street
from tests.node.sync.test_quotas import head, list_many, stored_count

from passby.ledger.ingest import SignatureCheck
from passby.ledger.limits import UNVOUCHED_ENTRIES
from passby.node.messages.daily_backup import leave_backup
from passby.node.net_libp2p import Libp2pNetwork, circuit_replacement, relay_service
from passby.node.net_libp2p.stream_migration import MIGRATE_PROTOCOL
from passby.node.network.interface import PeerDisconnected, Stream
from passby.node.network.limits import STREAMS_PER_PEER_MAX
from passby.node.participant import NETWORK_ID
from passby.protocol.errors import Code, RemoteError
from passby.protocol.trade import TradeState

STOCK_BYTES = 128 * 1024
DOWNLOAD = "/passby/test-download/1"
UPLOAD = "/passby/test-upload/1"


@pytest.fixture(autouse=True)
def stock_limits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(relay_service, "RELAY_CIRCUIT_BYTES", STOCK_BYTES)
    monkeypatch.setattr(relay_service, "RELAY_CIRCUIT_S", 120)
    # A stock relay limits only the number of open circuits.
    monkeypatch.setattr(relay_service, "RELAY_CALLS_BURST", 1000)
    monkeypatch.setattr("passby.node.net_libp2p.limits.RELAY_CIRCUITS_PER_SOURCE_MAX", 16)


@asynccontextmanager
async def pair() -> AsyncIterator[tuple[Libp2pNetwork, Libp2pNetwork]]:
    """Yield two nodes that are connected through a relay, the dialler first."""
    async with relayed() as (_relay, target, source):
        await source.connect(target.addresses()[0])
        await eventually(lambda: source.peer_id in target.peers())
        yield source, target


@asynccontextmanager
async def distant_pair() -> AsyncIterator[tuple[Libp2pNetwork, Libp2pNetwork]]:
    """Yield two nodes that are connected through a relay, with a round trip of 40 ms."""
    relay = new_network("relay", serves=lambda _peer: True)
    async with running(relay), delayed(relay.addresses()[0], 0.01) as address:
        target = new_network("target", listens=False, relays=(address,))
        source = new_network("source", listens=False)
        async with running(target, source):
            await eventually(target.addresses)
            await source.connect(target.addresses()[0])
            await eventually(lambda: source.peer_id in target.peers())
            yield source, target


def make_older(network: Libp2pNetwork) -> None:
    """Make a node behave like a release without stream migration."""
    del network._host.multiselect.handlers[MIGRATE_PROTOCOL]
    network._migration._circuit_to = lambda _peer: None


def has_lost_a_peer(network: Libp2pNetwork) -> bool:
    count = network.events.statistics().current_buffer_used
    return any(isinstance(network.events.receive_nowait(), PeerDisconnected) for _ in range(count))


async def assert_echoes(stream: Stream, data: bytes) -> None:
    async def send() -> None:
        await stream.send_all(data)
        await stream.close()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(send)
        assert await read_all(stream) == data


@pytest.mark.slow
async def test_concurrent_streams_from_both_ends_outlive_their_circuits(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.INFO, "passby.net")
    async with pair() as (source, target):
        async with trio.open_nursery() as nursery:
            for seed, (here, there) in enumerate([(source, target), (target, source)] * 4):
                stream = await here.open_stream(there.peer_id, ECHO)
                nursery.start_soon(assert_echoes, stream, random.Random(seed).randbytes(150_000))
        assert not has_lost_a_peer(source)
        assert not has_lost_a_peer(target)
        await eventually(lambda: len(source._connections(target.peer_id)) == 1)
        await eventually(lambda: not source._migration._accepted)
        await eventually(lambda: not target._migration._accepted)
    assert caplog.text.count("ends each circuit after 128 KiB or 120 s") == 2  # once per end


@pytest.mark.slow
async def test_gossip_flows_both_ways_after_the_relay_circuit_is_replaced_many_times() -> None:
    async with pair() as nodes:
        ears = [RecordingValidator(), RecordingValidator()]
        for node, ear in zip(nodes, ears, strict=True):
            node.on_gossip(ear)
            await node.subscribe(TOPIC)
        source, target = nodes
        await assert_echoes(await source.open_stream(target.peer_id, ECHO), bytes(1_500_000))
        await eventually(lambda: len(source._connections(target.peer_id)) == 1)
        for node, ear in zip(nodes, reversed(ears), strict=True):
            await node.publish(TOPIC, node.peer_id.encode())
            await eventually(ear.data)


@pytest.mark.slow
async def test_a_burst_of_gossip_does_not_break_the_circuit() -> None:
    async with distant_pair() as (source, target):
        ear = RecordingValidator()
        source.on_gossip(ear)
        await source.subscribe(TOPIC)
        await target.subscribe(TOPIC)
        await eventually(lambda: target._pubsub.peer_topics.get(TOPIC))
        stream = await source.open_stream(target.peer_id, ECHO)
        for number in range(12):
            await target.publish(TOPIC, bytes([number]) * 15_000)
        await eventually(lambda: len(ear.data()) >= 5)
        await assert_echoes(stream, bytes(20_000))
        assert not has_lost_a_peer(source)


@pytest.mark.slow
@pytest.mark.parametrize("is_source_sending", [True, False])
async def test_a_long_upload_does_not_starve_another_stream_from_the_same_sender(
    *, is_source_sending: bool
) -> None:
    uploaded = 0

    async def count(stream: Stream) -> None:
        nonlocal uploaded
        while data := await stream.receive_some():
            uploaded += len(data)

    async def send_photo(stream: Stream) -> None:
        await stream.send_all(bytes(STOCK_BYTES))

    async with distant_pair() as nodes, trio.open_nursery() as nursery:
        sender, receiver = nodes if is_source_sending else reversed(nodes)
        sender.handle(DOWNLOAD, send_photo)
        receiver.handle(UPLOAD, count)
        upload = await sender.open_stream(receiver.peer_id, UPLOAD)
        download = await receiver.open_stream(sender.peer_id, DOWNLOAD)
        nursery.start_soon(upload.send_all, bytes(8 * STOCK_BYTES))
        assert await read_all(download) == bytes(STOCK_BYTES)
        assert uploaded < 4 * STOCK_BYTES
        nursery.cancel_scope.cancel()


@pytest.mark.slow
async def test_an_unread_stream_survives_the_replacement_of_expiring_relay_circuits(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(circuit_replacement, "RELAY_CIRCUIT_WORN", 0.002)
    monkeypatch.setattr(circuit_replacement, "RELAY_CIRCUIT_LEAST_S", 0.3)
    async with pair() as (source, target):
        stream = await target.open_stream(source.peer_id, ECHO)
        await stream.send_all(b"before")
        for _ in range(3):
            newest = source._connections(target.peer_id)[-1]
            await eventually(lambda newest=newest: newest.is_closed)
        await stream.send_all(b" and after")
        await stream.close()
        assert await read_all(stream) == b"before and after"
        assert not has_lost_a_peer(source)


@pytest.mark.slow
async def test_duplicate_relay_circuits_between_two_peers_are_reduced_to_one(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(relay_service, "RELAY_CIRCUIT_S", 3)
    monkeypatch.setattr(circuit_replacement, "RELAY_CIRCUIT_WORN", 0.5)
    monkeypatch.setattr(circuit_replacement, "RELAY_CIRCUIT_LEAST_S", 0.3)
    relay = new_network("relay", serves=lambda _peer: True)
    async with running(relay):
        ann, ben = (
            RelayedNetworkFactory(relay.addresses()[0]).node(name) for name in ("ann", "ben")
        )
        async with running(ann, ben):
            await eventually(lambda: ann.addresses() and ben.addresses())
            await ann._dial(ben.addresses()[0])
            await ben._dial(ann.addresses()[0])
            assert len(set(relay._relay.service._circuits)) == 2
            await eventually(lambda: len(set(relay._relay.service._circuits)) == 1)


@pytest.mark.slow
async def test_small_messages_pass_while_a_download_waits_for_the_rate_limit(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(circuit_replacement, "_REPLACEMENTS_BURST", 2)
    monkeypatch.setattr(circuit_replacement, "RELAY_CIRCUIT_LEAST_S", 3600)

    async def send_much(stream: Stream) -> None:
        await stream.send_all(bytes(10 * STOCK_BYTES))

    async with pair() as (source, target):
        target.handle(DOWNLOAD, send_much)
        download, size = await source.open_stream(target.peer_id, DOWNLOAD), 0
        while size < 2 * STOCK_BYTES:
            size += len(await download.receive_some())
        third = source._takeover.circuit_to(target.peer_id)
        assert third is not None
        await third.used_up.wait()
        await assert_echoes(await source.open_stream(target.peer_id, ECHO), b"accept" * 100)
        assert source._takeover.circuit_to(target.peer_id) is third
        assert not has_lost_a_peer(source)


@pytest.mark.slow
async def test_a_stream_moves_to_a_direct_connection() -> None:
    relay = new_network("relay", serves=lambda _peer: True)
    async with running(relay):
        target, source = (
            new_network("target", relays=(relay.addresses()[0],)),
            new_network("source", listens=False),
        )
        async with running(target, source):
            await eventually(lambda: len(target.addresses()) == 2)
            direct, circuit = target.addresses()
            await source.connect(circuit)
            stream = await source.open_stream(target.peer_id, ECHO)
            assert stream.byte_limit == STOCK_BYTES
            await source._dial(direct)
            await eventually(lambda: not relay._relay.service._circuits)
            assert stream.byte_limit is None
            await assert_echoes(stream, bytes(range(256)) * 4096)


@pytest.mark.slow
async def test_a_relayed_stream_reports_errors_like_a_direct_stream() -> None:
    async def refuse(stream: Stream) -> None:
        await stream.receive_some()
        raise RemoteError(Code.MALFORMED, "nonsense", penalty=7)

    async with pair() as (source, target):
        with pytest.raises(RemoteError) as unsupported:
            await source.open_stream(target.peer_id, DOWNLOAD)
        assert unsupported.value.code is Code.VERSION
        target.handle(DOWNLOAD, refuse)
        stream = await source.open_stream(target.peer_id, DOWNLOAD)
        await stream.send_all(b"?")
        with pytest.raises(RemoteError):
            await stream.receive_some()
        await eventually(lambda: target.peers()[source.peer_id].score < 0)
        stream = await source.open_stream(target.peer_id, ECHO)
        await target.disconnect(source.peer_id)
        with pytest.raises(RemoteError):
            await stream.receive_some()


@pytest.mark.slow
async def test_an_attempt_to_migrate_an_unknown_stream_is_reset() -> None:
    async with pair() as (source, target):
        segment = await source.open_stream(target.peer_id, MIGRATE_PROTOCOL)
        await segment.send_all(bytes(9))
        with pytest.raises(RemoteError):
            await segment.receive_some()
        assert not target._migration._accepted


@pytest.mark.slow
async def test_resetting_relayed_streams_does_not_bypass_the_per_peer_handler_limit() -> None:
    started = []

    async def hang(stream: Stream) -> None:
        started.append(stream)
        await trio.sleep_forever()

    async with pair() as (source, target):
        target.handle(DOWNLOAD, hang)
        for _ in range(STREAMS_PER_PEER_MAX):
            await (await source.open_stream(target.peer_id, DOWNLOAD)).reset()
        with pytest.raises(RemoteError):
            await source.open_stream(target.peer_id, DOWNLOAD)
        assert len(started) == STREAMS_PER_PEER_MAX


@pytest.mark.slow
async def test_a_large_backup_is_not_sent_through_a_limited_relay() -> None:
    async with pair() as (source, target):
        target.handle("/passby/backup/1", read_all)
        with pytest.raises(RemoteError, match="too large for the relay") as refused:
            await leave_backup(source, target.peer_id, None, bytes(2**21))
        assert refused.value.penalty == 0


@asynccontextmanager
async def hidden_street() -> AsyncIterator[Street]:
    relay = new_network("relay", serves=lambda _peer: True)
    async with running(relay), street(RelayedNetworkFactory(relay.addresses()[0])) as here:
        yield here


async def move_in(here: Street, name: str) -> Household:
    household = Household(here, name, HOME, NETWORK_ID)
    household.network = here.network_factory.node(name)
    household.scope, household.stopped = trio.CancelScope(), trio.Event()
    await here.nursery.start(household._run)
    await eventually(household.network.addresses)
    return household


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize(("count", "is_older"), [(1500, False), (600, True)])
async def test_relayed_peers_sync_the_full_chain_after_a_vouch_and_can_trade(
    count: int, *, is_older: bool
) -> None:
    async with hidden_street() as here:
        ann, ben = await move_in(here, "ann"), await move_in(here, "ben")
        if is_older:
            make_older(ann.network)
        await list_many(ann, count - 1)
        lot = await ann.list()
        await ben.join(ann)
        await eventually(lambda: ben.has_lot(lot))
        assert stored_count(ben, ann) == UNVOUCHED_ENTRIES
        since_s = ben.network.connected_since()[ann.network.peer_id]
        await ben.vouch(ann)
        await eventually(lambda: len(ben.participant.market.offers) == count)
        trade = (await ben.participant.trading.trade_service.propose(lot, BRAKE_FLUID["amount"])).id
        await eventually(lambda: ann.trade(trade) is not None)
        await ann.participant.trading.trade_service.accept(trade)
        await ben.wait_for_trade(trade, TradeState.CONFIRMED)
        has_stayed = ben.network.connected_since().get(ann.network.peer_id) == since_s
        assert has_stayed is not is_older


@pytest.mark.slow
async def test_relayed_sync_works_with_an_older_peer_that_ignores_the_circuit_limit() -> None:
    async with hidden_street() as here:
        ann, ben = await move_in(here, "ann"), await move_in(here, "ben")
        make_older(ann.network)
        handle_sync = ann.participant.replication._converse

        async def converse_without_limit(stream: Stream) -> None:
            stream.circuit = None
            await handle_sync(stream)

        ann.participant.replication._converse = converse_without_limit
        await list_many(ann, 500)
        await ben.vouch(ann)
        await ben.join(ann)
        await eventually(lambda: len(ben.participant.market.offers) == 500)


@pytest.mark.long
@pytest.mark.slow
async def test_an_older_peer_syncs_a_chain_whose_batches_exceed_the_circuit_byte_limit() -> None:
    async with hidden_street() as here:
        ann, ben, cas = [await move_in(here, name) for name in ("ann", "ben", "cas")]
        make_older(cas.network)
        await list_many(ann, 100, "x" * 1400)
        # As from a direct connection: long runs, of which only the last signature is verified.
        records = ann.participant.chains.reader.log(ann.author, None, 1000)[::-1]
        await ann.stop()
        for reader in (ben, cas):
            await reader.vouch(ann)
        await ben.participant.chains.admit(records, SignatureCheck.RUNS)
        assert not ben.participant.chains.packed_run(ann.author, 2, 101, STOCK_BYTES)
        await cas.join(ben)
        await eventually(lambda: head(cas, ann) == 101)
        assert stored_count(cas, ann) == 101

"""Attacks on a daemon over real TCP: it survives, keeps trading and uses little memory."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from contextlib import suppress
from hashlib import sha256

import pytest
import trio
from libp2p.io.exceptions import IOException
from libp2p.pubsub.pb import rpc_pb2
from tests.attacks.process import TOPIC, Pair, attacker, pair, stranger
from tests.attacks.village import GOSSIP, varint

from passby.node.net_libp2p import Libp2pNetwork
from passby.protocol.errors import RemoteError

pytestmark = [pytest.mark.e2e, pytest.mark.long]


@pytest.fixture(scope="module")
def both(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    with pair(tmp_path_factory.mktemp("p")) as found:
        yield found


def control(**lists: list[object]) -> bytes:
    return rpc_pb2.RPC(control=rpc_pb2.ControlMessage(**lists)).SerializeToString()


def message(data: bytes, seqno: int, **fields: object) -> rpc_pb2.Message:
    whole: dict[str, object] = {
        "from_id": b"\x12\x20" + sha256(b"nobody").digest(),
        "seqno": seqno.to_bytes(8, "big"),
        "data": data,
        "topicIDs": [TOPIC],
        "signature": bytes(64),
        "key": b"",
    }
    return rpc_pb2.Message(**(whole | fields))


TIMEOUT_S = 120
"""A generous timeout for a busy machine. No test here measures time."""


async def flood(network: Libp2pNetwork, both: Pair, rpcs: list[bytes], times: int) -> None:
    """Send the RPCs repeatedly on one gossip stream, until the stream is closed."""
    with suppress(RemoteError):
        stream = await network.open_stream(both.peer_id, GOSSIP)
        for _ in range(times):
            for rpc in rpcs:
                await stream.send_all(varint(len(rpc)) + rpc)


async def until_cut_off(network: Libp2pNetwork, both: Pair, rpcs: list[bytes]) -> None:
    with trio.fail_after(TIMEOUT_S):
        while both.peer_id in network.peers():
            await flood(network, both, rpcs, 1)
            await trio.sleep(0.01)
    await both.has_cut_off(network)


async def test_the_node_withstands_malformed_rpcs(both: Pair) -> None:
    async with attacker(both, "garbage") as mallory, both.withstands():
        await until_cut_off(mallory, both, [b"\xff" * 64])


async def test_the_node_withstands_gossip_messages_with_an_invalid_public_key(both: Pair) -> None:
    async with attacker(both, "no key") as mallory, both.withstands():
        bad = [
            rpc_pb2.RPC(publish=[message(b"x", n, key=b"\x08\x09garbage")]).SerializeToString()
            for n in range(20)
        ]
        await until_cut_off(mallory, both, bad)


async def test_the_node_withstands_plaintext_dials(both: Pair) -> None:
    async with both.withstands():
        for _ in range(50):
            stream = await trio.open_tcp_stream("127.0.0.1", both.port)
            async with stream:
                lines = b"\x13/multistream/1.0.0\n\x11/plaintext/2.0.0\n"
                await stream.send_all(lines)
                got = b""
                with trio.fail_after(TIMEOUT_S):
                    while b"na\n" not in got and (piece := await stream.receive_some()):
                        got += piece
                assert b"na\n" in got


async def test_six_hundred_idle_connections_lock_nobody_out(both: Pair) -> None:
    async with both.withstands():
        idle = [await trio.open_tcp_stream("127.0.0.1", both.port) for _ in range(600)]
        newcomer = stranger("newcomer")
        async with newcomer.run():
            await newcomer.connect(both.ann.address)
            await newcomer.disconnect(both.peer_id)
        for stream in idle:
            await stream.aclose()


async def test_the_node_withstands_a_flood_of_prunes(both: Pair) -> None:
    async with attacker(both, "prunes") as mallory, both.withstands():
        rpcs = []
        for start in range(0, 300_000, 1500):
            prunes = [
                rpc_pb2.ControlPrune(topicID=f"made-up/{n}", backoff=9999)
                for n in range(start, start + 1500)
            ]
            rpcs.append(control(prune=prunes))
        await until_cut_off(mallory, both, rpcs)


async def test_the_node_withstands_a_flood_of_grafts(both: Pair) -> None:
    async with attacker(both, "grafts") as mallory, both.withstands():
        grafts = [rpc_pb2.ControlGraft(topicID=TOPIC) for _ in range(1000)]
        await until_cut_off(mallory, both, [control(graft=grafts)] * 20)


async def test_the_node_withstands_a_flood_of_iwants(both: Pair) -> None:
    async with attacker(both, "iwants") as mallory, both.withstands():
        wants = rpc_pb2.ControlIWant(messageIDs=[b"the same"] * 4000)
        await until_cut_off(mallory, both, [control(iwant=[wants])] * 20)


async def test_the_node_withstands_a_flood_of_small_rpcs(both: Pair) -> None:
    async with attacker(both, "small") as mallory, both.withstands():
        rpc = control(graft=[rpc_pb2.ControlGraft(topicID="x")])
        await until_cut_off(mallory, both, [rpc] * 200)


async def test_the_node_withstands_twenty_thousand_streams(both: Pair) -> None:
    async with attacker(both, "streams") as mallory, both.withstands():
        (connection,) = mallory._connections(both.peer_id)
        with suppress(IOException):
            for n in range(20_000):
                frame = struct.pack("!BBHII", 0, 1, 1, 100_001 + 2 * n, 0)
                await connection.muxed_conn._write_frame(frame)
        await both.has_cut_off(mallory)

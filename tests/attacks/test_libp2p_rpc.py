"""Malformed gossip RPCs, each of which crashed an unpatched py-libp2p."""

from __future__ import annotations

import random
from hashlib import sha256

import pytest
import trio
from libp2p.peer.id import ID
from libp2p.pubsub.pb import rpc_pb2
from tests.attacks.village import TOPIC, new_network, village
from tests.node.networks import eventually

from passby.node.net_libp2p import limits
from passby.node.net_libp2p.gossip import (
    GOSSIP_FORWARD_BURST,
    GOSSIP_FORWARD_RATE_PER_S,
    GOSSIP_RPC_BURST,
)
from passby.node.network.interface import GossipVerdict, Stream
from passby.node.network.limits import SCORE_FLOOD, SCORE_REJECT
from passby.protocol.errors import RemoteError


def message(**fields: object) -> bytes:
    """Build an RPC with one message. Omitted fields get well-formed dummy values."""
    whole: dict[str, object] = {
        "from_id": b"\x12\x20" + sha256(b"nobody").digest(),
        "seqno": b"12345678",
        "data": b"forged",
        "topicIDs": [TOPIC],
        "signature": bytes(64),
        "key": b"",
    }
    rpc = rpc_pb2.RPC(publish=[rpc_pb2.Message(**(whole | fields))])
    return rpc.SerializeToString()


async def is_reset(stream: Stream) -> bool:
    try:
        with trio.fail_after(60):
            while await stream.receive_some():
                pass
    except RemoteError:
        return True
    return False


async def test_a_malformed_rpc_penalises_only_its_sender() -> None:
    async with village() as here:
        await here.send_rpc(b"\xff" * 64)
        await eventually(lambda: here.score(here.attacker.peer_id) < 0)
        await here.assert_healthy()


@pytest.mark.slow
async def test_random_bytes_on_the_gossip_stream_do_not_crash_the_node() -> None:
    dice = random.Random(7)
    async with village() as here:
        # Send few enough that the attacker is not disconnected before the end.
        for _ in range(4):
            await here.send_rpc(dice.randbytes(dice.randrange(1, 2000)))
            await here.assert_healthy()


async def test_gossip_with_a_malformed_public_key_is_dropped_and_its_sender_penalised() -> None:
    async with village() as here:
        await here.send_rpc(message(key=b"\x08\x09garbage"))
        await eventually(lambda: here.score(here.attacker.peer_id) < 0)
        assert b"forged" not in here.heard.data()


async def test_an_unsigned_message_with_a_spoofed_sender_is_dropped() -> None:
    async with village() as here:
        author = here.honest._host.get_id().to_bytes()
        await here.send_rpc(message(from_id=author, signature=b""))
        await here.send_rpc(message(from_id=author, seqno=b"12345679"))
        await eventually(lambda: here.score(here.attacker.peer_id) <= -2 * SCORE_REJECT + 1)
        assert b"forged" not in here.heard.data()


async def test_a_message_for_several_topics_is_dropped() -> None:
    async with village() as here:
        await here.send_rpc(message(topicIDs=[TOPIC, "passby/other"]))
        await eventually(lambda: here.score(here.attacker.peer_id) < 0)
        assert b"forged" not in here.heard.data()


async def test_an_rpc_with_a_huge_declared_length_resets_the_stream() -> None:
    async with village() as here:
        assert await is_reset(await here.send_rpc(b"x" * 1000, length=1 << 29))


async def test_a_gossip_rpc_over_the_size_limit_resets_the_stream() -> None:
    async with village() as here:
        flood = rpc_pb2.RPC()
        flood.ParseFromString(message(data=bytes(limits.GOSSIP_RPC_MAX)))
        assert await is_reset(await here.send_rpc(flood.SerializeToString()))


async def test_prunes_for_unknown_topics_are_not_stored() -> None:
    async with village() as here:
        before = dict(here.victim._router.back_off)
        prunes = [rpc_pb2.ControlPrune(topicID=f"made-up/{n}", backoff=9999) for n in range(1500)]
        rpc = rpc_pb2.RPC(control=rpc_pb2.ControlMessage(prune=prunes))
        await here.send_rpc(rpc.SerializeToString())
        await here.send_rpc(message(key=b"\x08\x09garbage"))
        await eventually(lambda: here.score(here.attacker.peer_id) < 0)
        remembered = set(here.victim._router.back_off) - set(before)
        assert not [topic for topic in remembered if topic.startswith("made-up")]


async def test_an_rpc_with_hundreds_of_messages_is_penalised_as_a_flood() -> None:
    async with village() as here:
        whole = rpc_pb2.RPC()
        whole.ParseFromString(message())
        for n in range(GOSSIP_RPC_BURST):
            whole.publish.append(rpc_pb2.Message(topicIDs=[TOPIC], data=b"%d" % n))
        packed = whole.SerializeToString()
        assert len(packed) < limits.GOSSIP_RPC_MAX
        await here.send_rpc(packed)
        await eventually(lambda: here.score(here.attacker.peer_id) < 0)
        # None of the messages was validated: a single invalid one would have cost more.
        assert here.score(here.attacker.peer_id) >= -SCORE_FLOOD
        await here.assert_healthy()


@pytest.mark.slow
async def test_many_senders_cannot_make_a_node_flood_its_peers() -> None:
    async with village() as here:
        signed: list[rpc_pb2.Message] = []
        passed: list[bytes] = []
        publish, admit = here.victim._router.publish, here.victim._pubsub._admit

        async def capture(_: ID, said: rpc_pb2.Message) -> None:
            signed.append(said)

        async def count(forwarder: ID, said: rpc_pb2.Message) -> None:
            passed.append(said.data)
            await publish(forwarder, said)

        here.attacker._pubsub.push_msg = capture
        for n in range(4 * GOSSIP_FORWARD_BURST):
            await here.attacker._pubsub.publish(TOPIC, b"crowd %d" % n)
        here.victim._router.publish = count
        here.victim._pubsub._admit = lambda *_: GossipVerdict.ACCEPT
        began_s = trio.current_time()
        for said in signed:
            await here.victim._pubsub.push_msg(here.attacker._host.get_id(), said)
        took_s = trio.current_time() - began_s
        here.victim._pubsub._admit = admit
        # The fixture's initial message may have used one token of the rate limiter's burst.
        assert len(passed) >= GOSSIP_FORWARD_BURST - 1
        most = GOSSIP_FORWARD_BURST + GOSSIP_FORWARD_RATE_PER_S * took_s
        assert len(passed) <= most + 1


async def test_a_corrupt_signed_peer_record_does_not_crash_the_node() -> None:
    async with village() as here:
        await here.send_rpc(rpc_pb2.RPC(senderRecord=b"\x0a\xff garbage").SerializeToString())
        await here.assert_healthy()


@pytest.mark.slow
async def test_gossiping_while_one_peer_shuts_down_keeps_the_other_peer_connected() -> None:
    sender, leaver, stayer = (new_network(name) for name in ("sender", "leaver", "stayer"))
    async with sender.run(), stayer.run():
        for network in (sender, stayer):
            await network.subscribe(TOPIC)
        await sender.connect(stayer.addresses()[0])
        is_leaving = trio.Event()

        async def flood() -> None:
            for n in range(10_000):
                await sender.publish(TOPIC, b"%d" % n)
                if is_leaving.is_set() and not sender.peers().get(leaver.peer_id):
                    return

        async with trio.open_nursery() as nursery, leaver.run():
            await leaver.subscribe(TOPIC)
            await sender.connect(leaver.addresses()[0])
            nursery.start_soon(flood)
            await trio.sleep(0.1)
            is_leaving.set()
        assert stayer.peer_id in sender.peers()
        await eventually(lambda: leaver.peer_id not in sender.peers())

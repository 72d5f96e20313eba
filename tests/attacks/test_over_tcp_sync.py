"""The network attacks numbered in README.md, run against a real node over TCP."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from contextlib import closing, suppress

import pytest
import trio
from tests.attacks.attack_network import HELLO, LISTED, Mallory
from tests.attacks.forgeries import FORGERIES, genesis, offer
from tests.attacks.process import TOPIC, Pair, attacker, pair
from tests.attacks.test_over_tcp import TIMEOUT_S
from tests.attacks.test_proof_frames import HELLO as HELLO_WITH_PROOFS
from tests.attacks.test_proof_frames import carl, fork
from tests.attacks.test_sybils import sybil
from tests.ledger.authors import Author

from passby.ledger.fraud_proof import proof_frames
from passby.ledger.limits import UNVOUCHED_ENTRIES
from passby.ledger.reader_sqlite import SqliteReader
from passby.node.clock import machine_clock
from passby.node.net_libp2p import Libp2pNetwork
from passby.protocol.codec import encode_uvarint
from passby.protocol.entry import encode_record
from passby.protocol.errors import RemoteError
from passby.protocol.keys import SigningKey
from passby.protocol.limits import (
    FRAME_MAX,
    PROOFS_PER_SESSION_MAX,
    SEQ_MAX,
    SMALL_FRAMES_MAX,
    UNKNOWN_FRAMES_MAX,
)
from passby.protocol.sync_messages import (
    FrameKind,
    Heads,
    NamedHead,
    Want,
    Wants,
    encode_message,
    frame,
)

pytestmark = pytest.mark.e2e

FORGER = SigningKey(b"forger" + bytes(26))
Attack = Callable[[Mallory], Awaitable[None]]


@pytest.fixture(scope="module")
def both(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    with pair(tmp_path_factory.mktemp("p")) as found:
        yield found


async def until_cut_off(network: Libp2pNetwork, both: Pair, attack: Attack) -> None:
    """Repeat the attack in new sessions until the victim disconnects the attacker."""
    with trio.fail_after(TIMEOUT_S):
        while network.peer_id in await trio.to_thread.run_sync(both.peers):
            mallory = Mallory(network, both.peer_id)
            with trio.move_on_after(20), suppress(RemoteError):
                await attack(mallory)
                await mallory.is_cut_off()
            await mallory.hang_up()


async def until_publishing_ends(
    network: Libp2pNetwork, both: Pair, data: Callable[[], bytes]
) -> None:
    with trio.fail_after(TIMEOUT_S):
        while network.peer_id in await trio.to_thread.run_sync(both.peers):
            for _ in range(50):
                # Bypass our own network's limits, as an attacker would.
                await network._pubsub.publish(TOPIC, data())
                await trio.lowlevel.checkpoint()


@pytest.mark.long
async def test_attack_02_the_node_withstands_gossip_in_non_canonical_msgpack(both: Pair) -> None:
    first = genesis(FORGER, machine_clock() - 60_000)
    async with attacker(both, "non-canonical") as network, both.withstands():
        await until_publishing_ends(
            network, both, lambda: FORGERIES["non-canonical"](FORGER, first)
        )


@pytest.mark.long
async def test_attack_05_the_node_withstands_the_endless_replay_of_one_entry(both: Pair) -> None:
    first = genesis(FORGER, machine_clock() - 60_000)
    again = encode_record(offer(FORGER, first, machine_clock()))
    async with attacker(both, "replay") as network, both.withstands():
        await until_publishing_ends(network, both, lambda: again)


@pytest.mark.long
async def test_attack_15_the_node_withstands_the_chains_of_500_sybil_authors(both: Pair) -> None:
    crowd = [sybil(f"sybil {number}") for number in range(500)]
    chains = {author.public: author.records for author in crowd}
    heads = tuple(
        NamedHead(key, len(records), records[-1].entry.id[:8])
        for key, records in sorted(chains.items())
    )
    async with attacker(both, "sybils") as network, both.withstands():
        mallory = Mallory(network, both.peer_id)
        await mallory.send(HELLO + encode_message(Heads(heads)) + LISTED)
        asked = 0
        with trio.move_on_after(TIMEOUT_S):
            while asked < len(heads):
                wants = await mallory.receive(FrameKind.WANT)
                assert isinstance(wants, Wants)
                for want in wants.wants:
                    if (records := chains.get(want.author)) is not None and want.from_seq:
                        asked += 1
                        told = records[want.from_seq - 1 : want.to_seq]
                        await mallory.send(
                            frame(FrameKind.ENTRIES, b"".join(map(encode_record, told)))
                        )
        assert asked == len(heads)


@pytest.mark.long
async def test_attack_17_a_peer_that_floods_proofs_about_unknown_authors_is_disconnected(
    both: Pair,
) -> None:
    one, other = carl()
    proof = b"".join(proof_frames(fork((one.records[2].entry,), (other.records[2].entry,))))

    async def prove(mallory: Mallory) -> None:
        await mallory.send(HELLO_WITH_PROOFS + LISTED)
        for _ in range(PROOFS_PER_SESSION_MAX // 64 + 1):
            if not await mallory.send(proof * 64):
                break

    async with attacker(both, "proofs") as network, both.withstands():
        await until_cut_off(network, both, prove)
    with closing(SqliteReader.open(both.ann.home.database_path)) as ledger:
        assert ledger.head(one.public) is None
        assert ledger.evidence(one.public) == []


@pytest.mark.long
async def test_attack_18_a_peer_that_floods_tiny_sync_frames_is_disconnected(both: Pair) -> None:
    async def flood(mallory: Mallory) -> None:
        await mallory.send(HELLO + frame(99, b"") * (SMALL_FRAMES_MAX + UNKNOWN_FRAMES_MAX + 2))

    async with attacker(both, "tiny") as network, both.withstands():
        await until_cut_off(network, both, flood)


@pytest.mark.long
async def test_attack_18_a_peer_that_sends_an_endless_sync_stream_is_disconnected(
    both: Pair,
) -> None:
    async def send_endlessly(mallory: Mallory) -> None:
        await mallory.send(HELLO + LISTED + encode_uvarint(FRAME_MAX - 1) + bytes([99]))
        while await mallory.send(bytes(65_000)):
            pass

    async with attacker(both, "endless") as network, both.withstands():
        await until_cut_off(network, both, send_endlessly)


@pytest.mark.long
async def test_attack_18_the_node_withstands_a_peer_that_requests_entries_but_never_reads(
    both: Pair,
) -> None:
    author = await trio.to_thread.run_sync(lambda: both.ann.get("/v1/id")["author"])
    want = encode_message(Wants((Want(bytes.fromhex(author), 1, SEQ_MAX),)))
    async with attacker(both, "slow") as network, both.withstands():
        for _ in range(20):
            # Each session replaces the previous one, and reads nothing.
            mallory = Mallory(network, both.peer_id)
            await mallory.send(HELLO + LISTED + want)


@pytest.mark.long
async def test_attack_22_a_peer_that_serves_a_corrupt_chain_in_bulk_is_disconnected(
    both: Pair,
) -> None:
    author = Author("bulk")
    author.genesis()
    for _ in range(200):
        author.note()
    raw = bytearray(b"".join(map(encode_record, author.records)))
    raw[-30] ^= 1

    async def send_chain(mallory: Mallory) -> None:
        await mallory.names(author.public, 10**6)
        if mallory.stream is None:
            return
        await mallory.receive(FrameKind.WANT)
        await mallory.send(frame(FrameKind.ENTRIES, bytes(raw)))

    async with attacker(both, "bulk") as network, both.withstands():
        await until_cut_off(network, both, send_chain)


@pytest.mark.long
async def test_attack_31_a_peer_that_sends_a_chain_beyond_its_storage_quota_is_disconnected(
    both: Pair,
) -> None:
    author = Author("flood")
    author.genesis()
    for _ in range(4 * UNVOUCHED_ENTRIES):
        author.note()
    every = frame(FrameKind.ENTRIES, b"".join(map(encode_record, author.records)))

    async def send_chain(mallory: Mallory) -> None:
        await mallory.names(author.public, len(author.records), author.records[-1].entry.id[:8])
        if mallory.stream is None:
            return
        await mallory.receive(FrameKind.WANT)
        await mallory.send(every)

    async with attacker(both, "storage") as network, both.withstands():
        await until_cut_off(network, both, send_chain)
    ledger = await trio.to_thread.run_sync(both.ann.audit)
    assert ledger["exit"] == 0

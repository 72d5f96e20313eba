"""Attacks on the sync stream of a real participant, over real TCP, with a real ledger."""

from __future__ import annotations

import random
from pathlib import Path

import pytest
import trio
from tests.attacks.attack_network import HELLO, LISTED, MIB, attack_network, new_mallory, peak_rss
from tests.attacks.forgeries import FORGERIES, SMALL_ORDER, genesis, small_order_genesis
from tests.ledger.authors import Author
from tests.node.networks import eventually
from tests.node.street import BRAKE_FLUID, HOME

from passby.node.clock import machine_clock
from passby.node.market.listing import draft_of, read_listed
from passby.node.network.connection_gate import SCORE_CUT
from passby.node.participant import NETWORK_ID
from passby.protocol.codec import encode_uvarint
from passby.protocol.entry import encode_record
from passby.protocol.keys import SigningKey
from passby.protocol.limits import FRAME_MAX, RUN_MAX, SEQ_MAX, SMALL_FRAMES_MAX, UNKNOWN_FRAMES_MAX
from passby.protocol.sync_messages import (
    Credit,
    End,
    FrameKind,
    Heads,
    Hello,
    NamedHead,
    Want,
    Wants,
    encode_message,
    frame,
)

FORGER = SigningKey(b"forger" + bytes(26))


@pytest.mark.slow
async def test_garbage_bytes_penalise_only_their_sender(tmp_path: Path) -> None:
    async with attack_network(tmp_path) as here:
        await here.mallory.send(random.Random(1).randbytes(10_000))
        await here.is_penalised()
        await here.mallory.is_cut_off()


@pytest.mark.slow
async def test_an_endless_stream_is_closed_and_not_buffered(tmp_path: Path) -> None:
    async with attack_network(tmp_path) as here:
        before = peak_rss()
        piece = bytes(65_000)
        endless = encode_uvarint(FRAME_MAX - 1) + bytes([99])
        await here.mallory.send(HELLO + LISTED + endless)
        for _ in range(3000):
            if not await here.mallory.send(piece):
                break
        else:
            pytest.fail("200 MB were taken")
        await here.is_penalised()
        assert peak_rss() - before < 64 * MIB


@pytest.mark.slow
@pytest.mark.parametrize("kind", [99, FrameKind.LISTED, FrameKind.CREDIT])
async def test_a_flood_of_tiny_messages_closes_the_stream(tmp_path: Path, kind: int) -> None:
    async with attack_network(tmp_path) as here:
        body = (1).to_bytes(4, "big") if kind == FrameKind.CREDIT else b""
        flood = frame(kind, body) * (SMALL_FRAMES_MAX + UNKNOWN_FRAMES_MAX + 2)
        await here.mallory.send(HELLO + flood)
        await here.is_penalised()
        await here.mallory.is_cut_off()


@pytest.mark.long
@pytest.mark.slow
async def test_a_slow_reader_blocks_nobody_and_uses_little_memory(tmp_path: Path) -> None:
    async with attack_network(tmp_path) as here:
        long = BRAKE_FLUID | {"text": "x" * 1400}
        draft = draft_of(read_listed(long), HOME, here.ann.clock())
        for _ in range(10):
            records = await here.ann.participant.say([draft] * 200)
        last = records[-1].entry.id
        await eventually(lambda: here.ben.has_lot(last))
        before = peak_rss()
        want = encode_message(Wants((Want(here.ann.author, 1, SEQ_MAX),)))
        for _ in range(20):
            await here.mallory.send(HELLO + LISTED + want)
            here.mallory.stream = None
        await here.assert_healthy()
        assert peak_rss() - before < 64 * MIB


@pytest.mark.slow
async def test_a_peer_that_goes_silent_after_hello_does_no_harm(tmp_path: Path) -> None:
    async with attack_network(tmp_path) as here:
        await here.mallory.send(HELLO)
        await eventually(
            lambda: here.mallory.network.peer_id in here.ann.participant.replication.synced_peers
        )
        await here.assert_healthy()
        assert here.score == 0


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("lead", [RUN_MAX // 2, 2 * RUN_MAX, 10**6])
async def test_peers_that_announce_heads_but_never_send_them_block_nobody(
    tmp_path: Path, lead: int
) -> None:
    async with attack_network(tmp_path) as here:
        ann, ben = here.ann, here.ben
        second = new_mallory(ann.network.peer_id, "second")
        async with second.network.run():
            await second.network.connect(ann.address)
            await ben.stop()
            await eventually(lambda: ben.network.peer_id not in ann.network.peers())
            liars = (here.mallory, second)
            for liar in liars:
                await liar.names(ben.author, here.holds(ben.author) + lead)
            if lead < RUN_MAX:
                # A short range is requested from one peer at once, so a liar is chosen as its
                # source.
                sources = ann.participant.replication.eager.at
                liar_ids = {liar.network.peer_id for liar in liars}
                await eventually(lambda: sources.get(ben.author) in liar_ids)
            else:
                # A longer download starts with the announced head entry, which neither liar sends.
                for liar in liars:
                    await liar.receive(FrameKind.WANT)
            await ben.start()
            lot = await ben.list()
            await ben.join(ann)
            await eventually(lambda: ann.has_lot(lot))
            # A second listing must arrive too, whichever peer the chain is now fetched from.
            lot = await ben.list()
            await eventually(lambda: ann.has_lot(lot))


@pytest.mark.slow
async def test_unrequested_entries_are_not_stored(tmp_path: Path) -> None:
    async with attack_network(tmp_path) as here:
        record = genesis(FORGER, machine_clock())
        await here.mallory.send(HELLO + LISTED + frame(FrameKind.ENTRIES, encode_record(record)))
        await here.is_penalised()
        await here.mallory.is_cut_off()
        assert here.holds(FORGER.public) == 0


@pytest.mark.slow
async def test_a_peer_that_serves_a_corrupt_long_chain_is_disconnected_after_its_first_frame(
    tmp_path: Path,
) -> None:
    author = Author("bulk")
    author.genesis()
    for _ in range(RUN_MAX - 1):
        author.note()
    last = author.records[-1]
    raw = bytearray(encode_record(last))
    raw[10] ^= 1
    body = b"".join(encode_record(record) for record in author.records[:-1]) + bytes(raw)
    async with attack_network(tmp_path) as here:
        await here.mallory.names(author.public, 10**6)
        await here.mallory.receive(FrameKind.WANT)
        await here.mallory.send(frame(FrameKind.ENTRIES, body))
        await here.is_penalised()
        await here.mallory.is_cut_off()
        assert here.holds(author.public) == 0


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("name", FORGERIES)
async def test_a_forged_entry_is_rejected(tmp_path: Path, name: str) -> None:
    async with attack_network(tmp_path) as here:
        first = genesis(FORGER, machine_clock())
        # Announce one entry at a time, because a batch that ends below the head is not stored.
        await here.mallory.names(FORGER.public, 1, first.entry.id[:8])
        await here.mallory.receive(FrameKind.WANT)
        await here.mallory.send(frame(FrameKind.ENTRIES, encode_record(first)))
        await eventually(lambda: here.holds(FORGER.public) == 1)
        assert here.score == 0
        await here.mallory.send(encode_message(Heads((NamedHead(FORGER.public, 2, b"anything"),))))
        await here.mallory.receive(FrameKind.WANT)
        await here.mallory.send(frame(FrameKind.ENTRIES, FORGERIES[name](FORGER, first)))
        await here.is_penalised()
        await here.mallory.is_cut_off()
        assert here.holds(FORGER.public) == 1


@pytest.mark.slow
async def test_a_genesis_with_a_small_order_key_is_rejected(tmp_path: Path) -> None:
    async with attack_network(tmp_path) as here:
        await here.mallory.names(SMALL_ORDER, 1)
        await here.mallory.receive(FrameKind.WANT)
        await here.mallory.send(frame(FrameKind.ENTRIES, small_order_genesis()))
        await here.is_penalised()
        assert here.holds(SMALL_ORDER) == 0


@pytest.mark.slow
async def test_a_peer_that_keeps_violating_the_protocol_is_disconnected(tmp_path: Path) -> None:
    async with attack_network(tmp_path) as here:
        with trio.fail_after(60):
            while here.score > SCORE_CUT:
                await here.mallory.send(b"\xff" * 100)
                await here.mallory.is_cut_off()
        peer = here.mallory.network.peer_id
        await eventually(lambda: peer not in here.ann.network.peers())


@pytest.mark.slow
async def test_one_peer_with_a_false_clock_does_not_stop_a_node_from_signing(
    tmp_path: Path,
) -> None:
    async with attack_network(tmp_path) as here:
        await here.mallory.send(encode_message(Hello(NETWORK_ID, at_ms=2**47)) + LISTED)
        await eventually(
            lambda: here.mallory.network.peer_id in here.ann.participant.replication.synced_peers
        )
        await here.assert_healthy()


@pytest.mark.slow
async def test_fuzzed_sessions_do_not_crash_the_node(tmp_path: Path) -> None:
    dice = random.Random(20)
    author = Author("fuzzed")
    author.genesis()
    for _ in range(20):
        author.note()
    records = [encode_record(record) for record in author.records]
    async with attack_network(tmp_path) as here:
        ann = here.ann.author
        head = here.ann.participant.chains.heads[ann]
        pieces = [
            HELLO,
            LISTED,
            encode_message(Heads((NamedHead(author.public, 21, author.records[-1].entry.id[:8]),))),
            encode_message(Heads((NamedHead(ann, head.seq, b"notthisone"[:8]),))),
            encode_message(Heads((NamedHead(ann, 2**32 - 1, bytes(8)),))),
            encode_message(Wants((Want(ann, 1, SEQ_MAX),))),
            encode_message(Wants((Want(ann, 0, 0), Want(ann, 2, 3)))),
            frame(FrameKind.ENTRIES, b"".join(records)),
            frame(FrameKind.ENTRIES, records[3]),
            encode_message(End(author.public, 1)),
            encode_message(Credit(70_000)),
            frame(FrameKind.DONE, b""),
            frame(17, b"x" * 100),
        ]
        for _ in range(150):
            talk = bytearray(HELLO)
            for _ in range(dice.randrange(1, 8)):
                talk += dice.choice(pieces)
            for _ in range(dice.choice((0, 0, 1, 3))):
                talk[dice.randrange(len(talk))] ^= 1 << dice.randrange(8)
            if dice.random() < 0.2:
                del talk[dice.randrange(len(talk)) :]
            await here.mallory.send(bytes(talk))
            with trio.move_on_after(dice.choice((0, 0.01, 0.05))):
                await here.mallory.is_cut_off()
            await here.mallory.hang_up()
            here.reset_score()
        assert not here.ann.participant.chains.is_frozen(ann)

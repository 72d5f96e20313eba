"""Attacks by gossip on a real participant, over real TCP, with a real ledger."""

from __future__ import annotations

import random
from pathlib import Path
from traceback import extract_stack

import pytest
import trio
from nacl.bindings import crypto_sign_open
from tests.attacks.attack_network import TOPIC, AttackNetwork, attack_network
from tests.attacks.forgeries import FORGERIES, SMALL_ORDER, genesis, offer, small_order_genesis
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street

from passby.ledger.ingest import SignatureCheck
from passby.node.clock import machine_clock
from passby.node.network.interface import GossipVerdict
from passby.protocol import keys
from passby.protocol.entry import encode_record
from passby.protocol.keys import SigningKey
from passby.protocol.limits import GOSSIP_BUNDLE_MAX, GOSSIP_RECORDS_MAX

FORGER = SigningKey(b"forger" + bytes(26))


async def gossip_until(here: AttackNetwork, data: bytes, holds: str) -> None:
    """Gossip `data` until the victim penalises the sender or stores the entry, as `holds` says.

    One attempt is not enough, because the gossip mesh takes a moment to form.
    """
    with trio.fail_after(60):
        while True:
            # Bypass our own network's limits, as an attacker would.
            await here.mallory.network._pubsub.publish(TOPIC, data)
            await trio.sleep(0.1)
            if here.score < 0 if holds == "penalised" else here.holds(FORGER.public) == 2:
                return


async def store_forger_genesis(here: AttackNetwork) -> None:
    """Give the victim the first entry of the forger's chain, so that the next leaves no gap."""
    await here.ann.participant.chains.admit([FIRST], SignatureCheck.EACH)


FIRST = genesis(FORGER, machine_clock() - 60_000)


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("name", FORGERIES)
async def test_a_forged_entry_is_rejected_and_penalised(tmp_path: Path, name: str) -> None:
    async with attack_network(tmp_path) as here:
        await store_forger_genesis(here)
        await gossip_until(here, FORGERIES[name](FORGER, FIRST), "penalised")
        assert here.holds(FORGER.public) == 1


BAD_MESSAGES: dict[str, bytes] = {
    "nothing": b"",
    "garbage": random.Random(3).randbytes(500),
    "small order": small_order_genesis(),
    "a type that is not gossiped": encode_record(FIRST),
    "too large": bytes(GOSSIP_BUNDLE_MAX + 1),
    "trailing bytes": encode_record(offer(FORGER, FIRST, machine_clock())) + b"\x01",
    "too many": encode_record(offer(FORGER, FIRST, machine_clock())) * (GOSSIP_RECORDS_MAX + 1),
}


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("name", BAD_MESSAGES)
async def test_a_malformed_gossip_message_is_not_stored_and_its_sender_is_penalised(
    tmp_path: Path, name: str
) -> None:
    async with attack_network(tmp_path) as here:
        await store_forger_genesis(here)
        await gossip_until(here, BAD_MESSAGES[name], "penalised")
        assert here.holds(FORGER.public) == 1
        assert here.holds(SMALL_ORDER) == 0


async def test_gossiped_entries_are_stored_with_their_signatures_checked_only_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    checked: list[bytes] = []

    def counted(signed: bytes, public: bytes) -> bytes:
        # The start-up scan for damage runs in the background, and checks the newest entry too.
        if not any(frame.filename.endswith("damage_scan.py") for frame in extract_stack()):
            checked.append(signed)
        return crypto_sign_open(signed, public)

    # Use a single node, because a second one would also check the signature.
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        ann = (await here.open("ann")).participant
        await ann.chains.admit([FIRST], SignatureCheck.EACH)
        record = offer(FORGER, FIRST, here.clock())
        monkeypatch.setattr(keys, "crypto_sign_open", counted)
        forged = bytearray(encode_record(record))
        forged[forged.index(record.entry.raw)] ^= 1
        assert ann.gossip._judge(TOPIC, bytes(forged), "mallory") is GossipVerdict.REJECT
        assert ann.gossip._judge(TOPIC, encode_record(record), "mallory") is GossipVerdict.ACCEPT
        await eventually(lambda: ann.chains.head_seq(FORGER.public) == 2)
        assert ann.chains.reader.record_at(FORGER.public, 2) == record
        assert checked.count(record.entry.raw) == 1


@pytest.mark.slow
async def test_replayed_gossip_is_ignored_without_a_penalty(tmp_path: Path) -> None:
    async with attack_network(tmp_path) as here:
        await store_forger_genesis(here)
        data = encode_record(offer(FORGER, FIRST, machine_clock()))
        await gossip_until(here, data, "held")
        entries = here.ann.participant.chains.reader.counts().entries
        for _ in range(30):
            await here.mallory.network.publish(TOPIC, data)
        await here.assert_healthy()
        assert here.score == 0
        # The only new entries are the two listings that the honest nodes have published since.
        assert here.ann.participant.chains.reader.counts().entries == entries + 2


@pytest.mark.slow
async def test_an_entry_with_a_future_timestamp_is_stored_only_once_the_clock_reaches_it(
    tmp_path: Path,
) -> None:
    async with attack_network(tmp_path) as here:
        await store_forger_genesis(here)
        record = offer(FORGER, FIRST, machine_clock() + 3_600_000)
        for _ in range(30):
            await here.mallory.network.publish(TOPIC, encode_record(record))
        await here.assert_healthy()
        assert here.score == 0
        assert here.holds(FORGER.public) == 1
        here.ann.street.clock.ahead_ms = 3_600_000
        here.ann.participant.chains.clock_guard.accept()
        here.ben.participant.chains.clock_guard.accept()
        await gossip_until(here, encode_record(record), "held")


@pytest.mark.slow
async def test_a_gossip_flood_does_not_block_honest_peers(tmp_path: Path) -> None:
    async with attack_network(tmp_path) as here:
        for number in range(300):
            key = SigningKey(number.to_bytes(32, "big"))
            await here.mallory.network.publish(
                TOPIC, encode_record(offer(key, genesis(key, machine_clock()), machine_clock()))
            )
        await here.assert_healthy()


@pytest.mark.slow
async def test_fuzzed_gossip_does_not_crash_the_node(tmp_path: Path) -> None:
    dice = random.Random(33)
    async with attack_network(tmp_path) as here:
        await store_forger_genesis(here)
        for _ in range(200):
            data = bytearray(encode_record(offer(FORGER, FIRST, machine_clock())))
            for _ in range(dice.randrange(1, 5)):
                data[dice.randrange(len(data))] = dice.randrange(256)
            await here.mallory.network.publish(TOPIC, bytes(data))
            here.reset_score()
        await eventually(lambda: not here.ann.participant.chains.is_frozen(here.ann.author))

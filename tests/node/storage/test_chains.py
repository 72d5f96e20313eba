"""In-memory chain heads stay consistent with a real ledger under concurrent writes."""

from __future__ import annotations

from pathlib import Path

import pytest
import trio
from tests.ledger.authors import NOW_MS
from tests.ledger.people import Person

from passby.ledger.fraud_proof import Proof, prove_evidence
from passby.ledger.ingest import SignatureCheck
from passby.ledger.store_sqlite import MemoryStore
from passby.node.clock import virtual_clock
from passby.node.home.rollback_guard import begin
from passby.node.storage.chains import Chains
from passby.node.storage.limits import TICK_MIN_S
from passby.node.storage.writer_tasks import Intake
from passby.node.storage.writer_thread import InlineStorage, open_storage
from passby.protocol.entry import Record, encode_record
from passby.protocol.keys import SigningKey

pytestmark = pytest.mark.slow

OWN = SigningKey(bytes(range(32)))


async def _proof(records: list[Record], author: bytes) -> Proof:
    """Return the proof of the fork in `records`."""
    witness = Chains(InlineStorage(MemoryStore(), OWN.public), OWN, virtual_clock(NOW_MS), bytes)
    await witness.admit(records, SignatureCheck.EACH)
    (evidence,) = witness.reader.evidence(author)
    proof = prove_evidence(evidence)
    assert proof is not None
    return proof


async def test_cached_heads_match_the_disk_if_a_fork_proof_races_an_entry_of_the_losing_branch(
    tmp_path: Path,
) -> None:
    # The two tasks run in random order, so a single attempt would miss the bug half the time.
    for number in range(8):
        ann = Person(f"ann {number}")
        phone = ann.device("phone")
        for _ in range(3):
            phone.note()
        kept = phone.fork(5)
        kept.note(b"\x81\xa1a\x01")
        phone.note()
        phone.note()
        heal = ann.fork_resolution(kept.records[4])
        proof = await _proof([*phone.records[:5], kept.records[4]], phone.public)
        guard = tmp_path / f"{number}.guard"
        begin(guard)
        async with open_storage(tmp_path / f"{number}.db", OWN.public, guard_path=guard) as storage:
            chains = Chains(storage, OWN, virtual_clock(NOW_MS), bytes)
            await chains.take(Intake([b"".join(map(encode_record, phone.records[:5]))]))
            await chains.state(heal)
            # Otherwise the entries would be batched for a tick and arrive after the proof.
            await trio.sleep(2 * TICK_MIN_S)
            async with trio.open_nursery() as nursery:
                nursery.start_soon(chains.take, Intake([encode_record(phone.records[5])]))
                nursery.start_soon(chains.accuse, proof)
            assert chains.heads.get(phone.public) == chains.reader.head(phone.public)
            await chains.take(Intake([encode_record(kept.records[4])]))
            head = chains.heads[phone.public]
            assert head == chains.reader.head(phone.public)
            assert head.id == kept.records[4].entry.id

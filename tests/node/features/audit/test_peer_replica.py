"""A node compares its ledger with a connected peer's, over the replica protocol."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest
import trio
from tests.ledger.test_chain_tail import splice
from tests.ledger.test_replica_comparison import branch, chain, replica
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import street

from passby.ledger.fraud_proof import verify_proof
from passby.ledger.ingest import SignatureCheck
from passby.ledger.replica_comparison import Relation, compare_replicas
from passby.node.features.audit import api, peer_replica
from passby.node.features.audit.api import AuditFeature
from passby.node.features.audit.peer_replica import PeerReplica, ReplicaServer
from passby.protocol.errors import DamagedError, RefusedError


async def test_comparing_ledgers_with_a_peer_detects_a_fork_and_a_truncated_chain(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(peer_replica, "_PAGE_CHAINS", 1)
    ada, cy = chain(12), chain(9, "cy")
    ours = replica(branch(ada, 7, 10).records, cy.records[:4])
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        records = [*ada.records, *cy.records]
        await ben.participant.chains.admit(records, SignatureCheck.EACH)
        remote = PeerReplica(ann.participant.network, ben.participant.network.peer_id)
        await remote.load()
        results = await trio.to_thread.run_sync(compare_replicas, ours, remote)
    by_author = {result.author: result for result in results}
    assert (by_author[cy.public].relation, by_author[cy.public].seq) == (Relation.BEHIND, 5)
    fork = by_author[ada.public]
    assert fork.proof is not None
    assert (fork.relation, verify_proof(fork.proof).seq) == (Relation.FORKED, 7)


async def test_comparison_reports_a_local_gap_only_if_the_peer_has_the_missing_entries() -> None:
    ada, cy = chain(30), chain(30, "cy")
    ours = replica()
    for author in (ada, cy):
        splice(ours, author, author.records[1:])
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        await ben.participant.chains.admit(ada.records, SignatureCheck.EACH)
        remote = PeerReplica(ann.participant.network, ben.participant.network.peer_id)
        await remote.load()
        results = await trio.to_thread.run_sync(compare_replicas, ours, remote)
    assert {result.author: result.gap_ours for result in results if result.gap_ours} == {
        ada.public: 2
    }


async def refusal(monkeypatch: pytest.MonkeyPatch) -> str:
    """Return the error with which a comparison with a connected peer fails."""
    monkeypatch.setattr(api, "_PEER_ID_PART_MIN", 1)  # peer ids in memory are short
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        service: Any = SimpleNamespace(participant=ann.participant)
        with pytest.raises(RefusedError) as raised:
            await AuditFeature(service).compare(ben.participant.network.peer_id)
    return raised.value.message


async def test_comparison_with_a_peer_without_the_protocol_says_its_version_is_too_old(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(ReplicaServer, "__init__", lambda *_: None)
    assert "their passby version is too old" in await refusal(monkeypatch)


async def test_comparison_with_a_damaged_peer_says_that_the_peers_ledger_is_damaged(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def damaged(*_: object) -> bytes:
        raise DamagedError("unreadable")

    monkeypatch.setattr(ReplicaServer, "_page", damaged)
    assert "their ledger is damaged" in await refusal(monkeypatch)

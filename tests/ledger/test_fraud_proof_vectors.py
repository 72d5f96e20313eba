"""Check the code against the test vectors for docs/reference/protocol/proofs.md."""

from __future__ import annotations

import json
from typing import Any

import pytest
from tests.vectors.make import FOLDER

from passby.ledger.fraud_proof import ProofParts, decode_proof, encode_proof, verify_proof
from passby.node.features.audit.proof_bundle import check_bundle, decode_bundle, encode_bundle
from passby.protocol.sync_messages import FrameKind, FrameReader


def read(name: str) -> Any:
    return json.loads((FOLDER / f"{name}.json").read_text(encoding="ascii"))


@pytest.mark.parametrize("case", read("proofs"), ids=lambda case: case["name"])
def test_proofs_match_the_vectors(case: dict[str, Any]) -> None:
    data = bytes.fromhex(case["proof"])
    proof = decode_proof(data)
    assert encode_proof(proof) == data
    assert data[0] == case["kind"]
    verified = verify_proof(proof)
    assert verified.author.hex() == case["author"]
    assert (verified.kind, verified.rule, verified.seq) == (
        case["kind"],
        case["rule"],
        case["seq"],
    )
    assert [entry.id.hex() for entry in proof.accused] == case["accused"]
    assert [entry.id.hex() for entry in proof.context] == case["context"]
    reader, parts = FrameReader(), ProofParts()
    for frame in case["frames"]:
        reader.feed(bytes.fromhex(frame))
        taken = reader.take()
        assert taken is not None
        kind, body = taken
        assert kind == FrameKind.PROOF
        shown = parts.take(body)
        assert shown == proof


@pytest.mark.parametrize("case", read("bundles"), ids=lambda case: case["name"])
def test_exported_audit_bundles_decode_and_verify_as_the_test_vectors_specify(
    case: dict[str, Any],
) -> None:
    data = bytes.fromhex(case["bundle"])
    bundle = decode_bundle(data)
    assert encode_bundle(bundle) == data
    assert (bundle.about, bundle.subject.hex()) == (case["about"], case["subject"])
    entries = [record.entry.id.hex() for run in bundle.runs for record in run]
    assert entries == case["entries"]
    checked = check_bundle(data, 0)
    assert checked.lots[0].remaining == case["remaining"]
    assert checked.report.signatures == case["signatures"]

"""Four independent checkers accuse no honest history and prove every dishonest one."""

from __future__ import annotations

import os

import pytest
from tests.ledger.proof_model import CHEATS, compare_all

from passby.ledger.fraud_proof import RULES, ProofKind

pytestmark = pytest.mark.slow

HISTORIES = int(os.environ.get("FRAUD_HISTORIES", "500"))


@pytest.mark.long
def test_four_independent_fraud_checkers_agree_on_random_honest_and_dishonest_histories() -> None:
    counts = compare_all(range(HISTORIES))
    assert counts["histories"] == HISTORIES
    assert counts["honest"] > HISTORIES / 4
    assert counts["dishonest"] > HISTORIES / 4
    for cheat in CHEATS:
        assert counts[f"dishonest by {cheat}"]
    for kind in (ProofKind.FORK, ProofKind.TIME):
        assert counts[f"rule: {RULES[kind][0]}"]
    assert counts["proofs that lean on a run"]

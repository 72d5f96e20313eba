"""The ledger benchmark has a valid, repeatable workload and reports its two-process figures."""

from __future__ import annotations

import pytest

from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import MemoryStore
from passby.ledger.validation_verdicts import Append
from passby.node.lab.bench import parallel_ingest
from passby.node.lab.bench.ledger import AUTHORS, workload


@pytest.mark.slow
def test_every_entry_of_the_workload_is_appended() -> None:
    for run in (1, 64):
        records = workload(640, run)
        outcomes = admit(MemoryStore(), records, SignatureCheck.EACH).outcomes
        assert all(isinstance(outcome, Append) for outcome in outcomes)


def test_the_workload_has_a_realistic_mix_of_entries() -> None:
    records = workload(2000, 1)
    bodies = [record.entry.body for record in records]
    assert len({body.author for body in bodies}) == AUTHORS
    assert {2, 3, 4, 7, 12, 13} <= {body.type for body in bodies}
    assert 0.5 < sum(bool(body.stock) for body in bodies) / len(bodies) < 0.9
    assert 250 <= sum(record.size for record in records) / len(records) <= 350
    assert sum(record.payload is not None for record in records) > len(records) / 2


def test_the_same_seed_gives_the_same_workload() -> None:
    assert workload(50, 5) == workload(50, 5)


@pytest.mark.slow
def test_the_two_process_benchmark_reports_its_figures() -> None:
    found = parallel_ingest.figures(workload(320, 1), group=64, pairs=1)
    assert set(found) == {
        "two_process_ratio",
        "two_process_per_s",
        "two_process_reference_per_s",
    }

"""The mesh benchmark's topology, statistics and argument checks, without starting nodes."""

from __future__ import annotations

from collections import Counter
from pathlib import Path

import pytest

from passby.node.lab.bench.mesh import holds, run_at
from passby.node.lab.bench.mesh_harness import mesh_edges, outcome
from passby.protocol.errors import UsageError


def test_each_node_of_a_mesh_has_four_neighbours_and_reaches_all() -> None:
    steps = mesh_edges(30, seed=1)
    assert set(Counter(end for step in steps for end in step).values()) == {4}
    reached = {0}
    for _ in range(30):
        reached |= {end for step in steps if reached & set(step) for end in step}
    assert len(reached) == 30


def test_delivery_counts_missing_entries_as_lost_and_duplicates_once() -> None:
    made = [(0, 1, 1000.0), (0, 2, 2000.0)]
    arrived = {1: [(0, 1, 2, 2100.0), (0, 2, 2, 9000.0)], 2: [(0, 2, 2, 2300.0)]}
    figures = outcome(3, 1000.0, 2.0, made, arrived, cpu_s=3e-6)
    assert figures["delivery"] == 3 / 4
    assert figures["entries_per_s"] == 1
    assert figures["p50_ms"] == 300
    assert figures["p99_ms"] == 1100
    assert figures["cpu_us_per_delivery"] == 1
    assert not holds(figures)


def test_the_rate_is_computed_over_the_actual_duration_if_publishing_runs_late() -> None:
    made = [(0, 1, 1000.0), (0, 2, 11_000.0)]
    figures = outcome(2, 1000.0, 1.0, made, {1: [(0, 1, 2, 11_000.0)]}, cpu_s=0)
    assert figures["entries_per_s"] == 0.2


def test_a_benchmark_run_without_traffic_does_not_count_as_sustained() -> None:
    assert not holds(outcome(2, 0.0, 1.0, [], {}, cpu_s=1))


def test_an_unusable_python_to_compare_with_is_rejected_before_measuring(tmp_path: Path) -> None:
    notes: list[str] = []
    with pytest.raises(UsageError, match="Could not load passby's mesh benchmark"):
        run_at(1, notes.append, nodes=2, processes=1, other_python=tmp_path / "python")
    assert not notes

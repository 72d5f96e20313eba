"""The verdicts of the overload benchmark."""

from __future__ import annotations

import pytest

from passby.node.lab.bench._mesh_overload import has_survived, is_normal


@pytest.mark.parametrize("worse", [{"delivery": 0.99}, {"p50_ms": 81}, {"p99_ms": 171}])
def test_recovery_from_overload_requires_delivery_and_latency_close_to_the_earlier_values(
    worse: dict,
) -> None:
    before = {"delivery": 1.0, "p50_ms": 40, "p99_ms": 100}
    assert is_normal(before | {"p50_ms": 80, "p99_ms": 170}, before)
    assert not is_normal(before | worse, before)


@pytest.mark.parametrize(
    "miss",
    [
        {"overload": {"delivery": 0.999}},
        {"memory_ratio": 2.0},
        {"memory_ratio": None},
        {"recovered_s": 121},
        {"recovered_s": None},
    ],
)
def test_the_overload_benchmark_fails_on_lost_entries_doubled_memory_or_slow_recovery(
    miss: dict,
) -> None:
    figures = {"overload": {"delivery": 1.0}, "memory_ratio": 1.9, "recovered_s": 120}
    assert has_survived(figures)
    assert not has_survived(figures | miss)

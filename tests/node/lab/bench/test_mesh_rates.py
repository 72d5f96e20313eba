"""The ratios of the mesh benchmark, and its search for the highest sustained rate."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from passby.node.lab.bench.mesh import OURS_PER_S, TRIES
from passby.node.lab.bench.mesh_rates import SHARE_STEP, next_rate, ratios

LIMIT_PER_S = 600


def search(sustains: Callable[[float], bool]) -> list[tuple[float, bool]]:
    attempts: list[tuple[float, bool]] = []
    while rate := next_rate(attempts, OURS_PER_S, LIMIT_PER_S, TRIES):
        attempts.append((rate, sustains(rate)))
        assert len(attempts) < 20
    return attempts


def best(attempts: list[tuple[float, bool]]) -> float:
    return max(rate for rate, sustained in attempts if sustained)


def test_throughput_and_cpu_cost_are_reported_relative_to_the_cost_of_a_signature_check() -> None:
    load = {"entries_per_s": 1000.0, "delivery": 0.5, "cpu_us_per_delivery": 250}
    assert ratios(load, nodes=11, cores=2, check_s=100e-6) == {
        "signature_check_us": 100,
        "signature_limit_per_s": 2000,
        "share_of_limit": 0.25,
        "checks_per_delivery": 2.5,
    }


def test_a_load_without_deliveries_has_no_cost_per_delivery() -> None:
    figures = ratios({"entries_per_s": 0.0, "delivery": 0.0}, nodes=2, cores=1, check_s=1e-4)
    assert figures["share_of_limit"] == 0
    assert "checks_per_delivery" not in figures


@pytest.mark.parametrize("capacity", [15, 35, 99, 100, 171, 319, 330, 439, 600])
def test_the_rate_search_approximates_the_maximum_throughput_in_at_most_11_trials(
    capacity: int,
) -> None:
    attempts = search(lambda rate: rate <= capacity)
    assert capacity - best(attempts) < min(SHARE_STEP * LIMIT_PER_S, capacity / 4)
    assert len(attempts) <= 11


def test_the_rate_search_continues_past_a_rate_that_failed_only_once() -> None:
    disturbed = [200]

    def sustains(rate: float) -> bool:
        if rate in disturbed:
            disturbed.remove(rate)
            return False
        return rate <= 330

    assert best(search(sustains)) == 320
    assert not disturbed


def test_the_search_gives_up_if_the_first_rate_keeps_failing() -> None:
    assert search(lambda _rate: False) == [(OURS_PER_S[0], False)] * TRIES

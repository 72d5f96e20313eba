"""Twenty-node networks keep their invariants under randomly injected faults.

`passby dev simulate village --seeds 2000` runs more seeds.
"""

from __future__ import annotations

import pytest

from passby.node.lab.simulate.scenario import SHIPPED
from passby.node.lab.simulate.scenario_runner import SeedRun, run

pytestmark = pytest.mark.slow

SEEDS = (19, 14, 6)
"""The first seed catches a node that withholds heads or proofs, or trusts a proven offender."""


@pytest.fixture(scope="module")
def played() -> list[SeedRun]:
    return [run(SHIPPED["village"], seed) for seed in SEEDS]


@pytest.mark.long
def test_all_invariants_hold_under_random_faults(played: list[SeedRun]) -> None:
    assert not {one.seed: one.verdict for one in played if not one.verdict.holds}
    assert all(one.figures.delivery == 1 for one in played)


@pytest.mark.long
def test_the_simulation_seeds_cover_every_kind_of_injected_fault(played: list[SeedRun]) -> None:
    for fault in ("crashes", "partitions", "forks", "lies_sent"):
        assert any(one.happened[fault] for one in played)
    drawn = [one.scenario for one in played]
    for liars in ("forkers", "replayers", "spammers", "withholders"):
        assert any(getattr(one, liars) for one in drawn)
    assert max(one.loss for one in drawn) > 0.1
    assert max(one.stream_break for one in drawn) > 0.002

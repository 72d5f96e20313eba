"""Villages of twenty nodes, each with faults of its own, and none breaks a promise.

`passby dev simulate village --seeds 2000` plays as many as you have time for.
"""

from __future__ import annotations

import pytest

from passby.node.lab.simulate.scenario import SHIPPED
from passby.node.lab.simulate.scenario_runner import SeedRun, run

pytestmark = pytest.mark.slow

SEEDS = (19, 14, 6)
"""In the first a node is found out that tells no heads or no proofs, or believes a proven liar."""


@pytest.fixture(scope="module")
def played() -> list[SeedRun]:
    return [run(SHIPPED["village"], seed) for seed in SEEDS]


def test_villages_keep_every_promise_whatever_befalls_them(played: list[SeedRun]) -> None:
    assert not {one.seed: one.verdict for one in played if not one.verdict.holds}
    assert all(one.figures.delivery == 1 for one in played)


def test_every_kind_of_fault_takes_place(played: list[SeedRun]) -> None:
    for fault in ("crashes", "partitions", "forks", "lies_sent"):
        assert any(one.happened[fault] for one in played)
    drawn = [one.scenario for one in played]
    for liars in ("forkers", "replayers", "spammers", "withholders"):
        assert any(getattr(one, liars) for one in drawn)
    assert max(one.loss for one in drawn) > 0.1
    assert max(one.stream_break for one in drawn) > 0.002

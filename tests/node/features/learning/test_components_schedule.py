"""The models are trained again when they become due, and a failed run is retried."""

from __future__ import annotations

from pathlib import Path

import msgspec
import pytest
import trio

from passby.node.clock import virtual_clock
from passby.node.features.learning.components import LEARN_EVERY_S, LEARN_FIRST_S, Learner
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError


@pytest.mark.slow
async def test_training_follows_the_age_of_the_models(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: object
) -> None:
    clock, runs_s = virtual_clock(1_800_000_000_000), []

    class InstantLearner(Learner):
        async def learn(self) -> None:
            """Skip the subprocess, which would time out on virtual time."""
            runs_s.append(round(trio.current_time() - LEARN_FIRST_S))
            if len(runs_s) == 1:
                raise LocalError("The disk is full.")
            self.learned = msgspec.structs.replace(self.learned, at_ms=clock())

    nursery.start_soon(InstantLearner(Home(tmp_path), clock, spread_s=0).run)
    await trio.sleep(LEARN_FIRST_S + LEARN_EVERY_S + 3600)
    assert runs_s == [0, 1800, 1800 + LEARN_EVERY_S]

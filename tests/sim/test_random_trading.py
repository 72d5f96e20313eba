"""Full nodes that trade at random in virtual time always agree on the state of their trades.

`passby dev simulate people --seeds 1000` runs more seeds.
"""

from __future__ import annotations

from functools import cache
from typing import Any
from unittest.mock import patch

import pytest

from passby.node.lab.simulate.random_trading import Disagreement, Move, live, shortened
from passby.node.trade.trade_service import TradeService
from passby.protocol.errors import RefusedError

SEEDS = range(1, 5)
DRAW = 28
"""The random draw with which Ann has a ladder to give away."""
play = cache(live)


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_randomly_trading_nodes_agree_on_their_trades_whenever_the_network_is_idle(
    seed: int,
) -> None:
    found = [one.what for one in play(seed).found]
    assert not found, f"`passby dev simulate people --seed {seed}` tells the shortest way there"
    assert play(seed).moves


@pytest.mark.long
@pytest.mark.slow
def test_the_simulated_runs_contain_trades() -> None:
    assert sum(play(seed).trades for seed in SEEDS) > len(SEEDS)


@pytest.mark.long
@pytest.mark.slow
def test_the_same_seed_gives_the_same_run() -> None:
    one, other = play(3), live(3)
    assert one.moves == other.moves
    assert one.refused == other.refused


async def _refuse(*_: Any) -> None:
    raise RefusedError("Not today.")


@pytest.mark.long
@pytest.mark.slow
def test_a_failing_run_is_shrunk_to_a_minimal_sequence_of_moves() -> None:
    names = (
        *("Ann: offer 1 ladder for 0.00", "Ben: goes off", "Ben: comes back"),
        *("Ben: propose ladder --amount 1", "Ann: an hour passes", "Ann: accept ladder of Ben"),
        *("Ben: say hello about ladder of Ben", "Ann: handover ladder of Ben --code WORDS"),
    )
    moves = tuple(Move(*name.split(": "), draw=DRAW, pause=True) for name in names)
    with patch.object(TradeService, "handover", _refuse):
        what = "Ann is told to handover ladder of Ben --code WORDS, and refused: Not today."
        short = shortened(1, Disagreement(what, moves), people=2)
    assert short.what == what
    assert [move.name.split()[0] for move in short.moves] == [
        *("offer", "propose", "accept", "handover"),
    ]

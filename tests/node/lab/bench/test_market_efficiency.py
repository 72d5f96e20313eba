"""The market efficiency benchmark is deterministic and consistent on a small town."""

from __future__ import annotations

from pathlib import Path

import pytest

from passby.node.lab.bench import market_efficiency, market_efficiency_town
from passby.node.lab.bench.market_efficiency import trade_all
from passby.node.lab.bench.market_efficiency_town import Behaviour, Memory, Town
from passby.protocol.errors import LocalError

DATA = Path(__file__).parents[4].parent / "shared" / "data"
PEOPLE = 24
needs_data = pytest.mark.skipif(not DATA.exists(), reason="../shared/data is not here")


@pytest.fixture
def town(monkeypatch: pytest.MonkeyPatch) -> Town:
    monkeypatch.setattr(market_efficiency_town, "PEOPLE", PEOPLE)
    monkeypatch.setattr(market_efficiency_town, "LOTS", 12)
    monkeypatch.setattr(market_efficiency_town, "WORDS", ("cheese", "tea"))
    return market_efficiency_town.build(5, DATA)


@needs_data
@pytest.mark.system
def test_demand_is_one_and_a_half_times_supply(town: Town) -> None:
    supply = sum(lot.pieces for lot in town.lots)
    wanted = sum(wish.request.amount for wish in town.wishes)
    assert wanted == -(-3 * supply // 2)


@needs_data
@pytest.mark.parametrize("first_come", [False, True])
@pytest.mark.system
def test_the_same_seed_gives_the_same_trades_and_nothing_is_oversold(
    town: Town, first_come: bool
) -> None:
    kinds = market_efficiency.kinds_with_liars(1, PEOPLE)
    first, again = (trade_all(town, 3, kinds, first_come=first_come) for _ in range(2))
    assert first == again
    assert first.trades > 0
    assert sum(first.seen_sold.values()) <= sum(lot.pieces for lot in town.lots)
    assert all(count <= 6 for count in first.seen_sold.values())


@needs_data
@pytest.mark.system
def test_bidding_beats_first_come_first_served_but_does_not_exceed_the_optimal_welfare(
    town: Town,
) -> None:
    pytest.importorskip("scipy")
    everybody = range(PEOPLE)
    honest = [Behaviour.HONEST for _ in everybody]
    best = market_efficiency.best_minor(town, everybody)
    bidding = trade_all(town, 3, honest)
    first_come = trade_all(town, 3, honest, first_come=True)
    assert 0 < first_come.welfare_minor < bidding.welfare_minor <= best
    assert bidding.welfare_minor == bidding.between_honest_minor


@needs_data
@pytest.mark.system
def test_the_optimal_welfare_is_zero_with_only_one_participant(town: Town) -> None:
    pytest.importorskip("scipy")
    alone = market_efficiency.best_minor(town, {wish.taker for wish in town.wishes[:1]})
    assert alone == 0


def test_a_quarter_of_the_simulated_traders_are_dishonest_and_every_behaviour_occurs() -> None:
    kinds = market_efficiency.kinds_with_liars(1, 200)
    assert sum(kind is not Behaviour.HONEST for kind in kinds) == 50
    assert set(kinds) == set(Behaviour)


def test_a_workload_is_refused_if_first_come_first_served_is_already_near_optimal() -> None:
    market_efficiency.refuse_the_easy(0.8)
    with pytest.raises(LocalError, match=r"too easy.* 0\.9"):
        market_efficiency.refuse_the_easy(0.9)


def test_a_victim_distrusts_a_trader_at_once_but_others_need_two_accusations() -> None:
    """The simulated trader has one completed trade on record."""
    memory = Memory()
    memory.kept(1, 2)
    memory.broke(1, by=3)
    assert memory.is_doubted(1, by=3)
    assert not memory.is_doubted(1, by=4)
    memory.broke(1, by=5)
    assert memory.is_doubted(1, by=4)

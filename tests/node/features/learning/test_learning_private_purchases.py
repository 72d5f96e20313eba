"""What the models learn from private purchases, on the parties' nodes and on a bystander's."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import HOME, Household, Street, street

from passby.geo.cells import cell_text
from passby.node.features.learning.components import Learner
from passby.node.features.learning.trained_models import Learned, learn
from passby.node.features.learning.training_data import DAY_MS, History, MarketEventType
from passby.node.home.config import Config
from passby.node.home.initialize import create_home
from passby.protocol.trade import TradeState


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def buy(
    seller: Household,
    buyer: Household,
    *bystanders: Household,
    name: str = "Honey",
    minor: int = 400,
    is_accepted: bool = True,
) -> None:
    price = {"minor": minor, "per_amount": 1, "currency": "EUR"}
    lot = await seller.list(name=name, category="food", unit="H87", amount=1, price=price)
    await eventually(lambda: buyer.has_lot(lot))
    trade = await buyer.participant.trading.trade_service.propose(lot, None)
    assert trade.propose.author != buyer.author
    await seller.wait_for_trade(trade.id, TradeState.PROPOSED)
    if is_accepted:
        await seller.participant.trading.trade_service.accept(trade.id)
    for household in (seller, buyer, *bystanders):
        await household.wait_for_trade(
            trade.id, TradeState.CONFIRMED if is_accepted else TradeState.PROPOSED
        )


def history_of(household: Household) -> History:
    history = History()
    history.read(household.participant.chains.reader, lambda _side, name, _category: name)
    return history


def train(household: Household):
    trades = household.participant.chains.trade_index.of_parties([household.author])
    buyers = {trade.chain: trade.buyer for trade in trades}
    now_ms = household.clock() + 60_000
    return learn(history_of(household), now_ms, {household.author}, _buyers=buyers)


def learned_by(household: Household) -> Learned:
    return train(household)[0]


def demand_seen_by(household: Household) -> int:
    return sum(learned_by(household).cells.values())


@pytest.mark.slow
async def test_a_third_party_does_not_count_one_buyers_repeated_private_requests_as_demand(
    lane: Street,
) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    for _ in range(3):
        await buy(ann, ben, cem, is_accepted=False)
    assert history_of(cem).of(MarketEventType.TOOK)["is_private"].tolist() == [True] * 3
    assert demand_seen_by(cem) == 0
    assert demand_seen_by(ann) == 1
    assert not learned_by(cem).demand
    assert not len(train(cem)[1].kinds)


@pytest.mark.slow
async def test_a_third_party_counts_a_sellers_private_sales_once_a_day_and_infers_no_local_demand(
    lane: Street,
) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    await ann.vouch(ben)
    await buy(ann, ben, cem)
    await buy(ann, ben, cem)
    assert demand_seen_by(cem) == 1
    for _ in range(2):
        lane.pass_time(DAY_MS, ann, ben, cem)
        await ann.list(side="request", name="Honey", category="food")
    await eventually(lambda: demand_seen_by(cem) == 3)
    assert not learned_by(cem).demand


@pytest.mark.slow
async def test_a_bystander_learns_demand_and_asking_prices_but_no_buyers(lane: Street) -> None:
    *sellers, dan, eve = await lane.start_connected("ann", "ben", "cem", "dan", "eve")
    for seller, minor in zip(sellers, (300, 400, 500), strict=True):
        await buy(seller, dan, eve, minor=minor)
    learned, recommender = train(eve)
    (demand,), (price,) = learned.demand, learned.prices
    assert (demand.kind, demand.people) == ("Honey", 0)
    assert demand.week > 0
    assert (price.traded, price.traded_offers, price.traded_people) == (400, 3, 3)
    assert learned.rows == 6
    assert not learned.own
    assert not len(recommender.kinds)
    # For the buyer, these purchases are a habit and not other people's demand.
    assert [event.kind for event in learned_by(dan).own] == ["Honey"]
    assert demand_seen_by(dan) == 0


@pytest.mark.slow
async def test_a_seller_learns_demand_and_recommendations_from_its_own_private_sales(
    lane: Street,
) -> None:
    ann, *buyers = await lane.start_connected("ann", "ben", "cem", "dan")
    await ann.vouch(*buyers)
    for buyer in buyers:
        await buy(ann, buyer)
        await buy(ann, buyer, name="Jam")
    learned, recommender = train(ann)
    assert {(demand.kind, demand.people) for demand in learned.demand} == {("Honey", 3), ("Jam", 3)}
    assert demand_seen_by(ann) == 6
    honey, jam = recommender.kinds.tolist()
    assert [suggestion.kind for suggestion in recommender.suggest({honey}, 1)] == [jam]


@pytest.mark.long
@pytest.mark.slow
async def test_the_training_process_knows_the_users_own_purchases(tmp_path: Path) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        await buy(ann, ben)
        config = Config(name="Ben", cell=cell_text(HOME))
        home, _ = create_home(tmp_path / "home", config, now_ms=ben.clock())
        home.database_path.unlink(missing_ok=True)
        home.database_path.symlink_to(tmp_path / "ben.db")
        index, own = ben.participant.chains.trade_index, {ben.author}

        def later() -> int:
            return ben.clock() + 8 * DAY_MS

        unaware = Learner(home, later, lambda: own)
        await unaware.learn()
        assert not unaware.learned.own
        # Given the trade index, a later run finds the purchase that the first run had missed.
        learner = Learner(home, later, lambda: own, _trades=lambda: index.of_parties(own))
        await learner.learn()
        assert [event.kind for event in learner.learned.own] == ["food/honey"]
        assert learner.suits("food/honey")[0] > 0
        assert not learner.learned.cells

"""Training resists a single neighbour's flood of listings and a wrong clock."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.features.learning.market import NOW_MS, OldMarket

from passby.geo.book_lots import Side
from passby.ledger.validation_verdicts import Head
from passby.node.features.learning.components import is_due
from passby.node.features.learning.training_data import DAY_MS, LEARN_DAYS, History
from passby.protocol.entry import Record


def active_market() -> OldMarket:
    """Return a market in which five people offer and request honey."""
    market = OldMarket()
    for number, who in enumerate("abcde"):
        for week in range(10):
            market.offer(who, "Honey", 400 + 50 * number, 69 - 7 * week - number / 5)
            market.ask(who, "Honey", 68 - 7 * week - number / 5)
    return market


@pytest.mark.slow
def test_one_neighbour_cannot_move_the_typical_price_or_the_demand() -> None:
    market = active_market()
    before = market.learnt()
    for number in range(300):
        market.offer("flood", "Honey", 99_900, 0.9 - number / 400)
        market.ask("flood", "Honey", 0.9 - number / 400)
        market.ask("flood", "Buy my watches", 0.9 - number / 400)
    after = market.learnt()
    (cost,), (dearer,) = before.prices, after.prices
    assert (cost.usual, cost.people, dearer.people) == (500, 5, 6)
    assert cost.usual <= dearer.usual <= cost.high
    assert [one.kind for one in after.demand] == ["food/honey"]
    assert after.demand[0].week < before.demand[0].week + 3


@pytest.mark.slow
def test_the_users_own_listings_do_not_count_as_local_demand() -> None:
    market = active_market()
    for day in range(30):
        market.ask("me", "Ladder", day + 0.5)
        market.offer("me", "Ladder", 4000, day + 0.4)
    market.ask("a", "Ladder", 3)
    learned = market.learnt("me")
    assert [one.kind for one in learned.demand] == ["food/honey"]
    assert [one.kind for one in learned.prices] == ["food/honey"]
    assert {one.kind for one in learned.own} == {"tools/ladder"}


def test_loan_fees_are_kept_separate_from_sale_prices() -> None:
    market = OldMarket()
    for who in "abc":
        market.offer(who, "Ladder", 4000, 3)
        market.offer(who, "Ladder", 200, 2, lent_s=86_400)
    prices = {one.coin: one.usual for one in market.learnt().prices}
    assert prices == {"EUR/H87": 4000, "EUR/H87/lent": 200}


def test_an_entry_appended_during_a_read_is_counted_once() -> None:
    market = active_market()

    class BusyLedger:
        """A ledger that gets a new entry between reading the heads and the chains."""

        def heads(self) -> Iterator[tuple[bytes, Head]]:
            found = list(market.store.heads())
            market.ask("a", "Ladder", 0)
            yield from found

        def log(self, author: bytes, before_seq: int | None, limit: int) -> list[Record]:
            return market.store.log(author, before_seq, limit)

    history = History()
    assert history.read(BusyLedger(), lambda _, name, __: name) == 100
    assert history.read(market.store, lambda _, name, __: name) == 1


def test_old_events_are_dropped_but_not_by_a_clock_that_is_years_ahead() -> None:
    market = OldMarket()
    market.ask("a", "Ladder", LEARN_DAYS + 9)
    market.ask("a", "Honey", 5)
    market.ask("b", "Eggs", 1)
    market.read()
    assert market.history.forget(NOW_MS + 9 * LEARN_DAYS * DAY_MS)
    kinds = market.history.kinds
    assert [kinds[at] for at in market.history.rows["kind"]] == ["food/honey", "food/eggs"]
    assert len(kinds) == 2
    assert not market.history.forget(NOW_MS)
    assert market.read() == 0
    assert is_due(NOW_MS + 1, NOW_MS)
    assert not is_due(NOW_MS, NOW_MS + 1)


def test_a_damaged_history_file_is_discarded(tmp_path: Path) -> None:
    market, path = active_market(), tmp_path / "history.npz"
    market.read()
    market.history.save(path)
    whole = path.read_bytes()
    assert len(History.load(path, "").rows) == 100
    assert not len(History.load(path, "other names").rows)
    for data in (b"", whole[:-40], whole[:2000] + bytes(200) + whole[2200:]):
        path.write_bytes(data)
        assert not len(History.load(path, "").rows)


def test_an_empty_market_gives_empty_results() -> None:
    learned = OldMarket().learnt()
    assert [*learned.demand, *learned.prices, *learned.cells, *learned.own] == []
    assert all(one.used == "" for one in learned.judged)


def test_a_listing_whose_product_type_is_known_is_not_classified_again() -> None:
    classified, history = [], History()
    history.read(
        active_market().store,
        lambda side, name, _category: classified.append(side) or name,
        lambda side, _id: "food/honey" if side is Side.OFFER else None,
    )
    assert set(classified) == {Side.REQUEST}
    assert sorted(history.kinds) == ["Honey", "food/honey"]

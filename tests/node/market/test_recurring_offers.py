"""Offers that are relisted automatically."""

from __future__ import annotations

from datetime import datetime
from itertools import pairwise

import pytest
import trio
import trio.testing
from tests.node.market.test_edit_own_listings import DAY_MS, Household, TickingHousehold

from passby.ledger.open_lots import said_in
from passby.ledger.store_sqlite import MemoryStore
from passby.node.market.listing import close
from passby.node.parsing.month_arithmetic import MONTH_S
from passby.node.parsing.times import local_zone
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.payloads import Offer

WEEK_S = 7 * 86_400


@pytest.fixture
async def ann() -> Household:
    made = Household(None, MemoryStore())
    await made.node.say([made.node.identity.genesis()])
    return made


async def test_a_weekly_offer_is_relisted_with_all_its_times_shifted(ann: Household) -> None:
    end_ms = ann.now_ms + 2 * DAY_MS
    window = {"from_ms": end_ms - 3_600_000, "until_ms": end_ms}
    eggs = await ann.list(name="Eggs", until_ms=end_ms, window=window, per_person=2)
    repeats = ann.node.recurring_offers
    assert repeats.start(eggs, WEEK_S) == eggs
    await ann.reserve(eggs, 4)
    assert await repeats.look() == end_ms
    assert ann.shown() == {"Eggs": (2, 300)}
    ann.node.chains.clock_guard.accept()
    ann.now_ms = end_ms + 1000
    assert await repeats.look() == end_ms + 7 * DAY_MS
    newest = ann.node.own_offers.newest(eggs)
    said = said_in(ann.node.chains.reader.record(newest))
    assert isinstance(said, Offer)
    assert said.window is not None
    assert (said.window.until_ms, said.per_person, said.first) == (end_ms + 7 * DAY_MS, 2, eggs)
    stock = ann.node.chains.reader.lot(newest)
    assert stock is not None
    assert stock.remaining == 6  # the original amount; existing reservations remain
    # The node was off for a month. Missed occurrences are not listed.
    ann.node.chains.clock_guard.accept()
    ann.now_ms += 30 * DAY_MS
    next_ms = await repeats.look()
    assert next_ms is not None
    assert ann.now_ms < next_ms <= ann.now_ms + 7 * DAY_MS
    assert (next_ms - end_ms) % (7 * DAY_MS) == 0


async def test_an_offer_on_the_last_day_of_a_month_recurs_on_the_last_day_of_the_next(
    ann: Household,
) -> None:
    zone = local_zone()
    ends = [datetime(2027, month, day, 18, tzinfo=zone) for month, day in ((1, 31), (2, 28))]
    ends.append(datetime(2027, 3, 31, 18, tzinfo=zone))
    first, *later = [round(end.timestamp() * 1000) for end in ends]
    ann.now_ms = first - DAY_MS
    ann.node.chains.clock_guard.accept()
    bread = await ann.list(name="Bread", until_ms=first)
    ann.node.recurring_offers.start(bread, MONTH_S)
    for before_ms, then_ms in pairwise((first, *later)):
        ann.node.chains.clock_guard.accept()
        ann.now_ms = before_ms + 1000
        assert await ann.node.recurring_offers.look() == then_ms


async def test_a_closed_or_stopped_offer_does_not_recur(ann: Household) -> None:
    jam, tea = await ann.list(), await ann.list(name="Tea")
    repeats = ann.node.recurring_offers
    for lot in (jam, tea):
        repeats.start(lot, WEEK_S)
    assert repeats.stop(tea) == tea
    with pytest.raises(RefusedError, match="isn't a recurring offer"):
        repeats.stop(tea)
    with pytest.raises(UsageError, match="between one hour and one year"):
        repeats.start(tea, 60)
    record = ann.node.chains.reader.record(jam)
    assert record is not None
    await close(ann.node.chains, record)
    assert await repeats.look() is None
    assert not repeats.held()
    with pytest.raises(RefusedError, match="closed"):
        repeats.start(jam, WEEK_S)


async def test_an_offer_recurs_after_its_last_occurrence_has_expired_from_the_book(
    ann: Household,
) -> None:
    end_ms = ann.now_ms + 2 * DAY_MS
    eggs = await ann.list(name="Eggs", until_ms=end_ms)
    repeats, market = ann.node.recurring_offers, ann.node.market
    repeats.start(eggs, WEEK_S)
    for _ in range(3):
        ann.node.chains.clock_guard.accept()
        ann.now_ms = end_ms + 60_000
        market.offers.expire(ann.now_ms)  # as after a night without power
        end_ms += 7 * DAY_MS
        assert await repeats.look() == end_ms
    assert set(repeats.held()) == {eggs}
    assert ann.shown() == {"Eggs": (6, 300)}


async def test_one_offer_that_fails_to_recur_does_not_block_the_others(ann: Household) -> None:
    end_ms = ann.now_ms + 2 * DAY_MS
    jam = await ann.list(until_ms=end_ms)
    tea = await ann.list(name="Tea", until_ms=end_ms)
    for lot in (jam, tea):
        ann.node.recurring_offers.start(lot, WEEK_S)
    ann.node.chains.clock_guard.accept()
    await ann.node.chains.erase(jam)
    ann.now_ms = end_ms + 1000
    assert await ann.node.recurring_offers.look() == end_ms + 7 * DAY_MS


async def test_an_offer_whose_expiry_was_brought_forward_is_relisted_on_time(
    autojump_clock: trio.testing.MockClock,
) -> None:
    ann = TickingHousehold(None, MemoryStore())
    await ann.node.say([ann.node.identity.genesis()])
    eggs = await ann.list(name="Eggs", until_ms=ann.now_ms + 20 * DAY_MS)
    repeats, offers = ann.node.recurring_offers, ann.node.own_offers
    repeats.start(eggs, WEEK_S)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(repeats.run)
        await trio.sleep(1)
        edited = await offers.change(eggs, {"until_ms": ann.now_ms + 100_000})
        await trio.sleep(101)
        nursery.cancel_scope.cancel()
    assert offers.newest(eggs) != edited
    assert set(repeats.held()) == {eggs}


async def test_the_schedule_of_a_closed_offer_is_removed_before_the_offer_expires(
    ann: Household, autojump_clock: trio.testing.MockClock
) -> None:
    jam, repeats = await ann.list(), ann.node.recurring_offers
    repeats.start(jam, WEEK_S)
    record = ann.node.chains.reader.record(jam)
    assert record is not None
    async with trio.open_nursery() as nursery:
        nursery.start_soon(repeats.run)
        await trio.sleep(0.1)
        await close(ann.node.chains, record)
        await trio.sleep(0.1)
        nursery.cancel_scope.cancel()
    assert not repeats.held()

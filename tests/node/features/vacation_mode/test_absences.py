"""Holiday mode, on a node whose clock the test controls."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import pytest
from tests.node.market.test_edit_own_listings import DAY_MS, NOW_MS, Household

from passby.ledger.store_sqlite import MemoryStore
from passby.node.api.lots import LotsApi, LotsJson
from passby.node.features.vacation_mode.absences import Absence
from passby.protocol.errors import RefusedError, UsageError

STORED: Final = (
    '{"from_ms":1800000000000,"until_ms":1800864000000,"lots":{"%s":0},"has_begun":false}'
)
"""The file in its first format, after a crash before any offer was paused."""


class Traveller(Household):
    """A node with holiday mode. `restart` discards all state that is not in a file."""

    def __init__(self, folder: Path) -> None:
        super().__init__(None, MemoryStore())
        self.offers, self.path = self.node.own_offers, folder / "away.json"
        self.restart()

    def restart(self) -> None:
        self.away = Absence(self.path, self.node, LotsApi(self.node, LotsJson(self.node), 5000))

    async def on_day(self, day: float) -> set[str]:
        """Advance to a day and return the names of the offers that are available then."""
        self.now_ms = at(day)
        self.node.chains.clock_guard.accept()
        await self.offers.tidy()
        await self.away.look()
        book = await LotsApi(self.node, LotsJson(self.node), 5000).book(own=True)
        return {one["name"] for one in book["lots"]}


def at(day: float) -> int:
    return NOW_MS + round(day * DAY_MS)


@pytest.fixture
async def ann(tmp_path: Path) -> Traveller:
    made = Traveller(tmp_path)
    await made.node.say([made.node.identity.genesis()])
    return made


async def test_offers_return_after_the_holiday_with_their_remaining_duration(
    ann: Traveller,
) -> None:
    await ann.list(name="Jam")
    await ann.list(name="Tent", until_ms=at(5))
    await ann.list(name="Milk", best_before_ms=at(4))
    await ann.list(name="Cheese", until_ms=at(5), best_before_ms=at(12))
    answers = await ann.away.go(0, at(10))
    assert [one["name"] for one in answers if not one["comes_back"]] == ["Milk"]
    assert await ann.on_day(9.9) == set()
    ann.restart()
    assert await ann.on_day(10) == {"Jam", "Tent", "Cheese"}
    assert ann.shown()["Tent"] == (6, 300)
    assert ann.away.shown() == {"away": False, "from_ms": None, "until_ms": None, "offers": 0}
    assert await ann.on_day(14.9) == {"Jam", "Tent"}
    assert await ann.on_day(15.1) == {"Jam"}


async def test_offers_paused_for_another_reason_stay_paused(ann: Traveller) -> None:
    lots = {name: await ann.list(name=name) for name in ("Jam", "Saw", "Tent", "Lamp", "Kite")}
    await ann.offers.pause(lots["Saw"])
    await ann.offers.pause(lots["Tent"], at(4))
    await ann.away.go(0, at(10))
    await ann.offers.pause(lots["Lamp"])
    await ann.offers.resume(lots["Kite"])
    assert await ann.on_day(2) == {"Kite"}
    await ann.away.end()
    assert await ann.on_day(2) == {"Jam", "Kite"}
    assert await ann.on_day(11) == {"Jam", "Kite", "Tent"}


async def test_a_planned_holiday_includes_offers_listed_before_it_starts(ann: Traveller) -> None:
    await ann.list(name="Jam")
    await ann.away.go(at(3), at(6))
    await ann.list(name="Tent")
    assert await ann.on_day(2) == {"Jam", "Tent"}
    ann.restart()
    assert await ann.on_day(3) == set()
    assert await ann.on_day(6) == {"Jam", "Tent"}


async def test_a_rescheduled_or_cancelled_holiday_pauses_no_offers_on_its_original_dates(
    ann: Traveller,
) -> None:
    await ann.list(name="Jam")
    await ann.away.go(at(3), at(6))
    await ann.away.go(at(8), at(9))
    assert await ann.on_day(4) == {"Jam"}
    await ann.away.end()
    assert await ann.on_day(8.5) == {"Jam"}


@pytest.mark.parametrize(("first", "then"), [(10, 4), (4, 10), (None, 4)])
async def test_the_return_date_can_be_changed(ann: Traveller, first: int | None, then: int) -> None:
    await ann.list(name="Jam")
    await ann.away.go(0, at(first) if first else 0)
    await ann.on_day(1)
    await ann.away.go(0, at(then))
    assert await ann.on_day(then - 0.1) == set()
    assert await ann.on_day(then) == {"Jam"}


async def test_invalid_dates_change_nothing(ann: Traveller) -> None:
    await ann.list(name="Jam")
    await ann.away.go(0, at(3))
    with pytest.raises(UsageError):
        await ann.away.go(0, at(-1))
    with pytest.raises(RefusedError):
        await ann.away.go(at(5), at(9))
    assert await ann.on_day(3) == {"Jam"}


async def test_a_paused_offer_resumes_even_if_the_first_attempt_fails_because_of_a_clock_jump(
    ann: Traveller,
) -> None:
    await ann.list(name="Tent", until_ms=at(5))
    await ann.away.go(0, at(10))
    ann.now_ms = at(11)
    with pytest.raises(RefusedError, match="clock"):
        await ann.away.look()
    assert await ann.on_day(11) == {"Tent"}


async def test_a_holiday_resumes_from_its_file_after_a_crash(ann: Traveller) -> None:
    ann.path.write_text(STORED % (await ann.list(name="Jam")).hex())
    ann.path.chmod(0o600)
    ann.restart()
    assert await ann.on_day(1) == set()
    assert await ann.on_day(10) == {"Jam"}

"""With an unreliable sensor, stock is reordered in time and rarely without need.

A hundred households are simulated for four weeks, each with its own random generator. They use a
little each day and sometimes a lot at once. An order arrives after one to three days. The sensor is
noisy, sometimes reports an outlier, and is silent for hours.
"""

from __future__ import annotations

import random

import pytest
from tests.node.features.rides.test_ride_planner import HOUR_MS, Passer

from passby.node.features.items.inventory import Inventory
from passby.node.features.items.standards.item_draft import ThingDraft
from passby.node.features.sensors.inventory_rule_runner import RuleDraft, RuleDrafts
from passby.node.features.sensors.reading_types import SensorReading
from passby.node.features.sensors.registry import Sensors, SensorSettings
from passby.node.market.inventory_rules import InventoryRule
from passby.protocol.item_event_payloads import Product
from passby.protocol.units import Unit

pytestmark = pytest.mark.slow

RUNS = 100
STEPS = 4 * 7 * 24
LIMIT = 20.0
LATE_H = 12
"""A request is late this many hours after stock fell too low, or once the shelf is empty."""


class Shelf:
    """The true stock level of a shelf, in percent."""

    def __init__(self, seed: int) -> None:
        self.dice = random.Random(seed)
        self.level = self.dice.uniform(30, 100)
        self.a_day = self.dice.uniform(1, 4)
        self.comes_at: int | None = None
        self.silent_until = 0
        self.low_since: int | None = None
        self.was_late = False

    def pass_time(self, step: int) -> None:
        used = self.a_day / 24 * self.dice.uniform(0, 2)
        used += self.dice.uniform(3, 8) if self.dice.random() < 0.2 / 24 else 0
        self.level = max(self.level - used, 0)
        if self.comes_at is not None and step >= self.comes_at:
            self.level, self.comes_at = 100.0, None
        if self.level > LIMIT or self.comes_at is not None:
            self.low_since = None
        elif self.low_since is None:
            self.low_since = step
        is_waiting = self.low_since is not None and step - self.low_since > LATE_H
        self.was_late |= is_waiting or self.level <= 0

    def sensor_reading(self, step: int) -> float | None:
        """Return the sensor's reading, or None while it is silent."""
        if self.dice.random() < 0.1 / 24:
            self.silent_until = step + self.dice.randrange(2, 20)
        if step < self.silent_until or self.dice.random() < 0.05:
            return None
        if self.dice.random() < 0.02:
            return self.dice.choice([0.0, 100.0, self.dice.uniform(0, 100)])
        return min(max(self.level + self.dice.gauss(0, 1.5), 0), 100)


@pytest.mark.long
async def test_stock_is_reordered_in_time_and_rarely_without_need() -> None:
    home = Passer()
    node = home.participant
    things = Inventory(None, node.chains)
    sensors = Sensors(None, home.clock)
    rule = InventoryRule(thing="brake fluid", below="20 %", then="ask", price="5 EUR")
    drafts = RuleDrafts(None, node, things, sensors, lambda: [rule], "EUR")
    # Each household has its own product. Otherwise one bottle would count as a spare for another.
    fluids = [Product(name=f"Brake fluid {at}", unit=Unit.MILLILITRE) for at in range(RUNS)]
    bottles = await things.add([ThingDraft(product=one, amount=1000) for one in fluids])
    shelves = [Shelf(seed) for seed in range(RUNS)]
    of_thing = {}
    for at, bottle in enumerate(bottles):
        said = SensorSettings(title=f"Shelf {at}", quantity="level", thing=bottle.id)
        await sensors.listen(str(at), said)
        of_thing[bottle.id.hex()] = shelves[at]
    asked = needless = 0
    step = 0

    def answer(thing: str) -> None:
        nonlocal asked, needless
        shelf = of_thing[thing]
        asked += 1
        needless += shelf.level > LIMIT + 5 or shelf.comes_at is not None
        if shelf.comes_at is None:
            shelf.comes_at = step + shelf.dice.randrange(24, 3 * 24)

    def see(draft: RuleDraft) -> None:
        drafts.refuse(draft.id)  # the test simulates the delivery without a market
        answer(draft.thing)

    drafts.on_draft(see)
    for step in range(STEPS):
        home.now_ms += HOUR_MS
        for shelf in shelves:
            shelf.pass_time(step)
        heard = [(at, shelf.sensor_reading(step)) for at, shelf in enumerate(shelves)]
        await sensors.take(
            [
                SensorReading(sensor=str(at), value=value, unit="%", at_ms=home.now_ms)
                for at, value in heard
                if value is not None
            ]
        )
        await drafts.check()
    assert asked >= RUNS / 2
    assert sum(shelf.was_late for shelf in shelves) <= RUNS * 0.05
    assert needless <= asked * 0.1

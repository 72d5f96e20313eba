"""Depletion is forecast from past usage, so that a rule can request more in time."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.node.features.items.test_history_exchange import FLUID
from tests.node.features.sensors.test_inventory_rule_runner import rule_runner
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import Street, street

from passby.node.features.items.standards.item_draft import ThingDraft
from passby.node.features.learning.depletion_forecast import DepletionForecaster
from passby.node.features.learning.training_data import DAY_MS
from passby.node.features.sensors.rule_parser import read_when
from passby.node.market.inventory_rules import InventoryRule
from passby.protocol.item_events import ItemEventKind


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


@pytest.mark.parametrize(("within", "fires"), [(9, False), (30, True)])
async def test_a_restock_rule_fires_only_if_the_item_is_forecast_to_run_out_within_its_period(
    lane: Street, within: int, *, fires: bool
) -> None:
    (ann,) = await lane.start_connected("ann")
    things, began_ms = ann.things, ann.clock() - 56 * DAY_MS
    (bottle,) = await things.add([ThingDraft(product=FLUID, amount=1000, at_ms=began_ms)])
    for week in range(1, 9):
        await things.happened(
            bottle, ItemEventKind.USED, amount=80 + week, at_ms=began_ms + week * 7 * DAY_MS
        )
    rule = InventoryRule(thing="brake fluid", runs_out_days=within, then="ask")
    drafts, sensors = rule_runner(ann, rule)
    supplies = DepletionForecaster(things, sensors, ann.clock)
    drafts.lasts = supplies.lasts
    await drafts.check()
    assert not list(drafts.every())  # the rules have not been evaluated yet
    await supplies.look()
    lasts = supplies.lasts(bottle.id)
    assert lasts is not None
    assert 20 < lasts.likely < 30
    await drafts.check()
    assert [one.reason[:30] for one in drafts.every()] == (
        ["At the current rate of use, it"] if fires else []
    )


def test_a_rule_about_running_out_of_stock_is_parsed_from_english_and_german() -> None:
    for said in ("when the oil runs out in 9 days, ask for more",
                 "wenn das Öl in 9 Tagen ausgeht, frage nach mehr"):  # fmt: skip
        rule = read_when(said, "EUR")
        assert (rule.runs_out_days, rule.then) == (9, "ask")

"""A saved search that does not buy causes no work until a rule lets it buy."""

from __future__ import annotations

from unittest.mock import patch

import pytest
import trio
from tests.node.features.routes.travellers import simulated_test

from passby.node.features.saved_searches.auto_buy import AutoBuy
from passby.node.home.data_directory import Home

RULE = '[[take]]\nper_day = 100000\ncurrency = "EUR"\ntrades_a_day = 3\n'


@pytest.mark.slow
@simulated_test
async def test_a_saved_search_sleeps_until_a_rule_is_added_by_hand(driver, seller):
    await seller.publish(cell=driver.service.settings.cell)
    await driver.search()
    purchases = driver.service.participant.trading.trade_service.open_trades
    seek_all = patch.object(AutoBuy, "_seek_all", autospec=True, side_effect=AutoBuy._seek_all)
    with seek_all as rounds:
        async with trio.open_nursery() as nursery:
            for task in ("the wishes that buy by themselves", "watching the settings"):
                nursery.start_soon(driver.service.tasks[task])
            await trio.sleep(60)
            rounds.reset_mock()
            await trio.sleep(3600)
            assert (rounds.call_count, len(purchases())) == (0, 0)
            Home(driver.service.home).rules_path.write_text(RULE)
            await trio.sleep(30)
            assert len(purchases()) == 1
            nursery.cancel_scope.cancel()

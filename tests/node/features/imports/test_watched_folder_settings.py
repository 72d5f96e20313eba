"""A node polls for stock files only while its settings name a folder."""

from __future__ import annotations

from unittest.mock import patch

import pytest
import trio
from tests.node.features.routes.travellers import simulated_test

from passby.node.features.imports.watched_folder import STOCK_LOOK_S, WatchedFolders
from passby.node.home.data_directory import Home


@pytest.mark.slow
@simulated_test
async def test_polling_starts_and_stops_with_the_setting(driver, seller, tmp_path):
    poll = patch.object(WatchedFolders, "poll", autospec=True, side_effect=WatchedFolders.poll)

    async def polls_in_a_minute():
        polled.reset_mock()
        await trio.sleep(60)
        return polled.call_count

    with poll as polled:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(seller.service.tasks["the watched folders"])
            await trio.sleep(1)
            assert await polls_in_a_minute() == 0
            await seller.post("/v1/settings", key="stock_folder", value=str(tmp_path))
            assert await polls_in_a_minute() > 1
            await seller.post("/v1/settings", key="stock_folder", value="none")
            await trio.sleep(2 * STOCK_LOOK_S)
            assert await polls_in_a_minute() == 0
            nursery.cancel_scope.cancel()


@pytest.mark.slow
@simulated_test
async def test_a_folder_that_is_set_by_hand_is_imported(driver, seller, tmp_path):
    (tmp_path / "stock.csv").write_text("name,price,quantity\nBrake fluid,8 EUR,3\n")
    async with trio.open_nursery() as nursery:
        for task in ("the watched folders", "watching the settings"):
            nursery.start_soon(seller.service.tasks[task])
        await trio.sleep(60)
        assert (await seller.get("/v1/status"))["lots_open"] == 0
        Home(seller.service.home).change_setting("stock_folder", str(tmp_path))
        await trio.sleep(3 * STOCK_LOOK_S)
        assert (await seller.get("/v1/status"))["lots_open"] == 1
        nursery.cancel_scope.cancel()

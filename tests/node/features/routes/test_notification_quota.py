"""No peer can flood the user with notifications about routes."""

from __future__ import annotations

import pytest
import trio
from tests.node.features.routes.travellers import FLUID, HOUR_MS, now_ms, price, simulated_test

DAY_MS = 24 * HOUR_MS


@pytest.mark.slow
@simulated_test
async def test_a_stranger_causes_at_most_ten_notifications_a_day_even_by_relisting(
    driver, seller, stranger
):
    await driver.add_route()
    await driver.search()
    await trio.sleep(10)
    added = []
    driver.service.notices.on_added(added.append)
    for _ in range(12):
        lot = await stranger.publish()
        await trio.sleep(5)
        await stranger.post(f"/v1/lots/{lot}/close")
    assert len(added) == 10
    await driver.restart()
    lot = await stranger.publish()
    await trio.sleep(60)
    assert await driver.notified() == []
    assert [pickup["lot"]["id"] for pickup in (await driver.get("/v1/pickups"))["pickups"]] == [lot]
    await seller.publish_many(12)
    await trio.sleep(10)
    assert len(await driver.notified()) == 12


@pytest.mark.long
@pytest.mark.slow
@simulated_test
async def test_a_strangers_route_requests_cause_at_most_ten_notifications_a_day_for_a_seller(
    driver, seller, stranger
):
    route = await stranger.add_route()
    await seller.publish_many(12)
    request = {**FLUID, "side": "request", "price": price(2000)}
    for count in range(1, 13):
        await stranger.post(f"/v1/routes/{route}/publish", lot=request)
        await trio.sleep(30)
        assert len(await seller.notices()) == min(count, 10)


@pytest.mark.long
@pytest.mark.slow
@simulated_test
async def test_a_withheld_notification_is_sent_when_the_quota_is_renewed(driver, seller, stranger):
    await driver.add_route()
    await driver.search()
    await stranger.publish_many(11)
    await trio.sleep(30)
    await seller.stop()
    await stranger.stop()
    await trio.sleep((DAY_MS - now_ms() % DAY_MS) / 1000 - 5)
    assert len(await driver.notified()) == 10
    await trio.sleep(10)
    assert len(await driver.notified()) == 11

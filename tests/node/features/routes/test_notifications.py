"""“On your way” notifications, between complete nodes on virtual time."""

from __future__ import annotations

import pytest
import trio
from tests.node.features.routes.travellers import (
    END,
    FLUID,
    HOUR_MS,
    OFF_ROUTE,
    ROADSIDE,
    START,
    monday,
    now_ms,
    price,
    simulated_test,
)

from passby.node.notifications.notifier import NotificationChannel


async def ready(driver):
    await driver.add_route()
    await driver.search()
    await trio.sleep(10)


@pytest.mark.slow
@simulated_test
async def test_a_route_match_is_notified_within_five_seconds_with_the_price_at_pickup_time(
    driver, seller
):
    delivered = []

    async def deliver(_config, payload):
        delivered.append((now_ms(), payload["text"]))

    driver.service.teller.by["test"] = NotificationChannel(str, lambda _: True, deliver)
    await ready(driver)
    published_ms = now_ms()
    await seller.publish(price=price(800, (monday(12), 800), (monday(20), 0)))
    await trio.sleep(60)
    ((delivered_ms, text),) = delivered
    assert delivered_ms - published_ms < 5000  # virtual time
    assert text == (
        "On your way: “Brake fluid DOT 5.1”, €2.36, estimated 1 min detour,"
        " Monday 1 March at about 17:40."
    )


@pytest.mark.slow
@simulated_test
async def test_a_listing_causes_one_notification_despite_edits_new_searches_new_routes_and_restarts(
    driver, seller
):
    await ready(driver)
    await driver.search(name="brake fluid")
    await driver.add_route(depart_minute=480)
    lot = await seller.publish()
    await trio.sleep(5)
    first = await driver.notices()
    await seller.post(f"/v1/lots/{lot}/edit", changes={"price": price(700)})
    await trio.sleep(5)
    await driver.restart()
    await trio.sleep(1200)
    assert [notice["lot"] for notice in first] == [lot]
    assert await driver.notices() == first


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("count", [1, 400])
@simulated_test
async def test_a_listing_published_while_the_node_was_off_is_notified(driver, seller, count):
    await ready(driver)
    await driver.stop()
    others = [{**FLUID, "name": "Apple juice", "side": "offer", "price": price(1)}] * (count - 1)
    if others:
        await seller.post("/v1/lots", lots=others)
    lot = await seller.publish()
    await driver.start()
    await trio.sleep(120)
    assert await driver.notified() == [lot]


@pytest.mark.slow
@pytest.mark.parametrize("last", ["route", "search", "request"])
@simulated_test
async def test_an_existing_listing_is_notified_when_it_becomes_a_match(driver, seller, last):
    lot = await seller.publish()
    await (driver.search() if last == "route" else driver.add_route())
    await trio.sleep(10)
    assert await driver.notified() == []
    if last == "request":
        await driver.publish(side="request", price=price(900), lat=START[0], lon=START[1])
    else:
        await (driver.add_route() if last == "route" else driver.search())
    await trio.sleep(5)
    assert await driver.notified() == [lot]


@pytest.mark.slow
@simulated_test
async def test_offers_that_are_off_route_unavailable_or_not_a_match_cause_no_notification(
    driver, seller
):
    await ready(driver)
    await seller.publish(**OFF_ROUTE)
    await seller.publish(until_ms=monday(17))
    await seller.publish(best_before_ms=monday(17))
    await seller.publish(window={"from_ms": monday(13), "until_ms": monday(16)})
    await seller.publish(price=price(2100))
    await seller.publish(name="Apple juice")
    await driver.publish()
    await driver.stop()
    gone = await seller.publish()
    await seller.post(f"/v1/lots/{gone}/close")
    await driver.start()
    await trio.sleep(1200)
    assert await driver.notified() == []
    control = await seller.publish()
    await trio.sleep(5)
    assert await driver.notified() == [control]


@pytest.mark.slow
@simulated_test
async def test_an_unseen_notification_is_retracted_when_its_listing_is_closed(driver, seller):
    await ready(driver)
    lot, other = await seller.publish(), await seller.publish()
    await trio.sleep(5)
    await seller.post(f"/v1/lots/{lot}/close")
    await trio.sleep(5)
    assert await driver.notified() == [other]


@pytest.mark.slow
@simulated_test
async def test_a_notification_suggests_the_first_trip_with_enough_notice_and_a_suitable_price(
    driver, seller
):
    await driver.add_route(depart_minute=11 * 60 + 45, return_minute=None)
    await driver.search(500)
    lots = [
        await seller.publish(price=price(400)),
        await seller.publish(price=price(400), until_ms=monday(13)),
        await seller.publish(price=price(900, (monday(12), 900), (monday(12, days=4), 100))),
    ]
    await trio.sleep(5)
    texts = {notice["lot"]: notice["text"] for notice in await driver.notices()}
    assert [texts[lot].rpartition(", ")[2] for lot in lots] == [
        "Tuesday 2 March at about 12:10.",
        "Monday 1 March at about 12:10.",
        "Wednesday 3 March at about 12:10.",
    ]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["ride", "commute"])
@simulated_test
async def test_one_off_rides_and_learnt_commutes_are_matched_too(driver, seller, kind):
    await driver.search()
    if kind == "ride":
        await driver.post("/v1/rides", places=[START, END], depart_ms=monday(9, days=20))
    else:
        starts = [monday(8, days=3 - 7 * week) for week in (1, 2, 3)]
        via = tuple(ROADSIDE.values())
        trips = [[(*START, at), (*via, at + HOUR_MS // 2), (*END, at + HOUR_MS)] for at in starts]
        await driver.post("/v1/commutes", trips=trips)
    lot = await seller.publish()
    await trio.sleep(5)
    assert await driver.notified() == [lot]


@pytest.mark.slow
@simulated_test
async def test_a_match_near_home_gets_one_notification_not_two(driver, seller):
    await ready(driver)
    await seller.publish(lat=START[0], lon=START[1])
    await trio.sleep(5)
    assert [notice["kind"] for notice in await driver.notices("route", "wish")] == ["route"]


@pytest.mark.slow
@simulated_test
async def test_a_deleted_route_is_no_longer_watched(driver, seller):
    await driver.search()
    await driver.post(f"/v1/routes/{await driver.add_route()}/remove")
    await seller.publish()
    await trio.sleep(1200)
    assert await driver.notified() == []
    assert driver.service.participant.followed_chains.route_cells == frozenset()

"""A running node follows its account's time zone. The simulations start at 12:00 UTC."""

import pytest
import trio
from tests.node.features.routes.travellers import END, HOUR_MS, START, monday, simulated_test
from tests.node.notifications.test_notifier_quiet_hours import hold_back

from passby.node.features.rides.api import RidesFeature
from passby.node.home.data_directory import Home
from passby.node.parsing._time_zones import account
from passby.node.parsing.times import local_zone, zone_name


async def move(user, zone):
    await user.post("/v1/settings", key="time_zone", value=zone)


def departures(user):
    rides = user.service.feature(RidesFeature).rides
    return [rides.times_ms(trip)[0] for trip in rides.upcoming()]


@pytest.mark.parametrize("settings", ["", "time_zone = 5", 'time_zone = "Mars/Base"', "= broken"])
def test_the_system_zone_applies_without_a_valid_setting(tmp_path, monkeypatch, settings):
    monkeypatch.setenv("TZ", "Asia/Tokyo")
    (tmp_path / "config.toml").write_text(settings)
    with account.selected(tmp_path):
        assert zone_name(local_zone()) == "Asia/Tokyo"


@pytest.mark.slow
@simulated_test
async def test_a_change_ends_the_quiet_hours_of_that_account_only(driver, seller):
    delivered = [await hold_back(user, "11:00-20:00") for user in (driver, seller)]
    await move(driver, "Asia/Tokyo")
    await trio.sleep(2)
    assert delivered == [["Hello"], []]


@pytest.mark.slow
@simulated_test
async def test_a_saved_route_keeps_its_time_of_day_and_the_seller_reads_their_own(driver, seller):
    await driver.add_route(return_minute=None)
    assert departures(driver)[0] == monday(7, 30, days=1)
    await move(driver, "America/Los_Angeles")
    await move(seller, "Europe/Berlin")
    assert departures(driver)[0] == monday(15, 30)
    await driver.search()
    lot = await seller.publish()
    await trio.sleep(10)
    assert "Monday 1 March at about 07:" in (await driver.notices())[0]["text"]
    await driver.post(f"/v1/pickups/{lot}/request")
    await trio.sleep(10)
    assert "Monday 1 March at about 16:" in (await seller.notices("ask"))[0]["text"]
    await trio.sleep(5 * 3600)
    assert departures(driver)[0] == monday(15, 30, days=1)


@pytest.mark.slow
@simulated_test
async def test_a_learnt_commute_stays_at_the_same_instant(driver, seller):
    starts_ms = [monday(2, days=2 - 7 * weeks) for weeks in range(1, 5)]
    trips = [[(*START, at_ms), (*END, at_ms + HOUR_MS)] for at_ms in starts_ms]
    driver.service.feature(RidesFeature).rides.learn(trips)
    for zone in ("America/Los_Angeles", "Europe/Berlin", "Pacific/Auckland", "none"):
        await move(driver, zone)
        assert departures(driver) == [monday(2, days=2)], zone


@pytest.mark.slow
@simulated_test
async def test_a_recurring_offer_follows_the_daylight_saving_time_of_the_account(driver, seller):
    lot = await seller.publish(until_ms=monday(12, 5))
    await seller.post(f"/v1/lots/{lot}/repeat", every_s=14 * 86_400)
    await move(seller, "America/Los_Angeles")  # where the clocks go forward on 14 March
    await trio.sleep(400)
    assert (await seller.get(f"/v1/lots/{lot}"))["until_ms"] == monday(11, 5, days=14)


@pytest.mark.slow
@simulated_test
async def test_an_edit_of_the_settings_file_applies(driver, seller):
    await driver.add_route(return_minute=None)
    async with trio.open_nursery() as nursery:
        with account.selected(driver.service._time_zone):
            nursery.start_soon(driver.service.tasks["watching the settings"])
        await trio.sleep(10)
        Home(driver.service.home).change_setting("time_zone", "America/Los_Angeles")
        await trio.sleep(10)
        assert departures(driver)[0] == monday(15, 30)
        nursery.cancel_scope.cancel()

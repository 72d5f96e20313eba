"""During a live trip, the node subscribes only to coarse areas and changes them rarely."""

from __future__ import annotations

from itertools import pairwise

import pytest
from tests.node.features.routes.travellers import now_ms, simulated_test
from tests.private_state import stored_bytes

from passby.geo.cells import cell_at, topic_cell
from passby.node.features.rides.live_areas import (
    AREAS_MAX,
    CHANGE_EVERY_MS,
    LINGER_MS,
    LiveAreas,
    area_topics,
)


def topic_at(longitude: float) -> int:
    return topic_cell(cell_at(50, longitude))


def test_subscribed_areas_change_rarely_on_a_long_drive_and_always_cover_the_position():
    areas, topics, changes_ms = LiveAreas(), frozenset[int](), []
    for at_ms in range(0, 8 * 3_600_000, 30_000):
        longitude = at_ms / 3_600_000 * 1.7  # 120 km/h
        current = areas.update([topic_at(longitude + step / 10) for step in range(7)], at_ms)
        if current != topics:
            changes_ms.append(at_ms)
        topics = current
        assert topic_at(longitude) in topics
        assert topics == area_topics(topics)
        assert len(topics) <= 7 * AREAS_MAX
    assert min(later - earlier for earlier, later in pairwise(changes_ms)) >= CHANGE_EVERY_MS


def test_a_position_jump_changes_subscribed_areas_after_a_delay_and_old_areas_expire_later():
    areas = LiveAreas()
    first = areas.update([topic_at(0)], 0)
    assert areas.update([topic_at(10)], 1_000) == first
    assert areas.update([], CHANGE_EVERY_MS) == area_topics([topic_at(0), topic_at(10)])
    assert not areas.update([], LINGER_MS + 1_000)


@pytest.mark.slow
@simulated_test
async def test_a_ride_from_a_live_position_is_saved_to_disk_only_if_it_has_published_listings(
    driver, seller
):
    moving = {"places": [(51.5, 6.1)], "heading_deg": 90, "depart_ms": now_ms()}
    ride = await driver.post("/v1/rides", **moving)
    assert not stored_bytes(driver.service.home / "rides.json")
    assert set(ride["listens"]) == {
        f"{cell:x}" for cell in driver.service.participant.followed_chains.route_cells
    }
    await driver.post(f"/v1/rides/{ride['id']}/stop")
    assert not (await driver.get("/v1/rides"))["rides"]

    price = {"minor": 300, "per_amount": 6, "currency": "EUR"}
    wish = {"side": "request", "name": "Eggs", "unit": "H87", "amount": 6, "price": price}
    published = await driver.post("/v1/rides", **moving, wish=wish)
    await driver.post("/v1/rides", **moving)
    await driver.restart()
    assert [ride["id"] for ride in (await driver.get("/v1/rides"))["rides"]] == [published["id"]]
    assert (await driver.post(f"/v1/rides/{published['id']}/stop"))["taken_back"]

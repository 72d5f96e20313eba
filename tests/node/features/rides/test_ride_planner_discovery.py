"""Public discovery may look up the cells of planned routes, but not those of a live position."""

from __future__ import annotations

import pytest
from tests.node.features.routes.travellers import now_ms, simulated_test

from passby.geo.cells import cell_at, topic_cell
from passby.node.features.discovery.public.area import SearchArea

pytestmark = pytest.mark.slow
ARNHEM, NIJMEGEN = (51.98, 5.91), (51.84, 5.86)


@simulated_test
async def test_public_discovery_looks_up_planned_routes_but_not_live_positions(driver, seller):
    node = driver.service.participant
    area = SearchArea(node)
    price = {"minor": 300, "per_amount": 6, "currency": "EUR"}
    wish = {"side": "request", "name": "Eggs", "unit": "H87", "amount": 6, "price": price}
    moving = {"places": [(51.5, 6.1)], "heading_deg": 90, "depart_ms": now_ms()}
    # This ride is saved, because it has a published request.
    await driver.post("/v1/rides", **moving, wish=wish)
    await driver.post("/v1/rides", **moving)
    node.followed_chains.host([topic_cell(cell_at(52.52, 13.4))])
    assert node.followed_chains.route_cells
    assert area.route_cells() == set()

    await driver.post("/v1/rides", places=[ARNHEM, NIJMEGEN], depart_ms=now_ms())
    assert topic_cell(cell_at(*ARNHEM)) in area.route_cells()

"""A node trades with an older one that supports neither non-metric units nor millimetres."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.mixed_versions.releases import Release
from tests.mixed_versions.test_previous_release import MixedNetwork
from tests.node.networks import Libp2pNetworkFactory, eventually
from tests.node.street import HOME, Household, street

from passby.node.participant import NETWORK_ID

pytestmark = [pytest.mark.e2e, pytest.mark.long]


async def test_an_older_node_orders_goods_priced_per_pound_and_ignores_listings_in_millimetres(
    first_release: Release, tmp_path: Path
) -> None:
    bo = OldReleaseNode(first_release, tmp_path / "bo", "Bo", "52.377,4.884")
    async with bo.running(), street(Libp2pNetworkFactory(), tmp_path) as here:
        ann, cleo = (Household(here, name, HOME, NETWORK_ID) for name in ("ann", "cleo"))
        for household in (ann, cleo):
            await household.start()
        await cleo.join(ann)
        lane = MixedNetwork(here, ann, cleo, bo)
        await lane.join_bo(ann, cleo)
        per_metre = {"minor": 100, "per_amount": 1000, "currency": "USD"}
        per_pound = {"minor": 200, "per_amount": 454, "currency": "USD", "sold_in": "LBR"}
        cable = await ann.list(name="Cable", unit="MMT", amount=20_000, step=1, price=per_metre)
        await eventually(lambda: cleo.has_lot(cable))
        await cleo.participant.desk.propose(cable, 4500)
        hay = await ann.list(name="Hay", unit="GRM", amount=45_359, step=1, price=per_pound)
        await lane.wait_for_listings_at_bo(("Hay", 45_359, 200))
        trade = await lane.request_as_bo(hay, 4536)  # the older node pays 19.99, a newer one 20.00
        await ann.participant.desk.accept(trade)
        path = f"/v1/trades/{trade.hex()}"
        await bo.until(lambda: bo.client.call("GET", path)["legs"][0]["reserved"])
        assert not (await bo.get(path))["faults"]
        await lane.assert_no_penalties()
    assert not bo.logged_problems()
    assert first_release.audit(bo.ledger, here.clock()).exit_code == 0

"""When the searches for peers and sellers along routes ask, on virtual time."""

import pytest
import trio
from tests.node.features.community_node.town import Machine, simulated_test
from tests.node.strangers import publish

from passby.geo.cells import cell_at, topic_cell
from passby.node.features.discovery.route_peers import RoutePeerFinder
from passby.node.features.discovery.route_sellers import RouteSellerFinder


async def driver_and_hub(town):
    """Return two connected nodes, and a list of the times at which the first asks for peers."""
    driver, hub = [await Machine(town, town.folder / name, "80").start() for name in "AB"]
    await driver.node.network.connect(hub.node.network.addresses()[0])
    near, times_s = driver.node.peer_exchange.near, []

    async def record(peer, cell):
        times_s.append(trio.current_time())
        return await near(peer, cell)

    driver.node.peer_exchange.near = record
    return driver, hub, times_s


@pytest.mark.slow
@simulated_test
async def test_a_new_route_is_asked_about_at_once_and_then_as_the_rate_limit_allows(town):
    driver, _hub, times_s = await driver_and_hub(town)
    town.nursery.start_soon(RoutePeerFinder(driver.node).run)
    await trio.sleep(100)
    start_s = trio.current_time()
    driver.node.followed_chains.travel(topic_cell(cell_at(40, east)) for east in range(4))
    await trio.sleep(1900)
    assert [round((at_s - start_s) / 10) for at_s in times_s] == [0, 0, 0, 60, 180, 180]


@pytest.mark.slow
@simulated_test
async def test_a_message_for_an_absent_seller_starts_a_search_that_is_repeated(town):
    driver, hub, times_s = await driver_and_hub(town)
    seller = await Machine(town, town.folder / "Seller", "80").start()
    await seller.node.network.connect(hub.node.network.addresses()[0])
    lot = await publish(seller.node)
    await trio.sleep(30)
    await seller.crash()
    driver.node.followed_chains.travel([seller.node.location_privacy.topic])
    town.nursery.start_soon(RouteSellerFinder(driver.node).run)
    await trio.sleep(100)
    start_s = trio.current_time()
    driver.write(seller, lot, "Is it still available?")
    await trio.sleep(700)
    assert [round((at_s - start_s) / 10) for at_s in times_s] == [0, 0, 60]

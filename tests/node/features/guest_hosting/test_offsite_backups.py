"""A host without partners leaves its guests' backups with a trusted neighbour."""

import pytest
import trio
from tests.node.features.community_node.town import simulated_test


@pytest.mark.slow
@simulated_test
async def test_a_backup_is_forwarded_as_soon_as_a_connected_neighbour_is_trusted(town):
    elm = await town.host("Elm")
    ina = await town.guest("Ina", elm)
    ben = await town.host("Ben")
    await ben.node.network.connect(elm.node.network.addresses()[0])
    for friend, other in ((ben, elm), (ben, ina), (ina, elm), (elm, ina)):
        await friend.api.post("/v1/vouches", {"author": other.device.hex()})
    await ina.crash()
    await ina.start()
    await trio.sleep(900)
    assert elm.backup_of(ina)
    assert not elm.passes("guest backups")
    await elm.api.post("/v1/vouches", {"author": ben.device.hex()})
    await trio.sleep(10)
    assert ben.backup_of(ina)
    assert elm.passes("guest backups")

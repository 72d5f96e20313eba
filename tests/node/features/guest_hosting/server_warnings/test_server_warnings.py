"""The operator is notified of the server's problems, and a guest is told once."""

import pytest
import trio
from tests.node.features.community_node.town import simulated_test

from passby.node.features.guest_hosting._server_warnings import operator
from passby.node.features.guest_hosting._server_warnings.guest import update_backup_notice


@pytest.mark.slow
@simulated_test
async def test_only_the_operator_is_told_again_when_a_problem_returns(town, monkeypatch):
    elm, oak = await town.host("Elm"), await town.host("Oak")
    ina = await town.guest("Ina", elm)

    def counts(text="backup"):
        update_backup_notice(ina.service)
        return [sum(text in n.text for n in each.service.notices.latest()) for each in (elm, ina)]

    assert counts() == [0, 1]
    await trio.sleep(600)
    assert counts() == [1, 1]
    await elm.add(oak)
    await oak.add(elm)
    await trio.sleep(90)
    assert counts() == counts("Storage") == [0, 0]
    monkeypatch.setattr(operator, "DISK_LOW_BYTES", 2**70)
    await oak.crash()
    await trio.sleep(1400)
    assert counts() == counts("Storage") == [1, 0]

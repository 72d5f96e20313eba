"""When a member looks up another in the community's directory, on virtual time."""

import pytest
import trio
from tests.node.features.community_node.town import simulated_test
from tests.node.strangers import publish

from passby.node.features.community_node import membership


@pytest.mark.slow
@simulated_test
async def test_a_message_for_an_absent_member_causes_lookups_with_a_backoff(town, monkeypatch):
    look_up, times_s = membership.look_up, []

    async def record(*arguments):
        times_s.append(round(trio.current_time() - start_s))
        return await look_up(*arguments)

    elm = await town.host("Elm")
    ann, ben = await town.member("Ann", elm.link), await town.member("Ben", elm.link)
    lot = await publish(ben.node)
    await trio.sleep(30)
    await ben.crash()
    await trio.sleep(100)
    monkeypatch.setattr(membership, "look_up", record)
    start_s = trio.current_time()
    ann.write(ben, lot, "Is it still available?")
    await trio.sleep(20)
    assert times_s == [0, 2, 6, 14]

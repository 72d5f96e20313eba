"""Adding and removing the nodes of a community, and how members find them."""

import pytest
import trio
from tests.node.features.community_node.town import simulated_test

from passby.node.features.community_node._partner_api import PartnersFeature
from passby.node.features.community_node._rpc import call
from passby.protocol import _community_messages as wire
from passby.protocol.community_link import COMMUNITY_LINK_MAX, CommunityLink
from passby.protocol.errors import UsageError


async def link_of(host):
    return (await host.api.get("/v1/street/link"))["link"]


@pytest.mark.slow
@simulated_test
async def test_community_nodes_serve_no_partner_requests_until_both_have_added_each_other(town):
    elm, oak = await town.host("Elm"), await town.host("Oak")
    for link in (elm.link, oak.link[:-3]):
        with pytest.raises(UsageError):
            await elm.service.feature(PartnersFeature).add(link)
    await elm.add(oak)
    await trio.sleep(30)
    assert (await elm.states(), await oak.states()) == ({"Oak": "waiting"}, {})
    assert await link_of(elm) == elm.link
    assert not elm.passes("community")
    for request in (wire.Users(), wire.SignUp("Eve", True), wire.SyncMail(()), wire.MaySign(0)):
        assert await call(elm.node.network, oak.peer, request, object) is None
    await oak.add(elm)
    assert (await elm.states(), await oak.states()) == ({"Oak": "online"}, {"Elm": "online"})
    assert elm.passes("community")


@pytest.mark.slow
@simulated_test
async def test_adding_or_removing_a_partner_reaches_every_community_node_even_an_offline_one(town):
    elm, oak, ash = await town.community("Elm", "Oak", "Ash")
    assert await oak.states() == {"Elm": "online", "Ash": "online"}
    await oak.crash()
    await elm.api.post("/v1/street/nodes/remove", {"peer_id": ash.peer})
    await oak.start()
    await trio.sleep(60)
    assert (await elm.states(), await oak.states()) == ({"Oak": "online"}, {"Elm": "online"})
    assert await ash.states() == {"Elm": "waiting", "Oak": "waiting"}

    await oak.add(ash)
    await trio.sleep(60)
    assert await ash.states() == {"Elm": "online", "Oak": "online"}
    await elm.api.post("/v1/street/nodes/remove", {"peer_id": elm.peer})
    await trio.sleep(60)
    assert await ash.states() == {"Elm": "waiting", "Oak": "online"}


@pytest.mark.slow
@simulated_test
async def test_members_switch_to_a_partner_node_when_their_community_node_crashes(town):
    """This works with a community link from before or after the partner was added."""
    elm, oak = await town.community("Elm", "Oak")
    ann, new_link = await town.member("Ann", elm.link), await link_of(elm)
    await elm.crash()
    ben = await town.member("Ben", new_link)
    await trio.sleep(240)
    for member in (ann, ben):
        (joined,) = (await member.api.get("/v1/communities"))["communities"]
        assert joined == {"peer_id": oak.peer, "name": "Elm", "connected": True}
        assert (await member.api.get("/v1/mailbox"))["uses"]["peer"] == oak.peer


def test_a_community_link_includes_as_many_partner_nodes_as_fit_its_length_limit():
    first, *others = (
        CommunityLink(bytes([n]) * 32, (f"/dns/market{n}.example.org/tcp/4411",), 1, "Elm")
        for n in range(8)
    )
    text = first.with_others([first, *others]).text()
    assert len(text) <= COMMUNITY_LINK_MAX
    assert CommunityLink.parse(text).others == tuple(others[:4])

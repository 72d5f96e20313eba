"""Adding and removing the nodes of a community, and how members find them."""

import pytest
import trio
from tests.node.features.community_node.town import story

from passby.node.features.community_node._partner_api import PartnersFeature
from passby.node.features.community_node._rpc import call
from passby.protocol import _community_messages as wire
from passby.protocol.community_link import COMMUNITY_LINK_MAX, CommunityLink
from passby.protocol.errors import UsageError


async def link_of(host):
    return (await host.api.get("/v1/street/link"))["link"]


@story
async def test_a_node_gets_nothing_until_both_sides_have_added_each_other(town):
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


@story
async def test_additions_and_removals_reach_every_node_even_one_that_was_off(town):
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


@story
async def test_members_with_an_old_or_a_new_link_move_to_the_remaining_node(town):
    elm, oak = await town.community("Elm", "Oak")
    ann, new_link = await town.member("Ann", elm.link), await link_of(elm)
    await elm.crash()
    ben = await town.member("Ben", new_link)
    await trio.sleep(240)
    for member in (ann, ben):
        (joined,) = (await member.api.get("/v1/communities"))["communities"]
        assert joined == {"peer_id": oak.peer, "name": "Elm", "connected": True}
        assert (await member.api.get("/v1/mailbox"))["uses"]["peer"] == oak.peer


def test_a_link_names_as_many_nodes_as_fit():
    first, *others = (
        CommunityLink(bytes([n]) * 32, (f"/dns/market{n}.example.org/tcp/4411",), 1, "Elm")
        for n in range(8)
    )
    text = first.with_others([first, *others]).text()
    assert len(text) <= COMMUNITY_LINK_MAX
    assert CommunityLink.parse(text).others == tuple(others[:4])

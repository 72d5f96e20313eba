"""Joining a community selects a mailbox, and leaving gives it up."""

from __future__ import annotations

import pytest
import trio
from tests.node.strangers import (
    online_session,
    simulated_test,
)

from passby.node.features.community_node.membership import Membership
from passby.node.features.mailbox.server import MailboxUsers
from passby.node.lab.simulate._strangers.world import Setup

pytestmark = pytest.mark.parametrize("setup", [Setup.COMMUNITY])


def mailbox(node):
    return node.mailbox_client.named_by(node.chains.author)


@simulated_test
async def test_joining_a_community_makes_its_node_the_members_mailbox_but_not_a_backup_host(
    world, ann, ben, setup
):
    """The mailbox is announced in the member's chain once, not at every start."""
    for _ in range(2):
        async with online_session(ann) as node:
            assert mailbox(node).peer == world.hub.node.network.peer_id
            assert node.mailbox_client.fetched.connected
            assert node.chains.head_seq(ann.key.public) == 2
    assert not world.hub.node.holds_for(ann.key.public)


@simulated_test
async def test_registering_with_a_mailbox_is_not_logged_as_a_rejected_stream(
    world, ann, ben, setup, caplog
):
    caplog.set_level("INFO")
    async with online_session(ann) as node:
        await node.mailbox_client.use(world.hub.node.network.peer_id)
        await trio.sleep(1)
    assert not [line for line in caplog.messages if "truncated" in line]


@simulated_test
async def test_opting_out_of_a_mailbox_survives_a_restart(world, ann, ben, setup):
    async with online_session(ann) as node:
        await node.mailbox_client.leave()
    async with online_session(ann) as node:
        assert mailbox(node) is None


@simulated_test
async def test_leaving_the_community_gives_up_the_mailbox_and_the_connection(
    world, ann, ben, setup
):
    async with online_session(ann) as node:
        await Membership(node).remove(world.hub.node.network.peer_id)
        await trio.sleep(600)
        assert (mailbox(node), node.network.peers()) == (None, {})


@simulated_test
async def test_adding_a_user_to_a_mailbox_server_keeps_its_existing_users(world, ann, ben, setup):
    server = world.hub.node.mailbox_server
    await world.hub.node.web_of_trust.vouch(ann.key.public, stands=True)
    server.serve(MailboxUsers("vouched"))
    assert server.serve_also(ben.key.public)
    assert server.holds_for(ann.key.public)
    server.serve_all(on=True)
    assert server.holds_for(ben.key.public)

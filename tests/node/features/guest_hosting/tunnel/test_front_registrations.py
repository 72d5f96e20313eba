"""A registration ends when its status changes, on virtual time."""

import pytest
import trio
from tests.node.features.community_node.town import Machine, simulated_test

from passby.node.features.guest_hosting._tunnel import wire
from passby.node.features.guest_hosting._tunnel.front import Decision, Front, Policy
from passby.protocol.keys import SigningKey


@pytest.mark.slow
@pytest.mark.parametrize("change", ["vouches", "blocked"])
@simulated_test
async def test_a_registration_ends_when_the_operator_vouches_for_or_blocks_the_member(town, change):
    elm, ann = [await Machine(town, town.folder / name, "80").start() for name in ("Elm", "Ann")]
    front = Front(elm.node, elm.home.path, "elm.example")
    town.nursery.start_soon(front.run)
    approved = ann.root if change == "blocked" else SigningKey(bytes(32))
    front.change(Policy(is_on=True, decisions=(Decision(approved.public, "", is_approved=True),)))
    await ann.node.network.connect(elm.node.network.addresses()[0])
    stream = await ann.node.network.open_stream(elm.peer, wire.REGISTER_PROTOCOL)
    await stream.send_all(wire.framed(ann.home.certificate))
    await trio.sleep(100)
    status = wire.Status.OPEN if change == "blocked" else wire.Status.PENDING
    assert front.registrations[ann.peer].status is status
    await elm.api.post(
        f"/v1/{change}", {"who" if change == "blocked" else "author": ann.device.hex()}
    )
    await trio.sleep(2)
    assert not front.registrations

"""Admission to a tunnel server (a "front"), and turning tunnels on and off, on simulated nodes."""

from __future__ import annotations

import pytest
from msgspec.structs import replace
from tests.node.features.routes.travellers import simulated_test

from passby.node.features.guest_hosting._tunnel.api import TunnelFeature, TunnelFrontFeature
from passby.node.features.guest_hosting._tunnel.front import Decision, Policy, Registration
from passby.node.features.guest_hosting._tunnel.member import Choice
from passby.node.features.guest_hosting._tunnel.wire import Status
from passby.protocol.errors import RefusedError
from passby.protocol.keys import Certificate, SigningKey

pytestmark = pytest.mark.slow

FRONT = Choice("front", "Ada", "market.example.org")
TUNNEL = "https://abc.market.example.org"


@simulated_test
async def test_a_trusted_device_with_a_new_root_key_needs_approval_to_open_a_tunnel(
    operator, member
):
    front = operator.service.feature(TunnelFrontFeature).front
    own = Certificate.parse(member.service.participant.identity.certificate)
    fresh = Certificate.issue(SigningKey(bytes(32)), own.device, 1)

    def statuses():
        return [front._status_of(Registration("peer", c, c.root.hex())) for c in (own, fresh)]

    front.change(Policy(is_on=True))
    assert statuses() == [Status.OPEN, Status.PENDING]
    front.change(Policy(is_on=True, decisions=(Decision(own.root, "Jonas", is_approved=False),)))
    assert statuses() == [Status.REFUSED, Status.PENDING]


@simulated_test
async def test_turning_off_a_tunnel_revokes_the_sign_in_links_and_position_tokens_that_use_it(
    member, neighbour
):
    tunnel, sessions = member.service.feature(TunnelFeature), member.service.passes
    tunnel._member.choose(FRONT)
    sessions.away_origin = lambda: TUNNEL
    key = sessions.link("away").rpartition("/")[2]
    assert (await member.post("/v1/position/tokens", name="Van"))["url"].startswith(TUNNEL)
    sessions.home_address, sessions.is_secure_at_home = lambda: "own.example", True
    own = await member.post("/v1/position/tokens")
    assert own["url"].startswith("https://own.example/")

    tunnel.turn_off()
    assert sessions.enter(key, is_away=True) is None
    tokens = (await member.get("/v1/position/tokens"))["tokens"]
    assert [token["id"] for token in tokens] == [own["id"]]
    (notice,) = await member.notices("hosting")
    assert (notice["link"], "Van" in str(notice)) == ("/road/tokens", True)


@simulated_test
async def test_a_tunnel_cannot_be_turned_on_while_the_web_app_is_off(member, neighbour):
    member.service.settings = replace(member.service.settings, page="off")
    tunnel = TunnelFeature(member.service)
    with pytest.raises(RefusedError, match="web app is turned off"):
        await tunnel.turn_on("front", agree_tos=True)
    tunnel._member.choose(FRONT)
    status = tunnel.status()
    assert (status["state"], status["url"]) == ("failed", None)
    assert status["problem"] == "The web app is turned off on this node."

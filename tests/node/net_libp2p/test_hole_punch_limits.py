"""Which addresses a hole punch may dial, and when. Nothing is dialled here."""

from __future__ import annotations

from collections.abc import Callable
from ipaddress import ip_address

import pytest
from tests.node.net_libp2p.test_relay import new_network

from passby.node.net_libp2p.hole_punch import _Path, _sync_wait_s
from passby.protocol.discovery_messages import SeenAddress

OWN = SeenAddress(ip_address("80.200.0.2"), 4411)


@pytest.mark.parametrize(
    ("peer_of", "ip_of", "allowed"),
    [
        pytest.param(lambda _: "peer", "80.{}.0.2".format, 12, id="one peer"),
        pytest.param("peer{}".format, lambda _: "80.1.0.2", 12, id="one address"),
        pytest.param("peer{}".format, "80.{}.0.2".format, 48, id="in total"),
    ],
)
async def test_hole_punching_dials_only_a_limited_number_of_unconfirmed_addresses(
    autojump_clock, peer_of: Callable[[int], str], ip_of: Callable[[int], str], allowed: int
) -> None:
    puncher = new_network("node").puncher
    chosen: list[SeenAddress] = []
    for number in range(100):
        path = _Path(peer_of(number), "relay", OWN, is_stock=True)
        chosen += await puncher._choose_targets(
            [SeenAddress(ip_address(ip_of(number)), 5000)], path
        )
    assert len(chosen) == allowed


async def test_hole_punching_targets_only_one_public_ipv6_address_and_limits_the_attempts(
    autojump_clock,
) -> None:
    puncher = new_network("node").puncher
    endpoints = [("::1", 5000), ("fd00::1", 5000), ("2a0e:2::2", 25), ("2a0e:2::2", 4411)]
    claimed = [SeenAddress(ip_address(ip), port) for ip, port in (*endpoints, ("2a0e:3::2", 4411))]
    assert await puncher._punch_targets(claimed, _Path("peer", "relay", OWN)) == []
    path = _Path("peer", "relay", OWN, own_ipv6=SeenAddress(ip_address("2a0e:1::2"), 4411))
    attempts = [await puncher._punch_targets(claimed, path) for _ in range(13)]
    assert attempts == [[claimed[3]]] * 12 + [[]]


@pytest.mark.parametrize(
    ("exchange_s", "ping_s", "wait_s"),
    [
        pytest.param(0.5, 0.1, 0.05, id="the peer first asked its relay"),
        pytest.param(0.1, 0.8, 0.05, id="the ping was queued behind a transfer"),
        pytest.param(0.1, 0, 0.05, id="no ping yet"),
        pytest.param(9, 8, 1, id="a congested circuit"),
    ],
)
def test_the_hole_punch_dial_waits_half_the_shortest_round_trip_after_the_sync_message(
    exchange_s: float, ping_s: float, wait_s: float
) -> None:
    assert _sync_wait_s(exchange_s, ping_s) == wait_s

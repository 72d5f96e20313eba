"""Renewing and releasing circuit relay reservations, on virtual time."""

from __future__ import annotations

import time
from itertools import pairwise

import pytest
import trio
import trio.testing
from libp2p.peer.id import ID
from libp2p.relay.circuit_v2.pb.circuit_pb2 import OK, RESERVATION_REFUSED, HopMessage, Reservation

from passby.node.net_libp2p.relay import Relay
from passby.protocol.codec import encode_uvarint

RELAY = "12D3KooWGnsm5Y4rNwuvnanD7Fk8D3D2ZhyhH8Tu625uvsScqR2P"
ADDRESS = f"/ip4/192.0.2.7/tcp/4001/p2p/{RELAY}"
HOUR_S = 3600


class ScriptedRelay:
    """Grants every reservation, with an expiry `remaining_s` ahead of the client's clock."""

    def __init__(self, remaining_s: int, *, configured: bool = False) -> None:
        self.remaining_s = remaining_s
        self.granted_at_s: list[float] = []
        self.drops_connections = False
        self.status = OK
        self.client = Relay(
            ID(b"client"),
            self._open_stream,
            self._connect,
            lambda _peer: trio.current_time() if self.drops_connections else 0.0,
            None,
            lambda _peer: False,
            [ADDRESS] if configured else [],
        )

    async def _connect(self, _address: str) -> str:
        return RELAY

    async def _open_stream(self, _peer: str, _protocol: str) -> ScriptedRelay:
        return self

    async def send_all(self, _data: bytes) -> None:
        self.granted_at_s.append(trio.current_time())

    async def receive_some(self) -> bytes:
        reservation = Reservation(expire=int(time.time()) + self.remaining_s)
        response = HopMessage(type=HopMessage.STATUS, status=self.status, reservation=reservation)
        return encode_uvarint(response.ByteSize()) + response.SerializeToString()

    async def reset(self) -> None:
        pass


@pytest.mark.slow
@pytest.mark.parametrize("configured", [False, True])
@pytest.mark.parametrize(
    ("remaining_s", "interval_s"),
    [
        pytest.param(20 * 60, 10 * 60, id="twenty minutes"),
        pytest.param(HOUR_S, 15 * 60, id="one hour"),
        pytest.param(20 * 60 + 5 * HOUR_S, 15 * 60, id="clock ahead"),
        pytest.param(-5 * HOUR_S, 5 * 60, id="clock behind"),
        pytest.param(2, 10, id="two seconds"),
    ],
)
async def test_the_renewal_interval_of_a_relay_reservation_follows_its_expiry_within_bounds(
    autojump_clock: trio.testing.MockClock, remaining_s: int, interval_s: int, *, configured: bool
) -> None:
    relay = ScriptedRelay(remaining_s, configured=configured)
    async with trio.open_nursery() as nursery:
        relay.client.start(nursery)
        if not configured:
            await relay.client.request_reservation(ADDRESS)
        await trio.sleep(2.5 * interval_s)
        assert relay.client.addresses()
        nursery.cancel_scope.cancel()
    intervals_s = [later - earlier for earlier, later in pairwise(relay.granted_at_s)]
    assert intervals_s == pytest.approx([interval_s] * 2, abs=2)


async def test_a_reservation_requested_twice_has_one_renewal_loop_which_stops_on_release(
    autojump_clock: trio.testing.MockClock,
) -> None:
    relay = ScriptedRelay(100)
    async with trio.open_nursery() as nursery:
        relay.client.start(nursery)
        for _ in range(2):
            await relay.client.request_reservation(ADDRESS)
        await trio.sleep(75)
        assert len(relay.granted_at_s) == 3
        relay.client.release(RELAY)
        assert (relay.client.addresses(), relay.client.address_of(RELAY)) == ([], None)
    assert len(relay.granted_at_s) == 3


async def test_a_reservation_whose_renewal_is_refused_is_given_up(
    autojump_clock: trio.testing.MockClock,
) -> None:
    relay = ScriptedRelay(100)
    async with trio.open_nursery() as nursery:
        relay.client.start(nursery)
        await relay.client.request_reservation(ADDRESS)
        relay.status = RESERVATION_REFUSED
        await trio.sleep(60)
        assert (relay.client.addresses(), relay.client.address_of(RELAY)) == ([], None)


async def test_releasing_a_reservation_has_no_effect_on_a_user_configured_relay(
    autojump_clock: trio.testing.MockClock,
) -> None:
    relay = ScriptedRelay(HOUR_S, configured=True)
    async with trio.open_nursery() as nursery:
        relay.client.start(nursery)
        await trio.sleep(1)
        relay.client.release(RELAY)
        assert relay.client.addresses()
        nursery.cancel_scope.cancel()


async def test_a_relay_that_drops_each_connection_is_asked_less_and_less_often(
    autojump_clock: trio.testing.MockClock,
) -> None:
    relay = ScriptedRelay(HOUR_S, configured=True)
    relay.drops_connections = True
    async with trio.open_nursery() as nursery:
        relay.client.start(nursery)
        await trio.sleep(600)
        nursery.cancel_scope.cancel()
    assert 10 < len(relay.granted_at_s) < 20

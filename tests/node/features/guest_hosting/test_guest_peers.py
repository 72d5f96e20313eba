"""The operator's node knows its guests' peer ids."""

from __future__ import annotations

from types import SimpleNamespace

import trio
from tests.node.features.guest_hosting.test_gateway import _add_guest

from passby.node.features.guest_hosting._guest_peers import GuestPeers
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.network.connection_gate import Gate


async def test_a_guest_is_recognised_once_its_damaged_key_is_repaired(
    tmp_path, nursery, autojump_clock
):
    guests, gate = Guests(tmp_path), Gate()
    capacity = gate.capacity
    _add_guest(guests, "Eva")
    key_path = guests.home("Eva").key_paths[1]
    key = key_path.read_bytes()
    key_path.write_bytes(b"damaged")
    updates, received = trio.open_memory_channel(100)
    capacity.on_changed(lambda: updates.send_nowait(len(capacity.guests)))
    nursery.start_soon(GuestPeers(guests, SimpleNamespace(gate=gate)).run)
    assert await received.receive() == 0
    key_path.write_bytes(key)
    assert await received.receive() == 1


async def test_the_gate_learns_of_a_guest_who_is_added_or_removed(
    tmp_path, nursery, autojump_clock
):
    guests, gate = Guests(tmp_path), Gate()
    updates, received = trio.open_memory_channel(100)
    gate.capacity.on_changed(lambda: updates.send_nowait(len(gate.capacity.guests)))
    nursery.start_soon(GuestPeers(guests, SimpleNamespace(gate=gate)).run)
    assert await received.receive() == 0
    _add_guest(Guests(tmp_path), "Eva")
    assert await received.receive() == 1
    Guests(tmp_path).put_away("Eva", 1)
    assert await received.receive() == 0

"""The operator's node knows its guests' peer ids."""

from __future__ import annotations

from types import SimpleNamespace

import trio
from tests.node.features.guest_hosting.test_gateway import _add_guest

from passby.node.features.guest_hosting._guest_peers import track_guest_peers
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.network._capacity import Capacity


async def test_a_guest_is_recognised_once_its_damaged_key_is_repaired(
    tmp_path, nursery, autojump_clock
):
    guests, capacity = Guests(tmp_path), Capacity()
    _add_guest(guests, "Eva")
    key_path = guests.home("Eva").key_paths[1]
    key = key_path.read_bytes()
    key_path.write_bytes(b"damaged")
    updates, received = trio.open_memory_channel(100)
    capacity.on_changed(lambda: updates.send_nowait(len(capacity.guests)))
    nursery.start_soon(track_guest_peers, guests, SimpleNamespace(capacity=capacity))
    assert await received.receive() == 0
    key_path.write_bytes(key)
    assert await received.receive() == 1

"""The rotating DHT keys of topic cells."""

from __future__ import annotations

from hashlib import sha256

import pytest

from passby.protocol.rendezvous import ROTATION_MS, SKEW_MS, announcement_keys, lookup_key

NETWORK = sha256(b"passby main network 1").digest()
CELL, OTHER_CELL = 0x85196953FFFFFFF, 0x85196957FFFFFFF
NOW_MS = 1_800_000_000_000
DAY = range(NOW_MS, NOW_MS + ROTATION_MS + 1, 600_000)


def test_the_dht_key_matches_the_example_in_the_protocol_reference():
    assert lookup_key(NETWORK, CELL, NOW_MS).hex() == (
        "12209bd3c96e48d0431933cd3504d71f2b90e2d9f61eca3078aa958415fb6ba15e0f"
    )


def test_each_network_and_cell_has_its_own_dht_key():
    pairs = [(NETWORK, CELL), (NETWORK, OTHER_CELL), (bytes(32), CELL)]
    assert len({lookup_key(network, cell, NOW_MS) for network, cell in pairs}) == 3


def test_dht_keys_rotate_once_a_day_at_a_time_that_depends_on_the_cell():
    def rotations(cell: int) -> list[int]:
        return [
            at_ms
            for at_ms in DAY[1:]
            if lookup_key(NETWORK, cell, at_ms) != lookup_key(NETWORK, cell, at_ms - DAY.step)
        ]

    assert len(rotations(CELL)) == len(rotations(OTHER_CELL)) == 1
    assert rotations(CELL) != rotations(OTHER_CELL)


@pytest.mark.parametrize("skew_ms", [-SKEW_MS, -1, 0, 1, SKEW_MS])
def test_a_node_with_a_skewed_clock_still_looks_up_a_dht_key_that_others_announce(skew_ms):
    for at_ms in DAY:
        assert lookup_key(NETWORK, CELL, at_ms + skew_ms) in announcement_keys(NETWORK, CELL, at_ms)


def test_a_cell_is_announced_under_two_dht_keys_for_only_two_hours_a_day():
    counts = [len(announcement_keys(NETWORK, CELL, at_ms)) for at_ms in DAY[1:]]
    assert (counts.count(2), counts.count(1)) == (12, 132)


def test_announcement_and_lookup_keys_agree_when_the_clock_is_at_the_epoch():
    assert announcement_keys(NETWORK, CELL, 0)[0] == lookup_key(NETWORK, CELL, 0)

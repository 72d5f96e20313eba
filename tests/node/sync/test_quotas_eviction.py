"""Which strangers are evicted, by the size of their chains and how long they have been known.

Strangers' chains share pools of limited storage. Evicting an author deletes their chain.
"""

from __future__ import annotations

from passby.ledger.store_types import Footprint
from passby.node.sync.quotas import CHAIN_WEIGHT_MIN, NEWCOMER_MS, StrangerPools

CELL, OTHER = 7, 8
ROOM = 16 * CHAIN_WEIGHT_MIN
NOW_MS = 10 * NEWCOMER_MS


def add_authors(
    crowd: StrangerPools, name: str, count: int, since_ms: int, chains: int = 1
) -> list[bytes]:
    """Add `count` authors, each with `chains` times the minimum chain weight."""
    authors = [f"{name} {number}".encode() for number in range(count)]
    for author in authors:
        crowd.weigh(author, Footprint(chains * CHAIN_WEIGHT_MIN, CELL), since_ms)
    return authors


def make_room(crowd: StrangerPools) -> list[bytes]:
    gone: list[bytes] = []
    while leaving := crowd.leaving(ROOM, NOW_MS):
        gone += leaving
        for author in leaving:
            crowd.leave(author)
    assert crowd.held(CELL) <= ROOM
    return gone


def test_a_flood_of_new_authors_evicts_the_earliest_of_them_and_no_long_known_author() -> None:
    crowd = StrangerPools([CELL])
    known = add_authors(crowd, "known", 8, 0)
    flood = add_authors(crowd, "new", 1000, NOW_MS)
    assert make_room(crowd) == flood[:-8]
    assert all(author in crowd for author in known)


def test_long_known_authors_who_fill_the_storage_pool_are_evicted_for_newcomers() -> None:
    crowd = StrangerPools([CELL])
    known = add_authors(crowd, "known", 16, 0)
    new = add_authors(crowd, "new", 3, NOW_MS)
    assert make_room(crowd) == known[:3]
    assert all(author in crowd for author in new)


def test_among_known_authors_the_largest_is_evicted_first() -> None:
    crowd = StrangerPools([CELL])
    add_authors(crowd, "small", 12, 0)
    (large,) = add_authors(crowd, "large", 1, 0, chains=6)
    assert make_room(crowd) == [large]


def test_each_subscribed_cell_has_a_storage_pool_and_all_other_cells_share_one() -> None:
    crowd = StrangerPools([CELL])
    add_authors(crowd, "here", 16, 0)
    crowd.weigh(b"moves", Footprint(0, None), 0)
    crowd.weigh(b"away", Footprint(0, OTHER), 0)
    assert crowd.held(OTHER) == crowd.held(None) == 2 * CHAIN_WEIGHT_MIN
    crowd.weigh(b"moves", Footprint(0, CELL), 0)
    assert crowd.held(OTHER) == CHAIN_WEIGHT_MIN
    assert len(make_room(crowd)) == 1
    assert len(crowd) == 17

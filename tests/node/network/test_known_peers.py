"""The address book: which peers are stored, dialled next, evicted and kept as anchors.

Anchors are long-lived outbound peers that a node dials first after a restart.
"""

from __future__ import annotations

import random
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.node.network.known_peers import (
    KNOWN_ADDRESSES_MAX,
    KNOWN_MAX,
    KNOWN_PER_TELLER_MAX,
    SEEK_BACKOFF_FIRST_S,
    SEEK_TRIES_MAX,
    KnownPeer,
    KnownPeers,
    place_of,
)
from passby.node.network.peer_selection import (
    ANCHOR_AFTER_S,
    ConnectedPeer,
    anchors_among,
    choose_eviction,
    next_to_dial,
)


def multiaddr(ip: str, peer: str) -> str:
    return f"/ip4/{ip}/tcp/4411/p2p/{peer}"


def test_reached_peers_and_anchors_survive_a_restart_but_advertised_ones_do_not(
    tmp_path: Path,
) -> None:
    known = KnownPeers(tmp_path / "known.json")
    known.reached("a", multiaddr("192.0.2.1", "a"), 1000)
    known.reached("b", multiaddr("198.51.100.1", "b"), 2000)
    known.tell("c", [multiaddr("203.0.113.1", "c")], "liar")
    found = known.get("a")
    assert found is not None
    known.set_anchors([found])
    known.save()
    again = KnownPeers(tmp_path / "known.json")
    assert [one.peer for one in again.anchors] == ["a"]
    assert {one.peer for one in again.candidates((), 0.0)} == {"a", "b"}


def test_the_address_book_limits_how_many_peers_one_source_can_advertise() -> None:
    known = KnownPeers()
    for n in range(1000):
        known.tell(f"invented {n}", [multiaddr("192.0.2.1", f"{n}")], "liar")
    assert known.count == KNOWN_PER_TELLER_MAX
    assert known.tell("real", [multiaddr("203.0.113.1", "real")], "honest")


@pytest.mark.long
@pytest.mark.slow
def test_advertised_peers_are_evicted_but_reached_ones_are_not() -> None:
    known = KnownPeers()
    known.reached("friend", multiaddr("192.0.2.1", "friend"), 1)
    for n in range(2 * KNOWN_MAX):
        known.tell(f"p{n}", [multiaddr("203.0.113.1", f"p{n}")], f"teller {n // 10}")
    assert known.count == KNOWN_MAX
    assert known.get("friend") is not None
    known.tell("friend", [multiaddr("203.0.113.66", "friend")], "liar")
    found = known.get("friend")
    assert found is not None
    assert found.addresses == (multiaddr("192.0.2.1", "friend"),)


def test_third_party_claims_do_not_displace_a_reached_or_self_reported_address() -> None:
    known = KnownPeers()
    lies = [multiaddr(f"203.0.113.{n}", "p") for n in range(3 * KNOWN_ADDRESSES_MAX)]
    known.reached("reached", multiaddr("192.0.2.1", "reached"), 1)
    known.failed("reached", 0.0)  # briefly offline
    known.tell("own word", [multiaddr("198.51.100.9", "own word")], "friend")
    known.tell("own word", [multiaddr("192.0.2.2", "own word")], "own word")
    for lie in lies:
        for peer in ("reached", "own word"):
            known.tell(peer, [lie], "liar")
    for peer, first in (("reached", "192.0.2.1"), ("own word", "192.0.2.2")):
        found = known.get(peer)
        assert found is not None
        assert found.addresses[0] == multiaddr(first, peer)
        assert len(found.addresses) <= KNOWN_ADDRESSES_MAX
    # A peer that has moved reports its new address itself.
    known.tell("own word", [multiaddr("198.51.100.3", "own word")], "own word")
    moved = known.get("own word")
    assert moved is not None
    assert moved.addresses[0] == multiaddr("198.51.100.3", "own word")


def test_failed_dials_back_off_with_jitter_until_the_peer_is_forgotten() -> None:
    known = KnownPeers(dice=random.Random(1))
    known.tell("p", [multiaddr("192.0.2.1", "p")], "t")
    found = known.get("p")
    assert found is not None
    for tries in range(1, SEEK_TRIES_MAX):
        known.failed("p", 100.0)
        wait_s = found.not_before_s - 100
        base_s = SEEK_BACKOFF_FIRST_S * 2 ** (tries - 1)
        assert base_s / 2 <= wait_s <= base_s * 1.5
        assert known.candidates((), 100.0) == []
        assert known.candidates((), found.not_before_s) == [found]
    known.failed("p", 100.0)
    assert known.get("p") is None


@pytest.mark.slow
def test_advertised_peers_from_one_subnet_evict_only_each_other() -> None:
    known = KnownPeers()
    for n in range(100):
        known.tell(f"honest {n}", [multiaddr(f"198.51.{n}.1", f"honest {n}")], f"friend {n}")
    for n in range(KNOWN_MAX + 200):
        known.tell(f"liar {n}", [multiaddr(f"203.0.113.{n % 250}", f"liar {n}")], f"liar {n}")
    assert known.count == KNOWN_MAX
    assert all(known.get(f"honest {n}") is not None for n in range(100))


def test_relayed_peers_are_grouped_by_their_relay() -> None:
    assert place_of("a", ["/p2p/relay/p2p-circuit"]) == place_of("b", ["/p2p/relay/p2p-circuit"])
    assert place_of("a", ["/ip4/192.0.2.7/tcp/1"]) == "192.0.2.0/24"
    assert place_of("a", []) == "a"


@given(st.floats(0, 1, exclude_max=True))
def test_a_peer_in_a_new_subnet_is_always_dialled_before_one_in_a_connected_subnet(
    roll: float,
) -> None:
    crowd = [KnownPeer(f"x{n}", (multiaddr(f"192.0.2.{n}", f"x{n}"),)) for n in range(50)]
    other = KnownPeer("other", (multiaddr("203.0.113.1", "other"),))
    assert next_to_dial([*crowd, other], {"192.0.2.0/24"}, roll) is other
    assert next_to_dial(crowd, {"192.0.2.0/24"}, roll) in crowd
    assert next_to_dial([], (), roll) is None


def test_each_subnet_is_equally_likely_to_be_dialled_however_many_peers_it_has() -> None:
    crowd = [KnownPeer(f"x{n}", (multiaddr(f"192.0.2.{n}", f"x{n}"),)) for n in range(99)]
    other = KnownPeer("other", (multiaddr("203.0.113.1", "other"),))
    found = [next_to_dial([*crowd, other], (), roll / 100) for roll in range(100)]
    assert found.count(other) == 50


def test_subnets_within_one_ipv6_provider_prefix_form_one_group() -> None:
    liars = [KnownPeer(f"liar {n}", (f"/ip6/2001:db8:{n:x}::1/tcp/1/p2p/x",)) for n in range(99)]
    honest = KnownPeer("honest", ("/ip6/2001:db9::1/tcp/1/p2p/x",))
    assert next_to_dial([*liars, honest], {liars[0].place}, 0.0) is honest
    found = [next_to_dial([*liars, honest], (), roll / 100) for roll in range(100)]
    assert found.count(honest) == 50
    here = [ConnectedPeer(one.peer, one.place, float(n)) for n, one in enumerate([*liars, honest])]
    assert choose_eviction(here) == "liar 98"


def connected_peers(count: int, subnet: str, since_s: float) -> list[ConnectedPeer]:
    return [ConnectedPeer(f"{subnet} {n}", subnet, since_s + n) for n in range(count)]


def test_a_connection_flood_from_one_subnet_evicts_only_peers_of_that_subnet() -> None:
    here = [ConnectedPeer(f"n{n}", f"net {n}", float(n)) for n in range(10)]
    flood = connected_peers(90, "flood", 100.0)
    for _ in range(80):
        leaving = choose_eviction([*here, *flood])
        assert leaving == flood.pop().peer
    fastest = [ConnectedPeer(one.peer, one.place, one.since_s, 0.1) for one in flood]
    leaving = choose_eviction([*here, *fastest])
    assert leaving is not None
    assert leaving.startswith("flood")


def test_protected_peers_are_never_evicted_even_if_no_other_is_left() -> None:
    crowd = connected_peers(3, "net", 0.0)
    assert choose_eviction(crowd, [one.peer for one in crowd]) is None
    assert choose_eviction(crowd, [crowd[2].peer]) == crowd[1].peer
    assert choose_eviction([]) is None


def test_anchors_are_the_oldest_outbound_peers_from_distinct_subnets() -> None:
    after_s = float(ANCHOR_AFTER_S)
    dialled = [
        ConnectedPeer("old", "a", 0.0),
        ConnectedPeer("neighbour of old", "a", 1.0),
        ConnectedPeer("second", "b", 2.0),
        ConnectedPeer("third", "c", 3.0),
    ]
    assert anchors_among(dialled, (), after_s + 10) == ["old", "second"]
    assert anchors_among(dialled, ["third"], after_s + 10) == ["third", "old"]
    assert anchors_among(dialled, (), after_s - 1) == []


def test_contact_times_are_saved_hourly_and_new_addresses_at_once(tmp_path: Path) -> None:
    known = KnownPeers(tmp_path / "known.json")

    def saved_minute(ip: str, minute: int) -> int:
        known.reached("a", multiaddr(ip, "a"), minute * 60_000)
        known.set_anchors(known.candidates((), 0))
        known.save()
        return KnownPeers(tmp_path / "known.json").anchors[0].reached_ms // 60_000

    assert [saved_minute("192.0.2.1", minute) for minute in (1, 2, 59, 61)] == [1, 1, 1, 61]
    assert saved_minute("192.0.2.2", 62) == 62

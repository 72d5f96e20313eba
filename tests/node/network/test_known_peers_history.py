"""The history of past peers: eviction, which address records count, and persistence."""

from __future__ import annotations

from contextlib import AsyncExitStack
from hashlib import sha256
from pathlib import Path

import pytest
import trio.testing

from passby.node.clock import virtual_clock
from passby.node.lab.simulate.memory_network import MemoryNetwork, MemoryWorld
from passby.node.network import limits
from passby.node.network.address_updates import NEWS_AT_ONCE, NEWS_PROTOCOL, AddressUpdates
from passby.node.network.interface import Stream
from passby.node.network.known_peers import PAST_MAX, KnownPeers, PastNeighbours
from passby.node.network.reconnect import RECONNECT_SOON_S
from passby.protocol.discovery_messages import PeerRecord, peer_id_of
from passby.protocol.keys import SigningKey

T0 = 1_767_225_600_000
DAY_MS = 86_400_000
FORMER = """{
  "peers": [
    {"peer": "12D3KooWEuah3CPWZj3mxv4w4mG9cgnRqf2jU1SRyQCdwh9F9TuH",
     "addresses": [
       "/ip4/192.0.2.7/tcp/4411/p2p/12D3KooWEuah3CPWZj3mxv4w4mG9cgnRqf2jU1SRyQCdwh9F9TuH"],
     "reached_ms": 1767225600000}
  ],
  "anchors": []
}
"""
"""A known.json from an older release, which recorded only the peers that it had dialled."""


def key_of(name: str) -> SigningKey:
    return SigningKey(sha256(name.encode()).digest())


def multiaddr(ip: str, key: SigningKey) -> str:
    return f"/ip4/{ip}/tcp/4411/p2p/{peer_id_of(key.public)}"


async def test_past_peers_and_their_signed_records_survive_a_restart(tmp_path: Path) -> None:
    ann = key_of("ann")
    peer, record = peer_id_of(ann.public), PeerRecord.issue(ann, multiaddr("192.0.2.1", ann), T0)
    past = PastNeighbours(tmp_path / "neighbours.json")
    past.says(peer, [record.address], [record], T0)
    past.seen(peer, T0 + 5, ann.public)
    await past.save(T0 + 5)
    again = PastNeighbours(tmp_path / "neighbours.json")
    assert again.get(peer) == past.get(peer)
    assert again.records_of(peer, T0) == (record,)
    # Strangers are forgotten after a while, and old addresses are not shared.
    assert again.records_of(peer, T0 + 61 * DAY_MS) == ()
    await again.save(T0 + 61 * DAY_MS)
    assert again.get(peer) is None


def test_peers_dialled_by_an_earlier_version_are_imported(tmp_path: Path) -> None:
    path = tmp_path / "known.json"
    path.write_text(FORMER, encoding="ascii")
    path.chmod(0o600)
    past = PastNeighbours(tmp_path / "neighbours.json")
    past.begin_with(KnownPeers(path).candidates((), 0.0))
    (one,) = past.away(())
    assert (one.seen_ms, len(one.addresses)) == (T0, 1)


@pytest.mark.slow
def test_strangers_evict_each_other_and_never_known_contacts() -> None:
    past, friend = PastNeighbours(), key_of("friend")
    past.is_known = lambda author: author == friend.public
    past.seen("friend", T0, friend.public)
    past.says("from elsewhere", ["/ip4/203.0.113.1/tcp/1/p2p/x"], (), T0)
    for n in range(3 * PAST_MAX):
        past.says(f"crowd {n}", [f"/ip4/198.51.100.{n % 250}/tcp/1/p2p/x"], (), T0 + n)
    assert len(past.away(())) == PAST_MAX
    assert past.get("friend") is not None
    assert past.get("from elsewhere") is not None


def test_only_a_newer_signed_record_of_a_past_peer_is_accepted() -> None:
    past, ann, liar = PastNeighbours(), key_of("ann"), key_of("liar")
    peer = peer_id_of(ann.public)
    old, new, next_year = (
        PeerRecord.issue(ann, multiaddr(ip, ann), at_ms)
        for ip, at_ms in (
            ("192.0.2.1", T0),
            ("192.0.2.2", T0 + 9),
            ("192.0.2.3", T0 + 365 * DAY_MS),
        )
    )
    past.says(peer, [old.address], [old], T0)
    assert past.hear([new], T0 + 10) == {peer}
    assert past.hear([old, next_year], T0 + 10) == set()
    assert (
        past.hear([PeerRecord.issue(liar, multiaddr("192.0.2.9", liar), T0 + 9)], T0 + 10) == set()
    )
    held = past.get(peer)
    assert held is not None
    assert held.addresses == (new.address,)


async def test_a_peer_cannot_advertise_an_address_at_which_it_was_not_seen(
    autojump_clock: trio.testing.MockClock,
) -> None:
    world, clock = MemoryWorld(1), virtual_clock(T0)
    victim = "/ip4/203.0.113.9/tcp/4411"

    def node(
        name: str, ip: str, lie: str = ""
    ) -> tuple[MemoryNetwork, PastNeighbours, AddressUpdates]:
        key, past = key_of(name), PastNeighbours()
        network = world.node(peer_id_of(key.public), ip=ip)

        def own() -> list[str]:
            return [f"{lie}/p2p/{network.peer_id}"] if lie else network.addresses()

        return network, past, AddressUpdates(network, past, own, lambda: key, clock)

    hub, hub_past, _ = node("hub", "192.0.2.1")
    liar, _, liar_news = node("liar", "198.51.100.1", victim)
    relayed, _, relayed_news = node(
        "relayed", "198.51.100.2", f"{victim}/p2p/{peer_id_of(key_of('relay').public)}/p2p-circuit"
    )
    honest, _, honest_news = node("honest", "198.51.100.3")
    async with hub.run(), liar.run(), relayed.run(), honest.run():
        for network, news in ((liar, liar_news), (relayed, relayed_news), (honest, honest_news)):
            await network.connect(hub.addresses()[0])
            await news.tell(hub.peer_id)
        (only,) = hub_past.away(())
        assert only.addresses == tuple(honest.addresses())
        assert only.records[0].address == only.addresses[0]


async def test_a_peer_queued_behind_slow_peers_gets_an_address_update_only_once(
    autojump_clock: trio.testing.MockClock,
) -> None:
    world = MemoryWorld(1)
    hub = world.node(peer_id_of(key_of("hub").public), ip="192.0.2.1")
    news = AddressUpdates(hub, PastNeighbours(), hub.addresses, lambda: None, virtual_clock(T0))
    asked: list[str] = []

    async with AsyncExitStack() as running:
        await running.enter_async_context(hub.run())
        for number in range(NEWS_AT_ONCE + 1):
            slow = world.node(peer_id_of(key_of(f"slow {number}").public), ip="198.51.100.1")

            async def stay_silent(stream: Stream, peer: str = slow.peer_id) -> None:
                asked.append(peer)
                await trio.sleep(limits.ASK_WITHIN_S + 1)

            slow.handle(NEWS_PROTOCOL, stay_silent)
            await running.enter_async_context(slow.run())
            await hub.connect(slow.addresses()[0])
        async with trio.open_nursery() as nursery:
            for _ in range(3):
                for peer in news.due(hub.connected_since()):
                    nursery.start_soon(news.tell, peer)
                await trio.sleep(RECONNECT_SOON_S)
    assert len(asked) == len(set(asked)) == NEWS_AT_ONCE + 1

"""Peers reconnect after weeks offline or after address changes, in virtual time."""

from __future__ import annotations

import random
from collections import Counter
from hashlib import sha256

import pytest
import trio
import trio.testing

from passby.node._wakeups import network_changes
from passby.node.clock import virtual_clock
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.network.address_updates import AddressUpdates
from passby.node.network.interface import PeerConnected
from passby.node.network.known_peers import PastNeighbours
from passby.node.network.reachability import Reachability
from passby.node.network.reconnect import Reconnector
from passby.protocol.discovery_messages import peer_id_of
from passby.protocol.keys import SigningKey

T0 = 1_767_225_600_000
DAY_S = 86_400


class Person:
    """A node that remembers its peers. Those in `friends` are its contacts."""

    def __init__(self, street: SharedNetwork, name: str) -> None:
        self.street, self.name = street, name
        self.key = SigningKey(sha256(name.encode()).digest())
        self.peer = peer_id_of(self.key.public)
        self.friends: set[bytes] = set()
        self.ahead_s = 0
        self.tells = True
        self.past = PastNeighbours()
        self.up = trio.CancelScope()

    async def start(self, ip: str) -> None:
        """Start the node at an address, with its stored peers."""
        street = self.street
        self.network = street.world.node(self.peer, ip=ip)
        self.past.is_known = self.friends.__contains__
        network, clock = self.network, virtual_clock(T0)
        own = network.addresses
        reach = Reachability(network)
        news = AddressUpdates(
            network, self.past, own, lambda: self.key if self.tells else None, clock
        )
        self.reconnector = Reconnector(
            network,
            self.past,
            news,
            reach,
            own,
            lambda peer: street.authors[peer],
            lambda: clock() + self.ahead_s * 1000,
            random.Random(self.name),
        )
        street.authors[self.peer] = self.key.public
        self.up = trio.CancelScope()
        await street.nursery.start(self._run)

    async def _run(self, *, task_status: trio.TaskStatus[None]) -> None:
        with self.up:
            async with self.network.run(), trio.open_nursery() as nursery:
                nursery.start_soon(self.reconnector.run)
                task_status.started()
                async for event in self.network.events:
                    if isinstance(event, PeerConnected):
                        self.street.came[trio.current_time() // 1] += 1
                    self.reconnector.see(event)

    async def stop(self) -> None:
        self.up.cancel()
        await trio.sleep(1)

    async def join(self, other: Person) -> None:
        """Connect as if by invitation, which makes the two nodes contacts."""
        await self.network.connect(other.network.addresses()[0])
        self.friends.add(other.key.public)
        other.friends.add(self.key.public)

    def sees(self, other: Person) -> bool:
        return other.peer in self.network.links

    def missing_peers(self) -> list[tuple[str, float]]:
        """Return the unreachable past peers, each with the simulated day it was last seen."""
        missing = self.reconnector.missing()
        return [(one.peer, round((one.seen_ms - T0) / 1000 / DAY_S, 1)) for one in missing]


class SharedNetwork:
    """The simulated network that the nodes share."""

    def __init__(self, nursery: trio.Nursery) -> None:
        self.nursery = nursery
        self.world = MemoryWorld(1, NetworkFaults())
        self.authors: dict[str, bytes] = {}
        self.came: Counter[float] = Counter()
        """Second -> connections opened in that second, counted at both ends."""


async def connects_within(one: Person, other: Person, within_s: float) -> bool:
    with trio.move_on_after(within_s):
        while not one.sees(other):  # noqa: ASYNC110  # on virtual time, over a whole network
            await trio.sleep(1)
    return one.sees(other)


pytestmark = pytest.mark.usefixtures("slow_polling")


@pytest.fixture
def slow_polling(monkeypatch: pytest.MonkeyPatch) -> None:
    """Check the clock and redial less often, or simulating weeks would take minutes."""
    monkeypatch.setattr("passby.node._wakeups.clock_jumps.CHECK_EVERY_S", 3600)
    monkeypatch.setattr("passby.node.network.reconnect.REDIAL_OFTEN", 20)


@pytest.mark.slow
async def test_a_node_that_restarts_at_a_new_address_reconnects_to_peers_that_had_dialled_it(
    autojump_clock: trio.testing.MockClock,
) -> None:
    async with trio.open_nursery() as nursery:
        street = SharedNetwork(nursery)
        ann, ben = Person(street, "ann"), Person(street, "ben")
        await ann.start("198.51.100.1")
        await ben.start("203.0.113.1")
        await ben.join(ann)
        await trio.sleep(10)
        await ann.stop()
        await trio.sleep(3 * 7 * DAY_S)
        assert ben.missing_peers() == [(ann.peer, 0.0)]
        await ann.start("198.51.100.77")
        assert await connects_within(ann, ben, 10)
        nursery.cancel_scope.cancel()


@pytest.mark.slow
async def test_a_past_peer_that_drops_each_connection_is_dialled_less_and_less_often(
    autojump_clock: trio.testing.MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with trio.open_nursery() as nursery:
        street = SharedNetwork(nursery)
        ann, ben = Person(street, "ann"), Person(street, "ben")
        await ann.start("198.51.100.1")
        await ben.start("203.0.113.1")
        await ben.network.connect(ann.network.addresses()[0], keep=False)
        await trio.sleep(60)
        drops = 0
        for _ in range(3000):
            if ann.sees(ben):
                drops += 1
                await ann.network.disconnect(ben.peer)
            await trio.sleep(0.2)
        assert 2 < drops < 20  # both ends redial
        nursery.cancel_scope.cancel()


@pytest.mark.slow
async def test_two_peers_that_both_moved_reconnect_through_a_mutual_peer_weeks_later(
    autojump_clock: trio.testing.MockClock,
) -> None:
    async with trio.open_nursery() as nursery:
        street = SharedNetwork(nursery)
        ann, ben, cat = (
            Person(street, "ann"),
            Person(street, "ben"),
            Person(street, "cat"),
        )
        for person, ip in ((ann, "198.51.100.1"), (ben, "203.0.113.1"), (cat, "192.0.2.1")):
            await person.start(ip)
        await ben.join(ann)
        await ben.join(cat)
        await cat.join(ann)
        await trio.sleep(300)
        await ann.stop()
        await trio.sleep(2 * 7 * DAY_S)
        ben.network.move("203.0.113.200")
        await trio.sleep(3 * 7 * DAY_S)
        assert ben.sees(cat)
        await ann.start("198.51.100.77")
        assert await connects_within(ann, ben, 300)
        nursery.cancel_scope.cancel()


async def test_a_lost_peer_is_found_as_soon_as_a_mutual_peer_learns_its_address(
    autojump_clock: trio.testing.MockClock,
) -> None:
    async with trio.open_nursery() as nursery:
        street = SharedNetwork(nursery)
        ann, ben, cat = (Person(street, name) for name in ("ann", "ben", "cat"))
        for person, ip in ((ann, "198.51.100.1"), (ben, "203.0.113.1"), (cat, "192.0.2.1")):
            await person.start(ip)
        await ben.join(ann)
        await ben.join(cat)
        await cat.join(ann)
        await trio.sleep(300)
        # Ann's node forgets every peer but Cat, so only Cat can reconnect her with Ben.
        await ann.stop()
        ann.past = PastNeighbours()
        await trio.sleep(2 * DAY_S)
        await ann.start("198.51.100.77")
        await ann.join(cat)
        assert await connects_within(ben, ann, 2 * 3600)
        nursery.cancel_scope.cancel()


async def test_two_peers_that_change_ip_address_at_once_report_when_they_last_saw_each_other(
    autojump_clock: trio.testing.MockClock,
) -> None:
    async with trio.open_nursery() as nursery:
        street = SharedNetwork(nursery)
        ann, ben = Person(street, "ann"), Person(street, "ben")
        await ann.start("198.51.100.1")
        await ben.start("203.0.113.1")
        await ben.join(ann)
        await trio.sleep(DAY_S)
        ann.network.move("198.51.100.2")
        ben.network.move("203.0.113.2")
        await trio.sleep(2 * DAY_S)
        assert ann.missing_peers() == [(ben.peer, 1.0)]
        assert ben.missing_peers() == [(ann.peer, 1.0)]
        # A new invitation restores the connection.
        await ben.join(ann)
        assert not ann.missing_peers()
        nursery.cancel_scope.cancel()


async def test_waking_from_sleep_resets_the_reconnection_backoff(
    autojump_clock: trio.testing.MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with trio.open_nursery() as nursery:
        street = SharedNetwork(nursery)
        ann, ben = Person(street, "ann"), Person(street, "ben")
        await ann.start("198.51.100.1")
        await ben.start("203.0.113.1")
        await ben.join(ann)
        await trio.sleep(10)
        street.world.partition([[ann.peer]])
        await trio.sleep(2 * DAY_S)
        (missed,) = ann.reconnector.missed()
        assert missed.tries > 10
        # A change of relay does not count as a change of network.
        tries, at = missed.tries, ann.network.addresses()
        relayed = f"/ip4/192.0.2.9/tcp/4411/p2p/{ben.peer}/p2p-circuit/p2p/{ann.peer}"
        monkeypatch.setattr(ann.network, "addresses", lambda: [*at, relayed])
        network_changes(ann.network).addresses_changed()
        await trio.sleep(3600 + 60)
        assert missed.tries >= tries
        ann.ahead_s += 7 * DAY_S
        await trio.sleep(3600 + 60)
        assert 0 < missed.tries < 10
        nursery.cancel_scope.cancel()


@pytest.mark.slow
async def test_reconnections_to_a_popular_peer_are_spread_over_time(
    autojump_clock: trio.testing.MockClock,
) -> None:
    async with trio.open_nursery() as nursery:
        street = SharedNetwork(nursery)
        hub = Person(street, "hub")
        await hub.start("192.0.2.1")
        guests = [Person(street, f"guest {n}") for n in range(60)]
        for n, guest in enumerate(guests):
            await guest.start(f"198.51.{n}.1")
            await guest.join(hub)
        await trio.sleep(3600)
        await hub.stop()
        await trio.sleep(3600)
        street.came.clear()
        await hub.start("192.0.2.99")
        await trio.sleep(2 * 3600)
        assert all(hub.sees(guest) for guest in guests)
        assert max(street.came.values()) <= 2 * len(guests) // 4
        nursery.cancel_scope.cancel()

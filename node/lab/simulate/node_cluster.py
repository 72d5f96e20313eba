"""Many participants in one process: the node's own code over the memory network and store."""

from __future__ import annotations

import random
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cache
from hashlib import sha256
from typing import Any, Final, TypeVar
from unittest.mock import patch

import trio
from trio._core import _run
from trio.testing import MockClock

from passby.geo.cells import cell_at, centre_of, disk, topic_cell, topics_around
from passby.geo.limits import RING_K_MAX
from passby.ledger.entry_drafts import Draft, OpenStock
from passby.ledger.store_sqlite import MemoryStore
from passby.node.clock import virtual_clock
from passby.node.home.follow_list import FollowedAuthors
from passby.node.lab.simulate.memory_network import MemoryNetwork, MemoryWorld
from passby.node.network.reconnect import redial_after_s
from passby.node.participant import Participant
from passby.node.storage.writer_thread import InlineStorage
from passby.node.trust.display_names import Identity
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError
from passby.protocol.handover_secret import SECRET_BYTES
from passby.protocol.keys import Certificate, SigningKey
from passby.protocol.payloads import Offer, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

EPOCH_MS: Final = 1_800_000_000_000
HOME: Final = cell_at(52.375, 4.884)
_WEEK_MS: Final = 7 * 24 * 3600 * 1000


@dataclass(eq=False)
class Villager:
    """One household: what survives a crash, and the participant that runs now.

    Args:
        village: whom it lives among.
        name: its peer id, and what its keys are made of.
        skew_ms: by how much its clock is ahead.
        home: its cell, resolution 8.
    """

    village: Village
    name: str
    skew_ms: int = 0
    home: int = HOME
    key: SigningKey = field(init=False)
    store: MemoryStore = field(init=False)
    following: FollowedAuthors = field(init=False)
    participant: Participant = field(init=False)
    network: MemoryNetwork = field(init=False)
    scope: trio.CancelScope = field(init=False)

    def __post_init__(self) -> None:
        self.key = SigningKey(sha256(self.name.encode()).digest())
        self.store = MemoryStore()
        self.following = FollowedAuthors()

    async def start(self, nursery: trio.Nursery) -> None:
        """Take part, with whatever the store holds."""
        root = SigningKey(sha256(b"root" + self.name.encode()).digest())
        certificate = Certificate.issue(root, self.key.public, EPOCH_MS)
        identity = Identity(self.key, self.name, certificate.raw, bytes(16), bytes(32))
        self.network = self.make_network()
        self.participant = Participant(
            identity,
            self.home,
            InlineStorage(self.store, self.key.public),
            self.network,
            virtual_clock(EPOCH_MS, self.skew_ms),
            self.village.dice.randbytes,
            following=self.following,
        )
        self.scope = trio.CancelScope()
        self.village.starts(self)
        await nursery.start(self._run)

    def make_network(self) -> MemoryNetwork:
        """Return this household's network, not yet running."""
        return self.village.world.node(self.name)

    async def _run(self, *, task_status: trio.TaskStatus[None]) -> None:
        with self.scope:
            await self.participant.run(task_status=task_status)

    def crash(self) -> None:
        """Stop without a goodbye; the store keeps what was committed."""
        self.village.world.crash(self.name)
        self.scope.cancel()

    @property
    def is_up(self) -> bool:
        """Whether it takes part now."""
        return self.village.world.find(self.name) is not None

    async def join(self, *others: Villager) -> None:
        """Connect to others."""
        for other in others:
            await self.network.connect(other.network.addresses()[0])

    async def seek(self, other: Villager) -> None:
        """Connect to another, as often as it takes while this one is up as it is now."""
        scope = self.scope
        attempt = 0
        while not scope.cancel_called:
            try:
                await self.network.connect(f"/memory/{other.name}/p2p/{other.name}")
            except LocalError:
                await trio.sleep(redial_after_s(attempt, self.village.dice.random()))
                attempt += 1
            else:
                return

    async def offer(self, name: str) -> bytes:
        """List a small offer; return its id, which is acknowledged."""
        offer = Offer(
            name=name,
            category="things",
            unit=Unit.PIECE,
            price=Price(100, 1, "EUR"),
            cell=self.home,
        )
        draft = Draft(
            EntryType.OFFER,
            facts=(topic_cell(self.home), self.participant.clock() + _WEEK_MS),
            payload=encode_payload(offer),
            move=OpenStock(3),
        )
        (record,) = await self.participant.say([draft])
        return record.entry.id

    def heads(self) -> dict[bytes, bytes]:
        """Return author -> id of the head, as stored."""
        return {author: head.id for author, head in self.store.heads()}


class Village:
    """Villagers on one network.

    Args:
        world: the network.
        dice: for who knows whom, and all that is random in a node.
        size: how many villagers, named v00, v01 and so on.
        homes: a cell for each, resolution 8; all live at `HOME` unless told.
    """

    def __init__(
        self,
        world: MemoryWorld,
        dice: random.Random,
        size: int,
        homes: Sequence[int] | None = None,
    ) -> None:
        self.world = world
        self.dice = dice
        at = homes or [HOME] * size
        self.villagers = [Villager(self, f"v{n:02}", home=at[n]) for n in range(size)]
        self.starts: Callable[[Villager], None] = lambda _villager: None
        """Told of a villager whose participant is new and not yet running."""

    async def settle(self, nursery: trio.Nursery, degree: int) -> None:
        """Start everybody, and join each to its predecessor and to some others by chance."""
        for villager in self.villagers:
            await villager.start(nursery)
        for number, villager in enumerate(self.villagers[1:], 1):
            others = self.dice.sample(self.villagers[:number], min(degree - 1, number))
            await villager.join(self.villagers[number - 1], *others)

    def converged(self) -> bool:
        """Tell whether all hold the same heads of all who have listed something."""
        listers = {v.key.public for v in self.villagers if v.store.spoken(v.key.public)}
        first = self._heads_of(self.villagers[0], listers)
        return len(first) == len(listers) and all(
            self._heads_of(villager, listers) == first for villager in self.villagers
        )

    def _heads_of(self, villager: Villager, authors: set[bytes]) -> dict[bytes, bytes]:
        return {author: head for author, head in villager.heads().items() if author in authors}

    async def until_converged(self, within_s: float) -> None:
        """Wait, on virtual time, until `converged`; TooSlowError if that takes too long."""
        with trio.fail_after(within_s):
            while not self.converged():  # noqa: ASYNC110  # there is no event for it; time is virtual
                await trio.sleep(0.25)


# --- Who lives where, and who dials whom: both drawn by chance, from the seed --------------------

_NEAR_K = 5
"""Rings of resolution 8 around a topic cell's middle that surely lie within it."""


@cache
def topic_cells(count: int) -> tuple[int, ...]:
    """Return so many topic cells, from the one around `HOME` outwards."""
    middle, found, seen = topic_cell(HOME), [], set()
    for ring_k in range(RING_K_MAX + 1):
        for cell in disk(middle, ring_k):
            if cell not in seen:
                seen.add(cell)
                found.append(cell)
        if len(found) >= count:
            break
    assert len(found) >= count, "more cells than there are rings for"
    return tuple(found[:count])


def homes(nodes: int, cells: int, dice: random.Random) -> list[int]:
    """Return a home for each node, resolution 8, the topic cells taken in turn."""
    near = [disk(cell_at(*centre_of(cell)), _NEAR_K) for cell in topic_cells(cells)]
    return [dice.choice(near[number % cells]) for number in range(nodes)]


@cache
def hears(home: int) -> frozenset[int]:
    """Return the topic cells that a node at `home` listens to."""
    return frozenset(topics_around(home))


def neighbours(at: Sequence[int], degree: int, dice: random.Random) -> list[list[int]]:
    """Return whom each node dials, by number: always lower ones.

    Each dials the one before it in its own topic cell, and others by chance in that cell and
    those beside it. Where two cells side by side would stay without a link the last node of one
    dials into the other: so all who listen to a cell are linked through each other.
    """
    cells = [topic_cell(home) for home in at]
    living: dict[int, list[int]] = defaultdict(list)
    dialled: list[list[int]] = []
    linked: set[frozenset[int]] = set()
    for number, home in enumerate(at):
        own = living[cells[number]]
        near = [other for cell in sorted(hears(home)) for other in living.get(cell, ())]
        chosen = dict.fromkeys(own[-1:])
        chosen.update(dict.fromkeys(dice.sample(near, min(degree, len(near)))))
        dialled.append(list(chosen)[:degree])
        linked.update(frozenset((cells[number], cells[other])) for other in dialled[-1])
        own.append(number)
    for cell, own in living.items():
        for beside in sorted(hears(at[own[-1]])):
            pair = frozenset((cell, beside))
            if beside in living and len(pair) == 2 and pair not in linked:
                linked.add(pair)
                dialled[own[-1]].append(dice.choice(living[beside]))
    return dialled


# One seed, one run: trio's own dice, in one place.
#
# trio shuffles the tasks that are ready at the same moment, so that nobody relies on their
# order. For a simulation that must repeat itself these dice get a seed, through a private switch
# that trio's authors keep for Hypothesis; trio is pinned, and a test notices when it goes.

T = TypeVar("T")


@contextmanager
def deterministic(seed: int) -> Iterator[None]:
    """Seed trio's scheduling for the runs in this block."""
    before = _run._ALLOW_DETERMINISTIC_SCHEDULING  # noqa: SLF001  # the switch
    state = _run._r.getstate()  # noqa: SLF001  # trio's dice
    _run._ALLOW_DETERMINISTIC_SCHEDULING = True  # type: ignore[misc]  # noqa: SLF001  # Final there
    _run._r.seed(seed)  # noqa: SLF001  # as above
    try:
        yield
    finally:
        _run._ALLOW_DETERMINISTIC_SCHEDULING = before  # type: ignore[misc]  # noqa: SLF001  # as above
        _run._r.setstate(state)  # noqa: SLF001  # as above


@contextmanager
def at_once(dice: random.Random) -> Iterator[None]:
    """Have worker threads take no time, on purpose slow codes neither, and new ids be drawn.

    A thread takes as long as the machine pleases, while virtual time goes on without it.
    """

    async def run_here(work: Callable[..., T], *args: Any, **_how: Any) -> T:
        await trio.lowlevel.checkpoint()
        return work(*args)

    def draw(count: int | None = None) -> bytes:
        return dice.randbytes(32 if count is None else count)

    def quick(code: str, propose: bytes, giver: bytes, holder: bytes) -> bytes:
        return sha256(b"\0".join((code.encode(), propose, giver, holder))).digest()[:SECRET_BYTES]

    with (
        patch("trio.to_thread.run_sync", run_here),
        patch("secrets.token_bytes", draw),
        patch("passby.node.trade.handover.stretch", quick),
    ):
        yield


def simulate(seed: int, story: Callable[[random.Random], Awaitable[T]]) -> T:
    """Run a story on virtual time; the same seed gives the same run."""
    with deterministic(seed):
        dice = random.Random(seed)  # noqa: S311  # one seed, one run
        return trio.run(story, dice, clock=MockClock(autojump_threshold=0))

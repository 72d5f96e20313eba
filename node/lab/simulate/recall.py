"""A maker recalls a batch: who hears of it, who does not, and what the maker learns of them.

Homes in several towns have things of one maker, who lives on another continent and knows a few of
them that have none of the batch. Some sleep when it recalls the batch. In the end all that the
maker's node holds is searched for those who have one.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

import msgspec
import trio

from passby.geo.cells import cell_at, cell_text, topic_cell
from passby.node.features.items.inventory import OwnThings
from passby.node.features.items.standards.item_draft import ThingDraft
from passby.node.features.makers.notifications import tell_of_makers
from passby.node.features.makers.owner_contact import MakerContact
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.lab.simulate.node_cluster import Village, Villager, homes, neighbours, simulate
from passby.node.notifications.notice_store import NoticeStore
from passby.protocol.maker_notice import MakerNotice, NoticeKind
from passby.protocol.product_description import Product

HEARD_WITHIN_S: Final = 60.0
"""What is promised to whoever is awake."""
_TOWNS, _DEGREE, _KNOWN = 7, 3, 3
_ASLEEP = 0.1
_BATCHES = 200
_COUNTED_S: Final = 3600.0
_LOOK_S: Final = 10.0
_FAR_AWAY: Final = cell_at(-33.87, 151.21)
_GTIN: Final = "4012345678901"
_YEAR_MS: Final = 365 * 86_400_000


class RecallRun(msgspec.Struct, frozen=True, kw_only=True):
    """What came of a recall.

    Attributes:
        seed, nodes, things: what was simulated.
        owners: homes with something of the batch; so many of them were `asleep`.
        slowest_s: how long it took until the last owner who was awake had heard.
        slowest_woken_s: the same for those who slept, after they woke.
        missed: owners who never heard, or whose nodes told them more than once.
        others: how many heard who have nothing of the batch.
        counted, homes, off_by: what the maker was told about how many have one.
        answers: how many answers came to the maker.
        found: what the maker's node holds of owners, in words; nothing, if all is well.
    """

    seed: int
    nodes: int
    things: int
    owners: int
    asleep: int
    slowest_s: float
    slowest_woken_s: float
    missed: int
    others: int
    counted: int
    homes: int
    off_by: int
    answers: int
    found: list[str]

    @property
    def holds(self) -> bool:
        """Whether every promise was kept."""
        return (
            max(self.slowest_s, self.slowest_woken_s) <= HEARD_WITHIN_S
            and not self.missed
            and not self.others
            and self.answers == 1
            and not self.found
        )


def recall(
    nodes: int, things: int, seed: int, note: Callable[[str], None] = lambda _text: None
) -> RecallRun:
    """Simulate a recall among so many homes, which have so many things together."""

    async def story(dice: random.Random) -> RecallRun:
        return await _Recall(nodes, things, seed, dice, note).play()

    return simulate(seed, story)


class _Recall:
    def __init__(
        self, nodes: int, things: int, seed: int, dice: random.Random, note: Callable[[str], None]
    ) -> None:
        self.seed, self.things, self.dice, self.note = seed, things, dice, note
        self.world = MemoryWorld(seed, NetworkFaults((0.005, 0.05)))
        village = Village(self.world, dice, 0)
        at = homes(nodes, _TOWNS, dice)
        self.homes = [Villager(village, f"household-{n:04}", home=at[n]) for n in range(nodes)]
        self.dialled = neighbours(at, _DEGREE, dice)
        self.maker = Villager(village, "the-maker", home=_FAR_AWAY)
        self.heard: dict[str, list[float]] = {}
        self.owners: dict[str, Villager] = {}
        self.makers: dict[str, MakerContact] = {}
        self.owned: dict[str, OwnThings] = {}

    async def play(self) -> RecallRun:
        async with trio.open_nursery() as nursery:
            await self._settle(nursery)
            self.note(f"{len(self.homes)} homes have {self.things} things")
            asleep = self.dice.sample(
                sorted(self.owners), max(1, round(_ASLEEP * len(self.owners)))
            )
            self.world.partition([[name] for name in asleep])
            makers, began_s = self.makers[self.maker.name], trio.current_time()
            said = MakerNotice(
                kind=NoticeKind.RECALL,
                maker="Volt",
                text="It boils too soon.",
                gtin=_GTIN,
                batch="L0",
            )
            notice = await makers.notify(said, self.maker.participant.clock() + _YEAR_MS)
            await trio.sleep(2 * HEARD_WITHIN_S)
            self.note("those who slept wake")
            self.world.heal()
            woken_s = trio.current_time()
            await trio.sleep(2 * HEARD_WITHIN_S)
            await self._answer()
            with trio.move_on_after(_COUNTED_S):
                while makers.counting.total(notice.id).homes <= len(self.homes):  # noqa: ASYNC110  # time is virtual
                    await trio.sleep(_LOOK_S)
            counted = makers.counting.total(notice.id)
            found = RecallRun(
                seed=self.seed,
                nodes=len(self.homes),
                things=self.things,
                owners=len(self.owners),
                asleep=len(asleep),
                slowest_s=self._slowest(began_s, self.owners.keys() - set(asleep)),
                slowest_woken_s=self._slowest(woken_s, set(asleep)),
                missed=sum(len(self.heard.get(name, ())) != 1 for name in self.owners),
                others=len(self.heard.keys() - self.owners.keys()),
                counted=counted.sum,
                homes=counted.homes,
                off_by=counted.off_by,
                answers=len(makers.answers.got(notice.id)),
                found=list(self._leaks()),
            )
            nursery.cancel_scope.cancel()
        return found

    async def _settle(self, nursery: trio.Nursery) -> None:
        """Start everybody, give them things, and let them meet."""
        for home in (*self.homes, self.maker):
            await home.start(nursery)
            self.owned[home.name] = things = OwnThings(None, home.participant.chains)
            self.makers[home.name] = makers = MakerContact(home.participant, things)
            nursery.start_soon(makers.run)
        have = Counter(self.dice.randrange(len(self.homes)) for _ in range(self.things))
        for number, home in enumerate(self.homes):
            batches = [f"L{self.dice.randrange(_BATCHES)}" for _ in range(have[number])]
            if "L0" in batches:
                self.owners[home.name] = home
            await self.owned[home.name].add([self._thing(batch) for batch in batches])
            self._listen(home)
        for home, numbers in zip(self.homes, self.dialled, strict=True):
            for number in numbers:
                nursery.start_soon(home.seek, self.homes[number])
        without = [home for home in self.homes if home.name not in self.owners]
        for home in self.dice.sample(without, min(_KNOWN, len(without))):
            nursery.start_soon(self.maker.seek, home)
        await trio.sleep(HEARD_WITHIN_S)

    def _thing(self, batch: str) -> ThingDraft:
        product = Product(name="Brake fluid", gtin=_GTIN, batch=batch, maker=self.maker.key.public)
        return ThingDraft(product=product)

    def _listen(self, home: Villager) -> None:
        """Note when the person of a home is told."""
        book = NoticeStore(None, home.participant.clock)
        tell_of_makers(self.makers[home.name], book, home.participant.clock)
        heard = self.heard

        def hear(_notice: Any) -> None:
            heard.setdefault(home.name, []).append(trio.current_time())

        book.on_added(hear)

    async def _answer(self) -> None:
        home = self.owners[self.dice.choice(sorted(self.owners))]
        makers = self.makers[home.name]
        (concern,) = await makers.concerned.every()
        thing = next(iter(concern.things))
        await makers.answers.give(concern.notice, thing, "Where can I bring it?")

    def _slowest(self, since_s: float, names: set[str]) -> float:
        return max(
            (self.heard[name][0] - since_s for name in names if name in self.heard), default=0
        )

    def _leaks(self) -> Iterator[str]:
        """Yield what the maker's node holds by which an owner could be found."""
        held = set(_plain_in((self.maker.store, self.makers[self.maker.name])))
        text = b"\0".join(one for one in held if isinstance(one, bytes))
        words = "\0".join(one for one in held if isinstance(one, str))
        assert self.maker.key.public in text, "nothing was searched"
        for name, home in self.owners.items():
            key, cell = home.key.public, home.home
            if key in text or key.hex() in words:
                yield f"the key of {name}"
            if name in words or name.encode() in text:
                yield f"the address of {name}"
            for one in (cell, topic_cell(cell)):
                if one in held or cell_text(one) in words or one.to_bytes(8, "big") in text:
                    yield f"the cell of {name}"


_NOT_HELD: Final = ("trio", "builtins.module", "passby.node.lab.simulate", "passby.node.storage")
"""Modules of what leads from one node to everything else: tasks, the network, the ledger."""


def _plain_in(roots: Sequence[object]) -> Iterator[int | str | bytes]:
    """Yield all numbers and texts that objects hold, however deep."""
    seen: set[int] = set()
    waiting = list(roots)
    while waiting:
        one = waiting.pop()
        if isinstance(one, int | str | bytes):
            yield one
            continue
        if id(one) in seen or callable(one) or type(one).__module__.startswith(_NOT_HELD):
            continue
        seen.add(id(one))
        if isinstance(one, dict):
            waiting += [*one.keys(), *one.values()]
        elif isinstance(one, list | tuple | set | frozenset):
            waiting += one
        else:
            waiting += vars(one).values() if hasattr(one, "__dict__") else ()
            slots = (name for kind in type(one).__mro__ for name in getattr(kind, "__slots__", ()))
            waiting += [getattr(one, name) for name in slots if hasattr(one, name)]

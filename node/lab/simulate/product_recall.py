"""The product recall scenario (`passby dev simulate recall`).

Households in several towns own items from one maker. The maker is on another continent and is
connected to a few households that own nothing of the affected batch. Some owners are offline when
the batch is recalled.

The run checks that every owner, and nobody else, is notified. It then searches the maker's store,
and the data reachable from its `MakerContact`, for the key, address or cell of any owner.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

import msgspec
import trio

from passby.geo.cells import cell_at, cell_text, topic_cell
from passby.node.features.items.inventory import Inventory
from passby.node.features.items.standards.item_draft import ThingDraft
from passby.node.features.makers.notifications import tell_of_makers
from passby.node.features.makers.owner_contact import MakerContact
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.lab.simulate.node_cluster import (
    SimulatedCluster,
    SimulatedNode,
    homes,
    neighbours,
    simulate,
)
from passby.node.notifications.notice_store import NoticeStore
from passby.protocol.item_event_payloads import Product
from passby.protocol.maker_notice import MakerNotice, NoticeKind

HEARD_WITHIN_S: Final = 60.0
"""Seconds within which an owner who is online must be notified of a recall."""
_TOWNS, _DEGREE, _MAKER_PEERS = 7, 3, 3
_OFFLINE_SHARE = 0.1
_BATCHES = 200
_COUNT_TIMEOUT_S: Final = 3600.0
_POLL_INTERVAL_S: Final = 10.0
_FAR_AWAY: Final = cell_at(-33.87, 151.21)
_GTIN: Final = "4012345678901"
_YEAR_MS: Final = 365 * 86_400_000


class RecallRun(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one run of the product recall scenario.

    Attributes:
        seed, nodes, things: the random seed, and the numbers of households and items.
        owners: the number of households that own an item of the recalled batch.
        asleep: the number of owners who were offline during the recall.
        slowest_s: the seconds until the last online owner was notified.
        slowest_woken_s: the same for the offline owners, counted from when they came back.
        missed: the number of owners who were notified never or more than once.
        others: the number of notified households that own nothing of the batch.
        counted, homes, off_by: the maker's estimate of the owner count, the number of households in
        that count, and its error margin.
        answers: the number of replies that reached the maker. Exactly one is sent.
        found: descriptions of the owners' identifying data on the maker's node. Should be empty.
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
        """Whether the recall run passed: only owners were notified, in time, and no data leaked.

        One owner's anonymous reply to the recall notice must also have reached the maker.
        """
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
    """Run the product recall scenario with `nodes` households that own `things` items in total."""

    async def story(dice: random.Random) -> RecallRun:
        return await _Recall(nodes, things, seed, dice, note).play()

    return simulate(seed, story)


class _Recall:
    def __init__(
        self, nodes: int, things: int, seed: int, dice: random.Random, note: Callable[[str], None]
    ) -> None:
        self.seed, self.things, self.dice, self.note = seed, things, dice, note
        self.world = MemoryWorld(seed, NetworkFaults((0.005, 0.05)))
        village = SimulatedCluster(self.world, dice, 0)
        cells = homes(nodes, _TOWNS, dice)
        self.homes = [
            SimulatedNode(village, f"household-{number:04}", home=cells[number])
            for number in range(nodes)
        ]
        self.dialled = neighbours(cells, _DEGREE, dice)
        self.maker = SimulatedNode(village, "the-maker", home=_FAR_AWAY)
        self.heard: dict[str, list[float]] = {}
        self.owners: dict[str, SimulatedNode] = {}
        self.makers: dict[str, MakerContact] = {}
        self.owned: dict[str, Inventory] = {}

    async def play(self) -> RecallRun:
        async with trio.open_nursery() as nursery:
            await self._start_nodes(nursery)
            self.note(f"{len(self.homes)} homes have {self.things} things")
            offline = self.dice.sample(
                sorted(self.owners), max(1, round(_OFFLINE_SHARE * len(self.owners)))
            )
            self.world.partition([[name] for name in offline])
            makers, began_s = self.makers[self.maker.name], trio.current_time()
            recall_notice = MakerNotice(
                kind=NoticeKind.RECALL,
                maker="Volt",
                text="It boils too soon.",
                gtin=_GTIN,
                batch="L0",
            )
            notice = await makers.notify(recall_notice, self.maker.participant.clock() + _YEAR_MS)
            await trio.sleep(2 * HEARD_WITHIN_S)
            self.note("those who slept wake")
            self.world.heal()
            woken_s = trio.current_time()
            await trio.sleep(2 * HEARD_WITHIN_S)
            await self._send_reply()
            with trio.move_on_after(_COUNT_TIMEOUT_S):
                while makers.counting.total(notice.id).homes <= len(self.homes):  # noqa: ASYNC110  # time is virtual
                    await trio.sleep(_POLL_INTERVAL_S)
            counted = makers.counting.total(notice.id)
            result = RecallRun(
                seed=self.seed,
                nodes=len(self.homes),
                things=self.things,
                owners=len(self.owners),
                asleep=len(offline),
                slowest_s=self._slowest(began_s, self.owners.keys() - set(offline)),
                slowest_woken_s=self._slowest(woken_s, set(offline)),
                missed=sum(len(self.heard.get(name, ())) != 1 for name in self.owners),
                others=len(self.heard.keys() - self.owners.keys()),
                counted=counted.sum,
                homes=counted.homes,
                off_by=counted.off_by,
                answers=len(makers.answers.got(notice.id)),
                found=list(self._leaks()),
            )
            nursery.cancel_scope.cancel()
        return result

    async def _start_nodes(self, nursery: trio.Nursery) -> None:
        """Start all nodes, distribute the items among the households and connect the nodes."""
        for home in (*self.homes, self.maker):
            await home.start(nursery)
            self.owned[home.name] = things = Inventory(None, home.participant.chains)
            self.makers[home.name] = makers = MakerContact(home.participant, things)
            nursery.start_soon(makers.run)
        item_counts = Counter(self.dice.randrange(len(self.homes)) for _ in range(self.things))
        for number, home in enumerate(self.homes):
            batches = [f"L{self.dice.randrange(_BATCHES)}" for _ in range(item_counts[number])]
            if "L0" in batches:
                self.owners[home.name] = home
            await self.owned[home.name].add([self._item_draft(batch) for batch in batches])
            self._record_notifications(home)
        for home, numbers in zip(self.homes, self.dialled, strict=True):
            for number in numbers:
                nursery.start_soon(home.seek, self.homes[number])
        non_owners = [home for home in self.homes if home.name not in self.owners]
        for home in self.dice.sample(non_owners, min(_MAKER_PEERS, len(non_owners))):
            nursery.start_soon(self.maker.seek, home)
        await trio.sleep(HEARD_WITHIN_S)

    def _item_draft(self, batch: str) -> ThingDraft:
        product = Product(name="Brake fluid", gtin=_GTIN, batch=batch, maker=self.maker.key.public)
        return ThingDraft(product=product)

    def _record_notifications(self, home: SimulatedNode) -> None:
        """Record the time of each notification that a household's user receives."""
        notices = NoticeStore(None, home.participant.clock)
        tell_of_makers(self.makers[home.name], notices, home.participant.clock)
        heard = self.heard

        def on_notice(_notice: Any) -> None:
            heard.setdefault(home.name, []).append(trio.current_time())

        notices.on_added(on_notice)

    async def _send_reply(self) -> None:
        home = self.owners[self.dice.choice(sorted(self.owners))]
        makers = self.makers[home.name]
        (concern,) = await makers.concerned.every()
        item = next(iter(concern.things))
        await makers.answers.give(concern.notice, item, "Where can I return it?")

    def _slowest(self, since_s: float, names: set[str]) -> float:
        return max(
            (self.heard[name][0] - since_s for name in names if name in self.heard), default=0
        )

    def _leaks(self) -> Iterator[str]:
        """Yield a description of each item owner's key, address or location on the maker's node."""
        values = set(_reachable_values((self.maker.store, self.makers[self.maker.name])))
        all_bytes = b"\0".join(value for value in values if isinstance(value, bytes))
        all_text = "\0".join(value for value in values if isinstance(value, str))
        assert self.maker.key.public in all_bytes, "nothing was searched"
        for name, home in self.owners.items():
            key, cell = home.key.public, home.home
            if key in all_bytes or key.hex() in all_text:
                yield f"the key of {name}"
            if name in all_text or name.encode() in all_bytes:
                yield f"the address of {name}"
            for owner_cell in (cell, topic_cell(cell)):
                if (
                    owner_cell in values
                    or cell_text(owner_cell) in all_text
                    or owner_cell.to_bytes(8, "big") in all_bytes
                ):
                    yield f"the cell of {name}"


_SKIPPED_MODULES: Final = (
    "trio",
    "builtins.module",
    "passby.node.lab.simulate",
    "passby.node.storage",
)
"""Modules whose objects the leak search skips, because they lead to other nodes' data.

These are the tasks, the simulated network and the storage layer.
"""


def _reachable_values(roots: Sequence[object]) -> Iterator[int | str | bytes]:
    """Yield every integer, string and bytes value reachable from `roots`.

    Callables and objects from the `_SKIPPED_MODULES` modules are not followed.
    """
    visited: set[int] = set()
    stack = list(roots)
    while stack:
        value = stack.pop()
        if isinstance(value, int | str | bytes):
            yield value
            continue
        if (
            id(value) in visited
            or callable(value)
            or type(value).__module__.startswith(_SKIPPED_MODULES)
        ):
            continue
        visited.add(id(value))
        if isinstance(value, dict):
            stack += [*value.keys(), *value.values()]
        elif isinstance(value, list | tuple | set | frozenset):
            stack += value
        else:
            stack += vars(value).values() if hasattr(value, "__dict__") else ()
            slots = (
                name for kind in type(value).__mro__ for name in getattr(kind, "__slots__", ())
            )
            stack += [getattr(value, name) for name in slots if hasattr(value, name)]

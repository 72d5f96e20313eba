"""Runs one network scenario, from starting the nodes to checking the result.

First all nodes start and connect. Honest nodes then publish offers for `duration_s` seconds, while
nodes crash, the network is partitioned and attackers misbehave. Finally the load stops, the
partitions end and crashed nodes restart. The nodes must then converge within `settle_s` seconds.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from contextlib import suppress
from typing import Final, NamedTuple

import msgspec
import trio

from passby.geo.cells import cell_text, topic_cell
from passby.node.lab.simulate.byzantine_nodes import Forker, GossipFlooder, Withholder
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.lab.simulate.metrics import (
    IN_TIME_S,
    Deliveries,
    Figures,
    Meter,
    NodeFigures,
    TownVerdict,
    Traffic,
    check_properties,
    percentile_ms,
)
from passby.node.lab.simulate.node_cluster import (
    EPOCH_MS,
    SimulatedCluster,
    SimulatedNode,
    hears,
    homes,
    neighbours,
    simulate,
)
from passby.node.lab.simulate.scenario import Scenario, drawn
from passby.protocol.errors import LocalError

LIARS_KNOW: Final = 3
"""Number of honest nodes to which each attacker connects."""
_CONNECTED_WITHIN_S: Final = 120.0
_POLL_INTERVAL_S: Final = 0.25
_CALM_S: Final = 1.0


class SeedRun(msgspec.Struct, frozen=True, kw_only=True):
    """The result of running a network scenario with one seed.

    `scenario` has the fault levels that the seed selected, and `happened` counts the faults that
    occurred.
    """

    seed: int
    scenario: Scenario
    verdict: TownVerdict
    figures: Figures
    happened: dict[str, int]
    nodes: list[NodeFigures]


class _LoadUsage(NamedTuple):
    """Resource use during the load phase. `sent` (bytes) and `messages` are by node name."""

    cpu_s: float
    virtual_s: float
    sent: dict[str, int]
    messages: dict[str, int]


def run(scenario: Scenario, seed: int, note: Callable[[str], None] = lambda _text: None) -> SeedRun:
    """Simulate a scenario and return the result, which is reproducible except for real timings.

    `note` receives progress messages.
    """

    async def story(dice: random.Random) -> SeedRun:
        return await _SimulatedTown(drawn(scenario, dice), seed, dice, note).live()

    return simulate(seed, story)


class _SimulatedTown:
    def __init__(
        self, scenario: Scenario, seed: int, dice: random.Random, note: Callable[[str], None]
    ) -> None:
        self.scenario = scenario
        self.seed = seed
        self.dice = dice
        self.note = note
        self.traffic = Traffic()
        self.deliveries = Deliveries()
        shortest_ms, longest_ms = scenario.delay_ms
        faults = NetworkFaults(
            (shortest_ms / 1000, longest_ms / 1000),
            scenario.loss,
            scenario.duplication,
            scenario.stream_break,
        )
        self.world = MemoryWorld(seed, faults, self.traffic)
        cells = homes(scenario.nodes, scenario.cells, dice)
        self.village = SimulatedCluster(self.world, dice, scenario.nodes, cells)
        self.village.starts = self.deliveries.watch
        self.honest = self.village.villagers
        self.known = {
            villager.name: [self.honest[number] for number in dialled]
            for villager, dialled in zip(
                self.honest, neighbours(cells, scenario.degree, dice), strict=True
            )
        }
        if scenario.followed:
            self._follow()
        for villager in self.honest:
            villager.skew_ms = round(1000 * dice.uniform(-scenario.skew_s, scenario.skew_s))
        self.forkers = [
            Forker(self.village, f"forker{number}", dice.choice(cells))
            for number in range(scenario.forkers)
        ]
        self.withholders = [
            Withholder(self.village, f"withholder{number}", home=dice.choice(cells))
            for number in range(scenario.withholders)
        ]
        self.happened = dict.fromkeys(("crashes", "partitions", "forks", "refused", "lies_sent"), 0)
        self.own: dict[bytes, list[bytes]] = {}
        self._subscribers: dict[int, list[str]] = {}

    # --- Start-up, load and faults ---------------------------------------------------------------

    async def live(self) -> SeedRun:
        startup_meter = Meter()
        async with trio.open_nursery() as nursery:
            await self._start_nodes(nursery)
            start_cpu_s = startup_meter.cpu_s
            self.note(f"{len(self.honest)} nodes are up; entries are being made")
            self.traffic.clear()
            meter = Meter()
            with trio.move_on_after(self.scenario.duration_s):
                async with trio.open_nursery() as load_nursery:
                    load_nursery.start_soon(self._publish_offers, load_nursery)
                    load_nursery.start_soon(self._crash, nursery)
                    load_nursery.start_soon(self._split_network)
                    self._start_attackers(load_nursery, nursery)
            busy = _LoadUsage(
                meter.cpu_s,
                meter.virtual_s,
                self.traffic.bytes.copy(),
                self.traffic.messages.copy(),
            )
            self.note("no more entries; all come to agree")
            self.world.heal()
            for villager in self.honest:
                await self._restart(villager, nursery)
            agreed_after_s = await self._wait_for_convergence()
            verdict = check_properties(self.honest, self._reach, self.own, self._forked())
            result = self._result(verdict, busy, agreed_after_s, meter, start_cpu_s)
            nursery.cancel_scope.cancel()
        return result

    def _follow(self) -> None:
        for villager in self.honest:
            others = [candidate for candidate in self.honest if candidate is not villager]
            for other in self.dice.sample(others, min(self.scenario.followed, len(others))):
                villager.following.add(other.key.public, EPOCH_MS)

    async def _start_nodes(self, nursery: trio.Nursery) -> None:
        everybody = [*self.honest, *self.withholders, *(forker.one for forker in self.forkers)]
        for villager in everybody:
            await villager.start(nursery)
        for villager in everybody[len(self.honest) :]:
            self.known[villager.name] = self._near(villager.home, LIARS_KNOW)
        for villager in everybody:
            self._dial_known(villager, nursery)
        with trio.move_on_after(_CONNECTED_WITHIN_S):
            while not all(map(self._is_connected, everybody)):  # noqa: ASYNC110  # time is virtual
                await trio.sleep(_POLL_INTERVAL_S)
        await trio.sleep(_CALM_S)

    def _is_connected(self, villager: SimulatedNode) -> bool:
        return villager.network.links.keys() >= {peer.name for peer in self.known[villager.name]}

    def _dial_known(self, villager: SimulatedNode, nursery: trio.Nursery) -> None:
        for other in self.known[villager.name]:
            nursery.start_soon(villager.seek, other)

    def _near(self, home: int, count: int) -> list[SimulatedNode]:
        near = [villager for villager in self.honest if topic_cell(villager.home) in hears(home)]
        return self.dice.sample(near, min(count, len(near)))

    async def _publish_offers(self, nursery: trio.Nursery) -> None:
        while True:
            await trio.sleep(self.dice.expovariate(self.scenario.rate_per_s))
            running = [villager for villager in self.honest if villager.is_up]
            if running:
                nursery.start_soon(self._publish_offer, self.dice.choice(running))

    async def _publish_offer(self, villager: SimulatedNode) -> None:
        began_s = trio.current_time()
        # Shield the append, or cancellation could leave an entry that is stored but not tracked.
        with trio.CancelScope(shield=True):
            try:
                entry_id = await villager.offer("a thing")
            except LocalError:
                self.happened["refused"] += 1
                return
        self.own.setdefault(villager.key.public, []).append(entry_id)
        reach = [name for name in self._reach(villager) if name != villager.name]
        self.deliveries.said(entry_id, began_s, reach)

    def _reach(self, villager: SimulatedNode) -> list[str]:
        """Return the names of the honest nodes subscribed to a node's local gossip topic."""
        cell = topic_cell(villager.home)
        if cell not in self._subscribers:
            self._subscribers[cell] = [
                node.name for node in self.honest if cell in hears(node.home)
            ]
        return self._subscribers[cell]

    async def _crash(self, nursery: trio.Nursery) -> None:
        if not self.scenario.crashes_per_min:
            return
        while True:
            await trio.sleep(self.dice.expovariate(self.scenario.crashes_per_min / 60))
            running = [villager for villager in self.honest if villager.is_up]
            if len(running) > 2:
                victim = self.dice.choice(running)
                victim.crash()
                self.happened["crashes"] += 1
                nursery.start_soon(self._restart_later, victim, nursery)

    async def _restart_later(self, villager: SimulatedNode, nursery: trio.Nursery) -> None:
        await trio.sleep(self.dice.uniform(*self.scenario.away_s))
        await self._restart(villager, nursery)

    async def _restart(self, villager: SimulatedNode, nursery: trio.Nursery) -> None:
        if not villager.is_up:
            await villager.start(nursery)
            self._dial_known(villager, nursery)

    async def _split_network(self) -> None:
        """Cause up to `partitions` two-way splits at random moments, each lasting `partition_s`.

        The splits run one after another, so the load phase may end before all have happened.
        """
        began_s, slot_s = (
            trio.current_time(),
            self.scenario.duration_s / max(1, self.scenario.partitions),
        )
        for number in range(self.scenario.partitions):
            due_s = began_s + (number + self.dice.random()) * slot_s
            await trio.sleep_until(max(due_s, trio.current_time()))
            names = [villager.name for villager in self.honest]
            self.dice.shuffle(names)
            split_at = self.dice.randint(1, len(names) - 1)
            self.world.partition([names[:split_at], names[split_at:]])
            self.happened["partitions"] += 1
            await trio.sleep(self.scenario.partition_s)
            self.world.heal()

    def _start_attackers(self, load_nursery: trio.Nursery, nursery: trio.Nursery) -> None:
        for forker in self.forkers:
            load_nursery.start_soon(self._fork, forker, nursery)
        kinds = [("replayer", True)] * self.scenario.replayers
        kinds += [("spammer", False)] * self.scenario.spammers
        for number, (kind, replay) in enumerate(kinds):
            home = self.dice.choice(self.honest).home
            flooder = GossipFlooder(
                self.world, f"{kind}{number}", home, self.scenario.spam_per_s, self.dice
            )
            load_nursery.start_soon(self._run_flooder, flooder, replay)

    # start_soon is positional
    async def _run_flooder(self, flooder: GossipFlooder, replay: bool) -> None:  # noqa: FBT001
        try:
            await flooder.run(
                sorted(hears(flooder.home)), self._near(flooder.home, LIARS_KNOW), replay=replay
            )
        finally:
            self.happened["lies_sent"] += flooder.sent

    async def _fork(self, forker: Forker, nursery: trio.Nursery) -> None:
        await trio.sleep(self.dice.uniform(0, 0.8) * self.scenario.duration_s)
        for _ in range(self.dice.randrange(3)):
            with suppress(LocalError):
                await forker.one.offer("bait")
        with trio.CancelScope(shield=True):
            await forker.fork(nursery, self._near(forker.one.home, LIARS_KNOW))
        self.happened["forks"] += forker.has_forked

    def _forked(self) -> list[SimulatedNode]:
        return [forker.one for forker in self.forkers if forker.has_forked]

    # --- Convergence and results -----------------------------------------------------------------

    async def _wait_for_convergence(self) -> float | None:
        """Return the virtual seconds until consistency checks pass, or None after `settle_s`."""
        began_s = trio.current_time()
        with trio.move_on_after(self.scenario.settle_s):
            while True:
                if not self.deliveries.missing(self.honest):
                    verdict = check_properties(self.honest, self._reach, self.own, self._forked())
                    if verdict.holds:
                        return trio.current_time() - began_s
                await trio.sleep(_POLL_INTERVAL_S)
        return None

    def _result(
        self,
        verdict: TownVerdict,
        busy: _LoadUsage,
        agreed_after_s: float | None,
        meter: Meter,
        start_cpu_s: float,
    ) -> SeedRun:
        cpu_s, virtual_s, sent, messages = busy
        count = len(self.honest)
        node_s = count * virtual_s
        delays = sorted(
            delay_s for villager in self.honest for delay_s in self.deliveries.late_s[villager.name]
        )
        concerned = sum(self.deliveries.concerned.values())
        delivered = len(delays)
        honest_sent = [sent.get(villager.name, 0) for villager in self.honest]
        figures = Figures(
            entries=len(self.deliveries.said_at_s),
            refused=self.happened["refused"],
            concerned=concerned,
            delivery=delivered / concerned if concerned else 1.0,
            in_time=sum(delay_s <= IN_TIME_S for delay_s in delays) / concerned
            if concerned
            else 1.0,
            p50_ms=percentile_ms(delays, 0.5),
            p99_ms=percentile_ms(delays, 0.99),
            longest_ms=percentile_ms(delays, 1),
            bytes_per_node_s=sum(honest_sent) / node_s,
            busiest_bytes_per_s=max(honest_sent) / virtual_s,
            messages_per_node_s=sum(messages.get(villager.name, 0) for villager in self.honest)
            / node_s,
            cpu_ms_per_node_s=1000 * cpu_s / node_s,
            cpu_us_per_delivery=1e6 * cpu_s / concerned if concerned else None,
            percentiles_ms=[percentile_ms(delays, percent / 100) or 0.0 for percent in range(101)],
            agreed_after_s=agreed_after_s,
            busy_s=virtual_s,
            virtual_s=meter.virtual_s,
            real_s=meter.real_s,
            start_cpu_s=start_cpu_s,
        )
        return SeedRun(
            seed=self.seed,
            scenario=self.scenario,
            verdict=verdict,
            figures=figures,
            happened=self.happened,
            nodes=[
                self._node_figures(villager, sent, messages, virtual_s) for villager in self.honest
            ],
        )

    def _node_figures(
        self,
        villager: SimulatedNode,
        sent: dict[str, int],
        messages: dict[str, int],
        virtual_s: float,
    ) -> NodeFigures:
        delays = sorted(self.deliveries.late_s[villager.name])
        return NodeFigures(
            name=villager.name,
            cell=cell_text(topic_cell(villager.home)),
            heard=len(delays),
            p50_ms=percentile_ms(delays, 0.5),
            p99_ms=percentile_ms(delays, 0.99),
            bytes_per_s=sent.get(villager.name, 0) / virtual_s,
            messages_per_s=messages.get(villager.name, 0) / virtual_s,
        )

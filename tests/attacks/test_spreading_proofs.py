"""Misbehaviour seen by one honest node is proven to every node that stores the chain."""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable, Sequence

import pytest
import trio
from tests.attacks.forgeries import genesis, offer
from tests.ledger.authors import Author, replace_stock

from passby.ledger.audit import AuthorScope, audit
from passby.ledger.audit_chain import AuditExit
from passby.ledger.fraud_proof import prove_evidence
from passby.ledger.ingest import SignatureCheck
from passby.ledger.validation_verdicts import Evidence
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.lab.simulate.node_cluster import (
    EPOCH_MS,
    SimulatedCluster,
    SimulatedNode,
    simulate,
)
from passby.protocol.entry import Record
from passby.protocol.errors import RefusedError
from passby.protocol.keys import SigningKey
from passby.protocol.stock_accounting import StockRule

MALLORY = SigningKey(b"mallory" + bytes(25))
SIZE = 9
Story = Callable[[SimulatedCluster, trio.Nursery], Awaitable[None]]


def run_on_line_topology(story: Story, seed: int = 1, weather: NetworkFaults | None = None) -> None:
    """Run a scenario on a network in which the nodes are connected in a line."""

    async def run(dice: random.Random) -> None:
        village = SimulatedCluster(MemoryWorld(seed, weather or NetworkFaults()), dice, SIZE)
        async with trio.open_nursery() as nursery:
            for villager in village.villagers:
                await villager.start(nursery)
            for one, other in zip(village.villagers, village.villagers[1:], strict=False):
                await other.join(one)
            await village.until_converged(60)
            await story(village, nursery)
            nursery.cancel_scope.cancel()

    simulate(seed, run)


async def until(there: Callable[[], bool], within_s: float = 60) -> None:
    """Wait for a condition in virtual time."""
    with trio.fail_after(within_s):
        while not there():  # noqa: ASYNC110  # no event to wait on; virtual time
            await trio.sleep(0.25)


async def deliver(villager: SimulatedNode, records: Sequence[Record]) -> None:
    """Deliver records to one node, as a peer would, and make all nodes follow their author."""
    for other in villager.village.villagers:
        other.following.add(records[0].entry.author, EPOCH_MS)
    await villager.participant.chains.admit(records, SignatureCheck.EACH)


def all_have_seq(villagers: Sequence[SimulatedNode], author: bytes, seq: int) -> bool:
    heads = [villager.participant.chains.head_seq(author) for villager in villagers]
    return min(heads) >= seq


def frozen(villagers: Sequence[SimulatedNode], author: bytes) -> bool:
    return all(villager.participant.chains.is_frozen(author) for villager in villagers)


def evidence(villager: SimulatedNode, author: bytes) -> Evidence:
    """Return a node's evidence against an author, after checking that it yields a proof."""
    (found,) = villager.store.evidence(author)
    assert prove_evidence(found) is not None
    assert audit(villager.store, EPOCH_MS, AuthorScope(author)).exit_code is AuditExit.PROVEN
    return found


@pytest.mark.slow
def test_a_fork_shown_to_two_buyers_is_proven_to_all_nodes() -> None:
    begun = genesis(MALLORY, EPOCH_MS)
    one, other = (offer(MALLORY, begun, EPOCH_MS, name) for name in ("a bike", "the bike"))

    async def scenario(village: SimulatedCluster, _: trio.Nursery) -> None:
        first, *_, last = village.villagers
        first.village.world.partition(
            [
                [one.name for one in village.villagers[:4]],
                [one.name for one in village.villagers[4:]],
            ]
        )
        await deliver(first, [begun, one])
        await deliver(last, [begun, other])
        await until(lambda: all_have_seq(village.villagers, MALLORY.public, 2))
        assert one.entry.id in first.participant.market.offers
        assert other.entry.id in last.participant.market.offers
        village.world.heal()
        for left, right in zip(village.villagers, village.villagers[1:], strict=False):
            await right.join(left)
        await until(lambda: frozen(village.villagers, MALLORY.public))
        for villager in village.villagers:
            found = evidence(villager, MALLORY.public)
            assert {element[0].id for element in found.elements} == {one.entry.id, other.entry.id}
            for lot in (one, other):
                assert lot.entry.id not in villager.participant.market.offers
            held = villager.store.record_at(MALLORY.public, 2)
            assert held is not None
            with pytest.raises(RefusedError, match="signed conflicting records"):
                await villager.participant.trading.trade_service.propose(held.entry.id, 1)

    run_on_line_topology(scenario)


def oversold() -> tuple[Author, str]:
    mallory = Author("mallory")
    mallory.genesis()
    lot = mallory.offer(10)
    reserve = mallory.reserve(lot, 4)
    mallory.note()
    mallory.adjust(lot, 1)
    # The release returns more than was reserved, which takes three entries to prove.
    mallory.release(lot, reserve)
    replace_stock(mallory, -1, remaining=12)
    return mallory, StockRule.ARITHMETIC


def released_twice() -> tuple[Author, str]:
    mallory = Author("mallory")
    mallory.genesis()
    lot = mallory.offer(10)
    reserve = mallory.reserve(lot, 4)
    mallory.release(lot, reserve)
    mallory.release(lot, reserve)
    replace_stock(mallory, -1, reserved=0)
    return mallory, StockRule.RESOLVED


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lie", "elements"), [(oversold, 3), (released_twice, 2)], ids=["overselling", "double release"]
)
def test_a_stock_rule_violation_seen_by_one_node_is_proven_to_all_nodes(
    lie: Callable[[], tuple[Author, str]], elements: int
) -> None:
    mallory, rule = lie()
    honest = len(mallory.records) - 1

    async def scenario(village: SimulatedCluster, _: trio.Nursery) -> None:
        middle = village.villagers[SIZE // 2]
        await deliver(middle, mallory.records[:honest])
        await until(lambda: all_have_seq(village.villagers, mallory.public, honest))
        await deliver(middle, mallory.records)
        await until(lambda: frozen(village.villagers, mallory.public))
        for villager in village.villagers:
            found = evidence(villager, mallory.public)
            assert (found.rule, found.seq, len(found.elements)) == (rule, honest + 1, elements)
            # The invalid entry itself is not stored in any chain.
            assert villager.participant.chains.head_seq(mallory.public) == honest

    run_on_line_topology(scenario)


@pytest.mark.slow
def test_offline_nodes_and_new_nodes_get_the_fork_proof_when_they_connect() -> None:
    mallory = Author("mallory")
    mallory.genesis()
    mallory.note()
    other = mallory.fork(2)
    other.append_entry(201)

    async def scenario(village: SimulatedCluster, nursery: trio.Nursery) -> None:
        first, *_, last = village.villagers
        await deliver(first, mallory.records)
        await until(lambda: all_have_seq(village.villagers, mallory.public, 2))
        # One node has crashed, and another is only disconnected for a while.
        last.crash()
        lost = village.villagers[-2]
        await lost.network.disconnect(village.villagers[-3].network.peer_id)
        await deliver(first, other.records[1:])
        await until(lambda: frozen(village.villagers[:-2], mallory.public))
        await trio.sleep(5)
        assert not lost.participant.chains.is_frozen(mallory.public)
        await lost.join(village.villagers[-3])
        await last.start(nursery)
        await last.join(lost)
        newcomer = SimulatedNode(village, "newcomer")
        newcomer.following.add(mallory.public, EPOCH_MS)
        await newcomer.start(nursery)
        await newcomer.join(first)
        known = [*village.villagers, newcomer]
        # The newcomer receives the proof along with the chain.
        await until(lambda: frozen(known, mallory.public))
        for villager in known:
            evidence(villager, mallory.public)

    run_on_line_topology(scenario)


@pytest.mark.slow
def test_proof_of_an_earlier_fork_moves_the_point_where_all_nodes_freeze_the_chain() -> None:
    mallory = Author("mallory")
    mallory.genesis()
    for _ in range(6):
        mallory.note()
    late, early = mallory.fork(6), mallory.fork(3)
    late.append_entry(201)
    early.append_entry(201)

    async def scenario(village: SimulatedCluster, _: trio.Nursery) -> None:
        first, *_, last = village.villagers
        await deliver(first, mallory.records)
        await until(lambda: all_have_seq(village.villagers, mallory.public, 7))
        await deliver(first, late.records[5:])
        await until(lambda: frozen(village.villagers, mallory.public))
        assert {one.store.frozen()[mallory.public] for one in village.villagers} == {6}
        await deliver(last, early.records[2:])
        await until(
            lambda: all(one.store.frozen() == {mallory.public: 3} for one in village.villagers)
        )

    run_on_line_topology(scenario)


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_every_fork_seen_by_honest_nodes_is_proven_to_all_on_a_lossy_network(
    seed: int,
) -> None:
    async def run(dice: random.Random) -> None:
        weather = NetworkFaults(
            delay_s=(0.005, 0.2), loss=0.1, duplication=0.05, stream_break=0.002
        )
        village = SimulatedCluster(MemoryWorld(seed, weather), dice, 12)
        async with trio.open_nursery() as nursery:
            await village.settle(nursery, degree=2)
            await village.until_converged(120)
            liars: list[tuple[bytes, int]] = []
            for number in range(4):
                liar = Author(f"liar {number}")
                liar.genesis()
                for _ in range(dice.randint(1, 8)):
                    liar.note()
                at = dice.randint(2, len(liar.records))
                other = liar.fork(at)
                for _ in range(dice.randint(1, 3)):
                    other.append_entry(dice.randint(200, 250))
                liars.append((liar.public, at))
                one, two = dice.sample(village.villagers, 2)
                await deliver(one, liar.records)
                if dice.random() < 0.5:
                    await until(lambda liar=liar: all_have_seq(village.villagers, liar.public, 1))
                await deliver(two, other.records)
            await until(lambda: all(frozen(village.villagers, public) for public, _ in liars), 300)
            for villager in village.villagers:
                assert villager.store.frozen() == dict(liars)
                for public, seq in liars:
                    assert evidence(villager, public).seq == seq
            nursery.cancel_scope.cancel()

    simulate(seed, run)

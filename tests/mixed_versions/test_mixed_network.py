"""Two current and two older nodes run for an hour and use every new feature.

Time is virtual, so periodic background tasks run as often as in a real hour. The network is in
memory. test_previous_release.py uses the real one.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from hashlib import sha256
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

import pytest
import trio
from tests.mixed_versions.old_release_import import old_module, old_release_imported
from tests.mixed_versions.old_release_node import CANCELLED_FINDING, MISSING_ENTRIES_FINDING
from tests.mixed_versions.releases import Release

from passby.ledger.audit import audit
from passby.node._wakeups import NetworkChanges
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.node_cluster import SimulatedCluster, simulate
from passby.node.trade import handover

pytestmark = [pytest.mark.slow, pytest.mark.long]

HOUR_S = 3600
PRICE = {"per_amount": 1, "currency": "EUR"}
Node = Any
"""A participant of either version. The attributes used here have the same names in both."""


def fast_hash(code: str, propose: bytes, giver: bytes, holder: bytes) -> bytes:
    """Hash a handover code with SHA-256, because virtual time would race ahead during Argon2id."""
    return sha256(b"\x00".join((code.encode(), propose, giver, holder))).digest()[:16]


async def until(holds: Callable[[], object]) -> None:
    """Wait up to five minutes of virtual time for a condition."""
    with trio.fail_after(300):
        while not holds():  # noqa: ASYNC110 - time is virtual
            await trio.sleep(1)


async def see(trade: bytes, state: str, *nodes: Node) -> None:
    """Wait until all nodes see a trade in a state, and assert that none finds a fault."""

    def is_seen(node: Node) -> bool:
        return bool(node.chains.reader.record(trade) and node.desk.trade(trade).state == state)

    for node in nodes:
        await until(lambda node=node: is_seen(node))
        assert not node.desk.trade(trade).faults


async def agree(taker: Node, lister: Node, lot: bytes, after_s: float) -> bytes:
    """Have a buyer request one piece and the seller accept after a delay. Return the trade id."""
    await until(lambda: lot in taker.market.offers)
    trade: bytes = (await taker.desk.propose(lot, 1, respond_within_s=HOUR_S)).id
    await see(trade, "PROPOSED", lister)
    await trio.sleep(after_s)
    await lister.desk.accept(trade)
    await see(trade, "CONFIRMED", taker, lister)
    return trade


async def finish(taker: Node, lister: Node, trade: bytes) -> None:
    """Complete the handover and the payment."""
    await lister.desk.handover(trade, taker.desk.code(taker.desk.trade(trade)), None)
    await see(trade, "IN_CUSTODY", taker)
    await taker.desk.receive(trade, None)
    await see(trade, "DELIVERED", lister)
    await lister.desk.paid(trade, None)
    await see(trade, "SETTLED", taker, lister)


async def keep_editing_offer(node: Node, lot: bytes, times: int) -> None:
    """Repeatedly edit, pause and resume an offer, waiting a minute before each round."""
    for turn in range(times):
        await trio.sleep(60)
        await node.own_offers.change(lot, {"price": PRICE | {"minor": 100 + turn}})
        await node.own_offers.change(lot, {"name": f"Thing {turn}", "amount": 30 + turn})
        await node.own_offers.pause(lot)
        await trio.sleep(5)
        await node.own_offers.resume(lot)


async def keep_trading(new: Node, old: Node, things: bytes, others: bytes, rounds: int) -> None:
    """Trade in both directions. The new node edits its offer and cancels every second trade."""
    for turn in range(rounds):
        sold = await agree(old, new, new.own_offers.newest(things), 120)
        bought = await agree(new, old, others, 120)
        new.another_day.ask(new.desk.trade(sold), new.clock() + 86_400_000, "Tomorrow?")
        await new.own_offers.change(things, {"price": PRICE | {"minor": 200 + turn}})
        if turn % 2:
            await finish(old, new, sold)
            await finish(new, old, bought)
        else:
            for trade in (sold, bought):
                await new.desk.cancel(trade, "Not today")
                await see(trade, "CANCELLED", new, old)


def test_old_and_new_nodes_do_not_penalise_each_other_during_an_hour_of_new_features(
    first_release: Release, tmp_path: Path
) -> None:
    with (
        old_release_imported(first_release.sources, tmp_path),
        patch.object(handover, "stretch", fast_hash),
        patch.object(old_module("node.codes"), "stretch", fast_hash),
    ):
        simulate(1, an_hour)


async def an_hour(dice: random.Random) -> None:
    world = MemoryWorld(1)
    today = SimulatedCluster(world, dice, 2)
    # The shared network is the current version's, and needs a gate with two more attributes.
    added = {"on_opened": lambda _self, _tell: None, "_changes": NetworkChanges()}
    gate = type("Gate", (old_module("node.gate").Gate,), added)
    before = SimpleNamespace(
        world=SimpleNamespace(node=lambda name: world.node(name, gate())),
        dice=dice,
        starts=lambda _villager: None,
    )
    make = old_module("node.simulate.village").Villager
    villagers: list[Any] = [*today.villagers, make(before, "bo"), make(before, "cas")]
    async with trio.open_nursery() as nursery:
        for at, villager in enumerate(villagers):
            await villager.start(nursery)
            await villager.join(*villagers[:at])
        ann, _ben, bo, _cas = nodes = [villager.participant for villager in villagers]
        since = [villager.network.connected_since() for villager in villagers]
        for node in nodes:
            for other in nodes:
                if other is not node:
                    await node.circle.vouch(other.chains.author, stands=True)
        jam, eggs, plums = [await villagers[at].offer("Thing") for at in (0, 0, 2)]
        async with trio.open_nursery() as busy:
            busy.start_soon(keep_editing_offer, ann, jam, 40)
            busy.start_soon(keep_trading, ann, bo, eggs, plums, 4)
        await trio.sleep(HOUR_S - trio.current_time())
        assert [villager.network.connected_since() for villager in villagers] == since
        for villager in villagers:
            assert villager.network.gate.standing.worst(9, trio.current_time()) == []
            assert villager.heads() == villagers[0].heads()
        now_ms = ann.clock()
        nursery.cancel_scope.cancel()
    assert_clean(villagers[:2], audit, now_ms, 4 * [CANCELLED_FINDING])
    assert_clean(
        villagers[2:], old_module("ledger.audit").audit, now_ms, 4 * [MISSING_ENTRIES_FINDING]
    )


def assert_clean(villagers: list[Any], audits: Any, now_ms: int, findings: list[str]) -> None:
    for villager in villagers:
        report = audits(villager.store, now_ms, signatures=True)
        assert [found.text.partition(",")[0] for found in report.findings] == findings
        assert (report.chains, report.trades) == (4, 8)

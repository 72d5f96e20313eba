"""Back-pressure and priorities on a node that stores entries more slowly than they arrive.

A frame is a sync message that carries ledger entries from a peer.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import pytest
import trio
from tests.ledger.authors import Author
from tests.node.networks import MemoryNetworkFactory
from tests.node.overload import fall_behind, slow_down
from tests.node.street import Household, street
from tests.node.virtual_service import virtual_service

from passby.ledger.entry_drafts import Draft
from passby.ledger.store_sqlite import MemoryStore
from passby.ledger.sync_events import Received
from passby.node.clock import virtual_clock
from passby.node.storage.chains import Chains
from passby.node.storage.limits import BULK_MIN
from passby.node.storage.writer_tasks import Intake
from passby.node.storage.writer_thread import InlineStorage
from passby.node.sync import _backlog
from passby.node.sync.peer_session import IncomingFrames
from passby.protocol.entry import Record, encode_record
from passby.protocol.errors import RemoteError

PAYLOAD = b"\xc5\x0f\xa0" + bytes(4000)
NOTE = Draft(200, payload=PAYLOAD)


def frame(records: Sequence[Record]) -> Received:
    authors = frozenset(record.entry.author for record in records)
    size = sum(record.size for record in records)
    return Received(b"".join(map(encode_record, records)), len(records), size, authors)


def author(name: str, notes: int = 0) -> Author:
    created = Author(name)
    created.genesis()
    for _ in range(notes):
        created.note(PAYLOAD)
    return created


class SlowNode:
    """An overloaded ledger with one offer, on which each transaction takes a second."""

    def __init__(self, nursery: trio.Nursery) -> None:
        self.me = author("me")
        self.offer = self.me.offer(5)
        storage = InlineStorage(MemoryStore(), self.me.public)
        storage.writer.serve([Intake([frame(self.me.records).packed])])
        self.chains = Chains(storage, self.me.key, virtual_clock(self.offer.entry.at_ms), bytes)
        self.transactions = slow_down(self.chains, 1)
        self.backlog = _backlog.SyncBacklog(self.chains.pace)
        self.credit: list[int] = []
        self.scopes: list[trio.CancelScope] = []
        self._nursery = nursery

    def session(self, records: Sequence[Record], per_frame: int = 4) -> IncomingFrames:
        incoming = IncomingFrames(
            self.chains, lambda _, size: self.credit.append(size), _shared=self.backlog
        )
        self.scopes.append(scope := trio.CancelScope())

        async def run() -> None:
            with scope:
                await incoming.run(scope)

        self._nursery.start_soon(run)
        for start in range(0, len(records), per_frame):
            incoming.put(frame(records[start : start + per_frame]))
        return incoming

    def flood(self) -> list[IncomingFrames]:
        return [self.session(author(f"shop {n}", 47).records) for n in range(8)]


@pytest.fixture
async def node(nursery: trio.Nursery) -> SlowNode:
    return SlowNode(nursery)


async def test_a_backlog_is_stored_in_short_transactions_and_reported(
    autojump_clock: object, node: SlowNode
) -> None:
    sessions = node.flood()
    assert (node.backlog.entries, node.backlog.is_behind) == (8 * 48, False)
    await trio.sleep(3)
    assert node.backlog.is_behind
    for session in sessions:
        await session.settled()
    assert node.chains.reader.counts().entries == 2 + 8 * 48
    assert (node.backlog.entries, node.backlog.is_behind, node.backlog.queues) == (0, False, set())
    assert max(sum(task.size for task in tasks) for tasks in node.transactions) < 2 * BULK_MIN
    assert not any(task.is_bulk for tasks in node.transactions for task in tasks)


async def test_a_node_that_recently_had_a_slow_transaction_does_not_use_bulk_ingest(
    autojump_clock: object, node: SlowNode
) -> None:
    await trio.sleep(5)
    shop = author("shop", 50)
    session = node.session(shop.records[:1])
    await session.settled()
    await trio.sleep(100)
    assert not node.chains.pace.is_behind
    session.put(frame(shop.records[1:]))
    await session.settled()
    assert [task.is_bulk for (task,) in node.transactions] == [False, False]
    del node.chains._storage.write  # the disk is fast again
    await trio.sleep(100)
    await node.session(author("ben").records).settled()
    assert not node.backlog.is_overloaded


async def test_an_own_append_joins_the_next_transaction(
    autojump_clock: object, node: SlowNode
) -> None:
    node.flood()
    await trio.sleep(1.5)
    begun = len(node.transactions)
    await node.chains.append(lambda _: [NOTE])
    assert any(task.own for task in node.transactions[begun])


@pytest.mark.parametrize("step", ["request", "acceptance", "unrelated"])
async def test_only_entries_of_the_users_own_trades_skip_ahead_of_the_backlog(
    autojump_clock: object, node: SlowNode, step: str
) -> None:
    ben, shop = author("ben"), author("shop", 80)
    offer = ben.offer(1)
    if step == "acceptance":
        request = node.me.propose(offer)
        await node.chains.take(Intake([frame([request]).packed]))
        last = ben.reserve(offer, 1, request.entry.id)
    else:
        last = ben.propose(node.offer if step == "request" else offer)
    others = node.flood()
    session = node.session([*shop.records[:70], *ben.records[:2], *shop.records[70:80]])
    await trio.sleep(0.5)
    session.put(frame([shop.records[80], last]))
    await trio.sleep(4)
    assert node.chains.head_seq(ben.public) == (0 if step == "unrelated" else 3)
    assert node.chains.head_seq(shop.public) < 70
    for each in (session, *others):
        await each.settled()
    assert (node.chains.head_seq(ben.public), node.chains.head_seq(shop.public)) == (3, 81)
    flood_size = 8 * frame(author("any", 47).records).size
    assert sum(node.credit) == flood_size + frame(ben.records + shop.records).size


async def test_waiting_for_one_chain_to_be_stored_does_not_wait_for_the_rest_of_the_backlog(
    autojump_clock: object, node: SlowNode
) -> None:
    ben = author("ben")
    await node.session(author("shop", 80).records + ben.records).settled(ben.public)
    assert node.chains.head_seq(ben.public) == 1
    assert node.backlog.entries > 40


@pytest.mark.slow
async def test_downloads_use_at_most_two_bulk_transactions_at_once(
    autojump_clock: object, node: SlowNode
) -> None:
    for name in "abc":
        node.session(author(name, 549).records, per_frame=50)
    await trio.sleep(0.5)
    assert [task.is_bulk for tasks in node.transactions for task in tasks] == [True, True]


async def test_closing_a_sync_session_discards_its_queued_entries(
    autojump_clock: object, node: SlowNode
) -> None:
    shop = author("shop", 100)
    session = node.session(shop.records)
    node.scopes[0].cancel()
    await session.settled()
    assert 0 < node.chains.head_seq(shop.public) < 100
    assert not node.backlog.queues


async def test_an_invalid_frame_raises_and_leaves_nothing_queued(
    autojump_clock: object, node: SlowNode
) -> None:
    session = node.session([])
    session.put(Received(b"invalid", 1, 7))
    session.put(frame(author("shop", 40).records))
    with pytest.raises(RemoteError):
        await session.settled()
    assert not node.backlog.queues


async def publish(shop: Household, slow: Household) -> int:
    """Flood the node `slow` with entries until it syncs. Return its peak backlog in bytes."""
    await slow.vouch(shop)
    await trio.sleep(5)
    await shop.participant.append_drafts([NOTE] * 16)  # ends the subscription to a stranger
    await trio.sleep(5)
    slow.participant.replication.counts.repeated = 0
    chains, backlog = slow.participant.chains, slow.participant.replication.backlog
    slow_down(chains, 6)
    sizes = []
    for _ in range(40):
        fall_behind(chains.pace)
        await shop.participant.append_drafts([NOTE] * 3)
        await trio.sleep(0.1)
        sizes.append(backlog.size)
    with trio.fail_after(300):
        while backlog.entries or chains.heads != shop.participant.chains.heads:  # noqa: ASYNC110 - polls
            await trio.sleep(1)
    return max(sizes)


@pytest.mark.slow
async def test_a_slow_node_keeps_its_backlog_bounded_and_catches_up(
    autojump_clock: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_backlog, "BACKLOG_BYTES_MAX", BULK_MIN)
    async with street(MemoryNetworkFactory()) as here:
        assert BULK_MIN <= await publish(*await here.start_connected("shop", "slow")) < 2 * BULK_MIN


@pytest.mark.slow
async def test_queued_entries_are_not_fetched_again_from_another_peer(
    autojump_clock: object,
) -> None:
    async with street(MemoryNetworkFactory()) as here:
        shop, slow, other = await here.start_connected("shop", "slow", "other")
        await other.vouch(shop)
        await publish(shop, slow)
        assert slow.participant.replication.counts.repeated == 0


@pytest.mark.slow
async def test_the_status_reports_a_backlog_until_it_is_stored(
    autojump_clock: object, tmp_path: Path, nursery: trio.Nursery
) -> None:
    async with virtual_service(tmp_path, nursery) as service:
        node, before = service.participant, service.health.status()
        session = IncomingFrames(node.chains, lambda *_: None, _shared=node.replication.backlog)
        session.put(frame(author("shop", 2).records))
        await trio.sleep(5.5)
        status = service.health.status()
        behind = {"is_behind": True, "delay_s": 5, "entries_waiting": 3}
        assert status["sync"] == before["sync"] | behind
        assert any("5 seconds behind" in note for note in status["notes"])
        assert not status["is_read"]
        nursery.start_soon(session.run, trio.CancelScope())
        await session.settled()
        status = service.health.status()
        assert (status["sync"], status["notes"]) == (before["sync"], before["notes"])


async def test_a_trade_partner_does_not_count_as_synced_while_their_entries_are_still_queued(
    autojump_clock: object,
) -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, ben = await here.start_connected("ann", "ben")
        await trio.sleep(5)
        progress = ben.participant._progress
        slow_down(ben.participant.chains, 70)
        await ann.list()
        await trio.sleep(1)
        since_ms = ben.clock()
        here.pass_time(1000)
        assert not progress.has_synced(since_ms, [ann.author])
        await trio.sleep(65)
        assert not progress.has_synced(since_ms, [ann.author])
        await trio.sleep(120)
        assert progress.has_synced(since_ms, [ann.author])


async def test_a_frame_that_arrives_after_its_session_has_closed_leaves_no_backlog(
    autojump_clock, nursery
):
    node = SlowNode(nursery)
    incoming = node.session([])
    node.scopes[0].cancel()
    await trio.sleep(1)
    incoming.put(frame(author("shop", 2).records))
    await trio.sleep(60)
    assert (node.backlog.entries, node.backlog.is_behind) == (0, False)

"""Batching peers' entries and local appends into one transaction, on virtual time.

A frame is a sync message that carries ledger entries from a peer.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

import pytest
import trio
import trio.testing
from tests.ledger.authors import CELL, UNTIL_MS, Author

from passby.ledger.entry_drafts import Change, Draft
from passby.ledger.ingest import SignatureCheck
from passby.ledger.store_sqlite import MemoryStore
from passby.ledger.sync_events import Received
from passby.node.clock import virtual_clock
from passby.node.storage.batching import TICK_MAX_S
from passby.node.storage.chains import Chains
from passby.node.storage.limits import BULK_MIN, TICK_MIN_S
from passby.node.storage.writer_tasks import Intake, ValidatedTask
from passby.node.storage.writer_thread import InlineStorage
from passby.node.sync.peer_session import IncomingFrames
from passby.protocol.entry import Record, encode_record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import DamagedError, LocalError, RefusedError
from passby.protocol.keys import SigningKey

OWN = SigningKey(bytes(range(32)))
GENESIS = Draft(EntryType.GENESIS, facts=(bytes(32),))
NOTE = Draft(EntryType.REQUEST, facts=(CELL, UNTIL_MS), payload=b"\x80")


class CountingStorage(InlineStorage):
    """A storage that counts transactions and can simulate a full disk for given frames."""

    def __init__(self) -> None:
        super().__init__(MemoryStore(), OWN.public)
        self.together: list[int] = []
        self.full_for: set[bytes] = set()
        self.takes_s = 0.0
        self.once_stored: Callable[[], None] = lambda: None

    async def write(self, requests: Sequence[ValidatedTask[Any]]) -> None:
        self.together.append(len(requests))
        await trio.sleep(self.takes_s)
        full = [
            each for each in requests if self.full_for.intersection(getattr(each, "frames", ()))
        ]
        await super().write([each for each in requests if each not in full])
        for each in full:
            each.error = LocalError("The disk is full.")
        self.once_stored()


@pytest.fixture
def storage() -> CountingStorage:
    return CountingStorage()


@pytest.fixture
async def chains(storage: CountingStorage) -> Chains:
    return Chains(storage, OWN, virtual_clock(1_800_000_000_000), bytes)


def frame(name: str) -> tuple[bytes, bytes]:
    author = Author(name)
    author.genesis()
    return author.public, b"".join(map(encode_record, author.records))


async def test_the_first_frame_is_stored_at_once_and_the_next_ones_together(
    storage: CountingStorage, chains: Chains, autojump_clock: trio.testing.MockClock
) -> None:
    heard: list[set[bytes]] = []
    chains.on_heads(lambda authors: heard.append(set(authors)))
    first, *others = [frame(f"author {number}") for number in range(4)]
    await chains.take(Intake([first[1]]))
    assert trio.current_time() == 0
    async with trio.open_nursery() as nursery:
        for _, packed in others:
            nursery.start_soon(chains.take, Intake([packed]))
    assert trio.current_time() == TICK_MIN_S
    assert storage.together == [1, 3]
    # Subscribers are notified once per batch.
    assert heard == [{first[0]}, {author for author, _ in others}]


async def test_frames_that_arrive_while_one_is_queued_join_its_batch(
    storage: CountingStorage, chains: Chains, autojump_clock: trio.testing.MockClock
) -> None:
    heeded: list[int] = []
    inlet = IncomingFrames(chains, lambda _digest, size: heeded.append(size))
    (ada, first), *others = [frame(f"author {number}") for number in range(4)]
    async with trio.open_nursery() as nursery:
        nursery.start_soon(inlet.run, nursery.cancel_scope)
        inlet.put(Received(first, 1, len(first)))
        await inlet.settled()
        for _, packed in others:
            inlet.put(Received(packed, 1, len(packed)))
            await trio.sleep(TICK_MIN_S / 4)
        await inlet.settled()
        assert trio.current_time() == TICK_MIN_S
        nursery.cancel_scope.cancel()
    assert storage.together == [1, 1]
    assert heeded == [len(first), sum(len(packed) for _, packed in others)]
    assert all(chains.head_seq(author) == 1 for author in (ada, *(key for key, _ in others)))


async def test_a_frame_that_hits_a_full_disk_does_not_fail_the_rest_of_its_batch(
    storage: CountingStorage, chains: Chains, autojump_clock: trio.testing.MockClock
) -> None:
    (_, bad), (author, good) = frame("bad"), frame("good")
    storage.full_for.add(bad)
    failed: list[LocalError] = []

    async def fails() -> None:
        try:
            await chains.take(Intake([bad]))
        except LocalError as error:
            failed.append(error)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(fails)
        nursery.start_soon(chains.take, Intake([good]))
    assert len(failed) == 1
    assert chains.head_seq(author) == 1


async def test_cached_chain_heads_update_after_bulk_ingest_and_when_a_stored_entry_arrives_again(
    storage: CountingStorage, chains: Chains, autojump_clock: trio.testing.MockClock
) -> None:
    heard: list[set[bytes]] = []
    chains.on_heads(lambda authors: heard.append(set(authors)))
    ada = Author("ada")
    ada.genesis()
    for _ in range(BULK_MIN // 1000 + 1):
        ada.note(b"\xc5\x03\xe8" + bytes(1000))
    packed = [encode_record(record) for record in ada.records]
    await chains.take(Intake([b"".join(packed[at : at + 50]) for at in range(0, len(packed), 50)]))
    assert chains.head_seq(ada.public) == len(ada.records)
    # As after a crash between the commit and the notification.
    bob, news = frame("bob")
    await storage.write([Intake([news])])
    assert chains.head_seq(bob) == 0
    await chains.take(Intake([news]))
    assert chains.head_seq(bob) == 1
    assert heard == [{ada.public}, {bob}]


async def test_an_unreadable_record_does_not_block_notifications_for_others(
    storage: CountingStorage,
    chains: Chains,
    autojump_clock: trio.testing.MockClock,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    ada = Author("ada")
    ada.genesis()
    wish = ada.request()
    bare = [ada.records[0], Record(wish.entry, None, None)]
    await chains.take(Intake([b"".join(map(encode_record, bare))]))
    read = storage.reader.record

    def damaged(entry_id: bytes) -> Record | None:
        if entry_id == wish.entry.id:
            raise DamagedError("The ledger is damaged.")
        return read(entry_id)

    storage.once_stored = lambda: monkeypatch.setattr(storage.reader, "record", damaged)
    bob, news = frame("bob")
    told: list[bytes] = []
    chains.on_records(lambda records: told.extend(record.entry.author for record in records))
    async with trio.open_nursery() as nursery:
        nursery.start_soon(chains.take, Intake([encode_record(wish)]))
        nursery.start_soon(chains.take, Intake([news]))
    assert told == [bob]
    assert chains.head_seq(bob) == 1


async def test_the_batch_interval_grows_if_storing_a_batch_takes_longer_than_the_interval(
    storage: CountingStorage, chains: Chains, autojump_clock: trio.testing.MockClock
) -> None:
    storage.takes_s = 1.0
    frames = [frame(f"author {number}")[1] for number in range(30)]

    async def receive_frame(at: int) -> None:
        await trio.sleep(at * 0.1)
        await chains.take(Intake([frames[at]]))

    async with trio.open_nursery() as nursery:
        for at in range(len(frames)):
            nursery.start_soon(receive_frame, at)
    assert TICK_MIN_S < chains.pace.tick_s <= TICK_MAX_S
    assert sum(storage.together) == len(frames)
    assert max(storage.together) > 5


async def test_own_entries_share_a_transaction_with_peers_entries(
    storage: CountingStorage, chains: Chains, autojump_clock: trio.testing.MockClock
) -> None:
    await chains.say(lambda _: [GENESIS])
    author, packed = frame("ada")
    heard: list[set[bytes]] = []
    chains.on_heads(lambda authors: heard.append(set(authors)))
    said: list[int] = []

    async def append_note() -> None:
        (record,) = await chains.say(lambda _: [NOTE])
        said.append(record.entry.seq)

    async with trio.open_nursery() as nursery:
        for _ in range(3):
            nursery.start_soon(append_note)
        nursery.start_soon(chains.take, Intake([packed]))
    assert sorted(said) == [2, 3, 4]
    assert storage.together == [1, 4]
    assert heard == [{OWN.public, author}]


async def test_a_refused_own_entry_does_not_fail_the_rest_of_its_batch(
    storage: CountingStorage, chains: Chains, autojump_clock: trio.testing.MockClock
) -> None:
    await chains.say(lambda _: [GENESIS])
    oversold = Draft(EntryType.ADJUST, refs=(bytes(32),), move=Change(7, 100))

    async def refused() -> None:
        with pytest.raises(RefusedError):
            await chains.say(lambda _: [oversold])

    async with trio.open_nursery() as nursery:
        nursery.start_soon(refused)
        nursery.start_soon(chains.say, lambda _: [NOTE])
    assert chains.head_seq(OWN.public) == 2


async def test_an_append_that_is_cancelled_while_queued_is_still_written(
    storage: CountingStorage, chains: Chains, autojump_clock: trio.testing.MockClock
) -> None:
    await chains.say(lambda _: [GENESIS])
    author, packed = frame("ada")
    async with trio.open_nursery() as nursery:
        nursery.start_soon(chains.take, Intake([packed]))
        with trio.move_on_after(TICK_MIN_S / 2):
            await chains.say(lambda _: [NOTE])
    assert chains.head_seq(OWN.public) == 2
    assert chains.head_seq(author) == 1


async def test_an_erased_payload_stays_erased_when_its_chain_is_synced_again(
    storage: CountingStorage, chains: Chains, autojump_clock: trio.testing.MockClock
) -> None:
    ada = Author("ada")
    ada.genesis()
    wish = ada.request(payload=b"\x81\xa4text\xa5a bed")
    await chains.admit(ada.records, SignatureCheck.EACH)
    await chains.erase(wish.entry.id)
    await chains.forget([ada.public])
    told: list[Record] = []
    chains.on_records(told.extend)
    await chains.take(Intake([b"".join(map(encode_record, ada.records))]))
    assert [record.entry.id for record in told] == [record.entry.id for record in ada.records]
    assert told[1].payload is None

"""Records served from the cache equal those in the ledger."""

from __future__ import annotations

import pytest
import trio
import trio.testing
from tests.ledger.authors import Author
from tests.node.overload import fall_behind
from tests.node.street import HOME

from passby.ledger.frame_ingest import AffectedRecords
from passby.ledger.ingest import SignatureCheck
from passby.ledger.store_sqlite import MemoryStore
from passby.node.clock import virtual_clock
from passby.node.market.indexing_backlog import BOOKS_LATEST_S
from passby.node.market.limits import BOOKS_REST_S
from passby.node.market.market import Market
from passby.node.storage.callbacks import RECENT_BYTES_MAX, RecentRecords
from passby.node.storage.chains import Chains
from passby.node.storage.writer_tasks import Intake
from passby.node.storage.writer_thread import InlineStorage
from passby.protocol.entry import Record, encode_record, parse_entry
from passby.protocol.keys import SIGNATURE_BYTES, SigningKey
from passby.protocol.payloads import Offer, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

OWN = SigningKey(bytes(range(32)))
PUMP = Offer(
    name="Pump", category="tools/pump", unit=Unit.PIECE, price=Price(200, 1, "EUR"), cell=HOME
)


def chain(name: str, notes: int) -> list[Record]:
    author = Author(name)
    author.genesis()
    for _ in range(notes):
        author.note(b"\xa2hi")
    return author.records


@pytest.fixture
async def chains() -> Chains:
    storage = InlineStorage(MemoryStore(), OWN.public)
    return Chains(storage, OWN, virtual_clock(1_800_000_000_000), bytes)


async def ingest(chains: Chains, *records: Record) -> None:
    await chains.take(Intake([b"".join(map(encode_record, records))]))


async def test_recent_records_from_the_cache_equal_the_ledgers(chains: Chains) -> None:
    records = chain("ada", 5)
    ada = records[0].entry.author
    await ingest(chains, *records[:3])
    await ingest(chains, *records[3:])
    for from_seq in range(1, 7):
        recent = chains.recent.packed(ada, from_seq, 6, 10_000)
        assert recent == chains.reader.packed_run(ada, from_seq, 6, 10_000)
        assert len(recent) == 7 - from_seq
    # Only runs that end at the head are served, because inner signatures are unverified.
    assert chains.recent.packed(ada, 1, 5, 10_000) == []
    assert chains.recent.packed(ada, 1, 6, 300) == []


async def test_an_erased_payload_is_not_served(chains: Chains) -> None:
    records = chain("ada", 2)
    await ingest(chains, *records)
    last = records[-1].entry
    await chains.erase(last.id)
    (packed,) = chains.packed_run(last.author, 3, 3, 10_000)
    assert packed == encode_record(Record(last))


async def test_an_erased_payload_that_a_peer_sends_again_is_neither_emitted_nor_served(
    chains: Chains,
) -> None:
    records = chain("ada", 1)
    last = records[-1]
    await ingest(chains, *records)
    await chains.erase(last.entry.id)
    await chains.forget([last.entry.author])
    told: list[Record] = []
    chains.on_records(told.extend)
    await ingest(chains, records[0], Record(last.entry), last)
    assert [record.payload for record in told] == [records[0].payload, None]
    (packed,) = chains.packed_run(last.entry.author, 2, 2, 10_000)
    assert packed == encode_record(Record(last.entry))


async def test_bulk_ingest_waiting_for_the_order_books_resumes_once_they_catch_up_or_shut_down(
    chains: Chains, monkeypatch: pytest.MonkeyPatch, autojump_clock: trio.testing.MockClock
) -> None:
    monkeypatch.setattr("passby.node.market.market.STALE_MAX", 20)
    market = Market(chains, chains.now_ms, HOME)
    gone_on: list[int] = []

    async def notify_bulk_ingest(number: int) -> None:
        await market._on_bulk_ingest(
            AffectedRecords(lots=[(bytes(32), 50 * number + at) for at in range(50)])
        )
        gone_on.append(number)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(market.run)
        await trio.testing.wait_all_tasks_blocked()
        for number in (1, 2, 3):
            nursery.start_soon(notify_bulk_ingest, number)
        await trio.sleep(1)
        assert sorted(gone_on) == [1, 2, 3]
        assert market.is_whole
        nursery.cancel_scope.cancel()
    await notify_bulk_ingest(4)


@pytest.mark.parametrize("at_once", [False, True])
async def test_a_late_payload_with_a_bad_signature_does_not_replace_the_entrys_valid_signature(
    chains: Chains, at_once: bool
) -> None:
    records = chain("ada", 1)
    last = records[-1]
    garbled = parse_entry(bytes(SIGNATURE_BYTES) + last.entry.raw[SIGNATURE_BYTES:])
    later = Record(garbled, last.salt, last.payload)
    if at_once:
        await ingest(chains, records[0], Record(last.entry), later)
    else:
        await ingest(chains, records[0], Record(last.entry))
        await chains.admit([later], SignatureCheck.EACH)
    (packed,) = chains.packed_run(last.entry.author, 2, 2, 10_000)
    assert packed == encode_record(last)


def test_the_least_recently_active_chains_are_evicted() -> None:
    recent = RecentRecords()
    payload = b"\xc5\x0f\xa0" + bytes(4000)
    authors = [Author(f"author {number}") for number in range(RECENT_BYTES_MAX // 4000 + 10)]
    for author in authors:
        author.genesis()
        recent.take(author.note(payload))
    assert recent._size <= RECENT_BYTES_MAX
    assert recent.packed(authors[0].public, 2, 2, 10_000) == []
    assert len(recent.packed(authors[-1].public, 2, 2, 10_000)) == 1


async def test_order_books_update_within_a_deadline_on_an_overloaded_node(
    chains: Chains, autojump_clock: trio.testing.MockClock
) -> None:
    market = Market(chains, chains.now_ms, HOME)
    ada, bob = Author("ada"), Author("bob")
    for author in (ada, bob):
        author.genesis()
    ada.offer(10, payload=encode_payload(PUMP))
    async with trio.open_nursery() as nursery:
        nursery.start_soon(market.run)
        await trio.testing.wait_all_tasks_blocked()
        await ingest(chains, *ada.records)
        fall_behind(chains.pace)
        lot = ada.offer(5, payload=encode_payload(PUMP))
        await ingest(chains, lot)
        while lot.entry.id not in market.offers:
            # The load never ends.
            fall_behind(chains.pace)
            await ingest(chains, bob.note())
            assert trio.current_time() < 2 * BOOKS_LATEST_S
        nursery.cancel_scope.cancel()


async def test_order_books_update_once_an_overloaded_node_has_caught_up(
    chains: Chains, autojump_clock: trio.testing.MockClock
) -> None:
    market = Market(chains, chains.now_ms, HOME)
    listed: list[bytes] = []
    market.on_lot(lambda lot: listed.append(lot.id))
    ada = Author("ada")
    ada.genesis()
    lots = [ada.offer(10, payload=encode_payload(PUMP)) for _ in range(3)]
    moved = ada.adjust(lots[0], -4)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(market.run)
        await trio.testing.wait_all_tasks_blocked()
        fall_behind(chains.pace)
        await ingest(chains, *ada.records)
        assert (len(market.offers), market.is_whole) == (0, False)
        # A listing that was erased in the meantime is not shown.
        await chains.erase(lots[2].entry.id)
        await trio.sleep(2 * BOOKS_REST_S)
        assert market.is_whole
        nursery.cancel_scope.cancel()
    assert listed == [lot.entry.id for lot in lots[:2]]
    assert moved.entry.seq == chains.head_seq(ada.public)
    assert [lot.remaining for lot in market.offers] == [6, 10]

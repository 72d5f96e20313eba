"""Order books restored from a snapshot catch up with everything that happened since."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest
import trio
from hypothesis import given, settings
from hypothesis import strategies as st
from tests.examples import examples
from tests.ledger.authors import NOW_MS, UNTIL_MS, Author
from tests.node.overload import fall_behind
from tests.node.street import BRAKE_FLUID
from trio.testing import MockClock

from passby.geo.book_lots import BookLot, Side
from passby.geo.cells import cell_at, topic_cell
from passby.geo.order_book import Book
from passby.ledger.ingest import SignatureCheck
from passby.ledger.store_sqlite import MemoryStore, SqliteStore
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.node.market import book_snapshot
from passby.node.market.limits import BOOKS_REST_S
from passby.node.market.market import Market
from passby.node.storage.chains import Chains
from passby.node.storage.writer_thread import InlineStorage
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.keys import SigningKey
from passby.protocol.payloads import Offer, Request, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

HERE = cell_at(52.375, 4.884, 8)
ME = SigningKey(bytes(32))
SOON_MS = NOW_MS + 1_000_000


def open_market(store: SqliteStore, clock: Callable[[], int]) -> tuple[Chains, Market]:
    """Open the chains and the market as a starting node does."""
    chains = Chains(InlineStorage(store, ME.public), ME, clock, bytes)
    return chains, Market(chains, clock, HERE)


class History:
    """Generates random ledger events by three authors, and feeds them to one node."""

    def __init__(self, store: SqliteStore, data: st.DataObject) -> None:
        self.store = store
        self.draw = data.draw
        self.now_ms = NOW_MS
        self.authors = [Author(name) for name in ("ada", "bob", "cyd")]
        self.lots: list[tuple[Author, Record]] = []
        self.reserves: list[tuple[Author, Record, Record]] = []
        self.placed: list[Record] = []
        self.chains, self.market = self.node()

    def node(self) -> tuple[Chains, Market]:
        """Open another node on the same store."""
        return open_market(self.store, lambda: self.now_ms)

    async def receive(self, *records: Record) -> None:
        await self.chains.admit(records, SignatureCheck.EACH)

    async def step(self) -> None:
        """Apply one random event that is currently possible."""
        author = self.draw(st.sampled_from(self.authors))
        if not author.records:
            await self.receive(author.genesis())
            return
        often = [self.list, self.list, self.ask, self.reserve, self.release, self.close]
        rarely = [self.withdraw, self.erase, self.forget, self.fork, self.pass_time, self.adjust]
        rarely += [self.fall_behind]
        await self.draw(st.sampled_from(often + rarely))(author)

    async def list(self, author: Author) -> None:
        name, until_ms = (
            self.draw(st.sampled_from("abc")),
            self.draw(st.sampled_from([SOON_MS, UNTIL_MS])),
        )
        payload = encode_payload(
            Offer(
                name=name, category=f"goods/{name}", unit=Unit.PIECE, price=Price(5, 1, "EUR"),
                cell=HERE, gtin=self.draw(st.sampled_from([None, "4006381333931"])),
                radius_m=self.draw(st.sampled_from([None, 0, 50_000])),
            )
        )  # fmt: skip
        # A listing whose payload has not arrived yet cannot be shown.
        lot = author.offer(10, until_ms=until_ms, payload=payload, cell=topic_cell(HERE))
        self.lots.append((author, lot))
        self.placed.append(lot)
        bare = Record(lot.entry) if self.draw(st.booleans()) else lot
        await self.receive(bare)
        if bare is not lot and self.draw(st.booleans()):
            await self.receive(lot)

    async def ask(self, author: Author) -> None:
        payload = encode_payload(
            Request(
                name="wish", category="goods/a", unit=Unit.PIECE, amount=3,
                price=Price(9, 1, "EUR"), cell=HERE,
            )
        )  # fmt: skip
        wish = author.request(payload=payload, cell=topic_cell(HERE))
        self.placed.append(wish)
        await self.receive(wish)

    def own(self, author: Author) -> list[Record]:
        return [lot for by, lot in self.lots if by is author and author._lots[lot.entry.seq][1]]

    async def reserve(self, author: Author) -> None:
        if lots := self.own(author):
            lot = self.draw(st.sampled_from(lots))
            held = author.reserve(lot, self.draw(st.integers(1, author._lots[lot.entry.seq][1])))
            self.reserves.append((author, lot, held))
            await self.receive(held)

    async def release(self, author: Author) -> None:
        held = [each for each in self.reserves if each[0] is author]
        if held:
            found = self.draw(st.sampled_from(held))
            self.reserves.remove(found)
            await self.receive(author.release(found[1], found[2]))

    async def adjust(self, author: Author) -> None:
        if lots := self.own(author):
            await self.receive(author.adjust(self.draw(st.sampled_from(lots)), -1))

    async def close(self, author: Author) -> None:
        free = [lot for lot in self.own(author) if not author._lots[lot.entry.seq][2]]
        if free:
            lot = self.draw(st.sampled_from(free))
            await self.receive(author.close(lot))
            self.lots.remove((author, lot))

    async def withdraw(self, author: Author) -> None:
        wishes = [
            wish.entry
            for wish in self.placed
            if wish.entry.author == author.public and wish.entry.body.type == EntryType.REQUEST
        ]
        if wishes:
            wish = self.draw(st.sampled_from(wishes))
            await self.receive(
                author.append_entry(EntryType.WITHDRAW, refs=(wish.id,), facts=(wish.seq,))
            )

    async def erase(self, author: Author) -> None:
        if own := [each for each in self.placed if each.entry.author == author.public]:
            await self.chains.erase(self.draw(st.sampled_from(own)).entry.id)

    async def forget(self, author: Author) -> None:
        if self.draw(st.integers(0, 3)) == 0:
            await self.chains.forget([author.public])
            if self.draw(st.booleans()):
                await self.receive(*author.records)

    async def fork(self, author: Author) -> None:
        if len(author.records) > 2 and self.draw(st.integers(0, 5)) == 0:
            await self.receive(author.fork(len(author.records)).note())

    async def pass_time(self, _: Author) -> None:
        self.now_ms += self.draw(st.sampled_from([0, 2_000_000]))

    async def fall_behind(self, _: Author) -> None:
        """Make the node too busy to process new entries immediately."""
        fall_behind(self.chains.pace)

    def copied(self) -> tuple[Book, Book]:
        """Return a snapshot of the current order books."""
        step, (offers, requests) = self.draw(st.integers(1, 4)), self.books(self.market)
        return tuple(  # type: ignore[return-value]  # two of two
            Book.unpack(book.side, {n: p for part in book.copied(step) for n, p in part.items()})
            for book in (offers, requests)
        )

    @staticmethod
    def books(market: Market) -> tuple[Book, Book]:
        return market.offers, market.requests


async def loaded_contents(market: Market) -> list[dict[bytes, BookLot]]:
    """Return the contents of a running market's order books once they are fully loaded."""
    with trio.fail_after(60):
        while not market.is_whole:  # noqa: ASYNC110  # virtual time, or a moment
            await trio.sleep(BOOKS_REST_S / 100)
    return [{lot.id: lot for lot in book} for book in History.books(market)]


async def contents_after_start(market: Market) -> list[dict[bytes, BookLot]]:
    """Run the market until its order books are loaded, and return their contents."""
    async with trio.open_nursery() as nursery:
        nursery.start_soon(market.run)
        found = await loaded_contents(market)
        nursery.cancel_scope.cancel()
    return found


@contextmanager
def memory() -> Iterator[SqliteStore]:
    yield MemoryStore()


@contextmanager
def sqlite() -> Iterator[SqliteStore]:
    with TemporaryDirectory() as folder:
        store = SqliteStore(Path(folder) / "passby.db")
        try:
            yield store
        finally:
            store.close()


async def check_random_history(store: SqliteStore, data: st.DataObject) -> None:
    """Apply random events, then assert that live, rebuilt and snapshot-restored books agree."""
    history = History(store, data)
    before, after = data.draw(st.integers(0, 15)), data.draw(st.integers(0, 15))
    async with trio.open_nursery() as nursery:
        nursery.start_soon(history.market.run)
        for _ in range(before):
            await history.step()
        books = history.copied()
        for _ in range(after):
            await history.step()
        heard = await loaded_contents(history.market)
        nursery.cancel_scope.cancel()
    read = await contents_after_start(history.node()[1])
    adopting = history.node()[1]
    adopting.adopt(*books)
    assert await contents_after_start(adopting) == read
    # The node that saw every event agrees, except for listings with no stock left.
    assert read == [
        {id_: lot for id_, lot in book.items() if lot.remaining and lot.until_ms > history.now_ms}
        for book in heard
    ]


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("opened", [memory, sqlite])
@settings(max_examples=examples(60), deadline=None)
@given(data=st.data())
def test_books_restored_from_any_snapshot_equal_books_rebuilt_from_the_ledger(
    opened: Callable[[], Any], data: st.DataObject
) -> None:
    with opened() as store:
        trio.run(check_random_history, store, data, clock=MockClock(autojump_threshold=0))


@pytest.mark.long
@pytest.mark.e2e
def test_a_killed_node_restarts_with_its_open_listings(tmp_path: Path) -> None:
    (port,) = free_ports(1)
    node = LocalNode(tmp_path / "ada", "ada", f"{HERE:x}", port, NOW_MS)

    def list_one(name: str) -> str:
        (done,) = node.post("/v1/lots", {"lots": [BRAKE_FLUID | {"name": name}]})["results"]
        lot: str = done["id"]
        return lot

    def shown() -> set[str]:
        return {each["id"] for each in node.get("/v1/book", limit=1000)["lots"]}

    def search(typed: str) -> set[str]:
        return {each["id"] for each in node.get("/v1/book", text=typed, limit=1000)["lots"]}

    try:
        node.start()
        node.wait_until_up()
        kept, closed, erased = (
            list_one("kept lamp"),
            list_one("closed lamp"),
            list_one("erased lamp"),
        )
        assert node.stop() == 0
        assert node.home.books_path.exists()
        before = node.home.books_path.read_bytes()
        node.start()
        node.wait_until_up()
        wait_for("the book", lambda: shown() == {kept, closed, erased} or None)
        node.post(f"/v1/lots/{closed}/close")
        added = list_one("added lamp")
        node.kill()
        assert node.home.books_path.read_bytes() == before
        node.start()
        node.wait_until_up()
        wait_for("the book", lambda: shown() == {kept, added, erased} or None)
        wait_for("the words", lambda: search("lamp") == {kept, added, erased} or None)
        # Erased listings must not remain in the snapshot either.
        node.post(f"/v1/ledger/entries/{erased}/erase")
        assert not node.home.books_path.exists()
        node.kill()
        node.start()
        node.wait_until_up()
        wait_for("the book", lambda: shown() == {kept, added} or None)
    finally:
        node.stop()


async def test_a_snapshot_from_another_ledger_is_corrected_to_match_this_one(
    tmp_path: Path,
) -> None:
    _, market = open_market(MemoryStore(), lambda: NOW_MS)
    path = tmp_path / "books.npz"
    strange = Book(Side.OFFER), Book(Side.REQUEST)
    for number in range(10):
        strange[0].insert(
            BookLot(
                side=Side.OFFER, id=number.to_bytes(32, "big"), author=b"a" * 32, at_ms=NOW_MS,
                until_ms=UNTIL_MS, category="goods", unit=Unit.PIECE, remaining=1,
                price=Price(1, 1, "EUR"), cell=HERE,
            )
        )  # fmt: skip
    await book_snapshot.save_snapshot(path, strange)
    found = book_snapshot.load_snapshot(path)
    assert found is not None
    assert len(found[0]) == 10
    market.adopt(*found)
    assert await contents_after_start(market) == [{}, {}]

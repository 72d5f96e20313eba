"""Order book snapshots, which are saved on shutdown and loaded at the next start."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import trio
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from tests.examples import examples

from passby.geo.book_lots import BookLot, Side
from passby.geo.cells import cell_at
from passby.geo.order_book import Book
from passby.node.market import book_snapshot
from passby.protocol.price import Price
from passby.protocol.units import Unit

HOME = cell_at(52.375, 4.884, 8)


def lot(side: Side, number: int) -> BookLot:
    return BookLot(
        side=side,
        id=number.to_bytes(32, "big"),
        author=b"a" * 32,
        at_ms=1_750_000_000_000,
        until_ms=1_760_000_000_000,
        category="fluids/brake-fluid",
        unit=Unit.MILLILITRE,
        remaining=500,
        price=Price(800, 500, "EUR"),
        cell=HOME,
    )


def books() -> tuple[Book, Book]:
    made = Book(Side.OFFER), Book(Side.REQUEST)
    for book in made:
        for number in range(100):
            book.insert(lot(book.side, number))
    return made


@pytest.fixture
def saved_snapshot(tmp_path: Path) -> Path:
    """Save a snapshot of 100 offers and 100 requests, and return its path."""
    path = tmp_path / "books.npz"
    trio.run(book_snapshot.save_snapshot, path, books())
    return path


def test_a_snapshot_round_trips(saved_snapshot: Path) -> None:
    found = book_snapshot.load_snapshot(saved_snapshot)
    assert found is not None
    assert [list(book) for book in found] == [list(book) for book in books()]


async def test_a_snapshot_saved_while_listings_change_contains_only_intact_listings(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(book_snapshot, "SHELF_STEP", 10)
    made = books()

    async def change_listings() -> None:
        for number in range(100):
            made[0].remove(lot(Side.OFFER, number).id)
            made[0].insert(lot(Side.OFFER, 1_000 + number))
            await trio.lowlevel.checkpoint()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(change_listings)
        await book_snapshot.save_snapshot(tmp_path / "books.npz", made)
    found = book_snapshot.load_snapshot(tmp_path / "books.npz")
    assert found is not None
    ever = {one.id: one for one in (*books()[0], *made[0])}
    assert all(ever[one.id] == one for one in found[0])
    assert list(found[1]) == list(made[1])


def test_loading_a_snapshot_does_not_delete_it(saved_snapshot: Path) -> None:
    assert book_snapshot.load_snapshot(saved_snapshot) is not None
    assert book_snapshot.load_snapshot(saved_snapshot) is not None


@pytest.mark.parametrize("at", [0.0, 0.1, 0.3, 0.5, 0.7, 0.9, 0.99])
def test_a_damaged_snapshot_is_ignored_and_deleted(saved_snapshot: Path, at: float) -> None:
    raw = bytearray(saved_snapshot.read_bytes())
    place = int(at * len(raw))
    raw[place : place + 200] = bytes(byte ^ 0x5A for byte in raw[place : place + 200])
    saved_snapshot.write_bytes(raw)
    assert book_snapshot.load_snapshot(saved_snapshot) is None
    assert not saved_snapshot.exists()


@settings(max_examples=examples(60), suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(data=st.data())
def test_random_damage_never_raises(saved_snapshot: Path, data: st.DataObject) -> None:
    raw = bytearray(saved_snapshot.read_bytes()) if saved_snapshot.exists() else bytearray(b"gone")
    for _ in range(data.draw(st.integers(1, 4))):
        raw[data.draw(st.integers(0, len(raw) - 1))] ^= 1 << data.draw(st.integers(0, 7))
    damaged = saved_snapshot.with_name("damaged.npz")
    damaged.write_bytes(raw)
    found = book_snapshot.load_snapshot(damaged)
    assert found is None or [len(book) for book in found] == [100, 100]


def test_a_snapshot_with_another_zip_compression_method_is_ignored(saved_snapshot: Path) -> None:
    whole = saved_snapshot.read_bytes()
    entry = whole.index(b"PK\x01\x02")
    for packing in (8, 9, 12, 14, 93, 99):
        raw = bytearray(whole)
        raw[entry + 10] = packing
        saved_snapshot.write_bytes(raw)
        assert book_snapshot.load_snapshot(saved_snapshot) is None


def test_a_truncated_snapshot_is_ignored(saved_snapshot: Path) -> None:
    saved_snapshot.write_bytes(saved_snapshot.read_bytes()[:-500])
    assert book_snapshot.load_snapshot(saved_snapshot) is None


def test_only_the_owner_can_read_a_snapshot(saved_snapshot: Path) -> None:
    assert saved_snapshot.stat().st_mode & 0o777 == 0o600


def test_a_failed_write_keeps_the_previous_snapshot(
    saved_snapshot: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: Any) -> None:
        raise OSError(28, "No space left on device")

    before = saved_snapshot.read_bytes()
    monkeypatch.setattr(book_snapshot, "_write", fail)
    trio.run(book_snapshot.save_snapshot, saved_snapshot, books())
    assert saved_snapshot.read_bytes() == before
    assert list(saved_snapshot.parent.iterdir()) == [saved_snapshot]


def test_a_snapshot_in_another_format_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    parts = {name: part for each in Book(Side.OFFER).copied(10) for name, part in each.items()}
    monkeypatch.setattr("passby.geo.order_book._FORM", b"another")
    with pytest.raises(ValueError, match="another form"):
        Book.unpack(Side.OFFER, parts)


def test_a_snapshot_made_with_another_lexicon_version_is_ignored(tmp_path: Path) -> None:
    path = tmp_path / "books.npz"
    trio.run(book_snapshot.save_snapshot, path, books(), "older lexicon")
    assert book_snapshot.load_snapshot(path, "older lexicon") is not None
    assert book_snapshot.load_snapshot(path, "current lexicon") is None


async def test_a_constantly_changing_order_book_is_saved_once_an_hour(
    tmp_path: Path, autojump_clock: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    saved_minutes, made = [], books()

    async def save(path: Path, *_: object) -> None:  # a thread would let the clock jump
        path.touch()  # noqa: ASYNC240
        saved_minutes.append(trio.current_time() // 60)

    def changed_books() -> tuple[Book, Book]:
        made[0].insert(lot(Side.OFFER, len(made[0])))
        made[0].insert(lot(Side.OFFER, len(made[0])))
        return made

    monkeypatch.setattr(book_snapshot, "SHELF_CHANGED_MIN", 1)
    monkeypatch.setattr(book_snapshot, "save_snapshot", save)
    with trio.move_on_after(150 * 60):
        await book_snapshot.save_periodically(tmp_path / "books.npz", changed_books)
    assert saved_minutes == [1, 61, 121]

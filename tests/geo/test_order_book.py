"""The order book agrees with a plain dict under inserts, fills, removals and expiry."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule
from tests.examples import examples
from tests.geo.listing_builders import (
    DAY_MS,
    GTINS,
    HOME,
    HOUR_MS,
    NOW_MS,
    amounts,
    hash_of,
    lots,
    mostly,
    offer,
    places,
    request,
    times,
)

from passby.geo import order_book as book_module
from passby.geo.book_columns import InternTable, SlotById, SlotsByKey
from passby.geo.book_index import EVERYTHING, gtin_label, subtree_label
from passby.geo.book_lots import BookLot, Side
from passby.geo.categories import includes_category
from passby.geo.cells import distance_m, parent_at, resolution_of, spread_m
from passby.geo.limits import DEFAULT_RADIUS_M
from passby.geo.match import Match, fit, matches_for_offer, matches_for_request
from passby.geo.order_book import Book, PutResult

TRUST = {hash_of("author1"): 0.5, hash_of("author2"): 1.0, hash_of("nobody here"): 0.3}
NUMBERS = st.integers(0, 25)
AROUND = {
    "a town": (52.375, 4.884),
    "the pole": (90.0, 0.0),
    "the antimeridian": (-17.0, 180.0),
    "a pentagon": (39.1, 122.3),
}


def other(side: Side) -> Side:
    return Side.REQUEST if side == Side.OFFER else Side.OFFER


def naive(lots_open: dict[bytes, BookLot], asker: BookLot, now_ms: int) -> list[Match]:
    """Return all matches, best first, by a linear scan."""
    found = []
    for one in lots_open.values():
        pair = (one, asker) if asker.side == Side.REQUEST else (asker, one)
        got = fit(*pair, now_ms, judging=asker.side, trust=TRUST.get(one.author, 0.0))
        if isinstance(got, Match):
            found.append((-got.points, one.id, got))
    return [got for _, _, got in sorted(found, key=lambda item: item[:2])]


class BookAgainstDict(RuleBasedStateMachine):
    """A state machine that applies each operation to an order book and a dict, and compares."""

    @initialize(side=st.sampled_from(Side), around=st.sampled_from(sorted(AROUND)))
    def start(self, side: Side, around: str) -> None:
        self.book = Book(side)
        self.model: dict[bytes, BookLot] = {}
        self.side = side
        self.where = places(*AROUND[around])

    @rule(data=st.data(), count=st.integers(1, 8))
    def insert_listings(self, data: st.DataObject, count: int) -> None:
        for _ in range(count):
            lot = data.draw(lots(self.side, NUMBERS, self.where))
            put = self.book.insert(lot)
            assert put == (PutResult.REPLACED if lot.id in self.model else PutResult.ADDED)
            self.model[lot.id] = lot

    @rule(number=NUMBERS, remaining=amounts | st.just(0))
    def fill(self, number: int, remaining: int) -> None:
        lot_id = hash_of(f"{self.side}{number}")
        assert self.book.set_remaining(lot_id, remaining) == (lot_id in self.model)
        if lot_id in self.model:
            self.model[lot_id] = msgspec.structs.replace(self.model[lot_id], remaining=remaining)

    @rule(number=NUMBERS)
    def remove(self, number: int) -> None:
        lot_id = hash_of(f"{self.side}{number}")
        assert self.book.remove(lot_id) == (self.model.pop(lot_id, None) is not None)

    @rule()
    def snapshot_and_restore(self) -> None:
        self.book = Book.unpack(
            self.side, dict(p for part in self.book.copied(3) for p in part.items())
        )

    @rule(data=st.data(), step=st.integers(1, 5))
    def change_during_snapshot(self, data: st.DataObject, step: int) -> None:
        parts: dict[str, Any] = {}
        for part in self.book.copied(step):
            parts |= part
            # Once the snapshot is complete, no listing is added. Only remaining amounts change, or
            # listings end.
            match data.draw(st.integers("form" in part, 3)):
                case 0:
                    self.insert_listings(data, 2)
                case 1:
                    self.remove(data.draw(NUMBERS))
                case 2:
                    self.fill(data.draw(NUMBERS), data.draw(amounts))
                case _:
                    self.expire(data.draw(times))
        self.book = Book.unpack(self.side, parts)
        # Reconciling the restored book with the open listings returns those that it lacks.
        opened = [(lot_id, lot_id, lot.remaining) for lot_id, lot in self.model.items()]
        for lot_id in self.book.agree(opened):
            self.book.insert(self.model[lot_id])

    @rule(now_ms=times)
    def expire(self, now_ms: int) -> None:
        due = {lot_id for lot_id, lot in self.model.items() if lot.until_ms < now_ms}
        assert set(self.book.expire(now_ms)) == due
        self.model = {lot_id: lot for lot_id, lot in self.model.items() if lot_id not in due}

    @rule(data=st.data(), now_ms=mostly(st.just(NOW_MS), times), limit=st.integers(1, 10))
    def ask(self, data: st.DataObject, now_ms: int, limit: int) -> None:
        asker = data.draw(lots(other(self.side), NUMBERS, self.where))
        ask = matches_for_request if asker.side == Side.REQUEST else matches_for_offer
        got = ask(self.book, asker, now_ms, limit, trust=TRUST)
        assert got == naive(self.model, asker, now_ms)[:limit]

    @invariant()
    def book_equals_model(self) -> None:
        assert len(self.book) == len(self.model)
        assert {lot.id: lot for lot in self.book} == self.model
        for lot_id, lot in self.model.items():
            assert lot_id in self.book
            assert self.book.get(lot_id) == lot


TestTheBookAgreesWithADict = pytest.mark.slow(BookAgainstDict.TestCase)
TestTheBookAgreesWithADict.settings = settings(max_examples=examples(25), stateful_step_count=20)


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("around", sorted(AROUND))
@given(data=st.data())
@settings(max_examples=examples(40))
def test_every_listing_within_the_radius_is_found(around: str, data: st.DataObject) -> None:
    where = places(*AROUND[around])
    book = Book(Side.OFFER)
    put_in = data.draw(st.lists(lots(Side.OFFER, NUMBERS, where), max_size=12, unique_by=by_id))
    for lot in put_in:
        book.insert(lot)
    cell, radius_m = data.draw(where), data.draw(st.sampled_from([0, 1_000, 20_000, 10**7]))
    category = data.draw(st.sampled_from(["fluids", "fluids/brake", "food"]))
    slots = book.near([subtree_label(category), gtin_label(GTINS[0])], cell, radius_m)
    found = book.ids_at(slots)
    assert len(found) == len(set(found))
    for lot in put_in:
        labelled = includes_category(category, lot.category) or lot.gtin == GTINS[0]
        reach_m = max(DEFAULT_RADIUS_M if lot.radius_m is None else lot.radius_m, radius_m)
        reach_m += spread_m(cell) + spread_m(lot.cell)
        if labelled and distance_m(cell, lot.cell) <= reach_m:
            assert lot.id in found
        if not labelled:
            assert lot.id not in found


def by_id(lot: BookLot) -> bytes:
    return lot.id


def test_a_wildcard_query_finds_a_nearby_listing_at_a_small_and_a_huge_radius() -> None:
    for book, lot in ((Book(Side.OFFER), offer()), (Book(Side.REQUEST), request())):
        book.insert(lot)
        for radius_m in (1_000, 10**7):
            assert book.ids_at(book.near([EVERYTHING], HOME, radius_m)) == [lot.id]


def test_lookup_by_author_excludes_removed_listings() -> None:
    book = Book(Side.OFFER)
    mine, gone, theirs = (offer(name, author=bytes([name < "t"]) * 32) for name in ("a", "b", "t"))
    for lot in (mine, gone, theirs):
        book.insert(lot)
    book.remove(gone.id)
    assert book.by(mine.author) == [mine]
    assert book.by(bytes([7]) * 32) == []


def test_a_listing_removed_while_a_snapshot_is_taken_is_absent_from_the_restored_book() -> None:
    book = Book(Side.REQUEST)
    for name in ("stays", "goes"):
        book.insert(request(name, gtin=GTINS[0]))
    copied = book.copied(2)
    parts = dict(next(copied))
    book.remove(request("goes").id)
    for part in copied:
        parts |= part
    back = Book.unpack(Side.REQUEST, parts)
    # The radius is large enough to force a full scan instead of a lookup by cell.
    found = back.ids_at(back.near([gtin_label(GTINS[0])], parent_at(HOME, 0), 10**7))
    assert found == [request("stays").id]


@pytest.mark.slow
@given(st.lists(st.tuples(places(), st.sampled_from([5, 6, 7, 8, 9]), st.integers(0, 5))), places())
def test_the_book_finds_exactly_the_authors_who_have_a_listing_inside_a_given_cell(
    listed: list[tuple[int, int, int]], around: int
) -> None:
    book = Book(Side.OFFER)
    told = []
    for number, (place, resolution, who) in enumerate(listed):
        cell, author = parent_at(place, resolution), hash_of(str(who))
        book.insert(offer(f"lot {number}", cell=cell, author=author))
        told.append((cell, author))
    for level in (5, 6, 7, 8):
        at = parent_at(around, level)
        within = {
            author
            for cell, author in told
            if resolution_of(cell) >= resolution_of(at) and parent_at(cell, resolution_of(at)) == at
        }
        assert book.authors_within(at) == within


def test_the_slot_of_a_removed_listing_is_reused() -> None:
    book = Book(Side.OFFER)
    for round_ in range(5):
        for number in range(100):
            book.insert(offer(f"{round_} {number}"))
        for number in range(100):
            assert book.remove(hash_of(f"{round_} {number}"))
    assert len(book) == 0
    assert book._high == 100
    assert len(book._buckets) == len(book._due) == len(book.authors) == len(book._labels) == 0


def test_a_full_book_refuses_new_listings_but_still_replaces_existing_ones(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(book_module, "BOOK_LOTS_MAX", 2)
    book = Book(Side.OFFER)
    assert [book.insert(offer(name)) for name in "ab"] == [PutResult.ADDED, PutResult.ADDED]
    assert book.insert(offer("c")) == PutResult.FULL
    assert book.insert(offer("a", remaining=7)) == PutResult.REPLACED
    assert {lot.id: lot.remaining for lot in book} == {hash_of("a"): 7, hash_of("b"): 500}


def test_a_listing_is_open_through_its_last_millisecond() -> None:
    book = Book(Side.OFFER)
    book.insert(offer(until_ms=NOW_MS))
    assert book.expire(NOW_MS) == []
    assert book.expire(NOW_MS + 1) == [hash_of("offer")]
    assert book.expire(NOW_MS + HOUR_MS) == []


def test_a_sold_out_listing_matches_again_when_stock_returns() -> None:
    book = Book(Side.OFFER)
    book.insert(offer())
    book.set_remaining(hash_of("offer"), 0)
    assert matches_for_request(book, request(), NOW_MS, 5) == []
    book.set_remaining(hash_of("offer"), 250)
    [match] = matches_for_request(book, request(), NOW_MS, 5)
    assert match.amount == 250


def test_listing_timestamps_beyond_the_year_2106_are_stored_exactly() -> None:
    book = Book(Side.OFFER)
    far = 2**48
    lot = offer(until_ms=far, best_before_ms=far, at_ms=far - DAY_MS)
    book.insert(lot)
    assert book.get(lot.id) == lot
    assert book.expire(far) == []
    assert book.expire(far + 1) == [lot.id]


@given(st.lists(st.tuples(st.integers(0, 40), st.booleans()), max_size=300))
def test_the_id_index_agrees_with_a_dict_after_inserts_and_removals(
    steps: list[tuple[int, bool]],
) -> None:
    ids, model = SlotById(), dict[bytes, int]()
    for number, put in steps:
        lot_id = hash_of(str(number))
        if put and lot_id not in model:
            ids.put(lot_id, number)
            model[lot_id] = number
        elif not put and lot_id in model:
            ids.drop(lot_id)
            del model[lot_id]
        assert len(ids) == len(model)
    for number in range(41):
        lot_id = hash_of(str(number))
        assert ids.find(lot_id) == model.get(lot_id, -1)
    assert all(ids.id_of(slot) == lot_id for lot_id, slot in model.items())


@given(st.lists(st.tuples(st.integers(0, 3), st.integers(0, 9)), max_size=100))
def test_the_index_of_slots_by_key_agrees_with_a_set_after_adds_and_removals(
    steps: list[tuple[int, int]],
) -> None:
    buckets, model = SlotsByKey(), set[tuple[int, int]]()
    for key, slot in steps:
        if (key, slot) in model:
            buckets.remove(key, slot)
        else:
            buckets.add(key, slot)
        model ^= {(key, slot)}
    for key in range(4):
        held = {slot for at, slot in model if at == key}
        assert sorted(buckets.gather([key]).tolist()) == sorted(held)
        assert (key in buckets) == bool(held)


def test_an_interned_string_keeps_its_id_until_its_last_reference_is_released() -> None:
    words: InternTable[str] = InternTable()
    number = words.hold("eur")
    assert words.hold("eur") == words.find("eur") == number
    words.let_go(number)
    assert words.find("eur") == number
    words.let_go(number)
    assert words.find("eur") == 0
    assert words.hold("usd") == number


@pytest.mark.parametrize("given_", [{"gtin": GTINS[2]}, {"category": "food"}, {"radius_m": 10**7}])
def test_a_request_with_a_very_wide_radius_still_finds_the_offer(given_: dict[str, Any]) -> None:
    book = Book(Side.OFFER)
    book.insert(offer(**given_))
    near = request(**given_ | {"radius_m": 1_000})
    wide = request(**given_ | {"radius_m": 20_000_000})
    assert matches_for_request(book, near, NOW_MS, 5)
    assert matches_for_request(book, wide, NOW_MS, 5)

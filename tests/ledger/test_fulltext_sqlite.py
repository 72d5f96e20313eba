"""The full-text index of listings."""

from __future__ import annotations

import sqlite3
from contextlib import closing, suppress
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.ledger.fulltext_sqlite import (
    TEXT_QUERY_MAX,
    LotText,
    TextIndex,
    contains_words,
    full_text_query,
)
from passby.protocol.errors import LocalError

OFFER, REQUEST = 0, 1
HERE, THERE = 0x881F1D4887FFFFF, 0x881F1D4A95FFFFF


def listing_text(
    number: int, name: str, *, side: int = OFFER, cell: int = HERE, text: str = ""
) -> LotText:
    return LotText(
        number.to_bytes(32, "big"), side, cell, name, "Bosch", "fluids/brake-fluid", text
    )


@pytest.fixture
def index() -> TextIndex:
    made = TextIndex(None)
    made.put(
        [
            listing_text(1, "Bremsflüssigkeit DOT 4"),
            listing_text(2, "Brake fluid, DOT-4, half a quart"),
            listing_text(3, "Straßenkarte", text="Besides: 'brake' \"fluid\""),
            listing_text(4, "Brake fluid", side=REQUEST),
        ]
    )
    return made


def found(index: TextIndex, typed: str, side: int = OFFER) -> set[int]:
    hits = index.find(side, typed, 100)
    return {int.from_bytes(lot, "big") for lot in index.ids_of(hits.numbers).values()}


@pytest.mark.parametrize(
    ("typed", "lots"),
    [
        ("bremsflüssigkeit dot 4", {1}),
        ("4 DOT", {1, 2}),
        ("BREMSFLUSSIGKEIT", {1}),
        ("bremsflu\u0308ssig", {1}),
        ("brem dot", set()),
        ("dot brem", {1}),
        ("dot-4", {1, 2}),
        ("strassen", {3}),
        ("bosch", {1, 2, 3}),
        ("fluids", {1, 2, 3}),
        ("brake quart", {2}),
        ("brake NOT quart", set()),
        ("nothing of the kind", set()),
        ("\N{FULLWIDTH LATIN CAPITAL LETTER D}OT 4", {1, 2}),
    ],
)
def test_words_are_found_in_any_order_whatever_their_case_and_accents(
    index: TextIndex, typed: str, lots: set[int]
) -> None:
    assert found(index, typed) == lots


def test_offers_and_requests_are_searched_separately(index: TextIndex) -> None:
    assert found(index, "brake", REQUEST) == {4}


def test_a_match_in_the_name_ranks_above_one_in_the_description(index: TextIndex) -> None:
    name, text = index.find(OFFER, "quart", 10), index.find(OFFER, "besides", 10)
    assert name.scores[0] > text.scores[0]


@pytest.mark.parametrize(
    "typed",
    ["", " ", '"', '""', "'", "*", "^", "(", "brake AND", "NEAR(a b)", "-", "a:b", "name:", "{}",
     "\0", "a\0b", "\ud800", "_", "&", "+", "brake & fluid", '"*', "x" * 10_000, "a " * 5_000,
     "\u0301", "👍"],
)  # fmt: skip
def test_query_syntax_characters_cause_no_error(index: TextIndex, typed: str) -> None:
    assert found(index, typed) <= {1, 2, 3}


@given(st.text(alphabet=st.characters(), max_size=60))
def test_arbitrary_text_can_be_indexed_and_searched(typed: str) -> None:
    index = TextIndex(None)
    index.put([listing_text(1, typed or "?")])
    index.find(OFFER, typed, 10)
    query = full_text_query(typed)
    assert query is None or len(query) <= 20 * TEXT_QUERY_MAX
    index.close()


@given(
    st.lists(st.text(st.sampled_from("abcäßé1"), min_size=1, max_size=6), min_size=1, max_size=5)
)
def test_a_listing_is_found_by_the_words_of_its_name_or_a_prefix(words: list[str]) -> None:
    index = TextIndex(None)
    index.put([listing_text(1, " ".join(words))])
    assert found(index, " ".join(reversed(words))) == {1}
    assert found(index, words[-1][:1]) == {1}
    index.close()


def test_a_standalone_symbol_is_treated_as_a_separator(index: TextIndex) -> None:
    assert found(index, "brake & fluid") == found(index, "brake fluid") == {1, 2, 3}
    assert found(index, "quart & dot") == {2}


def test_indexing_a_listing_twice_stores_it_once_and_dropping_it_removes_it(
    index: TextIndex,
) -> None:
    index.put([listing_text(2, "Brake fluid"), listing_text(2, "Brake fluid")])
    assert found(index, "quart") == {2}
    index.drop([listing_text(2, "").id, bytes(32)])
    assert found(index, "quart") == set()
    assert len(index.ids()) == 3 * 32


def test_a_result_over_the_limit_is_marked_as_truncated(index: TextIndex) -> None:
    assert index.find(OFFER, "bosch", 2).is_cut
    assert not index.find(OFFER, "bosch", 3).is_cut


def test_a_search_can_be_restricted_to_one_cell(index: TextIndex) -> None:
    index.put([listing_text(8, "Brake pads", cell=THERE)])
    (number,) = index.find_at(OFFER, "brake", THERE, 10)
    assert index.ids_of([number, number + 1]) == {number: listing_text(8, "").id}
    assert index.find(OFFER, "pads", 10).cells == [THERE]
    assert index.find_at(OFFER, "brake", 1, 10) == []


def test_the_index_survives_a_restart(tmp_path: Path) -> None:
    path = tmp_path / "words.db"
    index = TextIndex(path)
    index.put([listing_text(1, "Brake fluid")])
    index.close()
    index = TextIndex(path)
    index.put([listing_text(2, "Brake pads", cell=THERE)])
    assert found(index, "brake") == {1, 2}
    index.close()


def test_wiping_a_listing_leaves_none_of_its_words_in_the_file(tmp_path: Path) -> None:
    path = tmp_path / "words.db"
    index = TextIndex(path)
    index.put([listing_text(1, "Unforgettable"), listing_text(2, "Harmless")])
    index.put([listing_text(3, "Unspeakable")])
    index.drop([listing_text(3, "").id])
    index.drop([listing_text(1, "").id, listing_text(3, "").id], wiped=True)
    for file in tmp_path.iterdir():
        raw = file.read_bytes()
        assert b"forgettable" not in raw
        assert b"speakable" not in raw
    assert found(index, "harmless") == {2}
    index.close()


@pytest.mark.parametrize(
    "raw", [b"no database at all" * 100, b"", b"SQLite format 3\0" + bytes(4000)]
)
def test_an_invalid_index_file_is_recreated(tmp_path: Path, raw: bytes) -> None:
    path = tmp_path / "words.db"
    path.write_bytes(raw)
    index = TextIndex(path)
    index.put([listing_text(1, "Brake fluid")])
    assert found(index, "brake") == {1}
    index.close()


@pytest.mark.parametrize("part", [0.2, 0.4, 0.6, 0.8, 0.95])
def test_a_corrupt_index_raises_only_local_errors_and_works_after_clearing(
    tmp_path: Path, part: float
) -> None:
    path = tmp_path / "words.db"
    index = TextIndex(path)
    index.put([listing_text(number, f"Brake fluid {number}") for number in range(2_000)])
    index.close()
    raw = bytearray(path.read_bytes())
    at = int(part * len(raw))
    raw[at : at + 20_000] = b"\x5a" * len(raw[at : at + 20_000])
    path.write_bytes(raw)
    index = TextIndex(path)
    with suppress(LocalError):
        index.find(OFFER, "brake", 3_000)
        index.put([listing_text(5_000, "Brake")])
        index.drop([listing_text(7, "").id], wiped=True)
    index.clear()
    index.put([listing_text(1, "Brake fluid")])
    assert found(index, "brake") == {1}
    index.close()


@pytest.mark.parametrize(
    ("text", "wanted", "speaks"),
    [
        ("Bicycle pump, blue", "bicycle pump", True),
        ("Bicycle pumps", "Pump", True),
        ("Apple", "apples", True),
        ("Duck eggs", "bread", False),
        ("Brake fluid DOT 4", "brake fluid DOT 5", False),
        ("Go board", "Gopher", False),
        ("Straßenkarte", "strassenkarte", True),
        ("anything", "", True),
    ],
)
def test_a_text_matches_if_it_contains_all_the_wanted_words(
    text: str, wanted: str, speaks: bool
) -> None:
    assert contains_words(text, wanted) is speaks


def test_an_index_with_an_older_format_version_is_emptied_for_rebuilding(tmp_path: Path) -> None:
    path = tmp_path / "words.db"
    with closing(TextIndex(path)) as index:
        index.put([LotText(b"1", 0, 1, "木製の椅子", "", "other", "")])
    with closing(sqlite3.connect(path)) as db:
        db.execute("PRAGMA user_version=2")
    with closing(TextIndex(path)) as index:
        assert index.ids() == b""

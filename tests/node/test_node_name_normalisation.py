"""Name variants compare as equal in offers, items, saved searches, people and places."""

from __future__ import annotations

import sqlite3
import unicodedata
from contextlib import closing
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street

from passby.geo.book_lots import Side
from passby.geo.lexicon.classify import shipped_names
from passby.geo.lexicon.stemming import stem, words
from passby.geo.places.geocode import find_place
from passby.geo.places.reverse_geocode import fold
from passby.geo.product_kinds import kind_of
from passby.ledger.fulltext_sqlite import LotText, TextIndex, contains_words
from passby.node.api.fuzzy_name_matching import plain_words
from passby.node.features.saved_searches.owned_vehicles_and_devices import words_of
from passby.node.parsing.word_table_loader import folded_words
from passby.protocol.errors import RefusedError
from passby.protocol.text_folding import folded

SAME = [
    ("Łódź", "lodz"),
    ("Søren", "SOREN"),
    ("Đorđe", "dorde"),
    ("STRAẞE", "strasse"),
    ("Maßband", "MASSBAND"),
    ("Iş\u0131k", "ISIK"),
    ("İzmir", "izmir"),
    ("Œuf", "oeuf"),
    ("Þórður", "thordur"),
    ("Crème brûlée", "creme brulee"),
    (unicodedata.normalize("NFD", "Kühlschrank"), "kühlschrank"),
    ("Kühl\u00adschrank", "kuhlschrank"),
    ("\uff2c\uff25\uff27\uff2f", "lego"),
    (unicodedata.normalize("NFD", "서울"), "서울"),
    ("ΚΑΦΈΣ", "καφες"),
]


def lot(name: str) -> LotText:
    return LotText(b"1" * 32, 0, 1, name, "", "other", "")


@pytest.mark.parametrize(("one", "other"), SAME + [(other, one) for one, other in SAME])
def test_two_spellings_of_a_name_match_everywhere(one: str, other: str) -> None:
    for compared in (folded, fold, plain_words, words_of, folded_words):
        assert compared(one) == compared(other)
    assert list(map(stem, words(one))) == list(map(stem, words(other)))
    assert len({kind_of(Side.OFFER, name, "other", shipped_names()) for name in (one, other)}) == 1
    assert contains_words(one, other)
    with closing(TextIndex(None)) as index:
        index.put([lot(one)])
        assert index.find(0, other, 5).numbers


@pytest.mark.parametrize(("one", "other"), [("ガス", "カス"), ("ข้าว", "ขาว"), ("कम", "काम")])
def test_name_folding_preserves_diacritics_that_distinguish_japanese_thai_or_hindi_words(
    one: str, other: str
) -> None:
    assert folded(one) != folded(other)


@given(st.text())
def test_folding_is_idempotent_and_ignores_unicode_composition(text: str) -> None:
    assert folded(folded(text)) == folded(text) == folded(unicodedata.normalize("NFD", text))


def test_an_index_built_with_older_folding_rules_is_rebuilt(tmp_path: Path) -> None:
    with closing(TextIndex(tmp_path / "words")) as index:
        index.put([lot("Søren")])
    with closing(sqlite3.connect(tmp_path / "words")) as before:
        before.executescript("UPDATE words0 SET name = 'søren'; PRAGMA user_version=1")
    with closing(TextIndex(tmp_path / "words")) as index:
        assert not index.ids()  # so the node reindexes its listings from the ledger
        index.put([lot("Søren")])
        assert index.find(0, "Søren", 5).numbers


async def test_a_person_is_found_without_accents_unless_another_name_matches_exactly() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        homes = await lane.start_connected("Søren", "Zoë", "Zoe")
        names, keys = homes[0].participant.names, [one.author for one in homes]
        await eventually(lambda: all(map(names.of, keys)))
        assert [names.find(typed, keys) for typed in ("SOREN", "zoe\u0308", "zoe")] == keys
        with pytest.raises(RefusedError, match="2 people"):
            names.find("Zoé", keys)


@pytest.mark.slow
def test_a_village_abroad_is_found_without_its_accents() -> None:
    assert find_place("Glogoczow", (52.375, 4.884)).name.startswith("Głogoczów")

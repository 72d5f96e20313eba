"""The product-name lexicon works the same when memory-mapped, and frees its in-memory tables."""

import gc
import tracemalloc
from pathlib import Path

import pytest

from passby.geo.lexicon.classify import Lexicon, listed_text
from passby.geo.lexicon.name_index import NameIndex, read_lines
from passby.geo.lexicon.title_matcher import TitleMatcher
from passby.node.market._mapped_lexicon import map_tables

NAMES = ("step ladder", "Bohrmaschiene", "échelle", "Säge", "old hamer, rusty", "梯子", "")


def tools() -> Lexicon:
    text = listed_text("tools").strip()
    index = NameIndex([line.thing for line in read_lines(text, "tools")], text)
    return Lexicon((TitleMatcher(index, frozenset()),), {})


def results(lexicon: Lexicon) -> list[object]:
    return [(lexicon.classification(name), lexicon.narrower(name)) for name in NAMES]


@pytest.mark.slow
def test_mapping_frees_the_tables_and_changes_no_result(tmp_path: Path) -> None:
    expected = results(tools())
    tracemalloc.start()
    try:
        lexicon = tools()
        gc.collect()
        before, _ = tracemalloc.get_traced_memory()
        map_tables(lexicon, tmp_path)
        after, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert after < before / 4
    assert results(lexicon) == expected
    assert not list(tmp_path.iterdir())


def test_the_lexicon_still_works_if_the_file_cannot_be_written(tmp_path: Path) -> None:
    lexicon = tools()
    map_tables(lexicon, tmp_path / "missing")
    assert results(lexicon) == results(tools())

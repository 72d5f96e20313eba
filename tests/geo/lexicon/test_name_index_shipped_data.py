"""Consistency of the built-in lexicon."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from importlib.resources import files

import pytest

from passby.geo.lexicon.name_index import LANGUAGES, ThingLine, read_lines
from passby.geo.lexicon.stemming import StemmedNames, stem, words

_FOLDER = files("passby.geo.lexicon")
SHARED_MAX = 0.03
"""The share of names that may denote two product types: "pan" is both a pot and a bread."""


def _lines() -> Iterator[ThingLine]:
    for file in (_FOLDER / "things").iterdir():
        yield from read_lines(file.read_text("utf-8"), file.name.removesuffix(".txt"))


def test_every_line_parses_and_defines_a_unique_product() -> None:
    things = [line.thing for line in _lines()]
    assert len(things) > 5_000
    assert len(set(things)) == len(things), {one for one in things if things.count(one) > 1}
    assert all(line.ways[0] and len(line.ways) == len(LANGUAGES) for line in _lines())


@pytest.mark.slow
def test_few_names_are_shared_by_two_products() -> None:
    owners = defaultdict(set)
    for line in _lines():
        for language, ways in zip(LANGUAGES, line.ways, strict=True):
            for way in ways:
                owners[language, way.lower()].add(line.thing)
    shared = {way: things for way, things in owners.items() if len(things) > 1}
    assert len(shared) < SHARED_MAX * len(owners), shared


@pytest.mark.parametrize("table", ["alike", "borders", "makers"])
def test_products_referenced_by_other_tables_are_in_the_lexicon(table: str) -> None:
    things = {line.thing for line in _lines()}
    for line in (_FOLDER / f"data/{table}.txt").read_text("utf-8").splitlines():
        if not line.startswith("#"):
            assert {word for word in line.split() if "/" in word} <= things


@pytest.mark.slow
def test_stemming_all_lexicon_names_in_bulk_equals_stemming_each_word() -> None:
    names = [way for line in _lines() for ways in line.ways for way in ways]
    spelt = StemmedNames.of("\n".join(names))
    assert spelt.written.split("\n") == [" ".join(words(name)) for name in names]
    assert spelt.stems.split("\n") == [" ".join(map(stem, words(name))) for name in names]

"""Benchmark of product name matching (`passby dev bench words --things FILE`).

The input file lists products, each with the names that people use for it. One random name of each
product is treated as an offer, and each of its other names as a query. Two names match if their
similarity is at least `SAME`.

- `recall_at_5`: the fraction of queries that rank the right offer in the top five. Ties count
  against the right offer.
- `precision`: the fraction of matching (query, offer) pairs that are the same product.
- `found`: the fraction of queries that match the right offer.
- `near`: the fraction of the products listed under "not" that wrongly match the product's name.
- `named`: the fraction of all names that are assigned a category.
- `category`: the fraction of the assigned categories that are correct.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import msgspec

from passby.geo.lexicon.classify import SAME, Lexicon, shipped_names
from passby.protocol.errors import UsageError


class WrittenWay(msgspec.Struct):
    """One name that people use for a product, with an optional label such as its language."""

    text: str
    kind: str = ""


class JudgedThing(msgspec.Struct):
    """A test case: a product, its category, its names and similar products that must not match."""

    thing: str
    category: str
    ways: list[WrittenWay]
    near: list[str] = msgspec.field(name="not", default_factory=list)


SEED: Final = 5
TOP: Final = 5
FORM: Final = (
    'A list in JSON: [{"thing": "ladder", "category": "tools", "ways": [{"text": "Leiter", '
    '"kind": "de"}, ...], "not": ["drill", ...]}, ...]'
)


def run(progress: Callable[[str], None], things: Path | None) -> dict[str, Any]:
    """Evaluate the built-in product lexicon on the JSON file `things` and return the scores.

    Raises:
        UsageError: `things` is None, unreadable or malformed.
    """
    if things is None:
        raise UsageError("Which things? Name a file with --things.", FORM)
    try:
        cases = msgspec.json.decode(things.read_bytes(), type=list[JudgedThing])
    except (OSError, msgspec.DecodeError) as error:
        raise UsageError(f"{things} cannot be read as a list of things: {error}", FORM) from error
    progress(f"{len(cases)} things")
    return dict(figures(cases, shipped_names()))


def figures(things: list[JudgedThing], names: Lexicon) -> dict[str, float]:
    """Return the scores of the lexicon `names` on the test cases, each between 0 and 1."""
    rng = random.Random(SEED)  # noqa: S311  # a workload, not a secret
    name_lists = [[way.text for way in thing.ways] for thing in things]
    offers = [rng.choice(synonyms) for synonyms in name_lists]
    queries = in_top = matches = correct = 0
    for index, synonyms in enumerate(name_lists):
        for way in synonyms:
            if way == offers[index]:
                continue
            similarities = [names.same(way, offer) for offer in offers]
            queries += 1
            in_top += sum(other >= similarities[index] for other in similarities) <= TOP
            matches += sum(other >= SAME for other in similarities)
            correct += similarities[index] >= SAME
    near = [names.same(thing.thing, other) >= SAME for thing in things for other in thing.near]
    categories = [
        (names.meaning(way).category, thing.category)
        for thing, synonyms in zip(things, name_lists, strict=True)
        for way in synonyms
    ]
    category_hits = [assigned == other for assigned, other in categories if assigned]
    return {
        "recall_at_5": _fraction(in_top, queries),
        "precision": _fraction(correct, matches),
        "found": _fraction(correct, queries),
        "near": _fraction(sum(near), len(near)),
        "named": _fraction(len(category_hits), len(categories)),
        "category": _fraction(sum(category_hits), len(category_hits)),
    }


def _fraction(count: int, total: int) -> float:
    return count / total if total else 0.0

"""How well names are understood: a file of things, each with the ways in which people write it.

One way of each thing, drawn by chance, is on offer; every other way is asked for. The readings of
the figures:

- `recall_at_5`: of all that is asked, the part whose thing is among the five likeliest offers.
  Offers that are as likely as it count as before it.
- `precision`: of the pairs of an asked way and an offer that are as alike as `SAME`, the part that
  is one thing. `found`: of the pairs that are one thing, the part that is as alike.
- `near`: of the things under "not", the part that is as alike as `SAME` to the thing's own name.
- `named`: of all ways, the part that gets a category. `category`: of those, the part that gets the
  thing's own.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import msgspec

from passby.geo.lexicon.classify import SAME, ThingNames, shipped_names
from passby.protocol.errors import UsageError


class WrittenWay(msgspec.Struct):
    """One way in which people write a thing."""

    text: str
    kind: str = ""


class JudgedThing(msgspec.Struct):
    """A thing, how people write it, and near things that it is not."""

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
    """Return the figures of the shipped list."""
    if things is None:
        raise UsageError("Which things? Name a file with --things.", FORM)
    try:
        read = msgspec.json.decode(things.read_bytes(), type=list[JudgedThing])
    except (OSError, msgspec.DecodeError) as error:
        raise UsageError(f"{things} cannot be read as a list of things: {error}", FORM) from error
    progress(f"{len(read)} things")
    return dict(figures(read, shipped_names()))


def figures(things: list[JudgedThing], names: ThingNames) -> dict[str, float]:
    """Return the figures, each from 0 to 1."""
    dice = random.Random(SEED)  # noqa: S311  # a workload, not a secret
    ways = [[way.text for way in thing.ways] for thing in things]
    offers = [dice.choice(each) for each in ways]
    asked = first = passed = right = 0
    for at, each in enumerate(ways):
        for way in each:
            if way == offers[at]:
                continue
            alike = [names.same(way, offer) for offer in offers]
            asked += 1
            first += sum(other >= alike[at] for other in alike) <= TOP
            passed += sum(other >= SAME for other in alike)
            right += alike[at] >= SAME
    near = [names.same(thing.thing, other) >= SAME for thing in things for other in thing.near]
    categories = [
        (names.meaning(way).category, thing.category)
        for thing, each in zip(things, ways, strict=True)
        for way in each
    ]
    named = [one == other for one, other in categories if one]
    return {
        "recall_at_5": _part(first, asked),
        "precision": _part(right, passed),
        "found": _part(right, asked),
        "near": _part(sum(near), len(near)),
        "named": _part(len(named), len(categories)),
        "category": _part(sum(named), len(named)),
    }


def _part(some: int, every: int) -> float:
    return some / every if every else 0.0

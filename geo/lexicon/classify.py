"""What a name means: which thing of the list, which category, how surely."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import cache, lru_cache
from importlib.resources import files
from typing import Final, NamedTuple

from passby.geo.categories import SEPARATOR
from passby.geo.lexicon.name_index import (
    LANGUAGES,
    UNWRITTEN,
    ListedWays,
    ThingLine,
    read_lines,
    slug,
)
from passby.geo.lexicon.stemming import edits, stem, words
from passby.geo.lexicon.title_matcher import Adverts, Found

NAME_LETTERS_READ: Final = 200
"""Of a longer name only the beginning is read: the thing stands there, and each word costs time."""

CATEGORIES_CALLED: Final = 4
"""Categories whose names of things are kept at hand, some 100 kB each: a list shows a few."""

NAMES_REMEMBERED: Final = 2**15
"""Names whose meaning is kept at hand, some 400 bytes each: offers of a town share most of them."""

SAME: Final = 0.7
"""From here on two names tell one thing, and offers match wishes."""
SURE: Final = 0.85
"""From here on a node may buy by itself."""
_OVERRULED: Final = 0.6
"""What is left of a meaning when a list that counts more gives the name another."""
_AS_SURE: Final = 0.05
"""Meanings of one name that are as close as this are both meant: "pan" is a pot and a bread."""
_KIN: Final = 0.3
_LETTERS: Final = 0.3
"""How names rank that mean no common thing: by a common category, and by their letters."""
CATEGORY_SURE: Final = 0.7
"""From here on a category is taken; below, the person is asked."""
_ANYTHING: Final = frozenset(
    ["something", "anything", "things", "stuff", "etwas", "sachen", "iets", "spullen", "algo"]
)
"""Who says one of these with the name of a category wants whatever lies in it; "a car" is a car."""
_WHOSE: Final = frozenset(["my", "our"])


class Meaning(NamedTuple):
    """What a name means."""

    thing: str | None
    """Its category and its name, as in "tools/ladder"; None when it is less sure than `SAME`."""
    category: str | None
    """Its category, as in "tools"; None below `CATEGORY_SURE`, and when it may be one of two."""
    likeness: float
    """How surely the name means the thing, or the category where there is no thing; 0 to 1."""


class ThingNames:
    """The things of a list, to be found by any of their names.

    Args:
        readers: one for each list; what an earlier list says counts more.
        whole: what means a whole category and no thing in it, by `_whole_key`, and the category.
    """

    def __init__(self, readers: tuple[Adverts, ...], whole: dict[str, str]) -> None:
        self._readers = readers
        self._whole = whole
        self._read = lru_cache(maxsize=NAMES_REMEMBERED)(self._read_anew)

    def meaning(self, name: str) -> Meaning:
        """Return what `name` means; a name that says nothing means nothing, at likeness 0."""
        found = self._read(name[:NAME_LETTERS_READ])
        thing, likeness = next(iter(found.things.items()), ("", 0.0))
        if likeness >= SAME and thing != f"{found.category}/":
            # Basil is food and a plant: which is meant here, the person says.
            categories = {
                other.partition("/")[0]
                for other, sure in found.things.items()
                if sure >= likeness - _AS_SURE
            }
            is_sure = len(categories) == 1 and thing not in _border_things()
            return Meaning(thing, categories.pop() if is_sure else None, likeness)
        category = found.category if found.sure >= CATEGORY_SURE else None
        return Meaning(None, category, found.sure)

    def whole_category(self, name: str) -> str | None:
        """Return the category that somebody means as a whole who writes `name`, as in "tools"."""
        return self._whole.get(_whole_key(name[:NAME_LETTERS_READ]))

    def same(self, one: str, other: str) -> float:
        """Return how surely two names mean one thing, from 0 to 1.

        Names that the list does not know are compared by their letters. Below `SAME` the figure
        ranks what is shown, and decides nothing.
        """
        one, other = one[:NAME_LETTERS_READ], other[:NAME_LETTERS_READ]
        first, second = self._read(one), self._read(other)
        shared = max(_shared(first.things, second.things), _shared(second.things, first.things))
        if shared >= SAME:
            return shared
        letters = _alike(_key(one), _key(other))
        kin = min(first.sure, second.sure) if first.category == second.category else 0.0
        distant = _KIN * kin + _LETTERS * letters
        if any(max(found.things.values(), default=0.0) >= SAME for found in (first, second)):
            return max(shared, distant)
        return max(shared, distant, letters)

    def with_lines(self, lines: Sequence[ThingLine]) -> ThingNames:
        """Return these names and those of `lines`, which count more where both have a name.

        A line with the category and first name of a listed thing gives that thing more names.
        """
        if not lines:
            return self
        text = "\n".join(" | ".join(map(", ".join, line.ways)) for line in lines)
        own = Adverts(ListedWays([line.thing for line in lines], text), self._readers[-1].beside)
        return ThingNames((own, *self._readers), self._whole)

    def _read_anew(self, name: str) -> Found:
        if category := self.whole_category(name):
            return Found({f"{category}/": 1.0}, category, 1.0)
        found = self._readers[-1].read(name)
        for reader in reversed(self._readers[:-1]):
            own = reader.things(name)
            less = _OVERRULED if max(own.values(), default=0.0) >= UNWRITTEN else 1.0
            things = {thing: sure * less for thing, sure in found.things.items()}
            for thing, sure in own.items():
                things[thing] = max(sure, things.get(thing, 0.0))
            ranked = sorted(things.items(), key=lambda item: -item[1])
            found = found._replace(things=dict(ranked))
        return found


def _shared(mine: dict[str, float], theirs: dict[str, float]) -> float:
    """Return how surely what `mine` means above all is also meant by `theirs`."""
    top = max(mine.values(), default=0.0)
    return max(
        (
            min(sure, theirs.get(thing, 0.0))
            for thing, sure in mine.items()
            if sure >= top - _AS_SURE
        ),
        default=0.0,
    )


def _key(name: str) -> str:
    return "".join(map(stem, words(name)))


def _whole_key(name: str) -> str:
    """Return one key for "garden things" and "something for our garden"."""
    said = words(name)
    if _ANYTHING.isdisjoint(said):
        return "".join(map(stem, said))
    return " ".join(stem(word) for word in said if word not in _ANYTHING | _WHOSE) + " "


def _alike(one: str, other: str) -> float:
    size = max(len(one), len(other))
    return max(0.0, 1 - edits(one, other) / size) if size else 0.0


_FOLDER: Final = files("passby.geo.lexicon")


def _table(name: str) -> list[list[str]]:
    """Return the words in each line of a shipped table."""
    text = (_FOLDER / f"data/{name}.txt").read_text("utf-8")
    return [line.split() for line in text.splitlines() if not line.startswith("#")]


@cache
def alike_things() -> list[list[str]]:
    """Return the groups of listed things that serve as one another."""
    return _table("alike")


@cache
def _border_things() -> frozenset[str]:
    """Return the things that people look for in either of two categories."""
    return frozenset(thing for thing, *_ in _table("borders"))


@cache
def listed_categories() -> tuple[str, ...]:
    """Return the top categories of the shipped list, in order."""
    return tuple(sorted(file.name[: -len(".txt")] for file in (_FOLDER / "things").iterdir()))


def is_listed(category: str) -> bool:
    """Tell whether the shipped list knows what lies in a category."""
    return category.partition("/")[0] in listed_categories()


def listed_text(category: str) -> str:
    """Return the lines of a listed category, as `read_lines` gives them."""
    return (_FOLDER / f"things/{category}.txt").read_text("utf-8")


def whole_lines() -> list[ThingLine]:
    """Return the names of whole categories; each thing is one, as "tools/tools"."""
    return read_lines((_FOLDER / "data/whole.txt").read_text("utf-8"))


@cache
def shipped_names() -> ThingNames:
    """Return the names of the shipped list; it is read once and kept."""
    things: list[str] = []
    texts = []
    for category in listed_categories():
        text = listed_text(category).strip()
        texts.append(text)
        things += [
            f"{category}/{slug(line.partition('|')[0].partition(',')[0])}"
            for line in text.split("\n")
        ]
    whole = {_whole_key(f"{category} things"): category for category in listed_categories()}
    for line in whole_lines():
        category = line.thing.partition("/")[0]
        whole |= {_whole_key(way): category for ways in line.ways for way in ways}
    beside = frozenset(word for line in _table("adverts") for word in line)
    listed = ListedWays(things, "\n".join(texts), alike_things())
    return ThingNames((Adverts(listed, beside, _table("makers")),), whole)


# What a thing of the list, or a whole category, is called in a language.

Names = dict[str, tuple[str, ...]]
"""Thing -> its first name in each of `LANGUAGES`, "" where the list has none."""


def called(thing: str, language: str) -> str | None:
    """Return the commonest name of a thing; None for what the list does not know.

    Args:
        thing: its category and name, as in "tools/ladder"; "tools/" is the whole category.
        language: one of `LANGUAGES`; in any other, and where a name is missing, it is English.
    """
    category, _, name = thing.partition(SEPARATOR)
    if not is_listed(category):
        return None
    names = names_in(category if name else "").get(thing)
    if names is None:
        return None
    return names[LANGUAGES.index(language) if language in LANGUAGES else 0] or names[0]


@lru_cache(maxsize=CATEGORIES_CALLED)
def names_in(category: str) -> Names:
    """Return the names of all things in a listed category; those of whole categories for ""."""
    if category:
        return _first_names(
            (line.thing, line) for line in read_lines(listed_text(category), category)
        )
    return _first_names(
        (line.thing.partition(SEPARATOR)[0] + SEPARATOR, line) for line in whole_lines()
    )


def _first_names(lines: Iterable[tuple[str, ThingLine]]) -> Names:
    found: Names = {}
    for thing, line in lines:
        ways = dict(zip(LANGUAGES, line.ways, strict=False))
        found.setdefault(thing, tuple(next(iter(ways.get(one, ())), "") for one in LANGUAGES))
    return found

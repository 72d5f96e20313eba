"""A list of things, ready to be asked: whose name is this, and where does this word occur?"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import lru_cache
from typing import Final, NamedTuple

import numpy as np

from passby.geo.categories import parse_category
from passby.geo.lexicon.packed_strings import PackedWords, WordNumbers
from passby.geo.lexicon.stemming import NearNames, Spelt
from passby.geo.limits import WAY_LENGTH_MAX
from passby.protocol.errors import UsageError

WAYS_OF_A_THING_MAX: Final = 60
"""Names of one thing in five languages: three times what the longest shipped line has."""

THINGS_REMEMBERED: Final = 4096
"""Things whose neighbours in meaning are kept at hand: most of the list, 200 bytes each."""

# Lines of the list: "ladder, step ladder | Leiter | ladder, trapladder | échelle | escalera".
#
# The ways to say it in English, German, Dutch, French and Spanish, in this order, with commas
# between; the first English way is the thing's name. The shipped files hold one category each. A
# file from home says it before each line: "tools: ladder, step ladder | Leiter". Empty lines, and
# what begins with "#", mean nothing.

LANGUAGES: Final = ("en", "de", "nl", "fr", "es")


class ThingLine(NamedTuple):
    """A thing and how people say it."""

    thing: str
    """Its category and its name, as in "tools/step-ladder"."""
    ways: tuple[tuple[str, ...], ...]
    """The ways in each of `LANGUAGES`; there may be none."""


def read_lines(text: str, category: str = "") -> list[ThingLine]:
    """Return the things that `text` lists.

    Args:
        text: the content of a file.
        category: the one of all lines; without it each line begins with its own.

    Raises:
        UsageError: a line that is no such line; the message has its number.
    """
    found = []
    for number, line in enumerate(text.splitlines(), 1):
        if line.strip() and not line.startswith("#"):
            try:
                found.append(_thing(line, category))
            except UsageError as error:
                raise UsageError(f"Line {number}: {error.message}", error.hint) from None
    return found


def _thing(line: str, category: str) -> ThingLine:
    if not category:
        category, colon, line = line.partition(":")
        if not colon:
            raise UsageError(
                "No category stands before the names.", "Write it like this: tools: ladder | Leiter"
            )
        category = parse_category(category.strip())
    cells = line.split("|")
    if len(cells) > len(LANGUAGES):
        raise UsageError(
            f"There are {len(cells)} parts, and {len(LANGUAGES)} languages.",
            "Put | between English, German, Dutch, French and Spanish, and commas within.",
        )
    ways = tuple(tuple(filter(None, map(str.strip, cell.split(",")))) for cell in cells)
    name = next((way for cell in ways for way in cell), "")
    if not name:
        raise UsageError(
            "No name stands in it.", "Write it like this: ladder, step ladder | Leiter"
        )
    if sum(map(len, ways)) > WAYS_OF_A_THING_MAX:
        raise UsageError(
            f"{name!r} has more than {WAYS_OF_A_THING_MAX} names.", "Leave the rare ones out."
        )
    if too_long := next((way for cell in ways for way in cell if len(way) > WAY_LENGTH_MAX), ""):
        raise UsageError(
            f"The name {too_long[:20]!r}... is longer than {WAY_LENGTH_MAX} letters.",
            "Write it shorter.",
        )
    return ThingLine(f"{category}/{slug(name)}", ways)


def slug(name: str) -> str:
    """Return `name` as the last part of a category: "Men's suit" is "mens-suit"."""
    kept = "".join(letter if letter.isalnum() else " " for letter in name.lower().replace("'", ""))
    return "-".join(kept.split())


_ENGLISH: Final = 0
_COMPOSING: Final = (1, 2)
ROMANCE: Final = 3
"""From French on, a name begins with what the thing is; before, it ends with it."""
UNWRITTEN: Final = 0.95
"""How sure a name is that the list has with another ending or accent."""
OUTWRITTEN: Final = 0.6
"""The same where the list has the name just as it is written, for another thing."""
_COUNT_MAX: Final = 255
"""More says no more about a word, and a byte holds it."""
ALIKE: Final = 0.75
"""How surely a thing serves who asks for one that is alike: a match, but not bought unasked."""
KIND: Final = 0.69
"""How surely a thing serves who asks for its kind, a sofa bed for a bed: it may be shown."""
_KIND_LANGUAGES: Final = 3
"""In so many languages the name of a thing must end in that of its kind."""


class Owner(NamedTuple):
    """A thing that has a certain name."""

    thing: int
    sure: float
    language: int


class ListedWays:
    """Things and their names.

    Args:
        things: the category and name of each, as in "tools/ladder".
        text: a line for each: languages with a bar between, names with a comma between.
        alike: groups of things that serve as one another.
    """

    def __init__(
        self, things: Sequence[str], text: str, alike: Iterable[Collection[str]] = ()
    ) -> None:
        self.things = things
        number_of = {thing: at for at, thing in enumerate(things)}
        self._alike: dict[int, set[int]] = {}
        for group in alike:
            members = {number_of[thing] for thing in group if thing in number_of}
            for member in members:
                self._alike.setdefault(member, set()).update(members - {member})
        self.categories = sorted({thing.partition("/")[0] for thing in things})
        number = {category: at for at, category in enumerate(self.categories)}
        self.category_of = [number[thing.partition("/")[0]] for thing in things]

        signs = np.frombuffer(f"{text}\n".encode("latin-1", "replace"), np.uint8)
        signs = signs[np.isin(signs, list(b",|\n"))]
        numbers = np.arange(len(signs))
        line_ends, cell_ends = signs == ord("\n"), signs != ord(",")
        self._thing = (np.cumsum(line_ends) - line_ends).astype(np.int32)
        cells = np.cumsum(cell_ends) - cell_ends
        self._language = (cells - cells[np.searchsorted(self._thing, self._thing)]).astype(np.uint8)
        self._place = (numbers - np.searchsorted(cells, cells)).astype(np.int16)

        spelt = Spelt.of(text.replace("|", "\n").replace(",", "\n"))
        self._names = spelt.stems
        breaks = np.flatnonzero(np.frombuffer(spelt.stems.encode(), np.uint8) == ord("\n"))
        self._ends = np.append(breaks, len(spelt.stems)).astype(np.int32)
        keys = spelt.stems.replace(" ", "").split("\n")
        numbered = {key: at for at, key in enumerate(dict.fromkeys([*filter(None, keys), ""]))}
        owned = np.fromiter(map(numbered.__getitem__, keys), np.int32, len(keys))
        self._order = np.argsort(owned, kind="stable").astype(np.int32)
        self._starts = np.searchsorted(owned[self._order], np.arange(len(numbered) + 1)).astype(
            np.int32
        )
        spellings = spelt.written.replace(" ", "").split("\n")
        self._spellings = PackedWords(spellings)
        self._number = WordNumbers(list(numbered))
        self.near = NearNames(list(numbered)[:-1], self._number.words)
        del keys, spellings, numbered  # what follows uses their room

        self._count_words(spelt.stems)
        self.serving = lru_cache(maxsize=THINGS_REMEMBERED)(self._serving)

    def _count_words(self, names: str) -> None:
        words = names.split()
        vocabulary = {word: at for at, word in enumerate(dict.fromkeys(words))}
        numbers = np.fromiter(map(vocabulary.__getitem__, words), np.int64, len(words))
        letters = np.frombuffer(f"\n{names}".encode("ascii"), np.uint8)
        begins = (letters[1:] > ord(" ")) & (letters[:-1] <= ord(" "))
        ways = np.cumsum(letters[1:] == ord("\n"))[begins]
        kinds = np.array(self.category_of, np.int64)[self._thing[ways]]
        shape = (len(vocabulary), len(self.categories))
        counts = np.bincount(numbers * shape[1] + kinds, minlength=shape[0] * shape[1])
        self.vocabulary = WordNumbers(list(vocabulary))
        self.counts = np.minimum(counts, _COUNT_MAX).reshape(shape).astype(np.uint8)
        self.totals = self.counts.sum(0, dtype=np.int64)

    def __contains__(self, key: str) -> bool:
        return key in self._number

    def is_composing(self, key: str) -> bool:
        """Tell whether a name is German or Dutch, where words are put together without a space."""
        number = self._number[key]
        ways = self._order[self._starts[number] : self._starts[number + 1]]
        return bool(np.isin(self._language[ways], _COMPOSING).any())

    def shares(self, word: str) -> list[float]:
        """Return how much of the use of a stem is in each category; nothing if there is none."""
        number = self.vocabulary.get(word)
        if number is None:
            return []
        row = self.counts[number].tolist()
        every = sum(row)
        return [count / every for count in row]

    def owners(self, key: str, written: str) -> list[Owner]:
        """Return the things that have a name, the likeliest first.

        Where several have it, a name that is written just so comes first, then one that stands
        earlier among the names of its thing and language, then the earlier language, then the thing
        that is listed earlier.

        Args:
            key: the stems of the name in one word.
            written: the name in one word.
        """
        number = self._number.get(key)
        if number is None:
            return []
        ways = self._order[self._starts[number] : self._starts[number + 1]].tolist()
        ranked = sorted(
            (
                self._spellings[way] != written,
                int(self._place[way]),
                int(self._language[way]),
                int(self._thing[way]),
            )
            for way in ways
        )
        outwritten = not ranked[0][0]
        found = []
        for at, (other, _, language, thing) in enumerate(ranked):
            sure = 1.0 if not other else OUTWRITTEN if outwritten else UNWRITTEN
            found.append(Owner(thing, sure - 0.01 * min(at, 5), language))
        return found

    def spellings(self, key: str) -> set[str]:
        """Return how the list writes a name, in one word and with the endings of its words."""
        number = self._number[key]
        ways = self._order[self._starts[number] : self._starts[number + 1]]
        return {self._spellings[way] for way in ways}

    def names_of(self, thing: int) -> Iterator[tuple[int, list[str]]]:
        """Yield the names of a thing: the number of the language, and the stems of its words."""
        first, last = np.searchsorted(self._thing, (thing, thing + 1))
        for way in range(first, last):
            start = self._ends[way - 1] + 1 if way else 0
            if stems := self._names[start : self._ends[way]].split():
                yield int(self._language[way]), stems

    def _serving(self, thing: int) -> dict[int, float]:
        """Return the things that may serve who asks for `thing`, and how surely."""
        found = dict.fromkeys(self._kinds(thing), KIND)
        return found | dict.fromkeys(self._alike.get(thing, ()), ALIKE)

    def _kinds(self, thing: int) -> tuple[int, ...]:
        """Return what `thing` is a kind of, by its names: a bed for a sofa bed."""
        votes: dict[int, set[int]] = {}
        for language, stems in self.names_of(thing):
            for part in _ends(stems, language):
                number = self._number.get(part)
                if number is not None:
                    for other in self._order[self._starts[number] : self._starts[number + 1]]:
                        kind = int(self._thing[other])
                        if (
                            kind != thing
                            and self._language[other] == language
                            and self._place[other] < 2
                            and self.category_of[kind] == self.category_of[thing]
                        ):
                            votes.setdefault(kind, set()).add(language)
        return tuple(kind for kind, in_ in votes.items() if len(in_) >= _KIND_LANGUAGES)


def _ends(words: list[str], language: int) -> Iterator[str]:
    """Yield what a name of several parts says that the thing is, as far as one can see."""
    if language >= ROMANCE:
        yield from ("".join(words[:size]) for size in range(1, len(words)))
    else:
        yield from ("".join(words[at:]) for at in range(1, len(words)))
        if words and language > _ENGLISH:
            yield from (words[-1][at:] for at in range(3, len(words[-1]) - 3))

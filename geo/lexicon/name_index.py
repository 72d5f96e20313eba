"""Parsing and indexing of the product lexicon.

The index finds the products that have a given name, and counts how often each word occurs in each
category. A *thing* is a product, and a *way* is one of its names.
"""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import lru_cache
from typing import Final, NamedTuple

import numpy as np

from passby.geo.categories import parse_category
from passby.geo.lexicon import _relocation
from passby.geo.lexicon.packed_strings import PackedWords, WordNumbers
from passby.geo.lexicon.stemming import NearNames, StemmedNames
from passby.geo.limits import WAY_LENGTH_MAX
from passby.protocol.errors import UsageError

WAYS_OF_A_THING_MAX: Final = 60
"""Maximum number of names for one product, across all five languages.

This is three times as many as the longest built-in line has.
"""

THINGS_REMEMBERED: Final = 4096
"""Maximum number of products whose substitutes are cached, at about 200 bytes each.

This covers most of the lexicon.
"""

# A lexicon line looks like this:
#
#     ladder, step ladder | Leiter | ladder, trapladder | échelle | escalera
#
# It lists a product's comma-separated names in English, German, Dutch, French and Spanish, in that
# order. The first English name identifies the product. Each built-in file holds one category. In a
# user's own file, each line starts with its category: "tools: ladder, step ladder | Leiter". Blank
# lines and lines that start with "#" are ignored.

LANGUAGES: Final = ("en", "de", "nl", "fr", "es")


class ThingLine(NamedTuple):
    """A parsed lexicon line: one product and its names in each language."""

    thing: str
    """The product ID, which consists of a category and a name, as in "tools/step-ladder"."""
    ways: tuple[tuple[str, ...], ...]
    """The product's names in each of `LANGUAGES`, in that order. A language may have no names."""


def read_lines(text: str, category: str = "") -> list[ThingLine]:
    """Parse the text of a lexicon file into one `ThingLine` per product.

    Args:
        text: the contents of the file.
        category: the category of all lines. If empty, each line must start with its own.

    Raises:
        UsageError: a line is malformed. The message includes the line number.
    """
    products = []
    for number, line in enumerate(text.splitlines(), 1):
        if line.strip() and not line.startswith("#"):
            try:
                products.append(_product(line, category))
            except UsageError as error:
                raise UsageError(f"Line {number}: {error.message}", error.hint) from None
    return products


def _product(line: str, category: str) -> ThingLine:
    if not category:
        category, colon, line = line.partition(":")
        if not colon:
            raise UsageError(
                "The line must start with a category and a colon.",
                "Use this format: tools: ladder | Leiter",
            )
        category = parse_category(category.strip())
    columns = line.split("|")
    if len(columns) > len(LANGUAGES):
        raise UsageError(
            f"There are {len(columns)} parts, and {len(LANGUAGES)} languages.",
            "Separate the languages (English, German, Dutch, French, Spanish) with |, and"
            " names in the same language with commas.",
        )
    names = tuple(tuple(filter(None, map(str.strip, column.split(",")))) for column in columns)
    name = next((alias for column in names for alias in column), "")
    if not name:
        raise UsageError(
            "The line contains no name.", "Use this format: ladder, step ladder | Leiter"
        )
    if sum(map(len, names)) > WAYS_OF_A_THING_MAX:
        raise UsageError(
            f"{name!r} has more than {WAYS_OF_A_THING_MAX} names.", "Remove the less common names."
        )
    if too_long := next(
        (alias for column in names for alias in column if len(alias) > WAY_LENGTH_MAX), ""
    ):
        raise UsageError(
            f"The name {too_long[:20]!r}... is longer than {WAY_LENGTH_MAX} letters.",
            "Use a shorter name.",
        )
    return ThingLine(f"{category}/{slug(name)}", names)


def slug(name: str) -> str:
    """Convert `name` to the last segment of a category path: "Men's suit" becomes "mens-suit"."""
    spaced = "".join(
        letter if letter.isalnum() else " " for letter in name.lower().replace("'", "")
    )
    return "-".join(spaced.split())


_ENGLISH: Final = 0
_COMPOUNDING_LANGUAGES: Final = (1, 2)
ROMANCE: Final = 3
"""Index in `LANGUAGES` of the first Romance language (French).

In Romance languages the head noun of a name comes first. In the others it comes last.
"""
UNWRITTEN: Final = 0.95
"""Confidence in a name that matches a lexicon name except for its ending or accents."""
OUTWRITTEN: Final = 0.6
"""Confidence in a match by stem only, when another lexicon name matches the exact spelling."""
_COUNT_MAX: Final = 255
"""Cap on a word's count per category. It fits in a byte, and higher counts add no information."""
ALIKE: Final = 0.75
"""Confidence given to a substitute product: enough to match, but not to buy automatically."""
KIND: Final = 0.69
"""Confidence given to a more general product, such as "bed" for the name "sofa bed".

This is enough to show the listing, but just below the threshold for a match.
"""
_KIND_LANGUAGES: Final = 3
"""Number of languages needed as evidence that one product is a subtype of another.

In each of them, the other product's name must be the head of this product's name, as "bed" is of
"sofa bed".
"""
_SUBTYPE_LANGUAGES: Final = 2
"""Like `_KIND_LANGUAGES`, for search results, which a person looks through before any trade."""
_HEAD_LETTERS_MIN: Final = 3
"""Minimum length of the stem of a compound's head noun, and of the part before it."""
_TRANSLATION_PRODUCTS_MIN: Final = 2
"""Number of products that must share an English head noun for it to translate an unlisted word."""


class Owner(NamedTuple):
    """A product that has a looked-up name, with the confidence and the language of the match.

    `thing` is an index into `NameIndex.things`, and `language` an index into `LANGUAGES`.
    """

    thing: int
    sure: float
    language: int


class NameIndex:
    """A compact index of a lexicon's products by their stemmed names.

    Args:
        things: the product IDs, such as "tools/ladder", one for each line of `text`.
        text: the products' names, with "|" between languages and "," between names.
        alike: groups of products that can substitute for one another.
        groups: the rows of `data/groups.txt`, each a collective product and its members.
    """

    def __init__(
        self,
        things: Sequence[str],
        text: str,
        alike: Iterable[Collection[str]] = (),
        groups: Iterable[Sequence[str]] = (),
    ) -> None:
        self.things = things
        number_of = {thing: index for index, thing in enumerate(things)}
        self._members = {number_of[row[0]]: _group_members(row, number_of) for row in groups}
        self._subtypes_by_category: dict[int, dict[int, list[int]]] = {}
        substitutes: dict[int, set[int]] = {}
        for group in alike:
            members = {number_of[thing] for thing in group if thing in number_of}
            for member in members:
                substitutes.setdefault(member, set()).update(members - {member})
        self._substitutes = {member: tuple(others) for member, others in substitutes.items()}
        self.categories = sorted({thing.partition("/")[0] for thing in things})
        number = {category: index for index, category in enumerate(self.categories)}
        self.category_of = [number[thing.partition("/")[0]] for thing in things]

        separators = np.frombuffer(f"{text}\n".encode("latin-1", "replace"), np.uint8)
        separators = separators[np.isin(separators, list(b",|\n"))]
        numbers = np.arange(len(separators))
        line_ends, cell_ends = separators == ord("\n"), separators != ord(",")
        products = (np.cumsum(line_ends) - line_ends).astype(np.int32)
        cells = np.cumsum(cell_ends) - cell_ends
        languages = (cells - cells[np.searchsorted(products, products)]).astype(np.uint8)
        # These tables are read one item at a time, which is much faster through a memoryview.
        self._product, self._language = products.data, languages.data
        self._position = (numbers - np.searchsorted(cells, cells)).astype(np.int16).data

        spelt = StemmedNames.of(text.replace("|", "\n").replace(",", "\n"))
        self._names = memoryview(spelt.stems.encode("ascii"))
        breaks = np.flatnonzero(np.frombuffer(self._names, np.uint8) == ord("\n"))
        self._name_ends = np.append(breaks, len(spelt.stems)).astype(np.int32).data
        keys = spelt.stems.replace(" ", "").split("\n")
        numbered = {
            key: index for index, key in enumerate(dict.fromkeys([*filter(None, keys), ""]))
        }
        key_numbers = np.fromiter(map(numbered.__getitem__, keys), np.int32, len(keys))
        order = np.argsort(key_numbers, kind="stable").astype(np.int32)
        starts = np.searchsorted(key_numbers[order], np.arange(len(numbered) + 1)).astype(np.int32)
        self._order, self._starts = order.data, starts.data
        spellings = spelt.written.replace(" ", "").split("\n")
        self._spellings = PackedWords(spellings)
        self._number = WordNumbers(list(numbered))
        self.near = NearNames(list(numbered)[:-1], self._number.words)
        del keys, spellings, numbered  # lets the next step reuse their memory

        self._count_words(spelt.stems)
        self.serving = lru_cache(maxsize=THINGS_REMEMBERED)(self._serving)

    def _count_words(self, names: str) -> None:
        words = names.split()
        vocabulary = {word: index for index, word in enumerate(dict.fromkeys(words))}
        numbers = np.fromiter(map(vocabulary.__getitem__, words), np.int64, len(words))
        letters = np.frombuffer(f"\n{names}".encode("ascii"), np.uint8)
        word_starts = (letters[1:] > ord(" ")) & (letters[:-1] <= ord(" "))
        name_indices = np.cumsum(letters[1:] == ord("\n"))[word_starts]
        word_categories = np.array(self.category_of, np.int64)[np.take(self._product, name_indices)]
        shape = (len(vocabulary), len(self.categories))
        counts = np.bincount(numbers * shape[1] + word_categories, minlength=shape[0] * shape[1])
        self.vocabulary = WordNumbers(list(vocabulary))
        self.counts = np.minimum(counts, _COUNT_MAX).reshape(shape).astype(np.uint8)
        self.totals = self.counts.sum(0, dtype=np.int64)

    def _relocate(self, move: _relocation.Move) -> None:
        self._product, self._language = move(self._product), move(self._language)
        self._position = move(self._position)
        self._names, self._name_ends = move(self._names), move(self._name_ends)
        self._order, self._starts = move(self._order), move(self._starts)
        self.counts = np.asarray(move(self.counts.data))
        _relocation.relocate(move, self._spellings, self._number, self.near, self.vocabulary)

    def __contains__(self, key: str) -> bool:
        return key in self._number

    def is_composing(self, key: str) -> bool:
        """Return whether the stemmed name `key` is German or Dutch, which form compound words.

        Raises:
            KeyError: `key` is not in the lexicon.
        """
        name_indices = self._names_with_key(self._number[key])
        return any(self._language[index] in _COMPOUNDING_LANGUAGES for index in name_indices)

    def _names_with_key(self, number: int) -> Sequence[int]:
        """Return the indices of the names whose stemmed form has the given key number."""
        return self._order[self._starts[number] : self._starts[number + 1]]

    def shares(self, word: str) -> list[float]:
        """Return the fraction of a stem's occurrences in the lexicon that falls in each category.

        The list is parallel to `categories`, or empty if the stem does not occur.
        """
        number = self.vocabulary.get(word)
        if number is None:
            return []
        row = self.counts[number].tolist()
        total = sum(row)
        return [count / total for count in row]

    def owners(self, key: str, written: str) -> list[Owner]:
        """Return the products that have a given name, most likely first.

        Exact spellings rank first. Ties are broken by the name's position among the product's names
        in that language, then by language order, then by product order.

        Args:
            key: the stems of the name's words, joined without spaces.
            written: the name's unstemmed words, joined without spaces.
        """
        number = self._number.get(key)
        if number is None:
            return []
        ranked = sorted(
            (
                self._spellings[name_index] != written,
                self._position[name_index],
                self._language[name_index],
                self._product[name_index],
            )
            for name_index in self._names_with_key(number)
        )
        has_exact_spelling = not ranked[0][0]
        owners = []
        for rank, (is_inexact, _, language, thing) in enumerate(ranked):
            confidence = 1.0 if not is_inexact else OUTWRITTEN if has_exact_spelling else UNWRITTEN
            owners.append(Owner(thing, confidence - 0.01 * min(rank, 5), language))
        return owners

    def spellings(self, key: str) -> set[str]:
        """Return the lexicon's unstemmed spellings, without spaces, of the stemmed name `key`.

        Raises:
            KeyError: `key` is not in the lexicon.
        """
        return {self._spellings[index] for index in self._names_with_key(self._number[key])}

    def similar(self, keys: Iterable[str], most: int) -> dict[str, list[str]]:
        """Map the stemmed names that resemble any of `keys` to their unstemmed spellings.

        Each key contributes up to `most` names, best first.
        """
        numbers = (number for key in keys for number in self.near.search_indices(key, most))
        stemmed, spellings = self._number.words, self._spellings
        return {
            stemmed[number]: [spellings[index] for index in self._names_with_key(number)]
            for number in dict.fromkeys(numbers)
        }

    def names_of(self, thing: int) -> Iterator[tuple[int, list[str]]]:
        """Yield each name of the product at index `thing`, as (language index, word stems)."""
        first, last = bisect_left(self._product, thing), bisect_right(self._product, thing)
        for name_index in range(first, last):
            start = self._name_ends[name_index - 1] + 1 if name_index else 0
            if stems := str(self._names[start : self._name_ends[name_index]], "ascii").split():
                yield self._language[name_index], stems

    def narrower(self, product: str) -> frozenset[str]:
        """Return the IDs of all subtypes and members of a product, such as the kinds of bicycle.

        The result is empty for an ID that is not in this index.
        """
        try:
            start = self.things.index(product)
        except ValueError:
            return frozenset()
        subtypes = self._subtypes_in(self.category_of[start])
        reached, pending = {start}, [start]
        while pending:
            thing = pending.pop()
            new = {*subtypes.get(thing, ()), *self._members.get(thing, ())} - reached
            reached |= new
            pending += new
        return frozenset(self.things[thing] for thing in reached - {start})

    def compounds_ending_in(self, product: str | None, word: str) -> frozenset[str]:
        """Return the products, in any category, with a German or Dutch name that ends in a noun.

        A product counts only if an English name has the same head noun. A "Gartenstuhl" (garden
        chair) is a "Stuhl", but a "Webstuhl" (loom) and a "Rollstuhl" (wheelchair) are not.

        Args:
            product: the ID of the product that the noun denotes, or None if it is not listed.
            word: the stem of an unlisted noun, such as "helm". Its translation is taken to be the
                most common English head noun of its compounds.
        """
        if product is None:
            candidates = self._compounds_of({word})
            counts = Counter(head for heads in candidates.values() for head in sorted(heads))
            english = {
                head for head, count in counts.most_common(1) if count >= _TRANSLATION_PRODUCTS_MIN
            }
        elif product in self.things:
            names = self.names_of(self.things.index(product))
            nouns = [(language, stems[0]) for language, stems in names if len(stems) == 1]
            english = {noun for language, noun in nouns if language == _ENGLISH}
            candidates = self._compounds_of(
                {noun for language, noun in nouns if language in _COMPOUNDING_LANGUAGES}
            )
        else:
            return frozenset()
        named = (self.things[thing] for thing, heads in candidates.items() if heads & english)
        return frozenset(named) - {product}

    def _compounds_of(self, nouns: set[str]) -> dict[int, set[str]]:
        """Map each product with a compound that ends in one of `nouns` to its English heads."""
        names = str(self._names, "ascii")
        ends = [
            match.end()
            for noun in sorted(nouns)
            if len(noun) >= _HEAD_LETTERS_MIN
            for match in re.finditer(f"{re.escape(noun)}$", names, re.MULTILINE)
            if names[max(0, match.start() - _HEAD_LETTERS_MIN) : match.start()].isalpha()
        ]
        things = (
            self._product[name_index]
            for name_index in np.searchsorted(self._name_ends, ends)
            if self._language[name_index] in _COMPOUNDING_LANGUAGES
        )
        return {
            thing: {stems[-1] for language, stems in self.names_of(thing) if language == _ENGLISH}
            for thing in things
        }

    def _subtypes_in(self, category: int) -> dict[int, list[int]]:
        """Map each product of a category to its direct subtypes. Computed on first use."""
        if category not in self._subtypes_by_category:
            subtypes: dict[int, list[int]] = {}
            for thing, its_category in enumerate(self.category_of):
                if its_category == category:
                    for general in self._general_products(thing, _SUBTYPE_LANGUAGES):
                        subtypes.setdefault(general, []).append(thing)
            self._subtypes_by_category[category] = subtypes
        return self._subtypes_by_category[category]

    def _serving(self, thing: int) -> dict[int, float]:
        """Return the substitutes and more general products for `thing`, with a confidence each."""
        confidences = dict.fromkeys(self._general_products(thing), KIND)
        return confidences | dict.fromkeys(self._substitutes.get(thing, ()), ALIKE)

    def _general_products(
        self, thing: int, languages_min: int = _KIND_LANGUAGES
    ) -> tuple[int, ...]:
        """Return the more general products implied by the names of the product `thing`.

        For example, the name "sofa bed" implies that the product is also a bed.
        """
        votes: dict[int, set[int]] = {}
        for language, stems in self.names_of(thing):
            for head in _name_ends(stems, language):
                number = self._number.get(head)
                if number is not None:
                    for name_index in self._names_with_key(number):
                        kind = self._product[name_index]
                        if (
                            kind != thing
                            and self._language[name_index] == language
                            and self._position[name_index] < 2
                            and self.category_of[kind] == self.category_of[thing]
                        ):
                            votes.setdefault(kind, set()).add(language)
        return tuple(kind for kind, languages in votes.items() if len(languages) >= languages_min)


def _group_members(row: Sequence[str], number_of: dict[str, int]) -> list[int]:
    """Return the indexes of the members in a row of `data/groups.txt`."""
    category = row[0].partition("/")[0]
    members: list[int] = []
    for run in row[1:]:
        first, _, last = run.partition("..")
        start, end = (
            number_of[name if "/" in name else f"{category}/{name}"]
            for name in (first, last or first)
        )
        members += range(start, end + 1)
    return members


def _name_ends(words: list[str], language: int) -> Iterator[str]:
    """Yield the parts of a multi-word or compound name that could be its head noun."""
    if language >= ROMANCE:
        yield from ("".join(words[:size]) for size in range(1, len(words)))
    else:
        yield from ("".join(words[start:]) for start in range(1, len(words)))
        if words and language > _ENGLISH:
            yield from (words[-1][start:] for start in range(3, len(words[-1]) - 3))

"""Classification of a listing's name into a product, a category and a confidence."""

from __future__ import annotations

import re
import sys
from collections import OrderedDict
from collections.abc import Iterable, Mapping, Sequence
from functools import cache, lru_cache, partial
from importlib.resources import files
from typing import Final, NamedTuple

from passby.geo.categories import SEPARATOR
from passby.geo.lexicon import _relocation
from passby.geo.lexicon.core_name import (
    CoreName,
    compounds_of,
    core_name,
    is_named_by,
    is_named_by_compound,
    other_numbers,
    spellings_of,
)
from passby.geo.lexicon.name_index import (
    LANGUAGES,
    UNWRITTEN,
    NameIndex,
    ThingLine,
    read_lines,
    slug,
)
from passby.geo.lexicon.stemming import edit_distance, stem, words
from passby.geo.lexicon.title_matcher import Found, TitleMatcher
from passby.geo.lexicon.typo_correction import corrections

NAME_LETTERS_READ: Final = 200
"""Maximum number of characters of a name that are classified.

The product is usually named at the start, and each further word costs time.
"""

CATEGORIES_CALLED: Final = 4
"""Maximum number of categories whose product display names are cached, at about 100 kB each.

A list of results usually shows only a few categories.
"""

NAMES_REMEMBERED: Final = 2**15
"""Maximum number of names whose classification is cached, at about 400 bytes each.

The offers in a town share most of their names.
"""

_CORE_NAMES_REMEMBERED: Final = 1024
"""Maximum number of cached core names: enough to compare a search with a page of listings."""

SAME: Final = 0.7
"""Minimum confidence for two names to count as the same product, so that listings match."""
SURE: Final = 0.85
"""Minimum confidence in a name's classification for the node to buy automatically."""
_OVERRIDDEN_FACTOR: Final = 0.6
"""Factor applied to a lexicon's confidences for a name that a higher-priority lexicon defines."""
_TIE_MARGIN: Final = 0.05
"""Maximum confidence gap at which two meanings of a name count as equally likely.

For example, "pan" is both a cooking pot and Spanish for bread.
"""
_CATEGORY_WEIGHT: Final = 0.3
_SPELLING_WEIGHT: Final = 0.3
"""Weight of spelling similarity when ranking two names that do not mean the same product.

`_CATEGORY_WEIGHT` is the corresponding weight of a shared category.
"""
CATEGORY_SURE: Final = 0.7
"""Minimum confidence for a guessed category to be used. Below it, the user is asked."""
_ANYTHING: Final = frozenset(
    ["something", "anything", "things", "stuff", "etwas", "sachen", "iets", "spullen", "algo"]
)
"""Words that turn a category name into a request for anything in that category.

"Car stuff" means the whole category, whereas "a car" means a car.
"""
_POSSESSIVES: Final = frozenset(["my", "our"])
_CORE_NAME_CONFIDENCE: Final = 0.8
"""Highest confidence in a match that ignores part of a title: too low to buy automatically."""
_VISCOSITY_GRADE: Final = re.compile(r"\b(?:(0|5|10|15|20|25)|7[05]|8[05])w[- ]?\d?\d[05]\b")
"""Matches an SAE grade. The group is set for engine oil (5W-30), and not for gear oil (75W-90)."""
_OIL_WORDS: Final = frozenset(["oil", "öl", "oel", "olie", "huile", "aceite"])


class Meaning(NamedTuple):
    """The classification of a listing's name: product, category and confidence."""

    thing: str | None
    """The product ID, such as "tools/ladder", or None if the confidence is below `SAME`."""
    category: str | None
    """The top-level category, such as "tools", or None if it is uncertain.

    That is the case if a guess is below `CATEGORY_SURE` or the product fits two categories.
    """
    likeness: float
    """The confidence in the product, or in the category if there is no product, from 0 to 1."""


class Lexicon:
    """A product lexicon that classifies and compares listing names.

    Args:
        readers: one matcher for each underlying name list, highest priority first.
        whole: maps phrases that mean a whole category, normalised by `_category_phrase_key`, to
            that category.
    """

    def __init__(self, readers: tuple[TitleMatcher, ...], whole: dict[str, str]) -> None:
        self._readers = readers
        self._category_by_phrase = whole
        self._classified: OrderedDict[str, Found] = OrderedDict()
        """The cached classifications, least recently used first."""
        self._core_name = lru_cache(maxsize=_CORE_NAMES_REMEMBERED)(
            partial(core_name, fillers=readers[-1].beside, vocabulary=readers[-1].vocabulary)
        )
        self._compounds = lru_cache(maxsize=_CORE_NAMES_REMEMBERED)(self.compounds)
        self._narrower = lru_cache(maxsize=_CORE_NAMES_REMEMBERED)(self._narrower_uncached)

    def _relocate(self, move: _relocation.Move) -> None:
        _relocation.relocate(move, *(reader.index for reader in self._readers))

    def classification(self, name: str) -> Found:
        """Return the candidate products and the likeliest category of `name`, and cache them."""
        name = name[:NAME_LETTERS_READ]
        try:
            # Another thread may evict the name between these two lines.
            self._classified.move_to_end(name)
            return self._classified[name]
        except KeyError:
            pass
        return self._store(name, self._classify_uncached(name))

    def is_cached(self, name: str) -> bool:
        """Return whether the classification of `name` is in the cache."""
        return name[:NAME_LETTERS_READ] in self._classified

    def cache_classification(self, name: str, result: Found) -> None:
        """Cache a classification that an identical lexicon has computed in another process."""
        # Without interning, each decoded result would hold its own copies of the product IDs.
        things = {sys.intern(thing): confidence for thing, confidence in result.things.items()}
        category = result.category and sys.intern(result.category)
        self._store(name[:NAME_LETTERS_READ], Found(things, category, result.sure))

    def _store(self, name: str, result: Found) -> Found:
        self._classified[name] = result
        if len(self._classified) > NAMES_REMEMBERED:
            self._classified.popitem(last=False)
        return result

    def meaning(self, name: str) -> Meaning:
        """Classify `name` into a product and a category.

        A name without any recognisable word gets neither, and a confidence of 0.
        """
        result = self.classification(name)
        thing, top_confidence = next(iter(result.things.items()), ("", 0.0))
        if top_confidence >= SAME and thing != f"{result.category}/":
            # Leave the category to the user if it is ambiguous: basil is both food and a plant.
            categories = {
                other.partition("/")[0]
                for other, confidence in result.things.items()
                if confidence >= top_confidence - _TIE_MARGIN
            }
            is_unambiguous = len(categories) == 1 and thing not in _ambiguous_products()
            return Meaning(thing, categories.pop() if is_unambiguous else None, top_confidence)
        category = result.category if result.sure >= CATEGORY_SURE else None
        return Meaning(None, category, result.sure)

    def products(self, name: str) -> Mapping[str, float]:
        """Return the products that `name` may denote, each with a confidence from 0 to 1."""
        return self.classification(name).things

    def whole_category(self, name: str) -> str | None:
        """Return the category that `name` denotes as a whole, such as "tools", or None."""
        return self._category_by_phrase.get(_category_phrase_key(name[:NAME_LETTERS_READ]))

    def narrower(self, name: str) -> frozenset[str]:
        """Return the products that are a kind of what `name` denotes.

        "Fahrrad" covers children's bikes and racing bikes, and "fruit" covers apples. A German or
        Dutch noun also covers its compounds in other categories: "Stuhl" covers garden chairs.
        """
        return self._narrower(name[:NAME_LETTERS_READ])

    def _narrower_uncached(self, name: str) -> frozenset[str]:
        index, product = self._readers[-1].index, self.meaning(name).thing
        compounds = index.compounds_ending_in(product, _key(name))
        return compounds if product is None else compounds | index.narrower(product)

    def corrections(self, text: str) -> list[str]:
        """Return the likeliest readings of `text` without its typos, or [] if it has none."""
        reader = self._readers[-1]
        return corrections(text[:NAME_LETTERS_READ], reader.index, reader.beside)

    def core_name(self, name: str) -> CoreName:
        """Return the words of the title `name` that identify its product."""
        return self._core_name(name[:NAME_LETTERS_READ])

    def compounds(self, name: str) -> list[tuple[str, ...]]:
        """Return the compounds that a title may stand for, besides its product or core name.

        "Varnish for my boat" is varnish, and may also be "boat varnish".
        """
        name, reader = name[:NAME_LETTERS_READ], self._readers[-1]
        by_purpose, by_filler = compounds_of(name, reader.beside, reader.vocabulary)
        if self.meaning(name).thing is None:
            return [compound for compound in (by_purpose, by_filler) if compound]
        return [by_purpose] if by_purpose else []

    def same(self, one: str, other: str) -> float:
        """Return the confidence, from 0 to 1, that two names refer to the same product.

        Names that are not in the lexicon are compared by spelling and by core name. A result below
        `SAME` is only useful for ranking and does not make a match.
        """
        one, other = one[:NAME_LETTERS_READ], other[:NAME_LETTERS_READ]
        first, second = self.classification(one), self.classification(other)
        product_score = max(
            _shared_confidence(first.things, second.things),
            _shared_confidence(second.things, first.things),
        )
        if product_score >= SAME:
            return product_score
        spelling_score = _spelling_similarity(_key(one), _key(other))
        category_score = min(first.sure, second.sure) if first.category == second.category else 0.0
        fallback_score = _CATEGORY_WEIGHT * category_score + _SPELLING_WEIGHT * spelling_score
        is_known = [max(result.things.values(), default=0.0) >= SAME for result in (first, second)]
        if not all(is_known) and self._share_compound(one, other):
            fallback_score = _CORE_NAME_CONFIDENCE
        if any(is_known):
            return max(product_score, fallback_score)
        cores = self.core_name(one), self.core_name(other)
        if is_named_by(*cores) or is_named_by(*reversed(cores)):
            spelling_score = max(spelling_score, _CORE_NAME_CONFIDENCE)
        return max(product_score, fallback_score, spelling_score)

    def with_lines(self, lines: Sequence[ThingLine]) -> Lexicon:
        """Return this lexicon extended with the product definitions in `lines`.

        The new definitions take priority for names that occur in both. A definition with the same
        category and first name as an existing product adds names to that product.
        """
        if not lines:
            return self
        text = "\n".join(" | ".join(map(", ".join, line.ways)) for line in lines)
        custom_reader = TitleMatcher(
            NameIndex([line.thing for line in lines], text), self._readers[-1].beside
        )
        return Lexicon((custom_reader, *self._readers), self._category_by_phrase)

    def _share_compound(self, one: str, other: str) -> bool:
        first, second = ((self.core_name(name), self._compounds(name)) for name in (one, other))
        return is_named_by_compound(*first, *second) or is_named_by_compound(*second, *first)

    def _classify_uncached(self, name: str) -> Found:
        if category := self.whole_category(name):
            return Found({f"{category}/": 1.0}, category, 1.0)
        result = self._read(name)
        if (respelt := self._read_respelt(name, result)) is not None:
            return respelt
        thing, confidence = next(iter(result.things.items()), ("", 0.0))
        is_recognised = confidence >= SAME
        grade = _VISCOSITY_GRADE.search(name.lower())
        if is_recognised and not (grade and thing.startswith("food/")):
            return result
        core = self.core_name(name).name
        if grade and (not core or core[-1] in _OIL_WORDS):
            return self._read("engine oil" if grade[1] else "gear oil")
        if is_recognised or not core or words(" ".join(core)) == words(name):
            return result
        # A title must get the same product as a search for its core name, whatever its remarks.
        # The last hyphen marks a compound: "Holzöl-Entferner" is not a brand of wood oil.
        joint = "-" if "-".join(core[-2:]) in name.lower() else " "
        by_core = self._read(" ".join((*core[:-2], joint.join(core[-2:]))))
        return _capped(by_core) if max(by_core.things.values(), default=0.0) >= SAME else result

    def _read_respelt(self, name: str, as_written: Found) -> Found | None:
        """Return the product that the lexicon lists in another word order or number, or None.

        "Öl für die Kettensäge" is "Kettensägenöl", and "bread knives" is "bread knife".
        """
        reader = self._readers[-1]
        top = max(as_written.things.values(), default=0.0)
        if top >= UNWRITTEN or not (core := self.core_name(name).name):
            return None
        candidates: list[str] = []
        if compound := compounds_of(name, reader.beside, reader.vocabulary).by_purpose:
            candidates += map(" ".join, spellings_of(compound))
        candidates += (" ".join((*core[:-1], form)) for form in other_numbers(core[-1]))
        listed = next(filter(reader.is_listed, candidates), None)
        if listed is None:
            return None
        result = self._read(listed)
        if top >= SAME and next(iter(result.things)) == next(iter(as_written.things)):
            return None
        return _capped(result)

    def _read(self, name: str) -> Found:
        result = self._readers[-1].read(name)
        for reader in reversed(self._readers[:-1]):
            overrides = reader.things(name)
            discount = (
                _OVERRIDDEN_FACTOR if max(overrides.values(), default=0.0) >= UNWRITTEN else 1.0
            )
            things = {thing: confidence * discount for thing, confidence in result.things.items()}
            for thing, confidence in overrides.items():
                things[thing] = max(confidence, things.get(thing, 0.0))
            ranked = sorted(things.items(), key=lambda item: -item[1])
            result = result._replace(things=dict(ranked))
        return result


def _capped(result: Found) -> Found:
    """Scale the confidences in `result` down to `_CORE_NAME_CONFIDENCE` at most."""
    factor = min(1.0, _CORE_NAME_CONFIDENCE / max(result.things.values()))
    return result._replace(
        things={thing: confidence * factor for thing, confidence in result.things.items()}
    )


def _shared_confidence(mine: dict[str, float], theirs: dict[str, float]) -> float:
    """Return the confidence that two names, given their candidate products, mean the same one.

    Checks whether one of the top candidates in `mine` is also among `theirs`.
    """
    top = max(mine.values(), default=0.0)
    return max(
        (
            min(confidence, theirs.get(thing, 0.0))
            for thing, confidence in mine.items()
            if confidence >= top - _TIE_MARGIN
        ),
        default=0.0,
    )


def _key(name: str) -> str:
    return "".join(map(stem, words(name)))


def _category_phrase_key(name: str) -> str:
    """Normalise a phrase so that "garden things" and "something for our garden" share a key."""
    name_words = words(name)
    if _ANYTHING.isdisjoint(name_words):
        return "".join(map(stem, name_words))
    return " ".join(stem(word) for word in name_words if word not in _ANYTHING | _POSSESSIVES) + " "


def _spelling_similarity(first: str, second: str) -> float:
    size = max(len(first), len(second))
    return max(0.0, 1 - edit_distance(first, second) / size) if size else 0.0


_FOLDER: Final = files("passby.geo.lexicon")


def _read_table(name: str) -> list[list[str]]:
    """Read a table from the package's data directory, and return the words of each line."""
    text = (_FOLDER / f"data/{name}.txt").read_text("utf-8")
    return [line.split() for line in text.splitlines() if not line.startswith("#")]


@cache
def alike_things() -> list[list[str]]:
    """Return the groups of lexicon products that can substitute for one another."""
    return _read_table("alike")


@cache
def _ambiguous_products() -> frozenset[str]:
    """Return the products that people look for in either of two categories."""
    return frozenset(thing for thing, *_ in _read_table("borders"))


@cache
def listed_categories() -> tuple[str, ...]:
    """Return the top-level categories of the built-in lexicon, sorted by name."""
    return tuple(sorted(file.name[: -len(".txt")] for file in (_FOLDER / "things").iterdir()))


def is_listed(category: str) -> bool:
    """Return whether the built-in lexicon covers the top-level category of `category`."""
    return category.partition("/")[0] in listed_categories()


def listed_text(category: str) -> str:
    """Return the text of a category's built-in lexicon file, in the format of `read_lines`."""
    return (_FOLDER / f"things/{category}.txt").read_text("utf-8")


def whole_lines() -> list[ThingLine]:
    """Return the built-in phrases that denote whole categories, as one line per category.

    Each line's product ID starts with its category, as in "tools/tools".
    """
    return read_lines((_FOLDER / "data/whole.txt").read_text("utf-8"))


@cache
def shipped_names() -> Lexicon:
    """Return the built-in product lexicon, which is loaded on first use and then cached."""
    things: list[str] = []
    texts = []
    for category in listed_categories():
        text = listed_text(category).strip()
        texts.append(text)
        things += [
            f"{category}/{slug(line.partition('|')[0].partition(',')[0])}"
            for line in text.split("\n")
        ]
    category_by_phrase = {
        _category_phrase_key(f"{category} things"): category for category in listed_categories()
    }
    for line in whole_lines():
        category = line.thing.partition("/")[0]
        category_by_phrase |= {
            _category_phrase_key(way): category for ways in line.ways for way in ways
        }
    filler_words = frozenset(word for line in _read_table("adverts") for word in line)
    listed = NameIndex(things, "\n".join(texts), alike_things(), _read_table("groups"))
    return Lexicon((TitleMatcher(listed, filler_words, _read_table("makers")),), category_by_phrase)


# Display names of products and categories in each language.

Names = dict[str, tuple[str, ...]]
"""Maps a product ID to its primary name in each of `LANGUAGES`, or "" where it has none."""


def called(thing: str, language: str) -> str | None:
    """Return a product's display name in a language, or None if it is not in the lexicon.

    Args:
        thing: a product ID such as "tools/ladder", or a whole category such as "tools/".
        language: one of `LANGUAGES`. Other languages and missing names fall back to English.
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
    """Return the primary names, in every language, of all products in a built-in category.

    If `category` is empty, returns the names of the categories themselves.
    """
    if category:
        return _first_names(
            (line.thing, line) for line in read_lines(listed_text(category), category)
        )
    return _first_names(
        (line.thing.partition(SEPARATOR)[0] + SEPARATOR, line) for line in whole_lines()
    )


def _first_names(lines: Iterable[tuple[str, ThingLine]]) -> Names:
    names: Names = {}
    for thing, line in lines:
        names_by_language = dict(zip(LANGUAGES, line.ways, strict=False))
        names.setdefault(
            thing,
            tuple(next(iter(names_by_language.get(language, ())), "") for language in LANGUAGES),
        )
    return names

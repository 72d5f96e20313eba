"""Finding the product in a listing title such as "Bosch drill, hardly used, with two batteries".

A title is first looked up as a whole. If that fails, the matcher considers brands, "X for Y"
phrases, lexicon names inside the title, misspellings and compound words. Each candidate product
gets a confidence from 0 to 1, which is reduced for every word that the match leaves unexplained.

*Filler words* (`beside` in the code) describe a product without identifying it, as colours, sizes
and "hardly used" do.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple, Protocol

import numpy as np

from passby.geo.lexicon.name_index import ROMANCE, UNWRITTEN, ListedWays
from passby.geo.lexicon.stemming import edits, stem, without_accents, words

# Brands imply products: "Victorinox with 12 blades" and "Victorinox knife" are both pocket knives.

NAMED: Final = 0.84
"""Confidence in a brand's product when the title also has that product's head noun.

This is just below the threshold for buying automatically.
"""
UNNAMED: Final = 0.75
"""Confidence in a brand's best-known product when the title names none of its products."""
_END_LETTERS_MIN: Final = 4
"""Minimum length of a word that stands for a compound product name by matching its end.

For example, "board" next to a snowboard brand means "snowboard".
"""
_MAKER_WORDS_MAX: Final = 2


class AdvertWord(Protocol):
    """The interface of a word in a listing title, as needed for brand matching."""

    @property
    def stem(self) -> str:
        """The word's stem, which it shares with its plural."""

    @property
    def written(self) -> str:
        """The unstemmed word, in lower case."""

    @property
    def beside(self) -> bool:
        """Whether this is a filler word, such as a colour, that does not identify the product."""


class Made(NamedTuple):
    """The product that a brand name in a listing title implies, with a confidence (`sure`)."""

    thing: int
    sure: float
    words: tuple[str, ...]
    """The words of the brand name as they appear in the title, in lower case."""
    is_alone: bool = False
    """Whether the rest of the title has only filler words and words unknown to the lexicon."""


class Makers:
    """A table of brands and the products that each brand is known for.

    Args:
        makes: one row per brand. A row has the brand name, without spaces or accents, followed by
            product IDs such as "camping/pocket-knife", best known first.
        listed: the lexicon index that contains these products.
    """

    def __init__(self, makes: Iterable[Sequence[str]], listed: ListedWays) -> None:
        number_of = {thing: at for at, thing in enumerate(listed.things)}
        self._listed = listed
        self._makes = {
            maker: [number_of[thing] for thing in things if thing in number_of]
            for maker, *things in makes
        }
        self.names = frozenset(self._makes)

    def made(self, said: Sequence[AdvertWord]) -> Made | None:
        """Return the product implied by a brand among the title words `said`, or None."""
        for size in range(_MAKER_WORDS_MAX, 0, -1):
            for at in range(len(said) - size + 1):
                maker = tuple(word.written for word in said[at : at + size])
                if things := self._makes.get(without_accents("".join(maker))):
                    others = [*said[:at], *said[at + size :]]
                    for thing in things:
                        if self._names(others, thing):
                            return Made(thing, NAMED, maker)
                    is_alone = all(word.beside or not self._is_known(word) for word in others)
                    return Made(things[0], UNNAMED, maker, is_alone)
        return None

    def _is_known(self, word: AdvertWord) -> bool:
        return word.stem in self._listed.vocabulary

    def _names(self, said: Sequence[AdvertWord], thing: int) -> bool:
        """Return whether the words are a short form of a name of the product `thing`.

        The head noun must match, and the word that qualifies it, if any, must be part of the same
        name.
        """
        telling = [word.stem for word in said if not word.beside and self._is_known(word)]
        if not telling:
            return False
        for language, stems in self._listed.names_of(thing):
            if language < ROMANCE:
                head, short, nearer = stems[-1], telling[-1], telling[-2:-1]
                is_named = len(short) >= _END_LETTERS_MIN and head.endswith(short)
            else:
                head, short, nearer = stems[0], telling[0], telling[1:2]
                is_named = False
            if (is_named or head == short) and all(word in stems for word in nearer):
                return True
        return False


_PARTS: Final = re.compile(r"[,;:()!?|/+\n]|\s[-–]\s|\.(?=\s|$)")
_BESIDE: Final = re.compile(
    r"\b(?:with|without|for|by|from|in|on|at|incl|including|plus|mit|ohne|für|fürs|von|aus|inkl|"
    r"met|zonder|voor|uit|avec|sans|pour|con|sin|para|por)\b"
)
_MORE: Final = re.compile(r"[,;:(+]|\b(?:and|und|et)\b")
_PURPOSE: Final = re.compile(r"\b(?:for|für|fürs|voor|pour|para)\b")
_UMLAUT: Final = re.compile("([aou])e")
"""Matches an umlaut typed as two letters, as in "Saege" for "Säge"."""
_SAYS: Final = frozenset(("i", "we", "ich", "wir", "ik", "wij", "je", "nous", "can"))
_GIVES: Final = frozenset(
    word
    for words_of_a_language in (
        ("sell", "have", "give", "lend", "offer", "rent", "need", "want", "look", "buy", "swap"),
        ("verkaufe", "verkaufen", "habe", "haben", "verschenke", "verleihe", "suche", "suchen"),
        ("biete", "bieten", "brauche"),
        ("verkoop", "verkopen", "heb", "hebben", "geef", "zoek", "zoeken", "leen"),
        ("vends", "donne", "cherche", "prête", "avons", "ai"),
    )
    for word in words_of_a_language
)
"""Verbs of trading, which show that a first-person title is about goods and not a service.

"I sell paint" offers goods, whereas "I paint your walls" offers a service.
"""
_DONE: Final = ("services", "rides", "pets")
_UNDONE: Final = 9.0
"""Log-likelihood penalty on non-service categories for a title such as "I paint your walls"."""
_WORDS_MAX: Final = 12
_COMPOSITE_END_MIN: Final = 4
"""Minimum length of a lexicon name that is recognised at the end of a compound word.

An example is "Honig" (honey) in "Lindenblütenhonig".
"""
_MARK_LETTERS_MAX: Final = 4
"""Maximum length of an unknown word that is ignored as the label of a following number.

Examples are "DOT 4" and "EU 42".
"""


# Penalties that a title's other words subtract from the confidence in a lexicon name. The values
# were measured with `passby bench words`.
_UNKNOWN: Final = 0.2
"""Confidence penalty for the first unknown modifier word, which is probably a brand or a typo."""
_UNKNOWN_MORE: Final = 0.02
"""Confidence penalty for each unknown word after the first, small because brand names are long."""
_UNKNOWN_AFTER: Final = 0.35
"""Confidence penalty for the first unknown word in head position: "car xyz" is rarely a car."""
_AFTER: Final = 0.45
"""Confidence penalty for a lexicon word in head position: a "phone stand" is not a phone."""
_KNOWN: Final = 0.05
"""Base confidence penalty for a lexicon word that modifies the product name."""
_FOREIGN: Final = 0.35
"""Extra confidence penalty for a modifier word that mostly occurs in other categories.

It is scaled by the word's share of occurrences outside the product's category. For example, a "dog
bed" is hardly a bed.
"""
_STRAYING: Final = 1.5
"""Factor that scales `_FOREIGN` by how often the head noun itself occurs in other categories.

A head noun that is specific to one category needs less penalty: any kind of soup is food.
"""
_STRAYING_MIN: Final = 0.75
"""Lower bound on the factor by which a category-specific head noun scales `_FOREIGN`.

Without it, "ride to Cologne" could be classified as perfume.
"""
_ONLY_BESIDE: Final = 0.73
"""Confidence factor for a product name that consists only of filler words, such as "box".

Such words usually state a quantity.
"""
_PURPOSE_SURE: Final = 0.95
"""Confidence factor for a product recognised from a phrase such as "collar for a dog"."""
_LATER_ZONE: Final = 0.6
"""Confidence factor for a product name that follows a preposition such as "with" or "for"."""
_LATER_PART: Final = 0.75
"""Confidence factor for a product name in a later clause of the title, such as after a comma."""
_IN_A_SENTENCE: Final = 0.7
"""Confidence factor for a product name in a sentence that offers a service: "I paint walls"."""
_ENOUGH: Final = 0.7
"""Confidence at which the matcher stops searching the rest of the title."""
_LESSER: Final = 0.8
"""Confidence factor for a candidate product that trails the best one by more than `_CLEARLY`."""
_CLEARLY: Final = 0.1
_ALIKE_LESS: Final = 0.06
"""Minimum amount by which a substitute's confidence is lower than that of the named product.

The gap prevents the substitute's category from making the name's category ambiguous.
"""
_THINGS_MAX: Final = 24
"""Maximum number of candidate products for one name. A product has up to a dozen substitutes."""
_SOUNDS_THE_SAME: Final = 0.84
"""Minimum confidence in a misspelling that sounds like a lexicon name: "skrews", "bycicle"."""
_SOUNDS: Final = str.maketrans("czy", "ksi")
_TWICE: Final = re.compile(r"(.)\1+")
_SECOND_SLIP: Final = 0.08
"""Extra confidence penalty for each typo after the first, since few people make two."""
_MISSPELT_LETTERS_MAX: Final = 36
"""Maximum number of letters in a name that is checked for misspellings.

Longer text is a whole advert, not a misspelt product name.
"""
_MISSPELT_MAX: Final = 16
"""Maximum number of candidates per fuzzy search to compare by edit distance, at 5 µs each."""


class Word(NamedTuple):
    """A word of a listing title, with its stem and its statistics in the lexicon."""

    stem: str
    written: str
    beside: bool = False
    """Whether this is a filler word, such as a colour, that does not identify the product."""
    shares: Sequence[float] = ()
    """The fraction of the word's lexicon occurrences in each category, or empty if it has none."""


class Found(NamedTuple):
    """The candidate products for a listing's name, and its most likely category."""

    things: dict[str, float]
    """Maps each candidate product ID, such as "tools/ladder", to its confidence, highest first."""
    category: str | None
    sure: float
    """The confidence in `category`, from 0 to 1."""


class Adverts:
    """A matcher that finds the products of one lexicon in free-form listing titles.

    Args:
        listed: the lexicon index.
        beside: filler words, without accents, that do not identify a product, such as brands,
            colours and conditions.
        makes: brands and their products, in the format that `Makers` takes.
    """

    def __init__(
        self,
        listed: ListedWays,
        beside: frozenset[str],
        makes: Iterable[Sequence[str]] = (),
    ) -> None:
        self._listed = listed
        self._makers = Makers(makes, listed)
        self.beside = beside | {maker for maker in self._makers.names if stem(maker) not in listed}

    def read(self, name: str) -> Found:
        """Return the candidate products and the most likely category for the title `name`."""
        return Found(self.things(name), *self._guess(name))

    def things(self, name: str) -> dict[str, float]:
        """Map each product ID that the title `name` may refer to to a confidence, highest first."""
        listed = self._listed
        said = words(name)
        key, written = "".join(map(stem, said)), "".join(said)
        found: dict[int, float] = {}
        for owner in listed.owners(key, written):
            _add(found, owner.thing, owner.sure)
        if not found and (spelt := _UMLAUT.sub(r"\1", key)) != key:
            written = written.replace("ae", "ä").replace("oe", "ö").replace("ue", "ü")
            for owner in listed.owners(spelt, written):
                _add(found, owner.thing, owner.sure)
        if not found:
            self._search_unlisted(name, found)
        top = max(found.values(), default=0.0)
        for thing, sure in list(found.items()):
            if sure < top - _CLEARLY:
                found[thing] = sure * _LESSER
            else:
                for other, likeness in listed.serving(thing).items():
                    _add(found, other, min(sure - _ALIKE_LESS, likeness))
        ranked = sorted(found.items(), key=lambda item: -item[1])[:_THINGS_MAX]
        return {listed.things[thing]: sure for thing, sure in ranked}

    def _words(self, text: str) -> list[Word]:
        listed = self._listed
        found: list[Word] = []
        # only the head noun (last word) is split: "Aerotwin" before "wipers" is a brand
        last = True
        after = ""
        for written in reversed(words(text)[:_WORDS_MAX]):
            short, plain = stem(written), without_accents(written)
            is_unlisted = bool(short) and short not in listed.vocabulary
            beside = (
                len(written) == 1
                or plain in self.beside
                or any(map(str.isdigit, written))
                or (is_unlisted and len(written) <= _MARK_LETTERS_MAX and after[:1].isdigit())
            )
            if last and not beside and is_unlisted:
                found += reversed(self._pieces(short, written))
            else:
                found.append(Word(short, written, beside, listed.shares(short)))
            last, after = last and beside, written
        return found[::-1]

    def _pieces(self, short: str, written: str) -> list[Word]:
        """Split a compound into a known word and a lexicon name, or else return it whole."""
        listed = self._listed
        ends = [
            at
            for at in range(3, len(short) - 2)
            if short[at:] in listed
            and (
                len(short) - at >= _COMPOSITE_END_MIN
                or written[at:] in listed.spellings(short[at:])
            )
        ]
        for at in ends:
            front = short[:at]
            for known in (front, front.removesuffix("s"), front.removesuffix("n")):
                if known in listed.vocabulary:
                    return [
                        Word(known, known, shares=listed.shares(known)),
                        Word(short[at:], written[at:], shares=listed.shares(short[at:])),
                    ]
        return [Word(short, written)]

    def _search_composite(self, written: str, found: dict[int, float]) -> None:
        """Add the products whose name ends an unknown compound: "Lindenblütenhonig" is honey."""
        short = stem(written)
        if short in self._listed.vocabulary:
            return
        for at in range(3, len(written) - _COMPOSITE_END_MIN + 1):
            if short[at:] in self._listed and self._listed.is_composing(short[at:]):
                for owner in self._listed.owners(short[at:], written[at:]):
                    _add(found, owner.thing, owner.sure - _UNKNOWN)
                return

    def _search_unlisted(self, name: str, found: dict[int, float]) -> None:
        name = name.lower()
        made = self._makers.made(self._words(_MORE.split(_BESIDE.split(name, maxsplit=1)[0])[0]))
        if made is not None:
            if made.sure > UNNAMED or made.is_alone:
                found[made.thing] = made.sure
                return
            maker = r"\W+".join(map(re.escape, made.words))
            name = re.sub(rf"\b{maker}\b", " ", name, count=1)
        if self._search_purpose(name, found):
            return
        self._search_within(name, found)
        said = words(name)
        is_named = any(without_accents(word) not in self.beside for word in said)
        if is_named and sum(map(len, said)) <= _MISSPELT_LETTERS_MAX:
            self._search_misspelt(said, found)
        top = max(found.values(), default=0.0)
        if made is not None and top < made.sure:
            _add(found, made.thing, made.sure)
        elif top < _ENOUGH and said:
            self._search_composite(said[-1], found)

    def _search_purpose(self, name: str, found: dict[int, float]) -> bool:
        """Match "X for Y" as the product "Y X", and return whether there is any candidate.

        For example, "leather collar for a medium dog" is a dog collar.
        """
        thing, *purposes = _PURPOSE.split(name, maxsplit=1)
        heads = [word for word in self._words(_BESIDE.split(thing)[0]) if not word.beside]
        if not purposes or len(heads) != 1:
            return False
        purpose = next(
            filter(None, map(str.strip, _BESIDE.split(_PARTS.split(purposes[0])[0]))), ""
        )
        uses = [word for word in self._words(purpose) if not word.beside]
        for use in uses[-1:]:
            for front in (use.stem, without_accents(use.written)):
                for owner in self._listed.owners(
                    front + heads[0].stem, use.written + heads[0].written
                ):
                    _add(found, owner.thing, owner.sure * _PURPOSE_SURE)
        return bool(found)

    def _search_within(self, name: str, found: dict[int, float]) -> None:
        part_factor = 1.0
        for part in _PARTS.split(name.lower()):
            factor = part_factor
            for zone in _BESIDE.split(part):
                said = self._words(zone)
                if _does_something(said):
                    factor *= _IN_A_SENTENCE
                self._windows(said, factor, found)
                if max(found.values(), default=0.0) >= _ENOUGH:
                    return
                if not all(word.beside for word in said):
                    factor = part_factor * _LATER_ZONE
                    part_factor = _LATER_PART

    def _windows(self, said: list[Word], factor: float, found: dict[int, float]) -> None:
        listed = self._listed
        for start in range(len(said)):
            for end in range(len(said), start, -1):
                inside = said[start:end]
                key = "".join([word.stem for word in inside])
                if key not in listed:
                    continue
                is_beside = all(word.beside for word in inside)
                owners = listed.owners(key, "".join([word.written for word in inside]))
                # "iPhone" is also a French name, but French word order would make "iPhone Hülle" an
                # iPhone.
                germanic = {owner.thing for owner in owners if owner.language < ROMANCE}
                for owner in owners:
                    if is_beside and owner.sure <= UNWRITTEN:
                        continue
                    before, after = said[:start], said[end:]
                    if owner.thing not in germanic:
                        before, after = after, before
                    category = listed.category_of[owner.thing]
                    value = owner.sure * (_ONLY_BESIDE if is_beside else 1.0)
                    head = inside[-1] if owner.thing in germanic else inside[0]
                    strayed = 1 - (head.shares[category] if head.shares else 0.0)
                    value -= self._cost(before, category, strayed) + self._cost(after, None)
                    _add(found, owner.thing, value * factor)

    @staticmethod
    def _cost(others: list[Word], category: int | None, strayed: float = 1.0) -> float:
        cost = 0.0
        unknown = False
        first = _UNKNOWN if category is not None else _UNKNOWN_AFTER
        for word in others:
            if word.beside:
                continue
            if not word.shares:
                cost += _UNKNOWN_MORE if unknown else first
                unknown = True
            elif category is None:
                cost += _AFTER
            else:
                cost += _KNOWN + _FOREIGN * (1 - word.shares[category]) * min(
                    1.0, max(_STRAYING_MIN, _STRAYING * strayed)
                )
        return cost

    def _search_misspelt(self, said: list[str], found: dict[int, float]) -> None:
        key, whole = "".join(map(stem, said)), "".join(map(without_accents, said))
        near = dict.fromkeys(self._listed.near.search(key, _MISSPELT_MAX))
        if whole != key:
            near |= dict.fromkeys(self._listed.near.search(whole, _MISSPELT_MAX))
        for other in near:
            value = _likeness(key, other)
            if whole != key:
                # A typo in the ending changes the stem, so also compare the full spellings.
                spellings = map(without_accents, self._listed.spellings(other))
                value = max(value, *(_likeness(whole, spelling) for spelling in spellings))
            if value > 0.5:
                for owner in self._listed.owners(other, ""):
                    _add(found, owner.thing, min(value, 1.0) * owner.sure / UNWRITTEN)

    def _guess(self, name: str) -> tuple[str | None, float]:
        listed = self._listed
        said = self._words(name)
        rows = [
            listed.counts[at]
            for word in said
            if not word.beside and (at := listed.vocabulary.get(word.stem)) is not None
        ]
        if not rows:
            return None, 0.0
        score = sum(np.log((row + 0.3) / (listed.totals + 100)) for row in rows)
        if _does_something(said):
            score -= [_UNDONE * (category not in _DONE) for category in listed.categories]
        score = np.exp(score - score.max())
        best = int(score.argmax())
        return listed.categories[best], float(score[best] / score.sum())


def _does_something(said: Sequence[Word]) -> bool:
    """Return whether a title offers a service ("I paint") rather than goods ("I sell")."""
    return bool(said) and said[0].written in _SAYS and _GIVES.isdisjoint(w.written for w in said)


def _add(found: dict[int, float], thing: int, sure: float) -> None:
    if sure > found.get(thing, 0.3):
        found[thing] = sure


def _likeness(one: str, other: str) -> float:
    """Return the confidence that one name is a misspelling of the other.

    Identical names score about 1, and very different names score 0 or less.
    """
    size = max(len(one), len(other))
    slips = edits(one, other)
    value = 1 - slips / size - _SECOND_SLIP * max(0, slips - 1)
    if one[:1] != other[:1]:
        value -= 0.1
    if size < 6:
        value -= 0.12
    if sorted(one) == sorted(other):
        value += 0.08
    return max(value, _SOUNDS_THE_SAME) if _sound(one) == _sound(other) else value


def _sound(key: str) -> str:
    """Return a rough phonetic key, which is the same for spellings that sound alike."""
    return _TWICE.sub(r"\1", key.replace("ph", "f").translate(_SOUNDS))

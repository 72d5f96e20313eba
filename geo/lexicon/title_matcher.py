"""Finding the thing in what people write: "Bosch drill, hardly used, with two batteries"."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple, Protocol

import numpy as np

from passby.geo.lexicon.name_index import ROMANCE, UNWRITTEN, ListedWays
from passby.geo.lexicon.stemming import edits, stem, without_accents, words

# What a maker makes: "Victorinox with 12 blades" is a pocket knife, as is a "Victorinox knife".

NAMED: Final = 0.84
"""How surely a maker's thing is meant whose last word is said too; nothing is bought unasked."""
UNNAMED: Final = 0.75
"""The same when only the maker is said."""
_END_LETTERS_MIN: Final = 4
"""So many letters of a composite word must be said: a "board" of a maker of snowboards."""
_MAKER_WORDS_MAX: Final = 2


class AdvertWord(Protocol):
    """A word of an advert."""

    @property
    def stem(self) -> str:
        """What it has in common with its plural."""

    @property
    def written(self) -> str:
        """As it stands there, in lower case."""

    @property
    def beside(self) -> bool:
        """Whether it says nothing of what the thing is."""


class Made(NamedTuple):
    """What a maker is known for, as said in an advert."""

    thing: int
    sure: float
    words: tuple[str, ...]
    """The maker, as it is written."""
    is_alone: bool = False
    """Whether nothing else is said that the list knows."""


class Makers:
    """Makers, each with what it is known for.

    Args:
        makes: for each maker its name, in one word and without accents, and its things, as in
            "camping/pocket-knife", the best known first.
        listed: the list.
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
        """Return what is meant by the words of an advert, if they name a maker."""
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
        """Tell whether one of the words is what `thing` is called in short, and none denies it."""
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
"""As people write it who have no such key: "Saege"."""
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
"""Who says "I" and then one of these has a thing; others do something: "I paint your walls"."""
_DONE: Final = ("services", "rides", "pets")
_UNDONE: Final = 9.0
"""How much less likely another category is in such a sentence, as a logarithm."""
_WORDS_MAX: Final = 12
_COMPOSITE_END_MIN: Final = 4
"""So long must a listed name be to end an unlisted word: "Lindenblütenhonig"."""
_MARK_LETTERS_MAX: Final = 4
"""So short is an unlisted word that says only what the number after it means: DOT 4, EU 42."""


# What other words take from how sure a listed name is. Measured with `passby bench words`.
_UNKNOWN: Final = 0.2
"""The first word that no listed name has: a maker, or a slip of the pen."""
_UNKNOWN_MORE: Final = 0.02
"""Each further one: makers have long names."""
_UNKNOWN_AFTER: Final = 0.35
"""The first one where the thing itself should stand: "car xyz" is hardly a car."""
_AFTER: Final = 0.45
"""A listed word there: a phone stand is no phone."""
_KNOWN: Final = 0.05
"""A listed word before the thing."""
_FOREIGN: Final = 0.35
"""And as much of this as the word occurs in other categories: a dog bed is hardly a bed."""
_STRAYING: Final = 1.5
"""Less of it the less the thing's own name occurs elsewhere: any soup is food."""
_STRAYING_MIN: Final = 0.75
"""But never less than this part of it: a ride to Cologne is no perfume."""
_ONLY_BESIDE: Final = 0.73
"""How sure a name is that consists of words like "box", which mostly say how much there is."""
_PURPOSE_SURE: Final = 0.95
"""How sure a name is that says first what the thing is and then what for."""
_LATER_ZONE: Final = 0.6
"""How sure a name is after "with" or "for"."""
_LATER_PART: Final = 0.75
"""How sure a name is after a comma."""
_IN_A_SENTENCE: Final = 0.7
"""How sure it is after "I" or "we", who do something with the thing."""
_ENOUGH: Final = 0.7
"""Who has found the thing so surely reads no further."""
_LESSER: Final = 0.8
"""What is left of a meaning when another is surer by more than `_CLEARLY`."""
_CLEARLY: Final = 0.1
_ALIKE_LESS: Final = 0.06
"""So much less sure than a thing is what serves as well: its category decides nothing."""
_THINGS_MAX: Final = 24
"""Meanings of one name that count; a thing has up to a dozen that serve as well."""
_SOUNDS_THE_SAME: Final = 0.84
"""How surely a name is one that is spoken like it: "skrews", "bycicle"."""
_SOUNDS: Final = str.maketrans("czy", "ksi")
_TWICE: Final = re.compile(r"(.)\1+")
_SECOND_SLIP: Final = 0.08
"""Each slip after the first takes this, beside its part of the letters: few people make two."""
_MISSPELT_LETTERS_MAX: Final = 36
"""Longer names are whole adverts, and no misspelt name of a thing."""
_MISSPELT_MAX: Final = 16
"""Names compared letter by letter, some 5 microseconds each."""


class Word(NamedTuple):
    """A word of a name."""

    stem: str
    written: str
    beside: bool = False
    """Whether it says nothing of what the thing is."""
    shares: Sequence[float] = ()
    """How much of its use is in each category; nothing for a word that no listed name has."""


class Found(NamedTuple):
    """What a name may mean."""

    things: dict[str, float]
    """Each thing, as in "tools/ladder", and how surely it is meant; the surest first."""
    category: str | None
    sure: float
    """How sure the category is."""


class Adverts:
    """Reads names by one list.

    Args:
        listed: the list.
        beside: words that say nothing of what a thing is, without accents: brands, colours, states.
        makes: makers and their things, as `Makers` takes them.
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
        """Return what `name` may mean."""
        return Found(self.things(name), *self._guess(name))

    def things(self, name: str) -> dict[str, float]:
        """Return the things that `name` may mean, as `Found` has them."""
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
        last = True  # what a thing is, its last word says: "Aerotwin" before "wipers" is a maker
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
        """Return the two parts of a composite word whose end is a listed name."""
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
        """Find what an unlisted word ends in: "Lindenblütenhonig" is honey."""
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
        """Find "dog collar" in "leather collar for a medium dog"."""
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
                # "iPhone" is French as well, and "iPhone Hülle" is no iPhone.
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
                # A slip in the ending leaves another stem.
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
    """Tell whether a text begins like "I paint" and not like "I sell"."""
    return bool(said) and said[0].written in _SAYS and _GIVES.isdisjoint(w.written for w in said)


def _add(found: dict[int, float], thing: int, sure: float) -> None:
    if sure > found.get(thing, 0.3):
        found[thing] = sure


def _likeness(one: str, other: str) -> float:
    """Return how surely `one` is `other`, misspelt: from 1 down to 0 or less."""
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
    """Return one form for spellings that are spoken alike."""
    return _TWICE.sub(r"\1", key.replace("ph", "f").translate(_SOUNDS))

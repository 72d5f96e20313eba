"""Finding the product in a listing title such as "Bosch drill, hardly used, with two batteries".

A title is first looked up as a whole. If that fails, the matcher considers brands, "X for Y"
phrases, lexicon names inside the title, misspellings and compound words. Each candidate product
gets a confidence from 0 to 1, which is reduced for every word that the match leaves unexplained.

*Filler words* (`beside` in the code) describe a product without identifying it, as colours, sizes
and "hardly used" do.
"""

from __future__ import annotations

import re
from array import array
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Final, NamedTuple, Protocol

import numpy as np
from numpy.typing import NDArray

from passby.geo.lexicon.core_name import core_name
from passby.geo.lexicon.name_index import LANGUAGES, ROMANCE, UNWRITTEN, NameIndex
from passby.geo.lexicon.stemming import (
    TITLES_CACHED,
    WORDS_CACHED,
    edit_distance,
    stem,
    without_accents,
    words,
)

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
    """The product that a brand name in a listing title implies, with a confidence (`sure`).

    `thing` is the product's index in `NameIndex.things`.
    """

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

    def __init__(self, makes: Iterable[Sequence[str]], listed: NameIndex) -> None:
        number_of = {thing: index for index, thing in enumerate(listed.things)}
        self._listed = listed
        self._products_by_brand = {
            maker: [number_of[thing] for thing in things if thing in number_of]
            for maker, *things in makes
        }
        self.names = frozenset(self._products_by_brand)

    def made(self, said: Sequence[AdvertWord]) -> Made | None:
        """Return the product implied by a brand among the title words `said`, or None."""
        for size in range(_MAKER_WORDS_MAX, 0, -1):
            for start in range(len(said) - size + 1):
                maker = tuple(word.written for word in said[start : start + size])
                if products := self._products_by_brand.get(without_accents("".join(maker))):
                    other_words = [*said[:start], *said[start + size :]]
                    for product in products:
                        if self._is_short_name(other_words, product):
                            return Made(product, NAMED, maker)
                    is_alone = all(word.beside or not self._is_known(word) for word in other_words)
                    return Made(products[0], UNNAMED, maker, is_alone)
        return None

    def _is_known(self, word: AdvertWord) -> bool:
        return word.stem in self._listed.vocabulary

    def _is_short_name(self, title_words: Sequence[AdvertWord], thing: int) -> bool:
        """Return whether the words are a short form of a name of the product `thing`.

        The head noun must match, and the word that qualifies it, if any, must be part of the same
        name.
        """
        known_stems = [
            word.stem for word in title_words if not word.beside and self._is_known(word)
        ]
        if not known_stems:
            return False
        for language, stems in self._listed.names_of(thing):
            if language < ROMANCE:
                head, title_head, modifiers = stems[-1], known_stems[-1], known_stems[-2:-1]
                is_named = len(title_head) >= _END_LETTERS_MIN and head.endswith(title_head)
            else:
                head, title_head, modifiers = stems[0], known_stems[0], known_stems[1:2]
                is_named = False
            if (is_named or head == title_head) and all(word in stems for word in modifiers):
                return True
        return False


_CLAUSE_BREAK: Final = re.compile(r"[,;:()!?|/+\n]|\s[-–]\s|\.(?=\s|$)")
_PREPOSITION: Final = re.compile(
    r"\b(?:with|without|for|by|from|in|on|at|incl|including|plus|mit|ohne|für|fürs|von|aus|inkl|"
    r"met|zonder|voor|uit|avec|sans|pour|con|sin|para|por)\b"
)
_CONJUNCTION: Final = re.compile(r"[,;:(+]|\b(?:and|und|et)\b")
_PURPOSE: Final = re.compile(r"\b(?:for|für|fürs|voor|pour|para)\b")
_UMLAUT: Final = re.compile("([aou])e")
"""Matches an umlaut typed as two letters, as in "Saege" for "Säge"."""
_FIRST_PERSON: Final = frozenset(("i", "we", "ich", "wir", "ik", "wij", "je", "nous", "can"))
_TRADE_VERBS: Final = frozenset(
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
_SERVICE_CATEGORIES: Final = ("services", "rides", "pets")
_NON_SERVICE_PENALTY: Final = 9.0
"""Log-likelihood penalty on non-service categories for a title such as "I paint your walls"."""
_ENGLISH: Final = LANGUAGES.index("en")
_GERMAN: Final = LANGUAGES.index("de")
_COMPOUND_STARTS: Final = frozenset(("kinder", "baby", "damen", "herren", "dames", "heren"))
"""Words that say who a product is for, and start many German and Dutch compounds."""
_WORDS_MAX: Final = 12
_COMPOSITE_END_MIN: Final = 4
"""Minimum length of a lexicon name that is recognised at the end of a compound word.

An example is "Honig" (honey) in "Lindenblütenhonig".
"""
_NUMBER_LABEL_LENGTH_MAX: Final = 4
"""Maximum length of an unknown word that is ignored as the label of a following number.

Examples are "DOT 4" and "EU 42".
"""


# Penalties that a title's other words subtract from the confidence in a lexicon name. The values
# were measured with `passby bench words`.
_UNKNOWN_MODIFIER_PENALTY: Final = 0.2
"""Confidence penalty for the first unknown modifier word, which is probably a brand or a typo."""
_EXTRA_UNKNOWN_PENALTY: Final = 0.02
"""Confidence penalty for each unknown word after the first, small because brand names are long."""
_UNKNOWN_HEAD_PENALTY: Final = 0.35
"""Confidence penalty for the first unknown word in head position: "car xyz" is rarely a car."""
_TRAILING_BRAND_PENALTY: Final = 0.25
"""Confidence penalty for unknown words after a German name, as in "Nähmaschine Veritas".

These are usually a brand, because German writes the name of an accessory as one word.
"""
_KNOWN_HEAD_PENALTY: Final = 0.45
"""Confidence penalty for a lexicon word in head position: a "phone stand" is not a phone."""
_KNOWN_MODIFIER_PENALTY: Final = 0.05
"""Base confidence penalty for a lexicon word that modifies the product name."""
_FOREIGN_PENALTY: Final = 0.35
"""Extra confidence penalty for a modifier word that mostly occurs in other categories.

It is scaled by the word's share of occurrences outside the product's category. For example, a "dog
bed" is hardly a bed.
"""
_FOREIGN_SCALE: Final = 1.5
"""Factor that scales `_FOREIGN_PENALTY` by how often the head noun occurs in other categories.

A head noun that is specific to one category needs less penalty: any kind of soup is food.
"""
_FOREIGN_SCALE_MIN: Final = 0.75
"""Lower bound on the factor by which a category-specific head noun scales `_FOREIGN_PENALTY`.

Without it, "ride to Cologne" could be classified as perfume.
"""
_FILLER_ONLY_FACTOR: Final = 0.73
"""Confidence factor for a product name that consists only of filler words, such as "box".

Such words usually state a quantity.
"""
_PURPOSE_FACTOR: Final = 0.95
"""Confidence factor for a product recognised from a phrase such as "collar for a dog"."""
_AFTER_PREPOSITION_FACTOR: Final = 0.6
"""Confidence factor for a product name that follows a preposition such as "with" or "for"."""
_LATER_CLAUSE_FACTOR: Final = 0.75
"""Confidence factor for a product name in a later clause of the title, such as after a comma."""
_SERVICE_SENTENCE_FACTOR: Final = 0.7
"""Confidence factor for a product name in a sentence that offers a service: "I paint walls"."""
_STOP_CONFIDENCE: Final = 0.7
"""Confidence at which the matcher stops searching the rest of the title."""
_RUNNER_UP_FACTOR: Final = 0.8
"""Confidence factor for a candidate product that trails the best one by more than `_CLEAR_LEAD`."""
_CLEAR_LEAD: Final = 0.1
_SUBSTITUTE_PENALTY: Final = 0.06
"""Minimum amount by which a substitute's confidence is lower than that of the named product.

The gap prevents the substitute's category from making the name's category ambiguous.
"""
_THINGS_MAX: Final = 24
"""Maximum number of candidate products for one name. A product has up to a dozen substitutes."""
_HOMOPHONE_CONFIDENCE: Final = 0.84
"""Minimum confidence in a misspelling that sounds like a lexicon name: "skrews", "bycicle"."""
_SOUNDS: Final = {"ph": "f", "c": "k", "z": "s", "y": "i"}
_FIRST_SOUNDS: Final = {spelling[0]: sound for spelling, sound in _SOUNDS.items()}
_REPEATED_LETTER: Final = re.compile(r"(.)(?=\1)")
_EXTRA_TYPO_PENALTY: Final = 0.08
"""Extra confidence penalty for each typo after the first, since few people make two."""
_MISSPELT_LETTERS_MAX: Final = 36
"""Maximum number of letters in a name that is checked for misspellings.

Longer text is a whole advert, not a misspelt product name.
"""
_MISSPELT_CONFIDENCE_MIN: Final = 0.5
"""Confidence in a misspelling at or below which it is ignored."""
_ANAGRAM_BONUS: Final = 0.08
_MISSPELT_MAX: Final = 16
"""Maximum number of candidates per fuzzy search to compare by edit distance."""


class Word(NamedTuple):
    """A word of a listing title, with its stem and its statistics in the lexicon."""

    stem: str
    written: str
    beside: bool = False
    """Whether this is a filler word, such as a colour, that does not identify the product."""
    shares: Sequence[float] = ()
    """The fraction of the word's lexicon occurrences in each category, or empty if it has none."""
    is_joined: bool = False
    """Whether the word is part of a compound, which may be hyphenated."""


class Found(NamedTuple):
    """The candidate products for a listing's name, and its most likely category."""

    things: dict[str, float]
    """Maps each candidate product ID, such as "tools/ladder", to its confidence, highest first."""
    category: str | None
    sure: float
    """The confidence in `category`, from 0 to 1."""


class TitleMatcher:
    """A matcher that finds the products of one lexicon in free-form listing titles.

    Args:
        listed: the lexicon index.
        beside: filler words, without accents, that do not identify a product, such as brands,
            colours and conditions.
        makes: brands and their products, in the format that `Makers` takes.
    """

    def __init__(
        self,
        listed: NameIndex,
        beside: frozenset[str],
        makes: Iterable[Sequence[str]] = (),
    ) -> None:
        self._listed = listed
        self._makers = Makers(makes, listed)
        self.index = listed
        self.vocabulary = listed.vocabulary
        self.beside = beside | {maker for maker in self._makers.names if stem(maker) not in listed}
        self._word = lru_cache(maxsize=WORDS_CACHED)(self._word_uncached)
        self._log_likelihoods = lru_cache(maxsize=WORDS_CACHED)(self._log_likelihoods_uncached)
        self._ends_in_name = lru_cache(maxsize=WORDS_CACHED)(self._ends_in_name_uncached)
        self._tokenise = lru_cache(maxsize=TITLES_CACHED)(self._tokenise_uncached)

    def read(self, name: str) -> Found:
        """Return the candidate products and the most likely category for the title `name`."""
        return Found(self.things(name), *self._guess_category(name))

    def is_listed(self, name: str) -> bool:
        """Return whether the lexicon lists `name` in English or German, in this very spelling."""
        name_words = words(name)
        owners = self._listed.owners("".join(map(stem, name_words)), "".join(name_words))
        return any(
            owner.sure > UNWRITTEN and owner.language in (_ENGLISH, _GERMAN) for owner in owners
        )

    def things(self, name: str) -> dict[str, float]:
        """Map the candidate product IDs for the title `name` to confidences, highest first."""
        listed = self._listed
        name_words = words(name)
        key, written = "".join(map(stem, name_words)), "".join(name_words)
        confidences: dict[int, float] = {}
        for owner in listed.owners(key, written):
            _add_candidate(confidences, owner.thing, owner.sure)
        if not confidences and (umlaut_key := _UMLAUT.sub(r"\1", key)) != key:
            written = written.replace("ae", "ä").replace("oe", "ö").replace("ue", "ü")
            for owner in listed.owners(umlaut_key, written):
                _add_candidate(confidences, owner.thing, owner.sure)
        if not confidences:
            self._search_unlisted(name, confidences)
        top = max(confidences.values(), default=0.0)
        for thing, confidence in list(confidences.items()):
            if confidence < top - _CLEAR_LEAD:
                confidences[thing] = confidence * _RUNNER_UP_FACTOR
            else:
                for related, related_confidence in listed.serving(thing).items():
                    _add_candidate(
                        confidences,
                        related,
                        min(confidence - _SUBSTITUTE_PENALTY, related_confidence),
                    )
        ranked = sorted(confidences.items(), key=lambda item: -item[1])[:_THINGS_MAX]
        return {listed.things[thing]: confidence for thing, confidence in ranked}

    def _word_uncached(self, written: str) -> Word:
        word_stem = stem(written)
        is_filler = (
            len(written) == 1
            or without_accents(written) in self.beside
            or any(map(str.isdigit, written))
        )
        return Word(word_stem, written, is_filler, array("d", self._listed.shares(word_stem)))

    def _tokenise_uncached(self, text: str) -> tuple[Word, ...]:
        title_words: list[Word] = []
        # only the head noun (last word) is split: "Aerotwin" before "wipers" is a brand
        is_head = True
        next_word = ""
        for written in reversed(words(text)[:_WORDS_MAX]):
            word = self._word(written)
            is_unlisted = bool(word.stem) and not word.shares
            if is_unlisted and len(written) <= _NUMBER_LABEL_LENGTH_MAX and next_word[:1].isdigit():
                word = word._replace(beside=True)
            if is_head and not word.beside and is_unlisted:
                is_hyphenated = f"-{written}" in text.lower()
                parts = self._split_compound(word.stem, written, is_hyphenated=is_hyphenated)
                title_words += reversed(parts)
            else:
                title_words.append(word)
            is_head, next_word = is_head and word.beside, written
        return tuple(reversed(title_words))

    def _split_compound(self, word_stem: str, written: str, *, is_hyphenated: bool) -> list[Word]:
        """Split a compound into a known word and a lexicon name, or else return it whole."""
        listed = self._listed
        split_points = [
            split
            for split in range(3, len(word_stem) - 2)
            if word_stem[split:] in listed
            and listed.is_composing(word_stem[split:])  # "Bootslack" does not end in "slacks"
            and (
                len(word_stem) - split >= _COMPOSITE_END_MIN
                or written[split:] in listed.spellings(word_stem[split:])
            )
        ]
        for split in split_points:
            prefix = word_stem[:split]
            for modifier in (prefix, prefix.removesuffix("s"), prefix.removesuffix("n")):
                if modifier in listed.vocabulary:
                    return [
                        Word(modifier, modifier, shares=listed.shares(modifier), is_joined=True),
                        Word(
                            word_stem[split:],
                            written[split:],
                            shares=listed.shares(word_stem[split:]),
                        ),
                    ]
        return [Word(word_stem, written, is_joined=is_hyphenated)]

    def _search_composite(self, written: str, confidences: dict[int, float]) -> None:
        """Add the products whose name ends an unknown compound: "Lindenblütenhonig" is honey."""
        word_stem = stem(written)
        if word_stem in self._listed.vocabulary:
            return
        for split in range(3, len(written) - _COMPOSITE_END_MIN + 1):
            if word_stem[split:] in self._listed and self._listed.is_composing(word_stem[split:]):
                for owner in self._listed.owners(word_stem[split:], written[split:]):
                    _add_candidate(confidences, owner.thing, owner.sure - _UNKNOWN_MODIFIER_PENALTY)
                return

    def _search_unlisted(self, name: str, confidences: dict[int, float]) -> None:
        name = name.lower()
        brand_match = self._makers.made(
            self._tokenise(_CONJUNCTION.split(_PREPOSITION.split(name, maxsplit=1)[0])[0])
        )
        if brand_match is not None and brand_match.words[-1] not in words(name):
            brand_match = None  # part of a compound: "Bootslack" is not an IKEA Lack
        product, *purpose = _PURPOSE.split(name)
        if brand_match is not None and purpose and self.is_listed(product):
            brand_match = None  # a product in its own right: "Lack für mein Boot"
        if brand_match is not None:
            if brand_match.sure > UNNAMED or brand_match.is_alone:
                confidences[brand_match.thing] = brand_match.sure
                return
            brand_pattern = r"\W+".join(map(re.escape, brand_match.words))
            name = re.sub(rf"\b{brand_pattern}\b", " ", name, count=1)
        if self._search_purpose(name, confidences):
            return
        core = core_name(name, self.beside).name
        self._search_within(name, core, confidences)
        name_words = words(name)
        is_named = any(without_accents(word) not in self.beside for word in name_words)
        # "Fence paint" consists of product names, so it is not a misspelling of "face paint".
        is_spelt_right = len(name_words) > 1 and all(map(self._is_english_name, name_words))
        is_spelt_right |= len(name_words) == 1 and self._is_described_name(name_words[0])
        if is_named and not is_spelt_right and sum(map(len, name_words)) <= _MISSPELT_LETTERS_MAX:
            self._search_misspelt(name_words, confidences)
        top = max(confidences.values(), default=0.0)
        if brand_match is not None and top < brand_match.sure:
            _add_candidate(confidences, brand_match.thing, brand_match.sure)
        elif top < _STOP_CONFIDENCE and core:
            self._search_composite(core[-1], confidences)

    def _search_purpose(self, name: str, confidences: dict[int, float]) -> bool:
        """Match "X for Y" as the product "Y X", and return whether there is any candidate.

        For example, "leather collar for a medium dog" is a dog collar.
        """
        product_text, *purposes = _PURPOSE.split(name, maxsplit=1)
        if not purposes:
            return False
        heads = [
            word for word in self._tokenise(_PREPOSITION.split(product_text)[0]) if not word.beside
        ]
        if len(heads) != 1:
            return False
        purpose = next(
            filter(None, map(str.strip, _PREPOSITION.split(_CLAUSE_BREAK.split(purposes[0])[0]))),
            "",
        )
        uses = [word for word in self._tokenise(purpose) if not word.beside]
        for use in uses[-1:]:
            for modifier in (use.stem, without_accents(use.written)):
                for owner in self._listed.owners(
                    modifier + heads[0].stem, use.written + heads[0].written
                ):
                    _add_candidate(confidences, owner.thing, owner.sure * _PURPOSE_FACTOR)
        return bool(confidences)

    def _search_within(self, name: str, core: Sequence[str], confidences: dict[int, float]) -> None:
        clause_factor = 1.0
        # After a clause that names a product, the rest is a remark: "Boat varnish, gloss" is not
        # lip gloss. A colon ends a heading instead, as in "Garden sale: ladder".
        last_word = core[-1] if core and ":" not in name and self._ends_in_name(core[-1]) else None
        for clause in _CLAUSE_BREAK.split(name.lower()):
            factor = clause_factor
            for phrase in _PREPOSITION.split(clause):
                if not phrase.strip() and clause_factor < 1:  # "..., with amplifier"
                    factor = clause_factor * _AFTER_PREPOSITION_FACTOR
                phrase_words = self._tokenise(phrase)
                if _describes_service(phrase_words):
                    factor *= _SERVICE_SENTENCE_FACTOR
                self._search_windows(phrase_words, factor, confidences)
                if max(confidences.values(), default=0.0) >= _STOP_CONFIDENCE:
                    return
                if not all(word.beside for word in phrase_words):
                    factor = clause_factor * _AFTER_PREPOSITION_FACTOR
                    clause_factor = min(clause_factor, _LATER_CLAUSE_FACTOR)
            if last_word and last_word in words(clause):
                clause_factor = _LATER_CLAUSE_FACTOR * _AFTER_PREPOSITION_FACTOR

    def _ends_in_name_uncached(self, written: str) -> bool:
        """Return whether a word is a lexicon name, or a compound that ends in one."""
        word_stem = stem(written)
        return word_stem in self._listed or any(
            word_stem[split:] in self._listed
            for split in range(3, len(word_stem) - _COMPOSITE_END_MIN + 1)
        )

    def _is_described_name(self, written: str) -> bool:
        """Return whether a word joins a descriptive word and a lexicon name.

        Examples are "Eichentisch" and "Kinderschrank".
        """
        word = without_accents(written)
        return any(
            (word[:split].removesuffix("n") in self.beside or word[:split] in _COMPOUND_STARTS)
            and self.is_listed(word[split:])
            for split in range(_COMPOSITE_END_MIN, len(word) - _COMPOSITE_END_MIN + 1)
        )

    def _is_english_name(self, written: str) -> bool:
        owners = self._listed.owners(stem(written), written)
        return any(owner.language == _ENGLISH and owner.sure > UNWRITTEN for owner in owners)

    def _is_brand(self, word: Word) -> bool:
        return not (word.shares or word.is_joined or self._ends_in_name(word.written))

    def _search_windows(
        self, phrase_words: Sequence[Word], factor: float, confidences: dict[int, float]
    ) -> None:
        listed = self._listed
        stems = [word.stem for word in phrase_words]
        for start in range(len(phrase_words)):
            for end in range(len(phrase_words), start, -1):
                key = "".join(stems[start:end])
                if key not in listed:
                    continue
                window = phrase_words[start:end]
                is_filler = all(word.beside for word in window)
                owners = listed.owners(key, "".join([word.written for word in window]))
                # "iPhone" is also a French name, but French word order would make "iPhone Hülle" an
                # iPhone.
                germanic = {owner.thing for owner in owners if owner.language < ROMANCE}
                german = {owner.thing for owner in owners if owner.language == _GERMAN} - {
                    owner.thing for owner in owners if owner.language == _ENGLISH
                }
                for owner in owners:
                    if is_filler and owner.sure <= UNWRITTEN:
                        continue
                    before, after = phrase_words[:start], phrase_words[end:]
                    if owner.thing not in germanic and not window[-1].is_joined:
                        before, after = after, before
                    category = listed.category_of[owner.thing]
                    confidence = owner.sure * (_FILLER_ONLY_FACTOR if is_filler else 1.0)
                    head = window[-1] if owner.thing in germanic else window[0]
                    foreign_share = 1 - (head.shares[category] if head.shares else 0.0)
                    confidence -= self._penalty(before, category, foreign_share)
                    trailing = [word for word in after if not word.beside]
                    if trailing and owner.thing in german and all(map(self._is_brand, trailing)):
                        confidence -= _TRAILING_BRAND_PENALTY
                    else:
                        confidence -= self._penalty(after, None)
                    _add_candidate(confidences, owner.thing, confidence * factor)

    @staticmethod
    def _penalty(
        other_words: Sequence[Word], category: int | None, foreign_share: float = 1.0
    ) -> float:
        cost = 0.0
        has_unknown = False
        first_unknown_penalty = (
            _UNKNOWN_MODIFIER_PENALTY if category is not None else _UNKNOWN_HEAD_PENALTY
        )
        for word in other_words:
            if word.beside:
                continue
            if not word.shares:
                cost += _EXTRA_UNKNOWN_PENALTY if has_unknown else first_unknown_penalty
                has_unknown = True
            elif category is None:
                cost += _KNOWN_HEAD_PENALTY
            else:
                cost += _KNOWN_MODIFIER_PENALTY + _FOREIGN_PENALTY * (
                    1 - word.shares[category]
                ) * min(1.0, max(_FOREIGN_SCALE_MIN, _FOREIGN_SCALE * foreign_share))
        return cost

    def _search_misspelt(self, name_words: list[str], confidences: dict[int, float]) -> None:
        key, unstemmed = "".join(map(stem, name_words)), "".join(map(without_accents, name_words))
        keys = dict.fromkeys((key, unstemmed))
        for candidate, spellings in self._listed.similar(keys, _MISSPELT_MAX).items():
            confidence = _spelling_confidence(key, candidate)
            if unstemmed != key:
                # A typo in the ending changes the stem, so also compare the full spellings.
                for spelling in map(without_accents, spellings):
                    confidence = max(confidence, _spelling_confidence(unstemmed, spelling))
            if confidence > _MISSPELT_CONFIDENCE_MIN:
                for owner in self._listed.owners(candidate, ""):
                    _add_candidate(
                        confidences, owner.thing, min(confidence, 1.0) * owner.sure / UNWRITTEN
                    )

    def _log_likelihoods_uncached(self, word_stem: str) -> NDArray[np.float64]:
        """Return the log-likelihood of a stem from the vocabulary in each category."""
        listed = self._listed
        row = listed.counts[listed.vocabulary[word_stem]]
        likelihoods: NDArray[np.float64] = np.log((row + 0.3) / (listed.totals + 100))
        return likelihoods

    def _guess_category(self, name: str) -> tuple[str | None, float]:
        listed = self._listed
        title_words = self._tokenise(name.lower())
        rows = [
            self._log_likelihoods(word.stem)
            for word in title_words
            if word.shares and not word.beside
        ]
        if not rows:
            return None, 0.0
        score = sum(rows[1:], rows[0])
        if _describes_service(title_words):
            score = score - [
                _NON_SERVICE_PENALTY * (category not in _SERVICE_CATEGORIES)
                for category in listed.categories
            ]
        score = np.exp(score - score.max())
        best = int(score.argmax())
        return listed.categories[best], float(score[best] / score.sum())


def _describes_service(title_words: Sequence[Word]) -> bool:
    """Return whether a title offers a service ("I paint") rather than goods ("I sell")."""
    return (
        bool(title_words)
        and title_words[0].written in _FIRST_PERSON
        and _TRADE_VERBS.isdisjoint(word.written for word in title_words)
    )


def _add_candidate(confidences: dict[int, float], thing: int, confidence: float) -> None:
    if confidence > confidences.get(thing, 0.3):
        confidences[thing] = confidence


def _spelling_confidence(first: str, second: str) -> float:
    """Return the confidence that one name is a misspelling of the other.

    Identical names score about 1. The result is exact only above `_MISSPELT_CONFIDENCE_MIN`.
    """
    size = max(len(first), len(second))
    typos = edit_distance(first, second)
    confidence = 1 - typos / size - _EXTRA_TYPO_PENALTY * max(0, typos - 1)
    if confidence + _ANAGRAM_BONUS > _MISSPELT_CONFIDENCE_MIN:
        if first[:1] != second[:1]:
            confidence -= 0.1
        if size < 6:
            confidence -= 0.12
        if sorted(first) == sorted(second):
            confidence += _ANAGRAM_BONUS
    return max(confidence, _HOMOPHONE_CONFIDENCE) if _sound_alike(first, second) else confidence


def _sound_alike(first: str, second: str) -> bool:
    # The first letters rule out most pairs at a fraction of the cost.
    start, other_start = first[:1], second[:1]
    if _FIRST_SOUNDS.get(start, start) != _FIRST_SOUNDS.get(other_start, other_start):
        return False
    return _phonetic_key(first) == _phonetic_key(second)


@lru_cache(maxsize=TITLES_CACHED)
def _phonetic_key(key: str) -> str:
    """Return a rough phonetic key, which is the same for spellings that sound alike."""
    for spelling, sound in _SOUNDS.items():
        key = key.replace(spelling, sound)
    return _REPEATED_LETTER.sub("", key)

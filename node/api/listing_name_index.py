"""Indexes over listing names, which narrow a shop's listings down to those that a text may name.

Each query returns a superset of the names that its matcher can accept. The matcher then scores only
those, so the result is the same as if it had scored every listing.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Iterable, Iterator
from itertools import takewhile

from rapidfuzz import process
from rapidfuzz.distance import Indel

from passby.geo.inverted_index import InvertedIndex
from passby.geo.lexicon.classify import Lexicon
from passby.geo.lexicon.similar_names import SimilarNames
from passby.node.api import _index_snapshot
from passby.node.api.fuzzy_name_matching import TYPO_LENGTH_MIN, TYPO_SIMILARITY_MIN, plain_words
from passby.node.nlu.action_ranking import THINGS_MAX
from passby.node.nlu.clause_analysis import Clause, name_stems, stem
from passby.node.nlu.known_names import KnownNames
from passby.protocol.unspaced_scripts import has_unspaced, space_out


class ListingNameIndex:
    """A set of listing names that can be searched by word and by meaning.

    Classifying a name is slow, so `add` only queues it. Exhaust `classify_pending` before a search
    by meaning.
    """

    def __init__(self) -> None:
        self.known = KnownNames()
        """The names, in the form that the sentence parser uses."""
        self._by_word = InvertedIndex[str]()
        self._sorted_words: list[str] = []
        self._by_stem = InvertedIndex[str]()
        self._by_longest_stem = InvertedIndex[str]()
        self._by_last_stem = InvertedIndex[str]()
        self._by_variant = InvertedIndex[str]()
        """The names under the texts that are compared by meaning: each name and its last word."""
        self._similar: SimilarNames | None = None
        self._unclassified: set[str] = set()

    def add(self, name: str) -> None:
        """Add a name that is not in the index yet."""
        self.known.add(name)
        for word in _words(name):
            if word not in self._by_word:
                insort(self._sorted_words, word)
        for index, keys in self._keys(name):
            index.add(name, keys)
        self._unclassified.update(_variants(name))

    def remove(self, name: str) -> None:
        """Remove a name that is in the index."""
        self.known.discard(name)
        for index, keys in self._keys(name):
            index.remove(name, keys)
        for word in _words(name):
            if word not in self._by_word:
                del self._sorted_words[bisect_left(self._sorted_words, word)]
        for variant in _variants(name):
            if variant not in self._by_variant:
                self._unclassified.discard(variant)
                if self._similar is not None:
                    self._similar.discard(variant)

    def classify_pending(
        self, lexicon: Lexicon, *, _memo: _index_snapshot.Meanings | None = None
    ) -> Iterator[None]:
        """Classify the queued names, or all names if `lexicon` is new. Yields after each."""
        if self._similar is None or self._similar.lexicon is not lexicon:
            self._similar = SimilarNames(lexicon, _memo=_memo)
            self._unclassified = set(self._by_variant.keys())
        while self._unclassified:
            self._similar.add(self._unclassified.pop())
            yield

    def matching_word(self, word: str) -> set[str]:
        """Return the names in which `fuzzy_name_matching.named_by` may find the typed `word`."""
        words = [word, word[:-1], f"{word}s", f"{word}e"]
        if len(word) > 1:
            words += self._starting_with(word)
        if has_unspaced(word):
            words += (other for other in self._sorted_words if word in other)
        if len(word) >= TYPO_LENGTH_MIN:
            # The similarity by longest common subsequence is an upper bound of difflib's.
            typos = process.extract(
                word,
                self._sorted_words,
                scorer=Indel.normalized_similarity,
                score_cutoff=TYPO_SIMILARITY_MIN - 0.01,
                limit=None,
            )
            words += (typo for typo, _score, _position in typos)
        return self._by_word.under_any(words)

    def similar_to(self, text: str) -> set[str]:
        """Return the names that, as a whole or by their last word, may mean the same as `text`."""
        variants = () if self._similar is None else self._similar.candidates(text)
        return self._by_variant.under_any(variants)

    def mentioned_in(self, clause: Clause) -> set[str]:
        """Return the names that `action_ranking.choices` may find in a clause."""
        names = self._by_last_stem.under_any(map(stem, clause.bare))
        for thing in clause.things[:THINGS_MAX]:
            stems = [stem(word) for word in thing.split()]
            names.update(self._by_stem.get(stems[-1]), self.similar_to(thing))
            # Any other name must consist only of typed stems.
            names.update(
                name
                for name in self._by_longest_stem.under_any(stems[:-1])
                if name_stems(name).issubset(stems)
            )
        return names

    def _starting_with(self, prefix: str) -> Iterable[str]:
        words = self._sorted_words
        following = (words[at] for at in range(bisect_left(words, prefix), len(words)))
        return takewhile(lambda word: word.startswith(prefix), following)

    def _keys(self, name: str) -> list[tuple[InvertedIndex[str], Iterable[str]]]:
        return [
            (self._by_word, _words(name)),
            (self._by_stem, name_stems(name)),
            (self._by_longest_stem, sorted(sorted(name_stems(name)), key=len)[-1:]),
            (self._by_last_stem, map(stem, name.split()[-1:])),
            (self._by_variant, _variants(name)),
        ]


def _words(name: str) -> set[str]:
    words = plain_words(name)
    return {*words, *space_out(" ".join(words)).split()}


def _variants(name: str) -> set[str]:
    return {name, *name.split()[-1:]}

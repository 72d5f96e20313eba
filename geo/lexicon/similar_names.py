"""An index that finds the names that may mean the same product as a given name.

`Lexicon.same` takes too long to run against each of a shop's listings. It reaches `SIMILAR` only in
the following cases, and the index has a lookup for each:

- Both names may denote the same product.
- Both consist of the same stems.
- A core name, or a compound that one title stands for, ends like one of the other title.
- Neither is in the lexicon, and the names or their core names are spelt alike.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, NamedTuple

from rapidfuzz import process
from rapidfuzz.distance import OSA

from passby.geo.inverted_index import InvertedIndex
from passby.geo.lexicon.classify import NAME_LETTERS_READ, SAME, Lexicon
from passby.geo.lexicon.core_name import name_endings, spellings_of
from passby.geo.lexicon.stemming import stem, words
from passby.protocol.text_folding import folded

SIMILAR: Final = 0.6
"""The lowest result of `Lexicon.same` for which the index is sure to find a name."""
_CUTOFF: Final = SIMILAR - 0.01
"""`SIMILAR` with a margin for rounding errors."""


class _Features(NamedTuple):
    keys: tuple[str, ...]
    """Strings that a similar name may share."""
    spellings: tuple[str, ...]
    """Strings that a similar name may have with a few edits. Empty for a name in the lexicon."""


class SimilarNames:
    """A set of names that can be searched by meaning, according to `lexicon`."""

    def __init__(
        self,
        lexicon: Lexicon,
        *,
        _memo: dict[str, tuple[tuple[str, ...], tuple[str, ...]]] | None = None,
    ) -> None:
        self._memo = {} if _memo is None else _memo
        """The features of names under this lexicon, which the caller may supply and store."""
        self.lexicon = lexicon
        self._features: dict[str, _Features] = {}
        self._by_key = InvertedIndex[str]()
        self._by_spelling = InvertedIndex[str]()

    def add(self, name: str) -> None:
        """Classify and add `name`, unless it is present."""
        if name not in self._features:
            known = self._memo.get(name)
            features = self._features_of(name) if known is None else _Features(*known)
            self._features[name] = self._memo[name] = features
            self._by_key.add(name, features.keys)
            self._by_spelling.add(name, features.spellings)

    def discard(self, name: str) -> None:
        """Remove `name` if it is present."""
        self._memo.pop(name, None)
        if (features := self._features.pop(name, None)) is not None:
            self._by_key.remove(name, features.keys)
            self._by_spelling.remove(name, features.spellings)

    def candidates(self, name: str) -> set[str]:
        """Return all names for which `Lexicon.same` is at least `SIMILAR`, and a few others."""
        features = self._features_of(name)
        names = self._by_key.under_any(features.keys)
        for spelling in features.spellings:
            names |= self._by_spelling.under_any(self._spelt_like(spelling))
        return names

    def _spelt_like(self, spelling: str) -> Iterable[str]:
        matches = process.extract(
            spelling,
            list(self._by_spelling.keys()),
            scorer=OSA.normalized_similarity,
            score_cutoff=_CUTOFF,
            limit=None,
        )
        return (match for match, _score, _position in matches)

    def _features_of(self, name: str) -> _Features:
        name = name[:NAME_LETTERS_READ]
        products, core = self.lexicon.products(name), self.lexicon.core_name(name).name
        stems = "".join(map(stem, words(name)))
        keys = {stems, *name_endings(core)}
        keys.update(product for product, confidence in products.items() if confidence >= _CUTOFF)
        for compound in self.lexicon.compounds(name):
            keys.update(*map(name_endings, spellings_of(compound)))
        is_known = max(products.values(), default=0.0) >= SAME
        spellings = set() if is_known else {stems, folded("".join(core))} - {""}
        return _Features(tuple(keys), tuple(spellings))
